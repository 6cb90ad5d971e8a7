"""Reading by column gives the same logs, reports and errors as reading row by row."""

import pickle
import random
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from dgorl.errors import LogError, MeasurementError
from dgorl.logs import formats, table, text
from dgorl.logs.log import _order, in_order
from dgorl.measurements import Displacement, Odometry, Range, YawRate
from dgorl.sensing.forms import Form
from dgorl.sensing.measurement_arrays import odometry_from_columns
from dgorl.sensing.steps import Sample, Source, convert_recording, held_twists

ODD_CELLS = (
    *("", " ", "nan", "NaN", "inf", "-inf", "n/a", "1e999", "1e300", "-0.0", "+1", ".5", "-3", "1_0", "0x10", "1d3"),
    *(
        "١",
        "１",
        "\xa01",
        "1\x1c",
        " 2 ",
        "2 m",
        "1,5",
        '"1"',
        '"a',
        "#1",
        "1\0",
        "12:00:01",
        "r1",
        "/r1",
        " r2",
        "Zoë",
        "robot_10",
        "robot_100",
        "r1\f",
    ),
)
ODD_LINES = (
    "\f",
    "",
    "  ",
    "# note",
    "% 1 2 3",
    "// x",
    "```",
    ",,,",
    "s,,m/s,rad/s",
    "1",
    "1 2 3 4 5 6 7 8",
    "\ufeff",
)


def damaged(rows: list[list[str]], separator: str, rng: random.Random) -> str:
    """Return the text of a file with up to three irregularities."""
    for _ in range(rng.choice([0, 0, 1, 1, 2, 3])):
        k, other = rng.randrange(1, len(rows)), rng.randrange(len(rows))
        match rng.randrange(7):
            case 0 | 1:
                rows[k][rng.randrange(len(rows[k]))] = rng.choice(ODD_CELLS)
            case 2:
                rows.insert(k, [rng.choice(ODD_LINES)])
            case 3:
                rows.insert(k, list(rows[rng.choice([0, k, other])]))
            case 4:
                rows[k] = rng.choice([rows[k][:-1] or [""], [*rows[k], ""], [*rows[k], "1"]])
            case 5:
                rows[k][0] = rng.choice(["#", "# ", "%", "-"]) + rows[k][0]
            case 6:
                rows.insert(0, list(rows[k]))
    content = "".join(separator.join(row) + "\n" for row in rows)
    return content[: len(content) - rng.choice([0, 0, 0, 1, 3])]


def write_folder(folder: Path, rng: random.Random) -> None:
    begin, separator = rng.choice([0.0, -2.0, 1.7e9]), rng.choice([",", ",", ", ", ";", "\t", " "])
    times = [(f"{begin + k / 10:.3f}", f"{begin + (k + 1) / 10:.3f}") for k in range(40)]
    odometry = [[t, end, r, f"{rng.random():.3f}", "0.1", "x"] for t, end in times for r in ("r1", "r2")]
    tables = {
        "odometry": rng.choice(
            [
                [["start", "end", "robot", "v", "omega", "note"], *odometry],
                [["t", "robot", "v", "omega"], *([t, *rest[:3]] for t, _, *rest in odometry)],
            ]
        ),
        "ranges": [
            ["from", "to", "t", "range [cm]", "sigma"],
            *(["r1", "r2", t, f"{300 + rng.random():.2f}", ""] for t, _ in times),
        ],
    }
    for name, rows in tables.items():
        (folder / f"{name}.csv").write_text(damaged(rows, separator, rng), "utf-8", newline=rng.choice(["\n", "\r\n"]))


def write_mrclam(folder: Path, rng: random.Random) -> None:
    (folder / "Barcodes.dat").write_text("1 5\n")
    (folder / "Robot1_Measurement.dat").write_text("")
    for name, width in (("Odometry", 2), ("Groundtruth", 3)):
        rows = [[f"{k / 10:.3f}", *(f"{rng.random():.3f}" for _ in range(width))] for k in range(60)]
        (folder / f"Robot1_{name}.dat").write_text(damaged([["# Time"], *rows], " \t ", rng), "utf-8")


def outcome(folder: Path) -> object:
    try:
        log = formats.read(folder)
    except LogError as error:
        return str(error)
    return log, repr(log.measurements), log.notes, log.rows, log.unread, log.faults


@pytest.mark.slow
@pytest.mark.parametrize("write", [write_folder, write_mrclam])
def test_both_parsers_give_the_same_log_or_error(
    write: Callable[[Path, random.Random], None], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    parse, parsed, errors = text.parse_columns, list[bool](), 0

    def by_column(*arguments):
        columns = parse(*arguments)
        parsed.append(columns is not None)
        return columns

    for seed in range(150):
        rng = random.Random(seed)
        write(tmp_path, rng)
        chunk_lines, outcomes = rng.choice([3, 12, 10_000]), []
        for parser in (by_column, lambda *_: None):
            for module in (table, text):
                monkeypatch.setattr(module, "parse_columns", parser)
                monkeypatch.setattr(module, "CHUNK_LINES", chunk_lines)
            outcomes.append(outcome(tmp_path))
        assert outcomes[0] == outcomes[1], seed
        errors += isinstance(outcomes[0], str)
    assert 20 < errors < 130
    assert sum(parsed) > len(parsed) / 2


def test_a_quoted_field_may_continue_into_the_next_chunk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(table, "CHUNK_LINES", 2)
    (tmp_path / "ranges.csv").write_text("t,from,to,range\n")
    rows = '0,a,1,0,\n1,a,1,0,"x\n2,a,1,0,\n3,a,1,0,\n4,a,1,0,\n5,a,1,0,y"\n6,a,1,0,\n7,a,oops,0,\n'
    (tmp_path / "odometry.csv").write_text("t,robot,v,omega,note\n" + rows)
    with pytest.raises(LogError, match=r"odometry\.csv:9: `v` value `oops`"):
        formats.read(tmp_path)


@pytest.mark.parametrize("begin", [0.0, -5.0, 1.7e9])
@pytest.mark.parametrize("period", [0.005, 0.1, 0.3, 1.1, 2.0])
def test_held_twists_equal_those_of_the_stream(begin: float, period: float) -> None:
    rng = np.random.default_rng(1)
    intervals = rng.choice([period] * 9 + [0.001, 0.100001, 0.2, 1.0, 1.1, 1.2, 90.0], 200)
    stamps, twists = begin + np.append(0.0, np.cumsum(intervals)), rng.choice([0.0, -0.0, 0.5], (201, 2))
    samples = [Sample(t, twist=twist) for t, twist in zip(stamps.tolist(), twists.tolist(), strict=True)]
    for count in (1, 2, 201):
        source, first = Source("a", Form.TWISTS, True), samples[:count]
        expected = convert_recording(source, stamps[:count].tolist(), first.__iter__, print).steps
        assert repr(held_twists("a", stamps[:count], *twists[:count].T)) == repr(expected)


def test_odometry_from_columns_is_ordinary_odometry() -> None:
    (step,) = odometry_from_columns("a", *np.array([[0.0, 1.0, 0.5, 0.25]]).T)
    assert {step} == {Odometry("a", 0.0, 1.0, 0.5, 0.25)} == {pickle.loads(pickle.dumps(step))}
    assert replace(step, epoch=1).epoch == 1
    with pytest.raises(AttributeError):
        step.v = 1.0  # type: ignore[misc]


@pytest.mark.parametrize(
    ("robot", "row"),
    [
        ("world", (1.0, 2.0, 0.0, 0.0)),
        ("a", (1.0, 1.0, 0.0, 0.0)),
        ("a", (1.0, 62.0, 0.0, 0.0)),
        ("a", (1.0, 2.0, np.nan, 0.0)),
        ("a", (1.0, 2.0, 0.0, -1e300)),
    ],
)
def test_odometry_from_columns_raises_the_error_of_the_constructor(robot: str, row: tuple[float, ...]) -> None:
    with pytest.raises(MeasurementError) as expected:
        Odometry(robot, *row)
    with pytest.raises(MeasurementError) as caught:
        odometry_from_columns(robot, *np.array([(0.0, 1.0, 0.0, 0.0), row]).T)
    assert str(caught.value) == str(expected.value)


def test_ties_are_sorted_as_by_their_full_keys() -> None:
    rng = random.Random(1)
    pool = [
        m
        for t in (1.0, 2.0, 3.0)
        for r in "abc"
        for m in (
            Odometry(r, 0.0, t, 1.0, 0.0),
            Odometry(r, 0.5, t, 1.0, 0.0),
            Displacement(r, 0.0, t, 1.0, 0.0, 0.0),
            Range(r, "z", t, 1.0),
            YawRate(r, t, 0.0),
        )
    ]
    for _ in range(300):
        some = rng.sample(pool, rng.randrange(10))
        assert in_order(some) == tuple(sorted(some, key=_order))
