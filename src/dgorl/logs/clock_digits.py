"""Recognizes times of day that are written without colons, such as 102030123 for 10:20:30.123."""

import numpy as np

from dgorl.logs.stamps import TOO_FEW_TIMESTAMPS
from dgorl.se2 import Array

DAY_S = 86_400.0
_SCALES = (1, 100, 1_000, 1_000_000)
"""The number of units per second, for 0, 2, 3 and 6 digits after those of the seconds."""
_LONGEST_SPACING_S = 10.0
"""Rows that are further apart could miss the seconds 60 to 99 by chance."""


def find_scale(stamps: Array) -> int | None:
    """Return the number of units per second if timestamps are clearly HHMMSS, and otherwise None.

    They are if the seconds 60 to 99 never occur, and if the rows continue evenly into a new minute without them. Within
    a single minute nothing shows this, and reading them as plain numbers only shifts them.
    """
    for scale in _SCALES:
        if (seconds := seconds_of_day(stamps, scale)) is None:
            continue
        seconds = np.unique(seconds)
        gaps, is_new_minute = np.diff(seconds), np.diff(seconds // 60) > 0
        if np.count_nonzero(~is_new_minute) < TOO_FEW_TIMESTAMPS:
            continue
        spacing = float(np.percentile(gaps[~is_new_minute], 95))
        # A log in plain seconds may well pause from 60 s to 100 s, so once is not enough there.
        needed = 2 if scale == 1 and seconds[0] < 3600 else 1
        if spacing <= _LONGEST_SPACING_S and np.count_nonzero(gaps[is_new_minute] <= 3 * spacing) >= needed:
            return scale
    return None


def seconds_of_day(stamps: Array, scale: int) -> Array | None:
    """Convert HHMMSS with ``scale`` units per second to seconds, which continue past midnight.

    Returns None unless all timestamps are valid times of day.
    """
    if stamps.min() < 0 or stamps.max() >= 240_000 * scale:
        return None
    hours, rest = np.divmod(stamps, 10_000 * scale)
    minutes, ticks = np.divmod(rest, 100 * scale)
    if minutes.max() >= 60 or ticks.max() >= 60 * scale:
        return None
    seconds = np.rint((3600 * hours + 60 * minutes) * 1e6 + ticks * (1e6 / scale)) / 1e6
    return past_midnight(seconds)


def past_midnight(seconds: Array) -> Array:
    """Return times of day in seconds, with a day added to those that follow midnight within the recording."""
    has_midnight = np.diff(np.sort(seconds)).max(initial=0.0) > DAY_S / 2
    return np.where(seconds < DAY_S / 2, seconds + DAY_S, seconds) if has_midnight else seconds
