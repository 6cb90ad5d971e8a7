"""The linear test of the side of a close pass, on two robots that pass head-on 1 m apart."""

from __future__ import annotations

from math import atan2, hypot, pi

import numpy as np

from dgorl import Bearing, Configuration, Odometry, Range
from dgorl.estimator.expansion.flips import find_open_passes
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.graph.component import Component, PoseSequence, Prior
from dgorl.estimator.graph.window import assemble
from dgorl.estimator.optimization import native
from dgorl.estimator.store.store import MeasurementStore

TIMES = np.arange(0.0, 8.5, 0.5)


def log_odds(prior_sigma_m: float, *, estimated_y: float = 1.0, has_bearings: bool = False) -> float:
    """Return the log odds that b passed a on the side of ``estimated_y``. The truth and the prior are at y = 1 m."""
    store = MeasurementStore(Configuration())
    for t in TIMES[1:].tolist():
        for robot in "ab":
            store.add(Odometry(robot, t - 0.5, t, 0.5, 0.0))
        store.add(Range("a", "b", t, hypot(4.0 - t, 1.0), 0.01))
        if has_bearings:
            store.add(Bearing("a", "b", t, atan2(1.0, 4.0 - t), 0.02))
    store.accept(8.0, checkpoint_due=True)
    a, b = (segment.key for segment in store.segments)
    poses = {a: [(t / 2, 0.0, 0.0) for t in TIMES], b: [(4.0 - t / 2, estimated_y, pi) for t in TIMES]}
    information = np.diag([prior_sigma_m**-2, prior_sigma_m**-2, 1e4])
    relative = np.array([[4.0, 1.0, pi]])
    component = Component(
        {key: PoseSequence(0, np.array(own)) for key, own in poses.items()},
        (Prior(0, a, (b,), relative, information, np.zeros(3)),),
    )
    window = assemble(store, component, 0.0, 8.0, None)
    graph, at = native.graph(window.problem), window.problem.initial
    (found,) = graph.side_log_odds(at, window.owner, [window.index(a, 8)], [window.index(b, 8)])
    assert len(find_open_passes(window, graph, at, 0.0)) == (found < SEARCH.certain_side_log_odds)
    return float(found)


def test_precise_ranges_between_the_two_robots_do_not_decide_the_side() -> None:
    assert 0.4 < log_odds(2.0) < 0.6  # 2 m d / s² with m = d = 1 m and s = 2 m


def test_a_precise_prior_decides_the_side() -> None:
    assert log_odds(0.05) > SEARCH.certain_side_log_odds


def test_bearings_decide_the_side() -> None:
    assert log_odds(2.0, has_bearings=True) > SEARCH.certain_side_log_odds


def test_an_estimate_on_the_wrong_side_is_not_confirmed() -> None:
    assert log_odds(0.05, estimated_y=-1.0) < -SEARCH.certain_side_log_odds
