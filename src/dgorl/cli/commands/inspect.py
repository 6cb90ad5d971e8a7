"""List the contents of a ROS bag or another log: topics, types, rates, gaps, and how `dgorl run` uses each.

Examples:
  dgorl inspect recording.mcap
  dgorl inspect recording.mcap --write topics.yaml
  dgorl inspect recording.mcap --topic-map topics.yaml
"""

import dataclasses
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

from rich import box
from rich.console import Console
from rich.table import Table
from tyro.conf import Positional, arg

from dgorl.cli.parsing import File, Folder, LogArgument, TopicMap
from dgorl.cli.reading import bag_options
from dgorl.cli.terminal import plain_text, print_line, terminal
from dgorl.errors import DgorlError
from dgorl.io.dates import date_suffix
from dgorl.io.output_files import check_new, new_path
from dgorl.io.text import json_line
from dgorl.logs import formats
from dgorl.logs.contents import Contents, Series, contents
from dgorl.runtime.resources import gc_paused

NEW_FILE = "give --write the name of a new file"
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


def main(options: Options) -> None:
    """List the contents of a log, and write a bag's topic map if requested. Raises DgorlError."""
    if options.write is not None:
        check_new(options.write, remedy=NEW_FILE)
    paths = (options.log, *options.more_logs)
    not_bags = [path for path in paths if formats.detect(path) is not formats.Format.BAG]
    if not not_bags:
        from dgorl.logs.bags.contents import inspect_bag  # Only bags need the extra `ros` and its readers.

        reading = bag_options(options.log, options.map, options.msgs)
        reading = dataclasses.replace(reading, more=options.more_logs, config=options.config)
        found = inspect_bag(options.log, reading, drafts_map=options.write is not None)
    elif options.write is not None or options.map is not None:
        option = "--topic-map" if options.write is None else "--write"
        raise DgorlError(f"{not_bags[0]}: this is not a ROS bag, so it needs no topic map; omit {option}")
    else:
        with gc_paused():
            log = formats.read(paths, config=options.config, checks_sensors=False)
        found = Contents(contents(log), log.notes, log.unread)
    if options.write is not None and found.draft is not None:
        with new_path(options.write, remedy=NEW_FILE) as file:
            file.write_text(found.draft, encoding="utf-8")
    if options.json:
        rows = [dataclasses.asdict(one) | {"rate": one.rate} for one in found.series]
        account = {"notes": found.notes, "unread": dict(found.unread)}
        print(json_line({"log": str(options.log), "series": rows, "open": found.questions, **account}))
        return
    out = terminal()
    _show(found.series, out)
    unread = (f"Not read: {name} ({reason})." for name, reason in found.unread.items())
    for line in (*found.notes, *unread, *(f"Open: {question}." for question in found.questions)):
        print_line(out, line)
    if options.write is not None and found.is_export:
        print_line(out, f"Topic map: {options.write}.")
    elif options.write is not None:
        print_line(out, f"Topic map: {options.write}; use it with `dgorl run BAG --topic-map {options.write}`.")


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
