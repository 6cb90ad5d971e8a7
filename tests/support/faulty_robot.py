"""A simulated team in which one robot reports ranges that are 5 m too long, and the same team without that robot."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Literal

import numpy as np

from dgorl import Configuration
from dgorl.configuration import merge
from dgorl.evaluation.metrics import position_error
from dgorl.evaluation.records import PairRecord, Records, collect
from dgorl.logs.log import Log
from dgorl.measurements import Displacement, Measurement, Odometry, Range
from dgorl.replay import replay
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario

FAULTY, RANGE_BIAS_M = "r3", 5.0
SETTLING_S = 30.0
"""Errors are scored from this many seconds after the fault begins."""

Reporter = Literal["faulty", "both"]


@dataclass(frozen=True)
class Result:
    """The outcome of one trial.

    ``detection_delay`` is the time from the fault to its detection, or infinity. ``false_alarms`` lists healthy robots
    that were reported as inconsistent. ``rmse`` and ``located`` describe the pairs of healthy robots. ``rmse_without``
    and ``located_without`` are the same figures for the log without the faulty robot.
    """

    detection_delay: float
    false_alarms: tuple[str, ...]
    rmse: float
    rmse_without: float
    located: float
    located_without: float

    @property
    def ratio(self) -> float:
        return self.rmse / self.rmse_without


def with_range_bias(
    log: Log, since: float, reporter: Reporter, faulty: str = FAULTY, meters: float = RANGE_BIAS_M
) -> Log:
    """Return the log with the ranges that one robot measures too long by ``meters`` after the time ``since``.

    If ``reporter`` is "faulty", that robot measures all of its links. If it is "both", its peers measure some of them.
    """

    def biased(m: Measurement) -> Measurement:
        if not isinstance(m, Range) or faulty not in (m.robot, m.peer):
            return m
        if reporter == "faulty" and m.peer == faulty:
            m = replace(m, robot=faulty, peer=m.robot)
        return replace(m, range=max(m.range + meters, 0.0)) if m.robot == faulty and m.stamp > since else m

    return replace(log, measurements=tuple(biased(m) for m in log.measurements))


def without(log: Log, removed: str = FAULTY) -> Log:
    """Return the log without any measurement that involves the given robot."""
    kept = [m for m in log.measurements if removed not in _robots(m)]
    names = tuple(name for name in log.robots if name != removed)
    return replace(log, robots=names, measurements=tuple(kept), starts={n: log.starts[n] for n in names})


def _robots(m: Measurement) -> tuple[str, ...]:
    if isinstance(m, Odometry | Displacement):
        return (m.robot,)
    assert isinstance(m, Range)
    return m.robot, m.peer


def trial(seed: int, scenario: Scenario, since: float, reporter: Reporter, initial: str) -> Result:
    """Run one team with and without the faulty robot."""
    log, records_without = _reference_run(replace(scenario, seed=seed), initial)
    records = _records(with_range_bias(log, since, reporter), initial)
    delay, blamed = np.inf, set()
    for record in records.between_robots():
        for t, reason in zip(record.t, record.reason, strict=True):
            if reason.startswith("inconsistent: "):
                robot = reason.split()[1]
                blamed.add(robot)
                delay = min(delay, t - since) if robot == FAULTY and t > since else delay
    begin = since + SETTLING_S
    located = _located(records, begin), _located(records_without, begin)
    return Result(delay, tuple(sorted(blamed - {FAULTY})), *_rmse(records, records_without, begin), *located)


@lru_cache(maxsize=1)
def _reference_run(scenario: Scenario, initial: str) -> tuple[Log, Records]:
    """Return the fault-free log, and its records without the robot that trials make faulty."""
    log = simulate(scenario)
    return log, _records(without(log), initial)


def _records(log: Log, initial: str) -> Records:
    return collect(replay(log, merge(Configuration(), log.configuration, "log"), initial=initial), log.truth)


def _healthy_pairs(records: Records) -> Sequence[PairRecord]:
    return [r for r in records.between_robots() if FAULTY not in (r.ego, r.peer)]


def _rmse(records: Records, records_without: Records, begin: float) -> tuple[float, float]:
    """Return the RMSE with and without the faulty robot, over the updates that are located in both runs."""
    squares: tuple[list[float], list[float]] = [], []
    for record in _healthy_pairs(records):
        other = records_without.pairs[record.ego, record.peer]
        rows = np.isin(record.t, other.t) & (record.t > begin) & record.located
        at = np.searchsorted(other.t, record.t[rows])
        use = other.located[at]
        squares[0].extend(np.sum(position_error(record)[rows][use] ** 2, axis=1))
        squares[1].extend(np.sum(position_error(other)[at][use] ** 2, axis=1))
    a, b = (float(np.sqrt(np.mean(s))) if s else np.nan for s in squares)
    return a, b


def _located(records: Records, begin: float) -> float:
    return float(np.mean([r.located[r.t > begin].mean() for r in _healthy_pairs(records)]))
