"""Distributed optimization on live agents, with lost, forged and invalid messages."""

from dataclasses import replace
from pathlib import Path
from random import Random

import numpy as np
import pytest

from dgorl import Scenario, simulate
from dgorl.estimator.optimization.distributed.participants import BeliefParticipant, ConsensusParticipant
from dgorl.live.telemetry.report import Report, Rounds
from dgorl.live.transport.faults import Faults
from dgorl.protocol.bundles.keys import generate
from dgorl.tools.fleet.exchanges import exchanges_of
from tests.support.live.lab import Lab, centralized_estimates
from tests.support.teams import settings

pytestmark = pytest.mark.long

SECONDS = {"gbp": 8.0, "consensus": 20.0}
"""The length of a run. Consensus needs many more rounds for one estimate."""


@pytest.fixture(autouse=True)
def seed_epochs(monkeypatch: pytest.MonkeyPatch) -> None:
    """An epoch seeds the timing of digests, and thereby decides which messages the simulated network loses."""
    epochs = Random(0)
    monkeypatch.setattr("dgorl.protocol.journal.journal.SystemRandom", lambda: epochs)


def team(folder: Path, method: str, loss: float = 0.0) -> Lab:
    log = simulate(Scenario(robots=3, area=20.0, steps=40))
    lab = Lab(log, folder, Faults(loss=loss), settings(log, distribution=method))
    for robot in log.robots:
        lab.start(robot)
    return lab


def off(lab: Lab, report: Report) -> float:
    """Return the largest distance of a report's peers from the centralized estimate, in standard deviations."""
    alone = replace(lab, configuration=replace(lab.configuration, distribution="gossip"))
    central = centralized_estimates(alone, report.stamp)[report.robot]
    return max(
        np.hypot(*np.subtract(peer.pose, central[name].pose)[:2]) / np.sqrt(np.trace(peer.covariance[:2, :2]))
        for name, peer in report.peers.items()
    )


@pytest.mark.parametrize(("method", "gap"), [("gbp", 1e-4), ("consensus", 1e-2)])
def test_the_team_converges_to_the_optimum_despite_message_loss(tmp_path: Path, method: str, gap: float) -> None:
    lab = team(tmp_path, method, loss=0.3)
    lab.run(SECONDS[method])
    all_reports = [report for reports in lab.reports.values() for report in reports]
    together = [report for report in all_reports if isinstance(report.rounds, Rounds)]
    assert len(together) > len(all_reports) / 2
    exchanges = exchanges_of(all_reports, method)
    assert np.median([each.cost_gap for each in exchanges]) < gap
    assert 0.0 < off(lab, together[-1]) < 0.5
    assert all(each.broken is None if method == "gbp" else each.broken[0].startswith("1:") for each in exchanges)


def test_a_robot_optimizes_locally_while_another_is_absent(tmp_path: Path) -> None:
    lab = team(tmp_path, "gbp")
    lab.run(5.0)
    assert isinstance(lab.reports["r1"][-1].rounds, Rounds)
    lab.stop("r3")
    lab.run(8.0)
    assert not isinstance(lab.reports["r1"][-1].rounds, Rounds)
    assert lab.reports["r1"][-1].peers["r2"].pose is not None


def test_forged_rounds_are_rejected(tmp_path: Path) -> None:
    lab = team(tmp_path, "gbp")
    lab.run(4.0)
    lab.agents["r3"]._signer = generate()
    lab.run(5.0)
    last = lab.reports["r1"][-1]
    assert last.rejected["bad signature"] > 10
    assert not isinstance(last.rounds, Rounds)


@pytest.mark.slow
@pytest.mark.parametrize(("method", "kind"), [("gbp", BeliefParticipant), ("consensus", ConsensusParticipant)])
def test_invalid_round_messages_keep_the_estimate_consistent(
    tmp_path: Path, monkeypatch, method: str, kind: type
) -> None:
    original_round, rng = kind.round, np.random.default_rng(0)

    def garbled(self) -> bytes:
        payload = np.frombuffer(original_round(self), np.uint8).copy()
        payload[rng.integers(len(payload), size=2)] = rng.integers(256, size=2)
        return payload.tobytes()

    monkeypatch.setattr(kind, "round", garbled)
    lab = team(tmp_path, method)
    lab.run(SECONDS[method])
    assert not any(agent.failures for agent in lab.agents.values())
    assert lab.reports["r1"][-1].rejected["malformed"] > 0
    assert all(off(lab, report) < 2.0 for report in lab.reports["r1"] if report.stamp > 1.0)
