"""What the planner knows about the team at one time. Nothing here depends on which robot asks."""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from math import exp, hypot, inf
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl.body_settings import body_of
from dgorl.configuration import StatusLimits, supplied_names
from dgorl.estimate import ReasonCode
from dgorl.estimator.maneuvers.paths import positions
from dgorl.estimator.maneuvers.tuning import TUNING
from dgorl.estimator.optimization.graph.propagation import Relative, TeamState
from dgorl.estimator.optimization.residuals import distances, slopes
from dgorl.estimator.output.status import measure_uncertainty
from dgorl.estimator.output.team_now import TeamNow
from dgorl.estimator.sensors.odometry import motion_settings
from dgorl.estimator.store.segments import Segment, SegmentKey
from dgorl.estimator.store.tables import Rows
from dgorl.estimator.store.view import MeasurementView
from dgorl.se2 import Array
from dgorl.sensing.kinds import DEFAULT_RANGE_SIGMA

Pair = tuple[SegmentKey, SegmentKey]
"""Two trajectory segments in canonical order."""

UNIDENTIFIED = SegmentKey("", 0, inf, beacon=True)
"""Stands for every measured device that has no current odometry. It cannot be located, but it is an obstacle."""


class Link(NamedTuple):
    """The newest measurements between two robots.

    ``distance`` is a lower bound in meters that held ``age`` seconds ago. It is infinite if only bearings are measured.
    ``variance`` is that of the mean distance over one second, in m².
    """

    distance: float
    age: float
    variance: float


def pair_of(a: SegmentKey, b: SegmentKey) -> Pair:
    """Return the keys of two trajectory segments in sorted order."""
    return (a, b) if a < b else (b, a)


def active_segments(view: MeasurementView, now: float) -> list[Segment]:
    """Return the current trajectory segment of each robot and beacon whose odometry has not timed out."""
    return [t for name in view.trajectories if (t := view.segment_at(name, now, view.given.status.age))]


class _AllPairs:
    """The relative poses between all jointly estimated robots at one time. Each robot's are computed on first use."""

    def __init__(self, state: TeamState, limits: StatusLimits) -> None:
        self.state, self._limits = state, limits
        self._members = frozenset(state.members)
        self._seen_by: dict[SegmentKey, Mapping[SegmentKey, Relative]] = {}
        self._uncertainty: dict[Pair, float] = {}

    def has(self, a: SegmentKey, b: SegmentKey) -> bool:
        """Return whether this estimate contains both robots."""
        return a in self._members and b in self._members

    def relative(self, a: SegmentKey, b: SegmentKey) -> Relative:
        """Return the pose T_a_b with its covariances."""
        if a not in self._seen_by:
            self._seen_by[a] = self.state.relative(a)
        return self._seen_by[a][b]

    def uncertainty(self, a: SegmentKey, b: SegmentKey) -> float:
        """Return the largest σ of either robot's pose in the other's frame, divided by the limit for being tracked."""
        if (a, b) not in self._uncertainty:
            self._uncertainty[a, b] = max(self._one_way_uncertainty(a, b), self._one_way_uncertainty(b, a))
        return self._uncertainty[a, b]

    def _one_way_uncertainty(self, observer: SegmentKey, peer: SegmentKey) -> float:
        if observer.beacon:
            return 0.0
        pose, covariance, _ = self.relative(observer, peer)
        position, accuracy, heading = measure_uncertainty(pose, covariance, self._limits, is_peer=True)
        return max(position / accuracy, 0.0 if peer.beacon else heading / self._limits.heading)


_Hypotheses = Sequence[tuple[float, _AllPairs]]


class Situation:
    """The inputs for planning maneuvers at ``now`` seconds: measured distances, twists and possible relative poses.

    It copies what it needs from the store, so it stays valid when that changes. The rest is computed on first use.
    ``segments`` lists, in sorted order, the robots and beacons whose odometry has not timed out.
    """

    def __init__(self, view: MeasurementView, team: TeamNow, now: float) -> None:
        self.configuration, self.now, self._team = view.given, now, team
        self._reported = {key: (t.twist(now), t.uses_gyro(now)) for key, t, _, _ in sorted(active_segments(view, now))}
        self.segments = self._reported.keys()
        since, self._radio, self._numbers = now - TUNING.link_window_s, view.configuration.radio, dict(view.numbers)
        self._rows = {k: t.between(since, now, ends=False) for k, t in view.tables.items() if t.newest >= since}
        self._sensors = view.sensors
        self._odometry_variance: dict[SegmentKey, float] = {}

    @cached_property
    def twists(self) -> Mapping[SegmentKey, tuple[float, float, float]]:
        """The calibrated velocity (vx, vy, omega) of each segment in its own frame."""
        found = {key: self._team.parameters.scale_twist(key.robot, *each) for key, each in self._reported.items()}
        return found | {UNIDENTIFIED: (0.0, 0.0, 0.0)}

    @cached_property
    def links(self) -> Mapping[Pair, Link]:
        """A summary of the newest measurements of each pair of robots, from the most accurate sensor of that pair."""
        found: dict[Pair, Link] = {}
        robots = tuple(key.robot for key in self._numbers)
        for kind, rows in self._rows.items():
            for pair, link in self._links_of(kind, rows.corrected(kind, self._sensors, robots)):
                if pair not in found or link.variance < found[pair].variance:
                    found[pair] = link
        return dict(sorted(found.items()))

    @property
    def may_be_crowded(self) -> bool:
        """Whether any range is near the clearance. Unlike ``links``, this is cheap."""
        rows = self._rows.get("range")
        limit = self.clearance + TUNING.planning_margin_m
        return rows is not None and len(rows.value) > 0 and bool(rows.value.min() < limit)

    def ranges(self, a: SegmentKey, b: SegmentKey, since: float) -> tuple[Array, Array, Array]:
        """Return the timestamps, values and σ of the recent ranges between two robots, from ``since`` seconds on."""
        if (rows := self._rows.get("range")) is None:
            return np.empty(0), np.empty(0), np.empty(0)
        first, second = self._numbers[a], self._numbers[b]
        is_forward = (rows.segment_a == first) & (rows.segment_b == second)
        is_backward = (rows.segment_a == second) & (rows.segment_b == first)
        chosen = (is_forward | is_backward) & (rows.stamp >= since)
        return rows.stamp[chosen], rows.value[chosen], rows.sigma[chosen]

    def _links_of(self, kind: str, rows: Rows) -> Iterator[tuple[Pair, Link]]:
        if not len(rows.stamp):
            return
        keys, radio = [*self.segments, UNIDENTIFIED], self._radio
        rank = np.full(len(self._numbers) + 1, len(keys) - 1)
        rank[[self._numbers[key] for key in self.segments]] = range(len(keys) - 1)
        a, b = rank[rows.segment_a], rank[rows.segment_b]
        code = np.minimum(a, b) * len(keys) + np.maximum(a, b)
        order, counts = np.argsort(code, kind="stable"), np.bincount(code)
        codes = np.flatnonzero(counts)
        counts = counts[codes]
        back = np.arange(TUNING.median_count) % counts[:, None]
        newest = order[counts.cumsum()[:, None] - 1 - back]
        path_loss = radio.rssi_at_1m_dbm, radio.path_loss_exponent
        median = np.sort(distances(kind, rows.value[newest], path_loss))[:, TUNING.median_count // 2].clip(1e-3)
        sigma = rows.sigma[newest[:, 0]] / slopes(kind, median, path_loss)
        age = self.now - rows.stamp[newest].sum(axis=1) / TUNING.median_count
        for k, count, d, s, t in zip(*(each.tolist() for each in (codes, counts, median, sigma, age)), strict=True):
            first, second = divmod(k, len(keys))
            if first == second:
                continue
            if d > 0:  # The margin is a factor, because the distance from RSSI is log-normal.
                link = Link(d * exp(-TUNING.distance_sigmas * s / d), t, s * s * TUNING.link_window_s / count)
            else:  # A bearing gives no distance.
                link = Link(inf, t, inf)
            yield (keys[first], keys[second]), link

    @cached_property
    def _merged(self) -> list[_AllPairs]:
        return [_AllPairs(state, self.configuration.status) for state in self._team.merged]

    @cached_property
    def _unmerged(self) -> list[tuple[_Hypotheses, frozenset[Pair]]]:
        """The pose hypotheses of robots that are not localized yet, with the pairs whose relative pose is confirmed.

        Hypotheses are left out if their poses are arbitrary because no robot has moved.
        """
        return [
            (
                [(p, _AllPairs(state, self.configuration.status)) for p, state in each.hypotheses],
                frozenset(pair_of(*pair) for pair in each.accepted_pairs),
            )
            for each in self._team.hypothesis_sets
            if each.motion is not ReasonCode.NO_MOTION or each.accepted_pairs
        ]

    @cached_property
    def maximum_speed(self) -> float:
        """The speed in m/s that no maneuver may exceed. It is that of the slowest robot."""
        robots = [key.robot for key in self.segments if not key.beacon] if self.configuration.bodies else []
        speeds = (motion_settings(self.configuration, robot).maximum_speed for robot in robots)
        return min(min(speeds, default=self.configuration.motion.maximum_speed), self.configuration.limits.speed or inf)

    @property
    def clearance(self) -> float:
        """The distance in meters that maneuvers keep between the centers of two robots."""
        given = self.configuration
        if not given.bodies or "maneuvers.clearance" in supplied_names(given):
            return given.maneuvers.clearance
        largest = max(body.get("radius", 0.0) for body in given.bodies.values())
        return max(given.maneuvers.clearance, round(2 * largest + TUNING.gap_m, 6))

    def maximum_turn_rate(self, key: SegmentKey, speed: float) -> float:
        """Return the turn rate in rad/s that no maneuver of a robot may exceed at a speed in m/s."""
        return body_of(self.configuration, key.robot).find_turn_rate(speed)

    def hypotheses(self, a: SegmentKey, b: SegmentKey) -> list[tuple[float, Relative]]:
        """Return the possible poses T_a_b with their probabilities, most probable first. The list may be empty."""
        for hypotheses in (*([(1.0, pairs)] for pairs in self._merged), *(each for each, _ in self._unmerged)):
            if found := [(p, pairs.relative(a, b)) for p, pairs in hypotheses if pairs.has(a, b)]:
                return found
        return []

    def estimated_distances(self, limit: float) -> dict[Pair, float]:
        """Return the smallest distance under any hypothesis for each pair that may be closer than ``limit`` meters."""
        found: dict[Pair, float] = {}
        for pairs in (*self._merged, *(pairs for hypotheses, _ in self._unmerged for _, pairs in hypotheses)):
            members, points = pairs.state.members, positions(pairs.state.poses)
            apart = np.abs(points[:, None] - points)
            for i, j in np.argwhere(apart < limit).tolist():
                if i < j and members[i] in self.segments and members[j] in self.segments:
                    pair = pair_of(members[i], members[j])
                    found[pair] = min(float(apart[i, j]), found.get(pair, inf))
        return found

    @cached_property
    def faulty(self) -> frozenset[SegmentKey]:
        """The robots whose measurements are inconsistent, as trajectory segments. No motion helps to localize them."""
        return self._team.suspects.union(self._team.excluded, *(each.unfit for each in self._team.hypothesis_sets))

    def uncertainty(self, a: SegmentKey, b: SegmentKey) -> float:
        """Return the uncertainty of two robots' relative pose, divided by the largest that counts as tracked.

        The result is infinity if that pose is ambiguous or unknown. For a beacon, only the position counts.
        """
        for pairs in (*self._merged, *(hypotheses[0][1] for hypotheses, sure in self._unmerged if (a, b) in sure)):
            if pairs.has(a, b):
                return pairs.uncertainty(a, b)
        return inf

    def needs_to_drive(self, robot: SegmentKey, observer: SegmentKey) -> bool:
        """Return whether a robot is parked where ``observer`` locates it. Only its own motion then adds its heading."""
        if observer.beacon or hypot(*self.twists[robot][:2]) >= TUNING.formation_speed_m_s:
            return False
        seen = [pairs.relative(observer, robot) for pairs in self._merged if pairs.has(observer, robot)]
        status = self.configuration.status
        limits = (measure_uncertainty(pose, covariance, status, is_peer=True) for pose, covariance, _ in seen)
        return any(sigma <= accuracy for sigma, accuracy, _ in limits)

    def whitening(self, pair: Pair, speed: float, times: Array) -> Array:
        """Return the matrix (T, T) that whitens the measured changes of a pair's distance at ``times`` (T,) in seconds.

        The times are one second apart. The noise is that of the measurements plus the random walk of both robots'
        odometry at ``speed`` in m/s.
        """
        for key in pair:
            if key not in self._odometry_variance:
                motion = motion_settings(self.configuration, key.robot)
                # A heading error acts on a lever of about one meter within a plan.
                variance = motion.forward_per_metre**2 + motion.heading_per_metre**2
                self._odometry_variance[key] = 0.0 if key.beacon else variance
        drift = speed * sum(self._odometry_variance[key] for key in pair)
        variance = self.links[pair].variance
        variance = DEFAULT_RANGE_SIGMA**2 if variance == inf else variance
        covariance = variance * np.eye(len(times)) + drift * np.minimum.outer(times, times)
        return np.asarray(np.linalg.inv(np.linalg.cholesky(covariance)))


def sigma_points(seen: Relative, sigmas: float, *, has_heading: bool = True) -> tuple[Array, bool]:
    """Return five poses (5, 3) that represent an uncertain pose, and whether they cover its uncertainty.

    They are the mean and the points ``sigmas`` standard deviations out along its two least certain directions on SE(2),
    so they follow the circle of equal range. If the heading or bearing is uncertain by more than a radian, the points
    are placed at that limit and do not cover it.
    """
    distance = max(hypot(seen.pose[0], seen.pose[1]), 1.0)
    to_angles = np.array([1.0 / distance, 1.0 / distance, float(has_heading)])
    values, vectors = np.linalg.eigh(np.nan_to_num(seen.tangent * np.outer(to_angles, to_angles)))
    lengths = sigmas * np.sqrt(values[1:].clip(0.0))
    steps = (vectors[:, 1:] * np.minimum(lengths, TUNING.linear_angle_rad)).T * [distance, distance, 1.0]
    points = se2.compose(seen.pose, se2.exp(np.concatenate([np.zeros((1, 3)), steps, -steps])))
    return points, bool(lengths[-1] <= TUNING.linear_angle_rad)
