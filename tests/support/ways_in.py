"""Every way in which the measurements of a pair of robots can reach the estimator."""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

import dgorl
from dgorl import Bearing, Estimate, Fix, Height, Odometry, Range, YawRate, se2
from dgorl.cli.commands import ros2
from dgorl.live.agent.sensor_lines import line_of
from dgorl.live.clocks.shifting import Shifter
from dgorl.live.ros2.inputs import Inputs
from dgorl.logs.log import Log, in_order
from dgorl.logs.writer import write_folder
from dgorl.measurements import Measurement, known_at
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.kinds import robots_of
from tests.support.bags.recorder import Recorded, message, odometry, write_bag
from tests.support.live.bench import Bench
from tests.support.ros2.fake_node import TYPES, FakeNode

ROBOTS = ("r1", "r2")
SETTINGS = "odometry: differential\n"
TOPIC_MAP = """
stamps: header
robots:
  r1: {odometry: /r1/odom, imu: {topic: /r1/imu, up: z}}
  r2: {odometry: /r2/odom, imu: {topic: /r2/imu, up: z}%s}
ranges:
  /r1/range: {from: r1, to: r2, value: point.x, nlos_probability: point.y}
  /r2/range: {from: r2, to: r1, value: point.x, nlos_probability: point.y}
"""
_SECTIONS = {
    Fix: "",
    Bearing: "bearings: {/r2/bearing: {from: r2, to: r1, value: point.x}}\n",
    Height: "heights: {/r2/height: {from: r2, value: point.x}}\n",
}


class Drive(NamedTuple):
    """Measurements in the order of their true time. The clock of r2 is ``ahead`` by some seconds."""

    measurements: Sequence[Measurement]
    ahead: float = 0.0

    def stamped(self) -> Iterator[tuple[float, str, Measurement]]:
        """Yield the true time and the robot of each measurement, and the measurement on that robot's clock."""
        shifter = Shifter()
        for m in self.measurements:
            robot = robots_of(m)[0]
            yield known_at(m), robot, shifter.shift(m, self.ahead) if robot == "r2" else m


class Outcome(NamedTuple):
    """The last estimate of r1, the faults of both robots' sensors, and the reasons for withheld measurements."""

    estimate: Estimate
    faults: Sequence[SensorFault]
    withheld: Mapping[str, int]


def through_localizer(drive: Drive, _: Path) -> Outcome:
    localizer = dgorl.Localizer("r1", dgorl.Configuration(odometry={"default": "differential"}))
    for now, _, m in drive.stamped():
        localizer.add(m)
        if isinstance(m, Odometry) and now % 1 == 0:
            estimate = localizer.update(now)
    return Outcome(estimate, localizer.sensor_faults(), estimate.rejected)


def through_hub(drive: Drive, _: Path) -> Outcome:
    hub = dgorl.Hub(ROBOTS, dgorl.Configuration(odometry={"default": "differential"}))
    for now, robot, m in drive.stamped():
        hub.add_line(robot, line_of(m), now)
        if isinstance(m, Odometry) and robot == "r2" and now % 1 == 0:
            estimates = hub.estimates(now)
    return Outcome(estimates["r1"], [f for each in estimates.values() for f in each.faults], estimates["r1"].rejected)


def through_folder(drive: Drive, folder: Path) -> Outcome:
    write_folder(Log(folder, ROBOTS, in_order(m for *_, m in drive.stamped())), folder / "log")
    return _replay(drive, dgorl.open(folder / "log"))


def through_bag(drive: Drive, folder: Path) -> Outcome:
    recorded = [Recorded(topic, round(known_at(m) * 1e9), sent) for _, _, m, topic, sent in _messages(drive)]
    bag = write_bag(folder / "bag", TYPES, sorted(recorded, key=lambda each: each.log))
    return _replay(drive, dgorl.open(bag, map=_write_topic_map(drive, folder)))


def through_agents(drive: Drive, folder: Path) -> Outcome:
    def connect(bench: Bench) -> Iterator[tuple[float, Callable[[], object]]]:
        for now, robot, m in drive.stamped():
            yield now, lambda robot=robot, m=m: bench.agents[robot].take_line(line_of(m), bench.now(robot))

    return _run_agents(drive, folder, connect)


def through_nodes(drive: Drive, folder: Path) -> Outcome:
    messages = list(_messages(drive))
    nodes = {robot: FakeNode({topic: sent.__msgtype__ for *_, topic, sent in messages}) for robot in ROBOTS}
    topic_map = _write_topic_map(drive, folder)

    def connect(bench: Bench) -> Iterator[tuple[float, Callable[[], object]]]:
        for robot, agent in bench.agents.items():
            options = ros2.Options(robot=robot, team=folder / "team.yaml", map=topic_map)
            bridge = replace(ros2._bridge_settings(options), now=lambda robot=robot: bench.now(robot))
            Inputs(
                bridge,
                nodes[robot],
                lambda line, agent=agent: agent.take_line(line, bench.now(agent.robot)),
                subscribe_early=True,
            ).poll()
        for now, robot, _, topic, sent in messages:
            yield now, lambda robot=robot, topic=topic, sent=sent: nodes[robot].deliver(topic, sent)

    return _run_agents(drive, folder, connect)


WAYS = (through_localizer, through_hub, through_folder, through_bag, through_agents, through_nodes)


def _replay(drive: Drive, log: Log) -> Outcome:
    end = known_at(drive.measurements[-1])
    ticks = dgorl.localize(log, {"odometry": {"default": "differential"}, "period": 1.0}, egos=["r1"])
    *_, last = (tick for tick in ticks if tick.stamp <= end)
    return Outcome(last.estimates["r1"], log.faults, log.skipped)


def _run_agents(drive: Drive, folder: Path, connect: Callable[[Bench], Iterator[Any]]) -> Outcome:
    with Bench(folder, round(known_at(drive.measurements[0]))) as bench:
        bench.offsets["r2"] = drive.ahead
        team = bench.team(f"robots: [r1, r2]\nperiod: 1.0\n{SETTINGS}")
        for robot in ROBOTS:
            bench.start(robot, team)
        for now, deliver in connect(bench):
            while bench.air.now < now:
                bench.run(0.25, driving=False)
            deliver()
    reports = bench.reports.values()
    withheld = sum((Counter(report.rejected) for report in reports), Counter())
    return Outcome(bench.reports["r1"].as_estimate(), [f for report in reports for f in report.faults], withheld)


def _write_topic_map(drive: Drive, folder: Path) -> Path:
    present = set(map(type, drive.measurements))
    sections = "".join(text for kind, text in _SECTIONS.items() if kind in present)
    (folder / "map.yaml").write_text(TOPIC_MAP % (", fix: /r2/fix" if Fix in present else "") + sections)
    return folder / "map.yaml"


def _messages(drive: Drive) -> Iterator[tuple[float, str, Measurement, str, Any]]:
    """Yield the true time, the robot, the measurement, the topic and the ROS message of each measurement."""
    poses = dict.fromkeys(ROBOTS, np.zeros(3))
    for now, robot, m in drive.stamped():
        stamp = round(known_at(m) * 1e9)
        match m:
            case Odometry():
                poses[robot] = se2.compose(poses[robot], se2.arc((m.v, 0.0, m.omega), m.end - m.start))
                topic, sent = "odom", odometry(TYPES, stamp, *poses[robot].tolist())
            case YawRate():
                values = {"header.stamp": stamp, "angular_velocity.z": m.yaw_rate, "linear_acceleration.z": 9.81}
                topic, sent = "imu", message(TYPES, "sensor_msgs/msg/Imu", values)
            case Fix():
                values = {"header.stamp": stamp, "header.frame_id": "map", "pose.position.x": m.x}
                values |= {"pose.position.y": m.y, "pose.orientation.w": 1.0}
                topic, sent = "fix", message(TYPES, "geometry_msgs/msg/PoseStamped", values)
            case _:
                topic = type(m).__name__.lower()
                values = {"header.stamp": stamp, "point.x": m.z if isinstance(m, Height) else getattr(m, topic)}
                values["point.y"] = (m.nlos_probability or 0.0) if isinstance(m, Range) else 0.0
                sent = message(TYPES, "geometry_msgs/msg/PointStamped", values)
        yield now, robot, m, f"/{robot}/{topic}", sent
