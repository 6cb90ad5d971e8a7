"""Odometry whose pose freezes or jumps is uncertain motion, and never a certain standstill."""

from random import Random

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from dgorl import Displacement, Odometry, _core
from dgorl.configuration import Motion
from dgorl.estimator.store.segments import Trajectory, motion_values
from dgorl.se2 import Array

DRIVE, STILL = (0.05, 0.0, 0.0), (0.0, 0.0, 0.0)
Steps = list[tuple[float, float, float]]


def rows_of(steps: Steps) -> list[Displacement]:
    return [Displacement("r1", k / 10, (k + 1) / 10, *step) for k, step in enumerate(steps)]


def trajectory_of(rows: list[Displacement] | list[Odometry]) -> Trajectory:
    trajectory = Trajectory("r1", Motion())
    trajectory.add(rows)
    return trajectory


def motion_of(trajectory: Trajectory) -> tuple[Array, float]:
    """Return the motion (3,) along the only segment, and the standard deviation of its heading."""
    (segment,) = trajectory.segments
    delta, information = _core.odometry([segment.core], [segment.core.first], [segment.core.last])
    return _core.chain(np.zeros(3), delta)[-1], float(np.sqrt(np.linalg.inv(information)[:, 2, 2].sum()))


def test_a_frozen_pose_counts_as_late_odometry() -> None:
    (segment,) = trajectory_of(rows_of([DRIVE] * 10 + [STILL] * 20)).segments
    assert segment.end == 1.0
    assert segment.core.prediction_covariance(3.0, motion_values(Motion()))[2, 2] > 0.9**2


@pytest.mark.parametrize("steps", [[DRIVE] * 10 + [STILL] * 90, [DRIVE] * 5 + [STILL] * 90 + [DRIVE] * 5])
def test_a_sudden_stop_that_lasts_is_a_standstill(steps: Steps) -> None:
    pose, sigma = motion_of(trajectory_of(rows_of(steps)))
    assert pose == pytest.approx([0.5, 0.0, 0.0])
    assert sigma < 0.05


def test_a_sudden_stop_is_a_standstill_if_the_robot_then_drives_on() -> None:
    trajectory = trajectory_of(rows_of([DRIVE] * 10 + [STILL] * 20 + [DRIVE] * 10))
    assert motion_of(trajectory)[0] == pytest.approx([1.0, 0.0, 0.0])
    assert motion_of(trajectory)[1] < 0.05
    assert trajectory.segments[0].core.covered_until(2.5) == 1.0, "the past must not depend on later odometry"


def test_braking_and_twists_of_zero_are_believed_at_once() -> None:
    braking = rows_of([DRIVE] * 9 + [(0.02, 0.0, 0.0)] + [STILL] * 10)
    twists = [Odometry("r1", k / 10, (k + 1) / 10, 0.5 * (k < 10), 0.0) for k in range(20)]
    assert trajectory_of(braking).segments[0].end == trajectory_of(twists).segments[0].end == 2.0


def test_a_catch_up_is_spread_over_the_freeze() -> None:
    trajectory = trajectory_of(rows_of([DRIVE] * 10 + [STILL] * 18 + [(0.0, 0.0, 1.2)] * 2 + [STILL] * 10))
    pose, sigma = motion_of(trajectory)
    assert pose == pytest.approx([0.5, 0.0, 2.4])
    assert sigma > 2.4 / 3
    assert _core.odometry([trajectory.segments[0].core], [2], [6])[0][:, 2] == pytest.approx([0.6] * 4)


def test_a_jump_of_the_heading_may_be_real_and_is_no_twist() -> None:
    trajectory = trajectory_of(rows_of([STILL] * 9 + [(0.0, 0.0, -2.1)]))
    pose, sigma = motion_of(trajectory)
    assert (pose[2], sigma) == pytest.approx((-2.1, 0.7), abs=0.01)
    assert trajectory.segments[0].core.twist(1.0) == trajectory.segments[0].core.last_twist(1.0) == STILL


def test_a_jump_of_the_heading_while_driving_is_more_likely_a_reset() -> None:
    pose, sigma = motion_of(trajectory_of(rows_of([DRIVE] * 9 + [(0.05, 0.0, -2.1)])))
    assert (*pose, sigma) == pytest.approx((0.5, 0.0, 0.0, 0.7), abs=0.01)


def test_a_freeze_that_ends_in_a_reset_leaves_the_motion_unknown() -> None:
    rows = rows_of([DRIVE] * 10 + [STILL] * 20 + [(-40.0, 0.0, 0.0)] + [DRIVE] * 9)
    assert [segment.key.begin for segment in trajectory_of(rows).segments] == [0.0, 3.1]
    assert motion_of(trajectory_of(rows[:30] + rows[31:]))[1] > 0.9


@given(st.integers(0, 16), st.sampled_from([DRIVE, (0.6, 0.1, 1.5), (-40.0, 0.0, 0.0)]), st.randoms())
def test_neither_the_order_of_arrival_nor_discarding_changes_a_freeze(
    cut: int, ending: tuple[float, float, float], rng: Random
) -> None:
    rows = rows_of([DRIVE] * 23 + [STILL] * 31 + [ending] + [DRIVE] * 15 + [(0.05, 0.0, 2.0)] + [DRIVE] * 29)
    expected, late = trajectory_of(rows), rows[90]
    rows.remove(late)
    rng.shuffle(rows)
    trajectory = Trajectory("r1", Motion())
    for row in rows:
        trajectory.add([row])
    trajectory.forget(cut)
    trajectory.add([late])
    found, whole = trajectory.segments[-1], expected.segments[-1]
    assert found.key == whole.key
    spans = [found.core.first], [found.core.last]
    for one, other in zip(_core.odometry([found.core], *spans), _core.odometry([whole.core], *spans), strict=True):
        np.testing.assert_array_equal(one, other)


def test_odometry_that_catches_up_after_a_gentle_freeze_keeps_its_motion_but_shows_no_twist() -> None:
    catching_up = [(0.22, 0.0, 0.7)] * 2
    trajectory = trajectory_of(rows_of([DRIVE] * 9 + [(0.01, 0.0, 0.0)] + [STILL] * 8 + catching_up + [DRIVE] * 10))
    pose, sigma = motion_of(trajectory)
    assert (pose[2], sigma) == (pytest.approx(1.4), pytest.approx(0.0, abs=0.3))
    assert trajectory.segments[0].core.twist(2.0) == (0.0, 0.0, 0.0)
    (fast,) = trajectory_of(rows_of([(0.22, 0.0, 0.0)] * 20)).segments
    assert fast.core.twist(2.0) == pytest.approx((2.2, 0.0, 0.0))
