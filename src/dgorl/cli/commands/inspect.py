"""List the contents of a ROS bag or another log: topics, types, rates, gaps, and how `dgorl run` uses each.

Examples:
  dgorl inspect recording.mcap
  dgorl inspect recording.mcap --write topics.yaml
  dgorl inspect recording.mcap --topic-map topics.yaml
"""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

from rich import box
from rich.console import Console
from rich.table import Table
from tyro.conf import Positional, arg

from dgorl.cli.parsing import File, Folder, LogArgument, TopicMap
from dgorl.cli.reading import bag_options, with_progress
from dgorl.cli.terminal import plain_text, print_line, terminal
from dgorl.configuration import load_members
from dgorl.errors import DgorlError, LogError
from dgorl.io.dates import date_suffix
from dgorl.io.output_files import check_new, new_path
from dgorl.io.text import json_line, printable
from dgorl.logs import formats
from dgorl.logs.bags.bag import Bag, open_bag
from dgorl.logs.bags.guess import Guess, guess
from dgorl.logs.bags.map_file import read_map
from dgorl.logs.bags.mapping import map_text, uses
from dgorl.logs.bags.read import apply_map
from dgorl.logs.bags.robot_motion import Account, shows_flight
from dgorl.logs.contents import Series, contents
from dgorl.logs.convert.recorded import is_exported_log, topic_uses

NEW_FILE = "give --write the name of a new file"
NEEDS_NO_MAP = "DGORL wrote this bag, so run it without a topic map. This one may leave out some of its measurements."
WIDE_TERMINAL = 100
"""A terminal of this width has room for the full names of message types."""


@dataclass(frozen=True)
class Options:
    """The options of ``dgorl inspect``."""

    log: LogArgument
    """A ROS bag, or a log in any other format that `dgorl run` reads."""
    write: File = None
    """Write the detected topic map of a bag to this new file, which you can correct and pass as --topic-map."""
    msgs: Folder = None
    """A folder of .msg files for message types that a bag does not define."""
    json: bool = False
    """Print the contents as one JSON object."""
    more_logs: Positional[Annotated[tuple[Path, ...], arg(metavar="[LOG ...]", help_behavior_hint="")]] = ()
    """Further ROS bags of the same recording, such as one bag per robot."""
    config: File = None
    """YAML file of settings whose `beacons` name the anchors of the log, as for `dgorl run`."""
    map: TopicMap = None
    """A topic map with which to read the bag, instead of the detected one."""


@dataclass(frozen=True)
class _Contents:
    """What a log contains. ``guess`` is the automatically detected topic map of a bag, and None for other formats."""

    series: list[Series]
    notes: tuple[str, ...]
    unread: Mapping[str, str]
    guess: Guess | None = None
    is_export: bool = False


def main(options: Options) -> None:
    """List the contents of a log, and write a bag's topic map if requested. Raises DgorlError."""
    if options.write is not None:
        check_new(options.write, remedy=NEW_FILE)
    paths = (options.log, *options.more_logs)
    not_bags = [path for path in paths if formats.detect(path) is not formats.Format.BAG]
    if not not_bags:
        found = _bag(options)
    elif options.write is not None or options.map is not None:
        option = "--topic-map" if options.write is None else "--write"
        raise DgorlError(f"{not_bags[0]}: this is not a ROS bag, so it needs no topic map; omit {option}")
    else:
        log = formats.read(paths, config=options.config)
        found = _Contents(contents(log), log.notes, log.unread)
    if options.write is not None and found.guess is not None:
        with new_path(options.write, remedy=NEW_FILE) as file:
            file.write_text(_commented(found.guess, options.log, found.notes), encoding="utf-8")
    questions = found.guess.open if found.guess else ()
    if options.json:
        rows = [dataclasses.asdict(one) | {"rate": one.rate} for one in found.series]
        account = {"notes": found.notes, "unread": dict(found.unread)}
        print(json_line({"log": str(options.log), "series": rows, "open": questions, **account}))
        return
    out = terminal()
    _show(found.series, out)
    unread = (f"Not read: {name} ({reason})." for name, reason in found.unread.items())
    for line in (*found.notes, *unread, *(f"Open: {question}." for question in questions)):
        print_line(out, line)
    if options.write is not None and found.is_export:
        print_line(out, f"Topic map: {options.write}.")
    elif options.write is not None:
        print_line(out, f"Topic map: {options.write}; use it with `dgorl run BAG --topic-map {options.write}`.")


def _bag(options: Options) -> _Contents:
    """Count the messages of each topic of a bag, and detect which topics hold which measurements."""
    given = None if options.map is None else read_map(options.map)
    with open_bag(options.log, options.msgs, options.more_logs) as bag:
        members = load_members(options.config)
        if given is None:
            guessed = guess(bag, members)
        else:
            guessed = Guess(dataclasses.replace(given, beacons={**given.beacons, **members.get("beacons", {})}), ())
        taken = uses(guessed.map, bag.topics)
        is_export = given is None and is_exported_log(bag)
        if is_export:
            guessed, taken = dataclasses.replace(guessed, open=(), passed_over={}), topic_uses(bag)
        series = {name: Series(name, topic.type, taken.get(name, "")) for name, topic in bag.topics.items()}
        count = sum(topic.count for topic in bag.topics.values())
        for topic, stamp, _ in with_progress(bag.messages(bag.topics), count, terminal(stderr=True)):
            series[topic].take(stamp * 1e-9)
        notes = bag.notes
        if options.write is not None and is_export:
            notes = [*notes, NEEDS_NO_MAP]
        elif (options.write is not None or given is not None) and not guessed.open:
            guessed, inferences = _with_inferences(bag, guessed, options)
            notes = [*notes, *inferences]
        elif not is_export and not guessed.open:
            notes = [*notes, *_notes_on_flight(bag, guessed, options)]
        unread = {**bag.unread, **guessed.passed_over}
        return _Contents(list(series.values()), tuple(notes), unread, guessed, is_export)


def _notes_on_flight(bag: Bag, guessed: Guess, options: Options) -> list[str]:
    """Return the reader's notes on a bag of drones, which say how to use their heights. Other bags are not read."""
    try:
        return _with_inferences(bag, guessed, options)[1] if shows_flight(bag, guessed.map) else []
    except LogError:
        return []  # The contents are listed anyway, and reading the bag reports the error.


def _with_inferences(bag: Bag, guessed: Guess, options: Options) -> tuple[Guess, list[str]]:
    """Read the whole bag, and return the topic map with what that revealed, and notes on it."""
    reading = dataclasses.replace(bag_options(options.log, None, options.msgs), config=options.config)
    try:
        log, inferred = apply_map(bag, guessed.map, Account(), reading)
    except LogError as error:
        if options.map is not None:
            raise
        return dataclasses.replace(guessed, open=(error.what,)), []
    faults = [f"{fault.what}; {fault.advice}." for fault in log.faults]
    return dataclasses.replace(guessed, map=inferred), [*log.notes, *faults]


def _commented(guessed: Guess, path: Path, notes: Iterable[str]) -> str:
    """Return a detected topic map as YAML, preceded by comments on what was inferred and what is still open."""
    lines = [
        f"guessed from {path.name}; docs/reference/ros-bags.md lists all keys",
        *notes,
        *(f"OPEN: {what}" for what in guessed.open),
    ]
    return "".join(f"# {printable(line)}\n" for line in lines) + map_text(guessed.map)


def _show(series: list[Series], console: Console) -> None:
    table = Table(box=box.SIMPLE_HEAD)
    for name in ("topic", "type"):
        table.add_column(name, overflow="fold")
    for name in ("count", "rate\n[Hz]", "longest\ngap [s]"):
        table.add_column(name, justify="right", no_wrap=True)
    table.add_column("used as", overflow="fold")
    whole = console.width >= WIDE_TERMINAL or not any("/msg/" in one.type for one in series)
    for one in series:
        rate = "–" if one.rate is None else f"{one.rate:.1f}"
        gap = f"{one.gap:.2f}" if one.count > 1 else "–"
        kind = one.type.replace("/msg/", "/") if whole else one.type.rpartition("/")[2]
        table.add_row(plain_text(one.name), plain_text(kind), str(one.count), rate, gap, plain_text(one.use or "–"))
    console.print(table)
    if ends := [stamp for one in series if one.count for stamp in (one.first, one.last)]:
        print_line(console, f"From t = {min(ends):.1f} to {max(ends):.1f} s{date_suffix(min(ends), max(ends))}.")
