"""The pairwise score θ of two rigid trajectories' candidate poses is the log density of their measurements.

The reference computes that density with finite differences.
"""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import se2
from dgorl.estimator.expansion.candidates.bodies import BinnedMeasurements
from dgorl.estimator.expansion.candidates.candidates import Candidates
from dgorl.estimator.expansion.candidates.compatibility import score_pairs
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.problem import Loss
from tests.support.twin import random_information

Array = np.ndarray
RADIO = (-38.0, 2.7)
BODIES = (2, 5)


def compatibility(found, bodies, a, b, radio):
    return score_pairs(found, bodies, [a, b], radio)[0, 1]


def random_candidates(rng: np.random.Generator, count: int, spread: float) -> Candidates:
    poses = np.column_stack([rng.uniform(-6, 6, (count, 2)), rng.uniform(-3, 3, count)])
    return Candidates(poses, np.zeros(count), spread * np.linalg.inv(random_information(rng, count)))


def random_measurements(rng: np.random.Generator, kind: str, count: int) -> BinnedMeasurements:
    """Return plausible measurements in both directions. Two of them involve trajectories other than BODIES."""
    i = np.where(rng.random(count) < 0.5, *BODIES)
    j = np.where(i == BODIES[0], BODIES[1], BODIES[0])
    i[[0, -1]], j[[0, -1]] = [0, BODIES[0]], [BODIES[1], 1]
    low, high = {"range": (3, 9), "rssi": (-65, -50), "bearing": (-3, 3)}[kind]
    value = rng.uniform(low, high, count)
    points = rng.normal(size=(2, count, 3)) * 2
    height = rng.normal(size=count) if kind != "bearing" else np.zeros(count)
    unused = np.full(count, np.nan)
    return BinnedMeasurements(kind, i, j, *points, height, value, rng.uniform(0.2, 0.5, count), unused, unused, Loss())


def residuals(s: BinnedMeasurements, rows: Array, T_a: Array, T_b: Array) -> Array:
    """Return expected minus measured values (M,) with the two trajectories at T_a and T_b."""
    result = []
    for m in rows:
        T_i, T_j = (T_a, T_b) if s.i[m] == BODIES[0] else (T_b, T_a)
        end_i, end_j = se2.compose(T_i, s.point_i[m]), se2.compose(T_j, s.point_j[m])
        d = np.hypot(np.hypot(*(end_i - end_j)[:2]), s.height[m])
        match s.kind:
            case "range":
                result.append(d - s.value[m])
            case "rssi":
                result.append(RADIO[0] - 10 * RADIO[1] * np.log10(d) - s.value[m])
            case _:
                x, y, _ = se2.between(end_i, end_j)
                result.append(se2.wrap(np.arctan2(y, x) - s.value[m]))
    return np.array(result)


def log_density(s: BinnedMeasurements, rows: Array, a: tuple[Array, Array], b: tuple[Array, Array]) -> float:
    """log N(e; 0, s²I + J_a P_a J_aᵀ + J_b P_b J_bᵀ), without the constant that all candidates share."""
    (T_a, P_a), (T_b, P_b) = a, b
    steps = 1e-6 * np.eye(3)

    def moved(da: Array, db: Array) -> Array:
        return residuals(s, rows, se2.compose(T_a, da), se2.compose(T_b, db))

    zero = np.zeros(3)
    jac_a = np.transpose([moved(d, zero) - moved(-d, zero) for d in steps]) / 2e-6
    jac_b = np.transpose([moved(zero, d) - moved(zero, -d) for d in steps]) / 2e-6
    e = residuals(s, rows, T_a, T_b)
    spread = np.diag(s.sigma[rows] ** 2) + jac_a @ P_a @ jac_a.T + jac_b @ P_b @ jac_b.T
    return float(-e @ np.linalg.solve(spread, e) / 2 - np.linalg.slogdet(spread)[1] / 2)


@pytest.mark.parametrize("spread", [1e-3, 0.3])
@pytest.mark.parametrize("kind", ["range", "rssi", "bearing"])
@pytest.mark.parametrize("seed", range(3))
def test_theta_is_the_log_density(kind, spread, seed):
    rng = np.random.default_rng(seed)
    s = random_measurements(rng, kind, SEARCH.max_compared_measurements)
    a, b = random_candidates(rng, 3, spread), random_candidates(rng, 4, spread)
    rows = np.flatnonzero(np.isin(s.i, BODIES) & np.isin(s.j, BODIES))
    assert len(rows) == SEARCH.max_compared_measurements - 2
    expected = [
        [log_density(s, rows, pose_a, pose_b) for pose_b in zip(b.poses, b.covariance, strict=True)]
        for pose_a in zip(a.poses, a.covariance, strict=True)
    ]
    np.testing.assert_allclose(compatibility([s], BODIES, a, b, RADIO), expected, rtol=1e-5, atol=1e-5)


def test_compatibility_is_additive_over_sensors_and_symmetric_in_the_bodies():
    rng = np.random.default_rng(7)
    result = [random_measurements(rng, kind, SEARCH.max_compared_measurements) for kind in ("range", "rssi", "bearing")]
    a, b = random_candidates(rng, 3, 0.1), random_candidates(rng, 4, 0.1)
    total = compatibility(result, BODIES, a, b, RADIO)
    np.testing.assert_allclose(total, sum(compatibility([s], BODIES, a, b, RADIO) for s in result), rtol=1e-12)
    np.testing.assert_allclose(total, compatibility(result, BODIES[::-1], b, a, RADIO).T, rtol=1e-9)


def test_without_measurements_all_candidates_are_equally_compatible():
    rng = np.random.default_rng(0)
    a, b = random_candidates(rng, 2, 0.1), random_candidates(rng, 3, 0.1)
    np.testing.assert_array_equal(
        compatibility([random_measurements(rng, "range", 6)], (7, 8), a, b, RADIO), np.zeros((2, 3))
    )


@pytest.mark.parametrize("kind", ["range", "bearing"])
def test_each_pair_of_a_team_has_the_score_that_it_has_alone(kind):
    """The pairs differ in their numbers of candidates and of measurements."""
    rng = np.random.default_rng(5)
    i = rng.choice(4, 70, p=[0.6, 0.25, 0.1, 0.05])
    s = replace(random_measurements(rng, kind, 70), i=i, j=(i + rng.integers(1, 3, 70)) % 5)
    bodies = [3, 0, 1, 4]
    candidates = [random_candidates(rng, count, 0.1) for count in (2, 5, 1, 3)]
    scores = score_pairs([s], bodies, candidates, RADIO)
    assert len(scores) == 6
    for (x, y), theta in scores.items():
        alone = compatibility([s], (bodies[x], bodies[y]), candidates[x], candidates[y], RADIO)
        np.testing.assert_allclose(theta, alone, rtol=1e-9)


def test_the_true_poses_are_the_most_compatible():
    """The pair of candidates from which the exact ranges were computed has the highest score."""
    rng = np.random.default_rng(3)
    a, b = random_candidates(rng, 6, 1e-4), random_candidates(rng, 6, 1e-4)
    s = random_measurements(rng, "range", 40)
    fits = s.value + residuals(s, np.arange(40), a.poses[2], b.poses[4])
    s = BinnedMeasurements(s.kind, s.i, s.j, s.point_i, s.point_j, s.height, fits, s.sigma, s.distance, s.slope, s.loss)
    theta = compatibility([s], BODIES, a, b, RADIO)
    assert np.unravel_index(np.argmax(theta), theta.shape) == (2, 4)
