"""Spoils simulated logs with the mistakes of users and the faults of sensors that the safeguards are there for."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from math import cos, pi, sin

from dgorl import Fix, Log, Measurement, Range, YawRate, se2
from dgorl.logs.log import in_order

ROBOT = "r2"
ONSET_S = 40.0


def _choose_shift(number: int) -> tuple[float, float]:
    """Return a displacement of 3 to 7 m."""
    length = 3.0 + number % 5
    return length * cos(number), length * sin(number)


def _change_each(log: Log, change: Callable[[Measurement], Measurement]) -> Log:
    return replace(log, measurements=tuple(map(change, log.measurements)))


def with_wrong_start(log: Log, number: int) -> Log:
    """Return the log with an initial pose that is shifted, reversed or turned, or with two that are swapped."""
    start = log.starts[ROBOT]
    x, y, theta = start.pose
    dx, dy = _choose_shift(number)
    mistakes = (
        {ROBOT: replace(start, pose=(x + dx, y + dy, theta))},
        {ROBOT: replace(start, pose=(x, y, theta - pi))},
        {ROBOT: replace(start, pose=(x, y, theta + pi / 2))},
        {ROBOT: log.starts["r1"], "r1": start},
    )
    return replace(log, starts={**log.starts, **mistakes[number % len(mistakes)]})


def with_shifted_fixes(log: Log, robot: str, until: float, number: int) -> Log:
    """Return the log in which one robot's fixes are shifted up to a time, as by a wrong dock or first pose."""
    dx, dy = _choose_shift(number)

    def shift(m: Measurement) -> Measurement:
        if isinstance(m, Fix) and m.robot == robot and m.stamp < until:
            return replace(m, x=m.x + dx, y=m.y + dy)
        return m

    return _change_each(log, shift)


def with_mounted_fixes(log: Log, number: int) -> Log:
    """Return the log whose fixes are those of a sensor 0.2 to 0.6 m from the base, and are up to 0.3 s late.

    Every second team has precise positions without a heading, as RTK GNSS gives them.
    """
    length = 0.2 + 0.1 * (number % 5)
    mount = length * cos(number), length * sin(number), 0.0
    delay = 0.1 * (number // 2 % 4)

    def move(m: Measurement) -> Measurement:
        if not isinstance(m, Fix):
            return m
        x, y, theta = se2.compose((m.x, m.y, m.theta), mount).tolist()
        return replace(m, stamp=m.stamp + delay, x=x, y=y, theta=theta if number % 2 else None)

    return replace(log, measurements=in_order(map(move, log.measurements)))


def with_faulty_gyro(log: Log, number: int) -> Log:
    """Return the log with a gyro that is upside down, has the wrong range, freezes or gains a bias."""
    faults: tuple[Callable[[YawRate], float], ...] = (
        lambda m: -m.yaw_rate,
        lambda m: 2.0 * m.yaw_rate,
        lambda m: m.yaw_rate if m.stamp < ONSET_S else 0.0,
        lambda m: m.yaw_rate if m.stamp < ONSET_S else m.yaw_rate + 0.15,
    )
    fault = faults[number // 2 % len(faults)]
    return _change_each(
        log, lambda m: replace(m, yaw_rate=fault(m)) if isinstance(m, YawRate) and m.robot == ROBOT else m
    )


def without_ranges_between_robots(log: Log) -> Log:
    """Return the log in which the robots only measure beacons."""
    kept = (m for m in log.measurements if not (isinstance(m, Range) and {m.robot, m.peer} <= set(log.robots)))
    return replace(log, measurements=tuple(kept))
