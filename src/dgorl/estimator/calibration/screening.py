"""A cheap test of whether new measurements could change the calibration, which avoids solving for it every 5 s.

The information on the parameters accumulates, because the marginalization priors include them. Skipping a solve
therefore loses nothing, and only delays an insignificant change. The test averages over all parameters of one name,
because one of several hundred always changes by chance. Solves become rarer as the information grows.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import compress
from math import log
from typing import NamedTuple

import numpy as np

from dgorl.estimator.calibration.tuning import CALIBRATION
from dgorl.estimator.sensors.models import PARAMETERS, Calibration, Parameter, ParameterEvidence
from dgorl.se2 import Array


class SolvedEvidence(NamedTuple):
    """A summary of the calibration problem at ``stamp`` seconds, kept to decide later whether to solve it again.

    For each parameter, ``information`` holds the diagonal of the measurements' Hessian, and ``gradient`` holds the
    gradient of their cost at the solution.
    """

    stamp: float
    parameters: tuple[Parameter, ...]
    information: Array
    gradient: Array


def summarize_evidence(evidence: Sequence[ParameterEvidence], solution: Calibration, stamp: float) -> SolvedEvidence:
    """Return the information and gradient of each calibration parameter, evaluated at the values of ``solution``."""
    index: dict[Parameter, int] = {}
    rows = [index.setdefault(parameter, len(index)) for each in evidence for parameter in each.parameters]
    own = [each.information.diagonal().clip(0.0) for each in evidence]
    gradient = [each.gradient + each.information @ (solution.values_of(each.parameters) - each.at) for each in evidence]
    sums = (np.asarray(np.bincount(rows, np.concatenate(each)), float) for each in (own, gradient))
    return SolvedEvidence(stamp, tuple(index), *sums)


def is_significant(new: SolvedEvidence, solved: SolvedEvidence | None) -> bool:
    """Return whether the information on the calibration has changed enough since it was last solved to solve it again.

    ``new`` and ``solved`` summarize it now and then, and must be evaluated at the same parameter values.
    """
    if solved is None or new.stamp >= solved.stamp + CALIBRATION.max_skipped_s:
        return True
    index = {parameter: k for k, parameter in enumerate(solved.parameters)}
    rows = np.array([index.get(parameter, -1) for parameter in new.parameters], np.int64)
    # Only the offset of a new pair can wait, because its robots and the other pairs already predict it.
    names = {parameter.name for parameter in solved.parameters}
    if any(len(each.robots) < 2 or each.name not in names for each in compress(new.parameters, rows < 0)):
        return True
    models = [PARAMETERS[parameter.name] for parameter in new.parameters]
    prior = np.array([model.common**2 + model.robot**2 + model.own**2 for model in models]) ** -1.0
    now, then = prior + new.information, prior + np.append(solved.information, 0.0)[rows]
    squares = (new.gradient - np.append(solved.gradient, 0.0)[rows]) ** 2 / now
    has_grown = largest_mean(new.parameters, np.log(now / then)) > log(CALIBRATION.significant_information_factor)
    return has_grown or largest_mean(new.parameters, squares) > CALIBRATION.significant_change_sigmas**2


def largest_mean(parameters: Sequence[Parameter], values: Array) -> float:
    """Average the ``values`` (p,) over the parameters of each name, and return the largest mean."""
    names: dict[str, int] = {}
    rows = [names.setdefault(parameter.name, len(names)) for parameter in parameters]
    return float((np.bincount(rows, values) / np.bincount(rows)).max(initial=0.0))
