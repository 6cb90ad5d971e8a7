"""Gives the team the world frame of its surveyed beacons again, if it has lost that frame.

The known positions are priors at the start of the beacons' trajectories, so they leave the sliding window in time.
"""

from collections.abc import Set
from dataclasses import replace

import numpy as np

from dgorl.estimator.integrity.life_cycle.robots import Evidence
from dgorl.estimator.optimization.graph.component import WORLD_POSES, Component, PoseSequence, Step, find_links
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.removal import remove_robots
from dgorl.estimator.pipeline.steps.judge_tracked import report_members
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.estimator.tracking.initiation.proposals import Origin, Proposal, initiate_track
from dgorl.estimator.tracking.track import Track
from dgorl.measurements import START_SIGMA


def restore_survey(checkpoint: Checkpoint, given: Set[SegmentKey], step: Step) -> Checkpoint:
    """Return the checkpoint with a track of the surveyed beacons, unless it has the world frame."""
    places = step.view.given.beacons
    if not places or any(track.component.has_world for track in checkpoint.tracks):
        return checkpoint
    keyframe = round(step.now * KEYFRAMES_PER_SECOND)
    paths = {
        key: PoseSequence(keyframe, np.array([[*place[:2], 0.0]]))
        for key, segment in step.segments.items()
        if key.beacon and (place := places[key.robot]) is not None and segment.core.newest(step.now) == keyframe
    }
    has_priors = any(link.robot in paths for link in find_links(step.view, step.segments, step.low, step.now))
    if len(paths) < 2 or has_priors:
        return checkpoint
    covariance = np.diag(np.tile(np.square(START_SIGMA), len(paths)))
    component = Component({**paths, WORLD_KEY: WORLD_POSES}, covariance=covariance)
    rest = remove_robots(checkpoint, paths.keys(), Evidence.UNSUPPORTED)
    track = initiate_track(step.view, Proposal(Origin.SURVEY, component, step.now))
    if not isinstance(track, Track):
        return checkpoint
    return report_members(replace(rest, tracks=(*rest.tracks, track.as_origin())), given)
