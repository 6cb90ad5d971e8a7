"""Finds what the fixes, and the robots that have their poses from them, say about the world poses."""

from collections.abc import Mapping
from dataclasses import replace

from dgorl.estimate import Witness
from dgorl.estimator.integrity.event_codes import SourceEvidence
from dgorl.estimator.integrity.independence import find_sources
from dgorl.estimator.integrity.life_cycle.robots import State
from dgorl.estimator.integrity.life_cycle.tuning import LIFE_CYCLE
from dgorl.estimator.integrity.record import PoseFinding, PoseRecord, Stance, record_for
from dgorl.estimator.integrity.witnesses import hear_fixes, hear_track, select_disputing
from dgorl.estimator.optimization.graph.component import Step
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.steps.judge_poses import apply_records
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.standstill import is_stationary
from dgorl.estimator.tracking.fix_tests import FixTests
from dgorl.estimator.tracking.tuning import TRACKING
from dgorl.estimator.world.frame_record import find_track_of, select_in_world

_ONSET_S = 2.0
"""A robot has driven into a fault if it moved within this time before the onset."""


def check_fixes(checkpoint: Checkpoint, tests: FixTests, step: Step) -> Checkpoint:
    """Return the checkpoint after the findings of the tracker's ``tests``, from before any robot was removed."""
    votes = {"rejected": len(tests.wrong), "objecting": len(tests.objecting), "accepted": len(tests.accepted)}
    confirmed = {each.key.robot for each in tests.accepted if not each.is_alone}
    rejected = {each.key.robot for each in tests.wrong}
    world = checkpoint.world.disputing(select_disputing(tests), rejected, **votes)
    world = world.trusting((confirmed - rejected) & world.distrusted.keys(), SourceEvidence.CONFIRMED)
    keys = (each.key for each in (*tests.wrong, *tests.accepted))
    records = {key: PoseRecord(tuple(hear_fixes(world.records, key, tests, world.distrusted))) for key in keys}
    removed = checkpoint.displaced | checkpoint.robots.valid_from.keys()
    misled = (each.key for each in tests.accepted if each.key in removed)
    records |= record_for(misled, PoseFinding(Witness.FIXES, Stance.OUTVOTED, step.now))
    judged = apply_records(replace(checkpoint, world=world), records, step, **votes)
    if count := _count_misleading_docks(judged, tests):
        against_docks = PoseFinding(Witness.PEERS, Stance.REFUTES_FRAME, step.now)
        return apply_records(judged, record_for(select_in_world(judged.tracks), against_docks), step, misled=count)
    return judged


def _count_misleading_docks(checkpoint: Checkpoint, tests: FixTests) -> int:
    """Return how many sources fell silent just as the ranges began to contradict their robots, or 0 unless most did.

    One robot may have had an odometry fault as it left its dock. If most have, the headings of the docks are wrong.
    """
    now = checkpoint.stamp
    pause_s = STATISTICS.filter.fix_pause_s
    misled = {robot for robot, since in checkpoint.world.distrusted.items() if now - since <= pause_s}
    for source in tests.accepted:
        is_silent = TRACKING.fix_outlier_s < now - source.stamp <= LIFE_CYCLE.left_dock_s
        onsets = (each.start for each in checkpoint.odometry_faults.get(source.key.robot, ()))
        if source.has_heading and is_silent and any(0.0 <= onset - source.stamp <= pause_s for onset in onsets):
            misled.add(source.key.robot)
    sound = {each.key.robot for each in tests.accepted} - misled
    is_current = any(now - each.stamp <= TRACKING.fix_outlier_s for each in (*tests.accepted, *tests.wrong))
    are_wrong = len(misled) > max(len(sound), 1) and not is_current and not tests.is_surveyed
    return len(misled) if are_wrong else 0


def check_blamed_source(checkpoint: Checkpoint, onsets: Mapping[SegmentKey, float], step: Step) -> Checkpoint:
    """Let the only source of fixes overrule its peers, if the fault test blames it. Faults began at the ``onsets``.

    By the rule of independence, such peers are no witness against their source unless the walls support them too. Its
    fixes must have agreed with its odometry and with the walls while it drove into the fault. A robot that stood may
    have been carried, which its localizer does not notice.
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
    overruled = record_for(track.component.segments, PoseFinding(Witness.FIXES, Stance.OVERRULES, onset))
    return apply_records(checkpoint, overruled, step, lasted_s=step.now - onset)
