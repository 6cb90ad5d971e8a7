"""Corrects the predicted positions of robots whose odometry is missing, with the ranges that still arrive.

These ranges lie on no trajectory segment, so no factor graph holds them. They change only the published estimate, and
enter the graph in the ordinary way if the odometry arrives after all.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import replace
from math import dist, exp, hypot
from statistics import median
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl.estimator.graph.propagation import TeamState
from dgorl.estimator.output.dead_reckoning import calibrated_twist, is_missing
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.sensors.models import Calibration, Sensors
from dgorl.estimator.store.segments import WORLD_KEY, Segment
from dgorl.estimator.store.store import MeasurementStore
from dgorl.se2 import Array
from dgorl.sensing.kinds import BY_NAME


class Corrected(NamedTuple):
    """A component's corrected ``state``. ``contradicted`` names the robots whose ranges rule out their prediction."""

    state: TeamState
    contradicted: frozenset[str] = frozenset()


class _Innovation(NamedTuple):
    """The measured minus the predicted range of one link in meters, its variance, and its Jacobian (3n,)."""

    robots: tuple[str, str]
    value: float
    variance: float
    jacobian: Array


def correct_with_ranges(store: MeasurementStore, state: TeamState, calibration: Calibration) -> Corrected:
    """Apply one Kalman update to the robots whose odometry is missing. No other robot is moved."""
    now = state.stamp
    segments = {key.robot: Segment(key, store.core_of(key)) for key in state.members if key != WORLD_KEY}
    oldest = now - store.configuration.status.age
    missing = {robot for robot, segment in segments.items() if oldest <= segment.end and is_missing(segment, now)}
    if not missing:
        return Corrected(state)
    innovations, covariance = list(_Links(store, state, calibration, segments).innovations(missing)), state.covariance
    contradicted = {
        robot
        for robots, value, variance, jacobian in innovations
        if value**2 > OUTPUT.contradiction_sigmas**2 * (jacobian @ covariance @ jacobian + variance)
        for robot in missing.intersection(robots)
    }
    used = [each for each in innovations if contradicted.isdisjoint(each.robots)]
    if not used:
        return Corrected(state, frozenset(contradicted))
    _, values, variances, jacobian = map(np.array, zip(*used, strict=True))
    spread = jacobian @ covariance @ jacobian.T + np.diag(variances)
    weights = np.linalg.solve(spread, values)
    # Ranges that are each plausible may still fit no common position.
    if values @ weights > OUTPUT.contradiction_sigmas**2 + 2 * (len(used) - 1):
        return Corrected(state, frozenset(contradicted | (missing & {robot for each in used for robot in each.robots})))
    gain = np.linalg.solve(spread, jacobian @ covariance).T
    gain[np.repeat([key.robot not in missing for key in state.members], 3)] = 0.0
    kept, steps = np.eye(len(covariance)) - gain @ jacobian, (gain @ values).reshape(-1, 3)
    covariance = kept @ covariance @ kept.T + (gain * variances) @ gain.T
    # The errors keep their directions, although the corrected heading turns the frame in which they are expressed.
    turn = np.eye(len(covariance))
    for k in np.flatnonzero(steps[:, 2]):
        turn[3 * k : 3 * k + 2, 3 * k : 3 * k + 2] = se2.rotation(-steps[k, 2])
    corrected = replace(state, poses=se2.compose(state.poses, steps), covariance=turn @ covariance @ turn.T)
    return Corrected(corrected, frozenset(contradicted))


class _Links:
    """Compares the newest ranges within a component with its poses. ``segments`` has one entry per robot or beacon."""

    def __init__(
        self, store: MeasurementStore, state: TeamState, calibration: Calibration, segments: Mapping[str, Segment]
    ) -> None:
        self._store, self._state, self._calibration, self._segments = store, state, calibration, segments
        self._index = {key.robot: k for k, key in enumerate(state.members)}
        self._offsets = Sensors(calibration).corrections("range", tuple(key.robot for key in state.members))[0]

    def innovations(self, missing: set[str]) -> Iterator[_Innovation]:
        """Yield one innovation for each pair with a robot in ``missing``, unless its link was recently blocked."""
        state, now = self._state, self._state.stamp
        discarded = state.core.discarded(list(BY_NAME).index("range"), now - OUTPUT.edge_age_s)
        blocked = {frozenset((state.members[a].robot, state.members[b].robot)) for a, b, *_ in discarded}
        ends = {robot: segment.core.covered_until(now) for robot, segment in self._segments.items()}
        pairs: defaultdict[frozenset[str], list[tuple[float, str, str, float, float, int, int, float]]]
        pairs = defaultdict(list)
        for row in self._store.tables["range"].core.tuples(now - OUTPUT.missing_odometry_s, now):
            pair = frozenset(row[1:3])
            if pair & missing and pair <= ends.keys() and pair not in blocked and row[7] <= 0.5:
                pairs[pair].append(row)
        for rows in pairs.values():
            yield self._innovation(rows[-OUTPUT.ranges_per_link :], ends)

    def _innovation(
        self, rows: list[tuple[float, str, str, float, float, int, int, float]], ends: Mapping[str, float]
    ) -> _Innovation:
        """Return the median innovation of one pair's ranges, which one outlier cannot spoil."""
        state, store, scale = self._state, self._store, exp(self._calibration.value("range_scale"))
        values = []
        for stamp, a, b, value, _, antenna_a, antenna_b, _ in rows:
            distance = dist(self._antenna(a, antenna_a, stamp), self._antenna(b, antenna_b, stamp))
            values.append(scale * (value - self._offsets[self._index[a], self._index[b]]) - distance)
        stamp, a, b, _, sigma, *_ = rows[(len(rows) - 1) // 2]
        i, j = self._index[a], self._index[b]
        offset = state.poses[i, :2] - state.poses[j, :2]
        distance = max(hypot(*offset), OUTPUT.missing_range_sigma_m)
        along, across = np.zeros((2, len(state.covariance)))
        variance = sigma**2 + OUTPUT.missing_range_sigma_m**2
        for robot, k, direction in ((a, i, offset / distance), (b, j, -offset / distance)):
            x, y = se2.rotation(state.poses[k, 2]).T @ direction
            along[3 * k : 3 * k + 2], across[3 * k : 3 * k + 2] = (x, y), (-y, x)
            # The robot may have moved in any way since the range, and its antenna may point anywhere.
            unmeasured = state.stamp - max(stamp, ends[robot])
            speed = max(store.configuration.motion.maximum_speed, hypot(*self._twist(robot)[:2]))
            arm = max(hypot(*place[:2]) for place in store.mounted(robot).values())
            variance += (speed * unmeasured / 2) ** 2 + arm**2 * min(state.covariance[3 * k + 2, 3 * k + 2], 1.0)
        # An uncertain direction puts the robot on a circle, of which the Jacobian sees only the tangent. A robot at
        # its limits is 4σ to the side, where the two differ by (4σ)² / 2d. That error must be within 4σ too.
        variance += (2.0 * float(across @ state.covariance @ across) / distance) ** 2
        return _Innovation((a, b), median(values), variance, along)

    def _antenna(self, robot: str, antenna: int, stamp: float) -> Array:
        """Return the position (3,) that an antenna had at ``stamp`` seconds, shortly before the update."""
        state, heights = self._state, self._store.heights
        x, y, z = list(self._store.mounted(robot).values())[antenna]
        pose = se2.compose(state.poses[self._index[robot]], se2.arc(self._twist(robot), stamp - state.stamp))
        height = float(heights[robot].at(np.array([stamp]), state.stamp)[0][0]) if robot in heights else 0.0
        return np.append(se2.compose(pose, (x, y, 0.0))[:2], z + height)

    def _twist(self, robot: str) -> tuple[float, float, float]:
        return calibrated_twist(self._segments[robot], self._calibration, self._state.stamp)
