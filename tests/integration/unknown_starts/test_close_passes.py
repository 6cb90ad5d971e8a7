"""After a close pass, the estimate covers both sides until a measurement shows on which one the robots passed."""

from itertools import combinations

import numpy as np
import pytest

from dgorl import Status, se2
from dgorl.estimator.expansion.guesses.reflections import find_close_passes, list_close_passes
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.store.segments import SegmentKey
from tests.support.driven import (
    LOCATED,
    PERIOD,
    estimates_of,
    log_of,
    position_error,
    true_relative,
    update_times,
    walks,
)

APPROACH_AFTER_S = 60.0
"""The time [s] after which the robots drive toward each other."""


def twists_to(pose, goal, speed):
    """Return the twists that reach a goal by turning on the spot and then driving straight."""
    offset = goal - pose[:2]
    turn = float(se2.wrap(np.arctan2(offset[1], offset[0]) - pose[2]))
    turns, steps = max(int(abs(turn) / 0.4), 1), int(np.hypot(*offset) / (speed * PERIOD))
    return [(0.0, turn / turns / PERIOD)] * turns + [(np.hypot(*offset) / steps / PERIOD, 0.0)] * steps


def head_on(seed, *, clearance=0.7, robots=2, in_range=lambda a, b, stamp: True):
    """Return a log in which r1 and r2 initialize, separate, pass head-on ``clearance`` [m] apart, and then wander.

    An optional third robot starts 3 m beside r1 and drives like it, but more slowly, because it would not be located
    without relative motion.
    """
    starts, first = walks(np.array([[0.0, 0.0], [7.0, 0.0]]), 100, radius=3.0, seed=seed)
    at = starts
    for twist in first:
        at = se2.compose(at, se2.exp(np.column_stack([twist[:, 0], [0, 0], twist[:, 1]]) * PERIOD))
    paths = []
    for pose, side, y in zip(at, (-1.0, 1.0), (0.0, clearance), strict=True):
        path = []
        for x in (3.5 + 12 * side, 3.5 - 12 * side):
            for v, omega in twists_to(pose, np.array([x, y]), 0.6):
                path.append((v, omega))
                pose = se2.compose(pose, se2.exp(np.array([v, 0.0, omega]) * PERIOD))
        paths.append(path)
    longest = max(map(len, paths))
    straight = np.array([[(0.0, 0.0)] * (longest - len(path)) + path for path in paths]).transpose(1, 0, 2)
    curves = np.full((60, 2, 2), 0.4)
    curves[:, :, 1] = 0.5 * np.sin(np.arange(60)[:, None] / 6 + [0.0, 2.0])
    twists = np.concatenate([first, straight, curves])
    if robots == 3:
        beside = se2.compose(starts[0], [0.0, 3.0, 0.0])
        starts, twists = np.vstack([starts, beside]), np.concatenate([twists, twists[:, :1] * [0.6, 1.0]], axis=1)
    return log_of(starts, twists, seed=seed, in_range=in_range)


def close_pass_time(log):
    """Return the time [s] at which r1 and r2 are closest during their head-on pass."""
    distances = np.hypot(*(log.truth["r1"] - log.truth["r2"])[:, 1:3].T)
    distances[: int(APPROACH_AFTER_S / PERIOD)] = np.inf
    return float(log.truth["r1"][np.argmin(distances), 0])


@pytest.fixture(scope="module", params=[(0, 0.7)])
def pair_run(request):
    seed, clearance = request.param
    log = head_on(seed, clearance=clearance)
    return log, estimates_of(log, update_times(0.5, float(log.truth["r1"][-1, 0])))


@pytest.mark.long
def test_no_robot_is_located_on_the_wrong_side(pair_run):
    log, estimates = pair_run
    for e in estimates:
        if e["r2"].status in LOCATED:
            error, normalized, _ = position_error(log, e, "r2")
            assert error < 2.0 or normalized < 5.0, e.stamp


def test_the_true_side_is_kept(pair_run):
    """These sides are so close that one ellipse within the accuracy limit can hold both, so `tracked` is right too."""
    log, estimates = pair_run
    pass_time = close_pass_time(log)
    for e in (e for e in estimates if pass_time + 2 <= e.stamp <= pass_time + 8):
        peer, truth = e["r2"], true_relative(log, "r1", "r2", e.stamp)
        if peer.status is Status.AMBIGUOUS:
            assert sum(h.probability for h in peer.hypotheses if np.hypot(*(h.pose - truth)[:2]) < 1.5) > 0.01
        else:
            assert position_error(log, e, "r2")[1] < 5.0  # Some update of a right estimate is beyond 3σ too often.


def test_the_peer_is_located_again_after_turning(pair_run):
    log, estimates = pair_run
    assert estimates[-1]["r2"].status in LOCATED
    assert position_error(log, estimates[-1], "r2")[1] < 5.0


@pytest.mark.long
@pytest.mark.parametrize("seed", [2])
def test_a_third_robot_stays_located_during_a_close_pass(seed):
    """r3 drives beside r1 and has no link to r2. The doubt about r2 does not spread to r3."""
    log = head_on(seed, robots=3, in_range=lambda a, b, stamp: {a, b} != {"r2", "r3"} or stamp < 50)
    pass_time = close_pass_time(log)
    after = [e for e in estimates_of(log, update_times(0.5, pass_time + 8.0)) if e.stamp >= pass_time + 2]
    assert all(position_error(log, e, "r2")[1] < 3.0 for e in after if e["r2"].status in LOCATED)
    assert sum(e["r3"].status not in LOCATED for e in after) <= 2  # the hypotheses briefly differ for r3 too


def test_a_close_pass_is_detected_at_the_minimum_distance():
    a, b, c = (SegmentKey(name, 0, 0.0) for name in "abc")
    along = np.arange(20.0) - 10
    zero = np.zeros(20)
    poses = np.concatenate([
        np.column_stack([along, zero, zero]),
        np.column_stack([-along[4:], zero[4:] + 1.0, zero[4:]]),
        np.column_stack([along + 30, zero, zero]),
    ])  # fmt: skip
    layout = {a: (0, 100, 20), b: (20, 104, 16), c: (36, 100, 20)}
    (result,) = find_close_passes(layout, poses, 100)
    assert (result.pair, result.keyframe, result.distance) == ((a, b), 110, 1.0)
    np.testing.assert_allclose(result.apart, [0.0, 1.0])
    assert find_close_passes(layout, poses, 113) == []
    near = {a: (0, 100, 10), b: (20, 104, 6)}  # ends during the approach, 2.2 m apart
    (result,) = find_close_passes(near, poses, 100)
    assert result.keyframe == 109
    assert result.distance < SEARCH.close_pass_distance_m


@pytest.mark.parametrize("seed", range(5))
def test_close_passes_are_local_minima_of_the_distance(seed: int) -> None:
    spans, poses = [(0, 5, 20), (20, 9, 12), (32, 0, 30)], np.random.default_rng(seed).uniform(0, 6, (62, 3))
    paths = [
        {first + k: poses[offset + k, :2] for k in range(count) if first + k >= 7} for offset, first, count in spans
    ]
    expected, close = [], SEARCH.close_pass_distance_m
    for a, b in combinations(range(3), 2):
        d = {k: float(np.hypot(*(paths[a][k] - paths[b][k]))) for k in paths[a].keys() & paths[b].keys()}
        expected += [(d[k], a, b, k) for k in d if d[k] < min(close, d.get(k - 1, 0.0), d.get(k + 1, np.inf))]
    found = list_close_passes(dict(enumerate(spans)), poses, 7)
    np.testing.assert_allclose([(each.distance, *each.pair, each.keyframe) for each in found], sorted(expected))
