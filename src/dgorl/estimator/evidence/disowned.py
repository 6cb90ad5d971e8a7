"""Reports the segments that a robot has disowned, because a faulty gyro gave them the wrong shape."""

from __future__ import annotations

from collections.abc import Set

from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.life_cycle.robots import Evidence
from dgorl.estimator.removal import remove_robots
from dgorl.estimator.sensors.gyro import after_breaks
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView


def find_disowned(view: MeasurementView, now: float) -> set[SegmentKey]:
    """Return the segments whose epoch the gyro's checks have ended by ``now`` seconds."""
    begun = {(s.key.robot, s.key.epoch) for s in view.segments if s.core.covered_until(now) > s.key.begin}
    return {s.key for s in view.segments if (s.key.robot, after_breaks(s.key.epoch, 1)) in begun}


def report_disowned(checkpoint: Checkpoint, disowned: Set[SegmentKey]) -> Checkpoint:
    """Return a checkpoint without the poses that rest on these segments, and without their robots' calibration.

    Known initial poses cannot be found again, so their component only loses the segments.
    """
    estimated = {key for each in (*checkpoint.tracks, *checkpoint.alone) for key in each.members}
    estimated |= {key for each in checkpoint.hypothesis_sets for key in each.segments}
    bent = (each for each in checkpoint.components if not each.has_world and not disowned.isdisjoint(each.segments))
    teammates = {key for each in bent for key in each.segments} - disowned
    checkpoint = remove_robots(checkpoint, disowned & estimated, Evidence.CONTRADICTED)
    return remove_robots(checkpoint, teammates, Evidence.UNSUPPORTED)
