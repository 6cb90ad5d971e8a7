"""Linearizes measurements between robots for the filter baselines."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from dgorl import se2
from dgorl.configuration import Radio
from dgorl.estimator.optimization.problem import Loss
from dgorl.estimator.optimization.residuals import MODELS, weights
from dgorl.research.comparison.baselines.feed import PairMeasurement
from dgorl.se2 import Array
from dgorl.sensing.radio import MINIMUM_DISTANCE

MIN_WEIGHT = 1e-6


@dataclass(frozen=True, eq=False)
class MeasurementBatch:
    """M measurements between robots ``a`` and ``b``. ``at_a`` and ``at_b`` (M, 3) are the sensor offsets."""

    kinds: NDArray[np.str_]
    a: NDArray[np.int64]
    b: NDArray[np.int64]
    at_a: Array
    at_b: Array
    height: Array
    value: Array
    sigma: Array
    losses: tuple[Loss, ...]

    def of(self, robot: int) -> MeasurementBatch:
        """Return the measurements that involve one robot."""
        use = (self.a == robot) | (self.b == robot)
        losses = tuple(loss for loss, used in zip(self.losses, use, strict=True) if used)
        at_a, at_b, height = self.at_a[use], self.at_b[use], self.height[use]
        kinds, a, b, value, sigma = self.kinds[use], self.a[use], self.b[use], self.value[use], self.sigma[use]
        return MeasurementBatch(kinds, a, b, at_a, at_b, height, value, sigma, losses)


def gather(pair_measurements: Sequence[PairMeasurement], names: Sequence[str]) -> MeasurementBatch:
    """Stack measurements into arrays. Robots are numbered by their position in ``names``."""
    return MeasurementBatch(
        kinds=np.array([s.kind for s in pair_measurements]),
        a=np.array([names.index(s.a.key.robot) for s in pair_measurements], dtype=np.int64),
        b=np.array([names.index(s.b.key.robot) for s in pair_measurements], dtype=np.int64),
        at_a=np.array([s.at_a for s in pair_measurements]),
        at_b=np.array([s.at_b for s in pair_measurements]),
        height=np.array([s.height for s in pair_measurements]),
        value=np.array([s.value for s in pair_measurements]),
        sigma=np.array([s.sigma for s in pair_measurements]),
        losses=tuple(s.loss for s in pair_measurements),
    )


def linearize(batch: MeasurementBatch, poses: Array, radio: Radio) -> tuple[Array, Array]:
    """Return the residuals (M,), measured minus expected, and the Jacobians (M, n, 3) of the expected values.

    The Jacobians are for right perturbations of ``poses`` (n, 3). Distances are clamped to at least 0.1 m, because
    direction and path loss are undefined at zero.
    """
    pose_a, pose_b = poses[batch.a], poses[batch.b]
    end_a, end_b = se2.compose(pose_a, batch.at_a), se2.compose(pose_b, batch.at_b)
    apart = end_b[:, :2] - end_a[:, :2]
    distance = np.maximum(np.sqrt(np.sum(apart**2, axis=1) + batch.height**2), MINIMUM_DISTANCE)
    flat = np.maximum(np.sum(apart**2, axis=1), MINIMUM_DISTANCE**2)
    path_loss = radio.rssi_at_1m_dbm, radio.path_loss_exponent
    expected = np.arctan2(apart[:, 1], apart[:, 0]) - end_a[:, 2]
    slope = np.stack([-apart[:, 1], apart[:, 0]], axis=1) / flat[:, None]
    bearing = np.ones(len(apart), bool)
    for kind, model in MODELS.items():
        if model is not None:
            of = batch.kinds == kind
            bearing &= ~of
            expected[of] = model.expected(distance[of], path_loss)
            steep = model.slope(distance[of], path_loss) / distance[of]
            slope[of] = (-steep if model.is_decreasing else steep)[:, None] * apart[of]
    jacobian = np.zeros((len(apart), len(poses), 3))
    rows = np.arange(len(apart))
    jacobian[rows, batch.a] = -_pose_jacobian(slope, pose_a, batch.at_a)
    jacobian[rows, batch.a, 2] -= bearing
    jacobian[rows, batch.b] = _pose_jacobian(slope, pose_b, batch.at_b)
    residual = batch.value - expected
    return np.where(bearing, se2.wrap(residual), residual), jacobian


def robust_weights(batch: MeasurementBatch, residual: Array, variance: Array) -> Array:
    """Return the robust weight (M,) of each measurement, from its kernel and its normalized innovation."""
    # In the core, the residual of a value that grows with distance is expected minus measured.
    rising = [kind for kind, model in MODELS.items() if model is not None and not model.is_decreasing]
    signed = np.where(np.isin(batch.kinds, rising), -residual, residual) / np.sqrt(variance)
    each = [float(weights(np.array([e]), loss)[0]) for e, loss in zip(signed, batch.losses, strict=True)]
    return np.maximum(each, MIN_WEIGHT)


def _pose_jacobian(slope: Array, T_w_k: Array, at: Array) -> Array:
    """Return the Jacobian (M, 3) with respect to a pose, given ``slope`` (M, 2) with respect to a point on the body."""
    c, s = np.cos(T_w_k[:, 2]), np.sin(T_w_k[:, 2])
    x, y = c * slope[:, 0] + s * slope[:, 1], c * slope[:, 1] - s * slope[:, 0]
    return np.stack([x, y, at[:, 0] * y - at[:, 1] * x], axis=1)
