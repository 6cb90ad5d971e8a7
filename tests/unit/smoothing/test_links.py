"""The hidden Markov model that judges ranges against given trajectories."""

from __future__ import annotations

from itertools import product

import numpy as np
import pytest

from dgorl.smoothing import links
from dgorl.smoothing.tuning import SMOOTHING


def test_a_blocked_stretch_is_found_on_its_own_link_however_long_it_lasts():
    random = np.random.default_rng(0)
    stamp, link = np.repeat(np.arange(1000) / 5, 2), np.tile([7, 3], 1000)
    is_blocked = (link == 3) & (stamp > 20) & (stamp < 150)
    excess = random.normal(0.0, 0.1, 2000) + 0.4 * is_blocked
    excess[500] = -3.0
    judged = links.judge_ranges(link, stamp, excess, np.full(2000, 0.1))
    assert np.count_nonzero(judged.is_blocked != is_blocked) <= 2
    assert not judged.is_blocked[500]


def test_the_labels_and_the_likelihood_equal_a_sum_over_all_state_sequences():
    stamp, excess = np.array([0.0, 0.2, 0.9, 1.0, 4.0, 4.1, 9.0]), np.array([0.0, 0.3, 0.5, 0.2, 0.25, -0.1, 0.28])
    sigma, stationary = np.full(7, 0.1), links._stationary()
    emission = links._densities(excess, sigma)
    kept = np.exp(-np.diff(stamp) * (1 / SMOOTHING.clear_duration_s + 1 / SMOOTHING.blocked_duration_s))
    states = np.array(list(product((0, 1), repeat=7)))
    steps = stationary[states[:, 1:]] * (1 - kept) + (states[:, 1:] == states[:, :-1]) * kept
    joint = stationary[states[:, 0]] * steps.prod(axis=1) * emission[states, np.arange(7)].prod(axis=1)
    judged = links.judge_ranges(np.zeros(7, np.int64), stamp, excess, sigma)
    assert judged.log_likelihood == pytest.approx(np.log(joint.sum()))
    assert judged.is_blocked.tolist() == (joint @ states > joint.sum() / 2).tolist()
    assert 0 < judged.is_blocked.sum() < 7
