"""The shipped launch file drives simulated robots with the real Nav2, through the mishaps of a working day."""

from contextlib import ExitStack
from importlib.util import find_spec
from math import dist, inf
from pathlib import Path
from shutil import which
from typing import TYPE_CHECKING

import numpy as np
import pytest

from dgorl import se2
from tests.ros2.nav2.site import STATIONS

if TYPE_CHECKING:
    from tests.ros2.nav2.shift import Robot, Shift

HAS_NAV2 = find_spec("nav2_msgs") is not None and which("ros2") is not None
pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not HAS_NAV2, reason="Nav2 is not installed; this test needs navigation2 and nav2_bringup"),
    pytest.mark.filterwarnings("ignore::DeprecationWarning"),  # ROS imports deprecated modules.
]

GOALS = 40
CAREFUL_CLICK = np.array([0.05, -0.05, 0.03])
CARELESS_CLICK = np.array([0.2, -0.2, 0.15])
WRONG_CLICK = np.array([0.0, 0.0, 1.5])
HARMLESS_SPEED_M_S = 0.15
OPERATOR_DELAY_S = 10.0
"""The time until an operator notices an accident."""
SECOND_CLICK_S = 6.0
"""A wrong click follows a right one after this time, so the robot has hardly driven by the right one."""


def reach(shift: Shift, goals: int) -> None:
    while (reached := len(shift.misses)) < goals:
        shift.run_until(lambda: len(shift.misses) > reached, 120.0)
    print(shift.describe())


def wait_for_speed(shift: Shift, robot: Robot) -> None:
    def is_fast() -> bool:
        before = robot.drivers.truth
        shift.run(1.0)
        return dist(before[:2], robot.drivers.truth[:2]) > 0.35

    shift.run_until(is_fast, 120.0)


def measure_travel(shift: Shift, robot: Robot, seconds: float) -> float:
    """Run for this time, and return the length of the robot's path in meters."""
    path = [robot.drivers.truth[:2]]
    for _ in range(round(10 * seconds)):
        shift.run(0.1)
        path.append(robot.drivers.truth[:2])
    return float(np.linalg.norm(np.diff(path, axis=0), axis=1).sum())


def set_right_pose(shift: Shift, robot: Robot) -> None:
    """End an accident with a careful click, after which the robot must get its permit."""
    clicked_at = shift.now
    robot.console.click(robot.drivers.truth + CAREFUL_CLICK)
    shift.run_until(lambda: robot.console.stop_reason == "none", 30.0)
    print(f"It may drive {shift.now - clicked_at:.1f} s after the right click, with an error of {robot.error:.2f} m.")
    assert robot.error < robot.allowed_error
    shift.kidnapped = None


def set_first_poses(shift: Shift) -> None:
    """Set the poses after more than the minute for which Nav2 waits by default."""
    shift.run_until(lambda: all(robot.console.stop_reason for robot in shift.robots.values()), 120.0)
    shift.run(70.0)
    for robot in shift.robots.values():
        if robot.console.stop_reason != "none":
            robot.console.click(robot.drivers.truth + CAREFUL_CLICK)


def restart_node(shift: Shift, robot: Robot) -> None:
    wait_for_speed(shift, robot)
    killed_at = shift.now
    before = robot.drivers.truth
    robot.bringup.kill_node()
    shift.run(0.2)
    robot.console.node_time = inf  # The clock must not wait for the restart.
    shift.run(1.0)
    robot.console.stop_reason = ""
    shift.run_until(lambda: robot.console.stop_reason == "none", 90.0)
    driven = dist(before[:2], robot.drivers.truth[:2])
    print(f"The robot drove {driven:.2f} m without its node, and may drive after {shift.now - killed_at:.0f} s.")
    assert driven < 0.8
    assert robot.error < robot.allowed_error
    wait_for_speed(shift, robot)


def click_carelessly(shift: Shift, robot: Robot) -> None:
    wait_for_speed(shift, robot)
    robot.console.click(robot.drivers.truth + CARELESS_CLICK)
    worst = 0.0
    for _ in range(100):
        shift.run(0.1)
        worst = max(worst, *(each.error for each in shift.robots.values()))
        assert all(each.error < each.allowed_error for each in shift.robots.values())
    print(f"The largest error after the click is {worst:.2f} m.")


def click_wrongly(shift: Shift, robot: Robot) -> None:
    """Give a robot a wrong heading, with which it would soon hit a wall."""
    print(f"The robot has a speed of {robot.drivers.commanded_speed:.2f} m/s at the wrong click.")
    robot.console.click(robot.drivers.truth + WRONG_CLICK)
    driven = measure_travel(shift, robot, OPERATOR_DELAY_S)
    print(f"The robot drove {driven:.2f} m after the wrong click.")
    assert robot.console.stop_reason == "pose_disputed"
    assert all(each.error < each.allowed_error for each in shift.robots.values())
    set_right_pose(shift, robot)
    wait_for_speed(shift, robot)


def click_rightly_then_wrongly(shift: Shift, robot: Robot) -> None:
    """Rescue a robot that has no pose, and give it a wrong heading as it sets off."""
    wrong_at = shift.now + SECOND_CLICK_S
    set_right_pose(shift, robot)
    shift.run(wrong_at - shift.now)
    click_wrongly(shift, robot)


def kidnap(shift: Shift, robot: Robot, *, has_anchors: bool) -> None:
    """Carry a driving robot to the nearest station that is 2 m from all robots, and report that only afterward."""
    wait_for_speed(shift, robot)
    before = robot.drivers.truth
    positions = [each.drivers.truth[:2] for each in shift.robots.values()]
    vacant = [station for station in STATIONS if all(dist(station, each) > 2.0 for each in positions)]
    place = min(vacant, key=lambda station: dist(station, before[:2]))
    shift.kidnapped = robot
    robot.drivers.carry(np.array([*place, before[2] + 2.0]))
    shift.run_until(lambda: not robot.drivers.is_lifted, 30.0)
    driven = measure_travel(shift, robot, OPERATOR_DELAY_S)
    print(f"The robot was carried {dist(place, before[:2]):.1f} m without a report, and then drove {driven:.2f} m.")
    print(f"Its error is {robot.error:.2f} m, and its stop reason is `{robot.console.stop_reason}`.")
    # Two peers in a similar direction do not fix a position, so without anchors a wrong one can fit the ranges.
    if has_anchors:
        assert robot.console.stop_reason != "none" or robot.error < robot.allowed_error
    shift.run_until(robot.console.call("moved").done, 10.0)
    shift.run(2.0)
    set_right_pose(shift, robot)
    wait_for_speed(shift, robot)


def lose_pose(shift: Shift, robot: Robot) -> None:
    """Carry a robot away while its goal is active. Neither that goal nor a recovery may move it."""
    wait_for_speed(shift, robot)
    before = robot.drivers.truth
    shift.run_until(robot.console.call("carried").done, 10.0)
    shift.run(2.0)
    driven = dist(before[:2], robot.drivers.truth[:2])
    print(f"The robot drove {driven:.2f} m after it was reported as carried.")
    assert driven < 0.4
    assert robot.console.stop_reason == "carried"
    place = np.array([14.5, 8.5, -2.0])
    robot.drivers.truth = place
    shift.run_until(robot.console.call("moved").done, 10.0)
    robot.console.spin()
    shift.run(30.0)
    assert robot.console.spin_request.result().accepted
    assert robot.console.stop_reason != "none"
    assert se2.between(place, robot.drivers.truth) == pytest.approx(0.0, abs=0.01)


@pytest.mark.parametrize(
    ("has_anchors", "has_guard"), [(True, False), (False, False), (True, True)], ids=["anchors", "fixes", "guard"]
)
def test_robots_reach_their_goals_without_touching_a_wall(
    tmp_path: Path, domain: int, has_anchors: bool, has_guard: bool
) -> None:
    from tests.ros2.nav2.shift import Shift  # It imports Nav2's messages.

    stations = {"r1": 0, "r2": 3} if has_anchors else {"r1": 0, "r2": 2, "r3": 4}
    with ExitStack() as stack:
        shift = Shift(stack, tmp_path, domain, stations, has_anchors=has_anchors, has_guard=has_guard)
        set_first_poses(shift)
        reach(shift, 6)
        restart_node(shift, shift.robots["r2"])
        reach(shift, 14)
        click_carelessly(shift, shift.robots["r1"])
        reach(shift, 20)
        lose_pose(shift, shift.robots["r2"])
        click_rightly_then_wrongly(shift, shift.robots["r2"])
        reach(shift, 26)
        wait_for_speed(shift, shift.robots["r2"])
        click_wrongly(shift, shift.robots["r2"])
        reach(shift, 32)
        kidnap(shift, shift.robots["r2"], has_anchors=has_anchors)
        reach(shift, GOALS)
        assert max(shift.limited_speeds) == pytest.approx(HARMLESS_SPEED_M_S)


@pytest.mark.parametrize("has_guard", [False, True], ids=["costmap", "guard"])
def test_oncoming_robots_pass_each_other(tmp_path: Path, domain: int, has_guard: bool) -> None:
    from tests.ros2.nav2.shift import Shift

    with ExitStack() as stack:
        stations = {"r1": 0, "r2": 3}
        shift = Shift(stack, tmp_path, domain, stations, has_anchors=True, has_guard=has_guard, oncoming=["r2"])
        set_first_poses(shift)
        for goals in (7, 14, 21, 28):
            reach(shift, goals)
        assert all(robot.console.goals >= len(STATIONS) for robot in shift.robots.values())
