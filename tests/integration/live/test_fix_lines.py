"""Fixes, docks and the time of the last motion pass through input lines, bundles and journals."""

import json
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from math import nan, pi
from pathlib import Path

import pytest

from dgorl import Fix
from dgorl.findings import Code
from dgorl.live.agent.agent import Agent
from dgorl.protocol.bundles.bundle import Bundle
from dgorl.protocol.bundles.wire import reopen
from tests.support.live.bench import Bench

TEAM = "robots: [r1, r2]\n"
SITE = f"""
docks: {{left: [1, 2, 0.5]}}
origin: [48, 11]
origin_yaw: {pi / 2}
gnss_antennas: {{r1: [0.3, 0]}}
"""


class Robot:
    """An agent that gets lines, and whose journal shows what it has sent."""

    def __init__(self, bench: Bench, settings: str = SITE) -> None:
        self.agent: Agent = bench.start("r1", bench.team(TEAM + settings))
        self.now = 0.0

    def send(self, **line: object) -> str | None:
        error = self.agent.take_line(json.dumps(line).encode(), self.now)
        return error and error.what

    def drive(self, seconds: float, speed: float) -> None:
        for _ in range(round(2 * seconds)):
            self.now += 0.5
            assert not self.send(type="odometry", start=self.now - 0.5, end=self.now, v=speed, omega=0)
            self.agent.publish(self.now, 0.0)

    def query(self, sql: str) -> list:
        self.agent.journal.commit()
        with closing(sqlite3.connect(self.agent.journal.path)) as database:
            return [row[0] for row in database.execute(sql)]

    def bundles(self) -> list[Bundle]:
        return [reopen(data).bundle for data in self.query("SELECT body FROM entries WHERE kind = 1 ORDER BY number")]

    def fixes(self) -> list[Fix]:
        return [fix for bundle in self.bundles() for fix in bundle.fixes]


@pytest.fixture
def robot(tmp_path: Path) -> Iterator[Robot]:
    with Bench(tmp_path) as bench:
        yield Robot(bench)


def test_only_a_fix_needs_the_new_bundle_and_journal_formats(tmp_path: Path) -> None:
    with Bench(tmp_path) as bench:
        robot = Robot(bench, "")
        robot.drive(1, 0)
        robot.send(type="fix", stamp=1, x=1.5, y=2, covariance=[1, 0.5, 2], antenna=[0.25, 0])
        robot.drive(1, 0)
        assert robot.fixes() == [Fix("r1", 1, 1.5, 2, covariance=(1, 0.5, 2), antenna=(0.25, 0))]


def test_one_fix_a_second_is_sent(robot: Robot) -> None:
    for tenth in range(1, 21):
        robot.send(type="fix", stamp=tenth / 10, x=1, y=2)
    robot.drive(2, 0)
    assert [fix.stamp for fix in robot.fixes()] == [0.1, 1.1]


@pytest.mark.parametrize("event", ["drives", "moved", "gap"])
def test_a_dock_is_repeated_until_the_robot_may_have_moved(robot: Robot, event: str) -> None:
    assert not robot.send(type="dock", stamp=0, dock="left")
    robot.drive(3, 0)
    if event == "drives":
        robot.drive(0.5, 0.1)
        robot.drive(0.5, -0.1)
    elif event == "moved":
        robot.send(type="moved", stamp=3)
    else:
        robot.now += 5
    robot.drive(3, 0)
    assert robot.fixes() == [Fix("r1", stamp, 1, 2, 0.5, 0.05, 0.03) for stamp in (0, 0.5, 1.5, 2.5)]


def test_a_late_pose_is_not_repeated_if_the_robot_has_moved_since(robot: Robot) -> None:
    robot.drive(2, 0.2)
    robot.send(type="fix", stamp=1, x=1, y=2, hold=True)
    robot.drive(3, 0)
    assert len(robot.fixes()) == 1


def test_coordinates_are_converted_to_the_axes_of_the_world(robot: Robot) -> None:
    robot.send(type="fix", stamp=0, latitude=48.001, longitude=11, covariance=[1, 0, 4])
    robot.drive(1, 0)
    (fix,) = robot.fixes()
    assert (fix.x, fix.y, *fix.covariance, *fix.antenna) == pytest.approx((111.19, 0, 4, 0, 1, 0.3, 0), abs=0.01)


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ({"x": nan, "y": 0}, "NaN"),
        ({"latitude": 0, "longitude": 0}, "without a GNSS solution"),
        ({"latitude": None, "longitude": None}, "without a GNSS solution"),
        ({"latitude": 11, "longitude": 48}, "km from the origin"),
        ({"x": 1, "y": 0, "covariance": [0, 0, 0]}, "covariance is zero"),
        ({"type": "dock", "dock": "lft"}, "left"),
    ],
)
def test_a_bad_fix_is_refused_with_its_cause(robot: Robot, values: dict, message: str) -> None:
    assert message in robot.send(**{"type": "fix", "stamp": 0, **values})


def test_degrees_in_place_of_meters_are_reported_and_left_out(robot: Robot) -> None:
    for second in range(6):
        robot.send(type="fix", stamp=second, x=48 + 9e-6 * second, y=11)
        robot.drive(1, 1)
    assert len(robot.fixes()) == 2
    assert any(fault.code is Code.FIX_IN_DEGREES for fault in robot.agent.estimate(6).faults)


def test_the_time_of_the_last_motion_survives_a_restart(tmp_path: Path) -> None:
    setting = "motion: {stays_when_off: true}"
    with Bench(tmp_path) as bench:
        robot = Robot(bench, setting)
        for speed in (0, 0.1, 0.01):
            robot.drive(0.5, speed)
    with Bench(tmp_path) as bench:
        robot = Robot(bench, setting)
        robot.now = 60
        robot.drive(0.5, 0)
        assert [bundle.moved_at for bundle in robot.bundles()] == [0, None, 1, 1]


def test_a_heading_that_may_be_in_degrees_causes_a_warning(robot: Robot) -> None:
    assert not robot.send(type="fix", stamp=0, x=1, y=2, theta=90)
    assert "degrees" in robot.agent.warnings[-1][0]


def test_an_operators_pose_is_never_thinned(robot: Robot) -> None:
    robot.drive(1, 0.2)
    robot.send(type="fix", stamp=0.6, x=1, y=2, theta=0)
    assert not robot.send(type="initial_pose", stamp=0.7, x=3, y=4, theta=1, sigma=0.5)
    assert not robot.send(type="initial_pose", x=5, y=6, theta=0)
    robot.drive(1, 0.2)
    poses = [Fix("r1", 0.7, 3, 4, 1, 0.5, by_operator=True), Fix("r1", 1, 5, 6, 0, by_operator=True)]
    assert robot.fixes() == [Fix("r1", 0.6, 1, 2, 0), *poses]


@pytest.mark.parametrize("stamp", [1.2, 2.5, 3.0])
def test_an_operators_pose_ends_a_held_fix_and_follows_all_its_repetitions(robot: Robot, stamp: float) -> None:
    robot.send(type="dock", stamp=0, dock="left")
    robot.drive(3, 0)
    robot.send(type="initial_pose", stamp=stamp, x=5, y=6, theta=0)
    robot.send(type="fix", stamp=1, x=1, y=2, theta=0, hold=True)  # A latched message arrives late.
    robot.drive(3, 0)
    *others, last = sorted(robot.fixes(), key=lambda fix: fix.stamp)
    assert last.by_operator
    assert others[-1].stamp < last.stamp <= 3.0


def test_an_operators_pose_passes_while_the_other_fixes_are_left_out(tmp_path: Path) -> None:
    with Bench(tmp_path) as bench:
        robot = Robot(bench, "corrections: [{sensors: [fix], robot: r1, time_offset: -0.25}]")
        for second in range(6):
            robot.send(type="fix", stamp=second, x=48 + 9e-6 * second, y=11)
            robot.drive(1, 1)
        robot.send(type="initial_pose", x=5, y=6, theta=0)
        robot.send(type="fix", stamp=6, x=48 + 9e-6 * 6, y=11)
        robot.drive(1, 1)
        assert robot.fixes()[2:] == [Fix("r1", 6, 5, 6, 0, by_operator=True)]


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ({}, "theta"),
        ({"theta": nan}, "theta"),
        ({"theta": 0, "sigma": 0}, "zero"),
        ({"theta": 0, "stamp": 99}, "ahead"),
    ],
)
def test_a_bad_operators_pose_is_refused_with_its_cause(robot: Robot, values: dict, message: str) -> None:
    assert message in robot.send(type="initial_pose", x=1, y=2, **values)
