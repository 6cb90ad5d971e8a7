"""What follows from a challenge that has contradicted a tracked solution."""

from __future__ import annotations

from collections.abc import Set
from dataclasses import replace

from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.expansion.challenge import Contradiction
from dgorl.estimator.expansion.own_calibration import without_own
from dgorl.estimator.health.state import Health
from dgorl.estimator.sensors.range import OFFSET
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.tracking.track import Track


def apply_contradiction(
    checkpoint: Checkpoint, track: Track, found: Contradiction, proven: Set[SegmentKey]
) -> Checkpoint:
    """Return the checkpoint in which a track has given way to the result of its challenge.

    The ``proven`` robots stay, with their calibration, provided that there are two whose relative pose is thus known.
    """
    if len(proven) < 2:
        return _replace_solution(checkpoint, track, found)
    return displace(checkpoint, track, found.displaced - proven)


def displace(checkpoint: Checkpoint, track: Track, keys: Set[SegmentKey]) -> Checkpoint:
    """Return the checkpoint in which some robots of a track go back to the search."""
    return _remove_robots(checkpoint, track, track.without(keys), keys, keys)


def _replace_solution(checkpoint: Checkpoint, track: Track, found: Contradiction) -> Checkpoint:
    """Let the hypotheses of a challenge take the place of a track, if its search has covered all of it.

    Otherwise the track loses only the displaced robots, so that the world frame stays with those on which both
    solutions agree.
    """
    is_whole = found.hypothesis_set.segments == track.paths.keys()
    apart = frozenset(track.component.segments) if is_whole else found.displaced
    if not apart:
        return checkpoint
    # The radios share a part of their offset, so a wrong distance has distorted all of them.
    kept = track.without_parameters(OFFSET.name).without(apart)
    others = [each for each in checkpoint.calibration.parameters if each.name != OFFSET.name]
    known = checkpoint.calibration.marginal(others)
    rest = _remove_robots(checkpoint, track, kept, apart, found.displaced)
    # The wrong solution may also have blamed the robots that were searched for relative to it.
    outdated = [each.segments for each in checkpoint.hypothesis_sets if is_whole and apart & each.segments]
    return replace(
        rest,
        hypothesis_sets=rest.hypothesis_sets if kept else (*rest.hypothesis_sets, found.hypothesis_set),
        health=_acquit(rest.health, apart.union(*outdated)),
        calibration=known if rest.tracks else without_own(known),
    )


def _remove_robots(
    checkpoint: Checkpoint, track: Track, kept: Track | None, apart: Set[SegmentKey], displaced: Set[SegmentKey]
) -> Checkpoint:
    """Replace a track by its part ``kept``, and drop what it has concluded about the segments ``apart``."""
    robots = {key.robot for key in apart}
    return replace(
        checkpoint.without_accidents_of(apart),
        tracks=tuple(filter(None, (kept if each is track else each for each in checkpoint.tracks))),
        hypothesis_sets=tuple(each for each in checkpoint.hypothesis_sets if apart.isdisjoint(each.segments)),
        health=_acquit(checkpoint.health, apart),
        displaced=checkpoint.displaced.union(displaced),
        odometry={robot: noise for robot, noise in checkpoint.odometry.items() if robot not in robots},
    )


def _acquit(health: Health, keys: Set[SegmentKey]) -> Health:
    return Health({key: each for key, each in health.conditions.items() if key not in keys})
