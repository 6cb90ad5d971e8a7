"""Searches for other optima in the stretches of a log in which the replay had not confirmed all relative poses.

A later fix says where the robots were at its own time. It may not say on which side they passed each other before.
The initial guesses are the replay's last hypotheses and the other side of every close pass.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import groupby
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl.errors import Undetermined
from dgorl.estimator.expansion.guesses.reflections import list_close_passes
from dgorl.estimator.expansion.hypotheses import probabilities
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.graph.component import PoseSequence
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.se2 import Array
from dgorl.tools.smoothing.batch import Solution
from dgorl.tools.smoothing.causal import BLOCK, Group, Paths, Snapshot, clip
from dgorl.tools.smoothing.graph import Graph, align
from dgorl.tools.smoothing.tuning import SMOOTHING


class Rival(NamedTuple):
    """Another optimum for a stretch of a solution, in the same frame, and its log odds against that solution."""

    paths: Paths
    log_odds: float


def find_rivals(solution: Solution) -> list[list[Rival]]:
    """Return, for each stretch that has any, the distinct optima that are plausible beside the solution."""
    found = []
    for first, last in _unconfirmed_stretches(solution.builder.group):
        with suppress(Undetermined):  # The covariance of such a stretch already says that it is not located.
            found.append(_Stretch(solution, first, last).find_rivals())
    return [rivals for rivals in found if rivals]


def adopt_better(solution: Solution, stretches: Sequence[Sequence[Rival]]) -> Paths | None:
    """Return a solution's poses with every rival that is more probable put in, or None if there is no such rival."""
    best = (max(rivals, key=lambda rival: rival.log_odds) for rivals in stretches)
    better = [rival for rival in best if rival.log_odds > 0.0]
    paths = {piece: PoseSequence(first, poses.copy()) for piece, (first, poses) in solution.paths.items()}
    for rival in better:
        for piece, (first, poses) in rival.paths.items():
            paths[piece].poses[first - paths[piece].first :][: len(poses)] = poses
    return paths if better else None


def _unconfirmed_stretches(group: Group) -> Iterator[tuple[int, int]]:
    """Yield the first and last keyframe of each stretch in which no checkpoint held all robots together."""
    present: dict[int, int] = {}
    for piece in group.pieces:
        for block in () if piece.key.beacon else range(piece.first // BLOCK, (piece.last - 1) // BLOCK + 1):
            present[block] = present.get(block, 0) + 1
    for keyframe, paths, has_world in group.accepted:
        robots = sum(not piece.key.beacon and s.last > keyframe - BLOCK for piece, s in paths.items())
        if has_world == group.has_world and robots >= present.get(keyframe // BLOCK - 1, 0):
            present.pop(keyframe // BLOCK - 1, None)
    for _, run in groupby(enumerate(sorted(present)), lambda each: each[1] - each[0]):
        blocks = [block for _, block in run]
        yield blocks[0] * BLOCK, (blocks[-1] + 1) * BLOCK


class _Stretch:
    """The graph of a stretch and its surroundings, whose outermost poses are held at the solution."""

    def __init__(self, solution: Solution, first: int, last: int) -> None:
        margin = int(SMOOTHING.ambiguity_margin_s * KEYFRAMES_PER_SECOND)
        self._first, self._last, self._group = first, last, solution.builder.group
        self._paths = clip(solution.paths, first - margin, last + margin)
        robots = [s for piece, s in self._paths.items() if not piece.key.beacon]
        self._has_past = any(s.first == first - margin for s in robots)
        self._has_future = any(s.last == last + margin for s in robots)
        graph = solution.builder.build(solution.graph.view, self._paths, is_held=self._has_past or self._has_future)
        self._keyframes = graph.window.problem.slots + graph.window.base
        fixed = (self._keyframes == first - margin) | (self._keyframes == last + margin)
        for piece, rows in graph.rows.items():
            if piece.key.beacon:
                fixed[rows] = self._has_past or self._has_future
        self._graph: Graph = replace(graph, spread=solution.graph.spread).holding(fixed)

    def find_rivals(self) -> list[Rival]:
        """Optimize from each initial guess, and return the plausible optima that differ from the solution."""
        graph, problem = self._graph, self._graph.window.problem
        guesses = [*self._hypothesis_guesses(), *self._flipped_guesses()]
        if not guesses:
            return []
        fits = [
            graph.fit(),
            *(graph.fit(np.where(problem.fixed[:, None], problem.initial, g), is_rough=True) for g in guesses),
        ]
        known = fits[0].poses
        scores, optima = [graph.score(fits[0])], [known]
        for score, fit in sorted(((graph.score(fit), fit) for fit in fits[1:]), key=lambda each: -each[0]):
            poses = fit.poses if self._has_past or self._has_future else se2.compose(align(known, fit.poses), fit.poses)
            if all(self._is_far(poses, other) for other in optima):
                scores.append(score)
                optima.append(poses)
        is_plausible = probabilities(np.array(scores)) > 1 - SEARCH.acceptance_probability
        rivals = zip(optima[1:], scores[1:], is_plausible[1:], strict=True)
        return [Rival(graph.split(poses), score - scores[0]) for poses, score, plausible in rivals if plausible]

    def _is_far(self, a: Array, b: Array) -> bool:
        """Return whether two optima (N, 3) differ anywhere by more than the accuracy of a located peer."""
        distances = np.hypot(*(a - b)[self._graph.is_trusted, :2].T)
        return bool(distances.max() > self._graph.view.configuration.status.accuracy)

    def _hypothesis_guesses(self) -> list[Array]:
        """Return the replay's hypotheses that agree best with the solution where the stretch is confirmed again."""
        during = (each for each in self._group.hypotheses if self._first < each.keyframe <= self._last)
        found = sorted(filter(None, map(self._from_hypothesis, during)), key=lambda each: each[0])
        return [guess for _, guess in found[: SMOOTHING.max_rival_guesses]]

    def _from_hypothesis(self, hypothesis: Snapshot) -> tuple[float, Array] | None:
        """Return by how many meters a hypothesis misses the confirmed side of the stretch, and its poses (N, 3).

        Returns None if it misses by so much that the confirmation has ruled it out.
        """
        graph, guess = self._graph, self._graph.window.problem.initial.copy()
        rows, poses = [], []
        for piece, known in self._paths.items():
            own = {piece: hypothesis.paths[piece]} if piece in hypothesis.paths and not piece.key.beacon else {}
            for sequence in clip(own, known.first, known.last).values():
                rows.append(graph.indices(piece, np.arange(sequence.first, sequence.last + 1)))
                poses.append(sequence.poses)
        if not rows:
            return None
        covered, moving = np.concatenate(rows), np.concatenate(poses)
        keyframes = self._keyframes[covered]
        is_near = (
            np.abs(keyframes - (keyframes.min() if self._has_past and not self._has_future else keyframes.max()))
            <= BLOCK
        )
        guess[covered] = se2.compose(align(guess[covered[is_near]], moving[is_near]), moving)
        miss = float(np.hypot(*(guess - graph.window.problem.initial)[covered[is_near], :2].T).max())
        return (miss, guess) if miss < SEARCH.close_pass_distance_m else None

    def _flipped_guesses(self) -> Iterator[Array]:
        """Yield poses (N, 3) in which one robot of a close pass is moved to the other side of the second."""
        window = self._graph.window
        known = window.problem.initial
        passes = [p for p in list_close_passes(window.layout, known, self._first - 1) if p.keyframe <= self._last]
        for _, (a, b), keyframe, _ in passes[: SMOOTHING.max_rival_guesses]:
            still, moved = (b, a) if b.beacon else (a, b)
            (here, first, count), (there, begin, _) = window.layout[moved], window.layout[still]
            since = np.arange(first, first + count) - keyframe
            share = np.maximum(1.0 - np.abs(since) / (SMOOTHING.tracking_window_s * KEYFRAMES_PER_SECOND), 0.0)
            share[(since < 0) & (not self._has_past) | (since > 0) & (not self._has_future and self._has_past)] = 1.0
            guess = known.copy()
            guess[here : here + count, :2] += 2 * np.outer(
                share, (known[there + keyframe - begin] - known[here + keyframe - first])[:2]
            )
            yield guess
