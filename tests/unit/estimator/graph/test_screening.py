"""The test of whether new evidence is worth solving for the calibration again."""

from itertools import combinations

import numpy as np

from dgorl.estimator.calibration.screening import SolvedEvidence, is_significant
from dgorl.estimator.sensors.models import Parameter

ROBOTS = [f"r{k:02}" for k in range(20)]
PARAMETERS = (
    *(Parameter("speed_scale", (robot,)) for robot in ROBOTS),
    *(Parameter("range_bias", pair) for pair in combinations(ROBOTS, 2)),
)
INFORMATION = np.full(len(PARAMETERS), 1e4)
SOLVED = SolvedEvidence(50.0, PARAMETERS, INFORMATION, np.zeros(len(PARAMETERS)))


def test_the_scatter_of_many_parameters_is_not_significant():
    gradient = np.random.default_rng(0).normal(0.0, np.sqrt(0.3 * INFORMATION))
    assert (np.abs(gradient) > np.sqrt(1.3 * INFORMATION)).any()
    assert not is_significant(SolvedEvidence(55.0, PARAMETERS, 1.3 * INFORMATION, gradient), SOLVED)


def test_one_robot_that_changes_clearly_is_significant():
    gradient = 5.0 * np.sqrt(INFORMATION) * (np.arange(len(PARAMETERS)) == 3)
    assert is_significant(SOLVED._replace(stamp=55.0, gradient=gradient), SOLVED)


def test_doubled_information_and_age_are_significant():
    assert is_significant(SOLVED._replace(stamp=55.0, information=2.5 * INFORMATION), SOLVED)
    assert is_significant(SOLVED._replace(stamp=70.0), SOLVED)


def test_a_new_robot_is_significant_but_a_new_pair_is_not():
    def without(rows):
        return SolvedEvidence(45.0, PARAMETERS[rows], INFORMATION[rows], SOLVED.gradient[rows])

    assert is_significant(SOLVED, without(slice(1, None)))
    assert not is_significant(SOLVED, without(slice(None, -1)))
