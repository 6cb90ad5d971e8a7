"""`dgorl convert` selects formats by name, names what they cannot hold, and never replaces a file."""

import json
from pathlib import Path

import pytest

from tests.support.commandline import Dgorl, error_line


@pytest.mark.slow
def test_an_mcap_file_gives_the_same_estimates(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    """The estimates are identical, and `--estimates` embeds those of an earlier run."""
    done = dgorl("convert", small, tmp_path / "small.mcap")
    assert done.returncode == 0, done.stderr
    for log, out in ((small, "folder"), (tmp_path / "small.mcap", "mcap")):
        assert dgorl("run", log, "--out", tmp_path / out, "--no-report").returncode == 0
    tables = [sorted((tmp_path / out).glob("relative/*/*.csv")) for out in ("folder", "mcap")]
    assert len(tables[0]) == len(tables[1]) >= 6
    assert [path.read_bytes() for path in tables[0]] == [path.read_bytes() for path in tables[1]]
    with_estimates = dgorl("convert", small, tmp_path / "given.mcap", "--estimates", tmp_path / "folder")
    assert with_estimates.returncode == 0, with_estimates.stderr
    listed = [json.loads(dgorl("inspect", tmp_path / name, "--json").stdout) for name in ("small.mcap", "given.mcap")]
    counts = [{one["name"]: one["count"] for one in listing["series"]} for listing in listed]
    assert counts[0] == counts[1]
    assert counts[0]["/dgorl/r1/status"] == 12
    assert {one["use"] for one in listed[0]["series"] if one["name"].endswith("/range")} == {"range"}


@pytest.mark.long
def test_data_that_a_format_cannot_store_is_listed(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    """The message ends with the options that make the conversion succeed."""
    error = error_line(dgorl("convert", small, tmp_path / "small.pyfg"))
    options = error.partition("To leave that out: ")[2].split()
    assert sorted(options[1::2]) == ["bearing", "rssi", "sensors"]
    assert not list(tmp_path.iterdir())
    done = dgorl("convert", small, tmp_path / "small.pyfg", *options, "--json")
    assert json.loads(done.stdout)["robots"] == ["r1", "r2", "r3"]
    again = dgorl("run", tmp_path / "small.pyfg", "--out", tmp_path / "out", "--no-report")
    assert "r1 is A" in done.stderr
    assert again.returncode == 0, again.stderr
    assert "already exists" in error_line(dgorl("convert", small, tmp_path / "small.pyfg", *options))
    assert "already exists" in error_line(dgorl("convert", small, small))


@pytest.mark.long
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["out.csv"], "cannot write .csv files"),
        (["out", "--drop", "rsi"], "contains no `rsi` to drop; did you mean `rssi`?"),
        (["out", "--drop", "odometry"], "can be written without odometry"),
        (["out.g2o", "--estimates", "x"], "--estimates requires MCAP"),
        (["out.mcap", "--estimates", "nowhere"], "nowhere"),
        (["file/out", "--to", "dgorl"], "not a folder"),
    ],
)
def test_wrong_arguments_write_nothing(
    dgorl: Dgorl, small: Path, tmp_path: Path, arguments: list[str], message: str
) -> None:
    (tmp_path / "file").write_text("")
    assert message in error_line(dgorl("convert", small, *arguments, cwd=tmp_path))
    assert [path.name for path in tmp_path.iterdir()] == ["file"]


def test_drop_removes_a_robot_and_a_measurement_type(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    done = dgorl("convert", small, tmp_path / "two", "--drop", "r3", "--drop", "rssi")
    assert done.returncode == 0, done.stderr
    assert "r3" not in "".join(path.read_text() for path in (tmp_path / "two").iterdir())
    names = {path.name for path in (tmp_path / "two").iterdir()}
    assert names - {"bearings.csv"} == {"groundtruth.csv", "odometry.csv", "ranges.csv", "team.yaml"}
