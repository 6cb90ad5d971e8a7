"""The factor graph of a sliding window as flat arrays, which is the input of every solver.

Poses are indexed 0…N−1, and each factor lists the indices of the poses that it connects. An offset is a pose or a point
in the frame of its keyframe pose. It combines the odometry since that keyframe with the antenna position.
"""

from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any

import numpy as np
from numpy.typing import NDArray

from dgorl.configuration import Kernel
from dgorl.se2 import Array

Indices = NDArray[np.int64]


@dataclass(frozen=True)
class Loss:
    """A robust kernel and its width in standard deviations."""

    kernel: Kernel = "none"
    width: float = 1.0

    @property
    def convex(self) -> Loss:
        """The same kernel with Huber in place of Cauchy, so that its gradient does not vanish far from the optimum."""
        if self.kernel == "cauchy":
            return Loss("huber", self.width)
        return Loss("huber_negative", self.width) if self.kernel == "cauchy_negative" else self


@dataclass(frozen=True)
class RelativePoses:
    """M relative pose factors between the poses with the indices ``i`` and ``j`` (M,).

    ``at_i`` and ``at_j`` (M, 3) are offsets in the frames of these poses, and ``delta`` (M, 3) is the measured pose of
    j ⊕ at_j relative to i ⊕ at_i. ``information`` (M, 3, 3) refers to right perturbations (m, m, rad) of the measured
    pose. ``measured`` (M,) marks the factors that come from a sensor and may be outliers. They use the robust kernel
    ``OUTLIERS``. If it is None, no factor uses a kernel.
    """

    i: Indices
    j: Indices
    at_i: Array
    at_j: Array
    delta: Array
    information: Array
    measured: NDArray[np.bool_] | None = None


OUTLIERS = Loss("cauchy", 2.0)
"""The kernel for measured relative poses. Fiducial tags can be misidentified, or detected with a flipped pose."""


@dataclass(frozen=True)
class Scalars:
    """M scalar measurements of one kind between poses ``i`` and ``j``, with ``value`` and ``sigma`` of shape (M,).

    ``kind`` is rssi (dBm, with σ in dB), range (meters) or bearing (radians). ``at_i`` and ``at_j`` (M, 3) are the
    sensor poses in the frames of poses i and j. ``height`` (M,) is the height of sensor i above sensor j in meters.
    ``antennas`` (M,) identifies each measurement's pair of antennas, and is None if every robot has only one.
    """

    kind: str
    i: Indices
    j: Indices
    at_i: Array
    at_j: Array
    height: Array
    value: Array
    sigma: Array
    loss: Loss
    antennas: Indices | None = None
    stretches: Array | None = None
    """For ranges whose links may be blocked, the rows (M, 3) of ``_core.Graph.judge_stretches``.

    That model of NLOS then replaces the Cauchy kernel. Only the native solver supports it.
    """


@dataclass(frozen=True)
class DensePrior:
    """A Gaussian prior on m poses relative to pose ``reference``, which summarizes marginalized measurements.

    ``members`` (m,) are the indices of the poses X_j, and ``relative`` (m, 3) holds their linearization points Z_j. The
    cost is ½ δᵀHδ + gᵀδ, where δ_j is the (x, y, θ) of Z_j⁻¹ X_ref⁻¹ X_j. ``information`` is H (3m, 3m), and
    ``gradient`` is g (3m,).
    """

    reference: int
    members: Indices
    relative: Array
    information: Array
    gradient: Array
    pivots: Array | None = None
    """The points a (m, 2) on the members about which a turn is a straight line in δ, unless these are the origins.

    The (x, y) of δ_j gains (R(θ) − I − θ J) a_j. Otherwise the prior would hold the origin of a parked robot on the
    tangent of its circle around the antenna, and the ranges would seem to show its heading.
    """


@dataclass(frozen=True, eq=False)
class Problem:
    """A factor graph over N poses with their initial guess. Its arrays must never be modified.

    ``slots`` (N,) gives each pose's time slot, which is its keyframe counted from the start of the sliding window, or
    −1 for the world frame. ``fixed`` (N,) marks constant poses, and ``initial`` has shape (N, 3). ``odometry`` holds
    the pose indices i and j (M,), the motion (M, 3) and the information (M, 3, 3) of the factors between successive
    keyframes.
    """

    slots: Indices
    fixed: NDArray[np.bool_]
    initial: Array
    odometry: tuple[Indices, Indices, Array, Array]
    scalars: tuple[Scalars, ...] = ()
    relative_poses: RelativePoses | None = None
    priors: tuple[DensePrior, ...] = ()
    radio: tuple[float, float] = field(default=(-40.0, 3.0))
    """The path-loss model: the RSSI A at 1 m in dBm, and the exponent η."""
    first_beacon_pose: Indices | None = None
    """For each pose (N,) of a stationary beacon, the index of that beacon's first pose, whose variables it shares.

    The value is −1 for a pose of a moving robot. The field is None if there are no beacons.
    """

    @cached_property
    def robot_odometry(self) -> tuple[Indices, Indices, Array, Array]:
        """The arrays of ``odometry`` for the robots only, without the zero-motion factors between a beacon's poses."""
        i, j, delta, information = self.odometry
        rows = slice(None) if self.first_beacon_pose is None else self.first_beacon_pose[i] < 0
        return i[rows], j[rows], delta[rows], information[rows]


def select_factors[Factors: (Scalars, RelativePoses)](factors: Factors, rows: NDArray[np.bool_]) -> Factors:
    """Return the factors that the Boolean mask ``rows`` (M,) selects."""
    columns: dict[str, Any] = {name: v[rows] for name, v in vars(factors).items() if isinstance(v, np.ndarray)}
    return replace(factors, **columns)


@dataclass(frozen=True)
class Exchange:
    """Statistics of one distributed optimization, compared with the centralized optimum.

    ``sent`` is the mean number of bytes that a robot sent. ``cost_gap`` is the excess cost as a fraction of the
    centralized cost without priors, whose zero point is arbitrary. ``distance`` is the largest position difference in
    meters. ``broken`` describes the paper's network assumptions that were violated, and is None if the method needs
    none.
    """

    robots: int
    rounds: int
    sent: float
    cost_gap: float
    distance: float
    broken: tuple[str, ...] | None = None


@dataclass(frozen=True)
class Solution:
    """The optimized poses (N, 3), with the cost in nats, the iteration count and the termination reason.

    ``covariance`` (3m, 3m) is the joint covariance of the right perturbations (m, m, rad) of the m selected poses.
    ``exchange`` is None unless the optimization was distributed.
    """

    poses: Array
    cost: float
    iterations: int
    reason: str
    covariance: Array
    exchange: Exchange | None = None
