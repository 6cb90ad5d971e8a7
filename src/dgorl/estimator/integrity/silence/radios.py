"""Finds the ranging radios that have fallen silent within reach. The result never affects a pose.

Silence alone is no fault, because robots leave each other's reach. It counts only while another radio is near. What is
near follows from the ranges so far, and from the distances at which working radios have lost each other.

The distance must be known from the estimate, from the last range between parked robots, or from ranges to two other
surveyed anchors. Two anchors leave a flip ambiguity, and the nearer position counts unless the link ended at its
longest range. In a large team, only the neighborhood is checked. A restart of the estimator forgets an old fault.

Walls cut links too, so a link that the site map shows blocked is no evidence.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import combinations
from math import hypot, inf, nextafter, sqrt
from typing import NamedTuple

from dgorl.configuration import site_map_of
from dgorl.estimator.integrity.silence.tuning import SILENCE
from dgorl.estimator.optimization.graph.propagation import TeamState
from dgorl.estimator.store.segments import WORLD_KEY, Segment
from dgorl.estimator.store.standstill import is_stationary
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import CHECKPOINT_INTERVAL, MAX_ODOMETRY_GAP_S
from dgorl.estimator.tracking.track import Track
from dgorl.sensing.faults import SensorFault, silent_radio


class Radio(NamedTuple):
    """What is known of the ranges of one robot, beacon or tag."""

    heard_at: float
    """The timestamp of its newest range."""
    partners: Mapping[str, float]
    """The newest range in meters to each partner, in the last checkpoint interval that had any."""
    longest_m: float = 0.0
    steady_s: float = 0.0
    """How long it has ranged without a break. It stops counting once that is long enough."""
    missed_s: float = 0.0
    """How long it has been within reach since its newest range."""


_UNHEARD = Radio(-inf, {})


@dataclass(frozen=True)
class Radios:
    """The state of all radios at a checkpoint."""

    by_name: Mapping[str, Radio] = field(default_factory=dict)
    losses_m: tuple[float, ...] = ()
    """The last ranges of the latest links that ended while both radios kept working."""
    faults: tuple[SensorFault, ...] = ()

    def reach_of(self, name: str) -> float:
        """Return the distance in meters within which a radio is expected to have ranges."""
        longest = self.by_name[name].longest_m
        reach = max(SILENCE.reach_share * longest, SILENCE.near_m)
        if len(self.losses_m) < SILENCE.fewest_losses:
            return reach
        lower_quartile = sorted(self.losses_m)[len(self.losses_m) // 4]
        return min(reach, SILENCE.reach_share * lower_quartile)


def watch_radios(
    previous: Radios, view: MeasurementView, tracks: Sequence[Track], members: Collection[str] | None, now: float
) -> Radios:
    """Return the state at the checkpoint at ``now`` seconds. ``members`` is the neighborhood in a large team."""
    heard = _read_interval(previous, view, members, now)
    losses = (*previous.losses_m, *_lost_links(previous, heard, now))[-SILENCE.remembered_losses :]
    by_name = {**previous.by_name, **heard}
    radios = Radios(by_name, losses)
    surroundings = _Surroundings(radios, heard, view, tracks, now)
    faults = []
    for name in sorted(by_name.keys() - heard.keys()):
        radio = by_name[name]
        if radio.steady_s < SILENCE.steady_s or not surroundings.is_on(name):
            continue
        if radio.missed_s < SILENCE.missed_s and surroundings.is_within_reach(name):
            by_name[name] = radio._replace(missed_s=radio.missed_s + CHECKPOINT_INTERVAL)
        if by_name[name].missed_s >= SILENCE.missed_s:
            faults.append(silent_radio(name, radio.heard_at))
    return replace(radios, faults=tuple(faults))


def _read_interval(
    previous: Radios, view: MeasurementView, members: Collection[str] | None, now: float
) -> dict[str, Radio]:
    """Return the new state of each radio that has had a range since the previous checkpoint."""
    low = nextafter(now - CHECKPOINT_INTERVAL, inf)
    rows = view.tables["range"].core.tuples(low, now)
    pairs = [row[1:3] for row in rows]
    counts = Counter(pairs)
    # A sensor that also measures bearings has a field of view, so its silence proves nothing.
    sighted = {row[1:3] for row in view.tables["bearing"].core.tuples(low, now)}
    partners: dict[str, dict[str, float]] = {}
    heard_at = {}
    totals = Counter[str]()
    for stamp, a, b, meters, *_ in sorted(dict(zip(pairs, rows, strict=True)).values()):
        if members is not None and not (a in members and b in members):
            continue
        for name, partner in ((a, b), (b, a)):
            partners.setdefault(name, {})[partner] = meters
            heard_at[name] = stamp
            if (a, b) not in sighted:
                totals[name] += counts[a, b]
    heard = {}
    for name, ranges in sorted(partners.items()):
        before = previous.by_name.get(name, _UNHEARD)
        steady_s = before.steady_s
        if steady_s < SILENCE.steady_s:
            is_steady = totals[name] >= SILENCE.steady_ranges and before.heard_at >= low - CHECKPOINT_INTERVAL
            steady_s = steady_s + CHECKPOINT_INTERVAL if is_steady else 0.0
        # A distance must be measured in two intervals, so that one outlier does not extend the reach.
        confirmed = min(max(ranges.values()), max(before.partners.values(), default=0.0))
        heard[name] = Radio(heard_at[name], ranges, max(before.longest_m, confirmed), steady_s)
    return heard


def _lost_links(previous: Radios, heard: Mapping[str, Radio], now: float) -> Iterator[float]:
    """Yield the last range of each link that has just ended although both of its radios still work."""
    # A radio that fails early in the interval has reached only some partners, which says nothing about its reach.
    working = {name: radio for name, radio in heard.items() if radio.heard_at > now - CHECKPOINT_INTERVAL / 2}
    for name, radio in working.items():
        before = previous.by_name.get(name, _UNHEARD)
        if before.heard_at > now - 2 * CHECKPOINT_INTERVAL:
            for partner, meters in before.partners.items():
                if name < partner and partner in working and partner not in radio.partners:
                    yield meters


@dataclass
class _Surroundings:
    """Tests whether a silent radio has a partner nearby. ``heard`` holds the radios that are not silent."""

    radios: Radios
    heard: Mapping[str, Radio]
    view: MeasurementView
    tracks: Sequence[Track]
    now: float

    def is_on(self, name: str) -> bool:
        """Return whether a device should be ranging. A silent tag may have been switched off or taken away."""
        return name in self.view.given.beacons or self._segment(name) is not None

    def is_within_reach(self, name: str) -> bool:
        reach = self.radios.reach_of(name)
        searches = self._parked_distances, self._surveyed_distances, self._tracked_distances
        return any(distance <= reach for search in searches for distance in search(name))

    def _segment(self, name: str) -> Segment | None:
        return self.view.segment_at(name, self.now, MAX_ODOMETRY_GAP_S)

    def _is_witness(self, other: str, name: str) -> bool:
        """Return whether missing ranges between two radios count against the radio ``name``."""
        beacons = self.view.given.beacons
        if name in beacons:
            return other in self.heard and other not in beacons and not self._is_blocked(name, other)
        # If both are silent, the one that stopped first is blamed. If they stopped together, both are.
        known = self.radios.by_name
        has_outlasted = known.get(other, _UNHEARD).heard_at >= known[name].heard_at
        return self.is_on(other) and has_outlasted and not self._is_blocked(name, other)

    def _is_blocked(self, name: str, other: str) -> bool:
        """Return whether both radios have world positions, between which the site map has an obstacle."""
        if self.view.given.site_map is None or not {name, other} <= self._world_positions.keys():
            return False
        return not self._is_clear(self._world_positions[name], self._world_positions[other])

    def _is_clear(self, start: complex, end: complex) -> bool:
        site_map = site_map_of(self.view.given)
        return site_map is None or bool(site_map.are_clear([(start.real, start.imag)], [(end.real, end.imag)])[0])

    def _parked_distances(self, name: str) -> Iterator[float]:
        """Yield the last ranges that still hold because neither end has moved. This needs no pose."""
        radio = self.radios.by_name[name]
        since = radio.heard_at - CHECKPOINT_INTERVAL
        if since < self.view.horizon(self.now):
            return
        for other, meters in radio.partners.items():
            if self._is_witness(other, name) and self._is_parked(name, since) and self._is_parked(other, since):
                yield meters

    def _is_parked(self, name: str, since: float) -> bool:
        segment = self._segment(name)
        return segment is not None and segment.key.begin <= since and is_stationary(segment, since, self.now)

    def _surveyed_distances(self, name: str) -> Iterator[float]:
        """Yield a surveyed anchor's distance from the radios that measure two other anchors.

        Two anchors leave a flip ambiguity. The farther position counts if the radio may have left the anchor's reach.
        """
        beacons = self.view.given.beacons
        if (position := beacons.get(name)) is None:
            return
        anchor = complex(*position)
        for other, radio in self.heard.items():
            if self._is_witness(other, name):
                ranges = sorted((meters, at) for each, meters in radio.partners.items() if (at := beacons.get(each)))
                circles = [(complex(*at) - anchor, meters) for meters, at in ranges[:3]]
                offsets = _find_positions(circles)
                if other not in self._world_positions and not all(
                    self._is_clear(anchor, anchor + each) for each in offsets
                ):
                    continue
                if distances := [abs(each) for each in offsets]:
                    yield min(distances) if self._has_stopped_within_reach(name, other) else max(distances)

    def _has_stopped_within_reach(self, name: str, partner: str) -> bool:
        """Return whether an anchor, or one that fell silent with it, lost a partner nearer than it had measured."""
        known = self.radios.by_name
        silent = (known[each] for each in self.view.given.beacons if each in known and each not in self.heard)
        together = (each for each in silent if abs(each.heard_at - known[name].heard_at) <= SILENCE.together_s)
        return any(each.partners.get(partner, inf) < SILENCE.edge_share * each.longest_m for each in together)

    def _tracked_distances(self, name: str) -> Iterator[float]:
        """Yield the estimated distances to other radios, each increased by the standard deviation of its position."""
        if (own := self._segment(name)) is None:
            return
        for state in self._states:
            if own.key not in state.members:
                continue
            for key, seen in state.relative(own.key).items():
                current = self._segment(key.robot)
                if current is not None and current.key == key and self._is_witness(key.robot, name):
                    yield hypot(*seen.pose[:2]) + sqrt(max(seen.covariance[:2, :2].trace(), 0.0))

    @cached_property
    def _world_positions(self) -> dict[str, complex]:
        """The positions of the surveyed beacons and of the robots with a world pose. Only a site map needs them."""
        if self.view.given.site_map is None:
            return {}
        positions = {}
        for state in reversed(self._states):  # The tracks come before the dead-reckoned poses, and replace them.
            if WORLD_KEY in state.members:
                for key, seen in state.relative(WORLD_KEY).items():
                    if (current := self._segment(key.robot)) is not None and current.key == key:
                        positions[key.robot] = complex(*seen.pose[:2])
        return positions | {name: complex(*at) for name, at in self.view.given.beacons.items() if at is not None}

    @cached_property
    def _states(self) -> list[TeamState]:
        return [track.run(self.view, (), self.now).state(self.view) for track in self.tracks]


def _find_positions(circles: Sequence[tuple[complex, float]]) -> list[complex]:
    """Return the intersections of circles, each a center and a radius, that fit all of them about equally well."""
    points = [point for a, b in combinations(circles, 2) for point in _intersect(*a, *b)]
    misfits = [max(abs(abs(point - center) - radius) for center, radius in circles) for point in points]
    return [point for point, misfit in zip(points, misfits, strict=True) if misfit <= min(misfits) + SILENCE.misfit_m]


def _intersect(a: complex, radius_a: float, b: complex, radius_b: float) -> list[complex]:
    """Return the intersections of two circles with these centers, or none if the centers are too close."""
    baseline = abs(b - a)
    if baseline < SILENCE.shortest_baseline_m:
        return []
    along = (radius_a**2 - radius_b**2 + baseline**2) / (2 * baseline)
    across = sqrt(max(radius_a**2 - along**2, 0.0))
    return [a + (b - a) / baseline * complex(along, side) for side in (across, -across)]
