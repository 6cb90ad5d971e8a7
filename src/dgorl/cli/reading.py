"""Reads a log for a command, with a progress bar for bags, and prints the assumptions that were made while reading."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from rich.console import Console
from rich.progress import BarColumn, Progress, TaskProgressColumn, TextColumn, TimeRemainingColumn

from dgorl.cli.terminal import print_line, terminal
from dgorl.logs import formats
from dgorl.logs.bags.options import BagOptions
from dgorl.logs.log import Log
from dgorl.runtime.resources import gc_paused


def read(
    path: Path | Sequence[Path],
    bag_map: Path | None = None,
    msgs: Path | None = None,
    landmarks: bool = False,
    config: Path | None = None,
    *,
    needs_links: bool = True,
    for_survey: bool = False,
) -> Log:
    """Read a log, or several bags as one log, and print the reader's notes to standard error. Raises DgorlError."""
    first = path if isinstance(path, Path) else path[0]
    with gc_paused():
        bag = replace(bag_options(first, bag_map, msgs), for_survey=for_survey)
        log = formats.read(path, bag=bag, landmarks=landmarks, config=config, needs_links=needs_links)
    for note in log.notes:
        print_line(terminal(stderr=True), note)
    return log


def bag_options(path: Path, bag_map: Path | None, msgs: Path | None) -> BagOptions:
    """Return the options for reading a bag with a progress bar.

    Raises LogError if ``bag_map`` or ``msgs`` is given for a log that is not a bag.
    """
    errors = terminal(stderr=True)
    options = formats.options_for(path, bag_map, msgs)
    return replace(options, watch=lambda messages, count: with_progress(messages, count, errors))


def with_progress[T](items: Iterable[T], count: int | None, errors: Console, doing: str = "reading") -> Iterator[T]:
    """Yield the items, and show a progress bar if the console is a terminal. ``count`` is None if it is unknown."""
    if not errors.is_terminal:
        yield from items
        return
    columns = (TextColumn(doing), BarColumn(), TaskProgressColumn(), TimeRemainingColumn())
    with Progress(*columns, console=errors, transient=True) as progress:
        yield from progress.track(items, total=count)
