"""A simulated team with faults, in virtual time, and the estimator that receives its measurements.

Odometry and measurements are noise-free. The test controls timestamps, delays and losses.
"""

import heapq
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import combinations, count
from math import atan2, floor, hypot, inf
from random import Random

import numpy as np

from dgorl import Bearing, Configuration, Displacement, Odometry, Range, RelativePose, Rssi, Team, se2
from dgorl.estimate import Estimate
from dgorl.estimator.times import LATE
from dgorl.measurements import WORLD, Measurement, known_at
from dgorl.sensing.radio import range_to_rssi
from tests.support.driven import LOCATED, exact_values, is_complete

Array = np.ndarray
SENSORS = ("range", "bearing", "rssi")
RANGE_SIGMA, BEARING_SIGMA = 0.1, 0.05
START = (0.0025, 0.0, 0.0, 0.0025, 0.0, 0.0003)
"""Covariance of known initial poses and of measured relative poses."""
WRONG_SIGMAS, WRONG_METERS = 5.0, 1.0
"""A located peer counts as wrong if its position error exceeds both limits."""
DUPLICATE_WITHIN_S = 60.0
"""The longest time after which a measurement is duplicated, in seconds."""


@dataclass
class Robot:
    """One robot's true motion and fault state.

    Its odometry so far ends at ``odometry_end``, and comes in intervals of ``odometry_period`` [s], as twists or else
    as displacements. If ``second_epoch`` is set, the robot reports each interval in that epoch too. Until the time
    ``delayed_until``, its messages are late by ``delay`` [s]; an infinite delay means that they are lost.
    """

    pose: Array
    twist: tuple[float, float]
    odometry_period: float
    reports_twists: bool
    odometry_end: float
    epoch: int
    path: list[tuple[float, Array, tuple[float, float]]] = field(default_factory=list)
    clock_offset: float = 0.0
    odometry_off_until: float = -inf
    radio_off_until: float = -inf
    delay: float = 0.0
    delayed_until: float = -inf
    kidnapped_at: float = -inf
    second_epoch: int | None = None
    is_absent: bool = False

    def at(self, stamp: float) -> Array:
        """Return the true pose at a time."""
        since, pose, (v, omega) = next(p for p in reversed(self.path) if p[0] <= stamp or p is self.path[0])
        moved: Array = se2.compose(pose, se2.exp(np.array([v, 0.0, omega]) * (stamp - since)))
        return moved

    def turn(self, now: float, pose: Array | None = None) -> None:
        """Start a new motion with the current twist, from the current pose or from ``pose``."""
        self.pose = self.at(now) if pose is None else pose
        self.path.append((now, self.pose, self.twist))


class TeamSimulation:
    """Simulated robots, and a Team that receives their measurements."""

    def __init__(self, seed: int, robots: int, configuration: Configuration, sensors: Sequence[str]) -> None:
        self.now, self.configuration, self.sensors = 0.0, configuration, tuple(sensors)
        self.random = Random(seed)
        self.robots: dict[str, Robot] = {}
        self.team = Team(configuration)
        self.update_time = 0.0
        self.delivered: list[Measurement] = []
        self.accepted: set[Measurement] = set()
        self._pending: list[Measurement] = []
        self._in_transit: list[tuple[float, int, Measurement]] = []
        self._order = count()
        self._exchange = count()
        for _ in range(robots):
            self.join()

    def join(self, odometry_period: float = 0.5, reports_twists: bool = True) -> None:
        """Add a robot at a random pose."""
        rng = self.random
        pose = np.array([rng.uniform(-6, 6), rng.uniform(-6, 6), rng.uniform(-3, 3)])
        robot = Robot(
            pose, (0.4, rng.choice([-0.3, 0.2, 0.5])), odometry_period, reports_twists, self.now, rng.getrandbits(40)
        )
        robot.turn(self.now, pose)
        self.robots[f"r{len(self.robots) + 1}"] = robot

    def pass_time(self, seconds: float, interval: float = 0.5) -> None:
        """Advance the time. The robots drive, and each pair takes measurements at intervals of ``interval`` [s]."""
        begin, self.now = self.now, self.now + seconds
        for name, robot in self.robots.items():
            if not robot.is_absent:
                self._send_odometry(name, robot)
        first = int(np.floor(begin / interval)) + 1
        for k in range(first, int(np.floor(self.now / interval)) + 1):
            for a, b in combinations(self.robots, 2):
                self._measure(a, b, k * interval)

    def send(self, measurement: Measurement, robot: Robot | None = None) -> None:
        """Send a measurement to the estimator, with the current message delay of ``robot``."""
        delay = robot.delay if robot is not None and self.now <= robot.delayed_until else 0.0
        if delay < inf:
            heapq.heappush(self._in_transit, (self.now + delay, next(self._order), measurement))

    def start_known(self, name: str) -> None:
        """Send a robot's current world pose as a prior."""
        x, y, theta = self.robots[name].at(self.now).tolist()
        self.send(RelativePose(WORLD, name, self.now, x, y, theta, START, prior=True))

    def measure_pose(self, a: str, b: str) -> None:
        """Send a measurement of the pose of ``b`` relative to ``a``."""
        x, y, theta = se2.between(self.robots[a].at(self.now), self.robots[b].at(self.now)).tolist()
        stamp = self.now + self.robots[a].clock_offset
        self.send(RelativePose(a, b, stamp, x, y, theta, START), self.robots[a])

    def kidnap(self, name: str, meters: float, noticed: bool) -> None:
        """Kidnap a robot. If it notices, it begins a new epoch at the new pose."""
        robot, angle = self.robots[name], self.random.uniform(-3, 3)
        robot.turn(self.now, robot.at(self.now) + np.array([meters * 0.6, meters * 0.8, angle]))
        if noticed:
            robot.epoch, robot.odometry_end, robot.kidnapped_at = self.random.getrandbits(40), self.now, self.now

    def reports_odometry(self, name: str) -> bool:
        """Return whether a robot's current odometry will arrive."""
        robot = self.robots[name]
        return (
            not robot.is_absent
            and max(robot.odometry_off_until, robot.delayed_until) <= self.now
            and robot.odometry_end > self.now - 2.0
        )

    def repeat(self, number: int) -> None:
        """Send up to ``number`` recent measurements again."""
        recent = [m for m in self.delivered[-200:] if known_at(m) > self.update_time - DUPLICATE_WITHIN_S]
        for measurement in self.random.sample(recent, min(number, len(recent))):
            self.send(measurement)

    def deliver(self) -> None:
        """Add the measurements that have arrived to the estimator."""
        while self._in_transit and self._in_transit[0][0] <= self.now:
            measurement = heapq.heappop(self._in_transit)[2]
            self.team.add(measurement)
            self.delivered.append(measurement)
            self._pending.append(measurement)

    def work(self, ahead: bool) -> None:
        """Prepare the current update in steps or, with ``ahead``, precompute the next one as in idle time."""
        if ahead:
            self.team.anticipate(max(self.now, self.update_time))
            return
        self.deliver()
        now = self.update_time = max(self.update_time, self.now)
        self._record_accepted(now)
        while self.team.prepare(now):
            pass

    def update(self, lateness: float = 0.0) -> dict[str, Estimate]:
        """Return all robots' estimates for up to ``lateness`` [s] ago, and record the accepted measurements."""
        self.deliver()
        now = self.update_time = max(self.update_time, self.now - lateness)
        self._record_accepted(now)
        state = self.team.update(now)
        return {name: self.team.view(name, state, now) for name in (*self.robots, "stranger")}

    def replay(self, spacing: float, seed: int) -> Team:
        """Return a new Team that receives the accepted measurements shuffled, and updates every ``spacing`` [s]."""
        rng, team = Random(seed), Team(self.configuration)
        waiting = sorted(self.accepted, key=known_at, reverse=True)
        k = floor(known_at(waiting[-1]) / spacing) if waiting else 0
        while True:
            k += 1
            now = min(k * spacing, self.update_time)
            ready = []
            while waiting and known_at(waiting[-1]) <= now:
                ready.append(waiting.pop())
            rng.shuffle(ready)
            for measurement in ready:
                team.add(measurement)
            if now == self.update_time:
                return team
            team.update(now)

    def wrong(self, estimates: dict[str, Estimate]) -> Iterator[str]:
        """Yield a description of each located peer whose estimated position is wrong."""
        for ego, estimate in estimates.items():
            for peer, result in estimate.items():
                if result.status not in LOCATED or peer == WORLD or ego == "stranger":
                    continue
                if not (self._has_odometry(ego, estimate.stamp) and self._has_odometry(peer, estimate.stamp)):
                    continue
                true = se2.between(self.robots[ego].at(estimate.stamp), self.robots[peer].at(estimate.stamp))
                e, covariance = result.pose[:2] - true[:2], result.covariance[:2, :2]
                sigmas = float(np.sqrt(e @ np.linalg.solve(covariance, e)))
                if sigmas > WRONG_SIGMAS and np.hypot(*e) > WRONG_METERS:
                    yield f"{ego} sees {peer} {np.hypot(*e):.2f} m ({sigmas:.1f} σ) off at {estimate.stamp} s"

    def _has_odometry(self, name: str, now: float) -> bool:
        """Return whether the estimator has a full odometry interval from after the robot's last turn or kidnapping.

        An interval that spans the event describes a mixture of the motions before and after it.
        """
        robot = self.robots[name]
        last = max((since for since, *_ in robot.path if since <= now), default=-inf)
        segment = self.team.history.trajectories[name].at(now) if name in self.team.history.trajectories else None
        return (
            segment is not None
            and segment.end >= last + robot.odometry_period
            and segment.key.begin >= robot.kidnapped_at - 1e-6
        )

    def _record_accepted(self, now: float) -> None:
        """Record which measurements the estimator accepts.

        Measurements older than the history are rejected. Those more than 10 s late may wait for a checkpoint.
        """
        takes_late = self.team.takes_late(now)
        undecided = []
        for m in self._pending:
            if m in self.accepted:
                continue
            stamp = known_at(m)
            if stamp > now or (
                now - stamp > LATE and not takes_late and now - start_time(m) <= self.configuration.history
            ):
                undecided.append(m)
            elif now - start_time(m) <= self.configuration.history:
                self.accepted.add(m)
        self._pending = undecided

    def _send_odometry(self, name: str, robot: Robot) -> None:
        """Send a robot's odometry up to now, except for the time when its sensors were off."""
        if robot.odometry_off_until > self.now:
            return
        robot.odometry_end = max(robot.odometry_end, min(robot.odometry_off_until, self.now))
        while robot.odometry_end + robot.odometry_period <= self.now + 1e-9:
            start, robot.odometry_end = robot.odometry_end, robot.odometry_end + robot.odometry_period
            for epoch in {robot.epoch, robot.epoch if robot.second_epoch is None else robot.second_epoch}:
                self.send(self._odometry(name, robot, start, robot.odometry_end, epoch), robot)

    def _odometry(self, name: str, robot: Robot, start: float, end: float, epoch: int) -> Measurement:
        a, b = start + robot.clock_offset, end + robot.clock_offset
        moved = se2.between(robot.at(start), robot.at(end))
        if robot.reports_twists and self._has_constant_twist(robot, start, end):
            return Odometry(name, a, b, *robot.twist, epoch)
        return Displacement(name, a, b, *moved.tolist(), epoch=epoch)

    def _has_constant_twist(self, robot: Robot, start: float, end: float) -> bool:
        return robot.path[-1][0] <= start

    def _measure(self, a: str, b: str, stamp: float) -> None:
        one, two = self.robots[a], self.robots[b]
        if max(one.radio_off_until, two.radio_off_until) > self.now or one.is_absent or two.is_absent:
            return
        x, y, _ = se2.between(one.at(stamp), two.at(stamp)).tolist()
        distance, shifted = hypot(x, y), stamp + one.clock_offset
        if "range" in self.sensors:
            exchange = next(self._exchange) if self.random.random() < 0.2 else None
            self.send(Range(a, b, shifted, distance, RANGE_SIGMA, exchange), one)
            if exchange is not None:
                self.send(Range(b, a, stamp + two.clock_offset + 0.01, distance, RANGE_SIGMA, exchange), two)
        if "bearing" in self.sensors and distance > 0.1:
            self.send(Bearing(a, b, shifted, atan2(y, x), BEARING_SIGMA), one)
        if "rssi" in self.sensors:
            dbm = float(range_to_rssi(max(distance, 0.1), self.configuration.radio))
            self.send(Rssi(b, a, shifted, dbm), one)


def start_time(measurement: Measurement) -> float:
    """Return the start time of a measurement in seconds."""
    return measurement.start if isinstance(measurement, Odometry | Displacement) else measurement.stamp


def exact_team_values(estimates: dict[str, Estimate]) -> dict[str, object]:
    """Return all estimates in a form that can be compared bit for bit."""
    return {name: exact_values(estimate) for name, estimate in estimates.items()}


def malformed(estimates: Iterable[Estimate]) -> list[str]:
    """Return a description of each peer whose estimate is incomplete or has an invalid covariance."""
    return [
        f"{estimate.robot} of {name} at {estimate.stamp} s: {defect}: {peer}"
        for estimate in estimates
        for name, peer in estimate.items()
        if (defect := "" if is_complete(peer) else "unexplained") or (defect := covariance_defect(peer.covariance))
    ]


def covariance_defect(covariance: Array | None) -> str:
    """Return why a covariance is invalid (not finite, asymmetric or indefinite), or an empty string."""
    if covariance is None:
        return ""
    if not np.isfinite(covariance).all():
        return "not finite"
    skew = np.abs(covariance - covariance.T).max()
    if skew > 1e-9 * np.abs(covariance).max():
        return f"asymmetric by {skew}"
    scale = np.sqrt(np.abs(np.diag(covariance)) + 1e-12)
    smallest = np.linalg.eigvalsh(covariance / np.outer(scale, scale))[0]
    return f"eigenvalue {smallest}" if smallest < -1e-6 else ""
