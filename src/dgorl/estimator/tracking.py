"""Optimizes the robots that are already localized, and tests them for flip ambiguities and faults."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from dgorl.errors import Undetermined
from dgorl.estimator.calibration.noise import NoiseLevel, estimate_noise
from dgorl.estimator.checkpoint import Checkpoint
from dgorl.estimator.expansion.coarse_graph import smooth
from dgorl.estimator.expansion.flips import resolve_flips, resolve_nearest_flip
from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.graph.component import Component, Step, single_component
from dgorl.estimator.graph.growth import grow
from dgorl.estimator.graph.marginalization import optimize_and_marginalize
from dgorl.estimator.graph.tuning import GRAPH
from dgorl.estimator.health.detection import Suspect, find_suspects
from dgorl.estimator.health.isolation import isolate_fault
from dgorl.estimator.health.residuals import Residuals
from dgorl.estimator.health.state import Health
from dgorl.estimator.sensors.models import Source
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.store import MeasurementStore
from dgorl.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND


class Tracked(NamedTuple):
    """The result of optimizing and testing the groups of jointly estimated robots (components) at one time.

    A robot that belongs to no such group is a component of its own.
    """

    components: list[Component]
    hypothesis_sets: list[HypothesisSet]
    health: Health
    noise: Mapping[Source, NoiseLevel]


def optimize_merged(previous: Checkpoint, store: MeasurementStore) -> Tracked:
    """Advance every group of jointly estimated robots (component) by 5 s from the estimate ``previous``.

    Each component is propagated by odometry and optimized, its robots are tested for faults, and its poses before the
    sliding window are marginalized.
    """
    tracker = _Tracker(previous, store)
    for component in grow(store, previous.components, tracker.step.low, tracker.step.g, tracker.valid_from):
        tracker.add(component)
    hypothesis_sets = [*tracker.reopened, *(c for c in previous.hypothesis_sets if not c.segments & tracker.removed)]
    health = replace(
        tracker.health, suspects=tracker.suspects, without_suspect=tracker.without, valid_from=tracker.valid_from
    )
    return Tracked(tracker.components, hypothesis_sets, health, tracker.noise)


class _Tracker:
    """Optimizes and tests each group of jointly estimated robots, and collects the results."""

    def __init__(self, previous: Checkpoint, store: MeasurementStore) -> None:
        segments = {segment.key: segment for segment in store.segments}
        self.health = previous.health.of_segments(segments)
        self.valid_from = dict(self.health.valid_from)
        self.step = Step(store, segments, previous.stamp + CHECKPOINT_INTERVAL, self.valid_from)
        self.components: list[Component] = []
        self.reopened: list[HypothesisSet] = []
        self.removed: set[SegmentKey] = set()
        self.suspects: dict[SegmentKey, Suspect] = {}
        self.without: dict[SegmentKey, Component] = {}
        self.noise = dict(previous.noise)
        self._previous_noise = previous.noise
        for hypothesis_set in previous.hypothesis_sets:
            for suspect in hypothesis_set.misfits.suspects.values():
                if suspect.is_confirmed:
                    self._remove([suspect])

    def add(self, component: Component) -> None:
        """Optimize and test one group of jointly estimated robots, whose poses were already extended by odometry.

        If its factor graph leaves a pose undetermined, the group is split into single robots.
        """
        try:
            resolved = self._resolve_flips(component)
            if resolved is not None and len(resolved.sequences) > 1:
                self._optimize_and_test(resolved)
            elif resolved is not None and resolved.segments:
                self.components.append(resolved)
        except Undetermined:
            done = {key for each in self.components for key in each.segments}
            self._separate((key for key in component.segments if key not in done), self.step.low)

    def _resolve_flips(self, component: Component) -> Component | None:
        """Check a group of jointly estimated robots for flip ambiguities, and return its best solution.

        Returns None if the group is ambiguous again. Its candidate solutions are then added to ``reopened``.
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
        for key in apart:
            self._separate([key], max(step.low, self.valid_from.get(key, step.low)))
        if hypothesis_set is not None and reopens:
            suspects = {key: suspect for key, suspect in self.health.suspects.items() if key in hypothesis_set.segments}
            self.reopened.append(replace(hypothesis_set, misfits=replace(hypothesis_set.misfits, suspects=suspects)))
            return None
        self.removed.update(apart)
        return kept

    def _optimize_and_test(self, component: Component) -> None:
        """Optimize a group of jointly estimated robots, test it for faults, and estimate its sensor noise.

        A robot that is suspected of a fault stays in the group, and is removed if it is suspected again 5 s later.
        """
        step, store, before = self.step, self.step.store, self.health.suspects
        done = optimize_and_marginalize(store, component, step.low, step.g, step.boundary)
        detected = (
            find_suspects(Residuals.of(done.window, done.poses), step.g, before) if store.is_path_loss_known else []
        )
        if not detected and store.configuration.calibration is True:
            self.noise |= estimate_noise(store.configuration, done.window, done.poses, step.g, self._previous_noise)
        suspects, rest = isolate_fault(step, component, detected, before) if detected else ((), None)
        if rest is not None and suspects[0].is_confirmed:
            since = self._remove(suspects)
            self.components.append(rest)
            self._separate((key for key in component.segments if key not in rest.sequences), since)
            return
        self.components += [done.component] if done.component.segments else []
        self.suspects |= {suspect.key: suspect for suspect in suspects}
        if rest is not None and len(rest.segments) > 1:
            self.without[suspects[0].key] = rest

    def _remove(self, suspects: Sequence[Suspect]) -> float:
        """Mark suspected robots for relocalization, and return the time in seconds at which their fault began.

        Only their measurements after that time are used to relocalize them.
        """
        since, keys = suspects[0].from_keyframe / KEYFRAMES_PER_SECOND, [suspect.key for suspect in suspects]
        self.removed.update(keys)
        self.valid_from.update({key: since for key in keys if key in self.step.segments})
        return since

    def _separate(self, keys: Iterable[SegmentKey], since: float) -> None:
        self.components += [single_component(self.step.segments[key], since, self.step.g) for key in keys]
