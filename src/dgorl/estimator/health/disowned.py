"""Removes the segments that a robot has disowned, because a faulty gyro gave them the wrong shape."""

from __future__ import annotations

from collections.abc import Set
from itertools import chain

from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.sensors.gyro import after_breaks
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView


def find_disowned(view: MeasurementView, now: float) -> set[SegmentKey]:
    """Return the segments whose epoch the gyro's checks have ended by ``now`` seconds."""
    begun = {(s.key.robot, s.key.epoch) for s in view.segments if s.core.covered_until(now) > s.key.begin}
    return {s.key for s in view.segments if (s.key.robot, after_breaks(s.key.epoch, 1)) in begun}


def without_disowned(checkpoint: Checkpoint, disowned: Set[SegmentKey]) -> Checkpoint:
    """Return a checkpoint without everything that was estimated from these segments.

    Known initial poses cannot be found again, so their component only loses the segments.
    """
    used = [each.segments for each in checkpoint.components], [each.segments for each in checkpoint.hypothesis_sets]
    if all(map(disowned.isdisjoint, chain(*used))):
        return checkpoint
    kept = (each for each in checkpoint.tracks if each.component.has_world or disowned.isdisjoint(each.members))
    tracks = tuple(filter(None, (each.without(disowned) for each in kept)))
    sets = tuple(each for each in checkpoint.hypothesis_sets if disowned.isdisjoint(each.segments))
    return Checkpoint(checkpoint.stamp, tracks, sets, members=checkpoint.members, jumps=checkpoint.jumps)
