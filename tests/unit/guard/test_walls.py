"""A robot keeps 2σ from a mapped wall, and takes a narrower passage along its middle."""

from cmath import phase, rect
from dataclasses import replace
from math import cos

import numpy as np
import pytest

from dgorl import ClosedLoop, Configuration, ConfigurationError, Guard, Wheels
from dgorl.occupancy.walls import walls_of
from tests.support.guard_estimates import Base
from tests.support.site_maps import map_of

SQUARE = [(-2, -2), (2, -2), (2, 2), (-2, 2)]


def drive(base, walls, sigma, command, seconds):
    """Return the path among some walls, and the least distance from them. ``command`` gets a guard and an estimate."""
    guard, known, path, least = Guard(), walls_of(map_of(*walls)), [], np.inf
    for _ in range(round(10 * seconds)):
        outline = known.find_outline(np.array([base.position.real, base.position.imag]))
        estimate = base.estimate(walls=outline)
        base.step(
            *command(guard, replace(estimate, team_pose=replace(estimate.team_pose, covariance=sigma**2 * np.eye(3))))
        )
        path.append(base.position)
        least = min([least, *(abs(complex(*each) - base.position) for each in outline)])
    return np.array(path), least


def head_for(base, goal, method):
    def command(guard, estimate):
        if method == "go_to":
            return guard.go_to(estimate, goal.real, goal.imag, 0.5, frame="world")
        angle = phase(base.see(goal))
        return guard.filter(estimate, 0.5 * max(cos(angle), 0.0) * (abs(base.see(goal)) > 0.2), 2 * angle)

    return command


@pytest.mark.parametrize("method", ["filter", "go_to"])
@pytest.mark.parametrize("sigma", [0.05, 0.25])
@pytest.mark.parametrize("degrees", [8, 30, 60, 90])
def test_a_robot_keeps_its_margin_from_a_wall_at_any_angle(degrees, sigma, method):
    base = Base(2 + 4j, np.radians(degrees))
    goal = base.position + rect(15.0, base.heading)
    _, least = drive(base, [(0, 5, 20, 6)], sigma, head_for(base, goal, method), 20.0)
    assert least > 0.2 + 1.9 * sigma
    assert method == "go_to" or least < 0.45 + 2 * sigma


@pytest.mark.parametrize("degrees", [45, 55, 75])
def test_a_filter_only_brakes_for_a_wall_in_the_way(degrees):
    base = Base(2 + 3j, np.radians(degrees))
    drive(base, [(0, 5, 20, 6)], 0.1, lambda guard, estimate: guard.filter(estimate, 0.9, 0.0), 12.0)
    assert base.heading == np.radians(degrees)
    assert 4.4 < base.position.imag < 4.6


@pytest.mark.parametrize("method", ["filter", "go_to"])
@pytest.mark.parametrize(
    ("sigma", "aside", "depth"), [(0.15, 0.0, 0.2), (0.15, 0.15, 0.2), (0.25, -0.1, 0.2), (0.2, 0.1, 2)]
)
def test_a_passage_that_is_narrower_than_the_margin_is_crossed_along_its_middle(sigma, aside, depth, method):
    base = Base(complex(3, 5 + aside))
    walls = (5, 0, 5 + depth, 4.5), (5, 5.5, 5 + depth, 10)
    path, least = drive(base, walls, sigma, head_for(base, complex(9, 5 + aside), method), 50.0)
    assert path[-1].real > 8.5
    assert least > 0.38


@pytest.mark.parametrize(("speed", "deceleration"), [(1.0, 0.15), (2.5, 1.0), (4.0, 2.0)])
def test_a_robot_with_a_long_stopping_distance_learns_of_a_wall_in_time(speed, deceleration):
    bodies = {"default": {"speed": speed, "deceleration": deceleration}}
    settings = Configuration(site_map=map_of((18, 0, 20, 10)), bodies=bodies)
    wheels = Wheels(acceleration=deceleration, top_speed=speed)
    loop, guard = ClosedLoop({"r1": (1, 5, 0)}, settings, wheels=wheels, perfect=True, execution_noise=0.0), Guard()
    steps = list(loop.run(lambda own: guard.filter(own, speed, 0.0), 30.0))
    assert max(step.commands["r1"][0] for step in steps) == speed
    assert 17.5 < steps[-1].truth["r1"][0] < 17.8


def test_a_boundary_is_in_the_world_frame_unless_it_is_said_to_be_in_the_team_frame():
    estimate = Base().estimate()
    estimate = replace(estimate, team_pose=replace(estimate.team_pose, frame="r1/odom"))
    guard = Guard(boundary=SQUARE)
    assert guard.filter(estimate, 0.3, 0.0) == (0.0, 0.0)
    assert 'boundary_frame="team"' in guard.intervention.reason
    assert Guard(boundary=SQUARE, boundary_frame="team").filter(estimate, 0.3, 0.0) == (0.3, 0.0)
    with pytest.raises(ConfigurationError, match="boundary_frame must be"):
        Guard(boundary=SQUARE, boundary_frame="map")
