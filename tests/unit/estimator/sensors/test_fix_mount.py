"""Only an antenna position that applies to a fix narrows the prior of its mount."""

import pytest

from dgorl import Configuration, Fix
from dgorl.estimator.sensors.fix import mount_sigma

SITE = (48.1, 11.5)


@pytest.mark.parametrize(
    ("antenna", "settings", "is_narrowed"),
    [
        ((0.3, 0.0), {}, True),
        ((0.0, 0.0), {"origin": SITE, "gnss_antennas": {"r1": (0.0, 0.0)}}, True),
        ((0.0, 0.0), {"origin": SITE, "gnss_antennas": {"default": (0.0, 0.0)}}, True),
        ((0.0, 0.0), {"origin": SITE, "gnss_antennas": {"r1": (0.3, 0.0)}}, False),  # This fix came as x and y.
        ((0.0, 0.0), {"origin": SITE, "gnss_antennas": {"r2": (0.0, 0.0)}}, False),
    ],
)
def test_the_prior_of_a_mount(antenna, settings, is_narrowed):
    unknown = mount_sigma(Fix("r1", 0.0, 1.0, 2.0), Configuration())
    found = mount_sigma(Fix("r1", 0.0, 1.0, 2.0, antenna=antenna), Configuration(**settings))
    assert (found < unknown) == is_narrowed
