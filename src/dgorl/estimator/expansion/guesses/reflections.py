"""Initial guesses for flip ambiguities: mirror images of the team, of some robots, or of an encounter of two.

Ranges to robots that lie on one line fit equally well on both sides of that line. A robot may be on the wrong side,
together with the robots behind it, and its many ranges keep local optimization from moving it back. Each such
reflection is therefore tried as a separate initial guess. Similarly, when two robots pass close to each other, their
ranges give the distance but not the side. The two solutions differ by a local deformation of both trajectories, which
is too small to appear as different candidate poses.
"""

from collections.abc import Collection, Iterator, Mapping
from itertools import combinations
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl import se2
from dgorl.estimator.expansion.guesses.shapes import Shapes
from dgorl.estimator.expansion.hypothesis_graph import HypothesisGraph
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.graph.window import Window
from dgorl.estimator.optimization.residuals import measures_distance
from dgorl.estimator.store.segments import SegmentKey
from dgorl.se2 import Array


def relative_to_first(arrangement: Array) -> Array:
    """Express m poses (m, 3) relative to the first of them, which fixes the gauge."""
    return se2.between(np.broadcast_to(arrangement[0], arrangement.shape), arrangement)


class Reflections:
    """Generates mirrored variations of a hypothesis, whose m rigid trajectories (bodies) must share one frame.

    For each body, it holds the center (m, 2) and the direction (m,) of the principal axis, oriented along its travel.
    For each of the M ranges, it holds both body indices (M,), the end points (M, 3) in the common frame, the distance
    (M,), and the height (M,) of the first point above the second. Lengths are in meters.
    """

    def __init__(self, shapes: Shapes) -> None:
        ranged = [s for s in shapes.found if measures_distance(s.kind)]
        self._i = np.concatenate([np.zeros(0, np.int64), *(s.i for s in ranged)])
        self._j = np.concatenate([np.zeros(0, np.int64), *(s.j for s in ranged)])
        self._at_i = np.concatenate([np.zeros((0, 3)), *(s.point_i for s in ranged)])
        self._at_j = np.concatenate([np.zeros((0, 3)), *(s.point_j for s in ranged)])
        self._distance = np.concatenate([np.zeros(0), *(s.distance for s in ranged)])
        self._height = np.concatenate([np.zeros(0), *(s.height for s in ranged)])
        self._linked = np.zeros((shapes.size, shapes.size), bool)
        self._linked[self._i, self._j] = self._linked[self._j, self._i] = True
        self._middle, self._angle = _axes(shapes)

    def mirror_image(self) -> Array:
        """Return the rigid motions (1, m, 3) of the m trajectories that best approximate the team's mirror image.

        Ranges distinguish a team from its mirror image only if some paths are curved. Straight paths fit both.
        """
        return self._reflect(self._middle[:1], self._angle[:1])

    def other_side(self, j: int) -> Array:
        """Return rigid motions (W, 3) that mirror trajectory j in the line through its neighbors, with W headings."""
        known, origin, direction = self._lines(np.arange(len(self._linked))[None] == j)
        if not known[0]:
            return np.zeros((0, 3))
        there = self._reflect(origin, direction)[0, j]
        turns = np.arange(SEARCH.tried_headings) * 2 * np.pi / SEARCH.tried_headings
        at = se2.compose(there, np.array([*self._middle[j], 0.0]))
        spun = se2.compose(at, np.column_stack([np.zeros((SEARCH.tried_headings, 2)), turns]))
        return se2.compose(spun, np.array([*-self._middle[j], 0.0]))

    def mirror_subsets(self) -> Array:
        """Return B sets of rigid motions (B, m, 3) of the m trajectories, each of which mirrors a few of them.

        They are mirrored in the line through the robots to which they have ranges. The sets that fit the ranges best
        come first.
        """
        groups = np.array(list(self._find_groups())).reshape(-1, len(self._linked))
        known, origin, direction = self._lines(groups)
        moved = np.where(groups[known][..., None], self._reflect(origin[known], direction[known]), 0.0)
        best = np.argsort([self._misfit(arrangement) for arrangement in moved], kind="stable")[: SEARCH.max_reflections]
        return np.array([relative_to_first(moved[k]) for k in best]).reshape(-1, len(self._linked), 3)

    def _lines(self, groups: NDArray[np.bool_]) -> tuple[NDArray[np.bool_], Array, Array]:
        """Fit a line through the points to which each of S subsets of the m trajectories has measured ranges.

        ``groups`` (S, m) is the mask of each subset. Returns whether each line is defined (S,), a point on it (S, 2),
        and its direction (S,) in radians. A line needs at least two points. Its direction is their principal axis, θ =
        ½ atan2(2 s_xy, s_xx − s_yy).
        """
        i, j = groups[:, self._i], groups[:, self._j]
        is_neighbor = np.concatenate([~i & j, i & ~j], axis=1).astype(float)
        points = np.concatenate([self._at_i[:, :2], self._at_j[:, :2]])
        middle = points.mean(axis=0) if len(points) else np.zeros(2)
        x, y = (points - middle).T
        count = is_neighbor.sum(axis=1)
        sums = is_neighbor @ np.column_stack([x, y, x * x, y * y, x * y]) / np.maximum(count, 1.0)[:, None]
        mean_x, mean_y, xx, yy, xy = sums.T
        direction = np.arctan2(2 * (xy - mean_x * mean_y), xx - mean_x**2 - yy + mean_y**2) / 2
        return count >= 2, sums[:, :2] + middle, direction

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

    def _misfit(self, arrangement: Array) -> float:
        """Return the mean clipped range error in meters when the m trajectories have the poses (m, 3)."""
        at_i = se2.compose(arrangement[self._i], self._at_i)[:, :2]
        at_j = se2.compose(arrangement[self._j], self._at_j)[:, :2]
        off = np.abs(np.hypot(np.hypot(*(at_i - at_j).T), self._height) - self._distance)
        return float(np.minimum(off, SEARCH.max_reflection_error_m).mean())

    def _find_groups(self) -> Iterator[NDArray[np.bool_]]:
        """Yield a mask (m,) for each subset of the m trajectories that could be mirrored on its own.

        A subset either has up to three trajectories that ranges connect, or is connected to the rest through only two
        others.
        """
        size = len(self._linked)
        known: set[tuple[int, ...]] = set()
        for few in range(1, 4 if size <= SEARCH.max_bodies_for_triples else 3):
            parts = [list(part) for part in combinations(range(size), few) if self._is_connected(part)]
            if few == 2:
                parts += [part for cut in combinations(range(size), 2) for part in self._split_without(cut)]
            for part in map(tuple, parts):
                if part in known or 2 * len(part) > size:
                    continue
                known.add(part)
                side = np.zeros(size, bool)
                side[list(part)] = True
                yield side

    def _is_connected(self, part: tuple[int, ...]) -> bool:
        """Return whether ranges connect the trajectories with these indices, of which there are at most three."""
        return bool(self._linked[np.ix_(part, part)].sum() >= 2 * (len(part) - 1))

    def _split_without(self, cut: tuple[int, ...]) -> list[list[int]]:
        """Return the connected sets of trajectories that remain without ``cut``, or an empty list if there is one."""
        left = set(range(len(self._linked))) - set(cut)
        parts = []
        while left:
            part, reach = set(), {min(left)}
            while reach:
                part |= reach
                reach = {int(b) for b in np.flatnonzero(self._linked[sorted(reach)].any(axis=0))} & left - part
            left -= part
            parts.append(sorted(part))
        return parts if len(parts) > 1 else []


def _axes(shapes: Shapes) -> tuple[Array, Array]:
    """Return the center (m, 2) of each rigid trajectory, and the angle (m,) of its principal axis along its travel."""
    middle, angle = np.zeros((shapes.size, 2)), np.zeros(shapes.size)
    for b in range(shapes.size):
        path = shapes.poses[shapes.graph.body == b]
        middle[b] = path[:, :2].mean(axis=0)
        axis = np.linalg.svd(path[:, :2] - middle[b], full_matrices=False)[2][0]
        heading = np.array([np.cos(path[:, 2]).mean(), np.sin(path[:, 2]).mean()])
        angle[b] = np.arctan2(axis[1], axis[0]) + (np.pi if axis @ heading < 0 else 0.0)
    return middle, angle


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
