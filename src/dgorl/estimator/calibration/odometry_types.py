"""Finds the quality of each robot's odometry, by comparing the likelihood of a few noise models.

The likelihood is that of all innovations in a sliding window, and older windows fade. A declared odometry type is only
the prior. Robots that are declared alike probably are alike, so their models are changed together. One robot at a time
is also tested on its own, which finds one that differs.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from functools import cache
from typing import Any, NamedTuple

import numpy as np

from dgorl.configuration import Configuration, Motion, OdometryType, supplied_names
from dgorl.estimator.calibration.tuning import CALIBRATION
from dgorl.estimator.graph.tuning import GRAPH
from dgorl.estimator.graph.window import Window
from dgorl.estimator.optimization import native
from dgorl.estimator.sensors.odometry import ODOMETRY_MODELS, declared_type, motion_settings
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.se2 import Array


class NoiseModel(NamedTuple):
    """The noise of an odometry type, or that of undeclared odometry with its standard deviations ``widened``."""

    name: str
    type: OdometryType | None
    prior: float
    """The probability that a robot has this model if it is not the declared one."""
    widened: float = 1.0


MODELS = (
    *(
        NoiseModel(name, name, 0.05 if name in ("gyro_aided", "visual_inertial") else 0.2)
        for name in ODOMETRY_MODELS
        if name not in (None, "ackermann")  # A car has the noise of a differential drive.
    ),
    NoiseModel("generic", None, 0.25),
    NoiseModel("poor", None, 0.04, 2.5),
    NoiseModel("very_poor", None, 0.01, 6.0),
)

MODEL_SPACING = 0.25
"""The relative error of a standard deviation that remains because there are only a few models."""

_PRIOR = np.array([model.prior for model in MODELS])


class OdometryFit(NamedTuple):
    """What is known about the noise of one robot's odometry. The arrays (K,) have one entry for each of ``MODELS``."""

    together: Array
    """The fading log likelihood if all robots that are declared alike have that model."""
    alone: Array
    """The fading log likelihood if only this robot changes to that model."""
    model: NoiseModel
    """The most probable model."""
    factors: tuple[float, float, float]
    """The factors on the configured variances in x, y and heading."""
    spread: tuple[float, ...]
    """The relative uncertainty of the standard deviations that they give."""
    repeats: int = 0
    """How many tests in a row have confirmed the factors."""

    @property
    def is_overruled(self) -> bool:
        """Whether the odometry is clearly noisier than configured."""
        return max(self.factors) > CALIBRATION.overruling_variance_factor


def fit_odometry_types(
    store: MeasurementStore,
    window: Window,
    poses: Array,
    now: float,
    before: Mapping[str, OdometryFit],
    *,
    is_settled: bool = False,
) -> dict[str, OdometryFit]:
    """Return the updated fits of some robots of a window that ends at ``now`` seconds, and whose optimum is ``poses``.

    Successive windows overlap, so the tests take turns. The short windows of a component that ``is_settled`` are
    tested only if they do not overlap. Raises Undetermined if a pose is undetermined.
    """
    configuration, is_large = store.given, len(window.layout) > GRAPH.max_joint_segments
    stride = CALIBRATION.large_team_turns if is_large else CALIBRATION.settled_turns if is_settled else 1
    turn, wait = divmod(int(now // CHECKPOINT_INTERVAL), stride)
    if wait or not configuration.motion.learned_noise:
        return {}
    newest = {key.robot: key for key in window.layout if not key.beacon and window.has_moved(key)}
    if not newest:
        return {}
    options = {robot: _factors(store, robot, store.core_of(key).uses_gyro(now)) for robot, key in newest.items()}
    i, j = window.problem.robot_odometry[:2]
    owner = np.array([key.robot for key in window.layout])[window.owner[i]]

    def likelihood(robots: Collection[str], earlier: Array, weight: float) -> Array:
        factors = np.ones((len(MODELS), len(i), 3))
        for robot in robots:
            factors[:, owner == robot] = (options[robot] / store.sensors.odometry_noise(robot))[:, None]
        found = native.graph(window.problem).odometry_noise_evidence(poses, i, j, factors.reshape(-1, 3))
        found = np.maximum(found - found.max(), -CALIBRATION.max_odometry_evidence)
        return np.asarray(CALIBRATION.odometry_fading * earlier + weight * found)

    nothing = np.zeros(len(MODELS))
    together = {robot: before[robot].together if robot in before else nothing for robot in newest}
    alone = {robot: before[robot].alone if robot in before else nothing for robot in newest}
    groups: dict[OdometryType | None, list[str]] = {}
    for robot in newest:
        groups.setdefault(declared_type(configuration, robot), []).append(robot)
    weight = 1.0 if is_settled else CALIBRATION.overlapping_window_weight
    for group in groups.values():
        together |= dict.fromkeys(group, likelihood(group, together[group[0]], weight))
    if not is_large:
        robot = list(newest)[turn % len(newest)]
        alone[robot] = likelihood([robot], alone[robot], 1.0)
    fits = {}
    for robot in newest:
        fit = _choose(declared_type(configuration, robot), together[robot], alone[robot], options[robot])
        is_repeated = robot in before and before[robot].factors == fit.factors
        fits[robot] = fit._replace(repeats=before[robot].repeats + 1) if is_repeated else fit
    return fits


def has_converged(configuration: Configuration, fits: Mapping[str, OdometryFit], robots: Iterable[str]) -> bool:
    """Return whether the odometry noise of these robots has stopped changing, or is not estimated at all."""
    repeats = min((fits[robot].repeats for robot in robots if robot in fits), default=0)
    is_estimated = configuration.calibration is True and configuration.motion.learned_noise
    return repeats >= CALIBRATION.settled_turns or not is_estimated


def _choose(declared: OdometryType | None, together: Array, alone: Array, options: Array) -> OdometryFit:
    """Return a robot's fit. Each factor is an upper quantile, because too little noise does more harm."""
    noise = ODOMETRY_MODELS[declared].motion
    is_declared = np.array([ODOMETRY_MODELS[model.type].motion == noise and model.widened == 1.0 for model in MODELS])
    trust = CALIBRATION.declared_type_probability if declared else 0.0
    prior = trust * is_declared + (1 - trust) * _PRIOR
    of_group = _normalized(prior, together)
    posterior = _normalized(of_group + CALIBRATION.odd_robot_probability * prior, alone)
    order = np.argsort(options, axis=0, kind="stable")
    ordered, below = np.take_along_axis(options, order, axis=0), posterior[order].cumsum(axis=0)
    raised, lowered = (ordered[(below >= q).argmax(axis=0), range(3)] for q in CALIBRATION.odometry_noise_quantiles)
    x, y, heading = np.maximum(raised, np.minimum(lowered, 1.0)).tolist()
    spread = np.sqrt(posterior @ np.log(options / (x, y, heading)) ** 2 / 4 + MODEL_SPACING**2)
    best = int(posterior.argmax())
    model = MODELS[best]._replace(name=declared, type=declared) if declared and is_declared[best] else MODELS[best]
    return OdometryFit(together, alone, model, (x, y, heading), tuple(spread.tolist()))


def _normalized(prior: Array, log_likelihood: Array) -> Array:
    weight = prior * np.exp(log_likelihood - log_likelihood.max())
    return np.asarray(weight / weight.sum())


def _factors(store: MeasurementStore, robot: str, has_gyro: bool) -> Array:
    """Return the factors (K, 3) that turn a robot's configured variances into those of each model.

    A noise that the user has supplied is only ever raised.
    """
    factors = _model_variances(has_gyro) / _typical_variances(motion_settings(store.given, robot), has_gyro)
    is_supplied = any(name.startswith("motion.") and "_per_" in name for name in supplied_names(store.given))
    return np.maximum(factors, 1.0) if is_supplied else factors


@cache
def _model_variances(has_gyro: bool) -> Array:
    """Return the variances (K, 3) of a typical drive under each model."""
    found = []
    for model in MODELS:
        rates: dict[str, Any] = dict(ODOMETRY_MODELS[model.type].motion)
        found.append(model.widened**2 * _typical_variances(replace(Motion(), **rates), has_gyro))
    return np.array(found)


def _typical_variances(m: Motion, has_gyro: bool) -> Array:
    """Return the variances (3,) in x, y and heading of a typical drive of one meter."""
    seconds, turn = CALIBRATION.typical_seconds_per_metre, CALIBRATION.typical_turn_per_metre
    heading = m.heading_per_second**2 * seconds + m.heading_per_radian**2 * turn + m.heading_per_metre**2
    if has_gyro:
        heading = m.gyro_per_second**2 * seconds + m.gyro_per_radian**2 * turn
    resting = m.position_per_second**2 * seconds
    return np.maximum([resting + m.forward_per_metre**2, resting + m.lateral_per_metre**2, heading], 1e-12)
