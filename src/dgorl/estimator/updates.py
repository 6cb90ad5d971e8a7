"""The updates, which extend the latest checkpoint to the current time.

The update of a merged component is the state of its tracker. If the settings ask for it, the last seconds of the
factor graph are optimized too, and that optimum is published instead.
"""

from collections.abc import Mapping
from dataclasses import replace
from functools import cache, partial
from operator import attrgetter

import numpy as np

from dgorl import se2
from dgorl.errors import Undetermined
from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.maneuvers.planner import Planner
from dgorl.estimator.optimization.graph.component import Step, with_links
from dgorl.estimator.optimization.graph.propagation import TeamState, team_state
from dgorl.estimator.output.calibration import calibration_of
from dgorl.estimator.output.team_now import HypothesisSetNow, TeamNow, hypothesis_set_now
from dgorl.estimator.output.world_candidates import collect_candidates
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.jumps import add_jumps, add_tag_jumps, count_jumps
from dgorl.estimator.pipeline.steps.check_walls import find_map_faults
from dgorl.estimator.pipeline.steps.judge_searched import select_blamed
from dgorl.estimator.pipeline.track_runner import merge_linked
from dgorl.estimator.recovery import Failures
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.standstill import has_stayed_parked
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.tracking.track import Run, find_fix_tests
from dgorl.estimator.tracking.tuning import TRACKING
from dgorl.estimator.world.fixes.faults import find_ignored_poses, find_wrong_fixes
from dgorl.runtime.deferred import changed, defer


class Updates:
    """Computes the updates that follow one checkpoint. No update affects the result of another.

    ``view`` holds the measurements of the robots that the checkpoint estimates. With ``optimizes``, every update
    optimizes the graph.
    """

    def __init__(self, checkpoint: Checkpoint, view: MeasurementView, *, optimizes: bool = False) -> None:
        self._optimizes = optimizes
        self.checkpoint = checkpoint
        self._runner = checkpoint.runner(view.configuration)
        # Estimates keep this function, so it must not keep the checkpoint's tracks, graphs and particles.
        sensors = replace(
            checkpoint,
            tracks=(),
            hypothesis_sets=(),
            particle_filters={},
            advisory_filters={},
            alone=(),
            coasting=(),
            learned={},
            events=(),
        )
        self._calibration = cache(partial(calibration_of, sensors, view.given))
        excluded = checkpoint.robots.excluded
        team = TeamNow((), (), excluded=excluded, formation=checkpoint.formation, members=checkpoint.members)
        candidates = collect_candidates(checkpoint.particle_filters or checkpoint.advisory_filters)
        self._team = changed(team, parameters=checkpoint.calibration, events=checkpoint.events, candidates=candidates)
        self._idle: dict[frozenset[SegmentKey], HypothesisSetNow] = {}
        self._planner = Planner(checkpoint.stamp)

    def at(self, view: MeasurementView, now: float) -> TeamNow:
        """Return the team's state at ``now`` (seconds), using all measurements that the store has accepted by then."""
        view = self.checkpoint.applied_to(view)
        team = self._team_at(view, now)
        maneuvers = self._planner.prepare(view, team, now, partial(self._team_at, view))
        return defer(changed(team), calibration=self._calibration, maneuvers=maneuvers)

    def _team_at(self, view: MeasurementView, now: float) -> TeamNow:
        checkpoint = self.checkpoint
        failures = Failures()
        step = Step.at(view, now)
        runs = list[Run]()
        jumps = checkpoint.jumps
        states = []
        hypothesis_sets = []
        with failures.guard(step.segments):
            runs, jumps = self._follow(step, failures)
        for run in runs:
            with failures.guard(run.track.members):
                state = run.state(view)
                states.append(_optimize(step, run, state) if self._optimizes else state)
        alone = self._runner.run_alone(step, failures)
        tags = [state.tags for state in states]
        for run in alone:
            with failures.guard(run.track.members):
                tags.append(run.state(view).tags)
        if any(tags):
            jumps = add_tag_jumps(jumps, [*runs, *alone], view.configuration)
        coasting = []
        for run in self._runner.run_coasting(step, failures):
            with failures.guard(()):
                coasting.append(run.state(view))
        suspects = frozenset(key for run in runs for key in run.aside)
        for each in checkpoint.hypothesis_sets:
            with failures.guard(each.segments):
                hypothesis_sets.append(self._hypothesis_set_at(step, each, suspects))
        tests = find_fix_tests(runs)
        world = self._runner.outcome_at(now).world.conclude(now)
        wrong_fixes = find_wrong_fixes(checkpoint.world, tests, view, now)
        ignored_poses = find_ignored_poses(world, checkpoint.members, now)
        return changed(
            self._team,
            fix_tests=tests,
            world=world,
            faults=(*checkpoint.radios.faults, *wrong_fixes, *ignored_poses, *find_map_faults(world)),
            merged=tuple(states),
            hypothesis_sets=tuple(filter(attrgetter("hypotheses"), hypothesis_sets)),
            suspects=suspects,
            jumps=jumps,
            failed=checkpoint.failed | failures.segments,
            tags=tuple(filter(None, tags)),
            coasting=tuple(coasting),
        )

    def _follow(self, step: Step, failures: Failures) -> tuple[list[Run], Mapping[tuple[str, str], int]]:
        """Return the tracks at the time of ``step``, and how often each pair has jumped by then."""
        checkpoint = self.checkpoint
        runner = self._runner
        view = step.view
        now = step.now
        runs = runner.run(step, failures)
        jumps = add_jumps(checkpoint, runner.outcome_at(now), runs, view.configuration.status)
        if runner.may_merge(step, runs):
            ended = [run.conclude() for run in runs]
            tracks, _ = merge_linked(view, ended, runner.low, now, checkpoint.robots.valid_from)
            before = [*(track.component for track in ended), *checkpoint.untracked_components]
            jumps = count_jumps(jumps, before, [track.component for track in tracks], view.configuration.status)
            runs = [track.run(view, (), now) for track in tracks]
        return runs, jumps

    def _hypothesis_set_at(
        self, step: Step, hypothesis_set: HypothesisSet, faulty_robots: frozenset[SegmentKey]
    ) -> HypothesisSetNow:
        """Propagate pose hypotheses to the update, or reuse their earlier state while their robots are stationary."""
        segments = [step.segments[k] for k in hypothesis_set.segments if k in step.segments]
        since = self.checkpoint.stamp
        blamed = select_blamed(self.checkpoint.robots, hypothesis_set)
        if (
            faulty_robots
            or not hypothesis_set.is_idle
            or not all(has_stayed_parked(s, since, step.now) for s in segments)
        ):
            return hypothesis_set_now(step.view, hypothesis_set, step.now, faulty_robots, blamed)
        if hypothesis_set.segments not in self._idle:
            self._idle[hypothesis_set.segments] = hypothesis_set_now(
                step.view, hypothesis_set, since, faulty_robots, blamed
            )
        return self._idle[hypothesis_set.segments]


def _optimize(step: Step, run: Run, tracked: TeamState) -> TeamState:
    """Return the optimum of a track's last seconds, or the ``tracked`` state if there is none."""
    track = run.conclude()
    component = with_links(step, track.recent_window(run.track.stamp - TRACKING.graph_update_s))
    sensors = replace(step.view.sensors, left_out=track.left_out, odometry_faults=track.odometry_faults)
    try:
        optimum = team_state(step.view.with_sensors(sensors), component, component.start, step.now)
    except Undetermined:  # The tracker's poses are then the only ones.
        return tracked
    if sources := run.fix_tests.accepted:
        optimum = _align(optimum, tracked, max(sources, key=attrgetter("stamp")).key)
    return _widen(optimum, tracked)


def _align(optimum: TeamState, tracked: TeamState, key: SegmentKey) -> TeamState:
    """Move an optimum rigidly to the tracker's world pose of one member, because the graph lacks the recent fixes."""
    index = tracked.members.index(key)
    T_tracked_optimum = se2.compose(tracked.poses[index], se2.inverse(optimum.poses[index]))
    moved = se2.compose(T_tracked_optimum, optimum.poses[:-1])
    return replace(optimum, poses=np.vstack([moved, optimum.poses[-1]]))


def _widen(optimum: TeamState, tracked: TeamState) -> TeamState:
    """Give an optimum the tracker's doubts, and its covariance widened by the difference of their poses."""
    deviation = se2.between(optimum.poses, tracked.poses).ravel()
    covariance = tracked.covariance + np.outer(deviation, deviation)
    return replace(
        optimum,
        covariance=covariance,
        widening=tracked.widening,
        modes=tracked.modes,
        contradicted=tracked.contradicted,
        tags=tracked.tags,
        stalled=tracked.stalled,
        unverified=tracked.unverified,
        height_offsets=tracked.height_offsets,
    )
