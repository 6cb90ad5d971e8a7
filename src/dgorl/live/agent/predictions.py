"""Publishes the latest estimate, propagated to the current time, at a fixed rate for controllers."""

import logging
import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from math import sqrt

from msgspec import UNSET
from msgspec.structs import replace

from dgorl.drive_permit import Permit
from dgorl.estimate import Estimate, TeamFrameStatus
from dgorl.estimator.output.prediction import Predictor
from dgorl.live.telemetry.report import (
    OwnPose,
    Peer,
    Prediction,
    fresh_of,
    maneuvers_of,
    peers_of,
    team_pose_of,
    team_pose_of_tag,
)
from dgorl.measurements import WORLD

HIGHEST_RATE_HZ = 200.0
"""The highest rate that may be requested. Each prediction costs CPU time for every peer."""
CONTROL_RATE_HZ = 20.0
"""The rate at which a controller gets predictions, unless the user has chosen one."""
CLIMB_M = 0.3
"""A height changes by about this much in the second after an update."""

log = logging.getLogger("dgorl.agent")


@dataclass(frozen=True)
class LatestEstimate:
    """An estimate with its time on the robot's own clock, which differs from team time with ``clock: estimated``."""

    predictor: Predictor
    stamp: float
    tag: str | None = None
    """The agent's name if it is a tag. The estimate is then that of the world."""
    height: tuple[float, float] | None = None
    """The robot's height and its variance, in m and m²."""
    epoch: int | None = None
    """The epoch of the robot's odometry on which the estimate rests."""
    permit: Permit | None = None
    silent_peers: Mapping[str, Peer] = field(default_factory=dict)
    """The robots of the team file that the estimate lacks."""

    @property
    def estimate(self) -> Estimate:
        """The estimate of the latest update."""
        return self.predictor.estimate

    def predict(self, now: float) -> Prediction:
        """Return the estimate propagated to ``now`` seconds on the robot's clock."""
        now = max(now, self.stamp)
        predicted = self.predictor.predict(self.estimate.stamp + (now - self.stamp))
        peers = peers_of(predicted)
        peers |= {name: peer for name, peer in self.silent_peers.items() if name not in peers}
        maneuvers = maneuvers_of(predicted)
        permit = None if self.permit is None else self.permit.as_of(now)
        own, status = self._own_pose_in(predicted)
        robot, frame = self.tag or predicted.robot, WORLD if predicted.robot == WORLD else UNSET
        return Prediction(
            robot,
            now,
            peers,
            self.stamp,
            maneuvers,
            own,
            status,
            predicted.twist,
            frame,
            predicted.stalled,
            permit=permit,
            fresh=fresh_of(predicted),
        )

    def own_pose(self) -> tuple[OwnPose | None, TeamFrameStatus | None]:
        """Return the agent's own pose in the team frame, and its status. A gateway has neither."""
        return self._own_pose_in(self.estimate)

    def _own_pose_in(self, estimate: Estimate) -> tuple[OwnPose | None, TeamFrameStatus | None]:
        if self.tag is not None:
            return team_pose_of_tag(estimate[self.tag])
        if estimate.robot == WORLD:
            return None, None
        if (own := team_pose_of(estimate)) is not None and self.height is not None:
            z, variance = self.height
            own = replace(own, z=z, z_sigma=sqrt(variance + CLIMB_M**2 * (estimate.stamp - self.estimate.stamp)))
        return own, estimate.team_frame_status


def height_of(estimate: Estimate) -> tuple[float, float] | None:
    """Return the height of an estimate's team pose and its variance, in m and m², if it has one."""
    own = estimate.team_pose
    return None if own is None or own.z is None or own.z_sigma is None else (own.z, own.z_sigma**2)


class PredictionPublisher:
    """Calls ``publish`` with a prediction ``rate_hz`` times per second from its own thread, so no update delays it.

    Assign each new estimate to ``latest``. Nothing is published while it is None, while ``is_wanted`` says no,
    or if the rate is 0.
    """

    def __init__(
        self,
        rate_hz: float,
        now: Callable[[], float],
        publish: Callable[[Prediction], None],
        is_wanted: Callable[[], bool] = lambda: True,
    ) -> None:
        self._is_wanted = is_wanted
        self.latest: LatestEstimate | None = None
        self.is_overloaded = False
        self._now, self._publish = now, publish
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._run, args=(1.0 / rate_hz,), daemon=True) if rate_hz else None
        if self._thread is not None:
            self._thread.start()

    def close(self) -> None:
        """Stop publishing, and wait for the thread to end."""
        self._stopped.set()
        if self._thread is not None:
            self._thread.join()

    def _run(self, interval: float) -> None:
        due = time.monotonic()
        while not self._stopped.wait(min(max(due - time.monotonic(), 0.0), threading.TIMEOUT_MAX)):
            # On a busy machine, predictions are skipped instead of being sent in a burst.
            due = max(due + interval, time.monotonic() + interval / 2)
            now, latest = self._now(), self.latest
            try:
                if latest is not None and self._is_wanted():
                    self._publish(replace(latest.predict(now), overloaded=self.is_overloaded))
            except Exception:  # One failure must not end all later predictions.
                log.exception("a prediction failed")
