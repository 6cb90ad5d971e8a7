"""Real shadowing is correlated over meters and rarely declared, so the covariance must account for it."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Configuration, ReasonCode, Team, localize, simulate
from dgorl.cli.commands.demo import WAREHOUSE
from dgorl.evaluation.metrics import CHI2_95_2DOF, position_error
from dgorl.evaluation.records import collect
from dgorl.logs.log import select
from dgorl.replay import known_starts, replay
from tests.support.teams import simulated

pytestmark = pytest.mark.long


def test_covariance_accounts_for_spatially_correlated_shadowing() -> None:
    """Treating the RSSI measurements as independent would put only 77 % of the errors in the 95 % ellipse."""
    inside = []
    for seed in range(4):
        log = simulated(robots=4, area=20.0, steps=160, seed=seed, shadowing_correlation=5.0, reciprocity=0.9)
        records = collect(replay(log, Configuration(), initial="known"), log.truth)  # correlation not declared
        for record in records.between_robots():
            errors, covariance = position_error(record)[record.located], record.covariance[record.located][:, :2, :2]
            inside.append(np.einsum("ni,nij,nj->n", errors, np.linalg.inv(covariance), errors) <= CHI2_95_2DOF)
    assert np.concatenate(inside).mean() > 0.9


def test_rssi_alone_merges_no_robots_before_the_path_loss_is_known() -> None:
    log = simulated(robots=4, area=30.0, steps=40, odometry_noise=0.2, seed=2, shadowing_db=4.0)
    last = list(replay(log, Configuration(), initial="unknown", egos=("r1",)))[-1].estimates["r1"]
    assert {peer.status for peer in last.values()} <= {"ambiguous", "isolated"}
    assert ReasonCode.PATH_LOSS_UNKNOWN in {peer.reason_code for peer in last.values()}


@pytest.mark.parametrize(("correlation_m", "minimum", "maximum"), [(0.0, 0.0, 1.0), (5.0, 2.0, 12.0)])
def test_the_variance_of_correlated_shadowing_is_estimated(
    correlation_m: float, minimum: float, maximum: float
) -> None:
    """The simulated noise is 4 dB², either all independent or all correlated. The prior is 25 dB²."""
    log = simulated(
        robots=5,
        area=12.0,
        steps=180,
        odometry_noise=0.3,
        seed=1,
        shadowing_correlation=correlation_m,
        reciprocity=0.9 * bool(correlation_m),
    )
    team = Team(Configuration())
    for measurement in [*known_starts(log), *log.measurements]:
        team.add(measurement)
    team.update(86.0)
    assert minimum <= team._cache.checkpoint(85.0).noise["rssi"].slow < maximum


def test_rssi_does_not_harm_ranges_among_racks() -> None:
    """The log declares the RSSI noise of a clear link. Trusting it behind racks multiplies the error."""
    log = simulate(replace(WAREHOUSE, seed=3, steps=320))

    def rmse(kinds) -> float:
        records = collect(localize(select(log, kinds), {"period": 2.0}), log.truth).between_robots()
        return np.sqrt(np.mean(np.concatenate([position_error(each)[each.located] for each in records]) ** 2))

    assert rmse(["range", "rssi"]) < 1.25 * rmse(["range"])


def test_the_search_ignores_the_rssi_of_pairs_with_ranges() -> None:
    """Behind a rack, both sensors report too long a distance, so RSSI would confirm a wrong hypothesis."""
    log = simulate(replace(WAREHOUSE, seed=2, steps=64))

    def best_poses(kinds):
        *_, last = localize(select(log, kinds), {"period": 4.0, "calibration": False}, egos=["r1"])
        return np.array([peer.hypotheses[0].pose for peer in last.estimates["r1"].values()])

    np.testing.assert_allclose(best_poses(["range", "rssi"]), best_poses(["range"]), atol=0.05)
