"""The effect of single measurements, initial poses and the window length on the estimate."""

from __future__ import annotations

import numpy as np

from dgorl import Bearing, Range
from dgorl.measurements import WORLD
from dgorl.replay import known_starts
from tests.support.teams import all_measurements, exact_estimates, settings, simulated, team_of, ticks


def test_sliding_window_estimate_is_close_to_the_batch_estimate():
    """Marginalization preserves the information of the poses that leave the window."""
    log = simulated(sensors=("range",), steps=120)
    now = float(ticks(log)[-1])
    estimates = []
    for window in ("all", 10.0):
        # Calibration is off, because a short window estimates the sensor parameters slightly less well.
        # The link model is off, because a marginal verdict on one range may differ.
        configuration = settings(log, window=window, calibration=False, ranging={"link_model": False})
        team, localizers = team_of(log, configuration)
        for measurement in all_measurements(log):
            team.add(measurement)
        estimates.append(localizers[0].update(now))
    for peer in log.robots[1:]:
        batch, windowed = (estimate[peer] for estimate in estimates)
        sigma = np.sqrt(np.diag(batch.covariance))
        assert (np.abs(batch.pose - windowed.pose) < 0.2 * sigma).all()
        np.testing.assert_allclose(np.sqrt(np.diag(windowed.covariance)), sigma, rtol=0.05)


def test_an_exchange_reported_by_both_ends_counts_once():
    log = simulated(sensors=("range",), steps=20)
    stamps = ticks(log)
    numbered, twice = [], []
    for k, m in enumerate(all_measurements(log)):
        if isinstance(m, Range):
            a = Range(m.robot, m.peer, m.stamp, m.range, m.sigma, exchange=k)
            numbered.append(a)
            twice += [a, Range(m.peer, m.robot, m.stamp + 0.01, m.range, m.sigma, exchange=k)]
        else:
            numbered.append(m)
            twice.append(m)
    result = []
    for measurements in (numbered, twice):
        team, localizers = team_of(log, settings(log))
        for measurement in measurements:
            team.add(measurement)
        result.append(exact_estimates(localizers, float(stamps[-1])))
    assert result[0] == result[1]


def test_known_initial_poses_are_priors_with_the_documented_sigmas():
    log = simulated()
    for start in known_starts(log):
        assert start.reference == WORLD
        assert start.prior
        np.testing.assert_allclose(
            np.sqrt([start.covariance[0], start.covariance[3], start.covariance[5]]),
            [0.05, 0.05, np.radians(1)],
        )


def test_bearings_are_in_the_observer_frame():
    """Swapping the observer and the target must therefore change the estimate."""
    log = simulated(sensors=("bearing",), robots=2, steps=30)
    now = float(ticks(log)[-1])
    result = []
    for swap in (False, True):
        team, localizers = team_of(log, settings(log))
        for m in all_measurements(log):
            if swap and isinstance(m, Bearing):
                m = Bearing(m.target, m.observer, m.stamp, m.bearing, m.sigma)
            team.add(m)
        result.append(localizers[0].update(now)["r2"].pose)
    assert np.abs(result[0] - result[1]).max() > 0.1
