"""A peer's pose and its transform carry the height that is known."""

from pathlib import Path

import pytest

from dgorl.live.ros2 import messages
from dgorl.live.ros2.inputs import Inputs
from dgorl.live.ros2.outputs import Outputs
from dgorl.live.ros2.settings import BridgeSettings
from tests.support.bags.recorder import odometry
from tests.support.outputs import altered, prediction_of
from tests.unit.live.ros2.test_bridge import TRACKED, TYPES, FakeNode, live_map, report


@pytest.mark.parametrize(("own_z", "peer_z"), [(0.0, 0.0), (0.0, 1.5), (2.0, 0.25)])
def test_a_known_height_is_published_once_whatever_the_odometry_says(
    tmp_path: Path, own_z: float, peer_z: float
) -> None:
    in_odom = {"r1": own_z, "r2": peer_z, "r3": 0.0}
    node = FakeNode({f"/{name}/odom": messages.ODOMETRY for name in in_odom})
    bag_map = live_map(tmp_path, {name: {"odometry": f"/{name}/odom"} for name in in_odom})
    settings = BridgeSettings("r1", ["r2", "r3"], bag_map, tf=True, now=lambda: 12.0)
    inputs = Inputs(settings, node, lambda _: None, subscribe_early=True)
    outputs = Outputs(settings, node, inputs)
    inputs.poll()
    for k in range(110, 121):
        for name, z in in_odom.items():
            sent = odometry(TYPES, k * 10**8, k / 20, 0.0, 0.0)
            sent.pose.pose.position.z = z
            node.deliver(f"/{name}/odom", sent)
    peers = {"r2": altered(TRACKED, z=1.5, z_sigma=0.2), "r3": TRACKED}
    outputs.publish_estimate(report(peers))
    outputs.publish_prediction(prediction_of("r1", 12.0, peers))
    for topic in ("pose", "predicted_pose"):
        flying, driving = (node.published[f"/dgorl/r1/{name}/{topic}"][0]["pose"] for name in peers)
        assert (flying["pose"]["position"]["z"], flying["covariance"][14]) == pytest.approx((1.5, 0.04))
        assert (driving["pose"]["position"]["z"], driving["covariance"][14]) == (0.0, 0.0)
    shifts = [each["transform"]["translation"].get("z", 0.0) for each in node.published["/tf"][0]["transforms"]]
    assert [shifts[0] + peer_z - own_z, shifts[1]] == pytest.approx([1.5, 0.0])
