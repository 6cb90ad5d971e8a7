"""The calibration from which smoothing starts."""

import numpy as np
import pytest

from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.sensors.models import Calibration, Parameter
from dgorl.tools.smoothing.causal import CausalRun


def follow_turn_scales(estimates):
    run = CausalRun()
    for k, by_robot in enumerate(estimates):
        parameters = tuple(Parameter("turn_scale", (robot,)) for robot in by_robot)
        values = np.log(list(by_robot.values()))
        run.note(Checkpoint(5.0 * k, calibration=Calibration(parameters, values, 0.01 * np.eye(len(values)))))
    typical = run.find_typical_calibration()
    return {robots[0]: np.exp(typical.value(name, *robots)) for name, robots in typical.parameters}


def test_a_wrong_calibration_at_the_end_of_a_log_is_not_typical():
    assert follow_turn_scales([{"r1": 1.02}] * 90 + [{"r1": 0.7}] * 10) == pytest.approx({"r1": 1.02})


def test_a_calibration_that_took_half_of_the_log_to_learn_is_typical():
    assert follow_turn_scales([{"r1": 1.0}] * 60 + [{"r1": 0.6}] * 40) == pytest.approx({"r1": 0.6})


def test_a_robot_that_joins_at_the_end_keeps_its_only_estimate():
    estimates = [{"r2": 1.02}] * 20 + [{"r1": 0.6, "r2": 1.02}]
    assert follow_turn_scales(estimates) == pytest.approx({"r1": 0.6, "r2": 1.02})


def test_a_replay_without_checkpoints_has_no_calibration():
    assert follow_turn_scales([]) == {}
