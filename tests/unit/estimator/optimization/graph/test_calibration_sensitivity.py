"""A measurement between keyframes observes the odometry error up to its timestamp, which is not added again."""

import pytest

from dgorl import Configuration, Displacement, Localizer, Range, RelativePose
from dgorl.configuration import merge

EXACT = {"kernel": "none", "link_model": False}
VARIANCE = 0.01
"""The variance of a 0.5 s step along x, in m²."""


@pytest.mark.parametrize("stamp", [0.6, 1.0, 1.25, 1.5, 1.9])
def test_the_variance_is_the_odometry_noise_since_the_last_exact_range(stamp: float) -> None:
    # The range must be beyond doubt: if it may be blocked or an outlier, some of the wide prior rightly remains.
    localizer = Localizer("a", merge(Configuration(calibration=False), {"ranging": EXACT}, "test"))
    localizer.add(RelativePose("a", "b", 0.0, 5.0, 0.0, 0.0, (1.0, 0.0, 0.0, 1e-6, 0.0, 1e-6), prior=True))
    for robot in "ab":
        for k in range(4):
            localizer.add(Displacement(robot, k / 2, k / 2 + 0.5, 0.2, 0.0, 0.0, (VARIANCE, 0.0, 0.0, 1e-8, 0.0, 1e-8)))
    localizer.add(Range("a", "b", stamp, 5.0, 0.001))
    steps = (2.0 - stamp) / 0.5
    assert localizer.update(2.0)["b"].covariance[0, 0] == pytest.approx(2 * steps * VARIANCE, rel=0.01)
