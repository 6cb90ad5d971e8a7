"""A cheap test of whether new measurements could change the calibration, which avoids solving for it every 5 s.

The information on the parameters accumulates, because the marginalization priors include them. Skipping a solve
therefore loses nothing, and only delays an insignificant change.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from dgorl.estimator.calibration.tuning import CALIBRATION
from dgorl.estimator.sensors.models import PARAMETERS, Calibration, Parameter, ParameterEvidence
from dgorl.se2 import Array


class SolvedEvidence(NamedTuple):
    """A summary of the calibration problem at ``stamp`` seconds, kept to decide later whether to solve it again.

    For each parameter of each component, ``information`` holds the diagonal of the Hessian with
    the widest prior, and ``gradient`` holds the gradient of the measurements' cost at the solution.
    """

    stamp: float
    parameters: tuple[Parameter, ...]
    information: Array
    gradient: Array


def summarize_evidence(evidence: Sequence[ParameterEvidence], solution: Calibration, stamp: float) -> SolvedEvidence:
    """Return the information and gradient of each calibration parameter, evaluated at the values of ``solution``."""
    parameters = tuple(parameter for each in evidence for parameter in each.parameters)
    models = [PARAMETERS[parameter.name] for parameter in parameters]
    prior = np.array([model.common**2 + model.robot**2 + model.own**2 for model in models]) ** -1.0
    own = np.concatenate([each.information.diagonal().clip(0.0) for each in evidence])
    gradient = [each.gradient + each.information @ (solution.values_of(each.parameters) - each.at) for each in evidence]
    return SolvedEvidence(stamp, parameters, prior + own, np.concatenate(gradient))


def is_significant(new: SolvedEvidence, solved: SolvedEvidence | None) -> bool:
    """Return whether the information on the calibration has changed enough since it was last solved to solve it again.

    ``new`` and ``solved`` summarize it now and then, and must be evaluated at the same parameter values.
    """
    if solved is None or new.parameters != solved.parameters or new.stamp >= solved.stamp + CALIBRATION.max_skipped_s:
        return True
    moves = np.abs(new.gradient - solved.gradient) > CALIBRATION.significant_change_sigmas * np.sqrt(new.information)
    return bool((moves | (new.information > CALIBRATION.significant_information_factor * solved.information)).any())
