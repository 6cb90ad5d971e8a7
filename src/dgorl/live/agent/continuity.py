"""What an agent derives from the sequence of its estimates, each of which stands alone."""

from __future__ import annotations

from collections.abc import Mapping
from math import hypot

from dgorl import se2
from dgorl.estimate import Estimate
from dgorl.estimator.output.prediction import Predictor
from dgorl.estimator.output.slow_odometry import Timestamps
from dgorl.live.agent.jump_counters import JumpCounters
from dgorl.live.telemetry.report import Pose

JUMP_M, JUMP_RAD = 0.25, 0.1
"""The team frame has jumped if it moves the robot by more than this, which is beyond the noise of an update."""


class Continuity:
    """Sums up the robot's own motion as ``dead_reckoning``, and counts the jumps that no estimate can see.

    When the reference's backlog arrives after an outage, the data no longer show that the frame was propagated.
    ``published_jumps`` are the highest counters of earlier runs.
    """

    def __init__(self, published_jumps: Mapping[str, int]) -> None:
        self.dead_reckoning: Pose = (0.0, 0.0, 0.0)
        self.timestamps = Timestamps()
        self._previous: Predictor | None = None
        self.jumps = JumpCounters(published_jumps)

    def follow(self, predictor: Predictor) -> Predictor:
        """Take the predictor of the next estimate, and return it with the counters of jumps to publish."""
        previous, self._previous, estimate = self._previous, predictor, predictor.estimate
        if previous is not None and (elapsed := estimate.stamp - previous.estimate.stamp) >= 0:
            step = previous.dead_reckoning.step(estimate.robot, estimate.stamp, previous.estimate.twist, elapsed)
            if step is not None:
                x, y, theta = se2.compose(self.dead_reckoning, step.motion).tolist()
                self.dead_reckoning = x, y, theta
            if _has_jumped(previous, estimate):
                self.jumps.count_frame_jump()
        return predictor._replace(estimate=self.jumps.apply(estimate))


def _has_jumped(previous: Predictor, estimate: Estimate) -> bool:
    """Return whether the frame has moved, without a count, as it passed from one robot's odometry to another's."""
    old, new = previous.estimate.team_pose, estimate.team_pose
    if old is None or new is None or old.propagated_by == new.propagated_by or old.jumps != new.jumps:
        return False
    x, y, theta = se2.between((previous.predict(estimate.stamp).team_pose or old).pose, new.pose).tolist()
    return hypot(x, y) > JUMP_M or abs(theta) > JUMP_RAD
