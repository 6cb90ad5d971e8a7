"""The state of the team at one time, independent of the observing robot, and the paper's optimized graph G_o."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from types import MappingProxyType

import numpy as np

from dgorl.estimate import (
    ClockState,
    Edge,
    LinkState,
    Maneuver,
    OptimizedGraph,
    ReasonCode,
    TeamCalibration,
    TeamFormation,
)
from dgorl.estimator.events import Event
from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.expansion.propagation import WeightedState, hypotheses_now
from dgorl.estimator.optimization.graph.propagation import Relative, Tags, TeamState
from dgorl.estimator.optimization.problem import Exchange
from dgorl.estimator.optimization.residuals import reported, residuals, weights
from dgorl.estimator.output.world_candidates import Candidates
from dgorl.estimator.sensors.models import Calibration
from dgorl.estimator.store.segments import Segment, SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.tracking.fix_tests import FixTests
from dgorl.estimator.tracking.tuning import TRACKING
from dgorl.estimator.world.frame_record import WorldFrame
from dgorl.runtime.deferred import Deferring, deferrable
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.kinds import BY_NAME


@dataclass(frozen=True)
class HypothesisSetNow:
    """The pose hypotheses of robots that are not localized yet, propagated to one time, most probable first.

    ``motion`` names the property of the trajectories, if any, that leaves the poses ambiguous.
    """

    hypotheses: tuple[WeightedState, ...]
    motion: ReasonCode
    unfit: frozenset[SegmentKey] = frozenset()
    """The segments that no hypothesis explains."""
    accepted_pairs: Sequence[tuple[SegmentKey, SegmentKey]] = ()
    """The pairs of segments whose relative pose is certain, although they are not merged yet."""


@deferrable("calibration", "maneuvers")
@dataclass(frozen=True)
class TeamNow(Deferring):
    """The estimate of the whole team at one time, before it is expressed in the frame of any robot."""

    merged: tuple[TeamState, ...]
    hypothesis_sets: tuple[HypothesisSetNow, ...]
    suspects: frozenset[SegmentKey] = frozenset()
    """The merged robots that the tracker has set aside."""
    excluded: frozenset[SegmentKey] = frozenset()
    clocks: Mapping[str, ClockState] = field(default_factory=lambda: MappingProxyType({}))
    """The state of each synchronized robot clock, if clocks are estimated."""
    unsynchronized: frozenset[str] = frozenset()
    """The robots from which data has arrived but whose clocks are not yet synchronized."""
    formation: TeamFormation | None = None
    """The measurement connectivity of the team at the underlying checkpoint."""
    calibration: TeamCalibration | None = None
    """The sensor calibration at the underlying checkpoint."""
    members: frozenset[str] | None = None
    """The robots in the estimated neighborhood of a large team, or None if all robots were estimated."""

    parameters: Calibration = field(default_factory=Calibration)
    """The estimated sensor parameters in the estimator's own units."""
    jumps: Mapping[tuple[str, str], int] = field(default_factory=dict)
    """For each pair of robots, how often their relative pose has jumped."""
    failed: frozenset[SegmentKey] = frozenset()
    """The segments whose estimate an internal error has cost."""
    maneuvers: Mapping[str, Maneuver] = field(default_factory=dict)
    """How robots should move in order to localize the team, by name."""
    tags: tuple[Tags, ...] = ()
    """The tags of each merged component, followed by those that single robots have located."""
    coasting: tuple[TeamState, ...] = ()
    """The dead-reckoned poses of the components that have split, newest first."""
    faults: tuple[SensorFault, ...] = ()
    """The radios that are silent at the underlying checkpoint, and the fixes that are wrong now."""
    fix_tests: FixTests = field(default_factory=FixTests)
    """The tracker's tests of the fixes."""
    world: WorldFrame = field(default_factory=WorldFrame)
    """The record of the world frame."""
    events: tuple[Event, ...] = ()
    """The recent decisions up to the underlying checkpoint."""
    candidates: Mapping[SegmentKey, Candidates] = field(default_factory=dict)
    """The possible world poses of the robots that were searched for on the site map at the underlying checkpoint."""

    @property  # A cached property would compute every deferred field.
    def stalled(self) -> frozenset[SegmentKey]:
        """The tracked robots that stand, whatever their wheels report."""
        return frozenset(key for state in self.merged for key in state.stalled)

    @property
    def exchanges(self) -> tuple[Exchange, ...]:
        """The communication and accuracy statistics of each component that a distributed solver optimized."""
        return tuple(state.solution.exchange for state in self.merged if state.solution.exchange is not None)


def hypothesis_set_now(
    view: MeasurementView,
    hypothesis_set: HypothesisSet,
    now: float,
    faulty_robots: frozenset[SegmentKey],
    blamed: frozenset[SegmentKey],
) -> HypothesisSetNow:
    """Propagate the pose hypotheses of robots that are not localized yet to the time ``now`` in seconds.

    The tracker suspects the ``faulty_robots``, and the search has ``blamed`` others.
    """
    return HypothesisSetNow(
        tuple(hypotheses_now(view, hypothesis_set, now)),
        hypothesis_set.motion,
        blamed | (faulty_robots & hypothesis_set.segments),
        [pair for pair in hypothesis_set.accepted_pairs if not faulty_robots & set(pair)],
    )


def optimized_graph(
    robot: str, own: Segment | None, state: TeamState | None, relative: Mapping[SegmentKey, Relative]
) -> OptimizedGraph:
    """Return the optimized poses and measurement residuals around ``robot``, in its frame (the paper's graph G_o).

    ``own`` is the robot's trajectory segment. ``state`` is the estimate of all robots that are optimized with it, and
    ``relative`` holds their poses relative to it. If there are none, the graph contains only the robot itself.
    """
    if state is None or own is None:
        return OptimizedGraph({robot: np.zeros(3)}, (), np.zeros((1, 1)))
    poses = {robot: np.zeros(3), **{key.robot: seen.pose for key, seen in relative.items()}}
    names = sorted({key.robot for key in state.window.layout})
    adjacency = np.zeros((len(names), len(names)))
    recent: list[Edge] = []
    robots = [key.robot for key, (_, _, count) in state.window.layout.items() for _ in range(count)]
    for scalars, stamps in zip(state.window.problem.scalars, state.window.stamps, strict=True):
        residual = residuals(state.window.problem, scalars, state.solution.poses)
        weight = weights(residual, scalars.loss)
        error = reported(scalars.kind, residual * scalars.sigma)
        for i, j, stamp, *values in zip(scalars.i, scalars.j, stamps, residual, weight, error, strict=True):
            a = robots[i]
            b = robots[j]
            row = names.index(a)
            column = names.index(b)
            adjacency[row, column] += 1
            adjacency[column, row] += 1
            if stamp > state.stamp - TRACKING.edge_age_s:
                recent.append(Edge(a, b, scalars.kind, float(stamp), *map(float, values)))
    newest = {(edge.a, edge.b, edge.kind): edge for edge in recent}
    edges = tuple(newest.values())
    left_out = _left_out_ranges(state)
    links = link_states(recent, left_out)
    return OptimizedGraph(dict(sorted(poses.items())), edges, adjacency, tuple(recent), links, left_out)


def _left_out_ranges(state: TeamState) -> tuple[tuple[float, str, str, LinkState], ...]:
    """Return the timestamp, both robots and the link state of each recent range that was left out as NLOS or stale."""
    rows = state.core.discarded(list(BY_NAME).index("range"), state.stamp - TRACKING.edge_age_s)
    return tuple(
        (stamp, state.members[a].robot, state.members[b].robot, LinkState.STALE if is_stale else LinkState.NLOS)
        for a, b, stamp, is_stale in rows
    )


def link_states(
    used: Sequence[Edge], left_out: Sequence[tuple[float, str, str, LinkState]]
) -> dict[tuple[str, str], LinkState]:
    """Return for each pair of robots whether its newest range was line-of-sight, NLOS or stale."""
    rows = [(edge.stamp, edge.a, edge.b, LinkState.LINE_OF_SIGHT) for edge in used if edge.kind == "range"]
    return dict(sorted({(min(a, b), max(a, b)): kind for _, a, b, kind in sorted([*rows, *left_out])}.items()))
