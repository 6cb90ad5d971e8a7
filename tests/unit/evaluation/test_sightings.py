"""Reading the relative poses of a result folder for export."""

from pathlib import Path

import numpy as np

from dgorl.tools.evaluation.sightings import of_folder


def test_rows_with_and_without_a_pose_are_read(tmp_path: Path) -> None:
    (tmp_path / "relative/r1").mkdir(parents=True)
    (tmp_path / "relative/r1/r2.csv").write_text(
        "t,x,y,theta,var_xx,var_xy,var_xt,var_yy,var_yt,var_tt,status,probability,age,reason,var_tangent_xx\n"
        '0.5,,,,,,,,,,isolated,0.0,inf,"no odometry, and no ranges",\n'
        "1.0,0.1,2.0,3.0,1.0,2.0,3.0,4.0,5.0,6.0,tracked,1.0,0.0,,9.0\n"
    )
    (result,) = of_folder(tmp_path)
    assert (result.status, result.reason) == (("isolated", "tracked"), ("no odometry, and no ranges", ""))
    np.testing.assert_array_equal(result.pose, [[np.nan] * 3, [0.1, 2.0, 3.0]])
    np.testing.assert_array_equal(result.covariance[1], [[1, 2, 3], [2, 4, 5], [3, 5, 6]])


def test_only_poses_in_the_world_frame_are_world_poses(tmp_path: Path) -> None:
    (tmp_path / "relative/r1").mkdir(parents=True)
    (tmp_path / "relative/r1/world.csv").touch()
    (tmp_path / "team_frame.csv").write_text(
        "t,robot,frame,x,y,theta,var_xx,var_xy,var_xt,var_yy,var_yt,var_tt,jumps\n"
        "0.5,r1,r1/odom,0,0,0,1,0,0,1,0,1,0\n"
        "0.5,r2,r1/odom,3,0,0,1,0,0,1,0,1,0\n"
        "1.0,r1,world,7,8,1,1,0,0,1,0,1,1\n"
    )
    (result,) = of_folder(tmp_path)
    assert (result.robot, result.t.tolist(), result.pose.tolist()) == ("r1", [1.0], [[7.0, 8.0, 1.0]])
