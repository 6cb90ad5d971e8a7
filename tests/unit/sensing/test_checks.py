"""The chain of checks leaves sound measurements alone, and ends each veto."""

from collections import Counter
from math import asin, sin
from random import Random

import pytest

from dgorl import Bearing, Configuration, Fix, Height, Localizer, Odometry, Range, Scenario, simulate
from dgorl.findings import Code
from dgorl.sensing.checks import LiveChecks


def withheld_heights(z, speed: float = 0.0, **settings) -> list[float]:
    checks, withheld = LiveChecks(Configuration(**settings), Counter()), []
    for k in range(1, 301):
        checks.apply(Odometry("r1", (k - 1) / 5, k / 5, speed, 0.0))
        if checks.apply(Height("r1", k / 5, z(k / 5))) is None:
            withheld.append(k / 5)
    return withheld


def take_off(t: float) -> float:
    return min(max(t - 2.0, 0.0) / 2, 3.0)


@pytest.mark.parametrize(
    ("z", "options"),
    [
        (take_off, {}),
        (lambda t: take_off(t) - 2 * take_off(t - 20), {}),
        (lambda t: 3.0 - take_off(t), {}),
        (lambda t: -0.03 * t, {}),
        (lambda t: -0.2 * t, {"speed": 1.0}),
        (lambda t: -take_off(t), {"devices": {"r1": {"height_offset": 4.0}}}),
        (lambda t: -take_off(t), {"heights_from_odometry": True}),
    ],
    ids=["take-off", "dive into a pit", "landing", "barometer", "ramp", "stated roof", "stated z"],
)
def test_heights_that_point_up_pass(z, options) -> None:
    assert not withheld_heights(z, **options)


@pytest.mark.parametrize("seed", range(10))
def test_the_noise_of_a_parked_barometer_is_no_take_off(seed) -> None:
    random = Random(seed)
    assert not withheld_heights(lambda _: random.gauss(0.0, 1.0))


def test_heights_are_withheld_until_the_robot_rises_above_its_start() -> None:
    withheld = withheld_heights(lambda t: 2 * take_off(t - 30) - take_off(t))
    assert withheld[0] < 4.5
    assert 35.0 < withheld[-1] < 36.5


def test_sound_measurements_pass_in_any_order_and_doubled() -> None:
    random = Random(0)
    sound = list(simulate(Scenario(robots=3, steps=60, sensors=("range", "rssi", "bearing"))).measurements)
    sound += [Fix("r1", float(k), 5.0 + 0.001 * k, 2.0) for k in range(3)]
    mixed = random.sample(2 * sound, 2 * len(sound))
    checks = LiveChecks(Configuration(), Counter())
    assert list(map(checks.apply, mixed)) == mixed


def test_a_copy_of_a_stale_range_is_withheld_too() -> None:
    random, checks = Random(0), LiveChecks(Configuration(), Counter())
    ranges = [Range("r1", "r2", k / 10, random.gauss(5.0, 0.1) if k < 50 else 5.0) for k in range(60)]
    first = list(map(checks.apply, ranges))
    assert first[-1] is None
    assert list(map(checks.apply, ranges)) == first


@pytest.mark.parametrize("bearings", [{}, {"thinning": 1.0, "sigma": 0.04, "offset": 0.02}], ids=["plain", "settings"])
def test_bearings_that_turn_out_to_be_mirrored_end_as_if_they_had_been_declared(bearings) -> None:
    log = simulate(Scenario(robots=2, steps=120, area=15, sensors=("range", "bearing"), odometry_type="differential"))
    found, declared = (
        Localizer("r1", Configuration(bearings={**bearings, "mirrored": mirrored})) for mirrored in (False, True)
    )
    for m in log.measurements:
        for localizer in (found, declared):
            if isinstance(m, Bearing):
                localizer.add(Bearing(m.observer, m.target, m.stamp, asin(sin(m.bearing))))
                localizer.team.receive(m.stamp)
            else:
                localizer.add(m)
    rows = [each.team.history.tables["bearing"].between(0.0, 60.0) for each in (found, declared)]
    assert [fault.code for fault in found.sensor_faults()] == [Code.BEARINGS_MIRRORED] * 2
    assert rows[0].value == pytest.approx(rows[1].value)
    assert rows[0].sigma == pytest.approx(rows[1].sigma)
