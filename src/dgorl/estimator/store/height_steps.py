"""Finds what a robot cannot have flown in its heights: steps, as from a reset, and a source that has frozen."""

import numpy as np
from numpy.typing import NDArray

from dgorl import _core
from dgorl.se2 import Array

CONTEXT = 11
"""This many earlier rows decide whether a row follows a step."""

_LEAST_ROWS = 4
"""Fewer rows show nothing usual, and their source may still be starting."""
_NOISE_SIGMAS = 2.0
_USUAL_FACTOR = 4.0
"""A change can be this many times the usual one, whether that is a climb or noise that the source has not stated."""
_SUDDEN_CLIMB_M_S = 3.0
_ACCELERATION_M_S2 = 10.0
_RESTART_SHARE = 0.15
"""After a gap, a height that has fallen to this share of the change is that of a source that has restarted."""
_LEAST_STEP_M = 0.3
_SCATTER_FACTOR = 10.0
"""A small step also exceeds this many times the scatter, because a few rows can make noisy heights look smooth."""
_LEAST_NOISE_M = 0.002
"""Smoother heights are computed, and may well stay constant."""


def find_frozen(rows: Array, known: NDArray[np.bool_]) -> NDArray[np.bool_]:
    """Return which rows (N, 3) repeat the last value of a noisy source, as after it has lost its tracking.

    ``known`` holds the answers for the first rows, which stay as they are.
    """
    frozen = np.concatenate([known, np.zeros(len(rows) - len(known), bool)])
    changes = np.diff(rows[:, 1], prepend=np.nan)
    first = max(len(known), CONTEXT)
    for k in (first + np.flatnonzero(changes[first:] == 0.0)).tolist():
        earlier = changes[k - CONTEXT + 1 : k]
        frozen[k] = frozen[k - 1] or (earlier.all() and np.median(np.abs(np.diff(earlier, 2))) > _LEAST_NOISE_M)
    return frozen


def find_shifts(rows: Array, known: Array, is_frozen: NDArray[np.bool_]) -> Array:
    """Return the sum of the steps (N,) in meters up to each row (N, 3) of timestamp, height and σ.

    ``known`` holds these sums for the first rows, which stay as they are. A source that was frozen (N,) has not
    reported its robot's climb, so it may resume with any change. A small step could be the start of a climb, so it
    is only removed from the next row on.
    """
    stamps, z, sigma = rows.T
    shifts = np.concatenate([known, np.full(len(rows) - len(known), known[-1] if len(known) else 0.0)])
    changes = np.diff(z, prepend=z[0])
    intervals = np.diff(stamps, prepend=-np.inf)
    noise = _NOISE_SIGMAS * np.hypot(sigma, np.roll(sigma, 1))
    possible = noise + _SUDDEN_CLIMB_M_S * intervals + _ACCELERATION_M_S2 * intervals**2
    is_late = intervals > _core.HEIGHT_GAP_FACTOR * np.roll(intervals, 1)
    # After a short gap, a small change is more likely a landing.
    follows_gap = is_late & ((intervals > _core.SHORTEST_HEIGHT_GAP_S) | (np.abs(changes) > noise + _LEAST_STEP_M))
    has_restarted = follows_gap & (np.abs(z) < _RESTART_SHARE * np.abs(changes))
    is_sudden = has_restarted | (np.abs(changes) > possible)
    passed = _find_passed_steps(changes, intervals)
    for k in np.flatnonzero(is_sudden | (passed != 0.0)).tolist():
        if k < max(len(known), _LEAST_ROWS) or is_frozen[k - 1]:
            continue
        earlier = slice(max(k - CONTEXT, 0), k)
        if not is_sudden[k]:
            scatter = _find_usual(np.diff(z[earlier][:-1], 2))
            if shifts[k - 1] == shifts[k - 2] and abs(passed[k]) > _LEAST_STEP_M + _SCATTER_FACTOR * scatter:
                shifts[k:] = shifts[k - 1] + passed[k]
            continue
        flown = np.diff(z[earlier] - shifts[earlier])
        unexpected = min(abs(changes[k]), abs(changes[k] - flown[-1]))  # A fall goes on.
        if has_restarted[k] or unexpected > possible[k] + _USUAL_FACTOR * _find_usual(flown):
            shifted = shifts[k - 1] + changes[k]
            # The end of a spike restores the earlier shift exactly, or the noise of all spikes would add up.
            nearest = min(shifts[earlier], key=lambda each: abs(each - shifted))
            is_return = nearest != shifts[k - 1] and abs(nearest - shifted) < min(possible[k], abs(changes[k]) / 2)
            shifts[k:] = nearest if is_return else shifted
    return shifts


def _find_passed_steps(changes: Array, intervals: Array) -> Array:
    """Return for each row the step (N,) in meters that the previous row had within a steady flight, or zero.

    A source that holds its value between rare updates reports a real climb in such steps.
    """
    rates = changes[1:] / np.maximum(intervals[1:], 1e-3)
    before, during, after = rates[:-2], rates[1:-1], rates[2:]
    seconds = intervals[2:-1]
    steps = (during - (before + after) / 2) * seconds
    is_steady = (np.abs(after - before) * seconds < np.abs(steps) / 2) & (before != 0.0) & (after != 0.0)
    is_abrupt = np.abs(steps) > _LEAST_STEP_M + _ACCELERATION_M_S2 * seconds**2
    passed = np.zeros(len(changes))
    passed[3:] = np.where(is_steady & is_abrupt, steps, 0.0)
    return passed


def _find_usual(changes: Array) -> float:
    """Return the upper quartile of the sizes of some changes, which a few steps do not raise."""
    return float(np.sort(np.abs(changes))[3 * (len(changes) - 1) // 4])
