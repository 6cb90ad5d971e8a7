"""Tests the world poses against the walls of the site map, and adds the findings to their records."""

from collections.abc import Set
from dataclasses import replace
from math import inf

from dgorl.estimate import Witness
from dgorl.estimator.integrity.independence import find_sources
from dgorl.estimator.integrity.life_cycle.robots import State
from dgorl.estimator.integrity.record import PoseFinding, PoseRecord, PoseRecords, Stance
from dgorl.estimator.optimization.graph.component import Step
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.steps.judge_poses import apply_records
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.world.frame_record import WorldFrame, find_track_of, select_in_world
from dgorl.estimator.world.walls.path import CheckedPath, add_crossings, check_path, list_places
from dgorl.sensing.faults import SensorFault, map_disagrees, outside_map, pose_withdrawn


def check_walls(checkpoint: Checkpoint, jumped: Set[SegmentKey], step: Step) -> Checkpoint:
    """Return the checkpoint after the findings of the walls. The robots in ``jumped`` have new world poses."""
    if step.view.given.site_map is None:
        return checkpoint
    continued = select_in_world(checkpoint.tracks) - jumped
    paths = {key: _continue_path(checkpoint, key, has_same_pose=key in continued) for key in select_present(step)}
    records = checkpoint.world.records
    if (track := find_track_of(checkpoint.tracks, WORLD_KEY)) is not None:
        poses, covariance = track.graph_state(step.view)
        found = {}
        for k, key in enumerate(track.component.segments):
            if key in paths and key not in checkpoint.robots.inconsistent:
                own = covariance[3 * k : 3 * k + 3, 3 * k : 3 * k + 3]
                record = records[key].without(Witness.WALLS, Stance.REFUTES_FRAME)
                paths[key], found[key] = check_path(step, key, paths[key], record, poses[k], own)
        records = records.updated(found)
        against_frame = PoseFinding(Witness.WALLS, Stance.REFUTES_FRAME, step.now)
        keys = _find_refuted_frames(checkpoint, track, records, found.keys())
        records = records.updated({key: records[key].adding(against_frame) for key in keys})
    checked = replace(checkpoint, world=replace(checkpoint.world, paths=paths, records=records))
    by_walls = {key: PoseRecord(tuple(records[key].by(Witness.WALLS))) for key in select_in_world(checkpoint.tracks)}
    contacts = max((len(list_places(each)) for each in by_walls.values()), default=0)
    return apply_records(checked, by_walls, step, contacts=contacts)


def _find_refuted_frames(
    checkpoint: Checkpoint, track: Track, records: PoseRecords, keys: Set[SegmentKey]
) -> Set[SegmentKey]:
    """Return those of some robots for which the walls contradict the fixes or the anchors, and not only the pose."""
    sources = find_sources(records)
    if (
        sources
        and not track.fix_tests.is_surveyed
        and all(records[key].is_doubted_by(Witness.WALLS) for key in sources)
    ):
        # All poses have come from these sources, so the crossings of all robots count together.
        places = (place for key in sorted(keys) for place in list_places(records[key]))
        if add_crossings(PoseRecord(), places, checkpoint.stamp).stance_of(Witness.WALLS) is Stance.REFUTES:
            return keys
    confirmed = checkpoint.robots.in_state(State.CONFIRMED).keys()
    anchored = {key for key in confirmed if records[key].is_supported_by(Witness.ANCHORS)}
    return {key for key in keys & (sources | anchored) if records[key].stance_of(Witness.WALLS) is Stance.REFUTES}


def select_present(step: Step) -> list[SegmentKey]:
    """Return the newest segment of each robot that has odometry in the sliding window."""
    keys = sorted(step.view.segments_within(step.low, step.now), key=lambda key: key.begin)
    return list({key.robot: key for key in keys if not key.beacon}.values())


def _continue_path(checkpoint: Checkpoint, key: SegmentKey, *, has_same_pose: bool) -> CheckedPath:
    """Return what still holds of a robot's path. Only its part since the robot may have been carried is tested."""
    now = checkpoint.stamp
    world = checkpoint.world
    path = world.paths.get(key, CheckedPath())
    odometry_faults = (min(each.end, now) for each in checkpoint.odometry_faults.get(key.robot, ()))
    is_faulty = key in checkpoint.robots.inconsistent or key.robot in world.disputed
    operator = world.records[key].operator
    set_at = operator.stamp if operator is not None and operator.stance is Stance.SUPPORTS else -inf
    breaks = [now if is_faulty else -inf, checkpoint.robots.valid_from.get(key, -inf), set_at, *odometry_faults]
    since = max(path.since, *breaks)
    return path._replace(since=since) if has_same_pose else CheckedPath(since)


def find_map_faults(world: WorldFrame) -> list[SensorFault]:
    """Return a fault for each robot that is outside the map, or whose path has led through obstacles."""
    faults = []
    for key, path in sorted(world.paths.items()):
        if path.outside_since < inf:
            faults.append(outside_map(key.robot, path.outside_since))
        record = world.records[key]
        crossings = tuple(each for each in record.findings if each.place is not None)
        if not crossings:
            continue
        since = crossings[0].stamp
        stance = record.stance_of(Witness.WALLS)
        has_fixes = len(path.trail) > 0
        if stance is Stance.REFUTES:
            faults.append(pose_withdrawn(key.robot, since, list_places(record)))
        elif has_fixes or PoseRecord(crossings).stance_of(Witness.WALLS) is Stance.REFUTES:
            facts = {"has_fixes": has_fixes, "is_stopped": stance is Stance.REFUTES_FRAME}
            faults.append(map_disagrees(key.robot, since, list_places(record), path.fitting_shift, **facts))
    return faults
