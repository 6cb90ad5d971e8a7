"""Run one robot's agent: read its measurements, exchange them with the team, and print estimates as JSON lines.

Examples:
  dgorl agent --robot r1 --team team.yaml --key r1.key --stdin
  dgorl agent --robot r1 --team team.yaml --key r1.key --local tcp/127.0.0.1:7448
"""

# This command uses argparse instead of tyro, so that the agent starts quickly and needs little memory.

from __future__ import annotations

import argparse
import logging
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from math import inf, isfinite
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

from dgorl.cli.main import FAILURE, USAGE
from dgorl.cli.signals import INTERRUPTED, Terminated
from dgorl.errors import DgorlError
from dgorl.live.agent.json_logs import log_to_stderr

if TYPE_CHECKING:
    from dgorl.live.agent.process import Setup
    from dgorl.live.team_file import TeamFile

log = logging.getLogger("dgorl.agent")


def main(arguments: Sequence[str]) -> None:
    """Run the agent until it receives SIGTERM or SIGINT."""
    options = _parser().parse_args(arguments)

    def start() -> None:
        from dgorl.live.agent.process import run  # Importing late keeps --help and usage errors fast.

        run(_setup(options))

    run_robot(options, start)


def run_robot(options: argparse.Namespace, start: Callable[[], None], interrupted: int = INTERRUPTED) -> None:
    """Call ``start`` with JSON logging on stderr. Log any error and raise SystemExit with the matching code.

    ``interrupted`` is the exit code after Ctrl-C.
    """
    log_to_stderr(options.robot, options.log_level)
    try:
        start()
    except (DgorlError, OSError) as error:
        log.critical(str(error))
        raise SystemExit(FAILURE) from error
    except Terminated:  # The signal arrived during startup.
        raise
    except KeyboardInterrupt as error:
        raise SystemExit(interrupted) from error


class _Parser(argparse.ArgumentParser):
    """An argument parser that reports usage errors as JSON, like everything else on the agent's stderr."""

    def error(self, message: str) -> NoReturn:
        log_to_stderr("", "info")
        log.critical(f"wrong usage: {message}; see `{self.prog} --help`")
        raise SystemExit(USAGE)

    def format_help(self) -> str:
        """Return the help in the same style as that of the other commands."""
        from dgorl.cli.boxes import boxed  # This loads rich, which a running agent does not need.

        return boxed(self, self.description or "")


def robot_parser(command: str, doc: str | None) -> argparse.ArgumentParser:
    """Return a parser with the options that all robot commands share. ``doc`` is the command's description."""
    parser = _Parser(f"dgorl {command}", description=doc, allow_abbrev=False)
    add = parser.add_argument
    add("--robot", required=True, metavar="NAME", help="Name of this robot in the team file.")
    add(
        "--team", required=True, type=Path, metavar="FILE", help="Team file, the same on all robots. SIGHUP reloads it."
    )
    add("--key", type=Path, metavar="FILE", help="Private signing key of this robot, from `dgorl keys`.")
    journal = "Journal for resuming after a restart (default: ~/.local/state/dgorl/TEAM/NAME.journal)."
    add("--journal", type=Path, metavar="FILE", help=journal)
    sync = "With full, sent data survives a power cut. With normal, it survives only a crash, but writing is faster."
    add("--sync", choices=("full", "normal"), default="full", help=sync)
    add(
        "--log-level",
        choices=("debug", "info", "warning", "error"),
        default="info",
        help="Lowest level that is logged on stderr.",
    )
    predict = "Also publish the latest estimate, propagated to the current time, at this rate (default: off)."
    add("--predict-rate", type=_predict_rate, default=0.0, metavar="HZ", help=predict)
    return parser


def _predict_rate(text: str) -> float:
    from dgorl.live.agent.predictions import HIGHEST_RATE_HZ

    with suppress(ValueError):
        if 0.0 <= (rate := float(text)) <= HIGHEST_RATE_HZ:
            return rate
    raise argparse.ArgumentTypeError(f"must be a number from 0 to {HIGHEST_RATE_HZ:g}, got {text!r}")


def team_of(path: Path, robot: str) -> TeamFile:
    """Read a team file. Raises ConfigurationError if it is invalid or does not list the robot."""
    from dgorl.errors import ConfigurationError
    from dgorl.io.text import nearest
    from dgorl.live.team_file import TeamFile

    team = TeamFile.read(path)
    if robot not in team.robots:
        hint = f"{nearest(robot, team.robots)}; the robots are {', '.join(team.robots)}"
        raise ConfigurationError(f"{path}: no robot is called `{robot}`{hint}")
    return team


def _parser() -> argparse.ArgumentParser:
    parser = robot_parser("agent", __doc__)
    add = parser.add_argument
    add("--stdin", action="store_true", help="Read this robot's measurements as JSON lines from stdin.")
    add("--local", metavar="ENDPOINT", help="Exchange JSON lines over Zenoh on loopback, such as tcp/127.0.0.1:7448.")
    fleet = parser.add_argument_group("simulated clock and network, as used by dgorl fleet")
    add = fleet.add_argument
    add("--origin", type=float, metavar="S", help="Time at which the recording begins, in seconds.")
    add(
        "--at",
        type=float,
        metavar="S",
        help="Time on the monotonic clock at which the recording begins (default: the first line of stdin).",
    )
    add("--rate", type=float, default=1.0, metavar="R", help="Playback speed relative to real time.")
    add("--clock-offset", type=float, default=0.0, metavar="S", help="Offset of the robot's clock, in seconds.")
    add(
        "--clock-drift",
        type=float,
        default=0.0,
        metavar="PPM",
        help="Drift of the robot's clock, in parts per million.",
    )
    add("--until", type=float, metavar="S", help="Time of the last update, in seconds on the robot's clock.")
    add("--settle", type=float, default=0.0, metavar="S", help="Seconds to keep exchanging data after the last update.")
    add(
        "--faults",
        type=Path,
        metavar="FILE",
        help="JSON file with network faults to simulate, as `dgorl fleet` writes it.",
    )
    return parser


def _setup(options: argparse.Namespace) -> Setup:
    from dgorl.errors import ConfigurationError
    from dgorl.live.agent.lines import LinesIn
    from dgorl.live.agent.process import Setup
    from dgorl.live.agent.robot_clock import RecordingClock, wait_for_start
    from dgorl.live.transport.fault_file import read_faults
    from dgorl.protocol.journal.file import default_journal
    from dgorl.runtime.resources import end_with_parent

    for name, least in (("rate", 0.001), ("settle", 0.0), ("origin", -inf), ("at", -inf), ("until", -inf)):
        value = getattr(options, name)
        if value is not None and not least <= value < inf:
            raise ConfigurationError(f"command line: --{name} must be a number, at least {least:g}, got {value}")
    for name in ("clock_offset", "clock_drift"):
        if not isfinite(getattr(options, name)):
            raise ConfigurationError(f"command line: --{name.replace('_', '-')} must be a number")
    team = team_of(options.team, options.robot)
    stdin, pace = LinesIn(sys.stdin.fileno()), None
    if options.origin is not None:
        if options.at is None:  # A fleet that is killed cannot stop its agents.
            end_with_parent()
        at = wait_for_start(stdin) if options.at is None else options.at
        pace = RecordingClock(options.origin, at, options.rate, options.clock_offset, options.clock_drift)
    return Setup(
        robot=options.robot,
        team=team,
        journal=options.journal or default_journal(team.team, options.robot),
        key=options.key,
        synchronous=options.sync,
        stdin=stdin if options.stdin else None,
        local=options.local,
        faults=None if options.faults is None else read_faults(options.faults),
        pace=pace,
        until=options.until,
        settle=options.settle,
        predict_rate=options.predict_rate,
    )
