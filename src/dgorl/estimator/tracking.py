"""Advances the merged components by one checkpoint: predict, test, then optimize."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from math import inf, nextafter
from typing import NamedTuple

from dgorl.errors import Undetermined
from dgorl.estimator.calibration.noise import NoiseLevel, estimate_noise
from dgorl.estimator.calibration.odometry_types import OdometryFit, fit_odometry_types, has_converged
from dgorl.estimator.calibration.provenance import find_provenance
from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.expansion.coarse_graph import smooth
from dgorl.estimator.expansion.flips import may_have_flips, resolve_flips, resolve_nearest_flip
from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.graph.component import Component, Group, Link, Step, find_links, single_component, with_links
from dgorl.estimator.graph.growth import grow
from dgorl.estimator.graph.marginalization import excerpt, optimize_and_marginalize, short_boundary
from dgorl.estimator.graph.propagation import TeamState
from dgorl.estimator.graph.stretches import RANGES, judge_again, leave_out_blocked_since_start
from dgorl.estimator.graph.tuning import GRAPH
from dgorl.estimator.graph.window import assemble
from dgorl.estimator.health.state import Health, HealthState
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.sensors.left_out import LeftOut
from dgorl.estimator.sensors.models import Calibration, Source
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.times import CHECKPOINT_INTERVAL, window_start
from dgorl.estimator.tracking_filter import (
    Filtered,
    FilterMemory,
    TrackingFilter,
    combine_memories,
    find_blocked_in_hindsight,
)


class Tracked(NamedTuple):
    """The optimized components, in which a robot that is not merged is a component of its own.

    ``store`` leaves out the measurements that failed their tests.
    """

    components: list[Component]
    hypothesis_sets: list[HypothesisSet]
    health: Health
    noise: Mapping[Source, NoiseLevel]
    odometry: Mapping[str, OdometryFit]
    memory: FilterMemory
    store: MeasurementStore
    mismatched: frozenset[SegmentKey]
    """The members of the components whose innovations contradict the sensor models."""
    obstructed: frozenset[SegmentKey]
    """The members of the components that have left out many ranges."""
    displaced: frozenset[SegmentKey] = frozenset()
    """The segments whose poses a challenge has contradicted."""


def start_filters(checkpoint: Checkpoint, store: MeasurementStore) -> list[TrackingFilter]:
    """Return the tracking filter of each component of a checkpoint, unless it has an undetermined pose."""
    cache = checkpoint.filters
    if cache.started is None:
        suspects = checkpoint.health.in_state(HealthState.SUSPECTED)
        cache.started = _start(store, checkpoint.components, checkpoint.stamp, checkpoint.memory, suspects)
    return cache.started


def run_filters(
    checkpoint: Checkpoint, store: MeasurementStore, links: Sequence[Link], now: float, *, in_hindsight: bool = False
) -> list[Filtered]:
    """Filter the measurements from a checkpoint to ``now`` seconds. ``links`` holds the relative poses of that time."""
    filters = *start_filters(checkpoint, store), *_start_late_filters(checkpoint, store, links, now)
    return [each.run(store, links, now, in_hindsight=in_hindsight) for each in filters]


def _start_late_filters(
    checkpoint: Checkpoint, store: MeasurementStore, links: Iterable[Link], now: float
) -> Sequence[TrackingFilter]:
    """Return a tracking filter for each component that the known poses in ``links`` have formed since a checkpoint."""
    merged, cache = {key for component in checkpoint.components for key in component.segments}, checkpoint.filters
    known = [link for link in links if link.pose.prior and link.robot not in merged]
    if not known:
        return ()
    if not store.sensors.calibration.parameters:  # What the log declares says how large the sensor errors may be.
        unknown = Calibration(drift_share=find_provenance(store, now)[0].variance_share)
        store = store.with_calibration(replace(store.sensors, calibration=unknown))
    if (inputs := (known, store.sensors.calibration.drift_share)) != cache.late_inputs:
        # Odometry covers a time only once it has begun before it.
        stamp = nextafter(max(link.stamp_robot for link in known), inf)
        low = window_start(checkpoint.stamp, store.configuration.window)
        grown = grow(store, checkpoint.components, low, stamp, checkpoint.health.valid_from)
        new = [each for each in grown if len(each.sequences) > 1 and merged.isdisjoint(each.segments)]
        cache.late, cache.late_inputs, cache.late_stamp = (
            _start(store, new, stamp, checkpoint.memory, {}),
            inputs,
            stamp,
        )
    return cache.late


def _start(
    store: MeasurementStore,
    components: Iterable[Component],
    stamp: float,
    memory: FilterMemory,
    aside: Mapping[SegmentKey, float],
) -> list[TrackingFilter]:
    filters = []
    for component in components:
        with suppress(Undetermined):
            filters.append(TrackingFilter(store, component, stamp, memory, aside))
    return filters


def track(previous: Checkpoint, store: MeasurementStore) -> Tracked:
    """Test the measurements since the checkpoint ``previous``, and optimize each component with those that pass."""
    now, segments = previous.stamp + CHECKPOINT_INTERVAL, {segment.key: segment for segment in store.segments}
    filtered = run_filters(previous, store, find_links(store, segments, previous.stamp, now), now, in_hindsight=True)
    health = previous.health.after_filter({key: at for f in filtered for key, at in f.aside.items()}, segments, now)
    # A robot is relocalized from its newer data alone, which must then be judged afresh.
    removed = health.valid_from.keys() & previous.health.in_state(HealthState.SUSPECTED).keys()
    memory, low = combine_memories(filtered), window_start(previous.stamp, store.configuration.window)
    hindsight = find_blocked_in_hindsight(store, memory, low, previous.stamp - CHECKPOINT_INTERVAL)
    left_out = store.sensors.left_out.adding(hindsight, *(each.rejected for each in filtered))
    store = store.leaving_out(left_out.without_segments([segments[key].core.number for key in removed]))
    kept = (excerpt(each, [key for key in each.segments if key not in removed]) for each in previous.components)

    # A search needs the long window, and a robot that enters a neighborhood brings older measurements for it.
    is_quiet = low > -inf and previous.members is None and not (previous.hypothesis_sets or health.conditions)
    settled = {each.state.members: each.state for each in filtered if is_quiet and _is_settled(each, previous, store)}
    obstructed = frozenset(key for each in filtered if _is_obstructed(each) for key in each.state.members)
    tracker = _Tracker(previous, Step(store, segments, now, health.valid_from), settled, health, obstructed)
    for component in grow(store, [c for c in kept if len(c.sequences) > 1], low, now, health.valid_from):
        tracker.add(component)
    # Hypotheses that rest on data from before a fault are dropped.
    restarted = {key for key, since in health.valid_from.items() if since >= previous.stamp - CHECKPOINT_INTERVAL}
    outdated = tracker.separated | restarted
    sets = [*tracker.reopened, *(each for each in previous.hypothesis_sets if outdated.isdisjoint(each.segments))]
    return Tracked(
        tracker.components,
        sets,
        health,
        tracker.noise,
        tracker.odometry,
        memory,
        tracker.step.store,
        frozenset(key for each in filtered if each.widening > OUTPUT.reported_widening for key in each.state.members),
        obstructed,
    )


def _is_obstructed(filtered: Filtered) -> bool:
    return len(filtered.rejected) > SEARCH.obstructed_share * filtered.state.core.count_nlos(RANGES)[1]


def _is_settled(filtered: Filtered, previous: Checkpoint, store: MeasurementStore) -> bool:
    """Return whether the older poses of a component gain nothing from being linearized again.

    Marginalization freezes both their linearization and their sensor models, so both must have converged. Without a
    world frame, a flip can send the component back to the search, which needs the long window. Three links prevent
    that.
    """
    members, edges = filtered.state.members, previous.formation.edges if previous.formation else ()
    robots = [key.robot for key in members]
    links = Counter(robot for edge in edges for robot in (edge.a, edge.b))
    return (
        (WORLD_KEY in members or all(links[robot] >= GRAPH.rigid_links for robot in robots))
        and filtered.is_linear
        and filtered.is_calm
        and (previous.solved_evidence is not None or not previous.calibration.parameters)
        and has_converged(store.given, previous.odometry, robots)
    )


class _Tracker:
    """Optimizes each component, and collects the results.

    ``settled`` holds the filtered state of the settled components. They keep a short window, unless they flip.
    """

    def __init__(
        self,
        previous: Checkpoint,
        step: Step,
        settled: Mapping[Group, TeamState],
        health: Health,
        obstructed: frozenset[SegmentKey],
    ) -> None:
        self._unhealthy, self._obstructed = frozenset(health.conditions), obstructed
        self.step, self._previous, self._settled = step, previous, settled
        self.components: list[Component] = []
        self.reopened: list[HypothesisSet] = []
        self.separated: set[SegmentKey] = set()
        self.noise, self.odometry = dict(previous.noise), dict(previous.odometry)

    def add(self, component: Component) -> None:
        """Optimize a component that odometry has extended. If a pose is undetermined, split it into single robots."""
        try:
            if component.has_world and self.step.g - component.start <= GRAPH.blocked_start_s and not component.priors:
                step = self.step
                judged = leave_out_blocked_since_start(step.store, with_links(step, component), step.low, step.g)
                self.step = replace(step, store=judged)
            elif self._unhealthy.isdisjoint(component.segments) and len(self.step.store.sensors.left_out.rows):
                step = self.step
                self.step = replace(step, store=judge_again(step.store, with_links(step, component), step.low, step.g))
            state = self._settled.get(component.segments + (WORLD_KEY,) * component.has_world)
            is_short = component.start >= self._previous.stamp - GRAPH.short_window_s
            # The filter's window is cheaper to examine, and earlier checkpoints have examined the rest.
            is_certain = state is not None and is_short and not may_have_flips(state, component.start)
            resolved = component if is_certain else self._resolve_flips(component)
            if resolved is not None and len(resolved.sequences) > 1:
                self._optimize(resolved, is_settled=state is not None and resolved is component)
            elif resolved is not None and resolved.segments:
                self.components.append(resolved)
        except Undetermined:
            done = {key for each in self.components for key in each.segments}
            self._separate(key for key in component.segments if key not in done)

    def _resolve_flips(self, component: Component) -> Component | None:
        """Check a component for flip ambiguities, and return its best solution.

        Returns None if it is ambiguous again. Its hypotheses are then added to ``reopened``.
        """
        step, since = self.step, self.step.g - SEARCH.close_pass_memory_s
        if len(component.segments) > GRAPH.max_joint_segments:
            return smooth(step, resolve_nearest_flip(step, component, since))
        if len(component.segments) < 2:
            return component
        kept, hypothesis_set = resolve_flips(step, component, since)
        # With known initial poses, the component stays merged and loses only robots with an ambiguous heading.
        reopens = hypothesis_set is not None and not component.has_world
        apart = [key for key in component.segments if reopens or key not in kept.sequences]
        self._separate(apart)
        if hypothesis_set is not None and reopens:
            self.reopened.append(hypothesis_set)
            return None
        self.separated.update(apart)
        return kept

    def _optimize(self, component: Component, *, is_settled: bool) -> None:
        """Optimize a component, marginalize its past, and estimate its sensor noise."""
        step, store = self.step, self.step.store
        boundary = max(step.boundary, short_boundary(component, step.g)) if is_settled else step.boundary
        done = optimize_and_marginalize(store, component, step.low, step.g, boundary)
        if store.configuration.calibration is True:
            complete, before = None, self._previous.noise
            if self._unhealthy.isdisjoint(component.segments) and not self._obstructed.isdisjoint(component.segments):
                complete = assemble(store.leaving_out(LeftOut()), component, step.low, step.g, None)
            self.noise |= estimate_noise(store.configuration, done.window, done.poses, step.g, before, complete)
            self.odometry |= fit_odometry_types(
                store, done.window, done.poses, step.g, self._previous.odometry, is_settled=is_settled
            )
        self.components += [done.component] if done.component.segments else []

    def _separate(self, keys: Iterable[SegmentKey]) -> None:
        step = self.step
        self.components += [
            single_component(step.segments[key], max(step.low, step.valid_from.get(key, step.low)), step.g)
            for key in keys
        ]
