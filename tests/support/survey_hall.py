"""Logs of a hall of 24 by 16 m whose anchors hang on the walls, with slow range errors and drifting odometry."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from itertools import combinations
from pathlib import Path
from typing import Any

import numpy as np

from dgorl import Displacement, Fix, Log, Range, se2
from dgorl.logs.log import in_order

SIZE = np.array([24.0, 16.0])
ANTENNA = (0.1, 0.0, 0.4)
STEP_S = 0.1


def loop(t: np.ndarray) -> np.ndarray:
    return SIZE / 2 + np.column_stack([9.0 * np.cos(t / 9.0), 5.5 * np.sin(t / 9.0) + 1.2 * np.sin(t / 3.7)])


def line(t: np.ndarray) -> np.ndarray:
    return np.column_stack([2.0 + 20.0 * t / t[-1], np.full(len(t), 6.0)])


@dataclass(frozen=True)
class Hall:
    """``blocked`` is the share of the time in which a link is 1 to 6 m too long."""

    anchors: int = 6
    robots: int = 1
    seconds: float = 60.0
    rate_hz: float = 2.0
    path: Callable[[np.ndarray], np.ndarray] = loop
    has_fixes: bool = True
    has_odometry: bool = True
    anchors_range: bool = False
    blocked: float = 0.0
    seed: int = 0

    @property
    def places(self) -> dict[str, np.ndarray]:
        angles = 2.0 * np.pi * (np.arange(self.anchors) + 0.6) / self.anchors
        rays = np.column_stack([np.cos(angles), np.sin(angles)])
        on_walls = SIZE / 2 * (1.0 + rays / np.abs(rays).max(axis=1, keepdims=True))
        return {f"a{k + 1}": np.array([*at, 2.2 + 0.3 * (k % 3)]) for k, at in enumerate(on_walls)}

    @property
    def heights(self) -> dict[str, Any]:
        """The settings that state the anchors' heights."""
        return {"antennas": {name: [0.0, 0.0, float(at[2])] for name, at in self.places.items()}}

    def entries(self, **changes: Any) -> dict[str, Any]:
        """Return the settings that state the true positions, but for some changes."""
        return {"beacons": {name: at.tolist() for name, at in self.places.items()} | changes}

    def poses(self, number: int) -> np.ndarray:
        t = np.arange(0.0, self.seconds + STEP_S / 2, STEP_S)
        points = self.path(t + 17.0 * number)
        return np.column_stack([points, np.arctan2(*np.gradient(points, axis=0).T[::-1])])

    def record(self) -> Log:
        random, robots = np.random.default_rng(self.seed), [f"r{k + 1}" for k in range(self.robots)]
        poses = {name: self.poses(k) for k, name in enumerate(robots)}
        stamps = STEP_S * np.arange(len(self.poses(0)))
        lever = ANTENNA[:2] if self.has_odometry else (0.0, 0.0)
        antennas = {name: np.tile(at, (len(stamps), 1)) for name, at in self.places.items()}
        for name, own in poses.items():
            antennas[name] = np.column_stack([se2.transform(own, lever), np.full(len(own), ANTENNA[2])])
        offsets = {name: random.normal(0.05, 0.04) for name in antennas}
        links = [(robot, anchor) for robot in robots for anchor in self.places] + list(combinations(robots, 2))
        links += combinations(self.places, 2) if self.anchors_range else ()
        measurements: list[Any] = []
        for a, b in links:
            rows = np.arange(1, len(stamps) - 1, round(1.0 / (self.rate_hz * STEP_S)))
            meters = np.linalg.norm(antennas[a] - antennas[b], axis=1)[rows] + offsets[a] + offsets[b]
            meters += self._draw_errors(stamps[rows], random)
            measurements += (Range(a, b, *each) for each in zip(stamps[rows].tolist(), meters.tolist(), strict=True))
        for name, own in poses.items() if self.has_odometry else ():
            steps = se2.between(own[:-1], own[1:]) * random.normal(1.0, 0.015, 3)
            steps += random.normal(0.0, [0.003, 0.001, 0.001], steps.shape)
            spans = zip(stamps[:-1].tolist(), stamps[1:].tolist(), steps.tolist(), strict=True)
            measurements += (Displacement(name, start, end, *step) for start, end, step in spans)
        for row in range(0, len(stamps), 10) if self.has_fixes and self.has_odometry and robots else ():
            measurements.append(Fix("r1", float(stamps[row]), *random.normal(poses["r1"][row], 0.02).tolist()))
        settings = {
            "beacons": dict.fromkeys(self.places),
            "odometry": dict.fromkeys(robots, "differential" if self.has_odometry else "none"),
            "antennas": {name: [*lever, ANTENNA[2]] for name in robots},
        }
        return Log(Path("hall"), tuple(robots), in_order(measurements), configuration=settings)

    def _draw_errors(self, stamps: np.ndarray, random: np.random.Generator) -> np.ndarray:
        knots = np.arange(0.0, stamps[-1] + 3.0, 3.0)
        slow = np.interp(stamps, knots, random.normal(0.0, 0.05, len(knots)))
        walls = (random.random(len(knots)) < self.blocked) * random.uniform(1.0, 6.0, len(knots))
        return slow + walls[(stamps // 3.0).astype(int)] + random.normal(0.0, 0.04, len(stamps))

    def find_errors(self, positions: Mapping[str, Any], *, aligns: bool = False) -> np.ndarray:
        """Return the horizontal errors of some anchors, after the best rotation and shift if it ``aligns``."""
        found = np.array([complex(*at[:2]) for at in positions.values()])
        true = np.array([complex(*self.places[name][:2]) for name in positions])
        if aligns:
            found, true = found - found.mean(), true - true.mean()
            found *= np.exp(1j * np.angle(np.vdot(found, true)))
        return np.abs(found - true)
