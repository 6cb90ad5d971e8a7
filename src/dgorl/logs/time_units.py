"""Converts the time columns of tables to seconds, and finds their unit where the header does not give it."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np

from dgorl.errors import LogError
from dgorl.logs.account import ReadReport
from dgorl.logs.clock_check import ClockCheck, check_resolution
from dgorl.logs.clock_digits import DAY_S, find_scale, past_midnight, seconds_of_day
from dgorl.logs.stamps import PAUSE, TOO_FEW_TIMESTAMPS, Span, typical_spacing
from dgorl.logs.table import Table
from dgorl.measurements import LONGEST
from dgorl.se2 import Array

_NAMES = {1: "seconds", 1_000: "milliseconds", 1_000_000: "microseconds", 1_000_000_000: "nanoseconds"}
"""The names of the time units, by the number of units per second."""

_UNIX_TIME_S = (3e8, 4.2e9)
"""The range of plausible Unix times in seconds, from 1979 to 2103."""
_SHORTEST_SPACING_S = 1e-4
"""No real odometry has a shorter average time between rows, in seconds."""
_SLOWEST_TWISTS_S = 2.0
"""Twists that are this many seconds apart cannot describe a drive, so their timestamps must be in a smaller unit."""
_SLOWEST_SPEED = 0.01
"""Poses that imply a lower speed in m/s, and that are far apart in time, have timestamps in a smaller unit."""
_GOOD_OVERLAP = 0.3
"""A time unit fits if the periods of the file and of the odometry then overlap by more than this fraction.

The fraction is relative to the time from the earlier start to the later end.
"""
_SLOW_LINK_S = 8.0
"""If the ranges of a link are this far apart, a smaller unit is plausible too: it gives a rate of at most 125 Hz."""
_FASTEST_TAG = 10.0
"""A time unit in which a tag's ranges change faster than this, in m/s, is too small."""
_RANGE_NOISE_M, _RANGE_BIAS_M = 0.3, 1.0
"""The changes that noise causes between two ranges, and that a blocked path causes, without any motion."""
_LONGEST_RANGE_M = 300.0
"""Longer ranges are probably not in meters, so they say nothing about speed."""


class Timebase:
    """Converts the timestamps of a log's tables to seconds, and raises LogError if their clock is faulty.

    Convert the odometry first, because the units of the other tables are inferred by comparison with it.
    The files ``own_tables`` were written by DGORL, so they are taken as they are.
    """

    def __init__(self, report: ReadReport, span: Span | None = None, own_tables: Collection[Path] = ()) -> None:
        self._report = report
        self._own_tables = own_tables
        self._clock_check = ClockCheck(report)
        self._ticks_per_second = 1
        self._odometry_has_local_dates = False
        self._clock_scale: int | None = None
        self.span = span
        """The first and the last timestamp of the odometry, in seconds."""

    def convert_odometry(self, table: Table) -> Table:
        """Return an odometry table in seconds. An undeclared unit is found from the time between its rows."""
        return self._convert_leading(table, _odometry_unit, is_odometry=True)

    def convert_ranges(self, table: Table) -> Table:
        """Convert the first table of a log without odometry, which then sets the unit for the others."""
        return self._convert_leading(table, self._ranges_unit, is_odometry=False)

    def _ranges_unit(self, table: Table) -> int:
        """Return the units per second of ranges. Their spacing decides, unless the tags' motion contradicts it."""
        stamps = _stamps(table)
        ticks, links = unit_of_stamps(stamps)[0], _links(table)
        if not links:
            return ticks
        period_s = float(np.median([typical_spacing(link[:, 0]) for link in links])) / ticks
        links = [link for link in links if np.median(link[:, 1]) < _LONGEST_RANGE_M]
        is_unix = _unix_unit(stamps) == ticks
        if period_s < _SLOW_LINK_S or 1000 * ticks not in _NAMES or (is_unix and period_s <= LONGEST):
            may_be_slower = ticks > 1 and not is_unix and 1000 * period_s <= LONGEST
            return ticks // 1000 if may_be_slower and _is_too_fast(links, ticks) else ticks
        is_too_sparse = period_s > LONGEST and not is_unix and typical_spacing(stamps) >= ticks
        if not _is_too_fast(links, 1000 * ticks):
            if is_too_sparse or _moves_smoothly(links, 1000 * ticks):
                return 1000 * ticks
            if ticks == 1 and not is_unix:
                self._report.note(
                    f"{table.path.name}: the timestamps are read as seconds, which gives one range per "
                    f"{period_s:.3g} s. If they are milliseconds, give the unit in the header, as in `t [ms]`."
                )
        return ticks

    def _convert_leading(self, table: Table, find_unit: Callable[[Table], int], *, is_odometry: bool) -> Table:
        table = self._with_plain_stamps(table)
        if not len(table):
            return table
        self._ticks_per_second = _declared(table) or find_unit(table)
        self._odometry_has_local_dates |= "local" in table.dates
        self._check_clock(table, self._ticks_per_second, is_odometry=is_odometry)
        table = self._converted(table, self._ticks_per_second)
        first, last = float(_stamps(table).min()), float(table.numbers.get("end", _stamps(table)).max())
        self.span = (first, last) if self.span is None else (min(first, self.span[0]), max(last, self.span[1]))
        return table

    def convert(self, table: Table) -> Table:
        """Return a table other than odometry in seconds.

        An undeclared unit is the one that makes it overlap the odometry.
        """
        table = self._with_plain_stamps(table)
        if not len(table):
            return table
        ticks_per_second = _declared(table) or self._matching_unit(_stamps(table))
        self._check_clock(table, ticks_per_second, is_odometry=False)
        table = self._converted(table, ticks_per_second)
        if self.span and ("local" in table.dates) != self._odometry_has_local_dates:
            offset = float(_stamps(table).min()) - self.span[0]
            whole_zones = round(offset / 1800) * 1800
            if whole_zones and abs(offset - whole_zones) < LONGEST and abs(offset) < DAY_S:
                raise table.row(0).error(
                    f"this file is {offset / 3600:+.1f} hours off from the odometry, and only one of them has dates "
                    "without a time zone; add the zone to those dates, as in 2024-01-31T12:00:00+01:00"
                )
        return table

    def _with_plain_stamps(self, table: Table) -> Table:
        """Return a table whose timestamps count one unit. That unit is declared if it is known."""
        if table.path in self._own_tables:
            return replace(table, units={"t" if "t" in table else "start": 1.0, **table.units})
        return self._without_clock_digits(_prepared(table))

    def _check_clock(self, table: Table, ticks_per_second: int, *, is_odometry: bool) -> None:
        if table.path not in self._own_tables:
            # Rounding widens the spacing of the rows, so it may have misled the choice of the unit.
            check_resolution(table, _declared(table) or _unix_unit(_stamps(table)) or ticks_per_second)
            self._clock_check.check(table, ticks_per_second, is_odometry=is_odometry)

    def _without_clock_digits(self, table: Table) -> Table:
        """Return a table whose timestamps are HHMMSS in seconds since midnight, and any other table as it is."""
        if not len(table) or _declared(table):
            return table
        names = [name for name in ("t", "start", "end") if name in table]
        found = find_scale(_stamps(table))
        scale = found or self._clock_scale  # A short table shows nothing by itself.
        if (
            scale is None
            or (seconds := seconds_of_day(np.concatenate([table.numbers[n] for n in names]), scale)) is None
        ):
            return table
        if self.span is not None and not (
            seconds.min() <= self.span[1] + PAUSE and seconds.max() >= self.span[0] - PAUSE
        ):
            if not found:
                return table
            if self._clock_scale is None:
                raise table.row(0).error(
                    "these timestamps look like times of day (HHMMSS), but those of the other files do not; "
                    f"write all of them as in 10:20:30.123, or give the unit in the header, as in `{names[0]} [ms]`"
                )
        self._clock_scale = scale
        self._report.note(
            f"{table.path.name}: the timestamps are read as times of day (HHMMSS), in seconds since midnight. "
            f"If that is wrong, give the unit in the header, as in `{names[0]} [s]`."
        )
        numbers = dict(zip(names, np.split(seconds, len(names)), strict=True))
        return replace(table, numbers={**table.numbers, **numbers}, units={**table.units, **dict.fromkeys(names, 1.0)})

    def _matching_unit(self, stamps: Array) -> int:
        unix = _unix_unit(stamps)
        if self.span is None:
            return unix or 1
        first, last = self.span
        low, high = np.percentile(stamps, [1, 99]).tolist()
        overlaps = {
            ticks: (min(last, high / ticks) - max(first, low / ticks))
            / (max(last, high / ticks) - min(first, low / ticks) or 1.0)
            for ticks in _NAMES
        }
        best = max(overlaps, key=overlaps.__getitem__)
        if overlaps[best] > _GOOD_OVERLAP and len(np.unique(stamps)) > TOO_FEW_TIMESTAMPS:
            return best
        return self._ticks_per_second if overlaps[self._ticks_per_second] >= 0 else unix or self._ticks_per_second

    def _converted(self, table: Table, ticks_per_second: int) -> Table:
        if ticks_per_second == 1:
            return table
        names = [name for name in ("t", "start", "end") if name in table]
        if not _declared(table):
            self._report.note(
                f"{table.path.name}: the timestamps are read as {_NAMES[ticks_per_second]}. "
                f"If that is wrong, give the unit in the header, as in `{names[0]} [s]`."
            )
        # Whole microseconds are exact in a float, so the result equals the same time written in seconds.
        seconds = {name: np.rint(table.numbers[name] * (1e6 / ticks_per_second)) / 1e6 for name in names}
        return replace(table, numbers={**table.numbers, **seconds})


def _stamps(table: Table) -> Array:
    return table.numbers["t" if "t" in table else "start"]


def _declared(table: Table) -> int | None:
    size = next((table.units[name] for name in ("t", "start", "end") if name in table.units), None)
    return None if size is None else round(1 / size)


def _prepared(table: Table) -> Table:
    """Return the table with ROS seconds and nanoseconds joined, and with times of day continued past midnight."""
    if "t" not in table or not len(table):
        return table
    numbers, units, stamps = dict(table.numbers), table.units, table.numbers["t"]
    nanoseconds = numbers.pop("nanosec", None)
    if nanoseconds is not None and np.all(stamps == np.rint(stamps)) and np.all(nanoseconds < 1e9):
        numbers["t"], units = (stamps * 1e6 + np.rint(nanoseconds / 1e3)) / 1e6, {**units, "t": 1.0}
    elif "time of day" in table.dates:
        numbers["t"] = past_midnight(stamps)
    if len(table) > 5 * TOO_FEW_TIMESTAMPS and np.ptp(numbers["t"]) == 0:
        raise LogError(
            table.path,
            int(table.lines[0]),
            f"all {len(table)} rows have the timestamp {stamps[0]:.12g}; "
            "if a spreadsheet has rounded the timestamps, export them again with all their digits",
        )
    return replace(table, numbers=numbers, units=units)


def _unix_unit(stamps: Array) -> int | None:
    """Return the number of units per second at which the timestamps are a plausible Unix time, or None."""
    middle = float(np.median(stamps))
    return next((ticks for ticks in _NAMES if _UNIX_TIME_S[0] < middle / ticks < _UNIX_TIME_S[1]), None)


def is_in_unix_time(table: Table) -> bool:
    """Return whether the timestamps of a table are Unix times, in any unit."""
    stamps = _stamps(table)[np.isfinite(_stamps(table))]
    return len(stamps) > 0 and _unix_unit(stamps) == (_declared(table) or unit_of_stamps(stamps)[0])


def unit_of_stamps(stamps: Array) -> tuple[int, str]:
    """Return the number of units per second of one robot's odometry timestamps, and the name of that unit."""
    unix, spacing = _unix_unit(stamps), typical_spacing(stamps)
    fitting = (ticks for ticks in _NAMES if spacing / ticks < _SLOWEST_TWISTS_S)
    ticks = (unix or 1) if spacing / (unix or 1) <= LONGEST else next(fitting, 1)
    return ticks, _NAMES[ticks]


def _links(table: Table) -> list[Array]:
    """Return the timestamps and ranges (N, 2) of each pair that has enough valid ranges, in the order of time."""
    table = table.take(np.isfinite(table.numbers["range"]) & (table.numbers["range"] > 0))
    pairs = table.texts["from"].codes * len(table.texts["to"].distinct) + table.texts["to"].codes
    order = np.lexsort([table.numbers["t"], pairs])
    rows = np.column_stack([table.numbers["t"], table.numbers["range"]])[order]
    return [link for link in np.split(rows, np.flatnonzero(np.diff(pairs[order])) + 1) if typical_spacing(link[:, 0])]


def _excess_changes(link: Array, ticks: int) -> Array:
    """Return by how many meters each change of a link's range exceeds what the fastest tag can travel."""
    durations, changes = np.abs(np.diff(link, axis=0)).T
    return np.asarray(changes - _FASTEST_TAG * durations / ticks)


def _is_too_fast(links: Sequence[Array], ticks: int) -> bool:
    """Return whether most ranges would change impossibly fast with ``ticks`` units per second."""
    excesses = [float(np.median(_excess_changes(link, ticks))) for link in links]
    return 2 * sum(excess > _RANGE_NOISE_M for excess in excesses) > len(links)


def _moves_smoothly(links: Sequence[Array], ticks: int) -> bool:
    """Return whether most links show motion, and none that is impossibly fast with ``ticks`` units per second."""
    # Medians remove the outliers. A tag that reports rarely and mostly rests shows its motion as a jump.
    filtered = (np.median(link[: len(link) // 5 * 5].reshape(-1, 5, 2), axis=1) for link in links)
    smooth = (np.ptp(link[:, 1]) > _RANGE_BIAS_M > _excess_changes(link, ticks).max() for link in filtered)
    return 2 * sum(map(bool, smooth)) > len(links)


def _odometry_unit(table: Table) -> int:
    names = table.texts["robot"]
    robot = table.take(np.flatnonzero(max(map(names.is_equal, names.first_rows()), key=np.count_nonzero)))
    stamps = _stamps(robot)
    unix, spacing = _unix_unit(stamps), typical_spacing(stamps)
    if spacing and np.ptp(stamps) < _SHORTEST_SPACING_S * len(stamps):
        raise table.row(0).error(
            f"{len(stamps)} rows of odometry span only {np.ptp(stamps):.2g} s; "
            "if the timestamps are in days, as in a spreadsheet, or in hours, convert them to seconds"
        )
    if not spacing or (unix is not None and spacing / unix <= LONGEST):
        return unix or 1
    if spacing < _SLOWEST_TWISTS_S or (spacing <= LONGEST and _may_be_slow(robot, spacing)):
        return 1
    return next((ticks for ticks in _NAMES if spacing / ticks < _SLOWEST_TWISTS_S), 1)


def _may_be_slow(robot: Table, spacing: float) -> bool:
    """Return whether one robot's odometry rows could really be ``spacing`` seconds apart.

    If not, their timestamps are probably in a smaller unit than seconds.
    """
    if "v" in robot:  # A short script of constant twists is plausible, but a recording of them is not.
        return "end" in robot and len(robot) <= 5 * TOO_FEW_TIMESTAMPS
    if "dx" in robot:
        steps = np.hypot(robot.numbers["dx"], robot.numbers["dy"])
    else:
        order = np.argsort(robot.numbers["t"])
        steps = np.hypot(*(np.diff(robot.numbers[axis][order]) for axis in "xy"))
    return float(np.percentile(np.nan_to_num(steps), 90)) / spacing > _SLOWEST_SPEED
