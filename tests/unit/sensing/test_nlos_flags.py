"""An NLOS flag that is always set is ignored and named."""

from collections import Counter

from dgorl import Configuration, Range
from dgorl.sensing.checks import LiveChecks, check_recording


def test_only_a_radio_that_flags_everything_loses_its_flags():
    stuck = [Range("r1", "r2", k / 10, 5.0, nlos_probability=1.0) for k in range(200)]
    honest = [Range("r2", "r1", k / 10, 5.0, nlos_probability=float(k > 40)) for k in range(200)]
    kept, (fault,) = check_recording([*stuck, *honest], Configuration(), Counter())
    assert [m.nlos_probability for m in kept[:200]] == [None] * 200
    assert kept[200:] == honest
    assert (fault.robot, fault.sensor) == ("r1", "radio")


def test_a_live_flag_is_ignored_only_while_it_is_stuck():
    check = LiveChecks(Configuration(), Counter())
    ranges = [Range("r1", "r2", k / 2, 5.0, nlos_probability=float(k < 200)) for k in range(210)]
    for m in ranges[:50] * 3:
        assert check.apply(m) == m
    assert [check.apply(m).nlos_probability for m in ranges[50:200]] == [1.0] * 50 + [None] * 100
    assert check.apply(ranges[60]) == ranges[60]
    assert check.faults() == check_recording(ranges[:200], Configuration(), Counter())[1]
    assert [check.apply(m) for m in ranges[200:]][-1] == ranges[-1]
    assert check.faults() == []
