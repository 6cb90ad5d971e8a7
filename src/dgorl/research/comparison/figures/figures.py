"""Write all figures of ``dgorl paper``, and prepare the summary for its report."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from dgorl.configuration import Configuration, merge
from dgorl.io.text import as_dict
from dgorl.replay import replay
from dgorl.research.comparison.experiment.claims import Claim
from dgorl.research.comparison.experiment.report import HEAD, cells, judge_paper
from dgorl.research.comparison.experiment.rounds import Curve, Setting
from dgorl.research.comparison.experiment.trials import Outcome
from dgorl.research.comparison.figures.paper import saved_figure, write_paper_figures
from dgorl.research.comparison.figures.rounds import plot_rounds
from dgorl.research.comparison.figures.sweeps import plot_sweeps
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from dgorl.tools.evaluation import output
from dgorl.tools.evaluation.metrics import summarize
from dgorl.tools.evaluation.records import Records, collect
from dgorl.tools.plotting.frames import team_view
from dgorl.tools.plotting.graph import draw_graph
from dgorl.tools.plotting.style import colors_of
from dgorl.tools.plotting.trajectories import draw_paths


def write_figures(
    trial: Records, paper: Outcome, sweeps: Outcome | None, curves: Sequence[tuple[Setting, Curve]], folder: Path
) -> list[Path]:
    """Write every figure as PNG and PDF, and return the paths of the PNG files.

    ``trial`` is one simulated run, ``paper`` holds the results of the paper's experiment, and ``sweeps`` those of the
    parameter sweeps. ``curves`` are the convergence curves of distributed optimization. Raises MissingExtraError
    without matplotlib.
    """
    drawn = [folder / "trajectories.png"]
    plot_trial(trial, drawn[0])
    drawn += write_paper_figures(paper, folder)
    drawn.append(folder / "distribution.png")
    plot_rounds(curves, drawn[-1])
    if sweeps is not None:
        drawn.append(folder / "sweeps.png")
        plot_sweeps(sweeps.errors, drawn[-1])
    return drawn


def one_trial(scenario: Scenario) -> tuple[Records, Configuration]:
    """Simulate and localize one trial with known initial poses. Return its records and the configuration used."""
    log = simulate(scenario)
    configuration = merge(Configuration(), log.configuration, "the simulated log")
    return collect(replay(log, configuration), log.truth), configuration


def plot_trial(records: Records, path: Path) -> None:
    """Draw the true and estimated trajectories from the first robot's viewpoint, and its optimized graph."""
    view = team_view(records, records.egos[0])
    colors = colors_of(records.egos)
    with saved_figure(path, 11.0, 5.2) as figure:
        paths, graph = figure.subplots(1, 2)
        draw_paths(paths, view, colors)
        draw_graph(figure, graph, records.last[view.ego], view, colors)


def trial_summary(trial: Records, configuration: Configuration, claims: Sequence[Claim], words: str) -> dict[str, Any]:
    """Return the data for the report of ``dgorl paper``: the metrics of one simulated run, and a table of claims.

    The table compares each claim of the paper with the measured result. ``words`` describes the experiment's setup.
    """
    rows = [[cell.replace("*", "").replace("`", "") for cell in row[:-1]] for row in (HEAD, *map(cells, claims))]
    return {
        "title": "The paper's experiment",
        "robots": list(trial.egos),
        "initial": "known",
        "measurements": ["rssi"],
        **summarize(trial),
        "claims": {"rows": rows, "setting": f"{words} {judge_paper(claims)} The targets are this project's own."},
        "configuration": as_dict(configuration),
        "versions": output.versions(),
    }
