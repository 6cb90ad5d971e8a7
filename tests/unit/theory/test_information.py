"""The information-based observability test: its linear algebra, its debiasing and its discriminating power."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import se2
from dgorl.configuration import Motion
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import DensePrior, Problem, RelativePoses
from dgorl.research.theory.geometry import bars
from dgorl.research.theory.information import (
    Excitation,
    NewestPoseInformation,
    TrajectorySampler,
    excited,
    measured,
    sharper,
)
from tests.support import excitation

Array = np.ndarray


def by_dense_schur(problem: Problem, poses: Array, current: Array) -> Array:
    """Return the information about the newest poses from the dense Hessian, with the first robot fixed."""
    free = replace(problem, priors=(), fixed=np.zeros(len(poses), bool))
    hessian = native.graph(free).hessian(poses)[0]
    others = (3 * current[1:, None] + np.arange(3)).ravel()
    hidden = np.setdiff1d(np.arange(len(hessian)), [*others, *(3 * current[0] + np.arange(3))])
    cross = hessian[np.ix_(hidden, others)]
    return hessian[np.ix_(others, others)] - cross.T @ np.linalg.solve(hessian[np.ix_(hidden, hidden)], cross)


def test_information_matches_the_dense_hessian() -> None:
    problem, poses, current, _ = team("random")
    result, expected = (
        NewestPoseInformation(measured(problem), current).information(poses),
        by_dense_schur(problem, poses, current),
    )
    np.testing.assert_allclose(result, expected, rtol=0, atol=1e-3 * np.abs(expected).max())


def test_weakening_odometry_equals_strengthening_measurements() -> None:
    problem, poses, current, _ = team("random")
    (s,) = problem.scalars
    precise_ranges = replace(problem, scalars=(replace(s, sigma=s.sigma / 5),))
    result, expected = (
        NewestPoseInformation(measured(problem), current, 25.0).information(poses),
        by_dense_schur(precise_ranges, poses, current),
    )
    expected = np.linalg.inv(expected)
    np.testing.assert_allclose(np.linalg.inv(result), expected, rtol=0, atol=1e-3 * expected.max())


def test_the_margin_depends_on_motion_and_not_on_sensor_noise() -> None:
    """Ten times the range noise lowers the information, but not the margin."""
    problem, poses, current, names = team("random")
    (s,) = problem.scalars
    noisy_ranges = replace(problem, scalars=(replace(s, sigma=10 * s.sigma),))
    one, other = excited(problem, poses, current, names), excited(noisy_ranges, poses, current, names)
    assert one.smallest > 3 * other.smallest > 0
    assert one.margin == pytest.approx(other.margin, abs=1e-3)


def test_measurements_are_scaled_up_to_the_precision_of_odometry() -> None:
    problem, poses, current, _ = team("random")
    (s,) = problem.scalars
    position = np.linalg.inv(problem.odometry[3])[:, [0, 1], [0, 1]].mean(axis=1)
    assert sharper(problem, bars(problem, poses, current)) == pytest.approx(0.1**2 / np.median(position))
    for precise_ranges in (replace(problem, scalars=(replace(s, sigma=s.sigma / 1000),)), replace(problem, scalars=())):
        assert sharper(precise_ranges, bars(precise_ranges, poses, current)) == 1.0


def test_a_robot_with_late_data_uses_its_last_pose() -> None:
    """The last four keyframes of r3 are missing."""
    problem, poses, current, _ = team("random")
    missing = current[2] - np.arange(4)
    keep = np.setdiff1d(np.arange(len(poses)), missing)  # r3's keyframes come last, so no index changes.
    i, j, delta, information = problem.odometry
    on = ~np.isin(j, missing)
    (s,) = problem.scalars
    kept = ~(np.isin(s.i, missing) | np.isin(s.j, missing))
    rows = (s.i, s.j, s.at_i, s.at_j, s.height, s.value, s.sigma)
    late = replace(
        problem,
        slots=problem.slots[keep],
        fixed=problem.fixed[keep],
        initial=problem.initial[keep],
        odometry=(i[on], j[on], delta[on], information[on]),
        scalars=(type(s)(s.kind, *(row[kept] for row in rows), s.loss),),
    )
    newest = np.array([*current[:2], current[2] - 4])
    result = NewestPoseInformation(measured(late), newest).information(poses[keep])
    expected = by_dense_schur(late, poses[keep], newest)
    np.testing.assert_allclose(result, expected, rtol=0, atol=1e-3 * np.abs(expected).max())


def test_debiasing_subtracts_the_information_from_resampling() -> None:
    """Precise odometry adds no false information, and noisy odometry does."""
    problem, poses, current, names = team("parallel")
    result = excited(problem, poses, current, names, seed=9)
    units = np.tile([result.scale, result.scale, 1.0], 2)
    once = by_dense_schur(problem, poses, current) * np.outer(units, units)
    assert np.linalg.eigvalsh(once)[0] == pytest.approx(0.0, abs=1e-6)
    chains = TrajectorySampler(measured(problem), poses, current, np.random.default_rng(9))
    drawn = [by_dense_schur(problem, chains.draw(), current) * np.outer(units, units) for _ in range(6)]
    assert np.linalg.eigvalsh(np.mean(drawn, axis=0))[0] > 1.0  # false information
    expected = 2 * once - np.mean(drawn, axis=0)
    np.testing.assert_allclose(result.information, expected, rtol=0, atol=5e-3 * np.abs(expected).max())
    assert result.smallest < -1.0
    assert not result.excited
    i, j, delta, information = problem.odometry
    precise = replace(problem, odometry=(i, j, delta, 1e6 * information))
    # The false information is proportional to the odometry's variance, so a random millionth of it remains.
    assert abs(excited(precise, poses, current, names).smallest) < 1e-5 * np.abs(expected).max()


def test_resampled_trajectories_have_the_odometry_noise_and_keep_their_final_poses() -> None:
    problem, poses, current, _ = team("random")
    chains = TrajectorySampler(problem, poses, current, np.random.default_rng(0))
    i, j, delta, information = problem.odometry
    drawn = [chains.draw() for _ in range(200)]
    for trajectory in drawn:
        np.testing.assert_array_equal(trajectory[current], poses[current])
    error = np.array([se2.log(se2.between(delta, se2.between(x[i], x[j]))) for x in drawn])
    whitened = np.einsum("kji,mkj->mki", np.linalg.cholesky(information), error).reshape(-1, 3)
    np.testing.assert_allclose(np.cov(whitened.T), np.eye(3), atol=0.06)


@pytest.mark.parametrize("noise", ["default", "paper"])
def test_generated_odometry_has_its_stated_noise(noise: str) -> None:
    """Half of the robots are stationary."""
    trial = excitation.Trial("range", 20, 40, noise=noise)
    rng = np.random.default_rng(0)
    truth = excitation.random_walk(trial, rng)
    truth[10:] = truth[10:, :1]
    problem, _ = excitation.window(trial, truth, rng)
    i, j, delta, information = problem.odometry
    step = se2.between(truth.reshape(-1, 3)[i], truth.reshape(-1, 3)[j])
    whitened = np.einsum("kji,kj->ki", np.linalg.cholesky(information), se2.log(se2.between(step, delta)))
    for part in np.split(whitened, 2):
        np.testing.assert_allclose((part**2).mean(axis=0), 1.0, atol=0.2)
    variance = np.linalg.inv(information).diagonal(axis1=1, axis2=2)
    m = Motion()
    turn, distance = np.abs(step[:, 2]), np.hypot(*step[:, :2].T)
    heading = m.heading_per_second**2 / 2 + m.heading_per_radian**2 * turn + m.heading_per_metre**2 * distance
    paper = np.where(step.any(axis=1), np.radians(0.5), 1e-3) ** 2
    np.testing.assert_allclose(variance[:, 2], heading if noise == "default" else paper, rtol=1e-5)


def team(kind: str, robots: int = 3) -> tuple[Problem, Array, Array, list[str]]:
    """Return a noisy window whose odometry is linearized at the ground truth."""
    trial = excitation.Trial("range", robots, 12, 20.0, 1.0)
    rng = np.random.default_rng(4)
    truth = excitation.random_walk(trial, rng) if kind == "random" else excitation.degenerate(trial, kind, rng)
    problem, current = excitation.window(trial, truth, rng)
    flat = truth.reshape(-1, 3)
    i, j, _, information = problem.odometry
    problem = replace(problem, odometry=(i, j, se2.between(flat[i], flat[j]), information))
    return problem, flat, current, [f"r{k + 1}" for k in range(robots)]


def assert_same_information(a: Excitation, b: Excitation, rtol: float = 1e-9) -> None:
    np.testing.assert_allclose(a.information, b.information, rtol=rtol, atol=rtol * np.abs(a.information).max())


def test_the_same_seed_gives_the_same_result() -> None:
    arguments = team("random")
    one, two, other = (excited(*arguments, seed=seed) for seed in ((1, 2), (1, 2), (1, 3)))
    assert one.information.tobytes() == two.information.tobytes()
    assert one.smallest != other.smallest


def test_priors_the_world_frame_and_robust_kernels_do_not_affect_the_result() -> None:
    problem, poses, current, names = team("random")
    plain = excited(problem, poses, current, names)
    assert plain.excited
    size = len(poses)
    start = RelativePoses(
        np.array([size]), np.array([0]), np.zeros((1, 3)), np.zeros((1, 3)), poses[:1], 1e4 * np.eye(3)[None]
    )
    prior = DensePrior(0, current[1:2], se2.between(poses[0], poses[current[1:2]]), 1e4 * np.eye(3), np.zeros(3))
    scalars = tuple(replace(s, loss=replace(s.loss, kernel="cauchy", width=0.1)) for s in problem.scalars)
    known = replace(
        problem,
        slots=np.append(problem.slots, -1),
        fixed=np.append(problem.fixed, True),
        initial=np.vstack([problem.initial, np.zeros(3)]),
        relative_poses=start,
        priors=(*problem.priors, prior),
        scalars=scalars,
    )
    assert_same_information(plain, excited(known, np.vstack([poses, np.zeros(3)]), current, names))


def test_measured_relative_poses_make_stationary_robots_observable() -> None:
    problem, poses, current, names = team("all stationary", 2)
    assert not excited(problem, poses, current, names).excited
    i, j = current[:1], current[1:]
    zero = np.zeros((1, 3))
    relative_poses = RelativePoses(i, j, zero, zero, se2.between(poses[i], poses[j]), np.eye(3)[None])
    result = excited(replace(problem, relative_poses=relative_poses), poses, current, names)
    assert result.excited
    assert result.smallest > 0.001


def test_null_motions_identify_the_rotating_robot() -> None:
    problem, poses, current, names = team("one stationary")  # r1 is stationary.
    order = [1, 0, 2]  # r2 is the ego.
    result = excited(problem, poses, current[order], [names[k] for k in order])
    assert not result.excited
    weakest = result.weak[0]
    assert weakest.robots == ("r1",)
    assert abs(weakest.motion["r1"][2]) > 0.95  # its heading
    assert np.linalg.norm(np.concatenate(list(weakest.motion.values()))) == pytest.approx(1.0)


def test_a_single_robot_is_observable() -> None:
    problem, poses, current, names = team("random")
    assert excited(problem, poses, current[:1], names[:1]).excited


def test_robots_without_measurements_are_not_excited() -> None:
    problem, poses, current, names = team("random")
    result = excited(replace(problem, scalars=()), poses, current, names)
    assert not result.excited
    assert len(result.weak) == 6
    assert abs(result.margin) < 1e-3


def test_ranges_and_rssi_become_distance_constraints_but_bearings_do_not() -> None:
    problem, poses, current, _ = team("random")
    (s,) = problem.scalars
    arms = replace(s, at_i=np.tile([0.3, -0.2, 0.0], (len(s.i), 1)), height=np.full(len(s.i), 2.0))
    rssi = replace(s, kind="rssi", sigma=np.full(len(s.i), 2.0))
    b = bars(replace(problem, scalars=(arms, rssi, replace(s, kind="bearing"))), poses, current)
    position = se2.transform(poses[s.i], [0.3, -0.2]) - poses[s.j, :2]
    np.testing.assert_allclose(b.distance[: len(s.i)], np.sqrt((position**2).sum(1) + 4))
    np.testing.assert_allclose(b.weight[: len(s.i)], 100.0)
    d = b.distance[len(s.i) :]
    np.testing.assert_allclose(b.weight[len(s.i) :], (30 / np.log(10) / 2 / d) ** 2)
    assert len(b.i) == 2 * len(s.i)
    count = len(poses) // 3
    np.testing.assert_array_equal(b.i[: len(s.i)], s.i // count)


VALUES = ("margin", "smallest")


def areas(sensor: str, robots: int, steps: int, trials: int) -> tuple[float, float]:
    """Return the areas under the ROC curves of the margin and of the smallest eigenvalue."""
    random, degenerate = excitation.pairs(excitation.Trial(sensor, robots, steps), trials)
    margin, smallest = (
        [np.array([getattr(e, attribute) for e in result]) for result in (random, degenerate)] for attribute in VALUES
    )
    return excitation.area_under_roc(*margin), excitation.area_under_roc(*smallest)


@pytest.mark.long
@pytest.mark.parametrize(("sensor", "robots"), [("rssi", 2), ("range", 5)])
def test_random_and_degenerate_motion_are_distinguished(sensor: str, robots: int) -> None:
    margin, _ = areas(sensor, robots, 20, 24)
    assert margin >= 0.93


def test_the_sign_of_the_information_detects_excitation() -> None:
    random, degenerate = excitation.pairs(excitation.Trial("range", 5, 20), 24)
    assert sum(e.excited for e in random) >= 22
    assert sum(e.excited for e in degenerate) <= 4


@pytest.mark.slow
@pytest.mark.parametrize("sensor", ["rssi", "range"])
@pytest.mark.parametrize("robots", [2, 5])
@pytest.mark.parametrize("steps", [20, 60])
def test_random_and_degenerate_motion_are_distinguished_in_all_settings(sensor: str, robots: int, steps: int) -> None:
    """The smallest eigenvalue is exempt for two robots with RSSI, whose information is mostly noise."""
    margin, smallest = areas(sensor, robots, steps, 200)
    assert margin >= 0.93
    assert smallest >= 0.93 or (sensor, robots) == ("rssi", 2)
