"""Reports what the tracker has shown about each robot since the previous checkpoint."""

from collections.abc import Mapping, Set
from dataclasses import replace
from enum import Enum, auto
from itertools import pairwise
from math import dist

from dgorl.estimator.events import EventKind, report
from dgorl.estimator.formation.contacts import contacts
from dgorl.estimator.integrity.life_cycle.robots import TRACKED, Evidence, Record, Robots, State
from dgorl.estimator.integrity.life_cycle.schedule import VerificationSchedule
from dgorl.estimator.optimization.graph.component import Step, find_links
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.removal import remove_robots
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.standstill import MOTION
from dgorl.estimator.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND
from dgorl.estimator.tracking.track import Track, clip, excess_of
from dgorl.estimator.tracking.tuning import TRACKING


class Discontinuity(Enum):
    """Why a robot's odometry begins a new segment."""

    GAP = auto()
    NEW_EPOCH = auto()


def report_discontinuities(step: Step) -> None:
    """Report the robots whose odometry has left one segment for another since the previous checkpoint."""
    keys = sorted((key for key in step.segments if not key.beacon), key=lambda key: (key.robot, key.begin))
    for old, new in pairwise(keys):
        if old.robot == new.robot and step.now - CHECKPOINT_INTERVAL <= new.begin < step.now:
            cause = Discontinuity.GAP if old.epoch == new.epoch else Discontinuity.NEW_EPOCH
            report(EventKind.DISCONTINUITY, [new], cause, gap_s=max(new.begin - step.segments[old].end, 0.0))


def find_given(step: Step) -> set[SegmentKey]:
    """Return the segments whose known poses the sliding window still holds."""
    known = [link for link in find_links(step.view, step.segments, step.low, step.now) if link.pose.prior]
    robots = {link.robot for link in known}
    references = {link.reference for link in known}
    return robots | references if len(references) == 1 else robots


def report_members(checkpoint: Checkpoint, given: Set[SegmentKey]) -> Checkpoint:
    """Report which robots the tracks have gained and lost, and which of them await a confirmation."""
    members = {key for track in checkpoint.tracks for key in track.component.segments}
    unverified = {key for track in checkpoint.tracks for key in track.unverified}
    robots = checkpoint.robots.after(Evidence.LEFT, checkpoint.robots.in_state(*TRACKED).keys() - members)
    robots = robots.after(Evidence.KNOWN, members & given).after(Evidence.INITIATED, members)
    robots = robots.after(Evidence.UNVERIFIED, unverified).after(Evidence.RANGES_AGREE, members - unverified)
    return replace(checkpoint, robots=robots)


def report_faults(
    checkpoint: Checkpoint, onsets: Mapping[SegmentKey, float], evidence_nats: Mapping[SegmentKey, float]
) -> Checkpoint:
    """Report the result of the tracker's fault test: when each fault began, and its log likelihood ratio."""
    robots = checkpoint.robots
    suspects = robots.in_state(State.SUSPECTED)
    lasting = {key for key, onset in onsets.items() if suspects.get(key) == onset}
    robots = robots.after(Evidence.FITS, suspects.keys() - onsets.keys())
    for key, onset in sorted(onsets.items()):
        numbers = {"evidence_nats": evidence_nats[key], "needed_nats": STATISTICS.filter.fault_cost}
        robots = robots.after(Evidence.FAULT, [key], onset, lasted_s=checkpoint.stamp - onset, **numbers)
    lasted_s = max((checkpoint.stamp - onsets[key] for key in lasting), default=0.0)
    since = checkpoint.stamp - CHECKPOINT_INTERVAL
    return remove_robots(replace(checkpoint, robots=robots), lasting, Evidence.FAULT_LASTS, since, lasted_s=lasted_s)


def report_doubts(checkpoint: Checkpoint, given: Set[SegmentKey], step: Step) -> Checkpoint:
    """Advance the verification schedule of each tracked robot. It begins again after a doubt or a restart."""
    records = {}
    numbers = {}
    for track in checkpoint.tracks:
        tested = _find_tested(track, checkpoint.robots, step)
        misfit = excess_of(track.misfit)
        is_mismatch = misfit > TRACKING.reported_widening
        for key in (key for key in track.component.segments if not key.beacon):
            record = checkpoint.robots[key]
            if has_restarted := _has_restarted(step, key):  # It may have been moved.
                record = record.after(Evidence.DOUBT)._replace(schedule=VerificationSchedule())
            record = record._replace(
                schedule=record.schedule.after_interval(is_tested=key in tested, is_mismatch=is_mismatch)
            )
            # A wrong known pose makes ranges look blocked from the start.
            is_questioned = key in given and len(track.left_out.rows) > 0
            has_odometry_fault = checkpoint.has_new_odometry_fault(key.robot)
            is_doubted = is_mismatch or is_questioned or has_odometry_fault
            records[key] = _doubt(record) if is_doubted or record.state is State.SUSPECTED else record
            numbers[key] = {
                "misfit": misfit,
                "limit": TRACKING.reported_widening,
                "accident": has_odometry_fault,
                "restart": has_restarted,
                "blocked_start": is_questioned,
            }
    return replace(checkpoint, robots=checkpoint.robots.updated(records, numbers))


def _doubt(record: Record) -> Record:
    return record.after(Evidence.DOUBT)._replace(schedule=record.schedule.after_doubt())


def _has_restarted(step: Step, key: SegmentKey) -> bool:
    core = step.segments[key].core
    return any(0.0 < step.now - stamp <= CHECKPOINT_INTERVAL for stamp in core.restarts)


def _find_tested(track: Track, robots: Robots, step: Step) -> set[SegmentKey]:
    """Return the members that have moved relative to one that measures them, if any robot is not confirmed."""
    if all(key.beacon or robots[key].state is State.CONFIRMED for key in track.component.segments):
        return set()
    since = step.now - CHECKPOINT_INTERVAL
    recent = clip(track.paths, round(since * KEYFRAMES_PER_SECOND))
    moves = {key: (path.poses[-1, :2] - path.poses[0, :2]).tolist() for key, path in recent.items()}
    pairs = (pair for pair in contacts(step.view, since, step.now) if moves.keys() >= set(pair))
    return {key for a, b in pairs if dist(moves[a], moves[b]) > MOTION.negligible_motion_m for key in (a, b)}
