"""The posterior of the calibration parameters, given the measurements of a whole log.

Their prior is the mixture of ``estimator.calibration.priors``. Its combinations are too many to list, so their mean and
covariance are approximated one group of parameters at a time:

1. The likelihood and the other groups' priors give the information on the group without its own prior.
2. Each of the group's three standard deviations is weighted by its evidence.
3. The single standard deviation that pulls the group as far as this mixture replaces it. The extra variance of the
   mixture is added at the end.

The replacement has zero mean. Expectation propagation, whose replacements have a mean, creates false evidence where two
parameters explain the same effect.

Most parameters belong to one robot or one pair, and the prior links only those of one group. It is therefore applied
block by block.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import compress, groupby
from math import inf
from typing import NamedTuple

import numpy as np

from dgorl.configuration import Configuration
from dgorl.estimator.optimization.calibration.priors import NEGLIGIBLE, Provenance, mixture_prior
from dgorl.estimator.sensors.models import (
    GYRO_PARAMETERS,
    ODOMETRY_PARAMETERS,
    PARAMETERS,
    Calibration,
    Parameter,
    ParameterEvidence,
    group_of,
    prior_covariance,
    select,
)
from dgorl.estimator.sensors.range import OFFSET, RANGE_SCALE
from dgorl.estimator.sensors.rssi import EXPONENT, LEAST_EXPONENT
from dgorl.se2 import Array
from dgorl.tools.smoothing.matrices import BlockDiagonal, invert_definite
from dgorl.tools.smoothing.tuning import SMOOTHING

_HELD_IN_PAIRS = {*ODOMETRY_PARAMETERS, OFFSET.name} - {
    "speed_scale",
    "turn_scale",
    "spot_turn_scale",
    *GYRO_PARAMETERS,
}
"""The graph of two robots cannot calibrate these parameters. They could make the mirror image of the poses fit, and the
slow errors of a single link, which the graph lacks, would pass for an offset.
"""

TRIED_SHARES = np.linspace(0.0, 1.0, 33)
"""The logarithmic grid on which the replacement standard deviation of a group is found."""


class Group(NamedTuple):
    """Calibration parameters that share one mixture prior: all are accurate, all slightly wrong or all very wrong.

    ``spreads`` (L,) are their possible standard deviations in increasing order, in units of their prior. ``odds`` (C,
    L) is the probability of each in each of C cases, which say how well the team was calibrated. The case is unknown
    and common to all groups.
    """

    rows: slice
    spreads: Array
    odds: Array


def estimate_parameters(
    evidence: Sequence[ParameterEvidence],
    configuration: Configuration,
    provenance: Provenance = Provenance.UNKNOWN,
) -> Calibration:
    """Estimate the calibration parameters from their prior and the likelihoods ``evidence`` of separate robot groups.

    No measurement may contribute to two likelihoods.
    """
    evidence = [each for each in evidence if np.isfinite(each.information).all() and np.isfinite(each.gradient).all()]
    named = {parameter for each in evidence for parameter in each.parameters}
    parameters = tuple(sorted(named, key=lambda parameter: (_group_of(parameter), parameter)))
    if not parameters:
        return Calibration()
    prior = prior_covariance(parameters, configuration)
    if configuration.calibration == "priors":
        return Calibration(parameters, np.zeros(len(parameters)), prior)
    groups, sigma = list(_groups(parameters, configuration, provenance)), np.sqrt(prior.diagonal())
    root = BlockDiagonal([(g.rows, np.asarray(np.linalg.cholesky(prior[g.rows, g.rows]), float)) for g in groups])
    information, pull, at = _sum_evidence(evidence, parameters)
    # The mixture is solved in units of the prior.
    widest, drawn = _invert_information(root.transposed().transform(information), root.transposed().times(pull))
    mean, covariance = mixture_moments(widest, drawn, groups, np.array(provenance.value))
    far = sigma * [PARAMETERS[parameter.name].rarity for parameter in parameters]
    mean = np.clip(root.times(mean), -SMOOTHING.max_value_sigmas * far, SMOOTHING.max_value_sigmas * far)
    at = np.where(np.isnan(at), mean, at)
    longest = SMOOTHING.max_step_sigmas * far * [PARAMETERS[parameter.name].tail for parameter in parameters]
    values = np.clip(mean, at - longest, at + longest)  # the remainder widens the covariance
    if EXPONENT in named:  # the next round must linearize at the exponent that it really uses
        k = parameters.index(EXPONENT)
        values[k] = max(values[k], LEAST_EXPONENT - configuration.radio.path_loss_exponent)
    covariance = root.transform(covariance)
    if (remainder := mean - values).any():
        covariance += np.outer(remainder, remainder)
    released = frozenset(compress(parameters, root.transform_diagonal(widest) < sigma**2 / 4))
    speeds = values[[parameter.name == "speed_scale" for parameter in parameters]]
    if len(speeds) and RANGE_SCALE in named - released:
        k = parameters.index(RANGE_SCALE)
        covariance[k, k] += (SMOOTHING.range_scale_share * speeds.mean()) ** 2
    return Calibration(parameters, values, (covariance + covariance.T) / 2, released)


def hold_in_pair(evidence: ParameterEvidence) -> ParameterEvidence:
    """Return a likelihood without the evidence that two robots cannot give. Those parameters keep their prior."""
    is_free = np.array([parameter.name not in _HELD_IN_PAIRS for parameter in evidence.parameters])
    return evidence._replace(
        information=evidence.information * np.outer(is_free, is_free), gradient=evidence.gradient * is_free
    )


def _invert_information(information: Array, pull: Array) -> tuple[Array, Array]:
    """Return the covariance (p, p) under the widest prior and the information vector (p,), in units of the prior.

    Rounding or curvature can cause negative or excessive information in some direction, which is then removed. The
    eigenvalues are needed only in that case.
    """
    most, largest, identity = SMOOTHING.max_information, SMOOTHING.max_information_vector, np.eye(len(pull))
    if information.trace() < most and np.abs(pull).max() < most:
        with suppress(np.linalg.LinAlgError):
            np.linalg.cholesky(information + NEGLIGIBLE * identity)
            return invert_definite(information + (1.0 + NEGLIGIBLE) * identity), pull
    known, axes = np.linalg.eigh(information)
    drawn, known = pull @ axes * most / np.maximum(known, most), np.clip(known, 0.0, most)
    return axes / (1.0 + known) @ axes.T, axes @ np.clip(drawn, -largest * (1.0 + known), largest * (1.0 + known))


def _sum_evidence(evidence: Sequence[ParameterEvidence], parameters: Sequence[Parameter]) -> tuple[Array, Array, Array]:
    """Add up Gaussian likelihoods of p calibration parameters.

    Returns the information matrix (p, p), the information vector (p,), and the linearization point (p,), which is NaN
    for a parameter that no likelihood covers.
    """
    information = np.zeros((len(parameters), len(parameters)))
    pull, at = np.zeros(len(parameters)), np.full(len(parameters), np.nan)
    learned = np.array([PARAMETERS[parameter.name].odds < inf for parameter in parameters])
    for each in evidence:
        index = {parameter: k for k, parameter in enumerate(each.parameters)}
        rows = np.array([index.get(parameter, -1) for parameter in parameters])
        used = (rows >= 0) & learned
        information += select(each.information, np.where(used, rows, -1))
        pull[used] += (each.information @ each.at - each.gradient)[rows[used]]
        at[rows >= 0] = each.at[rows[rows >= 0]]
    return information, pull, at


def _group_of(parameter: Parameter) -> str:
    return group_of(parameter.name)


def _groups(parameters: Sequence[Parameter], configuration: Configuration, provenance: Provenance) -> Iterator[Group]:
    """Yield each group of calibration parameters that share a mixture prior. ``parameters`` must be sorted by group."""
    begin = 0
    for _, (first, *more) in groupby(parameters, _group_of):
        yield Group(slice(begin, begin + 1 + len(more)), *mixture_prior(first.name, configuration, provenance))
        begin += 1 + len(more)


def mixture_moments(widest: Array, pull: Array, groups: Sequence[Group], cases: Array) -> tuple[Array, Array]:
    """Return the mean (p,) and covariance (p, p) of parameters s with the likelihood exp(hᵀs − ½ sᵀΛs).

    ``widest`` (p, p) is (Λ + I)⁻¹ for the positive semi-definite Λ, and ``pull`` is h (p,). Every parameter is in one
    of ``groups``, which are in the order of their rows. Each has a Gaussian mixture prior. The mixture weights depend
    on how well the team was calibrated, and ``cases`` (C,) are the prior probabilities of these C possibilities.
    """
    prior = np.ones(len(pull))  # the information of the replacement priors
    votes = np.zeros((len(groups), len(cases)))  # log of each group's evidence for each case
    # Each group adds gain · diag(change) · gainᵀ to the covariance. These terms are applied once per pass.
    covariance, gains, changes = widest, np.zeros_like(widest), np.zeros(len(pull))
    for passes_left in reversed(range(SMOOTHING.mixture_passes)):
        wider, apart = np.zeros(len(pull)), []
        for k, (rows, spreads, odds) in enumerate(groups):
            # 1. In the eigenbasis of the information without the prior, all three covariances are diagonal.
            done = slice(rows.start)
            current = covariance[rows] + (gains[done, rows].T * changes[done]) @ gains[done]
            own, axes = np.linalg.eigh(current[:, rows])
            gain = gains[rows] = (axes / own).T @ current
            gained = 1.0 / own - prior[rows]
            known = np.maximum(gained, 0.0)
            drawn = gain @ pull
            # 2. The other groups give the probability of each case, and so the odds of the three shares.
            variances = 1.0 / (known + spreads[:, None] ** -2)
            likely = _shares((variances * drawn**2 + np.log(variances / spreads[:, None] ** 2)).sum(axis=1) / 2)
            weight = (cases * _shares(votes.sum(axis=0) - votes[k])) @ odds * likely
            weight, votes[k] = weight / weight.sum(), np.log(odds @ likely)
            # 3. All other unknowns follow the group as they are correlated with it.
            tried, pulled = (spreads[0] * (spreads[-1] / spreads[0]) ** TRIED_SHARES) ** 2, drawn**2 + 1e-6
            mixed = weight @ variances
            prior[rows] = 1.0 / np.interp(mixed @ pulled, 1.0 / (known + 1.0 / tried[:, None]) @ pulled, tried)
            new = 1.0 / (known + prior[rows])
            changes[rows] = new - own
            if not passes_left:
                wider[rows] = np.maximum(mixed - new, 0.0)
                apart.append((np.sqrt(weight)[:, None] * (variances - new) * drawn) @ gain)
        mean = covariance @ pull + (changes * (gains @ pull)) @ gains
        covariance = covariance + (gains.T * (changes + wider)) @ gains
    root = np.vstack(apart)  # type: ignore[possibly-undefined]
    return mean, covariance + root.T @ root  # type: ignore[possibly-undefined]


def _shares(logarithms: Array) -> Array:
    """Convert log probabilities to relative probabilities, of which the largest is 1."""
    return np.asarray(np.exp(logarithms - logarithms.max()))
