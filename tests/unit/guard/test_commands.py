"""What the base gets: a finite command within its body's limits, which its wheels follow."""

from cmath import phase, rect
from dataclasses import replace
from math import cos, hypot

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl import Body, ClosedLoop, Configuration, FreshData, Group, Guard, Maneuver, Permit, Progress, StopReason
from dgorl.estimate import NO_DATA_ESTIMATE
from tests.support.guard_estimates import STEP_S, Base, tracked

numbers = st.floats() | st.floats(-5.0, 5.0) | st.sampled_from([5e-324, 1e-300, 2e-9, 1.7e308])


@settings(max_examples=150)
@given(st.lists(st.tuples(numbers, numbers, numbers), min_size=1, max_size=4), st.booleans(), st.sampled_from([0, 0.8]))
def test_every_command_is_finite_and_within_the_limits_of_the_body(wishes, is_group, turning_radius):
    bodies = {"default": Body(speed=0.3, turn_rate=0.4, turning_radius=turning_radius)}
    for method in ("filter", "filter_velocity", "go_to", "go_to_velocity"):
        guard, base = Guard(), Base()
        guard.declare(*[Group("r1", {"r2": (0.0, 1.5)})] * is_group)
        for wish in wishes:
            estimate = base.estimate({"r2": tracked(0.0, 1.5)}, bodies=bodies)
            command = getattr(guard, method)(estimate, *wish[: 3 if "go_to" in method else 2])
            *velocity, omega = (*command, 0.0) if method == "filter_velocity" else command
            assert hypot(*velocity) <= 0.3 + 1e-12
            assert abs(omega) <= 0.4
            assert abs(guard.filter_climb(estimate, wish[2])) <= 0.3
            base.now += 0.9


def test_a_command_above_the_speed_keeps_its_curve_and_names_the_setting():
    guard = Guard()
    assert guard.filter(Base().estimate(bodies={"r1": Body(speed=0.5)}), 2.0, 1.0) == (0.5, 0.25)
    assert guard.intervention.cause == "body"
    assert "`speed` of 0.5" in guard.intervention.reason


def test_a_closed_loop_shows_a_command_above_the_stated_limits():
    loop = ClosedLoop({"r1": (0, 0, 0)}, Configuration(bodies={"r1": {"speed": 0.2, "turn_rate": 0.1}}), perfect=True)
    *_, last = loop.run(lambda _: (0.8, 0.5), 2.0)
    assert last.estimates["r1"].twist == pytest.approx((0.8, 0.0, 0.5), rel=0.3, abs=1e-6)


@pytest.mark.parametrize("sideways", [False, True])
@pytest.mark.parametrize("delay_steps", [0, 4, 10, 16])
@pytest.mark.parametrize("goal", [3 + 1j, -0.5 + 0.2j])
def test_a_robot_stands_once_it_has_arrived(goal, delay_steps, sideways):
    guard, base, places = Guard(), Base(delay_steps=delay_steps), []
    for _ in range(450):
        go = guard.go_to_velocity if sideways else guard.go_to
        *velocity, omega = go(base.estimate(), goal.real, goal.imag, 0.8, frame="world")
        if places or guard.progress is Progress.ARRIVED:
            places.append(base.position)
        base.step(complex(*velocity), omega)
    assert np.abs(np.diff(places)).sum() < 0.03
    assert abs(places[0] - goal) < 0.1


@pytest.mark.parametrize("dead_band", [0.2, 0.3, 0.4])
def test_short_moves_overcome_a_dead_band_above_the_speed_of_the_permit(dead_band):
    guard, base = Guard(), Base(dead_band=dead_band)
    permit = Permit(StopReason.NONE, "", 0.15, 99.0, None, ())
    for _ in range(400):
        base.step(*guard.filter(base.estimate(permit=permit), 0.5, 0.0))
    assert 1.0 < base.position.real < 0.15 * base.now


def test_a_slow_maneuver_overcomes_a_dead_band():
    guard, base = Guard(), Base(dead_band=0.3)
    for _ in range(300):
        estimate = base.estimate({"r2": NO_DATA_ESTIMATE}, maneuvers={"r1": Maneuver(0.2, 0.0, 1.0)})
        base.step(*guard.go_to(estimate, 1.0, 0.0, 0.5, frame="r2"))
    assert 1.0 < base.position.real < 0.2 * base.now


@pytest.mark.parametrize("apart", [0.9, 1.2])
def test_two_robots_that_cannot_reverse_cross_each_others_routes(apart):
    bases = [Base(side * apart / 2 * 1j, reverses=False) for side in (1, -1)]
    guards, goals = [Guard(), Guard()], [4 - 3j, 4 + 3j]
    while any(abs(base.position - goal) > 0.3 for base, goal in zip(bases, goals, strict=True)):
        for own, other, guard, goal in zip(bases, bases[::-1], guards, goals, strict=True):
            peer = own.track(other.position, other.velocity * rect(1.0, other.heading), other.heading)
            angle = phase(own.see(goal))
            wanted = 0.3 * max(cos(angle), 0.0) * (abs(own.see(goal)) > 0.2), np.clip(2.5 * angle, -1.5, 1.5)
            own.step(*guard.filter(own.estimate({"r2": peer}), *wanted))
        assert abs(bases[0].position - bases[1].position) > 0.5
        assert bases[0].now < 35.0


@pytest.mark.parametrize("slips", [False, True])
@pytest.mark.parametrize("speed", [0.12, 0.5, -0.3])
def test_a_robot_that_pushes_without_advancing_backs_off_and_tries_again_later(speed, slips):
    guard, base, pushed_s, gaps = Guard(), Base(), [], []
    for _ in range(round((1.0 / abs(speed) + 11.0) / STEP_S)):
        estimate = base.estimate()
        if abs(base.position) > 1.0 - 1e-9:
            wheels = FreshData(twist=estimate.twist if slips else (0.0, 0.0, 0.0))
            estimate = replace(estimate, twist=(0.0, 0.0, 0.0), fresh={"r1": wheels}, stalled=slips)
        v, _ = guard.filter(estimate, speed, 0.0)
        base.step(v)
        if abs(base.position) > 1.0:
            base.position /= abs(base.position)
            pushed_s.append(STEP_S)
        gaps.append(1.0 - abs(base.position))
    assert 1.0 < sum(pushed_s) < 3.0
    assert gaps[-1] > 0.1
    assert guard.intervention.cause == "contact"
    for _ in range(200):
        base.step(*guard.filter(base.estimate(), speed, 0.0))
    assert abs(base.position) > 2.0
