"""Retiring a robot keeps the poses of the others, and no restart hides a jump."""

from __future__ import annotations

from contextlib import closing
from dataclasses import replace

import pytest

from dgorl import Configuration, Scenario, simulate
from dgorl.live.transport.faults import Faults
from dgorl.measurements import known_at
from dgorl.protocol.bundles.bundle import Bundle
from dgorl.protocol.bundles.envelope import Rejected
from dgorl.protocol.bundles.keys import Roster, generate
from dgorl.protocol.bundles.wire import open_stored, seal
from dgorl.protocol.journal.journal import LIMIT
from dgorl.protocol.journal.recompute import recompute
from dgorl.protocol.journal.schema import jumps_of
from dgorl.sensing.kinds import robots_of
from tests.support.live.virtual_team import VirtualTeam


@pytest.fixture
def team(tmp_path):
    """Three agents, of which the reference r1 falls silent after 12 s."""
    log = simulate(Scenario(3, 10.0, 40, sensors=("range", "pose"), odometry_type="differential"))
    kept = tuple(m for m in log.measurements if known_at(m) <= 12.0 or "r1" not in robots_of(m))
    with closing(VirtualTeam(replace(log, measurements=kept, starts={}), Configuration(), tmp_path, Faults())) as made:
        yield made


def restart_without_r1(team, folder):
    team.close()
    team._team = replace(team._team, robots={name: team._team.robots[name] for name in ("r2", "r3")})
    team.agents = {name: team._agent(name, folder, LIMIT) for name in ("r2", "r3")}


def reports_of_r2(team, until):
    return [report for report in team.run(until) if report.robot == "r2"]


def test_the_others_stay_located_when_a_robot_is_retired(team, tmp_path):
    reports_of_r2(team, 12.0)
    restart_without_r1(team, tmp_path)
    after = reports_of_r2(team, 14.0)
    assert {name for report in after for name in report.peers} == {"r3"}
    assert all(report.peers["r3"].status in ("tracked", "position") for report in after)
    again = recompute([tmp_path / "r2.journal"], after[-1].data, 14.0, "r2", Configuration())
    assert again["r3"].pose == pytest.approx(after[-1].peers["r3"].pose, abs=1e-6)


def test_jumps_rise_when_the_reference_is_retired_and_with_each_restart(team, tmp_path):
    before = reports_of_r2(team, 12.0)[-1]
    assert before.team_pose.frame == "r1/odom"
    for until in (14.0, 16.0):
        restart_without_r1(team, tmp_path)
        after = reports_of_r2(team, until)
        assert after[-1].team_pose.frame == "r2/odom"
        assert min(each.team_pose.jumps for each in after if each.team_pose) > before.team_pose.jumps
        before = after[-1]


@pytest.mark.parametrize("listed", ["r1", "r2"])
def test_a_stored_bundle_of_a_removed_key_or_robot_is_rejected(listed):
    data = seal(Bundle("lab", "r1", 1, 0, 0, 1.0), generate()).data
    with pytest.raises(Rejected):
        open_stored(data, Roster("lab", {listed: generate().public}))


@pytest.mark.parametrize("facts", [{}, {"jumps": "{"}, {"jumps": "-1"}, {"jumps": 3}])
def test_missing_or_damaged_counters_start_again(facts):
    assert jumps_of(facts) == 0
