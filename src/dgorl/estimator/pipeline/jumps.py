"""Counts how often each relative pose has jumped. The tracker counts its own jumps, and the search adds more."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import combinations

import numpy as np

from dgorl import se2
from dgorl.configuration import Configuration, StatusLimits
from dgorl.estimator.optimization.graph.component import Component
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.tracking.track import Run, Track
from dgorl.estimator.world.fixes.outcome import FixOutcome
from dgorl.measurements import WORLD

Pair = tuple[str, str]
"""Two names in sorted order, of robots or of the world frame."""


def add_jumps(
    checkpoint: Checkpoint, outcome: FixOutcome, runs: Sequence[Run], limits: StatusLimits
) -> Mapping[Pair, int]:
    """Return a checkpoint's counters with the jumps since, which known poses, fixes and the tracker have caused."""
    counts = checkpoint.jumps
    if started := [run.track.component for run in runs if run.track not in checkpoint.tracks]:
        counts = count_jumps(counts, checkpoint.best_components, started, limits)
    if outcome.jumps:
        least = {
            pair: checkpoint.jumps.get(pair, _first_count(checkpoint.jumps, pair) - 1) + count
            for pair, count in outcome.jumps.items()
        }
        counts = {**counts, **{pair: max(count, counts.get(pair, 0)) for pair, count in least.items()}}
    more = {pair: counts.get(pair, 0) + count for run in runs for pair, count in run.jumps.items()}
    return {**counts, **more} if more else counts


def add_tag_jumps(counts: Mapping[Pair, int], runs: Sequence[Run], configuration: Configuration) -> Mapping[Pair, int]:
    """Return the counters with the jumps of the tags in some runs. The initialization of a declared tag is no jump."""
    more = {}
    for run in runs:
        for tag, count in run.core.tag_jumps().items():
            first = -1 if configuration.odometry.get(tag) == "none" else 0
            for robot in {key.robot for key in run.track.members if not key.beacon} - {tag} if count else ():
                pair = min(robot, tag), max(robot, tag)
                more[pair] = counts.get(pair, first) + count
    return {**counts, **more} if more else counts


def add_search_jumps(
    checkpoint: Checkpoint, followed: Iterable[Track], previous: Checkpoint, limits: StatusLimits
) -> Checkpoint:
    """Return a checkpoint with the jumps from the ``followed`` tracks and the ``previous`` hypotheses to its poses."""
    before = [*(track.component for track in followed), *previous.untracked_components]
    return replace(checkpoint, jumps=count_jumps(checkpoint.jumps, before, checkpoint.best_components, limits))


def count_jumps(
    counts: Mapping[Pair, int], before: Iterable[Component], after: Iterable[Component], limits: StatusLimits
) -> Mapping[Pair, int]:
    """Return, for every pair of robots that has ever had a relative pose, how often that pose has jumped.

    ``counts`` holds the previous counters. ``before`` and ``after`` are the best estimates before and after
    a search. A counter rises when a pair regains a relative pose that it had lost. It also rises when the pair's
    past pose is revised by more than the status ``limits``, which only a change of hypothesis does.
    """
    earlier = list(before)
    counted = set[Pair]()
    result = dict(counts)
    for component in _without_replaced(list(after)):
        continued = {pair for old in earlier for pair in _continued(old, component, limits)}
        names = sorted({key.robot for key in component.sequences})
        for pair in set(combinations(names, 2)) - counted:
            result[pair] = counts[pair] + (pair not in continued) if pair in counts else _first_count(counts, pair)
            counted.add(pair)
    return result


def count_world_jumps(counts: Mapping[Pair, int], robot: str) -> int:
    """Return the counter of a robot's world pose."""
    return counts.get((min(robot, WORLD), max(robot, WORLD)), 0)


def _first_count(counts: Mapping[Pair, int], pair: Pair) -> int:
    """Return the counter of a new pair. That of a world pose continues those which its robot's team pose had before."""
    if WORLD not in pair:
        return 0
    return sum(count for other, count in counts.items() if WORLD not in other and not set(pair).isdisjoint(other))


def _without_replaced(components: Sequence[Component]) -> list[Component]:
    """Return the poses of each robot's newest segment. An older one stays in its window, but continues no pose."""
    keys = sorted((key for each in components for key in each.sequences), key=lambda key: key.begin)
    newest = {key.robot: key for key in keys}
    return [
        Component({key: poses for key, poses in each.sequences.items() if key.beacon or newest[key.robot] == key})
        for each in components
    ]


def _continued(old: Component, new: Component, limits: StatusLimits) -> list[Pair]:
    """Return the pairs of robots whose relative pose has not jumped between two successive estimates of a team.

    Both estimates are compared at the newest keyframe of ``old``. A change beyond the status ``limits`` is a jump.
    """
    names = []
    then = []
    now = []
    for key in sorted(old.sequences, key=lambda key: key.robot):
        past = old.sequences[key]
        present = new.sequences.get(key)
        index = -1 if present is None else past.last - present.first
        if present is not None and 0 <= index < len(present.poses):
            names.append(key.robot)
            then.append(past.poses[-1])
            now.append(present.poses[index])
    if len(names) < 2:
        return []
    if np.array_equal(then, now):
        return list(combinations(names, 2))
    a, b = (se2.between(np.array(poses)[:, None], np.array(poses)) for poses in (then, now))
    accuracy = np.maximum(limits.accuracy, limits.accuracy_per_metre * np.hypot(a[..., 0], a[..., 1]))
    near = np.hypot(a[..., 0] - b[..., 0], a[..., 1] - b[..., 1]) <= accuracy
    near &= np.degrees(np.abs(se2.wrap(a[..., 2] - b[..., 2]))) <= limits.heading
    return [(names[i], names[j]) for i, j in np.argwhere(np.triu(near & near.T, 1)).tolist()]
