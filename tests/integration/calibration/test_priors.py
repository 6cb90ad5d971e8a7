"""The tracker and the factor graphs have the same priors, and the settings mean what the reference says."""

from dataclasses import fields, replace

import numpy as np
import pytest
from benchmarks.scoring import run, score

import dgorl
from dgorl import Configuration, Priors, Range
from dgorl.cli.commands.config import field_docstrings
from dgorl.configuration import MAX_PRIOR, NAMED_SECTIONS, merge
from dgorl.errors import ConfigurationError
from dgorl.estimator.optimization.calibration.priors import Provenance, expected_covariance
from dgorl.estimator.sensors.extreme_priors import explain_divergence
from dgorl.estimator.sensors.models import PARAMETERS, Calibration, Parameter, prior_covariance
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.tracking.model import build_model
from dgorl.estimator.tracking.priors import Circumstances
from dgorl.sensing.height_offsets import USUAL_SIGMA_M
from tests.support.site_maps import map_of
from tests.support.teams import simulated

SIGMAS = sorted({each.name for each in fields(Priors)} - {"path_loss_db"})
POSITIVE = [name for name in vars(Priors()) if name != "height_offset"]
"""The height offset's σ is 0 by default, and has its own limit. See estimate/test_height_offsets.py."""


def tracker_priors(configuration, provenance=Provenance.UNKNOWN):
    keys = [SegmentKey(beacon=False, robot=name, epoch=0, begin=0.0) for name in "abcd"]
    model = build_model(configuration, keys, Circumstances(provenance, False, True, frozenset()), {})
    return model.for_graph(model.extend(Calibration(), list(model.priors)), set("abcd"))


@pytest.mark.parametrize("name", SIGMAS)
@pytest.mark.parametrize("provenance", [Provenance.UNKNOWN, Provenance.DECLARED])
@pytest.mark.parametrize("more", [{}, {"odometry": "skid_steer"}, {"motion": {"linear_scale": 1.1, "lag": 0.1}}])
def test_a_supplied_prior_is_that_standard_deviation_everywhere(name, provenance, more):
    configuration = Configuration(priors={name: 0.03}, **more)
    owners = {"range_bias": [("a", "b"), ("c", "d")], "range_scale": [()]}.get(name, [("a",)])
    parameters = [Parameter(name, each) for each in owners]
    for covariance in (
        tracker_priors(configuration, provenance).covariance_of(parameters),
        expected_covariance(parameters, configuration, provenance),
        prior_covariance(parameters, configuration),
    ):
        assert covariance[0, -1] == pytest.approx(0.03**2)


@pytest.mark.parametrize("name", sorted(PARAMETERS.keys() - {"range_scale"}))
def test_a_graph_has_the_priors_of_the_tracker(name):
    """Commands have one model. The tracker keeps a pair's own offset with its link, so two pairs are compared."""
    configuration = Configuration(odometry="commanded", site_map=map_of(), priors={"height_offset": 1.5})
    tracked = tracker_priors(configuration)
    own = [each for each in tracked.parameters if each.name == name]
    own = own[: max(len(own[0].robots), 1)]
    assert prior_covariance(own, configuration)[0, -1] == pytest.approx(tracked.covariance_of(own)[0, -1])


@pytest.mark.parametrize("name", SIGMAS)
def test_the_reference_gives_the_default_of_each_prior(name):
    text, sensors = field_docstrings(Priors)[name], STATISTICS.sensors
    if hasattr(STATISTICS.odometry_models.poor, name):
        sigmas = [getattr(each, name) for each in vars(STATISTICS.odometry_models).values()]
        assert f"it is {min(sigmas)} to {max(sigmas)}, depending on the odometry model" in text
    elif name == "height_offset":
        assert f"it is {USUAL_SIGMA_M} for a robot that reports heights" in text
        assert "With 0, the reported heights are believed" in text
    elif name == "range_scale":
        assert f"it is {sensors.range_scale}, or {sensors.surveyed_range_scale} with" in text
    else:
        sigma = {"range_bias": 2 * sensors.shared_range_offset_m, "bearing_offset": sensors.bearing_offset_rad}[name]
        assert getattr(Priors, name) == pytest.approx(sigma, rel=0.01)


@pytest.mark.parametrize("name", POSITIVE)
@pytest.mark.parametrize("sigma", [0.0, -1.0, 1e200])
def test_an_impossible_prior_is_named_with_its_value(name, sigma):
    with pytest.raises(ConfigurationError) as error:
        Configuration(priors={name: sigma})
    assert f"`priors.{name}` is {sigma:g};" in str(error.value)


@pytest.mark.long
@pytest.mark.parametrize("sigma", [1e-200, 1e3, 1e6, MAX_PRIOR])
def test_extreme_priors_are_accepted_and_named_if_smoothing_diverges(sigma):
    configuration = Configuration(priors=dict.fromkeys(POSITIVE, sigma), period=2.5)
    try:
        list(dgorl.smooth(simulated(steps=24, sensors=("range",)), configuration, initial="known"))
    except ConfigurationError as error:
        if f"`priors.speed_scale` is {sigma:g}" not in str(error):
            raise


@pytest.mark.parametrize("name", ["speed_scale", "turn_scale"])
def test_an_extreme_prior_is_named_if_a_replay_diverges(name, monkeypatch):
    monkeypatch.delenv("DGORL_STRICT")
    log = dgorl.simulate(dgorl.Scenario(robots=3, area=12, steps=40, sensors=("range",)))
    try:
        list(dgorl.localize(log, {"priors": {name: 1e12}}, initial="known", egos=["r1"]))
    except ConfigurationError as error:
        if f"`priors.{name}` is 1e+12" not in str(error):
            raise


@pytest.mark.parametrize(("lag", "expected"), [(0.5, OverflowError), (1e6, ConfigurationError)])
def test_only_extreme_priors_are_blamed_for_a_numerical_error(lag, expected):
    with pytest.raises(expected), explain_divergence(Priors(lag=lag)):
        raise OverflowError


@pytest.mark.parametrize("section", NAMED_SECTIONS)
def test_a_null_section_suggests_an_empty_mapping(section):
    with pytest.raises(ConfigurationError, match=f"`{section}: {{}}`"):
        merge(Configuration(), {section: None}, "the test")


def with_offsets(offsets, **changes):
    log = simulated(sensors=("range",), odometry_type="differential", gyro=True, **changes)
    own = dict(zip(log.robots, offsets, strict=True))
    shifted = (
        replace(m, range=m.range + own[m.robot] + own[m.peer]) if isinstance(m, Range) else m for m in log.measurements
    )
    return replace(log, measurements=tuple(shifted))


def offsets_of(calibration):
    return np.array([(each.value, each.sigma) for each in calibration.parameters if each.name == "range_bias"]).T


@pytest.mark.long
def test_one_radio_may_be_off_by_a_meter():
    """The initial poses leave each offset uncertain by 0.08 m, so the bound is 3σ. A Gaussian prior misses it."""
    log = with_offsets((0.0, 1.0, 0.0), steps=80)
    *_, last = dgorl.localize(log, {"period": 5.0, "ranging": {"link_model": False}}, initial="known")
    assert offsets_of(last.estimates["r1"].calibration)[0] == pytest.approx([1.0, 0.0, 1.0], abs=0.24)


@pytest.mark.long
def test_the_initialization_does_not_confirm_an_offset_that_no_range_shows():
    """Robots that stay far apart cannot tell an offset from a longer distance."""
    log = with_offsets((0.375, 0.375, 0.375), steps=80, area=40.0, speed=0.5, range_sigma=0.03)
    assert score(run(log, "unknown", period=2.0).between_robots()).coverage > 0.8


@pytest.mark.long
def test_a_smoothed_pair_keeps_the_offset_of_the_tracker():
    log = with_offsets((0.1, 0.1), robots=2, steps=123)
    live, smoothed = (list(each(log, initial="unknown"))[-1].estimates["r1"] for each in (dgorl.localize, dgorl.smooth))
    assert offsets_of(smoothed.calibration) == pytest.approx(offsets_of(live.calibration))
