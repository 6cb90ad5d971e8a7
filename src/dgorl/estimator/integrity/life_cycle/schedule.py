"""When a tentative robot is verified. The intervals grow until it is confirmed.

Only time in which its measurements could reveal a wrong pose counts.
"""

from typing import NamedTuple

from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.integrity.life_cycle.tuning import LIFE_CYCLE
from dgorl.estimator.times import CHECKPOINT_INTERVAL


class VerificationSchedule(NamedTuple):
    """How far one robot has come in its verifications. All values are in seconds."""

    tested_s: float = 0.0
    """For how long it has been tested since its merge, or since the last doubt."""
    passed_s: float = 0.0
    """The value of ``tested_s`` at its last verification."""
    mismatch_s: float = 0.0
    """For how long the innovations of its component have been too large without a break."""

    @property
    def is_passed(self) -> bool:
        """Whether it has passed a verification with data that is all newer than its merge."""
        return self.passed_s >= SEARCH.verification_window_s

    @property
    def is_due(self) -> bool:
        """Whether it should be verified now."""
        return not self.is_passed and self.tested_s > 2 * self.passed_s

    @property
    def is_given_up(self) -> bool:
        """Whether its verification replaces the solution whatever the result."""
        return self.mismatch_s >= LIFE_CYCLE.longest_mismatch_s

    def after_interval(self, *, is_tested: bool, is_mismatch: bool) -> VerificationSchedule:
        """Return the next checkpoint's schedule. A robot ``is_tested`` if it has moved relative to a measured peer."""
        tested_s = self.tested_s + CHECKPOINT_INTERVAL if is_tested else self.tested_s
        mismatch_s = self.mismatch_s + CHECKPOINT_INTERVAL if is_mismatch else 0.0
        return VerificationSchedule(tested_s, self.passed_s, mismatch_s)

    def after_doubt(self) -> VerificationSchedule:
        """Return the schedule that begins again, with a verification that is due at once."""
        return VerificationSchedule(CHECKPOINT_INTERVAL, 0.0, self.mismatch_s)

    def after_passing(self) -> VerificationSchedule:
        """Return the schedule after a verification that has not displaced the robot."""
        return self._replace(passed_s=self.tested_s)
