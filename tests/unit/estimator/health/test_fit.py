"""A hypothesis is contradicted if most ranges are too short on one link, or too long on many links."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
import pytest

from dgorl.estimator.graph.window import Window
from dgorl.estimator.health.fit import find_contradicted
from dgorl.estimator.health.residuals import Residuals
from dgorl.estimator.optimization.problem import Loss, Problem, Scalars

POSITIONS = np.array([[0.0, 0.0], [9.0, 0.0], [4.0, 1.0], [5.0, 8.0], [2.0, 6.0]])
BODIES = tuple((f"r{k}",) for k in range(len(POSITIONS)))
SIGMA = 0.2


def window(rng, positions=POSITIONS, per_link=16, nlos=0.0):
    """Return ranges between all pairs of five stationary robots. A fraction ``nlos`` is several meters too long."""
    i, j = np.repeat(np.triu_indices(len(positions), 1), per_link, axis=1)
    value = np.hypot(*(positions[i] - positions[j]).T) + SIGMA * rng.normal(size=len(i))
    value += (rng.random(len(i)) < nlos) * rng.exponential(5.0, len(i))
    zero_offsets = np.zeros((len(i), 3))
    result = Scalars(
        "range", i, j, zero_offsets, zero_offsets, np.zeros(len(i)), value, np.full(len(i), SIGMA), Loss("cauchy", 2)
    )
    layout = {keys[0]: (k, 0, 1) for k, keys in enumerate(BODIES)}
    none, slots = np.zeros(0, np.int64), np.zeros(len(positions), np.int64)
    problem = Problem(
        slots, slots > 0, poses(positions), (none, none, np.zeros((0, 3)), np.zeros((0, 3, 3))), (result,)
    )
    return Window(problem, layout, None, 0, (np.zeros(len(i)),))


def contradicted_members(measured, at, bodies):
    return find_contradicted(Residuals.of(measured, at), bodies)


def poses(positions):
    return np.column_stack([positions, np.zeros(len(positions))])


@pytest.mark.parametrize("seed", range(5))
@pytest.mark.parametrize("nlos", [0.0, 0.3])
def test_true_poses_are_never_contradicted(seed, nlos):
    result = contradicted_members(window(np.random.default_rng(seed), nlos=nlos), poses(POSITIONS), BODIES)
    assert not result


@pytest.mark.parametrize("seed", range(5))
@pytest.mark.parametrize("nlos", [0.0, 0.3])
def test_a_flipped_robot_is_contradicted(seed, nlos):
    flipped = POSITIONS.copy()
    flipped[3, 1] = -8.0
    result = contradicted_members(window(np.random.default_rng(seed), nlos=nlos), poses(flipped), BODIES)
    assert result


def test_one_link_is_a_contradiction_only_if_its_ranges_are_too_short():
    """A permanent obstacle can lengthen the ranges of one link, but nothing shortens them."""
    rng = np.random.default_rng(7)
    measured = window(rng)
    (s,) = measured.problem.scalars
    for sign, expected in ((1, False), (-1, True)):
        value = s.value + sign * 3.0 * ((s.i == 1) & (s.j == 4))
        scalars = Scalars(s.kind, s.i, s.j, s.at_i, s.at_j, s.height, value, s.sigma, s.loss)
        changed = replace(measured, problem=replace(measured.problem, scalars=(scalars,)))
        assert bool(contradicted_members(changed, poses(POSITIONS), BODIES)) == expected
