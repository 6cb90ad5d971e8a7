"""The status, reason and remedy for ambiguous peers, and whether following the maneuvers resolves the ambiguity."""

import numpy as np
import pytest

from dgorl import ClosedLoop, Configuration, Odometry, Range, Status, Team, se2
from dgorl.configuration import merge
from dgorl.estimator.output.tuning import OUTPUT
from tests.support.driven import LOCATED, PERIOD, estimates_of, is_accurate, is_complete, log_of, update_times
from tests.support.sweeps import slow
from tests.support.teams import simulated

STRAIGHT = np.array([0.5, 0.0])


def steps(seconds):
    return int(seconds / PERIOD)


def straight(seconds, robots):
    return np.tile(STRAIGHT, (steps(seconds), robots, 1))


def assert_ambiguous_throughout(estimates, reason):
    """Assert that no peer is ever located, and that from 10 s on all are ambiguous with ``reason`` and candidates."""
    for estimate in estimates:
        for peer in estimate.values():
            assert peer.status not in LOCATED, (estimate.stamp, peer)
            assert is_complete(peer)
            if estimate.stamp >= 10.0:
                assert peer.status is Status.AMBIGUOUS
                assert reason in peer.reason
                assert peer.hypotheses
                assert sum(candidate.probability for candidate in peer.hypotheses) == pytest.approx(
                    1.0 - OUTPUT.missed_mode_probability
                )
                assert peer.probability == peer.hypotheses[0].probability
                np.testing.assert_array_equal(peer.pose, peer.hypotheses[0].pose)


@pytest.mark.parametrize("robots", [3, *slow(2, 4)])
def test_stationary_team_is_never_located(robots):
    log = simulated(motion="static", sensors=("range",), robots=robots, steps=100)
    estimates = estimates_of(log, update_times(5.0, 50.0))
    assert_ambiguous_throughout(estimates, "no robot has moved")
    for peer in estimates[-1].values():
        robot, _, command = peer.resolve_by.partition(": ")
        assert robot in log.robots
        assert command not in ("", "stand still")


@pytest.mark.long
@pytest.mark.parametrize("seed", [0])
@pytest.mark.parametrize("robots", [2, 3])
def test_a_team_that_drives_straight_is_never_located(robots, seed):
    """The robots drive straight in different directions, which leaves only the flip ambiguity."""
    rng = np.random.default_rng(seed)
    starts = np.column_stack([rng.uniform(-8, 8, (robots, 2)), rng.uniform(-np.pi, np.pi, robots)])
    log = log_of(starts, straight(60.0, robots), seed=seed)
    estimates = estimates_of(log, update_times(5.0, 60.0))
    assert_ambiguous_throughout(estimates, "mirror")
    for peer in estimates[-1].values():
        assert peer.resolve_by


FORMATION = np.array([[0.0, 0.0, 0.0], [0.0, 4.0, 0.0], [-3.0, 2.0, 0.0]])


@pytest.mark.slow
def test_a_symmetric_formation_stays_ambiguous():
    """All robots drive straight at one speed, so the mirror image about the line of travel always fits as well."""
    log = log_of(FORMATION, straight(75.0, 3))
    estimates = estimates_of(log, update_times(5.0, 75.0))
    assert_ambiguous_throughout(estimates, "in formation")


CROSSING = np.array([[0.0, 0.0, 0.0], [4.0, -8.0, 1.2]])
ABREAST = np.array([[0.0, 0.0, 0.0], [0.0, 5.0, 0.0]])
MIRRORED = np.array([[0.0, 0.0, 0.2], [0.0, 5.0, -0.2]])


@pytest.mark.slow
@pytest.mark.parametrize("starts", [CROSSING, ABREAST, MIRRORED], ids=["crossing", "abreast", "mirror-symmetric"])
def test_following_the_maneuvers_resolves_the_flip_ambiguity(starts):
    """Two robots drive straight for 16 s. Then they follow their maneuvers, and find each other on the correct side."""

    def command(estimate):
        maneuver = estimate.maneuvers.get(estimate.robot) if estimate.stamp >= 16.0 else None
        return STRAIGHT if maneuver is None else maneuver[:2]

    loop = ClosedLoop(dict(zip(("r1", "r2"), starts, strict=True)), Configuration(odometry={"default": "differential"}))
    step = next(step for step in loop.run(command, 45.0) if step.estimates["r1"]["r2"].status in LOCATED)
    truth = se2.between(step.truth["r1"], step.truth["r2"])
    assert step.stamp > 16.0
    assert np.hypot(*(step.estimates["r1"]["r2"].pose - truth)[:2]) < 0.3 * np.hypot(*truth[:2])


@pytest.mark.long
def test_a_located_peers_status_follows_its_posterior():
    """A stationary robot reaches at most the status `position`, because ranges do not determine its heading."""
    circle = np.tile([0.5, 0.2], (steps(60.0), 1))
    stationary = np.zeros((steps(60.0), 2))
    log = log_of(np.array([[0.0, 0.0, 0.0], [5.0, 2.0, 1.0]]), np.stack([circle, stationary], axis=1))
    estimates = estimates_of(log, update_times(2.5, 60.0))
    peer = estimates[-1]["r2"]
    assert peer.status is Status.POSITION
    assert "heading" in peer.reason
    assert peer.resolve_by.startswith("r2: ")
    assert is_accurate(log, estimates[-1], "r2")
    assert {e["r2"].status for e in estimates} <= {Status.AMBIGUOUS, Status.POSITION, Status.UNOBSERVABLE}
    # For the stationary robot, the peer's relative pose depends on its own unknown heading.
    other = estimates_of(log, [60.0], ego="r2")[0]["r1"]
    assert other.status is Status.UNOBSERVABLE
    assert "heading becomes observable" in other.reason
    assert np.isfinite(se2.inverse(other.pose)).all()


def test_peer_becomes_isolated_history_seconds_after_the_last_contact():
    team = Team(merge(Configuration(), {"history": 10.0, "window": 5.0}, "test"))
    for robot in ("a", "b"):
        for k in range(50):
            team.add(Odometry(robot, k / 2, k / 2 + 0.5, 0.3, 0.1))
    team.add(Range("a", "b", 12.0, 5.0, 0.1))
    statuses = {now: team.view("a", team.update(now), now)["b"].status for now in (11.0, 15.0, 22.0, 22.5)}
    assert list(statuses.values()) == [Status.ISOLATED, Status.AMBIGUOUS, Status.AMBIGUOUS, Status.ISOLATED]
