"""Initial guesses for flip ambiguities: mirror images of the team, of some robots, or of an encounter of two.

Ranges to robots that lie on one line fit equally well on both sides of that line. A robot may be on the wrong side,
together with the robots behind it, and its many ranges keep local optimization from moving it back. Each such
reflection is therefore tried as a separate initial guess. Similarly, when two robots pass close to each other, their
ranges give the distance but not the side. The two solutions differ by a local deformation of both trajectories, which
is too small to appear as different candidate poses.
"""

from collections.abc import Collection, Mapping
from itertools import combinations
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl import se2
from dgorl.estimator.expansion.guesses.shapes import Shapes
from dgorl.estimator.expansion.hypothesis_graph import HypothesisGraph
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.graph.window import Window
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.optimization.residuals import measures_distance
from dgorl.estimator.store.segments import SegmentKey
from dgorl.se2 import Array


def relative_to_first(arrangements: Array) -> Array:
    """Express the m poses of arrangements (B, m, 3) relative to the first of each, which fixes the gauge."""
    return se2.between(arrangements[:, :1], arrangements)


class Reflections:
    """Generates mirrored variations of a hypothesis, whose m rigid trajectories (bodies) must share one frame.

    For each body, it holds the center (m, 2) and the direction (m,) of the principal axis, oriented along its travel.
    For each of the M ranges, it holds both body indices (M,), the end points (M,) as complex numbers, the distance
    (M,), and the height (M,) of the first point above the second. Lengths are in meters.
    """

    def __init__(self, shapes: Shapes) -> None:
        ranged = [s for s in shapes.found if measures_distance(s.kind)]
        self._i = np.concatenate([np.zeros(0, np.int64), *(s.i for s in ranged)])
        self._j = np.concatenate([np.zeros(0, np.int64), *(s.j for s in ranged)])
        self._at_i = np.concatenate([np.zeros(0, complex), *(_to_complex(s.point_i) for s in ranged)])
        self._at_j = np.concatenate([np.zeros(0, complex), *(_to_complex(s.point_j) for s in ranged)])
        self._distance = np.concatenate([np.zeros(0), *(s.distance for s in ranged)])
        self._height = np.concatenate([np.zeros(0), *(s.height for s in ranged)])
        self._neighbors = [set[int]() for _ in range(shapes.size)]
        for i, j in set(zip(self._i.tolist(), self._j.tolist(), strict=True)):
            self._neighbors[i].add(j)
            self._neighbors[j].add(i)
        self._middle, self._angle = _axes(shapes)

    def mirror_image(self) -> Array:
        """Return the rigid motions (1, m, 3) of the m trajectories that best approximate the team's mirror image.

        Ranges distinguish a team from its mirror image only if some paths are curved. Straight paths fit both.
        """
        return self._reflect(self._middle[:1], self._angle[:1])

    def list_other_sides(self) -> list[Array]:
        """Return for each trajectory the rigid motions (W, 3) that mirror it in the line through its neighbors.

        They have W different headings. There are none without such a line.
        """
        alone = np.eye(len(self._neighbors), dtype=bool)
        known, origin, direction = self._lines(alone)
        middle = np.column_stack([self._middle, np.zeros(len(alone))])
        at = se2.compose(self._reflect(origin, direction)[alone], middle)
        turns = np.outer(np.arange(SEARCH.tried_headings), [0.0, 0.0, 2 * np.pi / SEARCH.tried_headings])
        motions = se2.compose(se2.compose(at[:, None], turns), -middle[:, None])
        return [each if is_known else each[:0] for each, is_known in zip(motions, known, strict=True)]

    def mirror_subsets(self) -> Array:
        """Return B sets of rigid motions (B, m, 3) of the m trajectories, each of which mirrors a few of them.

        They are mirrored in the line through the robots to which they have ranges. The sets that fit the ranges best
        come first.
        """
        groups = self._find_groups()
        known, origin, direction = self._lines(groups)
        moved = np.where(groups[known][..., None], self._reflect(origin[known], direction[known]), 0.0)
        best = np.argsort(self._measure_misfits(moved, groups[known]), kind="stable")[: SEARCH.max_reflections]
        return relative_to_first(moved[best])

    def _lines(self, groups: NDArray[np.bool_]) -> tuple[NDArray[np.bool_], Array, Array]:
        """Fit a line through the points to which each of S subsets of the m trajectories has measured ranges.

        ``groups`` (S, m) is the mask of each subset. Returns whether each line is defined (S,), a point on it (S, 2),
        and its direction (S,) in radians. A line needs at least two points. Its direction is their principal axis, θ =
        ½ atan2(2 s_xy, s_xx − s_yy).
        """
        points = np.concatenate([self._at_i, self._at_j])
        middle = points.mean() if len(points) else 0j
        x = points.real - middle.real
        y = points.imag - middle.imag
        size = len(self._neighbors)
        pairs = np.concatenate([self._j * size + self._i, self._i * size + self._j])
        moments = np.array([np.bincount(pairs, each, size * size) for each in (None, x, y, x * x, y * y, x * y)])
        sums = (groups[:, :, None] & ~groups[:, None]).reshape(-1, size * size) @ moments.T
        count = sums[:, 0]
        sums = sums[:, 1:] / np.maximum(count, 1.0)[:, None]
        mean_x, mean_y, xx, yy, xy = sums.T
        direction = np.arctan2(2 * (xy - mean_x * mean_y), xx - mean_x**2 - yy + mean_y**2) / 2
        return count >= 2, sums[:, :2] + np.array([middle.real, middle.imag]), direction

    def _reflect(self, origin: Array, direction: Array) -> Array:
        """Return the rigid motions (S, m, 3) that approximately mirror the m trajectories in each of S lines.

        The lines pass through ``origin`` (S, 2) at the angles ``direction`` (S,) in radians.
        """
        turn = se2.rotation(direction)
        origin = origin[:, None]
        image = (self._middle - origin) @ turn * np.array([1.0, -1.0]) @ turn.swapaxes(1, 2) + origin
        theta = se2.wrap(2 * (direction[:, None] - self._angle))
        moved = image - np.einsum("sbij,bj->sbi", se2.rotation(theta), self._middle)
        return np.concatenate([moved, theta[..., None]], axis=2)

    def _measure_misfits(self, arrangements: Array, is_moved: NDArray[np.bool_]) -> Array:
        """Return by how many meters each of S arrangements (S, m, 3) raises the sum of the clipped range errors.

        They move only the marked trajectories (S, m).
        """
        which, rows = np.nonzero(is_moved[:, self._i] | is_moved[:, self._j])
        shifts = _to_complex(arrangements).ravel()
        turns = np.exp(1j * arrangements[..., 2]).ravel()
        i = which * len(self._neighbors) + self._i[rows]
        j = which * len(self._neighbors) + self._j[rows]
        apart = shifts[i] + turns[i] * self._at_i[rows] - shifts[j] - turns[j] * self._at_j[rows]
        before = self._clip_errors(self._at_i - self._at_j, slice(None))
        return np.bincount(which, self._clip_errors(apart, rows) - before[rows], len(arrangements)).astype(float)

    def _clip_errors(self, apart: NDArray[np.complex128], rows: Indices | slice) -> Array:
        expected = np.sqrt(apart.real**2 + apart.imag**2 + self._height[rows] ** 2)
        return np.asarray(np.minimum(np.abs(expected - self._distance[rows]), SEARCH.max_reflection_error_m))

    def _find_groups(self) -> NDArray[np.bool_]:
        """Return the masks (S, m) of the subsets of the m trajectories that could be mirrored on their own.

        A subset either has up to three trajectories that ranges connect, or is connected to the rest through only two
        others.
        """
        size = len(self._neighbors)
        parts: list[tuple[int, ...]] = []
        for few in range(1, 4 if size <= SEARCH.max_bodies_for_triples else 3):
            parts += filter(self._is_connected, combinations(range(size), few))
            if few == 2:
                parts += [part for cut in combinations(range(size), 2) for part in self._split_without(cut)]
        parts = [part for part in dict.fromkeys(parts) if 2 * len(part) <= size]
        groups = np.zeros((len(parts), size), bool)
        groups[[row for row, part in enumerate(parts) for _ in part], [k for part in parts for k in part]] = True
        return groups

    def _is_connected(self, part: tuple[int, ...]) -> bool:
        """Return whether ranges connect the trajectories with these indices, of which there are at most three."""
        return sum([b in self._neighbors[a] for a, b in combinations(part, 2)]) >= len(part) - 1

    def _split_without(self, cut: tuple[int, ...]) -> list[tuple[int, ...]]:
        """Return the connected sets of trajectories that remain without ``cut``, or an empty list if there is one."""
        left = set(range(len(self._neighbors))).difference(cut)
        parts = []
        while left:
            part = [min(left)]
            left.remove(part[0])
            for body in part:
                reached = self._neighbors[body] & left
                left -= reached
                part.extend(reached)
            parts.append(tuple(sorted(part)))
        return parts if len(parts) > 1 else []


def _to_complex(poses: Array) -> NDArray[np.complex128]:
    return poses[..., 0] + 1j * poses[..., 1]


def _axes(shapes: Shapes) -> tuple[Array, Array]:
    """Return the center (m, 2) of each rigid trajectory, and the angle (m,) of its principal axis along its travel."""
    is_own = shapes.graph.body == np.arange(shapes.size)[:, None]
    shares = is_own / is_own.sum(axis=1, keepdims=True)
    positions = _to_complex(shapes.poses)
    middle = shares @ positions
    angle = np.angle(shares @ (positions - middle[shapes.graph.body]) ** 2) / 2
    is_reversed = (shares @ np.exp(1j * shapes.poses[:, 2]) * np.exp(-1j * angle)).real < 0
    return np.column_stack([middle.real, middle.imag]), angle + np.pi * is_reversed


class ClosePass(NamedTuple):
    """The closest approach of two robots: their distance in meters, the keyframe, and the vector between them.

    ``apart`` (2,) is the position of the second robot minus that of the first.
    """

    distance: float
    pair: tuple[SegmentKey, SegmentKey]
    keyframe: int
    apart: Array


Layout = Mapping[SegmentKey, tuple[int, int, int]]
"""For every segment, the index of its first pose, its first keyframe and its number of poses."""


def find_close_passes(
    layout: Layout, poses: Array, oldest: int, sighted: Collection[tuple[SegmentKey, SegmentKey]] = ()
) -> list[ClosePass]:
    """Return the few closest approaches of two robots from the keyframe ``oldest`` on, the closest first.

    ``poses`` (N, 3) holds the trajectories. Two robots that are close and still approaching count as passing now. The
    pairs in ``sighted`` are skipped, because a bearing shows whether they passed on the left or on the right.
    """
    passes = list_close_passes(layout, poses, oldest)
    return [each for each in passes if each.pair not in sighted and not each.pair[0].beacon][: SEARCH.max_close_passes]


def list_close_passes(layout: Layout, poses: Array, oldest: int) -> list[ClosePass]:
    """Return every close local minimum of a pair's distance after the keyframe ``oldest``, the closest first."""
    keys, (_, firsts, counts) = tuple(layout), np.transpose(list(layout.values()))
    paths = np.full((len(keys), (firsts + counts).max() - (base := int(firsts.min())) + 1, 2), np.nan)
    for path, (offset, first, count) in zip(paths, layout.values(), strict=True):
        path[first - base : first - base + count] = poses[offset : offset + count, :2]
    (a, b), start = np.triu_indices(len(keys), 1), max(oldest, base)
    apart = paths[b, start - base :] - paths[a, start - base :]
    d = np.sqrt(apart[..., 0] ** 2 + apart[..., 1] ** 2)
    is_pass = (d[:, 1:-1] < SEARCH.close_pass_distance_m) & (d[:, 1:-1] <= d[:, :-2]) & ~(d[:, 1:-1] >= d[:, 2:])
    found = sorted((float(d[pair, k + 1]), pair, k + 1) for pair, k in np.argwhere(is_pass).tolist())
    return [ClosePass(least, (keys[a[pair]], keys[b[pair]]), start + k, apart[pair, k]) for least, pair, k in found]


def close_passes_in(window: Window, poses: Array, oldest: int) -> list[ClosePass]:
    """Return the closest approaches of two robots or beacons in a window, except where a bearing was measured."""
    return find_close_passes(window.layout, poses, oldest, _sighted_beacons(window))


def _sighted_beacons(window: Window) -> set[tuple[SegmentKey, SegmentKey]]:
    """Return the pairs of a robot and a beacon to which it has measured a bearing. These have no flip ambiguity."""
    keys = tuple(window.layout)
    if not any(key.beacon for key in keys):
        return set()
    segment = window.owner
    codes = [segment[s.i] * len(keys) + segment[s.j] for s in window.problem.scalars if not measures_distance(s.kind)]
    pairs = {divmod(code, len(keys)) for each in codes for code in set(each.tolist())}
    return {(keys[a], keys[b]) for a, b in pairs if keys[b].beacon}


def flipped_guesses(graph: HypothesisGraph, poses: Array, found: list[ClosePass]) -> Array:
    """Return initial guesses (B, N, 3) in which two robots pass each other with left and right reversed.

    There is one guess for each encounter in ``found``. It bends both trajectories in ``poses`` (N, 3) so that the
    robots exchange positions at their closest approach. A beacon stays where it is.
    """
    starts = np.tile(poses, (len(found), 1, 1))
    for start, close_pass in zip(starts, found, strict=True):
        # A beacon is always second in its pair, and it stays where it is.
        for key, sign in zip(close_pass.pair, (2.0, 0.0) if close_pass.pair[1].beacon else (1.0, -1.0), strict=True):
            offset, first, count = graph.window.layout[key]
            weight = np.exp(
                -0.5 * ((first + np.arange(count) - close_pass.keyframe) / SEARCH.deformation_sigma_keyframes) ** 2
            )
            start[offset : offset + count, :2] += sign * weight[:, None] * close_pass.apart
    return starts
