"""A run says why robots have no world pose, and does not deny what fixes alone achieve."""

import json
import re
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from dgorl import Fix, Range, Scenario, simulate
from dgorl.cli.main import main
from dgorl.logs.log import in_order
from dgorl.logs.writer import write_folder
from tests.integration.sensors.test_world_position import parked_log


def write_log(folder: Path, sigma: float, robots: tuple[str, ...] = ("r1", "r2")) -> None:
    """Write a log without ranges, in which some robots have fixes with a standard deviation in meters."""
    log = simulate(Scenario(robots=2, steps=20, area=10, sensors=("range",)))
    fixes = [Fix(robot, *row, sigma=sigma) for robot in robots for row in log.truth[robot].tolist()]
    others = [m for m in log.measurements if not isinstance(m, Range)]
    write_folder(replace(log, measurements=in_order([*others, *fixes])), folder / "log")


def run(folder: Path, *options: str) -> list[dict]:
    main(["run", str(folder / "log"), "--out", str(folder / "out"), "--no-report", *options])
    return json.loads((folder / "out" / "summary.json").read_text()).get("no_world_pose", [])


def test_the_suggested_accuracy_gives_world_poses(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    write_log(tmp_path, 2.0)
    (entry,) = run(tmp_path)
    assert "r1, r2 never had a world pose" in capsys.readouterr().out
    (tmp_path / "site.yaml").write_text(re.findall(r"`(status: .*?)`", entry["advice"])[0])
    assert run(tmp_path, "--config", str(tmp_path / "site.yaml")) == []
    assert ",world," in (tmp_path / "out" / "team_frame.csv").read_text()


def test_fixes_that_are_too_coarse_for_any_limit_are_named(tmp_path: Path) -> None:
    write_log(tmp_path, 5.0)
    (entry,) = run(tmp_path)
    assert "the fixes have a σ of 5.0 m or more" in entry["what"]


def test_a_robot_without_any_link_to_the_world_is_named(tmp_path: Path) -> None:
    write_log(tmp_path, 0.05, ("r1",))
    assert [entry["robots"] for entry in run(tmp_path)] == [["r2"]]


def test_good_fixes_need_no_ranges(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    write_log(tmp_path, 0.05)
    assert run(tmp_path) == []
    assert "no peer can be located" not in capsys.readouterr().out


@pytest.mark.parametrize("robots", [("r1",), ("r1", "r2")])
def test_world_poses_are_scored(tmp_path: Path, capsys: pytest.CaptureFixture[str], robots: tuple[str, ...]) -> None:
    log = simulate(Scenario(robots=2, steps=20, area=10, sensors=("range",)))
    rows = [Fix(robot, *row, sigma=0.05) for robot in robots for row in log.truth[robot].tolist()]
    rows += [m for m in log.measurements if not isinstance(m, Range) and m.robot in robots]
    truth = {robot: np.add(log.truth[robot], (0, 3, 4, 0)) for robot in robots}
    write_folder(replace(log, robots=robots, measurements=in_order(rows), truth=truth, starts={}), tmp_path / "log")
    run(tmp_path)
    world = json.loads((tmp_path / "out/summary.json").read_text())["world"]
    assert tuple(world["robots"]) == robots
    assert world["position_rmse_m"] == pytest.approx(5.0, abs=0.3)
    said = capsys.readouterr().out
    assert said.startswith("World poses")
    total = "team" if len(robots) > 1 else "r1"
    row = next(line.split() for line in said.splitlines() if line.split()[:1] == [total])
    assert row[1] == f"{world['position_rmse_m']:.2f}"


def test_a_parked_robot_gets_its_position_and_a_whole_command(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    write_folder(parked_log(4), tmp_path / "log")
    (config := tmp_path / "site.yaml").write_text("seed: 1")
    (entry,) = run(tmp_path, "--config", str(config), "--until", "3")
    assert "relative/world/cart.csv" in entry["advice"]
    assert ",position," in (tmp_path / "out/relative/world/cart.csv").read_text()
    said = " ".join(capsys.readouterr().out.split())
    assert "No ground truth" not in said
    assert f"--config {config} --until 3 --write" in said
