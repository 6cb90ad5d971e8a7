"""The error is close to the Cramér–Rao bound, and the covariance is consistent."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl.measurements import Displacement
from dgorl.replay import known_starts
from dgorl.research.comparison.experiment.bounds import bound
from dgorl.simulation.scenario import Scenario
from tests.support.bound_trial import trial
from tests.support.teams import settings, simulated


@pytest.mark.slow
def test_error_is_close_to_the_bound():
    result = [trial(seed, Scenario()) for seed in range(1000, 1100)]
    lower_bound = np.mean([t["bound"]["square"] for t in result])
    for window in ("all", "20.0"):
        square = np.mean([t[window]["square"] for t in result])
        assert np.sqrt(square / lower_bound) <= 1.05
        assert np.mean([t[window]["inside"] for t in result]) >= 0.92
    windowed, batch = (np.mean([t[w]["square"] for t in result]) for w in ("20.0", "all"))
    # The window publishes the tracker's mean and the batch its optimum. The mean may well have the smaller error.
    assert np.sqrt(windowed / batch) < 1.01


def test_bound_with_known_initial_poses_starts_at_their_prior():
    """With almost no measurements, the bound of the relative pose is the covariance of the two initial poses."""
    log = simulated(robots=2, steps=20)
    first = bound(log, settings(log), list(known_starts(log)), np.array([0.5]))
    (covariance,) = first["r1", "r2"]
    # The initial heading of r1 acts on the distance from its initial position, which is a step further away at most.
    distance = np.hypot(*(log.truth["r1"][1, 1:3] - log.truth["r2"][1, 1:3])) + 0.6
    sigma, turn = 2 * 0.05**2 + 2 * 0.1**2, np.radians(1) ** 2 + np.radians(0.5) ** 2
    # The upper limit is the priors plus one odometry step; the first RSSI measurement adds little.
    assert np.trace(covariance[:2, :2]) <= 2 * sigma + turn * distance**2 + 1e-9
    assert np.trace(covariance[:2, :2]) >= 0.5 * sigma
    assert covariance[2, 2] <= 2 * turn + 1e-12


def test_more_data_lowers_the_bound():
    log = simulated(robots=3, steps=40)
    unlinked = simulated(robots=3, steps=40, comm_range=1e-3)
    stamps = np.array([5.0, 20.0])
    with_links = bound(log, settings(log), list(known_starts(log)), stamps)
    without = bound(unlinked, settings(unlinked), list(known_starts(unlinked)), stamps)
    for pair, covariance in with_links.items():
        assert (
            np.trace(covariance[:, :2, :2], axis1=1, axis2=2) < np.trace(without[pair][:, :2, :2], axis1=1, axis2=2)
        ).all()


def test_bound_with_unknown_initial_poses_equals_that_with_very_weak_priors():
    """Without priors, one robot fixes the gauge. With very weak priors, the world frame fixes it."""
    log = simulated(robots=4, steps=60)
    stamps = np.array([10.0, 30.0])
    unknown = bound(log, settings(log), [], stamps)
    huge_covariance = (1e6, 0.0, 0.0, 1e6, 0.0, 1e3)
    vague = bound(log, settings(log), [replace(s, covariance=huge_covariance) for s in known_starts(log)], stamps)
    known = bound(log, settings(log), list(known_starts(log)), stamps)
    assert set(unknown) == set(vague) == {(a, b) for a in log.robots for b in log.robots if a != b}
    for pair, covariance in unknown.items():
        assert covariance == pytest.approx(vague[pair], rel=2e-3, abs=1e-3)
        assert (np.linalg.eigvalsh(covariance - known[pair]) > 0).all()


def test_the_bound_is_infinite_while_the_data_leaves_a_pose_undetermined():
    log = simulated(robots=2, steps=60)
    (series,) = {
        pair: c for pair, c in bound(log, settings(log), [], np.array([0.5, 30.0])).items() if pair[0] == "r1"
    }.values()
    assert np.isnan(series[0]).all()
    assert np.isfinite(series[1]).all()


def test_unobservable_heading_leaves_the_position_bound_finite():
    """Ranges determine the position of a stationary robot, but not its heading."""
    log = simulated(robots=3, steps=60, sensors=("range",))
    measurements = tuple(
        replace(m, dx=0.0, dtheta=0.0, covariance=(1e-6, 0.0, 0.0, 1e-6, 0.0, 1e-6))
        if isinstance(m, Displacement) and m.robot == "r3"
        else m
        for m in log.measurements
    )
    stationary_truth = np.array(log.truth["r3"])
    stationary_truth[:, 1:] = stationary_truth[0, 1:]
    log = replace(log, measurements=measurements, truth={**log.truth, "r3": stationary_truth})
    result = bound(log, settings(log), [], np.array([30.0]))
    assert np.isfinite(result["r1", "r3"][0, :2, :2]).all()
    assert np.isnan(result["r1", "r3"][0, 2]).all()
    assert np.isfinite(result["r1", "r2"]).all()


def test_robots_without_links_have_no_bound():
    log = simulated(robots=3, steps=20, comm_range=1e-3)
    assert bound(log, settings(log), [], np.array([10.0])) == {}


def test_robust_kernels_do_not_change_the_bound():
    log = simulated(robots=3, steps=40, sensors=("range",))
    stamps = np.array([20.0])
    plain, robust = (bound(log, settings(log, ranging={"kernel": k}), [], stamps) for k in ("none", "cauchy"))
    for pair, covariance in plain.items():
        assert (covariance == robust[pair]).all()
