"""The effect of single measurements, initial poses and the window length on the estimate."""

import numpy as np

from dgorl import Bearing, Range
from dgorl.measurements import WORLD
from dgorl.replay import known_starts
from tests.support.teams import all_measurements, exact_estimates, settings, simulated, team_of, ticks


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
