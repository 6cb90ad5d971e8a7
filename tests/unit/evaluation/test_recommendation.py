"""The smallest setup that is about as good as the best is recommended, once the rounds show that."""

from math import inf

import numpy as np
import pytest

from dgorl.tools.evaluation.recommendation import CONFIDENCE, Mean, estimate_mean, recommend

FLOORS = np.array([0.02, 0.10, 0.05, 0.15])
"""What each round's errands add to every setup."""
NOISE = np.array([0.002, -0.002, 0.001, -0.001])


def test_the_interval_covers_the_true_mean_as_often_as_it_claims():
    means = [estimate_mean(each.tolist()) for each in np.random.default_rng(0).normal(0.1, 0.03, (2000, 3))]
    assert np.mean([each.low < 0.1 < each.high for each in means]) == pytest.approx(CONFIDENCE, abs=0.03)
    assert estimate_mean([0.1]) == Mean(0.1, -inf, inf)


def test_a_small_gain_does_not_justify_more_anchors_however_the_errands_differ():
    result = recommend({1: FLOORS + 0.2, 2: FLOORS + 0.06, 3: FLOORS + 0.01 + NOISE, 4: FLOORS})
    assert (result.setup, result.best, result.contenders, result.is_stable) == (3, 4, (3, 4), True)


def test_the_largest_setup_is_recommended_if_it_is_clearly_the_best():
    result = recommend({3: FLOORS + 0.04 + NOISE, 4: FLOORS})
    assert (result.setup, result.contenders, result.is_stable) == (4, (4,), True)


@pytest.mark.parametrize(("excess", "setup"), [(0.019, 3), (0.021, 4)])
def test_a_close_comparison_has_an_answer_but_is_not_stable(excess, setup):
    result = recommend({3: FLOORS + excess + 5 * NOISE, 4: FLOORS})
    assert (result.setup, result.contenders, result.is_stable) == (setup, (3, 4), False)


def test_a_lucky_small_setup_is_not_stable():
    result = recommend({3: FLOORS - 0.001 + 30 * NOISE, 4: FLOORS})
    assert (result.setup, result.is_stable) == (3, False)


def test_two_rounds_drop_no_setup():
    result = recommend({1: [0.9, 0.9], 2: [0.0, 0.0]})
    assert (result.setup, result.contenders, result.is_stable) == (2, (1, 2), False)
