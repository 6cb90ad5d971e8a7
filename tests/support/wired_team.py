"""A simulated team with wheels, gyros and ranges, and the installation mistakes that can be made with it."""

from collections.abc import Callable
from dataclasses import replace
from functools import cache
from itertools import combinations
from pathlib import Path
from typing import Any

import numpy as np

from dgorl import Displacement, Range, YawRate
from dgorl.logs.log import Log, in_order
from dgorl.measurements import Measurement

STEP, REST = 0.1, 3.0
Mistake = Callable[[Any], Measurement | None]


@cache
def wired_team(robots: int = 3, seconds: float = 60.0, seed: int = 0, strafe: float = 0.0) -> Log:
    """Return the log of robots that rest and then drive loops in both directions. ``strafe`` is a sideways speed."""
    random, times = np.random.default_rng(seed), np.arange(round(seconds / STEP) + 1) * STEP
    measurements, truth, drives = list[Measurement](), {}, times[:-1] >= REST
    for number in range(robots):
        name, phases, size = f"r{number + 1}", random.uniform(0, 6.3, 3), len(drives)
        turn = STEP * drives * 0.9 * np.sin(random.uniform(0.3, 0.45) * times[:-1] + phases[0])
        chord = STEP * drives * (0.55 + 0.1 * np.sin(times[:-1] + phases[1]) + 1j * strafe * np.sin(0.5 * times[:-1]))
        heading = phases[2] + np.append(0.0, turn.cumsum())
        path = np.append(0.0, (chord * np.exp(1j * (heading[:-1] + turn / 2))).cumsum())
        path += 5.0 * np.exp(2j * np.pi * number / robots) - path.mean()
        truth[name] = np.column_stack([times, path.real, path.imag, heading])
        wheels = turn * random.normal(1.0, 0.03) + drives * random.normal(0.0, 0.002, size)
        steps = chord * random.normal(random.normal(1.0, 0.01), 0.03, size) * np.exp(0.5j * wheels)
        rates = turn / STEP + random.normal(random.normal(0.0, 0.005), 0.001, size)
        for start, end, step, turned, rate in zip(
            *(x.tolist() for x in (times[:-1], times[1:], steps, wheels, rates)), strict=True
        ):
            measurements += Displacement(name, start, end, step.real, step.imag, turned), YawRate(name, start, rate)
    for a, b in combinations(truth, 2):
        distances = np.hypot(*(truth[a] - truth[b])[:, 1:3].T) + random.normal(0.0, 0.06, len(times))
        measurements += (Range(a, b, t, abs(d)) for t, d in zip(times.tolist(), distances.tolist(), strict=True))
    return Log(Path("wired"), tuple(truth), in_order(measurements), truth)


def with_mistakes(log: Log, *mistakes: Mistake) -> Log:
    measurements = log.measurements
    for mistake in mistakes:
        measurements = in_order(filter(None, map(mistake, measurements)))
    return replace(log, measurements=measurements)


def change(kind: Any, robot: str | None, /, **fields: Callable[[Any], Any]) -> Mistake:
    """Return the mistake that computes some fields anew, in the measurements of a kind that a robot took."""
    return lambda m: (
        replace(m, **{name: value(m) for name, value in fields.items()})
        if isinstance(m, kind) and robot in (None, m.robot)
        else m
    )


def late_odometry(robot: str, seconds: float) -> Mistake:
    return change(Displacement, robot, start=lambda m: m.start + seconds, end=lambda m: m.end + seconds)


def late_gyro(robot: str, seconds: float) -> Mistake:
    return change(YawRate, robot, stamp=lambda m: m.stamp + seconds)


def swapped_radios(a: str, b: str) -> Mistake:
    other = {a: b, b: a}
    return change(Range, None, robot=lambda m: other.get(m.robot, m.robot), peer=lambda m: other.get(m.peer, m.peer))


def scaled_speed(robot: str, factor: float) -> Mistake:
    return change(Displacement, robot, dx=lambda m: factor * m.dx, dy=lambda m: factor * m.dy)


def mirrored_strafe(robot: str) -> Mistake:
    def step(m: Displacement) -> complex:
        return complex(complex(m.dx, -m.dy) * np.exp(1j * m.dtheta))

    return change(Displacement, robot, dx=lambda m: step(m).real, dy=lambda m: step(m).imag)
