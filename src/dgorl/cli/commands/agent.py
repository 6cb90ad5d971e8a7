"""Run one robot's agent: read its measurements, exchange them with the team, and print estimates as JSON lines.

Examples:
  dgorl agent --robot r1 --team team.yaml --key r1.key --stdin
  dgorl agent --robot r1 --team team.yaml --key r1.key --local tcp/127.0.0.1:7448
  dgorl agent --robot world --team site.yaml --stdin
"""

import logging
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from math import inf, isfinite
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Literal

from tyro.conf import arg

from dgorl.cli.main import FAILURE, USAGE
from dgorl.cli.parsing import Endpoint, File, Seconds, parse
from dgorl.cli.permit_options import PermitOptions, check_permit_options, read_permit_settings
from dgorl.cli.signals import INTERRUPTED, Terminated
from dgorl.errors import DgorlError
from dgorl.live.agent.json_logs import log_to_stderr

if TYPE_CHECKING:
    from dgorl.live.agent.process import Setup
    from dgorl.live.team_file import TeamFile

log = logging.getLogger("dgorl.agent")


@dataclass(frozen=True)
class RobotOptions(PermitOptions):
    """The options of all commands that run on a robot."""

    robot: Annotated[str, arg(metavar="NAME")]
    """Name of this robot or tag in the team file, or `world` for a gateway that locates all tags."""
    team: Annotated[Path, arg(metavar="FILE")]
    """Team file, the same on all robots. SIGHUP reloads it."""
    key: File = None
    """Private key of this robot, from `dgorl keys`. It signs its messages and encrypts its links."""
    journal: File = None
    """Journal for resuming after a restart (default: ~/.local/state/dgorl/TEAM/NAME.journal)."""
    sync: Literal["full", "normal"] = "full"
    """With full, sent data survives a power cut. With normal, it survives only a crash, but writing is faster."""
    log_level: Literal["debug", "info", "warning", "error"] = "info"
    """Lowest level that is logged on stderr."""
    predict_rate: Annotated[float, arg(metavar="HZ", help_behavior_hint="")] = 0.0
    """Also publish the latest estimate, propagated to the current time, at this rate (default: off)."""
    journal_limit: Annotated[int, arg(metavar="MIB")] = 256
    """Size of the journal in MiB above which its oldest entries are deleted."""


@dataclass(frozen=True)
class Options(RobotOptions):
    """The options of ``dgorl agent``. Those from ``origin`` on simulate a clock and a network for ``dgorl fleet``."""

    stdin: bool = False
    """Read this robot's measurements as JSON lines from stdin."""
    local: Endpoint = None
    """Exchange JSON lines over Zenoh on loopback, such as tcp/127.0.0.1:7448."""
    origin: Annotated[Seconds, arg(aliases=("--recording-start",))] = None
    """Play back a recording that begins at this time, on a simulated clock. A real robot needs no such option."""
    at: Seconds = None
    """Time on the monotonic clock at which the recording begins (default: the first line of stdin)."""
    rate: Annotated[float, arg(metavar="FACTOR")] = 1.0
    """Playback speed relative to real time."""
    clock_offset: Annotated[float, arg(metavar="SECONDS")] = 0.0
    """Offset of the simulated clock."""
    clock_drift: Annotated[float, arg(metavar="PPM")] = 0.0
    """Drift of the simulated clock, in parts per million."""
    until: Seconds = None
    """Time of the last update, on the robot's clock."""
    settle: Annotated[float, arg(metavar="SECONDS")] = 0.0
    """Time to keep exchanging data after the last update."""
    faults: File = None
    """JSON file with network faults to simulate, as `dgorl fleet` writes it."""


def start(arguments: Sequence[str]) -> None:
    """Run the agent until it receives SIGTERM or SIGINT."""
    options = parse_robot_options(Options, "agent", __doc__, arguments)

    def run_agent() -> None:
        from dgorl.live.agent.process import run  # Importing late keeps --help and usage errors fast.

        run(_setup(options))

    run_robot(options, run_agent)


def parse_robot_options[T: RobotOptions](
    options: type[T], command: str, description: str | None, arguments: Sequence[str], default: T | None = None
) -> T:
    """Parse a robot's command line. A usage error is logged as JSON, like everything else on the agent's stderr."""

    def report(message: str) -> None:
        log_to_stderr("", "info")
        log.critical(f"wrong usage: {message}")

    parsed = parse(options, command, description, arguments, report=report, default=default)
    if parsed.journal_limit < 1:
        report(f"--journal-limit must be at least 1 MiB, got {parsed.journal_limit}")
        raise SystemExit(USAGE)
    if parsed.predict_rate:
        from dgorl.live.agent.predictions import HIGHEST_RATE_HZ

        if not 0.0 < parsed.predict_rate <= HIGHEST_RATE_HZ:
            report(f"--predict-rate must be a number from 0 to {HIGHEST_RATE_HZ:g}, got {parsed.predict_rate:g}")
            raise SystemExit(USAGE)
    return parsed


def run_robot(options: RobotOptions, run: Callable[[], None], interrupted: int = INTERRUPTED) -> None:
    """Call ``run`` with JSON logging on stderr. Log any error and raise SystemExit with the matching code.

    ``interrupted`` is the exit code after Ctrl-C.
    """
    log_to_stderr(options.robot, options.log_level)
    try:
        run()
    except (DgorlError, OSError) as error:
        log.critical(str(error))
        raise SystemExit(FAILURE) from error
    except Terminated:  # The signal arrived during startup.
        raise
    except KeyboardInterrupt as error:
        raise SystemExit(interrupted) from error


def team_of(path: Path, robot: str) -> TeamFile:
    """Read a team file. Raises ConfigurationError if it is invalid or does not list the robot."""
    from dgorl.errors import ConfigurationError
    from dgorl.io.text import nearest
    from dgorl.live.team_file import TeamFile
    from dgorl.measurements import WORLD

    team = TeamFile.read(path)
    if robot not in team.robots and robot in (WORLD, *team.configuration.tags):
        raise ConfigurationError(f"{path}: `{robot}` runs an agent only if `robots` lists it; add it there")
    if robot not in team.robots:
        hint = f"{nearest(robot, team.robots)}; the robots are {', '.join(team.robots)}"
        raise ConfigurationError(f"{path}: no robot is called `{robot}`{hint}")
    return team


def _setup(options: Options) -> Setup:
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
    check_permit_options(options)
    team = team_of(options.team, options.robot)
    permit = read_permit_settings(options, team.configuration, options.team)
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
        journal_limit=options.journal_limit * 2**20,
        stdin=stdin if options.stdin else None,
        local=options.local,
        faults=None if options.faults is None else read_faults(options.faults),
        pace=pace,
        until=options.until,
        settle=options.settle,
        predict_rate=options.predict_rate,
        permit=permit,
    )
