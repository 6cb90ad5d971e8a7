"""Constrained optimization matches SciPy, and inactive constraints change nothing."""

from dataclasses import replace
from functools import cache

import numpy as np
import pytest
from scipy.optimize import minimize

from dgorl import Configuration, se2
from dgorl.configuration import Limits, merge
from dgorl.errors import ConfigurationError
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.constraints import Constraints, box, concatenate_constraints, disc, distances
from dgorl.estimator.optimization.graph.growth import grow
from dgorl.estimator.optimization.graph.limits import constraints
from dgorl.estimator.optimization.graph.window import Window, assemble
from dgorl.estimator.optimization.lagrangian import solve_constrained
from dgorl.estimator.optimization.problem import Problem
from dgorl.estimator.optimization.solver import solve
from dgorl.estimator.store.segments import WORLD_KEY
from dgorl.estimator.store.store import MeasurementStore
from dgorl.replay import known_starts
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from tests.support.reference import retract

NO_POSES = np.zeros(0, np.int64)
BOUNDS = ["diameter", "speed", "disc", "box", "all"]


def gradients(bounds, poses):
    """Return the Jacobian (M, 6) of the constraints with respect to the right perturbations of both poses."""
    positions = se2.between(poses[bounds.i], poses[bounds.j])[:, :2]
    offsets = bounds.axes * (positions - bounds.center)
    direction = offsets / np.maximum(np.hypot(*offsets.T), 1e-3)[:, None]
    by_position_j = np.einsum("mi,mij->mj", direction, se2.rotation(poses[bounds.j, 2] - poses[bounds.i, 2]))
    by_heading_i = direction[:, 0] * positions[:, 1] - direction[:, 1] * positions[:, 0]
    return np.column_stack([-direction, by_heading_i, by_position_j, np.zeros(len(bounds))])


@cache
def window(seed: int = 0, steps: int = 6, robots: int = 3, area: float = 20.0) -> Window:
    """Return the window of a team with known initial poses and ranges."""
    log = simulate(Scenario(robots=robots, steps=steps, area=area, sensors=("range",), seed=seed))
    store = MeasurementStore(merge(Configuration(), log.configuration, "log"))
    for measurement in [*known_starts(log), *log.measurements]:
        store.add(measurement)
    store.accept(steps / 2, checkpoint_due=True)
    (component,) = grow(store.view, (), 0.0, steps / 2)
    return assemble(store.view, component, 0.0, steps / 2, None)


def violated_limits(name: str, poses: np.ndarray) -> Limits:
    """Return limits that the poses violate. The poses are those of three robots, followed by the world frame."""
    p = poses[:-1, :2]
    robots = p.reshape(3, -1, 2)
    separation = np.linalg.norm(robots[:, None] - robots, axis=3).max()
    middle, low, high = p.mean(axis=0), p.min(axis=0), p.max(axis=0)
    limits = {
        "diameter": Limits(diameter=0.93 * separation),
        "speed": Limits(speed=0.4),
        "disc": Limits(disc=(*middle, 0.9 * np.linalg.norm(p - middle, axis=1).max())),
        "box": Limits(box=(*(low + 0.3), *(high - 0.2))),
        "all": Limits(diameter=0.93 * separation, speed=0.45, box=(*(low + 0.1), *(high - 0.1))),
    }
    return limits[name]


def solve_with_scipy(problem: Problem, bounds: Constraints, start: np.ndarray) -> np.ndarray:
    """Return the constrained optimum by sequential quadratic programming over (x, y, θ) of the free poses.

    Distance constraints use the squared form c + c² / (2 limit), because with c itself SLSQP stops farther from the
    optimum.
    """
    graph, free = native.graph(problem), ~problem.fixed

    def poses(v: np.ndarray) -> np.ndarray:
        x = problem.initial.copy()
        x[free] = v.reshape(-1, 3)
        return x

    def to_world_axes(x: np.ndarray, slopes: np.ndarray) -> np.ndarray:
        """Convert gradients (…, N, 3) with respect to right perturbations into gradients with respect to x, y, θ."""
        rotated = np.einsum("nij,...nj->...ni", se2.rotation(x[:, 2]), slopes[..., :2])
        return np.concatenate([rotated, slopes[..., 2:]], axis=-1)[..., free, :].reshape(*slopes.shape[:-2], -1)

    def cost(v: np.ndarray) -> tuple[float, np.ndarray]:
        x = poses(v)
        slope = np.zeros_like(x)
        slope[free] = graph.hessian(x)[1].reshape(-1, 3)
        return graph.cost(x), to_world_axes(x, slope)

    def slopes(v: np.ndarray) -> np.ndarray:
        x, each = poses(v), np.arange(len(bounds))
        full = np.zeros((len(bounds), len(x), 3))
        full[each, bounds.i] += gradients(bounds, x)[:, :3]
        full[each, bounds.j] += gradients(bounds, x)[:, 3:]
        return -(1 + bounds.values(x) / bounds.limit)[:, None] * to_world_axes(x, full)

    def kept(v: np.ndarray) -> np.ndarray:
        excess = bounds.values(poses(v))
        return -excess - excess**2 / (2 * bounds.limit)

    inequality = {"type": "ineq", "fun": kept, "jac": slopes}
    options = {"maxiter": 1000, "ftol": 1e-13}
    result = minimize(cost, start[free].ravel(), jac=True, method="SLSQP", constraints=[inequality], options=options)
    return poses(result.x)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("name", BOUNDS)
def test_the_optimum_matches_scipy(name, seed):
    team = window(seed)
    unconstrained = solve(team.problem, NO_POSES, 1e-9)
    bounds = constraints(violated_limits(name, unconstrained.poses), team)
    assert bounds.values(unconstrained.poses).max() > 1e-3
    result = solve_constrained(team.problem, bounds, NO_POSES, 1e-9)
    expected = solve_with_scipy(team.problem, bounds, unconstrained.poses)
    assert result.solution.reason == "converged"
    assert result.solution.cost > unconstrained.cost * (1 + 1e-6)
    assert result.solution.cost == pytest.approx(native.graph(team.problem).cost(expected), rel=1e-6)
    np.testing.assert_allclose(se2.between(expected, result.solution.poses), 0, atol=1e-5)


@pytest.mark.parametrize("name", BOUNDS)
def test_the_solution_satisfies_the_kkt_conditions(name):
    team = window(5)
    unconstrained = solve(team.problem, NO_POSES, 1e-9)
    bounds = constraints(violated_limits(name, unconstrained.poses), team)
    result = solve_constrained(team.problem, bounds, NO_POSES, 3e-3)  # The tolerance used for updates.
    excess = bounds.values(result.solution.poses)
    assert result.violation == max(excess.max(), 0)
    assert result.violation <= max(1e-6, result.gamma * result.multipliers.max())
    assert (result.multipliers >= 0).all()
    assert result.multipliers.any()
    assert np.abs(excess[result.multipliers > 0]).max() < 1e-6
    poses, gradient = result.solution.poses, np.zeros_like(unconstrained.poses)
    gradient[~team.problem.fixed] = native.graph(team.problem).hessian(poses)[1].reshape(-1, 3)
    force = result.multipliers[:, None] * gradients(bounds, poses)
    np.add.at(gradient, bounds.i, force[:, :3])
    np.add.at(gradient, bounds.j, force[:, 3:])
    np.testing.assert_allclose(gradient[~team.problem.fixed], 0, atol=1e-5 * np.abs(force).max())


def test_inactive_constraints_give_bit_identical_results():
    team = window(1)
    select = np.array([3, 8])
    unconstrained = solve(team.problem, select, 1e-9)
    wide = constraints(Limits(diameter=90.0, speed=3.0, disc=(10.0, 10.0, 60.0), box=(-50.0, -50.0, 80.0, 80.0)), team)
    assert len(wide)
    for bounds in (wide, constraints(Limits(), team)):
        result = solve_constrained(team.problem, bounds, select, 1e-9)
        assert result.solution.poses.tobytes() == unconstrained.poses.tobytes()
        assert result.solution.covariance.tobytes() == unconstrained.covariance.tobytes()
        assert (result.solution.cost, result.solution.iterations) == (unconstrained.cost, unconstrained.iterations)
        assert (result.rounds, result.violation, result.multipliers.any()) == (0, 0.0, False)


def test_constraints_do_not_contribute_to_the_covariance_or_cost():
    team = window(1)
    select = np.array([3, 8])
    bounds = constraints(Limits(speed=0.4), team)
    result = solve_constrained(team.problem, bounds, select, 1e-9).solution
    np.testing.assert_array_equal(result.covariance, native.covariance(team.problem, result.poses, select))
    assert result.cost == native.graph(team.problem).cost(result.poses)


@pytest.mark.slow
@pytest.mark.parametrize("solver", ["g2o", "gtsam"])
def test_g2o_and_gtsam_reach_the_same_constrained_optimum(solver):
    team = window(2)
    bounds = constraints(Limits(speed=0.45), team)
    native_result, other_result = (
        solve_constrained(team.problem, bounds, NO_POSES, 1e-9, name) for name in ("native", solver)
    )
    assert other_result.solution.reason == "converged"
    assert other_result.solution.cost == pytest.approx(native_result.solution.cost, rel=1e-6)


def test_duplicate_constraints_act_as_one():
    team = window(3)
    bounds = constraints(Limits(diameter=8.0, speed=0.4), team)
    once, thrice = (
        solve_constrained(team.problem, b, NO_POSES, 1e-9) for b in (bounds, concatenate_constraints([bounds] * 3))
    )
    assert thrice.solution.reason == once.solution.reason == "converged"
    assert thrice.solution.cost == pytest.approx(once.solution.cost, rel=1e-7)
    assert thrice.multipliers.sum() == pytest.approx(once.multipliers.sum(), rel=1e-4)


def test_constraints_that_conflict_with_the_measurements_converge():
    """The constraints move robots by meters against ranges with σ = 0.1 m, so the Lagrangian has only a saddle."""
    team = window(1, steps=60, robots=5, area=30.0)
    bounds = constraints(Limits(diameter=25.0, speed=0.45, box=(3.0, 3.0, 25.0, 25.0)), team)
    assert bounds.values(solve(team.problem, NO_POSES, 1e-9).poses).max() > 3
    result = solve_constrained(team.problem, bounds, NO_POSES, 1e-9)
    assert result.solution.reason == "converged"
    assert result.violation < 1e-6
    assert result.rounds <= 15
    assert result.solution.iterations <= 1000  # The count depends on the seed, and can exceed 500.


def test_contradictory_constraints_are_reported_as_infeasible():
    team = window(0)
    both = [constraints(Limits(box=box), team) for box in ((0.0, 0.0, 1.0, 1.0), (18.0, 18.0, 20.0, 20.0))]
    bounds = concatenate_constraints(both)
    result = solve_constrained(team.problem, bounds, NO_POSES, 1e-9)
    assert result.solution.reason == "infeasible"
    assert result.violation > 1
    assert result.violation == bounds.values(result.solution.poses).max()
    assert np.isfinite(result.solution.poses).all()


def test_constraint_values_and_gradients_are_correct():
    rng = np.random.default_rng(0)
    poses = np.column_stack([rng.uniform(-5, 5, (4, 2)), rng.uniform(-3, 3, 4)])
    i, j = np.array([0, 2]), np.array([1, 3])
    bounds = concatenate_constraints(
        [
            distances(i, j, 2.0),
            disc(0, np.array([1, 3]), (1.0, -2.0), 3.0),
            box(0, np.array([2]), (0.0, 1.0), (2.0, 5.0)),
        ]
    )
    separation = np.linalg.norm(poses[i, :2] - poses[j, :2], axis=1)
    np.testing.assert_allclose(bounds.values(poses)[:2], separation - 2)
    x, y = se2.between(poses[0], poses[2])[:2]
    np.testing.assert_allclose(bounds.values(poses)[4:], [abs(x - 1) - 1, abs(y - 3) - 2])
    for k in range(6):
        ends, axis = (bounds.i, bounds.j)[k // 3], k % 3
        for row, end in enumerate(ends):
            difference = []
            for step in (1e-6, -1e-6):
                moved = poses.copy()
                moved[end] = retract(poses[end], step * np.eye(3)[axis])
                difference.append(bounds.values(moved)[row])
            assert gradients(bounds, poses)[row, k] == pytest.approx((difference[0] - difference[1]) / 2e-6, abs=1e-7)


def test_constraint_factors_penalize_the_violation():
    """The cost is ½ ρ Σ max(0, c + m)², including where a circle represents a side of a box."""
    rng = np.random.default_rng(1)
    world = np.array([3.0, -1.0, 0.4])
    poses = np.vstack([world, np.column_stack([rng.uniform(-9, 9, (20, 2)), rng.uniform(-3, 3, 20)])])
    members = np.arange(1, 21)
    bounds = concatenate_constraints(
        [
            distances(members[1:], members[:-1], 6.0),
            disc(0, members, (1.0, 2.0), 5.0),
            box(0, members, (-4, -2), (3, 5)),
        ]
    )
    margin, nothing = rng.uniform(-1, 1, len(bounds)), np.zeros(0, np.int64)
    none = (nothing, nothing, np.zeros((0, 3)), np.zeros((0, 3, 3)))
    factors = bounds.factors(poses, margin, 50.0)
    fixed = np.arange(21) == 0
    problem = Problem(np.r_[-1, np.zeros(20, np.int64)], fixed, poses, none, scalars=(factors,))
    over = np.maximum(bounds.values(poses) + margin, 0)
    assert 10 < (over > 0).sum() < len(bounds) - 10
    graph, slope = native.graph(problem), np.zeros_like(poses)
    assert graph.cost(poses) == pytest.approx(25 * (over**2).sum(), rel=1e-8)
    force = 50 * over[:, None] * gradients(bounds, poses)
    np.add.at(slope, bounds.i, force[:, :3])
    np.add.at(slope, bounds.j, force[:, 3:])
    np.testing.assert_allclose(graph.hessian(poses)[1].reshape(-1, 3), slope[1:], atol=1e-6)


def test_limits_apply_to_every_keyframe_of_a_window():
    team = window(0)
    keyframes = {key: count for key, (_, _, count) in team.layout.items()}
    assert set(keyframes.values()) == {7}
    assert len(constraints(Limits(diameter=5.0), team)) == 3 * 7
    assert len(constraints(Limits(speed=1.0), team)) == 3 * 6
    np.testing.assert_allclose(constraints(Limits(speed=1.0), team).limit, 0.5)
    assert len(constraints(Limits(disc=(0, 0, 5.0)), team)) == 3 * 7
    assert len(constraints(Limits(box=(0, 0, 5.0, 6.0)), team)) == 2 * 3 * 7
    late = {key: (o, f + 2 * n, c - 2 * n) for n, (key, (o, f, c)) in enumerate(team.layout.items())}
    pairs = constraints(Limits(diameter=5.0), replace(team, layout=late))
    assert len(pairs) == 5 + 3 + 3
    np.testing.assert_array_equal(team.problem.slots[pairs.i[:5]] + 0, team.problem.slots[pairs.j[:5]] + 2)


def test_workspace_limits_are_ignored_without_a_world_frame():
    team = replace(window(0), world=None)
    assert WORLD_KEY not in team.layout
    assert not len(constraints(Limits(disc=(0, 0, 1.0), box=(0, 0, 1.0, 1.0)), team))


def test_limits_are_read_and_checked():
    result = merge(Configuration(), {"limits": {"disc": [1, 2, 3], "speed": 1}}, "file").limits
    assert result == Limits(disc=(1.0, 2.0, 3.0), speed=1.0)
    for changes, message in (
        ({"disc": [1, 2]}, r"`limits.disc` must be a list of 3 numbers like \[1, 2, 3\] or null"),
        ({"disc": [1, 2, "x"]}, "`limits.disc` must be"),
        ({"disc": [1, 2, -1]}, "limits.disc must have a positive radius"),
        ({"box": [1, 1, 0, 2]}, "limits.box must have x_min < x_max"),
        ({"diameter": 0}, "limits.diameter must be positive"),
        ({"speed": -1}, "limits.speed must be positive"),
    ):
        with pytest.raises(ConfigurationError, match=message):
            merge(Configuration(), {"limits": changes}, "file")
