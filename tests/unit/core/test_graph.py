"""The core's optimum, covariance, marginalization, gauge and batches, compared with the reference implementation."""

import numpy as np
import pytest

from dgorl import _core, se2
from tests.support.reference import retract, rows
from tests.support.sweeps import long
from tests.support.twin import Twin, team

Array = np.ndarray
GAUGES = ["pose", "world", "prior"]
seeds = pytest.mark.parametrize("seed", [0, *long(1, 2)])


@pytest.mark.slow
@seeds
@pytest.mark.parametrize("gauge", GAUGES)
def test_optimum_and_covariance_match_the_reference(gauge: str, seed: int) -> None:
    # The residuals are small, so that the reference's plain Gauss–Newton converges quickly.
    twin = team(np.random.default_rng(seed), gauge=gauge, steps=4, noise=0.3)
    select = np.random.default_rng(seed).permutation(len(twin.poses))[:5]
    found = twin.core.solve(twin.poses, select)
    # The reference is slow, so it starts near the core's optimum. It would still move on to a different one.
    best = twin.reference.optimize(np.where(twin.reference.fixed[:, None], twin.poses, found.poses[0] + 1e-6))
    assert found.reason == ["converged"]
    np.testing.assert_allclose(se2.between(best, found.poses[0]), 0, atol=1e-8)
    assert found.cost[0] == pytest.approx(twin.reference.cost(best), rel=1e-10)
    expected = twin.reference.covariance(best, select)
    np.testing.assert_allclose(found.covariance, expected, atol=1e-8 * np.abs(expected).max())
    again = twin.core.covariance(found.poses[0], select)
    np.testing.assert_allclose(found.covariance, again, atol=1e-9 * np.abs(again).max())


@seeds
@pytest.mark.parametrize("gauge", GAUGES)
def test_optimum_with_large_residuals_is_stationary_in_the_reference(gauge: str, seed: int) -> None:
    twin = team(np.random.default_rng(seed), gauge=gauge)
    found = twin.core.optimize(twin.poses[None])
    assert found.reason == ["converged"]
    np.testing.assert_allclose(twin.reference.step(found.poses[0]), 0, atol=1e-7)


@seeds
@pytest.mark.parametrize("gauge", GAUGES)
def test_hessian_and_step_match_the_reference(gauge: str, seed: int) -> None:
    twin = team(np.random.default_rng(seed), gauge=gauge, steps=4)
    for actual, reference in zip(
        twin.core.hessian(twin.poses), twin.reference.normal_equations(twin.poses), strict=True
    ):
        np.testing.assert_allclose(actual, reference, atol=1e-9 * np.abs(reference).max())
    hessian, gradient = twin.core.hessian(twin.poses)
    step = twin.core.gauss_newton_step(twin.poses)
    np.testing.assert_allclose(hessian @ step.ravel()[twin.reference.free], -gradient, atol=1e-7)
    assert not step[twin.reference.fixed].any()


@pytest.mark.parametrize("robots", [8, 36, 43], ids=["one strip", "several strips", "a partial last strip"])
def test_solver_matches_dense_algebra(robots: int) -> None:
    """The blocks have 24, 108 and 129 variables. The solver works on strips of 48 columns and tiles of 12 rows."""
    twin = team(np.random.default_rng(5), robots=robots, steps=4)
    hessian, gradient = twin.core.hessian(twin.poses)
    free = twin.reference.free
    inverse = np.linalg.inv(hessian)
    full = np.zeros((twin.poses.size, twin.poses.size))
    full[np.ix_(free, free)] = inverse
    everything = twin.core.covariance(twin.poses, np.arange(len(twin.poses)))
    np.testing.assert_allclose(everything, full, atol=1e-9 * np.abs(full).max())
    step = twin.core.gauss_newton_step(twin.poses).ravel()[free]
    np.testing.assert_allclose(step, -inverse @ gradient, atol=1e-9 * np.abs(step).max())
    i, j = near_pairs(twin)
    pairs = np.stack([3 * i[:, None] + np.arange(3), 3 * j[:, None] + np.arange(3)], axis=1).reshape(len(i), 6)
    expected = full[pairs[:, :, None], pairs[:, None, :]]
    np.testing.assert_allclose(twin.core.pair_covariances(twin.poses, i, j), expected, atol=1e-9 * np.abs(full).max())


def near_pairs(twin: Twin) -> tuple[Array, Array]:
    """Return index pairs (K,), (K,) of poses in the same or adjacent slots, or with a fixed pose, in both orders."""
    occupied = {slot: k for k, slot in enumerate(sorted({s for s in twin.slots.tolist() if s >= 0}))}
    rank = np.array([occupied.get(s, -10) for s in twin.slots.tolist()])
    fixed = rank < 0
    i, j = np.meshgrid(np.arange(len(rank)), np.arange(len(rank)), indexing="ij")
    near = (np.abs(rank[i] - rank[j]) <= 1) | fixed[i] | fixed[j]
    some = np.random.default_rng(0).permutation(np.flatnonzero(near))[:400]
    return i.ravel()[some], j.ravel()[some]


@seeds
@pytest.mark.parametrize("gauge", GAUGES)
def test_pair_covariances_match_the_joint_covariance(gauge: str, seed: int) -> None:
    twin = team(np.random.default_rng(seed), gauge=gauge)
    i, j = near_pairs(twin)
    joint = twin.core.covariance(twin.poses, np.arange(len(twin.poses)))
    found = twin.core.pair_covariances(twin.poses, i, j)
    assert found.shape == (len(i), 6, 6)
    for pair, one, other in zip(found, i, j, strict=True):
        at = np.r_[3 * one : 3 * one + 3, 3 * other : 3 * other + 3]
        np.testing.assert_allclose(pair, joint[np.ix_(at, at)], atol=1e-9 * np.abs(joint).max())
    assert twin.core.pair_covariances(twin.poses, i[:0], j[:0]).shape == (0, 6, 6)


def test_pair_covariances_refuse_distant_slots_and_invalid_indices() -> None:
    twin = team(np.random.default_rng(0), gauge="world")
    first, last = int(np.argmin(np.where(twin.slots < 0, 999, twin.slots))), int(np.argmax(twin.slots))
    with pytest.raises(ValueError, match=r"second: .* in an adjacent slot \(row 1\)"):
        twin.core.pair_covariances(twin.poses, [first, first], [first, last])
    with pytest.raises(ValueError, match="one entry per entry"):
        twin.core.pair_covariances(twin.poses, [first], [first, last])
    with pytest.raises(ValueError, match="first: must be a pose index"):
        twin.core.pair_covariances(twin.poses, [10**6], [first])


@seeds
def test_poor_initial_guesses_converge_to_a_local_minimum(seed: int) -> None:
    rng = np.random.default_rng(seed)
    twin = team(rng, gauge="world")
    far = retract(twin.poses, rng.normal(size=(20, *twin.poses.shape)) * [2.0, 2.0, 0.8])
    far[:, twin.reference.fixed] = twin.poses[twin.reference.fixed]
    found = twin.core.optimize(far, max_iterations=300)
    converged = np.array(found.reason) == "converged"
    assert converged.sum() >= 18
    for poses, cost, start in zip(found.poses[converged], found.cost[converged], far[converged], strict=True):
        hessian, gradient = twin.core.hessian(poses, exact=True)
        assert np.abs(gradient).max() < 1e-5
        assert np.linalg.eigvalsh(hessian)[0] > -1e-6
        assert cost <= twin.core.cost(start)
        assert cost == pytest.approx(twin.core.cost(poses), rel=1e-12)


@seeds
def test_batch_equals_single_and_repeats_bit_for_bit(seed: int) -> None:
    rng = np.random.default_rng(seed)
    twin = team(rng)
    starts = np.where(
        twin.reference.fixed[:, None],
        twin.poses,
        retract(twin.poses, 0.3 * rng.normal(size=(6, *twin.poses.shape))),
    )
    batch, again = twin.core.optimize(starts), twin.core.optimize(starts)
    np.testing.assert_array_equal(batch.poses, again.poses)
    rebuilt = team(np.random.default_rng(seed)).core
    for k, start in enumerate(starts):
        single = rebuilt.solve(start, [0, 1])
        np.testing.assert_array_equal(single.poses[0], batch.poses[k])
        assert (single.cost[0], single.iterations[0], single.reason[0]) == (
            batch.cost[k],
            batch.iterations[k],
            batch.reason[k],
        )
        np.testing.assert_array_equal(single.covariance, twin.core.solve(start, [0, 1]).covariance)


def test_order_of_the_poses_does_not_matter() -> None:
    rng = np.random.default_rng(2)
    truth, slots = rng.uniform(-3, 3, (9, 3)), np.arange(9) // 3
    i, j = np.nonzero(np.triu(np.abs(slots[:, None] - slots) <= 1, 1))
    delta = se2.between(truth[i], truth[j]) + 0.05 * rng.normal(size=(len(i), 3))

    def solve(order: Array) -> tuple[Array, Array]:
        index = np.argsort(order)
        graph = _core.Graph(slots[order], order == 0)
        graph.add_odometry(index[i], index[j], delta, np.tile(np.eye(3), (len(i), 1, 1)))
        found = graph.solve(truth[order], index)
        return found.poses[0, index], found.covariance

    for shuffled, plain in zip(solve(rng.permutation(9)), solve(np.arange(9)), strict=True):
        np.testing.assert_allclose(shuffled, plain, atol=1e-8)


@seeds
def test_gauge_does_not_change_relative_poses(seed: int) -> None:
    """With a free gauge, the optimizer finds the same relative poses wherever the team is placed."""
    twin = team(np.random.default_rng(seed), gauge="pose")
    loose = team(np.random.default_rng(seed), gauge="none")
    moved = se2.compose([30.0, -20.0, 2.0], twin.poses)
    pinned, free = twin.core.optimize(twin.poses[None]), loose.core.optimize(moved[None])
    assert free.reason == ["converged"]
    assert free.cost[0] == pytest.approx(pinned.cost[0], rel=1e-9)
    np.testing.assert_allclose(
        se2.between(se2.between(pinned.poses[0, 0], pinned.poses[0]), se2.between(free.poses[0, 0], free.poses[0])),
        0,
        atol=1e-7,
    )
    assert loose.core.cost(moved) == pytest.approx(loose.core.cost(twin.poses), rel=1e-10)
    with pytest.raises(ValueError, match=r"leaves pose \d+ undetermined"):
        loose.core.covariance(moved, [0])


@seeds
@pytest.mark.parametrize("steps", [5, 60])
def test_singular_graph_is_refused(steps: int, seed: int) -> None:
    loose = team(np.random.default_rng(seed), gauge="none", steps=steps)
    for call in (
        lambda: loose.core.solve(loose.poses, [0]),
        lambda: loose.core.gauss_newton_step(loose.poses),
    ):
        with pytest.raises(ValueError, match=r"leaves pose \d+ undetermined"):
            call()


def test_a_pose_without_factors_fails_clearly() -> None:
    graph = _core.Graph([0, 0], [True, False])
    assert graph.optimize(np.zeros((1, 2, 3))).reason == ["failed"]
    with pytest.raises(ValueError, match="leaves pose 1 undetermined"):
        graph.solve(np.zeros((2, 3)), [1])


def test_graph_of_fixed_poses_only() -> None:
    graph = _core.Graph([-1, 0], [True, True])
    graph.add_odometry([0], [1], [[1.0, 0, 0]], np.eye(3)[None])
    found = graph.solve(np.zeros((2, 3)), [0, 1])
    assert found.reason == ["converged"]
    assert found.cost[0] == 0.5
    assert not found.covariance.any()


def test_iterations_and_tolerance_are_respected() -> None:
    twin = team(np.random.default_rng(0))
    stopped = twin.core.optimize(twin.poses[None], max_iterations=1)
    assert (stopped.reason, stopped.iterations[0]) == (["max_iterations"], 1)
    untouched = twin.core.optimize(twin.poses[None], max_iterations=0)
    np.testing.assert_array_equal(untouched.poses[0], twin.poses)
    coarse, fine = (twin.core.optimize(twin.poses[None], step_tolerance=t) for t in (1e-2, 1e-10))
    assert coarse.iterations[0] < fine.iterations[0]


def test_converges_quadratically() -> None:
    """The exact Hessian is used near the optimum, so residuals of several σ need no extra iterations."""
    twin = team(np.random.default_rng(1), noise=2.0, kernels=False)
    best = twin.core.optimize(twin.poses[None]).poses[0]
    rng = np.random.default_rng(0)
    start = np.where(twin.reference.fixed[:, None], best, retract(best, 1e-3 * rng.normal(size=best.shape)))
    assert twin.core.optimize(start[None]).iterations[0] <= 4


# ---- marginalization ----


@seeds
@pytest.mark.parametrize("gauge", ["none", "pose", "world"])
def test_marginal_is_the_schur_complement(gauge: str, seed: int) -> None:
    """The expected value is the dense Schur complement of the reference factors that touch an eliminated pose."""
    twin = team(np.random.default_rng(seed), gauge=gauge)
    slot = 13  # of 7, 9, 11, 13, 15
    slots = twin.slots
    gone = np.flatnonzero((slots < slot) & ~twin.reference.fixed)
    kept, information, gradient = twin.core.marginalize(twin.poses, slot)

    factors = [f for f in twin.reference.factors if set(f.poses) & set(gone)]
    h, g = twin.reference.all_normal_equations(twin.poses, factors)
    touched = {k for f in factors for k in f.poses}
    expected = sorted(k for k in touched if slots[k] >= slot and not twin.reference.fixed[k])
    assert list(kept) == expected
    a, b = rows(expected), rows(gone)
    gain = h[np.ix_(a, b)] @ np.linalg.inv(h[np.ix_(b, b)])
    schur = h[np.ix_(a, a)] - gain @ h[np.ix_(b, a)]
    np.testing.assert_allclose(information, schur, atol=1e-9 * np.abs(schur).max())
    np.testing.assert_allclose(gradient, g[a] - gain @ g[b], atol=1e-9 * np.abs(g).max())
    np.testing.assert_array_equal(information, information.T)


@seeds
@pytest.mark.parametrize("gauge", ["none", "world"])
def test_a_window_with_its_prior_gives_the_same_step_as_the_full_graph(gauge: str, seed: int) -> None:
    """With a common linearization point, the remaining poses get the same Gauss–Newton step."""
    full = team(np.random.default_rng(seed), gauge=gauge)
    slot, slots, at = 11, full.slots, full.poses
    kept, information, gradient = full.core.marginalize(at, slot)

    live = np.flatnonzero((slots >= slot) | full.reference.fixed)
    hessian, slope = full.core.hessian(at)
    free = np.flatnonzero(~full.reference.fixed)
    gone = np.flatnonzero(slots[free] < slot)
    stay = np.flatnonzero(slots[free] >= slot)
    a, b = rows(stay), rows(gone)
    gain = hessian[np.ix_(a, b)] @ np.linalg.inv(hessian[np.ix_(b, b)])
    reduced, reduced_slope = hessian[np.ix_(a, a)] - gain @ hessian[np.ix_(b, a)], slope[a] - gain @ slope[b]

    # The prior is absolute with a world frame, and relative to the first kept pose otherwise.
    window = _core.Graph(slots[live], full.reference.fixed[live])
    index = {int(k): n for n, k in enumerate(live)}
    if gauge == "world":
        members, part, reference = kept, slice(None), -1
        relative = at[members]
    else:
        members, part, reference = kept[1:], slice(3, None), index[int(kept[0])]
        relative = se2.between(at[kept[0]], at[members])
    window.add_prior(reference, [index[int(k)] for k in members], relative, information[part, part], gradient[part])
    prior_hessian, prior_slope = window.hessian(at[live])

    # Full Schur complement = prior + the factors that touch no eliminated pose.
    rest = [f for f in full.reference.factors if not set(f.poses) & set(free[gone])]
    rest_h, rest_g = full.reference.all_normal_equations(at, rest)
    r = rows(free[stay])
    scale = np.abs(reduced).max()
    np.testing.assert_allclose(prior_hessian + rest_h[np.ix_(r, r)], reduced, atol=1e-9 * scale)
    np.testing.assert_allclose(prior_slope + rest_g[r], reduced_slope, atol=1e-9 * np.abs(slope).max())
