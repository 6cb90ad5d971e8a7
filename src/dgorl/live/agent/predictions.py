"""Publishes the latest estimate, propagated to the current time, at a fixed rate for controllers."""

import logging
import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from math import sqrt
from typing import Any

from dgorl.drive_permit import Permit
from dgorl.estimate import Estimate, PeerEstimate, ReasonCode, Status, TeamFrameStatus, TeamPose
from dgorl.estimator.output.prediction import Predictor
from dgorl.live.telemetry.report import Output, Prediction
from dgorl.measurements import WORLD
from dgorl.runtime.deferred import changed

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
    epoch: int | None = None
    """The epoch of the robot's odometry on which the estimate rests."""
    permit: Permit | None = None
    silent_peers: Mapping[str, PeerEstimate] = field(default_factory=dict)
    """The robots of the team file that the estimate lacks."""

    @property
    def estimate(self) -> Estimate:
        """The estimate of the latest update."""
        return self.predictor.estimate

    def predict(self, now: float) -> Prediction:
        """Return the estimate propagated to ``now`` seconds on the robot's clock."""
        now = max(now, self.stamp)
        predicted = self.predictor.predict(self.estimate.stamp + (now - self.stamp))
        silent = {name: peer for name, peer in self.silent_peers.items() if name not in predicted.peers}
        own, known = predicted.team_pose, self.estimate.team_pose
        if own is not None and known is not None and known.z_sigma is not None:
            own = replace(own, z=known.z, z_sigma=sqrt(known.z_sigma**2 + CLIMB_M**2 * (now - self.stamp)))
        predicted = changed(predicted, peers={**predicted.peers, **silent}, team_pose=own, calibration=None)
        permit = None if self.permit is None else self.permit.as_of(now)
        return self.publish(Prediction, predicted, stamp=now, estimated=self.stamp, permit=permit)

    def publish[T: Output](self, kind: type[T], estimate: Estimate, **values: Any) -> T:
        """Return an estimate under the agent's name. A tag's own pose is the one that the world has of it."""
        if estimate.robot == WORLD:
            own, status = (None, None) if self.tag is None else _find_own_pose(estimate[self.tag])
            values |= {"robot": self.tag or WORLD, "frame": WORLD, "team_pose": own, "team_frame_status": status}
        if estimate.team_pose is not None:
            values["world_position"] = None
        return kind.of(estimate, **values)


def _find_own_pose(tag: PeerEstimate) -> tuple[TeamPose | None, TeamFrameStatus]:
    """Return a tag's own pose and its status, from its estimate in the world frame."""
    if tag.reason_code is ReasonCode.INTERNAL_ERROR:
        return None, TeamFrameStatus.INTERNAL_ERROR
    pose, covariance, tangent = tag.pose, tag.covariance, tag.tangent_covariance
    if tag.status is not Status.POSITION or pose is None or covariance is None or tangent is None:
        return None, TeamFrameStatus.NOT_LOCATED
    return TeamPose(WORLD, pose, covariance, tangent, tag.jumps, None, tag.z, tag.z_sigma), TeamFrameStatus.VALID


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
                    self._publish(changed(latest.predict(now), overloaded=self.is_overloaded))
            except Exception:  # One failure must not end all later predictions.
                log.exception("a prediction failed")
