"""Candidate graphs, which combine the candidate poses of single robots into initial guesses for the team.

A body is a robot or a component whose trajectories the search moves rigidly, and an arrangement (m, 3)
gives one pose for each of the m bodies. In a cold start, the bodies that measure a reference body get candidate poses,
and A* finds their best combinations. The remaining bodies are then added one after another. In a warm start, each body
of a hypothesis is searched for again in turn, given the poses of the others.
"""

from collections.abc import Iterable, Sequence
from itertools import islice
from math import inf
from random import Random

import numpy as np

from dgorl import se2
from dgorl.estimator.expansion.candidates.best_graphs import BestGraphs
from dgorl.estimator.expansion.candidates.bodies import BinnedMeasurements
from dgorl.estimator.expansion.candidates.candidates import Candidates, candidates
from dgorl.estimator.expansion.candidates.compatibility import score_pairs
from dgorl.estimator.expansion.guesses.reflections import Reflections, relative_to_first
from dgorl.estimator.expansion.guesses.shapes import Shapes, shapes_of
from dgorl.estimator.expansion.hypothesis_graph import HypothesisGraph, Optima
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.graph.component import Component, Step, single_component
from dgorl.estimator.store.segments import WORLD_KEY
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.se2 import Array


def search_from_scratch(shapes: Shapes, k: int) -> Array:
    """Search from scratch for the poses of m rigid trajectories, and return B solutions (B, m, 3), best first.

    Each trajectory of ``shapes`` gets at most ``k`` candidate poses.
    """
    linked = np.zeros((shapes.size, shapes.size), bool)
    for s in shapes.found:
        linked[s.i, s.j] = linked[s.j, s.i] = True
    best = np.flatnonzero(linked.sum(axis=1) == linked.sum(axis=1).max())
    reference = int(best[shapes.seed[-1] % len(best)])
    members = [j for j in range(shapes.size) if linked[reference, j]]
    poses_by_body = {j: find_candidate_poses(shapes, np.zeros((shapes.size, 3)), [reference], j, k) for j in members}
    members = [j for j in members if len(poses_by_body[j])]
    unary = [poses_by_body[j].mass for j in members]
    pairwise = score_pairs(shapes.found, members, [poses_by_body[j] for j in members], shapes.radio)
    arrangements, scores = [], []
    for score, chosen in islice(BestGraphs(unary, pairwise), SEARCH.max_candidate_graphs):
        arrangement = np.zeros((shapes.size, 3))
        for j, c in zip(members, chosen, strict=True):
            arrangement[j] = poses_by_body[j].poses[c]
        arrangements.append(arrangement)
        scores.append(score)
    return add_remaining_bodies(shapes, np.array(arrangements), np.array(scores), [reference, *members], k)


def add_remaining_bodies(shapes: Shapes, arrangements: Array, scores: Array, placed: list[int], k: int) -> Array:
    """Complete partial solutions for the poses of m rigid trajectories, and return them (B, m, 3), best first.

    ``arrangements`` (B, m, 3) holds valid poses only at the indices ``placed``, and ``scores`` (B,) holds their log
    probability masses. The other trajectories are added one at a time, each with at most ``k`` candidate poses.
    """
    placed = list(placed)
    waiting = [j for j in range(shapes.size) if j not in placed]
    while waiting:
        seen = {j: _count_links(shapes.found, j, placed) for j in waiting}
        j = max(waiting, key=lambda j: (seen[j], -j))
        waiting.remove(j)
        grown: list[tuple[float, Array]] = []
        for arrangement, score in zip(arrangements[: max(SEARCH.max_candidate_graphs // k, 1)], scores, strict=False):
            found = find_candidate_poses(shapes, arrangement, placed, j, k)
            for pose, mass in zip(found.poses, found.mass.tolist(), strict=True):
                grown.append((score + mass, arrangement.copy()))
                grown[-1][1][j] = pose
        placed.append(j)
        if grown:
            grown.sort(key=lambda item: -item[0])
            scores, arrangements = (
                np.array([score for score, _ in grown]),
                np.array([arrangement for _, arrangement in grown]),
            )
    return arrangements


def _count_links(found: Iterable[BinnedMeasurements], j: int, placed: list[int]) -> int:
    return sum(
        int(np.sum(np.isin(s.i, placed) & (s.j == j)) + np.sum(np.isin(s.j, placed) & (s.i == j))) for s in found
    )


def find_candidate_poses(
    shapes: Shapes, arrangement: Array, placed: list[int], j: int, k: int, warm: Array | None = None
) -> Candidates:
    """Return at most ``k`` candidate poses of the rigid trajectory j, given the poses of those in ``placed``.

    ``arrangement`` (m, 3) holds these poses. ``warm`` (W, 3) holds additional initial guesses to try.
    """
    is_placed = np.zeros(shapes.size, bool)
    is_placed[placed] = True
    at = arrangement.copy()
    at[j] = 0.0
    found = [near for each in shapes.found if len((near := each.around(j, at, is_placed)).value)]
    rng = _make_random_stream(shapes, j)
    return candidates(found, shapes.radio, shapes.graph.pi, k, rng, np.zeros((0, 3)) if warm is None else warm)


def reseed(shapes: Shapes, reflections: Reflections) -> Array:
    """Return variations (B, m, 3) of a hypothesis, each of which moves one of its m rigid trajectories to a new pose.

    The trajectories in ``shapes`` must share one frame. ``reflections`` must be built from them, and supplies each
    one's mirror image in the line through its neighbors.
    """
    here = np.zeros((shapes.size, 3))
    arrangements = []
    losses = []
    for j, mirrored in enumerate(reflections.list_other_sides()):
        others = [b for b in range(shapes.size) if b != j]
        found = find_candidate_poses(shapes, here, others, j, SEARCH.reseed_candidates, mirrored)
        moved = np.zeros((len(found), shapes.size, 3))
        moved[:, j] = found.poses
        arrangements.append(moved)
        losses.append(found.mass[:1] - found.mass)
    return relative_to_first(np.concatenate(arrangements)[np.concatenate(losses).argsort(kind="stable")])


def sample_near(shapes: Shapes, best: Optima, count: int) -> Array:
    """Return random displacements (count, m, 3) of the m rigid trajectories of the hypothesis ``best``.

    They are drawn from its posterior, with twice the standard deviation.
    """
    graph = shapes.graph
    rng = _make_random_stream(shapes, shapes.size)
    rows = [int(np.argmax(graph.body[graph.newest] == b)) for b in range(shapes.size)]
    pick = (3 * np.array(rows)[:, None] + np.arange(3)).ravel()
    values, vectors = np.linalg.eigh(best.covariance[0][np.ix_(pick, pick)])
    normal = np.reshape([rng.gauss(0.0, 1.0) for _ in range(count * len(pick))], (count, len(pick)))
    draws = normal * 2.0 * np.sqrt(np.maximum(values, 0.0)) @ vectors.T
    newest = best.poses[0][graph.newest[rows]]
    moved = se2.compose(newest, draws.reshape(count, shapes.size, 3))
    return relative_to_first(se2.compose(moved, se2.inverse(newest)))


def near_best(step: Step, graph: HypothesisGraph, optima: Optima) -> Array:
    """Return initial guesses (B, N, 3) that are variations of the best optimum.

    They are its mirror image, mirror images of some of its robots, random samples around it, and new poses for single
    robots.
    """
    near = shapes_of(graph, optima.poses[0], step.seed)
    reflections = Reflections(near)
    poses_by_body = [
        reflections.mirror_image(),
        reflections.mirror_subsets(),
        sample_near(near, optima[[0]], SEARCH.warm_samples),
        reseed(near, reflections),
    ]
    return near.starts(np.concatenate(poses_by_body))


def mirror_guess(step: Step, graph: HypothesisGraph, poses: Array) -> Array:
    """Return the initial guess (1, N, 3) that is the mirror image of a solution's ``poses`` (N, 3)."""
    shapes = shapes_of(graph, poses, step.seed)
    return shapes.starts(Reflections(shapes).mirror_image())


def rigid_shapes(step: Step, union: Component, components: Sequence[Component]) -> Component:
    """Return the trajectories that the search moves as rigid shapes.

    A single robot takes its shape from odometry alone, and a group with known relative poses keeps its poses in
    ``union``.
    """
    singles = {}
    for key in (c.segments[0] for c in components if len(c.sequences) == 1):
        first = union.sequences[key].first / KEYFRAMES_PER_SECOND
        singles[key] = single_component(step.segments[key], first, step.now).sequences[key]
    return Component({**union.sequences, **singles})


def add_new_components(step: Step, graph: HypothesisGraph, starts: Array, fresh: list[int], k: int) -> Array:
    """Return initial guesses (B, N, 3) that extend existing hypotheses by the robots that have just come into range.

    ``starts`` (H, N, 3) holds the hypotheses, best first, and ``fresh`` holds the new robots' indices in
    ``graph.bodies``. Each of them gets at most ``k`` candidate poses.
    """
    placed = [j for j in range(len(graph.bodies)) if j not in fresh]
    grown = []
    for start in starts[: max(SEARCH.full_guesses // k, 1)]:
        shapes = shapes_of(graph, start, step.seed)
        found = add_remaining_bodies(shapes, np.zeros((1, shapes.size, 3)), np.zeros(1), placed, k)
        grown.append(shapes.starts(found))
    return np.concatenate(grown)[: 2 * SEARCH.full_guesses]


def fresh_component(step: Step, component: Component, base: int) -> Component:
    """Return the poses with which a robot or a component enters the search.

    A group keeps its poses and priors. A single robot's poses are rebuilt from its odometry, starting at the keyframe
    ``base``.
    """
    if len(component.sequences) > 1 or WORLD_KEY in component.sequences:
        return Component(component.sequences, component.priors)
    key = component.segments[0]
    return single_component(
        step.segments[key], max(base / KEYFRAMES_PER_SECOND, step.valid_from.get(key, -inf)), step.now
    )


def side_by_side(components: Sequence[Component]) -> Component:
    """Combine several components into one without aligning them, so that each keeps its own frame."""
    sequences = {key: s for component in components for key, s in component.sequences.items()}
    return Component(sequences, tuple(prior for component in components for prior in component.priors))


def _make_random_stream(shapes: Shapes, number: int) -> Random:
    """Return a random generator that depends only on the configured seed, the time of the search and ``number``.

    NumPy's generator would add 6 MB to every robot's process for only a few draws.
    """
    return Random(" ".join(map(str, (*shapes.seed, number))))
