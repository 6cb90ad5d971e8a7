"""Timestamps that are on different clocks are refused with their file and line, in every format."""

from itertools import pairwise
from pathlib import Path

import pytest

from dgorl.errors import LogError
from dgorl.io.text import QUOTED
from dgorl.logs import formats
from dgorl.logs.stamps import OTHER_CLOCK_S
from dgorl.logs.truth import read_truth
from dgorl.measurements import Displacement, Odometry
from tests.unit.logs.test_corrupt_files import FOLDER, MRCLAM, PYFG, assert_refused, replace_line, write_files

UNIX = 1_650_000_000.0
ALTITUDE = "t,robot,height,sigma\n0.5,r1,1,1\n1.0,r2,1,1\n"
TWISTS = "start,end,robot,v,omega\n0.0,0.5,r1,0.5,0\n0.0,0.5,r2,0.5,0\n0.5,1.0,r1,0.5,0\n0.5,1.0,r2,0.5,0\n"
STEPS = "start,end,robot,dx,dy,dtheta\n0.0,0.5,r1,0.5,0,0\n0.0,0.5,r2,0.5,0,0\n0.5,1.0,r1,0.5,0,0\n"
ALL_FILES = {**FOLDER, "altitude.csv": ALTITUDE}


def later(text: str, shift_s: float, columns: int = 1) -> str:
    """Return a table whose first ``columns`` columns are later by ``shift_s`` seconds."""
    header, *rows = text.rstrip("\n").split("\n")
    moved = []
    for row in rows:
        fields = row.split(",")
        moved.append(",".join([*(repr(float(f) + shift_s) for f in fields[:columns]), *fields[columns:]]))
    return "\n".join([header, *moved]) + "\n"


def on_unix_time(files: dict[str, str]) -> dict[str, str]:
    return {n: later(t, UNIX, 1 + t.startswith("start")) if n.endswith(".csv") else t for n, t in files.items()}


def test_a_log_entirely_in_unix_time_is_read(tmp_path: Path) -> None:
    assert formats.read(write_files(tmp_path, on_unix_time(ALL_FILES))).measurements


@pytest.mark.parametrize("name", ["odometry.csv", "rssi.csv", "ranges.csv", "bearings.csv", "altitude.csv"])
@pytest.mark.parametrize("stamp", [0.0, 12.5, UNIX - 1.01 * OTHER_CLOCK_S, -5e8])
@pytest.mark.parametrize("odometry", [FOLDER["odometry.csv"], TWISTS, STEPS], ids=["held", "twists", "steps"])
def test_one_row_on_another_clock_is_refused(tmp_path: Path, name: str, stamp: float, odometry: str) -> None:
    files = on_unix_time({**ALL_FILES, "odometry.csv": odometry})
    fields = files[name].split("\n")[1].split(",")
    width = 2 if fields[1][0].isdigit() else 1
    row = ",".join([*(repr(stamp + 0.5 * k) for k in range(width)), *fields[width:]])
    write_files(tmp_path, files | {name: replace_line(files[name], 2, row)})
    assert_refused(
        tmp_path, f"{name}:2: ", f" {stamp!r} lies ", "from the rest (odometry 16500000", "put all files on one clock"
    )


@pytest.mark.parametrize("name", ["rssi.csv", "ranges.csv", "bearings.csv", "altitude.csv"])
@pytest.mark.parametrize("shift_s", [UNIX, 1.5 * OTHER_CLOCK_S, -1e6])
def test_a_whole_file_on_another_clock_is_refused(tmp_path: Path, name: str, shift_s: float) -> None:
    write_files(tmp_path, ALL_FILES | {name: later(ALL_FILES[name], shift_s)})
    assert_refused(tmp_path, f"{name}:2: t {0.5 + shift_s!r} lies ", "from the rest (odometry 0 to 1)")


def test_the_error_names_the_minority(tmp_path: Path) -> None:
    """If only the odometry is on another clock, the error names the odometry."""
    others = on_unix_time({name: text for name, text in ALL_FILES.items() if name != "odometry.csv"})
    write_files(tmp_path, {**ALL_FILES, **others})
    assert_refused(tmp_path, "odometry.csv:2: t 0.0 lies 1.7e9 s from the rest (rssi 1650000000.5 to 1650000001)")


def test_a_pause_of_hours_is_not_filled(tmp_path: Path) -> None:
    odometry = FOLDER["odometry.csv"] + "80000.0,r1,0.5,0.1\n80000.5,r1,0.5,0.1\n"
    log = formats.read(write_files(tmp_path, FOLDER | {"odometry.csv": odometry}))
    ends = [m.end for m in log.measurements if isinstance(m, Odometry) and m.robot == "r1" and m.end < 80000]
    assert max(ends) == 2.0
    assert len(log.measurements) < 60


@pytest.mark.parametrize(
    ("text", "line", "message"),
    [
        (f"start: {{r1: [0, 0, 0]}}\nstart_stamp: {UNIX}\n", 3, "`start_stamp.r1` 1650000000.0 lies"),
        (f"start: {{r1: [0, 0, 0]}}\nstart_stamp:\n  r1: {-UNIX}\n", 4, "`start_stamp.r1` -1650000000.0 lies"),
        (f"epochs:\n  r1: [0.5]\n  r2: [0.5, {UNIX}]\n", 4, "`epochs.r2` 1650000000.0 lies"),
    ],
)
def test_times_in_team_yaml(tmp_path: Path, text: str, line: int, message: str) -> None:
    write_files(tmp_path, FOLDER | {"team.yaml": "robots: [r1, r2]\n" + text})
    assert_refused(tmp_path, f"team.yaml:{line}: ", message, "from the odometry (0 to 1)")


@pytest.mark.parametrize("shift_s", [UNIX, -3600.0, 7200.0, 1e18])
def test_ground_truth_on_another_clock_is_refused(tmp_path: Path, shift_s: float) -> None:
    """This applies to a whole file, to one robot's rows, and to a file outside the log folder."""
    truth = later(FOLDER["groundtruth.csv"], shift_s)
    assert_refused(
        write_files(tmp_path, FOLDER | {"groundtruth.csv": truth}),
        "groundtruth.csv:2: ground truth of r1 from ",
        "does not",
    )
    lines = FOLDER["groundtruth.csv"].split("\n")
    of_one = "\n".join([*lines[:2], f"{shift_s!r},r2,1,0,0", lines[3]]) + "\n"
    assert_refused(
        write_files(tmp_path, {"groundtruth.csv": of_one}), "groundtruth.csv:3: ground truth of r2", "does not overlap"
    )
    with pytest.raises(LogError, match="does not overlap the odometry"):
        read_truth(tmp_path / "groundtruth.csv", ("r1", "r2"), (0.0, 1.0))


def test_one_ground_truth_row_on_another_clock_is_refused(tmp_path: Path) -> None:
    stray = FOLDER["groundtruth.csv"].replace("0.0,r1", f"{-UNIX!r},r1", 1)
    assert_refused(
        write_files(tmp_path, FOLDER | {"groundtruth.csv": stray}), "groundtruth.csv:2: t -1650000000.0 lies"
    )


def test_ground_truth_may_hold_only_the_initial_poses(tmp_path: Path) -> None:
    truth = "t,robot,x,y,theta\n-8,r1,1,2,0\n-8,r2,3,4,0\n"
    assert formats.read(write_files(tmp_path, FOLDER | {"groundtruth.csv": truth})).starts["r2"].pose == (3.0, 4.0, 0.0)


@pytest.mark.parametrize(
    ("file", "line", "row"),
    [
        ("Robot1_Odometry.dat", 2, f"{-UNIX} 0.1 0.2"),
        ("Robot2_Odometry.dat", 2, f"{UNIX} 0.1 0.2"),
        ("Robot1_Measurement.dat", 4, f"{UNIX} 14 3.0 0.1"),
        ("Robot1_Measurement.dat", 4, f"{UNIX} 63 3.0 0.1"),
    ],
)
def test_mrclam(tmp_path: Path, file: str, line: int, row: str) -> None:
    write_files(tmp_path, MRCLAM | {file: replace_line(MRCLAM[file], line, row)})
    assert_refused(tmp_path, f"{file}:{line}: t ", "lies 1.6e9 s from the rest (odometry 0 to 0.1)")


def test_mrclam_truth(tmp_path: Path) -> None:
    write_files(tmp_path, MRCLAM | {"Robot1_Groundtruth.dat": f"{UNIX} 0 0 0\n{UNIX + 1} 0 0 0\n"})
    assert_refused(tmp_path, "Robot1_Groundtruth.dat:1: ground truth from", "does not overlap the odometry")


@pytest.mark.parametrize("line", [2, 6, 8, 9])
def test_pyfg(tmp_path: Path, line: int) -> None:
    """The cases are a vertex, an odometry edge, a range between robots and a range to a landmark."""
    fields = PYFG.split("\n")[line - 1].split()
    fields[1] = repr(UNIX)
    file = tmp_path / "log.pyfg"
    file.write_text(replace_line(PYFG, line, " ".join(fields)))
    assert_refused(file, f"log.pyfg:{line}: t 1650000000.0 lies")


def test_a_zero_covariance_is_refused_with_a_remedy(tmp_path: Path) -> None:
    steps = "start,end,robot,dx,dy,dtheta,cxx,cxy,cxt,cyy,cyt,ctt\n0,1,r1,0.5,0,0,0,0,0,0,0,0\n"
    assert_refused(
        write_files(tmp_path, FOLDER | {"odometry.csv": steps}),
        "odometry.csv:2: covariance must be positive definite; leave the six empty if it is unknown",
    )


@pytest.mark.parametrize("begin", [0.0, 1_234_567_890.0, 9.9e9])
@pytest.mark.parametrize("period", [0.1, 1 / 3, 0.2, 0.7])
def test_overlaps_from_rounding_are_accepted(tmp_path: Path, begin: float, period: float) -> None:
    """With ``start = k*p`` and ``end = start + p``, a row may begin one rounding step before the previous end."""
    rows = [(begin + k * period, begin + k * period + period) for k in range(200)]
    assert begin > 1e6 or any(b[0] < a[1] for a, b in pairwise(rows))
    text = "start,end,robot,v,omega\n" + "".join(f"{a!r},{b!r},r1,0.5,0.1\n" for a, b in rows)
    ranges = f"t,from,to,range,sigma\n{begin + 1},r1,r2,3,\n"
    files = {"team.yaml": "robots: [r1, r2]\n", "odometry.csv": text, "ranges.csv": ranges}
    read = [m for m in formats.read(write_files(tmp_path, files)).measurements if isinstance(m, Odometry)]
    assert [(m.start, m.end) for m in read] == rows


def test_real_overlaps_are_refused(tmp_path: Path) -> None:
    text = f"start,end,robot,v,omega\n{UNIX},{UNIX + 1},r1,0.5,0\n{UNIX + 0.99},{UNIX + 2},r1,0.5,0\n"
    assert_refused(
        write_files(tmp_path, FOLDER | {"odometry.csv": text}), "odometry.csv:3: the odometry of r1 overlaps"
    )


@pytest.mark.parametrize(("overlap", "is_accepted"), [(0.0003, True), (0.001, True), (0.004, False)])
def test_overlaps_of_up_to_one_millisecond_are_accepted(tmp_path: Path, overlap: float, is_accepted: bool) -> None:
    """The timestamps are corrected, and the displacements stay whole."""
    folder = tmp_path / "log"
    folder.mkdir()
    (folder / "team.yaml").write_text("robots: [a, b]\n")
    rows = [f"{0.1 * k - (overlap if k else 0.0):.4f},{0.1 * (k + 1):.4f},a,0.05,0,0.01" for k in range(20)]
    (folder / "odometry.csv").write_text("\n".join(["start,end,robot,dx,dy,dtheta", *rows]) + "\n")
    (folder / "ranges.csv").write_text("t,from,to,range,sigma\n1.0,a,b,3.0,0.1\n")
    if not is_accepted:
        with pytest.raises(LogError, match=r"odometry.csv:3: the odometry of a overlaps"):
            formats.read(folder)
        return
    result = [m for m in formats.read(folder).measurements if isinstance(m, Displacement)]
    assert [m.dx for m in result] == [0.05] * 20
    assert [m.start for m in result[1:]] == [m.end for m in result[:-1]]


LONG = "x\x1b[31m" * 4000


@pytest.mark.parametrize(
    ("file", "line", "new"),
    [
        ("odometry.csv", 1, LONG),
        ("odometry.csv", 3, f"0.0,{LONG},0.5,0.1"),
        ("odometry.csv", 3, f"0.0,r2,{LONG},0.1"),
        ("ranges.csv", 2, f"0.5,r1,r2,3.0,0.1,{LONG}"),
        ("rssi.csv", 2, f"0.5,r1,r2,{LONG}"),
        ("groundtruth.csv", 2, f"0.0,{LONG},0,0,0"),
        ("team.yaml", 1, f"robots: [r1, '{'y' * 20000}\\e[31m']"),
        ("team.yaml", 1, f'robots: [r1, "\\e{"y" * 20000}"]'),
        ("team.yaml", 2, f"? {'z' * 20000}\n: 3\nradio:"),
        ("team.yaml", 3, f"  path_loss_exponent: {'z' * 20000}"),
        ("team.yaml", 3, f"  {'z' * 2000}: 3"),
    ],
)
def test_quoted_input_is_short_and_escaped(tmp_path: Path, file: str, line: int, new: str) -> None:
    write_files(tmp_path, FOLDER | {file: replace_line(FOLDER[file], line, new)})
    with pytest.raises(LogError) as caught:
        formats.read(tmp_path)
    assert str(caught.value).isprintable()
    assert len(str(caught.value)) < len(str(tmp_path)) + 320 + QUOTED


def test_pyfg_and_mrclam_quote_input_safely(tmp_path: Path) -> None:
    for text in (
        f"{'V' * 9000}\x07 1 2\n",
        f"VERTEX_SE2 0 {'A' * 9000} 0 0 0\n",
        f"EDGE_SE2 {'9' * 9000}x A0 A1" + " 1" * 9,
    ):
        (tmp_path / "a.pyfg").write_text(text)
        with pytest.raises(LogError) as caught:
            formats.read(tmp_path / "a.pyfg")
        assert str(caught.value).isprintable()
        assert len(str(caught.value)) < len(str(tmp_path)) + 200 + QUOTED
    write_files(tmp_path, MRCLAM | {"Robot1_Odometry.dat": f"0.0 {LONG} 0\n"})
    with pytest.raises(LogError) as caught:
        formats.read(tmp_path)
    assert str(caught.value).isprintable()
    assert len(str(caught.value)) < len(str(tmp_path)) + 200 + QUOTED


def test_ground_truth_in_nanoseconds_is_read(tmp_path: Path) -> None:
    rows = (f"{(int(UNIX) + t) * 10**9},{robot},{x},0,0\n" for t in (0, 1) for robot, x in (("r1", 0), ("r2", 3)))
    files = on_unix_time(FOLDER) | {"groundtruth.csv": "t,robot,x,y,theta\n" + "".join(rows)}
    start = formats.read(write_files(tmp_path, files)).starts["r2"]
    assert (start.stamp, start.pose) == (UNIX, (3.0, 0.0, 0.0))


def test_lines_may_end_in_carriage_returns(tmp_path: Path) -> None:
    expected = formats.read(write_files(tmp_path, FOLDER)).measurements
    write_files(tmp_path, {name: text.replace("\n", "\r") for name, text in FOLDER.items()})
    assert formats.read(tmp_path).measurements == expected


def test_late_mrclam_rows_are_left_out(tmp_path: Path) -> None:
    """The published data set has single late rows and short runs of them."""
    stamps = [5.0, 5.1, 4.0, 5.2, 5.3, 5.25, 5.28, 5.4, 5.5]
    rows = "# t v omega\n" + "".join(f"{t} {k} 0\n" for k, t in enumerate(stamps))
    log = formats.read(write_files(tmp_path, MRCLAM | {"Robot1_Odometry.dat": rows}))
    own = [(m.start, m.v) for m in log.measurements if isinstance(m, Odometry) and m.robot == "r1"]
    assert own == [(5.0, 0.0), (5.1, 1.0), (5.2, 3.0), (5.3, 4.0), (5.4, 7.0)]
    reason = "odometry row out of order (first at Robot1_Odometry.dat:4)"
    assert log.skipped == {"landmark": 1, "own barcode": 1, "unknown barcode": 1, reason: 3}
    assert log.rows == {"r1": 6, "r2": 2}


def test_a_clock_that_was_set_back_is_refused(tmp_path: Path) -> None:
    rows = "".join(f"{t} 0.1 0\n" for t in (5.0, 5.1, 3.0, 3.1, 3.2))
    assert_refused(
        write_files(tmp_path, MRCLAM | {"Robot1_Odometry.dat": rows}), "Robot1_Odometry.dat:4: time runs backwards: 3.1"
    )


def test_a_pyfg_odometry_edge_longer_than_60_s_becomes_a_gap(tmp_path: Path) -> None:
    text = PYFG.replace("VERTEX_SE2 0.5 A1", "VERTEX_SE2 61.5 A1").replace("EDGE_SE2 0.5 A0 A1", "EDGE_SE2 61.5 A0 A1")
    text += "VERTEX_SE2 62 A2 1 0 0\nEDGE_SE2 62 A1 A2 1 0 0 0.01 0 0 0.01 0 0.01\n"
    file = tmp_path / "log.pyfg"
    file.write_text(text)
    log = formats.read(file)
    steps = [(m.start, m.end) for m in log.measurements if isinstance(m, Displacement) and m.robot == "A"]
    assert steps == [(61.5, 62.0)]
    assert log.skipped == {"odometry edge that spans more than 60 s (log.pyfg:6)": 1}
