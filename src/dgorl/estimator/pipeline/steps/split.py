"""Splits a component once its groups have lost contact, and keeps their dead-reckoned relative poses.

One Gaussian cannot be corrected while some of its poses are too uncertain to linearize. Each group therefore gets a
track of its own, and the search merges them when they meet again. Until then, a *coasting track* continues the whole
component by odometry alone. A robot loses its pose in that track in an odometry fault, when it is suspected, or in a
gap of its odometry.

Robots that know their world positions well enough do not split. After a split, the group with the best world position
keeps tracking the world, and the search ignores the older measurements.
"""

from collections.abc import Iterable, Sequence, Set
from dataclasses import replace
from itertools import combinations

import numpy as np

from dgorl.estimator.events import EventKind, report
from dgorl.estimator.expansion.agreement import pair_relative
from dgorl.estimator.formation.connectivity import connected_sets
from dgorl.estimator.formation.contacts import recent_contacts
from dgorl.estimator.integrity.life_cycle.robots import Evidence
from dgorl.estimator.optimization.graph.component import DeadReckonedPose
from dgorl.estimator.optimization.graph.propagation import relative_to
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.removal import remove_robots
from dgorl.estimator.pipeline.steps.judge_tracked import report_members
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.estimator.tracking.track import Run, Track
from dgorl.estimator.tracking.tuning import TRACKING
from dgorl.geometry.ellipse import major_sigma
from dgorl.se2 import Array


def split_components(checkpoint: Checkpoint, given: Set[SegmentKey], view: MeasurementView) -> Checkpoint:
    """Return the checkpoint with a track for each group that has split from the rest of its component."""
    now = checkpoint.stamp
    linked = recent_contacts(view, now)
    tracks: list[Track] = []
    split: list[Track] = []
    for track in checkpoint.tracks:
        groups = find_groups(track, linked, view)
        if len(groups) > 1:
            sigma_m = _measure_position_sigmas(*track.graph_state(view)).max()
            numbers = {"groups": len(groups), "sigma_m": sigma_m, "limit_m": TRACKING.split_sigma_m}
            report(EventKind.SPLIT, track.component.segments, Evidence.LEFT, **numbers)
            split.append(track)
            tracks += filter(None, map(track.part_with, groups))
        else:
            tracks.append(track)
    if not split:
        return report_members(checkpoint, given)
    keys = {key for track in split for key in track.component.segments}
    divided = replace(
        checkpoint,
        tracks=tuple(tracks),
        coasting=(*(track.coast() for track in split), *checkpoint.coasting),
        hypothesis_sets=tuple(each for each in checkpoint.hypothesis_sets if keys.isdisjoint(each.segments)),
        robots=checkpoint.robots.updated({key: checkpoint.robots[key]._replace(split_at=now) for key in keys}),
    )
    return report_members(remove_robots(divided, keys - divided.tracked, Evidence.LEFT), given)


def find_groups(
    track: Track, linked: Iterable[tuple[SegmentKey, SegmentKey]], view: MeasurementView
) -> list[set[SegmentKey]]:
    """Divide a track's members into groups that are neither ``linked`` nor know each other's position well.

    Members that know their world positions well thereby know each other. If none does, the best keeps the world.
    """
    keys = track.component.segments
    index = {key: k for k, key in enumerate(keys)}
    edges = [(k, k) for k in index.values()]
    edges += [(index[a], index[b]) for a, b in linked if a in index and b in index]
    if len(connected_sets(edges)) == 1:
        return [set(track.members)]
    sigmas = _measure_position_sigmas(*track.graph_state(view))
    is_known = sigmas[: len(keys), : len(keys)] < TRACKING.split_sigma_m
    edges += [(a, b) for a, b in np.argwhere(is_known).tolist()]
    if track.component.has_world:
        in_world = sigmas[-1, :-1]
        holders = np.flatnonzero(in_world <= max(in_world.min(), TRACKING.split_sigma_m / 2))
        edges += [(len(keys), k) for k in holders.tolist()]
    return [{track.members[k] for k in group} for group in connected_sets(edges)]


def _measure_position_sigmas(poses: Array, covariance: Array) -> Array:
    """Return the position σ (n, n) in meters with which each of some poses (n, 3) sees each other one."""
    seen = np.array([[each.tangent for each in relative_to(poses, covariance, k)] for k in range(len(poses))])
    return np.asarray(major_sigma(seen[..., 0, 0], seen[..., 0, 1], seen[..., 1, 1]))


def continue_coasting(checkpoint: Checkpoint, runs: Sequence[Run], view: MeasurementView) -> Checkpoint:
    """Return the checkpoint with those of the coasting tracks in ``runs`` that still relate any pair of members.

    A robot leaves them if its odometry has ended, if it is faulty, or if it has an odometry fault.
    """
    if not checkpoint.coasting:
        return checkpoint
    now = checkpoint.stamp
    current = set(view.segments_within(now - view.given.status.age, now))
    rolling = {key for key in current if not checkpoint.has_new_odometry_fault(key.robot)}
    usable = (rolling | {WORLD_KEY}) - checkpoint.robots.valid_from.keys()
    related = {pair for track in checkpoint.tracks for pair in combinations(track.members, 2)}
    kept = []
    for run in runs:
        track = run.conclude().without_past().without(set(run.track.members) - usable)
        if track is not None and not related.issuperset(pairs := set(combinations(track.members, 2))):
            kept.append(track)
            related |= pairs
    return replace(checkpoint, coasting=tuple(kept))


def find_dead_reckoned_poses(checkpoint: Checkpoint, view: MeasurementView) -> list[DeadReckonedPose]:
    """Return the relative pose of each pair in each coasting track, if both have current odometry."""
    keyframe = round(checkpoint.stamp * KEYFRAMES_PER_SECOND)
    found = []
    for track in checkpoint.coasting:
        poses, covariance = track.graph_state(view)
        keys = track.component.segments
        current = [k for k, key in enumerate(keys) if track.paths[key].last >= keyframe - 1]
        for a, b in combinations(current, 2):
            found.append(DeadReckonedPose(keys[a], keys[b], *pair_relative(poses, covariance, a, b)))
    return found
