"""A corrupt line in any format raises an error that gives the file, the line and the cause."""

from pathlib import Path

import pytest

from dgorl.errors import LogError
from dgorl.logs import formats

FOLDER = {
    "team.yaml": "robots: [r1, r2]\nradio:\n  path_loss_exponent: 3\n",
    "odometry.csv": "t,robot,v,omega\n0.0,r1,0.5,0.1\n0.0,r2,0.5,0.1\n1.0,r1,0.5,0.1\n1.0,r2,0.5,0.1\n",
    "rssi.csv": "t,from,to,rssi\n0.5,r1,r2,-60.0\n1.0,r2,r1,-61\n",
    "ranges.csv": "t,from,to,range,sigma\n0.5,r1,r2,3.0,0.1\n1.0,r2,r1,3.0,\n",
    "bearings.csv": "t,from,to,bearing,sigma\n0.5,r1,r2,1.0,0.1\n1.0,r2,r1,-1.0,\n",
    "groundtruth.csv": "t,robot,x,y,theta\n0.0,r1,0,0,0\n0.0,r2,1,0,0\n1.0,r1,0,0,0\n",
}
INTERVALS = "start,end,robot,dx,dy,dtheta\n0,1,r1,0.5,0,0\n0,1,r2,0.5,0,0\n"
MRCLAM = {
    "Barcodes.dat": "# subject barcode\n1 5\n2 14\n6 63\n",
    "Robot1_Odometry.dat": "# t v omega\n0.0 0.1 0.2\n0.1 0.1 0.2\n",
    "Robot1_Measurement.dat": "0.05 14 3.0 0.1\n0.06 63 3.0 0.1\n0.07 99 3.0 0.1\n0.08 5 3.0 0.1\n",
    "Robot1_Groundtruth.dat": "0.0 0 0 0\n0.1 0 0 0\n",
    "Robot2_Odometry.dat": "0.0 0.1 0.2\n0.1 0.1 0.2\n",
    "Robot2_Measurement.dat": "# none\n",
}
PYFG = """\
VERTEX_SE2 0.0 A0 0 0 0
VERTEX_SE2 0.5 A1 1 0 0
VERTEX_SE2 0.0 B0 0 0 0
VERTEX_SE2 0.5 B1 1 0 0
VERTEX_XY L0 2 2
EDGE_SE2 0.5 A0 A1 1 0 0 0.01 0 0 0.01 0 0.01
EDGE_SE2 0.5 B0 B1 1 0 0 0.01 0 0 0.01 0 0.01
EDGE_RANGE 0.5 A1 B1 3.0 0.01
EDGE_RANGE 0.5 A1 L0 3.0 0.01
"""


def write_files(folder: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        (folder / name).write_text(text)
    return folder


def replace_line(text: str, line: int, new: str) -> str:
    lines = text.split("\n")
    lines[line - 1] = new
    return "\n".join(lines)


def assert_refused(path: Path, *fragments: str) -> None:
    with pytest.raises(LogError) as caught:
        formats.read(path)
    for fragment in fragments:
        assert fragment in str(caught.value)


def test_the_unmodified_fixtures_are_valid(tmp_path: Path) -> None:
    for name, files in (
        ("dgorl", FOLDER),
        ("mrclam", MRCLAM),
        ("intervals", FOLDER | {"odometry.csv": INTERVALS}),
    ):
        (tmp_path / name).mkdir()
        assert formats.read(write_files(tmp_path / name, files)).measurements
    (tmp_path / "a.pyfg").write_text(PYFG)
    assert formats.read(tmp_path / "a.pyfg").measurements


@pytest.mark.parametrize(
    ("file", "line", "new", "message"),
    [
        ("odometry.csv", 4, "1.0,r1,0.5", "expected 4 fields"),
        ("odometry.csv", 4, "1.0,r1,0.5,0.1,9", "expected 4 fields"),
        ("odometry.csv", 4, "1.0,r1,fast,0.1", "`v` value `fast` is not a number"),
        ("odometry.csv", 4, "1.0,r1,1_0,0.1", "`v` value `1_0` is not a number"),
        ("odometry.csv", 4, "1.0,r3,0.5,0.1", "unknown robot `r3`; the robots are r1, r2"),
        ("odometry.csv", 1, "t,robot,v", "has no column for `omega`; name the columns `t,robot,v,omega`"),
        ("odometry.csv", 1, "0.0,r1,0.5,0.1", "the file has no header"),
        ("rssi.csv", 3, "1.0,r2,r1", "expected 4 fields"),
        ("rssi.csv", 3, "1.0,r2,r1,loud", "`rssi` value `loud` is not"),
        ("rssi.csv", 3, "1.0,r2,world,-60", "unknown robot `world`"),
        ("ranges.csv", 3, "1.0,r2,r1,3.0", "expected 5 fields"),
        ("ranges.csv", 3, "1.0,r2,r1,3.0,0,1", "decimal commas"),
        ("ranges.csv", 3, "1.0,r2,r1,3,25,0.1", "decimal commas"),
        ("ranges.csv", 3, "1.0,r2,r1,3.0,0.1,first", "`exchange` must be a whole number or empty, got `first`"),
        ("ranges.csv", 3, "1.0,r2,r9,3.0,0.1", "unknown robot `r9`"),
        ("bearings.csv", 3, "1.0,r2,r1", "expected 5 fields"),
        ("bearings.csv", 3, "1.0,r2,r1,left,", "`bearing` value `left` is not a number"),
        ("groundtruth.csv", 4, "1.0,r1,0,0", "expected 5 fields"),
        ("groundtruth.csv", 4, "1.0,r7,0,0,0", "unknown robot `r7`"),
    ],
)
def test_dgorl_folder(tmp_path: Path, file: str, line: int, new: str, message: str) -> None:
    write_files(tmp_path, FOLDER | {file: replace_line(FOLDER[file], line, new)})
    assert_refused(tmp_path, f"{file}:{line}: ", message)


@pytest.mark.parametrize(
    ("new", "message"),
    [
        ("1,2,r1,0.5,0", "expected 6 fields"),
        ("1,2,r1,0.5,0,0,1,0,0,1,0", "expected 6 fields"),
        ("2,1,r1,0.5,0,0", "odometry must end after it starts"),
        ("1,1,r1,0.5,0,0", "odometry must end after it starts"),
        ("0.5,2,r1,0.5,0,0", "the odometry of r1 overlaps: this row starts at 0.5, but another ends at 1.0"),
        ("1,2,r1,0.5,0,0,1,0,0,0,0,1", "covariance must be positive definite"),
        ("1,2,r1,0.5,0,0,1,0,0,nan,0,1", "covariance must be positive definite"),
    ],
)
def test_odometry_intervals(tmp_path: Path, new: str, message: str) -> None:
    write_files(tmp_path, FOLDER | {"odometry.csv": INTERVALS + new + "\n"})
    assert_refused(tmp_path, "odometry.csv:4: ", message)


@pytest.mark.parametrize(
    ("text", "location", "message"),
    [
        ("- r1\n", ":1: ", "must hold keys and values"),
        ("robots: []\n", ":1: ", "`robots` must list"),
        ("robots: ['a,b', c]\n", ":1: ", "`a,b` cannot be a robot's name"),
        ("robots: [world, r2]\n", ":1: ", "`world` cannot be a robot's name"),
        ("robots: [r1, r1]\n", ":1: ", "robot `r1` is listed twice"),
        ("robots: [r1, r2]\nrobots: [r1, r2]\n", ":2: ", "`robots` appears twice (first in line 1)"),
        ("robots: [r1, r2\nradio: {}\n", ":2: ", "not YAML"),
        ("robots: [r1, r2]\nepoch: {}\n", ":2: ", "unknown key `epoch`; did you mean `epochs`?"),
        ("robots: [r1, r2]\nepochs: {r3: [1]}\n", ":2: ", "`epochs` names an unknown robot `r3`"),
        ("robots: [r1, r2]\nepochs: {r1: 1}\n", ":2: ", "must list the times"),
        ("robots: [r1, r2]\nepochs:\n  r1: [.nan]\n", ":3: ", "numbers within ±1e+10, got nan"),
        ("robots: [r1, r2]\nstart: [0, 0, 0]\n", ":2: ", "`start` must map robots"),
        ("robots: [r1, r2]\nstart:\n  r1: [0, 0]\n", ":3: ", "`start.r1` must be [x, y, theta]"),
        ("robots: [r1, r2]\nstart:\n  r1: [0, 0, .inf]\n", ":3: ", "numbers within ±1e+10, got inf"),
        ("robots: [r1, r2]\nstart:\n  r5: [0, 0, 0]\n", ":3: ", "unknown robot `r5`"),
        ("robots: [r1, r2]\nstart_stamp: 0\n", ":2: ", "`start_stamp` needs `start`"),
        ("robots: [r1, r2]\nstart: {}\nstart_stamp: now\n", ":3: ", "numbers within ±1e+10, got 'now'"),
        ("robots: [r1, r2]\nradio:\n  path_los_exponent: 3\n", ":3: ", "did you mean `path_loss_exponent`?"),
        ("robots: [r1, r2]\nradio:\n  sigma_db: loud\n", ":3: ", "`radio.sigma_db` must be a number"),
        ("robots: [r1, r2]\nranging: 3\n", ":2: ", "`ranging` must be a mapping"),
        ("robots: [r1, r2]\nradio:\n  sigma_db: -1\n", ":3: ", "radio.sigma_db must be positive"),
        ("robots: [r1, r2]\nantennas:\n  r1: [0, 0]\n", ":3: ", "`antennas.r1` must be [x, y, z]"),
        ("robots: [r1, r2]\nantennas:\n  r5: [0, 0, 0]\n", ":3: ", "unknown robot `r5`"),
        ("robots: [r1, r2]\nbeacons:\n  r2: [0, 0]\n", ":3: ", "`r2` is both a robot and a beacon"),
        ("robots: [r1, r2]\nbeacons: {a: 0,0}\n", ":2: ", "a list of 2 numbers within ±1e+10 like [1, 2]"),
        ("robots: [r1, r2]\nradio:\n  width: 0\n", ": ", "kernel widths must be positive"),
        ("robots: [r1, r2]\nmotion:\n  linear_scale: 0\n", ":2: ", "motion scales must be positive"),
        ("robots: [r1, r2]\nwindow: 30\n", ":2: ", "unknown key `window`"),
        ("robots: [r1, r2]\noptimize: every_update\n", ":2: ", "move it to a file that you pass with --config"),
    ],
)
def test_team(tmp_path: Path, text: str, location: str, message: str) -> None:
    write_files(tmp_path, FOLDER | {"team.yaml": text})
    assert_refused(tmp_path, f"team.yaml{location}", message)


@pytest.mark.parametrize(
    ("file", "line", "new", "message"),
    [
        ("Barcodes.dat", 3, "2", "expected 2 fields (subject barcode), found 1"),
        ("Barcodes.dat", 3, "2 5", "barcode 5 appears twice"),
        ("Barcodes.dat", 3, "two 14", "`subject` must be a whole number, got `two`"),
        ("Robot1_Odometry.dat", 3, "0.1 0.1", "expected 3 fields (t v omega), found 2"),
        ("Robot1_Odometry.dat", 3, "0.1 0.1 x", "`omega` must be a finite number, got `x`"),
        ("Robot1_Odometry.dat", 3, "0.1 nan 0", "`v` must be a finite number"),
        ("Robot1_Measurement.dat", 2, "0.06 14 3.0", "expected 4 fields"),
        ("Robot1_Measurement.dat", 2, "0.06 14 3.0 inf", "`bearing` must be a finite number"),
        ("Robot1_Measurement.dat", 2, "0.06 14 3.0 1.6", "behind the camera"),
        ("Robot1_Measurement.dat", 2, "0.06 14.5 3.0 0.1", "`barcode` must be a whole number"),
        ("Robot1_Groundtruth.dat", 2, "0.1 0 0", "expected 4 fields"),
        ("Robot1_Groundtruth.dat", 2, "0.1 0 0 nan", "`theta` must be a finite number"),
        ("Robot1_Groundtruth.dat", 2, "-0.1 0 0 0", "time runs backwards"),
    ],
)
def test_mrclam(tmp_path: Path, file: str, line: int, new: str, message: str) -> None:
    write_files(tmp_path, MRCLAM | {file: replace_line(MRCLAM[file], line, new)})
    assert_refused(tmp_path, f"{file}:{line}: ", message)


@pytest.mark.parametrize(
    ("line", "new", "message"),
    [
        (1, "VERTEX_SE2 0.0 A0 0 0", "VERTEX_SE2 needs 6 fields, found 5 (theta is missing)"),
        (1, "VERTEX_SE2 0.0 A0 0 0 nan", "`theta` must be a finite number"),
        (1, "VERTEX_SE2 0.0 12 0 0 0", "`pose` must be letters and a number, such as A12"),
        (2, "VERTEX_SE2 -0.5 A1 1 0 0", "time runs backwards for A"),
        (2, "VERTEX_SE2 0.5 A0 1 0 0", "vertex A0 appears twice"),
        (5, "VERTEX_XYZ L0 2 2 2", "this is a 3D graph"),
        (5, "VERTEX_XY L0 2", "VERTEX_XY needs 4 fields, found 3 (y is missing)"),
        (6, "EDGE_SE2_XYZ 0.5 A0 L0 1 0 0.01 0 0.01", "unknown line type EDGE_SE2_XYZ; did you mean `EDGE_SE2_XY`?"),
        (6, "EDGE_SE2_XY 0.5 A0 L0 1 0 0.01 0", "EDGE_SE2_XY needs 9 fields, found 8 (yy is missing)"),
        (6, "EDGE_SE2 0.5 A0 A1 1 0 0 0.01 0 0 0.01 0", "needs 13 fields, found 12 (tt is missing)"),
        (6, "EDGE_SE2 0.5 A0 A7 1 0 0 0.01 0 0 0.01 0 0.01", "no vertex is called A7"),
        (6, "EDGE_SE2 0.5 A0 A1 1 0 0 0.01 0 0 -0.01 0 0.01", "covariance must be positive definite"),
        (6, "EDGE_SE2 0.5 A0 A1 1 0 x 0.01 0 0 0.01 0 0.01", "`dtheta` must be a finite number"),
        (7, "EDGE_SE2 0.5 A0 A1 2 0 0 0.01 0 0 0.01 0 0.01", "odometry from A0 to A1 appears twice"),
        (8, "EDGE_RANGE 0.5 A1 B1 3.0", "EDGE_RANGE needs 6 fields, found 5 (variance is missing)"),
        (8, "EDGE_RANGE 0.5 A1 B1 3.0 0", "`variance` must be positive"),
        (8, "EDGE_RANGE 0.5 A1 B9 3.0 0.01", "no vertex is called B9"),
    ],
)
def test_pyfg(tmp_path: Path, line: int, new: str, message: str) -> None:
    file = tmp_path / "log.pyfg"
    file.write_text(replace_line(PYFG, line, new))
    assert_refused(file, f"log.pyfg:{line}: ", message)


@pytest.mark.parametrize("name", ["rssi.csv", "ranges.csv", "bearings.csv", "odometry.csv", "groundtruth.csv"])
def test_empty_file(tmp_path: Path, name: str) -> None:
    write_files(tmp_path, FOLDER | {name: ""})
    assert_refused(tmp_path, f"{name}:1: the file is empty; its first line must name the columns")


def test_missing_and_unknown_paths(tmp_path: Path) -> None:
    assert_refused(tmp_path / "nowhere", "nowhere: no such file or folder")
    assert_refused(tmp_path, "an empty folder; a log folder holds odometry.csv")
    (tmp_path / "notes.txt").write_text("hello")
    assert_refused(tmp_path, "not a log; a log folder holds odometry.csv")
    assert_refused(tmp_path / "notes.txt", "notes.txt: not a log")


def test_no_odometry(tmp_path: Path) -> None:
    write_files(tmp_path, FOLDER | {"odometry.csv": "t,robot,v,omega\n0.0,r1,0.5,0.1\n"})
    assert_refused(tmp_path, "odometry.csv: holds no odometry")
    (tmp_path / "odometry.csv").unlink()
    assert_refused(tmp_path, "odometry.csv: no such file; a log needs odometry.csv")
    (tmp_path / "empty.pyfg").write_text("")
    assert_refused(tmp_path / "empty.pyfg", "empty.pyfg: holds no odometry")


def test_no_odometry_in_mrclam(tmp_path: Path) -> None:
    write_files(tmp_path, {"Barcodes.dat": "1 5\n"})
    assert_refused(tmp_path, "holds no RobotN_Odometry.dat")
    write_files(tmp_path, {"Robot1_Odometry.dat": "# none\n", "Robot1_Measurement.dat": "# none\n"})
    assert_refused(tmp_path, "holds no odometry")
    (tmp_path / "Robot1_Measurement.dat").unlink()
    assert_refused(tmp_path, "Robot1_Measurement.dat: no such file")


def test_no_measurements_between_robots(tmp_path: Path) -> None:
    write_files(tmp_path, {name: FOLDER[name] for name in ("team.yaml", "odometry.csv")})
    assert_refused(tmp_path, "add one of rssi.csv, ranges.csv, bearings.csv")


def test_odometry_of_pyfg_runs_backwards(tmp_path: Path) -> None:
    edges = "EDGE_SE2 0.5 A0 A1 1 0 0 1 0 0 1 0 1\nEDGE_SE2 0.45 A1 A2 1 0 0 1 0 0 1 0 1\n"
    vertices = "".join(f"VERTEX_SE2 {0.5 * k} A{k} 0 0 0\n" for k in range(3))
    (tmp_path / "a.pyfg").write_text(vertices + edges)
    assert_refused(tmp_path / "a.pyfg", "a.pyfg:5: odometry must end after it starts, got 0.5 to 0.45")


def test_landmark_and_robot_share_a_letter(tmp_path: Path) -> None:
    (tmp_path / "a.pyfg").write_text(PYFG.replace("L0", "A7"))
    assert_refused(tmp_path / "a.pyfg", "landmark A7 and robot A share a letter")


HEIGHTS = "t,robot,z,sigma\n0.5,r1,2.0,0.1\n"
NAMED = "t,from,to,range,sigma,from_antenna,to_antenna\n0.5,r1,r2,3.0,,left,\n"


@pytest.mark.parametrize(
    ("file", "text", "message"),
    [
        ("heights.csv", HEIGHTS + "0.6,r5,2.0,0.1", "unknown robot `r5`"),
        ("ranges.csv", NAMED + "0.6,r1,r2,3.0,,roof,", "r1 has no antenna `roof`; its antennas are left, right"),
        ("ranges.csv", NAMED + "0.6,r1,r2,3.0,,left,left", "r2 has no antenna `left`; it has no named antennas"),
        ("ranges.csv", NAMED + "0.6,r1,r2,3.0,left", "expected 7 fields"),
    ],
)
def test_heights_and_antennas(tmp_path: Path, file: str, text: str, message: str) -> None:
    team = "robots: [r1, r2]\nantennas: {r1: {left: [0, 0.2], right: [0, -0.2]}}\n"
    write_files(tmp_path, FOLDER | {"team.yaml": team, file: text + "\n"})
    assert_refused(tmp_path, f"{file}:3: ", message)
