"""The motion of one robot since an update, from odometry that the measurement store may not have accepted yet.

A prediction must not read the store, which another thread may be changing. Each update therefore copies the end of
every trajectory, and the newer odometry is integrated in a trajectory of its own.
"""

from collections.abc import Mapping
from functools import cached_property, lru_cache
from math import dist, exp, expm1, inf

import numpy as np
from msgspec import Struct
from msgspec.structs import replace

from dgorl import _core, se2
from dgorl.estimator.optimization.graph.propagation import move_covariance
from dgorl.estimator.output.newer_odometry import ROUNDING_S, Integrated, NewerOdometry
from dgorl.estimator.sensors.models import NOMINAL_ODOMETRY, ODOMETRY_PARAMETERS, Calibration, Sensors
from dgorl.estimator.sensors.odometry_faults import in_stall
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.arrivals import RecentOdometry
from dgorl.estimator.store.segments import Segment, SegmentKey, is_missing
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.se2 import Array

Twist = tuple[float, float, float]
"""A velocity (vx, vy, omega) in the robot's own frame, in m/s and rad/s."""

_LAG = ODOMETRY_PARAMETERS.index("lag")
_ORIGIN = np.zeros((1, 3))
_CERTAIN = np.zeros((3, 3))


class ReckonedMotion(Struct, frozen=True):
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


class Anchor(Struct, frozen=True):
    """The last point of a robot's trajectory that an update derived from odometry, at ``stamp`` seconds.

    ``forecast`` is the motion (3,) with its covariance (3, 3) that the update predicted from there with ``twist`` and
    ``sigmas``, if any. ``is_missing`` says that the update may have corrected that prediction with ranges.
    """

    key: SegmentKey
    stamp: float
    forecast: tuple[Array, Array] | None
    twist: Twist
    sigmas: tuple[float, float]
    is_missing: bool
    newer: NewerOdometry
    """The odometry from here on. Its time is zero at the anchor, which makes the anchor a keyframe."""
    lag: float
    calibration: Array
    """The odometry's calibration (1, K) without its ``lag``, which is applied as a shift in time."""
    noise_factors: Array
    """The factors (3, 3) on the covariance of that odometry."""


def actual_twist(segment: Segment, calibration: Calibration, now: float, *, is_stalled: bool) -> tuple[Twist, bool]:
    """Return a robot's latest twist, and whether it is stalled with wheels that still report motion."""
    reported = calibration.scale_twist(segment.key.robot, segment.core.twist(now), segment.core.uses_gyro(now))
    twist = in_stall(reported, has_gyro=segment.core.senses_turn(now)) if is_stalled else reported
    return twist, is_stalled and dist(twist, reported) > STATISTICS.filter.least_stall_speed


class DeadReckoning:
    """Continues each robot's trajectory from the update at ``stamp`` seconds. Only the constructor reads ``view``.

    ``offsets`` holds the seconds to add to the timestamps of each robot in ``recent``, if its clock differs. The robots
    that share a team also share this object, so each step is computed once.
    """

    def __init__(
        self,
        view: MeasurementView,
        sensors: Sensors,
        stamp: float,
        recent: RecentOdometry,
        offsets: Mapping[str, float],
    ) -> None:
        self.stamp = stamp
        self._motion = view.configuration.motion
        self._sensors = sensors
        self._recent = recent
        self._offsets = offsets
        self._limits = view.motion
        self._steps: dict[str, tuple[float, object, ReckonedMotion]] = {}
        """The last step of each robot along its odometry, after its time and the robot's newest measurement then."""
        self._driven: dict[str, tuple[Integrated, float, Array, Array]] = {}
        """The arguments and results of the last ``_drive`` of each robot, which a fast control loop repeats."""
        self._models: dict[str, Array] = {}
        self._tails = dict[SegmentKey, _core.Segment]()
        for robot, trajectory in view.trajectories.items():
            if not trajectory.beacon and (segment := trajectory.at(stamp)):
                self._tails[segment.key] = segment.core.tail(stamp - max(sensors.calibration.value("lag", robot), 0.0))
                self._models[robot] = trajectory.model

    @cached_property
    def _anchors(self) -> dict[str, Anchor]:
        found = (self._find_anchor(Segment(*each)) for each in self._tails.items())
        return {anchor.key.robot: anchor for anchor in found if anchor is not None}

    def step(self, robot: str, now: float, twist: Twist, *, is_stalled: bool) -> ReckonedMotion | None:
        """Return a robot's motion up to ``now`` seconds, or None if its odometry has restarted or jumped meanwhile.

        ``twist`` is the one that the update published. A robot that ``is_stalled`` stays where it is.
        """
        step = self._reported_step(robot, now, twist)
        if step is None or not is_stalled or robot not in self._anchors:
            return step
        anchor = self._anchors[robot]
        elapsed = now - self.stamp
        has_gyro = self._tails[anchor.key].senses_turn(anchor.stamp)
        statistics = STATISTICS.filter
        motion = np.array(in_stall(step.motion, has_gyro=has_gyro))
        # The robot may get free at any time, and would then move as its wheels report.
        doubted = step.motion - motion
        free = -expm1(-elapsed * exp(-statistics.stall_end_cost))
        of_heading = 0.0 if has_gyro else statistics.stall_heading_noise
        shaking = np.diag([statistics.stall_position_noise, statistics.stall_position_noise, of_heading])
        noise = step.noise + free * np.outer(doubted, doubted) + elapsed * shaking**2
        return replace(step, motion=motion, twist=in_stall(step.twist, has_gyro=has_gyro), noise=noise)

    def _reported_step(self, robot: str, now: float, twist: Twist) -> ReckonedMotion | None:
        newest = self._recent.newest(robot)
        if (known := self._steps.get(robot)) is not None and known[0] == now and known[1] is newest:
            return known[2]
        anchor = self._anchors.get(robot)
        if anchor is None:
            motion, noise = _core.unknown_motion(twist, now - self.stamp, self._limits)
            return ReckonedMotion(motion, twist, noise, noise)
        integrated = anchor.newer.integrate(now - self._offsets.get(robot, 0.0))
        segments = [] if integrated is None else integrated.trajectory.segments
        started = [segment for segment in segments if segment.begin <= ROUNDING_S]
        if integrated is not None and started:
            core = started[-1]
            # A mere gap is no discontinuity here, because the missing odometry may still arrive.
            if core is not segments[-1] and (integrated.trajectory.jumps or segments[-1].epoch != core.epoch):
                return None
            # Odometry would repeat the motion that the ranges have already revealed to the update.
            if core.end > ROUNDING_S and not anchor.is_missing:
                step = self._step_along(anchor, integrated, core, now)
                self._steps[robot] = now, newest, step
                return step
        return self._step_without_odometry(anchor, now, twist)

    def odometry_age(self, robot: str, now: float) -> float:
        """Return the seconds from the end of the odometry that the update had of a robot until ``now``."""
        return now - self._anchors[robot].stamp if robot in self._anchors else 0.0

    def _step_without_odometry(self, anchor: Anchor, now: float, twist: Twist) -> ReckonedMotion:
        """Return the step that extends the update's own prediction up to ``now`` seconds."""
        elapsed = now - self.stamp
        since = now - anchor.stamp - anchor.lag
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

    def _find_anchor(self, segment: Segment) -> Anchor | None:
        core = segment.core
        robot = segment.key.robot
        stamp = self.stamp
        model = self._limits
        lag = self._sensors.calibration.value("lag", robot)
        reported = stamp - lag
        until = core.covered_until(reported)
        if until == -inf:
            return None
        calibration = np.array([self._sensors.calibration.of_odometry.get(robot, NOMINAL_ODOMETRY)])
        calibration[0, _LAG] = 0.0
        forecast = None
        if until < reported:
            ends = [_core.propagate([core], t, model, _ORIGIN, _CERTAIN, calibration)[0][0] for t in (until, reported)]
            forecast = se2.between(*ends), core.prediction_covariance(min(stamp, reported), model)
        twist = self._sensors.calibration.scale_twist(robot, core.last_twist(reported), core.uses_gyro(reported))
        sigmas = core.predicted_sigmas(stamp, model)
        zero = until - self._offsets.get(robot, 0.0)
        turn = _measure_gyro_turn(core, until)
        newer = NewerOdometry(self._recent, robot, zero, self._motion, self._models[robot], turn)
        learned = lag, calibration, _cross(self._sensors.odometry_noise(robot))
        return Anchor(segment.key, until, forecast, twist, sigmas, is_missing(segment, stamp), newer, *learned)

    def _step_along(self, anchor: Anchor, integrated: Integrated, core: _core.Segment, now: float) -> ReckonedMotion:
        """Return the step to ``now`` seconds along one segment of the newer odometry."""
        robot = anchor.key.robot
        calibration = self._sensors.calibration
        elapsed = now - anchor.stamp
        reported = max(elapsed - anchor.lag, ROUNDING_S)
        until = max(core.covered_until(reported), ROUNDING_S)
        known = self._driven.get(robot)
        if known is None or known[0] is not integrated or known[1] != until:
            known = self._driven[robot] = integrated, until, *self._drive(anchor, core, until)
        _, _, moved, noise = known
        predicted = _CERTAIN
        twist = calibration.scale_twist(robot, core.twist(elapsed), core.uses_gyro(elapsed))
        if until < reported:
            last = calibration.scale_twist(robot, core.last_twist(reported), core.uses_gyro(reported))
            rest, predicted = _core.unknown_motion(last, reported - until, self._limits, anchor.sigmas)
            moved = se2.compose(moved, rest)
            noise = move_covariance(noise, rest) + predicted
        age = max(elapsed - (core.end - self._motion.lag), 0.0)
        if anchor.forecast is None:
            return ReckonedMotion(moved, twist, noise, predicted, None, age)
        return ReckonedMotion(se2.between(anchor.forecast[0], moved), twist, noise, predicted, anchor.forecast[1], age)

    def _drive(self, anchor: Anchor, core: _core.Segment, until: float) -> tuple[Array, Array]:
        """Return the calibrated motion (3,) from time zero to ``until`` seconds, and its covariance (3, 3)."""
        robot = anchor.key.robot
        pose = _ORIGIN
        noise = _CERTAIN
        if (newest := core.newest(until)) > 0:
            for delta, information in zip(*_core.odometry([core], [0], [newest], anchor.calibration), strict=True):
                pose = se2.compose(pose, delta)
                noise = move_covariance(noise, delta) + _core.invert_3x3(information)
        pose, noise = _core.propagate([core], until, self._models[robot], pose, noise, anchor.calibration)
        return pose[0], noise * anchor.noise_factors


@lru_cache(maxsize=64)
def _cross(factors: tuple[float, float, float]) -> Array:
    """Return the factors (3, 3) on a covariance whose variances are multiplied by these."""
    crossed: Array = np.sqrt(np.outer(factors, factors))
    return crossed


def _measure_gyro_turn(core: _core.Segment, until: float) -> tuple[float, float] | None:
    """Return a short duration in seconds before ``until`` and the turn in it, or None unless a gyro measured that."""
    if not core.uses_gyro(until):
        return None
    newest, offset = core.locate(until)
    first = max(newest - 1, core.first)
    since = max(first / KEYFRAMES_PER_SECOND, core.begin)
    if not core.uses_gyro(since + ROUNDING_S):
        return None
    return until - since, float(offset[2] + _core.odometry([core], [first], [newest])[0][:, 2].sum())
