"""Distributed optimization of every component in a replay, compared with the centralized optimum."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Configuration
from dgorl.configuration import merge
from dgorl.estimator.optimization.problem import Exchange
from dgorl.replay import replay
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario


def exchanges(scenario: Scenario) -> list[Exchange]:
    """Replay with belief propagation, check the estimates against a centralized replay, and return the exchanges."""
    log = simulate(scenario)
    centralized = merge(Configuration(optimize="every_update"), log.configuration, "the simulated log")
    ticks = list(zip(replay(log, centralized), replay(log, replace(centralized, distribution="gbp")), strict=True))
    assert not any(central.exchanges for central, _ in ticks)
    for central, result in ticks:
        for ego, peers in central.estimates.items():
            for peer, expected in peers.items():
                if expected.pose is not None:
                    pose = result.estimates[ego][peer].pose
                    assert pose is not None
                    np.testing.assert_allclose(pose[:2], expected.pose[:2], atol=0.3)
    return [exchange for _, tick in ticks for exchange in tick.exchanges]


@pytest.mark.slow
def test_precise_ranges_do_not_cause_oscillation() -> None:
    """With undamped steps, these robots would oscillate by meters and not converge in 60 rounds."""
    result = exchanges(Scenario(robots=3, steps=19, area=20.0, sensors=("range",), seed=2))
    assert len(result) == 19
    assert max(exchange.cost_gap for exchange in result) < 0.05
    assert max(exchange.distance for exchange in result) < 0.15
    assert max(exchange.rounds for exchange in result) < 60


@pytest.mark.long
def test_beacons_take_part_with_one_pose() -> None:
    result = exchanges(Scenario(robots=2, beacons=2, surveyed=True, steps=8, area=20.0, sensors=("range",)))
    assert {exchange.robots for exchange in result} == {4}
    assert max(exchange.cost_gap for exchange in result) < 0.05
