"""Walls lengthen ranges as measured ones do, and in another way than the estimator expects."""

import numpy as np
import pytest

from dgorl.simulation.floors.files import OFFICE, read_floor
from dgorl.simulation.floors.walls import Walls
from tests.support.site_maps import map_of


@pytest.mark.parametrize(("kind", "measured"), [("light", (0.20, 0.77)), ("heavy", (0.84, 2.3))])
def test_blocked_links_have_the_median_and_the_tail_of_a_real_site(kind, measured):
    random = np.random.default_rng(0)
    office = read_floor(OFFICE)
    a, b = random.uniform(0, (30, 18), (2, 6000, 2))
    is_used = office.are_free(a) & office.are_free(b) & (np.abs(np.hypot(*(a - b).T) - 6.5) < 3.5)
    nlos_bias = np.concatenate(
        [Walls(office, kind, random).obstruct(a[is_used], b[is_used]).nlos_bias_m for _ in range(8)]
    )
    assert np.quantile(nlos_bias[nlos_bias > 0], [0.5, 0.9]) == pytest.approx(measured, rel=0.4)


def test_the_effect_depends_only_on_the_two_ends():
    walls = Walls(read_floor(OFFICE), "heavy", np.random.default_rng(0))
    a, b = np.random.default_rng(1).uniform(-2, 32, (2, 50, 2))
    together = walls.obstruct(a, b)
    np.testing.assert_allclose(walls.obstruct(b, a), together)
    np.testing.assert_allclose(np.hstack([walls.obstruct(*ends) for ends in zip(a, b, strict=True)]), together)
    np.testing.assert_array_equal(walls.obstruct((1, 5.6), [(19, 5.6), (1, 5.6)]), 0.0)


def test_one_wall_differs_from_place_to_place_and_shortens_the_reach():
    walls = Walls(map_of((10, 0, 10.15, 10)), "heavy", np.random.default_rng(0))
    y = np.linspace(0.5, 9.5, 40)
    behind = walls.obstruct(np.column_stack([np.full(40, 8.0), y]), np.column_stack([np.full(40, 12.0), y]))
    assert len(np.unique(behind.loss_db.round(3))) > 1
    assert behind.shorten(40.0).min() < 40.0
    assert behind.shorten(40.0).max() <= 40.0
