"""The world pose that a robot's fixes give to its path."""

from dataclasses import replace
from math import exp, pi

import numpy as np
import pytest

from dgorl import Fix, se2
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.world.fixes.alignment import WorldPose, _error_covariance, find_world_pose, link_to_world
from dgorl.estimator.world.fixes.merging import _dead_reckon
from tests.support.ellipses import ellipse
from tests.support.steps import driving, step_with

R1 = SegmentKey("r1", 0, 0.0)
NOW = 10.0
START = (4.0, -3.0, 0.7)
"""The robot drives straight from here at 1 m/s."""


def true_pose(stamp, left=0.0):
    return se2.compose(START, (stamp, left, 0.0)).tolist()


def align(fixes):
    step = step_with([*driving("r1", 0.0, NOW, 1.0), *fixes], NOW)
    return find_world_pose(step, _dead_reckon(step, R1), [R1])


def positions(left=0.0):
    """Return fixes without a heading, of which the middle one lies some meters to the ``left`` of the path."""
    return [Fix("r1", t, *true_pose(t, left if t == 5.0 else 0.0)[:2], sigma=0.1) for t in (1.0, 5.0, 9.0)]


@pytest.mark.parametrize("direction", [0.0, 0.6, pi / 2])
def test_the_sigma_of_a_world_pose_is_that_of_its_long_axis(direction):
    assert WorldPose(R1, np.zeros(3), ellipse(direction, along=0.5), ()).sigma == pytest.approx(0.5)


@pytest.mark.parametrize("sigmas", [(0.05, 0.5), (0.5, 0.05)])
def test_the_most_precise_pose_of_the_last_second_is_used(sigmas):
    rows = zip((9.0, 10.0), sigmas, strict=True)
    found = align([Fix("r1", t, *true_pose(t, 0.0 if sigma < 0.1 else 0.4), sigma, 0.01) for t, sigma in rows])
    assert found.pose == pytest.approx(true_pose(NOW))
    assert found.sources == [(R1, True)]


def test_positions_along_a_path_give_the_heading():
    found = align(positions())
    assert found.pose == pytest.approx(true_pose(NOW))
    assert found.sources == [(R1, False)]


def test_the_heading_from_positions_is_as_certain_as_their_distance_allows():
    """The middle fix does not turn the path, so the heading follows from the difference of the outer two."""
    (first, _, shared), _, (_, _, last) = _error_covariance(positions())
    assert align(positions()).tangent[2, 2] == pytest.approx((first + last - 2 * shared) / 8.0**2)


def test_positions_that_do_not_fit_widen_the_covariance_with_the_square_of_their_error():
    exact, off, twice = (align(positions(left)).tangent[2, 2] for left in (0.0, 0.5, 1.0))
    assert off > exact
    assert twice == pytest.approx(4 * off)


def test_half_of_the_variance_of_a_position_fades_with_time_and_is_partly_shared_between_robots():
    statistics = STATISTICS.filter
    rows = ("r1", 50.0, 2.0), ("r1", 50.0 + statistics.gnss_error_time_s, 3.0), ("r2", 50.0, 1.0)
    covariance = _error_covariance([Fix(robot, stamp, 0.0, 0.0, sigma=sigma) for robot, stamp, sigma in rows])
    assert covariance[0] == pytest.approx([2 * 2.0**2, 2.0 * 3.0 * exp(-1), 2.0 * 1.0 * statistics.gnss_shared_share])


def test_a_link_from_a_position_holds_the_estimated_heading_only_weakly():
    known, *_ = link_to_world(Fix("r1", 1.0, 3.0, 2.0, sigma=0.2), R1, 0.7)
    assert (known.x, known.y, known.theta) == pytest.approx((3.0, 2.0, 0.7))
    assert known.covariance == pytest.approx((0.04, 0.0, 0.0, 0.04, 0.0, pi**2))


def test_the_path_of_a_relocalizing_robot_begins_after_its_fault():
    step = replace(step_with(driving("r1", 0.0, NOW, 1.0), NOW), valid_from={R1: 6.0})
    poses = _dead_reckon(step, R1).sequences[R1].poses
    assert se2.between(poses[0], poses[-1]) == pytest.approx((NOW - 6.0, 0.0, 0.0))


def test_positions_of_an_antenna_give_the_pose_of_the_body():
    antenna = (0.4, 0.3)
    fixes = [Fix("r1", t, *true_pose(t + antenna[0], antenna[1])[:2], antenna=antenna) for t in (1.0, 5.0, 9.0)]
    assert align(fixes).pose == pytest.approx(true_pose(NOW))
