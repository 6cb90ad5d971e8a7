"""A source corrects a parked robot's pose only by a real step."""

from math import pi, tau

import pytest

from dgorl import Fix
from dgorl.estimator.world.fixes.relocation import _has_stepped


@pytest.mark.parametrize(
    ("before", "after", "is_step"),
    [(pi - 0.01, 0.01 - pi, False), (0.01 - pi, pi - 0.01, False), (0.01, tau - 0.01, False), (2.0, -2.0, True)],
)
def test_headings_are_compared_on_the_circle(before: float, after: float, is_step: bool) -> None:
    assert _has_stepped(Fix("r1", 1.0, 3.0, 2.0, before), Fix("r1", 2.0, 3.0, 2.0, after)) == is_step
