"""The core's tracker: its derivatives, the merging of Gaussians, unobservable directions and its cache."""

from __future__ import annotations

import numpy as np
import pytest

from dgorl import Bearing, Displacement, Odometry, Range, Rssi, _core, se2
from tests.support.tracker import NO_PARAMETERS, component_of, model_of, side_by_side, start_tracker

MEASUREMENTS = {
    "range": lambda value: Range("a", "b", 2.6, value, 10.0),
    "bearing": lambda value: Bearing("a", "b", 2.6, value, 10.0),
    "rssi": lambda value: Rssi("a", "b", 2.6, value),
}
EXACT = (1e-10, 0.0, 0.0, 1e-10, 0.0, 1e-10)
"""The covariance of odometry without noise, whose derivatives the tracker does not denoise."""
SHIFT, COUNT, VARIANCE = 26, 31, 1e-8
"""Each robot has 13 odometry parameters. The shift, the gain, the delay and both offsets follow."""


def corrections(kind, value, parameters):
    """Return how one weak measurement moves the parameters. That is proportional to its derivatives by them."""
    steps = {"a": se2.arc((0.6, 0.0, 0.4), 0.25), "b": se2.arc((0.9, 0.0, -0.5), 0.25)}
    odometry = [Displacement(name, k / 4, (k + 1) / 4, *steps[name], EXACT) for name in steps for k in range(12)]
    component = component_of([*odometry, MEASUREMENTS[kind](value)], kind)
    model = model_of([(-1, 0.0, VARIANCE, 0.0, 1.0, 0.0, 0.0)] * COUNT, (SHIFT, SHIFT + 1, SHIFT + 2))
    roles = [(False, list(range(13 * k, 13 * k + 13)), [SHIFT + 3 + k]) for k in (0, 1)]
    mean, covariance = np.append([0, 0, 0, 1, 5, 0.5], parameters), np.diag([0.0] * 6 + [VARIANCE] * COUNT)
    tracker = _core.Tracker(model, component, roles, list(range(COUNT)), mean, covariance, 0.0, 0.0)
    return tracker.run(component, 3.0).parameters()[1] - parameters


@pytest.mark.parametrize(("kind", "value"), [("range", 5.0), ("bearing", 0.0), ("rssi", -60.0)])
def test_the_derivatives_by_all_parameters_match_finite_differences(kind, value):
    """The shift adds to the measurement, so its correction shows the innovation at any parameter values."""
    at = np.zeros(COUNT)
    first, second = (corrections(kind, each, at)[SHIFT] for each in (value, value + 0.1))
    per_unit = (second - first) / 0.1
    fitting = value - first / per_unit
    derivatives = corrections(kind, fitting + 0.1, at)
    derivatives /= derivatives[SHIFT]
    differences = [
        (corrections(kind, fitting, -step)[SHIFT] - corrections(kind, fitting, step)[SHIFT]) / 2e-3 / per_unit
        for step in 1e-3 * np.eye(COUNT)
    ]
    assert np.count_nonzero(np.abs(derivatives) > 0.01) >= 16
    np.testing.assert_allclose(derivatives, differences, rtol=0.03, atol=0.01 * np.abs(derivatives).max())


def test_alike_branches_merge_into_the_gaussian_with_their_moments():
    """A range that is 4.5σ off may be right or an outlier, and either leaves the pose within 1σ."""
    prior, noise, innovation = 1e-3, 0.04, 0.9
    exact = [Displacement(name, 0.0, 0.5, 0.0, 0.0, 0.0, EXACT) for name in "ab"]
    component = component_of([*exact, Range("a", "b", 0.5, 3.0 + innovation, noise**0.5)], kernel=_core.CAUCHY)
    run = start_tracker(component, np.diag([0.0, 0.0, 0.0, 0.0, prior, 0.0])).run(component, 0.5)
    poses, covariance = run.graph_state(component)
    across, gain = np.array([0.0, -1.0, 0.0, 0.0, 1.0, 0.0]), prior / (prior + noise)
    share = (across @ poses.ravel() - 3.0) / (gain * innovation)
    assert len(run.levels()) == 1
    assert 0.1 < share < 0.95
    expected = prior * (1.0 - share * gain) + share * (1.0 - share) * (gain * innovation) ** 2
    assert across @ covariance @ across == pytest.approx(expected, rel=1e-3)


def test_the_second_mode_of_a_prior_joins_an_estimate_that_was_made_without_it():
    """The prior N(0, 0.1²) and one measurement of −0.3 ± 0.1 have given the estimate."""
    component, mode, odds = side_by_side(), -0.5, 0.1
    model = model_of([(-1, 0.0, 0.01, 0.0, 1.0, mode, odds)])
    covariance = np.diag([0.0] * 6 + [0.005])
    tracker = _core.Tracker(model, component, [NO_PARAMETERS] * 2, [0], [0, 0, 0, 0, 3, 0, -0.15], covariance, 0.0, 0.0)
    published_odds = np.sqrt(odds * np.exp((0.3**2 - (mode + 0.3) ** 2) / (2 * 0.02)))
    expected = np.average([-0.15, (mode - 0.3) / 2], weights=[1.0, published_odds])
    assert tracker.start().parameters()[1] == pytest.approx([expected])


def test_ranges_give_no_information_on_the_pose_of_the_team_in_the_world():
    rng, poses, measurements = np.random.default_rng(0), np.array([[0.0, 0.0, 0.0], [0.0, 3.0, 0.0]]), []
    for k in range(200):
        twists = np.array([[0.5, 0.0, 0.6 * np.sin(k / 9)], [0.7, 0.0, 0.5 * np.cos(k / 14)]])
        poses = se2.compose(poses, se2.exp(0.1 * twists))
        for name, (v, _, omega) in zip("ab", twists + rng.normal(0.0, 0.05, (2, 3)), strict=True):
            measurements.append(Odometry(name, k / 10, (k + 1) / 10, v, omega))
        distance = np.hypot(*(poses[0] - poses[1])[:2]) + rng.normal(0.0, 0.02)
        measurements.append(Range("a", "b", (k + 1) / 10, distance, 0.02))
    component = component_of(measurements, has_world=True)
    rigid = np.vstack([np.eye(3), [[1.0, 0.0, -3.0], [0.0, 1.0, 0.0], [0.0, 0.0, 1.0]]])
    headings = []
    for variance in (0.0, 0.04):
        start = rigid @ np.diag([0.0, 0.0, variance]) @ rigid.T + 1e-4 * np.eye(6)
        headings.append(start_tracker(component, start).run(component, 20.0).graph_state(component)[1][2, 2])
    assert headings[1] - headings[0] == pytest.approx(0.04, rel=0.01)


def test_a_resumed_tracker_equals_a_fresh_one_after_late_and_withdrawn_ranges():
    resumed, seen = start_tracker(side_by_side()), []
    early, later = Range("a", "b", 0.7, 3.2, 0.01), Range("b", "a", 1.2, 3.15, 0.01)
    for more, now in (((), 1.0), ((later,), 2.0), ((early, later), 2.0), ((early,), 1.5), ((early,), 2.0), ((), 2.0)):
        component = side_by_side(more)
        found, fresh = (each.run(component, now).graph_state(component) for each in (resumed, start_tracker(component)))
        for one, other in zip(found, fresh, strict=True):
            np.testing.assert_array_equal(one, other)
        seen.append(found[1].tobytes())
    assert len(set(seen)) == len(seen)


def test_the_tracker_extends_the_component_and_uses_its_measurements():
    component = side_by_side()
    run = start_tracker(component).run(component, 2.0)
    poses, _ = run.graph_state(component)
    np.testing.assert_allclose(se2.between(*poses), [0.0, 3.1, 0.0], atol=0.02)
    assert np.hypot(*(poses[1] - poses[0])[:2]) == pytest.approx(3.1, abs=0.005)
    assert run.window(component, 0.0).spans == [(0, 0, 5), (5, 0, 5)]


@pytest.mark.parametrize(
    "call",
    [
        lambda: start_tracker(side_by_side()).run(side_by_side(), 2.0).window(side_by_side(first=-1), 0.0),
        lambda: start_tracker(side_by_side(count=0)),
        lambda: start_tracker(side_by_side(), role=(False, [0] * 13, [-1])),
        lambda: start_tracker(side_by_side(), model=model_of(sources=2)),
        lambda: start_tracker(side_by_side(), np.eye(5)),
        lambda: start_tracker(_core.Component(True, np.ones(15), (0.0, 1.0))),
        lambda: start_tracker(side_by_side()).start().restart([True], []),
        lambda: model_of([(0, 1.0, 1.0, 0.0, 1.0, 0.0, 0.0)]),
    ],
)
def test_invalid_arguments_are_refused(call):
    with pytest.raises(ValueError, match=r"must|out of range|has no pose"):
        call()
