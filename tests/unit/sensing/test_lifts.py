"""A sway is a lift, a threshold is none, and every lift ends."""

from collections import Counter
from collections.abc import Callable
from math import cos, inf, pi, sin
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from dgorl.logs.bags.imu import GyroReader
from dgorl.logs.bags.mapping import ImuSource
from dgorl.logs.bags.transforms import TransformTree
from dgorl.sensing.lifts import Change, LiftCause, LiftState, Sway, SwayMeter
from tests.support.recordings import recording

Rates = Callable[[float], tuple[float, float, float]]


def in_a_hand(t: float) -> tuple[float, float, float]:
    return 0.5 * sin(6 * t), 0.45 * cos(8 * t), 0.0


def between(start: float, end: float, rates: Rates) -> Rates:
    return lambda t: rates(t) if start <= t < end else (0.0, 0.0, 0.0)


def follow(rates: Rates, seconds: float, hz: int = 50) -> list[Change]:
    meter, state = SwayMeter(), LiftState()
    stamps = (k / hz for k in range(round(seconds * hz)))
    return [change for t in stamps for change in state.add_sway(t, meter.add(t, rates(t)))]


@pytest.mark.parametrize("hz", [10, 20, 200])
def test_a_sway_is_one_lift_at_any_rate(hz: int) -> None:
    up, down = follow(between(5.0, 15.0, in_a_hand), 25.0, hz)
    assert (up.is_carried, down.is_carried) == (True, False)
    assert 5.0 < up.stamp < 6.5
    assert 15.0 < down.stamp < 18.0


@pytest.mark.parametrize("hz", [10, 20, 200])
@pytest.mark.parametrize(
    "rates",
    [
        lambda _: (0.6, -0.4, 0.0),
        between(5.0, 5.3, lambda t: (0.0, 1.5 * sin(2 * pi * (t - 5.0) / 0.3), 0.0)),
        between(5.0, 5.6, lambda _: (0.0, 0.2, 0.0)),
    ],
    ids=["bias", "threshold", "ramp"],
)
def test_the_floor_shows_no_lift(rates: Rates, hz: int) -> None:
    assert follow(rates, 10.0, hz) == []


def test_a_lift_ends_if_the_imu_falls_silent_or_the_clock_is_set_back() -> None:
    for now, end in ((103.0, 102.0), (40.0, 40.0)):
        state = LiftState()
        assert state.add_sway(100.0, Sway.STRONG) == [Change(100.0, True, LiftCause.IMU)]
        assert state.advance(101.9) == []
        assert state.advance(now) == [Change(end, False, LiftCause.IMU)]


def test_an_endless_sway_releases_the_robot_and_counts_as_a_move_when_it_stops() -> None:
    up, released, moved = follow(between(5.0, 100.0, in_a_hand), 110.0, 20)
    assert (released.stamp - up.stamp, released.is_carried) == (pytest.approx(60.0), False)
    assert not moved.is_carried
    assert 100.0 < moved.stamp < 103.0


def test_a_robot_is_carried_while_any_source_says_so() -> None:
    state = LiftState()
    assert state.set_flag(1.0, "left", is_raised=True) == [Change(1.0, True, LiftCause.FLAG)]
    assert state.set_flag(1.1, "right", is_raised=True) + state.add_sway(2.0, Sway.STRONG) == []
    assert state.set_flag(6.0, "left", is_raised=False) == []
    assert state.set_flag(7.0, "right", is_raised=False) == [Change(7.0, False, LiftCause.FLAG)]
    state.report(8.0, is_carried=True)
    assert state.add_sway(9.0, Sway.STRONG) + state.advance(inf) == []


def test_an_operator_overrules_the_sensors_so_that_the_next_pose_is_kept() -> None:
    state = LiftState()
    state.set_flag(1.0, "left", is_raised=True)
    state.add_sway(2.0, Sway.STRONG)
    assert state.report(3.0, is_carried=False) == [Change(3.0, False, LiftCause.OPERATOR)]
    assert state.add_sway(3.1, Sway.WEAK) + state.advance(inf) == []


def find_onsets(path: Path) -> tuple[list[float], list[float]]:
    """Return when a recording is labeled as picked up, and when the detector says so."""
    rows = np.genfromtxt(path, delimiter=",", names=True)
    reader, state = GyroReader("r1", ImuSource("imu"), TransformTree("r1"), Counter()), LiftState()
    changes = []
    for row in rows:
        message = SimpleNamespace(
            header=SimpleNamespace(frame_id="imu"),
            angular_velocity=SimpleNamespace(x=row["wx"], y=row["wy"], z=row["wz"]),
            angular_velocity_covariance=[0.0],
            linear_acceleration=SimpleNamespace(x=row["ax"], y=row["ay"], z=row["az"]),
        )
        reader.read(message, row["t"])
        changes += state.add_sway(row["t"], reader.measure_sway(message, row["t"]))
    labeled = rows["t"][np.diff(rows["carried"], prepend=0) > 0]
    return labeled.tolist(), [change.stamp for change in changes if change.is_carried]


@pytest.mark.long
@pytest.mark.parametrize(("kind", "count", "longest_s"), [("husky", 0, 0.0), ("walk", 8, 1.5), ("hand", 8, 13.0)])
def test_real_imus_show_each_carry_once_and_no_drive(kind: str, count: int, longest_s: float) -> None:
    paths = sorted(recording("imu/README.md").parent.glob(f"{kind}_*.csv"))
    delays = [found - labeled for path in paths for labeled, found in zip(*find_onsets(path), strict=True)]
    print(f"{kind}: {len(paths)} files, delays of {np.round(delays, 1).tolist()} s")
    assert paths
    assert len(delays) == count
    assert all(0 < delay < longest_s for delay in delays)
