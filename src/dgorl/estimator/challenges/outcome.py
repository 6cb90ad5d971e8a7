"""What follows from a challenge that has contradicted a tracked solution."""

from __future__ import annotations

from dataclasses import replace

from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.expansion.challenge import Contradiction
from dgorl.estimator.expansion.own_calibration import without_own
from dgorl.estimator.health.state import Health
from dgorl.estimator.sensors.range import OFFSET
from dgorl.estimator.tracking.track import Track


def replace_solution(checkpoint: Checkpoint, track: Track, found: Contradiction) -> Checkpoint:
    """Return the checkpoint in which a track has given way to the result of its challenge.

    If the search has covered all of it, the hypotheses take its place. Otherwise it loses only the displaced robots,
    so that the world frame stays with those on which both solutions agree.
    """
    is_whole = found.hypothesis_set.segments == track.paths.keys()
    apart = frozenset(track.component.segments) if is_whole else found.displaced
    if not apart:
        return checkpoint
    # The radios share a part of their offset, so a wrong distance has distorted all of them.
    kept = track.without_parameters(OFFSET.name).without(apart)
    others = [each for each in checkpoint.calibration.parameters if each.name != OFFSET.name]
    known = checkpoint.calibration.marginal(others)
    tracks = tuple(filter(None, (kept if each is track else each for each in checkpoint.tracks)))
    outdated = [each for each in checkpoint.hypothesis_sets if not apart.isdisjoint(each.segments)]
    sets = [each for each in checkpoint.hypothesis_sets if apart.isdisjoint(each.segments)]
    # The wrong solution has blamed robots and distorted the sensor models.
    cleared = apart.union(*(each.segments for each in outdated)) if is_whole else apart
    robots = {key.robot for key in apart}
    return replace(
        checkpoint.without_accidents_of(apart),
        tracks=tracks,
        hypothesis_sets=tuple(sets if kept else [*sets, found.hypothesis_set]),
        health=Health({key: each for key, each in checkpoint.health.conditions.items() if key not in cleared}),
        displaced=checkpoint.displaced | found.displaced,
        odometry={robot: noise for robot, noise in checkpoint.odometry.items() if robot not in robots},
        calibration=known if tracks else without_own(known),
    )
