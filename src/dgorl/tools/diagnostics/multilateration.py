"""Fits a position to each round of a tag's ranges, to see whether any positions agree with those of the anchors.

A round is the ranges between one tag and at least three surveyed anchors at one time. No motion model is used, so a
misfit cannot be the fault of a filter. An obstacle only lengthens a range, so a long one costs less than a short one.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from math import hypot
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl.configuration import Configuration
from dgorl.estimator.store.heights import Heights
from dgorl.occupancy.grid import OccupancyMap
from dgorl.se2 import Array
from dgorl.sensing.radio import antennas_of
from dgorl.tools.diagnostics.repairs.streams import Link, interpolate_ranges

MOST_ROUNDS, MOST_ANCHORS = 300, 8
"""These bound the work. A round keeps its shortest ranges."""
LONG_COST, SHORT_COST = 3.0, 8.0
"""The most that a range costs in nats, if it is too long and if it is too short."""
_SLOW_ERROR_M = 0.1
"""Multipath and the offsets of single radios add this much to the σ of a range."""
_SIMULTANEOUS_S = 0.1
"""A range within this time belongs to a round even if its link has no other to interpolate with."""
_LARGEST_OFFSET_M, _LARGEST_RISE_M = 0.6, 5.0
"""All ranges may share such an offset, and the heights may be wrong by so much, although the survey is right."""
_ITERATIONS = 8
_SIDE_COST = 1e-3
"""The cost in nats per meter from the anchors' center, which decides between two mirror images."""

Mask = NDArray[np.bool_]


class Fit(NamedTuple):
    """The best ``positions`` (R, 2) of R rounds, their ``costs`` (R,) in nats, and their ``residuals`` (R, K) in σ.

    A fit that frees one anchor also gives its ``place`` (2,) or the ``excess`` of its ranges, in meters.
    ``place_sigma`` is the largest standard deviation of that place if the rounds count as one.
    """

    positions: Array
    costs: Array
    residuals: Array
    place: Array
    excess: float
    place_sigma: float


@dataclass(frozen=True)
class Rounds:
    """R rounds of up to K ranges. Each has a timestamp, a tag, and the height that this tag has measured.

    ``anchors`` (R, K) holds indices into ``names``. ``meters`` and ``sigmas`` (R, K) are calibrated, and ``sigmas`` is
    infinite where a round has no range. ``rises`` (R, K) are vertical distances, and ``places`` (R, K, 2) positions.
    """

    names: tuple[str, ...]
    stamps: Array
    tags: tuple[str, ...]
    heights: Array
    anchors: NDArray[np.intp]
    meters: Array
    sigmas: Array
    rises: Array
    places: Array

    @property
    def is_measured(self) -> Mask:
        """Which entries (R, K) hold a range."""
        return np.isfinite(self.sigmas)

    def of(self, name: str) -> Mask:
        """Return which entries (R, K) are ranges of an anchor."""
        return np.asarray((self.anchors == self.names.index(name)) & self.is_measured)

    def surveyed_as(self, configuration: Configuration) -> Rounds:
        """Return the same ranges with the positions and heights of some settings."""
        places = np.array([configuration.beacons[name] for name in self.names], float)
        high, low = ([antennas_of(configuration, name)[""][2] for name in each] for each in (self.names, self.tags))
        rises = np.array(high)[self.anchors] - (self.heights + low)[:, None]
        return replace(self, places=places[self.anchors], rises=rises)

    def take(self, rows: NDArray[np.intp]) -> Rounds:
        """Return the rounds with these indices."""
        arrays: dict[str, Any] = {
            key: value[rows] for key, value in vars(self).items() if isinstance(value, np.ndarray)
        }
        return replace(self, tags=tuple(self.tags[row] for row in rows), **arrays)

    def without_blocked(self, site_map: OccupancyMap) -> Rounds:
        """Return the ranges that a map shows clear from the best positions, in the rounds that keep at least three."""
        starts = np.broadcast_to(self.fit().positions[:, None], self.places.shape)
        is_clear = site_map.are_clear(starts.reshape(-1, 2), self.places.reshape(-1, 2)).reshape(self.sigmas.shape)
        clear = replace(self, sigmas=np.where(is_clear, self.sigmas, np.inf))
        return clear.take(np.flatnonzero(clear.is_measured.sum(axis=1) >= 3))

    def fit_offset(self) -> Fit:
        """Return the best fit in which all ranges are too long by the same amount, which is its ``excess``."""
        shortest = float(np.percentile(self.meters[self.is_measured], 2))
        size = float(np.ptp(self.places, axis=(0, 1)).max())
        starts = (0.0, *(shortest - share * size for share in (0.1, 0.25, 0.5)))
        fits = (_Solver(self, lengthened=self.is_measured, excess=start).solve() for start in starts)
        return min(fits, key=lambda fit: fit.costs.sum())

    def fit(self) -> Fit:
        """Return the best positions for the anchors as they are."""
        return _Solver(self).solve()

    def fit_excess(self, name: str) -> Fit:
        """Return the best fit in which all ranges of one anchor are too long by the same amount."""
        own, positions = self.of(name), self._positions_without(name)
        distances = np.hypot(np.linalg.norm(positions[:, None] - self.places, axis=2), self.rises)
        return _Solver(self, lengthened=own, excess=float(np.median((self.meters - distances)[own]))).solve()

    def fit_place(self, name: str) -> Fit:
        """Return the best fit in which one anchor may be anywhere."""
        own, positions = self.of(name), self._positions_without(name)
        rows, columns = np.nonzero(own)
        chosen = np.linspace(0, len(rows) - 1, 3 * MOST_ANCHORS).astype(int)
        at = rows[chosen][None], columns[chosen][None]
        # The tag's positions locate the anchor, as the anchors locate the tag.
        start = _search(positions[at[0]], self.meters[at], self.rises[at] ** 2, self.sigmas[at])[0]
        return _Solver(replace(self, places=np.where(own[..., None], start, self.places)), moved=own).solve()

    def _positions_without(self, name: str) -> Array:
        sigmas = np.where(self.of(name), np.inf, self.sigmas)
        return _search(self.places, self.meters, self.rises**2, sigmas, center=_center(self.places, self.sigmas))


def collect_rounds(
    links: Sequence[Link], heights: Mapping[str, Heights], configuration: Configuration
) -> Rounds | None:
    """Return rounds from all over a log, or None if no tag is measured by three surveyed anchors at once."""
    tags, by_tag = configuration.tags, defaultdict[str, dict[str, list[Link]]](lambda: defaultdict(list))
    for link in links:
        for tag, anchor in (link.ends, link.ends[::-1]):
            if tag in tags and configuration.beacons.get(anchor) is not None:
                by_tag[tag][anchor].append(link)
    names = tuple(sorted({anchor for own in by_tag.values() for anchor in own}))
    numbers, rows = {name: k for k, name in enumerate(names)}, list[tuple[float, str, float, Array]]()
    for tag, times in _choose_times({tag: own for tag, own in by_tag.items() if len(own) >= 3}).items():
        own = by_tag[tag]
        table = np.array([_ranges_at(times, each) for each in own.values()])
        sigmas = np.array([_sigma_of(each, configuration) for each in own.values()])
        z = heights[tag].at(times, np.inf)[0] if tag in heights else np.zeros(len(times))
        for stamp, height, meters in zip(times.tolist(), z.tolist(), table.T, strict=True):
            kept = np.argsort(meters)[: min(int(np.isfinite(meters).sum()), MOST_ANCHORS)]
            if len(kept) >= 3:
                indices = np.array([numbers[name] for name in own])[kept]
                rows.append((stamp, tag, height, np.array([indices, meters[kept], sigmas[kept]])))
    if not rows:
        return None
    padded = np.zeros((3, len(rows), max(row[3].shape[1] for row in rows)))
    padded[2] = np.inf
    for k, (*_, values) in enumerate(rows):
        padded[0, k] = values[0, 0]
        padded[:, k, : values.shape[1]] = values
    stamps, of_tags, measured, _ = zip(*rows, strict=True)
    anchors, unknown = padded[0].astype(np.intp), np.zeros(0)
    rounds = Rounds(
        names, np.array(stamps), of_tags, np.array(measured), anchors, padded[1], padded[2], unknown, unknown
    )
    return rounds.surveyed_as(configuration)


def _choose_times(by_tag: Mapping[str, Mapping[str, Sequence[Link]]]) -> dict[str, Array]:
    """Return for some tags the times of their rounds, which are spread evenly over all ranges."""
    stamps = {
        tag: np.unique(np.concatenate([x.stamp for each in own.values() for x in each])) for tag, own in by_tag.items()
    }
    stride, passed, chosen = max(-(-sum(map(len, stamps.values())) // MOST_ROUNDS), 1), 0, {}
    for tag, own in sorted(stamps.items()):
        if len(times := own[-passed % stride :: stride]):
            chosen[tag] = times
        passed += len(own)
    return chosen


def _ranges_at(times: Array, links: Sequence[Link]) -> Array:
    """Return the range between a tag and an anchor at some times, or NaN where there is none."""
    meters = interpolate_ranges(times, links)
    for link in links:
        nearest = np.searchsorted(link.stamp, times - _SIMULTANEOUS_S).clip(max=len(link.stamp) - 1)
        is_near = np.abs(link.stamp[nearest] - times) <= _SIMULTANEOUS_S
        meters = np.where(np.isnan(meters) & is_near, link.meters[nearest], meters)
    return np.where(meters > 0.0, meters, np.nan)


def _sigma_of(links: Sequence[Link], configuration: Configuration) -> float:
    """Return the σ of a pair's ranges in meters. Neither end has a heading, so their lever arms are errors too."""
    levers = (max(hypot(x, y) for x, y, _ in antennas_of(configuration, end).values()) for end in links[0].ends)
    return hypot(float(np.median(links[0].sigma)), _SLOW_ERROR_M, *levers)


def _robust(residuals: Array) -> tuple[Array, Array]:
    """Return the Geman-McClure costs of residuals in σ, and their weights in least squares."""
    scale = 2.0 * np.where(residuals > 0.0, LONG_COST, SHORT_COST)
    share = scale / (scale + residuals**2)
    return 0.5 * share * residuals**2, share**2


def _center(places: Array, sigmas: Array) -> Array:
    is_measured = np.isfinite(sigmas)[..., None]
    return np.asarray((places * is_measured).sum(axis=1) / is_measured.sum(axis=1))


def _search(places: Array, meters: Array, squared_rises: Array, sigmas: Array, center: Array | None = None) -> Array:
    """Return the best (R, 2) of the points in which the circles of two ranges of a round meet or come closest."""
    a, b = np.triu_indices(meters.shape[1], 1)
    points, squared_radii = places @ np.array([1.0, 1j]), np.maximum(meters**2 - squared_rises, 0.0)
    apart = points[:, b] - points[:, a]
    length = np.maximum(np.abs(apart), 1e-6)
    along = (squared_radii[:, a] - squared_radii[:, b] + length**2) / (2.0 * length)
    across = np.sqrt(np.maximum(squared_radii[:, a] - along**2, 0.0))
    candidates = np.hstack([points[:, a] + apart / length * (along + side * across) for side in (1j, -1j)])
    distances = np.sqrt(np.abs(candidates[..., None] - points[:, None]) ** 2 + squared_rises[:, None])
    costs = _robust((meters[:, None] - distances) / sigmas[:, None])[0].sum(axis=2)
    if center is not None:
        costs += _SIDE_COST * np.abs(candidates - (center @ np.array([1.0, 1j]))[:, None])
    best = candidates[np.arange(len(candidates)), costs.argmin(axis=1)]
    return np.column_stack([best.real, best.imag])


class _Solver:
    """Gauss-Newton over the positions of all rounds and five shared values, by the Schur complement.

    These are the offset of all ranges, an error of the squared vertical distances, the excess of the
    ``lengthened`` ranges, and the shift in x and y of the anchor of the ``moved`` ranges.
    """

    def __init__(
        self, rounds: Rounds, lengthened: Mask | None = None, moved: Mask | None = None, excess: float = 0.0
    ) -> None:
        none = np.zeros(rounds.meters.shape, bool)
        self._rounds, self._lengthened = rounds, none if lengthened is None else lengthened
        self._moved = none if moved is None else moved
        self._shared = np.array([0.0, 0.0, excess, 0.0, 0.0])
        self._information = np.eye(5)

    def solve(self) -> Fit:
        for _ in range(2):  # The shared values of the first pass can change which ranges fit.
            places, meters, squared_rises = self._corrected()
            positions = _search(places, meters, squared_rises, self._rounds.sigmas)
            for _ in range(_ITERATIONS):
                positions = self._step(positions)
        residuals = self._linearize(positions)[0]  # type: ignore[possibly-undefined]
        place = self._corrected()[0][self._moved][0] if self._moved.any() else np.zeros(2)
        covariance = np.linalg.inv(self._information)[3:, 3:] * self._moved.sum()
        sigma = float(np.sqrt(np.abs(np.linalg.eigvalsh(covariance)).max()))
        is_common = np.array_equal(self._lengthened, self._rounds.is_measured)  # The offset is then a part of it.
        excess = float(self._shared[2] + (self._shared[0] if is_common else 0.0))
        return Fit(positions, _robust(residuals)[0].sum(axis=1), residuals, place, excess, sigma)

    def _corrected(self) -> tuple[Array, Array, Array]:
        rounds, (offset, squared_rise, excess) = self._rounds, self._shared[:3]
        places = rounds.places + self._moved[..., None] * self._shared[3:]
        return places, rounds.meters - offset - excess * self._lengthened, rounds.rises**2 + squared_rise

    def _linearize(self, positions: Array) -> tuple[Array, Array, Array]:
        """Return the residuals (R, K) in σ, and the derivatives of the ranges by positions and by shared values."""
        (places, meters, squared_rises), sigmas = self._corrected(), self._rounds.sigmas[..., None]
        apart = positions[:, None] - places
        distances = np.sqrt((apart**2).sum(axis=2) + squared_rises + 1e-6)
        by_position = apart / distances[..., None]
        by_shared = np.dstack(
            [np.ones_like(meters), 0.5 / distances, self._lengthened, -by_position * self._moved[..., None]]
        )
        return (meters - distances) / sigmas[..., 0], by_position / sigmas, by_shared / sigmas

    def _step(self, positions: Array) -> Array:
        residuals, A, B = self._linearize(positions)
        root = np.sqrt(_robust(residuals)[1])[..., None]
        A, rest = A * root, np.dstack([B, residuals]) * root
        At = A.swapaxes(1, 2)
        solved = np.linalg.solve(At @ A + np.eye(2), At @ rest)  # The damping is a prior of 1 m on each step.
        reduced = np.einsum("rki,rkj->ij", rest, rest - A @ solved)
        self._information = reduced[:5, :5] + 1e-3 * np.eye(5)
        low = np.array([-_LARGEST_OFFSET_M, -np.min(self._rounds.rises**2), -np.inf, -np.inf, -np.inf])
        high = np.array([_LARGEST_OFFSET_M, _LARGEST_RISE_M**2, np.inf, np.inf, np.inf])
        step = np.linalg.solve(self._information, reduced[:5, 5])
        if not (is_free := (low <= self._shared + step) & (self._shared + step <= high)).all():
            step = np.where(is_free, 0.0, np.clip(self._shared + step, low, high) - self._shared)
            remaining = reduced[:5, 5] - self._information @ step
            step[is_free] = np.linalg.solve(self._information[np.ix_(is_free, is_free)], remaining[is_free])
        step = np.clip(self._shared + step, low, high) - self._shared
        self._shared = self._shared + step
        return np.asarray(positions + solved[..., 5] - solved[..., :5] @ step)
