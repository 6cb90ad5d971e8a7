"""The timing rules: keyframes, checkpoints, late data and retention. All times are seconds of team time.

Late data can force old checkpoints to be computed again, and each of them needs the measurements before it. Data is
therefore dropped in this order: checkpoints, measurements, bundles and the journal.
"""

from math import ceil, floor, inf
from typing import Literal

from dgorl.configuration import Configuration

KEYFRAMES_PER_SECOND = 2
"""The rate of keyframes, which are the poses in the factor graph. They lie at multiples of 0.5 s."""

MAX_ODOMETRY_GAP_S = 1.0
"""A gap in the odometry of more than this many seconds ends a trajectory segment."""

CHECKPOINT_INTERVAL = 5.0
"""The seconds between two checkpoints, at which the estimator optimizes its sliding window and stores the result."""

DELAY = 1.0
"""A checkpoint is first used this many seconds after its timestamp, when most of its data has arrived."""

LATE = 10.0
"""Data that is more than this many seconds late waits for the next checkpoint, so a slow link causes few
recomputations.
"""

IMMEDIATE_RECOMPUTATIONS = 6
"""The number of times that late data is processed immediately after a period without any, as when a network heals."""

OLD_CHECKPOINT_INTERVAL = 20.0
"""Of the checkpoints that are older than this many seconds, only those at its multiples are kept."""
RETENTION_MARGIN_S = 10.0
"""Measurements, bundles and journal entries are kept this many seconds longer than any computation needs them."""

UNLIMITED_WINDOW_JOURNAL_S = 30.0
"""With ``window: all``, a journal keeps as much data as for a sliding window of this many seconds."""


def checkpoint_due(now: float) -> float:
    """Return the time of the checkpoint on which an update at ``now`` is based."""
    return floor((now - DELAY) / CHECKPOINT_INTERVAL) * CHECKPOINT_INTERVAL


def window_start(g: float, window: float | Literal["all"]) -> float:
    """Return the time at which the sliding window starts for the checkpoint at ``g`` seconds."""
    return -inf if window == "all" else g - float(window)


def checkpoint_settled(now: float, history: float) -> float:
    """Return the time of the last checkpoint that late data can no longer change.

    Data may arrive up to ``history`` seconds late, and ``now`` is the current time.
    """
    return (ceil((now - history) / CHECKPOINT_INTERVAL) - 1) * CHECKPOINT_INTERVAL


def checkpoint_kept(stamp: float) -> float:
    """Return the time of the last checkpoint up to ``stamp`` seconds that stays in the cache when it is old."""
    return stamp - stamp % OLD_CHECKPOINT_INTERVAL


def checkpoints_from(now: float, history: float) -> float:
    """Return the time before which stored optimizations can be dropped, if data is at most ``history`` s late."""
    return checkpoint_kept(now - history - RETENTION_MARGIN_S - CHECKPOINT_INTERVAL)


def measurements_from(now: float, history: float, looked_back: float) -> float:
    """Return the time before which measurements can be dropped.

    ``history`` is how late data may arrive, and ``looked_back`` is how far into the past an optimization reads
    measurements. Both are in seconds.
    """
    return checkpoints_from(now, history) - looked_back - CHECKPOINT_INTERVAL


def journal_length(configuration: Configuration) -> float:
    """Return how many seconds a robot keeps measurements on disk, enough to restore its estimate after a restart."""
    window = UNLIMITED_WINDOW_JOURNAL_S if configuration.window == "all" else float(configuration.window)
    return configuration.history + window + RETENTION_MARGIN_S
