"""A gyro's record excuses a disagreement only for turns like those that it has followed to their end."""

import numpy as np
import pytest

from dgorl.sensing.gyro_check import GyroCheck, Window
from dgorl.sensing.gyro_doubt import GyroDoubt

REST = [(0.0, 0.0)] * 2
FAST_TURN = [(0.6, 0.6)] * 6 + REST


def heading_sigma(rates):
    """Return the σ that is added for these rates of the wheels and the gyro, which last half a second each."""
    doubt = GyroDoubt()
    total = 0.0
    for k, (wheels, gyro) in enumerate(rates):
        window = Window(k / 2, (k + 1) / 2, 0j, wheels / 2, gyro / 2, gyro / 2, peak_rate=abs(gyro))
        doubt, variance = doubt.after(GyroCheck(windows=(window,)))
        total += variance
    return total**0.5


@pytest.mark.parametrize("zeroing_s", [1.0, 3.0, 5.0])
@pytest.mark.parametrize("before", [FAST_TURN, [*FAST_TURN, (0.15, 0.14), (0.15, 0.1), *REST]])
def test_a_gyro_that_zeroes_itself_in_a_slow_turn_is_doubted(zeroing_s, before):
    fading = [(0.25, 0.25 * np.exp(-k / 2 / zeroing_s)) for k in range(24)]
    missed = sum(wheels - gyro for wheels, gyro in fading) / 2
    assert heading_sigma(before + fading) > missed / 2


def test_a_stall_in_a_slow_turn_is_excused_by_a_longer_and_slower_one():
    stall = [(0.25, 0.25)] * 4 + [(0.25, 0.0)] * 12
    assert heading_sigma([(0.2, 0.2)] * 8 + REST + stall) == 0.0
    assert heading_sigma(FAST_TURN + stall) > 1.5
