"""Small logs in which radios fall silent or the recording stops."""

from cmath import rect
from collections.abc import Callable
from itertools import combinations
from math import pi
from pathlib import Path

import numpy as np

from dgorl import Odometry, Range
from dgorl.logs.log import Log, in_order
from dgorl.measurements import Start

AT_14_30_UTC = 1_772_721_000.0
"""This is on 5 March 2026."""
CIRCLES = {"r1": (0j, 0.3), "r2": (5 + 0j, 0.4), "r3": (2 + 4j, 0.5)}
"""The center and turn rate of each robot's circle, whose radius is 1 m."""


def circling_team(
    seconds: int,
    is_lost: Callable[[float, tuple[str, str]], bool] = lambda *_: False,
    *,
    origin: float = 0.0,
    pace: float = 1.0,
) -> Log:
    """Return a log of three robots that stay near each other. With a ``pace`` of 0, they are parked."""
    rng = np.random.default_rng(1)
    rows = []
    for step in range(1, 10 * seconds + 1):
        t = step / 10
        positions = {}
        for name, (center, rate) in CIRCLES.items():
            rows.append(Odometry(name, origin + (step - 1) / 10, origin + t, pace * rate, pace * rate))
            positions[name] = center + rect(1.0, pace * rate * t)
        for a, b in combinations(CIRCLES, 2):
            if step % 4 == 0 and not is_lost(t, (a, b)):
                rows.append(Range(a, b, origin + t, rng.normal(abs(positions[a] - positions[b]), 0.05)))
    starts = {name: Start(origin, (center.real + 1, center.imag, pi / 2)) for name, (center, _) in CIRCLES.items()}
    return Log(Path("circles"), tuple(CIRCLES), in_order(rows), starts=starts)


def r3_fails(t: float, pair: tuple[str, str]) -> bool:
    return "r3" in pair and 20.0 < t < 55.0
