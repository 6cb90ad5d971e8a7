"""Runs one trial: simulates a team, localizes it with each estimator, and scores the estimates.

The errors depend only on the trial's definition. CPU times vary, so they are kept in a separate table.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, Literal

import numpy as np
from numpy.typing import NDArray

from dgorl.configuration import Configuration, merge
from dgorl.estimate import Status
from dgorl.logs.log import Log
from dgorl.measurements import WORLD, Measurement
from dgorl.replay import known_starts, replay
from dgorl.research.comparison.baselines.estimators import choose_estimator
from dgorl.research.comparison.experiment.bounds import bound
from dgorl.runtime.resources import STAGES, Stopwatch, gc_frozen
from dgorl.se2 import Array, between, inverse
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from dgorl.tools.evaluation.metrics import (
    CHI2_95_2DOF,
    heading_error,
    is_wrong,
    nees,
    position_error,
    position_nees,
)
from dgorl.tools.evaluation.records import PairRecord, Records, collect, truth_at

Initial = Literal["known", "unknown"]
Columns = dict[str, NDArray[Any]]
"""A table, as arrays of equal length by column name."""


@dataclass(frozen=True)
class Trial:
    """The definition of a trial. ``name`` identifies its scenario in the tables."""

    scenario: Scenario
    initial: Initial = "known"
    estimators: tuple[str, ...] = ("dgorl",)
    name: str = "paper"
    bound_every: int = 1
    """The Cramér–Rao bound is evaluated once in this many steps."""


@dataclass(frozen=True)
class Outcome:
    """The errors and CPU times of trials, with one row per robot, step and estimator."""

    errors: Columns
    timings: Columns


def run(trial: Trial) -> Outcome:
    """Simulate a trial, run every estimator, and compare the estimates with the ground truth and the bound."""
    log = simulate(trial.scenario)
    configuration = merge(Configuration(), log.configuration, "the simulated log")
    bounds = _bound(trial, log, configuration)
    errors, timings = [], []
    for estimator in trial.estimators:
        ticks = replay(log, configuration, initial=trial.initial, estimator=choose_estimator(estimator))
        laps: list[list[float]] = []
        # A full garbage collection would charge one update for scanning all modules and earlier results.
        with gc_frozen(), Stopwatch() as watch:
            records = collect(watch.laps(ticks, laps), log.truth)
        stages = 1e3 * np.diff(np.array(laps), axis=0, prepend=0.0)
        absolute = _absolute(records, log)
        for robot in log.robots:
            key = partial(_key, trial, estimator, robot, records.stamps)
            errors.append(key() | _errors(records, bounds, log, robot) | absolute[robot])
            timings.append(key() | _timings(records, robot, stages if estimator == "dgorl" else None))
    return Outcome(stacked(errors), stacked(timings))


def stacked(tables: Sequence[Columns]) -> Columns:
    """Concatenate tables that have the same columns. In columns that hold lists, shorter lists are padded with NaN."""
    return {name: np.concatenate(_equally_wide([table[name] for table in tables])) for name in tables[0]}


def _equally_wide(arrays: list[NDArray[Any]]) -> list[NDArray[Any]]:
    if arrays[0].ndim == 1:
        return arrays
    width = max(array.shape[1] for array in arrays)
    return [np.pad(a, ((0, 0), (0, width - a.shape[1])), constant_values=np.nan) for a in arrays]


def _key(trial: Trial, estimator: str, robot: str, t: Array) -> Columns:
    """Return the columns that identify each row of a trial's results, including the parameters that the sweeps vary."""
    scenario, n = trial.scenario, len(t)
    words = {"scenario": trial.name, "initial": trial.initial, "estimator": estimator, "robot": robot}
    numbers = {"seed": scenario.seed, "robots": scenario.robots}
    names = ("area", "shadowing_db", "path_loss_exponent", "reciprocity", "odometry_noise")
    settings = {name: getattr(scenario, name) for name in names}
    return (
        {name: np.full(n, word, dtype=object) for name, word in words.items()}
        | {name: np.full(n, number, dtype=np.int64) for name, number in numbers.items()}
        | {name: np.full(n, float(value)) for name, value in settings.items()}
        | {"step": np.rint(t / scenario.period).astype(np.int64), "t": np.array(t, dtype=float)}
    )


def _bound(trial: Trial, log: Log, configuration: Configuration) -> Mapping[tuple[str, str], Array]:
    """Return the Cramér–Rao bound (steps, 3, 3) of each pair. It is NaN where it is infinite or not evaluated."""
    steps, every = trial.scenario.steps, trial.bound_every
    at = np.arange(steps % every or every, steps + 1, every)
    starts: list[Measurement] = [*known_starts(log)] if trial.initial == "known" else []
    found = {}
    stamps = np.asarray(at * trial.scenario.period, dtype=np.float64)
    for pair, covariance in bound(log, configuration, starts, stamps).items():
        found[pair] = np.full((steps, 3, 3), np.nan)
        found[pair][at - 1] = covariance
    return found


def _errors(records: Records, bounds: Mapping[tuple[str, str], Array], log: Log, robot: str) -> Columns:
    """Return one robot's estimation errors as table columns, summed over the other robots at each update.

    A column's prefix says which robots it sums over: ``posed`` those with an estimated pose, ``compared`` those that
    also have a finite Cramér–Rao bound, ``located`` those with a known position, ``tracked`` those with a known
    position and heading, and ``wrong`` located ones with an error above both 5σ and 2 m. ``nees_by_peer`` lists the
    robots in order of their names.
    """
    t, none = records.stamps, np.full((len(records.stamps), 3, 3), np.nan)
    peers = [peer for peer in sorted(log.robots) if peer != robot]
    pairs = [records.pairs.get((robot, peer)) or _unobserved(robot, peer, t, log) for peer in peers]
    square = np.array([(position_error(pair) ** 2).sum(axis=1) for pair in pairs])
    turn = np.array([heading_error(pair) ** 2 for pair in pairs])
    limit = np.array([bounds.get((robot, peer), none) for peer in peers])
    limit_square, limit_turn = limit[..., 0, 0] + limit[..., 1, 1], limit[..., 2, 2]
    whole = np.array([nees(pair) for pair in pairs])
    inside = np.array([position_nees(pair) for pair in pairs]) <= CHI2_95_2DOF
    posed, finite = np.isfinite(square), np.isfinite(limit_square)
    located = np.array([pair.located for pair in pairs]) & posed
    tracked = np.array([pair.having(Status.TRACKED) for pair in pairs])
    both, located_finite = posed & finite, located & finite
    wrong = np.array([is_wrong(pair) for pair in pairs])
    return {
        **_sums("posed", posed, square=square, heading_square=turn),
        **_sums("compared", both, square=square, bound=limit_square, heading_square=turn, heading_bound=limit_turn),
        **_sums("located", located),
        **_sums("located_compared", located_finite, square=square, bound=limit_square),
        **_sums("tracked", tracked),
        **_sums("wrong", wrong),
        **_sums("posed_inside_95", inside & posed),
        **_sums("located_inside_95", inside & located),
        "bound_square": np.where(finite.all(axis=0), np.where(finite, limit_square, 0.0).mean(axis=0), np.nan),
        "distance": np.mean([np.hypot(*pair.truth[:, :2].T) for pair in pairs], axis=0),
        "nees_by_peer": whole.T,
    }


def _sums(name: str, counts: NDArray[np.bool_], **values: Array) -> Columns:
    """Return columns with the number of peers that ``counts`` selects at each update, and each value's sum over them.

    The inputs have the shape (peers, T), and the column names begin with ``name``.
    """
    sums = {f"{name}_{of}": np.where(counts, value, 0.0).sum(axis=0) for of, value in values.items()}
    return {name: counts.sum(axis=0).astype(np.int64), **sums}


def _absolute(records: Records, log: Log) -> Mapping[str, Columns]:
    """Return each robot's squared position error in the world frame, with and without rigid alignment to the truth.

    The errors are NaN if the initial poses are unknown.
    """
    t = records.stamps
    world_records = {robot: records.pairs.get((robot, WORLD)) for robot in log.robots}
    unknown = np.full((len(t), 3), np.nan)
    estimated = np.array([unknown if pair is None else inverse(pair.pose) for pair in world_records.values()])[..., :2]
    truth = np.array([truth_at(log.truth, robot, t) for robot in world_records])[..., :2]
    fitted = align(estimated, truth)
    return {
        robot: {
            "absolute_square": ((estimated[k] - truth[k]) ** 2).sum(axis=-1),
            "aligned_square": ((fitted[k] - truth[k]) ** 2).sum(axis=-1),
        }
        for k, robot in enumerate(world_records)
    }


def align(points: Array, truth: Array) -> Array:
    """Return the points (..., 2) after the rigid motion that best aligns them with ``truth``."""
    known = np.isfinite(points).all(axis=-1) & np.isfinite(truth).all(axis=-1)
    if not known.any():
        return points
    p, q = points[..., 0] + 1j * points[..., 1], truth[..., 0] + 1j * truth[..., 1]
    p_mean, q_mean = p[known].mean(), q[known].mean()
    turn = np.sum(np.conj(p[known] - p_mean) * (q[known] - q_mean))
    moved = q_mean + (p - p_mean) * (turn / abs(turn) if turn else 1.0)
    return np.stack([moved.real, moved.imag], axis=-1)


def _timings(records: Records, robot: str, stages: Array | None) -> Columns:
    """Return the CPU time of each update and of its stages, in milliseconds."""
    cpu = 1e3 * records.tick_s[robot]
    columns = np.full((len(cpu), len(STAGES)), np.nan) if stages is None else stages
    return {"cpu_ms": cpu, **{f"{name}_ms": columns[:, k] for k, name in enumerate(STAGES)}}


def _unobserved(ego: str, peer: str, t: Array, log: Log) -> PairRecord:
    """Return the estimates for a peer that was never observed: isolated and without a pose at every update."""
    n = len(t)
    truth = between(truth_at(log.truth, ego, t), truth_at(log.truth, peer, t))
    pose, covariance = np.full((n, 3), np.nan), np.full((n, 3, 3), np.nan)
    status, words = (Status.ISOLATED,) * n, ("",) * n
    return PairRecord(ego, peer, t, pose, covariance, status, np.zeros(n), np.full(n, np.inf), words, words, truth)
