"""The leave-one-out test, which finds a robot that was faulty from the start.

Such a fault distorts the whole estimate, including its priors and hypotheses. No optimum of the whole team can then be
trusted, and tests of a single window blame the wrong robots. The team is therefore initialized again without each
member in turn, and the faulty robot is the one whose removal makes the others fit.

Without a world frame, only measurements hold the team together. The others can thus be estimated as if the faulty robot
had never been there, and that estimate replaces the distorted one.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from math import exp

from dgorl.errors import Undetermined
from dgorl.estimator.expansion.beam import expand
from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.graph.component import Component, Step, single_component
from dgorl.estimator.graph.tuning import GRAPH
from dgorl.estimator.graph.window import assemble
from dgorl.estimator.health.residuals import Residuals, chi2_limit
from dgorl.estimator.health.tuning import HEALTH
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.store import MeasurementStore
from dgorl.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND

NLOS_MEAN_SQUARE = HEALTH.nlos_fraction * HEALTH.outlier_sigmas**2 + 1 - HEALTH.nlos_fraction
"""A faulty robot's mean squared residual must exceed this value. Anything less could be explained by NLOS."""


@dataclass(frozen=True)
class FaultHypothesis:
    """A group of trajectory segments that does not fit at ``stamp`` seconds, and the robots that may be the cause.

    ``without`` maps each suspect to the hypotheses about the remaining robots when that suspect is left out. All these
    hypotheses use the measurements since ``base`` seconds, so that their probability masses are comparable. ``without``
    is empty if the faulty robot was never merged with the rest, and so has distorted nothing. ``faulty`` is the suspect
    that was identified with certainty, if any, and ``checkpoints`` counts the consecutive tests, made every 5 s, that
    identified it.
    """

    stamp: float
    segments: frozenset[SegmentKey]
    without: Mapping[SegmentKey, HypothesisSet]
    base: float
    faulty: SegmentKey | None = None
    checkpoints: int = 0
    misfit: float = 0.0
    """The mean clipped squared residual. It decides when to test again if no member could be blamed."""

    def is_waiting_to_retry(self, g: float, misfit: float) -> bool:
        """Return whether to skip the test at ``g`` seconds, because leaving out a robot recently did not help."""
        return (
            self.faulty is None
            and not self.without
            and g < self.stamp + HEALTH.retry_interval_s
            and misfit < HEALTH.retry_misfit_factor * self.misfit
        )

    @property
    def others(self) -> Component | None:
        """The estimate of the remaining robots without the faulty one, or None if it is missing or ambiguous."""
        if self.faulty is None or self.faulty not in self.without:
            return None
        best = self.without[self.faulty].hypotheses[0]
        return best.component if best.probability >= SEARCH.acceptance_probability else None


def leave_one_out_tests(
    store: MeasurementStore,
    components: Sequence[Component],
    hypothesis_sets: Sequence[HypothesisSet],
    valid_from: Mapping[SegmentKey, float],
    g: float,
    before: Sequence[FaultHypothesis],
) -> list[FaultHypothesis]:
    """Look for a faulty robot in every connected set of robots at ``g`` seconds, by leaving out each robot in turn.

    In a large team, the sets take turns from one call to the next. ``before`` holds the results of the previous call.
    The other arguments are as in :func:`leave_one_out_test`.
    """
    if not store.is_path_loss_known:
        return []
    linked = [hypothesis_set.hypotheses[0].component for hypothesis_set in hypothesis_sets]
    inside = {key for component in linked for key in component.segments}
    groups = [*linked, *(c for c in components if not inside & set(c.segments))]
    known = {fault.segments: fault for fault in before}
    large = sum(len(whole.segments) for whole in groups) > GRAPH.max_joint_segments
    turn = int(g // CHECKPOINT_INTERVAL) % len(groups) if large else 0
    found = []
    for k, whole in enumerate(groups):
        last = known.get(frozenset(whole.segments))
        if large and k != turn and (last is None or not last.without):
            found += [last] if last is not None else []
            continue
        fault = leave_one_out_test(
            store, whole, components, valid_from, g, last, HEALTH.max_left_out_in_part if large else HEALTH.max_left_out
        )
        found += [fault] if fault is not None else []
    return found


def leave_one_out_test(
    store: MeasurementStore,
    whole: Component,
    components: Sequence[Component],
    valid_from: Mapping[SegmentKey, float],
    g: float,
    before: FaultHypothesis | None,
    tried: int = HEALTH.max_left_out,
) -> FaultHypothesis | None:
    """Look for the faulty robot if the estimate ``whole`` of a group of robots does not fit at ``g`` seconds.

    ``components`` holds the current groups of merged robots. ``valid_from`` gives, for some segments, the time from
    which their data is used. ``before`` is the previous result for the same segments. ``tried`` is the number of
    worst-fitting robots that are left out, one at a time.
    """
    keys = frozenset(whole.segments)
    if not HEALTH.min_leave_one_out_members <= len(keys) <= GRAPH.max_joint_segments or whole.has_world:
        return None
    fit = _fit(store, whole, g)
    if fit.is_good:
        return None
    if before is not None and before.is_waiting_to_retry(g, fit.total / fit.count):
        return before
    for component in components:
        rest = frozenset(component.segments)
        if len(keys - rest) == 1 and rest < keys and (left := _fit(store, component, g)).is_good:
            (faulty,) = keys - rest
            return (
                _continue_count(FaultHypothesis(g, keys, {}, g, faulty, 1), before)
                if left.explains_misfit_of(fit)
                else None
            )
    base = max(_choose_start_time(before, g), *(max(key.begin, valid_from.get(key, key.begin)) for key in keys))
    # A segment from before a robot's odometry restarted (an earlier epoch) may have ended before ``base``.
    here = frozenset(key for key in keys if whole.sequences[key].last / KEYFRAMES_PER_SECOND > base)
    if g - base < HEALTH.min_span_s or len(here) < HEALTH.min_leave_one_out_members:
        return None
    # Leave out the worst-fitting members in turn, and initialize the others again.
    masses: dict[SegmentKey, float] = {}
    found: dict[SegmentKey, HypothesisSet] = {}
    for key in sorted(here, key=lambda key: (-fit.members[key], key))[:tried]:
        known = before.without.get(key) if before is not None and base == before.base else None
        hypothesis_set = _reinitialize(store, here - {key}, valid_from, g, base, known)
        if hypothesis_set is None:
            continue
        best = hypothesis_set.hypotheses[0]
        left = _fit(store, best.component, g)
        if left.is_good:
            masses[key] = best.mass + _count_measurements(store, best.component, base, g) / 2
            if left.explains_misfit_of(fit):
                found[key] = hypothesis_set
    # The faulty robot is the member whose removal explains the measurements best, with p ≥ 0.999.
    faulty_robots = [
        key
        for key in found
        if sum(exp(min(m - masses[key], 0.0)) for m in masses.values()) <= 1 / SEARCH.acceptance_probability
    ]
    fault = FaultHypothesis(g, keys, found, base, misfit=fit.total / fit.count)
    return _continue_count(replace(fault, faulty=faulty_robots[0], checkpoints=1), before) if faulty_robots else fault


def _continue_count(fault: FaultHypothesis, before: FaultHypothesis | None) -> FaultHypothesis:
    """Count one more consecutive detection of a fault if the previous test blamed the same robot."""
    if before is None or before.faulty != fault.faulty or before.stamp < fault.stamp - CHECKPOINT_INTERVAL:
        return fault
    return replace(fault, checkpoints=before.checkpoints + 1)


def _choose_start_time(before: FaultHypothesis | None, g: float) -> float:
    """Return the time in seconds from which data is used to localize the team again without a suspected robot."""
    if before is not None and before.without and g - before.base <= HEALTH.max_span_s:
        return before.base
    return g - HEALTH.initial_span_s


def _reinitialize(
    store: MeasurementStore,
    rest: frozenset[SegmentKey],
    valid_from: Mapping[SegmentKey, float],
    g: float,
    base: float,
    known: HypothesisSet | None,
) -> HypothesisSet | None:
    """Search from scratch for the relative poses of the robots ``rest``, using data since ``base`` seconds.

    ``known`` is the result of the same search 5 s earlier, if any. Returns None if a pose is undetermined.
    """
    segments = {segment.key: segment for segment in store.segments if segment.key in rest}
    try:
        singles = [single_component(segment, base, g) for _, segment in sorted(segments.items())]
        return expand(Step(store, segments, g, valid_from), known, singles, base, sweeps=1)
    except Undetermined:  # The graph leaves a pose undetermined.
        return None


@dataclass(frozen=True)
class _Fit:
    """The squared normalized residuals of the last 5 s, with outliers clipped: their sum, count and mean per robot."""

    total: float
    count: int
    members: Mapping[SegmentKey, float]

    @property
    def is_good(self) -> bool:
        return self.total <= chi2_limit(max(self.count, 1))

    def explains_misfit_of(self, whole: _Fit) -> bool:
        """Return whether leaving out one robot explains why the ``whole`` team fits badly.

        This object describes the remaining robots. They must fit well, and the omitted measurements must fit worse than
        NLOS explains.
        """
        if not 0 < self.count < whole.count or self.total > chi2_limit(self.count, HEALTH.good_fit_probability):
            return False
        return whole.total - self.total > NLOS_MEAN_SQUARE * (whole.count - self.count)


def _fit(store: MeasurementStore, component: Component, g: float) -> _Fit:
    """Return how well the current poses of a group of robots fit its measurements of the 5 s before ``g`` seconds."""
    window = assemble(store, Component(component.sequences), g - CHECKPOINT_INTERVAL, g, None)
    residuals = Residuals.of(window, window.problem.initial)
    is_new = residuals.stamp > g - CHECKPOINT_INTERVAL
    square = residuals.clipped_square * is_new
    means = residuals.sum_by_member(square) / residuals.sum_by_member(is_new).clip(1)
    return _Fit(float(square.sum()), int(is_new.sum()), dict(zip(window.layout, means.tolist(), strict=True)))


def _count_measurements(store: MeasurementStore, component: Component, base: float, g: float) -> int:
    """Count the measurements between the robots of a group from ``base`` to ``g`` seconds.

    If they fit well, the expected cost is half of this count.
    """
    window = assemble(store, Component(component.sequences), base, g, None)
    return sum(len(scalars.value) for scalars in window.problem.scalars)
