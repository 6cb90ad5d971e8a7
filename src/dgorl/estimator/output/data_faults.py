"""Reasons for not locating a peer that come from faulty input data: odometry gaps, jumps and mismatched clocks."""

from collections.abc import Sequence
from math import inf

from dgorl.estimate import ReasonCode
from dgorl.estimator.output.reasons import Discontinuity, Reason, because
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.store.segments import Segment
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import MAX_ODOMETRY_GAP_S


def rejected_odometry(view: MeasurementView, robot: str, since: float = -inf) -> Reason | None:
    """Return the reason to report if a robot's odometry after ``since`` seconds exceeded the speed limits, or None."""
    trajectory = view.trajectories.get(robot)
    if trajectory is None or not trajectory.jumps or view.driven[robot][1] <= since + MAX_ODOMETRY_GAP_S:
        return None
    motion = view.configuration.motion
    return because(ReasonCode.ODOMETRY_TOO_FAST, robot=robot, speed=motion.maximum_speed, turn=motion.maximum_turn_rate)


def clock_mismatch(view: MeasurementView, ego: str, peer: str) -> Reason | None:
    """Return the reason to report if the timestamps of ``ego`` and ``peer`` seem to use different clocks, or None.

    That is assumed if all measurements of one robot lie far outside the time span of its odometry.
    """
    driven = view.driven
    if view.configuration.clock == "estimated" or peer not in driven or ego not in driven:
        return None
    for robot in (ego, peer):
        first, last = driven[robot]
        begin, end = view.named.get(robot, driven[robot])
        if begin <= end and max(begin - last, first - end) > OUTPUT.different_clocks_s:
            difference = abs(driven[peer][0] - driven[ego][0])
            if difference <= OUTPUT.different_clocks_s:  # all odometry is on one clock, and the measurements on another
                difference = abs(first - begin)
            return because(ReasonCode.CLOCK_MISMATCH, robot=robot, seconds=difference)
    return None


def last_discontinuity(view: MeasurementView, segments: Sequence[Segment], now: float) -> Discontinuity | None:
    """Return the gap or jump in the odometry at which one of these trajectory segments begins.

    An event older than the ``history`` setting is ignored. The segment before such an event may or may not still be
    stored, depending on when updates were requested, and the estimate must not depend on that.
    """
    oldest = now - view.configuration.history
    for segment in segments:
        key = segment.key
        last = next((t for t in reversed(view.trajectories[key.robot].segments) if t.key.begin < key.begin), None)
        if last is not None and last.key.epoch == key.epoch and last.end >= oldest:
            gap = key.begin - last.end
            return (
                Discontinuity(key.robot, key.begin, gap)
                if gap > MAX_ODOMETRY_GAP_S
                else Discontinuity(key.robot, last.end, None)
            )
    return None
