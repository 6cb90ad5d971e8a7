"""Real shadowing is correlated over meters and rarely declared, so the covariance must account for it."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Configuration, ReasonCode, Rssi, Team, localize, simulate
from dgorl.cli.commands.demo import WAREHOUSE
from dgorl.replay import known_starts, replay
from tests.support.teams import simulated

pytestmark = pytest.mark.long


def test_rssi_alone_merges_no_robots_before_the_path_loss_is_known() -> None:
    log = simulated(robots=4, area=30.0, steps=40, odometry_noise=0.2, seed=2, shadowing_db=4.0)
    last = list(replay(log, Configuration(), initial="unknown", egos=("r1",)))[-1].estimates["r1"]
    assert {peer.status for peer in last.values()} <= {"ambiguous", "isolated"}
    assert ReasonCode.PATH_LOSS_UNKNOWN in {peer.reason_code for peer in last.values()}


@pytest.mark.slow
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


def test_the_search_ignores_the_rssi_of_pairs_with_ranges() -> None:
    """Behind a rack, both sensors report too long a distance, so RSSI would confirm a wrong hypothesis."""
    log = simulate(replace(WAREHOUSE, seed=2, steps=48))

    def best_poses(loss_db):
        weaker = (replace(m, dbm=m.dbm - loss_db) if isinstance(m, Rssi) else m for m in log.measurements)
        *_, last = localize(
            replace(log, measurements=tuple(weaker)), {"period": 4.0, "calibration": False}, egos=["r1"]
        )
        return np.array([peer.pose for peer in last.estimates["r1"].values()])

    np.testing.assert_allclose(best_poses(10.0), best_poses(0.0), atol=0.05)
