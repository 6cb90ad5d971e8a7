"""Fault-free logs whose noise is exactly what the default configuration assumes.

This generator is independent of the package's simulator. Odometry runs at 2 to 50 Hz, and ranges or RSSI have their own
rates.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import combinations, permutations
from pathlib import Path

import numpy as np

from dgorl import Configuration, Odometry, Range, Rssi, Team, se2
from dgorl.estimator.times import CHECKPOINT_INTERVAL, DELAY
from dgorl.logs.log import Log, in_order
from dgorl.measurements import Measurement, known_at
from dgorl.se2 import Array
from dgorl.sensing.radio import range_to_rssi

TURN_RATE_SIGMA, CORRELATION_S = 0.35, 2.0
"""Standard deviation of the turn rate in rad/s, and its correlation time in seconds."""


@dataclass(frozen=True)
class CleanTeam:
    """Robots that wander in a square. ``odometry_hz`` and ``link_hz`` are the rates of odometry and of each link."""

    seed: int
    robots: int
    seconds: float
    sensor: str
    """Either "range" or "rssi"."""
    odometry_hz: float
    link_hz: float
    sigma: float
    """Standard deviation of the ranges, in meters."""
    area: float
    """Side length of the square, in meters."""
    speed: float
    """Mean speed, in m/s."""

    def log(self) -> Log:
        """Return the measurements and the ground truth."""
        names = tuple(f"n{k + 1}" for k in range(self.robots))
        rng = np.random.default_rng([self.seed, 77])
        poses, twists = _simulate_motion(self, rng)
        dt = 1.0 / self.odometry_hz
        stamps = np.arange(len(poses)) * dt
        measurements: list[Measurement] = []
        for k, twist in enumerate(twists):
            for name, (v, omega) in zip(names, twist.tolist(), strict=True):
                measurements.append(Odometry(name, float(stamps[k]), float(stamps[k + 1]), v, omega))
        stride = max(round(self.odometry_hz / self.link_hz), 1)
        for k in range(stride, len(poses), stride):
            measurements += self._link_measurements(names, poses[k], float(stamps[k]), rng)
        truth = {name: np.column_stack([stamps, poses[:, i]]) for i, name in enumerate(names)}
        return Log(Path(f"clean-{self.seed}"), names, in_order(measurements), truth)

    def _link_measurements(
        self, names: Sequence[str], poses: Array, stamp: float, rng: np.random.Generator
    ) -> Iterator[Measurement]:
        """Yield the range of every pair, or the RSSI of every link in both directions."""
        radio = Configuration().radio
        pairs = combinations if self.sensor == "range" else permutations
        for i, j in pairs(range(len(names)), 2):
            distance, noise = float(np.hypot(*(poses[i] - poses[j])[:2])), float(rng.normal())
            if self.sensor == "range":
                yield Range(names[i], names[j], stamp, max(distance + self.sigma * noise, 0.0), self.sigma)
            else:
                yield Rssi(names[i], names[j], stamp, float(range_to_rssi(distance, radio)) + radio.sigma_db * noise)


def random_team(seed: int, seconds: float) -> CleanTeam:
    """Return a random team of 2 to 6 robots. Every third seed uses RSSI instead of ranges."""
    rng = np.random.default_rng([seed, 5])
    sensor = "rssi" if seed % 3 == 2 else "range"
    return CleanTeam(
        seed=seed,
        robots=int(rng.integers(2, 7)),
        seconds=seconds,
        sensor=sensor,
        odometry_hz=float(rng.choice([2.0, 5.0, 10.0, 20.0, 50.0])),
        link_hz=float(rng.choice([1.0, 2.0, 5.0, 10.0] if sensor == "range" else [1.0, 2.0])),
        sigma=float(np.exp(rng.uniform(np.log(0.03), np.log(0.3)))),
        area=float(np.exp(rng.uniform(np.log(8.0), np.log(40.0)))),
        speed=float(rng.uniform(0.2, 0.8)),
    )


def _simulate_motion(team: CleanTeam, rng: np.random.Generator) -> tuple[Array, Array]:
    """Return the true poses (K + 1, n, 3) and the reported twists (K, n, 2)."""
    n, dt, center = team.robots, 1.0 / team.odometry_hz, team.area / 2
    motion = Configuration().motion
    poses = [np.column_stack([rng.uniform(0, team.area, (n, 2)), rng.uniform(-np.pi, np.pi, n)])]
    v, omega, twists = team.speed * rng.uniform(0.6, 1.2, n), np.zeros(n), []
    decay = np.exp(-dt / CORRELATION_S)
    for _ in range(round(team.seconds * team.odometry_hz)):
        current = poses[-1]
        omega = decay * omega + TURN_RATE_SIGMA * np.sqrt(1 - decay**2) * rng.normal(size=n)
        turn_to_center = se2.wrap(np.arctan2(center - current[:, 1], center - current[:, 0]) - current[:, 2])
        outside = np.abs(current[:, :2] - center).max(axis=1) > center
        twist = np.column_stack([v, np.where(outside, np.clip(1.5 * turn_to_center, -1, 1), omega)])
        distance, turn = np.abs(twist * dt).T
        stationary = motion.position_per_second**2 * dt
        variance = np.column_stack([
            stationary + motion.forward_per_metre**2 * distance,
            stationary + motion.lateral_per_metre**2 * distance,
            motion.heading_per_second**2 * dt + motion.heading_per_radian**2 * turn
            + motion.heading_per_metre**2 * distance,
        ])  # fmt: skip
        reported = se2.exp(np.column_stack([twist[:, 0], np.zeros(n), twist[:, 1]]) * dt)
        poses.append(se2.compose(se2.compose(current, reported), np.sqrt(variance) * rng.normal(size=(n, 3))))
        twists.append(twist)
    return np.array(poses), np.array(twists)


def fault_reports(log: Log, period: float = CHECKPOINT_INTERVAL) -> Iterator[tuple[float, list[str]]]:
    """Yield the time and the robots that are reported as inconsistent, every ``period`` seconds."""
    team = Team(log.settings())
    waiting = sorted(log.measurements, key=known_at)
    first, last = known_at(waiting[0]), known_at(waiting[-1])
    added = 0
    for stamp in np.arange(np.ceil(first / CHECKPOINT_INTERVAL) * CHECKPOINT_INTERVAL, last, period):
        while added < len(waiting) and known_at(waiting[added]) <= stamp + DELAY:
            team.add(waiting[added])
            added += 1
        state = team.update(float(stamp + DELAY))
        unfit = frozenset[object]().union(*(hypothesis_set.unfit for hypothesis_set in state.hypothesis_sets))
        yield float(stamp), sorted({key.robot for key in state.suspects | unfit})


def trial(seed: int, seconds: float, period: float = CHECKPOINT_INTERVAL) -> list[tuple[float, list[str]]]:
    """Return the output of :func:`fault_reports` for a random team."""
    return list(fault_reports(random_team(seed, seconds).log(), period))
