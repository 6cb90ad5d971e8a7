"""A log folder gives the same measurements in each of the forms in which tools save it."""

from collections.abc import Callable, Iterable
from math import cos, degrees, sin
from pathlib import Path
from random import Random

import numpy as np
import pytest

from dgorl import se2
from dgorl.errors import LogError, OutputError
from dgorl.logs import formats
from dgorl.logs.account import account_of
from dgorl.logs.log import Log
from dgorl.logs.writer import write_folder
from dgorl.measurements import Displacement, Odometry, Range, Rssi, YawRate
from tests.unit.logs.test_corrupt_files import assert_refused

TIMES = [k / 10 for k in range(60)]
UNIX = 1_700_000_000


def table(header: str, rows: Iterable[Iterable[object]], separator: str = ",") -> str:
    return header + "\n" + "".join(separator.join(map(str, row)) + "\n" for row in rows)


TWISTS = [(t, robot, 0.5, 0.4) for t in TIMES for robot in ("r1", "r2")]
RANGES = [(t, "r1", "r2", 3 + k / 8) for k, t in enumerate(TIMES)]
CLEAN = {"odometry.csv": table("t,robot,v,omega", TWISTS), "ranges.csv": table("t,from,to,range", RANGES)}
POSES = [(t, *se2.exp(np.array([0.5 * t, 0.0, 0.4 * t])).tolist()) for t in TIMES]
QUATERNIONS = [(t, x, y, 0, 0, 0, sin(yaw / 2), cos(yaw / 2)) for t, x, y, yaw in POSES]


def save(folder: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")
    return folder


def read(folder: Path, files: dict[str, str]) -> Log:
    return formats.read(save(folder, files))


def of_type(log: Log, kind: type) -> list:
    return [m for m in log.measurements if isinstance(m, kind)]


ONE_ROBOT = table("t,v,omega", ((t, 0.5, 0.4) for t in TIMES))


@pytest.mark.parametrize(
    "files",
    [
        {"Odometry.CSV": CLEAN["odometry.csv"], "uwb.txt": CLEAN["ranges.csv"]},
        {"r1_odom.csv": ONE_ROBOT, "odometry-r2.csv": ONE_ROBOT, "ranges.csv": CLEAN["ranges.csv"]},
        {
            "r1/odometry.csv": ONE_ROBOT,
            "r2/odometry.csv": ONE_ROBOT,
            "r1/ranges.csv": table("t,peer,range", ((t, b, d) for t, _, b, d in RANGES)),
        },
        CLEAN | {"odometry.csv": table("t,robot,v,omega", Random(1).sample(TWISTS, len(TWISTS)))},
        CLEAN | {"odometry.csv": table("t,robot,v,omega", TWISTS[60:] + TWISTS[:60])},
        CLEAN | {"ranges.csv": table("t,d_r1_r2", ((t, d) for t, _, _, d in RANGES))},
        CLEAN | {"ranges.csv": table("t,from,to,range", ((t, "/r1", "R2", d) for t, _, _, d in RANGES))},
        CLEAN
        | {
            "ranges.csv": table(
                "sec,nanosec,from,to,range", ((int(r[0]), round(r[0] % 1 * 1e9), *r[1:]) for r in RANGES)
            )
        },
        CLEAN
        | {"odometry.csv": table("t,robot,x,y,qz,qw,v,omega", ((t, r, 0, 0, 0, 1, v, w) for t, r, v, w in TWISTS))},
        CLEAN | {"team.yaml": "", "README.txt": "Hall 3", ".DS_Store": ""},
    ],
    ids=["names", "per robot", "subfolders", "shuffled", "halves", "wide", "spelling", "ROS time", "no pose", "empty"],
)
def test_other_forms_give_the_clean_log(tmp_path: Path, files: dict[str, str]) -> None:
    log, clean = read(tmp_path / "other", files), read(tmp_path / "clean", CLEAN)
    assert (log.robots, log.measurements) == (("r1", "r2"), clean.measurements)
    account = account_of(log)
    assert not account.left_out
    assert not account.unread


@pytest.mark.parametrize("begin", [0, 1234, UNIX])
@pytest.mark.parametrize(
    ("odometry_unit", "range_unit"), [(10**3,) * 2, (10**6,) * 2, (10**9,) * 2, (1, 10**3), (10**9, 1)]
)
def test_timestamps_in_smaller_units(tmp_path: Path, begin: int, odometry_unit: int, range_unit: int) -> None:
    def files(*units: int) -> dict[str, str]:
        odometry, ranges = (
            [((10 * begin + round(10 * t)) * unit / 10, *rest) for t, *rest in rows]
            for rows, unit in zip((TWISTS, RANGES), units, strict=True)
        )
        return {"odometry.csv": table("t,robot,v,omega", odometry), "ranges.csv": table("t,from,to,range", ranges)}

    log = read(tmp_path / "other", files(odometry_unit, range_unit))
    assert log.measurements == read(tmp_path / "clean", files(1, 1)).measurements
    assert "the timestamps are read as" in log.notes[0]


def for_both_robots(rows: Iterable[tuple[float, ...]]) -> list[tuple[object, ...]]:
    return [(t, robot, *rest) for t, *rest in rows for robot in ("r1", "r2")]


STEP = se2.exp(np.array([0.05, 0.0, 0.04])).tolist()
DEGREES = [(t, x, y, degrees(yaw)) for t, x, y, yaw in POSES]


@pytest.mark.parametrize(
    "odometry",
    [
        {"odometry.csv": table("t,robot,x,y,theta", for_both_robots(POSES))},
        {"odometry.csv": table("t,robot,x,y,yaw_deg", for_both_robots(DEGREES))},
        {"odometry.csv": table("t,robot,x,y,heading", for_both_robots(DEGREES))},
        {"odometry.csv": table("t,robot,x,y,z,qx,qy,qz,qw", for_both_robots(QUATERNIONS))},
        {"odometry.csv": table("t,robot,dx,dy,dtheta", for_both_robots((t, *STEP) for t in TIMES[1:]))},
        {"r1.tum": table("", QUATERNIONS, " "), "r2.tum": table("# timestamp tx ty tz qx qy qz qw", QUATERNIONS, " ")},
    ],
    ids=["poses", "degrees", "undeclared degrees", "quaternions", "increments", "TUM"],
)
def test_poses_become_displacements(tmp_path: Path, odometry: dict[str, str]) -> None:
    log = read(tmp_path, odometry | {"ranges.csv": CLEAN["ranges.csv"]})
    steps = [(m.start, m.end, m.dx, m.dy, m.dtheta) for m in of_type(log, Displacement) if m.robot == "r2"]
    np.testing.assert_allclose(steps, [(t - 0.1, t, *STEP) for t in TIMES[1:]], atol=1e-9)


def test_lost_tracking_leaves_a_gap(tmp_path: Path) -> None:
    lost = [(t, 0, 0, 0, 0, 0, 0, 0) for t in TIMES[30:40]]
    restarted = [(t, *pose[1:]) for t, pose in zip(TIMES[40:], QUATERNIONS[1:], strict=False)]
    odometry = table("t,robot,x,y,z,qx,qy,qz,qw", for_both_robots(QUATERNIONS[:30] + lost + restarted))
    log = read(tmp_path, CLEAN | {"odometry.csv": odometry})
    assert [m.end for m in of_type(log, Displacement) if m.robot == "r1"] == TIMES[1:30] + TIMES[41:]
    assert log.skipped == {"invalid odometry pose (tracking was lost) (first at odometry.csv:62)": 20}


def test_lateral_speed_is_kept(tmp_path: Path) -> None:
    log = read(
        tmp_path, CLEAN | {"odometry.csv": table("t,robot,vx,vy,wz", for_both_robots((t, 0, 0.5, 0) for t in TIMES))}
    )
    assert sum(m.dy for m in of_type(log, Displacement) if m.robot == "r1") == pytest.approx(2.95)


@pytest.mark.parametrize(
    ("files", "message"),
    [
        (
            {"odometry.csv": table("t,robot,x,y,theta", for_both_robots((t, x, y, -a) for t, x, y, a in POSES))},
            "turn clockwise",
        ),
        (
            {
                "odometry.csv": table(
                    "t,robot,x,y,z,qx,qy,qz,qw", for_both_robots((*q[:4], 0, q[6], 0, q[7]) for q in QUATERNIONS)
                )
            },
            "camera (optical) or NED axes",
        ),
        (
            {"odometry.csv": table("t,robot,v,omega", TWISTS + [(t + 3.03, r, 0.1, 0) for t, r, _, _ in TWISTS])},
            "odometry.csv:122: time runs backwards for r1",
        ),
        ({"odometry.csv": table("t,robot,v,omega", ((45244 + t / 86400, *rest) for t, *rest in TWISTS))}, "in days"),
        ({"odometry.csv": ONE_ROBOT}, "has no column `robot`"),
        ({"rssi_raw.csv": "t,from,to,rssi\n", "rssi_filtered.csv": "t,from,to,rssi\n"}, "could hold the same"),
        *(
            ({"relative_poses.csv": "t,from,to,x,y\n1,world,r1,2,3\n"} | team, "`world`: that name is reserved")
            for team in ({}, {"team.yaml": "robots: [r1, r2]"})
        ),
        ({"team.yaml": "version: 7\nnew_key: 1\n"}, "team.yaml:1: this log has format version 7"),
        ({"team.yaml": f"robots: {[f'r{k}' for k in range(501)]}"}, "team.yaml:1: 501 robots exceed the limit"),
    ],
)
def test_ambiguous_logs_are_refused(tmp_path: Path, files: dict[str, str], message: str) -> None:
    assert_refused(save(tmp_path, CLEAN | files), message)


def test_the_input_summary_lists_invalid_rows_and_unread_files(tmp_path: Path) -> None:
    bad = "7,r1,r2,\n7.1,r1,r2,0\n7.2,r1,r2,-1\n7.3,r1,r2,65535\n7.4,r1,r1,3\nnan,r1,r2,3\n"
    files = {"ranges.csv": CLEAN["ranges.csv"] + bad, "ranges_old.csv": "", "rssi.xlsx": "", "imu.csv": "t,ax,ay\n"}
    log = read(tmp_path, CLEAN | files | {"rssi.csv": "t,robot,peer,rssi\n1,r1,r2,127\n2,r1,r2,-60\n"})
    assert (len(of_type(log, Range)), of_type(log, Rssi)) == (60, [Rssi("r2", "r1", 2.0, -60.0)])
    assert (sum(log.skipped.values()), len(log.skipped)) == (7, 7)
    assert log.unread.keys() == {"ranges_old.csv", "rssi.xlsx", "imu.csv"}
    lines = account_of(log).lines()
    assert lines[0] == "Input: 118 odometry steps, 60 ranges, 1 RSSI value from 2 robots."
    assert "Left out 1: zero range (ranges.csv:63)." in lines
    assert "Not read: ranges_old.csv (ranges.csv is read instead)." in lines


def test_a_capital_in_a_top_level_key_gets_the_right_spelling(tmp_path: Path) -> None:
    with pytest.raises(LogError, match=r"team.yaml:1: .*`Robots`.*`robots`"):
        read(tmp_path, CLEAN | {"team.yaml": "Robots: [r1, r2]\n"})


def test_team_yaml_accepts_quoted_numbers_and_settings_in_any_case(tmp_path: Path) -> None:
    team = """robots: [01, 2]
start: {01: ["1.5", 0, 1e-1]}
ranging: {Sigma: "0.2", kernel: Huber}
motion: {learned_noise: "FALSE"}
odometry: {2: Skid-Steer}
"""
    log = read(
        tmp_path,
        {name: text.replace("r1", "1").replace("r2", "2") for name, text in CLEAN.items()} | {"team.yaml": team},
    )
    assert (log.robots, log.starts["01"].pose) == (("01", "2"), (1.5, 0.0, 0.1))
    assert log.configuration == {
        "ranging": {"sigma": 0.2, "kernel": "huber"},
        "motion": {"learned_noise": False},
        "odometry": {"2": "skid_steer"},
    }


@pytest.mark.parametrize(
    "step",
    [
        lambda t, aided: Odometry("r1", t, t + 1, 0.5, 0.1, 0, aided),
        lambda t, aided: Displacement("r1", t, t + 1, 1.0, 0.0, 0.0, None, 0, aided),
    ],
)
def test_gyro_data_survive_writing(tmp_path: Path, step: Callable[[float, bool], Odometry | Displacement]) -> None:
    measurements = (YawRate("r1", 0.5, 0.25), step(0.0, True), step(1.0, False))
    write_folder(Log(Path("made"), ("r1",), measurements, configuration={"odometry": {"r1": "skid_steer"}}), tmp_path)
    log = formats.read(tmp_path)
    assert (log.measurements, log.settings().odometry) == (measurements, {"r1": "skid_steer"})


def test_the_writer_keeps_a_recording_that_it_did_not_write(tmp_path: Path) -> None:
    with pytest.raises(OutputError, match=r"odometry\.csv"):
        write_folder(read(tmp_path, CLEAN), tmp_path)
    assert {path.name: path.read_text() for path in tmp_path.iterdir()} == CLEAN


def test_sessions_on_different_days_are_one_log(tmp_path: Path) -> None:
    files = {
        "odometry.csv": table("t,robot,v,omega", TWISTS + [(t + 3e5, *rest) for t, *rest in TWISTS]),
        "ranges.csv": table("t,from,to,range", RANGES + [(t + 3e5, *rest) for t, *rest in RANGES]),
    }
    assert len(of_type(read(tmp_path, files), Range)) == 120


def test_only_bags_can_be_combined(tmp_path: Path) -> None:
    with pytest.raises(LogError, match="only bags can be combined"):
        formats.read([save(tmp_path / "a", CLEAN), save(tmp_path / "b", CLEAN)])


@pytest.mark.parametrize(
    "name", ["odometry_{robot}_{part}.csv", "{robot}-odom-part{part}.csv", "{part}_{robot}_odom.csv"]
)
@pytest.mark.parametrize("robots", [("r1", "r2"), ("ugv_1", "ugv_2")])
def test_parts_of_odometry_belong_to_the_robots_of_the_ranges(tmp_path: Path, name: str, robots: tuple) -> None:
    (tmp_path / "ranges.csv").write_text(f"t,from,to,range\n1.5,{','.join(robots)},3\n")
    for robot in robots:
        for part in (1, 2):
            (tmp_path / name.format(robot=robot, part=part)).write_text(f"t,v,omega\n{part},1,0\n{part}.5,1,0\n")
    assert formats.read(tmp_path).rows == dict.fromkeys(robots, 4)
