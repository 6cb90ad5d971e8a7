"""Scores the relative poses and the world poses of a long shift, one update at a time."""

from collections import Counter
from collections.abc import Mapping
from math import nan

import numpy as np

from benchmarks.scoring import NEAR_M
from benchmarks.tables import number, with_interval
from dgorl import WORLD, Estimate, Scenario, Status, se2
from dgorl.research.comparison.experiment.statistics import ratio
from dgorl.se2 import Array
from dgorl.simulation.shifts import off_times
from dgorl.tools.evaluation.metrics import CHI2_95_2DOF, WRONG_M, WRONG_SIGMAS

COLUMNS = ("With a world pose (%)", "Its RMSE (m)", "Its coverage (%)", "Near peers located (%)", "Misled (s/h)")


class SiteScores:
    """Sums up the updates of the robots that are switched on. A wrong pose of either kind misleads the team."""

    def __init__(self) -> None:
        self._counts = Counter[str]()
        self._squared_m = 0.0
        self._teams: list[Counter[str]] = [Counter()]

    def begin_team(self) -> None:
        """Count the next updates for another team. The time misled then gets an interval over the teams."""
        self._teams.append(Counter())

    def add(self, estimates: Mapping[str, Estimate], truth: Mapping[str, Array]) -> None:
        """Score one update, given the true pose (3,) of each robot that is switched on."""
        counts = self._counts
        errors = []
        for ego, pose in truth.items():
            estimate = estimates[ego]
            counts["samples"] += 1
            if (own := estimate.team_pose) is not None and own.frame == WORLD:
                squared_m, nees = _measure_error(own.pose - pose, own.covariance)
                errors.append((squared_m, nees))
                counts.update(posed=1, covered=nees <= CHI2_95_2DOF)
                self._squared_m += squared_m
            for name in truth.keys() & estimate.keys():
                peer = estimate[name]
                relative = se2.between(pose, truth[name])
                is_located = peer.status in (Status.TRACKED, Status.POSITION)
                if np.hypot(*relative[:2]) < NEAR_M:
                    counts.update(near=1, located=is_located)
                if is_located and peer.pose is not None and peer.covariance is not None:
                    errors.append(_measure_error(peer.pose - relative, peer.covariance))
        is_misled = any(m > WRONG_M**2 and nees > WRONG_SIGMAS**2 for m, nees in errors)
        self._teams[-1].update(updates=1, misled=is_misled)

    def cells(self) -> list[str]:
        """Return the table cells of ``COLUMNS``."""
        counts = self._counts
        return [
            number(100 * self._per(counts["posed"], "samples"), 0),
            number(self._per(self._squared_m, "posed") ** 0.5),
            number(100 * self._per(counts["covered"], "posed"), 0),
            number(100 * self._per(counts["located"], "near"), 0),
            with_interval([(3600 * team["misled"], team["updates"]) for team in self._teams if team], ratio, 0),
        ]

    def _per(self, total: float, count: str) -> float:
        return total / self._counts[count] if self._counts[count] else nan


class Truth:
    """The true poses of a simulated shift, from rows (T, 4) of time and pose for each robot."""

    def __init__(self, scenario: Scenario, rows: Mapping[str, Array]) -> None:
        self._period = scenario.period
        self._rows = rows
        self._off = off_times(scenario)

    def at(self, stamp: float) -> dict[str, Array]:
        """Return the pose (3,) of each robot that is switched on at ``stamp`` seconds."""
        off = {name for name, spans in self._off.items() if any(since < stamp < until for since, until in spans)}
        return {name: rows[round(stamp / self._period), 1:] for name, rows in self._rows.items() if name not in off}


def _measure_error(difference: Array, covariance: Array) -> tuple[float, float]:
    """Return the squared length of a position error, in m² and in standard deviations."""
    error = difference[:2]
    return float(error @ error), float(error @ np.linalg.solve(covariance[:2, :2], error))
