"""Seeded random sequences of the events that happen to a team on an ordinary day."""

from dataclasses import dataclass
from enum import Enum, auto
from typing import NamedTuple

import numpy as np

FIRST_EVENT_S = 20.0
GAP_S = (5.0, 20.0)
MOST_EVENTS = 3


class Kind(Enum):
    """What happens. The kinds without ``REPORTED`` happen without a call of `carried` or `moved`."""

    CARRIED = auto()
    CARRIED_REPORTED = auto()
    TURNED = auto()
    TURNED_REPORTED = auto()
    MEETING = auto()
    GOOD_CLICK = auto()
    CARELESS_CLICK = auto()
    WRONG_CLICK = auto()
    RESTART = auto()
    REBOOT = auto()
    LOCALIZER_JUMPS = auto()
    LOCALIZER_LOST = auto()
    LOCALIZER_PARKS = auto()
    LOCALIZER_OFF = auto()
    ANCHOR_SILENT = auto()
    ANCHOR_MOVED = auto()


OF_LOCALIZER = (Kind.LOCALIZER_JUMPS, Kind.LOCALIZER_LOST, Kind.LOCALIZER_PARKS, Kind.LOCALIZER_OFF)
OF_ANCHOR = (Kind.ANCHOR_SILENT, Kind.ANCHOR_MOVED)


class Event(NamedTuple):
    """An event at ``time_s`` seconds after the start. That of an anchor concerns the one nearest to the robot."""

    time_s: float
    kind: Kind
    robot: str


@dataclass(frozen=True)
class Script:
    """A team and its events. Without ``anchors``, r1 has a lidar and a localizer."""

    seed: int
    robots: int
    anchors: int
    events: tuple[Event, ...]
    aftermath_s: float = 20.0
    """The sequence goes on for this long after its last event."""

    @property
    def names(self) -> list[str]:
        return [f"r{k + 1}" for k in range(self.robots)]


def draw_script(seed: int) -> Script:
    """Return a team of two or three robots, with one to three events."""
    random = np.random.default_rng([seed, 0])
    robots = int(random.choice([2, 2, 3]))
    anchors = int(random.choice([0, 0, 6]))
    kinds = [kind for kind in Kind if kind not in (OF_LOCALIZER if anchors else OF_ANCHOR)]
    events = []
    time_s = FIRST_EVENT_S - GAP_S[0]
    for _ in range(random.integers(1, MOST_EVENTS + 1)):
        time_s = round(time_s + random.uniform(*GAP_S), 1)
        kind = kinds[random.integers(len(kinds))]
        robot = 1 if kind in OF_LOCALIZER else random.integers(1, robots + 1)
        events.append(Event(time_s, kind, f"r{robot}"))
    return Script(seed, robots, anchors, tuple(events))
