"""Checks a robot's journal without disturbing an agent that is writing it."""

import fcntl
import os
import shutil
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace
from itertools import pairwise, takewhile
from pathlib import Path

from dgorl.errors import LogError
from dgorl.findings import Finding, note, ok, problem, warning
from dgorl.io.dates import date_suffix
from dgorl.io.text import counted
from dgorl.logs.corrections import apply_corrections
from dgorl.logs.journal import journal_as_log
from dgorl.logs.time_span import crop, find_span
from dgorl.protocol.bundles.bundle import Ranges
from dgorl.protocol.journal.companions import MARK, WAL, companion_size, find_companion
from dgorl.protocol.journal.failures import is_environmental
from dgorl.protocol.journal.journal import LIMIT
from dgorl.protocol.journal.read import COPY_ADVICE, Contents, contents
from dgorl.protocol.journal.schema import hexadecimal, is_journal
from dgorl.tools.diagnostics.anchors import check_anchors
from dgorl.tools.diagnostics.incidents import check_incidents
from dgorl.tools.diagnostics.repairs.advice import try_repairs

AREA = "journal"
MIN_FREE_BYTES = 2 * LIMIT
"""Less free disk space than this many bytes is reported as a problem."""
SET_ASIDE = "the agent will move it aside at its next start, and begin a new journal"


def check_journal(
    path: Path, config: Path | None = None, since: str | None = None, until: str | None = None
) -> Iterator[Finding]:
    """Check a robot's journal for damage, content, installation mistakes and free disk space.

    The companion file, whose name ends in ``-mark``, is checked too. The settings in the YAML file ``config``
    override those of the journal. ``since`` and ``until`` select the data to check, as ``--from`` and ``--until`` do.
    """
    if not path.is_file():
        yield problem(AREA, f"{path}: no such file", "the agent's first log line gives the path of its journal")
        return
    if not is_journal(path):
        yield problem(AREA, f"{path}: not a journal", "give the file that the agent's --journal option names")
        return
    try:
        found = contents(path)
    except LogError as error:
        yield _unreadable(path, error)
        return
    if found.damage:
        yield problem(AREA, f"{path}: damaged: {found.damage}", SET_ASIDE)
        return
    size = sum(companion_size(path, suffix) for suffix in ("", WAL))
    used = "in use by an agent" if _locked(path) else "no agent has it open"
    yield ok(AREA, f"{path}: journal of {found.robot} in team {found.team}, {size / 2**20:.1f} MiB, {used}")
    if found.missing_end:
        yield problem(AREA, f"{path}: {found.missing_end}", COPY_ADVICE)
    yield from _updates(found)
    yield from _bundles(found)
    runs = [story for story in found.runs if story.ticks]
    span = None
    if runs and (since, until) != (None, None):
        span = find_span(journal_as_log(path, found), since, until)
        runs = [story for story in runs if span and any(tick.now in span for tick in story.ticks)]
    yield from (fault.as_finding() for fault in found.faults if span is None or fault.since <= span.end)
    if runs:
        # Earlier settings may have had a mistake that the user has corrected since.
        latest = list(takewhile(lambda story: story.run.settings == runs[-1].run.settings, reversed(runs)))
        log = crop(journal_as_log(path, replace(found, runs=tuple(reversed(latest)))), span)
        settings = log.settings(config)
        report = try_repairs(log, settings)
        yield from (*report.mistakes, *report.remarks, *(report.untested if log.robots else ()))
        yield from check_incidents(log, settings, with_stalls=not report.mistakes, with_obstacles=report.is_sound)
        yield from check_anchors(*apply_corrections(log, settings)) if settings.clock != "estimated" else ()
    if not find_companion(path, MARK).is_file():
        what = f"{path}-mark is missing, so the agent cannot resume this journal and will start a new epoch"
        yield warning(AREA, what, "copy it along with the journal")
    free = shutil.disk_usage(path).free
    if free < MIN_FREE_BYTES:
        advice = "free some space, because the agent cannot send data that it cannot store"
        yield problem(AREA, f"{free / 2**20:.0f} MiB are left on its disk", advice)


def _unreadable(path: Path, error: LogError) -> Finding:
    cause = str(error).removeprefix(f"{path}: ")
    if is_environmental(error.__cause__ or error):
        return problem(AREA, f"{path}: {cause}", "check the free space and the permissions of its folder")
    return problem(AREA, f"{path}: damaged: {cause}", SET_ASIDE)


def _updates(found: Contents) -> Iterator[Finding]:
    runs = len(found.runs)
    ticks = [tick.now for story in found.runs for tick in story.ticks]
    if not ticks and found.missing_end:
        return
    if not ticks:
        what = f"its agent was started {counted(runs, 'time')} and never produced an estimate"
        yield problem(AREA, what, "the agent's log gives the reason; the journal holds nothing to replay")
        return
    span = f"from {ticks[0]:.1f} to {ticks[-1]:.1f} s of its clock{date_suffix(ticks[0], ticks[-1])}"
    yield ok(AREA, f"{counted(len(ticks), 'estimate')} in {counted(runs, 'run')}, {span}")
    if found.dropped:
        yield ok(AREA, f"{found.dropped} older entries were dropped to save disk space")
    if thinned := [tick.now for story in found.runs for tick in story.ticks if tick.is_thinned]:
        when = f"in {counted(len(thinned), 'update')}, first at {thinned[0]:.1f} s{date_suffix(thinned[0])}"
        what = f"its agent was overloaded {when}, so its estimates may have been late"
        yield warning(AREA, what, "give it more CPU time; its log names the settings that help")
    back = [a for a, b in pairwise(ticks) if b < a]
    if back:
        what = f"its clock went back {counted(len(back), 'time')}, first at {back[0]:.1f} s{date_suffix(back[0])}"
        yield warning(AREA, what, "set the clock before the agent starts")


def _bundles(found: Contents) -> Iterator[Finding]:
    held: dict[tuple[str, int], Ranges] = defaultdict(Ranges)
    for robot, epoch, sequence in found.bundles:
        held[robot, epoch].add(sequence)
    for (robot, epoch), ranges in sorted(held.items()):
        total = sum(last - first + 1 for first, last in ranges)
        missing = ranges.high - ranges.low + 1 - total
        what = f"{robot}:{hexadecimal(epoch)}: {counted(total, 'bundle')}, {ranges.low} to {ranges.high}"
        if missing:
            yield note(AREA, f"{what}, {missing} of these missing")
        else:
            yield ok(AREA, what)


def _locked(path: Path) -> bool:
    """Return whether a running agent is writing the journal, in which case it holds a lock on the file PATH-mark."""
    try:
        mark = os.open(find_companion(path, MARK), os.O_RDONLY | os.O_CLOEXEC)
    except OSError:
        return False
    try:
        fcntl.flock(mark, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except OSError:
        return True
    finally:
        os.close(mark)
    return False
