"""Measurement models for range, RSSI and bearing, with their residuals, gradients and robust weights.

A measurement gives either the distance between two points or the direction to a point. An error is negative if the
measurement implies a longer distance than the estimate. This happens when a range is too long or an RSSI is too weak.
One-sided robust kernels act only on negative errors.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from types import MappingProxyType
from typing import Literal

import numpy as np

from dgorl import se2
from dgorl.estimator.optimization.problem import DensePrior, Loss, Problem, Scalars
from dgorl.se2 import Array
from dgorl.sensing import radio

NEAREST = 1e-3
"""Distances are clamped to this minimum, in meters, to keep the gradients of ranges and bearings finite."""

TYPICAL_DISTANCE = 5.0
"""The distance, in meters, that is assumed when a bearing error must be converted to a position error."""

PathLoss = tuple[float, float]
"""The path-loss model: the RSSI A at 1 m in dBm, and the exponent η."""


@dataclass(frozen=True)
class Distance:
    """The model of a measurement that depends on a distance d in meters.

    ``expected`` predicts the value at d, and ``slope`` is the magnitude of its derivative per meter. ``inverse``
    returns the most likely distance for a value. ``factor`` names the equivalent factor of the C++ core, and ``unit``
    converts values and standard deviations to that factor's unit.
    """

    expected: Callable[[Array, PathLoss], Array]
    slope: Callable[[Array, PathLoss], Array]
    inverse: Callable[[Array, PathLoss], Array]
    factor: Literal["range", "rssi"]
    unit: float = 1.0
    is_decreasing: bool = False
    """Whether the measured value decreases with distance."""
    nearest: float = NEAREST
    """Gradients are evaluated at no less than this distance in meters."""

    def error(self, value: Array, distance: Array, path_loss: PathLoss) -> Array:
        """Return the measurement error in the unit of ``value``.

        The error is positive if ``value`` implies less than ``distance`` meters.
        """
        expected = self.expected(distance, path_loss)
        return value - expected if self.is_decreasing else expected - value


def _rssi(distance: Array, path_loss: PathLoss) -> Array:
    """Predict the RSSI with the log-distance path-loss model.

    Below the minimum distance, log d² is continued along its tangent in d², so that the prediction stays finite.
    """
    (at_1m, exponent), far = path_loss, np.maximum(distance, radio.MINIMUM_DISTANCE)
    return np.asarray(at_1m - 10 * exponent * (np.log10(far) + ((distance / far) ** 2 - 1) / (2 * np.log(10.0))))


def _rssi_slope(distance: Array, path_loss: PathLoss) -> Array:
    return np.asarray(10.0 * path_loss[1] / np.log(10.0) / np.maximum(distance, radio.MINIMUM_DISTANCE))


MODELS: Mapping[str, Distance | None] = MappingProxyType(
    {
        "rssi": Distance(
            expected=_rssi,
            slope=_rssi_slope,
            inverse=lambda value, path_loss: radio.distances(value, *path_loss),
            factor="rssi",
            is_decreasing=True,
            nearest=radio.MINIMUM_DISTANCE,
        ),
        "range": Distance(
            expected=lambda distance, _: distance,
            slope=lambda distance, _: np.ones_like(distance),
            inverse=lambda value, _: value,
            factor="range",
        ),
        "bearing": None,
    }
)
"""The model of each measurement kind, by name. None marks a direction in radians."""


def measures_distance(kind: str) -> bool:
    """Return whether this kind of measurement gives a distance rather than a direction."""
    return MODELS[kind] is not None


def distances(kind: str, value: Array, path_loss: PathLoss) -> Array:
    """Return the most likely distances (M,) in meters for measured values, or NaN for bearings."""
    model = MODELS[kind]
    return np.full_like(value, np.nan) if model is None else model.inverse(value, path_loss)


def slopes(kind: str, distance: Array, path_loss: PathLoss) -> Array:
    """Return how much a measurement changes per meter of distance, in magnitude, at the distances (M,) in meters.

    For bearings, the result is the change per meter of sideways motion at ``TYPICAL_DISTANCE``.
    """
    model = MODELS[kind]
    return np.full_like(distance, 1.0 / TYPICAL_DISTANCE) if model is None else model.slope(distance, path_loss)


def errors(
    kind: str, value: Array, ends: tuple[Array, Array], height: Array, path_loss: PathLoss, nearest: float = 0.0
) -> Array:
    """Return the errors (...,) of measurements between two arrays of sensor poses (..., 3), in the unit of ``value``.

    The error is expected minus measured, except for RSSI, where the sign is reversed. ``height`` is the height
    difference of the sensors in meters. Distances below ``nearest`` meters are clamped to it.
    """
    model = MODELS[kind]
    if model is None:
        relative = se2.between(*ends)
        return se2.wrap(np.arctan2(relative[..., 1], relative[..., 0]) - value)
    separation = ends[0][..., :2] - ends[1][..., :2]
    distance = np.sqrt(np.sum(separation**2, axis=-1) + height**2)
    return model.error(value, np.maximum(distance, nearest), path_loss)


def reported(kind: str, error: Array) -> Array:
    """Convert errors from :func:`errors` to the sign that is reported to users, which is measured minus expected."""
    model = MODELS[kind]
    return error if model is not None and model.is_decreasing else -error


def gradients(kind: str, separation: Array, height: Array, path_loss: PathLoss, nearest: float = 0.0) -> Array:
    """Return the derivatives (..., 2) of the measurement errors with respect to the vector between the two sensors.

    ``separation`` (..., 2) is that vector in meters: the first position minus the second. A bearing error also
    decreases with the heading of the first pose. That derivative is not included.
    """
    model, squared = MODELS[kind], np.sum(separation**2, axis=-1)
    if model is None:
        rotated = np.stack([-separation[..., 1], separation[..., 0]], axis=-1)
        return np.asarray(rotated / np.maximum(squared, max(nearest, NEAREST) ** 2)[..., None])
    distance = np.maximum(np.sqrt(squared + height**2), max(nearest, model.nearest))
    scaled = model.slope(distance, path_loss)[..., None] * separation
    return np.asarray(scaled / distance[..., None])


def residuals(problem: Problem, s: Scalars, poses: Array) -> Array:
    """Return the residuals (M,) of the measurements ``s`` at ``poses`` (N, 3), in standard deviations."""
    ends = se2.compose(poses[s.i], s.at_i), se2.compose(poses[s.j], s.at_j)
    return errors(s.kind, s.value, ends, s.height, problem.radio) / s.sigma


def displacement(prior: DensePrior, poses: Array) -> tuple[Array, Array]:
    """Return the deviation (3m,) of a prior's m poses from its linearization point, and the Jacobian (3m, 3m + 3).

    ``poses`` (N, 3) holds all poses of the graph. The last three columns of the Jacobian belong to the reference pose.
    """
    rotated = se2.rotation(-prior.relative[:, 2])
    x_ref, x = poses[prior.reference], poses[prior.members]
    relative = se2.between(x_ref, x)
    jacobian = np.zeros((len(x), 3, len(x) + 1, 3))
    each = np.arange(len(x))
    jacobian[each, :2, each, :2] = rotated @ se2.rotation(relative[:, 2])
    jacobian[:, :2, -1, :2] = -rotated
    jacobian[:, :2, -1, 2] = -np.einsum("mij,mj->mi", rotated, se2.quarter_turn(relative[:, :2]))
    jacobian[each, 2, each, 2], jacobian[:, 2, -1, 2] = 1.0, -1.0
    delta = se2.between(prior.relative, relative)
    if prior.pivots is not None:
        chord = np.einsum("mij,mj->mi", se2.rotation(delta[:, 2]), prior.pivots) - prior.pivots
        delta[:, :2] += chord - delta[:, 2:] * se2.quarter_turn(prior.pivots)
        jacobian[each, :2, each, 2] += se2.quarter_turn(chord)
        jacobian[:, :2, -1, 2] -= se2.quarter_turn(chord)
    return delta.ravel(), jacobian.reshape(delta.size, -1)


def weights(residual: Array, loss: Loss) -> Array:
    """Return the robust weights ρ'(e²) (M,) of whitened residuals. A weight of 1 means no down-weighting."""
    e = np.abs(residual)
    if loss.kernel.startswith("huber"):
        weight = np.minimum(1.0, loss.width / np.maximum(e, 1e-12))
    elif loss.kernel.startswith("cauchy"):
        weight = 1.0 / (1.0 + (e / loss.width) ** 2)
    else:
        return np.ones_like(e)
    return np.where(residual > 0, 1.0, weight) if loss.kernel.endswith("negative") else weight
