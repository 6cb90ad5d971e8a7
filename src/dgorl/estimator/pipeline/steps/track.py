"""The tracking steps of a checkpoint: follow the tracks of the previous one, and take over what the tracker found."""

from collections.abc import Sequence, Set
from dataclasses import replace
from itertools import chain
from typing import NamedTuple

from dgorl.estimate import TeamFormation
from dgorl.estimator.optimization.graph.component import Step
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.jumps import add_jumps, add_tag_jumps
from dgorl.estimator.pipeline.steps.judge_tracked import report_members
from dgorl.estimator.recovery import Failures
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.estimator.tracking.start import with_new_heights
from dgorl.estimator.tracking.tags import find_tagged_robots, follow_alone
from dgorl.estimator.tracking.track import Run, Track
from dgorl.estimator.world.fixes.outcome import FixOutcome
from dgorl.estimator.world.frame_record import select_in_world


class Followed(NamedTuple):
    """The tracker's results at a new checkpoint, before any robot is removed."""

    runs: Sequence[Run]
    tracks: Sequence[Track]
    """The track that continues each of the ``runs``."""
    alone: Sequence[Run]
    """The runs of the single robots that locate tags."""
    coasting: Sequence[Run]
    outcome: FixOutcome

    @property
    def onsets(self) -> dict[SegmentKey, float]:
        """The segments that the fault test blames, with the time in seconds at which each fault began."""
        return {key: onset for run in self.runs for key, onset in run.aside.items()}

    @property
    def evidence_nats(self) -> dict[SegmentKey, float]:
        """The log likelihood ratio with which that test has blamed each segment since the last checkpoint, or 0."""
        pairs = (zip(run.track.component.segments, run.core.fault_evidence(), strict=True) for run in self.runs)
        return dict(chain(*pairs))


def follow_tracks(previous: Checkpoint, step: Step, failures: Failures) -> Followed:
    """Run the tracker from a checkpoint to the time of ``step``."""
    runner = previous.runner(step.view.given)
    runs = runner.run(step, failures)
    alone = runner.run_alone(step, failures)
    coasting = runner.run_coasting(step, failures)
    return Followed(runs, [run.conclude() for run in runs], alone, coasting, runner.outcome_at(step.now))


def conclude_tracking(
    previous: Checkpoint, followed: Followed, formation: TeamFormation, given: Set[SegmentKey], step: Step
) -> Checkpoint:
    """Return the checkpoint at the time of ``step``, with the tracks that have been followed to it."""
    # Hypotheses that rest on data from before a fault are dropped.
    oldest = step.now - 2 * CHECKPOINT_INTERVAL
    restarted = {key for key, since in previous.robots.valid_from.items() if since >= oldest}
    # So are those of a component that has gained, lost or changed the world frame.
    world = followed.outcome.world.conclude(step.now)
    if step.view.has_fixes(previous.stamp - CHECKPOINT_INTERVAL, step.now):
        restarted |= select_in_world(previous.tracks) ^ select_in_world(followed.tracks) | world.relocated
    jumps = add_jumps(previous, followed.outcome, followed.runs, step.view.given.status)
    tracks = (track.slide_window(step, run.loaded) for run, track in zip(followed.runs, followed.tracks, strict=True))
    concluded = replace(
        previous,
        stamp=step.now,
        formation=formation,
        tracks=tuple(with_new_heights(step.view, track) for track in tracks if track),
        hypothesis_sets=tuple(each for each in previous.hypothesis_sets if restarted.isdisjoint(each.segments)),
        robots=previous.robots.among(step.segments),
        jumps=add_tag_jumps(jumps, [*followed.runs, *followed.alone], step.view.given),
        world=world,
        displaced=frozenset(),
        failed=frozenset(),
    )
    return report_members(concluded.with_odometry_faults_of(followed.tracks, step.view.horizon(step.now)), given)


def continue_tags(checkpoint: Checkpoint, followed: Followed, view: MeasurementView) -> Checkpoint:
    """Return the checkpoint with the robots that count as tags, and with the single robots that locate tags."""
    runs = [*followed.runs, *followed.alone]
    tagged = find_tagged_robots(view, checkpoint.tagged_robots, runs, checkpoint.tracks, checkpoint.stamp)
    alone = follow_alone(view, view.given.tags | tagged, followed.alone, checkpoint.tracks, checkpoint.stamp)
    return replace(checkpoint, tagged_robots=tagged, alone=tuple(alone))
