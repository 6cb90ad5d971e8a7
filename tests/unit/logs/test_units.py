"""Timestamps in ms, µs or ns are converted or reported, and impossible positions are refused."""

from collections.abc import Callable
from datetime import datetime, timedelta
from math import pi
from pathlib import Path

import pytest

from dgorl.errors import LogError, MeasurementError
from dgorl.logs import formats
from dgorl.measurements import Odometry, Range

UNITS = [(1e3, "ms"), (1e6, "µs"), (1e9, "ns")]
TIMES = [0.1 * k for k in range(1, 200)]
START_TIMES = [0.0, 1.6e9]


def folder(path: Path, odometry: Callable[[float], str], ranges: Callable[[float], str], held: bool) -> Path:
    rows = "t,robot,v,omega\n" if held else "start,end,robot,v,omega\n"
    for t in TIMES:
        start = "" if held else odometry(t) + ","
        rows += "".join(f"{start}{odometry(t + (0.0 if held else 0.1))},{robot},0.3,0.1\n" for robot in ("a", "b"))
    path.mkdir()
    (path / "team.yaml").write_text("robots: [a, b]\n")
    (path / "odometry.csv").write_text(rows)
    (path / "ranges.csv").write_text("t,from,to,range,sigma\n" + "".join(f"{ranges(t)},a,b,3,0.1\n" for t in TIMES))
    return path


@pytest.mark.parametrize(("factor", "unit"), UNITS)
def test_the_doctor_sees_ranges_in_seconds(tmp_path: Path, factor: float, unit: str) -> None:
    log = formats.read(folder(tmp_path / "log", repr, lambda t: repr(t * factor), held=False))
    assert [m.stamp for m in log.measurements if isinstance(m, Range)] == pytest.approx(TIMES)
    assert any("ranges.csv: the timestamps are read as" in note for note in log.notes)


@pytest.mark.parametrize(("factor", "unit"), UNITS)
def test_ground_truth_timestamps_are_converted_to_seconds(tmp_path: Path, factor: float, unit: str) -> None:
    log = folder(tmp_path / "log", repr, repr, held=False)
    rows = "".join(f"{t * factor!r},{robot},0,0,0\n" for t in TIMES if t > 5.0 for robot in ("a", "b"))
    (log / "groundtruth.csv").write_text("t,robot,x,y,theta\n" + rows)
    assert formats.read(log).truth["a"][:, 0] == pytest.approx([t for t in TIMES if t > 5.0])


@pytest.mark.parametrize("begin", START_TIMES)
@pytest.mark.parametrize(("factor", "unit"), UNITS)
def test_mrclam(tmp_path: Path, factor: float, unit: str, begin: float) -> None:
    (tmp_path / "Barcodes.dat").write_text("".join(f"{k} {9 * k + 5}\n" for k in (1, 2)))
    for k in (1, 2):
        rows = "".join(f"{(begin + t) * factor!r} 0.2 0.1\n" for t in TIMES)
        (tmp_path / f"Robot{k}_Odometry.dat").write_text(rows)
        (tmp_path / f"Robot{k}_Measurement.dat").write_text(f"{(begin + 1.0) * factor!r} {9 * (3 - k) + 5} 3.0 0.1\n")
    with pytest.raises(LogError, match=f"are the timestamps in .*{unit}"):
        formats.read(tmp_path)


@pytest.mark.parametrize(("factor", "unit"), UNITS)
def test_pyfg(tmp_path: Path, factor: float, unit: str) -> None:
    lines = []
    for robot in "AB":
        for k, t in enumerate(TIMES):
            lines.append((t, f"VERTEX_SE2 {t * factor!r} {robot}{k} 0 0 0"))
            if k:
                lines.append((t, f"EDGE_SE2 {t * factor!r} {robot}{k - 1} {robot}{k} 0.1 0 0 0.01 0 0 0.01 0 0.01"))
    file = tmp_path / "log.pyfg"
    file.write_text("\n".join(line for _, line in sorted(lines, key=lambda line: line[0])) + "\n")
    log = formats.read(file)
    assert [m.end for m in log.measurements if m.robot == "A"] == pytest.approx(list(TIMES[1:]), abs=1e-6)
    assert "the timestamps are read as" in log.notes[0]


@pytest.mark.parametrize(("factor", "unit"), UNITS)
def test_constructors_hint_at_the_unit(factor: float, unit: str) -> None:
    with pytest.raises(MeasurementError, match=f"are the timestamps in .*{unit}"):
        Odometry("a", 3.0 * factor, 3.1 * factor, 0.1, 0.0)
    with pytest.raises(MeasurementError, match=f"are the timestamps in .*{unit}"):
        Range("a", "b", 1.7e9 * factor, 3.0, 0.1)


def test_two_time_origins_give_no_unit_hint(tmp_path: Path) -> None:
    log = folder(tmp_path / "log", repr, lambda t: repr(1.7e9 + t), held=False)
    with pytest.raises(LogError, match=r"on one clock, in seconds$"):
        formats.read(log)


def test_slow_odometry_stays_in_seconds(tmp_path: Path) -> None:
    """Displacements of 20 s each, as keyframes of visual odometry may be, are in seconds."""
    log = folder(tmp_path / "log", lambda t: repr(200 * t), lambda t: repr(200 * t), held=False)
    rows = "".join(f"{20 * k},{20 * k + 20},a,6,0,0\n" for k in range(200))
    (log / "odometry.csv").write_text("start,end,robot,dx,dy,dtheta\n" + rows)
    assert formats.read(log).measurements[-1].end == 4000.0


@pytest.mark.parametrize(
    ("file", "line", "text", "message"),
    [
        ("team.yaml", 2, "start: {a: [1.0e+200, 0, 0]}", "`start.a` must hold numbers within ±1e+10, got 1e+200"),
        ("team.yaml", 2, "beacons: {door: [0, 1.0e+300]}", "`beacons.door` must be a list of 2 numbers within ±1e+10"),
        ("team.yaml", 2, "antennas: {a: [1.0e+200, 0, 0]}", "`antennas.a` must be a number within ±1e+10"),
        ("groundtruth.csv", 2, "1.0,a,0,-1e300,0", "`x` and `y` must be in meters, but they are 0 and -1e+300"),
    ],
)
def test_impossible_positions_are_refused(tmp_path: Path, file: str, line: int, text: str, message: str) -> None:
    log = folder(tmp_path / "log", repr, repr, held=False)
    first = {"team.yaml": "robots: [a, b]", "groundtruth.csv": "t,robot,x,y,theta"}[file]
    (log / file).write_text(f"{first}\n{text}\n")
    with pytest.raises(LogError) as caught:
        formats.read(log)
    assert f"{file}:{line}: " in str(caught.value)
    assert message in str(caught.value)


@pytest.mark.parametrize(("unit", "value"), [("rpm", 30.0), ("deg/s", 180.0), ("rad/s", pi)])
def test_the_header_gives_the_unit_of_a_turn_rate(tmp_path: Path, unit: str, value: float) -> None:
    log = folder(tmp_path / "log", repr, repr, held=True)
    rows = (f"{t},{robot},0.3,{value / 10}\n" for t in TIMES for robot in "ab")
    (log / "odometry.csv").write_text(f"t,robot,v,omega [{unit}]\n" + "".join(rows))
    assert {round(m.omega / pi, 6) for m in formats.read(log).measurements if isinstance(m, Odometry)} == {0.1}


def test_times_of_day_continue_past_midnight(tmp_path: Path) -> None:
    def clock(t: float) -> str:
        return (datetime(2024, 1, 31, 23, 59, 50) + timedelta(seconds=round(t, 3))).strftime("%H:%M:%S.%f")

    log = formats.read(folder(tmp_path / "log", clock, clock, held=True))
    assert [m.stamp - 86_390 for m in log.measurements if isinstance(m, Range)] == pytest.approx(TIMES)
