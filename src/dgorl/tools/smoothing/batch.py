"""Optimizes the poses of all groups together with the calibration and the noise levels, which are constant in time.

Each round optimizes the poses, eliminates them by a Schur complement, and takes a Gauss–Newton step of the parameters.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from math import sqrt
from typing import NamedTuple

import numpy as np

from dgorl.configuration import Configuration
from dgorl.errors import Undetermined
from dgorl.estimator.optimization.calibration.likelihood import find_evidence
from dgorl.estimator.optimization.calibration.priors import Provenance
from dgorl.estimator.optimization.calibration.tuning import CALIBRATION
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.sensors.models import Calibration, ParameterEvidence, Sensors, Source
from dgorl.estimator.sensors.obstacles import OBSTACLE_BIAS
from dgorl.estimator.sensors.range import OFFSET
from dgorl.estimator.store.view import MeasurementView
from dgorl.runtime.blas import one_blas_thread
from dgorl.tools.smoothing.calibration import estimate_parameters, hold_in_pair
from dgorl.tools.smoothing.causal import Paths
from dgorl.tools.smoothing.constrained import Linearization, constrain
from dgorl.tools.smoothing.graph import Fit, Graph, GraphBuilder
from dgorl.tools.smoothing.noise import Level, collect_evidence, current_level, estimate_levels, with_levels
from dgorl.tools.smoothing.tuning import SMOOTHING


class Priors(NamedTuple):
    """What the calibration is expected to be: the settings, and their provenance.

    ``sensors`` holds the calibration and the noise levels of the replay.
    """

    configuration: Configuration
    provenance: Provenance
    sensors: Sensors


@dataclass(frozen=True)
class Solution:
    """The estimate of one group. Its covariances come from ``linear``, which keeps a formation's rotation unknown."""

    builder: GraphBuilder
    graph: Graph
    fit: Fit
    linear: Linearization

    def find_evidence(self, select: Indices) -> ParameterEvidence | None:
        """Return the likelihood of the calibration, with the derivatives of the poses ``select`` (m,)."""
        return find_evidence(self.graph.view, *self.linear, select)

    @property
    def paths(self) -> Paths:
        """The estimated poses of each piece."""
        return self.graph.split(self.fit.poses)


@dataclass(frozen=True)
class Batch:
    """The solution of each group, with the calibration and noise levels at which it was found."""

    solutions: Sequence[Solution]
    sensors: Sensors
    levels: Mapping[Source, Level]


@one_blas_thread
def optimize_batch(
    view: MeasurementView, sensors: Sensors, priors: Priors, guesses: Sequence[tuple[GraphBuilder, Paths]]
) -> Batch:
    """Optimize the groups from their initial guesses and the calibration ``sensors``.

    A group whose graph leaves a pose undetermined is left out.
    """
    configuration, levels, is_final = view.configuration, dict[Source, Level](), False
    solutions: list[Solution] = []
    for rounds_left in reversed(range(SMOOTHING.max_rounds)):
        solutions = []
        for builder, paths in guesses:
            with suppress(Undetermined):
                solutions.append(_solve(view.with_sensors(sensors), builder, paths, levels))
        if is_final or not rounds_left or not solutions or not configuration.calibration:
            break
        guesses = [(solution.builder, solution.paths) for solution in solutions]
        calibration = sensors.calibration
        with suppress(Undetermined):  # The calibration then stays as it is.
            calibration = _calibrate(solutions, priors) or calibration
        if configuration.calibration is True:
            found = [e for each in solutions for e in collect_evidence(configuration, each.fit, each.graph.is_trusted)]
            levels = estimate_levels(configuration, found, sensors, priors.sensors)
        is_final = _largest_change(sensors, calibration, levels) < SMOOTHING.converged_sigmas
        sensors = with_levels(sensors, calibration, levels)
    return Batch(solutions, sensors, levels)


def _solve(view: MeasurementView, builder: GraphBuilder, paths: Paths, levels: Mapping[Source, Level]) -> Solution:
    spreads = (sqrt(level.white / level.variance) for source, level in levels.items() if source[0] == "range")
    graph = replace(builder.build(view, paths), spread=next(spreads, 1.0))
    fit = graph.fit(is_rough=not levels)
    poses, linear = constrain(fit.window, fit.poses)
    return Solution(builder, graph, fit._replace(poses=poses), linear)


def _calibrate(solutions: Sequence[Solution], priors: Priors) -> Calibration | None:
    """Return the calibration after one Gauss–Newton step, or None if the groups say nothing about it."""
    known, held, replay = [], [], priors.sensors.calibration
    for solution in solutions:
        if (evidence := solution.find_evidence(np.zeros(0, np.int64))) is None:
            continue
        if len(solution.graph.rows) + solution.builder.group.has_world < CALIBRATION.min_members_for_odometry:
            evidence = hold_in_pair(evidence)
            held += [each for each in evidence.parameters if each.name == OFFSET.name and each in replay.parameters]
        known.append(evidence)
    if not known:
        return None
    if OBSTACLE_BIAS in replay.parameters:  # A graph cannot tell the mean NLOS bias from its random part.
        held.append(OBSTACLE_BIAS)
    # The tracker models the slow errors of a link, so a pair keeps the offset of the replay.
    found = estimate_parameters(known, priors.configuration, priors.provenance)
    return replay.marginal(sorted(set(held))).completed_by(found)


def _largest_change(before: Sensors, calibration: Calibration, levels: Mapping[Source, Level]) -> float:
    """Return the largest change of a parameter or a noise level, in its standard deviations."""
    step = calibration.values - before.calibration.values_of(calibration.parameters)
    changes = [np.log(level.variance / current_level(before, s)) / level.relative_sigma for s, level in levels.items()]
    return float(np.abs([*step / np.sqrt(calibration.covariance.diagonal()), *changes]).max(initial=0.0))
