"""Check the installation, a log, a robot's journal or the network of a live team for problems.

Examples:
  dgorl doctor logs/lab
  dgorl doctor logs/lab --write repairs.yaml
  dgorl doctor --team team.yaml
"""

import dataclasses
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from math import inf
from pathlib import Path
from typing import Annotated

from rich.console import Console
from rich.text import Text
from tyro.conf import Positional, arg

from dgorl.cli.parsing import File, Folder, FromTime, TopicMap, UntilTime
from dgorl.cli.reading import read
from dgorl.cli.settings_file import extend_settings, format_settings
from dgorl.cli.terminal import plain_text, print_line, terminal
from dgorl.configuration import (
    supplied_settings,
)
from dgorl.errors import ConfigurationError, DgorlError, LogError
from dgorl.findings import Code, Finding, Level, problem
from dgorl.io.output_files import check_output, output_file
from dgorl.io.text import counted, json_line
from dgorl.logs.time_span import crop, find_span
from dgorl.sensing.faults import FIX, RADIO, SITE_MAP
from dgorl.tools.diagnostics.installation import installation
from dgorl.tools.diagnostics.log import check_log
from dgorl.tools.diagnostics.repairs.advice import AREA as FIT

OTHER_PATH = "choose another path with --write"
UNREADABLE = "docs/reference/log-formats.md describes the formats"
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
    map: TopicMap = None
    """The topic map, which assigns the topics of a ROS bag to robots and sensors. By default, they are detected."""
    msgs: Folder = None
    """A folder of .msg files for message types that a ROS bag does not define."""
    team: File = None
    """The team.yaml of a live team. The doctor listens on that team's network."""
    journal: File = None
    """A robot's journal. Its agent may be running. The doctor checks the file, and tries the repairs on its data."""
    seconds: Annotated[float, arg(metavar="SECONDS")] = 5.0
    """How long to listen to the team, in seconds."""
    name: Annotated[str, arg(metavar="NAME")] = "doctor"
    """The name that replaces {robot} in the paths of the team file's TLS certificates."""
    json: bool = False
    """Print the findings as one JSON object."""
    more_logs: Positional[Annotated[tuple[Path, ...], arg(metavar="[LOG ...]", help_behavior_hint="")]] = ()
    """Further ROS bags of the same recording, such as one bag per robot."""
    config: File = None
    """YAML file of settings with which to check the log or journal, as for `dgorl run`."""
    write: File = None
    """Write the settings that correct the mistakes to this YAML file, for `dgorl run --config`. It also gets the
    settings of --config."""
    since: FromTime = None
    """Check only the data from this time on: the log's seconds, 14:32, or 2026-03-05T14:32:10+01:00."""
    until: UntilTime = None
    """Check only the data up to this time. A time of day without a zone is in this machine's zone."""
    key: File = None
    """Private key of a robot or a watcher, for a team with keys (default: its NAME.key beside the team file)."""
    research: bool = False
    """Also check the packages that compare methods, such as GTSAM and g2o."""


def main(options: Options) -> None:
    """Print the findings. Raises DgorlError, which gives exit code 1, if any of them is a problem."""
    if not 0.0 < options.seconds < inf:
        raise ConfigurationError(f"command line: --seconds must be positive, got {options.seconds}")
    if options.config is not None and options.log is None and options.journal is None:
        raise ConfigurationError("command line: --config holds settings for a log, so give a log or --journal as well")
    if (options.since, options.until) != (None, None) and options.log is None and options.journal is None:
        raise ConfigurationError("command line: --from and --until select a part of a log, so give a log or --journal")
    if options.write is not None:
        if (options.log is None) == (options.journal is None):
            raise ConfigurationError(
                "command line: --write needs either a log or a journal, whose mistakes it corrects"
            )
        check_output(options.write.parent, options.write.name, planned=[options.write.name], remedy=OTHER_PATH)
    findings = []
    console = terminal()
    for finding in examine(options):
        findings.append(finding)
        if not options.json:
            _show(finding, console)
    counts = Counter(finding.level for finding in findings)
    if options.write is not None and not any(finding.code is Code.LOG_UNREADABLE for finding in findings):
        _write_settings(findings, options.write, options, terminal(stderr=True) if options.json else console)
    if options.json:
        found = [dataclasses.asdict(finding) for finding in findings]
        print(json_line({"well": not counts[Level.PROBLEM] and not counts[Level.WARNING], "findings": found}))
    if counts[Level.PROBLEM]:
        what = counted(counts[Level.PROBLEM], "problem")
        if console.is_terminal and not options.json:  # The findings are on the screen already.
            raise DgorlError(f"{what} found: see above")
        first = next(finding for finding in findings if finding.level == Level.PROBLEM)
        raise DgorlError(f"{what} found, starting with {first.area}: {first.what}; {first.advice}")
    if not options.json:
        console.print(_verdict(counts, findings))


def _write_settings(findings: Sequence[Finding], path: Path, options: Options, console: Console) -> None:
    """Write the settings of --config, changed by those of the findings, with each mistake as a comment."""
    mistakes = [finding for finding in findings if finding.settings]
    source = (options.log, *options.more_logs) if options.log else options.journal
    assert source is not None
    read_log = partial(read, source, options.map, options.msgs, config=options.config)
    settings = extend_settings(options.config, [finding.settings for finding in mistakes], read_log)
    comments = ["Written by `dgorl doctor`, for --config or for team.yaml.", *(finding.what for finding in mistakes)]
    text = format_settings(settings, comments)
    with output_file(path, remedy=OTHER_PATH) as staged:
        staged.write_text(text, encoding="utf-8")
    unchanged = "only the settings of --config" if settings else "no correction, because none is needed or proved"
    done = f"the settings for {counted(len(mistakes), 'mistake')}" if mistakes else unchanged
    print_line(console, f"Wrote {done}: {path}")


def _verdict(counts: Counter[Level], findings: Sequence[Finding]) -> str:
    """Return the summary sentence that ends the output when no finding is a problem."""
    notes = f", with {counted(counts[Level.NOTE], 'note')}" if counts[Level.NOTE] else ""
    if counts[Level.WARNING]:
        is_misfit = any((finding.area, finding.level) == (FIT, Level.WARNING) for finding in findings)
        opening = "Some measurements do not fit:" if is_misfit else "No problem was found, but"
        if any(finding.area == FIX for finding in findings):
            opening = "Some fixes are not as they are stated:"
        if any(finding.area == RADIO for finding in findings):
            opening = "A radio has fallen silent:"
        if any((finding.area, finding.level) == (SITE_MAP, Level.WARNING) for finding in findings):
            opening = "The site map does not fit:"
        return f"{opening} see the {counted(counts[Level.WARNING], 'warning')} marked with ! above{notes}."
    return f"No problem was found{notes}."


def examine(options: Options) -> Iterator[Finding]:
    """Run the checks that the options ask for. The installation is always checked."""
    is_live = options.team is not None or options.journal is not None
    yield from installation(with_optional=not is_live, with_research=options.research)
    if options.log is not None:
        yield from _log(options.log, options)
    if options.journal is not None:
        from dgorl.tools.diagnostics.journal import check_journal

        yield from check_journal(options.journal, options.config, options.since, options.until)
    if options.team is not None:
        yield from _network(options.team, options)


def _log(path: Path, options: Options) -> Iterator[Finding]:
    try:
        log = read((path, *options.more_logs), options.map, options.msgs, config=options.config)
    except LogError as error:
        yield problem("log", str(error), UNREADABLE, Code.LOG_UNREADABLE)
        return
    if options.config is not None:
        log = dataclasses.replace(log, configuration=supplied_settings(log.settings(options.config)))
    yield from check_log(crop(log, find_span(log, options.since, options.until)))


def _network(path: Path, options: Options) -> Iterator[Finding]:
    from dgorl.cli.watcher import Watcher, find_mismatched_robots
    from dgorl.live.team_file import TeamFile
    from dgorl.live.transport.network import Advice, Interfaces, addresses
    from dgorl.tools.diagnostics.team import Heard, diagnosis

    try:
        team = TeamFile.read(path)
        with closing(Watcher(team, options.name, options.key)) as watcher:
            for _ in watcher.listen(options.seconds):
                pass
            present, nameless, now = watcher.network.present(), watcher.network.nameless, watcher.now()
    except DgorlError as error:
        yield problem("network", str(error), "this machine cannot receive the team's messages until that is fixed")
        return
    if Interfaces(team.transport).check(addresses(team.transport.group)) is Advice.WAIT:
        what = "this machine has no network: no interface has an address"
        yield problem("network", what, "connect it and check `ip address`; agents join as soon as it has an address")
    mismatched = find_mismatched_robots(team, team.robots.keys() - present, options.name, options.key)
    yield from diagnosis(Heard(team, watcher.watch, present, now, options.seconds, nameless, mismatched))


def _show(finding: Finding, console: Console) -> None:
    mark, style = MARKS[finding.level]
    line = Text(f"{mark} ", style=style)
    line.append(f"{finding.area:<7} ", style="dim" if finding.level == Level.OK else style)
    line.append(plain_text(finding.what))
    if finding.advice:
        line.append(plain_text(f" → {finding.advice}", style="italic"))
    console.print(line, soft_wrap=True)
