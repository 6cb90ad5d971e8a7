"""Decides from a robot's estimates whether it may drive, and how fast."""

from dataclasses import replace
from math import hypot, inf

from dgorl.configuration import site_map_of
from dgorl.drive_permit import EXPLANATIONS, Permit, StopReason
from dgorl.estimate import Estimate, TeamFrameStatus, Witness, WorldStatus, WorldVerdict
from dgorl.estimator.output.world_verdict import has_heading, verdict_without_pose
from dgorl.geometry.ellipse import major_sigma
from dgorl.occupancy.margin import Margins, MarginWatch
from dgorl.permit.close_peers import ClosePeers
from dgorl.permit.settings import PermitSettings
from dgorl.runtime.deferred import changed
from dgorl.se2 import Array

OLDEST_ESTIMATE_S = 5.0
"""The next estimate may be overdue by this long. Odometry bridges that time, but it cannot show a fault."""
SETTLING_S = 2.0
"""For this long after ``moved``, an estimate may still continue the robot's old trajectory."""
LARGEST_CORRECTION_M = 0.5
LARGEST_CORRECTION_RAD = 0.25
"""After a larger correction of its pose, a robot stands until its controller has it."""
LARGEST_MARGIN = 99.0
"""A larger margin is given as this one, because plots and JSON cannot show an infinite one."""

_REASONS = {
    WorldStatus.USABLE: StopReason.NONE,
    WorldStatus.NO_POSE: StopReason.NO_POSE,
    WorldStatus.NO_HEADING: StopReason.UNCERTAIN,
    WorldStatus.UNCONFIRMED: StopReason.UNCONFIRMED,
    WorldStatus.INCONSISTENT: StopReason.NO_POSE,
    WorldStatus.FIX_DISPUTED: StopReason.FIX_DISPUTED,
    WorldStatus.POSE_DISPUTED: StopReason.POSE_DISPUTED,
    WorldStatus.MAP_DISPUTED: StopReason.MAP_DISPUTED,
    WorldStatus.CARRIED: StopReason.CARRIED,
    WorldStatus.MOVED: StopReason.MOVED,
}


def stop_for_carrying(permit: Permit, robot: str) -> Permit:
    """Return the permit of a robot that has been picked up. That stop applies with or without a world frame."""
    verdict = verdict_without_pose(WorldStatus.CARRIED, robot, 0)
    return replace(permit, stop_reason=StopReason.CARRIED, reason=f"{verdict.reason}; {verdict.resolve_by}")


class PermitIssuer:
    """Issues the permits of one robot. Give it each estimate with :meth:`take`, and call :meth:`issue` at any rate.

    Times are in seconds. Any thread may call :meth:`note_kidnapping`. Calls of the other methods must not overlap.
    """

    def __init__(self, robot: str, settings: PermitSettings) -> None:
        self._robot = robot
        self._settings = settings
        self._slow_speed = min(settings.harmless_speed, settings.top_speed_of(robot))
        site_map = site_map_of(settings.configuration)
        self._walls = None if site_map is None else MarginWatch(Margins(site_map, settings.radius_of(robot)))
        self._close_peers = ClosePeers(robot, settings)
        self._verdict = self._without_pose(WorldStatus.NO_POSE)
        self._has_world_frame = True
        self._steers_by_wrong_fixes = False
        self._updated_at: float | None = None
        self._located_at = -inf
        self._moved_at = -inf
        self._is_carried = False
        self._attached: Permit | None = None
        self._pending = -inf, -inf
        """The times between which the controller still has a pose that has been corrected."""

    @property
    def has_small_margin(self) -> bool:
        """Whether the margin to the walls counted as small in the last permit."""
        return self._walls is not None and self._walls.is_small

    def take(self, estimate: Estimate, updated_at: float, *, steers_by_fixes: bool = False) -> None:
        """Take the estimate of an update. ``steers_by_fixes`` says that another localizer gives the robot its pose."""
        verdict = estimate.world_verdict or self._without_pose(WorldStatus.NO_POSE)
        self._updated_at = updated_at
        self._verdict = verdict
        self._has_world_frame = estimate.world_verdict is not None and verdict.has_world_frame
        self._steers_by_wrong_fixes = steers_by_fixes and Witness.FIXES in verdict.objections
        if updated_at < self._located_at:  # The clock was set back.
            self._moved_at = min(self._moved_at, updated_at)
            self._located_at = -inf
        # Without odometry, the estimate only predicts the old trajectory.
        if verdict.pose is not None and estimate.team_frame_status is not TeamFrameStatus.OWN_ODOMETRY_LATE:
            self._located_at = estimate.stamp
        self._close_peers.take(updated_at, estimate)

    def note_correction(self, correction: Array, now: float, delay_s: float) -> None:
        """Note a change (3,) of the robot's pose, which reaches its controller only after a delay."""
        if hypot(*correction[:2]) > LARGEST_CORRECTION_M or abs(correction[2]) > LARGEST_CORRECTION_RAD:
            self._pending = now, now + delay_s

    def note_kidnapping(self, now: float, *, is_carried: bool) -> None:
        """Note that the robot was picked up, or else put down, before an estimate shows that."""
        self._moved_at = now
        self._is_carried = is_carried
        self._close_peers.forget_places()

    def issue(self, now: float, pose: Array | None, covariance: Array | None) -> Permit:
        """Return the permit for the world pose (3,) by which the robot steers, and its covariance (3, 3), if any."""
        margin = None
        if self._walls is not None:
            self._walls.update(now, pose, covariance)
            margin = min(self._walls.margin, LARGEST_MARGIN)
        stop = self._find_stop(covariance, now)
        if isinstance(stop, StopReason):
            stop_reason, reason = stop, EXPLANATIONS[stop]
        else:
            stop_reason, reason = _REASONS[stop.status], f"{stop.reason}; {stop.resolve_by}"
        close_peers = self._close_peers.names
        is_slow = bool(close_peers) or (self.has_small_margin and self._settings.small_margin == "slow")
        valid_until = (now if self._updated_at is None else self._updated_at) + self._patience_s
        speed_limit = self._slow_speed if is_slow else None
        return Permit(stop_reason, reason, speed_limit, valid_until, margin, close_peers, self._has_world_frame)

    def issue_for(self, estimate: Estimate, updated_at: float, now: float) -> Permit:
        """Take the estimate of an update, and return the permit of a robot that steers by its world pose."""
        self.take(estimate, updated_at)
        own = None if estimate.world_verdict is None else estimate.world_verdict.pose
        return self.issue(now, None, None) if own is None else self.issue(now, own.pose, own.covariance)

    def attach(self, estimate: Estimate, now: float, *, is_update: bool) -> Estimate:
        """Return an estimate with its permit at ``now`` seconds. A prediction repeats that of the last update."""
        if is_update:
            self._attached = self.issue_for(estimate, now, now)
        return estimate if self._attached is None else changed(estimate, permit=self._attached.as_of(now))

    @property
    def _patience_s(self) -> float:
        return self._settings.configuration.period + OLDEST_ESTIMATE_S

    def _without_pose(self, status: WorldStatus) -> WorldVerdict:
        return verdict_without_pose(status, self._robot, 0)

    def _find_stop(self, covariance: Array | None, now: float) -> WorldVerdict | StopReason:
        """Return the verdict that stops the robot, or else what the permit has to add to the last one."""
        if self._is_carried:
            return self._without_pose(WorldStatus.CARRIED)
        if self._updated_at is not None and abs(now - self._updated_at) > self._patience_s:
            return StopReason.LATE
        if self._located_at < self._moved_at + SETTLING_S:
            return self._without_pose(WorldStatus.MOVED)
        if self._verdict.status is not WorldStatus.USABLE:
            return self._verdict
        if self._steers_by_wrong_fixes:
            return StopReason.FIX_DISPUTED
        if covariance is None or not self._is_certain(covariance):
            return StopReason.UNCERTAIN
        if self._pending[0] <= now < self._pending[1]:
            return StopReason.TRANSFORM_PENDING
        if self.has_small_margin and self._settings.small_margin == "stop":
            return StopReason.SMALL_MARGIN
        return self._close_peers.find_stop(now)

    def _is_certain(self, covariance: Array) -> bool:
        sigma = major_sigma(covariance[0, 0], covariance[0, 1], covariance[1, 1])
        return sigma <= self._settings.max_sigma and has_heading(covariance)
