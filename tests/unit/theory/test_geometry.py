"""The geometric observability test, on degenerate motions and against finite differences."""

from collections.abc import Callable

import numpy as np
import pytest

from dgorl import se2
from dgorl.research.theory.geometry import Bars, edge_information, edge_ranks, geometry, rank_of
from tests.support.spectral import spectrally_observable

Array = np.ndarray


def all_pair_constraints(paths: Array) -> Bars:
    """Return a distance constraint (bar) between every two of the n paths (n, T, 2) at every time."""
    n, steps, _ = paths.shape
    i, j = (np.repeat(side, steps) for side in np.triu_indices(n, 1))
    t = np.tile(np.arange(steps), len(i) // steps)
    ones = np.ones(len(i))
    return Bars(i, j, paths[i, t], paths[j, t], ones, paths[:, -1], 0.0 * ones)


# Degenerate pairs: the paths of both robots, and the rank of their information matrix.

TIME = np.linspace(0.0, 10.0, 21)[:, None]
Rng = np.random.Generator


def unit(rng: Rng) -> Array:
    angle = rng.uniform(-np.pi, np.pi)
    return np.array([np.cos(angle), np.sin(angle)])


def random_position(rng: Rng) -> Array:
    return rng.uniform(-10, 10, 2)


def random_path(rng: Rng) -> Array:
    heading = np.cumsum(rng.uniform(-0.5, 0.5, len(TIME))) + rng.uniform(-np.pi, np.pi)
    return random_position(rng) + np.cumsum(np.column_stack([np.cos(heading), np.sin(heading)]), axis=0) / 2


def line(rng: Rng) -> Array:
    return random_position(rng) + rng.uniform(0.3, 1.0) * TIME * unit(rng)


def circle(rng: Rng) -> Array:
    angle = rng.uniform(0.3, 0.8) * TIME + rng.uniform(-np.pi, np.pi)
    return random_position(rng) + rng.uniform(1, 3) * np.hstack([np.cos(angle), np.sin(angle)])


def stationary(rng: Rng) -> Array:
    return random_position(rng) + 0 * TIME


def parallel(rng: Rng) -> tuple[Array, Array]:
    path = 0.5 * TIME * unit(rng)
    return random_position(rng) + path, random_position(rng) + path


def translated(rng: Rng) -> tuple[Array, Array]:
    path = random_path(rng)
    return path, path + random_position(rng)


def constant_bearing(rng: Rng) -> tuple[Array, Array]:
    path = random_path(rng)
    return path, path + (3 + np.abs(np.cumsum(rng.normal(size=TIME.shape), axis=0))) * unit(rng)


def in_column(rng: Rng) -> tuple[Array, Array]:
    along = unit(rng)
    path = random_position(rng) + 0.5 * TIME * along
    return path, path + rng.uniform(2, 9) * along


def crossing_lines(rng: Rng) -> tuple[Array, Array]:
    """Return two straight paths. Robots on a collision course keep their bearing, which is a case of lower rank."""
    while True:
        a, b = line(rng), line(rng)
        (x, y), (u, v) = (b - a)[[0, -1]]
        if abs(x * v - y * u) > 0.2 * np.hypot(x, y) * np.hypot(u, v):
            return a, b


def each(a: Callable[[Rng], Array], b: Callable[[Rng], Array]) -> Callable[[Rng], tuple[Array, Array]]:
    return lambda rng: (a(rng), b(rng))


PAIRS = {
    "one static or spinning": (each(random_path, stationary), 2),
    "parallel at equal velocity": (parallel, 2),
    "identical translated curves": (translated, 2),
    "constant bearing": (constant_bearing, 2),
    "both static": (each(stationary, stationary), 1),
    "equal velocity along the line of sight": (in_column, 1),
    "random": (each(random_path, random_path), 3),
    "crossing straight lines": (crossing_lines, 3),
    "circle and circle": (each(circle, circle), 3),
    "straight and circle": (each(line, circle), 3),
}


@pytest.mark.parametrize("name", PAIRS)
def test_rank_of_a_pair(name: str) -> None:
    make, rank = PAIRS[name]
    for seed in range(100):
        b = all_pair_constraints(np.array(make(np.random.default_rng(seed))))
        assert rank_of(edge_information(b, (0, 1))) == rank, seed
        assert edge_ranks(b) == {(0, 1): rank}, seed
        result = geometry(b)
        assert (result.rank, result.full) == (rank, 3), seed
        assert result.observable == (rank == 3)


def moved_constraints(paths: Array, b: Bars, motion: Array, scale: float) -> Bars:
    """Return the distance constraints after moving each path rigidly by its ``motion`` (x, y, ``scale`` · θ)."""
    moved = []
    for robot, path in enumerate(paths):
        x, y, turn = motion[robot]
        R, origin = se2.rotation(turn / scale), b.origin[robot]
        moved.append((path - origin) @ R.T + origin + [x, y])
    return all_pair_constraints(np.array(moved))


@pytest.mark.parametrize("name", [name for name, (_, rank) in PAIRS.items() if rank < 3])
def test_null_motions_keep_all_ranges(name: str) -> None:
    paths = np.array(PAIRS[name][0](np.random.default_rng(7)))
    b = all_pair_constraints(paths)
    result = geometry(b)
    assert not result.null[:, 0].any()
    for motion in result.null:
        assert np.linalg.norm(motion) == pytest.approx(1.0)
        step = 1e-4
        ahead, back = (moved_constraints(paths, b, s * motion, result.scale).distance for s in (step, -step))
        np.testing.assert_allclose((ahead - back) / (2 * step), 0.0, atol=1e-6)


def test_rows_are_derivatives_of_ranges() -> None:
    rng = np.random.default_rng(3)
    paths = np.array([random_path(rng), random_path(rng), random_path(rng)])
    b = all_pair_constraints(paths)
    row_i, row_j = b.rows()
    motion, step = rng.normal(size=(3, 3)), 1e-5
    ahead, back = (moved_constraints(paths, b, s * motion, b.scale).distance for s in (step, -step))
    predicted = (row_i * motion[b.i]).sum(1) + (row_j * motion[b.j]).sum(1)
    np.testing.assert_allclose(predicted, (ahead - back) / (2 * step), atol=1e-8)


def test_rank_tolerance_is_the_square_of_noise_over_distance() -> None:
    rng = np.random.default_rng(0)
    for _ in range(50):
        a, b = parallel(rng)
        sigma, distance = 0.05, np.linalg.norm(a - b, axis=1).mean()
        noisy = np.array([a, b]) + sigma * rng.normal(size=(2, *a.shape))
        information = edge_information(all_pair_constraints(noisy), (0, 1))
        assert rank_of(information) == 3
        assert rank_of(information, 8 * (sigma / distance) ** 2) <= 2


def test_the_spectral_test_does_not_apply_to_ranges() -> None:
    """It passes for parallel motion and for a stationary robot, which ranges cannot resolve."""
    rng = np.random.default_rng(0)
    velocity = np.tile(unit(rng), (2, 1))
    assert spectrally_observable(np.array([[0, 1]]), rng.normal(size=(2, 2)), velocity)
    assert not geometry(all_pair_constraints(np.array(parallel(rng)))).observable
