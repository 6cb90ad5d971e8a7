"""What an agent derives from the sequence of its estimates, each of which stands alone."""

from dataclasses import replace
from math import hypot

from dgorl import se2
from dgorl.estimate import Estimate
from dgorl.estimator.output.dead_reckoning import DeadReckoning
from dgorl.estimator.output.prediction import Predictor
from dgorl.estimator.output.slow_odometry import Timestamps
from dgorl.runtime.deferred import changed

JUMP_M, JUMP_RAD = 0.25, 0.1
"""The team frame has jumped if it moves the robot by more than this, which is beyond the noise of an update."""


class Continuity:
    """Sums up the robot's own motion as ``dead_reckoning``, and counts the jumps that no estimate can see.

    When the reference's backlog arrives after an outage, the data no longer show that the frame was propagated.
    ``unused_jumps`` is above every counter of the team pose that was published, also in earlier runs.
    The published counter never falls.
    """

    def __init__(self, unused_jumps: int) -> None:
        self.dead_reckoning = (0.0, 0.0, 0.0)
        self.timestamps = Timestamps()
        self._previous: tuple[Predictor, DeadReckoning] | None = None
        self.unused_jumps = unused_jumps
        self._jumps = unused_jumps
        self._published_jumps = 0

    def note_new_estimator(self) -> None:
        """Count a jump, because a new estimator initializes the frame again and counts from zero."""
        self._jumps = self.unused_jumps

    def follow(self, predictor: Predictor, own_motion: DeadReckoning) -> Predictor:
        """Take the predictor of the next estimate, and return it with the team frame's further jumps.

        ``own_motion`` continues that estimate with the robot's own odometry.
        """
        estimate = predictor.estimate
        previous, self._previous = self._previous, (predictor, own_motion)
        if previous is not None:
            self._advance(*previous, estimate)
        verdict = estimate.world_verdict
        if (own := estimate.team_pose or (verdict and verdict.pose)) is not None:
            if own.jumps + self._jumps < self._published_jumps:  # Late data has undone a jump, which is a jump too.
                self._jumps = self._published_jumps + 1 - own.jumps
            self._published_jumps = own.jumps + self._jumps
            self.unused_jumps = max(self.unused_jumps, self._published_jumps + 1)
        return replace(predictor, estimate=_with_jumps(estimate, self._published_jumps))

    def _advance(self, previous: Predictor, own_motion: DeadReckoning, estimate: Estimate) -> None:
        before = previous.estimate
        if estimate.stamp < before.stamp:
            return
        step = own_motion.step(estimate.robot, estimate.stamp, before.twist, is_stalled=before.stalled)
        if step is not None:
            x, y, theta = se2.compose(self.dead_reckoning, step.motion).tolist()
            self.dead_reckoning = x, y, theta
        self._jumps += _has_jumped(previous, estimate)


def _with_jumps(estimate: Estimate, jumps: int) -> Estimate:
    team_pose = estimate.team_pose and replace(estimate.team_pose, jumps=jumps)
    if (verdict := estimate.world_verdict) is not None:
        verdict = replace(verdict, pose=verdict.pose and replace(verdict.pose, jumps=jumps), jumps=jumps)
    return changed(estimate, team_pose=team_pose, world_verdict=verdict)


def _has_jumped(previous: Predictor, estimate: Estimate) -> bool:
    """Return whether the frame has moved, without a count, as it passed from one robot's odometry to another's."""
    old, new = previous.estimate.team_pose, estimate.team_pose
    if old is None or new is None or old.propagated_by == new.propagated_by or old.jumps != new.jumps:
        return False
    x, y, theta = se2.between((previous.predict(estimate.stamp).team_pose or old).pose, new.pose).tolist()
    return hypot(x, y) > JUMP_M or abs(theta) > JUMP_RAD
