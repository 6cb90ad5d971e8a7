"""Simulates fixes from docks, a map and GNSS. Their errors last, so that averaging does not remove them."""

from collections.abc import Iterator
from dataclasses import dataclass
from math import cos, dist, exp, pi, sin, sqrt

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


@dataclass(frozen=True)
class ConsumerGnss:
    """The errors of a consumer receiver, measured on five of the NCLT recordings.

    These are described by Carlevaris-Bianco, Ushani and Eustice (IJRR 2016).
    """

    sigma_m: float = 3.7
    correlation_s: float = 35.0
    outage_every_s: float = 900.0
    outage_s: tuple[float, float] = (10.0, 400.0)
    large_after_outage: float = 0.6
    """This share of the outages ends with a large error."""
    ramp_every_s: float = 1600.0
    ramp_speed: float = 1.0
    """Other large errors grow at this speed in meters per second."""
    large_m: tuple[float, float] = (20.0, 120.0)
    large_s: tuple[float, float] = (10.0, 220.0)
    """Each pair holds the limits of a log-uniform distribution."""


CONSUMER = ConsumerGnss()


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
    if "consumer_gnss" in scenario.fixes:
        positions = poses[:, :2] + _consumer_errors(scenario.generator(f"consumer gnss {name}"), stamps)
        is_known = np.isfinite(positions[:, 0])
        for stamp, (x, y) in zip(stamps[is_known].tolist(), positions[is_known].tolist(), strict=True):
            yield Fix(name, stamp, x, y, sigma=CONSUMER.sigma_m)


class IndoorFixes:
    """The fixes ``docks`` and ``map`` of one robot, for one pose at a time. ``dock`` (3,) is its initial pose."""

    def __init__(self, scenario: Scenario, name: str, dock: Array) -> None:
        self.dock = dock
        self._name = name
        self._has_dock = "docks" in scenario.fixes
        self._has_map = "map" in scenario.fixes and name == scenario.names[0]
        self._dock_error = scenario.generator(f"dock {name}").normal(size=3)
        self._random = scenario.generator(f"map {name}")
        self._map_error = self._random.normal(size=3)
        self._pose = dock

    def measure(self, stamp: float, pose: Array) -> list[Fix]:
        """Return the fixes at ``stamp`` seconds, given the true pose (3,)."""
        travel = dist(pose[:2], self._pose[:2]) + TURN_RADIUS_M * abs(float(wrap(pose[2] - self._pose[2])))
        self._pose = pose
        fixes: list[Fix] = []
        if self._has_dock and travel < 1e-6 and dist(pose[:2], self.dock[:2]) < DOCK_RADIUS_M:
            fixes += _pose_fixes(self._name, np.array([stamp]), pose[None], self._dock_error, DOCK_SIGMA)
        if self._has_map:
            kept = exp(-travel / MAP_CORRELATION_M)
            self._map_error = kept * self._map_error + sqrt(1 - kept**2) * self._random.normal(size=3)
            fixes += _pose_fixes(self._name, np.array([stamp]), pose[None], self._map_error, MAP_SIGMA)
        return fixes


def _consumer_errors(random: np.random.Generator, stamps: Array) -> Array:
    """Return the errors (T, 2) of a consumer receiver in meters, which are NaN during its outages."""

    def draw(limits: tuple[float, float]) -> float:
        return float(np.exp(random.uniform(*np.log(limits))))

    def draw_onsets(every_s: float) -> Array:
        return np.asarray(random.uniform(0.0, stamps[-1], random.poisson(stamps[-1] / every_s)))

    def add_large_error(begin: float, speed: float) -> None:
        is_affected = (stamps > begin) & (stamps < begin + draw(CONSUMER.large_s))
        sizes = np.minimum(speed * (stamps[is_affected] - begin), draw(CONSUMER.large_m))
        direction = random.uniform(-pi, pi)
        errors[is_affected] += np.outer(sizes, (cos(direction), sin(direction)))

    errors = CONSUMER.sigma_m * _gauss_markov(random, np.diff(stamps) / CONSUMER.correlation_s, 2)
    for begin in draw_onsets(CONSUMER.ramp_every_s):
        add_large_error(begin, CONSUMER.ramp_speed)
    for begin in draw_onsets(CONSUMER.outage_every_s):
        end = begin + draw(CONSUMER.outage_s)
        errors[(stamps > begin) & (stamps <= end)] = np.nan
        if random.uniform() < CONSUMER.large_after_outage:
            add_large_error(end, np.inf)
    return np.asarray(errors)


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
