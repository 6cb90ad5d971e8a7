"""Extracts poses and twists from the message types that carry them, including TF and PX4."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from math import cos, isfinite, nan, sin
from operator import attrgetter
from typing import Any, NamedTuple

from dgorl.logs.bags.fields import MESSAGE, Definitions, FieldError, fields_of, number
from dgorl.logs.bags.mapping import PoseSource
from dgorl.logs.bags.message_types import PX4_LOCAL_POSITION, PX4_ODOMETRY, TF, TWISTS
from dgorl.logs.bags.stamps import stamp_getter

SpatialPose = Sequence[float]
"""A position and a quaternion: x, y, z, qx, qy, qz, qw."""

_POSE_2D, _TWIST = "geometry_msgs/msg/Pose2D", "geometry_msgs/msg/Twist"
_POSE_FIELDS = {
    "geometry_msgs/msg/Pose": ("position", "orientation"),
    "geometry_msgs/msg/Transform": ("translation", "rotation"),
    _POSE_2D: ("", ""),
}


class PoseSample(NamedTuple):
    """One pose of ``child_frame`` in ``frame``.

    ``stamp`` is in nanoseconds, and 0 if the message has none. ``pose`` is None if it is missing or invalid. ``twist``
    holds the linear and angular velocity in the child frame. ``variance`` is that of x. ``resets`` changes whenever
    the source reports a discontinuity, and ``z_resets`` whenever it reports one of z. That is NaN if z is invalid.
    ``delta_z`` is the step of the latest reset of z, if the source states it.
    """

    stamp: int
    frame: str
    child_frame: str
    pose: SpatialPose | None
    twist: Sequence[float] | None = None
    variance: float = 0.0
    resets: int = 0
    z_resets: float = 0.0
    delta_z: float = nan


PoseReader = Callable[[Any], Sequence[PoseSample]]


def is_selected(source: PoseSource, sample: PoseSample, publisher: str = "") -> bool:
    """Return whether a sample has the frames and the publisher that ``source`` asks for.

    An empty ``publisher`` means that the publisher is unknown, so it is not checked.
    """
    return (
        (source.frame is None or source.frame.lstrip("/") == sample.frame)
        and (source.child_frame is None or source.child_frame.lstrip("/") == sample.child_frame)
        and (not publisher or source.publisher in (None, publisher))
    )


def source_reader(definitions: Definitions, kind: str, source: PoseSource) -> PoseReader:
    """Return a function that lists the poses in a message, for an odometry or ground truth entry of the topic map.

    Raises FieldError if the entry does not fit the message type.
    """
    if kind in TF and source.child_frame is None:
        raise FieldError("a TF topic needs `child_frame`, as in {topic: /tf, frame: odom, child_frame: base_link}")
    if source.v is None:
        return pose_reader(definitions, kind, source.pose)
    v, omega = (number(definitions, kind, str(path)).get for path in (source.v, source.omega))
    stamp = stamp_getter(definitions, kind) or (lambda _: 0)
    is_shared = source.frame is not None or source.child_frame is not None
    read = pose_reader(definitions, kind) if is_shared else lambda message: [PoseSample(stamp(message), "", "", None)]
    return lambda message: [
        sample._replace(pose=None, twist=(v(message), 0.0, 0.0, 0.0, 0.0, omega(message))) for sample in read(message)
    ]


def for_type(source: PoseSource, kind: str) -> PoseSource:
    """Return an odometry entry of the topic map that uses the twists if its message type has nothing else."""
    return replace(source, use="twists") if kind in TWISTS and source.v is None else source


def pose_reader(definitions: Definitions, kind: str, path: str | None = None) -> PoseReader:
    """Return a function that lists the poses in a message. Raises FieldError if the type has no pose and no twist."""
    if kind in TF:
        read_link = pose_reader(definitions, "geometry_msgs/msg/TransformStamped")
        return lambda message: [read_link(link)[0] for link in message.transforms]
    fields, stamp = fields_of(definitions, kind), stamp_getter(definitions, kind) or (lambda _: 0)
    if kind in (PX4_ODOMETRY, PX4_LOCAL_POSITION):
        return lambda message: [_px4_sample(message, stamp(message))]
    twist_path = _find(definitions, kind, (_TWIST,))
    is_twist_only = path is None and twist_path is not None and _find(definitions, kind, _POSE_FIELDS) is None
    pose = (lambda _: None) if is_twist_only else spatial_pose_getter(definitions, kind, path)
    z_of: Callable[[Any], float] = (lambda _: 0.0) if is_twist_only else _z_getter(definitions, kind, path)
    twist = (
        None if twist_path is None else _getter(twist_path, *(f"{v}.{a}" for v in ("linear", "angular") for a in "xyz"))
    )
    has_frame = fields.get("header", (0, ""))[1] == "std_msgs/msg/Header"
    has_child = "child_frame_id" in fields
    has_variance = fields.get("pose", (0, ""))[1] == "geometry_msgs/msg/PoseWithCovariance"

    def read(message: Any) -> Sequence[PoseSample]:
        frame = message.header.frame_id.lstrip("/") if has_frame else ""
        child = message.child_frame_id.lstrip("/") if has_child else frame if is_twist_only else ""
        variance = float(message.pose.covariance[0]) if has_variance else 0.0
        z_resets = 0.0 if isfinite(z_of(message)) else nan
        rates = twist(message) if twist else None
        return [PoseSample(stamp(message), frame, child, pose(message), rates, variance, 0, z_resets)]

    return read


def spatial_pose_getter(
    definitions: Definitions, kind: str, path: str | None = None
) -> Callable[[Any], SpatialPose | None]:
    """Return a function that gives a message's pose, or None if it has NaN or a null quaternion.

    Without ``path``, the outermost pose in the message is used. Raises FieldError if there is no such pose.
    """
    path, kind = _find_pose(definitions, kind, path)
    if kind == _POSE_2D:
        planar = _getter(path, "x", "y", "theta")
        return lambda message: _from_planar(*planar(message))
    position, orientation = _POSE_FIELDS[kind]
    get = _getter(path, *(f"{position}.{axis}" for axis in "xyz"), *(f"{orientation}.{axis}" for axis in "xyzw"))
    return lambda message: _valid(*get(message))


def _z_getter(definitions: Definitions, kind: str, path: str | None) -> Callable[[Any], float]:
    path, kind = _find_pose(definitions, kind, path)
    return (lambda _: 0.0) if kind == _POSE_2D else _getter(path, f"{_POSE_FIELDS[kind][0]}.z")


def _find_pose(definitions: Definitions, kind: str, path: str | None) -> tuple[str, str]:
    """Return the path and the type of a message's pose, which is the outermost one without ``path``."""
    if path is None and (path := _find(definitions, kind, _POSE_FIELDS)) is None:
        raise FieldError(f"{kind} contains no pose")
    for part in filter(None, path.split(".")):
        content = fields_of(definitions, kind).get(part)
        if content is None or content[0] != MESSAGE:
            raise FieldError(f"{kind} contains no message named `{part}`")
        kind = content[1]
    if kind not in _POSE_FIELDS:
        raise FieldError(f"{kind} is not a pose; the pose types are {', '.join(_POSE_FIELDS)}")
    return path, kind


def _px4_sample(message: Any, stamp: int) -> PoseSample:
    """Read ``VehicleOdometry`` or ``VehicleLocalPosition``. PX4 puts the quaternion's w first."""
    x, y, z = message.position.tolist() if hasattr(message, "position") else (message.x, message.y, message.z)
    if hasattr(message, "q"):
        qw, qx, qy, qz = message.q.tolist()
        pose, resets = _valid(x, y, z, qx, qy, qz, qw), getattr(message, "reset_counter", 0)
        z_resets = float(resets)
    else:
        z = z if getattr(message, "z_valid", True) else nan
        pose = _from_planar(x, y, message.heading, z) if message.xy_valid else None
        z_resets = float(getattr(message, "z_reset_counter", 0))
        resets = message.xy_reset_counter + message.heading_reset_counter
    delta_z = float(getattr(message, "delta_z", nan))
    z_resets = z_resets if isfinite(z) else nan
    return PoseSample(stamp, "ned", "frd", pose, resets=resets, z_resets=z_resets, delta_z=delta_z)


def _from_planar(x: float, y: float, yaw: float, z: float = 0.0) -> SpatialPose | None:
    return _valid(x, y, z, 0.0, 0.0, sin(yaw / 2), cos(yaw / 2)) if isfinite(yaw) else None


def _valid(x: float, y: float, z: float, *q: float) -> SpatialPose | None:
    if not (abs(x) + abs(y) < 1e9 and 1e-12 < q[0] * q[0] + q[1] * q[1] + q[2] * q[2] + q[3] * q[3] < 1e9):
        return None
    return x, y, z if isfinite(z) else 0.0, *q


def _getter(path: str, *names: str) -> Callable[[Any], Any]:
    return attrgetter(*(f"{path}.{name}" if path else name for name in names))


def _find(definitions: Definitions, kind: str, wanted: Collection[str]) -> str | None:
    """Return the path of the outermost field that has one of the wanted types, or None."""
    level = [("", kind)]
    for _ in range(4):
        for path, name in level:
            if name in wanted:
                return path
        level = [
            (f"{path}.{field}" if path else field, content[1])
            for path, name in level
            for field, content in fields_of(definitions, name).items()
            if content[0] == MESSAGE
        ]
    return None
