"""The status of a located peer, which follows from its covariance alone."""

from math import degrees, hypot, isfinite, radians, sqrt
from typing import NamedTuple

from dgorl import se2
from dgorl.configuration import Configuration, StatusLimits, find_frame_limits
from dgorl.estimate import ReasonCode, Status
from dgorl.estimator.optimization.graph.propagation import Relative, first_order, with_second_order
from dgorl.estimator.output.directions import weak_directions
from dgorl.estimator.output.reasons import Reason, because
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.store.segments import Segment
from dgorl.estimator.store.tuning import STORE
from dgorl.estimator.store.view import MeasurementView
from dgorl.geometry.ellipse import major_sigma
from dgorl.measurements import WORLD
from dgorl.se2 import Array


def measure_uncertainty(
    pose: Array, covariance: Array, limits: StatusLimits, *, is_peer: bool = False
) -> tuple[float, float, float]:
    """Return a pose's largest position σ in meters, the limit on that σ at its distance, and its heading σ in degrees.

    ``pose`` (3,) and the ``covariance`` (3, 3) of (x, y, theta) are in the observing robot's frame. Unlike the origin
    of a frame, a peer must also be known to lie on one side of that robot.
    """
    x, y, _ = pose.tolist()
    (xx, xy, _), (_, yy, _), (_, _, tt) = covariance.tolist()
    distance = hypot(x, y)
    limit = limits.accuracy
    if is_peer:
        limit = min(limit, max(distance / OUTPUT.side_sigmas, OUTPUT.least_accuracy_share * limit))
    limit = max(limit, limits.accuracy_per_metre * distance)
    return major_sigma(xx, xy, yy), limit, degrees(sqrt(max(tt, 0.0)))


def is_tracked(pose: Array, covariance: Array, limits: StatusLimits, *, is_peer: bool = False) -> bool:
    """Return whether a peer's position and heading are both certain enough. See :func:`measure_uncertainty`."""
    limits = limits if is_peer else find_frame_limits(limits)
    sigma, accuracy, heading = measure_uncertainty(pose, covariance, limits, is_peer=is_peer)
    return sigma <= accuracy and heading <= limits.heading


class _Directions(NamedTuple):
    """The arguments of ``weak_directions``, which is called only if a text needs them."""

    ego: str
    pose: Array
    covariance: Array
    position_limit: float
    heading_limit: float

    def __str__(self) -> str:
        return ", then ".join(weak_directions(*self)) or f"its bearing from {self.ego}"


def classify(
    ego: str,
    pose: Array,
    covariance: Array,
    configuration: Configuration,
    linear: Array | None = None,
    *,
    is_world: bool = False,
) -> tuple[Status, Reason]:
    """Return the status of a peer with one accepted pose, and the reason why it is not tracked.

    ``pose`` (3,) and ``covariance`` (3, 3) of (x, y, theta) are in the frame of ``ego``. ``linear`` is the covariance
    without its second-order term, which shows better which direction is uncertain. With ``is_world``, the pose is the
    origin of the world.
    """
    limits = find_frame_limits(configuration.status) if is_world else configuration.status
    sigma, accuracy, heading = measure_uncertainty(pose, covariance, limits, is_peer=not is_world)
    accuracy = limits.accuracy if ego == WORLD else accuracy  # The origin of the world may be anywhere.
    if not (isfinite(sigma) and isfinite(heading)) or sigma > accuracy:
        directions = _Directions(ego, pose, covariance if linear is None else linear, accuracy, radians(limits.heading))
        reason = because(ReasonCode.POSITION_UNCERTAIN, sigma=sigma, limit=accuracy, directions=directions)
        return Status.UNOBSERVABLE, reason
    if heading > limits.heading:
        return Status.POSITION, because(ReasonCode.HEADING_UNCERTAIN, sigma=heading, limit=limits.heading)
    return Status.TRACKED, Reason()


def blame_own_odometry(
    ego: str,
    seen: Relative,
    status: Status,
    noise: Array,
    age: float,
    configuration: Configuration,
    *,
    is_world: bool = False,
) -> Reason | None:
    """Return the reason to report if the ego's own late odometry has lowered a peer to ``status``, or None.

    ``noise`` (3, 3) is the covariance of the ego's predicted motion in the ``age`` seconds since its last odometry.
    """
    if age <= STORE.missing_odometry_s:
        back = se2.adjoint(se2.inverse(seen.pose))
        covariance = with_second_order(seen.pose, first_order(seen.pose, seen.tangent - back @ noise @ back.T))
        covariance *= OUTPUT.blamed_sigma_ratio**2
        if classify(ego, seen.pose, covariance, configuration, is_world=is_world)[0] is status:
            return None
    return because(ReasonCode.OWN_ODOMETRY_LATE, robot=ego, seconds=age)


def is_heading_outdated(view: MeasurementView, peer: Segment, covariance: Array, now: float) -> bool:
    """Return whether a peer's heading exceeds its status limit only because the peer's odometry is late.

    ``covariance`` (3, 3) is that of its relative pose at ``now`` seconds.
    """
    if peer.core.covered_until(now) >= now:
        return False
    rest = covariance[2, 2] - peer.core.prediction_covariance(now, view.motion)[2, 2]
    return bool(rest <= radians(view.configuration.status.heading) ** 2)
