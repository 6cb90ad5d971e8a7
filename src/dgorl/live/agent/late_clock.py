"""Keeps what a robot has learned when its clock is behind its journal, as after a boot without a real-time clock."""

from dataclasses import replace

from dgorl.estimator.pipeline.saved.state import SavedMember, SavedState
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.protocol.bundles.bundle import segment_epoch
from dgorl.protocol.bundles.last_motion import LastMotion
from dgorl.protocol.bundles.wire import reopen
from dgorl.protocol.journal.journal import Journal
from dgorl.protocol.journal.schema import SensorRecord


def inherit(new: Journal, old: Journal, now: float, history: float) -> None:
    """Give a new journal the memory of one that was set aside at ``now`` seconds. Raises JournalError."""
    new.set_jumps(old.jumps)
    new.set_sensors(SensorRecord(old.sensors.gyro))
    if old.state is not None:
        # The time that has passed is unknown, so the state counts as older than all measurements.
        before_data = now - history - CHECKPOINT_INTERVAL
        new.begin_with(_move_back(_with_new_epoch(old.state, old, new.epoch), before_data))


def find_parked_since(journal: Journal) -> float | None:
    """Return a time in seconds since which the robot has been parked, if its epoch begins with an inherited pose."""
    members = () if journal.state is None or journal.next_sequence else journal.state.members
    own = (each for each in members if each.name == journal.robot and each.epoch == segment_epoch(journal.epoch, 0))
    return next((each.seen_until - CHECKPOINT_INTERVAL for each in own), None)


def _with_new_epoch(state: SavedState, old: Journal, epoch: int) -> SavedState:
    """Return the state in which the robot's own pose belongs to the new ``epoch``, unless it has moved since."""
    bundles = (reopen(data).bundle for data in old.known)
    own = [each for each in bundles if each.name[:2] == (old.robot, old.epoch)]
    moved_at = LastMotion(own).moved_at
    segment = segment_epoch(old.epoch, max([old.sensors.segment_in(old.epoch), *(each.track for each in own)]))

    def convert(member: SavedMember) -> SavedMember:
        has_odometry = any(each.odometry for each in own)
        is_parked = not has_odometry or moved_at < member.seen_until
        if member.name == old.robot and member.epoch == segment and is_parked:
            return replace(member, epoch=segment_epoch(epoch, 0))
        return member

    return replace(state, components=tuple(each.with_members(convert) for each in state.components))


def _move_back(state: SavedState, latest: float) -> SavedState:
    """Return the state with all its times shifted, so that it ends no later than ``latest`` seconds."""
    shift = min(latest - state.stamp, 0.0)

    def convert(member: SavedMember) -> SavedMember:
        return replace(member, seen_until=member.seen_until + shift)

    outdated = state.outdated
    if outdated is not None and outdated.until is not None:
        outdated = replace(outdated, until=outdated.until + shift)
    return replace(
        state,
        stamp=state.stamp + shift,
        began=state.began + shift,
        components=tuple(each.with_members(convert) for each in state.components),
        distrusted=tuple((robot, since + shift) for robot, since in state.distrusted),
        outdated=outdated,
    )
