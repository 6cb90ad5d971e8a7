"""Simulated teams with unsynchronized clocks, and the clock measurements that their messages provide."""

import random
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from itertools import pairwise

from dgorl.logs.log import Log
from dgorl.measurements import ClockKey, ClockReading, Displacement, Measurement, Odometry
from dgorl.sensing.kinds import robots_of

Delay = Callable[[random.Random], float]


@dataclass(frozen=True)
class Clock:
    """A clock that reads true time + offset + drift · true time."""

    offset: float = 0.0
    drift: float = 0.0

    def at(self, true: float) -> float:
        return true + self.offset + self.drift * true


def short_delay(rng: random.Random) -> float:
    """Return a delay of about a millisecond, as on an idle radio link."""
    return 0.001 + rng.expovariate(2000.0)


def long_delay(rng: random.Random) -> float:
    """Return a delay of up to half a second, as under heavy load."""
    return rng.uniform(0.0, 0.5)


def clocks_of(robots: Iterable[str], rng: random.Random, offset: float = 5.0, ppm: float = 50.0) -> dict[str, Clock]:
    return {name: Clock(rng.uniform(-offset, offset), rng.uniform(-ppm, ppm) * 1e-6) for name in robots}


def clock_key(robot: str) -> ClockKey:
    """Return the clock key of a robot's first epoch."""
    return robot, 2**63 + int(robot[1:])


def author(m: Measurement) -> str:
    """Return the robot that took a measurement, and whose clock gave it its timestamp."""
    return robots_of(m)[0]


def restamp(m: Measurement, clock: Clock) -> Measurement:
    """Return a measurement with timestamps from ``clock``. Velocities are rescaled to keep the same displacement."""
    if isinstance(m, Odometry | Displacement):
        start, end = clock.at(m.start), clock.at(m.end)
        if isinstance(m, Displacement):
            return replace(m, start=start, end=end)
        rate = (m.end - m.start) / (end - start)
        return replace(m, start=start, end=end, v=m.v * rate, omega=m.omega * rate)
    return replace(m, stamp=clock.at(m.stamp))


def with_local_timestamps(log: Log, clocks: Mapping[str, Clock]) -> list[tuple[ClockKey, Measurement]]:
    """Return each measurement with the key of its robot's clock, and with timestamps from that clock."""
    return [(clock_key(author(m)), restamp(m, clocks[author(m)])) for m in log.measurements]


def clock_measurements(
    pairs: Iterable[tuple[str, str]],
    clocks: Mapping[str, Clock],
    span: tuple[float, float],
    rng: random.Random,
    delay: Delay = short_delay,
    loss: float = 0.0,
    period: float = 0.5,
) -> list[tuple[float, ClockReading]]:
    """Return clock measurements in both directions of each pair, at 2 Hz by default, with true arrival times."""
    result = []
    for a, b in pairs:
        for sender, receiver in ((a, b), (b, a)):
            true = span[0] + rng.random() * period
            while true < span[1]:
                transit = delay(rng)
                if rng.random() >= loss:
                    sent, received = clocks[sender].at(true), clocks[receiver].at(true + transit)
                    result.append(
                        (true + transit, ClockReading(*clock_key(receiver), *clock_key(sender), sent, received))
                    )
                true += period
    return sorted(result, key=lambda item: (item[0], item[1].robot, item[1].peer))


def all_pairs(robots: Iterable[str]) -> list[tuple[str, str]]:
    names = sorted(robots)
    return [(a, b) for k, a in enumerate(names) for b in names[k + 1 :]]


def chain_pairs(robots: Iterable[str]) -> list[tuple[str, str]]:
    """Return the links of a chain, in which each robot reaches only the previous and the next one."""
    names = sorted(robots)
    return list(pairwise(names))
