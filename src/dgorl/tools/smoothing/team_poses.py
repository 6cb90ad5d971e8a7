"""Places a robot in the team frame by its smoothed estimate of the world or of the reference robot."""

from collections.abc import Mapping

import numpy as np

from dgorl import se2
from dgorl.configuration import StatusLimits
from dgorl.estimate import Estimate, TeamFrameStatus, TeamPose
from dgorl.estimator.output.team_frame import compose_team_pose, find_site_pose, located_by_odometry, step_from
from dgorl.measurements import WORLD
from dgorl.runtime.deferred import changed
from dgorl.se2 import Array


def with_team_pose(
    smoothed: Estimate, live: Mapping[str, Estimate], limits: StatusLimits, *, has_fixes: bool = False
) -> Estimate:
    """Return an estimate whose team pose follows from its smoothed peers. ``live`` holds the replay's update by ego.

    The pose stays as it is for the reference, whose odometry defines the frame, and while another robot propagates it.
    """
    if has_fixes and WORLD in smoothed:
        return _with_pose(smoothed, find_site_pose(smoothed[WORLD], 0, limits))
    own = smoothed.team_pose
    origin = (WORLD, WORLD, np.zeros(3)) if WORLD in smoothed else _find_reference(live)
    if origin is None or (own is not None and own.propagated_by):
        return smoothed
    frame, name, T_team_origin = origin
    if name == smoothed.robot:
        return smoothed
    if name not in located_by_odometry(smoothed):
        return smoothed if own is None else changed(smoothed, team_pose=None, _frame_loss=TeamFrameStatus.NOT_LOCATED)
    # An odometry frame still restarts with its odometry, so its jumps count.
    counted = own or next(filter(None, (each.team_pose for each in live.values())), None)
    jumps = 0 if frame == WORLD or counted is None else counted.jumps
    pose = compose_team_pose(frame, jumps, limits, T_team_origin, [step_from(smoothed[name], np.zeros((3, 3)))])
    return _with_pose(smoothed, pose)


def _with_pose(smoothed: Estimate, pose: TeamPose | TeamFrameStatus) -> Estimate:
    if isinstance(pose, TeamPose):
        return changed(smoothed, team_pose=pose)
    return changed(smoothed, team_pose=None, _frame_loss=pose)


def _find_reference(live: Mapping[str, Estimate]) -> tuple[str, str, Array] | None:
    """Return the name of an odometry frame, its robot and that robot's pose (3,) in it, if any ego knows them."""
    for estimate in live.values():
        own = estimate.team_pose
        if own is not None and own.frame != WORLD and not own.propagated_by:
            reference = own.frame.removesuffix("/odom")
            if (T_ego_reference := estimate[reference].pose) is not None:
                return own.frame, reference, se2.compose(own.pose, T_ego_reference)
    return None
