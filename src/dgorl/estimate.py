"""The result of an update: the pose of each peer relative to the estimating robot (the ego), with its uncertainty."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, fields, is_dataclass
from enum import StrEnum
from functools import partial
from math import inf
from types import MappingProxyType
from typing import Any, NamedTuple

import numpy as np

from dgorl.body import Body
from dgorl.drive_permit import Permit
from dgorl.geometry.polar import Polar, check_against_ranges, to_polar
from dgorl.io.written_form import Rules, define_form, write_plain
from dgorl.runtime.deferred import Deferring, changed, deferrable
from dgorl.runtime.pickles import restorable
from dgorl.se2 import Array
from dgorl.sensing.faults import SensorFault


class Status(StrEnum):
    """How well the pose of a peer is known. A peer counts as located if its status is ``POSITION`` or ``TRACKED``."""

    ISOLATED = "isolated"
    AMBIGUOUS = "ambiguous"
    UNOBSERVABLE = "unobservable"
    POSITION = "position"
    TRACKED = "tracked"


class ReasonCode(StrEnum):
    """Why a peer does not have the status ``tracked``.

    These codes are stable, whereas the text of ``reason`` may change.
    """

    NONE = "none"
    NO_DATA = "no_data"
    NO_ODOMETRY = "no_odometry"
    NO_OWN_ODOMETRY = "no_own_odometry"
    ODOMETRY_TIMEOUT = "odometry_timeout"
    ODOMETRY_TOO_FAST = "odometry_too_fast"
    CLOCK_UNKNOWN = "clock_unknown"
    CLOCK_MISMATCH = "clock_mismatch"
    NOT_LINKED = "not_linked"
    OUTSIDE_NEIGHBORHOOD = "outside_neighborhood"
    TOO_FEW_MEASUREMENTS = "too_few_measurements"
    NO_MOTION = "no_motion"
    COLLINEAR_ANTENNAS = "collinear_antennas"
    NO_RELATIVE_MOTION = "no_relative_motion"
    STRAIGHT_MOTION = "straight_motion"
    NOISY_ODOMETRY = "noisy_odometry"
    STATIONARY_ROBOT = "stationary_robot"
    PATH_LOSS_UNKNOWN = "path_loss_unknown"
    CLOSE_PASS = "close_pass"
    SEVERAL_HYPOTHESES = "several_hypotheses"
    UNCONFIRMED = "unconfirmed"
    INCONSISTENT = "inconsistent"
    POSITION_UNCERTAIN = "position_uncertain"
    HEADING_UNCERTAIN = "heading_uncertain"
    HEADING_UNOBSERVABLE = "heading_unobservable"
    HEADING_OUTDATED = "heading_outdated"
    BEACON = "beacon"
    INTERNAL_ERROR = "internal_error"
    SUSPECTED = "suspected"
    MODEL_MISMATCH = "model_mismatch"
    OWN_ODOMETRY_LATE = "own_odometry_late"
    PREDICTION_CONTRADICTED = "prediction_contradicted"
    TAG = "tag"
    ONE_ANTENNA = "one_antenna"
    FLIP_AMBIGUITY = "flip_ambiguity"
    NOT_MEASURED = "not_measured"
    OBSERVERS_NOT_LOCATED = "observers_not_located"
    NO_RANGES = "no_ranges"
    TAG_TOO_FAST = "tag_too_fast"
    ANCHOR_MISMATCH = "anchor_mismatch"
    OUT_OF_REACH = "out_of_reach"
    SWITCHED_OFF = "switched_off"
    FIX_UNCONFIRMED = "fix_unconfirmed"
    FIX_DISPUTED = "fix_disputed"
    POSE_DISPUTED = "pose_disputed"
    MAP_DISPUTED = "map_disputed"
    ABOVE_OR_BELOW = "above_or_below"


class TeamFrameStatus(StrEnum):
    """Whether a robot has a pose in the team frame, or why not. It has one with ``VALID`` and ``PROPAGATED``."""

    VALID = "valid"
    PROPAGATED = "propagated"
    NO_REFERENCE = "no_reference"
    NOT_LOCATED = "not_located"
    UNCERTAIN = "uncertain"
    INCONSISTENT = "inconsistent"
    FIX_DISPUTED = "fix_disputed"
    OWN_ODOMETRY_LATE = "own_odometry_late"
    INTERNAL_ERROR = "internal_error"
    POSE_DISPUTED = "pose_disputed"
    MAP_DISPUTED = "map_disputed"


class WorldStatus(StrEnum):
    """Whether a robot may drive on its world pose, or why not. With ``USABLE``, only its σ remains to be judged."""

    USABLE = "usable"
    NO_POSE = "no_pose"
    NO_HEADING = "no_heading"
    UNCONFIRMED = "unconfirmed"
    INCONSISTENT = "inconsistent"
    FIX_DISPUTED = "fix_disputed"
    POSE_DISPUTED = "pose_disputed"
    MAP_DISPUTED = "map_disputed"
    CARRIED = "carried"
    MOVED = "moved"


class Witness(StrEnum):
    """What can support or contradict a world pose."""

    FIXES = "fixes"
    OPERATOR = "operator"
    ANCHORS = "anchors"
    PEERS = "peers"
    WALLS = "walls"


class LinkState(StrEnum):
    """Whether the ranges between two robots are line-of-sight, obstructed (NLOS) or stale repeats of an old value.

    The estimator uses only line-of-sight ranges.
    """

    LINE_OF_SIGHT = "line_of_sight"
    NLOS = "nlos"
    STALE = "stale"


def same(one: Any, other: object) -> bool:
    """Return whether two dataclass instances have equal fields, which may hold arrays. NaN equals NaN."""
    names = [f.name for f in fields(one) if f.compare]
    return type(one) is type(other) and all(_equal(getattr(one, name), getattr(other, name)) for name in names)


def _equal(one: object, other: object) -> bool:
    if isinstance(one, np.ndarray) or isinstance(other, np.ndarray):
        return np.array_equal(one, other, equal_nan=True)  # type: ignore[arg-type]
    if isinstance(one, Mapping) and isinstance(other, Mapping) and not is_dataclass(one):
        return one.keys() == other.keys() and all(_equal(one[key], other[key]) for key in one)
    return bool(one == other)


@dataclass(frozen=True)
class PeerHypothesis:
    """One possible pose (x, y, theta) of an ambiguous peer, with its probability.

    ``covariance`` and ``tangent_covariance`` (3, 3) are as in PeerEstimate.
    """

    probability: float
    pose: Array
    covariance: Array
    tangent_covariance: Array | None = None
    __eq__ = same


@deferrable("reason", "resolve_by")
@dataclass(frozen=True)
class PeerEstimate(Deferring):
    """The estimate of one peer in the body frame (x forward, y left) of the estimating robot, called the ego.

    ``pose`` is (x, y, theta) in meters and radians, or None if there is no guess. ``covariance`` (3, 3) describes it in
    the ego's frame, including the second-order effect of an uncertain bearing. ``tangent_covariance`` (3, 3) is the
    first-order covariance of ξ in pose · Exp(ξ), for use in other estimators.

    ``probability`` is that of the best hypothesis, and ``hypotheses`` lists all hypotheses of an ambiguous peer, the
    most probable first. ``age`` is the time in seconds since a robot's last odometry, or since a declared tag was last
    measured. If the peer's status is not ``tracked``, ``reason`` explains why in words, and ``resolve_by`` is advice to
    the user on how to change that. ``z`` is the peer's height above the ego and ``z_sigma`` is the standard deviation
    of that height, in meters. Both are None if neither robot reports a height or has a height offset.

    ``probability`` is 0 without a pose, and 1 once the pose is accepted. ``age`` is infinite without any data.
    """

    pose: Array | None
    covariance: Array | None
    status: Status
    probability: float
    age: float
    reason: str = ""
    resolve_by: str = ""
    hypotheses: tuple[PeerHypothesis, ...] = ()
    tangent_covariance: Array | None = None
    z: float | None = None
    z_sigma: float | None = None
    velocity: Array | None = None
    """The time derivative (vx, vy, omega) of ``pose`` in m/s and rad/s, or None without a pose."""
    reason_code: ReasonCode = ReasonCode.NONE
    """The machine-readable form of ``reason``, which stays the same between releases."""
    jumps: int = 0
    """Counts the discontinuities of ``pose``.

    It rises when a relocalization or a new best hypothesis moves the peer.
    """
    measurement_age: float | None = None
    """The seconds since a tag, or a robot that is located as one, was last measured. It is None for all other peers.

    A robot has it once its odometry has been missing for ``status.age`` seconds.
    """
    range_bounds: tuple[float, float] | None = None
    """The shortest and the longest horizontal distance in meters that the newest ranges allow on a clear link.

    They need neither a pose nor odometry. They are None if the peer has had no range to the ego in the last 2 s.
    """
    stalled: bool = False
    """Whether the peer stands although its wheels report motion. Its pose and velocity then ignore those wheels."""
    __eq__ = same

    @property
    def distance(self) -> float | None:
        """The horizontal distance in meters, or None if there is no pose or a fault test has rejected it.

        It is that of ``pose``, unless the newest ranges are too short for that pose. It then follows these ranges.
        """
        return polar_of(self).distance

    @property
    def distance_sigma(self) -> float | None:
        """The standard deviation of ``distance`` in meters. It covers all hypotheses and the newest ranges."""
        return polar_of(self).distance_sigma

    @property
    def bearing(self) -> float | None:
        """The direction of ``pose`` in radians, counterclockwise from straight ahead. It needs a ``distance``."""
        return polar_of(self).bearing

    @property
    def bearing_sigma(self) -> float | None:
        """The standard deviation of ``bearing`` over all hypotheses, in radians."""
        return polar_of(self).bearing_sigma


_CONTRADICTED = frozenset({ReasonCode.INCONSISTENT, ReasonCode.SUSPECTED, ReasonCode.PREDICTION_CONTRADICTED})


def polar_of(peer: PeerEstimate) -> Polar:
    """Return the distance and the bearing of a peer, with their standard deviations."""
    if peer.pose is None or peer.covariance is None or peer.reason_code in _CONTRADICTED:
        return Polar()
    modes = [(h.probability, h.pose, h.covariance, h.tangent_covariance) for h in peer.hypotheses]
    polar = to_polar(peer.pose, modes or [(1.0, peer.pose, peer.covariance, peer.tangent_covariance)])
    is_located, is_tag = peer.status in (Status.POSITION, Status.TRACKED), peer.measurement_age is not None
    return check_against_ranges(polar, peer.range_bounds, is_located=is_located, is_tag=is_tag)


def data_age(peer: PeerEstimate) -> float:
    """Return the age in seconds of the data that moves a peer's pose: its odometry, or the ranges of a tag."""
    return peer.age if peer.measurement_age is None else peer.measurement_age


NO_DATA = "no data has been received from this robot yet"
NO_DATA_ESTIMATE = PeerEstimate(None, None, Status.ISOLATED, 0.0, inf, NO_DATA, reason_code=ReasonCode.NO_DATA)
"""The estimate that is reported for a team member from which no data has been received."""


class FreshData(NamedTuple):
    """The newest measurements that concern one robot. They need no pose, and no outlier test has seen them."""

    ranges: tuple[tuple[float, float], ...] = ()
    """Its last ranges to the ego, the oldest first, each as its age in seconds and a horizontal distance in meters."""
    lever_arm: float = 0.0
    """The distance between the robots' centers may differ from that between their antennas by this many meters."""
    twist: tuple[float, float, float] | None = None
    """Its velocity (vx, vy, omega) in its own frame according to its odometry, or None without odometry."""
    twist_age: float = 0.0
    """The seconds since that odometry."""
    antennas: tuple[int, ...] = ()
    """For each range, a number that is the same for the same two antennas."""
    repeats: bool = False
    """Whether recent ranges have arrived, but were all left out because they only repeat an earlier value."""
    slant: float | None = None
    """The shortest of its last three ranges in meters, with the height between the antennas. None without a height."""

    def aged(self, elapsed: float) -> FreshData:
        """Return the same data ``elapsed`` seconds later."""
        ranges = tuple((age + elapsed, distance) for age, distance in self.ranges)
        return FreshData(ranges, self.lever_arm, self.twist, self.twist_age + elapsed, *self[4:])


@dataclass(frozen=True)
class Edge:
    """A measurement between two robots, with its residual in standard deviations and its robust weight from 0 to 1.

    ``a`` and ``b`` name the robots, and ``kind`` is the sensor, such as ``range``, ``rssi`` or ``bearing``.
    ``stamp`` is the timestamp in seconds. ``error`` is the reported minus the expected value, in the sensor's unit.
    """

    a: str
    b: str
    kind: str
    stamp: float
    residual: float
    weight: float
    error: float = 0.0


@restorable
@dataclass(frozen=True)
class OptimizedGraph:
    """The measurement graph (G_o in the paper), with each robot's published pose in the estimating robot's frame.

    ``edges`` holds the newest measurement of each kind between each pair of robots. ``readings`` holds all measurements
    of the last 5 s that were used. ``adjacency`` (n, n) counts the measurements between the robots, which are sorted by
    name. It covers the update's own window, which is usually about 5 s long and longer if the graph was optimized.
    By default the poses are those of the tracker. With ``optimize: every_update``, they are the optimum of the graph.
    """

    poses: Mapping[str, Array]
    edges: tuple[Edge, ...]
    adjacency: Array
    readings: tuple[Edge, ...] = ()
    links: Mapping[tuple[str, str], LinkState] = field(default_factory=dict)
    """The state of every ranging link that was measured in the last 5 s, by the sorted names of its two robots."""
    left_out: tuple[tuple[float, str, str, LinkState], ...] = ()
    """The ranges of the last 5 s that were not used, each as its timestamp, both robots, and ``nlos`` or ``stale``."""
    __eq__ = same


@dataclass(frozen=True)
class FormationEdge:
    """Two robots that measured each other: an edge of the relative position measurement graph (RPMG).

    ``weight`` is their median range in meters, or 1 if none is known. ``kept`` says whether one of them moves, which is
    the condition under which the paper's Algorithm 1 keeps the edge.
    """

    a: str
    b: str
    weight: float
    kept: bool


@dataclass(frozen=True)
class TeamFormation:
    """The measurement graph of the team and its observability at the time ``stamp`` (the paper's graph formation).

    ``components`` counts the connected components of the graph without the edges between two stationary robots. The
    team is observable if ``rank``, the rank of the spectral matrix of the paper's Algorithm 2, equals ``needed_rank``.
    """

    stamp: float
    robots: tuple[str, ...]
    edges: tuple[FormationEdge, ...]
    components: int
    rank: int
    needed_rank: int

    @property
    def observable(self) -> bool:
        """Whether the team's relative poses are observable according to the rank test of the paper's Algorithm 2."""
        return self.rank == self.needed_rank


@dataclass(frozen=True)
class LearnedParameter:
    """One sensor parameter that was estimated online, with its standard deviation.

    ``name`` identifies it, such as ``range_bias`` or ``speed_scale``. ``value`` is the estimate and ``sigma`` is its
    standard deviation, both in the parameter's unit.

    ``robots`` are the robots that it belongs to, and is empty for a parameter of the team. ``released`` says whether
    the measurements have at least halved its prior standard deviation.
    """

    name: str
    robots: tuple[str, ...]
    value: float
    sigma: float
    released: bool


@restorable
@dataclass(frozen=True)
class TeamCalibration:
    """The online estimate, at the time ``stamp``, of the sensor errors that remain after the configured corrections.

    Scales are true divided by reported: ``range_scale``, ``speed_scale``, ``turn_scale`` while driving,
    ``spot_turn_scale`` on the spot, and ``gyro_scale``. Biases are reported minus true: ``range_bias`` (m),
    ``curvature`` (rad/m), ``yaw_rate_bias``, ``gyro_bias`` and, before the first standstill, ``gyro_start_bias``
    (rad/s), ``bearing_offset`` (rad) and ``rssi_offset`` (dB). ``turn_asymmetry`` is the fraction by which left turns
    are larger than right turns. ``lag`` (s) is the delay of the actual motion, and ``range_delay`` (s) is that of the
    ranges. ``lever_arm`` and ``lever_arm_left`` (m) are the sensors' forward and leftward offsets from the robot's
    center. ``rssi_at_1m`` (dBm) and ``path_loss_exponent`` are absolute values. So is ``obstacle_excess`` (m), the mean
    amount by which one obstacle lengthens a range. It exists only with the setting ``site_map``.

    The other values are relative to the configuration and the declared odometry type, so ``range_bias`` is zero when
    ``ranging.offset`` is right. While a pair measures ranges, the tracker ignores its RSSI, so the path-loss model may
    stay near its prior. At a constant speed, ``curvature`` cannot be separated from ``yaw_rate_bias``. Without ground
    truth, ranges determine only the sum of ``lag`` and ``range_delay``.

    ``noise`` holds, for each source, the true standard deviation divided by the assumed one. ``odometry`` names each
    robot's declared odometry type. Without one, or if the noise is larger than that type's, it is ``generic``, ``poor``
    or ``very_poor``.

    ``covariance`` (p, p) has the order of ``parameters``, and is None in a live robot's report. It can be singular,
    because the offset of a pair is the sum of two radios' offsets.
    """

    stamp: float
    parameters: tuple[LearnedParameter, ...]
    noise: tuple[LearnedParameter, ...]
    covariance: Array | None = None
    odometry: Mapping[str, str] = field(default_factory=dict)
    __eq__ = same


@dataclass(frozen=True)
class ClockState:
    """The estimated offset of a robot's clock: team time = robot time + ``offset``, in seconds.

    ``drift`` is the offset's rate of change, and ``sigma`` is the offset's standard deviation. They apply to the
    robot's ``epoch``, because each epoch has its own clock.
    """

    epoch: int
    offset: float
    drift: float
    sigma: float


class Maneuver(NamedTuple):
    """A motion that helps the team to localize itself: a forward speed ``v`` in m/s and a turn rate ``omega`` in rad/s.

    It is valid for ``duration`` seconds from the time of its estimate, or until a newer estimate replaces it.
    """

    v: float
    omega: float
    duration: float


class Blocked(Maneuver):
    """A maneuver whose speed was taken away, because another robot is too close."""

    __slots__ = ()


@dataclass(frozen=True)
class TeamPose:
    """A robot's own pose (x, y, theta) in the team frame, which all robots share.

    ``frame`` is ``world``, or ``ROBOT/odom`` for the odometry frame of the reference robot. ``covariance`` and
    ``tangent_covariance`` (3, 3) are as in PeerEstimate, with the former in the axes of the team frame. ``jumps``
    changes whenever the frame restarts or this robot is relocalized in it.
    """

    frame: str
    pose: Array
    covariance: Array
    tangent_covariance: Array
    jumps: int
    propagated_by: str | None = None
    """The robot whose odometry continues the frame while the reference is lost, or None."""
    z: float | None = None
    """The robot's height in meters, or None if it neither reports one nor has a height offset."""
    z_sigma: float | None = None
    """The standard deviation of ``z`` in meters."""
    __eq__ = same


@dataclass(frozen=True)
class WorldCandidate:
    """One possible world pose (x, y, theta) of a robot that is searched for on the site map, with its probability.

    ``covariance`` (3, 3) is in the axes of the world frame. A robot must not drive on a candidate.
    """

    probability: float
    pose: Array
    covariance: Array
    __eq__ = same


@restorable
@deferrable("reason", "candidates")
@dataclass(frozen=True)
class WorldVerdict(Deferring):
    """Whether a robot may drive on its world pose, and the evidence for that.

    ``pose`` is the best estimate even while ``team_pose`` is withheld, or None. ``jumps`` is as in TeamPose.
    ``support`` has the time in seconds at which each witness last agreed with the pose, and ``objections`` lists the
    witnesses that contradict it, the gravest first. Unless the status is ``usable``, ``reason`` explains it in words,
    and ``resolve_by`` is advice to the operator.
    """

    status: WorldStatus
    pose: TeamPose | None
    jumps: int
    support: Mapping[Witness, float]
    objections: tuple[Witness, ...] = ()
    reason: str = ""
    resolve_by: str = ""
    candidates: tuple[WorldCandidate, ...] = ()
    """Where Monte Carlo localization suspects the robot, the likeliest first. It is empty if there is a ``pose``."""
    has_world_frame: bool = True
    """False for a team that has only a site map so far, and needs one known pose to use it."""


@restorable
@deferrable("calibration", "maneuvers", "team_pose", "_frame_loss", "world_position", "world_verdict", "fresh", "walls")
@dataclass(frozen=True, eq=False)
class Estimate(Deferring, Mapping[str, PeerEstimate]):
    """The estimate that ``robot`` has of its peers at the time ``stamp``, as a mapping by name.

    The robot's own name is not listed, but looking it up gives the origin. ``rejected`` counts the rejected
    measurements by reason. ``clocks`` is filled if clocks are estimated. ``formation`` and ``calibration`` are those of
    the last checkpoint, or None if there are none. The graph, the calibration, the maneuvers and the peers' texts are
    computed when they are first read, from the data of this update. An estimate can be pickled.
    """

    robot: str
    stamp: float
    peers: Mapping[str, PeerEstimate]
    rejected: Mapping[str, int]
    _graph: Callable[[], OptimizedGraph] = field(repr=False, compare=False)
    clocks: Mapping[str, ClockState] = field(default_factory=lambda: MappingProxyType({}))
    formation: TeamFormation | None = None
    calibration: TeamCalibration | None = None
    twist: tuple[float, float, float] = (0.0, 0.0, 0.0)
    """The robot's own velocity (vx, vy, omega) in its own frame, in m/s and rad/s."""
    maneuvers: Mapping[str, Maneuver] = field(default_factory=dict)
    """The motion that would help localization now, by robot name, including this robot.

    It is empty if none is needed.
    """
    team_pose: TeamPose | None = None
    """This robot's own pose in the team frame, or None while it is not tracked in that frame."""
    _frame_loss: TeamFrameStatus = field(default=TeamFrameStatus.NO_REFERENCE, repr=False)
    stalled: bool = False
    """Whether this robot stands although its wheels report motion. Its ``twist`` then has no speed."""
    faults: tuple[SensorFault, ...] = ()
    """The whole team's radios that have fallen silent within reach, and the poses that it disputes."""
    world_position: PeerEstimate | None = None
    """This robot's position among surveyed beacons, without a heading. A parked robot has it before any ``team_pose``.

    It is None in predictions.
    """
    world_verdict: WorldVerdict | None = None
    """The verdict on this robot's world pose. It is None in predictions and after smoothing.

    It needs a world frame or a site map.
    """
    fresh: Mapping[str, FreshData] = field(default_factory=dict, repr=False, compare=False)
    """The newest measurements of this robot and of each peer that it ranges to, except beacons."""
    permit: Permit | None = None
    """Whether this robot may drive, and how fast. It is None in the estimates of a ``Localizer``."""
    age: float = 0.0
    """The seconds that had passed since ``stamp`` when a ``Client`` returned this estimate."""
    bodies: Mapping[str, Body] = field(default_factory=dict, repr=False, compare=False)
    """The size and the limits of the team's members by name. The entry ``default`` applies to all others."""
    walls: tuple[tuple[float, float], ...] = field(default=(), repr=False, compare=False)
    """The nearest point (x, y) of the site map's walls in each direction, in the world frame. It needs a world pose."""
    __eq__ = same

    def __post_init__(self) -> None:
        if not isinstance(self._graph, _GraphGetter):
            object.__setattr__(self, "_graph", _GraphGetter(self._graph))

    def __getitem__(self, peer: str) -> PeerEstimate:
        if peer == self.robot:
            own = PeerEstimate(np.zeros(3), np.zeros((3, 3)), Status.TRACKED, 1.0, 0.0, "", "", (), np.zeros((3, 3)))
            return changed(own, stalled=self.stalled)
        try:
            return self.peers[peer]
        except KeyError:
            known = ", ".join(self.peers) or "none"
            raise KeyError(
                f"{self.robot} knows no robot {peer!r} at {self.stamp:g} s; its peers are: {known}"
            ) from None

    def __contains__(self, peer: object) -> bool:
        return peer in self.peers

    def __iter__(self) -> Iterator[str]:
        return iter(self.peers)

    def __len__(self) -> int:
        return len(self.peers)

    @property
    def graph(self) -> OptimizedGraph:
        """The optimized poses and the measurement residuals from which this estimate was computed."""
        return self._graph()

    @property
    def team_frame_status(self) -> TeamFrameStatus:
        """Whether there is a ``team_pose``, or why not."""
        if self.team_pose is None:
            return self._frame_loss
        return TeamFrameStatus.PROPAGATED if self.team_pose.propagated_by else TeamFrameStatus.VALID

    def of_team(self, robots: Iterable[str]) -> Estimate:
        """Return an estimate that lists all of ``robots`` as peers. Robots without data get the status ``isolated``."""
        unheard = {name: NO_DATA_ESTIMATE for name in sorted(robots) if name != self.robot and name not in self.peers}
        return changed(self, peers={**self.peers, **unheard}) if unheard else self

    def to_dict(self) -> dict[str, Any]:
        """Return the estimate as data that JSON can hold, without the graph. ``dgorl.read_estimate`` reads it back.

        It has the keys of an agent's line. Covariances are lists of xx, xy, xt, yy, yt and tt, and an infinite age
        becomes None.
        """
        plain: dict[str, Any] = write_plain(self)
        return plain


def build_estimate[E: Estimate](kind: type[E], team_frame_status: TeamFrameStatus | None = None, **values: Any) -> E:
    """Return an estimate from the values of its fields. Its graph has only the poses of the peers."""
    if team_frame_status is not None and values.get("team_pose") is None:
        values["_frame_loss"] = team_frame_status
    values.setdefault("rejected", {})
    return kind(_graph=partial(_graph_without_edges, values["robot"], values["peers"]), **values)


def _graph_without_edges(robot: str, peers: Mapping[str, PeerEstimate]) -> OptimizedGraph:
    poses = {name: peer.pose for name, peer in peers.items() if peer.pose is not None} | {robot: np.zeros(3)}
    return OptimizedGraph(poses, (), np.zeros((len(poses), len(poses))))


def remaining_maneuvers(maneuvers: Mapping[str, Maneuver], elapsed: float) -> dict[str, Maneuver]:
    """Return the robots' suggested motions as they are ``elapsed`` seconds later: shortened, or left out if expired."""
    return {name: Maneuver(v, omega, left - elapsed) for name, (v, omega, left) in maneuvers.items() if left > elapsed}


class _GraphGetter(partial[OptimizedGraph]):
    """Computes a graph from the estimator's state. That state cannot be copied, so a copy holds the graph instead."""

    def __reduce__(self) -> Any:
        return partial, (_same, self())


def _same(graph: OptimizedGraph) -> OptimizedGraph:
    """Return the argument. Unlike a lambda, this function can be pickled as the graph getter of an estimate."""
    return graph


ESTIMATE_RULES = Rules(
    left_out=("_graph", "_frame_loss", "age"),
    optional=("rejected",),
    derived={"team_frame_status": TeamFrameStatus | None},
    derive=lambda estimate: (estimate.team_frame_status,),
    build=partial(build_estimate, Estimate),
)
"""With the rules below, this is the one written form of an estimate. An agent's lines extend it."""
_HEIGHT = ("z", "z_sigma")
_PEER_FIELDS = [each.name for each in fields(PeerEstimate)]
define_form(Estimate, ESTIMATE_RULES)
define_form(
    PeerEstimate,
    Rules(
        omitted_if_none=_HEIGHT,
        null_means={"age": inf},
        derived=dict.fromkeys(Polar._fields, float | None),
        derive=polar_of,
        order=(*_PEER_FIELDS[: _PEER_FIELDS.index("range_bounds")], *Polar._fields),
    ),
)
define_form(TeamPose, Rules(omitted_if_none=_HEIGHT))
define_form(TeamCalibration, Rules(left_out=("covariance",)))  # It grows with the square of the team's size.
define_form(
    ClockState, Rules(optional=("epoch",), order=("offset", "drift", "sigma"), build=partial(ClockState, epoch=0))
)
