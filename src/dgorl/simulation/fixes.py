"""Simulates fixes from docks, a map and GNSS. Their errors last, so that averaging does not remove them."""

from __future__ import annotations

from collections.abc import Iterator
from math import cos, pi, sin

import numpy as np

from dgorl.measurements import Fix
from dgorl.se2 import Array, wrap
from dgorl.sensing.fixes import DOCK_SIGMA
from dgorl.sensing.rest import TURN_RADIUS_M
from dgorl.simulation.scenario import Scenario

MAP_SIGMA = (0.08, 0.02)
"""Standard deviations of a pose in a map, in meters and radians."""
MAP_CORRELATION_M = 4.0
"""The error of a pose in a map changes over this much travel."""
GNSS_SIGMA_M = 1.5
GNSS_CORRELATION_S = 40.0
DOCK_RADIUS_M = 0.1
"""A robot is in its dock if it stands this near its initial position."""
LOST_M = 5.0
"""The error of a robot that has localized itself in the wrong aisle."""
LOST_S = 30.0
LOST_EVERY_S = 150.0
"""The robot is lost in the middle of each period of this length."""


def simulate_fixes(scenario: Scenario, name: str, poses: Array, stamps: Array) -> Iterator[Fix]:
    """Yield the fixes of one robot, given its true ``poses`` (T, 3) at the times ``stamps`` (T,)."""
    steps = np.diff(poses, axis=0)
    travel = np.hypot(*steps[:, :2].T) + TURN_RADIUS_M * np.abs(wrap(steps[:, 2]))
    if "docks" in scenario.fixes:
        is_near = np.hypot(*(poses - poses[0])[:, :2].T) < DOCK_RADIUS_M
        is_docked = is_near & np.append(True, travel < 1e-6)
        error = scenario.generator(f"dock {name}").normal(size=3)
        yield from _pose_fixes(name, stamps[is_docked], poses[is_docked], error, DOCK_SIGMA)
    if name == scenario.names[0] and {"map", "lost"} & set(scenario.fixes):
        errors = _gauss_markov(scenario.generator(f"map {name}"), travel / MAP_CORRELATION_M, 3)
        believed = poses + _lost_offsets(scenario, stamps) if "lost" in scenario.fixes else poses
        yield from _pose_fixes(name, stamps, believed, errors, MAP_SIGMA)
    if "gnss" in scenario.fixes:
        errors = _gauss_markov(scenario.generator(f"gnss {name}"), np.diff(stamps) / GNSS_CORRELATION_S, 2)
        for stamp, (x, y) in zip(stamps.tolist(), (poses[:, :2] + GNSS_SIGMA_M * errors).tolist(), strict=True):
            yield Fix(name, stamp, x, y, sigma=GNSS_SIGMA_M)


def _pose_fixes(name: str, stamps: Array, poses: Array, errors: Array, sigmas: tuple[float, float]) -> Iterator[Fix]:
    """Yield poses with ``errors`` that are given in standard deviations."""
    sigma, heading_sigma = sigmas
    measured = poses + errors * [sigma, sigma, heading_sigma]
    for stamp, (x, y, theta) in zip(stamps.tolist(), measured.tolist(), strict=True):
        yield Fix(name, stamp, x, y, float(wrap(theta)), sigma, heading_sigma)


def _gauss_markov(random: np.random.Generator, steps: Array, size: int) -> Array:
    """Return (T, size) values of unit variance, whose ``steps`` (T - 1,) are in units of their correlation length."""
    values = random.normal(size=(len(steps) + 1, size))
    for k, kept in enumerate(np.exp(-steps)):
        values[k + 1] = kept * values[k] + np.sqrt(1 - kept**2) * values[k + 1]
    return values


def _lost_offsets(scenario: Scenario, stamps: Array) -> Array:
    direction = scenario.generator("lost").uniform(-pi, pi)
    is_lost = np.abs(stamps % LOST_EVERY_S - LOST_EVERY_S / 2) < LOST_S / 2
    return np.where(is_lost[:, None], [LOST_M * cos(direction), LOST_M * sin(direction), 0.0], 0.0)
