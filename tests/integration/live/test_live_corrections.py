"""The setting ``corrections`` and the check of NLOS flags apply exactly once, however measurements come in."""

import dataclasses
import logging
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import dgorl
from dgorl import Configuration, Localizer, Range, Status
from dgorl.cli.main import main
from dgorl.configuration import merge
from dgorl.estimate import ReasonCode
from dgorl.live.agent.event_log import EventLog
from dgorl.live.team_file import TeamFile
from dgorl.live.telemetry.report import Report
from dgorl.live.transport.faults import Faults
from dgorl.logs.log import Log
from dgorl.measurements import known_at
from dgorl.protocol.journal.recompute import recompute
from dgorl.tools.diagnostics.journal import check_journal
from dgorl.tools.diagnostics.log import check_log
from tests.support.live.virtual_team import VirtualTeam
from tests.support.outputs import altered
from tests.support.wired_team import change, late_gyro, late_odometry, swapped_radios, wired_team, with_mistakes

SECONDS = 30.0
EARLY = {"robot": "r2", "sensors": ["odometry", "gyro"], "time_offset": 1.0}
SWAP = {"sensors": ["range"], "swap": ["r1", "r3"]}
STUCK = change(Range, None, nlos_probability=lambda _: 1.0)


def miswired(seconds: float = SECONDS) -> Log:
    mistakes = late_odometry("r2", -1.0), late_gyro("r2", -1.0), swapped_radios("r1", "r3")
    return with_mistakes(wired_team(seconds=seconds + 2), *mistakes)


def settings(*corrections: dict[str, Any], **others: Any) -> Configuration:
    return merge(Configuration(), {"corrections": corrections, **others}, "test")


def run_agents(log: Log, configuration: Configuration, folder: Path, seconds: float = SECONDS) -> Report:
    team = VirtualTeam(log, configuration, folder, Faults())
    last = [report for report in team.run(seconds) if report.robot == "r1"][-1]
    team.close()
    return last


def assert_located(peers: Any, stamp: float, seconds: float = SECONDS + 2) -> None:
    truth = {
        name: rows[np.searchsorted(rows[:, 0], stamp - 1e-6), 1:]
        for name, rows in wired_team(seconds=seconds).truth.items()
    }
    for name in ("r2", "r3"):
        assert peers[name].status in (Status.TRACKED, Status.POSITION)  # A peer's last second is predicted.
        assert np.hypot(*(peers[name].pose[:2] - dgorl.se2.between(truth["r1"], truth[name])[:2])) < 0.5


def follow(localizer: Localizer, log: Log, seconds: float) -> Iterator[dgorl.Estimate]:
    for now in np.arange(5.0, seconds + 1, 5.0).tolist():
        for measurement in log.measurements:
            if now - 7 < known_at(measurement) <= now:  # Some are added twice.
                localizer.add(measurement)
        yield localizer.update(now)


@pytest.mark.slow
def test_a_localizer_corrects_its_input_and_records_the_original(tmp_path: Path) -> None:
    localizer = Localizer("r1", settings(EARLY, SWAP))
    with dgorl.record(localizer, tmp_path / "log"):
        *_, last = follow(localizer, miswired(), SECONDS)
    assert_located(last, SECONDS)
    *_, tick = dgorl.localize(dgorl.open(tmp_path / "log"), {"period": 5.0})
    assert_located(tick.estimates["r1"], tick.stamp)


@pytest.mark.long
def test_smoothing_corrects_a_log() -> None:
    *_, tick = dgorl.smooth(miswired(), settings(EARLY, SWAP, period=5.0))
    assert_located(tick.estimates["r1"], tick.stamp)


@pytest.mark.slow
@pytest.mark.parametrize("clock", ["shared", "estimated"])
def test_agents_and_their_journals_correct_once(tmp_path: Path, clock: str) -> None:
    configuration, journal = settings(EARLY, SWAP, clock=clock), tmp_path / "r1.journal"
    last = run_agents(miswired(), configuration, tmp_path)
    log = dgorl.open(journal)
    estimates = [list(dgorl.localize(log, given))[-1].estimates["r1"] for given in (None, configuration)]
    if clock == "shared":  # Otherwise the delay of the peers' data depends on their random epochs.
        assert_located(last.peers, last.stamp)
        estimates.append(recompute([journal], last.data, last.stamp, "r1", configuration))
        assert_located(list(dgorl.smooth(log))[-1].estimates["r1"], last.stamp)
    for estimate in estimates:
        assert tuple(estimate["r2"].pose) == pytest.approx(last.peers["r2"].pose, abs=1e-9)
    assert [found.what for found in check_journal(journal) if found.area == "fit"] == ["the ranges fit the odometry"]


@pytest.mark.slow
def test_the_doctor_adds_to_the_corrections_of_a_journal(tmp_path: Path) -> None:
    run_agents(miswired(), settings(EARLY), tmp_path)
    (mistake,) = (found for found in check_journal(tmp_path / "r1.journal") if found.settings)
    assert mistake.settings == {"corrections": [EARLY, SWAP]}
    *_, tick = dgorl.localize(dgorl.open(tmp_path / "r1.journal"), mistake.settings)
    assert_located(tick.estimates["r1"], tick.stamp)
    checked = dataclasses.replace(dgorl.open(tmp_path / "r1.journal"), configuration=mistake.settings)
    assert not any(found.settings for found in check_log(checked))


@pytest.mark.slow
def test_the_doctor_checks_a_journal_with_the_settings_that_it_wrote(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    run_agents(miswired(), settings(EARLY), tmp_path)
    doctor = ["doctor", "--journal", str(tmp_path / "r1.journal"), "--write", repairs := str(tmp_path / "repairs.yaml")]
    assert main(doctor) == 1
    assert main([*doctor, "--config", repairs]) == 0
    assert "Wrote only the settings of --config" in capsys.readouterr().out
    assert Configuration.load(repairs).corrections == settings(EARLY, SWAP).corrections


@pytest.mark.slow
def test_a_delay_in_a_journal_includes_the_gyro_that_was_fused(tmp_path: Path) -> None:
    run_agents(miswired(), settings(SWAP), tmp_path)
    (mistake,) = (found for found in check_journal(tmp_path / "r1.journal") if found.settings)
    assert mistake.settings == {"corrections": [SWAP, EARLY | {"time_offset": pytest.approx(1.0, abs=0.15)}]}


def test_a_team_file_may_correct_only_its_own_robots(tmp_path: Path) -> None:
    path, text = tmp_path / "team.yaml", "team: lab\ninsecure: true\nrobots: {r1: {}, r3: {}}\n"
    path.write_text(f"{text}corrections: [{SWAP}]\n")
    assert TeamFile.read(path).configuration_hash
    path.write_text(f"{text}corrections: [{EARLY}]\n")
    with pytest.raises(dgorl.DgorlError, match=r"team.yaml:4: `corrections` names an unknown robot `r2`"):
        TeamFile.read(path)


@pytest.mark.slow
def test_a_localizer_ignores_a_stuck_flag() -> None:
    localizer = Localizer("r1")
    *_, last = follow(localizer, with_mistakes(wired_team(), STUCK), 60.0)
    assert_located(last, 60.0, 60.0)
    assert [(fault.robot, fault.sensor) for fault in localizer.sensor_faults()] == [("r1", "radio"), ("r2", "radio")]


@pytest.mark.slow
def test_agents_ignore_a_stuck_flag(tmp_path: Path) -> None:
    last = run_agents(with_mistakes(wired_team(), STUCK), settings(), tmp_path, 60.0)
    assert_located(last.peers, 60.0, 60.0)
    assert [fault.sensor for fault in last.faults] == ["radio"]


@pytest.mark.parametrize(("reason", "lines"), [(ReasonCode.MODEL_MISMATCH, 1), (ReasonCode.NO_MOTION, 0)])
def test_the_log_of_an_agent_points_to_the_doctor_once(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, reason: ReasonCode, lines: int
) -> None:
    team, events = VirtualTeam(wired_team(), settings(), tmp_path, Faults()), EventLog()
    report = next(report for report in team.run(4.0) if report.peers)
    peers = {name: altered(peer, reason_code=reason) for name, peer in report.peers.items()}
    with caplog.at_level(logging.WARNING, "dgorl.agent"):
        for second in range(100):
            events.report(altered(report, stamp=float(second), peers=peers))
            events.check(team.agents["r1"])
    team.close()
    commands = [record.fields["run"] for record in caplog.records if "run" in record.fields]
    assert commands == [f"dgorl doctor --journal {tmp_path / 'r1.journal'}"] * lines
