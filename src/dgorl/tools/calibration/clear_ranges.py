"""Sorts the ranges of a log into those that the site map shows clear and those that it shows blocked."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import replace
from itertools import compress
from math import hypot, sqrt

import numpy as np

from dgorl.configuration import Configuration, merge, site_map_of, supplied_settings
from dgorl.errors import DgorlError
from dgorl.estimate import LearnedParameter, TeamPose
from dgorl.logs.log import Log
from dgorl.measurements import WORLD, Fix, Height, Range
from dgorl.replay import replay
from dgorl.se2 import Array
from dgorl.sensing.kinds import BY_NAME, robots_of
from dgorl.tools.calibration.comparison import compare
from dgorl.tools.evaluation.clear_links import ClearLinks
from dgorl.tools.evaluation.records import truth_at

_LEAST_RANGES = 20
"""Fewer clear ranges say nothing about the bias of a pair."""
_POSE_ERROR_M = 0.1
"""The errors of the poses last, so they add this much to the σ of a bias, however many ranges there are."""
_LONGEST_GAP_S = 2.5
"""World poses are not interpolated across a longer gap, in which a robot may have turned a corner."""
_REPLAY_PERIOD_S = 1.0
_LEAST_FREE_SHARE = 0.8
"""Ground truth is in the frame of the map if this share of it lies in free cells."""

Paths = Mapping[str, Array]
"""For each robot, rows (T, 4) of t, x, y and heading in the world frame."""


def find_clear_links(log: Log, configuration: Configuration, paths: Paths) -> ClearLinks | None:
    """Return what the site map shows of the ranges among the ``paths`` and the surveyed beacons.

    Returns None if it shows no range blocked, as without a map or without world poses. All ranges count then.
    The log's corrections must have been applied.
    """
    site_map = site_map_of(configuration)
    if site_map is None or configuration.clock == "estimated":
        return None
    ranges = [m for m in log.measurements if isinstance(m, Range)]
    stamps, rows = np.unique([m.stamp for m in ranges], return_inverse=True)
    poses = {
        name: _find_poses(name, stamps, paths, configuration) for name in {n for m in ranges for n in robots_of(m)}
    }
    lines = [(poses[m.robot][row, :2], poses[m.peer][row, :2]) for m, row in zip(ranges, rows, strict=True)]
    ends = np.reshape(lines, (-1, 2, 2))
    is_known = np.isfinite(ends).all(axis=(1, 2))
    known = list(compress(ranges, is_known))
    is_clear = site_map.are_clear(ends[is_known, 0], ends[is_known, 1])
    if is_clear.all():
        return None
    clear = list(compress(known, is_clear))
    blocked = list(compress(known, ~is_clear))
    located = replace(log, truth={name: np.column_stack([stamps, own]) for name, own in poses.items()})
    biases = tuple(_measure_biases(located, configuration, clear))
    fixes = (m for m in log.measurements if isinstance(m, Fix))
    return ClearLinks(
        frozenset(clear), frozenset(blocked), biases, _list_stamps([*clear, *fixes]), _list_stamps(blocked)
    )


def list_world_paths(team_poses: Mapping[str, Mapping[float, TeamPose]]) -> Paths:
    """Return the paths of the poses that are in the world frame, given each robot's poses by update time."""
    return {
        robot: np.reshape([(stamp, *each.pose) for stamp, each in sorted(own.items()) if each.frame == WORLD], (-1, 4))
        for robot, own in team_poses.items()
    }


def replay_clear_links(log: Log, configuration: Configuration) -> ClearLinks | None:
    """Return the result of :func:`find_clear_links` for the world poses of a replay, which only a site map needs."""
    if configuration.site_map is None or configuration.clock == "estimated" or not log.robots:
        return None
    coarse = merge(configuration, {"period": _REPLAY_PERIOD_S}, "the search for clear links")
    try:
        ticks = replay(log, coarse if log.live is None else configuration, initial="unknown")
    except DgorlError:  # The caller's own replay reports why.
        return None
    team_poses = defaultdict[str, dict[float, TeamPose]](dict)
    for tick in ticks:
        for robot, estimate in tick.estimates.items():
            if estimate.team_pose is not None:
                team_poses[robot][tick.stamp] = estimate.team_pose
    return find_clear_links(log, configuration, list_world_paths(team_poses))


def find_truly_blocked(log: Log) -> Set[Range]:
    """Return the ranges that the site map shows blocked according to the ground truth, if that lies on the map."""
    configuration = log.settings()
    site_map = site_map_of(configuration)
    driven = [log.truth[robot][:, 1:3] for robot in log.robots if robot in log.truth]
    if site_map is None or not driven or site_map.are_free(np.vstack(driven)).mean() < _LEAST_FREE_SHARE:
        return frozenset()
    links = find_clear_links(log, configuration, log.truth)
    return frozenset() if links is None else links.blocked


def _find_poses(name: str, stamps: Array, paths: Paths, configuration: Configuration) -> Array:
    """Return the world poses (T, 3) of a robot or beacon at some times, with NaN where they are unknown."""
    if (position := configuration.beacons.get(name)) is not None:
        return np.tile([*position[:2], 0.0], (len(stamps), 1))
    return truth_at(paths, name, stamps, _LONGEST_GAP_S)


def _measure_biases(located: Log, configuration: Configuration, clear: Sequence[Range]) -> Iterator[LearnedParameter]:
    """Yield the median error of each pair's clear ranges. The ``truth`` of the log holds the world poses."""
    kind = BY_NAME["range"]
    calibrated = (replace(m, range=meters) for m in clear if (meters := kind.calibrated(m, configuration)[0]) > 0.0)
    heights = (m for m in located.measurements if isinstance(m, Height))
    kept = replace(located, measurements=(*calibrated, *heights), configuration=supplied_settings(configuration))
    compared = compare(kept, kind)
    for number, pair in enumerate(compared.names):
        errors = (compared.measured - compared.distance)[compared.pair == number]
        if len(errors) >= _LEAST_RANGES:
            bias = float(np.median(errors))
            scatter = 1.4826 * float(np.median(np.abs(errors - bias)))
            yield LearnedParameter("range_bias", pair, bias, hypot(_POSE_ERROR_M, scatter / sqrt(len(errors))), True)


def _list_stamps(measurements: Iterable[Range | Fix]) -> dict[str, list[float]]:
    stamps = defaultdict[str, list[float]](list)
    for m in measurements:
        for name in robots_of(m):
            stamps[name].append(m.stamp)
    return {name: sorted(own) for name, own in stamps.items()}
