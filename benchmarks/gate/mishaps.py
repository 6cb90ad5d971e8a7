"""Spoils simulated logs with the mistakes of users and the faults of sensors that the safeguards are there for."""

from collections.abc import Callable
from dataclasses import replace
from math import cos, dist, pi, sin
from pathlib import Path

import numpy as np

from dgorl import Fix, Log, Measurement, Range, Scenario, YawRate, se2, simulate
from dgorl.logs.log import in_order
from dgorl.tools.evaluation.records import truth_at

ROBOT = "r2"
ONSET_S = 40.0
ANCHORS = {"a1": (-1.0, -1.0), "a2": (15.0, 0.0), "a3": (14.0, 15.0), "a4": (-1.0, 12.0)}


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


def with_antennas_ahead(log: Log, meters: float) -> Log:
    """Return the log with each antenna this far ahead of its robot's origin, as its settings then declare."""
    mount = [meters, 0.0, 0.0]

    def measure(m: Measurement) -> Measurement:
        if not isinstance(m, Range):
            return m
        origins = np.concatenate([truth_at(log.truth, robot, np.array([m.stamp])) for robot in (m.robot, m.peer)])
        change = dist(*se2.compose(origins, mount)[:, :2]) - dist(*origins[:, :2])
        return replace(m, range=max(m.range + change, 0.0))

    return replace(_change_each(log, measure), configuration={**log.configuration, "antennas": {"default": mount}})


def with_reversed_fixes(log: Log) -> Log:
    """Return the log whose fixes face the other way, as when robots back into their docks."""

    def reverse(m: Measurement) -> Measurement:
        if isinstance(m, Fix) and m.theta is not None:
            return replace(m, theta=float(se2.wrap(m.theta + pi)))
        return m

    return _change_each(log, reverse)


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


def simulate_among_anchors(scenario: Scenario, *, is_one_moved: bool) -> Log:
    """Return the log of only a scenario's person, among surveyed anchors. One may be moved at ``ONSET_S``."""
    (person,) = scenario.tags
    truth = simulate(scenario).truth[person]
    stamps, x, y, _ = truth[1:].T
    shifts = {"a1": complex(*_choose_shift(scenario.seed))} if is_one_moved else {}
    ranges = []
    for name, surveyed in ANCHORS.items():
        positions = complex(*surveyed) + np.where(stamps > ONSET_S, shifts.get(name, 0.0), 0.0)
        random = scenario.generator(f"ranges {name}")
        distances = np.abs(x + 1j * y - positions) + random.normal(0.0, scenario.range_bias)
        measured = random.normal(distances, scenario.range_sigma)
        ranges += [Range(person, name, *row) for row in zip(stamps.tolist(), measured.tolist(), strict=True)]
    settings = {"odometry": {person: "none"}, "beacons": ANCHORS}
    return Log(Path("anchors"), (), in_order(ranges), {person: truth}, configuration=settings)


def without_ranges_between_robots(log: Log) -> Log:
    """Return the log in which the robots only measure beacons."""
    kept = (m for m in log.measurements if not (isinstance(m, Range) and {m.robot, m.peer} <= set(log.robots)))
    return replace(log, measurements=tuple(kept))
