"""Compares one robot's updates with those of GTSAM's fixed-lag smoother on the same measurements.

The estimators take turns at every update. A fixed calculation precedes each and evicts shared code from the processor's
caches, so that their order hardly matters. The times exclude the fields that are computed when they are read, such as
``maneuvers`` and ``calibration``.
"""

import gc
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace

import numpy as np

from dgorl.configuration import Configuration, merge
from dgorl.errors import MissingExtraError
from dgorl.estimate import Estimate
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.localizer import Localizer
from dgorl.logs.log import Log
from dgorl.measurements import Measurement, known_at
from dgorl.replay import known_starts
from dgorl.research.comparison.baselines.fixed_lag import FixedLagTeam
from dgorl.research.comparison.bench.counted import UpdateJob
from dgorl.research.comparison.solvers.reference import Figure, reference_ms
from dgorl.se2 import Array, between
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario

OURS, UNCALIBRATED, SMOOTHER = "dgorl", "calibration: false", "gtsam"
"""The names of the estimators. The second is DGORL without online calibration, which the smoother also lacks."""
WARM_UP_S = 40.0
"""Updates before this time, in seconds, are not measured because the sliding window is still filling."""


@dataclass(frozen=True)
class UpdateRow:
    """The CPU time of robot r1's updates and the position RMSE of its peers, for one estimator on one simulated team.

    The mean includes the checkpoints, so it reflects the processor load. ``references`` is the total
    time divided by that of a fixed calculation, which makes machines comparable.
    """

    team: int
    estimator: str
    median_ms: float
    mean_ms: float
    rmse_m: float
    references: Figure


@dataclass(frozen=True)
class _Estimator:
    """An estimator's functions for adding a measurement and for returning r1's estimate at a given time."""

    add: Callable[[Measurement], None]
    update: Callable[[float], Estimate]


def compare_updates(
    scenario: Scenario, teams: int, repeats: int, smoother: bool = True
) -> tuple[list[UpdateRow], dict[str, str]]:
    """Time the updates of DGORL and of GTSAM's smoother on ``teams`` simulated teams.

    Returns one result per team and estimator, and the reason if the smoother is unavailable. Initial poses are known.
    The estimators take turns at every update, and errors are compared only where all of them have a pose.
    """
    rows: list[UpdateRow] = []
    missing: dict[str, str] = {}
    for seed in range(scenario.seed, scenario.seed + teams):
        log = simulate(replace(scenario, seed=seed))
        runs = []
        for _ in range(repeats):
            contenders = {OURS: _ours(log, calibration=True), UNCALIBRATED: _ours(log, calibration=False)}
            if smoother and not missing:
                try:
                    contenders[SMOOTHER] = _smoother(log)
                except MissingExtraError as error:
                    missing[SMOOTHER] = str(error)
            runs.append(_replay(log, contenders))
        rows += _rows(seed, runs)
    return rows, missing


def update_job(scenario: Scenario, full: float = WARM_UP_S) -> UpdateJob:
    """Return a job that counts the instructions of robot r1's updates in the 5 s from the time ``full`` on."""
    log = simulate(scenario)
    stamps = [stamp for stamp in log.truth[log.robots[0]][1:, 0].tolist() if stamp <= full + CHECKPOINT_INTERVAL]
    measurements = sorted([*known_starts(log), *log.measurements], key=known_at)
    count = sum(stamp > full for stamp in stamps)
    return UpdateJob(log.robots[0], _configuration(log), measurements, stamps, count)


def _ours(log: Log, calibration: bool) -> _Estimator:
    localizer = Localizer(log.robots[0], _configuration(log, calibration=calibration))
    return _Estimator(localizer.add, localizer.update)


def _smoother(log: Log) -> _Estimator:
    team = FixedLagTeam(_configuration(log))
    return _Estimator(team.add, lambda now: team.view(log.robots[0], team.update(now), now))


def _configuration(log: Log, **changes: object) -> Configuration:
    """Return the log's settings with ``changes`` applied, and with the range bias set to 0, as GTSAM assumes."""
    declared = merge(Configuration(), log.configuration, "the simulated log")
    return merge(declared, {"ranging": {"offset": 0.0}, **changes}, "the benchmark")


def _replay(log: Log, contenders: Mapping[str, _Estimator]) -> tuple[dict[str, Array], dict[str, Array], Array]:
    """Run the estimators on a log, and return each one's CPU times (T,) and position errors (T, peers).

    The third result holds the CPU times (T,) of a fixed calculation, which show the machine's speed at each update.
    """
    measurements = sorted([*known_starts(log), *log.measurements], key=known_at)
    stamps = log.truth[log.robots[0]][:, 0]
    spent: dict[str, list[float]] = {name: [] for name in contenders}
    errors: dict[str, list[list[float]]] = {name: [] for name in contenders}
    references, taken = [], 0
    gc.collect()
    # Keep the log out of garbage collections, so that they only cost what the updates allocate.
    gc.freeze()
    for k, now in enumerate(stamps.tolist()[1:], 1):
        upto = taken
        while upto < len(measurements) and known_at(measurements[upto]) <= now:
            upto += 1
        for name, contender in contenders.items():
            if now > WARM_UP_S:
                # This evicts shared code from the caches, which would otherwise favor the later estimators.
                references.append(reference_ms())
            began = time.process_time()
            for measurement in measurements[taken:upto]:
                contender.add(measurement)
            estimate = contender.update(now)
            took = 1e3 * (time.process_time() - began)
            if now > WARM_UP_S:
                spent[name].append(took)
                errors[name].append(_errors(log, estimate, k))
        taken = upto
    gc.unfreeze()
    times = {name: np.array(each) for name, each in spent.items()}
    return (
        times,
        {name: np.array(each) for name, each in errors.items()},
        np.reshape(references, (-1, len(spent))).mean(1),
    )


def _errors(log: Log, estimate: Estimate, k: int) -> list[float]:
    """Return each peer's position error at row ``k`` of the ground truth, in meters. It is NaN without a pose."""
    ego, *peers = log.robots
    found = []
    for peer in peers:
        pose = estimate[peer].pose if peer in estimate else None
        true = between(log.truth[ego][k, 1:], log.truth[peer][k, 1:])
        found.append(np.nan if pose is None else float(np.hypot(*(pose - true)[:2])))
    return found


def _rows(seed: int, runs: Sequence[tuple[dict[str, Array], dict[str, Array], Array]]) -> list[UpdateRow]:
    """Return the CPU time and the RMSE of each estimator on one team, combined over the repeated runs."""
    rows = []
    # The estimates are identical in every repeat.
    errors = runs[0][1]
    has_pose = np.all([np.isfinite(each) for each in errors.values()], axis=0)
    for name, squares in ((name, each[has_pose] ** 2) for name, each in errors.items()):
        times = [spent[name] for spent, _, _ in runs]
        rows.append(
            UpdateRow(
                team=seed,
                estimator=name,
                median_ms=float(np.median([np.median(each) for each in times])),
                mean_ms=float(np.median([np.mean(each) for each in times])),
                rmse_m=float(np.sqrt(np.mean(squares))),
                references=Figure.of([each.sum() / run[2].sum() for each, run in zip(times, runs, strict=True)]),
            )
        )
    return rows
