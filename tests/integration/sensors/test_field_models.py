"""The sensor and observability models on whole teams."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import (
    Configuration,
    Localizer,
    Odometry,
    Range,
    ReasonCode,
    Rssi,
    Scenario,
    Status,
    Team,
    localize,
    simulate,
)
from dgorl.cli.commands.demo import WAREHOUSE
from dgorl.estimator.expansion.guesses import candidate_graphs
from dgorl.tools.evaluation.metrics import position_nees
from dgorl.tools.evaluation.records import collect
from tests.integration.motion.test_formations import WEDGE, formation

CONVOY = Scenario(robots=3, steps=300, period=0.2, sensors=("range",), route="convoy", parked=2.0, seed=1)


def test_an_nlos_burst_that_the_link_model_misses_is_not_blamed_on_odometry():
    log = formation(0, WEDGE[:3], noise=0.25, until=0.0, seconds=50.0)
    measurements = [
        replace(m, range=m.range + 0.5) if isinstance(m, Range) and m.peer == "r2" and 31.0 < m.stamp < 34.0 else m
        for m in log.measurements
    ]
    settings = {"period": 2.0, "odometry": {"default": "differential"}, "ranging": {"link_model": False}}
    updates = localize(replace(log, measurements=measurements), settings, initial="known", egos=["r1"])
    for record in collect(updates, log.truth).between_robots():
        assert record.located[record.t > 0].mean() > 0.8  # An uncertain heading can end the status by chance.
        assert not {ReasonCode.SUSPECTED, ReasonCode.INCONSISTENT} & set(record.reason_code)


@pytest.mark.slow
def test_undeclared_skid_steering_is_calibrated_from_unknown_poses():
    """These robots turn about 0.6 of what they report, and their ranges state no noise."""
    skid = replace(CONVOY, robots=4, route="warehouse", area=20.0, odometry_type="skid_steer", steps=250)
    log = simulate(skid)
    measurements = [replace(m, sigma=None) if isinstance(m, Range) else m for m in log.measurements]
    updates = list(localize(replace(log, measurements=measurements), {"period": 5.0}, initial="unknown", egos=["r1"]))
    scales = [p.value for p in updates[-1].estimates["r1"].calibration.parameters if p.name == "spot_turn_scale"]
    assert scales == pytest.approx([0.63] * 4, abs=0.15)
    for record in collect(updates, log.truth).between_robots():
        assert record.located.any()
        assert (position_nees(record)[record.located] < 25.0).all()


def test_a_parked_team_is_searched_again_only_when_it_moves(monkeypatch):
    searches, search = [], candidate_graphs.search_from_scratch
    monkeypatch.setattr(
        candidate_graphs, "search_from_scratch", lambda *arguments: searches.append(1) or search(*arguments)
    )
    log = simulate(replace(CONVOY, route="warehouse", area=15.0, parked=30.0, steps=400))
    localizer = Localizer("r1")
    for measurement in log.measurements:
        localizer.add(measurement)
    localizer.update(7.0)
    searches.clear()
    parked = localizer.update(29.0)["r2"]
    assert not searches
    assert (parked.status, parked.reason_code) == (Status.AMBIGUOUS, ReasonCode.NO_MOTION)
    true = np.hypot(*(log.truth["r1"][0, 1:3] - log.truth["r2"][0, 1:3]))
    assert np.hypot(*parked.pose[:2]) == pytest.approx(true, abs=0.2)
    localizer.update(37.0)
    assert searches


@pytest.mark.long
def test_the_path_loss_of_a_weak_radio_is_initialized_among_beacons():
    beacons = {f"b{x}_{y}": (float(x), float(y)) for x in (0, 8, 16) for y in (0, 8, 16)}
    team, rng = Team(Configuration(beacons=beacons)), np.random.default_rng(0)
    for k in range(1, 61):
        for name, (x, y) in (("r1", (0.2 * k, 1.0)), ("r2", (15.0, 16 - 0.2 * k))):
            team.add(Odometry(name, (k - 1) / 2, k / 2, 0.4, 0.0))
            for beacon, (bx, by) in beacons.items():
                expected = -62.0 - 16.0 * np.log10(np.hypot(x - bx, y - by))
                team.add(Rssi(name, beacon, k / 2, float(rng.normal(expected, 3.0))))
    estimated = {parameter.name: parameter.value for parameter in team.update(26.0).calibration.parameters}
    assert estimated["rssi_at_1m"] == pytest.approx(-62.0, abs=5.0)
    assert estimated["path_loss_exponent"] == pytest.approx(1.6, abs=0.5)


@pytest.mark.slow
def test_declared_rssi_next_to_ranges_does_not_give_a_merged_team_a_lag():
    """Ranges show only the sum of the lag and their delay. RSSI without its shadowing would seem to tell them apart."""
    log = simulate(replace(WAREHOUSE, seed=1, steps=140))
    *_, last = localize(log, {"period": 5.0}, initial="unknown", egos=["r1"])
    lags = [each for each in last.estimates["r1"].calibration.parameters if each.name == "lag"]
    assert len(lags) >= 2  # Not every robot has merged by then.
    assert all(abs(each.value) < 0.05 < each.sigma for each in lags)
