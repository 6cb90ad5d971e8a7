"""Lists the topics of a bag and their uses, and drafts its topic map."""

from array import array
from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path

import numpy as np

from dgorl.configuration import load_members
from dgorl.errors import LogError
from dgorl.io.text import printable
from dgorl.logs.bags.bag import Bag, open_bag
from dgorl.logs.bags.guess import Guess, guess
from dgorl.logs.bags.map_file import read_map
from dgorl.logs.bags.mapping import BagMap, map_text, uses
from dgorl.logs.bags.options import BagOptions
from dgorl.logs.bags.read import apply_map
from dgorl.logs.bags.robot_motion import Account, shows_flight
from dgorl.logs.contents import Contents, Series
from dgorl.logs.convert.recorded import is_exported_log, topic_uses

NEEDS_NO_MAP = "DGORL wrote this bag, so run it without a topic map. This one may leave out some of its measurements."


def inspect_bag(path: Path, options: BagOptions, *, drafts_map: bool) -> Contents:
    """Count the messages of each topic of a bag, and detect which topics hold which measurements.

    With ``drafts_map``, the result has the text of a topic map, for which the whole bag is read.
    """
    given = None if options.map is None else read_map(options.map)
    with open_bag(path, options.msgs, options.more) as bag:
        members = load_members(options.config)
        is_export = given is None and is_exported_log(bag)
        if is_export:
            guessed = Guess(guess(bag, members).map if drafts_map else BagMap(bag.path, {}, ()), ())
        elif given is None:
            guessed = guess(bag, members)
        else:
            guessed = Guess(replace(given, beacons={**given.beacons, **members.get("beacons", {})}), ())
        series = _list_series(bag, topic_uses(bag) if is_export else uses(guessed.map, bag.topics), options)
        notes = bag.notes
        if drafts_map and is_export:
            notes = [*notes, NEEDS_NO_MAP]
        elif (drafts_map or given is not None) and not guessed.open:
            guessed, inferences = _with_inferences(bag, guessed, options)
            notes = [*notes, *inferences]
        elif not is_export and not guessed.open:
            notes = [*notes, *_notes_on_flight(bag, guessed, options)]
        unread = {**bag.unread, **guessed.passed_over}
        draft = _commented(guessed, path, notes) if drafts_map else None
        return Contents(series, tuple(notes), unread, guessed.open, draft, is_export)


def _list_series(bag: Bag, taken: Mapping[str, str], options: BagOptions) -> list[Series]:
    """Return the statistics of each topic. ``taken`` says what each is used for."""
    times = {name: array("d") for name in bag.topics}
    count = sum(topic.count for topic in bag.topics.values())
    for channel, time, _ in options.watch(bag.records(bag.topics), count):
        times[channel.topic].append(time)
    return [
        Series.of(name, topic.type, taken.get(name, ""), np.array(times[name]) * 1e-9)
        for name, topic in bag.topics.items()
    ]


def _notes_on_flight(bag: Bag, guessed: Guess, options: BagOptions) -> list[str]:
    """Return the reader's notes on a bag of drones, which say how to use their heights. Other bags are not read."""
    try:
        return _with_inferences(bag, guessed, options)[1] if shows_flight(bag, guessed.map) else []
    except LogError:
        return []  # The contents are listed anyway, and reading the bag reports the error.


def _with_inferences(bag: Bag, guessed: Guess, options: BagOptions) -> tuple[Guess, list[str]]:
    """Read the whole bag, and return the topic map with what that revealed, and notes on it."""
    try:
        log, inferred = apply_map(bag, guessed.map, Account(), options)
    except LogError as error:
        if options.map is not None:
            raise
        return replace(guessed, open=(error.what,)), []
    faults = [f"{fault.what}; {fault.advice}." for fault in log.faults]
    return replace(guessed, map=inferred), [*log.notes, *faults]


def _commented(guessed: Guess, path: Path, notes: Iterable[str]) -> str:
    """Return a detected topic map as YAML, preceded by comments on what was inferred and what is still open."""
    lines = [
        f"guessed from {path.name}; docs/reference/ros-bags.md lists all keys",
        *notes,
        *(f"OPEN: {what}" for what in guessed.open),
    ]
    return "".join(f"# {printable(line)}\n" for line in lines) + map_text(guessed.map)
