"""Sensors that leave their models: blocked links, wrong odometry types, late ranges and a stuck robot."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import NamedTuple

import numpy as np
import pytest

from dgorl import Range, Scenario, simulate
from dgorl.estimate import TeamCalibration
from dgorl.evaluation.metrics import position_error, position_nees
from dgorl.evaluation.records import collect
from dgorl.evaluation.sensors import as_rows, describe_late_ranges
from dgorl.evaluation.suspicions import find_suspicions
from dgorl.logs.log import Log
from dgorl.measurements import Displacement, Odometry
from dgorl.replay import replay

pytestmark = pytest.mark.long

WAREHOUSE = Scenario(robots=4, route="warehouse", area=20.0, steps=160, sensors=("range",), seed=7)


class Result(NamedTuple):
    located: float
    rmse: float
    inside: float
    calibration: TeamCalibration
    suspected: dict[str, float]


def run(log: Log, initial: str = "known", without: str = "", **settings) -> Result:
    """Replay a log, and score the located updates of all pairs that lack the robot ``without``."""
    records = collect(replay(log, log.settings(settings), initial=initial), log.truth)
    pairs = [pair for pair in records.between_robots() if without not in (pair.ego, pair.peer)]
    errors = np.concatenate([position_error(pair)[pair.located] for pair in pairs])
    nees = np.concatenate([position_nees(pair)[pair.located] for pair in pairs])
    return Result(
        np.mean([pair.located.mean() for pair in pairs]),
        np.sqrt(np.mean(np.sum(errors**2, axis=1))),
        np.mean(nees < 5.991),
        records.calibrations[-1],
        find_suspicions(records.between_robots()),
    )


def with_ranges(log: Log, change: Callable[[Range], Range]) -> Log:
    return replace(log, measurements=tuple(change(m) if isinstance(m, Range) else m for m in log.measurements))


@pytest.fixture(scope="module")
def log():
    return simulate(WAREHOUSE)


@pytest.fixture(scope="module")
def clean(log):
    return run(log)


@pytest.fixture(scope="module")
def with_gyro():
    """Return a log with gyros and its result."""
    log = simulate(replace(WAREHOUSE, gyro=True))
    return log, run(log)


@pytest.mark.parametrize(("initial", "located"), [("known", 0.95), ("unknown", 0.5)])
def test_blocked_links_cost_little_accuracy(with_gyro, initial, located):
    """Each link is blocked for 15 s out of 45 s, and some from the start."""

    def block(m: Range) -> Range:
        phase = (m.stamp + 7.0 * int(m.robot[1]) * int(m.peer[1])) % 45.0
        return replace(m, range=m.range + (phase < 15.0) * (1.2 + 0.3 * np.sin(phase / 3)))

    log, clear = with_gyro
    result = run(with_ranges(log, block), initial)
    assert result.located >= located
    assert result.rmse < 2 * clear.rmse
    assert result.inside > 0.85


def test_the_radios_verdict_reveals_a_link_that_is_always_blocked(log, clean):
    def block(m: Range) -> Range:
        is_blocked = {m.robot, m.peer} == {"r1", "r2"}
        return replace(m, range=m.range + is_blocked * (0.6 + 0.02 * m.stamp), nlos_probability=0.05 + 0.9 * is_blocked)

    result = run(with_ranges(log, block))
    assert result.rmse < 1.5 * clean.rmse
    assert max(abs(p.value) for p in result.calibration.parameters if p.name == "range_bias") < 0.2


def test_opposite_errors_in_the_two_directions_cancel(log, clean):
    both = [
        replace(m, robot=a, peer=b, stamp=m.stamp - late, range=max(m.range + error, 0.0), exchange=None)
        for m in log.measurements
        if isinstance(m, Range) and m.robot < m.peer
        for a, b, late, error in ((m.robot, m.peer, 0.01, 1.5), (m.peer, m.robot, 0.0, -1.5))
    ]
    result = run(replace(log, measurements=(*(m for m in log.measurements if not isinstance(m, Range)), *both)))
    assert result.rmse < 1.5 * clean.rmse


def test_a_large_antenna_delay_is_estimated(log):
    result = run(with_ranges(log, lambda m: replace(m, range=m.range + 0.9)))
    biases = [p.value for p in result.calibration.parameters if p.name == "range_bias"]
    assert biases == pytest.approx([0.9] * 6, abs=0.2)


def test_late_ranges_are_named(log, clean):
    result = run(with_ranges(log, lambda m: replace(m, stamp=m.stamp + 0.7)))
    assert describe_late_ranges(as_rows(result.calibration))
    assert not describe_late_ranges(as_rows(clean.calibration))
    assert result.inside > 0.85


def test_the_data_overrules_an_odometry_type_that_promises_too_much():
    result = run(simulate(replace(WAREHOUSE, odometry_type="omnidirectional")), odometry={"default": "visual_inertial"})
    assert "visual_inertial" not in result.calibration.odometry.values()
    assert result.inside > 0.85


def test_a_stuck_robot_does_not_mislead_the_others(log, clean):
    def spin(m):
        if not isinstance(m, Odometry | Displacement) or m.robot != "r2" or not 30.0 <= m.start < 36.0:
            return m
        return replace(m, v=m.v + 0.8) if isinstance(m, Odometry) else replace(m, dx=m.dx + 0.8 * (m.end - m.start))

    result = run(replace(log, measurements=tuple(map(spin, log.measurements))), without="r2")
    assert (result.suspected, clean.suspected) == ({"r2": pytest.approx(33.0, abs=3.0)}, {})
    assert result.rmse < 2 * clean.rmse
    assert result.inside > 0.85
