"""Tracks the bundles that neighbors hold and this robot lacks, and decides when to request them from whom."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import zip_longest

from dgorl.live.gossip.messages import Key
from dgorl.protocol.bundles.bundle import Name, Ranges

TRANSIT_S = 0.4
"""A missing bundle is requested only after this many seconds, because it may still be in transit."""

RETRY_S = 0.6
"""An unanswered request is repeated after this many seconds."""

RETRY_PER_BUNDLE_S = 0.004
"""The additional wait in seconds before repeating a request, for each bundle that was requested with it."""

AT_ONCE = 256
"""The largest number of bundles that are requested at once. The newest come first."""

FEW_BUNDLES = 4
"""Requests for at most this many bundles, and the answers, are repeated more often, because that adds few bytes."""

MOST_HOLDERS = 4
"""The largest number of robots from which one bundle is requested at once."""

BLOCK = 16
"""This many consecutive bundles are requested from the same robot, and the next block from another, to share the load.
"""


@dataclass(slots=True)
class _Want:
    due: float
    asked: int = 0


class Missing:
    """Schedules requests for the bundles that neighbors hold and this robot lacks."""

    def __init__(self) -> None:
        self._wants: dict[Name, _Want] = {}

    def refresh(self, missing: Sequence[Mapping[Key, Ranges]], now: float) -> None:
        """Replace the list of missing bundles, given for each neighbor the bundles that it holds and this robot lacks.

        A newly missing bundle is requested only after ``TRANSIT_S``. The neighbors' lists are interleaved, so false
        claims of one neighbor cannot crowd out the bundles of another.
        """
        together = _interleave(
            _interleave(
                [Name(robot, epoch, number) for number in ranges.newest(AT_ONCE)]
                for (robot, epoch), ranges in of_one.items()
            )
            for of_one in missing
        )
        self._wants = {name: self._wants.get(name) or _Want(now + TRANSIT_S) for name in together}

    def has_overdue(self, now: float) -> bool:
        """Return whether any bundle has been missing for longer than normal transit takes."""
        return any(want.asked or want.due <= now for want in self._wants.values())

    def requests(
        self, holders: Callable[[Name], Sequence[str]], eager: int, now: float
    ) -> dict[str, dict[Key, Ranges]]:
        """Return the bundles to request from each neighbor.

        ``holders`` returns the neighbors that hold a bundle. Each bundle is first requested from ``eager`` of them, and
        from more after failed attempts. If there are fewer holders, the request is sent ``eager`` times in a row.
        """
        outstanding = sum(want.due > now and want.asked > 0 for want in self._wants.values())
        chosen = self._due(now, max(0, AT_ONCE - outstanding))
        requests: dict[str, dict[Key, Ranges]] = {}
        for name in chosen:
            want = self._wants[name]
            many = min(MOST_HOLDERS, eager + want.asked // 2)
            known = holders(name)
            repeats = len(chosen) <= FEW_BUNDLES and len(known) < eager and (want.asked + 1) % eager != 0
            wait = 0.0 if repeats else RETRY_S + RETRY_PER_BUNDLE_S * len(chosen)
            self._add_request(requests, name, known, many, now + wait)
        return requests

    def push_mode_requests(self, holders: Callable[[Name], Sequence[str]], now: float) -> dict[str, dict[Key, Ranges]]:
        """Return the bundles to request from each neighbor on links so lossy that every call must repeat the requests.

        ``holders`` returns the neighbors that hold a bundle. Any of them may answer, whichever was asked.
        """
        requests: dict[str, dict[Key, Ranges]] = {}
        for name in self._due(now, AT_ONCE):
            self._add_request(requests, name, holders(name), 1, now)
        return requests

    def _due(self, now: float, most: int) -> list[Name]:
        """Return at most ``most`` bundles whose request is due, starting with those requested least often."""
        due = [name for name, want in self._wants.items() if want.due <= now]
        return sorted(due, key=lambda name: self._wants[name].asked)[:most]

    def _add_request(
        self, requests: dict[str, dict[Key, Ranges]], name: Name, known: Sequence[str], many: int, due: float
    ) -> None:
        want = self._wants[name]
        first = name.sequence // BLOCK + want.asked
        for k in range(min(len(known), many)):
            of_robot = requests.setdefault(known[(first + k) % len(known)], {})
            of_robot.setdefault((name.robot, name.epoch), Ranges()).add(name.sequence)
        want.due, want.asked = due, want.asked + 1


def _interleave(lists: Iterable[Iterable[Name]]) -> Iterator[Name]:
    """Interleave the lists: the first item of each, then the second of each, and so on."""
    return (name for turn in zip_longest(*lists) for name in turn if name is not None)
