"""The reader of all CSV tables. It finds the header and the dialect, and returns the wanted columns as arrays.

NumPy's C parser reads each chunk of lines that holds only plain rows of data. In any other chunk, Python's ``csv``
module splits the fields, and this module deals with what surrounds them: titles, comments, repeated headers, a row of
units, and a truncated last line. Anything else that is not a row of data raises LogError.
"""

import csv
import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from itertools import accumulate, chain, count, islice, pairwise, product
from math import nan
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from dgorl.errors import LogError
from dgorl.io.text import brief, quoted
from dgorl.logs.account import ReadReport, UnusedColumns
from dgorl.logs.cells import CellError, DateKind, NumberFormat, is_missing, parse_date
from dgorl.logs.columns import Column, Layout, Match, is_complete, match_header, split_unit, unit_of
from dgorl.logs.text import CHUNK_LINES, Row, line_blocks, parse_columns
from dgorl.se2 import Array

SEPARATORS = (",", ";", "\t", "|", " ")
"""The field separators that are recognized. A space stands for any sequence of spaces and tabs."""

_HEAD_LINES = 500
"""The number of lines at the start of a file in which the header is searched for and the number format is detected."""
_LONGEST_CUT_FIELD = 100
"""A last line with more characters per column is no cut row. In UTF-16, a lost byte garbles later rows into one."""
_LEAST_ROWS_TO_COMPARE = 10
"""A file's last line is checked for truncation against the rows before it only if there are this many."""

_COMMENT = re.compile(r"[\s\ufeff]*(#|%|//|```)")
_HEADER_MARK = re.compile(r"^[ \ufeff]*(#+|%|//) *")
_IRREGULAR = ('"', "#", "%", "//", "```", "\0")
"""Lines that contain any of these may have quoted fields, or may be comments or damaged."""
_NUMBER_START = frozenset("0123456789+-.")
_NUMBER_BEGINNING = re.compile(r"[+-]?\d*[.,]?(\d+([eE][+-]?)?)?")
_DIGITS = re.compile(r"\d+")
_TRUNCATED = "truncated last line"
_SHORT_TEXT = np.dtype("S8")
"""Texts that fit into this type, as most robot names do, are handled as integers and never become Python objects."""
_CHECKSUM_FACTOR = 0x2545F4914F6CDD1D
"""A large odd number, which mixes the bits of a row's values."""

Indices = NDArray[np.intp]


class HeaderError(LogError):
    """A file has no header with the required columns."""


@dataclass(frozen=True, eq=False)
class Texts:
    """A column of strings. Row k holds ``distinct[codes[k]]``, so that work on the text is done once per value."""

    distinct: Sequence[str]
    codes: Indices

    @staticmethod
    def of(texts: Iterable[str]) -> Texts:
        """Return the column that has these texts as its rows."""
        numbers: dict[str, int] = defaultdict(count().__next__)
        codes = np.fromiter(map(numbers.__getitem__, texts), np.intp)
        return Texts(list(numbers), codes)

    @staticmethod
    def concatenate(parts: Sequence[Texts]) -> Texts:
        """Return the rows of several columns as one column."""
        merged = Texts.of(text for part in parts for text in part.distinct)
        offsets = accumulate((len(part.distinct) for part in parts), initial=0)
        codes = [part.codes + offset for part, offset in zip(parts, offsets, strict=False)]
        return merged.take(np.concatenate([np.empty(0, dtype=np.intp), *codes]))

    def __getitem__(self, row: int) -> str:
        return self.distinct[int(self.codes[row])]

    def take(self, rows: Indices | NDArray[np.bool_]) -> Texts:
        """Return the rows that an array of indices or a mask selects."""
        return Texts(self.distinct, self.codes[rows])

    def changed(self, change: Callable[[str], str]) -> Texts:
        """Return the column with a function applied to each text."""
        return Texts.of(map(change, self.distinct)).take(self.codes)

    def first_rows(self) -> dict[str, int]:
        """Return the first row of each text that occurs, in the order of these rows."""
        first = np.full(len(self.distinct), len(self.codes))
        np.minimum.at(first, self.codes, np.arange(len(self.codes)))
        return {self[row]: row for row in sorted(first[first < len(self.codes)].tolist())}

    def is_equal(self, text: str) -> NDArray[np.bool_]:
        """Return a mask of the rows that hold a text."""
        return np.asarray(self.codes == (self.distinct.index(text) if text in self.distinct else -1))

    def array(self) -> NDArray[np.object_]:
        """Return the rows as an array of strings."""
        return np.asarray(np.array(self.distinct, dtype=object)[self.codes])


@dataclass(frozen=True)
class Table:
    """The content of a CSV file, stored by column. ``lines`` holds the line number of each row.

    ``numbers`` are in SI units, with NaN for a missing value. Time columns are the exception: they are as written, and
    ``units`` gives the size of the unit of each column for which the file declares one. ``texts`` holds columns of
    strings, which are empty for a missing value. Optional columns that the file lacks are absent from both mappings.
    If the rows come from several files, ``paths`` holds the file of each row, and ``path`` is the first of them.
    """

    path: Path
    layout: Layout
    lines: NDArray[np.int64]
    numbers: Mapping[str, Array]
    texts: Mapping[str, Texts]
    units: Mapping[str, float]
    dates: frozenset[DateKind] = frozenset()
    paths: Texts | None = None

    @staticmethod
    def concatenate(parts: Sequence[Table]) -> Table:
        """Return the rows of several files with the same columns and units as one table."""
        first = parts[0]
        if len(parts) == 1:
            return first
        return replace(
            first,
            lines=np.concatenate([part.lines for part in parts]),
            numbers={name: np.concatenate([part.numbers[name] for part in parts]) for name in first.numbers},
            texts={name: Texts.concatenate([part.texts[name] for part in parts]) for name in first.texts},
            paths=Texts.concatenate([Texts([str(part.path)], np.zeros(len(part), np.intp)) for part in parts]),
        )

    def __len__(self) -> int:
        return len(self.lines)

    def __contains__(self, name: str) -> bool:
        return name in self.numbers or name in self.texts

    def row(self, index: int) -> Row:
        """Return the location of a row, for error messages."""
        path = self.path if self.paths is None else Path(self.paths[index])
        return Row(path, int(self.lines[index]), (), [])

    def values(self, name: str) -> list[Any]:
        """Return a column as a list, with None for each missing value or if the column is absent."""
        if name in self.texts:
            return [text or None for text in self.texts[name].array()]
        if name in self.numbers:
            return [None if value != value else value for value in self.numbers[name].tolist()]
        return [None] * len(self)

    def take(self, rows: Indices | NDArray[np.bool_]) -> Table:
        """Return the rows that an array of indices or a mask selects."""
        numbers = {name: values[rows] for name, values in self.numbers.items()}
        texts = {name: values.take(rows) for name, values in self.texts.items()}
        paths = None if self.paths is None else self.paths.take(rows)
        return replace(self, lines=self.lines[rows], numbers=numbers, texts=texts, paths=paths)

    def has_rows_of(self, other: Table) -> bool:
        """Return whether another reading of the file has found the same rows, except perhaps the last."""
        count = max(len(self), len(other), 1) - 1
        return np.array_equal(self.lines[:count], other.lines[:count])

    def joined_with(self, other: Table, report: ReadReport) -> Table:
        """Return the table with the further numbers of another reading, whose rows it has.

        Only the reading with the last column notices that the last line is truncated. That row is left out of both.
        """
        table = self.without(~np.isin(self.lines, other.lines), _TRUNCATED, report)
        other = other.take(np.isin(other.lines, table.lines))
        return replace(table, numbers={**other.numbers, **table.numbers}, units={**other.units, **table.units})

    def sorted_by(self, name: str) -> Table:
        """Return the rows in the order of a numeric column. Equal rows keep their order."""
        values = self.numbers[name]
        return self if np.all(values[:-1] <= values[1:]) else self.take(np.argsort(values, kind="stable"))

    def without(self, mask: NDArray[np.bool_], reason: str, report: ReadReport) -> Table:
        """Return the table without the masked rows, and count them in the report."""
        if not mask.any():
            return self
        masks = {self.path: mask}
        if self.paths is not None:
            masks = {Path(name): mask & self.paths.is_equal(name) for name in self.paths.take(mask).first_rows()}
        for path, own in masks.items():
            report.leave_out(reason, path, int(self.lines[own].min()), int(own.sum()))
        return self.take(~mask)

    def complete(self, names: Iterable[str], report: ReadReport) -> Table:
        """Return the rows that have a finite number or a text in each named column.

        The other rows are counted in the report as left out.
        """
        table = self
        for name in names:
            if name in table.texts:
                table = table.without(table.texts[name].is_equal(""), f"row with an empty `{name}`", report)
            else:
                is_invalid = ~np.isfinite(table.numbers[name])
                table = table.without(is_invalid, f"row whose `{name}` is empty, NaN or infinite", report)
        return table

    def without_duplicates(self, report: ReadReport) -> Table:
        """Return the table with only the first of each set of identical rows, and count the others."""
        # Bit patterns are compared, so that NaN equals NaN.
        keys = [np.ascontiguousarray(values).view(np.int64) for values in self.numbers.values()]
        keys += [texts.codes for texts in self.texts.values()]
        # Sorting by all columns is slow, so it is done only for rows whose checksums are equal.
        checksums = np.zeros(len(self), dtype=np.int64)
        for key in keys:
            checksums = ((checksums >> 32) ^ checksums ^ key) * _CHECKSUM_FACTOR
        ordered = np.sort(checksums)
        rows = np.flatnonzero(np.isin(checksums, ordered[1:][np.diff(ordered) == 0]))
        order = rows[np.lexsort([key[rows] for key in keys])]
        is_duplicate = np.zeros(len(self), dtype=bool)
        is_duplicate[order[1:]] = np.logical_and.reduce([key[order[1:]] == key[order[:-1]] for key in keys])
        return self.without(is_duplicate, "duplicate row", report)

    def groups(self, name: str) -> dict[str, Table]:
        """Split the table by the value of a text column. The rows keep their order."""
        texts = self.texts[name]
        return {text: self.take(np.flatnonzero(texts.is_equal(text))) for text in texts.first_rows()}


def read_table(
    path: Path, layouts: Sequence[Layout], report: ReadReport | None = None, *, default_header: Sequence[str] = ()
) -> Table:
    """Read a table with the first of the layouts that its header fits.

    Args:
        path: A text file in UTF-8, UTF-16, UTF-32 or Windows-1252, with any of the ``SEPARATORS``.
        layouts: The sets of columns that the file may have, in the order of preference.
        report: Receives what was left out or assumed.
        default_header: The column names of a file that has no header and has this many space-separated columns.

    Raises:
        HeaderError: No line names the required columns.
        LogError: A line is corrupt. The message gives the file and the line.
    """
    with closing(line_blocks(path)) as blocks:
        lines = chain.from_iterable(blocks)
        head = list(islice(lines, _HEAD_LINES))
        header = _find_header(path, head, layouts, default_header)
        reader = _Reader(path, header, head, ReadReport() if report is None else report)
        return reader.read(chain(head[header.line :], lines))


def possible_headers(path: Path) -> Iterator[list[str]]:
    """Yield the cells of each line that could be a file's header, for a reader whose layout depends on them."""
    with closing(line_blocks(path)) as blocks:
        head = list(islice(chain.from_iterable(blocks), _HEAD_LINES))
    return (names for line in head for _, names in _splits_as_header(line))


@dataclass(frozen=True)
class _Header:
    """The header line of a CSV file, and the columns found in it. ``line`` is 0 if the file has no header."""

    line: int
    separator: str
    names: list[str]
    layout: Layout
    matches: dict[Column, Match]


def _split(line: str, separator: str) -> list[str]:
    if separator == " ":
        line = " ".join(line.split())
    try:
        return next(csv.reader([line.rstrip("\n")], delimiter=separator, skipinitialspace=True), [])
    except csv.Error:
        return []


def _header_names(line: str, separator: str) -> list[str]:
    line = _HEADER_MARK.sub("", line)
    if separator == " ":
        line = re.sub(r" (?=[\[(])", "", " ".join(line.split()))
    return [name.strip() for name in _split(line, separator)]


def _count_numbers(fields: Iterable[str]) -> int:
    return sum(field.strip()[:1] in _NUMBER_START and any(map(str.isdigit, field)) for field in fields)


def _looks_like_data(line: str) -> bool:
    return any(_count_numbers(_split(line, separator)) > 1 for separator in SEPARATORS)


def _splits_as_header(line: str) -> Iterator[tuple[str, list[str]]]:
    """Yield each separator that splits a line into what may be the names of columns, with these names."""
    for separator in (each for each in SEPARATORS if each in line or each == " "):
        names = _header_names(line, separator)
        if len(names) >= 2 and 2 * _count_numbers(names) <= len(names) + 1:
            yield separator, names


def _find_header(path: Path, head: Sequence[str], layouts: Sequence[Layout], default: Sequence[str]) -> _Header:
    closest: tuple[int, _Header] | None = None
    commented: _Header | None = None
    for number, line in enumerate(head, start=1):
        if commented is not None and not _COMMENT.match(line) and _looks_like_data(line):
            break  # The data begin, so the comment was the header.
        for separator, names in _splits_as_header(line):
            keys = [split_unit(name) for name in names]
            headers = [_Header(number, separator, names, layout, match_header(layout, keys)) for layout in layouts]
            if found := next((header for header in headers if is_complete(header.layout, header.matches)), None):
                if not _COMMENT.match(line):
                    return found
                commented = found
                break
            for header in headers:
                score = sum(2 if column in header.matches else -1 for column in header.layout.required)
                if header.matches and header.layout.short_header and (closest is None or score > closest[0]):
                    closest = score, header
    if commented is not None:
        return commented
    first = next((line for line in head if line.strip() and not _COMMENT.match(line)), "")
    if default and _count_numbers(first.split()) == len(first.split()) == len(default):
        for layout in layouts:
            if is_complete(layout, matches := match_header(layout, [split_unit(name) for name in default])):
                return _Header(0, " ", list(default), layout, matches)
    raise _header_error(path, head, layouts, closest[1] if closest else _find_foreign_header(head, layouts))


def _find_foreign_header(head: Sequence[str], layouts: Sequence[Layout]) -> _Header | None:
    """Return the widest line that has words where the next lines have numbers, although no layout knows them."""
    layout = next((each for each in layouts if each.short_header), None)
    if layout is None:
        return None
    filled = [(number, line) for number, line in enumerate(head, start=1) if line.strip()]
    found = []
    for (index, (number, line)), separator in product(enumerate(filled), SEPARATORS):
        names = _header_names(line, separator)
        rows = (_split(below, separator) for _, below in filled[index + 1 : index + 3])  # One may hold units.
        if any(_names_numbers(names, row) for row in rows):
            matches = match_header(layout, [split_unit(name) for name in names])
            found.append(_Header(number, separator, names, layout, matches))
    return max(found, key=lambda header: len(header.names), default=None)


def _names_numbers(names: Sequence[str], row: Sequence[str]) -> bool:
    cells = zip(names, row, strict=True) if len(names) == len(row) else ()
    return any(_count_numbers([cell]) > _count_numbers([name]) and not is_missing(name) for name, cell in cells)


def _header_error(path: Path, head: Sequence[str], layouts: Sequence[Layout], closest: _Header | None) -> HeaderError:
    if closest is not None:
        missing = ", ".join(f"`{column.name}`" for column in closest.layout.required if column not in closest.matches)
        return HeaderError(
            path,
            closest.line,
            f"the header {quoted(head[closest.line - 1].strip())} has no column for {missing or 'the values'}; "
            f"name the columns `{closest.layout.short_header}`, and give each measurement its own row",
        )
    headers = sorted((layout.short_header for layout in layouts if layout.short_header), key=len)
    wanted = " or ".join(f"`{header}`" for header in headers[:2])
    first = next((line.strip() for line in head if line.strip()), "")
    found = f"the file has no header and begins with {quoted(first)}" if first else "the file is empty"
    return HeaderError(path, 1, f"{found}; its first line must name the columns, such as {wanted}")


class _Reader:
    """Reads the lines below the header of a CSV file into a :class:`Table`."""

    def __init__(self, path: Path, header: _Header, head: Sequence[str], report: ReadReport) -> None:
        self._path, self._report, self._first_header = path, report, header
        body = [line for line in head[header.line :] if line.strip() and not _COMMENT.match(line)]
        self._separator = _data_separator(header, body[:20])
        above = head[: max(header.line - 1, 0)]
        self._titles = {tuple(_split(line, self._separator)) for line in above}
        self._count_data_above_header(above)
        self._rows: list[list[str]] = []
        self._row_lines: list[int] = []
        self._line_chunks: list[NDArray[np.int64]] = []
        self._chunks: dict[Column, list[Any]] = {column: [] for column in header.layout.columns}
        self._present: set[Column] = set()
        self._dates: set[DateKind] = set()
        self._last_line, self._is_at_end = "\n", False
        self._use(header)
        numeric = {match.position for column, match in header.matches.items() if column.type != "text"}
        sample = (cell for line in body for k, cell in enumerate(_split(line, self._separator)) if k in numeric)
        self._format = NumberFormat.detect(sample, self._separator)
        self._note_unused_columns(header)

    def read(self, lines: Iterator[str]) -> Table:
        first, ahead = self._header.line + 1, list[str]()
        while True:
            ahead += islice(lines, 2 * CHUNK_LINES - len(ahead))
            if not ahead:
                return self._table()
            # The last chunk is never short, so that its last line can be compared with many rows.
            size = CHUNK_LINES if len(ahead) == 2 * CHUNK_LINES else len(ahead)
            if not self._read_columns(ahead[:size], first):
                size = self._read_rows(chain(ahead, lines), first, size)
            first += size
            del ahead[:size]

    def _read_columns(self, lines: list[str], first: int) -> bool:
        """Read lines by column if all of them are plain rows of data, and return whether they are.

        ``first`` is the number of the first line.
        """
        text, sample = "".join(lines), _split(lines[0], self._separator)
        longest = csv.field_size_limit() // 2  # Lines that are nearly too long for the csv module are left to it.
        if (
            self._format.decimal_mark != "."
            or len(sample) != self._width
            or not lines[-1].endswith("\n")
            or any(mark[0] in text and mark in text for mark in _IRREGULAR)
            or any(text.find("\n", k, k + longest) < 0 for k in range(0, len(text), longest))
            or any(len(title) == self._width and _count_numbers([title[self._key]]) for title in self._titles)
        ):
            return False
        types = ["U1"] * self._width
        for column, position in self._positions.items():  # NumPy cannot read an empty field as a number.
            is_number = position == self._key or (column.type != "text" and sample[position])
            types[position] = "f8" if is_number else "O"
            if column.type == "text" and len(sample[position]) < _SHORT_TEXT.itemsize - 1 and text.isascii():
                types[position] = _SHORT_TEXT.str
        columns = parse_columns(lines, self._separator, types)
        if columns is not None and any(map(_may_be_cut, columns)):
            columns = parse_columns(lines, self._separator, ["O" if t == _SHORT_TEXT.str else t for t in types])
        if columns is None or not np.isfinite(columns[self._key]).all():
            return False
        self._add_chunk(columns.__getitem__, np.arange(first, first + len(lines)))
        self._may_have_units_row = False
        return True

    def _read_rows(self, lines: Iterator[str], first: int, size: int) -> int:
        """Read ``size`` lines one by one, or more if a quoted field continues, and return how many were read."""
        records = csv.reader(self._prepared(lines), delimiter=self._separator, skipinitialspace=True, strict=True)
        line = first
        try:
            for fields in records:
                if self._is_at_end and self._is_truncated(fields):
                    self._report.leave_out(_TRUNCATED, self._path, line)
                elif len(fields) == self._width and fields[self._key][:1].isdigit():
                    self._append(fields, line)
                else:
                    self._read_unusual(fields, line)
                line = first + records.line_num
                if records.line_num >= size:
                    break
        except csv.Error as error:
            if not self._is_at_end or line != first + records.line_num - 1:
                what = f"this row cannot be split into fields ({error}); check its quotation marks"
                raise LogError(self._path, line, what) from error
            self._report.leave_out(_TRUNCATED, self._path, line)
        self._convert_rows()
        return records.line_num

    def _prepared(self, lines: Iterator[str]) -> Iterator[str]:
        """Yield the lines, cleaned up for the CSV parser, and record whether the last one lacks its line break."""
        for line in lines:
            self._last_line, self._is_at_end = line, not line.endswith("\n")
            if '"' in line and _COMMENT.match(line):
                yield line.replace('"', "")  # A quotation mark in a comment must not open a field.
            else:
                yield " ".join(line.split()) if self._separator == " " else line

    def _use(self, header: _Header) -> None:
        """Make ``header`` the header with which the following rows are read."""
        self._convert_rows()
        self._header, self._width = header, len(header.names)
        self._positions = {column: match.position for column, match in header.matches.items()}
        self._key = next(self._positions[column] for column in header.layout.required if column.type != "text")
        self._present |= set(header.matches)
        self._units: dict[Column, float] = {}
        self._may_have_units_row = True
        for column, match in header.matches.items():
            self._set_unit(column, match.unit, header.line)
            for rival in match.rivals:
                if split_unit(header.names[rival]) == split_unit(header.names[match.position]):
                    what = f"the column {quoted(header.names[rival])} appears twice; rename or remove one of them"
                    raise LogError(self._path, header.line, what)

    def _set_unit(self, column: Column, unit: str, line: int) -> None:
        if unit and column.units:
            if unit not in column.units:
                known = ", ".join({size: name for name, size in reversed(list(column.units.items()))}.values())
                what = f"the unit {quoted(unit)} of `{column.name}` is unknown; use one of {known}, or give no unit"
                raise LogError(self._path, line, what)
            self._units[column] = column.units[unit]

    def _count_data_above_header(self, lines: Sequence[str]) -> None:
        for number, line in enumerate(lines, start=1):
            fields = _split(line, self._separator)
            if len(fields) == len(self._first_header.names) and _count_numbers(fields) > 1 and not _COMMENT.match(line):
                self._report.leave_out("row above the header", self._path, number)

    def _note_unused_columns(self, header: _Header) -> None:
        used = set(self._positions.values())
        unused = [name for position, name in enumerate(header.names) if name and position not in used]
        if unused and header.line:
            missing = [column for column in header.layout.columns if column not in header.matches]
            alike = [(name, column.name) for column in missing for name in filter(column.looks_like, unused)]
            self._report.note_unused(UnusedColumns(self._path, unused, alike))

    def _append(self, fields: list[str], line: int) -> None:
        self._rows.append(fields)
        self._row_lines.append(line)
        self._may_have_units_row = False

    def _is_truncated(self, fields: list[str]) -> bool:
        """Return whether a last line that lacks its line break was cut off while it was being written."""
        if not "".join(fields).strip() or _COMMENT.match(self._last_line):
            return False
        if len(self._last_line.rstrip("\0")) > _LONGEST_CUT_FIELD * self._width:
            return False
        if len(fields) < self._width:
            return not self._lacks_only_trailing(fields)
        position = self._width - 1
        column = next((column for column, at in self._positions.items() if at == position), None)
        if column is None or len(fields) > self._width:
            return False
        above = [row[position] for row in self._rows]
        if column.type != "text":
            try:
                self._parse(column, fields[position])
            except CellError:
                return len(above) >= _LEAST_ROWS_TO_COMPARE and _begins_a_value(fields[position], above)
        return _is_cut_short(fields[position], above)

    def _lacks_only_trailing(self, fields: list[str]) -> bool:
        omitted = {at for at in self._positions.values() if at >= len(fields)}
        if omitted and omitted != {self._positions.get(column) for column in self._header.layout.trailing}:
            return False
        return all(not self._header.names[at] or at in omitted for at in range(len(fields), self._width))

    def _read_unusual(self, fields: list[str], line: int) -> None:
        """Handle a line that is not obviously data: a blank line, comment, header, row of units or irregular row."""
        if not "".join(fields).strip(" \t\ufeff,;") or tuple(fields) in self._titles:
            return
        if not (self._key < len(fields) and _count_numbers([fields[self._key]])) and self._read_header(line):
            return
        if _COMMENT.match(self._last_line) and not (len(fields) == self._width and is_missing(fields[0])):
            return
        if self._may_have_units_row and not _count_numbers(fields) and len(fields) == self._width:
            for column, position in self._positions.items():
                self._set_unit(column, unit_of(fields[position]), line)
            self._may_have_units_row = False
            return
        self._append(self._fitted(fields, line), line)

    def _read_header(self, line: int) -> bool:
        """Return whether the current line repeats the header. If its columns are in another order, adopt that order."""
        layout, separator = self._header.layout, self._first_header.separator
        names = _header_names(self._last_line, separator)
        matches = match_header(layout, [split_unit(name) for name in names])
        if not is_complete(layout, matches):
            return False
        if matches != self._header.matches or len(names) != self._width:
            time_units = self._time_units()
            self._use(_Header(line, separator, names, layout, matches))
            if self._time_units() != time_units:
                raise LogError(self._path, line, "this header changes the unit of time; use one unit in the whole file")
        self._may_have_units_row = True
        return True

    def _time_units(self) -> dict[Column, float]:
        return {column: size for column, size in self._units.items() if column.type == "time"}

    def _fitted(self, fields: list[str], line: int) -> list[str]:
        """Return a row with as many fields as the header. Raises LogError if fields are missing or in excess."""
        if len(fields) <= self._width and self._lacks_only_trailing(fields):
            return fields + [""] * (self._width - len(fields))
        if len(fields) > self._width and not "".join(fields[self._width :]).strip():
            return fields[: self._width]
        header, trailing = self._header, self._header.layout.trailing
        may_grow = ",".join(header.names) == header.layout.short_header
        has_decimal_comma = len(trailing) == 1 and any(a.isdigit() and b.isdigit() for a, b in pairwise(fields[-3:]))
        if may_grow and not has_decimal_comma and len(fields) == self._width + len(trailing):
            added = {column: Match(self._width + k, "") for k, column in enumerate(trailing)}
            names = [*header.names, *(column.name for column in trailing)]
            self._use(replace(header, names=names, matches=header.matches | added))
            return fields
        remedy = "correct or remove this line"
        if len(fields) > self._width and self._separator == ",":
            remedy += " (decimal commas need quotation marks or semicolons between the fields)"
        what = f"expected {self._width} fields ({brief(','.join(header.names))}), found {len(fields)}"
        raise LogError(self._path, line, f"{what}; {remedy}")

    def _convert_rows(self) -> None:
        if self._rows:
            lines = np.array(self._row_lines, dtype=np.int64)
            self._add_chunk(lambda position: np.array([row[position] for row in self._rows], dtype=object), lines)
            self._rows, self._row_lines = [], []

    def _add_chunk(self, cells_at: Callable[[int], NDArray[Any]], lines: NDArray[np.int64]) -> None:
        """Store rows by column. ``cells_at`` returns the numbers or the texts at a position of the header."""
        for column, chunks in self._chunks.items():
            position = self._positions.get(column)
            if position is None:
                empty = Texts([""], np.broadcast_to(np.intp(0), len(lines)))
                chunks.append(empty if column.type == "text" else np.broadcast_to(nan, len(lines)))
            elif column.type == "text":
                chunks.append(_texts_of(cells_at(position)).changed(str.strip))
            else:
                cells = cells_at(position)
                values = self._numbers(column, cells.tolist(), lines) if cells.dtype == object else cells
                chunks.append(values if column.type == "time" else values * self._units.get(column, 1.0))
        self._line_chunks.append(lines)

    def _numbers(self, column: Column, cells: list[str], lines: NDArray[np.int64]) -> Array:
        joined = "".join(cells)
        if "_" not in joined:
            with suppress(ValueError):
                if self._format.decimal_mark == ".":
                    return np.array([float(cell or "nan") for cell in cells])
                if "." not in joined:
                    return np.array([float(cell.replace(",", ".") or "nan") for cell in cells])
        values = np.empty(len(cells))
        for index, cell in enumerate(cells):
            try:
                values[index] = self._parse(column, cell)
            except CellError as error:
                wanted = "a number or an ISO 8601 date" if column.type == "time" else "a number"
                what = str(error) or f"is not {wanted}; correct the value, or leave it empty"
                line = int(lines[index])
                raise LogError(self._path, line, f"`{column.name}` value {quoted(cell.strip())} {what}") from None
        return values

    def _parse(self, column: Column, cell: str) -> float:
        if column.type != "time":
            return self._format.parse(cell, column.units, self._units.get(column, 1.0))
        if ":" not in cell and "T" not in cell[8:9]:
            return self._format.parse(cell, {})
        seconds, kind = parse_date(cell)
        self._dates.add(kind)
        return seconds

    def _table(self) -> Table:
        numbers, texts = {}, {}
        for column, chunks in self._chunks.items():
            if column in self._present and column.type == "text":
                texts[column.name] = Texts.concatenate(chunks)
            elif column in self._present:
                numbers[column.name] = np.concatenate([np.empty(0), *chunks])
        units = {column.name: size for column, size in self._units.items()}
        if self._dates:
            units |= {column.name: 1.0 for column in self._present if column.type == "time"}
        lines = np.concatenate([np.empty(0, dtype=np.int64), *self._line_chunks])
        return Table(self._path, self._header.layout, lines, numbers, texts, units, frozenset(self._dates))


def _may_be_cut(cells: NDArray[Any]) -> bool:
    """Return whether a column of short texts has one that fills its field, so that the parser may have cut it."""
    return cells.dtype == _SHORT_TEXT and bool(
        cells.view(np.uint8)[_SHORT_TEXT.itemsize - 1 :: _SHORT_TEXT.itemsize].any()
    )


def _texts_of(cells: NDArray[Any]) -> Texts:
    if cells.dtype != _SHORT_TEXT:
        return Texts.of(cells.tolist())
    distinct = np.unique(cells.view(np.int64))
    return Texts(distinct.view(_SHORT_TEXT).astype(str).tolist(), distinct.searchsorted(cells.view(np.int64)))


def _begins_a_value(cell: str, above: Sequence[str]) -> bool:
    """Return whether a cell begins like a number, or like a cell above it with other digits. A typo does not."""
    start = cell.rstrip("\N{REPLACEMENT CHARACTER}\0").strip()
    if _NUMBER_BEGINNING.fullmatch(start):
        return True
    shape = _DIGITS.sub("0", start)
    return any(_DIGITS.sub("0", other.strip()).startswith(shape) for other in above)


def _is_cut_short(cell: str, above: Sequence[str]) -> bool:
    """Return whether the last cell of a file is too short to be complete, judging by the cells above it."""
    if len(above) < _LEAST_ROWS_TO_COMPARE or len(cell) >= min(map(len, above)):
        return False
    if re.search(r"[.,]\d+$", cell):  # The writer may just have dropped a trailing zero.
        return len(above) >= 10 * _LEAST_ROWS_TO_COMPARE or any(other.endswith("0") for other in above)
    return True


def _data_separator(header: _Header, rows: Sequence[str]) -> str:
    """Return the separator of the rows. It can differ from the header's, which ``numpy.savetxt`` takes as free text."""
    for separator in (header.separator, *SEPARATORS):
        if 2 * sum(len(_split(row, separator)) == len(header.names) for row in rows) > len(rows):
            return separator
    return header.separator
