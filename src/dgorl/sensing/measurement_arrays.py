"""Converts between measurements and arrays. It is apart from ``measurements``, which must load without NumPy."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import fields, replace
from typing import Any

import numpy as np

from dgorl.measurements import LARGEST, LONGEST, Measurement, Odometry, YawRate, known_at
from dgorl.se2 import Array


def known_times(measurements: Iterable[Measurement]) -> Array:
    """Return :func:`known_at` of each measurement as an array."""
    times = [m.end if type(m) is Odometry else m.stamp if type(m) is YawRate else known_at(m) for m in measurements]
    return np.array(times, float)


class _MutableOdometry:
    """Has the memory layout of Odometry. Setting the fields of a frozen dataclass takes several times as long."""

    __slots__ = tuple(field.name for field in fields(Odometry))


class _MutableYawRate:
    """The same for YawRate."""

    __slots__ = tuple(field.name for field in fields(YawRate))


def with_gyro_rate(odometry: Odometry, omega: float) -> Odometry:
    """Return gyro-aided odometry with another turn rate in rad/s. Raises MeasurementError if that is impossible."""
    if not abs(omega) <= LARGEST:
        return replace(odometry, omega=omega)
    step: Any = _MutableOdometry()
    step.start, step.end, step.v = odometry.start, odometry.end, odometry.v
    step.omega, step.epoch, step.gyro_aided = omega, odometry.epoch, True
    step.robot = odometry.robot
    step.__class__ = Odometry
    fused: Odometry = step
    return fused


def yaw_rates_from_columns(
    robots: Sequence[str], stamps: Array, rates: Array, construct: Callable[[int], YawRate]
) -> list[YawRate]:
    """Return ``YawRate(robots[k], stamps[k], rates[k])`` for each k, several times faster than a loop.

    ``construct(k)`` calls the constructor, and gets each row that may be impossible, so that it can raise its error.
    """
    is_usual = (abs(stamps) <= LARGEST) & (abs(rates) <= LARGEST)
    is_usual[list(map(robots.index, set(robots)))] = False  # The constructor must see each robot's name once.
    for k in np.flatnonzero(~is_usual).tolist():
        construct(k)
    samples = []
    for robot, stamp, rate in zip(robots, _shared_floats(stamps), rates.tolist(), strict=True):
        sample: Any = _MutableYawRate()
        sample.robot, sample.stamp, sample.yaw_rate = robot, stamp, rate
        sample.__class__ = YawRate
        samples.append(sample)
    return samples


def odometry_from_columns(robot: str, start: Array, end: Array, v: Array, omega: Array) -> list[Odometry]:
    """Return ``Odometry(robot, start[k], end[k], v[k], omega[k])`` for each k, several times faster than a loop.

    Raises the constructor's MeasurementError for the first impossible row.
    """
    with np.errstate(over="ignore", invalid="ignore"):
        is_usual = (abs(start) + abs(end) + abs(v) + abs(omega) <= LARGEST) & (end > start) & (end - start <= LONGEST)
    is_usual[:1] = False  # The constructor must see the robot's name once.
    for k in np.flatnonzero(~is_usual):
        Odometry(robot, float(start[k]), float(end[k]), float(v[k]), float(omega[k]))
    steps = []
    times = _shared_floats(np.column_stack([start, end]).ravel())
    rows = zip(times[::2], times[1::2], _shared_floats(v), _shared_floats(omega), strict=True)
    for begin, stop, speed, turn_rate in rows:
        step: Any = _MutableOdometry()
        step.start, step.end, step.v = begin, stop, speed
        step.omega, step.epoch, step.gyro_aided = turn_rate, 0, False
        step.robot = robot
        step.__class__ = Odometry
        steps.append(step)
    return steps


def _shared_floats(values: Array) -> list[float]:
    """Return the values as Python floats. Consecutive equal ones are one object, which saves memory and time."""
    is_new = np.append(True, np.diff(values.view(np.int64)) != 0)[: len(values)]
    floats: list[float] = values[is_new].astype(object)[np.cumsum(is_new) - 1].tolist()
    return floats
