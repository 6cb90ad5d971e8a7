"""The calibration of a whole log combines evidence, and keeps the configured values until it contradicts them."""

from itertools import product

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from dgorl.configuration import Configuration, Priors, Ranging
from dgorl.estimator.optimization.calibration.priors import ODDS, SHARES
from dgorl.estimator.sensors.models import (
    ODOMETRY_PARAMETERS,
    Parameter,
    ParameterEvidence,
    prior_covariance,
    supplied_groups,
)
from dgorl.tools.smoothing.calibration import Group, estimate_parameters, mixture_moments

DEFAULT = Configuration()
BIASES = tuple(Parameter("range_bias", pair) for pair in (("a", "b"), ("a", "c"), ("b", "c")))


def bias_evidence(values: list[float], sigma: float, at: float = 0.0) -> ParameterEvidence:
    """Return independent measurements of the biases as a quadratic form around ``at``."""
    information = np.eye(3) / sigma**2
    start = np.full(3, at)
    return ParameterEvidence(BIASES, start, information, information @ (start - values))


def test_unbiased_sensors_are_estimated_as_unbiased() -> None:
    result = estimate_parameters([bias_evidence([0.02, -0.01, 0.0], 0.1)], DEFAULT)
    assert np.abs(result.values).max() < 0.02
    assert np.sqrt(np.diag(result.covariance)).max() < 0.1


def test_large_biases_are_estimated() -> None:
    """The estimate converges over several rounds, and its covariance covers the remaining error."""
    true = np.array([0.4, 0.35, 0.5])
    result = estimate_parameters([bias_evidence(true.tolist(), 0.05)], DEFAULT)
    assert (np.abs(result.values - true) < 2 * np.sqrt(np.diag(result.covariance))).all()
    result = estimate_parameters([bias_evidence(true.tolist(), 0.05, at=float(result.values.min()))], DEFAULT)
    np.testing.assert_allclose(result.values, true, atol=0.03)


def test_a_configured_value_needs_more_evidence_to_change() -> None:
    evidence = [bias_evidence([0.15, 0.12, 0.1], 0.1)]
    unconfigured, configured = (
        estimate_parameters(evidence, c) for c in (DEFAULT, Configuration(ranging=Ranging(offset=0.1)))
    )
    assert 0.0 < configured.values.mean() < unconfigured.values.mean()
    assert supplied_groups(DEFAULT) == frozenset()


def test_an_unmeasured_pair_gets_a_bias_similar_to_the_others() -> None:
    """A bias of 0.4 m on three pairs suggests an antenna delay, which probably affects a fourth pair too."""
    unmeasured = Parameter("range_bias", ("c", "d"))
    known = bias_evidence([0.4, 0.4, 0.4], 0.02)
    no_evidence = ParameterEvidence((unmeasured,), np.zeros(1), np.zeros((1, 1)), np.zeros(1))
    result = estimate_parameters([known, no_evidence], DEFAULT)
    assert 0.2 < result.value("range_bias", "c", "d") < 0.4
    assert result.covariance_of([unmeasured])[0, 0] > 0.05**2


@pytest.mark.parametrize("at", [0.0, 0.3])
def test_evidence_adds_up_at_any_linearization_point(at: float) -> None:
    values, sigma = [0.3, 0.2, 0.4], 0.1
    both = estimate_parameters([bias_evidence(values, sigma, at), bias_evidence(values, sigma)], DEFAULT)
    once = estimate_parameters([bias_evidence(values, sigma / np.sqrt(2))], DEFAULT)
    np.testing.assert_allclose(both.values, once.values)
    np.testing.assert_allclose(both.covariance, once.covariance)


def test_invalid_evidence_gives_finite_and_bounded_estimates() -> None:
    """A window that is far from its optimum can produce such evidence."""
    limit = 10 * np.sqrt(np.diag(prior_covariance(BIASES)))
    for information, gradient in (
        (np.diag([-1e6, 1.0, 1e9]), np.full(3, 1e9)),
        (np.zeros((3, 3)), np.full(3, -1e12)),
        (np.full((3, 3), np.nan), np.zeros(3)),
    ):
        result = estimate_parameters([ParameterEvidence(BIASES, np.zeros(3), information, gradient)], DEFAULT)
        assert np.isfinite(result.values).all()
        assert (np.abs(result.values) <= limit[: len(result.values)] + 1e-12).all()
        assert (np.linalg.eigvalsh(result.covariance) > -1e-12).all()


def test_a_wider_prior_follows_the_evidence_more_closely() -> None:
    evidence = [bias_evidence([0.3, 0.3, 0.3], 0.2)]
    less, more = (
        estimate_parameters(evidence, Configuration(priors=Priors(range_bias=sigma))) for sigma in (0.05, 1.0)
    )
    # An antenna delay is often three times its prior σ, so even the narrow prior follows almost half of the way.
    assert less.values.mean() < 0.15 < 0.2 < more.values.mean()


def test_range_biases_are_strongly_correlated_in_the_prior() -> None:
    covariance = prior_covariance(BIASES)
    correlation = covariance / np.sqrt(np.outer(np.diag(covariance), np.diag(covariance)))
    assert (correlation > 0.7).all()


def test_priors_mode_ignores_the_evidence() -> None:
    """With `calibration: priors`, parameters keep their configured values and their prior covariance."""
    far = [bias_evidence([1.0, 1.0, 1.0], 0.01)]
    estimated = estimate_parameters(far, Configuration())
    priors_only = estimate_parameters(far, Configuration(calibration="priors"))
    assert priors_only.parameters == estimated.parameters
    assert np.all(priors_only.values == 0.0)
    assert np.all(estimated.values > 0.3)
    np.testing.assert_allclose(priors_only.covariance, prior_covariance(priors_only.parameters))


def test_parameters_with_weak_evidence_are_not_released() -> None:
    assert not estimate_parameters([bias_evidence([0.0, 0.0, 0.0], 10.0)], DEFAULT).released
    assert estimate_parameters([bias_evidence([0.0, 0.0, 0.0], 0.05)], DEFAULT).released == set(BIASES)


@pytest.mark.parametrize("seed", range(8))
def test_moments_approximate_the_exact_mixture(seed: int) -> None:
    rng, cases = np.random.default_rng(seed), np.array([0.6, 0.4])
    jacobian = rng.normal(size=(12, 6))
    information = jacobian.T @ jacobian
    information_vector = information @ rng.normal(0.0, rng.choice(SHARES, 3).repeat(2)) + rng.normal(size=12) @ jacobian
    total, first, second = 0.0, np.zeros(6), np.zeros(6)
    for chosen in map(list, product(range(3), repeat=3)):
        sigma = SHARES[chosen].repeat(2)
        posterior = np.linalg.inv(information + np.diag(sigma**-2))
        weight = cases @ ODDS[1:, chosen].prod(axis=1) * np.exp(information_vector @ posterior @ information_vector / 2)
        weight *= np.linalg.det(posterior) ** 0.5 / sigma.prod()
        total += weight
        first += weight * posterior @ information_vector
        second += weight * (np.diag(posterior) + (posterior @ information_vector) ** 2)
    sigma = np.sqrt(second / total - (first / total) ** 2)
    mean, covariance = mixture_moments(
        np.linalg.inv(information + np.eye(6)),
        information_vector,
        [Group(slice(k, k + 2), SHARES, ODDS[1:]) for k in (0, 2, 4)],
        cases,
    )
    assert (np.abs(mean - first / total) < 0.5 * sigma).all()
    np.testing.assert_allclose(np.sqrt(np.diag(covariance)), sigma, rtol=0.35)


@given(st.integers(0, 2**32), st.floats(-5.0, 20.0), st.floats(-5.0, 40.0), st.integers(1, 30))
def test_arbitrary_evidence_gives_a_valid_covariance(seed, information_exponent, gradient_exponent, rank) -> None:
    parameters = (*BIASES, *(Parameter(name, (robot,)) for name in ODOMETRY_PARAMETERS for robot in "abc"))
    rng, p = np.random.default_rng(seed), len(parameters)
    root = rng.normal(size=(p, rank)) * 10.0 ** (information_exponent * rng.uniform(size=rank))
    result = estimate_parameters(
        [ParameterEvidence(parameters, np.zeros(p), root @ root.T, 10.0**gradient_exponent * rng.normal(size=p))],
        DEFAULT,
    )
    assert np.isfinite(result.values).all()
    assert np.linalg.eigvalsh(result.covariance)[0] > -1e-10


@given(st.integers(0, 2**32))
def test_nearly_collinear_parameter_groups_do_not_diverge(seed: int) -> None:
    """Under the widest prior, the mean is at least as probable as zero, as it is for every mixture component."""
    rng = np.random.default_rng(seed)
    jacobian = np.tile(rng.normal(0.0, 3.0, (6, 3)), 3) + rng.normal(size=(6, 9))
    information, information_vector = jacobian.T @ jacobian, rng.normal(0.0, 2.0, 6) @ jacobian
    mean, _ = mixture_moments(
        np.linalg.inv(information + np.eye(9)),
        information_vector,
        [Group(slice(k, k + 3), SHARES, ODDS[1:]) for k in (0, 3, 6)],
        np.ones(2) / 2,
    )
    assert mean @ (information + np.eye(9)) @ mean <= information_vector @ mean + 1e-9
