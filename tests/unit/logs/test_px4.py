"""PX4's tables and ULog files are converted from NED axes, so that the team is not mirrored."""

import struct
import sys
from collections.abc import Mapping
from math import cos, sin
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from dgorl.errors import LogError, MissingExtraError
from dgorl.logs import formats
from dgorl.logs.log import Log
from dgorl.measurements import Displacement, Height, YawRate

COUNT, BOOT_S, UNIX_S = 30, 30.0, 1_750_000_000
TIMES = BOOT_S + np.arange(COUNT) / 10
# The vehicle flies a circle to the right, with a radius of 2 m, at 1 m/s and 1.5 m above its origin.
HEADING = 1.0 + 0.5 * (TIMES - BOOT_S)
NORTH, EAST, DOWN = 2 * np.sin(HEADING), -2 * np.cos(HEADING), np.full(COUNT, -1.5)
STEP = (2 * sin(0.05), -2 * (1 - cos(0.05)), -0.05)
ATTITUDE = Rotation.from_euler("ZYX", np.column_stack([HEADING, np.full(COUNT, -0.3), np.full(COUNT, 0.4)]))
QUATERNION = {f"q[{k}]": ATTITUDE.as_quat()[:, k - 1] for k in range(4)}
ONES = np.ones(COUNT, dtype=int)

Fields = Mapping[str, Any]
STAMPS: Fields = {"timestamp": np.rint(1e6 * TIMES).astype(int)}
POSITION: Fields = {**STAMPS, "x": NORTH, "y": EAST, "z": DOWN}
LOCAL: Fields = {**POSITION, "vx": ONES, "heading": HEADING, "epv": ONES / 4, "xy_valid": ONES, "z_valid": ONES}
ODOMETRY: Fields = {**STAMPS, "position[0]": NORTH, "position[1]": EAST, "position[2]": DOWN, **QUATERNION}


def table(fields: Fields) -> bytes:
    rows = (fields, *zip(*fields.values(), strict=True))
    return "".join(",".join(map(str, row)) + "\n" for row in rows).encode()


def ulog(**topics: Fields) -> bytes:
    """Return a ULog file. Whole numbers are written as int64, and others as float."""

    def message(kind: str, data: bytes) -> bytes:
        return struct.pack("<HB", len(data), ord(kind)) + data

    definitions, data = b"ULog\x01\x12\x35\x01" + bytes(8), b""
    for number, (name, fields) in enumerate(topics.items()):
        codes = "".join("q" if values.dtype.kind == "i" else "f" for values in fields.values())
        sizes = {key.partition("[")[0]: f"[{int(key[-2]) + 1}]" if "[" in key else "" for key in fields}
        types = {
            key.partition("[")[0]: "uint64_t" if c == "q" else "float" for key, c in zip(fields, codes, strict=True)
        }
        definitions += message("F", f"{name}:{''.join(f'{types[k]}{sizes[k]} {k};' for k in types)}".encode())
        data += message("A", struct.pack("<BH", 0, number) + name.encode())
        rows = zip(*fields.values(), strict=True)
        data += b"".join(message("D", struct.pack(f"<H{codes}", number, *row)) for row in rows)
    return definitions + data


def read(folder: Path, files: Mapping[str, bytes], clock: float = 0.0) -> Log:
    ranges = f"t,from,to,range\n{clock + BOOT_S + 1},uav1,a1,3\n".encode()
    for name, content in {"ranges.csv": ranges, "team.yaml": b"beacons: {a1: null}", **files}.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_bytes(content)
    return formats.read(folder)


def of_type(log: Log, kind: type) -> list[Any]:
    return [m for m in log.measurements if isinstance(m, kind)]


def assert_flight(log: Log, clock: float = 0.0) -> None:
    assert log.robots == ("uav1",)
    steps = [(m.end - clock, m.dx, m.dy, m.dtheta) for m in of_type(log, Displacement)]
    np.testing.assert_allclose(steps, [(t, *STEP) for t in TIMES[1:]], atol=1e-5)
    np.testing.assert_allclose([(m.stamp - clock, m.z) for m in of_type(log, Height)], [(t, 1.5) for t in TIMES])


@pytest.mark.parametrize(
    ("name", "fields"),
    [
        ("odometry_uav1.csv", LOCAL),
        ("uav1/odom.csv", {**POSITION, "yaw": HEADING, "delta_xy[0]": ONES, "delta_xy[1]": ONES}),
        ("uav1_vehicle_local_position_0.csv", {**POSITION, "heading": HEADING}),
        ("uav1_vehicle_odometry_0.csv", {**ODOMETRY, "angular_velocity[2]": ONES, "pose_frame": ONES}),
        ("uav1_odom.csv", {**POSITION, **QUATERNION, "reset_counter": ONES}),
        ("uav1_odom.csv", {f"/fmu/out/vehicle_local_position/{k}": v for k, v in LOCAL.items()} | {"__time": TIMES}),
    ],
)
def test_tables_are_converted(tmp_path: Path, name: str, fields: Fields) -> None:
    log = read(tmp_path, {name: table(fields)})
    assert_flight(log)
    assert any("NED axes are converted" in note for note in log.notes)


def test_invalid_poses_and_resets_are_no_motion(tmp_path: Path) -> None:
    index = np.arange(COUNT)
    changes = {"x": NORTH + 0.1 * (index >= 10) + 5 * (index >= 28), "xy_valid": index < 28, "z_valid": index < 5}
    log = read(tmp_path, {"odometry_uav1.csv": table({**LOCAL, **changes, "xy_reset_counter": 1 * (index >= 10)})})
    np.testing.assert_allclose([(m.dx, m.dy, m.dtheta) for m in of_type(log, Displacement)], [STEP] * 26, atol=1e-9)
    assert [(m.z, m.sigma) for m in of_type(log, Height)] == [(1.5, 0.25)] * 5


def test_ground_truth_and_heights_are_converted_too(tmp_path: Path) -> None:
    files = {"odometry_uav1.csv": LOCAL, "groundtruth_uav1.csv": LOCAL, "heights_uav1.csv": {**LOCAL, "z": 2 * DOWN}}
    log = read(tmp_path, {name: table(fields) for name, fields in files.items()})
    np.testing.assert_allclose(log.truth["uav1"], np.column_stack([TIMES, NORTH, -EAST, -HEADING]))
    assert [m.z for m in of_type(log, Height)] == [3.0] * COUNT


def test_a_table_without_a_heading_is_refused(tmp_path: Path) -> None:
    with pytest.raises(LogError, match=r"has NED axes, and needs the columns .* `heading`"):
        read(tmp_path, {"odometry_uav1.csv": table({**POSITION, "xy_valid": ONES})})


def test_other_odometry_is_preferred_to_a_ulog_file(tmp_path: Path) -> None:
    log = read(tmp_path, {"odometry_uav1.csv": table(LOCAL), "log_7.ulg": b""})
    assert log.unread == {"log_7.ulg": "odometry_uav1.csv is read instead"}


def test_a_ulog_file_names_its_missing_package(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "pyulog", None)
    with pytest.raises(MissingExtraError, match="pip install pyulog"):
        read(tmp_path, {"uav1.ulg": ulog(vehicle_local_position=LOCAL)})


@pytest.mark.parametrize(("name", "clock"), [("uav1.ulg", 0), ("uav1/12_30_05.ulg", UNIX_S)])
def test_a_ulog_file_gives_odometry_heights_and_the_rate_of_the_heading(tmp_path: Path, name: str, clock: int) -> None:
    pytest.importorskip("pyulog")
    rates = ATTITUDE.inv().apply([0, 0, 0.5])
    content = ulog(
        vehicle_local_position=LOCAL,
        vehicle_attitude={**STAMPS, **QUATERNION},
        vehicle_angular_velocity={
            **STAMPS,
            **{f"xyz[{k}]": rates[:, k] + 1e-5 * (np.arange(COUNT) % 3) for k in range(3)},
        },
        sensor_gps={**STAMPS, "time_utc_usec": (STAMPS["timestamp"] + 10**6 * UNIX_S) * (TIMES > BOOT_S + 2)},
    )
    log = read(tmp_path, {name: content}, clock)
    assert_flight(log, clock)
    samples = [(m.stamp - clock, m.yaw_rate) for m in of_type(log, YawRate)]
    np.testing.assert_allclose(samples, [(t, -0.5) for t in TIMES], atol=1e-4)


@pytest.mark.parametrize(
    ("content", "clock", "message"),
    [
        (b"not a log of any autopilot", 0, "cannot be read as a ULog file"),
        (ulog(vehicle_attitude={**STAMPS, **QUATERNION}), 0, "has no local position"),
        (ulog(vehicle_local_position=LOCAL), UNIX_S, "has no GNSS time"),
    ],
    ids=["damaged", "no position", "other clock"],
)
def test_an_unusable_ulog_file_is_refused(tmp_path: Path, content: bytes, clock: int, message: str) -> None:
    pytest.importorskip("pyulog")
    with pytest.raises(LogError, match=f"uav1.ulg: .*{message}"):
        read(tmp_path, {"uav1.ulg": content}, clock)


SURVEYED = {"team.yaml": b"beacons: {a1: [0, 0], a2: [9, 0], a3: [0, 9]}"}
INVALID: Fields = {**LOCAL, "xy_valid": 0 * ONES}


@pytest.mark.parametrize("stated", [{}, {"delta_z": -3.0 * ONES}])
def test_a_reset_of_the_height_is_no_climb(tmp_path: Path, stated: Fields) -> None:
    is_later = np.arange(COUNT) >= 10
    reset = {"z": DOWN - 3 * is_later, "z_reset_counter": np.where(is_later, 0, 255), **stated}
    assert_flight(read(tmp_path, {"odometry_uav1.csv": table({**LOCAL, **reset})}))


@pytest.mark.parametrize(
    ("name", "content", "reason"),
    [
        ("flight.ulg", ulog(vehicle_local_position=LOCAL), "not that of a radio"),
        ("uav1.ulg", ulog(vehicle_local_position=INVALID), "invalid"),
        ("uav1.ulg", b"damaged", "cannot be read"),
    ],
    ids=["other name", "invalid", "damaged"],
)
def test_an_unusable_ulog_file_leaves_a_log_of_tags(tmp_path: Path, name: str, content: bytes, reason: str) -> None:
    pytest.importorskip("pyulog")
    log = read(tmp_path, SURVEYED | {name: content})
    assert log.settings().tags == {"uav1"}
    assert reason in log.unread[name]


def test_invalid_positions_are_named(tmp_path: Path) -> None:
    with pytest.raises(LogError, match="marks its positions as invalid"):
        read(tmp_path, {"odometry_uav1.csv": table(INVALID)})


def test_each_vehicle_gets_its_own_best_file(tmp_path: Path) -> None:
    pytest.importorskip("pyulog")
    files = {
        "ranges.csv": b"t,from,to,range\n31,uav1,uav2,3\n31,uav1,uav3,4\n",
        "uav1.ulg": b"",
        "uav1_vehicle_local_position_0.csv": table(LOCAL),
        "uav1_vehicle_visual_odometry_0.csv": table({**ODOMETRY, "pose_frame": ONES}),
        "uav1_estimator_odometry_1.csv": table({**ODOMETRY, "pose_frame": ONES}),
        "uav2.ulg": ulog(vehicle_local_position=LOCAL),
        "odometry_uav3.csv": table(LOCAL),
    }
    log = read(tmp_path, files)
    assert log.rows == dict.fromkeys(("uav1", "uav2", "uav3"), COUNT)
    assert log.unread == {"uav1.ulg": "uav1_vehicle_local_position_0.csv is read instead"}


def test_the_boot_time_stands_in_for_gnss_time(tmp_path: Path) -> None:
    pytest.importorskip("pyulog")
    key = b"uint64_t boot_time_utc_us"
    entry = struct.pack("<HBB", len(key) + 9, ord("I"), len(key)) + key + struct.pack("<Q", 10**6 * UNIX_S)
    assert_flight(read(tmp_path, {"uav1.ulg": ulog(vehicle_local_position=LOCAL) + entry}, UNIX_S), UNIX_S)


def test_a_corrupt_line_of_an_export_stops_the_reader(tmp_path: Path) -> None:
    with pytest.raises(LogError, match=r"position_0\.csv:2: `z` value"):
        read(tmp_path, SURVEYED | {"uav1_vehicle_local_position_0.csv": table(LOCAL).replace(b",-1.5,", b",1.5-,", 1)})
