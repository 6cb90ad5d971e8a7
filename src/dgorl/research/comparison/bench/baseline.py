"""Stores benchmark results and detects regressions against them.

CPU time is stored in multiples of a reference calculation from the same run, so that it is comparable between machines.
Results are stored per graph, so that runs with different numbers of graphs can be compared.
"""

import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from dgorl.errors import DgorlError
from dgorl.io.output_files import atomic_file
from dgorl.research.comparison.solvers.reference import Figure

Figures = Mapping[str, Mapping[str, Figure]]
"""Benchmark results (CPU time or instructions), by case name and then by random seed."""

COMMITTED = Path(__file__).with_name("baseline.json")
DEVIATIONS = 3.0
"""A change within this many combined standard deviations of both runs counts as noise."""
MIN_NOISE = {"CPU time": 0.1, "instructions": 0.05}
"""The smallest relative change that counts as a regression. It covers differences between runs and compilers."""
INSTRUCTIONS = "instructions "
"""The prefix of the case names that count instructions instead of time."""


@dataclass(frozen=True)
class Change:
    """How the cost of one benchmark case has changed against the stored baseline.

    ``now`` is the current cost, ``ratio`` is that divided by the baseline, and ``noise`` is the largest ratio that
    measurement noise explains. ``unit`` is "instructions", or "CPU time" in multiples of the reference calculation.
    """

    case: str
    unit: str
    now: float
    ratio: float
    noise: float

    @property
    def worse(self) -> bool:
        """Whether the case has become slower by more than measurement noise explains."""
        return self.ratio > self.noise

    def __str__(self) -> str:
        return f"{self.case}: {self.ratio:.2f} × the baseline's {self.unit}, of which noise explains {self.noise:.2f} ×"


def write(figures: Figures, path: Path) -> None:
    """Add benchmark results to a baseline file, replacing those of the same cases."""
    kept = {name: each for name, each in (read(path) if path.exists() else {}).items() if name not in figures}
    rows = {
        name: {graph: [float(f"{figure.value:.4g}"), round(figure.spread, 3)] for graph, figure in each.items()}
        for name, each in sorted({**kept, **figures}.items())
    }
    lines = ",\n".join(f"  {json.dumps(name)}: {json.dumps(row)}" for name, row in rows.items())
    # An existing file was just read as a baseline, and its other cases are kept, so nothing of it is lost.
    with atomic_file(path) as staged:
        staged.write_text(f"{{\n{lines}\n}}\n", encoding="utf-8")


def read(path: Path) -> Figures:
    """Read a baseline file. Raises DgorlError if it has another format, and OSError if it is missing."""
    try:
        rows = json.loads(path.read_text(encoding="utf-8"))
        return {
            name: {graph: Figure(float(value), float(spread)) for graph, (value, spread) in row.items()}
            for name, row in rows.items()
        }
    except (ValueError, TypeError, AttributeError, RecursionError) as error:
        raise DgorlError(
            f"{path}: this file is not a baseline from `dgorl bench --write-baseline` ({error})"
        ) from error


def changes(before: Figures, now: Figures) -> Iterator[Change]:
    """Yield the change of each case that both runs have, as the median over their common graphs."""
    for name, graphs in now.items():
        common = sorted(before.get(name, {}).keys() & graphs.keys())
        if common:
            pairs = [(before[name][graph], graphs[graph]) for graph in common]
            noise = DEVIATIONS * float(np.median([np.hypot(old.spread, new.spread) for old, new in pairs]))
            unit = "instructions" if name.startswith(INSTRUCTIONS) else "CPU time"
            ratio = float(np.median([new.value / old.value for old, new in pairs]))
            value = float(np.median([new.value for _, new in pairs]))
            yield Change(name.removeprefix(INSTRUCTIONS), unit, value, ratio, 1 + max(noise, MIN_NOISE[unit]))
