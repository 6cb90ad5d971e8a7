"""The height of a peer above the ego, from the heights that both report and from their offsets."""

from collections.abc import Callable, Iterable
from dataclasses import replace
from math import sqrt
from typing import NamedTuple

import numpy as np

from dgorl.estimate import PeerEstimate, ReasonCode, Status, TeamFrameStatus, TeamPose
from dgorl.estimator.optimization.graph.propagation import MIRROR_WIDENING, HeightOffsets
from dgorl.estimator.output.reasons import because
from dgorl.estimator.store.view import MeasurementView
from dgorl.measurements import WORLD
from dgorl.runtime.deferred import changed
from dgorl.sensing.height_offsets import configured_offset, stated_sigma


class Rise(NamedTuple):
    """The height ``z`` of one robot above another in meters, and its variance."""

    z: float
    variance: float
    of_one_side: float
    """The variance if the team's mirror image in height were ruled out."""

    def plus(self, other: Rise) -> Rise:
        """Return the sum of two independent parts."""
        return Rise(self.z + other.z, self.variance + other.variance, self.of_one_side + other.of_one_side)


class Heights:
    """The heights above the robot ``ego`` at ``now`` seconds. ``tracked`` holds the offsets of each component."""

    def __init__(self, view: MeasurementView, tracked: Iterable[HeightOffsets | None], ego: str, now: float) -> None:
        self._view = view
        self._tracked = [each for each in tracked if each is not None]
        self._ego = ego
        self._now = now
        self._own = self._report_of(ego)

    def add_to(self, name: str, peer: PeerEstimate) -> PeerEstimate:
        """Return a peer with its height, if it or the ego reports a height or has an offset."""
        if not self._has_height(name) and not self._has_height(self._ego):
            return peer
        z, variance = self._report_of(name)
        variance += self._own[1]
        reported = Rise(z - self._own[0], variance, variance)
        return _with_rise(peer, name, reported.plus(self._offset_between(self._ego, name)))

    def find_own(self, reference: str | None) -> tuple[float, float] | None:
        """Return the ego's height and its σ in meters, if it has one.

        It counts from the level of the robot ``reference``, or else from that of the members without an offset.
        """
        if not self._has_height(self._ego):
            return None
        z, variance = self._own
        offset = self._offset_between(reference or WORLD, self._ego)
        return z + offset.z, sqrt(variance + offset.variance)

    def _has_height(self, name: str) -> bool:
        given = self._view.given
        has_own = name in self._view.heights or name in self._view.sensors.levels
        return has_own or bool(configured_offset(given, name) or stated_sigma(given, name))

    def _report_of(self, name: str) -> tuple[float, float]:
        """Return the height that a robot reports, with its configured offset, and its variance."""
        offset = configured_offset(self._view.given, name)
        if name not in self._view.heights:
            return offset, 0.0
        z, variance = self._view.heights[name].at(np.array([self._now]), self._now)
        return float(z[0]) + offset, float(variance[0])

    def _offset_between(self, below: str, above: str) -> Rise:
        """Return the offset of one robot minus that of another. Outside a component, an offset has its prior."""
        signs = {} if above == below else {above: 1.0, below: -1.0}
        rise = Rise(0.0, 0.0, 0.0)
        for offsets in self._tracked:
            row = np.array([signs.pop(robot, 0.0) for robot in offsets.robots])
            variance = max(float(row @ offsets.covariance @ row), 0.0)
            of_one_side = max(float(row @ offsets.of_one_side @ row), 0.0)
            rise = rise.plus(Rise(float(row @ offsets.values), variance, of_one_side))
        level = sum(sign * self._view.sensors.levels.get(robot, 0.0) for robot, sign in signs.items())
        prior = sum(self._view.height_offset_sigma(robot, self._now) ** 2 for robot in signs)
        return rise.plus(Rise(level, prior, prior))


def with_own_height(
    locate: Callable[[], TeamPose | TeamFrameStatus], height: tuple[float, float] | None
) -> TeamPose | TeamFrameStatus:
    """Return the result of a function that gives a team pose, with a height and its σ in meters if there is one."""
    pose = locate()
    if height is None or not isinstance(pose, TeamPose):
        return pose
    return replace(pose, z=height[0], z_sigma=height[1])


def _with_rise(peer: PeerEstimate, name: str, rise: Rise) -> PeerEstimate:
    """Return a peer with its height. If it has no other reason, that says whether above and below both fit."""
    peer = changed(peer, z=rise.z, z_sigma=sqrt(rise.variance))
    has_no_reason = peer.status is Status.TRACKED and peer.reason_code is ReasonCode.NONE
    if not has_no_reason or rise.variance <= MIRROR_WIDENING**2 * rise.of_one_side:
        return peer
    reason = because(ReasonCode.ABOVE_OR_BELOW, robot=name)
    return changed(peer, reason_code=reason.code, reason=reason.text, resolve_by=reason.remedy)
