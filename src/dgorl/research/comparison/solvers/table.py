"""The result table of a solver comparison, and its summary."""

from collections.abc import Callable, Mapping
from dataclasses import asdict, dataclass
from typing import Any

import numpy as np

from dgorl.research.comparison.solvers.reference import Figure

AGREEMENT = 1e-6
"""Two solutions count as the same optimum if their costs differ by less than this fraction."""


@dataclass(frozen=True)
class SolverRow:
    """One solver on one graph. Times are medians over the repeats, in milliseconds of CPU time.

    ``off`` is the relative difference from the optimal cost. ``marginals_ms`` is None if the solver cannot compute
    marginals. ``references`` is the total time divided by that of a fixed calculation, which makes machines comparable.
    """

    graph: int
    sensor: str
    start: str
    solver: str
    poses: int
    readings: int
    build_ms: float
    optimise_ms: float
    marginals_ms: float | None
    total_ms: float
    iterations: int
    cost: float
    off: float
    references: Figure

    @property
    def reached(self) -> bool:
        """Whether the solver reached the best known optimum."""
        return self.off < AGREEMENT


@dataclass(frozen=True)
class SolverSummary:
    """One solver over all graphs. Times are medians over the graphs, in milliseconds of CPU time.

    ``mean_ms``, ``std_ms`` and the quartiles ``low_ms`` and ``high_ms`` describe the optimization time, which the paper
    calls solver time. ``reached`` counts the graphs on which the solver found the optimum, and ``disagreement`` is its
    largest relative cost difference on them. ``ratio`` and ``total_ratio`` are median ratios to the native core on
    those graphs.
    """

    sensor: str
    start: str
    solver: str
    graphs: int
    build_ms: float
    optimise_ms: float
    marginals_ms: float | None
    total_ms: float
    mean_ms: float
    std_ms: float
    low_ms: float
    high_ms: float
    iterations: float
    most_iterations: int
    reached: int
    disagreement: float | None
    ratio: float | None
    total_ratio: float | None


@dataclass(frozen=True)
class SolverTable:
    """All rows of a comparison, and the reason for each solver that was unavailable."""

    rows: tuple[SolverRow, ...]
    missing: Mapping[str, str]

    def summary(self) -> tuple[SolverSummary, ...]:
        """Return one summary for each sensor, initial guess and solver, in the order in which they ran."""
        keys = dict.fromkeys((row.sensor, row.start, row.solver) for row in self.rows)
        return tuple(self._summarize(*key) for key in keys)

    def as_dict(self) -> dict[str, Any]:
        """Return the table as plain data for JSON."""
        summary, rows = ([asdict(entry) for entry in entries] for entries in (self.summary(), self.rows))
        return {"summary": summary, "rows": rows, "missing": dict(self.missing)}

    def _summarize(self, sensor: str, start: str, solver: str) -> SolverSummary:
        def of(solver: str) -> list[SolverRow]:
            return [row for row in self.rows if (row.sensor, row.start, row.solver) == (sensor, start, solver)]

        rows, ours = of(solver), of("native")

        def middle(value: Callable[[SolverRow], float | None]) -> float | None:
            known = [found for row in rows if (found := value(row)) is not None]
            return float(np.median(known)) if known else None

        def ratio(value: Callable[[SolverRow], float]) -> float | None:
            pairs = [pair for pair in zip(rows, ours, strict=True) if all(row.reached for row in pair)]
            return float(np.median([value(row) / value(native) for row, native in pairs])) if pairs else None

        optimize_ms = np.array([row.optimise_ms for row in rows])
        low, high = np.quantile(optimize_ms, (0.25, 0.75)).tolist()
        return SolverSummary(
            sensor,
            start,
            solver,
            graphs=len(rows),
            build_ms=float(np.median([row.build_ms for row in rows])),
            optimise_ms=float(np.median(optimize_ms)),
            marginals_ms=middle(lambda row: row.marginals_ms),
            total_ms=float(np.median([row.total_ms for row in rows])),
            mean_ms=float(optimize_ms.mean()),
            std_ms=float(optimize_ms.std(ddof=1)) if len(rows) > 1 else 0.0,
            low_ms=low,
            high_ms=high,
            iterations=float(np.median([row.iterations for row in rows])),
            most_iterations=max(row.iterations for row in rows),
            reached=sum(row.reached for row in rows),
            disagreement=max((abs(row.off) for row in rows if row.reached), default=None),
            ratio=ratio(lambda row: row.optimise_ms),
            total_ratio=ratio(lambda row: row.total_ms),
        )
