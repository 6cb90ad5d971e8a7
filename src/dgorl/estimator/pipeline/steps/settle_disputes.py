"""Reports where the team and the fixes of a robot disagree."""

from __future__ import annotations

from collections.abc import Sequence, Set
from dataclasses import replace

from dgorl.estimator.integrity.life_cycle.robots import Evidence
from dgorl.estimator.integrity.life_cycle.sources import SourceEvidence, Sources, SourceState
from dgorl.estimator.integrity.life_cycle.tuning import LIFE_CYCLE
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.removal import remove_robots
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.tracking.fix_tests import FixTests
from dgorl.estimator.tracking.track import Run
from dgorl.estimator.tracking.tuning import TRACKING
from dgorl.estimator.world.frame import WorldEvidence, WorldPoses, give_up
from dgorl.sensing.faults import (
    SensorFault,
    degraded_fixes,
    misleading_fixes,
    moved_world,
    overruled_fixes,
    wrong_fixes,
)


def find_fix_tests(runs: Sequence[Run]) -> FixTests:
    """Return the test results of the run that has the world frame, if there is one."""
    return next((run.fix_tests for run in runs if run.track.component.has_world), FixTests())


def find_wrong_fixes(checkpoint: Checkpoint, tests: FixTests, view: MeasurementView, now: float) -> list[SensorFault]:
    """Return a fault for each robot whose present fixes the team contradicts."""
    found = {each.key.robot: degraded_fixes(each.key.robot, each.degraded_since) for each in tests.degraded}
    distrusted = checkpoint.world.sources.distrusted
    pause_s = STATISTICS.filter.fix_pause_s
    for robot in distrusted.keys() & view.fixes.keys() - {each.key.robot for each in tests.accepted}:
        since = distrusted[robot]
        fixes = view.fixes[robot]
        if fixes.between(max(now - pause_s, since - TRACKING.fix_outlier_s), now):
            found[robot] = wrong_fixes(robot, since)
        elif now - since <= pause_s and fixes.between(now - LIFE_CYCLE.left_dock_s, now):
            found[robot] = misleading_fixes(robot, since)
    for each in tests.wrong:
        robot = each.key.robot
        since = distrusted.get(robot, each.wrong_since)
        if each in tests.objecting:
            found[robot] = wrong_fixes(robot, since, is_gnss=not each.has_heading)
        else:
            found[robot] = overruled_fixes(robot, since, (key.robot for key in tests.by_operator))
    moved = (moved_world(robot, checkpoint.stamp) for robot in checkpoint.world.moved_by)
    return [*(found[robot] for robot in sorted(found)), *moved]


def settle_disputes(checkpoint: Checkpoint, tests: FixTests, patience: float) -> Checkpoint:
    """Note whose fixes are wrong, and give up the world poses that have been disputed for ``patience`` seconds.

    ``tests`` are the tracker's, from before any robot was removed. The next fixes give new world poses.
    """
    removed = checkpoint.displaced | checkpoint.robots.valid_from.keys()
    sources = judge_sources(checkpoint.world.sources, tests, removed, checkpoint.stamp)
    checkpoint = replace(checkpoint, world=replace(checkpoint.world, sources=sources, moved_by=()))
    lasting = [each for each in tests.objecting if each.wrong_s >= patience]
    if not any(each.has_world for each in checkpoint.components):
        return checkpoint
    waited = {"lasted_s": max((each.wrong_s for each in lasting), default=0.0), "needed_s": patience}
    if lasting and tests.is_world_disputed:
        return _report(checkpoint, WorldEvidence.SOURCES_OBJECT, tests, **waited, **_count_votes(tests))
    if misled := _count_misleading_docks(checkpoint, tests):
        return _report(checkpoint, WorldEvidence.DOCKS_MISLED, tests, misled=misled)
    winning = (each for each in lasting if each.is_alone and sources.state_of(each.key.robot) is SourceState.DISPUTED)
    return remove_robots(checkpoint, {each.key for each in winning}, Evidence.CONTRADICTED, **waited)


def judge_sources(sources: Sources, tests: FixTests, removed: Set[SegmentKey], now: float) -> Sources:
    """Return the records after the tracker's tests. The segments in ``removed`` have had wrong poses."""
    rejected = {each.key.robot for each in tests.wrong}
    outvoted = [each for each in tests.wrong if not tests.disputes(each.key)]
    confirmed = {each.key.robot for each in tests.accepted if not each.is_alone}
    misleading = (each.key.robot for each in tests.accepted if each.key in removed)
    sources = sources.after(SourceEvidence.SETTLED, sources.records.keys() - rejected, now)
    sources = sources.after(SourceEvidence.CONFIRMED, confirmed - {each.key.robot for each in outvoted}, now)
    sources = sources.after(SourceEvidence.OUTVOTED, misleading, now)
    for each in tests.wrong:
        evidence = SourceEvidence.OUTVOTED if each in outvoted else SourceEvidence.CONTESTED
        numbers = {"lasted_s": each.wrong_s, **_count_votes(tests)}
        sources = sources.after(evidence, [each.key.robot], each.wrong_since, **numbers)
    return sources


def _count_votes(tests: FixTests) -> dict[str, float]:
    return {"rejected": len(tests.wrong), "objecting": len(tests.objecting), "accepted": len(tests.accepted)}


def _report(checkpoint: Checkpoint, evidence: WorldEvidence, tests: FixTests, /, **numbers: float) -> Checkpoint:
    rest = give_up(WorldPoses(checkpoint.tracks, checkpoint.coasting), evidence, **numbers)
    world = checkpoint.world.after_dispute(tests, checkpoint.stamp)
    return replace(checkpoint, tracks=tuple(rest.tracks), coasting=tuple(rest.coasting), world=world)


def _count_misleading_docks(checkpoint: Checkpoint, tests: FixTests) -> int:
    """Return how many sources fell silent just as the ranges began to contradict their robots, or 0 unless most did.

    One robot may have had an odometry fault as it left its dock. If most have, the headings of the docks are wrong.
    """
    now = checkpoint.stamp
    pause_s = STATISTICS.filter.fix_pause_s
    misled = {robot for robot, since in checkpoint.world.sources.distrusted.items() if now - since <= pause_s}
    for source in tests.accepted:
        is_silent = TRACKING.fix_outlier_s < now - source.stamp <= LIFE_CYCLE.left_dock_s
        onsets = (each.start for each in checkpoint.odometry_faults.get(source.key.robot, ()))
        if source.has_heading and is_silent and any(0.0 <= onset - source.stamp <= pause_s for onset in onsets):
            misled.add(source.key.robot)
    sound = {each.key.robot for each in tests.accepted} - misled
    is_current = any(now - each.stamp <= TRACKING.fix_outlier_s for each in (*tests.accepted, *tests.wrong))
    are_wrong = len(misled) > max(len(sound), 1) and not is_current and not tests.is_surveyed
    return len(misled) if are_wrong else 0
