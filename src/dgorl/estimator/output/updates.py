"""The updates, which extend the latest checkpoint (the full optimization every 5 s) to the current time.

The work that they share is done once: each group of jointly optimized robots is reduced to its last 10 s plus a prior,
and passed to the C++ core. An update of a merged team is then a single call into the core. Python examines the sliding
window only if the result shows two robots passing close to each other, a robot that starts moving, or large residuals.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import replace
from functools import partial

from dgorl.errors import Undetermined
from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.expansion.flips import may_have_flips, resolve_flips
from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.expansion.idle import has_no_motion
from dgorl.estimator.graph.component import Component, Link, Step, find_links, reaches_back_to
from dgorl.estimator.graph.growth import grow
from dgorl.estimator.graph.marginalization import shorten_for_updates, split_poses
from dgorl.estimator.graph.propagation import LoadedComponent, TeamState, core_suffices, team_state
from dgorl.estimator.graph.tuning import GRAPH
from dgorl.estimator.health.detection import find_suspect_since
from dgorl.estimator.health.residuals import Residuals
from dgorl.estimator.health.tuning import HEALTH
from dgorl.estimator.maneuvers.planner import Planner
from dgorl.estimator.output.team_now import HypothesisSetNow, TeamNow, calibration_of, hypothesis_set_now
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.store.segments import Segment, SegmentKey
from dgorl.estimator.store.store import MeasurementStore
from dgorl.times import window_start


class Updates:
    """Computes the updates that follow one checkpoint (the full optimization every 5 s).

    No update affects the result of another. ``store`` holds the measurements of the robots that the checkpoint
    estimates.
    """

    def __init__(self, checkpoint: Checkpoint, store: MeasurementStore) -> None:
        self.checkpoint, self._low = checkpoint, window_start(checkpoint.stamp, store.configuration.window)
        self._calibration = calibration_of(checkpoint, store.configuration.radio)
        self._components = list(
            self._shorten_components(store.with_calibration(checkpoint.sensors(store.configuration)))
        )
        self._cached_segments: list[list[Segment]] | None = None
        """The segments from which the caches below were built. Out-of-order odometry replaces them."""
        self._segments: dict[SegmentKey, Segment] = {}
        self._loaded: list[LoadedComponent] = []
        self._idle: dict[frozenset[SegmentKey], HypothesisSetNow] = {}
        self._planner = Planner(checkpoint.stamp)

    def at(self, store: MeasurementStore, now: float) -> TeamNow:
        """Return the team's state at ``now`` (seconds), using all measurements that the store has accepted by then."""
        store = store.with_calibration(self.checkpoint.sensors(store.configuration))
        team = self._team_at(store, now)
        maneuvers = self._planner.maneuvers(store, team, now, partial(self._team_at, store))
        return replace(team, maneuvers=maneuvers) if maneuvers else team

    def _team_at(self, store: MeasurementStore, now: float) -> TeamNow:
        checkpoint = self.checkpoint
        found, faulty_robots = list[TeamState | HypothesisSet](), checkpoint.health.inconsistent
        for component, state in self._optimize(store, now):
            resolved = self._resolve_flips(store, component, state)
            best = resolved if isinstance(resolved, TeamState) else state
            # The wrong pose of a kidnapped robot can look like a close pass, which must not unsettle the other robots.
            suspects = self._find_suspects(best)
            found.append(best if suspects else resolved)
            faulty_robots |= suspects
        merged = tuple(state for state in found if isinstance(state, TeamState))
        hypothesis_sets = [
            self._hypothesis_set_at(store, c, now, faulty_robots)
            for c in (*checkpoint.hypothesis_sets, *found)
            if isinstance(c, HypothesisSet)
        ]
        return TeamNow(
            merged,
            tuple(hypothesis_set for hypothesis_set in hypothesis_sets if hypothesis_set.hypotheses),
            faulty_robots,
            tuple(state for _, state in self._grow_and_optimize(store, checkpoint.health.without_suspect.values(), now))
            if checkpoint.health.without_suspect
            else (),
            formation=checkpoint.formation,
            calibration=self._calibration,
            members=checkpoint.members,
            parameters=checkpoint.calibration,
            jumps=checkpoint.jumps,
        )

    def _find_suspects(self, state: TeamState) -> frozenset[SegmentKey]:
        """Return the robot, if any, that the data since the last full optimization show to be kidnapped or faulty."""
        if state.outliers is not None and state.outliers < HEALTH.min_update_outliers:
            return frozenset()
        return find_suspect_since(Residuals.of(state.window, state.solution.poses), self.checkpoint.stamp, state.stamp)

    def _hypothesis_set_at(
        self, store: MeasurementStore, hypothesis_set: HypothesisSet, now: float, faulty_robots: frozenset[SegmentKey]
    ) -> HypothesisSetNow:
        """Propagate pose hypotheses to ``now``, or reuse their earlier state while their robots are stationary."""
        segments = [self._segments[key] for key in hypothesis_set.segments if key in self._segments]
        if (
            faulty_robots
            or not hypothesis_set.is_idle
            or not all(has_no_motion(segment, self.checkpoint.stamp, now) for segment in segments)
        ):
            return hypothesis_set_now(store, hypothesis_set, now, faulty_robots)
        if hypothesis_set.segments not in self._idle:
            self._idle[hypothesis_set.segments] = hypothesis_set_now(
                store, hypothesis_set, self.checkpoint.stamp, faulty_robots
            )
        return self._idle[hypothesis_set.segments]

    def _shorten_components(self, store: MeasurementStore) -> Iterator[Component]:
        """Yield each group of jointly optimized robots, with all but its last 10 s marginalized into a prior."""
        checkpoint = self.checkpoint
        for component in grow(store, checkpoint.components, self._low, checkpoint.stamp, checkpoint.health.valid_from):
            if len(component.sequences) > 1:
                try:
                    yield shorten_for_updates(store, component, self._low, checkpoint.stamp)
                except Undetermined:  # The updates will then find the component undetermined too.
                    yield component

    def _optimize(self, store: MeasurementStore, now: float) -> Iterator[tuple[Component, TeamState]]:
        """Yield each group of jointly optimized robots with its optimum at ``now`` (seconds).

        Where possible, each takes a single call into the core. That equals ``_grow_and_optimize`` bit for bit.
        """
        trajectories = [trajectory.segments for trajectory in store.trajectories.values()]
        if trajectories != self._cached_segments:
            self._cached_segments, self._segments = trajectories, {segment.key: segment for segment in store.segments}
            self._loaded = [LoadedComponent(store, replace(component, links=())) for component in self._components]
        # Relative poses and beacon observations can merge components at any update, which needs the general path.
        apart = store.configuration.beacons and [len(c.segments) for c in self._components] != [len(self._segments)]
        if (
            apart
            or any(map(self._is_unmarginalized, find_links(store, self._segments, self._low, now)))
            or not core_suffices(store)
        ):
            yield from self._grow_and_optimize(store, self._components, now)
            return
        for loaded in self._loaded:
            with suppress(Undetermined):  # If a pose is undetermined, the members are reported as not merged.
                yield (
                    loaded.component,
                    loaded.update(
                        self._low, now, self.checkpoint.stamp - HEALTH.undetectable_s, HEALTH.update_outlier_sigmas
                    ),
                )

    def _is_unmarginalized(self, link: Link) -> bool:
        """Return whether a measured relative pose is too recent to have been marginalized into a prior."""
        return all(
            reaches_back_to(c, link.robot, link.stamp_robot) for c in self._components if link.robot in c.sequences
        )

    def _grow_and_optimize(
        self, store: MeasurementStore, components: Iterable[Component], now: float
    ) -> Iterator[tuple[Component, TeamState]]:
        """Extend each group of robots by odometry to ``now`` seconds, and optimize those with two or more robots."""
        for component in grow(store, components, self._low, now, self.checkpoint.health.valid_from):
            if len(component.sequences) > 1:
                with suppress(Undetermined):
                    yield component, team_state(store, component, self._low, now)

    def _resolve_flips(
        self, store: MeasurementStore, component: Component, state: TeamState
    ) -> TeamState | HypothesisSet:
        """Test a group of localized robots for flip ambiguities that have arisen since the last full optimization.

        Returns the poses of the best solution, or the hypotheses while several solutions remain plausible.
        """
        since = self.checkpoint.stamp - OUTPUT.close_pass_margin_s
        # A large component always contains close passes, so only its checkpoints examine them.
        large = len(state.members) - component.has_world > GRAPH.max_joint_segments
        if large or state.stamp == self.checkpoint.stamp or not may_have_flips(state, since):
            return state
        step = Step(store, self._segments, state.stamp, self.checkpoint.health.valid_from)
        optimum = replace(component, sequences=split_poses(state.window, state.solution.poses, None))
        try:
            best, hypothesis_set = resolve_flips(step, optimum, since, GRAPH.update_tolerance)
            return hypothesis_set or (state if best is optimum else team_state(store, best, self._low, state.stamp))
        except Undetermined:  # The graph does not constrain every pose.
            return state
