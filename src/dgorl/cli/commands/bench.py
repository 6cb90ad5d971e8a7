"""Time the solver and one robot's updates against g2o and GTSAM, and detect performance regressions.

Examples:
  dgorl bench
  dgorl bench --only 5x60 tick-5-range --peers gtsam
  dgorl bench --quick --peers none --instructions --gate
"""

import platform
from collections.abc import Mapping, Sequence
from contextlib import closing
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Annotated, Any, Literal

from rich import box
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeElapsedColumn
from rich.table import Table
from rich.text import Text
from tyro.conf import arg

from dgorl.cli.terminal import print_line, terminal
from dgorl.errors import ConfigurationError, DgorlError, MissingExtraError
from dgorl.io.size_limits import Limit
from dgorl.io.text import json_line
from dgorl.research.comparison.bench import baseline
from dgorl.research.comparison.bench.baseline import Change
from dgorl.research.comparison.bench.cases import CASES, LONG, Case
from dgorl.research.comparison.bench.instructions import UpdateInstructions
from dgorl.research.comparison.bench.measure import Effort, Outcome, UpdateSummary, measure, measure_instructions
from dgorl.research.comparison.experiment.workers import on_processes
from dgorl.research.comparison.solvers.graphs import Sensor
from dgorl.research.comparison.solvers.table import SolverSummary

USUAL, QUICK = (5, 10), (2, 3)
"""The default (graphs per case, repeats per graph) of a normal run and of a run with ``--quick``."""
GRAPHS, REPEATS = Limit(1_000, "graphs"), Limit(10_000, "repeats")
SOLVERS = {"native": "dgorl", "native, told": " fixed"}
SOLVER_LEGEND = (
    "÷ dgorl is the total time relative to DGORL's. The dgorl row uses its own stopping rule. The fixed row and the "
    "other solvers run just enough iterations to reach the optimum. GTSAM's graph is built in Python.\n"
)
UPDATE_LEGEND = (
    "The mean includes the checkpoints every 5 s, and each ÷ dgorl compares the column to its left. gtsam is GTSAM's "
    "fixed-lag smoother. RMSE is for the relative positions of the peers. With "
    "calibration: false, DGORL trusts the configured sensor models, as GTSAM does here.\n"
)
CYCLES = 2.0
"""Assumed cycles per instruction of a small in-order processor, which stalls while it waits for memory."""
SMALL_COMPUTER_LEGEND = (
    f"The times assume {CYCLES:.0f} cycles per instruction. They are for the median update and for an update with a "
    "checkpoint, which occurs every 5 s.\n"
)
BASELINE_LEGEND = (
    "Values are medians over the graphs. The unit ref is the time of a fixed reference calculation in the same run, "
    "and M is a million instructions. With --gate, a ratio above the noise limit is an error.\n"
)


@dataclass(frozen=True)
class Options:
    """The options of ``dgorl bench``."""

    only: Annotated[tuple[Annotated[Case, arg()], ...], arg(metavar="CASE...", help_behavior_hint="")] = ()
    """The cases to run; the default is all.

    These time the solver on a graph of robots x keyframes: 5x10, 5x60, 5x100, 20x20, 20x60, 50x20-dense,
    50x20-clusters, 50x20-sparse. These time one robot's updates: tick-5-rssi, tick-5-range, tick-20-range,
    tick-20-sparse. The first team measures RSSI, and the others UWB ranges.
    """
    peers: tuple[Annotated[Literal["g2o", "gtsam", "none"], arg()], ...] = ("g2o", "gtsam")
    """The libraries that DGORL is compared with."""
    graphs: Annotated[int | None, arg(metavar="INT", help_behavior_hint="(default: 5)")] = None
    """Number of random graphs or simulated teams per case."""
    repeats: Annotated[int | None, arg(metavar="INT", help_behavior_hint="(default: 10)")] = None
    """Number of runs per graph. Update cases run at most twice. With 0, only instructions are counted."""
    sensor: Sensor = "range"
    """The measurement type in the solver's graphs. For RSSI, GTSAM has to use a slow Python factor."""
    quick: bool = False
    """Use two graphs and three repeats, and skip the slowest cases."""
    instructions: bool = False
    """Also count instructions with valgrind, and estimate the update time on a small computer."""
    gate: bool = False
    """Exit with code 1 if a case is significantly slower than the baseline."""
    write_baseline: bool = False
    """Save the results in the baseline file."""
    baseline: Annotated[Path, arg(metavar="FILE", help_behavior_hint="(default: the one that comes with DGORL)")] = (
        baseline.COMMITTED
    )
    """The baseline file for --gate and --write-baseline."""
    json: bool = False
    """Print the results as one JSON object."""


def main(options: Options) -> None:
    """Measure and print the cases, then update or check the baseline. A regression raises SystemExit(1)."""
    effort, cases = _effort(options), _cases(options)
    before = _read_baseline(options)
    errors = terminal(stderr=True)
    outcomes = _measure(cases, effort, errors) if effort.repeats else {}
    figures = {name: each for outcome in outcomes.values() for name, each in outcome.figures.items()}
    missing: dict[str, str] = {}
    for outcome in outcomes.values():
        missing |= outcome.missing
    counted = Outcome((), ())
    if options.instructions:
        counted, missing_tool = _count_instructions(cases, effort)
        figures, missing = {**figures, **counted.figures}, {**missing, **missing_tool}
    changes = list(baseline.changes(before, figures))
    if options.json:
        instructions = {case: asdict(each) for case, each in counted.instructions.items()}
        print(json_line(_as_json(outcomes, figures, changes, missing, effort) | {"tick_instructions": instructions}))
    else:
        show(outcomes, counted.instructions, changes, terminal())
    for name, why in missing.items():
        print_line(errors, f"{name} is left out: {why}")
    if options.write_baseline:
        baseline.write(figures, options.baseline)
        print_line(errors, f"Baseline: {options.baseline}")
    if options.gate:
        _fail_on_regression(changes, errors)


def _fail_on_regression(changes: Sequence[Change], errors: Console) -> None:
    """Print each regression and raise SystemExit(1) if there is one. Raises DgorlError if nothing was compared."""
    if not changes:
        raise DgorlError("the baseline has none of the measured cases; add them with `dgorl bench --write-baseline`")
    worse = [change for change in changes if change.worse]
    for change in worse:
        print_line(errors, str(change))
    if worse:
        raise SystemExit(1)


def _effort(options: Options) -> Effort:
    """Return how many graphs and repeats to run, and with which solvers. Raises ConfigurationError."""
    if "none" in options.peers and len(set(options.peers)) > 1:
        raise ConfigurationError("command line: --peers none cannot be combined with other peers")
    usual = QUICK if options.quick else USUAL
    graphs = usual[0] if options.graphs is None else options.graphs
    repeats = usual[1] if options.repeats is None else options.repeats
    for name, value, least in (("graphs", graphs, 1), ("repeats", repeats, 0 if options.instructions else 1)):
        if value < least:
            also = " without --instructions" if name == "repeats" and not options.instructions else ""
            raise ConfigurationError(f"command line: --{name} must be at least {least}{also}, got {value}")
    GRAPHS.check(graphs, "--graphs", "measure fewer graphs")
    REPEATS.check(repeats, "--repeats", "measure fewer repeats")
    return Effort(graphs, repeats, tuple(peer for peer in options.peers if peer != "none"), options.sensor)


def _cases(options: Options) -> tuple[Case, ...]:
    """Return the selected cases in their standard order."""
    wanted = options.only or [case for case in CASES if not (options.quick and case in LONG)]
    return tuple(case for case in CASES if case in wanted)


def _read_baseline(options: Options) -> baseline.Figures:
    """Read the baseline. A missing file is an error only with ``--gate``."""
    return baseline.read(options.baseline) if options.gate or options.baseline.exists() else {}


def _measure(cases: Sequence[Case], effort: Effort, errors: Console) -> dict[Case, Outcome]:
    """Run the cases in a single-threaded process, with a progress bar if stderr is a terminal."""
    tasks = [(case, effort) for case in cases]
    columns = (TextColumn("cases"), BarColumn(), MofNCompleteColumn(), TimeElapsedColumn())
    with (
        Progress(*columns, console=errors, transient=True, disable=not errors.is_terminal) as progress,
        closing(on_processes(measure, tasks, workers=1)) as running,
    ):
        done = progress.track(running, total=len(tasks))
        return {case: outcome for (case, _), outcome in done}


def _count_instructions(cases: Sequence[Case], effort: Effort) -> tuple[Outcome, dict[str, str]]:
    """Count the CPU instructions of the cases with valgrind. Return the counts, and the reason if that failed."""
    try:
        ((_, outcome),) = on_processes(measure_instructions, [(tuple(cases), effort)], workers=1)
    except MissingExtraError as error:
        return Outcome((), ()), {"instructions": str(error)}
    return outcome, {}


def _as_json(
    outcomes: Mapping[Case, Outcome],
    figures: baseline.Figures,
    changes: Sequence[Change],
    missing: Mapping[str, str],
    effort: Effort,
) -> dict[str, Any]:
    """Return all results as plain data for JSON."""
    return {
        "machine": {
            "system": platform.platform(),
            "processor": platform.machine(),
            "python": platform.python_version(),
        },
        "effort": asdict(effort),
        "cases": {case: outcome.as_dict() for case, outcome in outcomes.items()},
        "figures": {name: {graph: asdict(each) for graph, each in row.items()} for name, row in figures.items()},
        "changes": [{**asdict(change), "worse": change.worse} for change in changes],
        "missing": dict(missing),
    }


def show(
    outcomes: Mapping[Case, Outcome],
    instructions: Mapping[Case, UpdateInstructions],
    changes: Sequence[Change],
    console: Console,
) -> None:
    """Print the benchmark's tables: solver times, update times, instruction counts and changes from the baseline."""
    solvers = {case: outcome.solvers for case, outcome in outcomes.items() if outcome.solvers}
    if solvers:
        console.print(_solver_table(solvers))
        console.print(SOLVER_LEGEND)
    ticks = {case: outcome.ticks for case, outcome in outcomes.items() if outcome.ticks}
    if ticks:
        console.print(_tick_table(ticks))
        console.print(UPDATE_LEGEND)
    if instructions:
        console.print(_small_computer_table(instructions))
        console.print(SMALL_COMPUTER_LEGEND)
    if changes:
        console.print(_change_table(changes))
        console.print(BASELINE_LEGEND)


def _table(title: str, names: Sequence[str]) -> Table:
    """Create a table whose first two columns hold text and whose other columns hold numbers."""
    table = Table(box=box.SIMPLE_HEAD, title=title, title_justify="left", padding=(0, 1, 0, 0), pad_edge=False)
    for k, name in enumerate(names):
        table.add_column(Text(name), justify="left" if k < 2 else "right", no_wrap=True)
    return table


def _solver_table(cases: Mapping[Case, Sequence[SolverSummary]]) -> Table:
    """Return the table of each solver's CPU time per graph."""
    names = ("robots ×\nkeyframes", "\nsolver", "iter.,\nmax", "\nbuild", "\noptimize", "margi-\nnals", "\ntotal",
             "÷\ndgorl", "same\noptimum")  # fmt: skip
    table = _table("Solver: CPU time per graph [ms]", names)
    for case, rows in cases.items():
        for row in rows:
            times = map(_number, (row.build_ms, row.optimise_ms, row.marginals_ms, row.total_ms, row.total_ratio))
            first = case if row.solver == "native" else ""
            name = SOLVERS.get(row.solver, row.solver)
            steps = f"{row.iterations:.0f}, {row.most_iterations}"
            table.add_row(first, name, steps, *times, f"{row.reached}/{row.graphs}")
        table.add_section()
    return table


def _tick_table(cases: Mapping[Case, Sequence[UpdateSummary]]) -> Table:
    """Return the table of each estimator's CPU time and accuracy."""
    names = ("\nteam", "\nestimator", "median\n[ms]", "mean\n[ms]", "÷\ndgorl", "RMSE\n[m]", "÷\ndgorl", "\nteams")
    table = _table("Update: total CPU time of one robot", names)
    for case, rows in cases.items():
        for k, row in enumerate(rows):
            values = map(_number, (row.median_ms, row.mean_ms, row.cpu_ratio, row.rmse_m, row.rmse_ratio))
            table.add_row("" if k else case, row.estimator, *values, str(row.teams))
        table.add_section()
    return table


def _small_computer_table(cases: Mapping[Case, UpdateInstructions]) -> Table:
    """Return the table of estimated update times on a 1 GHz core such as a Cortex-A53."""
    names = ("\nteam", "\ninstructions", "update\n[ms]", "checkpoint\n[ms]", "core\nload")
    table = _table("Estimated update time on a 1 GHz Cortex-A53", names)
    for case, each in cases.items():
        times = [f"{CYCLES * count / 1e6:.0f}" for count in (each.tick, each.node)]
        table.add_row(case, f"{each.tick / 1e6:.1f} M", *times, f"{CYCLES * each.second / 1e9:.0%}")
    return table


def _number(value: float | None) -> str:
    """Format a number with three significant digits and at most two decimals."""
    return "–" if value is None else f"{value:.{2 if abs(value) < 10 else 1 if abs(value) < 100 else 0}f}"


def _change_table(changes: Sequence[Change]) -> Table:
    """Return the table that compares DGORL's results with the baseline."""
    table = _table("DGORL compared with the baseline", ("\ncase", "\nmetric", "\nnow", "÷\nbaseline", "noise\nlimit"))
    for change in changes:
        now = f"{change.now / 1e6:.4g} M" if change.unit == "instructions" else f"{change.now:.3g} ref"
        table.add_row(change.case, change.unit, now, f"{change.ratio:.3f}", f"{change.noise:.3f}")
    return table
