"""Publishes the transform from the team frame to a robot's ``odom`` frame."""

import logging
import threading
from collections import deque
from collections.abc import Iterable
from typing import NamedTuple

from dgorl import se2
from dgorl.live.ros2 import messages
from dgorl.live.ros2.inputs import Inputs
from dgorl.live.ros2.live_map import resolve
from dgorl.live.ros2.middleware import Node
from dgorl.live.ros2.settings import BridgeSettings
from dgorl.se2 import Array

MARGIN_S = 1e-5
"""A transform's date is twice this much later still, so that no round timestamp lies within this margin of it."""
KEPT_S = 3.0
"""A transform is remembered for this long after its date, because a reset of ``odom`` is noticed late."""
MOST_KEPT = 1000

log = logging.getLogger("dgorl.ros2")


class OdomOrigin(NamedTuple):
    """The transform ``T_team_odom`` (3,), and the robot's pose (3,) at ``stamp`` seconds that it came from."""

    T_team_odom: Array
    stamp: float
    T_team_ego: Array


def find_origin(T_team_ego: Array, T_odom_ego: Array, stamp: float) -> OdomOrigin:
    """Return the origin of ``odom`` that follows from the robot's poses in both frames at ``stamp`` seconds."""
    return OdomOrigin(se2.compose(T_team_ego, se2.inverse(T_odom_ego)), stamp, T_team_ego)


class TeamTransform:
    """Dates the transform ahead, as AMCL does, so that TF covers the present. Any thread may call its methods."""

    def __init__(self, settings: BridgeSettings, node: Node, inputs: Inputs) -> None:
        self._settings = settings
        self._node = node
        self._inputs = inputs
        self._topic = resolve(settings.tf_topic, settings.namespace)
        self._published: deque[tuple[float, OdomOrigin]] = deque(maxlen=MOST_KEPT)
        self._lock = threading.Lock()
        self._has_explained = False

    def claim(self) -> bool:
        """Return whether this node publishes the transform. If another localizer does, log that once."""
        if not self._inputs.has_other_localizer:
            return True
        if not self._has_explained:
            log.info("the transform to odom is left to the source of the fixes; `owns_tf: false` changes that")
        self._has_explained = True
        return False

    def publish(self, origin: OdomOrigin, now: float, *, since: float | None = None) -> None:
        """Publish a transform that is valid for the tolerance after ``now`` seconds, and also at ``since``."""
        date = now + self._settings.transform_tolerance + 2 * MARGIN_S
        dates = [date] if since is None else [since, date]
        with self._lock:
            self._published.append((date, origin))
            while not now - KEPT_S <= self._published[0][0] <= date + KEPT_S:
                self._published.popleft()
            self._send((each, origin.T_team_odom) for each in dates)

    def correct(self, before: float, after: float) -> None:
        """Move the transform to the new origin of ``odom``, which was reset between two times in seconds.

        TF cannot withdraw the transforms that were dated ahead. It interpolates between neighbors, so two corrected
        transforms closely enclose each of them.
        """
        with self._lock:
            if not (dates := [date for date, _ in self._published if date > after]):
                return
            date, last = self._published[-1]
            if (T_odom_ego := self._inputs.odometry_pose(self._settings.robot, last.stamp)) is None:
                return
            old = next((each for _, each in reversed(self._published) if each.stamp < after), last)
            corrected = find_origin(last.T_team_ego, T_odom_ego, last.stamp)
            stamps = [after, *(each + side * MARGIN_S for each in dates for side in (-1, 1))]
            self._send([(before, old.T_team_odom), *((stamp, corrected.T_team_odom) for stamp in stamps)])
            self._published[-1] = date, corrected

    def _send(self, poses: Iterable[tuple[float, Array]]) -> None:
        frames = self._settings.frames
        odom = frames.odom_of(self._settings.robot)
        transforms = [messages.transform(messages.header(at, frames.team), odom, pose.tolist()) for at, pose in poses]
        self._node.publish(self._topic, {"transforms": transforms})
