"""Invalid values are left out, and values that merely look odd are kept."""

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import replace
from math import inf, nan

import numpy as np
import pytest

from dgorl.measurements import Measurement, Odometry, Range, Rssi
from dgorl.sensing.screening import PoseScreen, PoseVerdict, StreamScreen, invalid_value, screen

Screen = Callable[[Sequence[Measurement]], list[Measurement]]


def screen_log(measurements: Sequence[Measurement]) -> list[Measurement]:
    skipped = Counter[str]()
    kept = screen(measurements, skipped)
    assert len(kept) + skipped.total() == len(measurements)
    return kept


def screen_stream(measurements: Sequence[Measurement]) -> list[Measurement]:
    stream = StreamScreen()
    kept = list(filter(stream.accept, measurements))
    assert len(kept) + stream.skipped.total() == len(measurements)
    return kept


def drive(values: Sequence[float], *, stops_at: int = 10**6, kind: type = Range) -> list[Measurement]:
    """Return 10 Hz of measurements between two robots, and their odometry."""
    rows: list[Measurement] = []
    for k, value in enumerate(values):
        rows += [Odometry(robot, k / 10, (k + 1) / 10, 0.5 * (k < stops_at), 0.0) for robot in "ab"]
        rows.append(kind("a", "b", (k + 1) / 10, float(value)))
    return rows


def noisy(digits: int, sigma: float = 0.1, mean: float = 5.0) -> np.ndarray:
    return np.round(mean + np.sin(np.arange(400) / 30) + np.random.default_rng(0).normal(0, sigma, 400), digits)


@pytest.mark.parametrize("value", [None, nan, inf, 0.0, -1.0, 65535.0, float(np.float32(65.535)), 4294967.295])
def test_range_sentinels(value: float | None) -> None:
    assert invalid_value("range", value)


@pytest.mark.parametrize("method", [screen_log, screen_stream])
def test_rssi_sentinels_and_stray_positive_values(method: Screen) -> None:
    kept = method(drive([-60, 127, -61, 0, -128, 42, 255, -99], kind=Rssi))
    assert [m.dbm for m in kept if isinstance(m, Rssi)] == [-60, -61, -99]


@pytest.mark.parametrize(("method", "passed"), [(screen_log, 0), (screen_stream, 1)])
def test_stale_ranges_are_left_out(method: Screen, passed: int) -> None:
    values = noisy(3)
    values[200:300] = values[199]
    stamps = [round(10 * m.stamp) - 1 for m in method(drive(values)) if isinstance(m, Range)]
    assert stamps == [*range(200 + passed), *range(300, 400)]


def test_an_isolated_rssi_floor_is_left_out() -> None:
    values = noisy(0, sigma=2.0, mean=-60.0)
    kept = screen_log(drive([*values, -110], kind=Rssi))
    assert [m.dbm for m in kept if isinstance(m, Rssi)] == list(values)


def test_clipped_ranges_are_left_out() -> None:
    values = noisy(3)
    values[::25] = 7.5
    assert [m.range for m in screen_log(drive(values)) if isinstance(m, Range)] == [v for v in values if v != 7.5]


@pytest.mark.parametrize("method", [screen_log, screen_stream])
@pytest.mark.parametrize(
    "measurements",
    [
        drive([*noisy(2, sigma=0.01)[:200], *[6.5] * 200], stops_at=200),
        drive(noisy(1, sigma=0.02)),
        drive(noisy(0, sigma=1.0, mean=-60.0), kind=Rssi),
        drive(noisy(0, sigma=2.0, mean=40.0), kind=Rssi),
        drive([*np.linspace(3, 5, 200), *[5.0] * 200]),
        [replace(m, range=0.2) if k == 302 else m for k, m in enumerate(drive(noisy(3)))],
    ],
    ids=["stationary", "coarse", "whole dBm", "positive scale", "exact formation", "short outlier"],
)
def test_legitimate_values_are_kept(method: Screen, measurements: list[Measurement]) -> None:
    assert method(measurements) == measurements


@pytest.mark.parametrize(
    ("poses", "expected"),
    [
        ([(3, 0, 0), None, (3.1, 0, 0)], "restarts invalid continues"),
        ([(3, 0, 0), (0, 0, 0), (0, 0, 0), (0.02, 0, 0), (0.04, 0, 0)], "restarts invalid invalid restarts continues"),
        ([(3, 0, 0), (0.01, 0, 0), (0.05, 0, 0)], "restarts restarts continues"),
        ([(0, 0, 0), (0, 0, 0), (0.05, 0, 0), (0, 0, 0)], "restarts continues continues continues"),
    ],
    ids=["one bad pose", "null poses", "reset", "through the origin"],
)
def test_lost_tracking(poses: list[tuple[float, float, float] | None], expected: str) -> None:
    poses_screen = PoseScreen()
    assert [poses_screen.judge(k / 10, pose) for k, pose in enumerate(poses)] == list(
        map(PoseVerdict, expected.split())
    )
