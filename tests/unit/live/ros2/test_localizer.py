"""With --localizer, a node gives Nav2 a transform that never stops, and a latched pose."""

from contextlib import closing
from dataclasses import replace as with_values
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from dgorl.cli.commands import ros2
from dgorl.errors import ConfigurationError
from dgorl.estimate import ReasonCode, Status, TeamFrameStatus, Witness, WorldStatus
from dgorl.estimator.integrity.record import PoseFinding, PoseRecord, Stance
from dgorl.estimator.output import world_verdict
from dgorl.live.ros2 import messages
from dgorl.live.ros2.bridge import Bridge
from dgorl.live.ros2.inputs import Inputs
from dgorl.live.ros2.outputs import Outputs
from dgorl.live.ros2.settings import NAV2_FRAMES, BridgeSettings, Frames
from dgorl.live.telemetry.report import Report
from dgorl.sensing.faults import FIX
from tests.support.bags.recorder import odometry
from tests.support.live.bench import Bench
from tests.support.outputs import altered, own_pose, peer_of, prediction_of
from tests.support.ros2.inbox import Inbox
from tests.unit.live.ros2.test_bridge import TRACKED, TYPES, FakeNode, live_map, report

SPEED = 0.5
UPPER = tuple(TRACKED.covariance[np.triu_indices(3)].tolist())


def settings_of(folder: Path, fix: object = None, **options: Any) -> BridgeSettings:
    live_map(folder, {"r1": {"odometry": "/odom", "fix": fix}})
    (folder / "team.yaml").write_text("{team: lab, robots: [r1], insecure: true}")
    return ros2._bridge_settings(
        ros2.Options(robot="r1", team=folder / "team.yaml", map=folder / "map.yaml", **options)
    )


def seconds(message: dict) -> float:
    return message["header"]["stamp"]["sec"] + message["header"]["stamp"]["nanosec"] * 1e-9


def located(x: float) -> dict[str, Any]:
    return {"team_pose": own_pose("world", (x, 2.0, 0.0), UPPER, UPPER, 0), "team_frame_status": TeamFrameStatus.VALID}


def withheld(x: float, status: TeamFrameStatus) -> dict[str, Any]:
    world = peer_of((-x, -2.0, 0.0), UPPER, Status.UNOBSERVABLE, 1.0, 0.0, "r3 disagrees", "", tangent_covariance=UPPER)
    return {"peers": {"world": world}, "team_frame_status": status}


def with_verdict(line: Report) -> Report:
    """Add the verdict that an agent sends with such poses and faults, unless the line has one."""
    if line.world_verdict is not None:
        return line
    is_stopped = line.team_frame_status in (TeamFrameStatus.INCONSISTENT, TeamFrameStatus.FIX_DISPUTED)
    status = WorldStatus(line.team_frame_status) if is_stopped else WorldStatus.USABLE
    has_wrong_fixes = any(fault.sensor == FIX and fault.robot == line.robot for fault in line.faults)
    findings = (PoseFinding(Witness.FIXES, Stance.DOUBTS, line.stamp),) if has_wrong_fixes else ()
    testimony = world_verdict.Testimony(status, line.robot, PoseRecord(findings))
    team_pose = None if line.team_pose is None else line.team_pose
    world = line.peers.get("world")
    verdict = world_verdict.conclude_verdict(testimony, team_pose, world, team_pose.jumps if team_pose else 0)
    return altered(line, world_verdict=verdict)


class Robot:
    """A node's inputs and outputs, on a robot that drives along x."""

    def __init__(self, settings: BridgeSettings, now: float = 10.0) -> None:
        self.now = now
        self.x_in_odom = 20.0
        self.node = FakeNode({"/odom": messages.ODOMETRY})
        settings = with_values(settings, now=lambda: self.now)
        inputs = Inputs(settings, self.node, lambda _: None, subscribe_early=True)
        self.outputs = Outputs(settings, self.node, inputs)
        inputs.on_reset = self.outputs.team_transform.correct
        inputs.poll()
        self.drive(1.0, 0.0)

    def drive(self, duration: float, speed: float | None = SPEED) -> None:
        """Let time pass. Without a speed, there is no odometry."""
        for _ in range(round(10 * duration)):
            self.now = round(self.now + 0.1, 6)
            if speed is not None:
                self.x_in_odom += 0.1 * speed
                self.node.deliver("/odom", odometry(TYPES, round(self.now * 1e9), self.x_in_odom, 0.0, 0.0))
            if self.outputs.map_outputs is not None:
                self.outputs.map_outputs.publish_due()

    def estimate(self, **values: Any) -> None:
        self.outputs.publish_estimate(with_verdict(altered(report({}), stamp=self.now, **values)))

    def transforms(self) -> list[tuple[float, float]]:
        links = (each for message in self.node.published["/tf"] for each in message["transforms"])
        return sorted((seconds(each), each["transform"]["translation"]["x"]) for each in links)

    def x_by_tf(self) -> float:
        """Look up the robot's present position as TF does, which never extrapolates."""
        return self.x_in_odom + np.interp(self.now, *zip(*self.transforms(), strict=True), left=np.nan, right=np.nan)

    def pose(self) -> tuple[float, float]:
        """Return x and its variance."""
        pose = self.node.published["/amcl_pose"][-1]["pose"]
        return pose["pose"]["position"]["x"], pose["covariance"][0]

    def status(self) -> dict:
        return self.node.published["/dgorl/r1/status"][-1]["status"][-1]


@pytest.fixture
def robot(tmp_path: Path) -> Robot:
    return Robot(settings_of(tmp_path, localizer=True))


def test_the_option_gives_nav2s_names_unless_others_are_given(tmp_path: Path) -> None:
    plain = settings_of(tmp_path, team_tf=True, namespace="/a")
    assert (plain.frames, plain.static_tf_topic, plain.expects_fixes) == (Frames(), "/tf_static", False)
    assert plain.bag_map.robots["r1"].initial_pose is None
    nav2 = settings_of(tmp_path, localizer=True, namespace="/a")
    assert (nav2.frames, nav2.static_tf_topic, nav2.expects_fixes) == (NAV2_FRAMES, "/a/tf_static", True)
    assert nav2.bag_map.robots["r1"].initial_pose.topic == "/a/initialpose"
    assert settings_of(tmp_path, localizer=True, odom_frame="{robot}/odom").frames.odom_of("r1") == "r1/odom"


def test_the_first_world_pose_gives_a_transform_at_once_and_a_latched_pose(robot: Robot) -> None:
    robot.estimate(team_pose=own_pose("r1/odom", (1.0, 2.0, 0.0), UPPER, UPPER, 0))
    assert not robot.transforms()
    assert "set the robot's pose" in robot.status()["message"]
    robot.estimate(**located(3.0))
    (link, *_) = robot.node.published["/tf"][0]["transforms"]
    assert (link["header"]["frame_id"], link["child_frame_id"]) == ("map", "odom")
    assert (robot.x_by_tf(), *robot.pose()) == pytest.approx((3.0, 3.0, UPPER[0]))
    assert robot.node.latched == {"/amcl_pose"}
    assert robot.status()["level"] == messages.OK


@pytest.mark.parametrize("status", [TeamFrameStatus.FIX_DISPUTED, TeamFrameStatus.UNCERTAIN])
def test_a_withheld_world_pose_moves_only_the_transform_and_the_pose(robot: Robot, status: TeamFrameStatus) -> None:
    robot.estimate(**withheld(3.0, status))
    assert (robot.x_by_tf(), robot.pose()[0]) == pytest.approx((3.0, 3.0))
    assert not robot.node.published["/dgorl/r1/team_odometry"]
    assert robot.status()["level"] == messages.WARN
    assert f"{status}; r3 disagrees" in robot.status()["message"]


@pytest.mark.parametrize(
    ("estimate", "cause"),
    [
        (withheld(50.0, TeamFrameStatus.INCONSISTENT), "inconsistent"),
        ({"team_frame_status": TeamFrameStatus.NOT_LOCATED}, "not_located"),
        (None, "no estimate for"),
    ],
)
def test_odometry_continues_the_transform_and_the_covariance_grows(robot: Robot, estimate: Any, cause: str) -> None:
    robot.estimate(**located(3.0))
    for second in range(1, 71):  # That is longer than the node keeps odometry.
        variance = robot.pose()[1]
        robot.drive(1.0)
        if estimate is not None:
            robot.estimate(**estimate)
        assert (robot.x_by_tf(), robot.pose()[0]) == pytest.approx((3.0 + SPEED * second,) * 2)
        assert robot.pose()[1] > variance
    assert "continues by odometry; " in robot.status()["message"]
    assert cause in robot.status()["message"]


def test_the_covariance_grows_without_odometry_but_not_at_rest(robot: Robot) -> None:
    robot.estimate(**located(3.0))
    robot.drive(5.0, 0.0)
    assert robot.pose() == pytest.approx((3.0, UPPER[0]))
    robot.drive(5.0, None)
    assert robot.x_by_tf() == pytest.approx(3.0)
    assert robot.pose()[1] > 1.0


def test_an_uncertain_heading_widens_the_covariance_sideways(robot: Robot) -> None:
    robot.estimate(**located(3.0))
    robot.drive(10.0 / SPEED)
    covariance = np.reshape(robot.node.published["/amcl_pose"][-1]["pose"]["covariance"], (6, 6))
    assert covariance[1, 1] >= UPPER[3] + 10.0**2 * UPPER[5]
    assert covariance[1, 5] >= 10.0 * UPPER[5]


def test_the_robot_stays_in_place_when_odom_is_reset_without_any_estimate(robot: Robot) -> None:
    robot.estimate(**located(3.0))
    robot.drive(4.0)
    robot.x_in_odom = 0.0
    for tenth in range(1, 30):
        robot.drive(0.1)
        assert (robot.x_by_tf(), robot.pose()[0]) == pytest.approx((5.0 + 0.1 * SPEED * tenth,) * 2, abs=0.01)


def test_the_transform_follows_a_clock_that_is_set_back(tmp_path: Path) -> None:
    settings = settings_of(tmp_path, localizer=True)
    robot = Robot(settings, now=1000.0)
    robot.estimate(**located(3.0))
    robot.now = 10.0
    robot.drive(1.0)
    assert robot.x_by_tf() == pytest.approx(3.5)
    robot.estimate(**located(7.0))
    robot.drive(0.1, 0.0)
    assert robot.pose()[0] == pytest.approx(7.0)


def test_a_kidnapped_robots_pose_is_unknown_until_it_is_located(robot: Robot) -> None:
    robot.estimate(**located(3.0))
    robot.outputs.map_outputs.note_kidnapping()
    robot.drive(0.5)
    assert robot.pose()[1] >= messages.UNKNOWN_VARIANCE
    robot.estimate(**located(9.0))
    robot.drive(0.1, 0.0)
    assert robot.pose() == pytest.approx((9.0, UPPER[0]))


@pytest.mark.parametrize(
    ("fix", "has_transform"),
    [("/amcl_pose", False), ("/slam", False), ({"topic": "/amcl_pose", "owns_tf": False}, True)],
)
def test_another_localizer_keeps_its_outputs(tmp_path: Path, fix: object, has_transform: bool) -> None:
    robot = Robot(settings_of(tmp_path, fix, localizer=True))
    robot.estimate(**located(3.0))
    robot.drive(1.0)
    assert bool(robot.transforms()) == has_transform
    assert not robot.node.published["/amcl_pose"]
    assert "/initialpose" in robot.node.callbacks


@pytest.mark.parametrize("option", ["localizer", "team_tf"])
@pytest.mark.parametrize(("tolerance", "ahead"), [(None, 1.0), (0.3, 0.3)])
def test_the_tolerance_dates_the_transform(tmp_path: Path, option: str, tolerance: float | None, ahead: float) -> None:
    robot = Robot(settings_of(tmp_path, transform_tolerance=tolerance, **{option: True}))
    robot.estimate(**located(3.0))
    assert robot.transforms()[-1][0] == pytest.approx(robot.now + ahead, abs=1e-4)


@pytest.mark.parametrize(("tolerance", "localizer"), [(0.0, True), (float("nan"), True), (60.0, True), (1.0, False)])
def test_a_bad_tolerance_is_refused(tmp_path: Path, tolerance: float, localizer: bool) -> None:
    with pytest.raises(ConfigurationError, match="--transform-tolerance must"):
        settings_of(tmp_path, transform_tolerance=tolerance, localizer=localizer)


def test_the_bridge_renews_the_transform_by_itself(tmp_path: Path) -> None:
    node = FakeNode({"/odom": messages.ODOMETRY})
    now = [12.0]
    settings = with_values(settings_of(tmp_path, localizer=True), now=lambda: now[0])
    with closing(Bridge(settings, node, lambda _: None, subscribe_early=True)) as running:
        Inbox().until(lambda _: "/odom" in node.callbacks)
        for tenth in range(90, 121):
            node.deliver("/odom", odometry(TYPES, tenth * 10**8, 0.0, 0.0, 0.0))
        running.estimate(with_verdict(altered(report({}), **located(3.0))).line())
        Inbox().until(lambda _: node.published["/tf"])
        now[0] = 20.0
        Inbox().until(lambda _: seconds(node.published["/tf"][-1]["transforms"][-1]) > 20.0)


def park(bench: Bench, duration: float) -> None:
    for _ in range(round(4 * duration)):
        for name in bench.agents:
            bench.feed(name, type="odometry", start=bench.now(name), end=bench.now(name) + 0.25, v=0, omega=0)
        bench.run(0.25, driving=False)


@pytest.mark.parametrize("off_s", [20.0, 3600.0])
def test_the_first_robot_to_boot_has_its_transform_from_its_saved_pose(tmp_path: Path, off_s: float) -> None:
    text = "robots: [r1, r2]\nmotion: {stays_when_off: true}"
    with Bench(tmp_path) as bench:
        for name in ("r1", "r2"):
            bench.start(name, bench.team(text))
        park(bench, 1.0)
        bench.feed("r1", type="initial_pose", x=3.0, y=2.0, theta=0.0)
        bench.feed("r2", type="initial_pose", x=6.0, y=2.0, theta=0.0)
        park(bench, 15.0)
        for agent in bench.agents.values():
            agent.publish(bench.air.now, bench.air.now, final=True)
    with Bench(tmp_path, 16.0 + off_s) as bench:
        bench.start("r1", bench.team(text))
        park(bench, 1.0)
        first: Report = bench.reports["r1"]
    assert first.peers["world"].reason_code is ReasonCode.SWITCHED_OFF
    robot = Robot(settings_of(tmp_path, localizer=True), now=first.stamp - 1.0)
    robot.outputs.publish_estimate(with_verdict(first))
    assert robot.x_by_tf() == pytest.approx(3.0, abs=0.01)


@pytest.mark.parametrize("late_s", [2.0, 8.0, 100.0])
def test_only_the_clock_takes_the_odometry_back(tmp_path: Path, late_s: float) -> None:
    robot = Robot(settings_of(tmp_path), now=199.0)
    robot.outputs.publish_prediction(prediction_of("r1", 200.0, {}, **located(3.0)))
    robot.outputs.publish_estimate(with_verdict(altered(report({}), stamp=200.0 - late_s, **located(1.0))))
    robot.now = 50.0
    robot.estimate(**located(3.0))
    for topic in ("team_odometry", "autopilot_odometry"):
        assert list(map(seconds, robot.node.published[f"/dgorl/r1/{topic}"])) == [200.0, 50.0]


@pytest.mark.parametrize(
    ("late_s", "overloaded", "levels"), [(0.3, False, [0, 0, 0]), (0.3, True, [1, 0, 0]), (4.6, False, [1, 1, 1])]
)
def test_the_status_warns_of_lateness(robot: Robot, late_s: float, overloaded: bool, levels: list[int]) -> None:
    robot.drive(5.0)
    late = altered(report({"r2": TRACKED}), stamp=robot.now - late_s, overloaded=overloaded, **located(1.0))
    robot.outputs.publish_estimate(with_verdict(late))
    entries = robot.node.published["/dgorl/r1/status"][-1]["status"]
    assert [entry["level"] for entry in entries if not entry["name"].endswith("drive_permit")] == levels


def test_fast_odometry_continues_a_late_estimate(robot: Robot) -> None:
    for _ in range(1000):
        robot.now += 0.01
        robot.x_in_odom += 0.01 * SPEED
        robot.node.deliver("/odom", odometry(TYPES, round(robot.now * 1e9), robot.x_in_odom, 0.0, 0.0))
    robot.outputs.publish_estimate(with_verdict(altered(report({}), stamp=robot.now - 9.0, **located(1.0))))
    assert robot.x_by_tf() == pytest.approx(1.0 + 9.0 * SPEED)
