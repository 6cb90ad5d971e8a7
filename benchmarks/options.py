"""The options and seeds that all sections of the results share."""

from dataclasses import dataclass, replace
from math import inf
from pathlib import Path

from benchmarks.data import FOLDER
from dgorl import Scenario

RESERVED_SEED = 1000
"""The first seed of the real teams, the shifts and the day. No change of the estimator may be judged on these teams."""


@dataclass(frozen=True)
class Options:
    """The command-line options that affect the measurements."""

    data: Path | None = None
    seeds: int | None = None
    first_seed: int = 0
    seconds: float = inf
    tracks: Path = FOLDER

    def seed_range(self, default_count: int) -> range:
        """Return the random seeds for one benchmark. ``default_count`` applies unless ``--seeds`` was given."""
        return range(self.first_seed, self.first_seed + (self.seeds or default_count))

    def reserved_seeds(self, default_count: int) -> range:
        """Return the seeds of a benchmark that gives headline figures. They count from ``RESERVED_SEED``."""
        return replace(self, first_seed=RESERVED_SEED + self.first_seed).seed_range(default_count)

    def scenario(self, scenario: Scenario, seed: int) -> Scenario:
        """Return the scenario with the seed, shortened to ``seconds``."""
        return replace(scenario, seed=seed, steps=int(min(scenario.steps, self.seconds / scenario.period)))
