"""The trial of a tracked robot, which consists of challenges at growing intervals.

Only time in which its measurements could reveal a wrong pose counts.
"""

from __future__ import annotations

from typing import NamedTuple

from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.integrity.life_cycle.tuning import LIFE_CYCLE
from dgorl.estimator.times import CHECKPOINT_INTERVAL


class Trial(NamedTuple):
    """The progress of one robot's trial. All values are in seconds."""

    tested_s: float = 0.0
    """For how long it has been tested since its merge, or since the last doubt."""
    passed_s: float = 0.0
    """The value of ``tested_s`` at its last challenge."""
    mismatch_s: float = 0.0
    """For how long the innovations of its component have been too large without a break."""

    @property
    def is_passed(self) -> bool:
        """Whether it has passed a challenge with data that is all newer than its merge."""
        return self.passed_s >= SEARCH.challenge_window_s

    @property
    def is_due(self) -> bool:
        """Whether it should be challenged now."""
        return not self.is_passed and self.tested_s > 2 * self.passed_s

    @property
    def is_given_up(self) -> bool:
        """Whether its challenge replaces the solution whatever the result."""
        return self.mismatch_s >= LIFE_CYCLE.longest_mismatch_s

    def after_interval(self, *, is_tested: bool, is_mismatch: bool) -> Trial:
        """Return the trial one checkpoint later. A robot ``is_tested`` if it has moved relative to a measured peer."""
        tested_s = self.tested_s + CHECKPOINT_INTERVAL if is_tested else self.tested_s
        mismatch_s = self.mismatch_s + CHECKPOINT_INTERVAL if is_mismatch else 0.0
        return Trial(tested_s, self.passed_s, mismatch_s)

    def after_doubt(self) -> Trial:
        """Return the trial that begins again, with a challenge that is due at once."""
        return Trial(CHECKPOINT_INTERVAL, 0.0, self.mismatch_s)

    def after_passing(self) -> Trial:
        """Return the trial after a challenge that has not displaced the robot."""
        return self._replace(passed_s=self.tested_s)
