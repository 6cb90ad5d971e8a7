"""Assesses where on a map the robots' world poses are good enough."""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.io.text import counted
from dgorl.measurements import WORLD, Fix, Measurement
from dgorl.occupancy.clearance import Clearance
from dgorl.occupancy.grid import OccupancyMap
from dgorl.occupancy.margin import LEAST_MARGIN, NAV2_RADIUS_M
from dgorl.se2 import Array
from dgorl.tools.evaluation.driving import Driving, describe_driving
from dgorl.tools.evaluation.passages import Passage, find_narrow_passages
from dgorl.tools.evaluation.records import PairRecord, Records, truth_at
from dgorl.tools.evaluation.world_scores import record_world_poses

TILE_M = 1.0
QUANTILE = 0.95
"""Each square tile of the floor gets this quantile of the errors in it."""
SIGMAS = 2.0
"""Without ground truth, this many standard deviations stand for the error in a passage."""
LEAST_TRAVEL_M = 0.01
"""A robot that moves less between two updates passes no passage."""
SELF_LOCALIZED_SHARE = 0.5
"""A robot that has fixes in more of its tiles has its own localizer, such as a lidar."""


@dataclass(frozen=True)
class FloorAssessment:
    """The world poses of some ``robots`` at N updates, on a map.

    ``positions`` (N, 2) are the true ones if the log ``has_truth``, and the estimated ones otherwise. ``errors`` (N,)
    are then distances or standard deviations in meters, and ``tile_errors`` (N,) is their quantile in each position's
    tile. ``unlocated`` (M, 2) says where robots had no pose after the first checkpoint. Without ground truth, that is
    where they lost it. A simulation in which they have steered by their estimates has ``driving``, and may have the
    same team's assessment ``without_radios``.
    """

    site_map: OccupancyMap
    robots: tuple[str, ...]
    has_truth: bool
    radius: float
    positions: Array
    errors: Array
    tile_errors: Array
    unlocated: Array
    located_share: float
    passages: Sequence[Passage]
    driving: Driving | None = None
    without_radios: FloorAssessment | None = None

    def with_baseline(self) -> list[FloorAssessment]:
        """Return this assessment, followed by that without radios if there is one."""
        return [self] if self.without_radios is None else [self, self.without_radios]

    def summarize(self) -> dict[str, Any]:
        """Return the summary's entry ``floor``."""
        median, high = np.quantile(self.errors, [0.5, QUANTILE]).tolist() if len(self.errors) else (None, None)
        summary: dict[str, Any] = {
            "robots": list(self.robots),
            "measure": "error" if self.has_truth else "sigma",
            "located_fraction": self.located_share,
            "median_m": median,
            "quantile_95_m": high,
            "robot_radius_m": self.radius,
            "narrow_passages": [asdict(each) for each in self.passages],
        }
        if self.driving is not None:
            summary["driving"] = self.driving.summarize()
        if self.without_radios is not None:
            summary["without_radios"] = self.without_radios.summarize()
        return summary


def assess_floor(
    records: Records, site_map: OccupancyMap, measurements: Collection[Measurement], radius: float = NAV2_RADIUS_M
) -> FloorAssessment | None:
    """Return the assessment, or None if nothing shows where on the map the robots were. Raises MissingExtraError.

    Robots with their own localizer are left out, unless there are no others.
    """
    own = {ego: record_world_poses(records, ego) for ego in records.egos if ego != WORLD}
    truths = {ego: truth_at(records.truth, ego, record.t)[:, :2] for ego, record in own.items()}
    dependent = own.keys() - _find_self_localized(own, measurements) or own.keys()
    with_truth = [ego for ego in own if ego in dependent and site_map.contains(truths[ego]).any()]
    robots = with_truth or [ego for ego in own if ego in dependent]
    if not with_truth and not any(own[ego].located.any() for ego in robots):
        return None
    tracks = [_trace(own[ego], truths[ego] if with_truth else None) for ego in robots]
    poses, errors, is_located = (np.concatenate(each) for each in zip(*tracks, strict=True))
    is_known = np.isfinite(poses[:, 0])
    has_started = np.concatenate([own[ego].t > own[ego].t.min(initial=np.inf) + CHECKPOINT_INTERVAL for ego in robots])
    is_scored = is_known & is_located
    scored = poses[is_scored]
    tile_errors = summarize_tiles(scored[:, :2], errors[is_scored])
    is_moving = np.isfinite(scored[:, 2])
    sizes = tile_errors if with_truth else SIGMAS * tile_errors
    covariances = np.concatenate([own[ego].covariance[:, :2, :2] for ego in robots])[is_scored]
    passed = scored[is_moving], covariances[is_moving], sizes[is_moving]
    passages = find_narrow_passages(Clearance(site_map), *passed, radius)
    return FloorAssessment(
        site_map=site_map,
        robots=tuple(robots),
        has_truth=bool(with_truth),
        radius=radius,
        positions=scored[:, :2],
        errors=errors[is_scored],
        tile_errors=tile_errors,
        unlocated=poses[is_known & ~is_located & has_started, :2],
        located_share=float(is_located.mean()),
        passages=passages,
    )


def describe_floor(floor: Mapping[str, Any]) -> Iterator[str]:
    """Yield sentences on the summary's entry ``floor``."""
    for setup in (floor, floor.get("without_radios", {})):
        if "driving" in setup:
            yield from describe_driving(setup["driving"])
    robots = ", ".join(floor["robots"])
    opening = f"With {floor['driving']['setup']}" if "driving" in floor else "On the map"
    if floor["median_m"] is None:
        yield f"{opening}, {robots} never had a world pose."
        return
    measure = "error" if floor["measure"] == "error" else "σ"
    yield f"{opening}, {robots} had a world pose for {100 * floor['located_fraction']:.0f} % of the time."
    yield f"The median {measure} was {floor['median_m']:.2f} m, and 95 % were below {floor['quantile_95_m']:.2f} m."
    count = len(floor["narrow_passages"])
    subject = f"{counted(count, 'passage') if count else 'No passage'} on their way {'are' if count > 1 else 'is'}"
    radius = floor["robot_radius_m"]
    yield f"{subject} too narrow for a robot's radius of {radius:g} m, which needs a margin of {LEAST_MARGIN:g}."


def _find_self_localized(own: Mapping[str, PairRecord], measurements: Collection[Measurement]) -> set[str]:
    """Return the robots whose fixes follow them. A dock's fixes stay in one tile, however many they are."""
    fixes = {(m.robot, m.x // TILE_M, m.y // TILE_M) for m in measurements if isinstance(m, Fix)}
    with_fixes = Counter(robot for robot, _, _ in fixes)
    visited = {ego: len(np.unique(each.pose[each.located, :2] // TILE_M, axis=0)) for ego, each in own.items()}
    return {ego for ego, count in visited.items() if with_fixes[ego] > max(SELF_LOCALIZED_SHARE * count, 1)}


def _trace(record: PairRecord, truth: Array | None) -> tuple[Array, Array, NDArray[np.bool_]]:
    """Return a robot's positions with its direction of travel (T, 3), its errors (T,), and when it had a pose."""
    is_located = record.located
    if truth is not None:
        positions = truth
        errors = np.hypot(*(record.pose[:, :2] - truth).T)
    else:
        newest = np.maximum.accumulate(np.where(is_located, np.arange(len(is_located)), 0))
        positions = record.pose[newest, :2]
        errors = np.full(len(positions), np.nan)
        errors[is_located] = np.sqrt(np.linalg.eigvalsh(record.covariance[is_located, :2, :2])[:, 1])
    dx, dy = np.diff(positions, axis=0, prepend=positions[:1]).T
    directions = np.where(np.hypot(dx, dy) > LEAST_TRAVEL_M, np.arctan2(dy, dx), np.nan)
    return np.column_stack([positions, directions]), errors, is_located


def summarize_tiles(positions: Array, errors: Array) -> Array:
    """Return for each position (N, 2) the ``QUANTILE`` of the errors in its tile."""
    _, tiles, counts = np.unique(positions // TILE_M, axis=0, return_inverse=True, return_counts=True)
    ordered = errors[np.lexsort((errors, tiles.ravel()))]
    ranks = np.cumsum(counts) - counts + np.ceil(QUANTILE * counts).astype(int) - 1
    return np.asarray(ordered[ranks][tiles.ravel()])
