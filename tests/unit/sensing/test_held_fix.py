"""A held fix is repeated once a second, until anything suggests that its robot has moved."""

import pytest

from dgorl import Fix, Odometry
from dgorl.sensing.held_fix import KEPT_ROWS, FixRepeater


def dock(stamp):
    return Fix("r1", stamp, 1.0, 2.0, 0.5)


def rows(since, until, v=0.0, omega=0.0, epoch=0, rate=4):
    steps = range(round(rate * since), round(rate * until))
    return [Odometry("r1", k / rate, (k + 1) / rate, v, omega, epoch) for k in steps]


def repetitions(*events):
    repeater = FixRepeater()
    found = []
    for event in events:
        if isinstance(event, Fix):
            repeater.hold(event)
        elif isinstance(event, float):
            repeater.release(event)
        else:
            found += filter(None, map(repeater.follow, event))
    assert {(fix.x, fix.y, fix.theta) for fix in found} <= {(1.0, 2.0, 0.5)}
    return [fix.stamp for fix in found]


def test_a_parked_robot_gets_one_fix_a_second():
    assert repetitions(dock(0.0), rows(0, 3)) == [0.25, 1.25, 2.25]


@pytest.mark.parametrize(("v", "omega"), [(0.01, 0.0), (0.0, 0.033)])
def test_a_slow_drive_adds_up_and_ends_the_repetitions(v, omega):
    assert repetitions(dock(0.0), rows(0, 150, v, omega), rows(150, 153)) == [0.25, 1.25]


def test_a_robot_that_settles_in_its_dock_keeps_it_but_gets_no_fix_meanwhile():
    assert repetitions(dock(0.0), rows(0, 0.25, v=0.06), rows(0.25, 2)) == [0.5, 1.25]


@pytest.mark.parametrize(("gap_s", "stamps"), [(2.0, [0.25, 3.25]), (2.25, [0.25])])
def test_a_long_gap_in_the_odometry_ends_the_repetitions(gap_s, stamps):
    assert repetitions(dock(0.0), rows(0, 1), rows(1 + gap_s, 4)) == stamps


@pytest.mark.parametrize(("first", "is_repeated"), [(10.0, True), (10.25, False)])
@pytest.mark.parametrize("is_late", [False, True])
def test_the_first_odometry_may_follow_ten_seconds_later(first, is_repeated, is_late):
    events = [rows(first, 11), dock(0.0)] if is_late else [dock(0.0), rows(first, 11)]
    assert bool(repetitions(*events, rows(11, 12))) == is_repeated


def test_a_fix_amid_the_odometry_allows_no_longer_gap():
    assert repetitions(rows(0, 1), dock(1.0), rows(4, 6)) == []
    forgotten = rows(0, KEPT_ROWS / 4 + 5)
    assert repetitions(forgotten, dock(1.0), rows(KEPT_ROWS / 4 + 5, KEPT_ROWS / 4 + 7)) == []


def test_a_late_fix_is_judged_by_the_odometry_since_its_time():
    drive = rows(0, 2, v=0.5)
    assert repetitions(drive, rows(2, 3), dock(2.0), rows(3, 4)) == [3.25]
    assert repetitions(drive, rows(2, 3), dock(1.5), rows(3, 4)) == []


def test_a_new_fix_forgets_the_motion_before_it():
    assert repetitions(dock(0.0), rows(0, 1, v=0.015), dock(1.0), rows(1, 2, v=0.015)) == [0.25, 1.25]


def test_a_robot_that_was_carried_needs_a_newer_fix():
    assert repetitions(dock(0.0), rows(0, 1), rows(1, 3, epoch=1)) == [0.25]
    assert repetitions(dock(1.0), 1.0, rows(1, 3)) == []
    assert repetitions(1.0, dock(0.5), rows(1, 3)) == []
    assert repetitions(1.0, dock(1.0), rows(1, 2)) == [1.25]
    assert repetitions(dock(1.0), 0.5, rows(1, 2)) == [1.25]
