"""The hub follows a robot's clock from the times at which its lines arrive."""

from collections.abc import Callable
from random import Random

import pytest

from dgorl.live.clocks.arrival_clock import ArrivalClock


def errors(clock: Callable[[float], float], delay: Callable[[float], float], seconds: int = 90) -> dict[float, float]:
    """Return by how many seconds each line is misplaced, by its true time."""
    follower, found = ArrivalClock(), {}
    for arrival, true in sorted((k / 10 + delay(k / 10), k / 10) for k in range(1, 10 * seconds)):
        stamp = round(500.0 + clock(true), 3)
        found[true] = stamp + follower.follow("odometry", stamp, arrival) - true
    return found


def jitter(mean_s: float) -> Callable[[float], float]:
    random = Random(0)
    return lambda _: random.expovariate(1 / mean_s)


@pytest.mark.parametrize("share", [-0.02, -0.005, 0.0, 0.005, 0.02])
def test_the_rate_of_a_clock_is_followed(share: float) -> None:
    found = errors(lambda t: t * (1 - share), jitter(0.08))
    assert max(abs(error) for true, error in found.items() if true > 5) < 0.1


@pytest.mark.parametrize("step", [-30.0, -1.0, -0.3, 0.3, 1.0, 30.0])
def test_a_step_is_followed_within_a_second(step: float) -> None:
    found = errors(lambda t: t + step * (t > 25), jitter(0.02), 40)
    assert max(abs(error) for true, error in found.items() if true > 26) < 0.1


@pytest.mark.parametrize("ahead", [0.2, 1.8, 1e9])
def test_one_early_stamp_moves_no_other(ahead: float) -> None:
    assert max(map(abs, errors(lambda t: t + ahead * (t == 10), lambda _: 0.0, 20).values())) < 0.01


def test_a_queue_is_no_step_of_the_clock() -> None:
    assert max(errors(lambda t: t, lambda t: min(max(t - 10, 0) / 5, 1.2), 60).values()) < 0.1


def test_a_slow_sensor_is_no_step_of_the_clock() -> None:
    follower = ArrivalClock()
    for k in range(100):
        if k % 5 == 0:
            follower.follow("odometry", 50 + k / 10, k / 10)
        assert follower.follow("range", 49.6 + k / 10, k / 10) == pytest.approx(-50.0, abs=0.01)


def test_a_doubled_line_is_placed_at_the_same_time() -> None:
    follower = ArrivalClock()
    offsets = [follower.follow("odometry", 50 + k / 10, 1.005 * k / 10) for k in range(50)]
    assert follower.follow("odometry", 50 + 48 / 10, 5.0) == offsets[48]
