"""Every file is written in the newest version of its format, and keeps its content."""

import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

import dgorl
from dgorl import Fix, Log, Odometry
from dgorl.logs.bags.map_file import read_map
from dgorl.logs.bags.mapping import map_text
from dgorl.logs.convert import mcap
from dgorl.logs.team_yaml import TeamYaml, read_team, team_text
from dgorl.logs.writer import write_folder
from tests.support.live.bench import Bench

DEVICES = {"odometry": {"r1": "differential"}, "devices": {"r1": {"range_offset": 0.1}}}
TAG = {"odometry": {"p1": "none"}}
COMMANDED = {"odometry": {"default": "commanded"}}
TOP_SPEED = {"devices": {"r1": {"maximum_speed": 3.0}}}
STAYS = {"motion": {"stays_when_off": True}}
PATIENCE = {"fix_patience": 10.0}
LIFTS = {"detect_lifts": True}


@pytest.mark.parametrize(
    "team",
    [
        *(TeamYaml(("r1",), configuration=each) for each in (DEVICES, TAG, COMMANDED, TOP_SPEED, STAYS)),
        TeamYaml(("r1",), configuration={"reference": "r1"}),
        TeamYaml(("r1",), {"r1": (2.0,)}, carried={"r1": ((1.0, 2.0),)}),
    ],
)
def test_the_version_of_a_log_folder(team: TeamYaml, tmp_path: Path) -> None:
    (path := tmp_path / "team.yaml").write_text(team_text(team))
    assert path.read_text().splitlines()[0] == "version: 6"
    assert team_text(read_team(path)) == team_text(team)


@pytest.mark.long
@pytest.mark.parametrize("settings", [DEVICES, TAG, TOP_SPEED, {"optimize": "on_demand"}, STAYS, PATIENCE, LIFTS])
def test_the_version_of_an_mcap_file(settings: dict[str, Any], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    log = Log(Path("made"), ("r1",), (Odometry("r1", 0.0, 0.5, 1.0, 0.1),), configuration=settings)
    mcap.write_mcap(log, path := tmp_path / "log.mcap")
    assert (dgorl.open(path).configuration, dgorl.open(path).measurements) == (settings, log.measurements)
    monkeypatch.setattr("dgorl.logs.convert.recorded.FORMAT_VERSION", 1)
    with pytest.raises(dgorl.LogError, match="version 8,"):
        dgorl.open(path)


@pytest.mark.parametrize(
    "odometry",
    [
        "/r2/odom",
        "none",
        "{topic: /r2/odom, type: commanded}",
        "/r2/odom, fix: /pose",
        "/r2/odom, fix: {topic: /pose, frame: odom}",
        "/r2/odom, fix: {topic: /pose, child_frame: imu}",
        "/r2/odom, initial_pose: /initialpose",
        "/r2/odom, lift: /kidnap_status",
    ],
)
def test_the_version_of_a_bag_map(odometry: str, tmp_path: Path) -> None:
    (path := tmp_path / "map.yaml").write_text(f"robots: {{r1: {{odometry: /r1/odom}}, r2: {{odometry: {odometry}}}}}")
    path.write_text(text := map_text(read_map(path)))
    assert text.startswith("version: 6\n")
    assert map_text(read_map(path)) == text


def test_a_journal_has_its_version_before_any_update(tmp_path: Path) -> None:
    with Bench(tmp_path) as bench:
        journal = bench.start("r1", bench.team("robots: [r1, r2]")).journal
        with closing(sqlite3.connect(journal.path)) as database:
            assert database.execute("PRAGMA user_version").fetchone() == (8,)


def test_a_journal_keeps_runs_with_different_settings(tmp_path: Path) -> None:
    for k, settings in enumerate(["", "odometry: {p1: none}", "motion: {stays_when_off: true}"]):
        with Bench(tmp_path, 10.0 * k) as bench:
            bench.start("r1", bench.team(f"robots: [r1, r2]\n{settings}"))
            bench.run(1.0)
    log = dgorl.open(tmp_path / "r1.journal")
    assert log.configuration["motion"] == STAYS["motion"]
    assert len(dgorl.localize(log)) == 6


@pytest.mark.parametrize("by_operator", [False, True])
def test_every_format_keeps_fixes(tmp_path: Path, by_operator: bool) -> None:
    fixes = Fix("r1", 0.6, 1.0, 2.0), Fix("r1", 0.7, 3.0, 4.0, 0.0, by_operator=by_operator)
    log = Log(Path("made"), ("r1",), (Odometry("r1", 0.0, 0.5, 1.0, 0.1), *fixes, Odometry("r1", 0.5, 1.0, 1.0, 0.1)))
    write_folder(log, tmp_path / "folder")
    mcap.write_mcap(log, tmp_path / "log.mcap")
    localizer = dgorl.Localizer("r1")
    with dgorl.record(localizer, tmp_path / "recorded"):
        for each in log.measurements:
            localizer.add(each)
    for name in ("folder", "recorded", "log.mcap"):
        assert dgorl.open(tmp_path / name).measurements == log.measurements
