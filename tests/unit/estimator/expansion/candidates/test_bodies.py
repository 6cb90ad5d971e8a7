"""The search for candidate poses treats each trajectory as a rigid body.

These tests cover how measurements between the bodies are averaged in time bins, how odometry noise inflates their σ,
and how the bodies are mirrored.
"""

from types import SimpleNamespace

import numpy as np
import pytest

from dgorl import se2
from dgorl.estimator.expansion.candidates.bodies import Drift, bin_measurements, body_graph, drift
from dgorl.estimator.expansion.guesses.reflections import Reflections
from dgorl.estimator.expansion.guesses.shapes import Shapes
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.problem import Loss, Problem, Scalars
from dgorl.estimator.optimization.residuals import slopes

Array = np.ndarray
RADIO = (-38.0, 2.7)
COUNT = 40
"""The number of poses in each of the two trajectories."""


def problem(*scalars: Scalars, sigma: float = 0.0) -> Problem:
    """Return two straight trajectories along x and y. ``sigma`` is the position and heading noise per step."""
    along = 0.25 * np.arange(COUNT)
    a = np.column_stack([along, np.zeros(COUNT), np.zeros(COUNT)])
    b = np.column_stack([np.zeros(COUNT), along, np.full(COUNT, np.pi / 2)])
    i = np.concatenate([np.arange(COUNT - 1), COUNT + np.arange(COUNT - 1)])
    information = np.broadcast_to(np.eye(3) / max(sigma, 1e-9) ** 2, (len(i), 3, 3))
    odometry = (i, i + 1, np.tile([0.25, 0.0, 0.0], (len(i), 1)), information)
    fixed = np.arange(2 * COUNT) == 0
    slots = np.tile(np.arange(COUNT), 2)
    return Problem(slots, fixed, np.concatenate([a, b]), odometry, tuple(scalars), radio=RADIO)


def random_measurements(
    rng: np.random.Generator, kind: str, per_pose: int = 1, swap: float = 0.5
) -> tuple[Scalars, Array]:
    """Return measurements in both directions between the trajectories, at random offsets, and their timestamps."""
    k = np.repeat(np.arange(COUNT), per_pose)
    swapped = rng.random(len(k)) < swap
    i, j = np.where(swapped, COUNT + k, k), np.where(swapped, k, COUNT + k)
    at_i, at_j = 0.1 * rng.normal(size=(2, len(k), 3))
    low, high = {"range": (3, 9), "rssi": (-65, -50), "bearing": (-3, 3)}[kind]
    value, sigma = rng.uniform(low, high, len(k)), rng.uniform(0.1, 0.3, len(k))
    height = np.zeros(len(k)) if kind == "bearing" else rng.normal(size=len(k))
    return Scalars(kind, i, j, at_i, at_j, height, value, sigma, Loss("none", 1.0)), k / 2


BODY = np.repeat([0, 1], COUNT)
SEGMENTS = [(0, COUNT), (COUNT, COUNT)]


@pytest.mark.parametrize("kind", ["range", "rssi"])
def test_measurements_in_a_bin_are_averaged(kind):
    """Points, heights and values are averaged, σ falls with √n, and i is the body with the lower index."""
    rng = np.random.default_rng(0)
    s, stamps = random_measurements(rng, kind, per_pose=2)
    p = problem(s)
    (binned,) = bin_measurements(p, (stamps,), BODY, p.initial, drift(p, SEGMENTS))
    assert (binned.i == 0).all()
    assert (binned.j == 1).all()
    width = max(np.ptp(stamps) / SEARCH.time_bins, SEARCH.min_bin_width_s)
    bins = np.floor(stamps / width).astype(int)
    assert len(binned.value) == len(set(bins)) < len(stamps)
    end_i, end_j = se2.compose(p.initial[s.i], s.at_i), se2.compose(p.initial[s.j], s.at_j)
    forward = (s.i < s.j)[:, None]
    on_a, on_b = np.where(forward, end_i, end_j), np.where(forward, end_j, end_i)
    height = np.where(forward[:, 0], s.height, -s.height)  # The height of body a's point above body b's.
    for row, b in enumerate(sorted(set(bins))):
        rows = bins == b
        np.testing.assert_allclose(binned.value[row], s.value[rows].mean())
        np.testing.assert_allclose(binned.point_i[row], on_a[rows].mean(axis=0), atol=1e-12)
        np.testing.assert_allclose(binned.point_j[row], on_b[rows].mean(axis=0), atol=1e-12)
        np.testing.assert_allclose(binned.height[row], height[rows].mean())
        np.testing.assert_allclose(binned.sigma[row], np.sqrt(np.sum(s.sigma[rows] ** 2)) / rows.sum(), rtol=1e-6)
    distance = binned.value if kind == "range" else 10 ** ((RADIO[0] - binned.value) / (10 * RADIO[1]))
    np.testing.assert_allclose(binned.distance, distance)
    expected = 1.0 if kind == "range" else 10 * RADIO[1] / np.log(10) / distance
    np.testing.assert_allclose(binned.slope, np.broadcast_to(expected, len(distance)))


def test_bearings_are_subsampled_and_keep_their_observer():
    rng = np.random.default_rng(1)
    s, stamps = random_measurements(rng, "bearing")
    p = problem(s)
    (binned,) = bin_measurements(p, (stamps,), BODY, p.initial, drift(p, SEGMENTS))
    assert {(0, 1), (1, 0)} == set(zip(binned.i.tolist(), binned.j.tolist(), strict=True))
    for i, value, sigma, point in zip(binned.i, binned.value, binned.sigma, binned.point_i, strict=True):
        (rows,) = np.flatnonzero((s.value == value) & (BODY[s.i] == i))
        assert sigma == pytest.approx(s.sigma[rows])
        np.testing.assert_allclose(point, se2.compose(p.initial[s.i[rows]], s.at_i[rows]))
    assert np.isnan(binned.distance).all()


def test_only_measurements_between_two_different_bodies_are_used():
    rng = np.random.default_rng(2)
    s, stamps = random_measurements(rng, "range")
    p = problem(s)
    noise = drift(p, SEGMENTS)
    assert bin_measurements(p, (stamps,), np.zeros_like(BODY), p.initial, noise) == []
    assert bin_measurements(p, (stamps,), np.where(BODY == 0, 0, -1), p.initial, noise) == []


def test_drift_accumulates_along_each_segment():
    p = problem(sigma=0.1)
    binned = drift(p, SEGMENTS)
    for first, count in SEGMENTS:
        np.testing.assert_allclose(binned.position[first : first + count], 0.01 * np.arange(count), atol=1e-12)
        np.testing.assert_allclose(binned.heading[first : first + count], 0.01 * np.arange(count), atol=1e-12)
        assert (binned.middle[first : first + count] == first + count // 2).all()


@pytest.mark.parametrize("kind", ["range", "rssi"])
def test_sigma_includes_odometry_noise(kind):
    """The added variance is smallest at the middle of the trajectories. For RSSI, it is converted to dB."""
    rng = np.random.default_rng(3)
    s, stamps = random_measurements(rng, kind, swap=0.0)
    p = problem(s)
    noise_free = drift(p, SEGMENTS)
    growth = 0.01 * np.arange(COUNT)
    noisy = Drift(np.tile(growth, 2), np.zeros(2 * COUNT), noise_free.middle)
    (plain,) = bin_measurements(p, (stamps,), BODY, p.initial, noise_free)
    (wide,) = bin_measurements(p, (stamps,), BODY, p.initial, noisy)
    added_variance = (wide.sigma**2 - plain.sigma**2) / plain.slope**2
    width = max(np.ptp(stamps) / SEARCH.time_bins, SEARCH.min_bin_width_s)
    bins = np.floor(stamps / width).astype(int)
    from_middle = np.abs(growth - growth[COUNT // 2])
    expected = [2 * SEARCH.odometry_variance_factor * from_middle[bins == b].mean() for b in sorted(set(bins))]
    np.testing.assert_allclose(added_variance, expected, atol=1e-9)


def test_heading_noise_increases_sigma_far_from_the_middle_of_a_segment():
    rng = np.random.default_rng(4)
    s, stamps = random_measurements(rng, "range", swap=0.0)
    p = problem(s)
    noise_free = drift(p, SEGMENTS)
    turning = Drift(noise_free.position, np.tile(0.01 * np.arange(COUNT), 2), noise_free.middle)
    (plain,) = bin_measurements(p, (stamps,), BODY, p.initial, noise_free)
    (wide,) = bin_measurements(p, (stamps,), BODY, p.initial, turning)
    added_variance = wide.sigma**2 - plain.sigma**2
    assert added_variance[len(added_variance) // 2] < 0.01 * added_variance[0]
    assert added_variance[0] == pytest.approx(
        2 * SEARCH.odometry_variance_factor * 0.2 * (0.25 * COUNT / 2) ** 2 / 2, rel=0.1
    )


@pytest.mark.parametrize("kind", ["range", "rssi", "bearing"])
def test_slopes_are_derivatives(kind):
    distance = np.array([2.0, 5.0, 8.0])
    if kind == "bearing":
        expected = np.full(3, 1 / 5)
    else:
        value = (lambda d: d) if kind == "range" else (lambda d: -RADIO[0] + 10 * RADIO[1] * np.log10(d))
        expected = (value(distance + 1e-6) - value(distance - 1e-6)) / 2e-6
    np.testing.assert_allclose(slopes(kind, distance, RADIO), expected, rtol=1e-6)


@pytest.mark.parametrize("kind", ["range", "rssi", "bearing"])
def test_the_body_graph_weights_measurements_by_their_sigma(kind):
    """The cost is ½ Σ (e/σ)². An inflation in m² is scaled by the squared slope and added to σ²."""
    rng = np.random.default_rng(5)
    s, stamps = random_measurements(rng, kind)
    p = problem(s)
    (binned,) = bin_measurements(p, (stamps,), BODY, p.initial, drift(p, SEGMENTS))
    body_poses = np.array([[0.0, 0.0, 0.0], [4.0, 3.0, 0.7]])
    end_i, end_j = se2.compose(body_poses[binned.i], binned.point_i), se2.compose(body_poses[binned.j], binned.point_j)
    d = np.hypot(np.linalg.norm((end_i - end_j)[:, :2], axis=1), binned.height)
    if kind == "bearing":
        relative = se2.between(end_i, end_j)
        e = se2.wrap(np.arctan2(relative[:, 1], relative[:, 0]) - binned.value)
    else:
        e = (d if kind == "range" else RADIO[0] - 10 * RADIO[1] * np.log10(d)) - binned.value
    inflate = rng.uniform(0, 2, len(e))
    for added_variance in (None, inflate):
        sigma = np.sqrt(binned.sigma**2 + (0 if added_variance is None else binned.slope**2 * added_variance))
        cost = body_graph([binned], 2, RADIO, added_variance).cost(body_poses)
        assert cost == pytest.approx(np.sum((e / sigma) ** 2) / 2, rel=1e-9)


# ---- the mirror image ----


def shapes_of(starts: Array, reverse: tuple[bool, ...], curve: float = 0.0) -> Shapes:
    """Return straight paths of 10 poses from ``starts`` (m, 3), driven forward or in ``reverse``, as rigid bodies."""
    poses = []
    for start, is_reversed in zip(starts, reverse, strict=True):
        step = [-0.5 if is_reversed else 0.5, 0.0, curve]
        path = [start]
        for _ in range(9):
            path.append(se2.compose(path[-1], step))
        poses += path
    body = np.repeat(np.arange(len(starts)), 10)
    hypothesis_set = SimpleNamespace(
        body=body, bodies=tuple((k,) for k in range(len(starts))), window=SimpleNamespace(world=None)
    )
    return Shapes(hypothesis_set, np.array(poses), (0, 0), [])


@pytest.mark.parametrize("reverse", [(False,) * 3, (True, False, True)])
@pytest.mark.parametrize("seed", range(4))
def test_the_mirror_image_reflects_about_the_path_of_the_reference(seed, reverse):
    rng = np.random.default_rng(seed)
    starts = np.column_stack([rng.uniform(-9, 9, (3, 2)), rng.uniform(-np.pi, np.pi, 3)])
    shapes = shapes_of(starts, reverse)
    (image,) = shapes.starts(Reflections(shapes).mirror_image())
    own = shapes.graph.body == 0
    np.testing.assert_allclose(se2.between(shapes.poses[own], image[own]), 0, atol=1e-9)
    before, after = se2.between(starts[0], shapes.poses), se2.between(starts[0], image)
    np.testing.assert_allclose(after[:, :2], before[:, :2] * [1, -1], atol=1e-9)
    np.testing.assert_allclose(se2.wrap(after[:, 2] + before[:, 2]), 0, atol=1e-9)
    assert np.abs(before[~own, 1]).max() > 0.5


def test_mirroring_preserves_the_shape_of_a_curved_path():
    """Odometry distinguishes left from right, so a body is moved to the mirrored pose but is not reflected."""
    starts = np.array([[0.0, 0.0, 0.0], [3.0, 4.0, 1.0]])
    shapes = shapes_of(starts, (False, False), curve=0.1)
    (image,) = shapes.starts(Reflections(shapes).mirror_image())
    motion = se2.between(image[10:19], image[11:20])
    np.testing.assert_allclose(motion, np.tile([0.5, 0.0, 0.1], (9, 1)), atol=1e-9)
    # The centroid of the path moves to the other side of the reference's line.
    axis = np.linalg.svd(shapes.poses[:10, :2] - shapes.poses[:10, :2].mean(axis=0))[2][0]
    normal, middle = np.array([-axis[1], axis[0]]), shapes.poses[:10, :2].mean(axis=0)
    sides = [(path[10:, :2].mean(axis=0) - middle) @ normal for path in (shapes.poses, image)]
    assert sides[1] == pytest.approx(-sides[0], abs=1e-9)


def test_initial_guesses_do_not_move_the_world_frame():
    """Initial guesses are expressed relative to the body that contains the world frame."""
    starts = np.array([[0.0, 0.0, 0.0], [3.0, 4.0, 1.0]])
    shapes = shapes_of(starts, (False, False))
    shapes.graph.window.world = 10  # The first pose of body 1 represents the world frame.
    guess = np.array([[[1.0, 2.0, 0.3], [-4.0, 5.0, -1.0]]])
    (binned,) = shapes.starts(guess)
    np.testing.assert_allclose(binned[10:], shapes.poses[10:], atol=1e-12)
    expected = se2.compose(se2.between(guess[0, 1], guess[0, 0]), shapes.poses[:10])
    np.testing.assert_allclose(binned[:10], expected, atol=1e-12)
