"""Standard ROS messages for viewers: dead-reckoned trajectories, ground truth and estimates.

The frames follow REP 105: ``ROBOT/odom``, ``ROBOT/base_link``, and ``world`` if there is ground truth or a world pose.
A peer's estimate is a pose in ``EGO/base_link``, the body frame of the robot that made it.

An estimate from before the time zero is shown at zero.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from math import cos, sin
from typing import Any

import numpy as np

from dgorl.logs.bags.trajectory import downsampled_indices
from dgorl.logs.convert.chains import chains
from dgorl.logs.convert.messages import MessageFactory, MessageTemplate, TimedMessage, nanoseconds
from dgorl.logs.log import Log
from dgorl.logs.truth import find_true_z
from dgorl.measurements import WORLD
from dgorl.se2 import Array, compose, inverse

ROS = np.ix_((0, 1, 5), (0, 1, 5))
"""The rows and columns of x, y and yaw in a 6 × 6 ROS covariance."""
LEVELS = {"tracked": 0, "position": 0, "ambiguous": 1, "unobservable": 1}
"""The ``diagnostic_msgs`` level of each status: 0 is OK and 1 is WARN. Any other status is an ERROR."""
ERROR = 2
_POSE_VALUES = 5
"""The number of values that :func:`_in_space` returns."""


@dataclass(frozen=True, eq=False)
class PeerSeries:
    """The estimates that ``ego`` made of ``peer``, with one row per update.

    ``t`` (T,) is in seconds. ``pose`` (T, 3) and ``covariance`` (T, 3, 3) are in the ego's body frame, and are NaN
    where there is no estimate. ``height`` (T, 2) holds z and its σ in meters, if any update has them.
    """

    ego: str
    peer: str
    t: Array
    pose: Array
    covariance: Array
    status: Sequence[str]
    reason: Sequence[str]
    height: Array | None = None


@dataclass(frozen=True, eq=False)
class WorldSeries:
    """The poses (T, 3) that ``robot`` had in the world frame at the times ``t`` (T,), with their covariances."""

    robot: str
    t: Array
    pose: Array
    covariance: Array


Series = PeerSeries | WorldSeries


def views(log: Log, make: MessageFactory, estimates: Iterable[Series]) -> list[Iterator[TimedMessage]]:
    """Return the ROS messages that viewers draw: odometry, ground truth and estimates.

    Each returned iterator is in time order. Trajectories are downsampled to 20 Hz.
    """
    series = list(estimates)
    seen = [each for each in series if isinstance(each, PeerSeries)]
    in_world = {each.robot: each for each in series if isinstance(each, WorldSeries)}
    found = [_world_poses(make, each) for each in in_world.values()]
    for robot, chain in chains(log).items():
        start = log.starts.get(robot)
        known = len(log.truth.get(robot, ())) > 0
        poses = chain.dead_reckon((0.0, 0.0, 0.0))
        found.append(_odometry(make, robot, chain.stamps, poses, publishes_tf=not known))
        if not known and robot in in_world:
            found.append(_corrections(make, in_world[robot], chain.stamps, poses))
        if known and start is not None:
            place = _transforms(make, WORLD, f"{robot}/odom", "/tf_static")
            found.append(iter([place(nanoseconds(chain.stamps[0]), _in_space(start.pose))]))
    found += [_truth(make, robot, rows, find_true_z(log, robot)) for robot, rows in log.truth.items() if len(rows)]
    found += [_estimates(make, one) for one in seen]
    found += [_statuses(make, [one for one in seen if one.ego == ego]) for ego in dict.fromkeys(o.ego for o in seen)]
    return found


def _odometry(
    make: MessageFactory, robot: str, stamps: Array, poses: Array, *, publishes_tf: bool
) -> Iterator[TimedMessage]:
    """Yield a robot's dead-reckoned poses as odometry messages.

    With ``publishes_tf``, also yield the TF transform to its body frame. Otherwise the ground truth provides that
    transform.
    """
    times = np.array([nanoseconds(stamp) for stamp in stamps.tolist()])
    none, still = np.zeros(36), make("geometry_msgs/msg/Vector3", 0.0, 0.0, 0.0)
    twist = make("geometry_msgs/msg/TwistWithCovariance", make("geometry_msgs/msg/Twist", still, still), none)

    def build(at: int, *pose: float) -> Any:
        placed = make("geometry_msgs/msg/PoseWithCovariance", _pose(make, *pose), none)
        return make("nav_msgs/msg/Odometry", make.header(at, f"{robot}/odom"), f"{robot}/base_link", placed, twist)

    odometry = MessageTemplate(make, f"/{robot}/odom", build, _POSE_VALUES)
    transform = _transforms(make, f"{robot}/odom", f"{robot}/base_link")
    shown = downsampled_indices(times)
    for at, pose in zip(times[shown].tolist(), map(_in_space, poses[shown].tolist()), strict=True):
        yield odometry(at, pose)
        if publishes_tf:
            yield transform(at, pose)


def _truth(make: MessageFactory, robot: str, rows: Array, heights: Array) -> Iterator[TimedMessage]:
    """Yield a robot's ground truth as pose messages and TF.

    No pose is omitted, because the log is restored from them.
    """
    times = np.array([nanoseconds(stamp) for stamp in rows[:, 0].tolist()])
    drawn = set(downsampled_indices(times))

    def build(at: int, *pose: float) -> Any:
        return make("geometry_msgs/msg/PoseStamped", make.header(at, WORLD), _pose(make, *pose))

    truth = MessageTemplate(make, f"/{robot}/truth", build, _POSE_VALUES)
    transform = _transforms(make, WORLD, f"{robot}/base_link")
    poses = map(_in_space, rows[:, 1:].tolist(), heights.tolist(), strict=True)
    for k, (at, pose) in enumerate(zip(times.tolist(), poses, strict=True)):
        yield truth(at, pose)
        if k in drawn:
            yield transform(at, pose)


def _estimates(make: MessageFactory, one: PeerSeries) -> Iterator[TimedMessage]:
    """Yield one robot's estimates of another's pose, as messages with covariance and as TF transforms.

    Updates at which the other robot's position is unknown are skipped.
    """
    frame = f"{one.ego}/base_link"
    transform = _transforms(make, frame, f"{one.ego}/sees/{one.peer}")
    for k, stamp in enumerate(one.t.tolist()):
        if LEVELS.get(one.status[k]) != 0 or not np.isfinite(one.pose[k]).all():
            continue
        at = nanoseconds(stamp)
        pose = one.pose[k].tolist()
        z, z_sigma = (0.0, 0.0) if one.height is None else np.nan_to_num(one.height[k]).tolist()
        message = _uncertain_pose(make, at, frame, pose, one.covariance[k], z, z_sigma)
        yield make.timed(at, f"/dgorl/{one.ego}/{one.peer}/pose", message)
        yield transform(at, _in_space(pose, z))


def _world_poses(make: MessageFactory, one: WorldSeries) -> Iterator[TimedMessage]:
    """Yield a robot's own poses in the world frame."""
    for stamp, pose, covariance in zip(one.t.tolist(), one.pose.tolist(), one.covariance, strict=True):
        at = nanoseconds(stamp)
        yield make.timed(at, f"/dgorl/{one.robot}/team_pose", _uncertain_pose(make, at, WORLD, pose, covariance))


def _corrections(make: MessageFactory, one: WorldSeries, stamps: Array, dead_reckoned: Array) -> Iterator[TimedMessage]:
    """Yield the transforms from the world to a robot's odometry frame, which put its body at its world poses."""
    x, y, theta = dead_reckoned.T
    T_odom_body = np.column_stack([np.interp(one.t, stamps, each) for each in (x, y, np.unwrap(theta))])
    T_world_odom = compose(one.pose, inverse(T_odom_body))
    transform = _transforms(make, WORLD, f"{one.robot}/odom")
    for stamp, pose in zip(one.t.tolist(), T_world_odom.tolist(), strict=True):
        yield transform(nanoseconds(stamp), _in_space(pose))


def _uncertain_pose(
    make: MessageFactory,
    at: int,
    frame: str,
    pose: Sequence[float],
    covariance: Array,
    z: float = 0.0,
    z_sigma: float = 0.0,
) -> Any:
    spread = np.zeros((6, 6))
    spread[ROS] = covariance
    spread[2, 2] = z_sigma**2
    placed = make("geometry_msgs/msg/PoseWithCovariance", _pose(make, *_in_space(pose, z)), spread.reshape(-1))
    return make("geometry_msgs/msg/PoseWithCovarianceStamped", make.header(at, frame), placed)


def _statuses(make: MessageFactory, seen: Sequence[PeerSeries]) -> Iterator[TimedMessage]:
    """Yield the status of all of one robot's peers at each update."""
    for k, stamp in enumerate(seen[0].t.tolist()):
        at = nanoseconds(stamp)
        rows = [
            make(
                "diagnostic_msgs/msg/DiagnosticStatus", LEVELS.get(one.status[k], ERROR), one.peer,
                ": ".join(filter(None, (one.status[k], one.reason[k]))), one.ego, [],
            )
            for one in seen
        ]  # fmt: skip
        message = make("diagnostic_msgs/msg/DiagnosticArray", make.header(at), rows)
        yield make.timed(at, f"/dgorl/{seen[0].ego}/status", message)


def _in_space(pose: Sequence[float], z: float = 0.0) -> tuple[float, ...]:
    """Return the position of a planar pose at the height ``z``, and the z and w of its quaternion."""
    x, y, theta = pose
    return x, y, z, sin(theta / 2), cos(theta / 2)


def _pose(make: MessageFactory, x: float, y: float, z: float, qz: float, qw: float) -> Any:
    turned = make("geometry_msgs/msg/Quaternion", 0.0, 0.0, qz, qw)
    return make("geometry_msgs/msg/Pose", make("geometry_msgs/msg/Point", x, y, z), turned)


def _transforms(make: MessageFactory, parent: str, child: str, topic: str = "/tf") -> MessageTemplate:
    """Return the template of the transforms from a parent frame to a child frame."""

    def build(at: int, x: float, y: float, z: float, qz: float, qw: float) -> Any:
        turned = make("geometry_msgs/msg/Quaternion", 0.0, 0.0, qz, qw)
        moved = make("geometry_msgs/msg/Transform", make("geometry_msgs/msg/Vector3", x, y, z), turned)
        stamped = make("geometry_msgs/msg/TransformStamped", make.header(at, parent), child, moved)
        return make("tf2_msgs/msg/TFMessage", [stamped])

    return MessageTemplate(make, topic, build, _POSE_VALUES)
