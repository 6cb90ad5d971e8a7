"""The z of odometry becomes a height in tables, bags and the node alike, and that of ground truth is kept."""

import json
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
import yaml

import dgorl
from dgorl import Height, Scenario
from dgorl.cli.commands import calibrate, convert, inspect, ros2
from dgorl.live.ros2.inputs import Inputs
from dgorl.logs import formats
from dgorl.logs.bags.options import BagOptions
from dgorl.logs.convert.mcap import write_mcap
from dgorl.logs.odometry_heights import HeightSampler, Position
from dgorl.logs.writer import write_folder
from tests.support.bags.recorder import Recorded, message, store, write_bag
from tests.support.live.bench import Bench
from tests.support.ros2.fake_node import FakeNode

ON = "heights_from_odometry: true\n"
OFF = "heights_from_odometry: false\n"
CLIMB_M_S = 0.5
STAMPS = 100.0 + np.arange(40) / 20
TYPES = store(2)


def z_of(robot: str, stamp: float) -> float:
    """Only r2 flies."""
    return CLIMB_M_S * (stamp - 99.0) if robot == "r2" else 0.0


def write_config(folder: Path, settings: str) -> Path:
    (folder / "config.yaml").write_text(settings)
    return folder / "config.yaml"


def read_tables(folder: Path, settings: str, z=z_of, heights: str = "") -> dgorl.Log:
    (folder / "log").mkdir()
    rows = [f"{t},{robot},{0.2 * t},0,{z(robot, t)},0" for t in STAMPS for robot in ("r1", "r2")]
    (folder / "log/odometry.csv").write_text("\n".join(["t,robot,x,y,z,theta", *rows]))
    (folder / "log/ranges.csv").write_text("t,from,to,range\n101,r1,r2,3\n")
    if heights:
        (folder / "log/heights.csv").write_text(heights)
    return dgorl.open(folder / "log", config=write_config(folder, settings))


def odometry_messages() -> list[Recorded]:
    def at(robot: str, t: float) -> Recorded:
        stamp = round(t * 1e9)
        position = {"pose.pose.position.x": 2.0 * t, "pose.pose.position.z": z_of(robot, t)}
        values = {"header.stamp": stamp, "child_frame_id": "base_link", "pose.pose.orientation.w": 1.0, **position}
        return Recorded(f"/{robot}/odom", stamp, message(TYPES, "nav_msgs/msg/Odometry", values))

    return [at(robot, t) for t in STAMPS for robot in ("r1", "r2")]


def write_map(folder: Path, **sections) -> Path:
    robots = {robot: {"odometry": f"/{robot}/odom"} for robot in ("r1", "r2")}
    (folder / "map.yaml").write_text(yaml.safe_dump({"robots": robots, **sections}))
    return folder / "map.yaml"


def read_bag(folder: Path, settings: str) -> dgorl.Log:
    bag = write_bag(folder / "bag", TYPES, odometry_messages())
    return formats.read(bag, bag=BagOptions(write_map(folder)), config=write_config(folder, settings))


def heights_in(log: dgorl.Log) -> list[tuple[str, float, float]]:
    return [(m.robot, m.stamp, m.z) for m in log.measurements if isinstance(m, Height)]


def expected_heights() -> list[tuple]:
    return [("r2", pytest.approx(t), pytest.approx(z_of("r2", t))) for t in STAMPS[::2]]


@pytest.mark.parametrize("read", [read_tables, read_bag])
@pytest.mark.parametrize("settings", [ON, ""])
def test_the_z_of_odometry_is_a_height_at_10_hz(tmp_path, read, settings):
    assert heights_in(read(tmp_path, settings)) == expected_heights()


@pytest.mark.parametrize("read", [read_tables, read_bag])
def test_the_setting_can_turn_it_off(tmp_path, read):
    assert not heights_in(read(tmp_path, OFF))


def test_inspect_says_that_the_z_is_used(tmp_path, capsys):
    inspect.main(inspect.Options(write_bag(tmp_path / "bag", TYPES, odometry_messages()), json=True))
    (note,) = (note for note in json.loads(capsys.readouterr().out)["notes"] if "height" in note)
    assert "r2" in note


@pytest.mark.parametrize("level", [0.0, 0.5])
def test_the_noise_of_a_ground_robots_z_is_no_height(tmp_path, level):
    random = np.random.default_rng(0)
    assert not heights_in(read_tables(tmp_path, "", z=lambda *_: random.normal(level, 0.05)))


def test_a_rangefinder_takes_precedence(tmp_path):
    log = read_tables(tmp_path, ON, heights="t,robot,z\n101,r2,7\n")
    assert heights_in(log) == [("r2", 101.0, 7.0)]


def test_an_unreadable_z_is_named_with_its_line(tmp_path):
    with pytest.raises(dgorl.LogError, match=r"odometry\.csv:2: `z`"):
        read_tables(tmp_path, "", z=lambda *_: "high")
    assert dgorl.open(tmp_path / "log", config=write_config(tmp_path, OFF)).robots == ("r1", "r2")


def test_the_setting_says_if_it_has_no_effect(tmp_path):
    log = read_tables(tmp_path, ON, z=lambda *_: 0.0)
    assert "`heights_from_odometry` has no effect, because no odometry has a z other than 0." in log.notes


def test_a_z_that_points_down_is_refused_unless_its_meaning_is_stated(tmp_path):
    with pytest.raises(dgorl.LogError, match="NED"):
        read_tables(tmp_path, "", z=lambda _, stamp: -2.0 * max(stamp - 100.5, 0.0))
    assert heights_in(dgorl.open(tmp_path / "log", config=write_config(tmp_path, ON)))


def sample(positions, is_used=None):
    sampler = HeightSampler("r1", is_used=is_used)
    heights = [height.z for k, each in enumerate(positions) for height in sampler.sample(Position(k / 10, *each))]
    return heights, sampler.fault


@pytest.mark.parametrize(
    "z_at",
    [lambda k: 0.001 * k, lambda k: 0.9 * (k > 100), lambda k: 0.025 * (k - 100) * (100 < k < 130)],
    ids=["drift", "jump", "runaway"],
)
def test_the_errors_of_a_ground_robots_visual_odometry_are_no_flight(z_at):
    assert sample((0.03 * k, 1.0, z_at(k)) for k in range(1500)) == ([], None)


def test_a_ramp_down_is_no_take_off():
    heights, fault = sample((k / 10, 0.0, -0.015 * k) for k in range(300))
    assert fault is None
    assert heights[-1] == pytest.approx(-0.015 * 299)


def test_the_doubt_about_a_z_ends_when_it_rises_above_its_start():
    dive = [(0.0, 0.0, -0.05 * k) for k in range(60)]
    assert sample(dive)[1] is not None
    assert sample([*dive, *((0.0, 0.0, 0.05 * k - 3.0) for k in range(90))])[1] is None


@pytest.mark.parametrize(
    "later",
    [(5.0, 1.0, 7.0, 0.0, 1.0), (0.02, 0.0, 0.01), (5.0, 1.0, np.nan), (0.0, 0.0, 0.0, 9999.0)],
    ids=["reset", "restart", "invalid", "lost"],
)
def test_no_fault_of_the_odometry_changes_the_height(later):
    heights, _ = sample([(5.0, 1.0, 2.0)] * 5 + [later] * 5, is_used=True)
    np.testing.assert_allclose(heights, 2.0)


def test_the_end_of_a_spike_near_the_origin_is_no_restart():
    heights, _ = sample([(0.1, 0.0, 0.2)] * 5 + [(0.1, 0.0, -4.0)] + [(0.1, 0.0, 0.2)] * 5, is_used=True)
    assert heights[-1] == 0.2


def test_columns_of_north_east_and_down_are_converted(tmp_path):
    rows = [f"{k / 10},{robot},{k / 10},{k / 20},{-k / 10},0" for k in range(20) for robot in ("r1", "r2")]
    (tmp_path / "odometry.csv").write_text("\n".join(["t,robot,north,east,down,yaw", *rows]))
    (tmp_path / "ranges.csv").write_text("t,from,to,range\n1,r1,r2,3\n")
    log = dgorl.open(tmp_path)
    step = next(m for m in log.measurements if isinstance(m, dgorl.Displacement))
    assert (step.dx, step.dy) == pytest.approx((0.1, -0.05))
    assert heights_in(log)[-2:] == [(robot, 1.9, 1.9) for robot in ("r1", "r2")]


def run_node(folder: Path, robot: str, bag_map: Path) -> list[tuple[str, float, float]]:
    with Bench(folder, STAMPS[0]) as bench:
        bench.team(f"robots: [r1, r2]\n{ON}")
        options = ros2.Options(robot=robot, team=folder / "team.yaml", map=bag_map)
        bridge = replace(ros2._bridge_settings(options), now=lambda: bench.air.now)
        node = FakeNode({f"/{robot}/odom": "nav_msgs/msg/Odometry"})
        lines = []
        Inputs(bridge, node, lambda line: lines.append(json.loads(line)), subscribe_early=True).poll()
        for topic, arrival, content in odometry_messages():
            bench.air.now = arrival / 1e9
            if topic == f"/{robot}/odom":
                node.callbacks[topic](bytes(TYPES.serialize_cdr(content, content.__msgtype__)))
    assert lines
    return [(robot, line["stamp"], line["z"]) for line in lines if line["type"] == "height"]


def test_the_node_sends_the_heights_that_a_bag_gives(tmp_path):
    assert run_node(tmp_path, "r2", write_map(tmp_path)) == expected_heights()


def test_the_node_sends_none_for_wheels_or_beside_a_topic_of_heights(tmp_path):
    assert not run_node(tmp_path, "r1", write_map(tmp_path))
    assert not run_node(tmp_path, "r2", write_map(tmp_path, heights={"/{from}/height": {"value": "range"}}))


@pytest.mark.parametrize(("write", "name"), [(write_folder, "log"), (write_mcap, "log.mcap")])
def test_true_heights_survive_a_conversion(tmp_path, write, name):
    log = dgorl.simulate(Scenario(robots=2, drones=1, steps=4, take_off_levels=2.0))
    write(log, tmp_path / name)
    restored = dgorl.open(tmp_path / name)
    for robot in log.robots:
        np.testing.assert_allclose(restored.true_heights[robot], log.true_heights[robot])


def test_a_log_keeps_its_height_offsets(tmp_path):
    log = dgorl.simulate(Scenario(robots=2, steps=4))
    write_folder(replace(log, configuration={"devices": {"r2": {"height_offset": 3.0}}}), tmp_path / "log")
    assert "version: 6" in (tmp_path / "log/team.yaml").read_text()
    assert dgorl.open(tmp_path / "log").settings().devices["r2"]["height_offset"] == 3.0


def test_convert_keeps_the_z_of_odometry_with_the_setting(tmp_path):
    read_tables(tmp_path, ON)
    convert.main(convert.Options(tmp_path / "log", tmp_path / "copy", config=tmp_path / "config.yaml"))
    assert heights_in(dgorl.open(tmp_path / "copy")) == expected_heights()


def test_calibrate_keeps_the_setting_with_which_it_has_read_the_log(tmp_path, capsys):
    write_folder(dgorl.simulate(Scenario(robots=2, steps=60, area=8.0, sensors=("range",))), tmp_path / "log")
    calibrate.main(calibrate.Options(tmp_path / "log", config=write_config(tmp_path, ON)))
    assert yaml.safe_load(capsys.readouterr().out)["heights_from_odometry"] is True


@pytest.mark.parametrize("header", ["t,robot,x,y,theta,z", "t,robot,x,y,z,theta"])
def test_a_truncated_last_row_keeps_the_other_heights(tmp_path, header):
    rows = [f"{k},r{n},{k / 10},0,1.25,1.25" for k in range(10) for n in (1, 2)]
    (tmp_path / "log").mkdir()
    (tmp_path / "log/odometry.csv").write_text("\n".join([header, *rows]).removesuffix(".25"))
    (tmp_path / "log/ranges.csv").write_text("t,from,to,range\n1,r1,r2,3\n")
    log = dgorl.open(tmp_path / "log", config=write_config(tmp_path, ON))
    assert [z for *_, z in heights_in(log)] == [1.25] * 19
    assert log.skipped == {"truncated last line (odometry.csv:21)": 1}


@pytest.mark.parametrize(("counter", "lost_m"), [(0, 0.0), (1, 0.1)], ids=["one reset", "two resets"])
def test_a_bag_keeps_the_climb_during_a_reset_whose_size_px4_states(tmp_path, counter, lost_m):
    kind = "px4_msgs/msg/VehicleLocalPosition"
    numbers = [f"float32 {name}" for name in ("x", "y", "z", "heading", "delta_z")]
    counters = [f"uint8 {name}_reset_counter" for name in ("xy", "z", "heading")]
    types = store(2, {kind: "\n".join(["uint64 timestamp", "bool xy_valid", *numbers, *counters])})

    def at(robot: str, k: int) -> Recorded:
        values = {"timestamp": (1000 + k) * 100_000, "xy_valid": True, "x": k / 10, "z": -k / 10 - 3.0 * (k >= 20)}
        values |= {"z_reset_counter": counter if k >= 20 else 255, "delta_z": -3.0}
        return Recorded(f"/{robot}/odom", (1000 + k) * 10**8, message(types, kind, values))

    bag = write_bag(tmp_path / "bag", types, [at(robot, k) for k in range(40) for robot in ("r1", "r2")])
    log = formats.read(bag, bag=BagOptions(write_map(tmp_path)), config=write_config(tmp_path, ON))
    assert heights_in(log)[-1][2] == pytest.approx(3.9 - lost_m, abs=1e-4)
