"""``dgorl simulate`` never loses a recording, and it refuses oversized scenarios before it allocates memory."""

from pathlib import Path
from typing import Any

import pytest

import dgorl
from dgorl import Scenario, simulate
from dgorl.cli.commands import simulate as command
from dgorl.cli.parsing import parse
from dgorl.errors import OutputError, SizeLimitError
from dgorl.logs import formats
from dgorl.logs.writer import write_folder
from dgorl.occupancy.files import MAP_FILES
from dgorl.simulation.saving import SIMULATED

SMALL = Scenario(robots=3, steps=4)


def run(out: Path, *arguments: str) -> None:
    command.main(parse(command.Options, "simulate", "", ["--out", str(out), "--steps", "6", *arguments]))


def contents(folder: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.iterdir() if not path.name.startswith(".")}


def test_realistic_options_reach_the_log(tmp_path: Path) -> None:
    run(tmp_path, "--route", "convoy", "--gyro", "--odometry-type", "skid_steer", "--declare-odometry",
        "--no-declare-radio")  # fmt: skip
    log = dgorl.open(tmp_path)
    scenario = Scenario(steps=6, route="convoy", gyro=True, odometry_type="skid_steer")
    assert log.measurements == simulate(scenario).measurements
    assert log.settings().odometry == {"default": "skid_steer"}
    assert "radio" not in log.configuration


def test_its_own_log_is_replaced_and_other_files_stay(tmp_path: Path) -> None:
    run(tmp_path / "log")
    (tmp_path / "log/notes.txt").write_text("mine")
    run(tmp_path / "log", "--sensors", "range")
    assert contents(tmp_path / "log").keys() == {
        "team.yaml",
        "odometry.csv",
        "ranges.csv",
        "groundtruth.csv",
        "notes.txt",
    }
    assert [path.name for path in tmp_path.iterdir()] == ["log"]


@pytest.mark.parametrize("comment", ["", SIMULATED], ids=["97bbdc4", "1fb5a3d"])
def test_the_log_of_an_earlier_release_is_moved_aside(
    tmp_path: Path, comment: str, capsys: pytest.CaptureFixture[str]
) -> None:
    write_folder(simulate(SMALL), tmp_path / "log", comment)
    team = tmp_path / "log/team.yaml"
    team.write_text(team.read_text().replace("version: 6\n", ""))  # Those releases wrote no version.
    (tmp_path / "log-old").mkdir()
    before = contents(tmp_path / "log")
    run(tmp_path / "log")
    assert contents(tmp_path / "log-old-2") == before
    assert "log-old-2" in capsys.readouterr().err
    assert len(dgorl.open(tmp_path / "log").robots) == 5


@pytest.mark.parametrize("name", ["odometry.csv", "ranges.csv"])
def test_measurements_that_the_user_put_into_a_simulated_log_are_kept(tmp_path: Path, name: str) -> None:
    run(tmp_path / "log")
    (tmp_path / "log" / name).write_text("recorded")
    run(tmp_path / "log")
    assert (tmp_path / "log-old" / name).read_text() == "recorded"


@pytest.mark.parametrize(
    ("names", "message"), [(("team.yaml", "odometry.csv"), "not simulated"), (("thesis.txt",), "holds other files")]
)
def test_a_recording_or_an_unrelated_folder_is_refused(tmp_path: Path, names: tuple[str, ...], message: str) -> None:
    for name in names:
        (tmp_path / name).write_text("robots: [r1, r2]\n")
    before = contents(tmp_path)
    with pytest.raises(OutputError, match=message):
        run(tmp_path)
    with pytest.raises(OutputError, match="is a file"):
        run(tmp_path / names[0])
    assert contents(tmp_path) == before


@pytest.mark.parametrize(
    "options",
    [
        {"robots": 100_000},
        {"beacons": 10**9},
        {"steps": 10**9},
        {"steps": 10**400},
        {"robots": 400, "steps": 1000},
        {"robots": 30, "steps": 1000, "antennas": 8, "sensors": ("range",)},
        {"gyro": True, "gyro_rate": 1e7},
        {"terrain": True, "area": 100_000.0},
        {"terrain": True, "terrain_length": 1e-300},
        {"route": "mowing", "speed": 1e8},
        {"route": "convoy", "spacing": 1e8},
    ],
)
def test_oversized_scenarios_are_refused(options: dict[str, Any]) -> None:
    with pytest.raises(SizeLimitError, match="exceed the limit"):
        Scenario(**options)


def test_a_large_sparse_team_is_accepted() -> None:
    assert Scenario(robots=500, steps=1000, area=1000.0).duration == 500


@pytest.mark.parametrize("names", [("site_map.yaml", "hall.pgm"), ("hall.yaml", "site_map.pgm"), MAP_FILES])
@pytest.mark.parametrize("first", [(), ("--route", "shift", "--racks", "1", "--area", "12")])
def test_a_users_map_stays_if_the_simulation_writes_none(tmp_path: Path, names: Any, first: Any) -> None:
    run(tmp_path / "log", *first)
    for name in names:
        (tmp_path / "log" / name).write_text("mine")
    before = contents(tmp_path / "log")
    run(tmp_path / "log", "--seed", "1")
    after = contents(tmp_path / "log")
    assert all(after.get(name) == before.get(name) for name in (*names, *MAP_FILES))
    assert [path.name for path in tmp_path.iterdir()] == ["log"]


def test_the_file_of_settings_may_lie_in_the_log(tmp_path: Path) -> None:
    run(tmp_path)
    for name in ("settings.yaml", "notes.yaml"):
        (tmp_path / name).write_text("period: 1.0")
    (note,) = formats.read(tmp_path, config=tmp_path / ".." / tmp_path.name / "settings.yaml").notes
    assert note.endswith("are not read: notes.yaml.")
