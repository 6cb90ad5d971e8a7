"""Gives world poses to the robots whose particles agree, and tests the world poses that others propose."""

from collections.abc import Mapping, Set
from dataclasses import replace

import numpy as np

from dgorl._core import rotate_covariance
from dgorl.configuration import site_map_of
from dgorl.estimator.integrity.life_cycle.losses import without_members
from dgorl.estimator.optimization.graph.component import Component, Step
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.tracking.initiation.proposals import Origin, Refusal, initiate_track, refuse, refusing_undetermined
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.world.fixes.alignment import WorldPose
from dgorl.estimator.world.fixes.merging import propose_world_pose
from dgorl.estimator.world.frame_record import find_track_of
from dgorl.estimator.world.monte_carlo.clouds import CloudMode, ParticleFilter
from dgorl.estimator.world.monte_carlo.tuning import MONTE_CARLO

Filters = Mapping[SegmentKey, ParticleFilter]


def passes_map(filters: Filters, component: Component, step: Step) -> bool:
    """Return whether the new world poses of stage 2 are free of an NLOS bias that it cannot know, or report that.

    Stage 2 does not know the walls on a link, and takes their bias for a distance or a heading. It knows more than the
    particles only from the ranges between newcomers, once these have driven far enough to meet several biases. Any
    other pose behind walls waits for the particles' consent, for at most ``history_s``.
    """
    judges = {key: each for key, each in filters.items() if _can_judge(each, component, key, step.now)}
    travel_m = max((each.cloud.travel for each in judges.values() if each.cloud is not None), default=0.0)
    if len(filters.keys() & component.segments) > 1 and travel_m >= MONTE_CARLO.trusted_travel_m:
        return True
    links = ((key, peer) for key in judges for peer in _find_ranged(step, component, key) if peer not in filters)
    blocked = {key for key, peer in links if _may_be_blocked(step, component, judges[key], key, peer)}
    shares = {key: _measure_support(judges[key], component, key) for key in blocked}
    refused = [key for key, share in shares.items() if share < MONTE_CARLO.placing_share]
    if refused:
        numbers = {"probability": min(shares.values()), "limit": MONTE_CARLO.placing_share}
        refuse(Origin.SEARCH, refused, step.now, Refusal.UNLIKELY_ON_MAP, **numbers)
    return not refused


def _can_judge(particle_filter: ParticleFilter, component: Component, key: SegmentKey, now: float) -> bool:
    """Return whether a filter fits and is new, and a component has a world pose of its robot at its time."""
    path = component.sequences.get(key)
    has_pose = component.has_world and path is not None and path.first <= particle_filter.keyframe <= path.last
    return has_pose and particle_filter.is_fitting and now - particle_filter.began <= MONTE_CARLO.history_s


def _find_ranged(step: Step, component: Component, key: SegmentKey) -> list[SegmentKey]:
    """Return the members to which a robot has ranges, unless bearings or relative poses locate it too."""
    tables = step.view.tables
    has_poses = any(key in (link.robot, link.reference) for link in component.links)
    if has_poses or tables["bearing"].core.partners(key.robot, step.low, step.now):
        return []
    names = tables["range"].core.partners(key.robot, step.low, step.now)
    return [each for each in component.segments if each.robot in names]


def _may_be_blocked(
    step: Step, component: Component, particle_filter: ParticleFilter, key: SegmentKey, peer: SegmentKey
) -> bool:
    """Return whether the map has an obstacle on a link, at the proposed pose or at the likeliest candidate."""
    site_map = site_map_of(step.view.given)
    assert site_map is not None
    poses = np.array([component.sequences[key].poses[-1], *(each.pose for each in particle_filter.candidates[:1])])
    ends = np.broadcast_to(component.sequences[peer].poses[-1], poses.shape)
    return not site_map.are_clear(poses[:, :2], ends[:, :2]).all()


def _measure_support(particle_filter: ParticleFilter, component: Component, key: SegmentKey) -> float:
    """Return the probability of a mode around the world pose that a component has for a robot."""
    assert particle_filter.cloud is not None
    pose = component.sequences[key].at(particle_filter.keyframe)
    angle = MONTE_CARLO.mode_rad if particle_filter.cloud.travel >= MONTE_CARLO.orienting_travel_m else np.pi
    return particle_filter.cloud.share_near(pose.tolist(), MONTE_CARLO.mode_m, angle)


def place_found(filters: Filters, step: Step, tracks: tuple[Track, ...], held: Set[SegmentKey]) -> tuple[Track, ...]:
    """Return the tracks after each robot with only one candidate has joined the world. The ``held`` ones stay apart.

    A robot does not bring its component along, whose relative poses were estimated without knowing the walls.
    """
    for key, particle_filter in sorted(filters.items()):
        world = find_track_of(tracks, WORLD_KEY)
        if world is None or key in held or (found := _find_only(particle_filter)) is None:
            continue
        with refusing_undetermined(Origin.MAP, [key], step.now):
            proposal = propose_world_pose(step, world, _to_world_pose(key, found))
            merged = initiate_track(step.view, replace(proposal, origin=Origin.MAP, is_unverified=False))
            if isinstance(merged, Track):
                tracks = (*without_members((each for each in tracks if each is not world), {key}), merged)
    return tracks


def _find_only(particle_filter: ParticleFilter) -> CloudMode | None:
    if particle_filter.cloud is None or particle_filter.cloud.travel < MONTE_CARLO.orienting_travel_m:
        return None
    return next((each for each in particle_filter.candidates if each.share >= MONTE_CARLO.placing_share), None)


def _to_world_pose(key: SegmentKey, found: CloudMode) -> WorldPose:
    tangent = rotate_covariance(-found.pose[2], found.covariance)
    return WorldPose(key, found.pose, tangent + np.diag(np.square(MONTE_CARLO.least_sigmas)), ())
