"""Shows Unix timestamps as dates and times of day, in this machine's time zone."""

from datetime import UTC, datetime

UNIX_TIMES = 946_684_800.0, 4_102_444_800.0
"""Timestamps from the year 2000 to 2100 are taken for Unix time. No uptime is that long."""


def local_time(stamp: float) -> datetime | None:
    """Return the local time of a timestamp in seconds, or None if it is not in Unix time."""
    if not UNIX_TIMES[0] <= stamp < UNIX_TIMES[1]:
        return None
    return datetime.fromtimestamp(stamp, UTC).astimezone()


def format_date(stamp: float) -> str:
    """Return a text such as ``2026-03-05 14:32:00 CET``, or an empty one if the timestamp is not in Unix time."""
    moment = local_time(stamp)
    return "" if moment is None else f"{moment:%Y-%m-%d %H:%M:%S %Z}"


def date_suffix(*stamps: float) -> str:
    """Return the date of a timestamp or of both ends of a span in parentheses, to follow its seconds in a message."""
    dates = [format_date(stamp) for stamp in stamps]
    return f" ({' to '.join(dates)})" if all(dates) else ""
