"""Keeps the record of each world pose, and lets the table of verdicts act on a checkpoint."""

from collections.abc import Mapping, Set
from dataclasses import replace

from dgorl.estimate import Witness
from dgorl.estimator.integrity.record import PoseRecord, PoseRecords, Stance
from dgorl.estimator.integrity.witnesses import hear_track
from dgorl.estimator.optimization.graph.component import Step
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.jumps import count_world_jumps
from dgorl.estimator.pipeline.removal import forget_robots
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.world.enforcement import WorldPoses, enforce
from dgorl.estimator.world.frame_record import find_track_of, select_in_world


def find_jumped(checkpoint: Checkpoint, previous: Checkpoint) -> set[SegmentKey]:
    """Return the robots whose world poses are new, or have jumped, since the previous checkpoint."""
    before = {key: count_world_jumps(previous.jumps, key.robot) for key in select_in_world(previous.tracks)}
    located = select_in_world(checkpoint.tracks)
    return {key for key in located if before.get(key) != count_world_jumps(checkpoint.jumps, key.robot)}


def renew_records(checkpoint: Checkpoint, jumped: Set[SegmentKey], step: Step) -> Checkpoint:
    """Return the checkpoint with the tracker's newest findings, and without those that have expired."""
    records = checkpoint.world.records
    track = find_track_of(checkpoint.tracks, WORLD_KEY)
    # Only the findings of fixes and walls outlast an update.
    if track is not None and (track.fix_tests.accepted or step.view.given.site_map is not None):
        records = hear_track(records, track)
    kept = {}
    for key in records.records:
        segment = step.view.segment_at(key.robot, step.now)
        if segment is not None and segment.key == key and segment.end >= step.view.horizon(step.now):
            record = records.expire(segment, step.now, has_jumped=key in jumped)
            kept[key] = record if track is not None and key in track.paths else _without_pose(record)
    return replace(checkpoint, world=replace(checkpoint.world, records=PoseRecords(step.now, kept)))


def _without_pose(record: PoseRecord) -> PoseRecord:
    """Return what counts without a world pose: an operator's pose, and the walls that have cost the last one."""
    walls = record.by(Witness.WALLS) if record.stance_of(Witness.WALLS) is Stance.REFUTES else []
    return PoseRecord((*record.by(Witness.OPERATOR), *walls))


def apply_records(
    checkpoint: Checkpoint, records: Mapping[SegmentKey, PoseRecord], step: Step, /, **numbers: float
) -> Checkpoint:
    """Return the checkpoint after the table of verdicts has acted on these records, as ``enforce`` describes."""
    if not records:
        return checkpoint
    rest = enforce(WorldPoses(checkpoint.tracks, checkpoint.coasting, checkpoint.world), records, step, **numbers)
    checkpoint = replace(checkpoint, tracks=tuple(rest.tracks), coasting=tuple(rest.coasting), world=rest.world)
    for evidence, keys in rest.removed:
        checkpoint = forget_robots(checkpoint, keys, evidence, **numbers)
    return checkpoint
