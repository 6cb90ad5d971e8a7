"""An agent survives exceptions of its estimator and keeps exchanging bundles."""

import json
import logging
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import numpy as np
import pytest

from dgorl import Team, se2
from dgorl.estimate import PeerEstimate
from dgorl.estimator.pipeline import checkpoint_cache as memo
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.store.store import MeasurementStore
from dgorl.live.agent import event_log
from dgorl.live.agent.agent import Agent
from dgorl.live.agent.estimator import LOG_INTERVAL_S, REASON, FailureGuard
from dgorl.live.agent.json_logs import JsonLines
from dgorl.logs import formats
from dgorl.logs.log import Log
from dgorl.protocol.journal.schema import Kind, read_data_column
from dgorl.replay import replay
from dgorl.tools.evaluation.records import LOCATED
from tests.support.live.lab import Lab, assert_equal_to_centralized
from tests.support.sweeps import slow
from tests.support.teams import settings, simulated

pytestmark = pytest.mark.long

SECONDS = 40.0


@pytest.fixture(scope="module")
def log() -> Log:
    return simulated(steps=80, sensors=("range",), seed=5)


@pytest.fixture
def team(log: Log, tmp_path: Path) -> Iterator[Lab]:
    with ExitStack() as stack:
        created = Lab(log, tmp_path, configuration=settings(log))
        for robot in log.robots:
            created.start(robot)
        stack.callback(lambda: [created.stop(robot) for robot in list(created.agents)])
        yield created


def localizer(agent: Agent) -> Team:
    """Return the ``Team`` of the agent's estimator."""
    return agent._estimator._team


def raising(agent: Agent, method: str, fails: Callable[[float], bool]) -> list[float]:
    """Make a method of the agent's ``Team`` raise when ``fails(now)``; return a list that records those times."""
    team, raised = localizer(agent), []
    whole = getattr(team, method)

    def broken(now: float) -> object:
        if fails(now):
            raised.append(now)
            raise KeyError(f"{method} at {now}")
        return whole(now)

    setattr(team, method, broken)
    return raised


@pytest.mark.slow
@pytest.mark.parametrize("method", ["update", *slow("prepare", "takes_late")])
def test_the_estimate_recovers_at_the_next_checkpoint(team: Lab, method: str) -> None:
    team.run(12.0)
    raised = raising(team.agents["r1"], method, lambda now: 17.0 <= now < 18.0)
    for k in range(round(10.0 / 0.05)):
        now = 12.0 + 0.05 * (k + 1)
        team.air.now = now
        for robot, agent in team.agents.items():
            for measurement in team.due_measurements(robot):
                agent.take(measurement)
            report = agent.step(now, parts=True)
            if report is not None:
                team.reports[robot].append(report)
    team.end(23.0)
    assert raised == [17.0]  # only once, because the estimator pauses until the next checkpoint
    reports = {report.stamp: report for report in team.reports["r1"]}
    down = [stamp for stamp, report in reports.items() if {p.reason for p in report.peers.values()} == {REASON}]
    assert down == [17.0 + 0.5 * k for k in range(8)]
    for stamp in down:
        assert {(p.status, p.pose, p.reason_code) for p in reports[stamp].peers.values()} == {
            ("isolated", None, "internal_error")
        }
        assert set(reports[stamp].peers) == {"r2", "r3"}
    assert reports[21.0].peers["r2"].pose is not None
    assert_equal_to_centralized(team, 23.0)
    (failure,) = team.agents["r1"].failures
    assert (failure.tick, failure.repeated) == (17.0, 0)


def test_bundles_are_still_sent_while_the_estimator_fails(team: Lab) -> None:
    team.run(6.0)
    raising(team.agents["r2"], "update", lambda now: True)
    team.run(10.5)
    assert {p.reason for p in team.reports["r2"][-1].peers.values()} == {REASON}
    assert team.reports["r1"][-1].peers["r2"].age < 1.0
    held = read_data_column(team.reports["r1"][-1].data)["r2", team.agents["r2"].journal.epoch]
    assert held.high >= 19


def test_a_failure_during_precomputation_is_contained(team: Lab) -> None:
    team.run(6.0)
    agent = team.agents["r1"]
    raising(agent, "anticipate", lambda now: True)
    agent.use_idle_time()
    team.run(12.0)
    reasons = {report.stamp: {p.reason for p in report.peers.values()} for report in team.reports["r1"]}
    assert reasons[6.5] == reasons[10.5] == {REASON}
    assert REASON not in reasons[11.0]


def poisoned(monkeypatch: pytest.MonkeyPatch, since: float, until: float) -> None:
    """Make checkpoints from ``until`` [s] on fail while the store has odometry between ``since`` and ``until``."""
    advance = memo.advance

    def broken(node: Checkpoint, history: MeasurementStore, ego: str | None) -> Checkpoint:
        segments = [segment.core for trajectory in history.trajectories.values() for segment in trajectory.segments]
        if node.stamp >= until and any(t.begin < until and t.end > since for t in segments):
            raise KeyError("a keyframe of a track that has ended")
        return advance(node, history, ego)

    monkeypatch.setattr(memo, "advance", broken)


def failing(team: Lab, robot: str) -> list[float]:
    return [r.stamp for r in team.reports[robot] if {p.reason for p in r.peers.values()} == {REASON}]


@pytest.mark.slow
def test_repeated_failures_restart_with_less_data(team: Lab, log: Log, monkeypatch: pytest.MonkeyPatch) -> None:
    poisoned(monkeypatch, 4.0, 5.0)
    team.run(SECONDS)
    down = failing(team, "r1")
    # It fails at 11, 16, 21 and 26 s, and then restarts with only the last 11 s of data.
    assert down == [11.0 + 0.5 * k for k in range(40)]
    last = team.reports["r1"][-1].peers["r2"]
    assert last.pose is not None
    assert last.status not in LOCATED or near(log, last)
    assert [failure.tick for failure in team.agents["r1"].failures] == [11.0]


def near(log: Log, result: PeerEstimate) -> bool:
    """Return whether r1's estimate of r2 is near the true final position."""
    true = se2.between(*(log.truth[robot][-1, 1:] for robot in ("r1", "r2")))
    return bool(np.hypot(*(true[:2] - result.pose[:2])) < 5.0)


@pytest.mark.slow
def test_a_replay_reproduces_the_failure(team: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        poisoned(patch, 4.0, 5.0)
        team.run(SECONDS)
        for robot in list(team.agents):
            team.stop(robot)
        recorded = formats.read(team.folder / "r1.journal")
        ticks = iter(replay(recorded, team.configuration))
        with pytest.raises(KeyError, match="a track that has ended"):
            list(ticks)
    # Without the fault, the replay reproduces every estimate that the agent produced.
    peers = {r.updated: r.peers for r in team.reports["r1"] if r.updated not in failing(team, "r1")}
    ticks = zip(recorded.live.steps, replay(recorded, team.configuration), strict=True)
    again = {step.now: tick.estimates["r1"].peers for step, tick in ticks}
    assert peers.items() <= again.items()
    assert len(peers) >= 38


@pytest.mark.slow
def test_a_restarted_agent_recovers_from_data_that_causes_a_failure(team: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    team.run(9.0)
    poisoned(monkeypatch, 4.0, 5.0)
    team.stop("r1")
    team.start("r1")
    team.run(SECONDS)
    down = failing(team, "r1")
    assert down
    assert down[-1] < 35.0
    assert team.reports["r1"][-1].peers["r2"].pose is not None


def test_failures_are_logged_with_their_location_and_rate_limited() -> None:
    wall = FailureGuard(history=180.0)

    def fail(now: float, error: Exception) -> None:
        try:
            raise error
        except Exception as caught:
            wall.note_failure(caught, now, 7)

    assert not wall.is_paused(3.0)
    for k in range(20):
        fail(3.0 + 5.0 * k, KeyError("one"))
    fail(100.0, ValueError("another"))
    assert wall.is_paused(100.5)
    failures = [(failure.tick, str(failure.error), failure.repeated) for failure in wall.failures]
    assert failures == [(3.0, "'one'", 0), (63.0, "'one'", 11), (100.0, "another", 0)]
    assert wall.failures[1].tick - wall.failures[0].tick >= LOG_INTERVAL_S


def test_the_process_logs_the_traceback_and_the_journal_entry(team: Lab, caplog: pytest.LogCaptureFixture) -> None:
    team.run(12.0)
    agent = team.agents["r1"]
    raising(agent, "update", lambda now: True)
    team.run(13.0)
    agent.journal.commit()
    newest = agent.journal.newest
    with caplog.at_level(logging.ERROR, logger="dgorl.agent"):
        event_log.log_problems(agent)
    (record,) = caplog.records
    line = json.loads(JsonLines("r1").format(record))
    assert line["level"] == "error"
    assert (line["tick"], line["journal"]) == (12.5, str(team.folder / "r1.journal"))
    assert "KeyError: 'update at 12.5'" in line["exception"]
    assert "estimator.py" in line["exception"]
    assert 0 < line["entry"] < newest
    with closing(sqlite3.connect(agent.journal.path)) as database:
        kind, now = database.execute("SELECT kind, now FROM entries WHERE number = ?", (line["entry"],)).fetchone()
    assert (kind, now) == (Kind.TICK, 12.5)
    event_log.log_problems(agent)
    assert len(caplog.records) == 1
