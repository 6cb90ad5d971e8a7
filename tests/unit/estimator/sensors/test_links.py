"""The link model: NLOS bursts and stale values of ranges, and correlated shadowing of RSSI."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Configuration, LinkState, Localizer, Odometry, Range, Ranging, Rssi, Team
from dgorl.estimator.optimization.graph.window import assemble
from dgorl.measurements import Start, start_priors

STAMPS = np.arange(1, 101) / 5


def distance(t, speed=0.5):
    """r1 stays at the origin, and r2 drives along x from (4, 3)."""
    return np.hypot(4 + speed * t, 3)


def team_with(measurements, speed=0.5, configuration=None):
    team = Team(configuration or Configuration(calibration=False))
    poses = start_priors({"r1": Start(0.0, (0.0, 0.0, 0.0)), "r2": Start(0.0, (4.0, 3.0, 0.0))})
    odometry = [Odometry(r, k / 10, (k + 1) / 10, v, 0.0) for r, v in (("r1", 0.0), ("r2", speed)) for k in range(200)]
    for measurement in (*poses, *odometry, *measurements):
        team.add(measurement)
    return team


def ranges(errors=0.0, noise=0.1, speed=0.5):
    values = distance(STAMPS, speed) + errors + np.random.default_rng(0).normal(0, noise, len(STAMPS))
    return [Range("r1", "r2", t, value, 0.1) for t, value in zip(STAMPS.tolist(), values.tolist(), strict=True)]


def unused(team):
    """Return the timestamps of the ranges between 6 s and 20 s that are not in the graph."""
    team.update(21.0)
    checkpoint = team._cache.checkpoint(20.0)
    view = team.history.view.with_sensors(checkpoint.sensors(team.configuration))
    used = assemble(view, checkpoint.components[0], 0.0, 20.0, None).stamps[0]
    return [t for t in STAMPS.tolist() if t > 6 and t not in used]


def burst(size):
    return size * ((STAMPS > 12) & (STAMPS <= 15))


@pytest.mark.parametrize("size", [0.6, 1.5])
def test_exactly_the_ranges_of_a_burst_are_left_out(size):
    assert unused(team_with(ranges(burst(size)))) == STAMPS[burst(1) > 0].tolist()


def test_the_link_state_is_reported_and_the_peer_stays_where_it_is():
    localizer = Localizer("r1", team=team_with(ranges(burst(1.0))))
    during, after = localizer.update(15.0), localizer.update(18.0)
    assert during.graph.links == {("r1", "r2"): LinkState.NLOS}
    assert after.graph.links == {("r1", "r2"): LinkState.LINE_OF_SIGHT}
    assert np.hypot(*during["r2"].pose[:2]) == pytest.approx(distance(15.0), abs=0.2)


@pytest.mark.parametrize(("noise", "share"), [(0.1, 0.02), (0.2, 0.15)])
def test_noise_is_rarely_taken_for_a_burst_even_if_it_is_twice_as_large_as_stated(noise, share):
    measured = ranges(noise=noise)
    assert len(unused(team_with(measured))) <= share * len(measured)


def test_the_link_model_can_be_turned_off():
    """A single range that is 6σ too long may still be an outlier, unless the kernel is turned off too."""
    for kernel, most in (("cauchy", 1), ("none", 0)):
        off = Configuration(calibration=False, ranging=Ranging(link_model=False, kernel=kernel))
        assert len(unused(team_with(ranges(burst(0.6)), configuration=off))) <= most


def test_repeated_values_are_stale_only_if_the_distance_should_change():
    rows = ranges()
    frozen = [replace(row, range=rows[69].range) if row.stamp > 14 else row for row in rows]
    assert Localizer("r1", team=team_with(frozen)).update(19.0).graph.links == {("r1", "r2"): LinkState.STALE}
    assert unused(team_with(ranges(noise=0.0, speed=0.0), speed=0.0)) == []


@pytest.mark.parametrize(("speed", "correlated"), [(0.5, 86.0), (2.0, 24.0)])
def test_rssi_counts_once_per_correlation_distance(speed, correlated):
    """At 5 Hz, 2 × 5 m hold this many values; the surroundings add 5 m per minute. The prior is 9 + 25 dB²."""
    rssi = [Rssi("r2", "r1", t, -40.0 - 30 * float(np.log10(distance(t, speed)))) for t in STAMPS.tolist()]
    (state,) = team_with(rssi, speed).update(20.0).merged
    assert state.window.problem.scalars[0].sigma[-1] ** 2 == pytest.approx(9 + 25 * correlated, rel=0.02)
