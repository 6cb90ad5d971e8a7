"""The noise, range, reciprocity, correlation and NLOS errors of simulated radios."""

import dataclasses
from collections import defaultdict
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from dgorl.logs.formats import open_log
from dgorl.logs.log import Log
from dgorl.logs.writer import write_folder
from dgorl.measurements import Range, Rssi
from dgorl.simulation.closed_loop import ClosedLoop
from dgorl.simulation.links import SHORTEST_RANGE_M, shadowing
from dgorl.simulation.recording import simulate
from dgorl.simulation.rehearsal import Rehearsal
from dgorl.simulation.scenario import Scenario


def distance(log: Log, a: str, b: str, stamp: float) -> float:
    k = round(stamp / 0.5)
    return float(np.linalg.norm(log.truth[a][k, 1:3] - log.truth[b][k, 1:3]))


def rssi_errors(log: Log, exponent: float = 3.0) -> dict[tuple[str, str], dict[float, float]]:
    """Return the RSSI minus the model in dB, by direction and timestamp."""
    errors: dict[tuple[str, str], dict[float, float]] = defaultdict(dict)
    for m in log.measurements:
        if isinstance(m, Rssi):
            d = max(distance(log, m.transmitter, m.receiver, m.stamp), 0.1)
            errors[m.transmitter, m.receiver][m.stamp] = m.dbm + 40.0 + 10 * exponent * np.log10(d)
    return errors


def all_of(errors: dict[tuple[str, str], dict[float, float]]) -> list[float]:
    return [error for link in errors.values() for error in link.values()]


def range_errors(log: Log) -> list[float]:
    ranges = [m for m in log.measurements if isinstance(m, Range)]
    return [m.range - distance(log, m.robot, m.peer, m.stamp) for m in ranges]


@pytest.mark.long
@pytest.mark.parametrize(("exponent", "sigma"), [(3.0, 2.0), (2.0, 5.0)])
def test_rssi_follows_the_path_loss_model(exponent: float, sigma: float) -> None:
    log = simulate(Scenario(steps=600, path_loss_exponent=exponent, shadowing_db=sigma))
    errors = all_of(rssi_errors(log, exponent))
    assert len(errors) > 5000
    assert np.mean(errors) == pytest.approx(0.0, abs=4 * sigma / len(errors) ** 0.5)
    assert np.std(errors) == pytest.approx(sigma, rel=0.03)


def test_there_is_one_rssi_per_direction_and_step_within_radio_range() -> None:
    log = simulate(Scenario(comm_range=25.0))
    received = {(m.transmitter, m.receiver, m.stamp) for m in log.measurements if isinstance(m, Rssi)}
    assert len(received) == sum(isinstance(m, Rssi) for m in log.measurements)
    expected = {
        (a, b, k * 0.5)
        for a in log.robots
        for b in log.robots
        for k in range(1, 101)
        if a != b and distance(log, a, b, k * 0.5) <= 25.0
    }
    assert received == expected
    assert 0 < len(expected) < 5 * 4 * 100


def test_the_robots_of_a_pair_measure_ranges_alternately() -> None:
    log = simulate(Scenario(sensors=("range",), steps=1000, range_sigma=0.3, comm_range=100.0))
    ranges = [m for m in log.measurements if isinstance(m, Range)]
    assert len({(m.stamp, frozenset((m.robot, m.peer))) for m in ranges}) == len(ranges) == 10 * 1000
    assert sum(m.robot == "r1" for m in ranges) == sum(m.peer == "r1" for m in ranges) == 4 * 500
    assert {m.sigma for m in ranges} == {0.3}
    errors = range_errors(log)
    assert np.mean(errors) == pytest.approx(0.0, abs=4 * 0.3 / 100)
    assert np.std(errors) == pytest.approx(0.3, rel=0.03)
    assert log.configuration == {"motion": {"linear_scale": 1.0, "angular_scale": 1.0}, "ranging": {"offset": 0.0}}


@pytest.mark.slow
@pytest.mark.parametrize("reciprocity", [0.0, 0.6, 1.0])
def test_reciprocity_is_the_correlation_of_the_two_directions(reciprocity: float) -> None:
    log = simulate(Scenario(steps=1000, reciprocity=reciprocity, comm_range=100.0))
    errors = rssi_errors(log)
    forward, backward = [], []
    for (a, b), link in errors.items():
        if a < b:
            forward += list(link.values())
            backward += list(errors[b, a].values())
    assert np.corrcoef(forward, backward)[0, 1] == pytest.approx(reciprocity, abs=0.04)
    assert np.std(forward) == pytest.approx(2.0, rel=0.05)
    assert log.configuration["radio"]["reciprocity"] == reciprocity


@pytest.mark.long
def test_rssi_is_independent_in_time_by_default() -> None:
    errors = rssi_errors(simulate(Scenario(steps=1000, comm_range=100.0)))
    lagged = [np.corrcoef(list(link.values())[:-1], list(link.values())[1:])[0, 1] for link in errors.values()]
    assert abs(np.mean(lagged)) < 0.03


@pytest.mark.parametrize(("correlation", "traveled"), [(5.0, 1.0), (5.0, 5.0), (2.0, 1.0)])
def test_shadowing_decorrelates_with_distance(correlation: float, traveled: float) -> None:
    """The correlation is exp(-d/D), where each device travels half of the distance d."""
    scenario = Scenario(shadowing_correlation=correlation, reciprocity=0.3)
    x = np.arange(40_000) * traveled / 2
    ends = np.stack([np.stack([x, 0 * x], -1), np.stack([-x, 0 * x], -1)], axis=1)
    series = shadowing(scenario, "r1 r2", ends)
    expected = np.exp(-traveled / correlation)
    for direction in series.T:
        assert np.std(direction) == pytest.approx(2.0, rel=0.05)
        assert np.corrcoef(direction[:-1], direction[1:])[0, 1] == pytest.approx(expected, abs=0.03)
    assert np.corrcoef(series.T)[0, 1] == pytest.approx(0.3, abs=0.06)


def test_shadowing_is_constant_between_stationary_robots() -> None:
    series = shadowing(Scenario(shadowing_correlation=5.0), "r1 r2", np.ones((50, 2, 2)))
    assert np.ptp(series, axis=0).max() < 1e-12
    assert np.ptp(shadowing(Scenario(), "r1 r2", np.ones((50, 2, 2))), axis=0).min() > 1.0


@pytest.mark.long
def test_shadowing_in_a_whole_log_is_correlated() -> None:
    errors = rssi_errors(simulate(Scenario(steps=2000, shadowing_correlation=10.0, comm_range=100.0)))
    lagged = [np.corrcoef(list(link.values())[:-1], list(link.values())[1:])[0, 1] for link in errors.values()]
    assert 0.85 < np.mean(lagged) < 0.97


@pytest.mark.slow
def test_nlos_lengthens_ranges_and_weakens_rssi() -> None:
    scenario = Scenario(sensors=("rssi", "range"), steps=1000, comm_range=100.0)
    clear, some = simulate(scenario), simulate(dataclasses.replace(scenario, nlos=0.2))
    nlos_bias = np.subtract(range_errors(some), range_errors(clear))
    loss = np.subtract(all_of(rssi_errors(some)), all_of(rssi_errors(clear)))
    for blocked, mean in ((nlos_bias, 1.5), (-loss, 6.0)):
        assert blocked.min() > -1e-9
        hit = blocked > 1e-9
        assert hit.mean() == pytest.approx(0.2, abs=0.015)
        assert blocked[hit].mean() == pytest.approx(mean, rel=0.08)


@pytest.mark.parametrize(
    "changes",
    # Among nearer anchors, this noise would give the shortest range so often in a row that it passed for a stale one.
    [{}, {"antennas": 2}, {"people": 1}, {"floor": "office", "anchors": 4, "anchor_placement": "spread"}],
    ids=["plain", "antennas", "tag", "floor"],
)
def test_no_range_is_so_short_that_a_reader_refuses_it(changes: dict[str, Any], tmp_path: Path) -> None:
    log = simulate(Scenario(sensors=("range",), range_sigma=30.0, comm_range=100.0, steps=40, robots=2, **changes))
    assert min(m.range for m in log.measurements if isinstance(m, Range)) == SHORTEST_RANGE_M > 0
    write_folder(log, tmp_path / "log")
    assert not open_log(tmp_path / "log").skipped


def test_a_closed_loop_measures_no_range_of_zero() -> None:
    loop = ClosedLoop({"r1": (0.0, 0.0, 0.0), "r2": (0.1, 0.0, 0.0)}, range_sigma=5.0)
    robots = Rehearsal(loop)
    measurements = [m for k in range(40) for m in robots.step({}, k / 10, (k + 1) / 10)]
    assert min(m.range for m in measurements if isinstance(m, Range)) == SHORTEST_RANGE_M
