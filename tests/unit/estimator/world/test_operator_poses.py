"""An operator's pose from a gap in the odometry applies unless the robot has driven through that gap."""

import pytest

from dgorl import Fix
from dgorl.estimator.world.fixes.operator_poses import find_operator_pose
from tests.support.steps import driving, step_with

PARKED, DRIVING, TURNING = (0.0, 0.0), (0.5, 0.0), (0.0, 0.5)


@pytest.mark.parametrize(
    ("before", "after", "applies"),
    [
        (PARKED, PARKED, True),
        (DRIVING, PARKED, True),
        (PARKED, DRIVING, True),
        (DRIVING, DRIVING, False),
        (TURNING, TURNING, False),
    ],
)
def test_a_pose_from_a_gap_is_outdated_only_if_the_robot_moves_at_both_ends(before, after, applies):
    pose = Fix("r1", 8.0, 3.0, 2.0, 1.0, by_operator=True)
    step = step_with([*driving("r1", 0.0, 5.0, *before), pose, *driving("r1", 11.5, 12.0, *after, epoch=1)], 12.0)
    found = find_operator_pose(step, step.view.segment_at("r1", 12.0).key)
    assert (found and (found.x, found.y, found.theta)) == ((3.0, 2.0, 1.0) if applies else None)
