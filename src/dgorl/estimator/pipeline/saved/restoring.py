"""Turns a saved state into the first checkpoint of a new estimator."""

from collections.abc import Mapping
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from dgorl.configuration import Configuration
from dgorl.estimator.optimization.graph.component import WORLD_POSES, Component, PoseSequence, Step
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.saved.state import SavedComponent, SavedMember, SavedState
from dgorl.estimator.pipeline.steps.calibrate import calibrate
from dgorl.estimator.pipeline.steps.judge_tracked import report_members
from dgorl.estimator.recovery import Failures
from dgorl.estimator.sensors.models import TEAM, Calibration, Learned, Parameter
from dgorl.estimator.sensors.range import OFFSET
from dgorl.estimator.sensors.wide_offsets import WideOffsets
from dgorl.estimator.store.segments import WORLD_KEY
from dgorl.estimator.store.standstill import is_stationary
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND, checkpoint_due, checkpoint_settled
from dgorl.estimator.tracking.initiation.proposals import Origin, Proposal, initiate_track
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.world.frame_record import WorldFrame


class Restoration(NamedTuple):
    """A saved ``state`` that becomes the checkpoint at ``stamp`` seconds.

    The robots in ``standing`` have no odometry then. They count as switched off until theirs resumes.
    """

    state: SavedState
    stamp: float
    before_data: float
    """A checkpoint's time before all measurements that the estimator will accept."""
    standing: tuple[SavedMember, ...] = ()


def plan_restoration(state: SavedState, configuration: Configuration, now: float) -> Restoration | None:
    """Return how an estimator that starts at ``now`` seconds uses a state, or None if it has all measurements."""
    oldest = now - configuration.history
    if state.began >= oldest or state.stamp > checkpoint_due(now):
        return None
    robots = tuple(each for each in state.members if each.name not in configuration.beacons)
    stays = configuration.motion.stays_when_off
    before_data = checkpoint_settled(now, configuration.history) - CHECKPOINT_INTERVAL
    if robots and state.stamp >= oldest + CHECKPOINT_INTERVAL:
        off = tuple(each for each in robots if stays and each.seen_until < state.stamp)
        confirmed = state.among({each.name for each in state.members if not each.is_unconfirmed})
        return Restoration(confirmed, state.stamp, before_data, off)
    if stays:
        return Restoration(state, before_data, before_data, robots)
    return Restoration(replace(state, components=()), before_data, before_data)


def restore_checkpoint(restoration: Restoration, view: MeasurementView) -> Checkpoint:
    """Return the first checkpoint. Its robots are tentative, and every pose counts as a jump."""
    state = restoration.state
    stamp = restoration.stamp
    # Sensors hardly drift while they are switched off, so the calibration counts as new.
    learned = {robot: Learned(stamp, _as_calibration(robot, own)) for robot, own in state.calibration.items()}
    jumps = {(a, b): count + 1 for a, b, count in state.jumps}
    world = WorldFrame(dict(state.distrusted))
    checkpoint = Checkpoint(stamp, noise=state.noise, learned=learned, jumps=jumps, world=world)
    offsets = {robot: own[OFFSET.name][0] for robot, own in state.calibration.items() if OFFSET.name in own}
    checkpoint = replace(checkpoint, wide_offsets=WideOffsets(offsets).unless_narrow())
    step = Step.at(checkpoint.applied_to(view), stamp)
    failures = Failures()
    tracks = []
    for component in state.components:
        with failures.guard(()):
            tracks.append(_restore_track(step, component, has_other_sensors=state.has_other_sensors))
    restored = report_members(replace(checkpoint, tracks=tuple(filter(None, tracks))), given=set())
    return calibrate(restored, step.view, searches=False)


def _as_calibration(robot: str, moments: Mapping[str, tuple[float, float]]) -> Calibration:
    parameters = tuple(Parameter(name, () if robot == TEAM else (robot,)) for name in moments)
    means, variances = np.array(list(moments.values())).reshape(-1, 2).T
    return Calibration(parameters, means, np.diag(variances))


def _restore_track(step: Step, saved: SavedComponent, *, has_other_sensors: bool) -> Track | None:
    """Return the track of those members whose odometry continues, or None if no two do."""
    now = step.now
    epochs = {each.name: each.epoch for each in saved.members}
    current = step.view.segments_within(now, now)
    keys = {key.robot: key for key in current if epochs.get(key.robot) == key.epoch}
    saved = saved.among(keys)
    if len(saved.members) + saved.has_world < 2:
        return None
    keyframe = round(now * KEYFRAMES_PER_SECOND)
    paths = {keys[each.name]: PoseSequence(keyframe, np.array([each.pose])) for each in saved.members}
    if saved.has_world:
        paths[WORLD_KEY] = WORLD_POSES
    # The correlation with the calibration is lost, which matters as the robots drive on.
    is_parked = all(is_stationary(current[key], now - CHECKPOINT_INTERVAL, now) for key in keys.values())
    proposal = Proposal(
        Origin.SAVED_STATE,
        Component(paths, covariance=saved.covariance),
        now,
        optimistic=None if is_parked else saved.covariance,
        has_other_sensors=has_other_sensors,
        sources=[(keys[each.name], has_heading) for each in saved.members for has_heading in each.sources],
    )
    track = initiate_track(step.view, proposal)
    return track.as_origin() if isinstance(track, Track) else None
