"""Repeat the DGORL paper's experiment with baselines and the Cramér–Rao bound, and evaluate each of its claims.

Examples:
  dgorl paper -o out/paper
  dgorl paper -o out/paper --trials 40 --sweep
"""

import os
import platform
from collections.abc import Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Annotated, Any

from rich import box
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeElapsedColumn
from rich.table import Table
from rich.text import Text
from tyro.conf import arg

from dgorl.cli.result_paths import check_outside_logs
from dgorl.cli.session import print_report_path, write_html_report
from dgorl.cli.terminal import print_line, show_activity, terminal
from dgorl.errors import ConfigurationError, MissingExtraError
from dgorl.io.output_files import output_folder
from dgorl.io.size_limits import Limit
from dgorl.io.text import json_line
from dgorl.research.comparison.experiment import answers
from dgorl.research.comparison.experiment.claims import FIRST, Claim
from dgorl.research.comparison.experiment.experiments import LONGER, Paper, combine, compute
from dgorl.research.comparison.experiment.measured import CpuMeasurements
from dgorl.research.comparison.experiment.report import PAPER_HEAD, cells, judge_paper, paper_rows, write_claims
from dgorl.research.comparison.experiment.results import FinishedTrials, parquet
from dgorl.research.comparison.experiment.rounds import measure_all
from dgorl.research.comparison.experiment.trials import Outcome, Trial
from dgorl.research.comparison.figures.figures import one_trial, trial_summary, write_figures

COLUMNS = (0, 2, 3, 6, 7)
"""The columns of the claims table that are shown in a terminal."""
CONVERGENCE_TRIALS = 2
"""The largest number of trials that measure the convergence of distributed optimization."""
TRIALS = Limit(10_000, "trials")
WORKERS = Limit(512, "worker processes")
TOTAL_STEPS = Limit(1_000_000, "steps in all trials")


@dataclass(frozen=True)
class Options:
    """The options of ``dgorl paper``."""

    out: Annotated[Path, arg(metavar="DIR", aliases=("-o",))]
    """Folder for the tables, figures and claims. Finished trials in it are not run again."""
    trials: int = 10
    """Number of trials. Each has its own seed."""
    workers: Annotated[int | None, arg(metavar="INT", help_behavior_hint="")] = None
    """Number of worker processes. The default is one per core."""
    cluster: Annotated[str | None, arg(metavar="ADDRESS", help_behavior_hint="")] = None
    """Address of a Dask scheduler. The trials then run on that cluster instead of on this computer."""
    sweep: bool = False
    """Also vary the noise, radio, area, team size and odometry, one at a time. This takes several minutes more."""
    seed: int = 0
    """Random seed of the first trial."""
    steps: int = 100
    """Number of time steps in a trial."""
    json: bool = False
    """Print the claims as one JSON object."""


def main(options: Options) -> None:
    """Run the trials that are not cached, then write the tables, figures and claims."""
    paper = Paper(trials=options.trials, seed=options.seed, steps=options.steps, sweep=options.sweep)
    _check(options, paper)
    errors = terminal(stderr=True)
    figures: list[Path] = []
    with output_folder(options.out, "paper", planned=_planned_files(options.sweep)) as staging:
        cache = FinishedTrials(options.out / "parts")
        try:
            outcome, sweeps, claims = _measure(options, paper, cache, staging, errors)
            workers = options.workers or os.cpu_count() or 1
            with show_activity("Measuring the convergence of distributed optimization", errors):
                curves = measure_all(cache, min(options.trials, CONVERGENCE_TRIALS), options.seed, workers)
        except KeyboardInterrupt:
            message = f"Finished trials are kept in {cache.folder}. Run the same command again to continue."
            print_line(errors, message)
            raise
        summary = write_claims(claims, _setting(options), staging)
        caption = (
            f"{options.trials} trials of {options.steps} steps. The first trial is shown, with known initial poses."
        )
        with show_activity("Writing the report", errors):
            trial, configuration = one_trial(paper.scenario(0))
            write_html_report(trial, trial_summary(trial, configuration, claims, caption), staging, errors)
        try:
            with show_activity("Drawing figures", errors):
                figures = write_figures(trial, outcome, sweeps, curves, staging / "figures")
        except MissingExtraError as error:
            print_line(errors, str(error))
    out = errors if options.json else terminal()
    _show(claims, out)
    print_line(out, f"Claims: {options.out / 'claims.md'}")
    print_report_path(options.out, out)
    if figures:
        print_line(out, f"Figures: {options.out / 'figures'}")
    if options.json:
        print(json_line(summary))


def _check(options: Options, paper: Paper) -> None:
    """Raise DgorlError if the options are invalid or too large, or if pyarrow is missing."""
    for name, minimum in (("trials", 1), ("steps", 1), ("seed", 0), ("workers", 1)):
        value = getattr(options, name)
        if value is not None and value < minimum:
            raise ConfigurationError(f"--{name} must be at least {minimum}, got {value}")
    TRIALS.check(options.trials, "--trials", "run fewer trials")
    WORKERS.check(options.workers or 1, "--workers", "use fewer workers, or use --cluster")
    TOTAL_STEPS.check(options.trials * options.steps, "--trials and --steps", "run fewer or shorter trials")
    paper.plan()  # This validates every scenario.
    parquet()
    check_outside_logs(options.out, None)


def _planned_files(sweep: bool) -> list[str]:
    """Return the relative paths of all files that the command may write, except for the cache."""
    sweeps = ["sweeps"] if sweep else []
    tables = ["trials", "ranging", *sweeps]
    figures = ["trajectories", "rmse", "comparison", "cpu", "distribution", *sweeps]
    return [
        *("claims.md", "claims.json", "report.html"),
        *(f"{name}{suffix}.parquet" for name in tables for suffix in ("", "_timings")),
        *(f"figures/{name}.{suffix}" for name in figures for suffix in ("png", "pdf")),
    ]


def _measure(
    options: Options, paper: Paper, cache: FinishedTrials, folder: Path, errors: Console
) -> tuple[Outcome, Outcome | None, list[Claim]]:
    """Run the trials, sweeps and CPU measurements, write their tables to ``folder``, and evaluate the claims."""
    trials = paper.plan()
    range_trials = paper.ranging()
    sweep_trials = paper.sweeps()
    scenarios = [paper.scenario(k) for k in range(paper.trials)]
    with CpuMeasurements.start(cache, scenarios, pace=1.0) as cpu:
        _run([*trials, *range_trials, *sweep_trials], cache, options, errors)
        with show_activity("Comparing solvers", errors):
            robots, solvers = cpu.robots(), cpu.solvers()
    outcome = combine(trials, cache, folder, "trials")
    ranging = combine(range_trials, cache, folder, "ranging")
    sweeps = combine(sweep_trials, cache, folder, "sweeps") if sweep_trials else None
    claims = [
        *answers.comparison(outcome.errors),
        *answers.comparison_with_ranges(ranging.errors),
        *answers.absolute(outcome.errors),
        *answers.effort(outcome.timings, robots, solvers["summary"]),
        *answers.accuracy(outcome.errors),
        *answers.consistency(outcome.errors),
        *answers.not_measured({f"solver {name}": why for name, why in solvers["missing"].items()}),
    ]
    command = _setting(options)["command"]
    return outcome, sweeps, [replace(claim, command=command) for claim in claims]


def _run(trials: Sequence[Trial], cache: FinishedTrials, options: Options, errors: Console) -> None:
    """Run all trials, with a progress bar if stderr is a terminal."""
    workers = options.workers or os.cpu_count() or 1
    columns = (TextColumn("trials"), BarColumn(), MofNCompleteColumn(), TimeElapsedColumn())
    with (
        Progress(*columns, console=errors, transient=True, disable=not errors.is_terminal) as progress,
        closing(compute(trials, cache, workers, options.cluster)) as running,
    ):
        for _ in progress.track(running, total=len(trials)):
            pass


def _setting(options: Options) -> dict[str, Any]:
    """Return the experiment's options, command line and machine, which are recorded in claims.json."""
    command = f"dgorl paper --out {options.out} --trials {options.trials}"
    command += f" --seed {options.seed}" if options.seed else ""
    command += f" --steps {options.steps}" if options.steps != Options.steps else ""
    return {
        "trials": options.trials,
        "steps": options.steps,
        "seed": options.seed,
        "command": command,
        "first": FIRST,
        "longer": LONGER,
        "machine": f"{os.cpu_count()} cores, {platform.machine()}, Python {platform.python_version()}",
    }


def _show(claims: Sequence[Claim], console: Console) -> None:
    """Print the paper's claims, and then this project's own targets."""
    _show_table(PAPER_HEAD, paper_rows(claims), console)
    print_line(console, judge_paper(claims))
    own = (cells(claim) for claim in claims if claim.asked or claim.paper == "–")
    head = "this project's measure", "measured", "interval", "target", "met"
    _show_table(head, [[row[k] for k in COLUMNS] for row in own], console)


def _show_table(head: Sequence[str], rows: Sequence[Sequence[str]], console: Console) -> None:
    table = Table(box=box.SIMPLE_HEAD, padding=(0, 1, 0, 0))
    for name in head:
        table.add_column(name, overflow="fold")
    for row in rows:
        table.add_row(*(Text(cell.replace("*", "")) for cell in row))
    console.print(table)
