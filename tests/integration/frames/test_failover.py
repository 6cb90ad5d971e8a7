"""The first robot that still has odometry propagates the frame of a reference that has fallen silent."""

from math import inf

import pytest

from dgorl import se2
from tests.support.driven import PERIOD
from tests.support.errands import follow
from tests.support.fixes import circling


def with_silences(*silences):
    """Return a log and its estimates. Each silence is a robot with a time span in seconds."""
    log = circling(40, off={robot: (since, until) for robot, since, until in silences})
    return log, follow(log, "unknown")[0]


def test_the_next_robot_takes_over_when_the_first_falls_silent_too():
    log, estimates = with_silences(("r1", 25.0, inf), ("r2", 32.0, inf))
    assert estimates[30.0]["r3"].team_pose.propagated_by == "r2"
    last = estimates[40.0]["r3"].team_pose
    assert (last.frame, last.propagated_by) == ("r1/odom", "r3")
    truth = se2.between(log.truth["r1"][0, 1:], log.truth["r3"][round(40.0 / PERIOD), 1:])
    assert last.pose == pytest.approx(truth, abs=0.5)


def test_a_reference_that_returns_has_no_team_pose_until_it_locates_the_others():
    _, estimates = with_silences(("r1", 25.0, 33.0))
    assert estimates[35.0]["r2"].team_pose.propagated_by == "r2"
    assert estimates[35.0]["r1"].team_pose is None
