"""`dgorl radios` adds simulated ranges to a log with ground truth, and the result says that they are simulated."""

import json
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import dgorl
from dgorl import DgorlError, Range, Scenario, simulate
from dgorl.cli.commands import convert, radios
from dgorl.cli.parsing import parse
from dgorl.logs.convert.mcap import write_mcap
from dgorl.logs.simulated_ranges import SIMULATED_RANGES
from dgorl.logs.writer import write_folder
from dgorl.occupancy.files import MAP_FILE, write_map
from dgorl.simulation.added_radios import add_radios
from dgorl.simulation.saving import check_replaceable
from dgorl.tools.evaluation.records import truth_at
from tests.support.commandline import Dgorl
from tests.support.site_maps import map_of

TEAM = Scenario(robots=3, area=9.0, steps=60, sensors=("range",), odometry_type="differential")


@pytest.fixture(autouse=True)
def recording(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Write a folder that has only odometry and ground truth, and a map."""
    monkeypatch.chdir(tmp_path)
    write_folder(simulate(TEAM), "recording")
    Path("recording/ranges.csv").rename("ranges.csv")
    write_map(map_of((12, 0, 12.2, 10), (14, 0, 14.1, 10)), tmp_path)


def add(*arguments: str) -> dgorl.Log:
    radios.main(parse(radios.Options, "radios", "", ["recording", "-o", "new", *arguments]))
    return dgorl.open("new")


def errors_of(log: dgorl.Log, peer: str, height: float = 0.0) -> list[float]:
    errors = []
    for m in (m for m in log.measurements if isinstance(m, Range) and {m.robot, m.peer} == {"r1", peer}):
        a, b = (truth_at(log.truth, name, np.array([m.stamp]))[0, :2] for name in ("r1", peer))
        errors.append(m.range - float(np.linalg.norm([*(a - b), height])))
    return errors


def test_ranges_follow_the_truth_and_are_longer_behind_walls() -> None:
    log = add("--floor", MAP_FILE, "--walls", "heavy", "--anchors", "1,1 15,5", "--anchor-height", "2", "--rate", "2")
    assert len(errors_of(log, "r2")) == 61
    assert np.abs([*errors_of(log, "r2"), *errors_of(log, "a1", 2.0)]).max() < 0.6
    assert np.mean(errors_of(log, "a2", 2.0)) > 0.3
    assert log.configuration["beacons"].keys() == {"a1", "a2"}
    assert log.settings().site_map is not None


def test_the_mark_survives_a_conversion_and_no_simulation_replaces_the_log() -> None:
    assert SIMULATED_RANGES in add().notes
    convert.main(convert.Options(Path("new"), Path("copy")))
    assert SIMULATED_RANGES in dgorl.open("copy").notes
    convert.main(convert.Options(Path("new"), Path("copy.mcap")))
    assert SIMULATED_RANGES in dgorl.open("copy.mcap").notes
    write_mcap(simulate(TEAM), Path("unmarked.mcap"))
    assert SIMULATED_RANGES not in dgorl.open("unmarked.mcap").notes
    with pytest.raises(DgorlError, match="new: "):
        check_replaceable(Path("new"))


def test_a_robot_has_no_ranges_in_a_gap_of_its_truth() -> None:
    log = simulate(replace(TEAM, sensors=("rssi",)))
    gapped = replace(log, truth={**log.truth, "r1": np.delete(log.truth["r1"], slice(21, 40), axis=0)})
    ranges = [m for m in add_radios(gapped, 2.0, "light", 0).measurements if isinstance(m, Range) and 10 < m.stamp < 20]
    assert {name for m in ranges for name in (m.robot, m.peer)} == {"r2", "r3"}


def test_a_drones_ranges_come_from_its_true_height_and_not_from_its_altimeter() -> None:
    log = simulate(replace(TEAM, robots=2, sensors=("rssi",), drones=1))
    raised = replace(log, true_heights={"r2": np.array([[0.0, 20.0], [30.0, 20.0]])})
    assert np.abs(errors_of(add_radios(raised, 2.0, "light", 0), "r2", 20.0)).max() < 0.6


def test_anchors_are_planned_for_the_recorded_paths() -> None:
    beacons = add("--floor", MAP_FILE, "--anchors", "3").settings().beacons
    assert [x < 12 for x, _ in beacons.values()] == [True] * 3


def test_an_anchor_out_of_reach_is_named(capsys: pytest.CaptureFixture[str]) -> None:
    add("--anchors", "5,3 900,100")
    warnings = capsys.readouterr().err
    assert "the anchor a2 is never within reach" in warnings
    assert "a1" not in warnings


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-be", "utf-32", "utf-8-sig"])
def test_the_mark_survives_another_encoding(encoding: str) -> None:
    add()
    team = Path("new/team.yaml")
    team.write_text(team.read_text("utf-8"), encoding)
    assert SIMULATED_RANGES in dgorl.open("new").notes


def test_a_map_in_another_frame_gets_a_warning(capsys: pytest.CaptureFixture[str]) -> None:
    Path("other").mkdir()
    write_map(map_of(origin=(50.0, 0.0, 0.0)), Path("other"))
    add("--floor", f"other/{MAP_FILE}")
    assert "100 % of the true positions lie in walls or outside the map" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("--anchors 4", "anchors are planned on a map"),
        ("--walls heavy", "--walls has no effect without a map"),
        ("--anchor-height 2", "has no effect without anchors"),
        ("--rate nan", "--rate must be from"),
        ("--seed -1", "--seed must be 0 or more"),
        (f"--floor {MAP_FILE} --anchors 40,1", "lies outside the map"),
    ],
)
def test_bad_options_are_explained(arguments: str, message: str) -> None:
    with pytest.raises(DgorlError, match=message):
        add(*arguments.split())
    assert not Path("new").exists()


def test_a_log_needs_ground_truth_and_must_not_have_real_ranges() -> None:
    Path("recording/groundtruth.csv").rename("truth.csv")
    with pytest.raises(DgorlError, match="has no ground truth"):
        add()
    assert add("--truth", "truth.csv").truth.keys() == set(TEAM.names)
    Path("new").rename("first")
    Path("ranges.csv").rename("recording/ranges.csv")
    with pytest.raises(DgorlError, match="has ranges already"):
        add()


@pytest.mark.long
def test_the_new_log_is_localized_and_reported_as_simulated(dgorl: Dgorl, tmp_path: Path) -> None:
    add()
    done = dgorl("run", tmp_path / "new", "--initial", "known", "--no-report", "--json", "--out", tmp_path / "out")
    summary = json.loads(done.stdout)
    assert summary["simulated_ranges"]
    assert SIMULATED_RANGES in done.stderr
    assert summary["team"]["position_rmse_m"] < 0.5


def test_a_drone_whose_height_is_the_z_of_its_odometry_gets_slant_ranges():
    rows = [f"{t},{robot},{x},0,{z},0" for t in range(20) for robot, x, z in (("r1", 0, 0), ("r2", 3, 4))]
    for name in ("odometry", "groundtruth"):
        Path(f"recording/{name}.csv").write_text("\n".join(["t,robot,x,y,z,theta", *rows]))
    Path("recording/team.yaml").unlink()
    Path("drones.yaml").write_text("heights_from_odometry: true")
    ranges = [m.range for m in add("--config", "drones.yaml").measurements if isinstance(m, Range)]
    assert np.median(ranges) == pytest.approx(5.0, abs=0.5)


def test_radios_that_measure_only_anchors_need_anchors_and_measure_no_robot() -> None:
    with pytest.raises(DgorlError, match=r"no range at all.*add --anchors"):
        add("--anchors-only")
    with pytest.raises(DgorlError, match="no robot is ever within 60 m of an anchor"):
        add("--anchors-only", "--anchors", "900,900")
    log = add("--anchors-only", "--anchors", "1,1 15,5")
    links = {(m.robot, m.peer) for m in log.measurements if isinstance(m, Range)}
    assert links == {(robot, anchor) for robot in TEAM.names for anchor in ("a1", "a2")}
