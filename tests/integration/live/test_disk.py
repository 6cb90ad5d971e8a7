"""An agent holds back its bundles while its disk cannot be written."""

import pytest

from dgorl.logs.log import Log
from dgorl.protocol.journal.schema import JournalError, read_data_column
from tests.support.live.lab import assert_equal_to_centralized


@pytest.mark.long
def test_unstored_bundles_are_not_sent(lab: type, log: Log, monkeypatch: pytest.MonkeyPatch) -> None:
    team = lab(log)
    for robot in log.robots:
        team.start(robot)
    team.run(5.0)
    known = {robot: read_data_column(reports[-1].data) for robot, reports in team.reports.items()}

    def full(*_: object) -> None:
        raise JournalError("r1.journal: cannot be written: disk full")

    agent = team.agents["r1"]
    key = "r1", agent.journal.epoch
    with monkeypatch.context() as patch:
        patch.setattr(agent.journal, "commit_own", full)
        team.run(8.0)
        assert agent.journal_errors[-1] == "r1.journal: cannot be written: disk full"
        assert team.reports["r1"][-1].rejected == {"journal": 6}
        for reports in team.reports.values():
            assert read_data_column(reports[-1].data)[key] == known["r2"][key]
    team.end(25.0)
    assert_equal_to_centralized(team, 25.0)


@pytest.mark.slow
def test_bundles_unstored_for_longer_than_the_history_are_dropped(
    lab: type, log: Log, monkeypatch: pytest.MonkeyPatch
) -> None:
    team = lab(log, history=10.0)
    for robot in log.robots:
        team.start(robot)
    team.run(2.0)

    def full(*_: object) -> None:
        raise JournalError("r1.journal: cannot be written: disk full")

    agent = team.agents["r1"]
    with monkeypatch.context() as patch:
        patch.setattr(agent.journal, "commit_own", full)
        team.run(18.0)
        assert len(agent._unsent) <= 21
        assert team.reports["r1"][-1].rejected["not committed in time"] >= 10
    before = agent.transport.traffic.sent_messages
    team.run(18.6)
    assert agent.transport.traffic.sent_messages - before < 20, "the robot sends no burst that exceeds the rate limit"
    team.end(20.0)
    assert len(team.data) == 1
