"""Decides which part of a split team may drive, where no ranges keep the parts apart.

A robot cannot tell a dead peer from a failed network. So only the part with more than half of the robots drives on, or
the half with the first name. All others stop, which the driving part relies on. It then counts as the whole team.
"""

from collections.abc import Collection, Iterable

from dgorl.guard.intervention import Intervention, InterventionCause
from dgorl.guard.peer_record import PeerRecord
from dgorl.guard.tuning import TUNING
from dgorl.io.text import brief


def find_lost_team(robot: str, records: Collection[PeerRecord]) -> Intervention | None:
    """Return why a robot must stop if it has lost its team, given the records of its peers."""
    members = [each for each in records if each.is_member]
    silent = sorted((each for each in members if each.silent_s > TUNING.silence_s), key=lambda each: -each.silent_s)
    has_ranges = any(each.is_ranged for each in members)
    team = {robot, *(each.name for each in members)}
    while silent:
        split = [each for each in silent if each.silent_s >= silent[0].silent_s - TUNING.same_split_s]
        del silent[: len(split)]
        lost = {each.name for each in split}
        if not _may_drive(team - lost, lost) and (unseen := _find_unseen(split, has_ranges=has_ranges)):
            reason = (
                f"the data of {brief(', '.join(unseen))} has ended, and no range shows where they drive; restore the "
                "network, or restart this controller if they are switched off"
            )
            return Intervention(InterventionCause.LOST_TEAM, reason, unseen[0])
        team -= lost
    return None


def _may_drive(part: set[str], others: set[str]) -> bool:
    return len(part) > len(others) or (len(part) == len(others) and min(part) < min(others))


def _find_unseen(records: Iterable[PeerRecord], *, has_ranges: bool) -> list[str]:
    """Return the peers that could come close without a range. A distant one may only be out of reach."""
    return sorted(each.name for each in records if not each.is_ranged and (each.was_near or not has_ranges))
