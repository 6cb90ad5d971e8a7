"""Gives world poses to the robots whose particles agree, and tests the world poses that others propose."""

from __future__ import annotations

from collections.abc import Mapping, Set
from dataclasses import replace

import numpy as np

from dgorl._core import rotate_covariance
from dgorl.estimator.admission.admit import Origin, Refusal, admit, refuse, refusing_undetermined
from dgorl.estimator.fixes.alignment import WorldPose
from dgorl.estimator.fixes.merging import propose_world_pose
from dgorl.estimator.graph.component import Component, Step
from dgorl.estimator.life_cycle.losses import without_members
from dgorl.estimator.map_search.clouds import Candidate, MapSearch
from dgorl.estimator.map_search.tuning import MAP_SEARCH
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.world_frame import find_track_of

Searches = Mapping[SegmentKey, MapSearch]


def measure_support(searches: Searches, component: Component) -> dict[SegmentKey, float]:
    """Return the probability that each fitting cloud gives to its robot's world pose in a component."""
    shares = {}
    for key in searches.keys() & component.sequences.keys() if component.has_world else ():
        search = searches[key]
        path = component.sequences[key]
        if search.cloud is not None and search.is_fitting and path.first <= search.keyframe <= path.last:
            angle = MAP_SEARCH.mode_rad if search.cloud.travel >= MAP_SEARCH.orienting_travel_m else np.pi
            shares[key] = search.cloud.share_near(path.at(search.keyframe).tolist(), MAP_SEARCH.mode_m, angle)
    return shares


def passes_map(searches: Searches, component: Component, now: float) -> bool:
    """Return whether the particles allow the world poses of a component, and report those that they refuse."""
    shares = measure_support(searches, component)
    refused = [key for key, share in shares.items() if share < MAP_SEARCH.refusing_share]
    if refused:
        numbers = {"probability": min(shares.values()), "limit": MAP_SEARCH.refusing_share}
        refuse(Origin.SEARCH, refused, now, Refusal.UNLIKELY_ON_MAP, **numbers)
    return not refused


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
    obstacles = STATISTICS.obstacles
    blur = np.array([1.0, 1.0, 1.0 / obstacles.matched_length_m]) * obstacles.blur_m / 2
    return WorldPose(key, found.pose, tangent + np.diag(blur**2), ())
