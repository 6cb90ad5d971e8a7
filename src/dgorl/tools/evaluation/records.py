"""Collects the estimates of a replay into arrays, and pairs them with ground truth for scoring."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from math import nan
from struct import Struct

import numpy as np
from numpy.typing import NDArray

from dgorl.estimate import (
    NO_DATA_ESTIMATE,
    Edge,
    Estimate,
    LinkState,
    OptimizedGraph,
    PeerEstimate,
    PeerHypothesis,
    ReasonCode,
    Status,
    TeamCalibration,
    TeamFormation,
    TeamFrameStatus,
    TeamPose,
    WorldCandidate,
    WorldStatus,
    polar_of,
)
from dgorl.estimator.events import Event
from dgorl.estimator.optimization.problem import Exchange
from dgorl.estimator.pipeline.trace import Trace
from dgorl.geometry.polar import Polar
from dgorl.measurements import WORLD
from dgorl.replay import Tick
from dgorl.se2 import Array, between, wrap
from dgorl.sensing.faults import SensorFault
from dgorl.tools.evaluation.clear_links import ClearLinks
from dgorl.tools.evaluation.outages import Outages, outages_in

LOCATED = (Status.POSITION, Status.TRACKED)
MAXIMUM_GAP = 1.0
"""Ground truth is not interpolated across gaps longer than this many seconds."""
_UNKNOWN = [np.full(size, nan).tobytes() for size in (3, 3, 9, 9)]
_SCALARS = Struct("10d")
_NOT_IN_WORLD = PeerEstimate(
    None,
    None,
    Status.UNOBSERVABLE,
    0.0,
    0.0,
    "its position in the world is not determined",
    reason_code=ReasonCode.POSITION_UNCERTAIN,
)


@dataclass(frozen=True)
class PairRecord:
    """The estimates of one peer by one ego robot, with one row for each of T updates. Unknown values are NaN.

    Attributes:
        t: The update times in seconds, shape (T,).
        pose: The peer's x, y and heading in the ego robot's body frame, in meters and radians, shape (T, 3).
        covariance: The covariance of the pose in the ego robot's frame, shape (T, 3, 3).
        probability: The probability of the reported hypothesis, shape (T,).
        age: The time since the peer's latest odometry in seconds, shape (T,).
        truth: The true relative pose, shape (T, 3).
        hypotheses: The candidate poses by row index, most probable first. Rows without candidates are omitted.
        data: For a live robot, the bundles that each row was computed from.
        tangent: The covariance in the tangent space of the pose, shape (T, 3, 3).
        height: The peer's height above the ego robot and its standard deviation in meters, shape (T, 2). It is None
            if no height was ever reported.
        velocity: The time derivative of the pose in m/s and rad/s, shape (T, 3).
        reason_code: The stable code for the reason in each row.
        jumps: In each row, a counter that rises when a relocalization or a new hypothesis makes the pose jump.
        measurement_age: The time in seconds since a peer that is estimated as a tag was last measured, shape (T,).
        polar: The distance, the bearing and their standard deviations in the order of ``Polar``, shape (T, 4).
        stalled: Whether the peer is stalled, and whether the ego is, shape (T, 2).
        true_height: The peer's true height above the ego robot in meters, shape (T,). It is None unless both have one.
    """

    ego: str
    peer: str
    t: Array
    pose: Array
    covariance: Array
    status: tuple[Status, ...]
    probability: Array
    age: Array
    reason: tuple[str, ...]
    resolve_by: tuple[str, ...]
    truth: Array
    hypotheses: Mapping[int, tuple[PeerHypothesis, ...]] = field(default_factory=dict)
    data: tuple[str, ...] | None = None
    tangent: Array | None = None
    height: Array | None = None
    velocity: Array | None = None
    reason_code: tuple[ReasonCode, ...] | None = None
    jumps: tuple[int, ...] | None = None
    measurement_age: Array | None = None
    polar: Array | None = None
    stalled: NDArray[np.bool_] | None = None
    true_height: Array | None = None

    @property
    def located(self) -> NDArray[np.bool_]:
        """A mask of shape (T,) for the rows with the status ``position`` or ``tracked``."""
        return self.having(*LOCATED)

    @property
    def as_tag(self) -> NDArray[np.bool_]:
        """A mask of shape (T,) for the rows in which the peer is estimated as a tag, which has no heading."""
        return np.zeros(len(self.t), bool) if self.measurement_age is None else ~np.isnan(self.measurement_age)

    @property
    def is_tag(self) -> bool:
        """Whether the peer has never been estimated as anything but a tag."""
        return bool(self.as_tag.any() and self.as_tag[np.isfinite(self.pose[:, 0])].all())

    def having(self, *statuses: Status) -> NDArray[np.bool_]:
        """Return a mask of shape (T,) for the rows that have one of the given statuses."""
        return np.fromiter(map(set(statuses).__contains__, self.status), bool, len(self.status))


@dataclass(frozen=True)
class Records:
    """Everything that is kept of a replay with T updates.

    Attributes:
        stamps: The update times in seconds, shape (T,).
        tick_s: For each ego robot, the CPU seconds of each update, shape (T,).
        pairs: The record of each (ego, peer) pair, sorted by name. The peers may include ``world``.
        truth: For each robot, rows of t, x, y and heading, shape (N, 4).
        last: The last estimate of each ego robot.
        formations: The measurement graph at each checkpoint.
        calibrations: The calibration parameters at each checkpoint, without their covariance.
        links: For each entry of ``formations``, the newest edges of the optimized graphs.
        readings: The edges of all measurements, with their residuals.
        exchanges: The message statistics of each distributed optimization.
        link_states: For each entry of ``formations``, the state of each ranging link by the sorted names of its robots.
        left_out: The ranges that were not used, each as its timestamp, both robots, and ``nlos`` or ``stale``.
        trajectories: For a smoothed log, the positions (T, 2) of each robot in one frame, by method and robot.
        team_poses: For each ego robot, its poses in the team frame by update time. Updates without one are omitted.
        tag_readings: The edges of the measurements of tags, in the order of time.
        outages: For each silent radio or wrong fix, the time of the last update that reported it.
        team_frame_statuses: For each ego robot, how many updates had each status that gives no pose in the team frame.
        world_positions: The positions among surveyed beacons of each ego robot that at times had one, but no heading.
        events: The estimator's decisions in the order of time.
        trace: The innovations and the weights of the hypotheses, if they were collected.
        verdicts: For each ego robot, the status of its world pose by update time. Updates without one are omitted.
        world_candidates: For each ego robot, its candidates on the site map by update time, in the updates with any.
        clear_links: What the site map shows of the ranges at the robots' world poses, if it blocks any.
    """

    egos: tuple[str, ...]
    stamps: Array
    tick_s: Mapping[str, Array]
    pairs: Mapping[tuple[str, str], PairRecord]
    truth: Mapping[str, Array] = field(default_factory=dict)
    last: Mapping[str, Estimate] = field(default_factory=dict)
    formations: tuple[TeamFormation, ...] = ()
    calibrations: tuple[TeamCalibration, ...] = ()
    links: tuple[tuple[Edge, ...], ...] = ()
    readings: tuple[Edge, ...] = ()
    exchanges: tuple[Exchange, ...] = ()
    link_states: tuple[Mapping[tuple[str, str], LinkState], ...] = ()
    left_out: tuple[tuple[float, str, str, LinkState], ...] = ()
    trajectories: Mapping[str, Mapping[str, Array]] = field(default_factory=dict)
    team_poses: Mapping[str, Mapping[float, TeamPose]] = field(default_factory=dict)
    tag_readings: tuple[Edge, ...] = ()
    outages: Outages = field(default_factory=dict)
    team_frame_statuses: Mapping[str, Mapping[TeamFrameStatus, int]] = field(default_factory=dict)
    world_positions: Mapping[str, PairRecord] = field(default_factory=dict)
    events: tuple[Event, ...] = ()
    trace: Trace | None = None
    verdicts: Mapping[str, Mapping[float, WorldStatus]] = field(default_factory=dict)
    world_candidates: Mapping[str, Mapping[float, tuple[WorldCandidate, ...]]] = field(default_factory=dict)
    clear_links: ClearLinks | None = None

    def of(self, ego: str) -> dict[str, PairRecord]:
        """Return the records of one ego robot by peer name, without ``world``."""
        return {b: record for (a, b), record in self.pairs.items() if a == ego and b != WORLD}

    def between_robots(self) -> list[PairRecord]:
        """Return the estimates between all pairs of robots, without those of the world frame."""
        return [record for (_, peer), record in self.pairs.items() if peer != WORLD]


class _Checkpoints:
    """Collects the formation, the residuals and the calibration of each checkpoint, by its time in seconds."""

    def __init__(self) -> None:
        self.formations: dict[float, TeamFormation] = {}
        self.calibrations: dict[float, TeamCalibration] = {}
        self.links: dict[float, tuple[Edge, ...]] = {}
        self.link_states: dict[float, dict[tuple[str, str], LinkState]] = {}
        self.readings: list[Edge] = []
        self.left_out: list[tuple[float, str, str, LinkState]] = []

    def add(self, estimates: Collection[Estimate]) -> None:
        formation = next((e.formation for e in estimates if e.formation is not None), None)
        if formation is not None and formation.stamp not in self.formations:
            graphs = graphs_of(estimates)
            self.links[formation.stamp] = tuple(edge for graph in graphs for edge in graph.edges)
            self.link_states[formation.stamp] = {pair: state for graph in graphs for pair, state in graph.links.items()}
            self.readings += (edge for graph in graphs for edge in graph.readings)
            self.left_out += (row for graph in graphs for row in graph.left_out)
        self.formations |= {e.formation.stamp: e.formation for e in estimates if e.formation is not None}
        for stamp, each in {e.calibration.stamp: e.calibration for e in estimates if e.calibration}.items():
            self.calibrations[stamp] = replace(each, covariance=None)  # It grows with the square of the team.


class _OwnPoses:
    """Collects what each ego robot knows of its own pose in the team frame or in the world."""

    def __init__(self) -> None:
        self.team_poses: dict[str, dict[float, TeamPose]] = {}
        self.statuses = defaultdict[str, Counter[TeamFrameStatus]](Counter)
        self.positions = defaultdict[str, dict[float, PeerEstimate]](dict)
        self.verdicts = defaultdict[str, dict[float, WorldStatus]](dict)
        self.candidates = defaultdict[str, dict[float, tuple[WorldCandidate, ...]]](dict)

    def add(self, ego: str, stamp: float, estimate: Estimate) -> None:
        if estimate.team_pose is not None:
            self.team_poses.setdefault(ego, {})[stamp] = estimate.team_pose
        else:
            self.statuses[ego][estimate.team_frame_status] += 1
        if estimate.world_position is not None:
            self.positions[ego][stamp] = estimate.world_position
        if estimate.world_verdict is not None and estimate.world_verdict.has_world_frame:
            self.verdicts[ego][stamp] = estimate.world_verdict.status
            if estimate.world_verdict.candidates:
                self.candidates[ego][stamp] = estimate.world_verdict.candidates


def collect(
    ticks: Iterable[Tick],
    truth: Mapping[str, Array],
    true_heights: Mapping[str, Array] | None = None,
    *,
    with_details: bool = True,
) -> Records:
    """Run a replay to its end and return its estimates. A peer is isolated in the rows before its first data.

    ``truth`` maps robots to rows of t, x, y and heading in a common frame, shape (N, 4). It may lack robots.
    ``true_heights`` maps robots to rows of t and z, shape (N, 2).

    Scoring the pairs needs no details, which are costly: their texts, distances and bearings, the robots' own poses,
    the graphs and the calibrations.
    """
    rows = defaultdict[tuple[str, str], _PeerRows](partial(_PeerRows, with_details=with_details))
    stamps: list[float] = []
    tick_s: dict[str, list[float]] = {}
    last: Mapping[str, Estimate] = {}
    checkpoints = _Checkpoints()
    exchanges: list[Exchange] = []
    own = _OwnPoses()
    stalled: dict[str, set[int]] = {}
    outages: dict[SensorFault, float] = {}
    events: list[Event] = []
    for tick in ticks:
        events += getattr(tick, "events", ())  # A program's own kind of update need not have any.
        outages.update(outages_in(tick))
        stamps.append(tick.stamp)
        exchanges += tick.exchanges
        last = tick.estimates
        update = len(stamps) - 1
        if with_details:
            checkpoints.add(last.values())
        for ego, estimate in tick.estimates.items():
            tick_s.setdefault(ego, []).append(tick.cpu_s[ego])
            if estimate.stalled:
                stalled.setdefault(ego, set()).add(update)
            if with_details:
                own.add(ego, tick.stamp, estimate)
            for peer, peer_estimate in estimate.peers.items():
                rows[ego, peer].add(peer_estimate, update)
    t = np.array(stamps)
    pairs = {(a, b): rows.pop((a, b)).conclude(a, b, t, truth, stalled.get(a, ())) for a, b in sorted(rows)}
    formed = sorted(checkpoints.formations)
    return Records(
        tuple(sorted(tick_s)),
        t,
        {ego: np.array(seconds) for ego, seconds in sorted(tick_s.items())},
        {names: _with_true_height(record, true_heights or {}) for names, record in pairs.items()},
        truth,
        last,
        tuple(checkpoints.formations[stamp] for stamp in formed),
        tuple(checkpoints.calibrations[stamp] for stamp in sorted(checkpoints.calibrations)),
        tuple(checkpoints.links.get(stamp, ()) for stamp in formed),
        tuple(checkpoints.readings),
        tuple(exchanges),
        tuple(checkpoints.link_states.get(stamp, {}) for stamp in formed),
        tuple(checkpoints.left_out),
        team_poses=own.team_poses,
        outages=outages,
        verdicts=dict(own.verdicts),
        world_candidates=dict(own.candidates),
        events=tuple(sorted(events, key=lambda each: each.stamp)),
        team_frame_statuses=dict(own.statuses),
        world_positions={
            ego: record_in_world(ego, t, positions, truth)
            for ego, positions in own.positions.items()
            if positions.keys() - own.team_poses.get(ego, {}).keys()
        },
    )


def record_in_world(
    robot: str, t: Array, known: Mapping[float, PeerEstimate], truth: Mapping[str, Array]
) -> PairRecord:
    """Return the record of a robot in the world frame, from its estimates at some of the update times ``t`` (T,)."""
    rows = _PeerRows()
    for update, stamp in enumerate(t.tolist()):
        rows.add(known.get(stamp, _NOT_IN_WORLD), update)
    return rows.conclude(WORLD, robot, t, truth, ())


def graphs_of(estimates: Iterable[Estimate]) -> list[OptimizedGraph]:
    """Return the distinct optimized graphs of the estimates. Robots that are connected share one graph."""
    graphs: list[OptimizedGraph] = []
    covered: set[str] = set()
    for estimate in estimates:
        if estimate.robot not in covered:
            graph = estimate.graph
            covered |= graph.poses.keys() - {WORLD}
            graphs.append(graph)
    return graphs


def truth_at(truth: Mapping[str, Array], robot: str, t: Array, maximum_gap: float = MAXIMUM_GAP) -> Array:
    """Interpolate a robot's true pose T_log_robot at the times ``t`` of shape (T,), and return shape (T, 3).

    The result is NaN outside the ground truth and inside gaps longer than ``maximum_gap`` seconds. Headings are
    interpolated along the shorter arc. ``world`` is at the origin.
    """
    if robot == WORLD:
        return np.zeros((len(t), 3))
    known = truth.get(robot)
    if known is None or len(known) == 0:
        return np.full((len(t), 3), np.nan)
    stamps = known[:, 0]
    after = np.clip(np.searchsorted(stamps, t, side="left"), 0, len(stamps) - 1)
    before = np.clip(after - 1, 0, None)
    gap = stamps[after] - stamps[before]
    share = np.clip(np.divide(t - stamps[before], gap, out=np.ones(len(t)), where=gap > 0), 0.0, 1.0)
    step = known[after, 1:] - known[before, 1:]
    step[:, 2] = wrap(step[:, 2])
    pose = known[before, 1:] + share[:, None] * step
    pose[:, 2] = wrap(pose[:, 2])
    exact = np.minimum(np.abs(t - stamps[before]), np.abs(t - stamps[after])) < 1e-6
    inside = (t >= stamps[0]) & (t <= stamps[-1]) & (gap <= maximum_gap)
    pose[~(exact | inside)] = np.nan
    return np.asarray(pose)


def _with_true_height(record: PairRecord, true_heights: Mapping[str, Array]) -> PairRecord:
    if record.height is None or not {record.ego, record.peer} <= {WORLD, *true_heights}:
        return record
    own, peers = (
        np.zeros(len(record.t)) if name == WORLD else np.interp(record.t, *true_heights[name].T)
        for name in (record.ego, record.peer)
    )
    return replace(record, true_height=np.where(np.isfinite(record.truth[:, 0]), peers - own, np.nan))


class _PeerRows:
    """Collects the estimates of one pair as packed numbers, which take a fifth of their memory."""

    def __init__(self, *, with_details: bool = True) -> None:
        self._with_details = with_details
        self._numbers = bytearray()
        self._labels: list[tuple[Status, str, str, ReasonCode, int]] = []
        self._hypotheses: dict[int, tuple[PeerHypothesis, ...]] = {}
        self._has_heights = False

    def add(self, e: PeerEstimate, update: int) -> None:
        """Add the estimate of the update with this index. The peer is isolated in the updates that have none."""
        if len(self._labels) < update:
            self._fill(update)
        numbers = self._numbers
        for values, unknown in zip((e.pose, e.velocity, e.covariance, e.tangent_covariance), _UNKNOWN, strict=True):
            numbers += unknown if values is None else np.asarray(values, float).tobytes()
        polar = polar_of(e) if self._with_details else Polar()
        scalars = e.probability, e.age, e.measurement_age, e.stalled, e.z, e.z_sigma, *polar
        numbers += _SCALARS.pack(*[nan if value is None else value for value in scalars])
        reason, resolve_by = (e.reason, e.resolve_by) if self._with_details else ("", "")
        labels = e.status, reason, resolve_by, e.reason_code, e.jumps
        self._labels.append(self._labels[-1] if update and labels == self._labels[-1] else labels)
        self._has_heights |= e.z is not None
        if e.hypotheses:
            self._hypotheses[update] = e.hypotheses

    def _fill(self, count: int) -> None:
        for update in range(len(self._labels), count):
            self.add(NO_DATA_ESTIMATE, update)

    def conclude(
        self, ego: str, peer: str, t: Array, truth: Mapping[str, Array], own_stalls: Collection[int]
    ) -> PairRecord:
        """Return the record for all update times ``t`` (T,). ``own_stalls`` are the updates in which the ego stalls."""
        self._fill(len(t))
        columns = np.split(np.frombuffer(self._numbers).reshape(len(t), -1), [3, 6, 15, 24, 28, 30], axis=1)
        pose, velocity, covariance, tangent, scalars, height, polar = map(np.ascontiguousarray, columns)
        probability, age, measurement_age, is_stalled = scalars.T
        status, reason, resolve_by, reason_code, jumps = zip(*self._labels, strict=True)
        return PairRecord(
            ego=ego,
            peer=peer,
            t=t,
            pose=pose,
            covariance=covariance.reshape(-1, 3, 3),
            status=status,
            probability=probability,
            age=age,
            reason=reason,
            resolve_by=resolve_by,
            truth=between(truth_at(truth, ego, t), truth_at(truth, peer, t)),
            hypotheses=self._hypotheses,
            tangent=tangent.reshape(-1, 3, 3),
            height=height if self._has_heights else None,
            velocity=velocity,
            reason_code=reason_code,
            jumps=jumps,
            measurement_age=measurement_age,
            polar=polar,
            stalled=np.column_stack([is_stalled > 0, np.isin(np.arange(len(t)), list(own_stalls))]),
        )
