"""The motion of a robot that turns toward its path, drives it, and waits at its end."""

from collections.abc import Callable
from math import ceil
from typing import NamedTuple

import numpy as np

from dgorl.se2 import Array, wrap
from dgorl.simulation.floors.planner import RoutePlanner
from dgorl.simulation.paths import SPOT_TURN_RATE

WAIT_S = (2.0, 10.0)
"""The shortest and the longest wait at the end of an errand."""
ACCELERATION = 0.5
"""In m/s²."""
SHORTEST_ERRAND_M = 0.01


class Errand(NamedTuple):
    """A robot drives to the world position ``goal`` (2,), and waits there."""

    goal: Array
    wait_s: float


def drive_errands(
    planner: RoutePlanner,
    dock: Array,
    choose_goal: Callable[[Array], Array],
    random: np.random.Generator,
    *,
    speed: float,
    period: float,
    duration: float,
) -> tuple[Array, list[Errand]]:
    """Return the motion and the errands that cover ``duration`` seconds from the pose ``dock`` (3,) on.

    The motion has rows of time, x, y and unwrapped heading. ``choose_goal`` maps the robot's position to its next one.
    Each turn, drive and wait fills whole periods, because a step that mixed them could not be reported as one twist.
    """
    errands = []
    parts = [np.array([[0.0, *dock]])]

    def append(times: Array, poses: Array) -> None:
        whole = max(ceil(times[-1] / period), 1) * period
        shares = times / times[-1] if times[-1] else np.ones(1)
        parts.append(np.column_stack([parts[-1][-1, 0] + whole * shares, poses]))

    while parts[-1][-1, 0] <= duration:
        position = parts[-1][-1, 1:3]
        heading = parts[-1][-1, 3]
        goal = choose_goal(position)
        if np.hypot(*(goal - position)) >= SHORTEST_ERRAND_M:
            poses = _add_headings(planner.plan(position, goal), heading)
            append(np.abs(poses[:1, 2] - heading) / SPOT_TURN_RATE, poses[:1])
            append(_schedule(poses, speed), poses[1:])
        errands.append(Errand(goal, random.uniform(*WAIT_S)))
        append(np.array([errands[-1].wait_s]), parts[-1][-1:, 1:])
    return np.vstack(parts), errands


def _add_headings(path: Array, heading: float) -> Array:
    """Return the poses (N, 3) along a path. The first heading is within half a turn of the given one."""
    dx, dy = np.gradient(path, axis=0).T
    headings = np.unwrap(np.arctan2(dy, dx))
    return np.column_stack([path, headings - headings[0] + heading + wrap(headings[0] - heading)])


def _schedule(poses: Array, speed: float) -> Array:
    """Return the seconds (N - 1,) until the robot reaches each further pose. It starts and stops gently."""
    steps = np.diff(poses, axis=0)
    lengths = np.hypot(*steps[:, :2].T)
    limits = np.minimum(speed, SPOT_TURN_RATE * lengths / np.maximum(np.abs(steps[:, 2]), 1e-9))
    # The squared speed changes by at most twice the acceleration per meter.
    ramp = 2 * ACCELERATION * (np.cumsum(lengths) - lengths / 2)
    accelerating = ramp + np.minimum(np.minimum.accumulate(limits**2 - ramp), 0.0)
    ramp = 2 * ACCELERATION * lengths.sum() - ramp
    braking = ramp + np.minimum(np.minimum.accumulate((limits**2 - ramp)[::-1])[::-1], 0.0)
    return np.asarray(np.cumsum(lengths / np.sqrt(np.minimum(accelerating, braking))))
