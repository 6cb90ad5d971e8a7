"""A clock that wraps, restarts or is rounded is refused, whereas rows that are only out of order are sorted."""

from collections.abc import Callable
from pathlib import Path

import numpy as np
import pytest

import dgorl
from dgorl.logs.writer import write_folder

ANCHORS = {"a1": (0.0, 0.0), "a2": (12.0, 0.0), "a3": (0.0, 9.0)}
TIMES = np.arange(600) / 4
UNIX_S = 1_750_000_000


def rows_of(stamp: Callable[[float], object], ends: str = "badge,a1") -> list[str]:
    values = np.random.default_rng(0).normal(6 + 4 * np.sin(TIMES / 9), 0.05)
    return [f"{stamp(t)},{ends},{value:.3f}\n" for t, value in zip(TIMES.tolist(), values, strict=True)]


def read(folder: Path, **tables: list[str]) -> dgorl.Log:
    (folder / "team.yaml").write_text("beacons: {a1: [0, 0], a2: [12, 0], a3: [0, 9]}")
    for name, rows in tables.items():
        header = "t,robot,z" if name == "heights" else "t,from,to,range"
        (folder / f"{name}.csv").write_text(f"{header}\n{''.join(rows)}")
    return dgorl.open(folder)


@pytest.mark.parametrize(
    ("stamp", "message"),
    [
        (lambda t: round(1e3 * (2 + t % 80.01)), ":323: time runs backwards for badge/a1: .* other rows"),
        (lambda t: UNIX_S + t - 5.1 * (t >= 60), ":242: time runs backwards"),
        (lambda t: t + 900 if t < 50 else t - 48, ":202: .* as if the clock had begun again"),
        (lambda t: round(1e6 * (4200 + t)) % 2**32, ":382: .* 32 bits wraps; add 4294967296"),
        (lambda t: round(1e3 * t) % 2**16, ":265: .* 16 bits wraps"),
        (lambda t: float(np.float32(UNIX_S + t)), ":2: .* rounded to steps of 128 s"),
        (lambda t: f"{UNIX_S + t:.8g}", ":2: .* rounded to steps of 100 s"),
        (lambda t: 10_000 * round((UNIX_S + t) / 10), ":2: .* rounded to steps of 10 s"),
    ],
)
def test_a_faulty_clock_is_refused_at_its_line(tmp_path: Path, stamp: Callable, message: str) -> None:
    with pytest.raises(dgorl.LogError, match=f"ranges.csv{message}"):
        read(tmp_path, ranges=rows_of(stamp))


def test_the_other_tables_are_checked_too(tmp_path: Path) -> None:
    with pytest.raises(dgorl.LogError, match=r"heights\.csv:323: time runs backwards for badge"):
        read(tmp_path, ranges=rows_of(float), heights=rows_of(lambda t: t % 80.01, "badge"))


def test_a_restart_between_two_files_is_refused(tmp_path: Path) -> None:
    rows = rows_of(lambda t: t % 80)
    with pytest.raises(dgorl.LogError, match=r"ranges_2\.csv:2: .* ranges_1\.csv has other values"):
        read(tmp_path, ranges_1=rows[:320], ranges_2=rows[320:])


@pytest.mark.parametrize(
    "reorder",
    [
        lambda rows: rows[::-1],
        lambda rows: rows[300:] + rows[:300],
        lambda rows: rows[::2] + rows[1::2],
        lambda rows: rows[:400] + rows[300:],
        lambda rows: rows[:100] + rows[120:200] + rows[100:120] + rows[200:],
        lambda rows: sorted(rows),
        lambda rows: sorted(rows, key=lambda row: float(row.split(",")[-1])),
        lambda rows: np.random.default_rng(0).permutation(rows).tolist(),
    ],
)
def test_rows_out_of_order_are_sorted(tmp_path: Path, reorder: Callable) -> None:
    log = read(tmp_path, ranges=reorder(rows_of(float)))
    assert [m.stamp for m in log.measurements] == TIMES.tolist()


def test_bursts_of_ranges_may_share_a_timestamp(tmp_path: Path) -> None:
    noise = np.random.default_rng(0)
    rows = [f"{UNIX_S + 5 * (k // 20)},badge,a1,{noise.normal(5, 0.05)}\n" for k in range(600)]
    assert len(read(tmp_path, ranges=rows).measurements) == 600


@pytest.mark.parametrize("period", [10.0, 100.0, 600])
def test_the_unit_of_stored_logs_is_never_guessed(tmp_path: Path, period: float) -> None:
    localizer = dgorl.Localizer(dgorl.WORLD, dgorl.Configuration(beacons=ANCHORS, odometry={"pallet": "none"}))
    with dgorl.record(localizer, tmp_path / "recorded"):
        for k in range(1, 101):
            localizer.add(dgorl.Range("pallet", "a1", period * k, 2 + k / 15))
    write_folder(dgorl.open(tmp_path / "recorded"), tmp_path / "converted")
    assert dgorl.open(tmp_path / "converted").measurements[-1].stamp == 100 * period
    (tmp_path / "converted" / ".dgorl-files").unlink()
    assert dgorl.open(tmp_path / "converted").measurements[-1].stamp == 100 * period


def with_offset(rows: list[str], meters: float, delay: float = 0.0) -> list[str]:
    cells = (row.split(",") for row in rows)
    return [f"{float(t) + delay},{a},{b},{float(value) + meters:.3f}\n" for t, a, b, value in cells]


@pytest.mark.parametrize(
    "tables",
    [
        lambda rows: {"ranges": (rows[:100] + rows[120:])[::-1]},
        lambda rows: {"ranges": rows[340:] + rows[:260]},
        lambda rows: {"ranges": with_offset(rows[300:], 0.0, 600.0) + rows[:300]},
        lambda rows: {"ranges": rows + with_offset(rows, 0.5, 0.1)},
        lambda rows: {"ranges": [row for k, row in enumerate(rows) if k % 3] + with_offset(rows[::3], 1.5)},
        lambda rows: {"ranges_1": rows, "ranges_2": with_offset(rows, 1.0, 0.1)},
    ],
    ids=["newest first", "swapped around a dropout", "swapped around a pause", "both ends", "by NLOS", "two files"],
)
def test_parts_with_the_same_motion_are_merged(tmp_path: Path, tables: Callable) -> None:
    files = tables(rows_of(float))
    assert len(read(tmp_path, **files).measurements) == sum(map(len, files.values()))


def test_a_restart_is_found_in_a_table_that_is_newest_first(tmp_path: Path) -> None:
    with pytest.raises(dgorl.LogError, match="time runs backwards"):
        read(tmp_path, ranges=rows_of(lambda t: 2 + t % 80.01)[::-1])


def test_the_note_on_grouped_rows_asks_for_no_action(tmp_path: Path) -> None:
    rows = rows_of(float)
    assert any("need no action" in note for note in read(tmp_path, ranges=rows + with_offset(rows, 0.5, 0.1)).notes)
