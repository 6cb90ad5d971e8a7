"""The updates, which extend the latest checkpoint to the current time.

An ordinary update of a component is its tracking filter, which takes one call into the core. Where the poses may have
flipped, a heading is unknown or the innovations do not fit, the last seconds of the graph are optimized instead,
without the measurements that the filter has rejected.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache, partial

from dgorl.configuration import Limits
from dgorl.errors import Undetermined
from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.expansion.flips import may_have_flips, resolve_flips
from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.expansion.idle import has_no_motion
from dgorl.estimator.graph.component import Component, Link, Step, find_links
from dgorl.estimator.graph.growth import grow
from dgorl.estimator.graph.marginalization import shorten_for_updates, split_poses
from dgorl.estimator.graph.propagation import TeamState, team_state
from dgorl.estimator.graph.tuning import GRAPH
from dgorl.estimator.health.state import HealthState
from dgorl.estimator.maneuvers.planner import Planner
from dgorl.estimator.output.team_now import HypothesisSetNow, TeamNow, calibration_of, hypothesis_set_now
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.store.segments import Segment, SegmentKey
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.times import window_start
from dgorl.estimator.tracking import run_filters, start_filters
from dgorl.estimator.tracking_filter import Filtered
from dgorl.runtime.deferred import changed, defer

_UNLIMITED = Limits()


class Updates:
    """Computes the updates that follow one checkpoint. No update affects the result of another.

    ``store`` holds the measurements of the robots that the checkpoint estimates. With ``optimizes``, every update
    optimizes the graph.
    """

    def __init__(self, checkpoint: Checkpoint, store: MeasurementStore, *, optimizes: bool = False) -> None:
        self._optimizes = optimizes
        self.checkpoint, self._low = checkpoint, window_start(checkpoint.stamp, store.configuration.window)
        # Estimates keep this function, so it must not keep the checkpoint's graphs.
        sensors = replace(checkpoint, components=(), hypothesis_sets=())
        self._calibration = cache(partial(calibration_of, sensors, store.configuration.radio))
        start_filters(checkpoint, store.with_calibration(checkpoint.sensors(store.configuration)))
        self._shortened: list[Component] | None = None
        self._segments: dict[SegmentKey, Segment] = {}
        self._idle: dict[frozenset[SegmentKey], HypothesisSetNow] = {}
        self._planner = Planner(checkpoint.stamp)

    def at(self, store: MeasurementStore, now: float) -> TeamNow:
        """Return the team's state at ``now`` (seconds), using all measurements that the store has accepted by then."""
        store = store.with_calibration(self.checkpoint.sensors(store.configuration))
        self._segments = {segment.key: segment for segment in store.segments}
        team = self._team_at(store, now)
        maneuvers = self._planner.prepare(store, team, now, partial(self._team_at, store))
        return defer(changed(team), calibration=self._calibration, maneuvers=maneuvers)

    def _team_at(self, store: MeasurementStore, now: float) -> TeamNow:
        checkpoint = self.checkpoint
        links = find_links(store, self._segments, self._low, now)
        recent = [link for link in links if link.stamp_robot >= checkpoint.stamp]
        filtered = run_filters(checkpoint, store, recent, now)
        suspects = frozenset(key for each in filtered for key in each.aside)
        found: list[TeamState | HypothesisSet] = [each.state for each in filtered]
        if not self._filters_suffice(store, filtered, links):
            tested = store.leaving_out(store.sensors.left_out.adding(*(each.rejected for each in filtered)))
            found = list(self._optimize(tested, now, suspects))
        hypothesis_sets = [
            self._hypothesis_set_at(store, each, now, suspects)
            for each in (*checkpoint.hypothesis_sets, *found)
            if isinstance(each, HypothesisSet)
        ]
        return TeamNow(
            tuple(_widen(state, filtered) for state in found if isinstance(state, TeamState)),
            tuple(hypothesis_set for hypothesis_set in hypothesis_sets if hypothesis_set.hypotheses),
            suspects,
            frozenset(checkpoint.health.in_state(HealthState.EXCLUDED)),
            formation=checkpoint.formation,
            members=checkpoint.members,
            parameters=checkpoint.calibration,
            jumps=checkpoint.jumps,
        )

    def _filters_suffice(self, store: MeasurementStore, filtered: Sequence[Filtered], links: Iterable[Link]) -> bool:
        """Return whether the states of the tracking filters are the update."""
        c, since = store.configuration, self.checkpoint.stamp - OUTPUT.close_pass_margin_s
        is_default = c.solver == "native" and c.distribution == "gossip" and c.limits == _UNLIMITED
        if self._optimizes or not is_default or c.window == "all":
            return False
        # Relative poses and beacons can merge components at any update.
        groups = [set(each.state.members) for each in filtered]
        if any(all(not {link.reference, link.robot} <= group for group in groups) for link in links):
            return False
        if c.beacons and not (len(groups) == 1 and groups[0] >= self._segments.keys()):
            return False
        return all(
            _is_large(each.state) or (each.is_calm and not may_have_flips(each.state, since)) for each in filtered
        )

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
        """Yield each component, with all but its last 10 s marginalized into a prior."""
        checkpoint = self.checkpoint
        for component in grow(store, checkpoint.components, self._low, checkpoint.stamp, checkpoint.health.valid_from):
            if len(component.sequences) > 1:
                try:
                    yield shorten_for_updates(store, component, self._low, checkpoint.stamp)
                except Undetermined:  # The updates will then find the component undetermined too.
                    yield component

    def _optimize(
        self, store: MeasurementStore, now: float, suspects: frozenset[SegmentKey]
    ) -> Iterator[TeamState | HypothesisSet]:
        """Yield the optimum of each component at ``now`` seconds, or its hypotheses if it has become ambiguous."""
        if self._shortened is None:
            self._shortened = list(self._shorten_components(store))
        for component in grow(store, self._shortened, self._low, now, self.checkpoint.health.valid_from):
            if len(component.sequences) > 1:
                with suppress(Undetermined):  # If a pose is undetermined, the members are reported as not merged.
                    state = team_state(store, component, self._low, now)
                    # The wrong pose of a kidnapped robot can look like a close pass.
                    yield (
                        state if suspects.intersection(state.members) else self._resolve_flips(store, component, state)
                    )

    def _resolve_flips(
        self, store: MeasurementStore, component: Component, state: TeamState
    ) -> TeamState | HypothesisSet:
        """Test a component for flip ambiguities that have arisen since the last checkpoint.

        Returns the poses of the best solution, or the hypotheses while several solutions remain plausible.
        """
        since = self.checkpoint.stamp - OUTPUT.close_pass_margin_s
        if _is_large(state) or state.stamp == self.checkpoint.stamp or not may_have_flips(state, since):
            return state
        step = Step(store, self._segments, state.stamp, self.checkpoint.health.valid_from)
        optimum = replace(component, sequences=split_poses(state.window, state.solution.poses, None))
        try:
            best, hypothesis_set = resolve_flips(step, optimum, since, GRAPH.update_tolerance)
            return hypothesis_set or (state if best is optimum else team_state(store, best, self._low, state.stamp))
        except Undetermined:  # The graph does not constrain every pose.
            return state


def _is_large(state: TeamState) -> bool:
    """Return whether a component is so large that it always has close passes, which only checkpoints then examine."""
    return len(state.core.spans) > GRAPH.max_joint_segments


def _widen(state: TeamState, filtered: Iterable[Filtered]) -> TeamState:
    """Widen the covariance of a component by as much as its innovations have contradicted it."""
    factor = max((each.widening for each in filtered if each.state.members[0] in state.members), default=1.0)
    return state if factor == 1.0 else replace(state, covariance=factor * state.covariance, widening=factor)
