"""The guard drives each body within its limits, and keeps the distance that two bodies need."""

from cmath import phase, rect
from dataclasses import replace
from math import hypot, pi

import numpy as np
import pytest

from dgorl import Body, ClosedLoop, Configuration, ConfigurationError, Guard, Localizer, Progress
from dgorl.estimator.output.fresh_data import _Link, _merge
from tests.support.guard_estimates import STEP_S, Base, estimate_of, tracked


def drive_car(goal, radius, peers=(), seconds=60.0, *, filters=False, **options):
    """Return the guard, the base, and the least distance to a parked peer."""
    guard, base, closest = Guard(), Base(**options), np.inf
    bodies = {"default": Body(turning_radius=radius)}
    for _ in range(round(seconds / STEP_S)):
        estimate = base.estimate({f"p{k}": base.track(at) for k, at in enumerate(peers)}, bodies=bodies)
        seen = base.see(goal)
        if filters:
            wanted = 0.5 * (abs(seen) > 0.5)
            v, omega = guard.filter(estimate, wanted, wanted * np.clip(2 * phase(seen), -1, 1) / radius)
        else:
            v, omega = guard.go_to(estimate, seen.real, seen.imag, 0.5)
        assert abs(omega) <= abs(v) / radius + 1e-9
        base.step(v, np.clip(omega, -abs(base.velocity) / radius, abs(base.velocity) / radius))
        closest = min([closest, *(abs(base.see(at)) for at in peers)])
    return guard, base, closest


@pytest.mark.parametrize("radius", [0.4, 1.0, 2.0])
@pytest.mark.parametrize("goal", [4, 3j, -4, 0.6j, -0.5, 0.5 - 0.5j, -1 + 1j])
def test_a_car_reaches_any_goal_without_turning_on_the_spot(goal, radius):
    guard, base, _ = drive_car(complex(goal), radius)
    assert guard.progress is Progress.ARRIVED
    assert abs(base.position - goal) < 0.15


def test_a_car_that_cannot_reverse_loops_to_a_goal_beside_it():
    guard, _, _ = drive_car(0.8j, 1.0, reverses=False)
    assert guard.progress is Progress.ARRIVED


@pytest.mark.parametrize("filters", [False, True])
@pytest.mark.parametrize("radius", [0.5, 1.0, 1.5])
@pytest.mark.parametrize("peer", [3, 3 + 0.2j, 0.9, 1.2 - 0.3j, 0.55j])
def test_a_car_passes_a_parked_peer(peer, radius, filters):
    _, base, closest = drive_car(7 + 0j, radius, [complex(peer)], filters=filters)
    assert abs(base.position - 7) < 0.6
    assert closest > 0.5


def stopping_distance(guard, bodies):
    """Return the distance at which a robot stops before a peer that stands on its goal."""
    base = Base()
    for _ in range(200):
        base.step(*guard.go_to(base.estimate({"r2": base.track(5 + 0j)}, bodies=bodies), 0.0, 0.0, 0.5, frame="r2"))
    return abs(base.position - 5)


@pytest.mark.parametrize(
    ("arguments", "own", "other", "contact"),
    [
        ({}, 0.5, 0.9, 1.4),
        ({}, 0.5, None, 1.0),
        ({}, 0.05, 0.05, 0.1),
        ({"radius": 0.3}, 0.5, 0.9, 1.2),
        ({"radius": 0.1}, None, None, 0.2),
        ({"peer_radius": 0.6}, None, 0.3, 0.8),
    ],
)
def test_the_distance_follows_from_both_bodies(arguments, own, other, contact):
    usual = stopping_distance(Guard(), {}) - 0.4
    found = stopping_distance(Guard(**arguments), {"r1": Body(own), "r2": Body(other)})
    assert found == pytest.approx(contact + usual, abs=0.06)


def test_weak_brakes_in_the_settings_slow_the_approach():
    def speed(**body):
        return Guard().filter(estimate_of(0.0, {"r2": tracked(2.0, 0.0)}, bodies={"r1": Body(**body)}), 1.0, 0.0)[0]

    assert speed(deceleration=0.1) < 0.6 * speed()


def fly_over(believed_z, true_z, z_sigma=0.05, height=0.5):
    """Return the largest detour and the least distance in space of a drone that crosses above a peer."""
    guard, base, widest, closest = Guard(), Base(), 0.0, np.inf
    for _ in range(200):
        seen = base.see(3 + 0j)
        slant = hypot(abs(seen), true_z)
        peer = replace(base.track(3 + 0j), z=believed_z, z_sigma=z_sigma)
        rows = [(0.0, slant + 1e-6 * base.now, 0)]
        fresh = {"r2": _Link(1.0, 0.0, believed_z, 0.0).describe(_merge([rows], 4), 0.0, (0.0, 0.0, 0.0), 0.0)}
        goal = base.see(6 + 0j)
        estimate = base.estimate({"r2": peer}, fresh, bodies={"r2": Body(height=height, climbs=False)})
        vx, vy, _ = guard.go_to_velocity(estimate, goal.real, goal.imag, 1.0)
        base.step(complex(vx, vy))
        widest, closest = max(widest, abs(base.position.imag)), min(closest, slant)
    assert guard.progress is Progress.ARRIVED
    return widest, closest


@pytest.mark.parametrize("z", [-1.5, 1.5])
def test_a_drone_passes_over_or_under_a_peer_whose_height_is_known(z):
    assert fly_over(z, z)[0] < 0.01


@pytest.mark.parametrize("changes", [{"z_sigma": 0.5}, {"height": 1.4}])
def test_it_flies_around_a_peer_that_may_reach_its_level(changes):
    assert fly_over(-1.5, -1.5, **changes)[0] > 0.5


def test_the_range_protects_a_drone_whose_height_is_wrong():
    assert fly_over(-2.0, 0.0)[1] > 0.45


@pytest.mark.parametrize(("frame", "expected"), [("world", 2.0), ("r2", 2.5)])
def test_a_drone_climbs_to_the_height_of_its_goal(frame, expected):
    guard, base, z, seen = Guard(), Base(), 0.0, []
    for _ in range(150):
        estimate = base.estimate({"r2": replace(base.track(5 + 0j), z=0.5 - z, z_sigma=0.05)})
        estimate = replace(estimate, team_pose=replace(estimate.team_pose, z=z, z_sigma=0.05))
        guard.go_to_velocity(estimate, 0.0, 0.0, 0.5)
        z += STEP_S * guard.climb_to(estimate, 2.0, 0.5, frame=frame)
        seen.append(guard.progress)
        base.step(0.0)
    assert z == pytest.approx(expected, abs=0.06)
    assert (seen[0], seen[-1]) == (Progress.DRIVING, Progress.ARRIVED)


def test_a_height_that_is_unknown_gives_no_climb():
    guard, estimate = Guard(), Base().estimate()
    guard.go_to_velocity(estimate, 0.0, 0.0, 0.5)
    assert guard.climb_to(estimate, 2.0, 0.5, frame="world") == 0.0
    assert guard.progress is Progress.NO_POSE


def test_the_settings_reach_the_estimate_and_the_odometry_type_gives_the_defaults():
    types = {"default": "differential", "car": "ackermann", "omni": "omnidirectional", "anna": "none"}
    stated = {"default": {"radius": 0.3, "speed": 0.7}, "car": {"radius": 0.6}}
    bodies = Localizer("r1", Configuration(odometry=types, bodies=stated)).update(0.0).bodies
    usual = Body(0.3, speed=0.7, climbs=False)
    assert bodies == {
        "default": usual,
        "car": usual._replace(radius=0.6, turning_radius=1.0),
        "omni": usual._replace(sideways=True),
        "anna": Body(height=2.0, speed=2.0, sideways=True),
    }


@pytest.mark.parametrize(
    ("bodies", "words"),
    [
        ({"radius": 0.3}, "must be a mapping, as in"),
        ({"r1": {"raduis": 0.3}}, "radius"),
        ({"r1": {"radius": 30}}, "at most 5"),
        ({"r1": {"speed": 0}}, "positive"),
        ({"r1": {"sideways": 0.5}}, "true or false"),
    ],
)
def test_a_body_that_no_robot_has_is_refused(bodies, words):
    with pytest.raises(ConfigurationError, match=words):
        Configuration(bodies=bodies)


@pytest.mark.long
def test_a_car_a_large_robot_and_an_omnidirectional_one_swap_their_places():
    starts = {name: rect(3.0, 2 * pi * k / 3) for k, name in enumerate(("car", "large", "omni"))}
    types = {"car": "ackermann", "large": "differential", "omni": "omnidirectional"}
    configuration = Configuration(odometry=types, bodies={"large": {"radius": 0.5}})
    poses = {name: (at.real, at.imag, phase(-at)) for name, at in starts.items()}
    guards = {name: Guard() for name in starts}

    def steer(estimate):
        guard, goal = guards[estimate.robot], -starts[estimate.robot]
        go = guard.go_to_velocity if estimate.robot == "omni" else guard.go_to
        return go(estimate, goal.real, goal.imag, 0.5, frame="world")

    *_, last = ClosedLoop(poses, configuration, known_starts=True).run(steer, 45.0)
    assert last.contacts == 0
    assert max(abs(complex(*last.truth[name][:2]) + at) for name, at in starts.items()) < 0.8


def test_a_prediction_before_the_first_update_has_the_bodies_too():
    localizer = Localizer("r1", Configuration(bodies={"r1": {"radius": 0.6}}))
    assert localizer.predict(0.1).bodies["r1"].radius == 0.6


@pytest.mark.parametrize("perfect", [False, True])
def test_a_body_of_an_unknown_robot_is_reported(perfect):
    loop = ClosedLoop({"r1": (0, 0, 0)}, Configuration(bodies={"R1": {"radius": 0.6}}), perfect=perfect)
    with pytest.warns(UserWarning, match="`bodies` names .R1."):
        next(loop.run(lambda _: (0.0, 0.0)))


@pytest.mark.parametrize("goal", [4 + 1j, 3j, -1 + 1j])
def test_a_car_with_late_commands_settles_at_its_goal(goal):
    guard, base, _ = drive_car(goal, 1.0, seconds=40.0, delay_steps=5)
    assert guard.progress is Progress.ARRIVED
    assert abs(base.position - goal) < 0.3


def test_a_car_that_is_braked_to_a_stop_is_not_asked_to_turn():
    estimate = estimate_of(bodies={"default": Body(turning_radius=1.0)})
    assert Guard().filter(estimate, 0.5, 0.4, points=[(0.3, 0.0)]) == (0.0, 0.0)


@pytest.mark.parametrize(
    ("bodies", "fastest"), [({}, 0.5), ({"r2": {"speed": 0.2}}, 0.2), ({"r2": {"radius": 1.45}}, 0.0)]
)
def test_maneuvers_keep_to_the_speeds_and_the_sizes_of_the_bodies(bodies, fastest):
    loop = ClosedLoop({"r1": (0, 0, 0), "r2": (3, 0, 2)}, Configuration(bodies=bodies), ideal_radios=True)
    steps = list(loop.run(lambda _: (0.0, 0.0), 4.0))
    assert max(abs(each.v) for each in steps[-1].estimates["r1"].maneuvers.values()) == pytest.approx(fastest, abs=0.05)


def test_a_drone_does_not_sink_into_a_located_peer_to_which_it_has_no_range():
    guard = Guard()
    estimate = Base().estimate({"r2": replace(tracked(0.1, 0.0), z=-0.9, z_sigma=0.05)})
    guard.filter_velocity(estimate, 0.0, 0.0)
    assert guard.filter_climb(estimate, -1.0) == 0.0
    assert guard.filter_climb(estimate, 1.0) == 1.0
