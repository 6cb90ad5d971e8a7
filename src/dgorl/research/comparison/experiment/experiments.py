"""Plans the trials of the paper's experiment, runs them in parallel and combines their results."""

from collections.abc import Generator, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from importlib.util import find_spec
from pathlib import Path
from typing import Any

from dgorl.errors import DgorlError
from dgorl.research.comparison.baselines.estimators import NAMES
from dgorl.research.comparison.experiment.results import FinishedTrials, program, write
from dgorl.research.comparison.experiment.trials import Initial, Outcome, Trial, run
from dgorl.research.comparison.experiment.workers import on_cluster, on_processes
from dgorl.simulation.scenario import Scenario

LONGER = 2
"""Trials with unknown initial poses are this many times as long, because initialization takes about 50 s."""
UNKNOWN = ("dgorl", "dgorl-graph", "split-ci", "gtsam-fixed-lag")
"""The estimators that are run with unknown initial poses."""
RANGE_SIGMAS_M = (0.1, 0.5)
"""The paper says that range sensors served for its comparison with TRN, but does not give their noise."""
MODULES = {"gtsam-fixed-lag": "gtsam"}
"""The optional package that each estimator needs, if it needs one."""

SWEEPS: dict[str, tuple[float, ...]] = {
    "shadowing_db": (0.5, 1.0, 2.0, 4.0, 6.0),
    "path_loss_exponent": (2.0, 3.0, 4.0, 5.0, 6.0),
    "robots": (2, 3, 5, 10, 20),
    "area": (20.0, 40.0, 60.0, 100.0),
    "odometry_noise": (0.5, 1.0, 2.0, 4.0),
    "reciprocity": (0.0, 0.5, 1.0),
}
"""The values of each parameter in the sweeps. One parameter is varied at a time."""
SWEEP_TRIALS = 4
"""The largest number of trials for each parameter value in a sweep."""
SWEEP_BOUND_EVERY = 5


@dataclass(frozen=True)
class Paper:
    """The size of the paper's experiment (trials and steps), and whether it includes the parameter sweeps."""

    trials: int = 10
    seed: int = 0
    steps: int = 100
    sweep: bool = False

    def scenario(self, trial: int) -> Scenario:
        """Return the simulation of one trial. It includes terrain, for the terrain-relative navigation baseline."""
        return Scenario(seed=self.seed + trial, steps=self.steps, terrain=True)

    def plan(self) -> list[Trial]:
        """Return the trials of the paper's scenario, starting with those that have known initial poses."""
        known, unknown = (tuple(n for n in names if available(n)) for names in (NAMES, UNKNOWN))
        scenarios = [self.scenario(k) for k in range(self.trials)]
        return [
            *(Trial(scenario, "known", known) for scenario in scenarios),
            *(Trial(replace(s, steps=LONGER * s.steps), "unknown", unknown) for s in scenarios),
        ]

    def ranging(self) -> list[Trial]:
        """Return the trials that compare DGORL with TRN by ranges. No claim needs their bound."""
        scenarios = [self.scenario(k) for k in range(self.trials)]
        return [
            Trial(with_ranges(scenario, sigma_m), "known", ("dgorl", "trn"), name_with_ranges(sigma_m), self.steps)
            for sigma_m in RANGE_SIGMAS_M
            for scenario in scenarios
        ]

    def sweeps(self) -> list[Trial]:
        """Return the trials of the parameter sweeps, or none if ``sweep`` is off."""
        starts: tuple[Initial, ...] = ("known", "unknown")
        return [
            Trial(scenario, initial, name=f"{field}={value:g}", bound_every=SWEEP_BOUND_EVERY)
            for field, values in (SWEEPS.items() if self.sweep else ())
            for value in values
            for initial in starts
            for scenario in self._vary(field, value)
        ]

    def _vary(self, field: str, value: float) -> Iterator[Scenario]:
        change: dict[str, Any] = {field: value}
        for k in range(min(self.trials, SWEEP_TRIALS)):
            yield replace(self.scenario(k), terrain=False, **change)


def with_ranges(scenario: Scenario, sigma_m: float) -> Scenario:
    """Return the scenario with range sensors in place of RSSI."""
    return replace(scenario, sensors=("range",), range_sigma=sigma_m)


def name_with_ranges(sigma_m: float) -> str:
    """Return the name that the tables give that scenario."""
    return f"range_sigma={sigma_m:g}"


def available(estimator: str) -> bool:
    """Return whether the package that an estimator needs is installed."""
    return estimator not in MODULES or find_spec(MODULES[estimator]) is not None


def compute(
    trials: Sequence[Trial], cache: FinishedTrials, workers: int, cluster: str | None = None
) -> Generator[Trial]:
    """Run and cache the trials that are not in the cache yet. Yield every trial once it is available.

    Raises DgorlError if the cluster cannot be reached or runs a different version.
    """
    missing = [trial for trial in trials if not cache.holds(trial)]
    yield from (trial for trial in trials if trial not in missing)
    if not missing:
        return
    # Start the long trials first, so that the workers finish at about the same time.
    missing.sort(key=_cost, reverse=True)
    done = on_cluster(_measure, missing, cluster) if cluster else on_processes(_measure, missing, workers)
    with closing(done):
        for trial, (by, outcome) in done:
            if by != program():
                where = f"--cluster {cluster}: its workers run" if cluster else "DGORL was modified: the trials ran"
                raise DgorlError(f"{where} {by}, but this is {program()}; use one version and start again")
            cache.keep(trial, outcome)
            yield trial


def combine(trials: Sequence[Trial], cache: FinishedTrials, folder: Path, name: str) -> Outcome:
    """Write all trials to NAME.parquet, which is reproducible, and their CPU times to NAME_timings.parquet."""
    outcome = cache.read(trials)
    write(outcome.errors, folder / f"{name}.parquet")
    write(outcome.timings, folder / f"{name}_timings.parquet")
    return outcome


def _cost(trial: Trial) -> float:
    """Estimate a trial's run time in arbitrary units. Unknown initial poses add as much as five more estimators."""
    search = 5 if trial.initial == "unknown" else 0
    return float(trial.scenario.steps * trial.scenario.robots**1.5 * (len(trial.estimators) + search))


def _measure(trial: Trial) -> tuple[str, Outcome]:
    """Run a trial on a worker, and return the worker's program version with the outcome."""
    return program(), run(trial)
