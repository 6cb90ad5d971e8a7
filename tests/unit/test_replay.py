"""Replays skip pauses and refuse oversized logs before they start."""

from pathlib import Path

import pytest

from dgorl.errors import SizeLimitError
from dgorl.estimate import Status
from dgorl.io import size_limits
from dgorl.logs.log import Log
from dgorl.measurements import Odometry, Range, YawRate
from dgorl.replay import localize

ROBOTS = ("r1", "r2")


def drives(*starts, robots=ROBOTS, extra=()):
    """Return a log in which two robots drive for one second from each start time."""
    odometry = [Odometry(r, t + dt, t + dt + 0.5, 0.2, 0.0) for t in starts for dt in (0.0, 0.5) for r in ROBOTS]
    ranges = [Range("r1", "r2", t + 0.5, 4.0, 0.1) for t in starts]
    return Log(Path("log"), robots, (*odometry, *ranges, *extra))


def test_a_pause_keeps_one_update_in_which_the_peers_are_isolated():
    replay = localize(drives(0.0, 43200.0))
    assert len(replay) == 5
    assert replay.pauses == ((1.0, 43200.5),)
    ticks = list(replay)
    assert [tick.stamp for tick in ticks] == [0.5, 1.0, 11.5, 43200.5, 43201.0]
    is_isolated = [tick.estimates["r1"]["r2"].status == Status.ISOLATED for tick in ticks]
    assert is_isolated[1:] == [False, True, False, False]


def test_a_short_gap_is_replayed_in_full():
    replay = localize(drives(0.0, 50.0))
    assert (len(replay), replay.pauses) == (102, ())


@pytest.mark.parametrize("settings", [{"period": 45.0}, {"period": 500.0}, {"status": {"age": 1e6}}])
def test_update_times_always_increase(settings):
    replay = localize(drives(0.0, 62.0, 200.0, 5000.0), settings)
    stamps = [tick.stamp for tick in replay]
    assert stamps == sorted(set(stamps))
    assert len(stamps) == len(replay) > 0


def test_a_gyro_sample_does_not_bring_the_first_update_forward():
    assert next(iter(localize(drives(0.0, extra=[YawRate("r1", 0.0, 0.0)])))).stamp == 0.5


@pytest.mark.parametrize(
    ("log", "settings", "message"),
    [
        (drives(0.0, robots=(*ROBOTS, *(f"x{k}" for k in range(999)))), {}, "1,001 robots"),
        (drives(*range(0, 700_000, 50)), {}, "seconds of recorded activity"),
        (drives(*range(0, 3000, 50)), {"period": 0.001}, "updates exceed"),
    ],
)
def test_an_oversized_replay_is_refused(log, settings, message):
    with pytest.raises(SizeLimitError, match=message):
        localize(log, settings)


@pytest.mark.parametrize(
    ("line", "problem"),
    [
        ("[" * 64 + "]" * 64, None),
        ("[" + "[]," * 100 + "1]", None),
        ('{"text": "\\"' + "[" * 100 + '"}', None),
        ("[" * 65, "65 levels of nesting exceed the limit of 64"),
        ("]" * 100 + "{" * 65, "65 levels of nesting exceed the limit of 64"),
        (b" " * (2**20 + 1), "1,048,577 bytes in one line exceed the limit of 1,048,576"),
    ],
    ids=["at the limit", "flat", "inside a string", "too deep", "unbalanced", "too long"],
)
def test_json_lines_are_measured_without_parsing(line, problem):
    assert size_limits.json_problem(line) == problem
