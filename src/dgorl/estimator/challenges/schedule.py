"""Decides when a robot is due for a challenge.

A newly merged robot is challenged at growing intervals. Once it has passed these challenges it is *proven*, and stays
so until the tracker doubts it. Only time in which its measurements could reveal a wrong pose counts.
"""

from __future__ import annotations

from typing import NamedTuple

from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.times import CHECKPOINT_INTERVAL


class Signs(NamedTuple):
    """What the time since the previous checkpoint has shown about one robot."""

    is_tested: bool = False
    """Whether it has moved relative to a member that measures it."""
    is_doubted: bool = False
    """Whether it is suspected of a fault, or has had an accident."""
    is_mismatch: bool = False
    """Whether the innovations of its component are too large."""


class Trust(NamedTuple):
    """How well the tracked pose of one robot is confirmed. All values are in seconds."""

    tested_s: float = 0.0
    """For how long it has been tested since its merge, or since the last doubt."""
    passed_s: float = 0.0
    """The value of ``tested_s`` at its last challenge."""
    mismatch_s: float = 0.0
    """For how long the innovations have been too large without a break."""

    @property
    def is_proven(self) -> bool:
        """Whether it has passed a challenge with data that is all newer than its merge."""
        return self.passed_s >= SEARCH.challenge_window_s

    @property
    def is_due(self) -> bool:
        """Whether it should be challenged now."""
        return not self.is_proven and self.tested_s > 2 * self.passed_s

    @property
    def is_given_up(self) -> bool:
        """Whether its challenge replaces the solution whatever the result."""
        return self.mismatch_s >= SEARCH.longest_mismatch_s

    def after_tracking(self, signs: Signs) -> Trust:
        """Return the trust one checkpoint later. A doubt makes a challenge due at once."""
        if signs.is_mismatch:
            return Trust(CHECKPOINT_INTERVAL, mismatch_s=self.mismatch_s + CHECKPOINT_INTERVAL)
        if signs.is_doubted:
            return Trust(CHECKPOINT_INTERVAL)
        return Trust(self.tested_s + CHECKPOINT_INTERVAL if signs.is_tested else self.tested_s, self.passed_s)

    def after_passing(self) -> Trust:
        """Return the trust after a challenge that has not displaced the robot."""
        return self._replace(passed_s=self.tested_s)


PROVEN = Trust(SEARCH.challenge_window_s, SEARCH.challenge_window_s)
"""The trust in a known pose, which no search has chosen."""
