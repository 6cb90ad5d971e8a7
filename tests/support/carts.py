"""Builds logs of one cart that measures a person's tag, with several antennas or with an angle radio."""

from collections.abc import Callable, Mapping
from math import atan2, cos, dist, hypot, sin
from pathlib import Path
from typing import Any

import numpy as np

import dgorl
from dgorl import Bearing, Log, Odometry, Range, se2
from dgorl.tools.evaluation.metrics import position_error, position_nees
from dgorl.tools.evaluation.records import PairRecord, collect

Place = tuple[float, float]
TRIANGLE = {"front": (0.35, 0.0, 0.0), "left": (-0.175, 0.3, 0.0), "right": (-0.175, -0.3, 0.0)}
STEP_S, RANGE_SIGMA, BEARING_SIGMA = 0.1, 0.04, 0.05


def parked(_: float, __: Place) -> Place:
    return 0.0, 0.0


def pursuing(_: float, seen: Place) -> Place:
    bearing = atan2(seen[1], seen[0])
    return float(np.clip(1.2 * (hypot(*seen) - 2.0), 0.0, 1.6)) * max(cos(bearing), 0.0), 1.5 * bearing


def circling(radius: float, speed: float = 0.9) -> Callable[[float], Place]:
    return lambda t: (radius * cos(speed * t / radius), radius * sin(speed * t / radius))


def cart_log(
    person: Callable[[float], Place],
    seconds: float,
    *,
    drive: Callable[[float, Place], Place] = parked,
    antennas: Mapping[str, tuple[float, float, float]] = TRIANGLE,
    error: Callable[[str, float], float] = lambda _antenna, _t: 0.0,
    angle: Callable[[float], float] | None = None,
    seed: int = 0,
    robot: str = "cart",
    **settings: Any,
) -> Log:
    """Return the log of a cart, which ``drive`` steers by the time and the true position of `person` in its frame.

    ``error`` is added to the ranges. ``angle`` turns the true bearing from the first antenna into the reported one.
    """
    rng, pose, rows = np.random.default_rng(seed), np.zeros(3), []
    truth = {robot: [[0.0, *pose]], "person": [[0.0, *person(0.0), 0.0]]}
    for k in range(1, round(seconds / STEP_S) + 1):
        t = round(k * STEP_S, 6)
        v, omega = drive(t, tuple(se2.between(pose, np.array([*person(t), 0.0]))[:2]))
        turn = omega * STEP_S
        pose = se2.compose(pose, np.array([v * STEP_S * cos(turn / 2), v * STEP_S * sin(turn / 2), turn]))
        x, y, _ = se2.between(pose, np.array([*person(t), 0.0])).tolist()
        rows.append(Odometry(robot, round(t - STEP_S, 6), t, v, omega))
        for name, at in antennas.items():
            distance = dist((x, y), at[:2]) + error(name, t) + rng.normal(0, RANGE_SIGMA)
            rows.append(Range(robot, "person", t, distance, RANGE_SIGMA, from_antenna=name))
        if angle is not None:
            at = next(iter(antennas.values()))
            true = atan2(y - at[1], x - at[0]) + rng.normal(0, BEARING_SIGMA)
            rows.append(Bearing(robot, "person", t, float(se2.wrap(angle(true))), BEARING_SIGMA))
        truth[robot].append([t, *pose])
        truth["person"].append([t, *person(t), 0.0])
    mounted = {robot: {name: list(at) for name, at in antennas.items()}}
    declared = {"odometry": {"person": "none"}, "antennas": mounted, **settings}
    return Log(Path("log"), (robot,), tuple(rows), {name: np.array(v) for name, v in truth.items()}, {}, declared, {})


def track(log: Log, **settings: Any) -> PairRecord:
    """Return the cart's estimates of the person."""
    return collect(dgorl.localize(log, {"period": 0.5, **settings}), log.truth).pairs["cart", "person"]


def errors(pair: PairRecord) -> np.ndarray:
    """Return the errors of the located positions, in meters."""
    return np.hypot(*position_error(pair)[pair.located].T)


def count_wrong(pair: PairRecord) -> int:
    """Count the located positions that are off by more than a meter and by more than four standard deviations."""
    return int(np.sum((errors(pair) > 1.0) & (position_nees(pair)[pair.located] > 16.0)))
