"""A team recovers when its agents load a changed team file one after another."""

from dataclasses import replace
from pathlib import Path

import pytest
from rich.console import Console

from dgorl.cli.commands.agent import Options, _setup, parse_robot_options
from dgorl.cli.watch_table import remarks, tables
from dgorl.configuration import merge
from dgorl.live.agent.process import _open_journal
from dgorl.live.telemetry.snapshot import snapshot
from dgorl.protocol.bundles.keys import generate
from tests.support.live.lab import Lab
from tests.support.live.watched_team import ROBOTS, WatchedTeam
from tests.support.outages import circling_team

pytestmark = pytest.mark.long


@pytest.fixture
def lab(tmp_path: Path) -> Lab:
    team = Lab(replace(circling_team(100), starts={}), tmp_path)
    for robot in ROBOTS:
        team.start(robot)
    team.run(40.0)
    return team


def reload(lab: Lab, robots: tuple[str, ...], apart_s: float) -> None:
    """Begin a new session from the journal on each robot, as SIGHUP does."""
    for robot in robots:
        lab.agents[robot].publish(lab.air.now, lab.air.now, final=True)
        lab.stop(robot)
        lab.start(robot)
        lab.run(lab.air.now + apart_s)


def replace_key(lab: Lab, robot: str) -> None:
    lab.keys = {**lab.keys, robot: generate()}
    lab.team = replace(lab.team, robots={name: key.public for name, key in lab.keys.items()})


def statuses(lab: Lab, updates: int = 1) -> set[str]:
    return {peer.status for own in lab.reports.values() for report in own[-updates:] for peer in report.peers.values()}


@pytest.mark.parametrize("apart_s", [0.5, 10.0])
def test_the_team_is_tracked_after_the_last_robot_has_loaded_a_setting(lab: Lab, apart_s: float) -> None:
    lab.configuration = merge(lab.configuration, {"devices": {"r2": {"range_offset": 0.02}}}, "test")
    lab.team = replace(lab.team, configuration=lab.configuration)
    reload(lab, ROBOTS[:2], apart_s)
    reload(lab, ROBOTS[2:], 10.0)
    assert statuses(lab) == {"tracked"}


@pytest.mark.parametrize("apart_s", [0.5, 10.0])
def test_a_robot_rejoins_with_a_new_key(lab: Lab, apart_s: float) -> None:
    lab.stop("r3")
    replace_key(lab, "r3")
    reload(lab, ROBOTS[:2], apart_s)
    lab.start("r3")
    lab.run(100.0)
    assert statuses(lab) == {"tracked"}


def test_a_removed_key_is_never_accepted(lab: Lab) -> None:
    replace_key(lab, "r3")
    reload(lab, ROBOTS[:2], 10.0)
    assert not any("r3:" in report.data for report in lab.reports["r1"] if report.stamp > 40.0)


def test_the_monitor_notices_its_stale_file_and_shows_no_heading_for_a_tag(tmp_path: Path) -> None:
    team = WatchedTeam(tmp_path, circling_team(1))
    for robot in ROBOTS:
        team.start(robot)
    team.run(4.0)
    stale = replace(team.file, configuration=merge(team.file.configuration, {"odometry": {"r2": "none"}}, "test"))
    state = snapshot(stale, team.observer, ROBOTS, team.air.now)
    (remark,) = remarks(state)
    assert remark.startswith("this monitor uses a different team.yaml")
    console = Console(width=120, record=True)
    console.print(tables(state, "r1"))
    tag, robot, own_in_world = (
        line.partition("tracked")[2].split() for line in console.export_text().splitlines() if "tracked" in line
    )
    assert (tag[2], tag[4]) == ("–", "–")
    assert "–" not in robot[:5]
    assert "–" not in own_in_world[:5]


def test_the_journal_limit_is_given_in_mebibytes(tmp_path: Path) -> None:
    (tmp_path / "team.yaml").write_text("{team: lab, insecure: true, robots: [r1]}")
    flags = ["--robot", "r1", "--team", str(tmp_path / "team.yaml"), "--journal", str(tmp_path / "r1.journal")]
    options = parse_robot_options(Options, "agent", "", [*flags, "--stdin", "--journal-limit", "3"])
    with pytest.MonkeyPatch.context() as patch, (tmp_path / "team.yaml").open() as stdin:
        patch.setattr("sys.stdin", stdin)
        journal = _open_journal(_setup(options))
    assert journal._limit == 3 * 2**20
    journal.close()
