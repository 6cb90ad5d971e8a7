"""The JSON lines that an agent writes, and their conversion to and from estimates."""

from collections.abc import Mapping
from math import inf, isfinite

import msgspec
import numpy as np

from dgorl.drive_permit import Permit
from dgorl.estimate import (
    Estimate,
    LearnedParameter,
    PeerEstimate,
    PeerHypothesis,
    ReasonCode,
    Status,
    TeamCalibration,
    TeamFrameStatus,
    TeamPose,
    Witness,
    WorldCandidate,
    WorldStatus,
    WorldVerdict,
    polar_of,
)
from dgorl.measurements import WORLD
from dgorl.se2 import Array
from dgorl.sensing.faults import SensorFault

Pose = tuple[float, float, float]
"""x and y in meters, and theta in radians."""
Upper = tuple[float, float, float, float, float, float]
"""The upper triangle of a covariance: xx, xy, xt, yy, yt, tt."""
_UPPER = np.triu_indices(3)
LATE_S = 1.0
"""An estimate whose ``lateness`` exceeds this many seconds is too old to steer on."""


class Hypothesis(msgspec.Struct, frozen=True):
    """One pose hypothesis of an ambiguous peer."""

    probability: float
    pose: Pose
    covariance: Upper
    tangent_covariance: Upper | None = None


class Peer(msgspec.Struct, frozen=True):
    """The estimate of one peer in an agent's JSON output, with the fields of :class:`dgorl.PeerEstimate`.

    ``age`` is null if nothing was received from the peer. ``z`` and ``z_sigma`` are omitted without height
    measurements.
    """

    pose: Pose | None
    covariance: Upper | None
    status: Status
    probability: float
    age: float | None
    reason: str
    resolve_by: str
    hypotheses: tuple[Hypothesis, ...] = ()
    tangent_covariance: Upper | None = None
    z: float | msgspec.UnsetType = msgspec.UNSET
    z_sigma: float | msgspec.UnsetType = msgspec.UNSET
    velocity: tuple[float, float, float] | None = None
    reason_code: ReasonCode = ReasonCode.NONE
    jumps: int = 0
    measurement_age: float | None = None
    distance: float | None = None
    distance_sigma: float | None = None
    bearing: float | None = None
    bearing_sigma: float | None = None
    range_bounds: tuple[float, float] | None = None
    stalled: bool = False


class OwnPose(msgspec.Struct, frozen=True):
    """The robot's pose in the team frame in an agent's JSON output, with the fields of :class:`dgorl.TeamPose`."""

    frame: str
    pose: Pose
    covariance: Upper
    tangent_covariance: Upper
    jumps: int
    propagated_by: str | None = None
    z: float | msgspec.UnsetType = msgspec.UNSET
    """The height above the ground plane in meters. It and its standard deviation are omitted if it is unknown."""
    z_sigma: float | msgspec.UnsetType = msgspec.UNSET

    def to_team_pose(self) -> TeamPose:
        """Convert the pose from its JSON form."""
        covariances = _matrix(self.covariance), _matrix(self.tangent_covariance)
        z, z_sigma = (None if each is msgspec.UNSET else each for each in (self.z, self.z_sigma))
        return TeamPose(self.frame, np.array(self.pose), *covariances, self.jumps, self.propagated_by, z, z_sigma)


class Candidate(msgspec.Struct, frozen=True):
    """A possible world pose in the JSON output, with the fields of :class:`dgorl.WorldCandidate`."""

    probability: float
    pose: Pose
    covariance: Upper

    def to_world_candidate(self) -> WorldCandidate:
        """Convert the candidate from its JSON form."""
        return WorldCandidate(self.probability, np.array(self.pose), _matrix(self.covariance))


class Verdict(msgspec.Struct, frozen=True):
    """The verdict on the robot's world pose in the JSON output, with the fields of :class:`dgorl.WorldVerdict`."""

    status: WorldStatus
    pose: OwnPose | None
    jumps: int
    support: dict[Witness, float] = {}
    objections: tuple[Witness, ...] = ()
    reason: str = ""
    resolve_by: str = ""
    candidates: tuple[Candidate, ...] = ()


class Clock(msgspec.Struct, frozen=True):
    """The estimate of a robot's clock. Its time plus ``offset`` seconds is the time that the team shares.

    ``sigma`` is the standard deviation of the offset in seconds, and ``drift`` its rate of change in s/s.
    """

    offset: float
    drift: float
    sigma: float


class Sensors(msgspec.Struct, frozen=True):
    """The estimated calibration parameters and noise levels of the team's sensors, in an agent's JSON output.

    ``stamp`` is the time at which they were computed, in seconds on the robot's clock.
    """

    stamp: float
    parameters: tuple[LearnedParameter, ...]
    noise: tuple[LearnedParameter, ...]


class Move(msgspec.Struct, frozen=True):
    """A motion that the estimator recommends: ``v`` in m/s and ``omega`` in rad/s for ``duration`` seconds."""

    v: float
    omega: float
    duration: float


class Fresh(msgspec.Struct, frozen=True):
    """The newest measurements of one robot in the JSON output, with the fields of :class:`dgorl.FreshData`."""

    ranges: tuple[tuple[float, float], ...]
    lever_arm: float
    twist: tuple[float, float, float] | None
    twist_age: float


class TrafficTotals(msgspec.Struct, frozen=True):
    """The messages and payload bytes that an agent has sent and received since it started.

    ``wire_bytes`` counts every copy and header that was sent. It is null if the system does not report it.
    """

    sent_messages: int
    sent_bytes: int
    received_messages: int
    received_bytes: int
    dropped: int
    wire_bytes: int | None
    bundles: int


class Rounds(msgspec.Struct, frozen=True):
    """A robot's statistics of one distributed optimization among ``robots``.

    ``made`` is the number of rounds that the robot ran, and ``heard`` lists, for each round, the robots whose messages
    it received. ``cost_gap`` is the relative excess cost over the centralized optimum, and ``distance_m`` the largest
    distance of a position from that optimum in meters.
    """

    robots: tuple[str, ...]
    made: int
    sent_bytes: int
    cost_gap: float
    distance_m: float
    heard: tuple[tuple[str, ...], ...]


class Report(msgspec.Struct, frozen=True, tag_field="type", tag="estimate"):
    """The estimate line of ``robot`` for the time ``stamp``, in seconds on its own clock.

    ``data`` lists the bundles that were used, and ``present`` the robots on the network. ``clocks`` is filled with
    ``clock: estimated``. ``rejected`` counts unused data by reason since startup, and ``losses`` gives each neighbor's
    loss rate. ``tick_s`` is the CPU time of the update in seconds.

    ``final`` marks the last line before the agent exits. ``calibration`` is set in the first line after each
    checkpoint, and ``rounds`` only after a distributed optimization. ``faults`` are those of the robot's own sensors.
    """

    robot: str
    stamp: float
    peers: dict[str, Peer]
    data: str
    present: tuple[str, ...]
    clocks: dict[str, Clock]
    traffic: TrafficTotals
    rejected: dict[str, int]
    tick_s: float
    final: bool = False
    calibration: Sensors | None = None
    losses: dict[str, float] = {}
    rounds: Rounds | msgspec.UnsetType = msgspec.UNSET
    maneuvers: dict[str, Move] = {}
    faults: tuple[SensorFault, ...] = ()
    team_pose: OwnPose | None = None
    twist: tuple[float, float, float] = (0.0, 0.0, 0.0)
    delay: float = 0.0
    """The seconds by which ``stamp`` precedes the update, because the robot's odometry is slow."""
    team_frame_status: TeamFrameStatus | None = None
    """Whether there is a ``team_pose``, or why not. It is null for the gateway."""
    dead_reckoning: Pose = (0.0, 0.0, 0.0)
    """The robot's motion since the agent started, by its calibrated odometry and gyro alone."""
    frame: str | msgspec.UnsetType = msgspec.UNSET
    """It is ``world`` if the peers are tags in the world frame, and omitted if they are in the robot's own."""
    stalled: bool = False
    overloaded: bool = False
    """Whether the agent lacks the CPU time for all of its updates."""
    lateness: float = 0.0
    """The seconds from the time of the update until this line was published. The statuses do not allow for them."""
    world_position: Peer | None = None
    """The robot's position among surveyed beacons, while it has no ``team_pose``."""
    world_verdict: Verdict | None = None
    """Whether the robot may drive on its world pose. It is null without a world frame."""
    permit: Permit | None = None
    """Whether the robot may drive, and how fast. It is null for a tag or the gateway."""
    fresh: dict[str, Fresh] = {}
    clock_behind: float | msgspec.UnsetType = msgspec.UNSET
    """The seconds by which the robot's clock is behind the system clock. It is omitted if the two agree."""

    @property
    def updated(self) -> float:
        """The time of the update in seconds."""
        return self.stamp + self.delay

    def line(self) -> bytes:
        """Return the JSON line without a line break."""
        return _encoder.encode(self)


class Prediction(msgspec.Struct, frozen=True, tag_field="type", tag="prediction"):
    """The latest estimate of ``robot``, made at the time ``estimated`` and propagated to the time ``stamp``.

    Both times are in seconds on the robot's own clock.
    """

    robot: str
    stamp: float
    peers: dict[str, Peer]
    estimated: float = 0.0
    maneuvers: dict[str, Move] = {}
    team_pose: OwnPose | None = None
    team_frame_status: TeamFrameStatus | None = None
    twist: tuple[float, float, float] = (0.0, 0.0, 0.0)
    frame: str | msgspec.UnsetType = msgspec.UNSET
    stalled: bool = False
    overloaded: bool = False
    permit: Permit | None = None
    """The permit of the latest estimate, or a stop if that has ended."""
    fresh: dict[str, Fresh] = {}
    clock_behind: float | msgspec.UnsetType = msgspec.UNSET
    """The seconds by which the robot's clock is behind the system clock. It is omitted if the two agree."""

    def line(self) -> bytes:
        """Return the JSON line without a line break."""
        return _encoder.encode(self)


class ErrorLine(msgspec.Struct, frozen=True, tag_field="type", tag="error"):
    """The error line for an unusable input line. ``line`` quotes the beginning of that input."""

    what: str
    line: str

    def text(self) -> bytes:
        """Return the JSON line without a line break."""
        return _encoder.encode(self)


_encoder = msgspec.json.Encoder()
_reports = msgspec.json.Decoder(Report)
_predictions = msgspec.json.Decoder(Prediction)


def read_report(line: bytes) -> Report:
    """Parse an estimate line. Raises msgspec.MsgspecError for any other line."""
    return _reports.decode(line)


def read_prediction(line: bytes) -> Prediction:
    """Parse a prediction line. Raises msgspec.MsgspecError for any other line."""
    return _predictions.decode(line)


def peers_of(estimate: Estimate) -> dict[str, Peer]:
    """Convert the peers of an estimate to their JSON form."""
    return {name: _peer(peer) for name, peer in estimate.items()}


def maneuvers_of(estimate: Estimate) -> dict[str, Move]:
    """Convert the maneuvers of an estimate to their JSON form."""
    return {name: Move(*maneuver) for name, maneuver in estimate.maneuvers.items()}


def fresh_of(estimate: Estimate) -> dict[str, Fresh]:
    """Convert the newest measurements of an estimate to their JSON form."""
    return {name: Fresh(*each) for name, each in estimate.fresh.items()}


def without_expired[Line: (Report, Prediction)](line: Line, now: float) -> Line:
    """Return an output line without the maneuvers that have expired by ``now`` seconds, while it was waiting."""
    valid = {name: move for name, move in line.maneuvers.items() if now < line.stamp + move.duration}
    return line if len(valid) == len(line.maneuvers) else msgspec.structs.replace(line, maneuvers=valid)


def with_lateness(report: Report, now: float) -> Report:
    """Return an estimate line as it is published at ``now`` seconds."""
    lateness = max(report.lateness, round(now - report.updated, 3))
    return msgspec.structs.replace(report, lateness=lateness, permit=report.permit and report.permit.as_of(now))


def describe_lateness(lateness: float, *, is_overloaded: bool) -> str:
    """Return the remark on an agent that is overloaded or late by so many seconds. It is empty for any other."""
    remarks = ["the agent is overloaded"] if is_overloaded else []
    if lateness > LATE_S:
        remarks.append(f"the estimate is {lateness:.1f} s late")
    return ", and ".join(remarks)


def team_pose_of(estimate: Estimate) -> OwnPose | None:
    """Convert the robot's pose in the team frame to its JSON form."""
    return _encode_own_pose(estimate.team_pose)


def encode_verdict(verdict: WorldVerdict) -> Verdict:
    """Convert the verdict on a world pose to its JSON form."""
    pose = _encode_own_pose(verdict.pose)
    support = dict(verdict.support)
    texts = verdict.reason, verdict.resolve_by
    candidates = tuple(Candidate(float(c.probability), _pose(c.pose), _upper(c.covariance)) for c in verdict.candidates)
    return Verdict(verdict.status, pose, verdict.jumps, support, verdict.objections, *texts, candidates)


def _encode_own_pose(own: TeamPose | None) -> OwnPose | None:
    if own is None:
        return None
    covariances = _upper(own.covariance), _upper(own.tangent_covariance)
    return OwnPose(own.frame, _pose(own.pose), *covariances, own.jumps, own.propagated_by)


def world_position_of(estimate: Estimate) -> Peer | None:
    """Convert the robot's position among surveyed beacons to its JSON form, unless it has a whole pose."""
    if estimate.team_pose is not None or estimate.world_position is None:
        return None
    return _peer(estimate.world_position)


def team_pose_of_tag(tag: PeerEstimate) -> tuple[OwnPose | None, TeamFrameStatus]:
    """Return a tag's own pose and its status, from its estimate in the world frame."""
    if tag.reason_code is ReasonCode.INTERNAL_ERROR:
        return None, TeamFrameStatus.INTERNAL_ERROR
    peer = _peer(tag)
    if peer.status is not Status.POSITION or peer.pose is None or not peer.covariance or not peer.tangent_covariance:
        return None, TeamFrameStatus.NOT_LOCATED
    own = OwnPose(WORLD, peer.pose, peer.covariance, peer.tangent_covariance, peer.jumps, None, peer.z, peer.z_sigma)
    return own, TeamFrameStatus.VALID


def clocks_of(estimate: Estimate) -> dict[str, Clock]:
    """Convert the clocks of an estimate to their JSON form."""
    return {name: Clock(clock.offset, clock.drift, clock.sigma) for name, clock in estimate.clocks.items()}


def sensors_of(known: TeamCalibration, stamp: float) -> Sensors:
    """Convert a sensor calibration to its JSON form. ``stamp`` is when it was computed, on the robot's clock."""
    return Sensors(stamp, known.parameters, known.noise)


def estimates_of(peers: Mapping[str, Peer]) -> dict[str, PeerEstimate]:
    """Convert peers from their JSON form. This is the exact inverse of :func:`peers_of`."""
    return {
        name: PeerEstimate(
            None if p.pose is None else np.array(p.pose),
            None if p.covariance is None else _matrix(p.covariance),
            p.status,
            p.probability,
            inf if p.age is None else p.age,
            p.reason,
            p.resolve_by,
            tuple(map(_hypothesis, p.hypotheses)),
            None if p.tangent_covariance is None else _matrix(p.tangent_covariance),
            None if p.z is msgspec.UNSET else p.z,
            None if p.z_sigma is msgspec.UNSET else p.z_sigma,
            velocity=None if p.velocity is None else np.array(p.velocity),
            reason_code=p.reason_code,
            jumps=p.jumps,
            measurement_age=p.measurement_age,
            range_bounds=p.range_bounds,
            stalled=p.stalled,
        )
        for name, p in peers.items()
    }


def _peer(peer: PeerEstimate) -> Peer:
    return Peer(
        None if peer.pose is None else _pose(peer.pose),
        None if peer.covariance is None else _upper(peer.covariance),
        peer.status,
        float(peer.probability),
        float(peer.age) if isfinite(peer.age) else None,
        peer.reason,
        peer.resolve_by,
        tuple(map(_encode_hypothesis, peer.hypotheses)),
        None if peer.tangent_covariance is None else _upper(peer.tangent_covariance),
        msgspec.UNSET if peer.z is None else peer.z,
        msgspec.UNSET if peer.z_sigma is None else peer.z_sigma,
        None if peer.velocity is None else _pose(peer.velocity),
        peer.reason_code,
        peer.jumps,
        None if peer.measurement_age is None else float(peer.measurement_age),
        *polar_of(peer),
        peer.range_bounds,
        peer.stalled,
    )


def _hypothesis(place: Hypothesis) -> PeerHypothesis:
    tangent = None if place.tangent_covariance is None else _matrix(place.tangent_covariance)
    return PeerHypothesis(place.probability, np.array(place.pose), _matrix(place.covariance), tangent)


def _encode_hypothesis(h: PeerHypothesis) -> Hypothesis:
    tangent = None if h.tangent_covariance is None else _upper(h.tangent_covariance)
    return Hypothesis(float(h.probability), _pose(h.pose), _upper(h.covariance), tangent)


def _pose(pose: Array) -> Pose:
    x, y, theta = (float(value) for value in pose)
    return x, y, theta


def _upper(covariance: Array) -> Upper:
    xx, xy, xt, yy, yt, tt = (float(value) for value in covariance[_UPPER])
    return xx, xy, xt, yy, yt, tt


def _matrix(upper: Upper) -> Array:
    xx, xy, xt, yy, yt, tt = upper
    return np.array([[xx, xy, xt], [xy, yy, yt], [xt, yt, tt]])
