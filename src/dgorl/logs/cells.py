"""Parses the cells of a table: numbers in any locale, markers for missing values, and dates.

``1,234`` is refused if no other number in the file settles its meaning.
"""

import re
import unicodedata
from collections import Counter
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import lru_cache
from math import nan
from typing import Literal

from dgorl.logs.columns import Units, normalized

_MISSING = frozenset(
    {
        *("", "-", "--", "---", "–", "—", "?", "na", "n/a", "n.a.", "<na>", "nat", "null", "none", "nil", "\\n"),
        *("nan", "-nan", "nan(ind)", "-nan(ind)", "1.#qnan", "-1.#ind", "missing", "undefined", "ovf"),
        *("timeout", "error", "err", "fail", "failed", "invalid"),
        *("#n/a", "#nv", "#div/0!", "#value!", "#num!", "#ref!", "#name?", "#null!"),
    }
)

_SPACE_IN_NUMBER = re.compile(r"(?<=\d)[ '’](?=\d{3}(?!\d))")
_AMBIGUOUS = re.compile(r"[+-]?[1-9]\d{0,2}[.,]\d{3}")
_GROUPED = re.compile(r"[+-]?[1-9]\d{0,2}(?P<mark>[.,])\d{3}(?:(?P=mark)\d{3})*(?:(?!(?P=mark))[.,]\d+)?")
_FRACTION = re.compile(r"[+-]?\d*(?P<mark>[.,])\d+(?:[eE][+-]?\d+)?")
_WITH_UNIT = re.compile(r"(.*\d) ?([^\d\s]+)")

_CLOCK = r"(\d{1,2}):(\d\d):(\d\d(?:[.,]\d+)?)"
_TIME_OF_DAY = re.compile(rf"(?:(\d+) days?,? )?{_CLOCK}")
_LOCAL_DATE = re.compile(rf"(\d{{1,4}}[./-]\d\d?[./-]\d{{1,4}}),?[ T_/-]{_CLOCK} ?([AP]M)?", re.IGNORECASE)
_DAY_FORMATS = ("%Y-%m-%d", "%Y/%m/%d", "%Y.%m.%d", "%d.%m.%Y", "%d/%m/%Y", "%m/%d/%Y", "%d-%m-%Y", "%m-%d-%Y")
_DATE_ADVICE = "write dates as 2024-01-31T12:00:00.123"

DateKind = Literal["zoned", "local", "time of day"]


class CellError(ValueError):
    """A table cell cannot be parsed. The message, which may be empty, is appended to the name of the column."""


def is_missing(cell: str) -> bool:
    """Return whether a cell is empty or holds a usual marker for a missing value."""
    return cell.strip().casefold() in _MISSING


def _plain(cell: str) -> str:
    text = unicodedata.normalize("NFKC", cell).replace("−", "-").replace("\ufeff", "").strip()
    return _SPACE_IN_NUMBER.sub("", text)


@dataclass(frozen=True)
class NumberFormat:
    """The decimal mark of a file, and whether the file uses the other mark to group thousands."""

    decimal_mark: str = "."
    groups_thousands: bool = False

    @staticmethod
    def detect(cells: Iterable[str], separator: str) -> NumberFormat:
        """Detect the decimal mark from a sample of cells.

        An ambiguous number such as ``1,234`` does not count as evidence.
        """
        votes, ambiguous, is_grouped = Counter[str](), set[str](), False
        for text in map(_plain, cells):
            if _AMBIGUOUS.fullmatch(text):
                ambiguous.add(text[-4])
            elif found := _FRACTION.fullmatch(text):
                votes[found["mark"]] += 1
            elif found := _GROUPED.fullmatch(text):
                votes["." if found["mark"] == "," else ","] += 1
                is_grouped = True
        has_decimal_comma = votes[","] > votes["."] or (not votes and ambiguous == {","} and separator == ";")
        return NumberFormat("," if has_decimal_comma else ".", is_grouped)

    def parse(self, cell: str, units: Units, column_unit: float = 1.0) -> float:
        """Return a cell's number, or NaN for a missing value. Raises CellError.

        A cell with its own unit, such as ``3.2 m``, is converted to the unit of its column. ``units`` gives the size of
        each accepted unit, and ``column_unit`` that of the column's.
        """
        if is_missing(cell):
            return nan
        text = _plain(cell)
        if (found := _WITH_UNIT.fullmatch(text)) and (unit := normalized(found[2])) in units:
            return self.parse(found[1], {}) * units[unit] / column_unit
        if _AMBIGUOUS.fullmatch(text):
            if text[-4] != self.decimal_mark:
                if not self.groups_thousands:
                    raise CellError(
                        f"is ambiguous, because `{text[-4]}` may mark decimals or thousands; "
                        "write all numbers with a decimal point and without thousands separators"
                    )
                text = text.replace(text[-4], "")
        elif found := _GROUPED.fullmatch(text):
            text = text.replace(found["mark"], "")
        try:
            if "_" not in text:  # Python would accept it as a digit separator.
                return float(text.replace(",", "."))
        except ValueError:
            pass
        raise CellError


def parse_date(cell: str) -> tuple[float, DateKind]:
    """Return a date in Unix seconds, or a time of day in seconds since midnight, and which of the two it is.

    A date without a time zone is read as UTC and is marked as ``local``. Raises CellError.
    """
    text = re.sub(r" ?(UTC|GMT|z)$", "Z", unicodedata.normalize("NFKC", cell).strip())
    if found := _TIME_OF_DAY.fullmatch(text):
        days, hours, minutes = (int(part or 0) for part in found.groups()[:3])
        return round(((days * 24 + hours) * 60 + minutes) * 60 + float(found[4].replace(",", ".")), 6), "time of day"
    try:
        if found := _LOCAL_DATE.fullmatch(text):
            return _local_date(found), "local"
        moment = datetime.fromisoformat(text)
        if moment.tzinfo:
            return moment.timestamp(), "zoned"
        return moment.replace(tzinfo=UTC).timestamp(), "local"
    except CellError:
        raise
    except ValueError, OverflowError:
        raise CellError from None


def _local_date(found: re.Match[str]) -> float:
    day, hour_text, minute, seconds, half = found.groups()
    hour = int(hour_text) % 12 + 12 * (half.upper() == "PM") if half else int(hour_text)
    whole_minute = _parse_day(day).replace(hour=hour, minute=int(minute), tzinfo=UTC).timestamp()
    return (whole_minute * 1e6 + round(float(seconds.replace(",", ".")) * 1e6)) / 1e6


@lru_cache  # strptime is slow, and the rows of a table share a few days.
def _parse_day(text: str) -> datetime:
    days = set()
    for day_format in _DAY_FORMATS:
        with suppress(ValueError):
            days.add(datetime.strptime(text, day_format))
    if not days:
        raise CellError(f"is no valid date with a year of four digits; {_DATE_ADVICE}")
    if len(days) > 1:
        raise CellError(f"is ambiguous, because day and month could be swapped; {_DATE_ADVICE}")
    return days.pop()
