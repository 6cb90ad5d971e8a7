"""A base's flag and an IMU's sway act like `carried` and `moved`, in the node and in bags alike."""

import json
import sqlite3
from collections.abc import Callable
from contextlib import closing
from dataclasses import replace
from math import cos, degrees, inf, sin
from pathlib import Path
from typing import Any

import pytest
import yaml

from dgorl.cli.commands import inspect, ros2
from dgorl.errors import LogError
from dgorl.live.ros2.inputs import Inputs
from dgorl.live.ros2.outputs import Outputs
from dgorl.logs import formats
from dgorl.logs.bags.options import BagOptions
from dgorl.logs.log import Log
from dgorl.measurements import Movement, YawRate
from dgorl.protocol.journal.read import contents
from dgorl.tools.diagnostics.lifts import check_lifts
from tests.support.bags.recorder import Recorded, message, store, write_bag
from tests.support.live.bench import Bench
from tests.support.ros2.fake_node import FakeNode

KIDNAP, DROP = "irobot_create_msgs/msg/KidnapStatus", "kobuki_ros_interfaces/msg/WheelDropEvent"
TYPES = store(2, {KIDNAP: "std_msgs/Header header\nbool is_kidnapped", DROP: "uint8 wheel\nuint8 state"})
BOOT, HZ, DURATION = 100.0, 20, 14
UP, DOWN = 4.0, 8.0
DETECT = "detect_lifts: true"


def at(topic: str, kind: str, t: float, values: dict[str, Any]) -> Recorded:
    stamp = round((BOOT + t) * 1e9)
    return Recorded(topic, stamp, message(TYPES, kind, {"header.stamp": stamp, **values}))


def drive(robot: str = "r2", climb: float = 0.0) -> list[Recorded]:
    def pose(t: float) -> dict[str, float]:
        return {"pose.pose.position.x": 0.2 * t, "pose.pose.position.z": climb * t, "pose.pose.orientation.w": 1.0}

    return [at(f"/{robot}/odom", "nav_msgs/msg/Odometry", k / HZ, pose(k / HZ)) for k in range(DURATION * HZ)]


def sway(axes: str = "xyz", unit: Callable[[float], float] = float, until: float = DURATION) -> list[Recorded]:
    """Return an IMU whose last axis points up."""

    def values(t: float) -> dict[str, Any]:
        size = 0.5 if UP <= t < DOWN else 0.0
        rates = size * sin(6 * t), size * cos(8 * t), 1e-3 * sin(50 * t)
        fields = {f"angular_velocity.{axis}": unit(rate) for axis, rate in zip(axes, rates, strict=True)}
        return fields | {f"linear_acceleration.{axes[2]}": 9.8, "header.frame_id": "imu"}

    return [at("/r2/imu", "sensor_msgs/msg/Imu", k / HZ, values(k / HZ)) for k in range(round(until * HZ))]


def kidnap_status(down: float = DOWN) -> list[Recorded]:
    return [at("/r2/kidnap_status", KIDNAP, t, {"is_kidnapped": UP <= t < down}) for t in range(DURATION)]


def wheel_drop() -> list[Recorded]:
    events = (UP, 0, 1), (UP + 0.2, 1, 1), (DOWN - 1.0, 0, 0), (DOWN, 1, 0)
    return [at("/r2/events/wheel_drop", DROP, t, {"wheel": wheel, "state": state}) for t, wheel, state in events]


def own_flag() -> list[Recorded]:
    return [at("/r2/lifted", "std_msgs/msg/Bool", t, {"data": t == UP}) for t in (UP, DOWN)]


def write_map(folder: Path, keys: dict[str, Any], sections: dict[str, Any] | None = None) -> Path:
    robots = {"r1": {"odometry": "/r1/odom"}, "r2": {"odometry": "/r2/odom", **keys}}
    (folder / "map.yaml").write_text(yaml.safe_dump({"robots": robots, **(sections or {})}))
    return folder / "map.yaml"


def read_bag(folder: Path, messages: list[Recorded], bag_map: Path | None, settings: str = "") -> Log:
    bag = write_bag(folder / "bag", TYPES, sorted([*messages, *drive("r1")], key=lambda one: one.log))
    (folder / "config.yaml").write_text(settings)
    return formats.read(bag, bag=BagOptions(bag_map), config=folder / "config.yaml")


def run_node(folder: Path, messages: list[Recorded], bag_map: Path, settings: str = "") -> tuple[list, list, list]:
    """Return the node's lines on lifts, its permits with their times, and the odometry that its agent has sent."""
    with Bench(folder, BOOT) as bench:
        agent = bench.start("r2", bench.team(f"robots: [r1, r2]\n{settings}"))
        options = ros2.Options(robot="r2", team=folder / "team.yaml", map=bag_map, localizer=True, max_sigma=0.7)
        bridge = replace(ros2._bridge_settings(options), now=lambda: bench.air.now)
        node, lines, permits = FakeNode({one.topic: one.message.__msgtype__ for one in messages}), [], []

        def send(line: bytes) -> None:
            lines.append(json.loads(line))
            assert agent.take_line(line, bench.air.now) is None

        inputs = Inputs(bridge, node, send, subscribe_early=True)
        outputs = Outputs(bridge, node, inputs)
        inputs.poll()
        for topic, arrival, content in sorted(messages, key=lambda one: one.log):
            now = bench.air.now = arrival / 1e9
            node.callbacks[topic](bytes(TYPES.serialize_cdr(content, content.__msgtype__)))
            if topic == "/r2/odom" and now in (BOOT + 1.0, BOOT + 11.0):
                bench.feed("r2", type="initial_pose", x=1.0, y=2.0, theta=0.0, sigma=0.1, heading_sigma=0.05)
            if report := agent.step(now):
                outputs.publish_estimate(report)
            outputs.map_outputs.publish_due()
            permits.append((now - BOOT, node.published["/dgorl/r2/drive_permit"][-1]["header"]["stamp"]["sec"] > 0))
    notices = [(line["type"], line["stamp"]) for line in lines if line["type"] in ("carried", "moved")]
    bundles = contents(folder / "r2.journal").bundles.values()
    return notices, permits, [row for bundle in bundles for row in bundle.odometry]


CASES = {
    "create_3": (kidnap_status, {"lift": "/r2/kidnap_status"}, ""),
    "kobuki": (wheel_drop, {"lift": {"topic": "/r2/events/wheel_drop", "field": "state"}}, ""),
    "bool": (own_flag, {"lift": "/r2/lifted"}, ""),
    "imu": (sway, {"imu": "/r2/imu"}, DETECT),
    "sideways_imu": (lambda: sway("zxy"), {"imu": "/r2/imu"}, DETECT),
    "imu_in_degrees": (lambda: sway(unit=degrees), {"imu": {"topic": "/r2/imu", "unit": "deg"}}, DETECT),
    "imu_that_dies": (lambda: sway(until=DOWN), {"imu": "/r2/imu"}, DETECT),
    "both": (lambda: sway() + kidnap_status(), {"imu": "/r2/imu", "lift": "/r2/kidnap_status"}, DETECT),
}


@pytest.mark.long
@pytest.mark.parametrize("case", CASES)
def test_a_lift_stops_the_robot_until_it_has_a_new_pose_and_a_bag_agrees(tmp_path: Path, case: str) -> None:
    make, keys, settings = CASES[case]
    messages, bag_map = drive() + make(), write_map(tmp_path, keys)
    notices, permits, sent = run_node(tmp_path, messages, bag_map, settings)
    log = read_bag(tmp_path, messages, bag_map, settings)
    (lift,) = log.lifts
    assert notices == [("carried", pytest.approx(lift.start)), ("moved", pytest.approx(lift.end))]
    assert UP <= lift.start - BOOT < UP + 1.0
    assert DOWN <= lift.end - BOOT < DOWN + 3.0
    assert all(may_drive for t, may_drive in permits if 3.5 < t < UP or t > 13.5)
    assert not any(may_drive for t, may_drive in permits if lift.start - BOOT + 0.01 < t < 11.0)
    steps = [m for m in log.measurements if isinstance(m, Movement) and m.robot == "r2"]
    for rows in (steps, sent):
        before = {row.epoch for row in rows if row.end <= lift.start + 1e-6}
        after = {row.epoch for row in rows if row.start >= lift.end - 1e-6}
        assert len(before) == len(after) == 1
        assert before != after
        assert not [row for row in rows if row.end > lift.start + 1e-6 and row.start < lift.end - 1e-6]
    assert not [m for m in log.measurements if isinstance(m, YawRate) and lift.start < m.stamp < lift.end]
    assert {m.epoch for m in log.measurements if isinstance(m, Movement) and m.robot == "r1"} == {0}


@pytest.mark.long
@pytest.mark.parametrize("sign", ["climbs", "height", "camera"])
def test_a_drone_is_never_taken_for_lifted(tmp_path: Path, sign: str) -> None:
    messages, settings = drive(climb=0.2 if sign == "climbs" else 0.0) + sway(), DETECT
    heights = None
    if sign == "height":
        messages += [at("/r2/z", "std_msgs/msg/Float32", t, {"data": 1.5}) for t in range(DURATION)]
        heights = {"heights": {"/r2/z": {"from": "r2", "value": "data"}}}
    if sign == "camera":
        settings += "\nodometry: {r2: visual_inertial}"
    bag_map = write_map(tmp_path, {"imu": "/r2/imu"}, heights)
    assert run_node(tmp_path, messages, bag_map, settings)[0] == []
    log = read_bag(tmp_path, messages, bag_map, settings)
    assert log.lifts == ()
    assert any("does not apply to r2" in note for note in log.notes)


@pytest.mark.long
@pytest.mark.parametrize(("settings", "expected"), [("", ["carried", "moved"]), ("detect_lifts: false", [])])
def test_a_robot_with_a_permit_detects_lifts_by_default(tmp_path: Path, settings: str, expected: list[str]) -> None:
    notices, _, _ = run_node(tmp_path, drive() + sway(), write_map(tmp_path, {"imu": "/r2/imu"}), settings)
    assert [kind for kind, _ in notices] == expected


def test_a_kobukis_landing_proves_a_lift_whose_beginning_was_missed(tmp_path: Path) -> None:
    messages = drive() + wheel_drop()[-1:]
    bag_map = write_map(tmp_path, {"lift": "/r2/events/wheel_drop"})
    notices, permits, _ = run_node(tmp_path, messages, bag_map)
    assert notices == [("moved", BOOT + DOWN)]
    assert all(may_drive for t, may_drive in permits if UP < t < DOWN)
    assert not any(may_drive for t, may_drive in permits if DOWN + 0.1 < t < 11.0)
    assert [lift.end for lift in read_bag(tmp_path, messages, bag_map).lifts] == [pytest.approx(BOOT + DOWN)]


@pytest.mark.parametrize(("topic", "kind", "is_reliable"), [("/drop", DROP, True), ("/kidnap_status", KIDNAP, False)])
def test_a_flag_that_is_sent_only_once_is_received_reliably(
    tmp_path: Path, topic: str, kind: str, is_reliable: bool
) -> None:
    asked = {}

    class Node(FakeNode):
        def subscribe(self, topic: str, *_: Any, reliable: bool = False) -> None:
            asked[topic] = reliable

    (tmp_path / "team.yaml").write_text("{team: lab, robots: [r1, r2], insecure: true}")
    options = ros2.Options(robot="r2", team=tmp_path / "team.yaml", map=write_map(tmp_path, {"lift": topic}))
    Inputs(ros2._bridge_settings(options), Node({topic: kind}), lambda _: None, subscribe_early=True).poll()
    assert asked[topic] == is_reliable


def test_without_the_setting_the_doctor_only_lists_the_lifts(tmp_path: Path) -> None:
    log = read_bag(tmp_path, drive() + sway(), None)
    assert {m.epoch for m in log.measurements if isinstance(m, Movement)} == {0}
    (finding,) = check_lifts(log)
    assert finding.what.startswith("r2: its IMU shows 1 lift: from t = 104.")
    assert "`detect_lifts: true`" in finding.advice


@pytest.mark.parametrize(("make", "field"), [(kidnap_status, "is_kidnapped"), (wheel_drop, "state")])
def test_inspect_proposes_the_flags_of_known_bases_even_without_definitions(
    tmp_path: Path, make: Callable[[], list[Recorded]], field: str
) -> None:
    bag = write_bag(tmp_path / "bag", TYPES, sorted(drive("r1") + drive() + make(), key=lambda one: one.log))
    with closing(sqlite3.connect(bag / "bag.db3")) as database, database:
        database.execute("DELETE FROM message_definitions")
    inspect.main(inspect.Options(bag, write=tmp_path / "map.yaml"))
    written = yaml.safe_load((tmp_path / "map.yaml").read_text())
    assert (written["version"], written["robots"]["r2"]["lift"]) == (6, {"topic": make()[0].topic, "field": field})
    assert "lift" not in written["robots"]["r1"]
    assert [(lift.start, lift.end) for lift in formats.read(bag).lifts] == [(BOOT + UP, BOOT + DOWN)]


def test_inspect_shows_how_a_given_topic_map_uses_the_topics(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    def find_use(bag_map: Path | None) -> str:
        inspect.main(inspect.Options(tmp_path / "bag", json=True, map=bag_map))
        return next(row["use"] for row in json.loads(capsys.readouterr().out)["series"] if row["name"] == "/r2/lifted")

    read_bag(tmp_path, drive() + own_flag(), None)
    assert find_use(None) == ""
    assert "r2" in find_use(write_map(tmp_path, {"lift": "/r2/lifted"}))
    with pytest.raises(LogError, match=r"map\.yaml:\d+"):
        find_use(write_map(tmp_path, {"imu": "/r2/missing"}))


def test_a_bag_may_end_in_a_lift(tmp_path: Path) -> None:
    log = read_bag(tmp_path, drive() + kidnap_status(inf), None)
    assert max(m.end for m in log.measurements if isinstance(m, Movement) and m.robot == "r2") == BOOT + UP
    assert "until the end" in next(check_lifts(log)).what


def test_a_wrong_field_is_refused_with_its_line(tmp_path: Path) -> None:
    bag_map = write_map(tmp_path, {"lift": {"topic": "/r2/kidnap_status", "field": "is_kidnaped"}})
    with pytest.raises(LogError, match=r"map\.yaml:\d+: `robots\.r2\.lift`.*is_kidnapped"):
        read_bag(tmp_path, drive() + kidnap_status(), bag_map)


def test_a_flag_without_its_namespace_is_refused_and_a_misspelled_one_gets_a_hint(tmp_path: Path) -> None:
    for name in ("bare", "typo"):
        (tmp_path / name).mkdir()
    with pytest.raises(LogError, match=r"`robots\.r2\.lift`.*did you mean `/r2/kidnap_status`"):
        read_bag(tmp_path / "bare", drive() + kidnap_status(), write_map(tmp_path, {"lift": "kidnap_status"}))
    log = read_bag(tmp_path / "typo", drive() + kidnap_status(), write_map(tmp_path, {"lift": "/r2/kidnap_statu"}))
    assert any("lacks /r2/kidnap_statu; did you mean `/r2/kidnap_status`?" in note for note in log.notes)


def test_the_setting_changes_neither_the_teams_hash_nor_the_journal(tmp_path: Path) -> None:
    with Bench(tmp_path) as bench:
        team = bench.team(f"robots: [r1]\n{DETECT}")
        assert team.configuration_hash == bench.team("robots: [r1]").configuration_hash
        bench.start("r1", team)
    assert contents(tmp_path / "r1.journal").runs[0].run.settings == {}
