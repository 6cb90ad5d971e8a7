"""The true motion of the team, on a realistic route or with the paper's motion model.

In the paper's model a robot moves straight by vΔt, turns by ωΔt, and is then disturbed by noise, while its odometry
reports (vΔt, 0, ωΔt). A random walk draws ω uniformly from ±1 rad/s at each step. A robot that is about to come closer
to the border than ``margin`` turns toward the center instead. In a formation all robots share one initial heading and
one random walk. Straight motion ignores the border.
"""

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from math import hypot, inf

import numpy as np

from dgorl import se2
from dgorl.errors import ConfigurationError
from dgorl.se2 import Array, wrap
from dgorl.simulation.floors.floor import Floor
from dgorl.simulation.odometry import ERRORS
from dgorl.simulation.routes import route_poses
from dgorl.simulation.scenario import Scenario

TURN_RATE = 1.0
"""Largest turn rate of a random walk in rad/s, except when it turns back at the border."""
FASTEST_TURN_RATE = 10.0
"""With its default settings, the estimator takes a faster reported turn for an odometry discontinuity, in rad/s."""
TURN_MARGIN_SIGMAS = 4.0
"""A turn at the border stays below that rate by this many standard deviations of the odometry's error."""

LOWEST, HIGHEST = 1.0, 4.0
"""Lowest and highest flight height of a drone, in meters."""


@dataclass(frozen=True)
class Trajectories:
    """The true and the reported motion of all N robots."""

    poses: Array
    """True world poses (steps + 1, N, 3)."""
    twists: Array
    """Forward speed, lateral speed and turn rate (steps, N, 3) as reported by odometry without its own errors."""
    heights: Array
    """True heights above the ground (steps + 1, N), in meters."""
    turns: Array
    """True heading change in each step (steps, N), in radians. It excludes kidnapping, which no gyro notices."""
    floor: Floor | None = None
    """The floor on which the robots drive, if the scenario has one."""


def move(scenario: Scenario) -> Trajectories:
    """Simulate the motion of the whole team."""
    floor = None if scenario.floor is None else Floor(scenario)
    route = partial(route_poses, scenario) if floor is None else floor.poses
    poses, twists, turns = _drive_route(scenario, route) if scenario.has_route else _walk(scenario)
    if (stall := scenario.stalled()) is not None:
        # The robot does not know that it has stood, so it drives the rest of its path from where it gets free.
        first, last = (
            round(min(t, scenario.duration) / scenario.period) for t in (stall.stamp, stall.stamp + stall.seconds)
        )
        own = poses[:, robot := scenario.names.index(stall.robot)]
        own[last:] = se2.compose(own[first], se2.between(own[last], own[last:]))
        own[first:last], turns[first:last, robot] = own[first], 0.0
    return Trajectories(poses, twists, _heights(scenario), turns, floor)


def _walk(scenario: Scenario) -> tuple[Array, Array, Array]:
    """Simulate the paper's motion model. Return the true poses, the reported twists and the true turn of each step."""
    lag = min(scenario.wheel_lag / scenario.period, scenario.steps)
    whole = int(lag)
    part = lag - whole
    stationary = np.zeros((scenario.robots, 2))
    pending = deque([stationary] * (whole + 1), maxlen=whole + 1)
    random = scenario.generator("commands")
    noise = _noise(scenario)
    poses, twists, turns = [_start(scenario)], [], []
    kidnapping = scenario.carried()
    for step in range(scenario.steps):
        is_parked = step * scenario.period < scenario.parked
        twists.append(stationary if is_parked else _command(scenario, poses[-1], list(pending), part, random))
        oldest = pending.popleft()
        pending.append(twists[-1])
        pose = _advance(scenario, poses[-1], oldest, part)
        pose = _advance(scenario, pose, pending[0], 1.0 - part) + (0.0 if is_parked else noise[step])
        turns.append(pose[:, 2] - poses[-1][:, 2])
        if kidnapping is not None and step == _step_of(scenario, kidnapping.stamp):
            robot = scenario.names.index(kidnapping.robot)
            pose[robot] = _kidnap(scenario, pose[robot], kidnapping.metres)
        pose[:, 2] = wrap(pose[:, 2])
        poses.append(pose)
    return np.array(poses), np.insert(np.array(twists), 1, 0.0, axis=-1), np.array(turns)


def _drive_route(scenario: Scenario, route: Callable[[Array], Array]) -> tuple[Array, Array, Array]:
    """Simulate a realistic route. Return the true poses, the reported twists and the true turn of each step."""
    # The robots start at a step boundary, so that turns on the spot and straight legs fill whole steps.
    parked_steps = np.ceil(scenario.parked / scenario.period)
    times = (np.arange(scenario.steps + 1) - parked_steps) * scenario.period
    poses = route(np.maximum(times - scenario.wheel_lag, 0.0))
    commanded = route(np.maximum(times, 0.0)) if scenario.wheel_lag else poses
    twists = se2.log(se2.between(commanded[:-1], commanded[1:])) / (scenario.period * scenario.wheel_scale)
    twists[np.abs(twists) < 1e-9] = 0.0
    turns = wrap(np.diff(poses[:, :, 2], axis=0))
    if (kidnapping := scenario.carried()) is not None:
        # The robot does not know that it was moved, so it drives the rest of its route from the new pose.
        rest = poses[_step_of(scenario, kidnapping.stamp) + 1 :, scenario.names.index(kidnapping.robot)]
        rest[:] = se2.compose(_kidnap(scenario, rest[0], kidnapping.metres), se2.between(rest[0], rest))
    return poses, twists, turns


def _heights(scenario: Scenario) -> Array:
    """Return the heights (steps + 1, N). Each drone rises and sinks with its own period and phase."""
    heights = np.zeros((scenario.steps + 1, scenario.robots))
    if scenario.drones:
        draws = scenario.generator("heights").uniform(size=(2, scenario.drones))
        turns = np.arange(scenario.steps + 1)[:, None] * scenario.period / (20.0 + 40.0 * draws[0]) + draws[1]
        heights[:, -scenario.drones :] = LOWEST + (HIGHEST - LOWEST) * (1.0 - np.cos(2 * np.pi * turns)) / 2
    return heights + draw_levels(scenario)


def draw_levels(scenario: Scenario) -> Array:
    """Return the level (N,) in meters from which each robot starts. That of a ground robot is zero."""
    levels = np.zeros(scenario.robots)
    if scenario.take_off_levels:
        shares = scenario.generator("take-off levels").uniform(size=scenario.drones)
        levels[-scenario.drones :] = scenario.take_off_levels * shares
    return levels


def _noise(scenario: Scenario) -> Array:
    """Return the paper's motion noise (steps, N, 3). Each robot's noise is independent of the team size."""
    if scenario.motion == "static" or scenario.odometry_model is not None:
        return np.zeros((scenario.steps, scenario.robots, 3))
    draws = [scenario.generator(f"motion {name}").normal(size=(scenario.steps, 3)) for name in scenario.names]
    return np.stack(draws, axis=1) * scenario.odometry_sigma


def _start(scenario: Scenario) -> Array:
    """Return random initial poses (N, 3), away from the area's border.

    Robots that drive in formation start nearer to the center, and all have the same heading.
    """
    draws = np.array([scenario.generator(f"start {name}").uniform(size=3) for name in scenario.names])
    edge = scenario.area / 4 if scenario.motion == "formation" else min(scenario.margin, scenario.area / 4)
    poses = np.empty_like(draws)
    poses[:, :2] = edge + draws[:, :2] * (scenario.area - 2 * edge)
    heading = draws[:1, 2] if scenario.motion == "formation" else draws[:, 2]
    poses[:, 2] = wrap(2 * np.pi * heading)
    return poses


def _command(scenario: Scenario, poses: Array, pending: list[Array], part: float, random: np.random.Generator) -> Array:
    """Return the speed and turn rate (N, 2) to command for each robot in this step of the paper's motion model.

    Robots may execute commands late, so a turn away from the border is planned from the pose after the ``pending``
    commands. Only the fraction ``part`` of the oldest of these remains to be driven.
    """
    twists = np.zeros((scenario.robots, 2))
    if scenario.motion == "static":
        return twists
    twists[:, 0] = scenario.speed
    if scenario.motion == "straight":
        return twists
    together = scenario.motion == "formation"
    draws = random.uniform(-TURN_RATE, TURN_RATE, size=1 if together else scenario.robots)
    twists[:, 1] = draws
    # Predict the pose at which this command takes effect.
    begin = _advance(scenario, poses, pending[0], part)
    for earlier in pending[1:]:
        begin = _advance(scenario, begin, earlier, 1.0)
    end = _advance(scenario, begin, twists, 1.0)
    ahead = _advance(scenario, end, twists, 1.0)[:, :2]
    low, high = scenario.margin, scenario.area - scenario.margin
    leaving = np.any((ahead < low) | (ahead > high), axis=1)
    if together and leaving.any():
        middle = (end[:, :2].min(axis=0) + end[:, :2].max(axis=0)) / 2
        heading = np.arctan2(np.sin(begin[:, 2]).mean(), np.cos(begin[:, 2]).mean())
        twists[:, 1] = _turn(scenario, middle[None], np.array([heading]))
    elif leaving.any():
        twists[leaving, 1] = _turn(scenario, end[leaving, :2], begin[leaving, 2])
    # A robot that needs several steps to turn back does so on the spot, so that it stays in the area.
    limit = _turn_rate_limit(scenario)
    twists[np.abs(twists[:, 1]) > limit, 0] = 0.0
    twists[:, 1] = np.clip(twists[:, 1], -limit, limit)
    return twists


def _turn_rate_limit(scenario: Scenario) -> float:
    """Return the fastest turn at the border in rad/s. From the paper's period on, any turn takes a single step."""
    if scenario.period >= Scenario.period:
        return inf
    if scenario.odometry_model is None:
        return 0.999 * FASTEST_TURN_RATE  # Rounded timestamps must not take it over the limit.
    errors = ERRORS[scenario.odometry_model]
    noise = errors.turn_noise / (FASTEST_TURN_RATE * scenario.period) ** 0.5
    margin = TURN_MARGIN_SIGMAS * scenario.odometry_noise * hypot(errors.turn_scale, noise)
    return max(FASTEST_TURN_RATE / (errors.turn_ratio * (1.0 + margin)), TURN_RATE)


def _turn(scenario: Scenario, positions: Array, headings: Array) -> Array:
    """Return the turn rate in rad/s that points each robot at the center of the area within one step."""
    inward = scenario.area / 2 - positions
    return wrap(np.arctan2(inward[:, 1], inward[:, 0]) - headings) / scenario.period


def _advance(scenario: Scenario, poses: Array, twists: Array, part: float) -> Array:
    """Return the true poses (N, 3) after the robots drive for the fraction ``part`` of one simulation step.

    ``twists`` (N, 2) are the speeds and turn rates that their odometry reports.
    """
    distance, turn = (twists * (scenario.wheel_scale * scenario.period * part)).T
    if scenario.odometry_model is not None:
        # Real robots drive arcs, whereas the paper moves straight and then turns.
        moved = se2.compose(poses, se2.exp(np.stack([distance, np.zeros_like(distance), turn], axis=-1)))
        return np.column_stack([moved[:, :2], poses[:, 2] + turn])
    x, y, heading = poses.T
    return np.stack([x + distance * np.cos(heading), y + distance * np.sin(heading), heading + turn], axis=-1)


def _step_of(scenario: Scenario, stamp: float) -> int:
    """Return the index of the first step that ends at or after ``stamp``."""
    return int(np.searchsorted(np.arange(1, scenario.steps + 1) * scenario.period, stamp))


def _kidnap(scenario: Scenario, pose: Array, distance: float) -> Array:
    """Return the pose to which a kidnapped robot is moved: ``distance`` meters away, with a random heading.

    The direction is random too. Unless the robots follow a route, the new pose lies inside the simulated area.
    """
    random = scenario.generator("teleport")
    for _ in range(1000):
        direction, heading = random.uniform(-np.pi, np.pi, size=2)
        position = pose[:2] + distance * np.array([np.cos(direction), np.sin(direction)])
        if scenario.route != "none" or np.all((position >= 0) & (position <= scenario.area)):
            return np.array([*position, heading])
    raise ConfigurationError(
        f"teleport: no position in the area is {distance:g} m away from the robot. Choose a shorter distance."
    )
