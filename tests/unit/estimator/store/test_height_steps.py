"""The store treats a height as odometry, and a robot with heights as a drone."""

import numpy as np
import pytest

from dgorl import Configuration, Displacement, Height
from dgorl.estimator.store.heights import Heights
from dgorl.estimator.store.store import MeasurementStore

STAMPS = np.arange(1, 300) / 10
CLIMB = 2.0 + 0.2 * STAMPS


def stored(z, stamps=STAMPS):
    heights = Heights("r1", removes_steps=True)
    heights.add([Height("r1", *row) for row in zip(stamps.tolist(), z.tolist(), strict=True)])
    return heights.since(-np.inf)[:, 1]


@pytest.mark.parametrize(
    "error", [3.0 * (STAMPS > 10), -1.0 * (STAMPS > 10), -1.5 * (STAMPS > 10), 5.0 * (STAMPS == 10)]
)
def test_a_step_that_no_drone_can_fly_is_removed(error):
    np.testing.assert_allclose(stored(CLIMB + error), CLIMB, atol=0.05)


@pytest.mark.parametrize(("every", "step"), [(1, 0.5), (1, -0.7), (2, 1.0), (3, -1.6)])
def test_a_smaller_step_is_removed_once_the_flight_goes_on_steadily(every, step):
    stamps, climb = STAMPS[::every], CLIMB[::every]
    errors = stored(climb + step * (stamps > 10), stamps) - climb
    assert np.count_nonzero(np.abs(errors) > 0.01) == 1


@pytest.mark.parametrize("rows", [1, 2, 5])
def test_a_small_spike_leaves_no_lasting_error(rows):
    z = CLIMB.copy()
    z[100 : 100 + rows] += 0.6
    np.testing.assert_allclose(stored(z)[110:], CLIMB[110:], atol=0.01)


def test_a_source_that_holds_its_value_climbs_in_steps():
    z = 0.6 * np.floor(STAMPS)
    np.testing.assert_array_equal(stored(z), z)


def test_many_spikes_leave_no_lasting_error():
    random = np.random.default_rng(0)
    noisy = CLIMB + random.normal(0.0, 0.05, len(STAMPS))
    spikes = 8.0 * (random.random(len(STAMPS)) < 0.1) * (STAMPS > 1)
    np.testing.assert_allclose(stored(noisy + spikes), CLIMB, atol=0.3)


def test_a_frozen_source_leaves_a_gap_whatever_is_forgotten():
    z = CLIMB + np.random.default_rng(0).normal(0.0, 0.02, len(STAMPS))
    is_frozen = (STAMPS > 10) & (STAMPS < 25)
    heights = Heights("r1", removes_steps=True)
    for stamp, each in zip(STAMPS.tolist(), np.where(is_frozen, z[99], z).tolist(), strict=True):
        heights.add([Height("r1", stamp, each)])
        heights.forget(min(stamp, 20.0))
    np.testing.assert_array_equal(heights.since(20.0)[:, 1], z[~is_frozen][98:])
    assert heights.newest(24.0)[1] > 1.0


def test_a_computed_height_may_stay_constant():
    z = np.minimum(CLIMB, 4.0)
    np.testing.assert_array_equal(stored(z), z)


def test_a_restart_after_a_gap_is_removed():
    kept = (STAMPS < 10) | (STAMPS > 13)
    z = np.where(STAMPS > 13, 0.0, 4.0)
    np.testing.assert_array_equal(stored(z[kept], STAMPS[kept]), 4.0)


@pytest.mark.parametrize("every", [1, 3, 10])
def test_a_free_fall_is_no_step(every):
    z = (200.0 - 4.9 * np.clip(STAMPS - 10, 0, 5) ** 2)[::every]
    np.testing.assert_array_equal(stored(z, STAMPS[::every]), z)


def test_steps_depend_neither_on_the_order_of_arrival_nor_on_forgetting():
    z = CLIMB + 3.0 * (STAMPS > 10) - 2.0 * (STAMPS > 20.5) + 0.5 * (STAMPS > 25)
    heights = Heights("r1", removes_steps=True)
    for part in (np.flatnonzero(STAMPS <= 20), np.flatnonzero(STAMPS > 20)):
        for k in np.random.default_rng(0).permutation(part):
            heights.add([Height("r1", float(STAMPS[k]), float(z[k]))])
        heights.forget(19.0)
    rows = heights.since(20.0)
    np.testing.assert_array_equal(rows[:, 1], stored(z)[-len(rows) :])


def segment_ends(speeds, *, flies, is_late=False):
    store = MeasurementStore(Configuration())
    store.extend(Displacement("r1", k / 10, (k + 1) / 10, speed / 10, 0.0, 0.0) for k, speed in enumerate(speeds))
    if is_late:
        store.accept(9.0, checkpoint_due=True)
    store.extend([Height("r1", 0.0, 20.0)] if flies else [])
    store.accept(9.0, checkpoint_due=True)
    return [round(each.end, 6) for each in store.trajectories["r1"].segments]


@pytest.mark.parametrize("is_late", [False, True])
def test_a_drone_may_exceed_the_speed_limit_if_it_gets_there_gradually(is_late):
    speeds = np.linspace(0.0, 19.0, 80)
    assert segment_ends(speeds, flies=True, is_late=is_late) == [8.0]
    assert segment_ends(speeds, flies=False)[-1] < 3.0


def test_a_drone_still_has_jumps():
    assert len(segment_ends([0.5] * 40 + [30.0] + [0.5] * 39, flies=True)) == 2


@pytest.mark.parametrize("sigma", [0.05, 0.1, 0.2])
def test_noise_has_no_steps(sigma):
    stamps = np.arange(1, 6000) / 10
    z = 5.0 + np.random.default_rng(0).normal(0.0, sigma, len(stamps))
    np.testing.assert_array_equal(stored(z, stamps), z)


def test_a_restart_from_zero_is_removed_after_a_short_gap():
    is_kept = (STAMPS < 10) | (STAMPS > 10.55)
    z = CLIMB - CLIMB[105] * (STAMPS > 10)
    np.testing.assert_allclose(stored(z[is_kept], STAMPS[is_kept]), CLIMB[is_kept], atol=0.2)


@pytest.mark.parametrize(("noise", "expected"), [(0.02, 0.1), (0.1, 0.1), (0.3, 0.3)])
def test_a_sigma_is_at_least_the_noise_that_the_heights_show_in_any_order(noise, expected):
    z = CLIMB + np.random.default_rng(0).normal(0.0, noise, len(STAMPS))
    measured = [Height("r1", *row) for row in zip(STAMPS.tolist(), z.tolist(), strict=True)]
    whole, parts = Heights("r1", removes_steps=True), Heights("r1", removes_steps=True)
    whole.add(measured)
    for part in (measured[200:], measured[:50], measured[50:200]):
        parts.add(part)
    assert np.median(whole.since(10.0)[:, 2]) == pytest.approx(expected, rel=0.15)
    np.testing.assert_array_equal(parts.since(0.0), whole.since(0.0))
