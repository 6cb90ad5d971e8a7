"""The native solver, g2o and GTSAM find the same optimum."""

import sys
from dataclasses import replace
from functools import cache
from typing import get_args

import numpy as np
import pytest

from dgorl import Configuration, se2
from dgorl.configuration import Kernel, Solver, merge
from dgorl.errors import MissingExtraError
from dgorl.estimator.optimization import linearization, native
from dgorl.estimator.optimization.graph.component import Component
from dgorl.estimator.optimization.graph.growth import grow
from dgorl.estimator.optimization.graph.merging import unite
from dgorl.estimator.optimization.graph.window import assemble
from dgorl.estimator.optimization.problem import DensePrior, Loss, Problem, RelativePoses, Scalars
from dgorl.estimator.optimization.solver import solve
from dgorl.estimator.store.store import MeasurementStore
from dgorl.replay import replay
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from dgorl.tools.evaluation.records import truth_at
from tests.support.local_costs import linearized_cost
from tests.support.reference import retract
from tests.support.twin import random_information

KERNELS = get_args(Kernel)
OTHERS = ("g2o", "gtsam")
NO_POSES = np.zeros(0, np.int64)
SENSORS = (("rssi",), ("range",), ("rssi", "bearing"), ("range", "bearing"))
ROBOTS, STEPS = 3, 4
SIGMA = {"rssi": 2.0, "range": 0.2, "bearing": 0.1}


def every_factor(seed: int, kernel: Kernel) -> Problem:
    """Return a small problem with every kind of factor. The world frame and one robot's first pose are fixed."""
    rng = np.random.default_rng(seed)
    truth = [np.zeros(3)]
    for robot in range(ROBOTS):
        x = np.array([5.0 * robot, 4.0 * (-1) ** robot, rng.uniform(-3, 3)])
        for _ in range(STEPS):
            truth.append(x)
            x = se2.compose(x, [0.6, 0.0, rng.uniform(-0.5, 0.5)])
    poses = np.array(truth)
    fixed = np.isin(np.arange(len(poses)), [0, 1])
    start = np.where(fixed[:, None], poses, retract(poses, 0.1 * rng.normal(size=poses.shape)))
    before = np.setdiff1d(np.arange(1, len(poses)), np.arange(1, ROBOTS + 1) * STEPS)
    moved = se2.between(poses[before], poses[before + 1]) + rng.normal(size=(len(before), 3)) * [0.05, 0.03, 0.04]
    reference, members = 1 + 2 * STEPS, np.array([0, 2, 1 + STEPS, 2 + STEPS])
    relative = se2.between(poses[reference], poses[members]) + 0.1 * rng.normal(size=(4, 3))
    prior = DensePrior(reference, members, relative, random_information(rng, 1, 12)[0], rng.normal(size=12))
    return Problem(
        slots=np.array([-1, *np.tile(np.arange(STEPS), ROBOTS)]),
        fixed=fixed,
        initial=start,
        odometry=(before, before + 1, moved, 100 * random_information(rng, len(before))),
        scalars=tuple(random_measurements(rng, poses, kind, Loss(kernel, rng.uniform(0.7, 1.5))) for kind in SIGMA),
        relative_poses=measured_poses(rng, poses),
        priors=(prior,),
    )


def random_endpoints(rng: np.random.Generator, count: int) -> tuple[np.ndarray, ...]:
    """Return pose indices i and j of different robots at equal or adjacent times, and a sensor offset for each."""
    robots = rng.permuted(np.tile(np.arange(ROBOTS), (count, 1)), axis=1)[:, :2]
    slots = np.minimum(rng.integers(STEPS, size=(count, 1)) + [0, 1] * rng.integers(2, size=(count, 1)), STEPS - 1)
    poses = 1 + STEPS * robots + slots
    at_i, at_j = 0.3 * rng.normal(size=(2, count, 3))
    return poses[:, 0], poses[:, 1], at_i, at_j


def random_measurements(rng: np.random.Generator, poses: np.ndarray, kind: str, loss: Loss, count: int = 20) -> Scalars:
    """Return measurements with heavy-tailed noise."""
    i, j, at_i, at_j = random_endpoints(rng, count)
    sigma, height = np.full(count, SIGMA[kind]), rng.normal(size=count)
    a, b = se2.compose(poses[i], at_i), se2.compose(poses[j], at_j)
    relative = se2.between(a, b)
    distance = np.sqrt((relative[:, :2] ** 2).sum(axis=1) + height**2)
    exact = {
        "rssi": -40.0 - 30.0 * np.log10(distance),
        "range": distance,
        "bearing": np.arctan2(relative[:, 1], relative[:, 0]),
    }
    return Scalars(kind, i, j, at_i, at_j, height, exact[kind] + sigma * rng.standard_t(2, count), sigma, loss)


def measured_poses(rng: np.random.Generator, poses: np.ndarray) -> RelativePoses:
    """Return relative poses, of which some are in the world frame and some have no information on two axes."""
    i, j, at_i, at_j = random_endpoints(rng, 8)
    i[:3], at_i[:3] = 0, 0.0
    delta = se2.between(se2.compose(poses[i], at_i), se2.compose(poses[j], at_j)) + 0.1 * rng.normal(size=(8, 3))
    information = random_information(rng, 8)
    information[-2:] = np.diag([4.0, 0.0, 0.0])
    return RelativePoses(i, j, at_i, at_j, delta, information)


@cache
def candidate_graph(seed: int) -> Problem:
    """Return robots that drove for 10 s, merged at wrong relative poses.

    The seed selects the sensors and the kernel. As after expansion, the initial guess is near a local optimum: every
    segment but the first is displaced by 0.3 m and 0.05 rad. From farther away, RSSI alone has several optima, and the
    solvers may find different ones.
    """
    rng = np.random.default_rng(seed)
    kernel = KERNELS[seed % len(KERNELS)]
    nlos = 0.0 if kernel == "none" else 0.1
    log = simulate(Scenario(robots=4, steps=20, area=20.0, sensors=SENSORS[seed % 4], nlos=nlos, seed=seed))
    losses = {"radio": {"kernel": kernel}, "ranging": {"kernel": kernel}}
    store = MeasurementStore(merge(merge(Configuration(), log.configuration, "log"), losses, "test"))
    for measurement in log.measurements:
        store.add(measurement)
    store.accept(10.0, checkpoint_due=True)
    components = grow(store.view, (), 0.0, 10.0)

    def start(component: Component) -> np.ndarray:
        (key,) = component.segments
        return truth_at(log.truth, key.robot, np.maximum([component.sequences[key].first / 2], key.begin))[0]

    merged = components[0]
    for component in components[1:]:
        wrong = se2.compose(se2.between(start(components[0]), start(component)), rng.normal(size=3) * [0.5, 0.5, 0.1])
        merged = unite(merged, component, wrong)
    window = assemble(store.view, merged, 0.0, 10.0, None)
    near = native.solve(window.problem, NO_POSES, 1e-9).poses
    for offset, _, count in list(window.layout.values())[1:]:
        segment = slice(offset, offset + count)
        moved = se2.compose(near[offset], rng.normal(size=3) * [0.3, 0.3, 0.05])
        near[segment] = se2.compose(moved, se2.between(near[offset], near[segment]))
    return replace(window.problem, initial=near)


def assert_same_optimum(problem: Problem, solver: Solver) -> None:
    best, result = (solve(problem, NO_POSES, 1e-9, name) for name in ("native", solver))
    assert result.cost == pytest.approx(best.cost, rel=1e-5)  # g2o can stop that early in a flat valley.
    assert result.cost == native.graph(problem).cost(result.poses)
    np.testing.assert_array_equal(result.poses[problem.fixed], problem.initial[problem.fixed])


@pytest.mark.parametrize("kernel", KERNELS)
def test_the_linearization_matches_the_native_solver(kernel):
    """The gradient matches, and so does the cost up to a constant, with the robust residuals r·√(ρ/s)."""
    for seed in range(3):
        problem = every_factor(seed, kernel)
        graph, moved = native.graph(problem), retract(problem.initial, 0.3 * np.ones_like(problem.initial))
        difference = linearized_cost(problem, moved) - linearized_cost(problem, problem.initial)
        assert difference == pytest.approx(graph.cost(moved) - graph.cost(problem.initial), rel=1e-9)
        slope = np.zeros_like(problem.initial)
        for part in linearization.linearizers(problem):
            family = part(problem.initial)
            for poses, residual, jacobian in zip(family.poses, family.residual, family.jacobian, strict=True):
                np.add.at(slope, poses, (jacobian.T @ residual).reshape(-1, 3))
        _, expected = graph.hessian(problem.initial)
        np.testing.assert_allclose(slope[~problem.fixed].ravel(), expected, atol=1e-10 * np.abs(expected).max())


@pytest.mark.slow
@pytest.mark.parametrize("kernel", KERNELS)
def test_jacobians_of_robust_residuals_match_differences(kernel):
    problem = every_factor(1, kernel)
    for part in linearization.linearizers(problem):
        family = part(problem.initial)
        for endpoint in range(family.poses.shape[1]):
            for axis in range(3):
                step = 1e-6 * np.eye(3)[axis]
                numeric = []
                for row, pose in enumerate(family.poses[:, endpoint]):
                    ahead, behind = problem.initial.copy(), problem.initial.copy()
                    ahead[pose], behind[pose] = retract(ahead[pose], step), retract(behind[pose], -step)
                    numeric.append((part(ahead).residual[row] - part(behind).residual[row]) / 2e-6)
                scale = np.abs(family.jacobian).max()
                np.testing.assert_allclose(family.jacobian[:, :, 3 * endpoint + axis], numeric, atol=2e-8 * scale)


@pytest.mark.long
@pytest.mark.parametrize("solver", OTHERS)
@pytest.mark.parametrize("kernel", KERNELS)
def test_all_factors_and_kernels_have_the_same_optimum(kernel, solver):
    problem = every_factor(2, kernel)
    assert_same_optimum(problem, solver)
    select = np.array([3, 0, 7])
    best, result = (solve(problem, select, 1e-9, name) for name in ("native", solver))
    np.testing.assert_allclose(se2.between(best.poses, result.poses), 0, atol=1e-6)
    np.testing.assert_allclose(result.covariance, best.covariance, atol=1e-5 * best.covariance.max())
    assert result.reason in ("converged", "stalled")


@pytest.mark.slow
@pytest.mark.parametrize("solver", OTHERS)
@pytest.mark.parametrize("seed", range(10))
def test_candidate_graphs_have_the_same_optimum(seed, solver):
    assert_same_optimum(candidate_graph(seed), solver)


@pytest.mark.long
@pytest.mark.parametrize("solver", OTHERS)
def test_the_tolerance_of_updates_is_sufficient_for_every_solver(solver):
    """g2o and GTSAM converge more slowly, which must not affect the result."""
    problem = candidate_graph(1)
    best, update_solution = solve(problem, NO_POSES, 1e-9), solve(problem, NO_POSES, 3e-3, solver)
    assert np.abs(se2.between(best.poses, update_solution.poses)[:, :2]).max() < 1e-3


@pytest.mark.long
@pytest.mark.parametrize("solver", ["native", *OTHERS])
def test_an_undetermined_pose_is_refused(solver):
    problem = candidate_graph(1)
    loose = replace(problem, fixed=np.zeros(len(problem.fixed), dtype=bool))
    with pytest.raises(ValueError, match="undetermined"):
        solve(loose, np.array([3]), 1e-9, solver)


@pytest.mark.parametrize("solver", ["native", *OTHERS])
def test_with_every_pose_fixed_nothing_moves(solver):
    problem = every_factor(0, "none")
    rigid = replace(problem, fixed=np.ones(len(problem.fixed), dtype=bool))
    np.testing.assert_array_equal(solve(rigid, NO_POSES, 1e-9, solver).poses, problem.initial)


@pytest.mark.parametrize(("solver", "package"), [("g2o", "g2opy"), ("gtsam", "gtsam")])
def test_a_missing_package_is_named_with_the_remedy(solver, package, monkeypatch):
    monkeypatch.setitem(sys.modules, package, None)
    with pytest.raises(MissingExtraError, match=rf"{package}: .*-m pip install {package}"):
        solve(every_factor(0, "none"), NO_POSES, 1e-9, solver)


@pytest.mark.slow
@pytest.mark.parametrize("solver", OTHERS)
def test_a_replay_uses_the_configured_solver(solver):
    log = simulate(Scenario(robots=3, steps=14, area=20.0, sensors=("range",)))
    base = merge(Configuration(optimize="every_update"), log.configuration, "log")
    native_estimates, other_estimates = (
        {
            (ego, peer): estimate
            for update_solution in replay(log, replace(base, solver=name))
            for ego, peers in update_solution.estimates.items()
            for peer, estimate in peers.items()
        }
        for name in ("native", solver)
    )
    assert native_estimates.keys() == other_estimates.keys()
    assert any(
        native_estimates[pair].pose is not None and (native_estimates[pair].pose != other_estimates[pair].pose).any()
        for pair in native_estimates
    )
    for pair, estimate in native_estimates.items():
        np.testing.assert_allclose(other_estimates[pair].pose, estimate.pose, atol=1e-3)
