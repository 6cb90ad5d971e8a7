"""Gives world poses to the robots whose particles agree, and tests the world poses that others propose."""

from __future__ import annotations

from collections.abc import Mapping, Set
from dataclasses import replace

import numpy as np

from dgorl._core import rotate_covariance
from dgorl.configuration import site_map_of
from dgorl.estimator.integrity.life_cycle.losses import without_members
from dgorl.estimator.optimization.graph.component import Component, Step
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.tracking.initiation.proposals import Origin, Refusal, admit, refuse, refusing_undetermined
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.world.fixes.alignment import WorldPose
from dgorl.estimator.world.fixes.merging import propose_world_pose
from dgorl.estimator.world.frame import find_track_of
from dgorl.estimator.world.monte_carlo.clouds import Candidate, MapSearch
from dgorl.estimator.world.monte_carlo.tuning import MAP_SEARCH

Searches = Mapping[SegmentKey, MapSearch]


def passes_map(searches: Searches, component: Component, step: Step) -> bool:
    """Return whether the new world poses of stage 2 are free of an NLOS bias that it cannot know, or report that.

    Stage 2 does not know the walls on a link, and takes their bias for a distance or a heading. It knows more than the
    particles only from the ranges between newcomers, once these have driven far enough to meet several biases. Any
    other pose behind walls waits for the particles' consent, for at most ``history_s``.
    """
    judges = {key: each for key, each in searches.items() if _can_judge(each, component, key, step.now)}
    travel_m = max((each.cloud.travel for each in judges.values() if each.cloud is not None), default=0.0)
    if len(searches.keys() & component.segments) > 1 and travel_m >= MAP_SEARCH.trusted_travel_m:
        return True
    links = ((key, peer) for key in judges for peer in _find_ranged(step, component, key) if peer not in searches)
    blocked = {key for key, peer in links if _may_be_blocked(step, component, judges[key], key, peer)}
    shares = {key: _measure_support(judges[key], component, key) for key in blocked}
    refused = [key for key, share in shares.items() if share < MAP_SEARCH.placing_share]
    if refused:
        numbers = {"probability": min(shares.values()), "limit": MAP_SEARCH.placing_share}
        refuse(Origin.SEARCH, refused, step.now, Refusal.UNLIKELY_ON_MAP, **numbers)
    return not refused


def _can_judge(search: MapSearch, component: Component, key: SegmentKey, now: float) -> bool:
    """Return whether a search fits and is new, and a component has a world pose of its robot at its time."""
    path = component.sequences.get(key)
    has_pose = component.has_world and path is not None and path.first <= search.keyframe <= path.last
    return has_pose and search.is_fitting and now - search.began <= MAP_SEARCH.history_s


def _find_ranged(step: Step, component: Component, key: SegmentKey) -> list[SegmentKey]:
    """Return the members to which a robot has ranges, unless bearings or relative poses locate it too."""
    tables = step.view.tables
    has_poses = any(key in (link.robot, link.reference) for link in component.links)
    if has_poses or tables["bearing"].core.partners(key.robot, step.low, step.now):
        return []
    names = tables["range"].core.partners(key.robot, step.low, step.now)
    return [each for each in component.segments if each.robot in names]


def _may_be_blocked(step: Step, component: Component, search: MapSearch, key: SegmentKey, peer: SegmentKey) -> bool:
    """Return whether the map has an obstacle on a link, at the proposed pose or at the likeliest candidate."""
    site_map = site_map_of(step.view.given)
    assert site_map is not None
    poses = np.array([component.sequences[key].poses[-1], *(each.pose for each in search.candidates[:1])])
    ends = np.broadcast_to(component.sequences[peer].poses[-1], poses.shape)
    return not site_map.are_clear(poses[:, :2], ends[:, :2]).all()


def _measure_support(search: MapSearch, component: Component, key: SegmentKey) -> float:
    """Return the probability of a mode around the world pose that a component has for a robot."""
    assert search.cloud is not None
    pose = component.sequences[key].at(search.keyframe)
    angle = MAP_SEARCH.mode_rad if search.cloud.travel >= MAP_SEARCH.orienting_travel_m else np.pi
    return search.cloud.share_near(pose.tolist(), MAP_SEARCH.mode_m, angle)


def place_found(searches: Searches, step: Step, tracks: tuple[Track, ...], held: Set[SegmentKey]) -> tuple[Track, ...]:
    """Return the tracks after each robot with only one candidate has joined the world. The ``held`` ones stay apart.

    A robot does not bring its component along, whose relative poses were estimated without knowing the walls.
    """
    for key, search in sorted(searches.items()):
        world = find_track_of(tracks, WORLD_KEY)
        if world is None or key in held or (found := _find_only(search)) is None:
            continue
        with refusing_undetermined(Origin.MAP, [key], step.now):
            proposal = propose_world_pose(step, world, _to_world_pose(key, found))
            merged = admit(step.view, replace(proposal, origin=Origin.MAP, is_awaited=False))
            if isinstance(merged, Track):
                tracks = (*without_members((each for each in tracks if each is not world), {key}), merged)
    return tracks


def _find_only(search: MapSearch) -> Candidate | None:
    if search.cloud is None or search.cloud.travel < MAP_SEARCH.orienting_travel_m:
        return None
    return next((each for each in search.candidates if each.share >= MAP_SEARCH.placing_share), None)


def _to_world_pose(key: SegmentKey, found: Candidate) -> WorldPose:
    tangent = rotate_covariance(-found.pose[2], found.covariance)
    return WorldPose(key, found.pose, tangent + np.diag(np.square(MAP_SEARCH.least_sigmas)), ())
