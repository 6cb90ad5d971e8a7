"""The calibration parameters that each hypothesis estimates for itself.

A wrong arrangement can absorb the scale error of a wheel or the offset of a radio, and then fits better than the true
one. These parameters are therefore variables of the graph on which hypotheses are optimized and weighed. They change
its factors linearly. Only confirmed robots narrow their prior, so that no doubtful solution prejudices a hypothesis.
"""

from collections.abc import Collection
from dataclasses import dataclass, replace
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.calibration.effects import GraphParameters, find_parameters
from dgorl.estimator.optimization.calibration.priors import find_search_prior
from dgorl.estimator.optimization.graph.window import Window
from dgorl.estimator.optimization.problem import Problem
from dgorl.estimator.sensors.models import MOTION_PARAMETERS, OFFSETS, Calibration
from dgorl.estimator.sensors.priors import presumed_model, spread_of
from dgorl.estimator.sensors.range import OFFSET
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.view import MeasurementView
from dgorl.se2 import Array

_KINDS = ("range", "bearing")
"""The measurements that are accurate enough to reveal these parameters within a search."""

_NAMES = {*MOTION_PARAMETERS, *(OFFSETS[kind].name for kind in _KINDS)} - {"creep", "turn_asymmetry"}
"""The parameters that a hypothesis estimates: the scales, the causes of heading drift, and the offsets."""


@dataclass(frozen=True)
class OwnCalibration(GraphParameters):
    """The p parameters of a graph. Their values are deviations from ``shared``, with which the graph was built.

    The value of a scale is a relative change, so that the odometry is linear in it.
    """

    shared: Calibration
    expected: Calibration
    information: Array
    """The mean and the information matrix (p, p) of the prior."""
    presumed: Calibration
    """The offsets of the links that a calibration has not estimated."""

    @cached_property
    def is_offset(self) -> NDArray[np.bool_]:
        """Which parameters (p,) are range offsets."""
        return np.array([parameter.name == OFFSET.name for parameter in self.parameters])

    @cached_property
    def _is_scale(self) -> NDArray[np.bool_]:
        return np.array([parameter.name.endswith("_scale") for parameter in self.parameters], bool)

    def values_of(self, calibration: Calibration) -> Array:
        """Return the values (p,) that give this calibration."""
        complete = calibration.completed_by(self.presumed)
        change = complete.values_of(self.parameters) - self.shared.values_of(self.parameters)
        change[self._is_scale] = np.expm1(change[self._is_scale])
        return change

    def calibration_at(self, values: Array) -> Calibration:
        """Return the shared calibration with these values (p,) applied."""
        change = np.where(self._is_scale, np.log(np.maximum(1.0 + values, SEARCH.least_scale)), values)
        return self.shared.with_values(self.parameters, self.shared.values_of(self.parameters) + change)

    def apply(self, problem: Problem, values: Array) -> Problem:
        """Return the problem of a full graph with the parameters fixed at these values (p,)."""
        i, j, delta, information = problem.odometry
        scalars = tuple(
            s if effects is None else replace(s, value=s.value + effects.change(values)[:, 4])
            for s, effects in zip(problem.scalars, self.scalars, strict=True)
        )
        delta = delta + self.odometry.change(values)[:, :3]
        return replace(problem, odometry=(i, j, delta, information), scalars=scalars)


def without_own(calibration: Calibration) -> Calibration:
    """Return a calibration in which the parameters that hypotheses estimate have their configured values."""
    own = [parameter for parameter in calibration.parameters if parameter.name in _NAMES]
    return without_offsets(calibration.with_values(own, np.zeros(len(own))))


def without_offsets(calibration: Calibration) -> Calibration:
    """Return a calibration without any estimate of the range offsets."""
    return calibration.marginal([each for each in calibration.parameters if each.name != OFFSET.name])


def can_calibrate(view: MeasurementView, segments: int) -> bool:
    """Return whether the hypotheses about so many segments estimate their own calibration."""
    return bool(view.configuration.calibration) and segments <= SEARCH.max_calibrated_segments


def find_own_calibration(
    view: MeasurementView, window: Window, now: float, further: Collection[str] = ()
) -> OwnCalibration | None:
    """Return the parameters that the hypotheses of a window estimate, or None if they share one calibration.

    ``further`` names kinds of parameters that a search does not need.
    """
    if not can_calibrate(view, len(window.layout)) or not any(s.kind in _KINDS for s in window.problem.scalars):
        return None
    found = find_parameters(window, {*_NAMES, *further}, window.problem.initial)
    presumed = view.sensors.presumed_offsets(found.parameters)
    prior = find_search_prior(view, found.parameters, now)
    expected = _narrow_by_learned(Calibration(found.parameters, presumed.values_of(found.parameters), prior), view, now)
    information = np.asarray(np.linalg.inv(expected.covariance), float)
    shared = view.sensors.calibration.completed_by(presumed)
    return OwnCalibration(found.parameters, found.odometry, found.scalars, shared, expected, information, presumed)


def _narrow_by_learned(prior: Calibration, view: MeasurementView, now: float) -> Calibration:
    """Return a prior with what the tracker learned about the odometry of confirmed robots, and its drift since then."""
    values = prior.values.copy()
    covariance = prior.covariance.copy()
    for robot, learned in view.sensors.learned.items():
        odometry = presumed_model(STATISTICS, view.given, robot)
        drifted = max(now - learned.stamp, 0.0) / STATISTICS.drift_time_s
        for parameter, (mean, tracked) in learned.of_robot(robot).items():
            if parameter not in prior.parameters:
                continue
            k = prior.parameters.index(parameter)
            drift = drifted * spread_of(parameter.name, odometry, STATISTICS, view.given).own ** 2
            variance = STATISTICS.optimism_factor * tracked + drift
            if 0.0 < variance < covariance[k, k]:
                values[k] = mean
                covariance[k, :] = covariance[:, k] = 0.0
                covariance[k, k] = variance
    return Calibration(prior.parameters, values, covariance)


def with_own_calibration(view: MeasurementView, calibration: Calibration | None) -> MeasurementView:
    """Return the view with the calibration of a hypothesis, if that has one."""
    return view if calibration is None else view.with_sensors(view.sensors.with_calibration(calibration))
