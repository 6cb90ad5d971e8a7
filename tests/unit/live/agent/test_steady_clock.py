"""The steady clock stays continuous when the wall clock jumps."""

import pytest

from dgorl.live.agent.robot_clock import SteadyClock


def test_a_steady_clock_takes_the_jumps_out_of_a_wall_clock():
    clock = SteadyClock(wall=1000.0, monotonic=7.0)
    assert clock.now(8.5) == 1001.5
    assert clock.detect_step(1002.01, 9.0) == 0.0  # slewed by 10 ms
    assert clock.steady(1002.01) == pytest.approx(1002.0)
    assert clock.detect_step(4602.01, 9.0) == pytest.approx(3600.0)
    assert clock.steady(4602.02) == pytest.approx(1002.01)
    assert clock.now(9.0) == 1002.0
    assert clock.detect_step(992.0, 9.0) == pytest.approx(-3610.01)
    assert clock.steady(991.5) == pytest.approx(1001.5)
    assert clock.jumps == 2


def test_a_steady_clock_reports_only_jumps_above_50_ms():
    clock = SteadyClock(0.0, 0.0)
    assert clock.detect_step(1.049, 1.0) == 0.0
    assert clock.detect_step(2.1, 2.0) == pytest.approx(0.051)


@pytest.mark.parametrize(("step", "may_run_backward", "expected"), [(600, 0, 702), (-600, 1, -498), (-1.5, 0, 101)])
def test_following_a_step_pauses_the_clock_unless_it_may_run_backward(step, may_run_backward, expected):
    clock = SteadyClock(100.0, 0.0)
    clock.detect_step(101.0 + step, 1.0)
    clock.follow(1.0, may_run_backward=may_run_backward)
    assert clock.now(2.0) == expected
    assert clock.detect_step(110.0 + step, 10.0) == 0.0
    assert clock.now(10.0) == 110.0 + step
