"""Rounding errors, which differ between processors, must not choose between equally likely hypotheses."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Localizer, Range, Scenario, simulate


def last_poses(log, factor):
    localizer = Localizer("r1", log.settings())
    for each in log.measurements:
        localizer.add(replace(each, range=each.range * factor) if isinstance(each, Range) else each)
    estimate = localizer.update(now=40.0)
    return np.array([estimate[peer].pose for peer in ("r2", "r3")])


@pytest.mark.long
def test_the_last_digits_of_the_ranges_do_not_move_a_peer():
    log = simulate(Scenario(robots=3, steps=120, sensors=("range",), area=20))
    expected = last_poses(log, 1.0)
    for step in range(1, 5):
        assert last_poses(log, 1.0 + step * 1e-15) == pytest.approx(expected, abs=1e-6)
