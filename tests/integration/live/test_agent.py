"""Agents on an in-memory network converge to the same data and estimates, whatever the faults."""

import json
import sqlite3
from contextlib import closing

import pytest

from dgorl import Localizer, Team
from dgorl.estimate import Estimate
from dgorl.io.text import as_dict
from dgorl.live.agent.agent import BAD_LINE, Agent
from dgorl.live.agent.sensor_lines import line_of
from dgorl.live.telemetry.report import Report
from dgorl.live.transport.faults import Faults, Partition, topology
from dgorl.logs import formats
from dgorl.logs.log import Log
from dgorl.measurements import Displacement, known_at, start_priors
from dgorl.protocol.bundles.bundle import Moved
from dgorl.protocol.journal.journal import Journal
from dgorl.protocol.journal.recompute import recompute
from dgorl.protocol.journal.schema import read_data_column
from dgorl.replay import replay
from dgorl.sensing.kinds import robots_of
from tests.support.live.lab import STEP, assert_equal_to_centralized
from tests.support.teams import settings, simulated

pytestmark = pytest.mark.long


@pytest.mark.slow
def test_live_estimates_equal_a_replay_on_a_good_network(lab: type, log: Log) -> None:
    team = lab(log)
    for robot in log.robots:
        team.start(robot)
    team.end(20.0)
    assert_equal_to_centralized(team, 20.0)
    report = team.reports["r1"][-1]
    assert report.present == ("r2", "r3")
    assert report.rejected == {}
    assert report.traffic.bundles > 0
    assert set(report.peers) == {"r2", "r3", "world"}
    assert report.peers["r2"].status == "tracked"
    # There is one report per update, starting with the first.
    assert [r.stamp for r in team.reports["r1"] if not r.final] == [0.5 * k for k in range(1, 41)]


@pytest.mark.slow
@pytest.mark.parametrize(
    "faults",
    [
        Faults(seed=1, loss=0.3, delay=(0.0, 0.4), duplicate=0.2, reorder=0.2),
        Faults(reaches=topology("line", ("r1", "r2", "r3"))),
        Faults(partitions=(Partition((frozenset({"r1", "r2"}), frozenset({"r3"})), 3.0, 17.0),)),
    ],
    ids=["lossy", "line", "parted"],
)
def test_agents_converge_on_a_bad_network(lab: type, log: Log, faults: Faults) -> None:
    team = lab(log, faults)
    for robot in log.robots:
        team.start(robot)
    team.end(25.0)
    assert_equal_to_centralized(team, 25.0)


def test_a_partition_affects_only_the_separated_robots(lab: type, log: Log) -> None:
    parted = Partition((frozenset({"r1", "r2"}), frozenset({"r3"})), 2.0, 100.0)
    team = lab(log, Faults(partitions=(parted,)))
    for robot in log.robots:
        team.start(robot)
    team.run(20.0)
    last = team.last()
    assert last["r1"]["r2"].pose is not None
    # Its odometry does not arrive. The ranges of the two others locate it, unless its mirror image fits them too.
    assert last["r1"]["r3"].reason_code in ("tag", "odometry_timeout")
    assert last["r1"]["r3"].age > 15.0
    assert read_data_column(team.reports["r1"][-1].data).keys() == read_data_column(team.reports["r2"][-1].data).keys()
    assert team.reports["r1"][-1].present == ("r2",)


@pytest.mark.slow
def test_live_estimates_can_be_recomputed_and_replayed_from_journals(lab: type, log: Log) -> None:
    team = lab(log, Faults(seed=2, loss=0.4))
    for robot in log.robots:
        team.start(robot)
    team.run(20.0)
    for robot in log.robots:
        team.stop(robot)
    journals = [team.folder / f"{robot}.journal" for robot in log.robots]
    for report in team.reports["r2"][5::11]:
        again = recompute(journals, report.data, report.stamp, "r2", team.configuration, start_priors(log.starts))
        assert again.peers == report.peers
    recorded = formats.read(team.folder / "r3.journal")
    again = list(replay(recorded, team.configuration, initial="known"))
    assert [tick.stamp for tick in again] == [report.stamp for report in team.reports["r3"]]
    for tick, report in zip(again, team.reports["r3"], strict=True):
        assert tick.estimates["r3"].peers == report.peers


def test_a_restart_loses_only_unmeasured_time(lab: type, log: Log) -> None:
    team = lab(log)
    for robot in log.robots:
        team.start(robot)
    team.run(8.0)
    epoch, following = team.agents["r2"].journal.epoch, team.agents["r2"].journal.next_sequence
    team.stop("r2")
    team.run(11.0)
    team.start("r2")
    team.end(30.0)
    journal = team.agents["r2"].journal
    assert (journal.epoch, journal.next_sequence > following) == (epoch, True)
    assert len(team.data) == 1
    held = read_data_column(team.data.pop()).values()
    assert [len(ranges) for ranges in held] == [1, 1, 1]  # one epoch each, no number missing
    # The estimate of r2 can be recomputed from the journal of r1.
    again = recompute(
        [team.folder / "r1.journal"],
        team.reports["r2"][-1].data,
        30.0,
        "r2",
        team.configuration,
        start_priors(log.starts),
    )
    assert again.peers == team.last()["r2"]


@pytest.mark.slow
def test_peers_restore_bundles_that_a_journal_lost(lab: type, log: Log) -> None:
    team = lab(log)
    for robot in log.robots:
        team.start(robot)
    team.run(8.0)
    epoch = team.agents["r2"].journal.epoch
    team.stop("r2")
    with closing(sqlite3.connect(team.folder / "r2.journal")) as database, database:
        ends = "SELECT number FROM entries WHERE robot = 'r2' ORDER BY number DESC LIMIT 1 OFFSET 5"
        lost = database.execute(f"DELETE FROM entries WHERE number > ({ends})").rowcount
    assert lost >= 5
    team.start("r2")
    team.end(25.0)
    assert team.agents["r2"].journal.epoch == epoch
    assert_equal_to_centralized(team, 25.0)


@pytest.mark.slow
def test_a_late_robot_catches_up(lab: type, log: Log) -> None:
    team = lab(log)
    for robot in ("r1", "r2"):
        team.start(robot)
    team.run(15.0)
    team.start("r3")
    team.end(30.0)
    assert len(team.data) == 1
    assert read_data_column(team.data.pop()).keys() >= {("r1", team.agents["r1"].journal.epoch)}


@pytest.mark.slow
def test_a_kidnapped_robot_starts_a_new_trajectory_segment(lab: type) -> None:
    log = simulated(steps=40, seed=4, teleport="r2@10:5")
    team = lab(log)
    for robot in log.robots:
        team.start(robot)
    team.run(10.0)
    team.agents["r2"].take(Moved(10.0))
    team.end(21.0)
    assert len(team.data) == 1
    segments = team.agents["r1"]._estimator._team.history.trajectories["r2"].segments
    assert len({t.key.epoch for t in segments}) == 2


@pytest.mark.slow
def test_missed_updates_lose_no_measurements(lab: type, log: Log) -> None:
    team = lab(log)
    for robot in log.robots:
        team.start(robot)
    team.run(5.0)
    busy = team.agents.pop("r1")
    team.run(9.0)
    for measurement in log.measurements:
        if robots_of(measurement)[0] == "r1" and 5.0 < known_at(measurement) <= 9.0:
            busy.take_line(line_of(measurement), 9.0)
    team.agents["r1"] = busy
    assert busy.step(9.2).stamp == 9.0
    assert busy.step(9.3) is None
    team.end(25.0)
    assert_equal_to_centralized(team, 25.0)


@pytest.mark.slow
def test_messages_are_processed_during_a_long_recomputation(lab: type, log: Log) -> None:
    team = lab(log)
    for robot in log.robots:
        team.start(robot)
    team.run(18.0)
    team.stop("r2")
    agent = team.start("r2")
    now, parts = 18.5, 0
    while (report := agent.step(now, parts=True)) is None:
        assert agent.due < now
        for other in ("r1", "r3"):
            team.agents[other].step(now)
        now += 0.1
        team.air.now, parts = now, parts + 1
    assert parts >= 3  # one part per checkpoint
    assert (report.updated, agent.due) == (18.5, 19.0)
    assert report.traffic.received_messages > 0
    journals = [team.folder / f"{robot}.journal" for robot in log.robots]
    again = recompute(journals, report.data, 18.5, "r2", team.configuration, start_priors(log.starts))
    assert again.peers == report.peers
    assert agent.step(19.0, parts=True).stamp == 19.0


def test_bad_lines_are_answered_and_counted(lab: type, log: Log) -> None:
    team = lab(log)
    agent = team.start("r1")
    complaint = agent.take_line(b'{"type": "rssi", "stamp": 0.1, "transmitter": "r1", "dbm": -60}', 0.2)
    assert complaint is not None
    answer = json.loads(complaint.text())
    assert answer["type"] == "error"
    assert "itself" in answer["what"]
    assert answer["line"].startswith('{"type": "rssi"')
    assert agent.take_line(b"\xff" * 1000, 0.2) is not None
    report = agent.step(0.5)
    assert report.rejected == {BAD_LINE: 2}


@pytest.mark.slow
def test_unsynchronized_clocks_are_estimated(lab: type, log: Log) -> None:
    """With `clock: estimated`, agents whose clocks are seconds apart locate each other."""
    team = lab(log, clock="estimated")
    offsets = {"r1": 0.0, "r2": 3.0, "r3": -2.0}
    for robot in log.robots:
        journal = Journal.open(
            team.folder / f"{robot}.journal", robot, team.team.roster, settings={}, keep=400.0, synchronous="normal"
        )
        transport = team.air.transport(robot, lambda now, robot=robot: now + offsets[robot])
        team.agents[robot] = Agent(robot, team.team, team.keys[robot], transport, journal, offsets[robot])
    reports: dict[str, Report] = {}
    for k in range(1, 400):
        team.air.now = k * STEP
        for robot, agent in team.agents.items():
            for m in team.due_measurements(robot):
                shift = offsets[robot]
                if isinstance(m, Displacement):
                    agent.take(Displacement(robot, m.start + shift, m.end + shift, m.dx, m.dy, m.dtheta, m.covariance))
                else:
                    agent.take(type(m)(**{**as_dict(m), "stamp": m.stamp + shift}))
            reports[robot] = agent.step(team.air.now + offsets[robot]) or reports.get(robot)
    clocks = reports["r1"].clocks
    assert set(clocks) == {"r1", "r2", "r3"}
    for robot, offset in offsets.items():
        between = clocks[robot].offset - clocks["r1"].offset
        assert between == pytest.approx(-offset, abs=0.1)
    assert reports["r1"].peers["r2"].pose is not None


def test_reports_round_trip_exactly() -> None:
    log = simulated(steps=40, sensors=("range",), seed=1)
    team = Team(settings(log))
    for measurement in log.measurements:
        team.add(measurement)
    estimate: Estimate = Localizer("r1", team=team).update(10.0)
    assert any(peer.hypotheses for peer in estimate.values())
    there = estimate.peers
    assert Estimate("r1", 10.0, there, {}, lambda: estimate.graph).peers == there
