"""The shortcuts that skip an obstacle never skip one that matters."""

from cmath import rect
from random import Random

import numpy as np

from dgorl import InterventionCause
from dgorl.guard.obstacles import Brakes, Obstacle, find_speed_limits, select_limiting


def draw_obstacles(random, count):
    for _ in range(count):
        ray = rect(1.0, random.uniform(-3.2, 3.2))
        velocity = random.choice([0j, rect(random.uniform(0.0, 1.0), random.uniform(-3.2, 3.2))])
        cause = random.choice([InterventionCause.PEER, InterventionCause.UNLOCATED_PEER])
        variance = random.choice([0.0, 0.01, 0.2, 3.0])
        yield Obstacle.at(cause, "r2", random.uniform(0.2, 5.0), 0.6, ray, variance, velocity, random.uniform(0.0, 0.7))


def test_no_sample_of_an_obstacle_that_is_clear_of_a_path_comes_near_it():
    path = np.linspace(0.1, 1.5, 10) * np.exp(0.3j)
    clear = [each for each in draw_obstacles(Random(0), 500) if each.is_clear_of(path.tolist(), 1.5)]
    assert 50 < len(clear) < 450
    for each in clear:
        positions, velocities = each.sample()
        later = positions + velocities * np.linspace(0.0, 1.5, 7)[:, None]
        assert np.abs(later[..., None] - path).min() > each.radius


def test_the_obstacles_that_are_not_limiting_allow_the_speed_in_every_direction():
    brakes = Brakes(1.0, 0.3)
    obstacles = list(draw_obstacles(Random(0), 200))
    limiting = select_limiting(obstacles, brakes, 0.5)
    assert 10 < len(limiting) < 190
    others = [each for each in obstacles if each not in limiting]
    assert find_speed_limits(others, brakes, 1 + 0j, 10.0).min() >= 0.5
