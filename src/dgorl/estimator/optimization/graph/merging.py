"""Merges components once the relative pose of two of their robots is known.

That pose comes from known initial poses and measured relative poses (``growth``), beacons that two components have both
seen (``beacon_maps``), or accepted hypotheses (``expansion.merge``). The merged poses are only an initial guess for the
optimization, which uses all measurements.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import product
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl.estimator.optimization.graph.component import Component, PoseSequence, Prior
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.store.segments import SegmentKey
from dgorl.se2 import Array


class Alignment(NamedTuple):
    """The first pose of trajectory segment ``b`` relative to that of ``a``, by which their groups are merged."""

    a: SegmentKey
    b: SegmentKey
    T_a_b: Array


def align(a: Component, b: Component, T_a_b: Array) -> Alignment:
    """Express the transform between two components as the relative pose of one trajectory segment of each.

    ``T_a_b`` (3,) maps the frame of group ``b`` into that of group ``a``.
    """
    (key_a, on_a), (key_b, on_b) = (next(iter(component.sequences.items())) for component in (a, b))
    return Alignment(key_a, key_b, se2.between(on_a.poses[0], se2.compose(T_a_b, on_b.poses[0])))


def merge_components(
    components: Sequence[Component], alignments: Iterable[Alignment], *, is_known: bool = False
) -> list[Component]:
    """Merge components, using the relative poses ``alignments`` in their order.

    A relative pose within one group has no effect. The measurements behind a relative pose may leave a direction
    unobserved, so each merged group gets a weak prior. Set ``is_known`` for known poses, which need none.
    """
    merged = [(component, [component]) for component in components]
    for key_a, key_b, T_a_b in alignments:
        i, j = (next(k for k, (each, _) in enumerate(merged) if key in each.sequences) for key in (key_a, key_b))
        (a, parts_a), (b, parts_b) = merged[i], merged[j]
        if i != j and (is_known or _find_common_keyframe(a, a.segments, b, b.segments) is not None):
            T_a_first = se2.compose(a.sequences[key_a].poses[0], T_a_b)
            merged[i] = (
                unite(a, b, se2.compose(T_a_first, se2.inverse(b.sequences[key_b].poses[0]))),
                parts_a + parts_b,
            )
            del merged[j]
    return [whole if is_known or len(parts) == 1 else _with_weak_priors(whole, parts) for whole, parts in merged]


def unite(a: Component, b: Component, T_a_b: Array) -> Component:
    """Merge two components into one, where ``T_a_b`` maps the frame of ``b`` into that of ``a``.

    The result uses the frame of the group that is tied to the world, or else that of the first group by robot name.
    """
    keep, move, T_keep_move = a, b, T_a_b
    if not a.has_world and (b.has_world or b.segments[0] < a.segments[0]):
        keep, move, T_keep_move = b, a, se2.inverse(T_a_b)
    moved = {key: PoseSequence(s.first, se2.compose(T_keep_move, s.poses)) for key, s in move.sequences.items()}
    return Component({**keep.sequences, **moved}, (*keep.priors, *move.priors), (*keep.links, *move.links))


def _with_weak_priors(whole: Component, parts: Sequence[Component]) -> Component:
    """Add weak priors between components that were just merged, so that the merged problem has a unique solution.

    ``parts`` are the groups and ``whole`` is their union. Each group is tied to the one that has moved the most, whose
    heading is the best reference. The prior is at their newest common keyframe. Its standard deviation is their
    distance for the position, and π for the heading.
    """
    extent = {key: float(np.ptp(whole.sequences[key].poses[:, :2], axis=0).max()) for key in whole.segments}
    ordered = sorted(whole.segments, key=lambda key: -extent[key])
    bodies = sorted(
        ([key for key in ordered if key in part.sequences] for part in parts), key=lambda b: ordered.index(b[0])
    )
    priors = []
    for k, body in enumerate(bodies[1:], 1):
        # A segment from before an odometry restart may have ended before the first body begins.
        common = (_find_common_keyframe(whole, other, whole, body) for other in (*bodies[:k], *bodies[k + 1 :]))
        if (found := next(filter(None, common), None)) is not None:
            keyframe, a, b = found
            relative = se2.between(whole.sequences[a].at(keyframe), whole.sequences[b].at(keyframe))
            sigma = max(float(np.hypot(relative[0], relative[1])), GRAPH.min_weak_prior_sigma_m)
            priors.append(
                Prior(keyframe, a, (b,), relative[None], np.diag([sigma, sigma, np.pi] ** np.array(-2.0)), np.zeros(3))
            )
    return replace(whole, priors=(*whole.priors, *priors))


def _find_common_keyframe(
    a: Component, keys_a: Sequence[SegmentKey], b: Component, keys_b: Sequence[SegmentKey]
) -> tuple[int, SegmentKey, SegmentKey] | None:
    """Return the newest keyframe that a trajectory in ``keys_a`` shares with one in ``keys_b``, and both their keys.

    Returns None if they never overlap in time.
    """
    found = [
        (newest, key_a, key_b)
        for key_a, key_b in product(keys_a, keys_b)
        if (newest := min(a.sequences[key_a].last, b.sequences[key_b].last))
        >= max(a.sequences[key_a].first, b.sequences[key_b].first)
    ]
    return max(found, key=lambda item: item[0], default=None)  # Ties go to the first pair.
