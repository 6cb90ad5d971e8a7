"""A path is laid on the site map, and may move within the uncertainty of its pose to fit."""

import numpy as np
import pytest

from dgorl import Witness
from dgorl.estimator.integrity.record import PoseFinding, PoseRecord, Stance
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.world.walls.fit import find_touching, is_distinctive, resample
from dgorl.estimator.world.walls.path import CheckedPath, check_path
from tests.support.site_maps import map_of
from tests.support.steps import driving, step_with

AISLE = map_of((0, 0, 20, 4.5), (0, 5.5, 20, 10))
"""It is free from y = 4.5 to 5.5 m."""


def straight(meters, y=5.0):
    return np.linspace(5.0, 5.0 + meters, round(10 * meters) + 1) + 1j * y


@pytest.mark.parametrize(("length_m", "count"), [(0.55, 6), (8.0, 11)])
def test_a_path_is_resampled_every_tenth_of_a_meter_up_to_a_length_or_its_end(length_m, count):
    assert resample(np.array([0.0, 0.3j, 1.05j]), length_m) == pytest.approx(0.1j * np.arange(count))


@pytest.mark.parametrize(("sigma_m", "fits"), [(0.01, False), (0.12, False), (0.2, True)])
def test_a_path_may_shift_by_two_and_a_half_sigmas_to_fit(sigma_m, fits):
    """It lies 0.3 m inside the rack, and needs a clearance of 0.08 m."""
    assert (len(find_touching(AISLE, straight(4.0, y=5.8), sigma_m, 0.0)) == 0) == fits


def test_only_a_long_path_between_walls_is_distinctive():
    assert is_distinctive(AISLE, straight(3.5))
    assert not is_distinctive(AISLE, straight(2.5))
    assert not is_distinctive(map_of(), straight(3.5))


def test_the_trail_of_a_robot_with_fixes_grows_by_its_travel_since_the_last_checkpoint():
    key = SegmentKey("r1", 0, 0.0)
    record = PoseRecord((PoseFinding(Witness.FIXES, Stance.SUPPORTS, 0.0),))
    path = CheckedPath()
    for now in (5.0, 10.0, 15.0):
        step = step_with(driving("r1", 0.0, now, 0.5), now, site_map=AISLE)
        path, record = check_path(step, key, path, record, np.array([2.0 + 0.5 * now, 5.0, 0.0]), 1e-4 * np.eye(3))
    assert path.trail[[0, -1]] == pytest.approx([9.5 + 5j, 2.0 + 5j], abs=0.11)
    assert np.abs(np.diff(path.trail)).max() < 0.21


def test_an_uncertain_path_fits_a_narrow_room_with_a_small_shift():
    room = map_of((0, 0, 20, 4.8), (0, 5.2, 20, 10), (0, 0, 4.7, 10), (7.3, 0, 20, 10))
    assert len(find_touching(room, straight(2.0, y=5.2), 0.3, 0.0)) == 0
