"""Decides which part of a split team may drive, where no ranges keep the parts apart.

A robot cannot tell a dead peer from a failed network. So only the part with more than half of the robots drives on, or
the half with the first name. All others stop, which the driving part relies on. It then counts as the whole team.
"""

from collections.abc import Collection

from dgorl.guard.peer_record import PeerRecord
from dgorl.guard.tuning import TUNING


def find_lost_peers(robot: str, records: Collection[PeerRecord]) -> list[str]:
    """Return the names of the silent peers for which a robot must stop, because these may drive on."""
    members = [each for each in records if each.is_member]
    silent = sorted((each for each in members if each.silent_s > TUNING.silence_s), key=lambda each: -each.silent_s)
    if not silent:
        return []
    unranged = find_unranged(members)
    team = {robot, *(each.name for each in members)}
    while silent:
        split = [each for each in silent if each.silent_s >= silent[0].silent_s - TUNING.same_split_s]
        del silent[: len(split)]
        lost = {each.name for each in split}
        unseen = sorted(lost & unranged)
        if unseen and not _may_drive(team - lost, lost):
            return unseen
        team -= lost
    return []


def find_unranged(records: Collection[PeerRecord]) -> set[str]:
    """Return the peers of which no range would warn. If others have ranges, a distant one may only be out of reach."""
    has_ranges = any(each.is_member and each.is_ranged for each in records)
    return {each.name for each in records if each.lacks_ranges or not has_ranges}


def find_stopping_travel(record: PeerRecord, unaware_s: float) -> float:
    """Return how many meters a peer that has lost its team can get, if it speeds up for this long and then brakes."""
    body = record.body
    speed = min(record.speed, body.speed)
    fastest = min(speed + body.deceleration * unaware_s, body.speed)
    return fastest * unaware_s + (fastest**2 - (fastest - speed) ** 2) / (2 * body.deceleration)


def _may_drive(part: set[str], others: set[str]) -> bool:
    return len(part) > len(others) or (len(part) == len(others) and min(part) < min(others))
