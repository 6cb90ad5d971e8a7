"""Perimeter surveillance: the living robots divide a fence among them, and each walks its stretch up and down."""

from itertools import pairwise

import numpy as np

from dgorl import Estimate, Guard, Progress

# The corners as x + iy, in the team frame, which begins where r1 was switched on
CORNERS = [-2 - 7j, 21 - 7j, 21 + 7j, -2 + 7j, -2 - 7j]
POSTS = np.concatenate([np.linspace(a, b, round(abs(b - a)), endpoint=False) for a, b in pairwise(CORNERS)])
REACH = 0.45  # A post is checked once the robot has come this close, in meters.
SPEED = 0.5  # m/s
SILENCE_S = 5.0  # A robot without odometry for this long has failed.


class Perimeter:
    """The controller of one robot."""

    def __init__(self) -> None:
        self.guard = Guard()
        self.stretch: list[complex] = []
        self.route: list[complex] = []

    def __call__(self, estimate: Estimate) -> tuple[float, float]:
        alive = sorted(name for name in {estimate.robot, *estimate} - {"world"} if estimate[name].age < SILENCE_S)
        stretch = np.array_split(POSTS, len(alive))[alive.index(estimate.robot)].tolist()
        own = estimate.team_pose
        if own is None:  # With any goal, the guard drives the maneuver that finds this pose.
            return self.guard.go_to(estimate, 0.0, 0.0, SPEED, frame="team")
        here = complex(*own.pose[:2])
        if stretch != self.stretch or not self.route:  # It begins at the nearer end.
            self.stretch = stretch
            self.route = min(stretch[:], stretch[::-1], key=lambda posts: abs(posts[0] - here))
        post = self.route[0]
        command = self.guard.go_to(estimate, post.real, post.imag, SPEED, frame="team")
        is_occupied = self.guard.progress is Progress.BLOCKED and abs(post - here) < 4.0
        if abs(post - here) < REACH or is_occupied:
            del self.route[0]
        return command
