"""The core's candidate poses, batched costs and evidence, compared with NumPy."""

from collections.abc import Callable
from dataclasses import dataclass
from statistics import NormalDist

import numpy as np
import pytest

from dgorl import _core, se2
from tests.support.reference import HUBER, NONE, rho, rows
from tests.support.twin import team

Array = np.ndarray
seeds = pytest.mark.parametrize("seed", range(3))
PI = np.array([0.01, 0.01, 0.1])
TRUTH = np.array([4.0, -3.0, 2.0])
WIDTH = 2.0

# ---- reference implementation ----

BEARINGS, HEADINGS, FITS = 32, 24, 24
QUANTILES = [NormalDist().inv_cdf((k + 0.5) / 7) for k in (3, 1, 5, 0, 6, 2, 4)]


def ring_particles(ring: Array) -> Array:
    """Return particles T_a_b on the ring of radius d·e^(sN) that one range measurement defines.

    Bearing and heading are uniform, and the distance is stratified.
    """
    a, b, (distance, relative, jitter_bearing, jitter_heading) = ring[:2], ring[2:4], ring[4:]
    found = []
    for k in range(BEARINGS):
        beta = 2 * np.pi * (k + jitter_bearing) / BEARINGS
        for h in range(HEADINGS):
            d = distance * np.exp(relative * round(QUANTILES[(k + 3 * h) % 7], 3))
            theta = se2.wrap(2 * np.pi * (h + jitter_heading) / HEADINGS)
            x, y = a + d * np.array([np.cos(beta), np.sin(beta)]) - se2.rotation(theta) @ b
            found.append([x, y, theta])
    return np.array(found)


def inside(particles: Array, annuli: Array) -> Array:
    """Return the particles inside all annuli. If fewer than an eighth are, return those that miss the fewest."""
    hits = np.zeros(len(particles), int)
    for ax, ay, bx, by, height, low, high in annuli:
        d = np.hypot(np.linalg.norm(se2.transform(particles, [bx, by]) - [ax, ay], axis=1), height)
        hits += (d >= low) & (d <= high)
    order = np.argsort(-hits, kind="stable")
    return particles[order[: max(int(np.sum(hits == hits.max())), len(particles) // 8)]]


def diverse(particles: Array, cost: Array, radius: float) -> Array:
    """Return the particles of lowest cost, skipping any that is close to a better one."""
    kept: list[Array] = []
    for p in particles[np.argsort(cost, kind="stable")[: 8 * FITS]]:
        near = [np.hypot(*(q - p)[:2]) < radius and abs(se2.wrap(q[2] - p[2])) < 0.4 for q in kept]
        if len(kept) < FITS and not any(near):
            kept.append(p)
    return np.array(kept)


def information(residuals: Callable[[Array], Array], pose: Array, kernel: int, width: float) -> Array:
    """Return H = Jᵀ ρ' J for whitened residuals (M,), by finite differences of right perturbations."""
    steps = 1e-5 * np.eye(3)
    jacobian = [(residuals(se2.compose(pose, d)) - residuals(se2.compose(pose, -d))) / 2e-5 for d in steps]
    weight = np.array([rho(e * e, kernel, width)[1] for e in residuals(pose)])
    return np.einsum("im,m,jm->ij", jacobian, weight, jacobian)


def reference_candidates(case: Pair, limit: int, guesses: Array) -> list[tuple[float, Array, Array]]:
    """Return the log mass, pose and covariance of each candidate pose, best first."""
    particles = inside(np.concatenate([ring_particles(ring) for ring in case.rings]), case.annuli)
    cost = np.array([case.inflated.cost([np.zeros(3), p]) for p in particles])
    starts = np.concatenate([guesses, diverse(particles, cost, 0.3 * case.rings[-1][4])])
    both = np.stack([np.zeros_like(starts), starts], axis=1)
    fitted = case.graph.optimize(both, max_iterations=15, step_tolerance=1e-2)
    modes = []
    for pose in fitted.poses[:, 1]:
        cost = sum(rho(e * e, case.kernel, WIDTH)[0] / 2 for e in case.residuals(pose))
        h = information(case.residuals, pose, case.kernel, WIDTH) + np.diag(PI)
        modes.append((-cost - np.linalg.slogdet(h)[1] / 2, pose, np.linalg.inv(h)))
    modes.sort(key=lambda mode: -mode[0])
    kept: list[tuple[float, Array, Array]] = []
    for mass, pose, covariance in modes:
        apart = [se2.between(other, pose) @ np.linalg.solve(c, se2.between(other, pose)) > 9 for _, other, c in kept]
        if all(apart) and mass >= modes[0][0] - 40 and len(kept) < limit:
            kept.append((mass, pose, covariance))
    return kept


# ---- pairs of robots ----


def path(count: int, turn: float) -> Array:
    """Positions (count, 2) of a robot that starts at the origin and turns by ``turn`` [rad] each 0.5 m."""
    x, found = np.zeros(3), []
    for _ in range(count):
        x = se2.compose(x, [0.5, 0.0, turn])
        found.append(x[:2])
    return np.array(found)


@dataclass
class Pair:
    """Ranges between two robots that start at the relative pose ``TRUTH``, as arguments of ``find_candidates``."""

    graph: _core.Graph
    inflated: _core.Graph
    rings: Array
    annuli: Array
    kernel: int
    residuals: Callable[[Array], Array]

    def find(self, limit: int, guesses: Array, **changes: object) -> tuple[Array, Array, Array]:
        parts = {"graph": self.graph, "inflated": self.inflated, "rings": self.rings, "annuli": self.annuli}
        return _core.find_candidates(**{**parts, "guesses": guesses, "pi": PI, "limit": limit, **changes})


def pair(turns: tuple[float, float], seed: int, noise: float = 0.1, height: float = 0.0, kernel: int = NONE) -> Pair:
    rng = np.random.default_rng(seed)
    count, sigma = 20, 0.1
    a, b = path(count, turns[0]), path(count, turns[1])

    def distance(T_a_b: Array) -> Array:
        return np.hypot(np.linalg.norm(se2.transform(T_a_b, b) - a, axis=1), height)

    measured = distance(TRUTH) + noise * rng.normal(size=count)
    graphs = []
    for wide in (0.0, 0.5):
        graph = _core.Graph([0, 0], [True, False])
        ends = (np.zeros(count, int), np.ones(count, int), a, b, np.full(count, height))
        graph.add_ranges(*ends, measured, np.full(count, np.hypot(sigma, wide)), kernel, WIDTH)
        graphs.append(graph)
    rings = [[*a[k], *b[k], measured[k], sigma / measured[k], *rng.uniform(size=2)] for k in (count // 2, count - 1)]
    width = np.exp(3 * (sigma / measured[::3] + 0.15))
    bounds = (a[::3], b[::3], np.full(len(width), height), measured[::3] / width, measured[::3] * width)
    return Pair(*graphs, np.array(rings), np.column_stack(bounds), kernel, lambda T: (distance(T) - measured) / sigma)


NO_GUESSES = np.zeros((0, 3))


@seeds
@pytest.mark.parametrize(
    ("turns", "height", "kernel"),
    [((0.2, -0.1), 0.0, NONE), ((0.0, 0.0), 0.0, NONE), ((0.15, 0.3), 1.5, HUBER), ((0.0, 0.2), 0.0, HUBER)],
    ids=["curved", "straight", "antennas at heights, huber", "one straight"],
)
def test_candidate_poses_match_the_reference(turns, height, kernel, seed):
    case = pair(turns, seed, height=height, kernel=kernel)
    guesses = np.array([[1.0, 1.0, 1.0], TRUTH])
    poses, mass, covariance = case.find(6, guesses)
    expected = reference_candidates(case, 6, guesses)
    assert len(poses) == len(expected) > 0
    for pose, m, c, (mass_expected, pose_expected, c_expected) in zip(poses, mass, covariance, expected, strict=True):
        np.testing.assert_allclose(se2.between(pose_expected, pose), 0, atol=1e-6)
        assert m == pytest.approx(mass_expected, abs=1e-5)
        np.testing.assert_allclose(c, c_expected, rtol=1e-4, atol=1e-7)


@pytest.mark.parametrize("side", [1.0, -1.0])
def test_particles_outside_the_annuli_are_not_tried(side):
    """One range leaves a ring of solutions. An annulus that approximates a half plane keeps half of the ring."""
    graph = _core.Graph([0, 0], [True, False])
    graph.add_ranges([0], [1], [[0.0, 0.0]], [[0.0, 0.0]], [0.0], [5.0], [0.1], NONE, 1.0)
    rings = np.array([[0.0, 0.0, 0.0, 0.0, 5.0, 0.02, 0.5, 0.5]])
    half_plane = np.array([[0.0, 1e4 * side, 0.0, 0.0, 0.0, 0.0, 1e4]])
    pi = np.array([4.0, 4.0, 4.0])
    poses, *_ = _core.find_candidates(graph, graph, rings, half_plane, NO_GUESSES, pi, 20)
    assert len(poses) > 1
    assert (poses[:, 1] * side > 0).all()


@seeds
def test_exact_ranges_on_curved_paths_determine_the_pose(seed):
    case = pair((0.2, -0.1), seed, noise=0.0)
    poses, mass, _ = case.find(5, NO_GUESSES)
    np.testing.assert_allclose(se2.between(TRUTH, poses[0]), 0, atol=1e-3)
    assert len(mass) == 1 or mass[0] - mass[1] > 5
    assert (np.diff(mass) <= 0).all()


@seeds
def test_exact_ranges_on_straight_paths_leave_a_flip_ambiguity(seed):
    """Two robots driving straight at constant speed give four candidate poses, in two mirrored pairs."""
    case = pair((0.0, 0.0), seed, noise=0.0)
    poses, mass, _ = case.find(8, NO_GUESSES)
    assert len(poses) >= 4
    assert np.abs(se2.between(TRUTH, poses[:4])).max(axis=1).min() < 1e-2
    for pose, m in zip(poses[:4], mass[:4], strict=True):
        images = np.abs(se2.between(pose * [1.0, -1.0, -1.0], poses)).max(axis=1)
        assert images.min() < 1e-2
        assert mass[np.argmin(images)] == pytest.approx(m, abs=1e-3)


def test_candidate_poses_are_distinct_and_respect_the_limit():
    case = pair((0.0, 0.0), 1)
    poses, _, covariance = case.find(20, NO_GUESSES)
    for k, (pose, c) in enumerate(zip(poses, covariance, strict=True)):
        difference = se2.between(pose, poses[k + 1 :])
        assert (np.einsum("ki,ij,kj->k", difference, np.linalg.inv(c), difference) > 9).all()
    for limit in range(1, len(poses) + 1):
        fewer, *_ = case.find(limit, NO_GUESSES)
        np.testing.assert_array_equal(fewer, poses[:limit])


def test_initial_guesses_alone_are_optimized_and_merged():
    case = pair((0.2, -0.1), 0, noise=0.0)
    guesses = se2.compose(TRUTH, np.random.default_rng(0).normal(size=(5, 3)) * 0.05)
    poses, _, _ = case.find(5, guesses, rings=np.zeros((0, 8)))
    assert poses.shape == (1, 3)
    np.testing.assert_allclose(se2.between(TRUTH, poses[0]), 0, atol=1e-3)


def test_there_are_no_candidates_without_rings_or_initial_guesses():
    case = pair((0.2, -0.1), 0)
    found = case.find(5, NO_GUESSES, rings=np.zeros((0, 8)), annuli=np.zeros((0, 7)))
    assert [part.shape for part in found] == [(0, 3), (0,), (0, 3, 3)]


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("graph", _core.Graph([0, 0, 0], [True, False, False])),
        ("graph", _core.Graph([0, 0], [False, True])),
        ("inflated", _core.Graph([0, 0], [True, True])),
        ("rings", np.zeros((1, 7))),
        ("rings", np.full((1, 8), np.nan)),
        ("annuli", np.zeros((2, 8))),
        ("annuli", np.full((1, 7), np.inf)),
        ("guesses", np.zeros(3)),
        ("guesses", np.array([[0.0, np.nan, 0.0]])),
        ("pi", np.zeros(2)),
        ("limit", 0),
    ],
)
def test_errors_name_the_argument(name, value):
    case = pair((0.2, -0.1), 0)
    with pytest.raises(ValueError, match=name):
        case.find(**{"limit": 5, "guesses": NO_GUESSES, name: value})


# ---- costs and evidence ----


@seeds
def test_the_cost_of_a_team_matches_the_reference(seed):
    rng = np.random.default_rng(seed)
    twin = team(rng, robots=2, steps=3)
    starts = twin.poses + 0.2 * rng.normal(size=(5, *twin.poses.shape))
    for start in starts:
        assert twin.core.cost(start) == pytest.approx(twin.reference.cost(start), rel=1e-9)


@pytest.mark.long
@pytest.mark.parametrize(("gauge", "seed"), [("pose", 0), ("world", 1), ("none", 2)])
def test_evidence_matches_dense_algebra(gauge, seed):
    """Check log det(H + Π) and the joint covariance.

    The prior Π has no effect on a fixed pose. With a free gauge, it makes H invertible.
    """
    rng = np.random.default_rng(seed)
    twin = team(rng, robots=2, steps=3, gauge=gauge)
    soft = rng.permutation(len(twin.poses))[:4]
    if twin.reference.fixed.any() and not twin.reference.fixed[soft].any():
        soft[0] = int(np.flatnonzero(twin.reference.fixed)[0])
    pi = rng.uniform(0.5, 2.0, (len(soft), 3))
    select = rng.permutation(len(twin.poses))[:3]
    starts = twin.poses + 0.1 * rng.normal(size=(2, *twin.poses.shape)) * ~twin.reference.fixed[:, None]
    logdet, covariance = twin.core.evidence(starts, select, soft, pi)
    assert logdet.shape == (2,)
    assert covariance.shape == (2, 9, 9)
    for poses, found, joint in zip(starts, logdet, covariance, strict=True):
        h, _ = twin.reference.all_normal_equations(poses, twin.reference.factors)
        h[rows(soft), rows(soft)] += pi.ravel()
        free = twin.reference.free
        inverse = np.zeros_like(h)
        inverse[np.ix_(free, free)] = np.linalg.inv(h[np.ix_(free, free)])
        sign, expected = np.linalg.slogdet(h[np.ix_(free, free)])
        assert sign > 0
        assert found == pytest.approx(expected, rel=1e-8)
        np.testing.assert_allclose(joint, inverse[np.ix_(rows(select), rows(select))], rtol=1e-5, atol=1e-8)


def test_evidence_refuses_an_undetermined_pose_unless_it_has_a_weak_prior():
    graph = _core.Graph([0, 0, 0], [True, False, False])
    graph.add_odometry([], [], np.zeros((0, 3)), np.zeros((0, 3, 3)))
    graph.add_relative_poses([0], [1], np.zeros((1, 3)), np.zeros((1, 3)), np.zeros((1, 3)), np.eye(3)[None])
    poses = np.zeros((1, 3, 3))
    with pytest.raises(ValueError, match="pose 2"):
        graph.evidence(poses, [1], [1], np.ones((1, 3)))
    logdet, covariance = graph.evidence(poses, [1, 2], [2], np.full((1, 3), 4.0))
    assert logdet[0] == pytest.approx(3 * np.log(4.0))
    np.testing.assert_allclose(covariance[0], np.diag([1, 1, 1, 0.25, 0.25, 0.25]), atol=1e-12)


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("poses", np.zeros((3, 3))),
        ("poses", np.full((1, 3, 3), np.nan)),
        ("select", [7]),
        ("soft", [-1]),
        ("information", np.ones((2, 3))),
    ],
)
def test_evidence_errors_name_the_argument(name, value):
    graph = _core.Graph([0, 0, 0], [True, False, False])
    good = {"poses": np.zeros((1, 3, 3)), "select": [1], "soft": [1], "information": np.ones((1, 3))}
    with pytest.raises(ValueError, match=name):
        graph.evidence(**{**good, name: value})
