"""Identical rows count once in every format, and different rows with one timestamp are kept apart."""

from pathlib import Path

import pytest

from dgorl.logs import formats
from dgorl.measurements import Odometry, Range
from tests.unit.logs.test_corrupt_files import FOLDER, MRCLAM, PYFG, assert_refused, write_files
from tests.unit.logs.test_stamps import ALTITUDE, STEPS, TWISTS

FILES = {
    "held": FOLDER | {"altitude.csv": ALTITUDE},
    "twists": FOLDER | {"odometry.csv": TWISTS},
    "steps": FOLDER | {"odometry.csv": STEPS},
    "mrclam": MRCLAM,
    "pyfg": {"log.pyfg": PYFG},
}


def doubled(text: str) -> str:
    """Return a table in which every row except the header appears twice."""
    header, *rows = text.rstrip("\n").split("\n")
    first = [] if header[0] in "t#s" else [header]
    return "\n".join([header, *first, *(row for row in rows for _ in (0, 1))]) + "\n"


@pytest.mark.parametrize("name", FILES)
def test_a_row_written_twice_counts_once(tmp_path: Path, name: str) -> None:
    tables = {f: t for f, t in FILES[name].items() if f not in ("team.yaml", "Barcodes.dat")}
    logs = []
    for folder, files in (("once", FILES[name]), ("twice", FILES[name] | {f: doubled(t) for f, t in tables.items()})):
        (tmp_path / folder).mkdir()
        write_files(tmp_path / folder, files)
        logs.append(formats.read(tmp_path / folder / "log.pyfg" if name == "pyfg" else tmp_path / folder))
    once, twice = logs
    assert (twice.measurements, twice.altitudes, twice.starts) == (once.measurements, once.altitudes, once.starts)
    assert dict(twice.rows) == dict(once.rows)
    duplicates = {reason: count for reason, count in twice.skipped.items() if reason.startswith("duplicate row (")}
    assert dict(once.skipped) == {reason: count for reason, count in twice.skipped.items() if reason not in duplicates}
    if name in ("held", "twists", "steps"):
        rows = {f: t.count("\n") - 1 for f, t in tables.items()}
        assert duplicates == {f"duplicate row (first at {f}:3)": count for f, count in rows.items()}


def test_a_later_twist_replaces_one_with_the_same_timestamp(tmp_path: Path) -> None:
    log = formats.read(write_files(tmp_path, FOLDER | {"odometry.csv": FOLDER["odometry.csv"] + "0.0,r1,0.7,0.1\n"}))
    assert {m.v for m in log.measurements if isinstance(m, Odometry) and m.robot == "r1"} == {0.7}
    assert sum(log.skipped.values()) == 1


def test_many_twists_with_the_same_timestamp_are_refused(tmp_path: Path) -> None:
    odometry = FOLDER["odometry.csv"] + "".join(f"1.0,r1,0.{k},0\n" for k in range(5))
    assert_refused(
        write_files(tmp_path, FOLDER | {"odometry.csv": odometry}),
        "odometry.csv:6: r1 has different rows with the same",
    )


def test_different_measurements_with_one_timestamp_are_kept(tmp_path: Path) -> None:
    """Such rows come from two antennas, or from timestamps in whole seconds."""
    ranges = "t,from,to,range,sigma\n0.5,r1,r2,3.0,0.1\n0.5,r1,r2,3.2,0.1\n0.5,r1,r2,3.0,0.1\n"
    log = formats.read(write_files(tmp_path, FOLDER | {"ranges.csv": ranges}))
    assert [m.range for m in log.measurements if isinstance(m, Range)] == [3.0, 3.2]
    assert log.skipped == {"duplicate row (ranges.csv:4)": 1}
