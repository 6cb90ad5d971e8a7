"""The table reader returns the same values however a table is saved, and names the line of anything corrupt."""

import csv
import io
import tracemalloc
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl.errors import LogError
from dgorl.io.size_limits import LINE_BYTES
from dgorl.logs.account import ReadReport
from dgorl.logs.layouts import between_robots
from dgorl.logs.table import Table, read_table
from dgorl.logs.text import lines_of
from dgorl.sensing.kinds import BY_NAME

NAMES = ("t", "from", "to", "range")
HEADER = "t,from,to,range\n"
SEEDED = settings(max_examples=60, deadline=None, derandomize=True, database=None)
ROWS = st.lists(
    st.tuples(
        st.integers(0, 2 * 10**13).map(lambda n: n / 10**4),
        st.sampled_from(["r1", "ugv_2", "Zoë"]),
        st.sampled_from(["7", "b.c"]),
        st.integers(-(10**6), 10**6).map(lambda n: n / 100),
    ),
    min_size=1,
    max_size=8,
)


def read(content: str | bytes, report: ReadReport | None = None) -> Table:
    with TemporaryDirectory() as folder:
        path = Path(folder) / "ranges.csv"
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        return read_table(path, [between_robots(BY_NAME["range"])], report)


def rows_of(table: Table) -> list[tuple[object, ...]]:
    return list(zip(*map(table.values, NAMES), strict=True))


@SEEDED
@given(ROWS, st.data())
def test_every_dialect_gives_the_same_rows(rows: list[tuple[float, str, str, float]], data: st.DataObject) -> None:
    def choose(*options):
        return data.draw(st.sampled_from(options))

    separator, mark, newline = choose(",", ";", "\t", "|"), choose(".", ","), choose("\n", "\r\n", "\r")
    header = [
        choose("t", "Time [s]"),
        choose("from", "SOURCE"),
        choose("to", " Peer "),
        choose("range", "dist_m"),
        "note",
    ]
    cells = [[f"{t:.4f}".replace(".", mark), a, b, f"{d:.2f}".replace(".", mark), 'a "b"; c,'] for t, a, b, d in rows]
    lines = [header, *cells]
    lines.insert(data.draw(st.integers(1, len(lines))), choose(header, [""] * 5, []))
    order = data.draw(st.permutations(range(5)))
    text = io.StringIO(newline="")
    text.write(choose("", f"Hall test{newline}{newline}", f"# robot's \"log{newline}", f"sep={separator}{newline}"))
    quoting = choose(csv.QUOTE_MINIMAL, csv.QUOTE_ALL)
    writer = csv.writer(text, delimiter=separator, lineterminator=newline, quoting=quoting)
    writer.writerows([line[k] for k in order] if line else [] for line in lines)
    content = text.getvalue().removesuffix(choose("", newline))
    encoding = choose("utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32", "cp1252")
    report = ReadReport()
    assert rows_of(read(content.encode(encoding), report)) == rows
    assert not report.skipped


@SEEDED
@given(st.integers(1, 22), st.sampled_from(["", "\0" * 40]))
def test_a_truncated_last_line_is_left_out_and_counted(length: int, padding: str) -> None:
    lines = [f"{1700000000.5 + k},a,b,3.{k}0\n" for k in range(10, 30)]
    cut, report = lines[-1][: min(length, len(lines[-1]) - 2)], ReadReport()
    assert (
        rows_of(read(HEADER + "".join(lines[:-1]) + cut + padding, report))
        == rows_of(read(HEADER + "".join(lines)))[:-1]
    )
    assert report.skipped == {"truncated last line (ranges.csv:21)": 1}


@SEEDED
@given(st.text(alphabet='0123456789.,;:-"#eT ab\t\n\r\0é', max_size=60), st.sampled_from(["", HEADER]))
def test_any_text_gives_a_table_or_a_log_error(text: str, header: str) -> None:
    with suppress(LogError):
        table = read(header + text)
        assert len(rows_of(table)) == len(table)


@pytest.mark.parametrize(
    "text",
    [
        "# t from to range\n1234.5,a,b,3.125\n",
        "# t,from,to,range\n# s,,,m\n1234.5,a,b,3.125\n",
        "t [s]   from to  range (m)\n  1234.5\ta  b   3.125\n",
        "t;from;to;range\n1.234,5;a;b;3,125\n",
        "t;from;to;range\n1\u00a0234,5;a;b;3,125\n",
        't,from,to,range\n"1,234.5",a,b,3.125\n',
        "t,from,to,range_mm\n1234.5,a,b,3125\n",
        "t,from,to,range\ns,,,cm\n1234.5,a,b,312.5\n",
        "t,from,to,range\n1234.5,a,b,3125 mm,\n",
        "t,from,to,range\n00:20:34.5,a,b,3.125\n",
        "t,from,to,range\nrange,to,from,t\n3.125,b,a,1234.5\n",
        "```csv\nt,from,to,range\n1.2345E+03,a,b,3.125\n```\n",
    ],
)
def test_other_spellings_of_one_row(text: str) -> None:
    assert rows_of(read(text)) == [(1234.5, "a", "b", 3.125)]


@pytest.mark.parametrize(
    "date",
    [
        "2024-01-31T12:00:00.25Z",
        "2024-01-31 13:00:00.250000000+01:00",
        "2024-01-31 12:00:00.25 UTC",
        "2024/01/31 12:00:00.25",
        "31.01.2024 12:00:00.25",
        "31/01/2024 12:00:00.25",
        "1/31/2024 12:00:00.25 PM",
    ],
)
def test_dates_become_unix_time(date: str) -> None:
    assert read(f"{HEADER}{date},a,b,3\n").values("t") == [datetime(2024, 1, 31, 12, tzinfo=UTC).timestamp() + 0.25]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_a_table_that_is_cut_inside_a_character_keeps_its_encoding(encoding: str) -> None:
    cut = f"{HEADER}1,a,Ü1,3\n2,a,Ü1,4\n3,a,Ü".encode(encoding)[:-1]
    assert rows_of(read(cut)) == [(1, "a", "Ü1", 3), (2, "a", "Ü1", 4)]


def test_a_lost_byte_in_the_middle_of_utf_16_is_no_truncated_last_line() -> None:
    data = (HEADER + "".join(f"{k},a,b,3\n" for k in range(400))).encode("utf-16")
    with pytest.raises(LogError):
        read(data[:4001] + data[4002:])


@pytest.mark.parametrize("marker", ["", "NaN", "n/a", "#DIV/0!", "-nan(ind)", "None", "timeout"])
def test_markers_are_missing_values(marker: str) -> None:
    assert read(f"{HEADER}1,a,b,{marker}\n2,a,b,3\n").values("range") == [None, 3.0]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (f"{HEADER}1,a,b,3\n2,a\n3,a,b,3\n", "ranges.csv:3: expected 4 fields (t,from,to,range), found 2"),
        (f"{HEADER}1,a,b,3,5\n", "ranges.csv:2: expected 4 fields (t,from,to,range), found 5; correct or remove this"),
        (f"{HEADER}1,a,b,ca. 3\n", "ranges.csv:2: `range` value `ca. 3` is not a number"),
        (f'{HEADER}1,a,b,"3\n2,a,b,3\n3,a,b,3', "ranges.csv:2: this row cannot be split into fields"),
        (f'{HEADER}1.5,a,b,"3,125"\n', "ranges.csv:2: `range` value `3,125` is ambiguous"),
        ("t;from;to;range\n1,5;a;b;3.125\n", "ranges.csv:2: `range` value `3.125` is ambiguous"),
        (f"{HEADER}01/02/2024 12:00:00,a,b,3\n", "day and month could be swapped"),
        (f"{HEADER}31.01.24 12:00:00,a,b,3\n", "four digits"),
        (f"{HEADER}2024-02-30 12:00:00,a,b,3\n", "no valid date"),
        ("t,from,to,range [yd]\n", "ranges.csv:1: the unit `yd` of `range` is unknown"),
        ("t,from,to,range,Range\n", "ranges.csv:1: the column `Range` appears twice"),
        ("Title\nt,from,to,length\n", "ranges.csv:2: the header `t,from,to,length` has no column for `range`"),
        ("PK\x03\x04....", "it is a spreadsheet or a ZIP archive"),
        pytest.param(HEADER + "1" * (LINE_BYTES.maximum + 1), "ranges.csv:2: this line is longer than", id="long"),
    ],
)
def test_corrupt_and_ambiguous_tables_are_refused(text: str, message: str) -> None:
    with pytest.raises(LogError) as caught:
        read(text)
    assert message in str(caught.value)


TWENTY_ROWS = HEADER + "".join(f"{k},a,b,{k}.25\n" for k in range(20))


@pytest.mark.parametrize("cell", ["2.5.1", "2.5.", "about 2", "x", "2.5O"])
def test_a_typo_in_the_last_cell_is_no_truncation(cell: str) -> None:
    with pytest.raises(LogError, match=f"ranges.csv:22: `range` value `{cell}` is not a number"):
        read(f"{TWENTY_ROWS}20,a,b,{cell}")


@pytest.mark.parametrize(
    "text",
    [
        f"{TWENTY_ROWS}20,a,b,2.5e-",
        TWENTY_ROWS.replace(".25", ".25 cm") + "20,a,b,120.25 c",
        "range,from,to,t\n" + "3,a,b,2024-01-31T12:00:00\n" * 20 + "3,a,b,2024-01-31T12:",
    ],
    ids=["exponent", "unit", "date"],
)
def test_a_last_cell_that_ends_early_is_a_truncation(text: str) -> None:
    assert len(read(text, report := ReadReport())) == 20
    assert report.skipped == {"truncated last line (ranges.csv:22)": 1}


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("epoch_unix,spot,d_A0\n1.5,2,3\n", ":1: the header `epoch_unix,spot,d_A0` has no column for `t`, `to`"),
        ("Hall test\n\nwann;wer;weite\ns;;m\n1,5;r2;3\n", ":3: the header `wann;wer;weite` has no column for `t`"),
        ("wann,1,2,3\n1.5,2,3,4\n", ":1: the header `wann,1,2,3` has no column"),
        ("range\n3\n", ":1: the header `range` has no column for `t`, `to`;"),
        ("1.5,r1,r2,n/a\n2.5,r1,r2,3\n", ":1: the file has no header"),
    ],
)
def test_a_header_with_foreign_names_is_not_said_to_be_missing(text: str, message: str) -> None:
    with pytest.raises(LogError, match=message):
        read(text)


@pytest.mark.parametrize("newline", ["\n", "\r\n", "\r"])
def test_a_bad_byte_is_found_without_loading_the_file(tmp_path: Path, newline: str) -> None:
    rows = f"1,a,\N{REPLACEMENT CHARACTER},3{newline}".encode() * 30_000
    path = tmp_path / "ranges.csv"
    path.write_bytes(rows + b"2,a,S\xfcd,3\n" + rows * 30)
    tracemalloc.start()
    try:
        with pytest.raises(LogError, match="csv:30001: the character after '2,a,S' does not fit"):
            sum(1 for _ in lines_of(path))
        assert tracemalloc.get_traced_memory()[1] < path.stat().st_size / 3
    finally:
        tracemalloc.stop()
