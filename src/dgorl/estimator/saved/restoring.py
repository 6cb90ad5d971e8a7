"""Turns a saved state into the first checkpoint of a new estimator."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from dgorl.configuration import Configuration
from dgorl.estimator.calibration.update import calibrate
from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.formation.stationary import is_stationary
from dgorl.estimator.graph.component import WORLD_POSES, Component, PoseSequence, Step
from dgorl.estimator.graph.marginalization import prior_from_covariance
from dgorl.estimator.recovery import Failures
from dgorl.estimator.saved.state import SavedComponent, SavedMember, SavedState
from dgorl.estimator.sensors.models import TEAM, Calibration, Learned, Parameter
from dgorl.estimator.store.segments import WORLD_KEY
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND, checkpoint_due, checkpoint_settled
from dgorl.estimator.tracking.handover import start_track
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.tracking.tuning import TRACKING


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
    """Return the first checkpoint. Its robots are unproven, and every pose counts as a jump."""
    state = restoration.state
    stamp = restoration.stamp
    # Sensors hardly drift while they are switched off, so the calibration counts as new.
    learned = {robot: Learned(stamp, _as_calibration(robot, own)) for robot, own in state.calibration.items()}
    jumps = {(a, b): count + 1 for a, b, count in state.jumps}
    checkpoint = Checkpoint(stamp, noise=state.noise, learned=learned, jumps=jumps, distrusted=dict(state.distrusted))
    step = Step.at(checkpoint.applied_to(view), stamp)
    failures = Failures()
    tracks = []
    for component in state.components:
        with failures.guard(()):
            tracks.append(_restore_track(step, component, has_other_sensors=state.has_other_sensors))
    return calibrate(replace(checkpoint, tracks=tuple(filter(None, tracks))), step.view, searches=False)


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
    covariance = saved.covariance
    # The correlation with the calibration is lost, which matters as the robots drive on.
    if not all(is_stationary(current[key], now - CHECKPOINT_INTERVAL, now) for key in keys.values()):
        covariance *= TRACKING.linked_variance_factor
    if has_other_sensors:
        is_robot = [not keys[each.name].beacon for each in saved.members]
        covariance += np.diag(np.outer(is_robot, TRACKING.replay_sigmas).ravel() ** 2)
    keyframe = round(now * KEYFRAMES_PER_SECOND)
    paths = {keys[each.name]: PoseSequence(keyframe, np.array([each.pose])) for each in saved.members}
    if saved.has_world:
        paths[WORLD_KEY] = WORLD_POSES
    poses = np.concatenate([path.poses for path in paths.values()])
    prior = prior_from_covariance(keyframe, list(paths), poses, np.pad(covariance, (0, 3 * saved.has_world)))
    track = start_track(step.view, Component(paths, (prior,), covariance=covariance), now, None, now)
    sources = ((keys[each.name], has_heading) for each in saved.members for has_heading in each.sources)
    return track.with_sources(sources, are_awaited=False).as_origin()
