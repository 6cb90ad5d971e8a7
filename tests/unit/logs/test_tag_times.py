"""The unit of time is found in a log without odometry, and times of day need no colons."""

from collections.abc import Callable
from math import cos, dist, sin
from pathlib import Path

import numpy as np
import pytest

from dgorl.errors import LogError
from dgorl.logs import formats
from dgorl.logs.log import Log
from dgorl.measurements import Odometry, Range

ANCHORS = {"a1": (0, 0), "a2": (12, 0), "a3": (12, 8), "a4": (0, 8)}
Path2D = Callable[[float], tuple[float, float]]


def walking(t: float) -> tuple[float, float]:
    return 6 + 4 * cos(0.25 * t), 4 + 3 * sin(0.25 * t)


def resting(_: float) -> tuple[float, float]:
    return 3, 2


def moved_once(t: float) -> tuple[float, float]:
    return (2, 2) if t < 500 else (10, 6)


def read(folder: Path, period: float, stamp: Callable[[float], object], path: Path2D = walking) -> tuple[Log, list]:
    """Read 100 rounds in which the anchors take turns, and return the log with the true times."""
    times, noise = [k * period / 4 for k in range(400)], np.random.default_rng(0).uniform(-0.05, 0.05, 400)
    rows = zip(times, list(ANCHORS) * 100, noise, strict=True)
    lines = (f"{stamp(t)},bob,{name},{dist(ANCHORS[name], path(t)) + error:.3f}\n" for t, name, error in rows)
    (folder / "ranges.csv").write_text("time,from,to,range\n" + "".join(lines))
    (folder / "team.yaml").write_text(f"beacons: { {name: list(at) for name, at in ANCHORS.items()} }")
    return formats.read(folder), times


def stamps(log: Log) -> list[float]:
    return [m.stamp for m in log.measurements if isinstance(m, Range)]


def digits(seconds: float, form: str = "{}{:02d}{:02d}{:03d}") -> str:
    minutes, milliseconds = divmod(round(1000 * seconds) % 86_400_000, 60_000)
    return form.format(*divmod(minutes, 60), *divmod(milliseconds, 1000))


@pytest.mark.parametrize(
    ("period", "ticks", "boot", "path"),
    [
        *((period, 1000, 8, walking) for period in (0.06, 0.1, 0.2, 1.0, 5.0)),
        (0.1, 1000, 400_000, walking),  # These milliseconds look like Unix time in seconds.
        (0.1, 1000, 8, resting),
        *((period, 10**6, 8, path) for period in (0.01, 0.02, 0.1) for path in (walking, resting)),
        *((period, 1, 8, path) for period in (5.0, 12.0, 32.0) for path in (walking, resting, moved_once)),
        (120.0, 1, 1_750_000_000, resting),
    ],
)
def test_the_unit_of_a_counter_is_found(tmp_path: Path, period: float, ticks: int, boot: int, path: Path2D) -> None:
    log, times = read(tmp_path, period, lambda t: round(ticks * (boot + t), 2), path)
    assert stamps(log) == pytest.approx([boot + t for t in times], abs=1e-5, rel=0)


def test_a_unit_that_nothing_shows_is_asked_for(tmp_path: Path) -> None:
    log, _ = read(tmp_path, 20.0, round, resting)
    assert any("one range per 20 s. If they are milliseconds" in note for note in log.notes)


@pytest.mark.parametrize("start", [32_390, 86_390])
@pytest.mark.parametrize("form", ["{}{:02d}{:02d}{:03d}", "{:02d}{:02d}{:02d}.{:03d}", "{}{:02d}{:02d}{:03d}000"])
def test_times_of_day_need_no_colons(tmp_path: Path, start: int, form: str) -> None:
    log, times = read(tmp_path, 0.4, lambda t: digits(start + t, form))
    assert stamps(log) == pytest.approx([start + t for t in times], abs=1e-6, rel=0)
    assert any("times of day (HHMMSS)" in note for note in log.notes)


def test_a_pause_is_no_new_minute(tmp_path: Path) -> None:
    log, times = read(tmp_path, 1.0, lambda t: t + 40 * (t >= 60))
    assert stamps(log) == [t + 40 * (t >= 60) for t in times]


def write_odometry(folder: Path, start: float, count: int) -> None:
    rows = (f"{digits(start + k / 2)},{digits(start + (k + 1) / 2)},bob,0.5,0\n" for k in range(count))
    (folder / "odometry.csv").write_text("start,end,robot,v,omega\n" + "".join(rows))


def test_a_short_table_follows_the_clock_of_the_odometry(tmp_path: Path) -> None:
    write_odometry(tmp_path, 37_230, 80)
    log, times = read(tmp_path, 0.1, lambda t: digits(37_235 + t))
    assert stamps(log) == pytest.approx([37_235 + t for t in times], abs=1e-6, rel=0)
    assert [m.end for m in log.measurements if isinstance(m, Odometry)] == [37_230.5 + k / 2 for k in range(80)]


def test_a_time_of_day_in_only_one_table_is_refused(tmp_path: Path) -> None:
    write_odometry(tmp_path, 37_230, 50)
    with pytest.raises(LogError, match=r"ranges.csv:2: these timestamps look like times of day"):
        read(tmp_path, 0.4, lambda t: digits(37_230 + t))
