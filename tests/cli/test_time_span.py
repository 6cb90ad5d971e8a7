"""`--from` and `--until` select a part of a log."""

from dataclasses import replace
from pathlib import Path

import pytest

from dgorl import Range
from dgorl.errors import ConfigurationError
from dgorl.io.dates import format_date
from dgorl.logs.formats import read
from dgorl.logs.time_span import find_span
from dgorl.logs.writer import write_folder
from dgorl.measurements import known_at
from tests.support.commandline import Dgorl
from tests.support.outages import AT_14_30_UTC, circling_team

SPAN = "--from", "14:30:06Z", "--until", "2026-03-05T15:30:09+01:00"


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    write_folder(circling_team(12, origin=AT_14_30_UTC), tmp_path / "log")
    return tmp_path / "log"


def test_run_gives_the_rows_of_the_whole_replay(dgorl: Dgorl, folder: Path, tmp_path: Path) -> None:
    rows = {}
    for name, flags in (("part", SPAN), ("whole", ())):
        dgorl("run", folder, "--no-report", "--initial", "known", "-o", tmp_path / name, *flags)
        rows[name] = (tmp_path / name / "relative/r1/r2.csv").read_text().splitlines()[1:]
    assert rows["part"] == rows["whole"][11:18]


def test_convert_keeps_only_the_span(dgorl: Dgorl, folder: Path, tmp_path: Path) -> None:
    dgorl("run", folder, "--no-report", "-o", tmp_path / "results")
    for name, *flags in (("part",), ("part.mcap",), ("given.mcap", "--estimates", tmp_path / "results")):
        dgorl("convert", folder, tmp_path / name, *SPAN, *flags)
        part = read(tmp_path / name)
        assert [known_at(part.measurements[k]) - AT_14_30_UTC for k in (0, -1)] == [6.0, 9.0]
        assert not part.starts


def test_the_doctor_and_inspect_show_dates(dgorl: Dgorl, folder: Path) -> None:
    assert f"3.0 s from t = 1772721006 s ({format_date(AT_14_30_UTC + 6)})" in dgorl("doctor", folder, *SPAN).stdout
    assert format_date(AT_14_30_UTC) in dgorl("inspect", folder).stdout


@pytest.mark.parametrize(
    ("origin", "since", "until", "cause"),
    [
        (0.0, "14:30", None, "needs a log in Unix time"),
        (0.0, "nan", None, "is not a time"),
        (0.0, "2", "1", "must be earlier"),
        (0.0, "10", "20", "select no data"),
        (AT_14_30_UTC, "25:00", None, "is not a time"),
        (AT_14_30_UTC, "9:00", None, "give the date"),
    ],
)
def test_an_unusable_time_is_explained(origin: float, since: str, until: str | None, cause: str) -> None:
    rows = tuple(Range("r1", "r2", origin + days * 86_400, 1.0) for days in (0, 3))
    with pytest.raises(ConfigurationError, match=cause):
        find_span(replace(circling_team(1), measurements=rows), since, until)


@pytest.mark.parametrize("since", ["14:30:06Z", "2026-03-05T14:30:06Z"])
def test_dates_select_from_a_log_that_begins_before_the_clock_was_set(since: str) -> None:
    rows = tuple(Range("r1", "r2", stamp, 1.0) for stamp in (20.0, AT_14_30_UTC, AT_14_30_UTC + 10))
    assert find_span(replace(circling_team(1), measurements=rows), since, None).start == AT_14_30_UTC + 6
