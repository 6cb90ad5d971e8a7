"""The tracking filter, which runs ahead of a checkpoint and tests each measurement before it is used.

It starts from a component's newest poses, their covariance and the uncertainty of the calibration. Its state is the
ordinary update, and its decisions select what enters the next checkpoint's graph. The core does the work. This module
prepares its inputs, and keeps what one checkpoint passes to the next.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import compress
from math import floor, inf, nextafter, sqrt

import numpy as np

from dgorl import _core
from dgorl.estimator.calibration.roles import Roles, find_roles
from dgorl.estimator.graph.component import Component, Link, PoseSequence, Step, links_within, with_links
from dgorl.estimator.graph.marginalization import optimize_and_marginalize
from dgorl.estimator.graph.propagation import TeamState
from dgorl.estimator.graph.tuning import GRAPH
from dgorl.estimator.graph.window import ANTENNAS, load_into_core, window_of
from dgorl.estimator.health.tuning import HEALTH
from dgorl.estimator.optimization.problem import Solution
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.sensors.left_out import LeftOut
from dgorl.estimator.sensors.models import ODOMETRY_PARAMETERS, OFFSETS, Parameter
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.store.tables import Rows
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.se2 import Array
from dgorl.sensing.kinds import KINDS, LinkModel


@dataclass(frozen=True, eq=False)
class FilterMemory:
    """What the tracking filter has learned before a checkpoint, apart from the poses."""

    links: Array = field(default_factory=lambda: np.zeros((0, _core.LINK_COLUMNS)))
    """The core's test of each link.

    The first columns are its source, the numbers of its two segments, its pair of antennas, and the times between which
    it last turned out to be blocked.
    """
    misfits: Mapping[SegmentKey, tuple[float, float]] = field(default_factory=dict)
    """For each segment, the fading χ² statistic of its component's innovations, and its degrees of freedom."""

    def without(self, keys: Collection[SegmentKey], numbers: Sequence[int]) -> FilterMemory:
        """Return the memory without these segments, whose ``numbers`` in the core are given too."""
        links = self.links[~np.isin(self.links[:, 1:3], numbers).any(axis=1)]
        return FilterMemory(links, {key: each for key, each in self.misfits.items() if key not in keys})


@dataclass(frozen=True)
class Filtered:
    """The result of the tracking filter for one component."""

    state: TeamState
    is_linear: bool
    """Whether ``state`` is as accurate as an optimization of the graph would be."""
    aside: Mapping[SegmentKey, float]
    """The segments that are set aside as faulty, with the time in seconds at which the fault began."""
    rejected: Array
    """The rows of ``LeftOut`` for the measurements that the graph must not use."""
    memory: FilterMemory

    @property
    def widening(self) -> float:
        """The factor by which the innovations exceed their predicted variance, or 1 if that may be chance.

        It rises continuously from the limit of chance to the maximum likelihood estimate.
        """
        misfit, freedom = max(self.memory.misfits.values())
        excess = misfit / (freedom + HEALTH.widening_sigmas * sqrt(2 * freedom) + HEALTH.widening_sigmas**2)
        return min(excess**2, misfit / freedom) if excess > 1.0 else 1.0

    @property
    def is_calm(self) -> bool:
        """Whether the innovations fit and the heading of every robot is known."""
        headings = compress(self.state.covariance.diagonal()[2::3].tolist(), (not k.beacon for k in self.state.members))
        return self.widening == 1.0 and max(headings, default=0.0) < GRAPH.unknown_heading_sigma_rad**2


def find_blocked_in_hindsight(store: MeasurementStore, memory: FilterMemory, low: float, since: float) -> Array:
    """Return the rows of ``LeftOut`` from ``low`` seconds on for the stretches that a drop after ``since`` has ended.

    No obstacle shortens a range, so a link whose ranges drop for good was blocked until then.
    """
    found = [LeftOut().rows]
    for source, a, b, antennas, begin, end in memory.links[memory.links[:, 5] > since, :6].tolist():
        rows = Rows(*store.tables["range"].core.between(max(begin, low), nextafter(end, -inf), None, True))
        forward, back = ANTENNAS * rows.antenna_a + rows.antenna_b, ANTENNAS * rows.antenna_b + rows.antenna_a
        is_forward = (rows.segment_a == a) & (rows.segment_b == b) & (forward == antennas)
        is_back = (rows.segment_b == a) & (rows.segment_a == b) & (back == antennas)
        keys = np.broadcast_arrays(rows.stamp, rows.value, rows.segment_a, rows.segment_b, forward, source)
        found.append(np.column_stack(keys)[is_forward | is_back])
    return np.concatenate(found)


def combine_memories(results: Sequence[Filtered]) -> FilterMemory:
    """Return what the filters of all components pass to the next checkpoint."""
    links = np.concatenate([FilterMemory().links, *(each.memory.links for each in results)])
    return FilterMemory(links, {key: misfit for each in results for key, misfit in each.memory.misfits.items()})


class TrackingFilter:
    """Filters the measurements of a component after the checkpoint at ``stamp`` seconds.

    ``aside`` holds the segments that are suspected already, with the onset of their fault. Raises Undetermined if the
    checkpoint leaves a pose undetermined.
    """

    def __init__(
        self,
        store: MeasurementStore,
        component: Component,
        stamp: float,
        memory: FilterMemory,
        aside: Mapping[SegmentKey, float],
    ) -> None:
        if component.covariance is None:
            step = Step(store, {segment.key: segment for segment in store.segments}, stamp)
            component = optimize_and_marginalize(
                store, with_links(step, component), component.start, stamp, -inf
            ).component
        assert component.covariance is not None
        keys, self._stamp = component.segments, stamp
        # The window keeps a few seconds before the checkpoint, whose residuals an estimate's graph shows.
        first = floor((stamp - OUTPUT.edge_age_s) * KEYFRAMES_PER_SECOND)
        self._component = Component({key: _from_keyframe(s, first) for key, s in component.sequences.items()})
        self._members = keys + (WORLD_KEY,) * component.has_world
        self._numbers = np.array([store.core_of(key).number for key in keys])
        self._misfit = max(memory.misfits.get(key, (0.0, 0.0)) for key in keys)
        self._loaded: tuple[list[_core.Segment], _core.Component] | None = None

        evidence = component.evidence
        roles = _find_roles(store, keys, evidence.parameters if evidence else ())
        # The calibration's uncertainty is the effect of independent errors with unit variance.
        root = store.sensors.calibration.root_of(roles.parameters, store.configuration)
        moved = np.concatenate([component.moved[key][1] if evidence else np.zeros((3, 0)) for key in keys])
        sources = [
            (
                component.nlos_share * (kind.link_model(store.configuration) is LinkModel.BURSTS),
                store.sensors.inflation.get(kind.name, 1.0),
            )
            for kind in KINDS
        ]
        since, tests = [aside.get(key, inf) for key in keys], self._own_links(memory.links)
        self._core = _core.TrackingFilter(
            stamp, component.covariance, moved @ root[: moved.shape[1]], root, roles.core, sources, tests, since
        )

    def run(
        self, store: MeasurementStore, links: Sequence[Link], now: float, *, in_hindsight: bool = False
    ) -> Filtered:
        """Filter the measurements up to ``now`` seconds. ``links`` holds the relative poses since the checkpoint.

        With ``in_hindsight``, the filter goes back for the NLOS labels that later ranges have revised. A checkpoint
        needs that, because its decisions last.
        """
        component, keys = self._component, self._component.segments
        segments = [store.core_of(key) for key in keys]
        if links or store.heights or self._loaded is None or self._loaded[0] != segments:
            component = replace(component, links=links_within(component, links))
            self._loaded = [] if links else segments, load_into_core(store, component)
        poses, covariance, core, filtered, newest, tests, since, rejected, *misfit, is_linear = self._core.run(
            self._loaded[1], min(self._stamp, now - OUTPUT.edge_age_s), now, in_hindsight
        )
        solution = Solution(filtered, 0.0, 0, "filtered", newest)
        state = TeamState(
            now, self._members, poses, covariance, core, solution, partial(window_of, store, component, core)
        )
        tests[:, 1:3] = self._numbers[tests[:, 1:3].astype(int)]
        total = HEALTH.misfit_fading * self._misfit[0] + misfit[0], HEALTH.misfit_fading * self._misfit[1] + misfit[1]
        aside = {key: onset for key, onset in zip(keys, since.tolist(), strict=True) if onset < inf}
        return Filtered(state, is_linear, aside, rejected, FilterMemory(tests, dict.fromkeys(keys, total)))

    def _own_links(self, links: Array) -> Array:
        """Return the tests of the links within the component, with member indices in place of segment numbers."""
        is_member = links[:, 1:3, None] == self._numbers
        inside = is_member.any(axis=2).all(axis=1)
        own = links[inside]
        own[:, 1:3] = is_member[inside].argmax(axis=2)
        return np.asarray(own)


@dataclass
class FilterCache:
    """The filters that have started from one checkpoint. Its updates and the next checkpoint share them.

    ``late`` holds those of the components that known poses have formed since the checkpoint. They depend on
    ``late_inputs`` and on the measurements up to ``late_stamp`` seconds.
    """

    started: list[TrackingFilter] | None = None
    late: Sequence[TrackingFilter] = ()
    late_inputs: object = None
    late_stamp: float = -inf

    def invalidate(self, since: float = -inf) -> None:
        """Drop the late filters if they have started from data that changed at or after ``since`` seconds."""
        if since <= self.late_stamp:
            self.late, self.late_inputs = (), None

    def clear(self) -> None:
        """Drop all filters, which frees their memory."""
        self.started = None
        self.invalidate()


def _find_roles(store: MeasurementStore, keys: tuple[SegmentKey, ...], known: tuple[Parameter, ...]) -> Roles:
    """List the ``known`` parameters, which measurements have involved, and then those that the next ones may."""
    if not store.configuration.calibration or len(keys) > GRAPH.max_joint_segments:
        return find_roles(keys, known, (), ())
    names = {parameter.name for parameter in known}
    kinds = [kind for kind, offset in OFFSETS.items() if offset.name in names] or OFFSETS
    return find_roles(keys, known, ODOMETRY_PARAMETERS, tuple((kind, None) for kind in kinds))


def _from_keyframe(sequence: PoseSequence, first: int) -> PoseSequence:
    """Return the poses from the keyframe ``first`` on, and at least the newest."""
    skip = min(max(first - sequence.first, 0), len(sequence.poses) - 1)
    return PoseSequence(sequence.first + skip, sequence.poses[skip:])
