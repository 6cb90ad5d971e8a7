"""The estimated calibration and noise of a checkpoint, in the units that users see."""

from collections.abc import Iterator
from math import inf, sqrt

import numpy as np

from dgorl.body_settings import declared_type
from dgorl.configuration import Configuration
from dgorl.estimate import LearnedParameter, TeamCalibration
from dgorl.estimator.optimization.calibration.tuning import CALIBRATION
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.sensors.models import PARAMETERS
from dgorl.estimator.sensors.obstacles import OBSTACLE_BIAS
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.sensing.kinds import BY_NAME


def calibration_of(checkpoint: Checkpoint, configuration: Configuration) -> TeamCalibration | None:
    """Return the estimated sensor calibration in user-facing units, or None if nothing has been estimated."""
    known = checkpoint.calibration
    radio = configuration.radio
    if not known.parameters and not checkpoint.noise:
        return None
    configured = {
        "rssi_at_1m": radio.rssi_at_1m_dbm,
        "path_loss_exponent": radio.path_loss_exponent,
        OBSTACLE_BIAS.name: STATISTICS.obstacles.nlos_bias_m,
    }
    estimated = [parameter for parameter in known.parameters if PARAMETERS[parameter.name].odds < inf]
    names = [parameter.name for parameter in estimated]
    values = known.values_of(estimated)
    scale = np.array([name.endswith("_scale") for name in names], dtype=bool)
    values = np.where(scale, np.exp(values), values + [configured.get(name, 0.0) for name in names])
    slope = np.where(scale, values, 1.0)
    covariance = known.covariance_of(estimated) * np.outer(slope, slope)
    parameters = (
        LearnedParameter(*parameter, value, sigma, parameter in known.released)
        for parameter, value, sigma in zip(
            estimated, values.tolist(), np.sqrt(np.diag(covariance)).tolist(), strict=True
        )
    )
    types = {
        robot: _name_odometry(configuration, robot, max(noise.position, noise.heading))
        for robot, noise in sorted(checkpoint.odometry.items())
    }
    return TeamCalibration(checkpoint.stamp, tuple(parameters), tuple(_noise(checkpoint)), covariance, types)


def _name_odometry(configuration: Configuration, robot: str, factor: float) -> str:
    """Return a robot's declared odometry type, unless its noise is much larger than that type's."""
    declared = declared_type(configuration, robot)
    names = (declared,) * (declared is not None) + ("generic", "poor", "very_poor")
    return str(names[min(max(round(np.log2(factor)), 0), len(names) - 1)])


def _noise(checkpoint: Checkpoint) -> Iterator[LearnedParameter]:
    """Yield each noise as a factor on the configured standard deviation. All pairs share that of a measurement."""
    for name in ("heading", "position"):
        for robot, each in sorted(checkpoint.odometry.items()):
            factor = getattr(each, name)
            yield LearnedParameter(f"{name}_noise", (robot,), factor, factor * each.spread, each.spread < 0.5)
    pairs = sorted((min(e.a, e.b), max(e.a, e.b)) for e in checkpoint.formation.edges) if checkpoint.formation else []
    for kind, noise in sorted(checkpoint.noise.items()):
        factor = sqrt(noise.total)
        is_known = noise.samples >= CALIBRATION.min_scatter_differences
        ends = sorted([*pairs, *(pair[::-1] for pair in pairs if BY_NAME[kind].directed)])
        for robots in [()] if kind == "rssi" and noise.slow else ends:
            yield LearnedParameter(f"{kind}_noise", robots, factor, factor / sqrt(2 * noise.samples + 4), is_known)
