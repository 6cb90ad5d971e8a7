"""Finds the robots whose version of dgorl is too old to accept this robot's data."""

from __future__ import annotations

from collections.abc import Iterator
from math import inf

from dgorl.live.gossip.gossip import Gossip
from dgorl.protocol.bundles.bundle import Bundle, Name
from dgorl.protocol.bundles.envelope import VERSION
from dgorl.protocol.bundles.wire import FIX_VERSION, OPERATOR_VERSION, format_version

CHECK_INTERVAL_S = 5.0
"""The interval between checks in seconds. A bundle reaches a neighbor with a good link well within this time."""

MISSED_CHECKS = 3
"""A neighbor is reported if it lacks a bundle of a newer format at this many checks in a row."""


class UpgradeCheck:
    """Detects peers whose dgorl is too old to accept this robot's data, and reports each of them once.

    Messages carry no version number, so it is inferred from the hash of the team file and from data that never arrives.
    """

    def __init__(self) -> None:
        self._next_check = -inf
        self._probe: Name | None = None
        self._probe_version = VERSION
        self._missed: dict[str, int] = {}
        self._reported: set[str] = set()

    def note_published(self, bundle: Bundle) -> None:
        """Remember sent data in a newer format, which old versions reject, to detect outdated peers."""
        if (version := format_version(bundle)) > self._probe_version:
            self._probe_version = version
            self._probe = bundle.name

    def warnings(self, gossip: Gossip, outdated_hash: bytes, now: float) -> Iterator[tuple[str, str]]:
        """Yield the name of each robot that was newly found to be outdated, and a message for the log."""
        for robot, team_hash in gossip.hash_of.items():
            if team_hash == outdated_hash and robot not in self._reported:
                self._reported.add(robot)
                yield robot, f"{robot} runs an older dgorl that rejects this robot's messages; upgrade {robot}"
        if now < self._next_check:
            return
        lacking = set() if self._probe is None else gossip.lacking(self._probe, now)
        self._missed = {robot: self._missed.get(robot, 0) + 1 for robot in lacking}
        content = "gyro-aided odometry or NLOS probabilities"
        if self._probe_version == FIX_VERSION:
            content = "fixes or the times of its last motion"
        elif self._probe_version == OPERATOR_VERSION:
            content = "poses from an operator"
        self._probe_version = VERSION
        self._next_check, self._probe = now + CHECK_INTERVAL_S, None
        for robot, missed in self._missed.items():
            if missed >= MISSED_CHECKS and robot not in self._reported:
                self._reported.add(robot)
                cause = f"{robot} does not accept this robot's {content}"
                yield robot, f"{cause}; upgrade {robot} if it runs an older version"
