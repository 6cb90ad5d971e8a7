"""Finds the steps in a robot's heights that it cannot have flown, such as an autopilot's resets."""

from __future__ import annotations

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from dgorl import _core
from dgorl.se2 import Array

CONTEXT = 11
"""This many earlier rows decide whether a row follows a step."""

_NOISE_SIGMAS = 5.0
_USUAL_FACTOR = 4.0
"""A change can be this many times the usual one, whether that is a climb or noise that the source has not stated."""
_SUDDEN_CLIMB_M_S = 3.0
_ACCELERATION_M_S2 = 10.0
_RESTART_SHARE = 0.15
"""After a gap, a height that has fallen to this share of the change is that of a source that has restarted."""


def find_steps(rows: Array) -> Array:
    """Return the step (N,) in meters that precedes each row (N, 3) of timestamp, height and σ, or 0 if none does."""
    stamps, z, sigma = rows.T
    changes = np.diff(z, prepend=z[0])
    intervals = np.diff(stamps, prepend=-np.inf)
    earlier = sliding_window_view(np.pad(np.abs(changes), (CONTEXT - 1, 0)), CONTEXT - 1)[:-1]
    usual = np.sort(earlier, axis=1)[:, -3]  # The two largest may be the flanks of a spike.
    continued = np.minimum(np.abs(changes - np.roll(changes, 1)), np.abs(changes))  # A fall goes on.
    noise = _NOISE_SIGMAS * np.hypot(sigma, np.roll(sigma, 1))
    flown = _SUDDEN_CLIMB_M_S * intervals + _ACCELERATION_M_S2 * intervals**2
    is_impossible = continued > noise + _USUAL_FACTOR * usual + flown
    follows_gap = intervals > np.maximum(_core.SHORTEST_HEIGHT_GAP_S, _core.HEIGHT_GAP_FACTOR * np.roll(intervals, 1))
    has_restarted = follows_gap & (np.abs(z) < _RESTART_SHARE * np.abs(changes))
    is_judged = np.arange(len(rows)) > 3  # The first rows show nothing usual, and a source may still be starting.
    return np.where(is_judged & (is_impossible | has_restarted), changes, 0.0)
