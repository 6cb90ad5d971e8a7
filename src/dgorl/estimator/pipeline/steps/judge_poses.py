"""Keeps the record of each world pose, and withdraws the poses that it refutes."""

from __future__ import annotations

from collections.abc import Mapping, Set
from dataclasses import replace

from dgorl.estimate import Witness, WorldStatus
from dgorl.estimator.integrity.independence import find_sources
from dgorl.estimator.integrity.life_cycle.robots import Evidence, State
from dgorl.estimator.integrity.record import PoseRecord, PoseRecords, Stance
from dgorl.estimator.integrity.verdicts import judge
from dgorl.estimator.integrity.witnesses import hear_track
from dgorl.estimator.optimization.graph.component import Step
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.jumps import count_world_jumps
from dgorl.estimator.pipeline.removal import remove_robots
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.standstill import is_stationary
from dgorl.estimator.world.frame import find_track_of, select_in_world
from dgorl.estimator.world.walls.path import list_places

_ONSET_S = 2.0
"""A robot has driven into a fault if it moved within this time before the onset."""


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


def withdraw_refuted(checkpoint: Checkpoint) -> Checkpoint:
    """Return the checkpoint without the world poses that the table of verdicts withdraws."""
    records = checkpoint.world.records
    refuted = {key for key in select_in_world(checkpoint.tracks) if judge(records[key]) is WorldStatus.NO_POSE}
    if not refuted:
        return checkpoint
    # A known or an announced pose would bring a refuted one back.
    checkpoint = replace(checkpoint, world=replace(checkpoint.world, replaced_at=checkpoint.stamp))
    crossings = max(len(list_places(records[key])) for key in refuted)
    return remove_robots(checkpoint, refuted, Evidence.CONTRADICTED, contacts=crossings)


def side_with_source(checkpoint: Checkpoint, onsets: Mapping[SegmentKey, float], step: Step) -> Checkpoint:
    """Give up the poses of the peers, if the fault test blames the robot from which their world poses have come.

    By the rule of independence, such peers are no witness against their source unless the walls support them too.
    ``onsets`` are the times in seconds at which the faults began. The fixes of that robot must have agreed with its
    odometry and with the walls while it drove into the fault. A robot that stood may have been carried, which its
    localizer does not notice.
    """
    track = find_track_of(checkpoint.tracks, WORLD_KEY)
    if not onsets or track is None or track.fix_tests.is_surveyed:
        return checkpoint
    records = hear_track(checkpoint.world.records, track)
    sources = find_sources(records)
    on_map = {key for key in track.component.segments if records[key].is_supported_by(Witness.WALLS)}
    if len(sources) != 1 or not sources <= on_map & onsets.keys():
        return checkpoint
    (source,) = sources
    onset = onsets[source]
    confirmed = checkpoint.robots.in_state(State.CONFIRMED).keys() - onsets.keys()
    if on_map & confirmed or is_stationary(step.segments[source], onset - _ONSET_S, onset + _ONSET_S / 2):
        return checkpoint
    return remove_robots(checkpoint, set(track.component.segments), Evidence.UNSUPPORTED, lasted_s=step.now - onset)
