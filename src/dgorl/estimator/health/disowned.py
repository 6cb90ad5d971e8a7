"""Removes the segments that a robot has disowned, because a faulty gyro gave them the wrong shape."""

from __future__ import annotations

from collections.abc import Set
from itertools import chain

from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.graph.marginalization import excerpt
from dgorl.estimator.sensors.gyro import after_breaks
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.store import MeasurementStore


def find_disowned(store: MeasurementStore, now: float) -> set[SegmentKey]:
    """Return the segments whose epoch the gyro's checks have ended by ``now`` seconds."""
    begun = {(s.key.robot, s.key.epoch) for s in store.segments if s.core.covered_until(now) > s.key.begin}
    return {s.key for s in store.segments if (s.key.robot, after_breaks(s.key.epoch, 1)) in begun}


def without_disowned(checkpoint: Checkpoint, disowned: Set[SegmentKey]) -> Checkpoint:
    """Return a checkpoint without everything that was estimated from these segments.

    Known initial poses cannot be found again, so their component only loses the segments.
    """
    used = [each.segments for each in checkpoint.components], [each.segments for each in checkpoint.hypothesis_sets]
    if all(map(disowned.isdisjoint, chain(*used))):
        return checkpoint
    components = tuple(
        each if disowned.isdisjoint(each.segments) else excerpt(each, [k for k in each.segments if k not in disowned])
        for each in checkpoint.components
        if each.has_world or disowned.isdisjoint(each.segments)
    )
    sets = tuple(each for each in checkpoint.hypothesis_sets if disowned.isdisjoint(each.segments))
    return Checkpoint(
        checkpoint.stamp,
        components,
        sets,
        members=checkpoint.members,
        jumps=checkpoint.jumps,
        left_out=checkpoint.left_out,
    )
