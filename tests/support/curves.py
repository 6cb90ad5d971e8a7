"""A small team that drives curves, and whose robot r1 may have a faulty gyro or faulty wheels."""

from collections.abc import Callable
from functools import cache
from itertools import combinations

import numpy as np

from dgorl.logs.log import in_order
from dgorl.measurements import Measurement, Odometry, Range, YawRate
from dgorl.se2 import Array

ROBOTS, STEP, SPEED, PARKED_S = ("r1", "r2", "r3"), 0.1, 0.6, 2.0
TIMES = np.arange(401) / 10
Change = Callable[[Array], Array]


@cache
def motion(robot: str) -> tuple[Array, Array, Array]:
    """Return a robot's true speeds, turn rates and poses at ``TIMES``."""
    k, is_driving = ROBOTS.index(robot), TIMES >= PARKED_S
    v, omega = SPEED * is_driving, (0.8 * np.sin(TIMES / (1.5 + 0.4 * k) + k) + 0.2 * (-1) ** k) * is_driving
    heading = 2.0 * k + np.append(0.0, np.cumsum(omega[:-1]) * STEP)
    steps = v * STEP * np.exp(1j * (heading + omega * STEP / 2))
    position = (0, 5, 2 + 4j)[k] + np.append(0.0, np.cumsum(steps[:-1]))
    return v, omega, np.column_stack([position.real, position.imag, heading])


def measurements(gyro: Change = np.copy, wheels: Change = np.copy, *, ranges: bool = True) -> tuple[Measurement, ...]:
    """Return noisy odometry and ranges of all robots, and the gyro of r1. The functions change r1's turn rates."""
    noise, times, found = np.random.default_rng(1), TIMES.tolist(), list[Measurement]()
    for robot in ROBOTS:
        v, omega, _ = motion(robot)
        turns = omega + (v > 0) * noise.normal(0, 0.02, len(times))
        turns = wheels(turns) if robot == "r1" else turns
        found += (Odometry(robot, *row) for row in zip(times, times[1:], v.tolist(), turns.tolist(), strict=False))
    rates = gyro(motion("r1")[1] + 0.004 + noise.normal(0, 0.001, len(times)))
    found += (YawRate("r1", *row) for row in zip(times, rates.tolist(), strict=True))
    for a, b in combinations(ROBOTS, 2) if ranges else ():
        meters = np.hypot(*(motion(a)[2] - motion(b)[2])[:, :2].T) + noise.normal(0, 0.05, len(times))
        found += (Range(a, b, t, abs(d), 0.05) for t, d in zip(times[1::2], meters[1::2].tolist(), strict=True))
    return in_order(found)


def after(seconds: float, change: Change) -> Change:
    """Return a change that applies from a time on."""
    return lambda rates: np.where(seconds <= TIMES, change(rates), rates)
