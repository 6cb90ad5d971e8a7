"""The tracking steps of a checkpoint: follow the tracks of the previous one, and take over what the tracker found."""

from __future__ import annotations

from collections.abc import Sequence, Set
from dataclasses import replace
from typing import NamedTuple

from dgorl.estimate import TeamFormation
from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.graph.component import Step
from dgorl.estimator.health.state import HealthState
from dgorl.estimator.jumps import add_jumps, add_tag_jumps
from dgorl.estimator.recovery import Failures
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.estimator.tracking.tags import find_tagged_robots, follow_alone
from dgorl.estimator.tracking.track import Run, Track


class Followed(NamedTuple):
    """The tracker's results at a new checkpoint, before any robot is removed."""

    runs: Sequence[Run]
    tracks: Sequence[Track]
    """The track that continues each of the ``runs``."""
    alone: Sequence[Run]
    """The runs of the single robots that locate tags."""
    coasting: Sequence[Run] = ()


def follow_tracks(previous: Checkpoint, step: Step, failures: Failures) -> Followed:
    """Run the tracker from a checkpoint to the time of ``step``."""
    follower = previous.follower(step.view.given)
    runs = follower.run(step, failures)
    alone = follower.run_alone(step, failures)
    return Followed(runs, [run.conclude() for run in runs], alone, follower.run_coasting(step, failures))


def conclude_tracking(previous: Checkpoint, followed: Followed, formation: TeamFormation, step: Step) -> Checkpoint:
    """Return the checkpoint at the time of ``step``, without the robots whose fault the tracker has confirmed."""
    aside = {key: onset for run in followed.runs for key, onset in run.aside.items()}
    health = previous.health.after_tracking(aside, step.segments, step.now)
    # A robot is relocalized from its newer data alone.
    faulty = health.valid_from.keys() & previous.health.in_state(HealthState.SUSPECTED).keys()
    # Hypotheses that rest on data from before a fault are dropped.
    restarted = {key for key, since in health.valid_from.items() if since >= step.now - 2 * CHECKPOINT_INTERVAL}
    # So are those of a component that has gained or lost the world frame.
    if step.view.has_fixes(previous.stamp - CHECKPOINT_INTERVAL, step.now):
        restarted |= _select_in_world(previous.tracks) ^ _select_in_world(followed.tracks)
    jumps = add_jumps(previous, followed.runs, step.view.given.status)
    concluded = replace(
        previous,
        stamp=step.now,
        formation=formation,
        tracks=_continue_without(followed, faulty, step),
        hypothesis_sets=tuple(each for each in previous.hypothesis_sets if restarted.isdisjoint(each.segments)),
        health=health,
        jumps=add_tag_jumps(jumps, [*followed.runs, *followed.alone], step.view.given),
        displaced=frozenset(),
        failed=frozenset(),
    )
    return concluded.with_accidents_of(followed.tracks, step.view.horizon(step.now)).without_accidents_of(faulty)


def _select_in_world(tracks: Sequence[Track]) -> set[SegmentKey]:
    return {key for track in tracks if track.component.has_world for key in track.component.segments}


def _continue_without(followed: Followed, faulty: Set[SegmentKey], step: Step) -> tuple[Track, ...]:
    tracks = []
    for run, whole in zip(followed.runs, followed.tracks, strict=True):
        kept = whole.without(faulty)
        if kept is not None:
            tracks.append(kept.slide_window(step, run.loaded if kept is whole else None))
    return tuple(filter(None, tracks))


def continue_tags(checkpoint: Checkpoint, followed: Followed, view: MeasurementView) -> Checkpoint:
    """Return the checkpoint with the robots that count as tags, and with the single robots that locate tags."""
    runs = [*followed.runs, *followed.alone]
    tagged = find_tagged_robots(view, checkpoint.tagged_robots, runs, checkpoint.tracks, checkpoint.stamp)
    alone = follow_alone(view, view.given.tags | tagged, followed.alone, checkpoint.tracks, checkpoint.stamp)
    return replace(checkpoint, tagged_robots=tagged, alone=tuple(alone))
