"""The prior of the calibration parameters.

Sensors are usually as configured and sometimes far off, so the prior is a mixture. Each group of parameters is
accurate, slightly off or far off, and the groups are linked by whether somebody has calibrated the team at all. The
search uses a Gaussian with the variance of that mixture.
"""

from collections.abc import Sequence
from enum import Enum
from math import inf, sqrt

import numpy as np

from dgorl.configuration import Configuration, supplied_names
from dgorl.estimator.optimization.calibration.tuning import CALIBRATION
from dgorl.estimator.sensors.height import HEIGHT_OFFSET
from dgorl.estimator.sensors.models import (
    CALIBRATION_GROUPS,
    PARAMETERS,
    Parameter,
    group_of,
    prior_covariance,
    supplied_groups,
)
from dgorl.estimator.sensors.priors import supplied_sigma
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.view import MeasurementView
from dgorl.se2 import Array
from dgorl.sensing.kinds import DEFAULT_BEARING_SIGMA, DEFAULT_RANGE_SIGMA


class Provenance(Enum):
    """How well the sensors appear to be calibrated, judging by which noise and calibration values the user supplied.

    Each value holds three prior probabilities: that the sensors are exactly as configured, calibrated or uncalibrated.
    """

    UNKNOWN = (0.0, 0.01, 0.99)
    """The usual case. A stated noise or a declared type says nothing about an offset or a scale."""
    DECLARED = (0.98, 0.01, 0.01)
    """All noise is stated, and the calibration of every sensor in use is supplied."""
    QUESTIONED = (0.0, 0.0, 1.0)
    """The user asks for a calibration. Presuming any parameter accurate would make its interval too narrow."""

    @property
    def shares(self) -> Array:
        """The standard deviations (3,) of an accurate, a slightly wrong and a very wrong calibration parameter.

        They are fractions of the parameter's nominal prior standard deviation.
        """
        if self is Provenance.QUESTIONED:
            return np.array([SHARES[1], *SHARES[1:]])
        return np.array([DECLARED_SHARE, *SHARES[1:]]) if self is Provenance.DECLARED else SHARES


SHARES = np.array([0.03, 0.3, 1.0])
"""The shares of its prior standard deviation that a parameter has if it is accurate, slightly off or far off."""

DECLARED_SHARE = 0.003
"""The share of an accurate parameter in a log that declares its sensors. Such a parameter is practically exact."""

ODDS = np.array([[0.99, 0.008, 0.002], [0.9, 0.08, 0.02], [0.1, 0.4, 0.5]])
"""The probability of each share for sensors that are exactly declared, calibrated and uncalibrated."""

SUPPLIED_ODDS = np.array([1.0, 0.2, 0.03])
"""Factors on the columns of ``ODDS`` for a parameter whose value was supplied, which is less likely to be off."""

NEGLIGIBLE = 1e-6
"""The factor by which prior odds are multiplied to practically rule a possibility out."""


def find_provenance(view: MeasurementView, now: float) -> tuple[Provenance, bool]:
    """Return how well calibrated the sensors appear from the supplied values, and whether to estimate shadowing."""
    sigmas = {kind: table.between(view.horizon(now), now, ends=False).sigma for kind, table in view.tables.items()}
    is_rssi_noise_unknown = len(sigmas["rssi"]) > 0 and view.given.radio.reciprocity is None
    # A declared RSSI noise holds in line of sight. Next to ranges, RSSI matters only where obstacles shadow the link.
    has_shadowing = is_rssi_noise_unknown or (len(sigmas["rssi"]) > 0 and len(sigmas["range"]) > 0)
    if is_rssi_noise_unknown or DEFAULT_RANGE_SIGMA in sigmas["range"] or DEFAULT_BEARING_SIGMA in sigmas["bearing"]:
        return Provenance.UNKNOWN, has_shadowing
    robots = {s.key.robot for s in view.segments if not s.key.beacon and s.key.begin < now}
    is_declared = all(view.covariance_since.get(robot, inf) < now for robot in robots)
    # A stated noise says nothing about a bias, so the user must also have supplied each sensor's calibration.
    needed = {CALIBRATION_GROUPS.get(kind) for kind, sigma in sigmas.items() if len(sigma)}
    if needed - {"path_loss"}:  # RSSI cannot calibrate odometry, so a wide prior would only add uncertainty.
        needed |= {"speed_scale", "turn_scale"}
    is_declared &= bool(needed) and needed <= supplied_groups(view.given)
    return Provenance.DECLARED if is_declared else Provenance.UNKNOWN, has_shadowing


def find_coarseness(view: MeasurementView, now: float) -> float:
    """Return by how many times the noise of the ranges exceeds that of UWB radios, or 1 if it does not.

    A radio's noise and its errors from multipath both grow as its bandwidth falls, as from UWB to WiFi.
    """
    sigmas = view.tables["range"].between(view.horizon(now), now, ends=False).sigma
    if not len(sigmas):
        return 1.0
    known = view.sensors.estimated_noise.get("range")
    noise = float(sigmas.mean()) * sqrt(max(known.white, 1.0) if known else 1.0)
    return max(noise / STATISTICS.sensors.largest_uwb_noise_m, 1.0)


def typical_rssi_noise(configuration: Configuration) -> tuple[float, float]:
    """Return the first guess of the variances of fading and shadowing in dB². A supplied ``sigma_db`` scales both."""
    fading, shadowing = CALIBRATION.typical_fading_db**2, CALIBRATION.typical_shadowing_db**2
    is_supplied = "radio.sigma_db" in supplied_names(configuration)
    factor = configuration.radio.sigma_db**2 / (fading + shadowing) if is_supplied else 1.0
    return factor * fading, factor * shadowing


def mixture_prior(name: str, configuration: Configuration, provenance: Provenance) -> tuple[Array, Array]:
    """Return the possible shares (L,) of a kind of parameter's nominal σ, and their odds (3, L) as in ``ODDS``."""
    model, is_supplied = PARAMETERS[name], group_of(name) in supplied_groups(configuration)
    odds = ODDS * (SUPPLIED_ODDS if is_supplied else 1.0)
    if model.odds == inf or name == HEIGHT_OFFSET or supplied_sigma(group_of(name), configuration) is not None:
        return np.ones(len(SHARES)), ODDS
    odds[:, 0] /= model.odds
    shares = model.rarity * provenance.shares
    if group_of(name) == "path_loss" and not is_supplied:  # The defaults describe no particular radio.
        odds[:, :-1] *= NEGLIGIBLE
    if model.tail > 1.0:
        rare = np.array([NEGLIGIBLE, *model.tail_odds]) * odds.sum(axis=1) * (SUPPLIED_ODDS[-1] if is_supplied else 1.0)
        shares, odds = np.append(shares, model.tail), np.column_stack([odds, rare])
    return shares, odds / odds.sum(axis=1, keepdims=True)


def expected_share(name: str, configuration: Configuration, provenance: Provenance) -> float:
    """Return the standard deviation of a kind of parameter under its mixture prior, as a share of the nominal one."""
    spreads, odds = mixture_prior(name, configuration, provenance)
    return sqrt(np.array(provenance.value) @ odds @ spreads**2)


def expected_covariance(parameters: Sequence[Parameter], configuration: Configuration, provenance: Provenance) -> Array:
    """Return the covariance (p, p) of the mixture prior of parameters."""
    shares = {name: expected_share(name, configuration, provenance) for name in {each.name for each in parameters}}
    factors = np.array([shares[parameter.name] for parameter in parameters])
    return np.asarray(prior_covariance(parameters, configuration) * np.outer(factors, factors))


def find_search_prior(view: MeasurementView, parameters: Sequence[Parameter], now: float) -> Array:
    """Return the covariance (p, p) of the prior with which the search estimates parameters at ``now`` seconds."""
    prior = expected_covariance(parameters, view.given, find_provenance(view, now)[0])
    of_radios = view.sensors.presumed_offsets(parameters).covariance_of(parameters)
    levels = {Parameter(HEIGHT_OFFSET, (robot,)): level for robot, level in view.sensors.levels.items()}
    return prior + of_radios + np.diag([levels.get(each, 0.0) ** 2 for each in parameters])
