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
    """Nothing is missing.

    The status is ``tracked``.
    """
    NO_DATA = "no_data"
    """Nothing has been received from the peer.

    The status is ``isolated``.
    """
    NO_ODOMETRY = "no_odometry"
    """The peer is measured, but has sent no odometry. Send it, or declare a tag.

    The status is ``isolated``.
    """
    NO_OWN_ODOMETRY = "no_own_odometry"
    """The ego has no odometry.

    The status is ``isolated``.
    """
    ODOMETRY_TIMEOUT = "odometry_timeout"
    """The peer's odometry has stopped arriving.

    The status is ``isolated``.
    """
    ODOMETRY_TOO_FAST = "odometry_too_fast"
    """Odometry is over five times faster than the limits under ``motion``, and is rejected.

    The status is ``isolated``.
    """
    CLOCK_UNKNOWN = "clock_unknown"
    """A clock offset has not been estimated yet.

    The status is ``isolated``.
    """
    CLOCK_MISMATCH = "clock_mismatch"
    """A robot's odometry and ranges are on different clocks.

    The status is ``isolated``.
    """
    NOT_LINKED = "not_linked"
    """No measurement of the last 30 s connects the two robots, even through others, and there is no dead-reckoned pose.

    The status is ``isolated``.
    """
    OUTSIDE_NEIGHBORHOOD = "outside_neighborhood"
    """The peer is not among the robots that the ego estimates. Raise ``neighbourhood``, or use ``dgorl.chain``.

    The status is ``isolated``.
    """
    TOO_FEW_MEASUREMENTS = "too_few_measurements"
    """The search has not started.

    The status is ``ambiguous``.
    """
    NO_MOTION = "no_motion"
    """No robot has moved.

    The status is ``ambiguous``.
    """
    COLLINEAR_ANTENNAS = "collinear_antennas"
    """No robot has moved, and antennas on one line leave two sides.

    The status is ``ambiguous``.
    """
    NO_RELATIVE_MOTION = "no_relative_motion"
    """The robots drive in a rigid formation.

    The status is ``ambiguous``.
    """
    STRAIGHT_MOTION = "straight_motion"
    """Every robot has driven straight, so the mirror image fits too.

    The status is ``ambiguous``.
    """
    NOISY_ODOMETRY = "noisy_odometry"
    """The odometry is too uncertain to show the turns.

    The status is ``ambiguous``.
    """
    STATIONARY_ROBOT = "stationary_robot"
    """The mirror image fits while one robot is stationary.

    The status is ``ambiguous``.
    """
    PATH_LOSS_UNKNOWN = "path_loss_unknown"
    """Only RSSI links the robots, and its model is still being estimated.

    The status is ``ambiguous``.
    """
    CLOSE_PASS = "close_pass"
    """Two robots have passed each other, and the side is not known.

    The status is ``ambiguous``.
    """
    SEVERAL_HYPOTHESES = "several_hypotheses"
    """Several poses fit.

    The status is ``ambiguous``.
    """
    UNCONFIRMED = "unconfirmed"
    """The search has found one pose that fits, but has not accepted it yet.

    The status is ``ambiguous``.
    """
    INCONSISTENT = "inconsistent"
    """A robot is excluded, because no pose explains its recent data. Check its sensors with ``dgorl doctor``.

    The status is ``ambiguous``.
    """
    POSITION_UNCERTAIN = "position_uncertain"
    """The position is too uncertain.

    The status is ``unobservable``.
    """
    HEADING_UNCERTAIN = "heading_uncertain"
    """The heading is too uncertain.

    The status is ``position``.
    """
    HEADING_UNOBSERVABLE = "heading_unobservable"
    """A robot is stationary, so its heading is unknown. If that is the ego, the status is ``unobservable``.

    The status is ``position``.
    """
    HEADING_OUTDATED = "heading_outdated"
    """The peer may have turned since its last odometry. After 1 s, its position comes from its ranges, as for a tag.

    The status is ``position``.
    """
    BEACON = "beacon"
    """A beacon has no heading.

    The status is ``position``.
    """
    INTERNAL_ERROR = "internal_error"
    """The estimator has failed for this robot, and searches for it again. Report it, with the log or journal.

    The status is ``isolated``.
    """
    SUSPECTED = "suspected"
    """A robot is set aside, because its latest measurements contradict its odometry. That ends within 10 s.

    The status is ``unobservable``.
    """
    MODEL_MISMATCH = "model_mismatch"
    """The measurements contradict the sensor models, so the covariance is more than doubled. The peer may still be
    ``tracked``. Run ``dgorl doctor``.

    The status is any that has a pose.
    """
    OWN_ODOMETRY_LATE = "own_odometry_late"
    """The ego's own odometry is late or frozen. A near peer may still have ``position``.

    The status is ``unobservable``.
    """
    PREDICTION_CONTRADICTED = "prediction_contradicted"
    """The peer has no odometry, and measurements rule out its predicted position.

    The status is ``unobservable``.
    """
    TAG = "tag"
    """The peer is located by its radio alone, which gives no heading.

    The status is ``position``.
    """
    ONE_ANTENNA = "one_antenna"
    """Only one antenna measures a tag, which leaves a ring.

    The status is ``ambiguous``.
    """
    FLIP_AMBIGUITY = "flip_ambiguity"
    """The mirror image of a tag fits too.

    The status is ``ambiguous``.
    """
    NOT_MEASURED = "not_measured"
    """No robot or beacon measures a tag.

    The status is ``isolated``.
    """
    OBSERVERS_NOT_LOCATED = "observers_not_located"
    """The robots or beacons that measure a tag are not located yet, or do not fix its position.

    The status is ``ambiguous``.
    """
    NO_RANGES = "no_ranges"
    """A tag has only bearings or RSSI.

    The status is ``ambiguous``.
    """
    TAG_TOO_FAST = "tag_too_fast"
    """The ranges of a tag change faster than its ``maximum_speed`` allows.

    The status is ``unobservable``.
    """
    ANCHOR_MISMATCH = "anchor_mismatch"
    """The ranges of a tag contradict the positions of the anchors, and fewer than four others confirm its position. Run
    ``dgorl doctor``.

    The status is ``unobservable``.
    """
    OUT_OF_REACH = "out_of_reach"
    """No measurement has connected the two robots for 30 s, and odometry and any fixes give only a dead-reckoned pose.

    The status is ``unobservable``.
    """
    SWITCHED_OFF = "switched_off"
    """A robot is or was switched off, and its pose is still unverified.

    The status is ``unobservable``.
    """
    FIX_UNCONFIRMED = "fix_unconfirmed"
    """Ranges have not confirmed a pose from a fix.

    The status is ``unobservable``.
    """
    FIX_DISPUTED = "fix_disputed"
    """Fixes contradict the earlier ones.

    The status is ``unobservable``.
    """
    POSE_DISPUTED = "pose_disputed"
    """An operator's pose contradicts a validated pose.

    The status is ``unobservable``.
    """
    MAP_DISPUTED = "map_disputed"
    """The fixes or anchors lead the ego through wall after wall. Only the peer ``world`` has this code.

    The status is ``unobservable``.
    """
    ABOVE_OR_BELOW = "above_or_below"
    """The pose is known, but the ranges fit the peer both above and below. ``z_sigma`` covers both.

    The status is ``tracked``.
    """


class TeamFrameStatus(StrEnum):
    """Whether a robot has a pose in the team frame, or why not. It has one with ``VALID`` and ``PROPAGATED``."""

    VALID = "valid"
    """The pose is within the default limits of a tracked peer, or within looser ones under ``status``."""
    PROPAGATED = "propagated"
    """The reference is lost, and the odometry of the robot ``propagated_by`` continues the frame.

    The pose can be uncertain by meters, so check its covariance.
    """
    NO_REFERENCE = "no_reference"
    """No current data of the reference has arrived, and no robot can propagate the frame."""
    NOT_LOCATED = "not_located"
    """The reference or ``world`` is not located, and its reason code says why.

    The reference itself has this status after a restart, until it has located a peer.
    """
    UNCERTAIN = "uncertain"
    """The pose exceeds those limits. With fixes or a site map, the limit does not grow with the distance."""
    INCONSISTENT = "inconsistent"
    """The verdict on the world pose has this status."""
    FIX_DISPUTED = "fix_disputed"
    """The verdict on the world pose has this status."""
    OWN_ODOMETRY_LATE = "own_odometry_late"
    """This robot's odometry is missing."""
    INTERNAL_ERROR = "internal_error"
    """The estimator has failed and will retry."""
    POSE_DISPUTED = "pose_disputed"
    """The verdict on the world pose has this status."""
    MAP_DISPUTED = "map_disputed"
    """The verdict on the world pose has this status."""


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

    Its units are seconds, meters and radians.
    """

    pose: Array | None
    """The peer's (x, y, theta) in the ego's body frame, or None if there is no guess.

    An ambiguous peer has its most probable hypothesis, and a tag's theta is 0.
    """
    covariance: Array | None
    """The covariance (3, 3) of ``pose`` in the ego's frame, including the second-order effect of an uncertain bearing.
    """
    status: Status
    """How far the pose can be trusted."""
    probability: float
    """The probability of the best hypothesis. It is 0 without a pose, and 1 once the pose is accepted."""
    age: float
    """The seconds since a robot's last odometry, or since a declared tag was last measured.

    It is infinite without any data.
    """
    reason: str = ""
    """Why the peer is not ``tracked``, in words."""
    resolve_by: str = ""
    """Advice to the user on how to change that, if there is any."""
    hypotheses: tuple[PeerHypothesis, ...] = ()
    """The possible poses of an ambiguous peer, the most probable first."""
    tangent_covariance: Array | None = None
    """The first-order covariance (3, 3) of ξ in pose · Exp(ξ), for use in other estimators."""
    z: float | None = None
    """The peer's height above the ego in meters, or None if neither robot reports a height or has a height offset."""
    z_sigma: float | None = None
    """The standard deviation of ``z`` in meters."""
    velocity: Array | None = None
    """The time derivative (vx, vy, omega) of ``pose`` in m/s and rad/s, or None without a pose.

    It includes the ego's own motion.
    """
    reason_code: ReasonCode = ReasonCode.NONE
    """The machine-readable form of ``reason``, which stays the same between releases."""
    jumps: int = 0
    """Counts the discontinuities of ``pose``.

    It rises when the peer is relocalized, changes its best hypothesis, or is corrected by more than twice the
    ``status`` limits. The pose of an ambiguous peer can change at any update.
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

    A scale is the true value divided by the reported one, and a bias is the reported value minus the true one.
    ``parameters`` can have these names:

    - ``range_scale``, ``speed_scale``, ``gyro_scale``: The scales of the ranges, the speed and the gyro.
    - ``turn_scale``, ``spot_turn_scale``: The scales of turns while driving, and on the spot.
    - ``turn_asymmetry``: The fraction by which left turns are larger than right turns.
    - ``range_bias`` (m), ``bearing_offset`` (rad), ``rssi_offset`` (dB): The biases of these measurements.
    - ``curvature`` (rad/m), ``yaw_rate_bias`` (rad/s): The turn that the odometry wrongly reports for each meter, and
      for each second. At a constant speed, they cannot be separated.
    - ``gyro_bias``, ``gyro_start_bias`` (rad/s): The gyro's bias, and its bias before the first standstill.
    - ``obstacle_excess`` (m): The mean amount by which one obstacle of the site map lengthens a range.
    - ``height_offset`` (m): The true minus the reported height. Its σ includes the level that all robots share.
    - ``lag``, ``range_delay`` (s): The times by which a robot moves later than its odometry reports, and by which the
      timestamps of ranges are late. Without ground truth, ranges determine only their sum.
    - ``lever_arm``, ``lever_arm_left`` (m): The sensors' forward and leftward offsets from the robot's center.
    - ``rssi_at_1m`` (dBm), ``path_loss_exponent``: The path-loss model, in absolute values. It may stay near its prior,
      because the tracker ignores the RSSI of a pair that measures ranges.

    Scales and biases are relative to the configuration and the declared odometry type, so ``range_bias`` is zero when
    ``ranging.offset`` is right. ``noise`` has the remaining estimates:

    - ``range_noise``, ``bearing_noise``, ``rssi_noise``, ``position_noise``, ``heading_noise``: The true standard
      deviation divided by the configured one. The last two concern the odometry.

    ``odometry`` names each robot's declared odometry type. Without one, or if the noise is larger than that type's, it
    is ``generic``, ``poor`` or ``very_poor``. Each of these is twice as noisy as the one before it.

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

    Predictions and smoothed results have no verdict, and neither has a team without a world frame or a site map.
    """

    status: WorldStatus
    """It is ``usable``, or it names the reason why the robot must stop."""
    pose: TeamPose | None
    """The best world pose, or None. It exists even while ``team_pose`` is withheld."""
    jumps: int
    """Counts the discontinuities of that pose."""
    support: Mapping[Witness, float]
    """For each witness whose support still counts, the time in seconds at which it last agreed with the pose."""
    objections: tuple[Witness, ...] = ()
    """The witnesses that contradict the pose, the gravest first.

    A usable pose can have one, as when the team has outvoted a robot's fixes.
    """
    reason: str = ""
    """The cause of the status in words, unless the pose is usable."""
    resolve_by: str = ""
    """Advice to the operator on how to change that status."""
    candidates: tuple[WorldCandidate, ...] = ()
    """Where Monte Carlo localization suspects the robot, the likeliest first. It is empty if there is a ``pose``."""
    has_world_frame: bool = True
    """False for a team that has only a site map so far, and needs one known pose to use it."""


@restorable
@deferrable("calibration", "maneuvers", "team_pose", "_frame_loss", "world_position", "world_verdict", "fresh", "walls")
@dataclass(frozen=True, eq=False)
class Estimate(Deferring, Mapping[str, PeerEstimate]):
    """The estimate that ``robot`` has of its peers at the time ``stamp``, as a mapping by name.

    The robot's own name is not listed, but looking it up gives the origin. The graph, the calibration, the maneuvers
    and the peers' texts are computed when they are first read, from the data of this update. An estimate can be
    pickled.
    """

    robot: str
    """The name of this robot."""
    stamp: float
    """The time of the estimate in seconds, on this robot's clock."""
    peers: Mapping[str, PeerEstimate]
    """The estimate of each peer by name."""
    rejected: Mapping[str, int]
    """The counts of unused measurements by reason."""
    _graph: Callable[[], OptimizedGraph] = field(repr=False, compare=False)
    clocks: Mapping[str, ClockState] = field(default_factory=lambda: MappingProxyType({}))
    """The offset, the drift and the standard deviation of each robot's clock, with ``clock: estimated``."""
    formation: TeamFormation | None = None
    """The measurement graph at the last checkpoint, or None."""
    calibration: TeamCalibration | None = None
    """The sensors' calibration at the last checkpoint, or None."""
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
    """The faults that have been found, such as a radio that has fallen silent or a pose that the team disputes."""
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
