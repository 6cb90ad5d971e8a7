"""On a map, the uncertainty of a robot's own heading does not widen the regions of its peers."""

from pathlib import Path

import numpy as np
import pytest

from dgorl import se2
from dgorl.estimate import PeerEstimate, ReasonCode, Status
from dgorl.estimator.optimization.graph.propagation import first_order
from tests.support.outputs import altered, own_pose, peer_of
from tests.unit.live.ros2.test_localizer import Robot, settings_of

T_EGO_PEER = np.array([3.0, 4.0, 2.0])
OWN_TANGENT = np.diag([0.04, 0.04, 0.16])


def upper(covariance: np.ndarray) -> tuple[float, ...]:
    return tuple(covariance[np.triu_indices(3)].tolist())


def peer_with(world_sigma: float) -> PeerEstimate:
    """Return a peer whose world pose is independent of the ego's."""
    adjoint = se2.adjoint(se2.inverse(T_EGO_PEER))
    tangent = adjoint @ OWN_TANGENT @ adjoint.T + np.diag([world_sigma**2, world_sigma**2, 0.01])
    covariance = first_order(T_EGO_PEER, tangent)
    peer = peer_of(tuple(T_EGO_PEER.tolist()), upper(covariance), Status.UNOBSERVABLE, 1.0, 0.0, "", "")
    return altered(peer, tangent_covariance=tangent, reason_code=ReasonCode.POSITION_UNCERTAIN)


def region_radius(folder: Path, peer: PeerEstimate, frame: str = "world", *, localizer: bool = True) -> float:
    robot = Robot(settings_of(folder, localizer=localizer))
    own = own_pose(frame, (1.0, 2.0, 0.7), upper(OWN_TANGENT), upper(OWN_TANGENT), 0)
    robot.estimate(peers={"r2": peer}, team_pose=own)
    points = np.frombuffer(robot.node.published["/dgorl/r1/obstacles"][-1]["data"], "<f4").reshape(-1, 3)
    return float(np.hypot(*(points[:, :2] - T_EGO_PEER[:2]).T).max())


@pytest.mark.parametrize("world_sigma", [0.1, 0.6])
def test_a_peer_with_a_world_pose_covers_only_the_region_of_that_pose(tmp_path: Path, world_sigma: float) -> None:
    least = 0.3 + 2.45 * world_sigma
    assert least < region_radius(tmp_path, peer_with(world_sigma)) < least + 0.4


def test_any_other_peer_keeps_its_whole_region(tmp_path: Path) -> None:
    peer = peer_with(0.1)
    whole = region_radius(tmp_path, peer, localizer=False)
    assert whole > 4.0
    assert region_radius(tmp_path, peer, "r1/odom") == whole
    assert region_radius(tmp_path, altered(peer, reason_code=ReasonCode.SUSPECTED)) == whole
