"""What follows at a checkpoint if the team and the fixes of a robot disagree."""

from __future__ import annotations

from collections.abc import Sequence, Set
from dataclasses import replace

from dgorl.estimator.challenges.outcome import displace
from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.fixes.sources import Verdicts
from dgorl.estimator.fixes.tuning import FIXES
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.tracking.statistics import STATISTICS
from dgorl.estimator.tracking.track import Run, Track
from dgorl.sensing.faults import SensorFault, moved_world, wrong_fixes


def find_verdicts(runs: Sequence[Run]) -> Verdicts:
    """Return the verdicts of the run that has the world frame, if there is one."""
    return next((run.verdicts for run in runs if run.track.component.has_world), Verdicts())


def find_wrong_fixes(
    checkpoint: Checkpoint, verdicts: Verdicts, view: MeasurementView, now: float
) -> list[SensorFault]:
    """Return a fault for each robot whose present fixes the team contradicts."""
    found = {each.key.robot: each.wrong_since for each in verdicts.wrong}
    for robot, since in checkpoint.distrusted.items():
        is_accepted = any(each.key.robot == robot for each in verdicts.accepted)
        # A dock's wrong heading shows only after its robot has left.
        recent_s = FIXES.patience_s if now - since <= STATISTICS.filter.fix_pause_s else STATISTICS.filter.fix_pause_s
        if not is_accepted and robot in view.fixes and view.fixes[robot].between(now - recent_s, now):
            found[robot] = since
    wrong = [wrong_fixes(robot, since) for robot, since in sorted(found.items())]
    return wrong + [moved_world(robot, checkpoint.stamp) for robot in checkpoint.world_moved_by]


def settle_disputes(checkpoint: Checkpoint, runs: Sequence[Run]) -> Checkpoint:
    """Note whose fixes are wrong, and give up the world poses that have been disputed for too long.

    ``runs`` are the tracker's results before any robot was removed. The next fixes give new world poses.
    """
    verdicts = find_verdicts(runs)
    removed = checkpoint.displaced | checkpoint.health.valid_from.keys()
    distrusted = _update_distrust(checkpoint, verdicts, removed)
    checkpoint = replace(checkpoint, distrusted=distrusted, world_moved_by=())
    track = next((each for each in checkpoint.tracks if each.component.has_world), None)
    lasting = [each for each in verdicts.wrong if each.wrong_s >= FIXES.patience_s]
    if track is None or not lasting:
        return checkpoint
    if verdicts.is_world_disputed:
        return _release_world(checkpoint, track, verdicts)
    lost = {each.key for each in lasting if each.is_alone and each.key.robot not in distrusted}
    return displace(checkpoint, track, lost) if lost else checkpoint


def _update_distrust(checkpoint: Checkpoint, verdicts: Verdicts, removed: Set[SegmentKey]) -> dict[str, float]:
    """Return the robots whose fixes their peers have contradicted, or have led to a pose that was ``removed``."""
    trusted = {each.key.robot for each in verdicts.accepted if not each.is_alone}
    found = {robot: since for robot, since in checkpoint.distrusted.items() if robot not in trusted}
    for each in verdicts.accepted:
        if each.key in removed:
            found.setdefault(each.key.robot, checkpoint.stamp)
    for each in verdicts.wrong:
        if not verdicts.disputes(each.key):
            found.setdefault(each.key.robot, checkpoint.distrusted.get(each.key.robot, each.wrong_since))
    return found


def _release_world(checkpoint: Checkpoint, track: Track, verdicts: Verdicts) -> Checkpoint:
    """Return the checkpoint without the world frame, which its sources have contradicted."""
    tracks = (each.without_world() if each is track else each for each in checkpoint.tracks)
    return replace(
        checkpoint,
        tracks=tuple(filter(None, tracks)),
        coasting=tuple(filter(None, (each.without_world() for each in checkpoint.coasting))),
        distrusted=dict.fromkeys((each.key.robot for each in verdicts.accepted), checkpoint.stamp),
        world_moved_by=tuple(sorted({each.key.robot for each in verdicts.wrong})),
    )
