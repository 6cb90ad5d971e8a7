"""Check the installation, a log, a robot's journal or the network of a live team for problems.

Examples:
  dgorl doctor logs/lab
  dgorl doctor --team team.yaml
"""

from __future__ import annotations

import dataclasses
from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from math import inf
from pathlib import Path
from typing import Annotated

from rich.console import Console
from rich.text import Text
from tyro.conf import Positional, arg

from dgorl.cli.parsing import File, Folder
from dgorl.cli.reading import read
from dgorl.cli.terminal import plain_text, terminal
from dgorl.configuration import supplied_settings
from dgorl.diagnostics.findings import Finding, Level, problem
from dgorl.diagnostics.installation import installation
from dgorl.diagnostics.log import check_log
from dgorl.errors import ConfigurationError, DgorlError, LogError
from dgorl.io.text import json_line

MARKS = {
    Level.OK: ("✓", "green"),
    Level.NOTE: ("·", ""),
    Level.WARNING: ("!", "yellow"),
    Level.PROBLEM: ("✗", "bold red"),
}


@dataclass(frozen=True)
class Options:
    """The options of ``dgorl doctor``."""

    log: Positional[Annotated[Path | None, arg(metavar="[LOG]", help_behavior_hint="")]] = None
    """A log in any format that `dgorl run` reads."""
    map: File = None
    """A map file that assigns the topics of a ROS bag to robots and sensors. By default, they are detected."""
    msgs: Folder = None
    """A folder of .msg files for message types that a ROS bag does not define."""
    team: File = None
    """The team.yaml of a live team. The doctor listens on that team's network."""
    journal: File = None
    """A robot's journal. Its agent may be running."""
    seconds: Annotated[float, arg(metavar="SECONDS")] = 5.0
    """How long to listen to the team, in seconds."""
    name: Annotated[str, arg(metavar="NAME")] = "doctor"
    """The name that replaces {robot} in the paths of the team file's TLS certificates."""
    json: bool = False
    """Print the findings as one JSON object."""
    more_logs: Positional[Annotated[tuple[Path, ...], arg(metavar="[LOG ...]", help_behavior_hint="")]] = ()
    """Further ROS bags of the same recording, such as one bag per robot."""
    config: File = None
    """YAML file of settings with which to check the log, as for `dgorl run`."""


def main(options: Options) -> None:
    """Print the findings. Raises DgorlError, which gives exit code 1, if any of them is a problem."""
    if not 0.0 < options.seconds < inf:
        raise ConfigurationError(f"command line: --seconds must be positive, got {options.seconds}")
    if options.config is not None and options.log is None:
        raise ConfigurationError("command line: --config holds settings for a log, so give a log as well")
    findings = []
    console = terminal()
    for finding in examine(options):
        findings.append(finding)
        if not options.json:
            _show(finding, console)
    counts = Counter(finding.level for finding in findings)
    if options.json:
        found = [dataclasses.asdict(finding) for finding in findings]
        print(json_line({"well": not counts[Level.PROBLEM] and not counts[Level.WARNING], "findings": found}))
    if counts[Level.PROBLEM]:
        what = _count(counts[Level.PROBLEM], "problem")
        if console.is_terminal and not options.json:  # The findings are on the screen already.
            raise DgorlError(f"{what} found: see above")
        first = next(finding for finding in findings if finding.level == Level.PROBLEM)
        raise DgorlError(f"{what} found, starting with {first.area}: {first.what}; {first.advice}")
    if not options.json:
        console.print(_verdict(counts))


def _verdict(counts: Counter[Level]) -> str:
    """Return the summary sentence that ends the output when no finding is a problem."""
    notes = f"; notes: {counts[Level.NOTE]}" if counts[Level.NOTE] else ""
    if counts[Level.WARNING]:
        return (
            f"No problem was found, but see the {_count(counts[Level.WARNING], 'warning')} marked with ! above{notes}."
        )
    return f"No problem was found{notes}."


def _count(count: int, what: str) -> str:
    return f"{count} {what}" if count == 1 else f"{count} {what}s"


def examine(options: Options) -> Iterator[Finding]:
    """Run the checks that the options ask for. The installation is always checked."""
    yield from installation()
    if options.log is not None:
        yield from _log(options.log, options)
    if options.journal is not None:
        from dgorl.diagnostics.journal import check_journal

        yield from check_journal(options.journal)
    if options.team is not None:
        yield from _network(options.team, options)


def _log(path: Path, options: Options) -> Iterator[Finding]:
    try:
        log = read((path, *options.more_logs), options.map, options.msgs, config=options.config)
    except LogError as error:
        yield problem("log", str(error), "docs/reference/log-formats.md describes the formats")
        return
    if options.config is not None:
        log = dataclasses.replace(log, configuration=supplied_settings(log.settings(options.config)))
    yield from check_log(log)


def _network(path: Path, options: Options) -> Iterator[Finding]:
    from dgorl.cli.watcher import Watcher
    from dgorl.diagnostics.team import Heard, diagnosis
    from dgorl.live.team_file import TeamFile
    from dgorl.live.transport.network import Advice, Interfaces, addresses

    try:
        team = TeamFile.read(path)
        with closing(Watcher(team, options.name)) as watcher:
            for _ in watcher.listen(options.seconds):
                pass
            present, nameless, now = watcher.network.present(), watcher.network.nameless, watcher.now()
    except DgorlError as error:
        yield problem("network", str(error), "this machine cannot receive the team's messages until that is fixed")
        return
    if Interfaces(team.transport).check(addresses(team.transport.group)) is Advice.WAIT:
        what = "this machine has no network: no interface has an address"
        yield problem("network", what, "connect it and check `ip address`; agents join as soon as it has an address")
    yield from diagnosis(Heard(team, watcher.watch, present, now, options.seconds, nameless))


def _show(finding: Finding, console: Console) -> None:
    mark, style = MARKS[finding.level]
    line = Text(f"{mark} ", style=style)
    line.append(f"{finding.area:<8}", style="dim" if finding.level == Level.OK else style)
    line.append(plain_text(finding.what))
    if finding.advice:
        line.append(plain_text(f" → {finding.advice}", style="italic"))
    console.print(line, soft_wrap=True)
