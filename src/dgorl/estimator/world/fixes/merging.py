"""Merges the components that have fixes with the world, and through it with each other."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from math import hypot

import numpy as np

from dgorl import se2
from dgorl.errors import Undetermined
from dgorl.estimate import Witness
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.formation.contacts import recent_contacts
from dgorl.estimator.integrity.record import PoseFinding, Stance, record_for
from dgorl.estimator.optimization.graph.component import WORLD_POSES, Component, Prior, Step, single_component
from dgorl.estimator.optimization.graph.marginalization import relative_covariance
from dgorl.estimator.optimization.graph.merging import unite
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.tracking.initiation.proposals import (
    Accuracy,
    Origin,
    Proposal,
    Refusal,
    initiate_track,
    refuse,
    refusing_undetermined,
)
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.world.enforcement import WorldPoses, enforce
from dgorl.estimator.world.fixes.alignment import WorldPose, find_world_pose, propagate_fix
from dgorl.estimator.world.fixes.tuning import FIXES
from dgorl.estimator.world.frame_record import find_track_of
from dgorl.geometry.ellipse import major_sigma
from dgorl.measurements import Fix

_EMPTY_WORLD = Component({WORLD_KEY: WORLD_POSES}, covariance=np.zeros((0, 0)))


def merge_by_fixes(
    step: Step,
    tracks: Sequence[Track],
    keys: Sequence[SegmentKey],
    distrusted: Collection[str],
    follow: Callable[[Track], Track],
) -> Sequence[Track]:
    """Return the tracks after the segments ``keys`` have merged their components with the world, where they can.

    ``follow`` brings a track to the time of ``step``. The fixes of ``distrusted`` robots give no relative poses.
    """
    waiting = sorted(keys, key=lambda key: (key.robot in distrusted, key))
    while waiting:
        world = find_track_of(tracks, WORLD_KEY)
        own = find_track_of(tracks, waiting[0])
        members = own.members if own else waiting[:1]
        usable = [key for key in waiting if key in members and (world is None or key.robot not in distrusted)]
        waiting = [key for key in waiting if key not in members]
        if not usable:
            continue
        with refusing_undetermined(Origin.FIXES, usable, step.now):
            followed = world and follow(world)
            merged = _merge(step, own and follow(own), followed, usable)
            if isinstance(merged, Track):
                tracks = [*(track for track in tracks if track not in (own, world)), merged]
                if followed is not None and merged.paths.keys().isdisjoint(followed.component.segments):
                    sigma_m = min(_measure_sigmas(with_covariance(step, followed)).values())
                    outdated = record_for(
                        followed.component.segments, PoseFinding(Witness.FIXES, Stance.OUTDATES, step.now)
                    )
                    tracks = [*tracks, *enforce(WorldPoses([followed]), outdated, step, sigma_m=sigma_m).tracks]
    return tracks


def _merge(step: Step, own: Track | None, world: Track | None, keys: Sequence[SegmentKey]) -> Track | Refusal:
    """Return the track that merges the component of ``keys`` with the world, if their fixes are enough."""
    component = with_covariance(step, own) if own else _dead_reckon(step, keys[0])
    found = find_world_pose(step, component, keys)
    if found is None:
        return refuse(Origin.FIXES, keys, step.now, Refusal.UNDETERMINED)
    in_world = Accuracy(found.sigma, FIXES.position_sigma_m)
    alone = replace(_propose(step, component, found, _EMPTY_WORLD, [own]), accuracies=[in_world])
    if world is None:
        return initiate_track(step.view, alone)
    known = with_covariance(step, world)
    sigmas = _measure_sigmas(known)
    pairs = (pair for pair in recent_contacts(step.view, step.now) if not component.sequences.keys().isdisjoint(pair))
    near = [sigmas[key] for pair in pairs for key in pair if key in sigmas]
    # Robots that measure each other need the accuracy that the search demands. Otherwise they are left to it.
    limit = SEARCH.max_pair_sigma_ratio * SEARCH.min_ratio_distance_m if near else FIXES.position_sigma_m
    to_peers = Accuracy(hypot(found.sigma, min(near or sigmas.values())), limit)
    together = replace(_propose(step, component, found, known, [own, world]), accuracies=[in_world, to_peers])
    merged = initiate_track(step.view, together)
    has_drifted = min(sigmas.values()) > 2 * found.sigma
    return initiate_track(step.view, alone) if merged is Refusal.TOO_UNCERTAIN and has_drifted else merged


def merge_at_fix(step: Step, own: Track | None, world: Track | None, key: SegmentKey, fix: Fix) -> Track:
    """Return the track in which one pose has merged a robot and its component with the world, however uncertain it is.

    Raises Undetermined if the tracker cannot start from it.
    """
    component = with_covariance(step, own) if own else _dead_reckon(step, key)
    known = with_covariance(step, world) if world else _EMPTY_WORLD
    proposal = _propose(step, component, propagate_fix(step, component, key, fix), known, [own, world])
    if fix.by_operator:  # No further fixes repeat its error, and the ranges only have to confirm relative poses.
        proposal = replace(
            proposal, origin=Origin.OPERATOR, optimistic=None, sources=(), is_unverified=world is not None
        )
    merged = initiate_track(step.view, proposal)
    if isinstance(merged, Refusal):
        raise Undetermined(merged.value)
    return merged


def propose_world_pose(step: Step, world: Track, found: WorldPose) -> Proposal:
    """Return the proposal that adds one robot to the ``world`` track."""
    return _propose(step, _dead_reckon(step, found.key), found, with_covariance(step, world), [world])


def with_covariance(step: Step, track: Track) -> Component:
    """Return a track's component with the covariance of its newest poses."""
    size = 3 * len(track.component.segments)
    _, covariance = track.graph_state(step.view)
    return replace(track.component, covariance=covariance[:size, :size])


def _dead_reckon(step: Step, key: SegmentKey) -> Component:
    since = max(step.low, step.valid_from.get(key, step.low))
    return replace(single_component(step.segments[key], since, step.now), covariance=np.zeros((3, 3)))


def _measure_sigmas(component: Component) -> dict[SegmentKey, float]:
    """Return the largest standard deviation of each member's position, in meters."""
    assert component.covariance is not None
    variances = component.covariance.diagonal()
    sigmas = major_sigma(variances[::3], component.covariance.diagonal(1)[::3], variances[1::3])
    return dict(zip(component.segments, sigmas.tolist(), strict=True))


def _propose(
    step: Step, own: Component, found: WorldPose, known: Component, before: Sequence[Track | None]
) -> Proposal:
    """Return the poses of the components ``own`` and ``known``, as if ``found`` were a known initial pose."""
    assert own.covariance is not None
    poses = np.array([own.sequences[key].poses[-1] for key in own.segments])
    index = own.segments.index(found.key)
    relative, spread = relative_covariance(poses, own.covariance, index, range(len(poses)))
    spread[3 * index : 3 * index + 3] = 0.0
    spread[:, 3 * index : 3 * index + 3] = 0.0
    back = se2.adjoint(se2.inverse(relative)).reshape(-1, 3)

    whole = unite(known, own, se2.compose(found.pose, se2.inverse(poses[index])))
    is_own = np.repeat([key in own.sequences for key in whole.segments], 3)
    # The tracker takes the next fixes for new information, although they have nearly the same error.
    of_fixes = np.zeros((len(is_own), len(is_own)))
    of_fixes[np.ix_(is_own, is_own)] = back @ found.tangent @ back.T
    covariance = of_fixes.copy()
    covariance[np.ix_(is_own, is_own)] += spread
    covariance[np.ix_(~is_own, ~is_own)] = known.covariance
    keyframe = own.sequences[found.key].last
    information = np.asarray(np.linalg.inv(STATISTICS.optimism_factor * found.tangent), float)
    prior = Prior(keyframe, WORLD_KEY, (found.key,), found.pose[None], information, np.zeros(3))
    whole = replace(whole, priors=(*whole.priors, prior), covariance=covariance)

    # A team that is the first in the world keeps its relative poses, so there is nothing to confirm.
    is_unverified = bool(known.segments) or len(own.segments) == 1
    tracks = list(filter(None, before))
    with_own_fix = [key for key, _ in found.sources]
    return Proposal(
        Origin.FIXES,
        whole,
        step.now,
        tracks,
        of_fixes,
        sources=found.sources,
        with_own_fix=with_own_fix,
        is_unverified=is_unverified,
    )
