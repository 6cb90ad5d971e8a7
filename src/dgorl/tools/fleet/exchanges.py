"""Collects the statistics of a fleet's distributed optimizations from the agents' reports."""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from itertools import pairwise
from statistics import fmean

import numpy as np

from dgorl.estimator.optimization.distributed.mixing import AssumptionsMonitor, weights_of_round
from dgorl.estimator.optimization.distributed.tuning import DISTRIBUTED
from dgorl.estimator.optimization.problem import Exchange
from dgorl.live.telemetry.report import Report, Rounds


def exchanges_of(reports: Iterable[Report], method: str) -> tuple[Exchange, ...]:
    """Return one record per distributed optimization, with the worst result among the robots that took part.

    An optimization is identified by its update time and its component. ``method`` is ``gbp`` or ``consensus``.
    """
    found: defaultdict[tuple[float, tuple[str, ...]], dict[str, Rounds]] = defaultdict(dict)
    for report in reports:
        if report.rounds is not None:
            found[report.stamp, report.rounds.robots][report.robot] = report.rounds
    return tuple(
        Exchange(
            robots=len(robots),
            rounds=min(each.made for each in by_robot.values()),
            sent=fmean(each.sent_bytes for each in by_robot.values()),
            cost_gap=max(each.cost_gap for each in by_robot.values()),
            distance=max(each.distance_m for each in by_robot.values()),
            broken=_violated_assumptions(robots, by_robot) if method == "consensus" else None,
        )
        for (_, robots), by_robot in sorted(found.items())
    )


def _violated_assumptions(robots: tuple[str, ...], by_robot: Mapping[str, Rounds]) -> tuple[str, ...]:
    """Return which conditions for the convergence of consensus the actual message deliveries violated.

    ``by_robot`` holds each robot's record of whose messages it received in each round.
    """
    in_range = np.zeros((max(len(each.heard) for each in by_robot.values()), len(robots), len(robots)), bool)
    for robot, each in by_robot.items():
        in_range[:, robots.index(robot)] = [[peer in senders for peer in robots] for senders in each.heard]
    monitor = AssumptionsMonitor(len(robots), DISTRIBUTED.connectivity_rounds)
    for before, now in pairwise(in_range):
        monitor.observe(weights_of_round(before, now))
    return monitor.report().broken
