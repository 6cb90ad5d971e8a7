"""Bounds on a distance allow for calibration, antennas, motion and outliers."""

from math import log, sqrt

import numpy as np
import pytest

from dgorl import Configuration, Range
from dgorl.estimator.output.range_bounds import RecentRanges
from dgorl.estimator.sensors.models import Calibration, Learned, Parameter, Sensors
from dgorl.estimator.sensors.range import OFFSET, RANGE_SCALE
from dgorl.estimator.store.store import MeasurementStore
from dgorl.measurements import BODY_ORIGIN

MARGIN = 3 * 0.1 + 0.3


def recent(ranges, offset=0.0, scale=1.0, antenna=None, **settings):
    """Return the ranges of robot b at 3 s. ``ranges`` to robot a have these values at these times."""
    store = MeasurementStore(Configuration(**settings))
    store.extend(Range("b", "a", stamp, value, 0.1, None, antenna, antenna) for stamp, value in ranges.items())
    store.accept(3.0, True)
    calibration = Calibration((Parameter(OFFSET.name, ("a", "b")), RANGE_SCALE), np.array([offset, log(scale)]))
    return RecentRanges(store.view, calibration, "b", 3.0)


def test_outside_a_track_the_learned_offsets_count_and_an_unknown_radio_has_the_shared_one():
    store = MeasurementStore(Configuration())
    store.add(Range("b", "a", 3.0, 6.0, 0.1))
    store.accept(3.0, True)
    estimate = Calibration((Parameter(OFFSET.name, ()), Parameter(OFFSET.name, ("b",))), np.array([0.4, 0.6]))
    view = store.view.with_sensors(Sensors(learned={"b": Learned(0.0, estimate)}))
    assert RecentRanges(view, Calibration(), "b", 3.0).bounds("a", 0.0, 0.0) == pytest.approx((4.4, 5.6))


def test_the_estimated_offset_is_subtracted_before_scaling():
    assert recent({3.0: 6.0}, offset=1.0, scale=1.1).bounds("a", 0.0, 0.0) == pytest.approx((4.9, 6.1))


def test_an_old_range_gives_wider_bounds_and_then_none():
    assert recent({1.5: 6.0}).bounds("a", 2.0, 0.0) == pytest.approx((3.0 - MARGIN, 9.0 + MARGIN))
    assert "a" in recent({1.1: 6.0})
    assert "a" not in recent({0.9: 6.0})


@pytest.mark.parametrize(
    ("ranges", "low", "high"),
    [
        ({2.4: 4.0, 3.0: 6.0}, 4.0, 6.0),
        ({2.3: 4.0, 3.0: 6.0}, 6.0, 6.0),
        ({2.8: 5.0, 2.9: 9.0, 3.0: 2.0}, 5.0, 5.0),
        ({2.7: 5.0, 2.8: 2.0, 2.9: 9.0, 3.0: 6.0}, 5.0, 6.0),
    ],
)
def test_most_of_the_newest_ranges_must_agree_on_a_bound(ranges, low, high):
    assert recent(ranges).bounds("a", 0.0, 0.0) == pytest.approx((low - MARGIN, high + MARGIN))


def test_both_antennas_count_with_their_heights_and_lever_arms():
    ranges = recent({3.0: 10.0}, antennas={"a": (0.3, 0.4, 1.5), "b": (0.6, 0.8, 0.5)})
    assert ranges.bounds("a", 0.0, 5.0) == pytest.approx((sqrt(9.4**2 - 36) - 1.5, sqrt(10.6**2 - 36) + 1.5))


@pytest.mark.parametrize("height", [-4.0, 4.0])
def test_a_range_below_the_height_difference_means_directly_above_or_below(height):
    assert recent({2.0: 3.0}).bounds("a", 0.5, height) == (0.0, 0.5)


def test_without_antennas_the_radios_are_at_the_origins_of_the_bodies():
    ranges = recent({3.0: 10.0}, antennas={"a": (0.0, 0.0, 6.0)})
    assert ranges.bounds("a", 0.0, 0.0) == pytest.approx((sqrt(9.4**2 - 36), sqrt(10.6**2 - 36)))


def test_a_range_between_the_origins_of_the_bodies_ignores_the_antennas():
    ranges = recent({3.0: 6.0}, antenna=BODY_ORIGIN, antennas={"a": (0.3, 0.4, 1.5)})
    assert ranges.bounds("a", 0.0, 0.0) == pytest.approx((6.0 - MARGIN, 6.0 + MARGIN))
