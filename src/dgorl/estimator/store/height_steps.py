"""Finds the steps in a robot's heights that it cannot have flown, such as an autopilot's resets."""

from __future__ import annotations

import numpy as np

from dgorl import _core
from dgorl.se2 import Array

CONTEXT = 11
"""This many earlier rows decide whether a row follows a step."""

_LEAST_ROWS = 4
"""Fewer rows show nothing usual, and their source may still be starting."""
_NOISE_SIGMAS = 5.0
_USUAL_FACTOR = 4.0
"""A change can be this many times the usual one, whether that is a climb or noise that the source has not stated."""
_SUDDEN_CLIMB_M_S = 3.0
_ACCELERATION_M_S2 = 10.0
_RESTART_SHARE = 0.15
"""After a gap, a height that has fallen to this share of the change is that of a source that has restarted."""


def find_shifts(rows: Array, known: Array) -> Array:
    """Return the sum of the steps (N,) in meters up to each row (N, 3) of timestamp, height and σ.

    ``known`` holds these sums for the first rows, which stay as they are.
    """
    stamps, z, sigma = rows.T
    shifts = np.concatenate([known, np.full(len(rows) - len(known), known[-1] if len(known) else 0.0)])
    changes = np.diff(z, prepend=z[0])
    intervals = np.diff(stamps, prepend=-np.inf)
    noise = _NOISE_SIGMAS * np.hypot(sigma, np.roll(sigma, 1))
    possible = noise + _SUDDEN_CLIMB_M_S * intervals + _ACCELERATION_M_S2 * intervals**2
    follows_gap = intervals > np.maximum(_core.SHORTEST_HEIGHT_GAP_S, _core.HEIGHT_GAP_FACTOR * np.roll(intervals, 1))
    has_restarted = follows_gap & (np.abs(z) < _RESTART_SHARE * np.abs(changes))
    for k in np.flatnonzero(has_restarted | (np.abs(changes) > possible)).tolist():
        if k < max(len(known), _LEAST_ROWS):
            continue
        earlier = slice(max(k - CONTEXT, 0), k)
        flown = np.diff(z[earlier] - shifts[earlier])
        unexpected = min(abs(changes[k]), abs(changes[k] - flown[-1]))  # A fall goes on.
        usual = np.sort(np.abs(flown))[3 * (len(flown) - 1) // 4]
        if has_restarted[k] or unexpected > possible[k] + _USUAL_FACTOR * usual:
            shifted = shifts[k - 1] + changes[k]
            # The end of a spike restores the earlier shift exactly, or the noise of all spikes would add up.
            nearest = min(shifts[earlier], key=lambda each: abs(each - shifted))
            is_return = nearest != shifts[k - 1] and abs(nearest - shifted) < min(possible[k], abs(changes[k]) / 2)
            shifts[k:] = nearest if is_return else shifted
    return shifts
