"""The tracker estimates the noise of ranges, and keeps both sides of a pass that the data cannot tell apart."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Localizer, Odometry, Range, ReasonCode, RelativePose, Scenario, Status, Team, simulate
from dgorl.replay import known_starts

TEAM = Scenario(robots=4, area=12.0, steps=240, period=0.25, sensors=("range",), odometry_noise=0.3, seed=1)


def range_noise(log):
    team = Team(log.settings({}))
    for measurement in (*known_starts(log), *log.measurements):
        team.add(measurement)
    team.update(57.0)
    return team.checkpoint.noise["range"]


@pytest.mark.long
@pytest.mark.parametrize("times", [1.0, 3.0])
@pytest.mark.parametrize("period", [0.25, 0.1])
def test_the_white_noise_is_found_whatever_the_ranges_state(times, period):
    log = simulate(replace(TEAM, period=period, steps=round(60 / period)))
    stated = (replace(m, sigma=m.sigma / times) if isinstance(m, Range) else m for m in log.measurements)
    assert np.sqrt(range_noise(replace(log, measurements=tuple(stated))).white) == pytest.approx(times, rel=0.15)


@pytest.mark.long
def test_a_fast_radio_that_understates_its_noise_gives_the_same_covariance():
    log = simulate(replace(TEAM, period=0.1, steps=400, range_sigma=0.5))
    sigmas = []
    for times in (1.0, 10.0):
        localizer = Localizer("r1", log.settings({}))
        for m in (*known_starts(log), *log.measurements):
            localizer.add(replace(m, sigma=m.sigma / times) if isinstance(m, Range) else m)
        sigmas.append([np.sqrt(np.trace(peer.covariance[:2, :2])) for peer in localizer.update(39.0).peers.values()])
    assert sigmas[1] == pytest.approx(sigmas[0], rel=0.25)


@pytest.mark.long
def test_a_slow_error_is_told_from_white_noise():
    clean, slow = (range_noise(simulate(replace(TEAM, range_slow_sigma=sigma))) for sigma in (0.0, 0.15))
    assert np.sqrt(clean.slow) < 0.07  # This is the first guess. How far one log lowers it depends on its seed.
    assert 1.3 * np.sqrt(clean.slow) < np.sqrt(slow.slow) < 0.21  # The poses can absorb half of it.
    assert np.sqrt(slow.white / clean.white) == pytest.approx(1.0, abs=0.3)  # As white noise, it would give 1.8.


@pytest.mark.parametrize("side", [-2.0, 2.0])
def test_a_straight_pass_on_an_unknown_side_is_ambiguous(side):
    """The known pose leaves the side open, and the ranges of both sides are equal."""
    rng, localizer = np.random.default_rng(0), Localizer("a")
    localizer.add(RelativePose("a", "b", 0.0, 20.0, 0.0, np.pi, (0.01, 0.0, 0.0, 4.0, 0.0, 1e-4), prior=True))
    for k in range(230):
        for robot in "ab":
            localizer.add(Odometry(robot, k / 10, (k + 1) / 10, 0.5, 0.0))
        localizer.add(Range("a", "b", k / 10, np.hypot(20.0 - k / 10, side) + rng.normal(0.0, 0.05), 0.05))
    peer = localizer.update(22.0)["b"]
    assert (peer.status, peer.reason_code) == (Status.AMBIGUOUS, ReasonCode.CLOSE_PASS)
    assert peer.reason.startswith("a and b ")
    for y in (-2.0, 2.0):
        assert sum(h.probability for h in peer.hypotheses if np.hypot(h.pose[0] + 2.0, h.pose[1] - y) < 1.0) > 0.1


@pytest.mark.parametrize("heading", [-0.3, 0.3])
def test_a_drive_toward_a_peer_with_an_uncertain_heading_keeps_both_sides(heading):
    """The ranges show by how much the robot misses its parked peer, but not on which side."""
    rng, localizer = np.random.default_rng(0), Localizer("b")
    localizer.add(RelativePose("b", "a", 0.0, -30.0, 0.0, 0.05, (1e-4, 0.0, 0.0, 1e-4, 0.0, 0.09), prior=True))
    for k in range(200):
        position = np.array([-30.0, 0.0]) + k / 20 * np.array([np.cos(heading), np.sin(heading)])
        localizer.add(Odometry("a", k / 10, (k + 1) / 10, 0.5, 0.0))
        localizer.add(Odometry("b", k / 10, (k + 1) / 10, 0.0, 0.0))
        localizer.add(Range("a", "b", k / 10, np.hypot(*position) + rng.normal(0.0, 0.03), 0.03))
    peer = localizer.update(20.0)["a"]
    error = peer.pose[:2] - position
    assert error @ np.linalg.solve(peer.covariance[:2, :2], error) < 9.0
