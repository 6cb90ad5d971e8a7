"""The motion of one robot since an update, from odometry that the measurement store may not have accepted yet.

A prediction must not read the store, which another thread may be changing. Each update therefore copies the end of
every trajectory, and the newer odometry is integrated in a trajectory of its own.
"""

from collections.abc import Collection, Mapping, Sequence
from functools import cached_property, lru_cache
from math import cos, dist, exp, expm1, inf, remainder, sin, tau
from typing import NamedTuple

import numpy as np

from dgorl import _core, se2
from dgorl.estimator.optimization.graph.propagation import move_covariance
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.sensors.gyro import GYRO
from dgorl.estimator.sensors.models import NOMINAL_ODOMETRY, ODOMETRY_PARAMETERS, Calibration, Sensors
from dgorl.estimator.sensors.odometry import motion_settings
from dgorl.estimator.sensors.odometry_faults import in_stall
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.arrivals import RecentOdometry
from dgorl.estimator.store.segments import Row, Segment, SegmentKey, is_missing, motion_values, odometry_row
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.measurements import Movement, YawRate
from dgorl.se2 import Array

Twist = tuple[float, float, float]
"""A velocity (vx, vy, omega) in the robot's own frame, in m/s and rad/s."""

_LAG = ODOMETRY_PARAMETERS.index("lag")
_ORIGIN = np.zeros((1, 3))
_CERTAIN = np.zeros((3, 3))
_ROUNDING_S = 1e-6


class ReckonedMotion(NamedTuple):
    """The motion (3,) of a robot from its pose in an update to a later time, and its twist at that time.

    ``noise`` (3, 3) is the covariance that the motion adds, as a right perturbation. ``predicted_noise`` is the part of
    it that arises after the robot's odometry ends. ``replaced_noise`` is the covariance of the update's own prediction,
    which ``noise`` replaces. ``age`` is the time in seconds since the newest odometry, or None if there is none that
    the update lacked.
    """

    motion: Array
    twist: Twist
    noise: Array
    predicted_noise: Array
    replaced_noise: Array | None = None
    age: float | None = None


class Anchor(NamedTuple):
    """The last point of a robot's trajectory that an update derived from odometry, at ``stamp`` seconds.

    ``forecast`` is the motion (3,) with its covariance (3, 3) that the update predicted from there with ``twist`` and
    ``sigmas``, if any. ``is_missing`` says that the update may have corrected that prediction with ranges.
    ``gyro_turn`` is a duration in seconds before ``stamp``, with the turn in radians that the fused gyro measured.
    """

    key: SegmentKey
    stamp: float
    forecast: tuple[Array, Array] | None
    gyro_turn: tuple[float, float] | None
    twist: Twist
    sigmas: tuple[float, float]
    is_missing: bool


def calibrated_twist(segment: Segment, calibration: Calibration, now: float) -> Twist:
    """Return a robot's latest twist, corrected by the estimated scales of its odometry."""
    return calibration.scale_twist(segment.key.robot, segment.core.twist(now), segment.core.uses_gyro(now))


def actual_twist(segment: Segment, calibration: Calibration, now: float, *, is_stalled: bool) -> tuple[Twist, bool]:
    """Return a robot's latest twist, and whether it is stalled with wheels that still report motion."""
    reported = calibrated_twist(segment, calibration, now)
    twist = in_stall(reported, has_gyro=segment.core.senses_turn(now)) if is_stalled else reported
    return twist, is_stalled and dist(twist, reported) > STATISTICS.filter.least_stall_speed


class DeadReckoning:
    """Continues each robot's trajectory from the update at ``stamp`` seconds. Only the constructor reads ``view``.

    ``offsets`` holds the seconds to add to the timestamps of each robot in ``recent``, if its clock differs. The robots
    that are ``stalled`` stay where they are.
    """

    def __init__(
        self,
        view: MeasurementView,
        sensors: Sensors,
        stamp: float,
        recent: RecentOdometry,
        offsets: Mapping[str, float],
        stalled: Collection[str] = (),
    ) -> None:
        self._stalled = stalled
        self._configuration = view.configuration
        self._sensors = sensors
        self._recent = recent
        self._offsets = offsets
        self._limits = view.motion
        self._integrated: dict[str, tuple[int, _core.Trajectory]] = {}
        """Each robot's newer odometry, with the number of measurements from which it was integrated."""
        self._driven: dict[str, tuple[_core.Segment, float, Array, Array]] = {}
        """The arguments and results of the last ``_drive`` of each robot, which a fast control loop repeats."""
        self._models: dict[str, Array] = {}
        self._stamp = stamp
        self._tails = dict[SegmentKey, _core.Segment]()
        for robot, trajectory in view.trajectories.items():
            if not trajectory.beacon and (segment := trajectory.at(stamp)):
                self._tails[segment.key] = segment.core.tail(stamp - max(sensors.calibration.value("lag", robot), 0.0))

    @cached_property
    def _anchors(self) -> dict[str, Anchor]:
        found = (self._find_anchor(Segment(*each), self._stamp, self._limits) for each in self._tails.items())
        return {anchor.key.robot: anchor for anchor in found if anchor is not None}

    def step(self, robot: str, now: float, twist: Twist, elapsed: float) -> ReckonedMotion | None:
        """Return a robot's motion up to ``now`` seconds, or None if its odometry has restarted or jumped meanwhile.

        ``twist`` is the one that the update published, ``elapsed`` seconds ago.
        """
        step = self._reported_step(robot, now, twist, elapsed)
        if step is None or robot not in self._stalled or robot not in self._anchors:
            return step
        anchor = self._anchors[robot]
        has_gyro = self._tails[anchor.key].senses_turn(anchor.stamp)
        statistics = STATISTICS.filter
        motion = np.array(in_stall(step.motion, has_gyro=has_gyro))
        # The robot may get free at any time, and would then move as its wheels report.
        doubted = step.motion - motion
        free = -expm1(-elapsed * exp(-statistics.stall_end_cost))
        of_heading = 0.0 if has_gyro else statistics.stall_heading_noise
        shaking = np.diag([statistics.stall_position_noise, statistics.stall_position_noise, of_heading])
        noise = step.noise + free * np.outer(doubted, doubted) + elapsed * shaking**2
        return step._replace(motion=motion, twist=in_stall(step.twist, has_gyro=has_gyro), noise=noise)

    def _reported_step(self, robot: str, now: float, twist: Twist, elapsed: float) -> ReckonedMotion | None:
        anchor = self._anchors.get(robot)
        if anchor is None:
            motion, noise = _core.unknown_motion(twist, elapsed, self._limits)
            return ReckonedMotion(motion, twist, noise, noise)
        trajectory = self._integrate(anchor, now)
        segments = [] if trajectory is None else trajectory.segments
        started = [segment for segment in segments if segment.begin <= _ROUNDING_S]
        if trajectory is not None and started:
            core = started[-1]
            # A mere gap is no discontinuity here, because the missing odometry may still arrive.
            if core is not segments[-1] and (trajectory.jumps or segments[-1].epoch != core.epoch):
                return None
            # Odometry would repeat the motion that the ranges have already revealed to the update.
            if core.end > _ROUNDING_S and not anchor.is_missing:
                return self._step_along(anchor, core, now)
        return self._step_without_odometry(anchor, now, twist, elapsed)

    def odometry_age(self, robot: str, now: float) -> float:
        """Return the seconds from the end of the odometry that the update had of a robot until ``now``."""
        return now - self._anchors[robot].stamp if robot in self._anchors else 0.0

    def _step_without_odometry(self, anchor: Anchor, now: float, twist: Twist, elapsed: float) -> ReckonedMotion:
        """Return the step that extends the update's own prediction by ``elapsed`` seconds, up to ``now``."""
        since = now - anchor.stamp - self._sensors.calibration.value("lag", anchor.key.robot)
        motion, noise = _core.unknown_motion(anchor.twist, max(since, 0.0), self._limits, anchor.sigmas)
        if anchor.forecast is None:
            return ReckonedMotion(motion, twist, noise, noise)
        before, known = _core.unknown_motion(anchor.twist, max(since - elapsed, 0.0), self._limits, anchor.sigmas)
        motion = se2.between(before, motion)
        if not anchor.is_missing:
            return ReckonedMotion(motion, twist, noise, noise, known)
        # The corrected covariance does not contain the update's prediction, so only the growth is added.
        growth = max(noise[0, 0] + noise[1, 1] - known[0, 0] - known[1, 1], 0.0) / 2
        added = np.diag([growth, growth, noise[2, 2] - known[2, 2]])
        return ReckonedMotion(motion, twist, added, noise)

    def _find_anchor(self, segment: Segment, stamp: float, model: Array) -> Anchor | None:
        core = segment.core
        robot = segment.key.robot
        forecast = None
        reported = stamp - self._sensors.calibration.value("lag", robot)
        until = core.covered_until(reported)
        if until == -inf:
            return None
        if until < reported:
            calibration = self._motion_calibration(robot)
            ends = [_core.propagate([core], t, model, _ORIGIN, _CERTAIN, calibration)[0][0] for t in (until, reported)]
            forecast = se2.between(*ends), core.prediction_covariance(min(stamp, reported), model)
        twist = self._sensors.calibration.scale_twist(robot, core.last_twist(reported), core.uses_gyro(reported))
        turn = _measure_gyro_turn(core, until)
        sigmas = core.predicted_sigmas(stamp, model)
        return Anchor(segment.key, until, forecast, turn, twist, sigmas, is_missing(segment, stamp))

    def _motion_calibration(self, robot: str) -> Array:
        """Return a robot's odometry calibration (1, 12) without the lag, which is applied as a shift in time."""
        calibration = np.array([self._sensors.calibration.of_odometry.get(robot, NOMINAL_ODOMETRY)])
        calibration[0, _LAG] = 0.0
        return calibration

    def _integrate(self, anchor: Anchor, now: float) -> _core.Trajectory | None:
        """Return the odometry around and after an anchor, or None if there is none after it.

        The trajectory's time is zero at the anchor, which makes the anchor a keyframe.
        """
        robot = anchor.key.robot
        lag = self._configuration.motion.lag
        offset = self._offsets.get(robot, 0.0)
        zero = anchor.stamp - offset
        odometry, samples = self._recent.between(robot, zero - lag - OUTPUT.prediction_overlap_s, now - offset)
        if not odometry or max(m.end for m in odometry) + lag <= zero + _ROUNDING_S:
            return None
        count = len(odometry) + len(samples)
        known = self._integrated.get(robot)
        if known is not None and known[0] == count:
            return known[1]
        stated = self._configuration.motion.stated_covariance
        rows = [(m.start - zero, m.end - zero, *odometry_row(m, stated)[2:]) for m in odometry]
        if samples:
            rows = _with_gyro(rows, _mean_rates(odometry, samples), anchor.gyro_turn, lag)
        trajectory = _core.Trajectory(self._model(robot))
        trajectory.add(rows)
        self._integrated[robot] = count, trajectory
        return trajectory

    def _model(self, robot: str) -> Array:
        if robot not in self._models:
            self._models[robot] = _motion_values(motion_settings(self._configuration, robot))
        return self._models[robot]

    def _step_along(self, anchor: Anchor, core: _core.Segment, now: float) -> ReckonedMotion:
        """Return the step to ``now`` seconds along the odometry ``core``, whose time is zero at the anchor."""
        robot = anchor.key.robot
        motion = self._configuration.motion
        sensors = self._sensors
        elapsed = now - anchor.stamp
        reported = max(elapsed - sensors.calibration.value("lag", robot), _ROUNDING_S)
        until = max(core.covered_until(reported), _ROUNDING_S)
        known = self._driven.get(robot)
        if known is None or known[0] is not core or known[1] != until:
            known = self._driven[robot] = core, until, *self._drive(robot, core, until)
        moved, noise = known[2:]
        predicted = _CERTAIN
        twist = calibrated_twist(Segment(anchor.key, core), sensors.calibration, elapsed)
        if until < reported:
            last = sensors.calibration.scale_twist(robot, core.last_twist(reported), core.uses_gyro(reported))
            rest, predicted = _core.unknown_motion(last, reported - until, self._limits, anchor.sigmas)
            moved = se2.compose(moved, rest)
            noise = move_covariance(noise, rest) + predicted
        age = max(elapsed - (core.end - motion.lag), 0.0)
        if anchor.forecast is None:
            return ReckonedMotion(moved, twist, noise, predicted, None, age)
        return ReckonedMotion(se2.between(anchor.forecast[0], moved), twist, noise, predicted, anchor.forecast[1], age)

    def _drive(self, robot: str, core: _core.Segment, until: float) -> tuple[Array, Array]:
        """Return the calibrated motion (3,) from time zero to ``until`` seconds, and its covariance (3, 3)."""
        pose = _ORIGIN
        noise = _CERTAIN
        calibration = self._motion_calibration(robot)
        if (newest := core.newest(until)) > 0:
            for delta, information in zip(*_core.odometry([core], [0], [newest], calibration), strict=True):
                pose = se2.compose(pose, delta)
                noise = move_covariance(noise, delta) + _core.invert_3x3(information)
        pose, noise = _core.propagate([core], until, self._model(robot), pose, noise, calibration)
        factors = np.sqrt(self._sensors.odometry_noise(robot))
        return pose[0], noise * factors * factors[:, None]


_motion_values = lru_cache(maxsize=64)(motion_values)


def _measure_gyro_turn(core: _core.Segment, until: float) -> tuple[float, float] | None:
    """Return a short duration in seconds before ``until`` and the turn in it, or None unless a gyro measured that."""
    if not core.uses_gyro(until):
        return None
    newest, offset = core.locate(until)
    first = max(newest - 1, core.first)
    since = max(first / KEYFRAMES_PER_SECOND, core.begin)
    if not core.uses_gyro(since + _ROUNDING_S):
        return None
    return until - since, float(offset[2] + _core.odometry([core], [first], [newest])[0][:, 2].sum())


def _mean_rates(odometry: Sequence[Movement], samples: Sequence[YawRate]) -> list[float | None]:
    """Return the gyro's mean yaw rate in each odometry measurement, or None where it is not needed or not known."""
    stamps, rates = np.array(sorted((sample.stamp, sample.yaw_rate) for sample in samples)).T
    spans = np.array([(m.start, m.end) for m in odometry])
    angles = np.append(0.0, np.cumsum(rates[:-1] * np.diff(stamps)))
    held = np.maximum(np.searchsorted(stamps, spans) - 1, 0)
    ages = spans - stamps[held]
    means = np.diff(angles[held] + rates[held] * ages)[:, 0] / np.diff(spans)[:, 0]
    is_covered = (ages[:, 1] > 0.0) & (np.abs(ages).max(axis=1) <= GYRO.hold_s)
    return [
        mean if covered and not m.gyro_aided else None
        for m, mean, covered in zip(odometry, means.tolist(), is_covered.tolist(), strict=True)
    ]


def _with_gyro(
    rows: Sequence[Row], rates: Sequence[float | None], fused: tuple[float, float] | None, lag: float
) -> list[Row]:
    """Return odometry rows, whose time is zero at the anchor, with their turns replaced by the gyro's mean ``rates``.

    The gyro's bias is the amount by which these rates exceed the ``fused`` turn before the anchor. This follows the
    fusion wherever it runs, in the store or in a live robot's bundler, without access to its state.
    """
    bias = 0.0
    if fused is not None:
        duration, turn = fused
        overlaps = {
            (max(min(row[1] + lag, 0.0) - max(row[0] + lag, -duration), 0.0), rate, row[0])
            for row, rate in zip(rows, rates, strict=True)
            if rate is not None
        }
        if sum(seconds for seconds, _, _ in overlaps) > 0.99 * duration:
            bias = (sum(seconds * rate for seconds, rate, _ in overlaps) - turn) / duration
    return [row if rate is None else _with_turn_rate(row, rate - bias) for row, rate in zip(rows, rates, strict=True)]


def _with_turn_rate(row: Row, rate: float) -> Row:
    start, end, epoch, is_twist, x, y, turn, *covariance = row
    if is_twist:
        return start, end, epoch, 3.0, x, y, rate, *covariance
    half = (rate * (end - start) - remainder(turn, tau)) / 2  # The chord of an arc turns half as far as the heading.
    c = cos(half)
    s = sin(half)
    return start, end, epoch, 2.0, c * x - s * y, s * x + c * y, rate * (end - start), *covariance
