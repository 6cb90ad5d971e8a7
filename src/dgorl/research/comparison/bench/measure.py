"""Measures one benchmark case and summarizes the result."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from math import sqrt
from statistics import mean, median
from typing import Any

from dgorl.research.comparison.bench.baseline import INSTRUCTIONS, Figures
from dgorl.research.comparison.bench.cases import GRAPHS, MOST_TEAMS, TEAMS, Case
from dgorl.research.comparison.bench.instructions import (
    UpdateInstructions,
    count_instructions,
    count_update_instructions,
)
from dgorl.research.comparison.bench.ticks import OURS, SMOOTHER, UpdateRow, compare_updates, update_job
from dgorl.research.comparison.solvers.comparison import compare_solvers
from dgorl.research.comparison.solvers.graphs import Sensor, team_graphs
from dgorl.research.comparison.solvers.reference import Figure
from dgorl.research.comparison.solvers.table import SolverRow, SolverSummary

FIXED_ITERATIONS = "native, told"
UPDATE_REPEATS = 2
"""The largest number of times that a replay is timed. One replay already has hundreds of updates."""
COUNTED = 2
"""Instructions are counted for at most this many graphs per case, because the counts are not noisy."""
UPDATE_SPREAD = 0.035
"""The relative σ that allows for other builds of Python and NumPy. An update's instructions may thus rise by 15 %."""


@dataclass(frozen=True)
class Effort:
    """How many graphs and repeats a benchmark runs, and which other solvers (``peers``) it compares with.

    ``sensor`` is the measurement type in the graphs.
    """

    graphs: int
    repeats: int
    peers: tuple[str, ...]
    sensor: Sensor = "range"


@dataclass(frozen=True)
class UpdateSummary:
    """The benchmark result of one estimator: CPU times per update as medians over the teams, and the pooled RMSE.

    ``cpu_ratio`` and ``rmse_ratio`` are the mean update time and the RMSE, relative to DGORL's.
    """

    estimator: str
    teams: int
    median_ms: float
    mean_ms: float
    rmse_m: float
    cpu_ratio: float
    rmse_ratio: float


@dataclass(frozen=True)
class Outcome:
    """The result of a benchmark case.

    ``rows`` has the results of each graph or team, and ``solvers`` or ``ticks`` summarizes them. ``missing`` gives the
    reason for each library that was not measured. ``figures`` holds the costs that are checked for regressions against
    a stored run.
    """

    solvers: tuple[SolverSummary, ...]
    ticks: tuple[UpdateSummary, ...]
    rows: tuple[SolverRow | UpdateRow, ...] = ()
    missing: Mapping[str, str] = field(default_factory=dict)
    figures: Figures = field(default_factory=dict)
    instructions: Mapping[Case, UpdateInstructions] = field(default_factory=dict)

    def as_dict(self) -> dict[str, Any]:
        """Return the outcome as plain data for JSON."""
        solvers, ticks, rows = ([asdict(each) for each in entries] for entries in (self.solvers, self.ticks, self.rows))
        return {"solvers": solvers, "ticks": ticks, "rows": rows}


def measure(task: tuple[Case, Effort]) -> Outcome:
    """Run one benchmark case in this process, and return its timings."""
    case, effort = task
    return _graph_case(case, effort) if case in GRAPHS else _update_case(case, effort)


def measure_instructions(task: tuple[tuple[Case, ...], Effort]) -> Outcome:
    """Count the instructions of the given cases. Raises the same errors as :func:`count_instructions`."""
    cases, effort = task
    count = min(effort.graphs, COUNTED)
    shapes = [(case, GRAPHS[case]) for case in cases if case in GRAPHS]
    drawn = [(case, each[0]) for case, shape in shapes for each in team_graphs(count, 0, effort.sensor, shape)]
    figures: dict[str, dict[str, Figure]] = {}
    for (case, graph), counted in zip(drawn, count_instructions([graph for _, graph in drawn]), strict=True):
        name = f"{INSTRUCTIONS}{_name(case, effort)}"
        figures.setdefault(name, {})[str(graph.seed)] = Figure(float(counted), 0.0)
    ticks = {case: count_update_instructions(update_job(TEAMS[case])) for case in cases if case in TEAMS}
    figures |= {f"{INSTRUCTIONS}{case}": {"0": Figure(each.second, UPDATE_SPREAD)} for case, each in ticks.items()}
    return Outcome((), (), figures=figures, instructions=ticks)


def _name(case: str, effort: Effort) -> str:
    """Return the key under which a benchmark case's result is stored: its name, plus the sensor unless it is range."""
    return case if effort.sensor == "range" else f"{case} {effort.sensor}"


def _graph_case(case: Case, effort: Effort) -> Outcome:
    peers = (FIXED_ITERATIONS, *effort.peers) if effort.peers else ()
    size = effort.graphs, 0, (effort.sensor,), peers, effort.repeats
    table = compare_solvers(*size, shape=GRAPHS[case], starts=("tracking",))
    figures = {str(row.graph): row.references for row in table.rows if row.solver == "native"}
    return Outcome(table.summary(), (), table.rows, table.missing, {_name(case, effort): figures})


def _update_case(case: Case, effort: Effort) -> Outcome:
    teams, repeats = min(effort.graphs, MOST_TEAMS.get(case, effort.graphs)), min(effort.repeats, UPDATE_REPEATS)
    rows, missing = compare_updates(TEAMS[case], teams, repeats, smoother=SMOOTHER in effort.peers)
    figures = {str(row.team): row.references for row in rows if row.estimator == OURS}
    return Outcome((), tuple(_summaries(rows)), tuple(rows), missing, {case: figures})


def _summaries(rows: Sequence[UpdateRow]) -> Iterator[UpdateSummary]:
    ours = [row for row in rows if row.estimator == OURS]
    for name in dict.fromkeys(row.estimator for row in rows):
        theirs = [row for row in rows if row.estimator == name]
        yield UpdateSummary(
            estimator=name,
            teams=len(theirs),
            median_ms=median(row.median_ms for row in theirs),
            mean_ms=median(row.mean_ms for row in theirs),
            rmse_m=_pooled(theirs),
            cpu_ratio=median(row.mean_ms / own.mean_ms for row, own in zip(theirs, ours, strict=True)),
            rmse_ratio=_pooled(theirs) / _pooled(ours),
        )


def _pooled(rows: Sequence[UpdateRow]) -> float:
    return sqrt(mean(row.rmse_m**2 for row in rows))
