"""Reads text files line by line. Every bad line becomes a LogError with its file, its line number and a remedy."""

import io
from collections import Counter
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from contextlib import closing
from itertools import chain, islice
from math import isfinite, nan, ulp
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl.errors import LogError, MeasurementError
from dgorl.io.input_files import open_text
from dgorl.io.size_limits import LINE_BYTES
from dgorl.io.text import quoted
from dgorl.se2 import Array

Columns = tuple[str, ...]

CHUNK_LINES = 10_000
"""Lines are converted to numbers in chunks of this size, because numbers need much less memory than their text."""

_BLOCK_CHARACTERS = 65_536
_OTHER_BREAKS = "\v\f\x1c\x1d\x1e\x85\u2028\u2029"
"""``str.splitlines`` splits at these characters too, although they do not end a line of a file."""


def lines_of(path: Path) -> Generator[str]:
    r"""Yield the lines of a text file, with every kind of line break turned into ``\n``.

    The zero bytes that a power loss leaves at the end are dropped. Raises LogError if the file cannot be read or a line
    is too long.
    """
    with closing(line_blocks(path)) as blocks:
        yield from chain.from_iterable(blocks)


def line_blocks(path: Path) -> Generator[list[str]]:
    """Yield the lines of :func:`lines_of` in lists, which is faster than one by one."""
    try:
        with open_text(path, may_be_cut=True) as text:
            longest, number = LINE_BYTES.maximum, 0
            # A block is shorter than the limit, so only its last line can be too long.
            while block := text.read(min(_BLOCK_CHARACTERS, longest)):
                is_plain = not any(character in block for character in _OTHER_BREAKS)
                lines = block.splitlines(keepends=True) if is_plain else io.StringIO(block).readlines()
                last = lines.pop()
                number += len(lines) + 1
                yield lines
                if not last.endswith("\n"):
                    last += text.readline(longest + 1 - len(last))
                if not last.endswith("\n"):
                    if len(last) > longest:
                        what = f"this line is longer than the limit of {longest:,} bytes; the file may be damaged"
                        raise LogError(path, number, what)
                    last = last.rstrip("\0\x1a")
                yield [last]
    except FileNotFoundError as error:
        raise LogError(path, None, "no such file") from error
    except OSError as error:
        raise LogError(path, None, f"cannot be read: {error.strerror}") from error


def text_of(path: Path) -> str:
    """Return a whole text file, as read by :func:`lines_of`."""
    return "".join(lines_of(path))


def number_of(field: str) -> float | None:
    """Return the finite number in a field, or None if there is none."""
    try:
        value = float(field)
    except ValueError:
        return None
    return value if isfinite(value) and "_" not in field else None


def parse_columns(lines: Sequence[str], separator: str, types: Sequence[str]) -> list[NDArray[Any]] | None:
    """Parse lines with NumPy's C parser, and return one array for each of the NumPy ``types``.

    A space as ``separator`` stands for any whitespace. Returns None unless every line has one valid field for each
    type. The caller then reads the lines one by one, which deals with irregular lines and reports all errors.
    """
    if not lines or not lines[0].strip():  # NumPy warns if it finds no data at all.
        return None
    fields = np.dtype([(f"f{k}", name) for k, name in enumerate(types)])
    try:
        rows = np.loadtxt(lines, fields, comments=None, delimiter=None if separator == " " else separator, ndmin=1)
    except ValueError:
        return None
    return [rows[f"f{k}"].copy() for k in range(len(types))] if len(rows) == len(lines) else None


class Row(NamedTuple):
    """One line of a file with fixed columns. ``columns`` names the fields in error messages."""

    path: Path
    line: int
    columns: Columns
    fields: list[str]

    def error(self, what: str) -> LogError:
        """Return an error that gives this row's file and line."""
        return LogError(self.path, self.line, what)

    def number(self, index: int) -> float:
        """Return a field as a finite number. Raises LogError."""
        value = number_of(self.fields[index])
        if value is None:
            got = quoted(self.fields[index].strip())
            raise self.error(f"`{self.columns[index]}` must be a finite number, got {got}")
        return value

    def numbers(self, first: int, last: int) -> list[float]:
        """Return the fields ``first:last`` as finite numbers. Raises LogError."""
        fields = self.fields[first:last]
        try:
            values = list(map(float, fields))
        except ValueError:
            values = [nan]
        if isfinite(sum(values)) and "_" not in "".join(fields):  # This fast path serves almost every row.
            return values
        return [self.number(index) for index in range(first, last)]

    def whole(self, index: int) -> int:
        """Return a field as an integer. Raises LogError."""
        try:
            return int(self.fields[index])
        except ValueError:
            got = quoted(self.fields[index].strip())
            raise self.error(f"`{self.columns[index]}` must be a whole number, got {got}") from None

    def make[T](self, kind: Callable[..., T], *values: object, advice: str = "") -> T:
        """Construct a measurement of the class ``kind`` from ``values``, which were read from this row.

        If they are invalid, raise LogError with the row's file and line, and append ``advice`` to the message.
        """
        try:
            return kind(*values)
        except MeasurementError as error:
            raise self.error(f"{error}{advice}") from error


def rounding(stamp: float) -> float:
    """Return how far, in seconds, two timestamps of the same instant can differ through rounding."""
    return max(1e-6, 4 * ulp(stamp))


def backwards_text(stamp: float, last: float, series: str = "") -> str:
    """Return the error message for a timestamp that is earlier than the ``last`` one of its file or series."""
    of = f" for {series}" if series else ""
    return f"time runs backwards{of}: {float(stamp)!r} after {float(last)!r}; sort the rows by time"


class TimeOrderCheck:
    """Checks that timestamps never decrease, in a whole file or separately per series, such as per robot."""

    def __init__(self) -> None:
        self._last: dict[str, float] = {}

    def check(self, row: Row, stamp: float, series: str = "") -> None:
        """Raise LogError if the row is earlier than the previous row of its series."""
        last = self._last.get(series)
        if last is not None and stamp < last:
            raise row.error(backwards_text(stamp, last, series))
        self._last[series] = stamp


def dat_rows(path: Path, columns: Columns) -> Iterator[Row]:
    """Yield the rows of a space-separated file without a header. A line that starts with ``#`` is a comment."""
    return _dat_rows(path, columns, lines_of(path), 1)


def dat_numbers(path: Path, columns: Columns) -> tuple[NDArray[np.int64], Array]:
    """Return the line numbers (N,) and the values (N, columns) of a file that :func:`dat_rows` can read.

    Raises LogError unless every field is a finite number.
    """
    numbers, values, first = [np.empty(0, dtype=np.int64)], [np.empty((0, len(columns)))], 1
    with closing(line_blocks(path)) as blocks:
        lines = chain.from_iterable(blocks)
        while chunk := list(islice(lines, CHUNK_LINES)):
            comments = next((k for k, line in enumerate(chunk) if not line.startswith("#")), 0)
            parsed = parse_columns(chunk[comments:], " ", ["f8"] * len(columns))
            if parsed is not None and np.isfinite(np.array(parsed)).all():
                numbers.append(np.arange(first + comments, first + len(chunk)))
                values.append(np.column_stack(parsed))
            elif rows := [(row.line, row.numbers(0, len(columns))) for row in _dat_rows(path, columns, chunk, first)]:
                numbers.append(np.array([number for number, _ in rows]))
                values.append(np.array([row for _, row in rows]))
            first += len(chunk)
    return np.concatenate(numbers), np.concatenate(values)


def _dat_rows(path: Path, columns: Columns, lines: Iterable[str], first: int) -> Iterator[Row]:
    for number, line in enumerate(lines, start=first):
        fields = line.split()
        if not fields or fields[0].startswith("#"):
            continue
        if len(fields) != len(columns):
            what = f"expected {len(columns)} fields ({' '.join(columns)}), found {len(fields)}"
            raise LogError(path, number, f"{what}; correct or remove this line")
        yield Row(path, number, columns, fields)


def without_duplicates(rows: Iterable[Row], skipped: Counter[str], stamp: int = 0) -> Iterator[Row]:
    """Yield the rows without duplicates, which are counted in ``skipped``.

    ``stamp`` is the index of the time column. Only consecutive rows with the same timestamp are compared.
    """
    moment, seen = "", set[tuple[str, ...]]()
    first, count = None, 0
    for row in rows:
        if row.fields[stamp] != moment:
            moment, seen = row.fields[stamp], set()
        if (fields := tuple(row.fields)) in seen:
            first, count = first or row, count + 1
        else:
            seen.add(fields)
            yield row
    if first is not None:
        skipped[with_location("duplicate row", first.path, first.line, count)] += count


def with_location(reason: str, path: Path, line: int, count: int) -> str:
    """Return a reason for leaving out ``count`` rows, followed by the location of the first one."""
    return f"{reason} ({'first at ' if count > 1 else ''}{path.name}:{line})"
