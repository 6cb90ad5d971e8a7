"""Tests the full and the coarse factor graph of a hypothesis set, and the initial guesses for them.

A "body" is a trajectory, or a group of trajectories, that the search moves as one rigid shape.
"""

from dataclasses import replace
from random import Random
from types import SimpleNamespace

import numpy as np
import pytest

from dgorl import Configuration, Displacement, Range, Rssi, se2
from dgorl.configuration import merge
from dgorl.estimator.expansion.candidates.candidates import candidates
from dgorl.estimator.expansion.coarse_graph import CoarseGraph, coarsen
from dgorl.estimator.expansion.guesses import candidate_graphs
from dgorl.estimator.expansion.guesses.reflections import Reflections
from dgorl.estimator.expansion.guesses.shapes import Shapes, shapes_of
from dgorl.estimator.expansion.hypothesis_graph import HypothesisGraph, hypothesis_graph_of
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.graph.component import Component
from dgorl.estimator.optimization.graph.growth import grow
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.sensing.radio import range_to_rssi
from tests.support.reference import retract

Array = np.ndarray
ROBOTS = ("r1", "r2", "r3")
STARTS = np.array([[0.0, 0.0, 0.3], [9.0, 4.0, 2.0], [-6.0, 9.0, -1.0]])
TURNS = (0.15, -0.1, 0.05)
FIRST, LAST = 3, 60
"""The first and last keyframe of the trajectories. The first is deliberately not a multiple of the coarse spacing."""


def team(sensor: str = "range", noise: float = 0.0, kernel: str = "none", odometry_sigma: float = 1e-4, seed: int = 0):
    """Return the measurement store of three robots on circles, and their true poses (keyframes, robots, 3)."""
    rng = np.random.default_rng(seed)
    settings = {"radio": {"sigma_db": 2.0, "reciprocity": 0.0, "kernel": kernel}, "ranging": {"kernel": kernel}}
    store = MeasurementStore(merge(Configuration(), settings, "test"))
    truth = [STARTS]
    for k in range(FIRST, LAST):
        step = np.array([[0.2, 0.0, turn] for turn in TURNS])
        for robot, (x, y, t) in zip(ROBOTS, step, strict=True):
            variance = (odometry_sigma**2, 0.0, 0.0, odometry_sigma**2, 0.0, odometry_sigma**2)
            reported = np.array([x, y, t]) + noise * odometry_sigma * rng.normal(size=3)
            store.add(Displacement(robot, k / 2, (k + 1) / 2, *reported, variance))
        truth.append(se2.compose(truth[-1], step))
    poses = np.array(truth)
    for k in range(1, LAST - FIRST + 1):
        for a, b in ((0, 1), (0, 2), (1, 2)):
            d = float(np.hypot(*(poses[k, a] - poses[k, b])[:2]))
            stamp = (FIRST + k) / 2
            if sensor == "range":
                store.add(Range(ROBOTS[a], ROBOTS[b], stamp, d + 0.1 * noise * rng.normal(), 0.1))
            else:
                dbm = float(range_to_rssi(d, store.configuration.radio)) + 2.0 * noise * rng.normal()
                store.add(Rssi(ROBOTS[a], ROBOTS[b], stamp, dbm))
    store.accept(LAST / 2, checkpoint_due=True)
    return store, poses


def hypothesis_set(store: MeasurementStore, starts: Array = STARTS) -> tuple[HypothesisGraph, Array]:
    """Return the graph of three separate segments, and its poses (N, 3) by dead reckoning from ``starts``."""
    components = grow(store.view, (), -np.inf, LAST / 2)
    assert [len(c.segments) for c in components] == [1, 1, 1]
    groups = [c.segments for c in components]
    union = Component({key: sequence for c in components for key, sequence in c.sequences.items()})
    graph = hypothesis_graph_of(store.view, union, groups, LAST / 2)
    initial_poses = {key: start for (key,), start in zip(groups, starts, strict=True)}
    placed = Component(
        {key: s._replace(poses=se2.compose(initial_poses[key], s.poses)) for key, s in union.sequences.items()}
    )
    return graph, graph.start(placed)


def stacked_truth(graph: HypothesisGraph, poses: Array) -> Array:
    return np.concatenate([poses[:, k] for k in range(len(ROBOTS))])


# ---- the full graph ----


def test_poses_are_ordered_by_segment():
    store, truth = team()
    graph, poses = hypothesis_set(store)
    np.testing.assert_allclose(se2.between(stacked_truth(graph, truth), poses), 0, atol=1e-9)
    assert [key.robot for key in graph.keys] == list(ROBOTS)
    assert (graph.body == np.repeat([0, 1, 2], LAST - FIRST + 1)).all()
    np.testing.assert_array_equal(graph.newest, (LAST - FIRST + 1) * np.array([1, 2, 3]) - 1)
    assert graph.graph.cost(poses) < 1e-9


def test_every_body_except_the_reference_has_one_weak_prior():
    store, _ = team()
    graph, _ = hypothesis_set(store)
    np.testing.assert_array_equal(graph.soft, graph.newest[1:])
    farthest = max(m.value.max() for m in graph.window.problem.scalars)
    np.testing.assert_allclose(graph.pi, [farthest**-2, farthest**-2, np.pi**-2])


def test_mass_is_minus_cost_minus_half_log_determinant():
    store, _ = team(noise=1.0, odometry_sigma=0.02)
    graph, poses = hypothesis_set(store)
    optima = graph.optimize(poses[None])
    hessian, _ = graph.graph.hessian(optima.poses[0])
    free = np.flatnonzero(~graph.window.problem.fixed)
    indices = np.searchsorted(free, graph.soft)
    for p in indices:
        hessian[3 * p : 3 * p + 3, 3 * p : 3 * p + 3] += np.diag(graph.pi)
    expected = -graph.graph.cost(optima.poses[0]) - np.linalg.slogdet(hessian)[1] / 2
    assert optima.mass[0] == pytest.approx(expected, rel=1e-9)
    assert not optima.covariance[0, :3].any()
    joint = np.linalg.inv(hessian)
    rows = (3 * np.searchsorted(free, graph.newest[1:])[:, None] + np.arange(3)).ravel()
    np.testing.assert_allclose(optima.covariance[0, 3:, 3:], joint[np.ix_(rows, rows)], rtol=1e-5, atol=1e-9)
    newest = optima.poses[0][graph.newest]
    np.testing.assert_allclose(optima.relative[0], se2.between(newest[0], newest))


# ---- the coarse graph ----


def coarse_of(graph: HypothesisGraph, poses: Array) -> CoarseGraph:
    result = coarsen(graph, poses)
    keyframes = np.arange(FIRST, LAST + 1)
    per_segment = 1 + np.sum(keyframes[1:] % SEARCH.coarse_keyframes == 0)
    assert len(result.first) == 3 * per_segment
    return result


def test_coarsening_is_invertible_for_trajectories_of_the_same_shape():
    store, _ = team()
    graph, poses = hypothesis_set(store)
    coarse = coarse_of(graph, poses)
    rng = np.random.default_rng(0)
    placed = [hypothesis_set(store, rng.uniform(-3, 3, (3, 3)))[1] for _ in range(3)]
    batch = np.stack([poses, *placed])

    def whole(poses):
        return coarse.whole(SimpleNamespace(poses=poses, values=None))[0]

    np.testing.assert_allclose(se2.between(batch, whole(coarse.coarse(batch))), 0, atol=1e-9)
    coarse_result = rng.uniform(-3, 3, (2, len(coarse.first), 3))
    np.testing.assert_allclose(se2.between(coarse_result, coarse.coarse(whole(coarse_result))), 0, atol=1e-12)


@pytest.mark.parametrize("kernel", ["none", "huber"])
@pytest.mark.parametrize("sensor", ["range", "rssi"])
def test_the_coarse_cost_is_close_to_the_full_cost(sensor, kernel):
    """With exact measurements and precise odometry, displacing the bodies costs the same in both graphs."""
    store, _ = team(sensor, kernel=kernel)
    graph, poses = hypothesis_set(store)
    coarse = coarse_of(graph, poses)
    rng = np.random.default_rng(1)
    steps = [0.5, 0.5, 0.1] * rng.normal(size=(6, 3, 3))
    starts = np.stack([hypothesis_set(store, retract(STARTS, step))[1] for step in steps])
    full = np.array([graph.graph.cost(start) for start in starts])
    coarse_result = [coarse.graph.graph.cost(start) for start in coarse.coarse(starts)]
    assert full.min() > 2
    kept = 1.0 if kernel == "none" else 0.5  # With a kernel, one of the two measurements of each second remains.
    np.testing.assert_allclose(coarse_result, kept * full, rtol=0.05)


def test_measurements_are_averaged_only_without_a_robust_kernel():
    counts = {}
    for kernel in ("none", "huber"):
        store, _ = team(kernel=kernel)
        graph, poses = hypothesis_set(store)
        (s,) = coarse_of(graph, poses).graph.window.problem.scalars
        counts[kernel] = len(s.value)
        assert len(graph.window.problem.scalars[0].value) == 3 * (LAST - FIRST)
    assert counts["huber"] == pytest.approx(3 * (LAST - FIRST) / 2, abs=3)
    assert counts["none"] <= 3 * (LAST - FIRST) / (SEARCH.coarse_keyframes / 2) + 6


@pytest.mark.parametrize("seed", range(2))
def test_coarse_odometry_is_composed_with_its_covariance(seed):
    """δ and Σ of a coarse step match the composition of its parts, with Jacobians from finite differences."""
    store, _ = team(noise=1.0, odometry_sigma=0.05, seed=seed)
    graph, poses = hypothesis_set(store)
    coarse = coarse_of(graph, poses)
    into, to, motion, information = coarse.graph.window.problem.odometry
    i, _, delta, fine = graph.window.problem.odometry
    row = {int(k): n for n, k in enumerate(i)}
    for k in range(0, len(into), 3):
        edges = [row[p] for p in range(coarse.first[into[k]], coarse.first[to[k]])]

        def composed(noise: Array, edges: list[int] = edges) -> Array:
            total = np.zeros(3)
            for edge, xi in zip(edges, noise, strict=True):
                total = se2.compose(total, retract(delta[edge], xi))
            return total

        zero = np.zeros((len(edges), 3))
        np.testing.assert_allclose(se2.between(composed(zero), motion[k]), 0, atol=1e-9)
        covariance = np.zeros((3, 3))
        for n, edge in enumerate(edges):
            jacobian = np.zeros((3, 3))
            for axis in range(3):
                step = zero.copy()
                step[n, axis] = 1e-6
                jacobian[:, axis] = se2.between(composed(-step), composed(step)) / 2e-6
            covariance += jacobian @ np.linalg.inv(fine[edge]) @ jacobian.T
        np.testing.assert_allclose(np.linalg.inv(information[k]), covariance, rtol=1e-4, atol=1e-8)


@pytest.mark.parametrize("seed", range(3))
def test_the_coarse_optimum_is_near_the_full_optimum(seed):
    """With noise, the newest poses differ by about their σ and lead to the same optimum of the full graph."""
    store, _ = team(noise=1.0, odometry_sigma=0.02, seed=seed)
    graph, poses = hypothesis_set(store)
    coarse = coarse_of(graph, poses)
    full, coarse_result = graph.optimize(poses[None]), coarse.search(poses[None], None, 1)
    step = se2.between(full.relative[0, 1:], coarse_result.relative[0, 1:]).ravel()
    sigma = np.sqrt(np.diag(full.covariance[0, 3:, 3:]))
    assert (np.abs(step) < 1.5 * sigma).all()
    ratio = np.sqrt(np.diag(coarse_result.covariance[0, 3:, 3:])) / sigma
    assert (ratio > 0.8).all()
    assert (ratio < 1.5).all()
    again = graph.optimize(*coarse.whole(coarse_result))
    np.testing.assert_allclose(se2.between(full.poses, again.poses), 0, atol=1e-2)


# ---- candidate poses and initial guesses ----


def shapes(graph: HypothesisGraph, poses: Array, seed: int = 0) -> Shapes:
    return shapes_of(graph, poses, (seed, 6))


def largest_difference(expected: Array, guesses: Array) -> float:
    """Return the largest difference between poses (..., 3), expressed relative to the first body."""
    relative = se2.between(np.broadcast_to(guesses[:1], guesses.shape), guesses)
    return float(np.abs(se2.between(expected, relative)).max())


@pytest.mark.parametrize("seed", range(3))
def test_the_best_cold_start_guess_is_near_the_truth(seed):
    """Each body starts in its own frame, so the relative poses are unknown."""
    store, _ = team(noise=1.0, odometry_sigma=0.01, seed=seed)
    graph, poses = hypothesis_set(store, np.zeros((3, 3)))
    result = candidate_graphs.search_from_scratch(shapes(graph, poses, seed), 5)
    expected = se2.between(np.broadcast_to(STARTS[:1], STARTS.shape), STARTS)
    assert largest_difference(expected, result[0]) < 2.5  # Noise moves it by up to 2 m, and a mirror image is further.
    assert len({tuple(np.round(d.ravel(), 6)) for d in result}) == len(result)


def test_initial_guesses_are_determined_by_the_seed():
    store, _ = team(noise=1.0)
    graph, poses = hypothesis_set(store, np.zeros((3, 3)))
    first, again, other = (candidate_graphs.search_from_scratch(shapes(graph, poses, seed), 5) for seed in (1, 1, 2))
    np.testing.assert_array_equal(first, again)
    assert first.shape != other.shape or (first != other).any()


def test_there_are_no_candidates_without_measurements():
    nothing = np.zeros((0, 3))
    result = candidates([], (-40.0, 3.0), np.ones(3), 5, Random(0), nothing)
    assert len(result) == 0


def test_a_body_out_of_reach_of_the_reference_is_initialized_through_the_others():
    """r1 and r3 never measure each other, so the pose of r3 is found relative to r2."""
    store, _ = team(noise=1.0, odometry_sigma=0.01)
    graph, poses = hypothesis_set(store, np.zeros((3, 3)))
    full = shapes(graph, poses)
    linked = [s.i + s.j != 2 for s in full.found]
    rows = [
        replace(
            s,
            **{
                f: getattr(s, f)[keep]
                for f in ("i", "j", "point_i", "point_j", "height", "value", "sigma", "distance", "slope")
            },
        )
        for s, keep in zip(full.found, linked, strict=True)
    ]
    line = replace(full, found=rows)
    placed = np.zeros((1, 3, 3))
    placed[0, 1] = se2.between(STARTS[0], STARTS[1])
    result = candidate_graphs.add_remaining_bodies(line, placed, np.zeros(1), [0, 1], 5)
    expected = se2.between(np.broadcast_to(STARTS[:1], STARTS.shape), STARTS)
    assert min(largest_difference(expected, guess) for guess in result) < 1.0


def test_reseeded_guesses_move_one_body_relative_to_the_others():
    store, _ = team(noise=1.0, odometry_sigma=0.01)
    graph, poses = hypothesis_set(store)
    near = shapes(graph, poses)
    result = candidate_graphs.reseed(near, Reflections(near))
    assert len(result)
    for guess in result:
        np.testing.assert_allclose(guess[0], 0.0, atol=1e-12)
        rest = se2.between(guess[:, None], guess[None])
        fixed = np.abs(rest).max(axis=2) < 1e-9
        assert fixed.sum() >= 5  # Three diagonal entries, and one pair that has not moved.
    # At the optimum, the best candidate of every body is near its current pose. Noise moves it by up to a meter or so.
    assert np.abs(result[:3]).max() < 2.0


def test_warm_start_guesses_are_sampled_from_the_inflated_covariance():
    store, _ = team(noise=1.0, odometry_sigma=0.02)
    graph, poses = hypothesis_set(store)
    best = graph.optimize(poses[None])
    near = shapes(graph, best.poses[0])
    result = candidate_graphs.sample_near(near, best, 4000)
    newest = best.poses[0][graph.newest]
    at = se2.compose(result, newest)
    draws = se2.between(newest, at)
    np.testing.assert_allclose(draws[:, 0], 0, atol=1e-12)
    spread = np.cov(draws[:, 1:].reshape(-1, 6).T)
    expected = 4 * best.covariance[0, 3:, 3:]
    scale = np.sqrt(np.outer(np.diag(expected), np.diag(expected)))
    np.testing.assert_allclose(spread / scale, expected / scale, atol=0.1)
    assert graph.newest[0] == KEYFRAMES_PER_SECOND * (LAST - FIRST) // 2
