"""Wide tables, which have one column for each pair of radios and one row for each time.

Internally, the column of the pair a and b is called ``"a b"``. An empty a means that the header names only b.
"""

import re
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from itertools import permutations

import numpy as np

from dgorl.logs import layouts
from dgorl.logs.columns import LENGTH, Column, Layout, normalized, split_unit
from dgorl.logs.table import Table, Texts
from dgorl.sensing.kinds import Kind

_HEADER = "t,r1_r2,r1_r3"
_MOST_NAMES = 30
"""The number of columns to look for grows with the square of the number of names."""
_LONGEST_CELL = 200
_FILLER = r"(?:ranges?|distances?|dist|d|uwb|measured|raw|to|from|anchor|beacon)"
_OTHER_QUANTITY = re.compile(
    r"(?<![a-z])(?:rssi?|rx|fp|power|signal|snr|quality|qf|std|stddev|stdev|sd|sigma|var|variance|n?los|valid|status|"
    r"error|err|true|truth|gt|time|age|id|count|seq|angle|aoa|bearing|azimuth|elevation|pos|[txyz]$)(?![a-z])",
    re.IGNORECASE,
)
"""Words that mark a column such as ``rssi_a1`` as something other than the range of a tag."""


def layouts_of_pairs(value: Column, names: Sequence[str]) -> list[Layout]:
    """Return the layout with a column for each ordered pair of known names, or none if there are too many names."""
    if len(names) > _MOST_NAMES:
        return []
    prefixes = ("", value.name, *value.aliases.split()[:2], "d")
    pairs = tuple(
        Column(
            f"{a} {b}",
            " ".join(normalized(f"{prefix}{a}{link}{b}") for prefix in prefixes for link in ("", "to")),
            units=value.units,
        )
        for a, b in permutations(names, 2)
    )
    return [Layout(_HEADER, (layouts.T,), pairs, least_optional=1)]


def layouts_of_beacons(headers: Iterable[Sequence[str]], beacons: Collection[str]) -> list[Layout]:
    """Return the layout of ranges whose columns each name a beacon, and perhaps a tag that is not declared.

    ``headers`` are the lines that may be the header, split into cells. The result is empty if none names a beacon.
    """
    timed = (cells for cells in headers if beacons and any(layouts.T.match(split_unit(cell)[0]) for cell in cells))
    columns = max((_beacon_columns(cells, beacons) for cells in timed), key=len, default=[])
    optional = (*columns[1:], layouts.NANOSECONDS, layouts.FROM)
    return [Layout(_HEADER, (layouts.T, columns[0]), optional)] if columns else []


def _beacon_columns(cells: Sequence[str], beacons: Collection[str]) -> list[Column]:
    gap, names = r"[\W_]+", "|".join(map(re.escape, sorted(beacons, key=len, reverse=True)))
    forms = (
        rf"(?:{_FILLER}[\W_]*)?(?P<a>)(?P<b>{names})",
        rf"(?P<a>.+?){gap}(?:{_FILLER}{gap})*(?P<b>{names})",
        rf"(?P<a>{names}){gap}(?:{_FILLER}{gap})*(?P<b>.+?)",
    )
    ending = rf"(?:{gap}(?P<unit>{'|'.join(LENGTH)}))?\s*(?:[\[(].*)?"
    patterns = [re.compile(rf"(?P<name>(?:{_FILLER}{gap})*{f}(?:{gap}{_FILLER})*){ending}", re.I) for f in forms]
    columns: dict[str, Column] = {}
    for cell in (cell for cell in cells if len(cell) <= _LONGEST_CELL):
        if found := next(filter(None, (pattern.fullmatch(cell) for pattern in patterns)), None):
            ends = found["a"], found["b"]
            if not any(end not in beacons and _OTHER_QUANTITY.search(end) for end in ends):
                name = " ".join(end.replace(" ", "_") for end in ends)
                columns.setdefault(name, Column(name, normalized(found["name"]), units=LENGTH))
    # Next to a plain `a1`, a column such as `foo_a1` holds something else.
    return [column for name, column in columns.items() if name.startswith(" ")] or list(columns.values())


def long_form(table: Table, kind: Kind) -> Table:
    """Turn a wide table into one with a row per measurement. Empty cells give no row.

    The result has no column ``from`` if neither the header nor a column of the table names the measuring radio.
    """
    pairs = [name for name in table.numbers if " " in name]
    values = np.column_stack([table.numbers[pair] for pair in pairs])
    rows, columns = np.nonzero(~np.isnan(values))
    numbers = {name: column for name, column in table.numbers.items() if name not in pairs}
    table = replace(table, numbers=numbers).take(rows)
    texts = {end: Texts.of(pair.split(" ")[k] for pair in pairs).take(columns) for k, end in enumerate(("from", "to"))}
    if pairs[0].startswith(" "):
        texts = {**table.texts, "to": texts["to"]}
    return replace(table, numbers={**table.numbers, kind.name: values[rows, columns]}, texts=texts)
