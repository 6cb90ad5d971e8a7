"""The points of a sonar, a lidar or a depth camera: one more never allows more speed, and hidden ones still count."""

from cmath import rect
from math import inf, nan, tau

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl import Body, Group, Guard, Progress
from tests.support.guard_estimates import STEP_S, Base, tracked

CRATE = [complex(3.0, y) for y in np.linspace(-0.5, 0.5, 41)]


def rows(points):
    return [(each.real, each.imag) for each in points]


def disc(center, radius=0.2):
    return [center + rect(radius, tau * k / 24) for k in range(24)]


def drive(guard, base, sense, seconds, speed=0.5):
    """Drive straight ahead. ``sense`` gets the base, and returns the points in its frame."""
    for _ in range(round(seconds / STEP_S)):
        base.step(*guard.filter(base.estimate(), speed, 0.0, points=rows(sense(base))))


points = st.builds(rect, st.floats(0.0, 2.0), st.floats(-4.0, 4.0)) | st.sampled_from([0j, complex(nan), complex(inf)])
scans = st.lists(points, max_size=6)


@settings(max_examples=150)
@given(st.lists(st.tuples(scans, scans, st.floats(-0.6, 0.6)), min_size=1, max_size=6), st.floats(-4.0, 4.0))
def test_more_points_never_allow_more_speed(steps, course):
    base, wanted = Base(), rect(0.8, course)
    fewer, more = (Guard(), Guard()), (Guard(), Guard())
    for common, extra, speed in steps:
        speeds = []
        for (wheeled, sideways), scan in ((fewer, common), (more, common + extra)):
            v, _ = wheeled.filter(base.estimate(), wanted.real, 0.0, points=rows(scan))
            velocity = sideways.filter_velocity(base.estimate(), wanted.real, wanted.imag, points=rows(scan))
            speeds.append(np.array([abs(v), np.hypot(*velocity)]))
            wheeled._lookout.response.note_command(complex(speed), 0.0)  # Both must measure the same base.
            sideways._lookout.response.note_command(complex(speed), None)
        assert (speeds[1] <= speeds[0] + 1e-9).all()
        base.step(speed, speed)


@pytest.mark.parametrize("echo", [0j, -0.1 + 0j, 0.2 + 0j, 0.15j, 0.23j, -0.25 + 0j, 1e300 + 0j])
def test_a_stray_echo_hides_no_obstacle_and_does_not_hold_the_robot(echo):
    base = Base()
    drive(Guard(), base, lambda base: [echo * (base.now < 0.1 or abs(echo) < 0.21), base.see(2 + 0.15j)], 25.0)
    assert 1.5 < base.position.real < 1.8


@pytest.mark.parametrize(("nearest", "speed"), [(0.35, 0.5), (0.45, 0.2), (0.6, 1.0), (1.0, 0.5)])
def test_a_robot_waits_before_what_has_entered_its_blind_zone(nearest, speed):
    def camera(base):
        return [each for each in map(base.see, CRATE) if abs(each) > nearest and abs(np.angle(each)) < 0.6]

    guard, base = Guard(), Base()
    drive(guard, base, camera, 55.0, speed)
    assert 2.6 < base.position.real < 2.75
    assert guard.intervention.cause == "point"


def test_a_stray_echo_does_not_clear_a_post_in_the_blind_zone():
    def camera(base):
        post = [each for each in [base.see(3 + 0j)] if abs(each) > 0.5]
        return post + [0.3 + 0j] * (15.0 < base.now < 15.4)

    base = Base()
    drive(Guard(), base, camera, 30.0)
    assert 2.6 < base.position.real < 2.75


def test_that_wait_ends_at_a_harmless_speed():
    guard, base, fastest = Guard(), Base(), 0.0
    drive(guard, base, lambda base: [each for each in map(base.see, CRATE) if base.position.real < 2.5], 20.0)
    while base.position.real < 2.85:
        drive(guard, base, lambda _: [], STEP_S)
        fastest = max(fastest, abs(base.velocity))
        assert base.now < 75.0
    assert fastest <= 0.15


@pytest.mark.parametrize("pace", [0.5, 1.0, 100.0])
@pytest.mark.parametrize(
    ("parts", "radius"), [([2 + 0j], 0.2), ([2.02 + 0.1j, 2.02 - 0.1j], 0.06), ([2.1 - 0.13j], 0.3)]
)
def test_a_robot_goes_on_soon_after_a_person_has_stepped_aside(parts, radius, pace):
    def lidar(base):
        centers = [base.see(each + 1j * pace * max(base.now - 12.0, 0.0)) for each in parts]
        return [at for center in centers for at in disc(center, radius) if abs(at) ** 2 + radius**2 <= abs(center) ** 2]

    guard, base = Guard(), Base()
    drive(guard, base, lidar, 12.0)
    assert base.position.real < 1.7
    drive(guard, base, lidar, 8.0)
    assert base.position.real > 2.5


@pytest.mark.parametrize("delay_steps", [6, 12, 18])
def test_a_slow_base_stops_before_a_point_despite_its_earlier_commands(delay_steps):
    base = Base(delay_steps=delay_steps)
    drive(Guard(), base, lambda base: [base.see(8 + 0j)], 25.0, 1.0)
    assert base.position.real == pytest.approx(7.68, abs=0.05)


def test_a_person_who_crosses_leaves_no_lasting_trail():
    guard, base = Guard(), Base()
    drive(guard, base, lambda base: map(base.see, disc(complex(1.5, base.now - 1.5))), 12.0)
    assert base.position.real > 2.5


def test_a_located_peer_leaves_no_trail():
    guard, base = Guard(), Base(velocity=0.3)
    for k in range(30):
        place = 1.8 + 0j if k < 20 else 9j
        estimate = base.estimate({"r2": base.track(place)})
        guard.filter(estimate, 0.3, 0.0, points=rows(map(base.see, disc(place))))
        base.step(0.3)
    assert guard.filter(base.estimate(), 1.0, 0.0)[0] == 1.0


def test_a_robot_with_one_sonar_passes_what_it_has_measured():
    guard, base = Guard(), Base()
    while guard.progress is not Progress.ARRIVED:
        seen = [base.see(each) for each in CRATE]
        echo = min((abs(each) for each in seen if abs(np.angle(each)) < 0.2), default=inf)
        base.step(*guard.go_to(base.estimate(), 5.0, 0.0, 0.5, frame="world", points=[(echo, 0.0)]))
        assert min(map(abs, seen)) > 0.2
        assert base.now < 60.0


@pytest.mark.parametrize("radius", [0.2, 0.4])
def test_a_member_is_no_obstacle_to_its_group_but_a_post_beside_it_is(radius):
    def speed(points):
        guard, base = Guard(), Base()
        guard.declare(Group("r1", {"r2": (0.0, 2.0)}))
        for _ in range(40):
            estimate = base.estimate({"r2": tracked(0.0, 2.0)}, bodies={"r2": Body(radius)})
            v, _ = guard.filter(estimate, 0.3, 0.0, points=rows(points))
            base.now += STEP_S
        return v

    assert speed(disc(2j, radius)) == pytest.approx(0.3)
    assert speed([*disc(2j, radius), 0.1 + 1j]) == 0.0


def test_a_dense_image_limits_the_robot_as_its_nearest_points_do():
    dense = np.random.default_rng(0).uniform((0.6, -2.0), (4.0, 2.0), (100_000, 2))
    line = rows(0.6 + 1j * np.linspace(-2.0, 2.0, 400))
    speeds = [Guard().filter(Base().estimate(), 1.0, 0.0, points=each)[0] for each in (dense, line)]
    assert speeds[0] == pytest.approx(speeds[1], abs=0.02)
    assert speeds[0] < 0.3
