"""Tests the world poses against the walls of the site map, and reports which side is wrong if they disagree."""

from __future__ import annotations

from collections.abc import Mapping, Set
from dataclasses import replace
from math import inf, sqrt

import numpy as np

from dgorl.configuration import site_map_of
from dgorl.estimator.integrity.life_cycle.robots import Evidence, State
from dgorl.estimator.integrity.life_cycle.sources import SourceState
from dgorl.estimator.optimization.graph.component import Step
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.jumps import count_world_jumps
from dgorl.estimator.pipeline.removal import remove_robots
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.standstill import is_stationary
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.world.fixes.support import find_current_sources
from dgorl.estimator.world.frame import WorldFrame, find_track_of
from dgorl.estimator.world.walls.fit import (
    find_fitting_shift,
    find_touching,
    is_distinctive,
    measure_length,
    place,
    resample,
    trace_back,
)
from dgorl.estimator.world.walls.record import WallRecord
from dgorl.estimator.world.walls.tuning import WALLS
from dgorl.geometry.ellipse import major_sigma
from dgorl.occupancy.grid import OccupancyMap
from dgorl.se2 import Array
from dgorl.sensing.faults import SensorFault, map_disagrees, outside_map, pose_withdrawn

_ONSET_S = 2.0
"""A robot has driven into a fault if it moved within this time before the onset."""


def check_walls(checkpoint: Checkpoint, step: Step) -> Checkpoint:
    """Return the checkpoint with the newest records, and without the poses that only the walls speak about."""
    site_map = site_map_of(step.view.given)
    if site_map is None:
        return checkpoint
    records = {key: _continue_record(checkpoint, key) for key in select_present(step)}
    track = find_track_of(checkpoint.tracks, WORLD_KEY)
    if track is None:
        return replace(checkpoint, world=replace(checkpoint.world, walls=records, off_map=frozenset()))
    sources = find_current_sources(step, track.fix_tests)
    poses, covariance = track.graph_state(step.view)
    for k, key in enumerate(track.component.segments):
        if key in records and key not in checkpoint.robots.inconsistent:
            own = covariance[3 * k : 3 * k + 3, 3 * k : 3 * k + 3]
            records[key] = _test_pose(site_map, step, key, records[key], poses[k], own, has_fixes=key in sources)
    refuted = {key for key, each in records.items() if each.is_refuted and key in track.paths}
    withdrawn = {key for key in refuted if not _is_supported(checkpoint, track, key, sources, records)}
    off_map = refuted - withdrawn
    if sources and not track.fix_tests.is_surveyed and _is_frame_refuted(sources, records):
        off_map = records.keys() & track.paths.keys()
    contacts = max((len(records[key].contacts) for key in withdrawn), default=0)
    records |= {key: records[key]._replace(jumps=None) for key in withdrawn}
    world = replace(checkpoint.world, walls=records, off_map=frozenset(off_map))
    if withdrawn:  # A known or an announced pose would bring the refuted one back.
        world = replace(world, replaced_at=step.now)
    return remove_robots(replace(checkpoint, world=world), withdrawn, Evidence.CONTRADICTED, contacts=contacts)


def _is_frame_refuted(sources: Set[SegmentKey], records: Mapping[SegmentKey, WallRecord]) -> bool:
    """Return whether the walls refute the frame that all world poses have from these sources.

    A wrong frame leads the peers through walls too, so their contacts count once the sources are in doubt.
    """
    if not all(key in records and records[key].is_doubted for key in sources):
        return False
    places = np.array([contact.place for record in records.values() for contact in record.contacts])
    return WallRecord().after_driving(0.0, places, 0.0).is_refuted


def select_present(step: Step) -> list[SegmentKey]:
    """Return the newest segment of each robot that has odometry in the sliding window."""
    keys = sorted(step.view.segments_within(step.low, step.now), key=lambda key: key.begin)
    return list({key.robot: key for key in keys if not key.beacon}.values())


def _continue_record(checkpoint: Checkpoint, key: SegmentKey) -> WallRecord:
    """Return what still holds of a robot's record. It begins again with a new pose, or if an operator sets one."""
    now = checkpoint.stamp
    world = checkpoint.world
    record = world.walls.get(key, WallRecord())
    accidents = (min(each.end, now) for each in checkpoint.accidents.get(key.robot, ()))
    is_faulty = key in checkpoint.robots.inconsistent or world.sources.state_of(key.robot) is SourceState.DISPUTED
    operator = world.operator_poses.get(key)
    set_at = -inf if operator is None or operator.is_disputed else operator.fix.stamp
    broken = [now if is_faulty else -inf, checkpoint.robots.valid_from.get(key, -inf), set_at, *accidents]
    path_since = max(record.path_since, *broken)
    track = find_track_of(checkpoint.tracks, key)
    has_pose = track is not None and track.component.has_world
    jumps = count_world_jumps(checkpoint.jumps, key.robot) if has_pose else None
    return record._replace(path_since=path_since) if jumps == record.jumps else WallRecord(path_since, jumps)


def _test_pose(
    site_map: OccupancyMap,
    step: Step,
    key: SegmentKey,
    record: WallRecord,
    pose: Array,
    covariance: Array,
    *,
    has_fixes: bool,
) -> WallRecord:
    """Return a robot's record after the test of its world ``pose`` (3,), which has a ``covariance`` (3, 3)."""
    now = step.now
    segment = step.segments[key]
    is_inside = bool(site_map.contains(pose[None, :2])[0])
    record = record._replace(outside_since=inf if is_inside else min(record.outside_since, now))
    since = max(record.path_since, now - WALLS.path_s, step.view.horizon(now))
    distance_m = measure_length(trace_back(segment, max(since, now - CHECKPOINT_INTERVAL), now))
    sigma_m = float(major_sigma(covariance[0, 0], covariance[0, 1], covariance[1, 1]))
    sigma_rad = sqrt(abs(covariance[2, 2]))
    is_known = record.travel_m > 0.0 and distance_m < WALLS.spacing_m
    if is_known or not (sigma_m <= WALLS.largest_sigma_m and sigma_rad <= WALLS.largest_sigma_rad):
        return record.after_driving(distance_m, record.trail[:0], now)
    points = place(resample(trace_back(segment, since, now), WALLS.path_m), pose)
    touching = find_touching(site_map, points, sigma_m, sigma_rad)
    record = record.after_driving(distance_m, touching, now)
    if is_inside and not len(touching) and is_distinctive(site_map, points):
        record = record._replace(confirmed_at=now)
    if not has_fixes:
        return record
    new = points[: round(distance_m / WALLS.spacing_m) + 1] if len(record.trail) else points
    trail = np.concatenate([new, record.trail])[: round(WALLS.memory_m / WALLS.spacing_m)]
    shift = find_fitting_shift(site_map, trail) if len(touching) else record.fitting_shift
    return record._replace(trail=trail, fitting_shift=shift)


def _is_supported(
    checkpoint: Checkpoint,
    track: Track,
    key: SegmentKey,
    sources: Set[SegmentKey],
    records: Mapping[SegmentKey, WallRecord],
) -> bool:
    """Return whether the map may be wrong instead of a robot's pose. A new search would find the same pose again."""
    if key in sources or any(records[each].is_doubted for each in sources & records.keys()):
        return True
    links = track.fix_tests.links[key]
    has_anchors = checkpoint.stamp - links.anchor_at <= STATISTICS.filter.fix_pause_s
    return has_anchors and links.is_agreed and checkpoint.robots[key].state is State.PROVEN


def side_with_source(checkpoint: Checkpoint, onsets: Mapping[SegmentKey, float], step: Step) -> Checkpoint:
    """Give up the poses of the peers, if the fault test blames the robot from which their world poses have come.

    ``onsets`` are the times in seconds at which the faults began. The fixes of that robot must have agreed with its
    odometry and with the walls while it drove into the fault. A robot that stood may have been carried, which its
    localizer does not notice. Peers that the ranges have proven and the walls have confirmed are as good a witness.
    """
    track = find_track_of(checkpoint.tracks, WORLD_KEY)
    if not onsets or track is None or track.fix_tests.is_surveyed:
        return checkpoint
    sources = find_current_sources(step, track.fix_tests)
    confirmed = {key for key, each in checkpoint.world.walls.items() if each.is_confirmed and key in track.paths}
    if len(sources) != 1 or not sources <= confirmed & onsets.keys():
        return checkpoint
    (source,) = sources
    onset = onsets[source]
    proven = checkpoint.robots.in_state(State.PROVEN).keys() - onsets.keys()
    if confirmed & proven or is_stationary(step.segments[source], onset - _ONSET_S, onset + _ONSET_S / 2):
        return checkpoint
    return remove_robots(checkpoint, set(track.component.segments), Evidence.UNSUPPORTED, lasted_s=step.now - onset)


def find_map_faults(world: WorldFrame) -> list[SensorFault]:
    """Return a fault for each robot that is outside the map, or whose path has led through obstacles."""
    faults = []
    for key, record in sorted(world.walls.items()):
        if record.outside_since < inf:
            faults.append(outside_map(key.robot, record.outside_since))
        has_fixes = len(record.trail) > 0
        places = [each.place for each in record.contacts]
        if record.is_withdrawn:
            faults.append(pose_withdrawn(key.robot, record.contacts[0].stamp, places))
        elif record.is_refuted or (record.contacts and has_fixes):
            facts = {"has_fixes": has_fixes, "is_stopped": key in world.off_map}
            faults.append(map_disagrees(key.robot, record.contacts[0].stamp, places, record.fitting_shift, **facts))
    return faults
