"""Replay a log in time order, and estimate the peers of each robot. Write the poses, covariances, error statistics,
figures and an HTML report.

Examples:
  dgorl run logs/lab
  dgorl run logs/lab -o out/lab --measurements range --no-report
  dgorl run logs/lab --smooth
"""

from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

from tyro.conf import OmitArgPrefixes, Positional, arg

from dgorl.cli.estimation import EstimationOptions, ResearchOptions
from dgorl.cli.parsing import FromTime, LogArgument, Names, OutFolder, UntilTime, one_of
from dgorl.cli.reading import read
from dgorl.cli.result_paths import check_outside_logs, default_folder
from dgorl.cli.session import Session, run_session
from dgorl.configuration import Solver
from dgorl.errors import ConfigurationError
from dgorl.logs.simulated_ranges import SIMULATED_RANGES
from dgorl.logs.time_span import find_span
from dgorl.replay import OURS
from dgorl.research.comparison.baselines.estimators import NAMES
from dgorl.simulation.saving import looks_simulated


@dataclass(frozen=True, kw_only=True)
class MethodOptions(ResearchOptions):
    """These options compare methods. A robot team rarely needs them."""

    solver: Annotated[Solver | None, arg(metavar="{native,g2o,gtsam}", help_behavior_hint="")] = None
    """Factor graph solver. g2o and gtsam reach the same optimum more slowly. (default: native)"""
    estimator: Annotated[str, one_of(NAMES)] = "dgorl"
    """Use dgorl, dgorl-graph (the paper's mode, which optimizes the graph at every update) or a baseline:
    dead-reckoning, naive, ci, split-ci, trn or gtsam-fixed-lag. If the initial poses are unknown, a baseline
    starts from the first poses that DGORL tracks."""


@dataclass(frozen=True, kw_only=True)
class Options(EstimationOptions):
    """The options of ``dgorl run``."""

    log: LogArgument
    """A DGORL log folder, a ROS bag, a folder of bags, an agent's journal, an MRCLAM folder or a .pyfg file."""
    more_logs: Positional[Annotated[tuple[Path, ...], arg(metavar="[LOG ...]", help_behavior_hint="")]] = ()
    """Further ROS bags of the same recording, such as one bag per robot."""
    out: OutFolder = None
    """Folder for the results. Earlier results in it are replaced, and other files are kept. (default: out/NAME for a
    log called NAME, or out/NAME-2 if that holds the results of another log)"""
    ego: Names = ()
    """Write only the estimates of this robot. By default, those of all robots are written. `world` gives the tags in
    the frame of surveyed beacons."""
    smooth: bool = False
    """Estimate every pose from the whole log, including later measurements. Also write trajectories in one frame."""
    trace: bool = False
    """Also write each measurement's innovation and the weights of the hypotheses. The report plots the innovations."""
    since: FromTime = None
    """Write only the estimates from this time on: the log's seconds, 14:32, or 2026-03-05T14:32:10+01:00."""
    until: UntilTime = None
    """Write only the estimates up to this time. A time of day without a zone is in this machine's zone."""
    research: OmitArgPrefixes[MethodOptions] = MethodOptions()


def main(options: Options) -> None:
    """Read the log, replay it, write the results and print the summary."""
    paths, method = (options.log, *options.more_logs), options.research
    out = default_folder(options.log) if options.out is None else check_outside_logs(options.out, *paths)
    if method.distribution not in (None, "gossip") and (
        method.solver not in (None, "native") or method.estimator != "dgorl"
    ):
        raise ConfigurationError("command line: --distribution works only with --estimator dgorl and --solver native")
    if options.smooth and method.estimator != "dgorl":
        raise ConfigurationError("command line: --smooth works only with --estimator dgorl")
    if options.trace and method.estimator not in OURS:
        raise ConfigurationError("command line: a baseline has no trace; leave out --trace or --estimator")
    if options.smooth and (options.since is not None or options.until is not None):
        remedy = "cut the log with `dgorl convert --from TIME --until TIME`, and smooth the result"
        raise ConfigurationError(f"command line: --smooth uses the whole log; {remedy}")
    changes = options.settings() | ({} if method.solver is None else {"solver": method.solver})
    site_map = options.read_site_map()
    log = read(
        paths if options.more_logs else options.log, options.map, options.msgs, options.landmarks, options.config
    )
    session = Session(
        options.apply_to(log),
        options.config,
        changes,
        options.initial,
        options.ego,
        out,
        estimator=method.estimator,
        live=options.host if options.live else None,
        with_report=not options.no_report,
        paths=paths,
        is_smoothed=options.smooth,
        span=find_span(log, options.since, options.until),
        site_map=site_map,
        reading_options=_list_reading_options(options),
        with_trace=options.trace,
        robot_radius=options.robot_radius,
        is_simulated=looks_simulated(log.path) or SIMULATED_RANGES in log.notes,
    )
    run_session(session, as_json=options.json)


def _list_reading_options(options: Options) -> tuple[str, ...]:
    """Return the given options that ``dgorl doctor`` needs too."""
    flags = {
        "--topic-map": options.map,
        "--msgs": options.msgs,
        "--config": options.config,
        "--from": options.since,
        "--until": options.until,
    }
    return tuple(word for flag, value in flags.items() if value is not None for word in (flag, str(value)))
