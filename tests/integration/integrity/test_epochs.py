"""Robots that return in a new epoch, as after a restart without a journal, are relocalized correctly."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

import pytest

from dgorl.logs.log import Log
from dgorl.measurements import Displacement, known_at
from tests.support.driven import (
    LOCATED,
    estimates_by_ego,
    is_accurate,
    position_error,
    random_walk_log,
    update_times,
)
from tests.support.sweeps import slow

pytestmark = pytest.mark.long

TRIANGLE = ([0, 0], [8, 0], [0, 8])
SQUARE = (*TRIANGLE, [8, 8])

RELOCALIZED_WITHIN_S = 40.0
"""All robots must be located this long [s] after the last restart."""

Downtimes = Mapping[str, Sequence[tuple[float, float]]]
"""The intervals [s] in which each robot is switched off. It returns in a new epoch after each."""


def restarted(log: Log, downtimes: Downtimes) -> Log:
    """Return the log without any measurement by or of a robot while it is switched off."""

    def is_running(robot: str, start: float, end: float) -> bool:
        return not any(start < resumed and end > stopped for stopped, resumed in downtimes.get(robot, ()))

    kept = []
    for m in log.measurements:
        if isinstance(m, Displacement):
            if is_running(m.robot, m.start, m.end):
                epoch = 7 * sum(resumed <= m.start for _, resumed in downtimes.get(m.robot, ()))
                kept.append(replace(m, epoch=(epoch * 1009) % 23))  # epoch numbers are not chronological
        elif is_running(m.robot, m.stamp, m.stamp) and is_running(m.peer, m.stamp, m.stamp):
            kept.append(m)
    return replace(log, measurements=tuple(sorted(kept, key=known_at)))


CASES: dict[str, tuple[Sequence[Sequence[float]], Downtimes]] = {
    "team of two": (TRIANGLE[:2], {"r2": [(30.0, 31.0)]}),
    "while ambiguous": (TRIANGLE, {"r1": [(15.0, 15.5)]}),
    "once merged": (TRIANGLE, {"r1": [(27.0, 30.0)]}),
    "repeatedly": (TRIANGLE, {"r1": [(12.0, 12.5), (24.0, 24.5), (37.0, 37.5), (49.0, 49.5)]}),
    "one by one": (TRIANGLE, {"r3": [(20.0, 21.0)], "r1": [(26.0, 31.0)], "r2": [(45.0, 45.5)]}),
    "all at once": (TRIANGLE, {robot: [(40.0, 42.0)] for robot in ("r1", "r2", "r3")}),
    "two of four": (SQUARE, {"r1": [(14.0, 14.5), (50.0, 53.0)], "r4": [(29.5, 30.0)]}),
}
REGULAR = [
    ("team of two", 10.0),
    ("while ambiguous", 30.0),
    ("once merged", 30.0),
    ("repeatedly", 10.0),
    ("all at once", 30.0),
]
OTHERS = [(case, window) for case in CASES for window in (10.0, 30.0) if (case, window) not in REGULAR]


@pytest.mark.parametrize(("case", "window"), [*REGULAR, *slow(*OTHERS)])
def test_robot_that_returns_in_a_new_epoch_is_relocalized(case: str, window: float):
    centers, downtimes = CASES[case]
    last = max(resumed for times in downtimes.values() for _, resumed in times)
    log = restarted(random_walk_log(centers, last + RELOCALIZED_WITHIN_S, seed=len(downtimes)), downtimes)
    stamps = update_times(2.5, last + RELOCALIZED_WITHIN_S)
    for ego, estimates in estimates_by_ego(log, stamps, ("r1", "r2"), window=window).items():
        for estimate in estimates:
            for peer, peer_estimate in estimate.items():
                if peer_estimate.status in LOCATED:
                    error, _, sigma = position_error(log, estimate, peer)
                    assert error < 5 * sigma, (estimate.stamp, peer, error, sigma)
        end = estimates[-1]
        assert {
            peer: peer_estimate.status in LOCATED and is_accurate(log, end, peer, tolerance_m=2.0)
            for peer, peer_estimate in end.items()
        } == {robot: True for robot in log.robots if robot != ego}
