"""Kidnapped robots are detected from the time of the kidnapping, and NLOS ranges cause no false alarms."""

from __future__ import annotations

from dataclasses import replace
from itertools import combinations

import numpy as np
import pytest
from scipy.stats import t as student

from dgorl.estimator.graph.window import Window
from dgorl.estimator.health.change_point import (
    CHANGE_POINT_COUNT,
    ChangePoint,
    measurement_change_points,
    tail_probability,
)
from dgorl.estimator.health.fit import sum_without_worst
from dgorl.estimator.health.residuals import Residuals, chi2_limit
from dgorl.estimator.health.tuning import HEALTH
from dgorl.estimator.optimization.problem import Loss, Problem, Scalars
from dgorl.estimator.store.segments import SegmentKey

POSITIONS = np.array([[0.0, 0.0], [9.0, 1.0], [1.0, 8.0], [8.0, 9.0], [4.0, 15.0]])
KEYFRAMES = 60
NOW = KEYFRAMES / 2
NAMES = [SegmentKey(f"r{k + 1}", 0, 0.0) for k in range(len(POSITIONS))]
SIGMA = 0.2


def stationary_window(rng: np.random.Generator, errors: np.ndarray, robots: int = 5) -> tuple[Window, np.ndarray]:
    """Return a window of stationary robots in which every pair measures a range every 0.5 s.

    ``errors`` (pairs, KEYFRAMES) is the error added to each range, in meters.
    """
    poses = np.zeros((robots * KEYFRAMES, 3))
    poses[:, :2] = np.repeat(POSITIONS[:robots], KEYFRAMES, axis=0)
    rows = []
    for row, (a, b) in zip(errors, combinations(range(robots), 2), strict=True):
        true = np.hypot(*(POSITIONS[a] - POSITIONS[b]))
        for k, excess in enumerate(row):
            stamp = (k + rng.uniform(0.1, 0.9)) / 2
            rows.append((stamp, a * KEYFRAMES + k, b * KEYFRAMES + k, true + excess + SIGMA * rng.normal()))
    stamp, i, j, value = np.array(sorted(rows)).T
    zero_offsets = np.zeros((len(i), 3))
    ends = (i.astype(np.int64), j.astype(np.int64), zero_offsets, zero_offsets)
    ranges = Scalars("range", *ends, np.zeros(len(i)), value, np.full(len(i), SIGMA), Loss("cauchy", 2.0))
    none = np.zeros(0, np.int64)
    odometry = (none, none, np.zeros((0, 3)), np.zeros((0, 3, 3)))
    slots = np.tile(np.arange(KEYFRAMES), robots)
    problem = Problem(slots, np.zeros(len(slots), bool), poses, odometry, (ranges,))
    layout = {key: (k * KEYFRAMES, 0, KEYFRAMES) for k, key in enumerate(NAMES[:robots])}
    return Window(problem, layout, None, 0, (stamp,)), poses


def contradictions(window, poses, now):
    return measurement_change_points(Residuals.of(window, poses), now)


def detections(window: Window, poses: np.ndarray) -> list[ChangePoint]:
    """Return the change points that are significant at a false-alarm rate of 10⁻⁴ per checkpoint, worst first."""
    limit = HEALTH.false_alarm_probability / len(window.layout) / CHANGE_POINT_COUNT
    excess = [(c.statistic / chi2_limit(c.dof, limit), c) for c in contradictions(window, poses, NOW)]
    return [c for e, c in sorted(excess, key=lambda detected: -detected[0]) if e > 1.0]


def kidnapping_errors(motion: tuple[float, float], since: int, robots: int) -> np.ndarray:
    """Return the range errors that result if the last robot is kidnapped and its estimate does not move."""
    pairs = list(combinations(range(robots), 2))
    errors = np.zeros((len(pairs), KEYFRAMES))
    for row, (a, b) in zip(errors, pairs, strict=True):
        if b == robots - 1:
            offset = POSITIONS[b] - POSITIONS[a]
            row[since:] = np.hypot(*(offset + motion)) - np.hypot(*offset)
    return errors


@pytest.mark.parametrize("ago", [1, 2, 5, 9, 16])
@pytest.mark.parametrize(("motion", "robots"), [((9.0, 8.0), 5), ((-12.0, 9.0), 5), ((6.0, 9.0), 4), ((9.0, 12.0), 3)])
def test_a_kidnapping_is_detected_at_the_right_keyframe(motion, robots, ago):
    """Two or three measurements suffice, half a second before the checkpoint."""
    since = KEYFRAMES - ago
    for seed in range(5):
        detected = detections(
            *stationary_window(np.random.default_rng(seed), kidnapping_errors(motion, since, robots), robots)
        )
        assert detected[0].from_keyframe == since
        if robots > 3:  # With three robots, the other two fit as badly, and a separate check identifies the faulty one.
            assert {c.key for c in detected} == {NAMES[robots - 1]}


@pytest.mark.parametrize("share", [0.0, 0.02, 0.1, 0.3])
def test_random_nlos_ranges_cause_no_false_alarm(share):
    """The NLOS ranges are 5 m too long on average."""
    alarms = 0
    for seed in range(60):
        rng = np.random.default_rng(seed)
        errors = np.where(rng.uniform(size=(10, KEYFRAMES)) < share, rng.exponential(5.0, (10, KEYFRAMES)), 0.0)
        alarms += bool(detections(*stationary_window(rng, errors)))
    assert alarms == 0


def test_an_nlos_burst_on_one_link_causes_no_false_alarm():
    for seed in range(10):
        errors = np.zeros((10, KEYFRAMES))
        errors[3, -8:] = 4.0
        assert not detections(*stationary_window(np.random.default_rng(seed), errors))


def test_a_single_outlier_is_not_a_contradiction():
    errors = np.zeros((1, KEYFRAMES))
    errors[0, -1] = 20.0
    assert not detections(*stationary_window(np.random.default_rng(0), errors, 2))


def test_simultaneous_measurements_of_a_pair_count_once():
    """A camera that misidentifies a robot gives a wrong range and a wrong bearing at the same time."""
    errors = np.zeros((3, KEYFRAMES))
    errors[0, -3:] = 20.0
    window, poses = stationary_window(np.random.default_rng(0), errors, 3)
    (ranges,) = window.problem.scalars
    twice = replace(window.problem, scalars=(ranges, ranges))
    both = replace(window, problem=twice, stamps=2 * window.stamps)
    assert [c.dof for c in contradictions(both, poses, NOW)] == [c.dof for c in contradictions(window, poses, NOW)]
    assert list(contradictions(both, poses, NOW))


def test_nothing_is_detected_with_too_few_other_measurements():
    """The team's outlier rate cannot be estimated yet."""
    rng = np.random.default_rng(0)
    errors = kidnapping_errors((5.0, 6.0), KEYFRAMES - 4, 3)
    window, poses = stationary_window(rng, errors, 3)
    (ranges,) = window.problem.scalars
    assert detections(window, poses)
    last = np.argsort(window.stamps[0])[-(HEALTH.min_reference_measurements // 2) :]
    few = {name: getattr(ranges, name)[last] for name in ("i", "j", "at_i", "at_j", "height", "value", "sigma")}
    problem = Problem(
        window.problem.slots,
        window.problem.fixed,
        poses,
        window.problem.odometry,
        (Scalars("range", loss=ranges.loss, **few),),
    )
    assert not list(contradictions(Window(problem, window.layout, None, 0, (window.stamps[0][last],)), poses, NOW))


def test_a_window_without_measurements_has_no_contradictions():
    window, poses = stationary_window(np.random.default_rng(0), np.zeros((1, KEYFRAMES)), 2)
    empty = Problem(window.problem.slots, window.problem.fixed, poses, window.problem.odometry)
    assert not list(contradictions(Window(empty, window.layout, None, 0), poses, NOW))


def test_the_tail_probability_matches_the_cauchy_kernel():
    """The density exp(−ρ) of a Cauchy kernel of width 2σ is a scaled Student's t with 3 degrees of freedom."""
    size = np.array([0.0, 0.3, 1.0, 3.0, 20.0, 100.0, 5e3])
    np.testing.assert_allclose(tail_probability(size), 2 * student.sf(size * np.sqrt(3) / 2, 3), rtol=1e-3, atol=1e-12)
    assert 0 <= tail_probability(np.array([np.inf]))[0] < 1e-11


@pytest.mark.parametrize(("count", "kept"), [(0, 0), (1, 1), (2, 2), (3, 2), (4, 3), (9, 6)])
def test_the_worst_third_is_left_out(count, kept):
    values = np.random.default_rng(count).permutation(np.arange(count, dtype=float))
    assert sum_without_worst(values) == (sum(range(kept)), kept)
