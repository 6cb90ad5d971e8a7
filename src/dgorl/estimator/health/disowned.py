"""Removes the segments that a robot has disowned, because a faulty gyro gave them the wrong shape."""

from __future__ import annotations

from collections.abc import Set
from dataclasses import replace

from dgorl.estimator.challenges.outcome import displace
from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.sensors.gyro import after_breaks
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView


def find_disowned(view: MeasurementView, now: float) -> set[SegmentKey]:
    """Return the segments whose epoch the gyro's checks have ended by ``now`` seconds."""
    begun = {(s.key.robot, s.key.epoch) for s in view.segments if s.core.covered_until(now) > s.key.begin}
    return {s.key for s in view.segments if (s.key.robot, after_breaks(s.key.epoch, 1)) in begun}


def without_disowned(checkpoint: Checkpoint, disowned: Set[SegmentKey]) -> Checkpoint:
    """Return a checkpoint without the poses that rest on these segments, and without their robots' calibration.

    Known initial poses cannot be found again, so their component only loses the segments.
    """
    tracked = {key for each in (*checkpoint.tracks, *checkpoint.alone) for key in each.members}
    searched = {key for each in checkpoint.hypothesis_sets for key in each.segments}
    robots = {key.robot for key in disowned & (tracked | searched)}
    if not robots:
        return checkpoint
    for track in checkpoint.tracks:
        members = set(track.component.segments)
        if bent := members & disowned:
            checkpoint = displace(checkpoint, track, bent if track.component.has_world else members)
    sound = [each for each in checkpoint.calibration.parameters if robots.isdisjoint(each.robots)]
    return replace(
        checkpoint,
        hypothesis_sets=tuple(each for each in checkpoint.hypothesis_sets if disowned.isdisjoint(each.segments)),
        alone=tuple(each for each in checkpoint.alone if disowned.isdisjoint(each.members)),
        calibration=checkpoint.calibration.marginal(sound),
        learned={robot: each for robot, each in checkpoint.learned.items() if robot not in robots},
    )
