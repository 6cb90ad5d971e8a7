"""Convert an agent's estimates to ROS 2 messages, given as nested dictionaries of built-in types.

Axes and units follow REP 103.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from math import atan2, cos, hypot, isfinite, log, sin, sqrt
from typing import Any, NamedTuple

import numpy as np

from dgorl.configuration import Motion
from dgorl.estimate import Maneuver, PeerEstimate, Status, TeamFrameStatus, TeamPose, WorldStatus, polar_of
from dgorl.io.text import printable
from dgorl.live.telemetry.report import LATE_S, Report, describe_lateness
from dgorl.measurements import WORLD
from dgorl.se2 import Array
from dgorl.sensing.faults import FIX, SensorFault
from dgorl.sensing.height_offsets import USUAL_SIGMA_M

POSE = "geometry_msgs/msg/PoseWithCovarianceStamped"
VELOCITY = "geometry_msgs/msg/TwistStamped"
ODOMETRY = "nav_msgs/msg/Odometry"
STATUS = "diagnostic_msgs/msg/DiagnosticArray"
MARKERS = "visualization_msgs/msg/MarkerArray"

Message = dict[str, Any]

LOCATED = frozenset({Status.POSITION, Status.TRACKED})
"""Poses are published only with these statuses, because a pose message cannot say that it is unreliable."""
PLANAR_AXES = np.ix_((0, 1, 5), (0, 1, 5))
"""The place of a planar covariance in ROS's 6 × 6 covariance."""
TWIST_SPAN_S, TWIST_SCALE_SIGMA = 0.3, 0.02
"""A twist is the mean over this many seconds of odometry, whose calibrated scale is uncertain by this share."""

UNKNOWN_VARIANCE = 1e6
"""The variance of a value that is not estimated. With 0, a filter that fuses it would take it to be exact."""
SPATIAL_AXES = (2, 3, 4)
"""The indices of z, roll and pitch, which a planar pose lacks."""

OK, WARN, ERROR, STALE = 0, 1, 2, 3
"""The levels of diagnostic_msgs/DiagnosticStatus."""
LEVELS = {Status.TRACKED: OK, Status.POSITION: OK, Status.ISOLATED: STALE}

ARROW, CUBE, CYLINDER, TEXT = 0, 1, 3, 9
"""The types of visualization_msgs/Marker."""
DELETE_ALL = 3
SIGMAS_FOR_95_PERCENT = sqrt(-2.0 * log(0.05))
ODOMETRY_Z_SIGMA_M = 0.1
ELLIPSE_THICKNESS_M, ARROW_LENGTH_M, TEXT_HEIGHT_M = 0.02, 0.5, 0.3
MARKER_LIFETIME_S = 2.0
"""Markers expire, so that RViz does not keep showing the estimates of an agent that has stopped."""
COLORS = {
    Status.TRACKED: (0.10, 0.62, 0.30),
    Status.POSITION: (0.16, 0.47, 0.80),
    Status.UNOBSERVABLE: (0.93, 0.60, 0.12),
    Status.AMBIGUOUS: (0.80, 0.25, 0.25),
}


def header(stamp: float, frame: str) -> Message:
    """Return a std_msgs/Header for a time in seconds."""
    return {"stamp": _time(stamp), "frame_id": frame}


def peer_pose(stamped: Message, peer: PeerEstimate) -> Message | None:
    """Return a peer's pose with the header ``stamped``, or None if the peer is not located."""
    if peer.status not in LOCATED or peer.pose is None or peer.covariance is None:
        return None
    return stamped_pose(stamped, peer.pose, peer.covariance)


def stamped_pose(stamped: Message, pose: Iterable[float], covariance: Array) -> Message:
    """Return a geometry_msgs/PoseWithCovarianceStamped for a planar pose and its covariance (3, 3)."""
    return {"header": stamped, "pose": _with_covariance(pose, covariance)}


def odometry(
    stamped: Message, child_frame: str, pose: Iterable[float], twist: Iterable[float], covariance: Array | None = None
) -> Message:
    """Return a nav_msgs/Odometry with the pose of ``child_frame``, and its twist (vx, vy, omega) in that frame."""
    located = _with_covariance(pose, np.zeros((3, 3)) if covariance is None else covariance)
    return {"header": stamped, "child_frame_id": child_frame, "pose": located, "twist": {"twist": _twist(twist)}}


def in_space(located: Message, known: PeerEstimate | TeamPose) -> Message:
    """Return a planar geometry_msgs/PoseWithCovariance with the height that is known, and unknown roll and pitch."""
    return with_height(located | {"covariance": with_unknown_axes(located["covariance"])}, known)


def with_height(located: Message, known: PeerEstimate | TeamPose) -> Message:
    """Return a geometry_msgs/PoseWithCovariance with the z and the variance of a height, if that is known."""
    if known.z is None or known.z_sigma is None:
        return located
    return _with_z(located, float(known.z), float(known.z_sigma))


def _with_z(located: Message, z: float, sigma: float) -> Message:
    pose, covariance = located["pose"], list(located["covariance"])
    covariance[14] = sigma**2
    return {"pose": pose | {"position": pose["position"] | {"z": z}}, "covariance": covariance}


def with_unknown_axes(covariance: Sequence[float], axes: Collection[int] = SPATIAL_AXES) -> list[float]:
    """Return a 6 × 6 covariance in which some axes are unknown. By default, these are z, roll and pitch."""
    return [UNKNOWN_VARIANCE if k % 7 == 0 and k // 7 in axes else value for k, value in enumerate(covariance)]


def for_autopilot(message: Message, odometry_z: float | None) -> Message:
    """Return a nav_msgs/Odometry in which an unknown roll, pitch or rate has the variance 0.

    ArduPilot adds up the variances of the three axes, so an unknown axis would make it discount the known ones. An
    unknown height is therefore the ``odometry_z`` in meters, or else 0 with the prior σ of a level.
    """
    if message["pose"]["covariance"][14] == UNKNOWN_VARIANCE:
        height = (0.0, USUAL_SIGMA_M) if odometry_z is None else (odometry_z, ODOMETRY_Z_SIGMA_M)
        message = message | {"pose": _with_z(message["pose"], *height)}

    def without_unknown_axes(part: Message) -> Message:
        covariance = list(part["covariance"])
        for axis in SPATIAL_AXES:
            if covariance[7 * axis] == UNKNOWN_VARIANCE:
                covariance[7 * axis] = 0.0
        return part | {"covariance": covariance}

    return message | {name: without_unknown_axes(message[name]) for name in ("pose", "twist")}


def noise_rates(twist: Sequence[float], motion: Motion, *, has_gyro: bool) -> tuple[float, float, float]:
    """Return the variances of x, y and the heading that a second of odometry adds at a twist (vx, vy, omega)."""
    speed, turn, floor = hypot(*twist[:2]), abs(twist[2]), motion.position_per_second**2
    if has_gyro:
        heading = motion.gyro_per_second**2 + motion.gyro_per_radian**2 * turn
    else:
        heading = (
            motion.heading_per_second**2 + motion.heading_per_radian**2 * turn + motion.heading_per_metre**2 * speed
        )
    return floor + motion.forward_per_metre**2 * speed, floor + motion.lateral_per_metre**2 * speed, heading


def twist_covariance(twist: Sequence[float], motion: Motion, *, has_gyro: bool) -> list[float]:
    """Return the 6 × 6 covariance of a robot's own twist (vx, vy, omega), from the noise rates of its odometry."""
    rates = noise_rates(twist, motion, has_gyro=has_gyro)
    x, y, yaw = (
        rate / TWIST_SPAN_S + (TWIST_SCALE_SIGMA * value) ** 2 for rate, value in zip(rates, twist, strict=True)
    )
    return _covariance(np.diag([x, y, yaw]))


def _with_covariance(pose: Iterable[float], covariance: Array) -> Message:
    return {"pose": planar_pose(pose), "covariance": _covariance(covariance)}


def _covariance(planar: Array) -> list[float]:
    spatial = np.zeros((6, 6))
    spatial[PLANAR_AXES] = planar
    values: list[float] = spatial.ravel().tolist()
    return values


def _twist(twist: Iterable[float]) -> Message:
    vx, vy, omega = map(float, twist)
    return {"linear": {"x": vx, "y": vy}, "angular": {"z": omega}}


def peer_velocity(stamped: Message, peer: PeerEstimate) -> Message | None:
    """Return the time derivative of a peer's relative pose, or None if the peer is not located."""
    if peer.status not in LOCATED or peer.velocity is None:
        return None
    return {"header": stamped, "twist": _twist(peer.velocity)}


def maneuver(move: Maneuver) -> Message:
    """Return the motion that the estimator recommends as a geometry_msgs/Twist."""
    return {"linear": {"x": float(move.v)}, "angular": {"z": float(move.omega)}}


def status(
    report: Report, skipped: Mapping[str, int], faults: Iterable[SensorFault] = (), lost: Collection[str] = ()
) -> Message:
    """Return diagnostics for the agent, each peer and each sensor fault.

    ``skipped`` counts the unused input by reason, and ``faults`` are those that the node found. The peers in ``lost``
    are kept as obstacles at their last place.
    """
    peers = [
        {
            "level": max(LEVELS.get(peer.status, WARN), WARN if report.lateness > LATE_S else OK),
            "name": f"dgorl/{report.robot}/{name}",
            "message": printable(f"{peer.status}: {peer.reason}" if peer.reason else str(peer.status))
            + _late_suffix(report),
            "hardware_id": name,
            "values": _key_values(
                status=peer.status,
                probability=f"{peer.probability:.3f}",
                age=f"{peer.age:.1f}" if isfinite(peer.age) else "",
                present="yes" if name in report.present else "no",
                would_help=peer.resolve_by,
                reason_code=peer.reason_code,
                jumps=peer.jumps,
                stalled="yes" if peer.stalled else "no",
                kept_as_obstacle="yes" if name in lost else "no",
                measurement_age="" if peer.measurement_age is None else f"{peer.measurement_age:.1f}",
                **{key: "" if value is None else f"{value:.3f}" for key, value in polar_of(peer)._asdict().items()},
                **_maneuver_values(report.maneuvers.get(name)),
            ),
        }
        for name, peer in report.peers.items()
    ]
    located = sum(peer.status in LOCATED for peer in report.peers.values())
    counts = {f"rejected: {reason}": count for reason, count in report.rejected.items()}
    counts |= {f"skipped: {reason}": count for reason, count in skipped.items()}
    own_maneuver = _maneuver_values(report.maneuvers.get(report.robot))
    frame = TeamFrameStatus.VALID if report.robot == WORLD else report.team_frame_status
    is_valid = frame is TeamFrameStatus.VALID
    remarks = [f"team frame: {frame}"] * (not is_valid) + ["stalled"] * report.stalled
    verdict = report.world_verdict
    if verdict is not None and (verdict.status is WorldStatus.MAP_DISPUTED or not verdict.has_world_frame):
        remarks.append(verdict.reason)
    is_lost = any(fault.sensor == FIX and fault.robot == report.robot for fault in report.faults)
    if is_lost:
        remarks.append("the team contradicts this robot's fixes")
    if late := describe_lateness(report.lateness, is_overloaded=report.overloaded):
        remarks.append(late)
    agent = {
        "level": OK if not remarks else WARN,
        "name": f"dgorl/{report.robot}",
        "message": "; ".join([f"{located} of {len(report.peers)} peers located", *remarks]),
        "hardware_id": report.robot,
        "values": _key_values(
            tick_ms=f"{report.tick_s * 1e3:.1f}",
            **own_maneuver,
            **counts,
            team_frame_status=frame,
            stalled="yes" if report.stalled else "no",
            **_frame_values(report.team_pose),
            overloaded="yes" if report.overloaded else "no",
            lateness=f"{report.lateness:.1f}",
            **({} if verdict is None else {"world_status": verdict.status}),
        ),
    }
    sensors = [
        {
            "level": WARN,
            "name": f"dgorl/{report.robot}/sensors/{_sensor_name(fault)}",
            "message": printable(fault.what),
            "hardware_id": fault.robot,
            "values": _key_values(since=f"{fault.since:.1f}", action=fault.action, advice=fault.advice),
        }
        for fault in (*report.faults, *faults)
    ]
    return {"header": {"stamp": _time(report.stamp)}, "status": [agent, *peers, *sensors]}


def _late_suffix(report: Report) -> str:
    return f" ({report.lateness:.1f} s late)" if report.lateness > LATE_S else ""


def status_entry(name: str, robot: str, level: int, text: str, **values: object) -> Message:
    """Return a diagnostic_msgs/DiagnosticStatus about a robot."""
    return {
        "level": level,
        "name": name,
        "message": printable(text),
        "hardware_id": robot,
        "values": _key_values(**values),
    }


def _sensor_name(fault: SensorFault) -> str:
    """Return a name that is unique in a robot's status, which also lists others' silent radios and wrong fixes."""
    return f"{fault.sensor}/{fault.robot}" if fault.is_shared else fault.sensor


def _frame_values(own: TeamPose | None) -> dict[str, object]:
    return {} if own is None else {"team_frame": own.frame, "team_frame_jumps": own.jumps}


def _maneuver_values(move: Maneuver | None) -> dict[str, str]:
    if move is None:
        return {}
    return {f"maneuver_{name}": f"{getattr(move, name):.3f}" for name in ("v", "omega", "duration")}


def markers(stamped: Message, report: Report, anchors: Mapping[str, Sequence[float]] | None = None) -> Message:
    """Return a 95 % ellipse and an arrow for each hypothesis of each peer. Less probable hypotheses are fainter."""
    result: list[Message] = [{"action": DELETE_ALL, "pose": planar_pose((0.0, 0.0, 0.0))}]

    def add(namespace: str, number: int, color: tuple[float, ...], **shape: Any) -> None:
        common = {"header": stamped, "ns": namespace, "id": number, "lifetime": _time(MARKER_LIFETIME_S)}
        result.append(common | {"color": dict(zip("rgba", color, strict=True))} | shape)

    for name, (x, y) in (anchors or {}).items():
        size, gray = dict.fromkeys("xyz", TEXT_HEIGHT_M), (0.5, 0.5, 0.5, 1.0)
        add(f"{name}/anchor", 0, gray, type=CUBE, pose=planar_pose((x, y, 0.0)), scale=size)
        above = planar_pose((x, y, 0.0), z=2 * TEXT_HEIGHT_M)
        add(f"{name}/name", 0, gray, type=TEXT, pose=above, scale={"z": TEXT_HEIGHT_M}, text=printable(name))
    for name, peer in report.peers.items():
        hypotheses = [(h.probability, h.pose, h.covariance) for h in peer.hypotheses]
        if not hypotheses and peer.pose is not None and peer.covariance is not None:
            hypotheses = [(1.0, peer.pose, peer.covariance)]
        color = COLORS.get(peer.status, (0.5, 0.5, 0.5))
        for rank, (probability, pose, covariance) in enumerate(hypotheses):
            alpha, (a, b, angle), thin = 0.15 + 0.45 * float(probability), ellipse(covariance), ELLIPSE_THICKNESS_M
            scale = {"x": max(2 * a, thin), "y": max(2 * b, thin), "z": thin}
            add(
                f"{name}/ellipse",
                rank,
                (*color, alpha),
                type=CYLINDER,
                pose=planar_pose((*pose[:2], angle)),
                scale=scale,
            )
            if peer.status != Status.POSITION:  # With this status, the heading is unknown.
                scale = {"x": ARROW_LENGTH_M, "y": ARROW_LENGTH_M / 5, "z": ARROW_LENGTH_M / 5}
                add(
                    f"{name}/heading",
                    rank,
                    (*color, min(2 * alpha, 1.0)),
                    type=ARROW,
                    pose=planar_pose(pose),
                    scale=scale,
                )
        if hypotheses:
            label = printable(name if peer.status in LOCATED else f"{name}: {peer.status}") + _late_suffix(report)
            above = planar_pose(hypotheses[0][1], z=2 * TEXT_HEIGHT_M)
            add(f"{name}/name", 0, (1.0,) * 4, type=TEXT, pose=above, scale={"z": TEXT_HEIGHT_M}, text=label)
    return {"markers": result}


def transform(stamped: Message, child_frame: str, pose: Sequence[float], z: float = 0.0) -> Message:
    """Return a geometry_msgs/TransformStamped that places ``child_frame`` at a planar pose and a height in meters."""
    x, y, yaw = pose
    translation = {"x": x, "y": y, "z": z} if z else {"x": x, "y": y}
    return {
        "header": stamped,
        "child_frame_id": child_frame,
        "transform": {"translation": translation, "rotation": _quaternion(yaw)},
    }


class Ellipse(NamedTuple):
    """The semi-major and semi-minor axes in meters, and the direction of the major axis in radians."""

    a: float
    b: float
    angle: float


def ellipse(covariance: Array) -> Ellipse:
    """Return the ellipse that contains the position with a probability of 95 %."""
    (xx, xy, _), (_, yy, _), _ = covariance.tolist()
    mean, spread = (xx + yy) / 2, hypot((xx - yy) / 2, xy)
    a, b = (SIGMAS_FOR_95_PERCENT * sqrt(max(variance, 0.0)) for variance in (mean + spread, mean - spread))
    return Ellipse(a, b, atan2(2 * xy, xx - yy) / 2)


def _time(seconds: float) -> Message:
    whole, nanoseconds = divmod(max(round(seconds * 1e9), 0), 10**9)
    return {"sec": whole, "nanosec": nanoseconds}


def planar_pose(pose: Iterable[float], z: float = 0.0) -> Message:
    """Return a geometry_msgs/Pose for (x, y, yaw)."""
    x, y, yaw = map(float, pose)
    return {"position": {"x": x, "y": y, "z": z}, "orientation": _quaternion(yaw)}


def _quaternion(yaw: float) -> Message:
    return {"z": sin(yaw / 2), "w": cos(yaw / 2)}


def _key_values(**values: object) -> list[Message]:
    return [{"key": printable(key), "value": printable(str(value))} for key, value in values.items()]
