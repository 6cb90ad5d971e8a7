"""Realistic routes and sensor errors have the geometry and statistics that the scenario asks for."""

from dataclasses import replace
from typing import Any

import numpy as np
import pytest

import dgorl
from dgorl import Displacement, Log, Odometry, Range, Rssi, Scenario, YawRate, se2, simulate
from dgorl.se2 import Array
from dgorl.simulation.bursts import burst_numbers
from dgorl.simulation.links import fading_db, nlos_errors, range_noise
from dgorl.simulation.racks import obstruction

ROUTES = ("warehouse", "convoy", "formation", "mowing", "road", "lanes")
TEAM = Scenario(robots=3, steps=240, area=20.0, sensors=("range",))


def values(log: Log, kind: type, field: str, **where: str) -> Array:
    rows = (m for m in log.measurements if isinstance(m, kind) and all(getattr(m, k) == v for k, v in where.items()))
    return np.array([getattr(m, field) for m in rows])


def reported_steps(log: Log, robot: str) -> Array:
    steps = [m for m in log.measurements if isinstance(m, Odometry | Displacement) and m.robot == robot]
    return np.array(
        [se2.exp([m.v / 2, 0, m.omega / 2]) if isinstance(m, Odometry) else (m.dx, m.dy, m.dtheta) for m in steps]
    )


def true_steps(log: Log, robot: str) -> Array:
    return se2.between(log.truth[robot][:-1, 1:], log.truth[robot][1:, 1:])


def distances(log: Log, a: str, b: str) -> Array:
    return np.linalg.norm(log.truth[a][:, 1:3] - log.truth[b][:, 1:3], axis=1)


@pytest.mark.parametrize("route", ["none", *ROUTES])
@pytest.mark.parametrize("kind", ["differential", "omnidirectional"])
def test_odometry_without_errors_matches_the_true_motion(route: Any, kind: Any) -> None:
    log = simulate(replace(TEAM, route=route, odometry_type=kind, odometry_noise=1e-9))
    for robot in log.robots:
        truth = true_steps(log, robot)
        np.testing.assert_allclose(reported_steps(log, robot), truth, atol=0.02)
        assert np.linalg.norm(truth[:, :2], axis=1).sum() > 25


def test_teams_keep_their_spacing() -> None:
    convoy, wedge, mowers = (simulate(replace(TEAM, route=route, spacing=5.0)) for route in ROUTES[1:4])  # type: ignore[arg-type]
    assert np.all((distances(convoy, "r1", "r2") > 4.6) & (distances(convoy, "r1", "r2") < 5.001))
    np.testing.assert_allclose(distances(wedge, "r2", "r3"), 5 * np.sqrt(2))
    np.testing.assert_allclose(distances(mowers, "r1", "r3"), 10.0)
    assert np.abs(true_steps(mowers, "r1")[:, 2]).sum() == pytest.approx(2 * np.pi)


def test_warehouse_robots_stop_turn_on_the_spot_and_stay_inside() -> None:
    log = simulate(replace(TEAM, route="warehouse"))
    steps = np.abs(true_steps(log, "r1")) > 1e-9
    assert {tuple(step) for step in steps.tolist()} == {(True, False, False), (False, False, True), (False,) * 3}
    assert all(rows[:, 1:3].min() > 0 and rows[:, 1:3].max() < 20 for rows in log.truth.values())
    sideways = simulate(replace(TEAM, route="warehouse", odometry_type="omnidirectional"))
    assert values(sideways, Displacement, "dy").max() > 0.2


@pytest.mark.parametrize("route", ["none", *ROUTES])
def test_parked_robots_report_no_motion(route: Any) -> None:
    log = simulate(replace(TEAM, route=route, parked=10.0, steps=30))
    assert not np.ptp(log.truth["r2"][:21, 1:], axis=0).any()
    assert not reported_steps(log, "r2")[:20].any()
    assert reported_steps(log, "r2")[20].any()


def test_skid_steering_reports_too_much_turn_and_is_declared_only_on_request() -> None:
    scenario = replace(TEAM, route="warehouse", odometry_type="skid_steer")
    log = simulate(scenario)
    truth, reported = (np.concatenate([f(log, r)[:, 2] for r in log.robots]) for f in (true_steps, reported_steps))
    assert truth @ reported / (truth @ truth) == pytest.approx(1.6, abs=0.25)
    assert not log.settings().odometry
    assert simulate(replace(scenario, declare_odometry=True)).settings().odometry == {"default": "skid_steer"}


def test_kidnapping_on_a_route_changes_no_odometry_or_gyro_sample() -> None:
    scenario = replace(TEAM, route="convoy", steps=40, gyro=True, gyro_rate=4.0)
    plain, kidnapped = simulate(scenario), simulate(replace(scenario, teleport="r2@10:6"))
    assert np.linalg.norm(kidnapped.truth["r2"][20, 1:3] - plain.truth["r2"][20, 1:3]) == pytest.approx(6.0)
    assert [m for m in plain.measurements if not isinstance(m, Range)] == [
        m for m in kidnapped.measurements if not isinstance(m, Range)
    ]


def test_a_gyro_measures_the_true_turn_with_a_constant_scale_and_bias() -> None:
    scenario = replace(TEAM, route="warehouse", gyro=True, gyro_rate=2.0, gyro_noise=0.0, gyro_drift=0.0)
    log = simulate(scenario)
    measured, truth = values(log, YawRate, "yaw_rate", robot="r1"), true_steps(log, "r1")[:, 2] / 0.5
    scale, bias = np.polyfit(truth, measured, 1)
    np.testing.assert_allclose(measured, scale * truth + bias, atol=1e-9)
    assert 0 < abs(scale - 1) < 0.04
    assert 0 < abs(bias) < 0.04


def test_gyro_noise_drift_and_dropouts_have_the_requested_size() -> None:
    stationary = Scenario(robots=2, motion="static", gyro=True, gyro_noise=0.0, gyro_drift=0.0)
    noisy, drifting = (
        values(simulate(replace(stationary, **{name: 1e-3})), YawRate, "yaw_rate", robot="r1")  # type: ignore[arg-type]
        for name in ("gyro_noise", "gyro_drift")
    )
    assert noisy.std() == pytest.approx(1e-3 * np.sqrt(50), rel=0.05)
    assert np.diff(drifting).std() == pytest.approx(1e-3 / np.sqrt(50), rel=0.05)
    stamps = values(simulate(replace(stationary, gyro_dropouts=0.3)), YawRate, "stamp", robot="r1")
    assert 0.4 < len(stamps) / len(noisy) < 0.95
    assert np.diff(stamps).max() > 1.0


def test_bursts_have_the_requested_fraction_and_length() -> None:
    numbers = burst_numbers(np.random.default_rng(0), 200_000, 0.2, 20.0)
    assert np.mean(numbers > 0) == pytest.approx(0.2, abs=0.02)
    assert np.sum(numbers > 0) / numbers.max() == pytest.approx(20.0, rel=0.1)
    assert burst_numbers(np.random.default_rng(0), 100, 1.0, 20.0).all()


def test_an_nlos_burst_lengthens_consecutive_ranges_equally() -> None:
    pair = replace(TEAM, robots=2, steps=1000)
    blocked = simulate(replace(pair, nlos=0.3, nlos_burst=3.0, nlos_excess=0.8))
    nlos_bias = values(blocked, Range, "range") - values(simulate(pair), Range, "range")
    assert nlos_bias[nlos_bias > 0].mean() == pytest.approx(0.8, rel=0.25)
    assert np.abs(np.diff(nlos_bias)[(nlos_bias[1:] > 0) & (nlos_bias[:-1] > 0)]).max() < 1e-9


def test_range_biases_and_rssi_offsets_belong_to_devices() -> None:
    clean = Scenario(robots=4, steps=1, area=20.0, sensors=("range", "rssi"))
    logs = simulate(clean), simulate(replace(clean, range_bias=0.1, rssi_offset_db=2.0))
    for kind, field, ends in ((Range, "range", ("robot", "peer")), (Rssi, "dbm", ("transmitter", "receiver"))):
        links = [("r1", "r3"), ("r2", "r4"), ("r1", "r4"), ("r2", "r3")]
        before, after = (
            np.concatenate([values(log, kind, field, **dict(zip(ends, link, strict=True))) for link in links])
            for log in logs
        )
        offsets = after - before
        assert np.abs(offsets).min() > 1e-4
        assert offsets[:2].sum() == pytest.approx(offsets[2:].sum())


def test_rayleigh_fading_has_unit_power_and_the_textbook_spread() -> None:
    gain = fading_db(Scenario(fading=1.0), "r1 r2", 20_000)
    assert np.mean(10 ** (gain / 10)) == pytest.approx(1.0, abs=0.02)
    assert gain.std() == pytest.approx(5.57, abs=0.1)


def test_the_radio_model_can_be_left_undeclared() -> None:
    assert simulate(Scenario(steps=1, declare_radio=False)).configuration == {}


@pytest.mark.parametrize(
    "changes",
    [
        {"route": "convoy", "motion": "straight"},
        {"route": "convoy", "speed": 0.0},
        {"route": "warehouse", "area": 7.0},
        {"gyro_bias": 0.1},
        {"nlos_burst": 2.0},
        {"declare_odometry": True},
        {"fading": 1.5},
    ],
)
def test_contradictory_or_ineffective_options_are_refused(changes: dict[str, Any]) -> None:
    with pytest.raises(dgorl.ConfigurationError, match=next(iter(changes)) + "|area"):
        Scenario(**changes)


@pytest.mark.parametrize("period", [0.1, 0.5])
def test_multipath_is_smooth_and_has_a_lasting_part(period: float) -> None:
    scenario = replace(TEAM, period=period, range_sigma=1e-9, multipath=True)
    ends = np.arange(round(10_000 / period))[:, None, None] * np.ones((2, 3))
    errors = range_noise(scenario, "r1 r2", ends)
    lags = [round(seconds / period) for seconds in (0.5, 2.0, 10.0)]
    assert errors.std() == pytest.approx(0.083, rel=0.1)
    correlations = [np.corrcoef(errors[:-lag], errors[lag:])[0, 1] for lag in lags]
    assert correlations == pytest.approx([0.91, 0.51, 0.2], abs=0.08)


def test_multipath_pauses_while_both_ends_stand() -> None:
    errors = range_noise(replace(TEAM, range_sigma=1e-9, multipath=True), "r1 r2", np.zeros((50, 2, 3)))
    assert np.ptp(errors) < 1e-6


def test_a_rack_with_a_spread_has_a_skewed_nlos_bias_of_that_size() -> None:
    scenario = replace(TEAM, route="shift", area=8.0, racks=1.0, rack_excess=0.24, rack_spread=0.4)
    ends = np.tile([[2.0, 4.0, 0.0], [6.0, 4.0, 0.0]], (40_000, 1, 1))
    ends[::2, :, 1] += 0.5
    racks = obstruction(scenario, ends[:1, :, :2])[0]
    nlos_bias = nlos_errors(scenario, "r1 r2", ends)[0]
    assert nlos_bias.mean() == pytest.approx(0.24 * racks, rel=0.1)
    assert nlos_bias.std() == pytest.approx(0.4 * min(racks, racks**0.5), rel=0.25)
    assert np.median(nlos_bias) < 0.7 * nlos_bias.mean()


def test_robots_in_lanes_keep_to_the_right_of_one_aisle() -> None:
    log = simulate(replace(TEAM, route="lanes", steps=600))
    for _, x, y, heading in (rows.T for rows in log.truth.values()):
        is_straight = np.abs(np.sin(heading)) < 1e-6
        assert np.all(np.sign(y[is_straight]) == -np.sign(np.cos(heading[is_straight])))
        assert TEAM.area <= np.ptp(x) < TEAM.area + 2.0
