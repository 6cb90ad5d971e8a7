"""The status of a located peer, which follows from its covariance alone."""

from __future__ import annotations

from math import degrees, hypot, isfinite, radians, sqrt
from typing import NamedTuple

from dgorl import se2
from dgorl.configuration import Configuration, StatusLimits
from dgorl.estimate import ReasonCode, Status
from dgorl.estimator.graph.propagation import Relative, first_order
from dgorl.estimator.output.directions import weak_directions
from dgorl.estimator.output.reasons import Reason, because
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.store.segments import Segment
from dgorl.estimator.store.store import MeasurementStore
from dgorl.se2 import Array


def measure_uncertainty(pose: Array, covariance: Array, limits: StatusLimits) -> tuple[float, float, float]:
    """Return a peer's largest position σ in meters, the limit on that σ at its distance, and its heading σ in degrees.

    ``pose`` (3,) and the ``covariance`` (3, 3) of (x, y, theta) are in the observing robot's frame.
    """
    (x, y, _), ((a, b, _), (_, d, _), (_, _, t)) = pose.tolist(), covariance.tolist()
    sigma = sqrt(max((a + d) / 2 + sqrt(((a - d) / 2) ** 2 + b * b), 0.0))
    return sigma, max(limits.accuracy, limits.accuracy_per_metre * hypot(x, y)), degrees(sqrt(max(t, 0.0)))


def is_tracked(pose: Array, covariance: Array, limits: StatusLimits) -> bool:
    """Return whether a peer's position and heading are both certain enough. See :func:`measure_uncertainty`."""
    sigma, accuracy, heading = measure_uncertainty(pose, covariance, limits)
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
    ego: str, pose: Array, covariance: Array, configuration: Configuration, linear: Array | None = None
) -> tuple[Status, Reason]:
    """Return the status of a peer with one accepted pose, and the reason why it is not tracked.

    ``pose`` (3,) and ``covariance`` (3, 3) of (x, y, theta) are in the frame of ``ego``. ``linear`` is the covariance
    without its second-order term, which shows better which direction is uncertain.
    """
    limits = configuration.status
    sigma, accuracy, heading = measure_uncertainty(pose, covariance, limits)
    if not (isfinite(sigma) and isfinite(heading)) or sigma > accuracy:
        directions = _Directions(ego, pose, covariance if linear is None else linear, accuracy, radians(limits.heading))
        reason = because(ReasonCode.POSITION_UNCERTAIN, sigma=sigma, limit=accuracy, directions=directions)
        return Status.UNOBSERVABLE, reason
    if heading > limits.heading:
        return Status.POSITION, because(ReasonCode.HEADING_UNCERTAIN, sigma=heading, limit=limits.heading)
    return Status.TRACKED, Reason()


def classify_as_text(
    ego: str, pose: Array, covariance: Array, configuration: Configuration, linear: Array | None = None
) -> tuple[Status, str]:
    """Return the result of :func:`classify` with the reason as text."""
    status, reason = classify(ego, pose, covariance, configuration, linear)
    return status, reason.text


def own_prediction_noise(store: MeasurementStore, own: Segment, now: float) -> Array | None:
    """Return the covariance (3, 3) of the ego's motion since its last odometry, if that is only slightly late."""
    late = now - own.core.covered_until(now)
    return own.core.prediction_covariance(now, store.motion) if 0.0 < late <= OUTPUT.own_odometry_delay_s else None


def without_own_noise(seen: Relative, noise: Array) -> Array:
    """Return a peer's first-order covariance (3, 3) as if the observing robot's odometry were up to date.

    ``noise`` (3, 3) is the covariance of that robot's predicted motion since its last odometry.
    """
    back = se2.adjoint(se2.inverse(seen.pose))
    return first_order(seen.pose, seen.tangent - back @ noise @ back.T)


def is_heading_outdated(store: MeasurementStore, peer: Segment, covariance: Array, now: float) -> bool:
    """Return whether a peer's heading exceeds its status limit only because the peer's odometry is late.

    ``covariance`` (3, 3) is that of its relative pose at ``now`` seconds.
    """
    if peer.core.covered_until(now) >= now:
        return False
    rest = covariance[2, 2] - peer.core.prediction_covariance(now, store.motion)[2, 2]
    return bool(rest <= radians(store.configuration.status.heading) ** 2)
