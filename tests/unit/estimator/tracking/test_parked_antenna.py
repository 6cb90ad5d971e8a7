"""An antenna off the origin does not show the heading of a parked robot."""

from dataclasses import replace
from types import SimpleNamespace

import numpy as np
import pytest

from dgorl import Odometry, Range, Status, se2
from dgorl.estimator.optimization.graph.marginalization import _heading_information, prior_from_covariance
from dgorl.estimator.optimization.problem import DensePrior
from dgorl.estimator.optimization.residuals import displacement
from dgorl.logs.log import in_order
from tests.support.driven import PERIOD, RANGE_SIGMA, estimates_of, log_of, update_times, walks

ANTENNA = (0.3, 0.1, 0.0)
PARKED_S = 90.0
END_S = 120.0


def pose_at(log, robot, stamp):
    return log.truth[robot][round(stamp / PERIOD), 1:]


def simulate(seed):
    """Return a log in which r1 and r2 wander around r3, which starts late."""
    starts, twists = walks(np.zeros((3, 2)), round(END_S / PERIOD), seed=seed)
    parked_steps = round(PARKED_S / PERIOD)
    twists[:parked_steps, 2] = 0.0
    log = log_of(starts, twists, seed=seed)
    log.truth["r3"][:parked_steps, 1:] = pose_at(log, "r3", PARKED_S)
    rng = np.random.default_rng(seed)

    def measure(old):
        if isinstance(old, Range):
            a, b = (se2.compose(pose_at(log, robot, old.stamp), ANTENNA)[:2] for robot in (old.robot, old.peer))
            distance = abs(rng.normal(np.linalg.norm(a - b), RANGE_SIGMA))
            return Range(old.robot, old.peer, old.stamp, distance, RANGE_SIGMA)
        if old.robot == "r3" and old.end <= PARKED_S:
            return Odometry("r3", old.start, old.end, 0.0, 0.0)
        return old

    return replace(log, measurements=in_order(list(map(measure, log.measurements))))


@pytest.mark.parametrize("seed", range(4))
def test_the_heading_stays_unknown_until_the_robot_drives(seed):
    log = simulate(seed)
    estimates = estimates_of(log, update_times(5.0, END_S), antennas={"default": ANTENNA})
    by_time = {each.stamp: each["r3"] for each in estimates}

    def find_error(stamp):
        return by_time[stamp].pose - se2.between(pose_at(log, "r1", stamp), pose_at(log, "r3", stamp))

    parked = by_time[PARKED_S]
    assert parked.status is Status.POSITION
    assert parked.covariance[2, 2] > 1.5**2
    # The origin may lie anywhere on a circle around the antenna.
    assert np.linalg.eigvalsh(parked.covariance[:2, :2])[0] > np.dot(ANTENNA, ANTENNA) / 2
    assert np.linalg.norm(find_error(PARKED_S)[:2]) < 2 * np.linalg.norm(ANTENNA) + 0.5

    assert by_time[END_S].status is Status.TRACKED
    assert abs(se2.wrap(find_error(END_S)[2])) < 0.3


@pytest.mark.parametrize("turn", [-2.5, 0.3, 1.5])
def test_a_turn_about_the_antenna_is_a_straight_line_in_a_prior(turn):
    reference, relative = np.random.default_rng(0).normal(size=(2, 3))
    prior = DensePrior(0, np.array([1]), relative[None], np.eye(3), np.zeros(3), np.array([ANTENNA[:2]]))
    twist = turn * np.array([ANTENNA[1], -ANTENNA[0], 1.0])
    poses = np.array([reference, se2.compose(se2.compose(reference, relative), se2.exp(twist))])

    delta, jacobian = displacement(prior, poses)

    assert delta == pytest.approx(twist)
    steps = 1e-7 * np.eye(6).reshape(6, 2, 3)[:, ::-1]  # The reference has the last columns.
    changes = [displacement(prior, se2.compose(poses, step))[0] - delta for step in steps]
    assert jacobian == pytest.approx(np.transpose(changes) / 1e-7, abs=1e-5)


def test_a_reference_that_may_turn_about_its_antenna_has_no_known_heading():
    turn = np.array([ANTENNA[1], -ANTENNA[0], 1.0])
    covariance = 1e-4 * np.eye(6)
    covariance[:3, :3] += 4.0 * np.outer(turn, turn)
    covariance[5, 5] = 1e4  # The first robot thus becomes the reference.
    prior = prior_from_covariance(0, ["r1", "r2"], np.array([[0.0, 0.0, 0.0], [1.0, 3.0, 0.5]]), covariance)
    window = SimpleNamespace(pivots={"r1": ANTENNA[:2]})
    assert _heading_information(prior, window) == pytest.approx(1 / 4.0, rel=0.01)
