"""The options of ``dgorl fleet``, and the parsing of its network faults, partitions and restarts."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from math import isfinite, nan
from pathlib import Path
from typing import Annotated

from tyro.conf import Positional, arg

from dgorl.cli.estimation import EstimationOptions
from dgorl.cli.parsing import LogPath, Names, Seconds
from dgorl.configuration import Configuration
from dgorl.errors import ConfigurationError
from dgorl.io.text import nearest
from dgorl.live.transport.fault_file import FaultFile, StoredPartition
from dgorl.live.transport.faults import Topology
from dgorl.logs.log import Log
from dgorl.simulation.scenario import Scenario
from dgorl.tools.fleet.fleet import Event

Fraction = Annotated[float, arg(metavar="FRACTION", help_behavior_hint="")]


@dataclass(frozen=True, kw_only=True)
class Options(EstimationOptions):
    """The options of ``dgorl fleet``. All times are in seconds of log time."""

    out: Annotated[Path, arg(metavar="DIR", aliases=("-o",))]
    """Folder for the results. Earlier results in it are replaced, and other files are kept. The agents work in
    DIR/live-unfinished, and their files are moved to DIR/live at the end."""
    log: Positional[LogPath] = None
    """A log in any format that `dgorl run` reads."""
    simulate: bool = False
    """Simulate the team instead of reading a log. The --simulation.* flags set the scenario."""
    simulation: Scenario = field(default_factory=Scenario)
    duration: Seconds = None
    """Use only this many seconds from the start of the log."""
    rate: float = 1.0
    """Playback speed, in seconds of log time per second."""
    settle: float = 10.0
    """Let the agents exchange data for this many seconds after the log ends."""
    loss: Fraction = 0.0
    """Fraction of the messages on each link that are lost, from 0 to 1."""
    delay: Annotated[str, arg(metavar="S[-S]", help_behavior_hint="")] = "0"
    """Message delay in seconds, either fixed (0.2) or a range (0.1-0.5)."""
    duplicate: Fraction = 0.0
    """Fraction of messages that arrive twice."""
    reorder: Fraction = 0.0
    """Fraction of messages that arrive out of order."""
    partition: Names = ()
    """Split the network: with A,B|C,D:FROM-TO, messages stay within each group between the times FROM and TO."""
    topology: Topology = "full"
    """Which robots have a direct network link. Their positions in the topology follow their order in the log."""
    kill: Names = ()
    """Kill an agent: NAME@T kills the process of robot NAME at time T."""
    join: Names = ()
    """Start an agent late: NAME@T starts it at time T with an unknown initial pose, or restarts it after --kill."""
    clock_offset: Names = ()
    """Set a robot's clock ahead: NAME=SECONDS."""
    clock_drift: Names = ()
    """Make a robot's clock run fast: NAME=PPM, in parts per million."""
    substep: Seconds = None
    """Let the agents compose their odometry into steps of this length, or send every step with 0. The default is 0.1
    for odometry at 50 Hz or more, and 0 otherwise."""


def parse_faults(options: Options, log: Log, configuration: Configuration) -> FaultFile | None:
    """Return the network faults that the options ask for, or None for a perfect network."""
    faults = FaultFile(
        robots=log.robots,
        seed=configuration.seed,
        loss=_check_fraction(options.loss, "loss"),
        delay=_parse_interval(options.delay, "delay"),
        duplicate=_check_fraction(options.duplicate, "duplicate"),
        reorder=_check_fraction(options.reorder, "reorder"),
        partitions=tuple(_parse_partition(text, log.robots) for text in options.partition),
        topology=options.topology,
    )
    return faults if faults != FaultFile(robots=log.robots, seed=configuration.seed) else None


def _parse_partition(text: str, robots: Sequence[str]) -> StoredPartition:
    names, _, times = text.rpartition(":")
    groups = tuple(tuple(group.split(",")) for group in names.split("|"))
    if len(groups) < 2:
        raise ConfigurationError(f"command line: --partition must be like A,B|C,D:10-20, got {text!r}")
    for robot in (name for group in groups for name in group):
        _check_robot(robot, robots, "partition")
    return StoredPartition(groups, *_parse_interval(times, "partition"))


def _parse_interval(text: str, option: str) -> tuple[float, float]:
    """Parse a range of seconds such as ``0.1-0.5``. A single number gives both ends."""
    number = r"\d+\.?\d*|\.\d+"
    match = re.fullmatch(rf"({number})(?:-({number}))?", text)
    low, high = (float(match[1]), float(match[2] or match[1])) if match else (1.0, 0.0)
    if low > high:
        raise ConfigurationError(
            f"command line: --{option} needs seconds like 0.1-0.5, the smaller first, got {text!r}"
        )
    return low, high


def parse_events(options: Options, log: Log) -> tuple[Event, ...]:
    """Return the --kill and --join events in time order."""
    events = []
    for kind in ("kill", "join"):
        for text in getattr(options, kind):
            robot, _, stamp = text.rpartition("@")
            _check_robot(robot, log.robots, kind)
            events.append(Event(_parse_number(stamp, kind, text), robot, kind))
    events.sort(key=lambda event: event.stamp)
    for robot in log.robots:
        kinds = [event.kind for event in events if event.robot == robot]
        if any(a == b for a, b in pairwise(kinds)):
            raise ConfigurationError(f"command line: --kill and --join must alternate for {robot}")
    return tuple(events)


def parse_robot_values(texts: Sequence[str], option: str, robots: Sequence[str]) -> dict[str, float]:
    """Parse arguments such as ``r1=20``. Raises ConfigurationError, naming the option, if one is malformed."""
    values = {}
    for text in texts:
        robot, _, number = text.rpartition("=")
        _check_robot(robot, robots, option)
        values[robot] = _parse_number(number, option, text)
    return values


def _parse_number(text: str, option: str, argument: str) -> float:
    try:
        number = float(text)
    except ValueError:
        number = nan
    if not isfinite(number):
        raise ConfigurationError(f"command line: --{option} must end in a number, got {argument!r}")
    return number


def _check_robot(robot: str, robots: Sequence[str], option: str) -> None:
    if robot not in robots:
        hint = f"{nearest(robot, robots)}; the robots are {', '.join(robots)}"
        raise ConfigurationError(f"command line: --{option} names an unknown robot `{robot}`{hint}")


def _check_fraction(value: float, option: str) -> float:
    if not 0.0 <= value <= 1.0:
        raise ConfigurationError(f"command line: --{option} must be from 0 to 1, got {value}")
    return value


def check_at_least(value: float, minimum: float, option: str) -> float:
    """Return the value. Raises ConfigurationError, naming the option, if it is too small or not finite."""
    if not minimum <= value < float("inf"):
        raise ConfigurationError(f"command line: --{option} must be at least {minimum:g}, got {value}")
    return value
