"""Repeats the pose of a dock, or of a source that is silent at rest, until the robot moves."""

from collections import deque
from dataclasses import dataclass, replace
from math import ceil, inf

from dgorl.measurements import Fix, Movement
from dgorl.sensing.rest import is_parked, motion_of, travel_of

TOLERANCE_M = 0.02
"""The robot has moved once its odometry adds up to this. Less is noise, or the robot settling in its dock."""
LONGEST_GAP_S = 2.0
"""The robot may have moved during a longer gap in its odometry."""
STARTUP_S = 10.0
"""A fix may precede the robot's first odometry by this long."""
SUPERSEDING_S = 1e-3
"""An operator's pose follows the last repetition of the fix that it ends by at least this time."""
KEPT_ROWS = 1024
"""This many odometry rows are kept, to decide whether the robot has moved since a fix that arrives late."""


@dataclass(frozen=True, slots=True)
class HeldFix:
    """A fix that stays true until the robot moves."""

    fix: Fix

    @property
    def stamp(self) -> float:
        """The timestamp of the fix in seconds."""
        return self.fix.stamp


class FixRepeater:
    """Repeats the newest held fix once a second, as long as the odometry shows that the robot has not moved."""

    def __init__(self) -> None:
        self._rows: deque[Movement] = deque(maxlen=KEPT_ROWS)
        self._fix: Fix | None = None
        self._motion = [0.0, 0.0, 0.0]
        self._deadline = -inf
        """The time by which the next odometry must begin."""
        self._held_at = -inf
        """The timestamp of the held fix before any repetition."""
        self._released_at = -inf

    def hold(self, fix: Fix) -> None:
        """Repeat this fix in place of an earlier one."""
        if fix.stamp < self._released_at:
            return
        has_all_rows = len(self._rows) < KEPT_ROWS
        is_initial = not self._rows or (has_all_rows and fix.stamp < self._rows[0].start)
        self._fix = fix
        self._held_at = fix.stamp
        self._motion = [0.0, 0.0, 0.0]
        self._deadline = fix.stamp + (STARTUP_S if is_initial else LONGEST_GAP_S)
        for row in self._rows:
            self._check_rest(row)

    def release(self, stamp: float) -> None:
        """Stop repeating, because the robot was picked up or put down at ``stamp`` seconds."""
        self._released_at = max(self._released_at, stamp)
        if self._held_at <= stamp:
            self._fix = None

    def supersede(self, pose: Fix) -> Fix:
        """Stop repeating what was held before an operator's pose, and return that pose.

        If it arrives late, it is dated after the last repetition. The robot was at rest until then.
        """
        held = self._fix
        self.release(pose.stamp)
        if held is not None and self._fix is None and held.stamp >= pose.stamp:
            return replace(pose, stamp=held.stamp + SUPERSEDING_S)
        return pose

    def follow(self, row: Movement) -> Fix | None:
        """Take the robot's next odometry, and return a repetition at its end if one is due."""
        if self._rows and row.epoch != self._rows[-1].epoch:
            self.release(row.start)
        self._rows.append(row)
        self._check_rest(row)
        if self._fix is None or ceil(row.end) <= ceil(self._fix.stamp) or not is_parked(row):
            return None
        self._fix = replace(self._fix, stamp=row.end)
        return self._fix

    def _check_rest(self, row: Movement) -> None:
        if self._fix is None or row.end <= self._fix.stamp:
            return
        self._motion = [total + step for total, step in zip(self._motion, motion_of(row), strict=True)]
        if row.start > self._deadline or travel_of(self._motion) > TOLERANCE_M:
            self._fix = None
        self._deadline = row.end + LONGEST_GAP_S
