"""A closed-loop simulator: each robot is steered by a controller that sees only that robot's estimate."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import combinations, count
from math import exp, hypot, inf, isfinite
from typing import get_args

import numpy as np

from dgorl import se2
from dgorl.configuration import Configuration, OdometryType, roles_of
from dgorl.errors import ConfigurationError, expect_members
from dgorl.estimate import Estimate, same
from dgorl.localizer import Localizer, Team
from dgorl.measurements import Range
from dgorl.se2 import Array
from dgorl.simulation.odometry import OdometrySensor

Controller = Callable[[Estimate], Sequence[float]]
"""A function that returns the command (v, omega), in m/s and rad/s, for the robot whose estimate it is given."""


@dataclass(frozen=True)
class LoopStep:
    """One step of a closed-loop simulation at the time ``stamp`` in seconds, with the values of each robot by name.

    ``truth`` holds the true poses (3,) in the world frame. The controllers were given ``estimates`` and answered with
    ``commands``. The estimates are new if ``is_update``, and otherwise predicted from the latest update.
    """

    stamp: float
    truth: Mapping[str, Array]
    estimates: Mapping[str, Estimate]
    commands: Mapping[str, tuple[float, float]]
    is_update: bool
    __eq__ = same

    @property
    def closest(self) -> float:
        """The smallest true distance between two robots, in meters."""
        return min((hypot(*(a - b)[:2]) for a, b in combinations(self.truth.values(), 2)), default=inf)


@dataclass(frozen=True)
class ClosedLoop:
    """A simulation in which each robot is steered by a controller that sees only that robot's estimate.

    The robots have odometry and UWB ranges, and start at rest. The estimator is not given the initial poses, and all
    robots receive all measurements without delay. Invalid values raise ConfigurationError.
    """

    starts: Mapping[str, Sequence[float]]
    """The true initial pose (x, y, theta) of each robot, by name."""
    configuration: Configuration = field(default_factory=Configuration)
    """The estimator's settings. Its `period` is the time between updates, and its top speeds limit the commands."""
    seed: int = 0
    """Random seed."""
    rate: float = 10.0
    """Rate of the odometry, of each link's ranges and of the controllers, in Hz."""
    range_sigma: float = 0.1
    """Standard deviation of the range noise, in meters."""
    odometry_type: OdometryType = "differential"
    """Error model of the odometry. The estimator knows the type only if `configuration` declares it."""
    response_time: float = 0.15
    """Time constant with which a robot's velocity follows its command, in seconds."""
    execution_noise: float = 0.05
    """Relative standard deviation of the executed speed and turn rate.

    It is drawn once per robot and again per step.
    """

    def __post_init__(self) -> None:
        poses = self.starts.values()
        checks = {
            "starts must give each robot a finite pose (x, y, theta)": bool(poses)
            and all(np.shape(pose) == (3,) and all(map(isfinite, pose)) for pose in poses),
            "seed must be at least 0": self.seed >= 0,
            "rate must be between 1 and 1000 Hz": 1 <= self.rate <= 1000,
            "range_sigma must be positive": 0 < self.range_sigma < inf,
            f"odometry_type must be one of {', '.join(get_args(OdometryType))}": self.odometry_type
            in get_args(OdometryType),
            "response_time must be at least 0": 0 <= self.response_time < inf,
            "execution_noise must be at least 0": 0 <= self.execution_noise < inf,
        }
        for what, holds in checks.items():
            if not holds:
                raise ConfigurationError(what)
        expect_members(roles_of(self.configuration), self.starts)

    def run(self, controller: Controller, seconds: float = inf) -> Iterator[LoopStep]:
        """Run the simulation and yield every step up to the time ``seconds``. The result is reproducible.

        ``controller`` is called for every robot at every step. Raises ValueError if it returns no finite (v, omega).
        """
        names, step_s, motion = sorted(self.starts), 1.0 / self.rate, self.configuration.motion
        team, random = Team(self.configuration), np.random.default_rng(self.seed)
        localizers = [Localizer(name, team=team, robots=names) for name in names]
        sensors = [OdometrySensor(name, self.odometry_type, step_s, random) for name in names]
        poses = np.array([self.starts[name] for name in names], dtype=float)
        gains = 1.0 + self.execution_noise * random.normal(size=(len(names), 2))
        limits = np.array([motion.maximum_speed, motion.maximum_turn_rate])
        commands, velocities = np.zeros((2, len(names), 2))
        response = 1.0 - exp(-step_s / self.response_time) if self.response_time else 1.0
        steps_per_update = max(round(self.configuration.period * self.rate), 1)
        for k in count(1):
            before, now = (k - 1) / self.rate, k / self.rate
            if now > seconds:
                return
            velocities += response * (commands.clip(-limits, limits) - velocities)
            executed = velocities * (gains + self.execution_noise * random.normal(size=gains.shape))
            twists = np.insert(executed, 1, 0.0, axis=1)
            poses = se2.compose(poses, se2.exp(twists * step_s))
            for sensor, twist in zip(sensors, twists, strict=True):
                team.add(next(sensor.measure(twist[None], np.array([before, now]))))
            for (a, T_w_a), (b, T_w_b) in combinations(zip(names, poses, strict=True), 2):
                measured = hypot(*(T_w_a - T_w_b)[:2]) + random.normal(0.0, self.range_sigma)
                team.add(Range(a, b, now, max(measured, 0.0), self.range_sigma))
            is_update = k % steps_per_update == 0
            estimates = {each.robot: each.update(now) if is_update else each.predict(now) for each in localizers}
            answers = {name: _command(controller, estimate) for name, estimate in estimates.items()}
            commands = np.array(list(answers.values()))
            yield LoopStep(now, dict(zip(names, poses.copy(), strict=True)), estimates, answers, is_update)


def _command(controller: Controller, estimate: Estimate) -> tuple[float, float]:
    answer = controller(estimate)
    if np.shape(answer) != (2,) or not all(map(isfinite, answer)):
        raise ValueError(
            f"the controller must return a finite (v, omega), but returned {answer!r} "
            f"for {estimate.robot} at {estimate.stamp:g} s"
        )
    return float(answer[0]), float(answer[1])
