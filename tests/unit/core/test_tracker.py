"""The core's tracker: its derivatives, the merging of Gaussians, unobservable directions and its cache."""

import numpy as np
import pytest

from dgorl import Bearing, Displacement, Odometry, Range, Rssi, _core, se2
from dgorl.estimator.optimization.graph.marginalization import relative_covariance
from dgorl.estimator.sensors.noise import Noise
from dgorl.estimator.sensors.statistics import FilterStatistics
from dgorl.estimator.tracking.model import Role
from dgorl.estimator.tracking.priors import Prior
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
    model = model_of([[Prior(VARIANCE, mean=each)] for each in parameters], (SHIFT, SHIFT + 1, SHIFT + 2))
    roles = [Role(False, list(range(13 * k, 13 * k + 13)), [SHIFT + 3 + k]) for k in (0, 1)]
    tracker = _core.Tracker(model, component, roles, [0, 0, 0, 1, 5, 0.5], np.zeros((6, 6)), 0.0)
    known, values, _ = tracker.run(component, 3.0).parameters()
    changes = np.zeros(COUNT)
    changes[known] = values - parameters[known]
    return changes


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
    widening = (12 + innovation**2 / (prior + noise)) / 13
    across, gain = np.array([0.0, -1.0, 0.0, 0.0, 1.0, 0.0]), prior / (prior + widening * noise)
    share = (across @ poses.ravel() - 3.0) / (gain * innovation)
    assert len(run.odometry_noise()[0]) == 1
    assert 0.1 < share < 0.95
    expected = prior * (1.0 - share * gain) + share * (1.0 - share) * (gain * innovation) ** 2
    assert across @ covariance @ across == pytest.approx(expected, rel=1e-3)


def standing_pair(distance, sigma, **options):
    """Return two robots that stand 3 m apart, and measure one range."""
    exact = [Displacement(name, 0.0, 0.5, 0.0, 0.0, 0.0, EXACT) for name in "ab"]
    return component_of([*exact, Range("a", "b", 0.5, distance, sigma)], **options)


def distance_of(run, component):
    return float(np.hypot(*np.diff(run.graph_state(component)[0], axis=0)[0, :2]))


@pytest.mark.parametrize(("sigmas", "widening"), [(0.5, 1.0), (3.0, 13 / 5)])
def test_a_large_innovation_widens_the_noise_of_its_update(sigmas, widening):
    prior, noise = 0.01, 0.03
    component = standing_pair(3.0 + sigmas * 0.2, noise**0.5)
    tracker = start_tracker(component, np.diag([0.0, 0.0, 0.0, 0.0, prior, 0.0]), model_of(freedom=4.0))
    expected = 3.0 + sigmas * 0.2 * prior / (prior + widening * noise)
    assert distance_of(tracker.run(component, 0.5), component) == pytest.approx(expected, abs=1e-5)


def test_clutter_shortens_a_distance_and_widens_it_in_proportion():
    component = standing_pair(3.0, 1e-3)
    model = model_of(is_cluttered=True, clutter_bias=0.02, clutter_sigma=0.03)
    run = start_tracker(component, np.diag([0.0, 0.0, 0.0, 0.0, 100.0, 0.0]), model).run(component, 0.5)
    assert distance_of(run, component) == pytest.approx(3.0 * np.exp(-0.02), abs=1e-3)
    along = np.array([0.0, -1.0, 0.0, 0.0, 1.0, 0.0])
    assert along @ run.graph_state(component)[1] @ along == pytest.approx((0.03 * 3.0) ** 2, rel=0.05)
    assert Noise(*run.noise()[0]).clutter == pytest.approx((0.03 * 3.0) ** 2)


@pytest.mark.parametrize(("uncluttered_length_m", "is_step"), [(0.0, True), (4.0, False)])
def test_a_sudden_drop_in_clutter_is_a_step_of_the_nlos_bias_if_the_link_has_room_for_it(uncluttered_length_m, is_step):
    odometry = [Odometry(name, 0.0, 4.0, 0.5, 0.0) for name in "ab"]
    ranges = [
        Range("a", "b", k / 10, 3.0 * np.exp(FilterStatistics().clutter_bias) - 0.7 * (k > 20), 0.03)
        for k in range(1, 41)
    ]
    component = component_of([*odometry, *ranges])
    model = model_of(is_cluttered=True, can_be_blocked=True, uncluttered_length_m=uncluttered_length_m)
    run = start_tracker(component, model=model).run(component, 4.0)
    assert (abs(distance_of(run, component) - 3.0) < 0.03) == is_step


def test_the_nlos_bias_of_clutter_changes_with_travel():
    def sigma_after(speed):
        odometry = [Odometry(name, 0.0, 4.0, speed, 0.0) for name in "ab"]
        component = component_of([*odometry, *(Range("a", "b", k / 10, 3.0, 0.01) for k in range(1, 41))])
        model = model_of(is_cluttered=True, clutter_bias=0.0, clutter_sigma=0.1, clutter_travel_m=1.0)
        run = start_tracker(component, np.diag([0.0, 0.0, 0.0, 0.0, 100.0, 0.0]), model).run(component, 4.0)
        along = np.array([0.0, -1.0, 0.0, 0.0, 1.0, 0.0])
        return np.sqrt(along @ run.graph_state(component)[1] @ along)

    assert sigma_after(0.5) < 0.8 * sigma_after(0.05)  # Only a bias that changes can be averaged out.


def test_the_branches_of_a_range_have_a_total_probability_of_one():
    model, values = model_of(outlier_share=0.3, outlier_scale_m=0.05), np.arange(1.0, 5.0, 0.02)
    components = (standing_pair(value, 0.1, kernel=_core.CAUCHY) for value in values)
    densities = [start_tracker(each, np.zeros((6, 6)), model).score(each, 0.5)[1][0][2] for each in components]
    assert 0.02 * np.exp(densities).sum() == pytest.approx(1.0, abs=0.01)


def test_hypotheses_of_one_mode_are_not_tempered():
    component = side_by_side()
    shares, _ = start_tracker(component, model=model_of(odometry_models=(0.99, 0.01))).start().odometry_noise()
    assert shares == pytest.approx([0.99, 0.01])


def test_distinct_modes_are_tempered_once():
    """The second odometry model has another range offset, so the range puts its peer 1 m further away."""
    offsets, component = [Prior(1e-6), Prior(1e-6, mean=-1.0)], standing_pair(3.5, 0.01)
    model = model_of([offsets], (0, -1, -1), odometry_models=(0.99, 0.01), tempering=0.5)
    run = start_tracker(component, np.diag([0.0, 0.0, 0.0, 0.0, 1e3, 0.0]), model).run(component, 0.5)
    shares = [share for share, _ in run.publish(component)[1]]
    assert shares[0] / shares[1] == pytest.approx(99**0.5, rel=0.01)


def test_the_world_joins_every_hypothesis_and_leaves_the_relative_poses_alone():
    component, model = side_by_side(), model_of(odometry_models=(0.7, 0.3))
    run = start_tracker(component, model=model).run(component, 2.0).restart([True, True], []).start()
    poses, covariance = run.graph_state(component)
    T_world_track, anchored = np.array([40.0, -7.0, 1.0]), side_by_side(has_world=True, count=5)
    placed = se2.compose(T_world_track, poses)
    given = np.vstack([placed, placed[0] * (1, 1, 0)]).ravel()
    joined = run.join(model, anchored, [NO_PARAMETERS] * 2, given, 1e-2 * np.eye(3), [0, 1, -1], [], 0).start()
    new_poses, new_covariance = joined.graph_state(anchored)
    assert joined.odometry_noise()[0] == pytest.approx(run.odometry_noise()[0])
    np.testing.assert_allclose(new_poses[:2], placed, atol=1e-9)
    np.testing.assert_allclose(new_covariance[:3, :3], 1e-2 * np.eye(3), atol=1e-9)
    before, after = (
        relative_covariance(*each, 0, [1])[1] for each in ((poses, covariance), (new_poses, new_covariance))
    )
    np.testing.assert_allclose(after, before, atol=1e-9)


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
        start = np.pad(rigid @ np.diag([0.0, 0.0, variance]) @ rigid.T + 1e-4 * np.eye(6), (0, 3))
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


def join_pair(continued, anchor):
    component = side_by_side()
    arguments = model_of(), component, [NO_PARAMETERS] * 2, np.zeros(6), np.eye(3)
    return start_tracker(component).start().join(*arguments, continued, [], anchor)


@pytest.mark.parametrize(
    "call",
    [
        lambda: start_tracker(side_by_side()).run(side_by_side(), 2.0).window(side_by_side(first=-1), 0.0),
        lambda: start_tracker(side_by_side(count=0)),
        lambda: start_tracker(side_by_side(), role=Role(False, [0] * 13, [-1])),
        lambda: start_tracker(side_by_side(), model=model_of(sources=2)),
        lambda: start_tracker(side_by_side(), np.eye(5)),
        lambda: start_tracker(_core.Component(True, np.ones(15), (0.0, 1.0))),
        lambda: start_tracker(side_by_side()).start().restart([True], []),
        lambda: model_of([[Prior(1.0)]], parent=0),
        lambda: model_of([[Prior(1.0)]], odometry_models=(0.5, 0.5)),
        lambda: join_pair([0, 2], 0),
        lambda: join_pair([0, -1], 1),
        lambda: join_pair([0], 0),
    ],
)
def test_invalid_arguments_are_refused(call):
    with pytest.raises(ValueError, match=r"must|out of range|has no pose"):
        call()


def test_a_tracker_gives_the_same_bits_after_it_was_packed():
    component = side_by_side([Range("a", "b", 1.0, 3.05, 0.1)])
    root = np.random.default_rng(0).normal(size=(6, 6))
    kept, packed = (start_tracker(component, 1e-3 * root @ root.T) for _ in range(2))
    for now in (1.0, 2.0):
        packed.forget()
        packed.forget()
        for read in (lambda each: each.start(), lambda each, now=now: each.run(component, now)):
            for ours, theirs in zip(*(read(each).publish(component)[0] for each in (kept, packed)), strict=True):
                np.testing.assert_array_equal(ours, theirs)


def test_a_resumed_tracker_notices_that_a_range_was_replaced():
    resumed = start_tracker(side_by_side())
    for value in (3.2, 2.9):
        component = side_by_side([Range("a", "b", 0.7, value, 0.01)])
        found, fresh = (each.run(component, 1.5).graph_state(component) for each in (resumed, start_tracker(component)))
        np.testing.assert_array_equal(found[0], fresh[0])


def test_the_noise_of_a_step_follows_the_heading():
    """Robot b faces 45° to the left, and only its forward motion is uncertain."""
    forward = (0.04, 0.0, 0.0, 1e-10, 0.0, 1e-10)
    steps = [Displacement("a", 0.0, 0.5, 0.0, 0.0, 0.0, EXACT), Displacement("b", 0.0, 0.5, 0.2, 0.0, 0.0, forward)]
    component = component_of(steps)
    tracker = _core.Tracker(model_of(), component, [NO_PARAMETERS] * 2, [0, 0, 0, 0, 3, np.pi / 4], np.zeros((6, 6)), 0)
    _, covariance = relative_covariance(*tracker.run(component, 0.5).graph_state(component), 0, [1])
    np.testing.assert_allclose(covariance[:2, :2], np.diag([0.04, 0.0]), atol=1e-4)


@pytest.mark.parametrize(("distance", "left_out"), [(3.0, 0), (4.0, 1)])
def test_a_blocked_range_is_left_out_of_the_factor_graph(distance, left_out):
    component = standing_pair(distance, 0.05)
    tracker = start_tracker(component, np.zeros((6, 6)), model_of(can_be_blocked=True))
    assert len(tracker.run(component, 0.5).left_out()) == left_out


@pytest.mark.parametrize("heading", [2.0, -2.5])
def test_a_large_team_finds_the_unknown_heading_of_a_parked_robot_that_drives_off(heading):
    """Only a robot that has links is split, so it first stands for 1 s."""
    names = "abcdefghijklmn"
    poses = np.array([[6.0 * np.cos(k), 6.0 * np.sin(k), 0.0] for k in range(len(names))])
    poses[-1] = 0.0
    velocity = 0.5 * np.array([np.cos(heading), np.sin(heading)])
    measurements = []
    for stamp in np.arange(0.5, 6.5, 0.5).tolist():
        measurements += [Odometry(name, stamp - 0.5, stamp, 0.5 * (name == "n" and stamp > 1), 0.0) for name in names]
        distances = np.hypot(*(poses[:3, :2] - max(stamp - 1, 0) * velocity).T).tolist()
        measurements += [Range(name, "n", stamp, each, 0.05) for name, each in zip("abc", distances, strict=True)]
    component = component_of(measurements, kernel=_core.CAUCHY)
    covariance = np.diag([1e-6] * (poses.size - 1) + [3.0])
    tracker = _core.Tracker(model_of(), component, [NO_PARAMETERS] * len(names), poses.ravel(), covariance, 0.0)
    found, _ = tracker.run(component, 6.0).graph_state(component)
    assert se2.between(found[0], found[-1]) == pytest.approx(se2.between(poses[0], [*5 * velocity, heading]), abs=0.1)


def test_successive_ranges_do_not_average_out_their_linearization_error():
    """The middle robot of a column is uncertain across it. Forty independent errors would leave a fortieth."""
    across = 0.16
    odometry = [Odometry(name, 0.0, 2.0, 0.0, 0.0) for name in "abc"]
    ranges = [Range("b", end, k / 10, 3.0, 1e-3) for k in range(1, 21) for end in "ac"]
    component = component_of([*odometry, *ranges])
    poses = np.array([0.0, 0.0, 0.0, 0.0, 3.0, 0.0, 0.0, 6.0, 0.0])
    covariance = np.diag([0.0, 0.0, 0.0, across, 1.0, 0.0, 0.0, 0.0, 0.0])
    roles = [NO_PARAMETERS._replace(robot=k) for k in range(3)]
    run = _core.Tracker(model_of(), component, roles, poses, covariance, 0.0).run(component, 2.0)
    along = np.array([0.0, -0.5, 0.0, 0.0, 1.0, 0.0, 0.0, -0.5, 0.0])
    second_order = 2 * (across / (2 * 3.0)) ** 2
    assert second_order / 8 < along @ run.graph_state(component)[1] @ along < second_order


def slow_variance_found(usual, hidden_slow_factor):
    """Return the slow variance that two driving robots assume after a minute of ranges that waver by 5 cm."""
    odometry = [Odometry(name, t, t + 1.0, 0.05, 0.0) for t in np.arange(60.0) for name in "ab"]
    ranges = [Range("a", "b", t, 3.0 + 0.1 * (t % 2.0 < 1.0), 0.01) for t in np.arange(0.25, 60.0, 0.25)]
    component = component_of([*odometry, *ranges])
    model = model_of(slow=(0.005, usual), hidden_slow_factor=hidden_slow_factor)
    run = start_tracker(component, np.zeros((6, 6)), model).run(component, 59.0)
    return Noise(*run.noise()[0]).slow


def test_a_slow_error_is_assumed_to_be_partly_hidden_only_while_it_is_below_the_usual_one():
    plain = slow_variance_found(1.0, 1.0)
    assert slow_variance_found(1.0, 2.0) > 1.3 * plain
    assert slow_variance_found(plain / 2, 2.0) == pytest.approx(plain, rel=0.01)


def bearing_sigma_after_a_bend(follows_road):
    """Return the σ of the bearing between two robots, 6 m apart, whose common heading was uncertain by 0.1 rad.

    Both turn by 0.6 rad on a radius of 200 m, so their velocities hardly differ.
    """
    radius = 200.0
    speed = 4.0
    seconds = 30.0
    ahead = se2.exp(np.array([6.0, 0.0, 6.0 / radius if follows_road else 0.0]))
    ranges = [Range("a", "b", t, float(np.hypot(*ahead[:2])), 0.05) for t in np.arange(0.25, seconds, 0.25)]
    step = se2.exp(np.array([speed, 0.0, speed / radius])).tolist()
    stated = (1e-4, 0.0, 0.0, 2e-3, 0.0, 1e-10)
    odometry = [Displacement(name, t, t + 1.0, *step, stated) for t in np.arange(seconds) for name in "ab"]
    component = component_of([*odometry, *ranges])
    headings = np.array([0.0, 0.0, 0.1, 0.0, 0.0, 0.1])
    poses = np.concatenate([np.zeros(3), ahead])
    tracker = _core.Tracker(model_of(), component, [NO_PARAMETERS] * 2, poses, np.outer(headings, headings), 0.0)
    found, covariance = relative_covariance(*tracker.run(component, seconds).graph_state(component), 0, [1])
    across = se2.between(found[0] * (0, 0, 1), np.array([-found[0, 1], found[0, 0], 0.0]))[:2]
    return (across @ covariance[:2, :2] @ across) ** 0.5 / (across @ across)


def test_a_gentle_bend_shows_the_bearing_in_a_column_but_not_in_a_formation_that_keeps_its_direction():
    assert bearing_sigma_after_a_bend(follows_road=False) > 0.1
    assert bearing_sigma_after_a_bend(follows_road=True) < 0.07
