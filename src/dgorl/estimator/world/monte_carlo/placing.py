"""Gives world poses to the robots whose particles agree, and tests the world poses that others propose."""

from __future__ import annotations

from collections.abc import Mapping, Set
from dataclasses import replace

import numpy as np

from dgorl._core import Cloud, rotate_covariance
from dgorl.estimator.integrity.life_cycle.losses import without_members
from dgorl.estimator.optimization.graph.component import Component, Step
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.standstill import MOTION
from dgorl.estimator.tracking.initiation.proposals import Origin, Refusal, admit, refuse, refusing_undetermined
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.world.fixes.alignment import WorldPose
from dgorl.estimator.world.fixes.merging import propose_world_pose
from dgorl.estimator.world.frame import find_track_of
from dgorl.estimator.world.monte_carlo.clouds import Candidate, MapSearch
from dgorl.estimator.world.monte_carlo.tuning import MAP_SEARCH
from dgorl.se2 import Array

Searches = Mapping[SegmentKey, MapSearch]


def passes_map(searches: Searches, component: Component, now: float) -> bool:
    """Return whether the particles allow the new world poses that stage 2 has found, and report why they do not."""
    clouds = {key: cloud for key, each in searches.items() if (cloud := _find_judge(each, component, key)) is not None}
    travel_m = max((cloud.travel for cloud in clouds.values()), default=0.0)
    if MOTION.negligible_motion_m < travel_m < MAP_SEARCH.trusted_travel_m:
        refuse(Origin.SEARCH, clouds, now, Refusal.SHORT_PATH, travel_m=travel_m, limit_m=MAP_SEARCH.trusted_travel_m)
        return False
    poses = {key: component.sequences[key].at(searches[key].keyframe) for key in clouds}
    # Stage 2 adds only the ranges between newcomers to what the particles know, and a single one has none.
    is_single = sum(key in searches for key in component.segments) == 1
    limit = MAP_SEARCH.placing_share if is_single else MAP_SEARCH.refusing_share
    size = 1.0 if is_single else MAP_SEARCH.refusing_size
    shares = {key: _measure_support(cloud, poses[key], size) for key, cloud in clouds.items()}
    refused = [key for key, share in shares.items() if share < limit]
    if refused:
        numbers = {"probability": min(shares.values()), "limit": limit}
        refuse(Origin.SEARCH, refused, now, Refusal.UNLIKELY_ON_MAP, **numbers)
    return not refused


def _find_judge(search: MapSearch, component: Component, key: SegmentKey) -> Cloud | None:
    """Return a robot's cloud, if it fits and a component has a world pose of that robot at its time."""
    path = component.sequences.get(key)
    has_pose = component.has_world and path is not None and path.first <= search.keyframe <= path.last
    return search.cloud if has_pose and search.is_fitting else None


def _measure_support(cloud: Cloud, pose: Array, size: float) -> float:
    """Return the probability of the region around a world pose (3,) that is ``size`` times as wide as a mode."""
    angle = size * MAP_SEARCH.mode_rad if cloud.travel >= MAP_SEARCH.orienting_travel_m else np.pi
    return cloud.share_near(pose.tolist(), size * MAP_SEARCH.mode_m, angle)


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
