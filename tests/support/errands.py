"""Teams that drive planned legs with exact sensors, so that a test needs no luck."""

from itertools import combinations
from math import inf, pi
from pathlib import Path

import numpy as np

from dgorl import Odometry, Range, se2
from dgorl.logs.log import Log, in_order
from dgorl.measurements import Start
from dgorl.replay import replay
from dgorl.sensing.kinds import robots_of
from tests.support.driven import LOCATED, PERIOD, position_error

STARTS = np.array([[0.0, 0.0, 0.0], [7.0, 1.0, 2.0], [3.0, 7.0, 1.5], [-2.0, 8.0, 1.5]])


def circles(robot, seconds):
    """Return the leg (seconds, v, omega) of circles that differ between robots, and close every 60 s."""
    return seconds, 0.4, (2, -3, 4, -2)[robot] * pi / 30


def rest(seconds):
    return seconds, 0.0, 0.0


def trip(seconds):
    """Return legs that lead straight away for some seconds and back, with a turn of 10 s in between."""
    return [(seconds, 1.0, 0.0), (10, 0.3, pi / 10), (seconds, 1.0, 0.0)]


def errand_log(legs, *, reach=inf, off=None, moved=None, wheels=1.0):
    """Return the log of robots that each drive a list of legs.

    ``off`` maps robots to the time span in which they are switched off, and ``moved`` to a time and a displacement.
    The wheels of r3 report ``wheels`` times its speed.
    """
    names = tuple(f"r{k + 1}" for k in range(len(legs)))
    truth, measurements = {}, []
    for name, start, own in zip(names, STARTS, legs, strict=False):
        twists = [twist for seconds, *twist in own for _ in range(round(seconds / PERIOD))]
        stamp, displacement = (moved or {}).get(name, (inf, 0.0))
        rows = [np.array([0.0, *start])]
        for k, (v, omega) in enumerate(twists):
            begin, end = k * PERIOD, (k + 1) * PERIOD
            pose = se2.compose(rows[-1][1:], se2.exp(PERIOD * np.array([v, 0.0, omega])))
            rows.append(np.array([end, *(pose + displacement if end == stamp else pose)]))
            measurements.append(Odometry(name, begin, end, v * wheels if name == "r3" else v, omega))
        truth[name] = np.array(rows)
    for a, b in combinations(names, 2):
        distances = np.hypot(*(truth[a] - truth[b])[:, 1:3].T)
        # A ripple keeps the ranges of parked robots from looking stale.
        rows = ((k * PERIOD, d + 0.02 * np.sin(2.4 * k)) for k, d in enumerate(distances) if k and d < reach)
        measurements += [Range(a, b, stamp, float(value), 0.05) for stamp, value in rows]

    def is_on(m):
        stamp = m.end if isinstance(m, Odometry) else m.stamp
        return not any(name in robots_of(m) and since < stamp <= until for name, (since, until) in (off or {}).items())

    starts = {name: Start(0.0, tuple(truth[name][0, 1:].tolist())) for name in names}
    return Log(Path("errands"), names, in_order(filter(is_on, measurements)), truth, starts)


def follow(log, initial="known", **settings):
    """Return the estimates by time and ego, and the checkpoints by time."""
    ticks = replay(log, log.settings({"period": 2.5, **settings}), initial=initial)
    estimates, checkpoints = {}, {}
    for tick in ticks:
        estimates[tick.stamp] = tick.estimates
        checkpoints[tick.stamp] = ticks.checkpoint
    return estimates, checkpoints


def assert_never_wrong(log, estimates):
    for estimate in (each for by_ego in estimates.values() for each in by_ego.values()):
        for name in set(log.robots) & set(estimate):
            if estimate[name].status in LOCATED:
                meters, sigmas, _ = position_error(log, estimate, name)
                assert meters < 1.0 or sigmas < 5.0, (estimate.stamp, estimate.robot, name)
