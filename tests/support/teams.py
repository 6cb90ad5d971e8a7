"""Helpers for the integration tests that simulate small teams and feed their measurements to a Localizer."""

from collections.abc import Iterable, Sequence
from dataclasses import replace

import numpy as np

from dgorl import Configuration, Localizer, Team
from dgorl.configuration import merge
from dgorl.logs.log import Log
from dgorl.measurements import Measurement, known_at
from dgorl.replay import known_starts
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario

ExactEstimates = dict[tuple[float, str, str], tuple[str, bytes, bytes]]


def simulated(**options: object) -> Log:
    """Return a simulated log, by default of three robots for 30 s. ``options`` override fields of the Scenario."""
    return simulate(replace(Scenario(robots=3, steps=60, area=20.0), **options))


def settings(log: Log, **changes: object) -> Configuration:
    """Return the log's configuration with ``changes`` applied."""
    return merge(merge(Configuration(), log.configuration, "log"), changes, "test")


def all_measurements(log: Log) -> list[Measurement]:
    """Return the measurements and known initial poses in the order in which they become available."""
    return sorted([*known_starts(log), *log.measurements], key=known_at)


def ticks(log: Log, period: float = 0.5) -> np.ndarray:
    """Return the update times, at intervals of ``period`` [s], up to the log's last measurement."""
    last = max(known_at(m) for m in log.measurements)
    return np.arange(1, int(last / period) + 1) * period


def exact_estimates(localizers: Iterable[Localizer], now: float) -> ExactEstimates:
    """Return every estimate at ``now`` in a form that can be compared bit for bit."""
    result: ExactEstimates = {}
    for localizer in localizers:
        for peer, estimate in localizer.update(now).items():
            pose = b"" if estimate.pose is None else estimate.pose.tobytes()
            covariance = b"" if estimate.covariance is None else estimate.covariance.tobytes()
            result[now, localizer.robot, peer] = (estimate.status, pose, covariance)
    return result


def team_of(log: Log, configuration: Configuration) -> tuple[Team, list[Localizer]]:
    team = Team(configuration)
    return team, [Localizer(robot, team=team) for robot in log.robots]


def causal_estimates(
    log: Log, configuration: Configuration, stamps: Sequence[float], arrival_times: dict[int, float] | None = None
) -> ExactEstimates:
    """Return the estimates at ``stamps``. Measurement k arrives at ``arrival_times[k]`` [s], by default undelayed."""
    measurements = all_measurements(log)
    arrival = [(arrival_times or {}).get(k, known_at(m)) for k, m in enumerate(measurements)]
    order = iter(sorted(range(len(measurements)), key=lambda k: (arrival[k], k)))
    team, localizers = team_of(log, configuration)
    result: ExactEstimates = {}
    k = next(order, None)
    for now in stamps:
        while k is not None and arrival[k] <= now:
            team.add(measurements[k])
            k = next(order, None)
        result |= exact_estimates(localizers, float(now))
    return result
