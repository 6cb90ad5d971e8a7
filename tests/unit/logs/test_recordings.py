"""The readers return the known contents of public recordings. The tests are skipped if the data are absent."""

from collections import Counter
from itertools import islice
from pathlib import Path

import numpy as np
import pytest

from dgorl.logs import formats
from dgorl.logs.log import Log
from dgorl.logs.truth import read_truth
from dgorl.measurements import Bearing, Displacement, Odometry, Range
from tests.support.recordings import recording

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def mrclam() -> Log:
    return formats.read(recording("mrclam6"))


@pytest.fixture(scope="module")
def tiers() -> Log:
    return formats.read(recording("tiers/tiers.pyfg"))


@pytest.mark.slow
def test_mrclam(mrclam: Log) -> None:
    counts = Counter(type(m) for m in mrclam.measurements)
    assert mrclam.robots == ("r1", "r2", "r3", "r4", "r5")
    # Of 301431 odometry rows, each robot's last row and 23 rows with a repeated timestamp begin no interval.
    rows = {(m.robot, m.v, m.omega, m.start) for m in mrclam.measurements if isinstance(m, Odometry)}
    assert counts == {Odometry: len(rows), Range: 3988, Bearing: 3988}
    assert 301431 - 5 - 23 <= len(rows) <= 1.02 * 301431  # A twist that is held for long is split into 0.1 s steps.
    assert mrclam.skipped == {"landmark": 15383, "unknown barcode": 6}
    assert max(m.end - m.start for m in mrclam.measurements if isinstance(m, Odometry)) <= 1.0 + 1e-6
    assert sorted(mrclam.truth) == sorted(mrclam.starts) == list(mrclam.robots)


def test_mrclam_ranges_fit_the_motion_capture(mrclam: Log) -> None:
    """The true range is about 0.975 times depth / cos(bearing), minus 0.05 m."""
    errors = [error for m in mrclam.measurements if isinstance(m, Range) if (error := _error(mrclam, m)) is not None]
    assert len(errors) > 3900
    assert abs(np.median(errors)) < 0.03


def _error(log: Log, m: Range) -> float | None:
    ends = []
    for robot in (m.robot, m.peer):
        rows = log.truth[robot]
        k = int(np.searchsorted(rows[:, 0], m.stamp))
        if k in (0, len(rows)) or rows[k, 0] - rows[k - 1, 0] > 0.5:
            return None
        ends.append([np.interp(m.stamp, rows[k - 1 : k + 1, 0], rows[k - 1 : k + 1, c]) for c in (1, 2)])
    return 0.975 * m.range - 0.05 - float(np.linalg.norm(np.subtract(*ends)))


def test_tiers(tiers: Log) -> None:
    counts = Counter(type(m) for m in tiers.measurements)
    assert tiers.members == ("A", "B", "C", "D", "L")
    assert counts[Range] == 7789
    steps = [m for m in tiers.measurements if isinstance(m, Displacement)]
    assert len(steps) == 9764
    # The odometry runs at 20 Hz. Gaps in the motion capture must not shorten or lengthen its steps.
    lengths = [m.end - m.start for m in steps]
    assert 0.025 < min(lengths) < max(lengths) < 0.075
    assert tiers.skipped == {"ground truth pose with a repeated timestamp": 66}
    truth = read_truth(recording("tiers/tiers_truth.csv"), tiers.robots)
    assert sorted(truth) == ["A", "B", "C", "D"]


def test_tiers_ranges_fit_the_truth(tiers: Log) -> None:
    errors = [error for m in tiers.measurements if isinstance(m, Range) if (error := _residual(tiers, m)) is not None]
    assert len(errors) > 7000
    assert abs(np.median(errors)) < 0.02
    assert np.median(np.abs(errors)) < 0.05


def _residual(log: Log, m: Range) -> float | None:
    ends = []
    for robot in (m.robot, m.peer):
        rows = log.truth[robot]
        if not rows[0, 0] < m.stamp < rows[-1, 0]:
            return None
        ends.append([np.interp(m.stamp, rows[:, 0], rows[:, c]) for c in (1, 2)])
    return m.range - float(np.linalg.norm(np.subtract(*ends)))


def test_a_recording_with_landmarks_at_unknown_positions() -> None:
    log = formats.read(recording("mrclam5a.pyfg"))
    assert log.robots == ("A", "B", "C", "D", "E")
    assert len(log.members) == 5 + 15
    assert not log.skipped
    assert max(m.end - m.start for m in log.measurements if isinstance(m, Displacement)) > 8.0
    count = Counter(type(m) for m in log.measurements)
    assert (count[Range], count[Bearing]) == (316 + 1127, 1127)


@pytest.mark.slow
def test_landmarks_of_mrclam_are_beacons() -> None:
    """Landmark sightings are thinned, and the user can still configure their noise."""
    log = formats.read(recording("mrclam6"), landmarks=True)
    assert log.members == ("r1", "r2", "r3", "r4", "r5", *(f"L{k}" for k in range(6, 21)))
    assert set(log.truth) == set(log.members)
    assert log.settings().ranging.thinning == 0.5
    assert log.settings({"ranging": {"sigma": 0.06}}).ranging.sigma == 0.06


@pytest.mark.slow
@pytest.mark.parametrize("name", ["mrclam6", "tiers/tiers.pyfg"])
def test_ground_truth_does_not_leak_into_the_estimator_input(name: str, tmp_path: Path) -> None:
    """Corrupting the true poses after the start changes no measurement, initial pose or setting."""
    source = recording(name)
    if source.is_dir():
        source = _beginning(source, tmp_path / "beginning")
    original = formats.read(source)
    copy = tmp_path / source.name
    if source.is_dir():
        copy = tmp_path / "corrupt"
        copy.mkdir()
        for file in source.iterdir():
            text = file.read_text()
            (copy / file.name).write_text(_corrupt_dat(text) if "_Groundtruth" in file.name else text)
    else:
        copy.write_text(_corrupt_pyfg(source.read_text()))
    corrupt = formats.read(copy)
    assert corrupt.measurements == original.measurements
    assert corrupt.starts == original.starts
    assert corrupt.configuration == original.configuration
    robot = original.robots[0]
    assert not np.array_equal(corrupt.truth[robot][-1], original.truth[robot][-1])


def _beginning(source: Path, out: Path) -> Path:
    """Copy about the first 150 s of a recording."""
    out.mkdir()
    for file in source.iterdir():
        with file.open() as lines:
            (out / file.name).write_text("".join(islice(lines, 12000)))
    return out


def _corrupt_dat(text: str) -> str:
    """Corrupt the rows that are more than 20 s after the first, when all odometry has begun."""
    rows = text.split("\n")
    begin = float(next(row for row in rows if row[:1] not in ("#", "")).split()[0])
    late = (row.startswith("#") or not row or float(row.split()[0]) < begin + 20 for row in rows)
    return "\n".join(row if keep else f"{row.split()[0]} 77 -77 1" for row, keep in zip(rows, late, strict=True))


def _corrupt_pyfg(text: str) -> str:
    rows, seen = [], set()
    for row in text.split("\n"):
        fields = row.split()
        if fields and fields[0] == "VERTEX_SE2":
            if fields[2][0] in seen:
                row = " ".join([*fields[:3], "77", "-77", "1"])
            seen.add(fields[2][0])
        rows.append(row)
    return "\n".join(rows)
