"""Starts a baseline from DGORL's first estimate when the initial poses are unknown.

No baseline can initialize a team by itself. Each one receives the first relative poses that DGORL tracks, with their
covariances, and then continues alone. Its world frame is the first robot's body frame at that time.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import numpy as np

from dgorl.configuration import Configuration
from dgorl.estimate import Estimate, PeerEstimate, Status
from dgorl.localizer import Team
from dgorl.measurements import (
    WORLD,
    Displacement,
    Measurement,
    Odometry,
    RelativePose,
    YawRate,
)
from dgorl.se2 import Array

if TYPE_CHECKING:
    from dgorl.replay import TeamEstimator

FRAME_SIGMA = 1e-3
"""Standard deviation of the prior that fixes the first robot at the origin, in meters and radians."""

REASON = "this baseline starts from DGORL's estimate, and DGORL does not track every peer yet"


class AfterTracking:
    """Runs DGORL until the first robot knows every other robot's pose, and then starts a baseline from those poses.

    Until then, every peer has the status ``isolated``. The baseline only receives measurements between robots that are
    taken afterward.
    """

    def __init__(self, baseline: TeamEstimator, robots: Sequence[str], configuration: Configuration) -> None:
        self._baseline = baseline
        self._robots = sorted(robots)
        self._initializer: Team | None = Team(configuration)
        self._started = np.inf

    def add(self, measurement: Measurement) -> None:
        """Add a measurement of any robot."""
        if self._initializer is not None:
            self._initializer.add(measurement)
        if isinstance(measurement, Odometry | Displacement | YawRate) or measurement.stamp > self._started:
            self._baseline.add(measurement)

    def update(self, now: float) -> Any:
        """Update DGORL until it knows all poses, and the baseline after that.

        Return the baseline's state at ``now``.
        """
        if self._initializer is not None:
            estimated = self._initializer.view(self._robots[0], self._initializer.update(now), now)
            if all(peer in estimated and estimated[peer].status is Status.TRACKED for peer in self._robots[1:]):
                self._initializer, self._started = None, now
                for start in starts_of(estimated, self._robots, now):
                    self._baseline.add(start)
        return self._baseline.update(now)

    def view(self, robot: str, state: Any, now: float) -> Estimate:
        """Return the estimates of all peers of ``robot``. The baseline's arbitrary world frame is left out."""
        estimate = self._baseline.view(robot, state, now)
        peers = {peer: estimated for peer, estimated in estimate.items() if peer != WORLD}
        if self._initializer is not None:
            peers = {peer: _isolated(estimated.age) for peer, estimated in peers.items()}
        return replace(estimate, peers=peers)


def _isolated(age: float) -> PeerEstimate:
    return PeerEstimate(None, None, Status.ISOLATED, 0.0, age, REASON)


def starts_of(estimated: Estimate, robots: Sequence[str], now: float) -> list[RelativePose]:
    """Convert DGORL's estimate into initial poses for a baseline, with ``robots[0]`` at the origin of the world frame.

    Correlations between the peers are dropped.
    """
    own = FRAME_SIGMA**2
    starts = [RelativePose(WORLD, robots[0], now, 0.0, 0.0, 0.0, (own, 0.0, 0.0, own, 0.0, own), prior=True)]
    for peer in robots[1:]:
        pose, covariance = estimated[peer].pose, estimated[peer].tangent_covariance
        if pose is not None and covariance is not None:
            starts.append(_start(peer, now, pose, covariance))
    return starts


def _start(peer: str, now: float, pose: Array, covariance: Array) -> RelativePose:
    x, y, theta = pose.tolist()
    xx, xy, xt, yy, yt, tt = covariance[np.triu_indices(3)].tolist()
    return RelativePose(WORLD, peer, now, x, y, theta, (xx, xy, xt, yy, yt, tt), prior=True)
