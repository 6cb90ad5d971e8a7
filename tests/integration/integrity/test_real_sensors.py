"""Sensors that leave their models: blocked links, wrong odometry types and late ranges."""

from collections.abc import Callable
from dataclasses import replace
from typing import NamedTuple

import numpy as np
import pytest

from dgorl import Range, Scenario, simulate
from dgorl.estimate import TeamCalibration
from dgorl.logs.log import Log
from dgorl.replay import replay
from dgorl.tools.evaluation.metrics import position_error, position_nees
from dgorl.tools.evaluation.records import collect
from dgorl.tools.evaluation.sensors import as_rows, describe_late_ranges

pytestmark = pytest.mark.long

WAREHOUSE = Scenario(robots=4, route="warehouse", area=20.0, steps=160, sensors=("range",), seed=7)


class Result(NamedTuple):
    rmse: float
    inside: float
    calibration: TeamCalibration


def run(log: Log, **settings) -> Result:
    """Replay a log from known initial poses, and score the located updates."""
    records = collect(replay(log, log.settings(settings), initial="known"), log.truth)
    pairs = records.between_robots()
    errors = np.concatenate([position_error(pair)[pair.located] for pair in pairs])
    nees = np.concatenate([position_nees(pair)[pair.located] for pair in pairs])
    return Result(
        np.sqrt(np.mean(np.sum(errors**2, axis=1))),
        np.mean(nees < 5.991),
        records.calibrations[-1],
    )


def with_ranges(log: Log, change: Callable[[Range], Range]) -> Log:
    return replace(log, measurements=tuple(change(m) if isinstance(m, Range) else m for m in log.measurements))


@pytest.fixture(scope="module")
def log():
    return simulate(WAREHOUSE)


@pytest.fixture(scope="module")
def clean(log):
    return run(log)


@pytest.mark.slow
def test_the_radios_verdict_reveals_a_link_that_is_always_blocked(log, clean):
    def block(m: Range) -> Range:
        is_blocked = {m.robot, m.peer} == {"r1", "r2"}
        return replace(m, range=m.range + is_blocked * (0.6 + 0.02 * m.stamp), nlos_probability=0.05 + 0.9 * is_blocked)

    result = run(with_ranges(log, block))
    assert result.rmse < 1.5 * clean.rmse
    assert max(abs(p.value) for p in result.calibration.parameters if p.name == "range_bias") < 0.2


@pytest.mark.slow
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
