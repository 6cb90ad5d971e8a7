"""A polygon in the world frame or the team frame, whose edges are obstacles."""

from cmath import isfinite, rect
from collections.abc import Sequence
from math import hypot

from msgspec.structs import replace

from dgorl.errors import ConfigurationError
from dgorl.estimate import Estimate, TeamPose
from dgorl.geometry.ellipse import major_sigma
from dgorl.guard.drift import Drift
from dgorl.guard.intervention import InterventionCause
from dgorl.guard.obstacles import Obstacle
from dgorl.guard.tuning import TUNING
from dgorl.measurements import WORLD

_REMEDY = "give at least three corners (x, y) in meters and in order, as [(0, 0), (8, 0), (8, 5), (0, 5)]"


class Boundary:
    """The polygon with these corners (x, y) in meters. Raises ConfigurationError if they enclose no area."""

    def __init__(self, corners: Sequence[Sequence[float]], *, is_in_world: bool) -> None:
        try:
            points = [complex(float(x), float(y)) for x, y in corners]
        except TypeError, ValueError:
            raise ConfigurationError(f"the boundary is no list of corners; {_REMEDY}") from None
        self._edges = [(a, b) for a, b in zip(points, points[1:] + points[:1], strict=True) if a != b]
        area = sum((a.conjugate() * b).imag for a, b in self._edges)
        if not all(map(isfinite, points)) or area == 0:
            raise ConfigurationError(f"the boundary encloses no finite area; {_REMEDY}")
        self._outward = -1j if area > 0 else 1j
        self._drift = Drift()
        self._is_in_world = is_in_world
        self._located_at = 0j

    def accepts(self, estimate: Estimate, position: complex) -> bool:
        """Take the next estimate and the robot's position by its odometry, and return whether it may move.

        The team frame is the world frame if the team has one, or has a site map and so is waiting for one. Any other
        team gets its poses only by moving, so a robot without one may drive its maneuver near where it is.
        """
        own = estimate.team_pose
        self._is_in_world |= estimate.world_verdict is not None or (own is not None and own.frame == WORLD)
        if self._is_in_world:
            return own is not None and own.frame == WORLD
        if own is not None:
            self._drift.follow(estimate, own)
            self._located_at = position
            return True
        return estimate.robot in estimate.maneuvers and abs(position - self._located_at) < TUNING.maneuver_room_m

    def find_obstacles(self, own: TeamPose, radius: float) -> list[Obstacle]:
        """Return the nearest point of each edge for a robot with this radius. A robot outside may only return."""
        x, y, heading = own.pose.tolist()
        (xx, xy, _), (_, yy, _), (_, _, tt) = own.covariance.tolist()
        here = complex(x, y)
        offsets = [(_nearest_point(a, b, here) - here, b - a) for a, b in self._edges]
        sign = 1.0
        if not self._contains(here):
            offsets = [min(offsets, key=lambda each: abs(each[0]))]
            sign = -1.0
        drift_m = 0.0 if self._is_in_world else self._drift.find_sigma(here)
        radius += TUNING.pose_margin_m + TUNING.pose_sigmas * hypot(major_sigma(xx, xy, yy), drift_m)
        remark = f", and the team frame may have drifted by {TUNING.pose_sigmas * drift_m:.1f} m" if drift_m else ""
        found = []
        for offset, along in offsets:
            outward = sign * offset if offset else along * self._outward
            ray = outward / abs(outward) * rect(1.0, -heading)
            edge = Obstacle.at(InterventionCause.BOUNDARY, None, sign * abs(offset), radius, ray, tt)
            found.append(replace(edge, remark=remark))
        return found

    def _contains(self, point: complex) -> bool:
        """Return whether a ray from the point along the x axis crosses an odd number of edges."""
        crossings = 0
        for a, b in self._edges:
            if (a.imag > point.imag) != (b.imag > point.imag):
                crossings += point.real < a.real + (point.imag - a.imag) * (b.real - a.real) / (b.imag - a.imag)
        return crossings % 2 == 1


def _nearest_point(a: complex, b: complex, point: complex) -> complex:
    return a + (b - a) * min(max(((point - a) / (b - a)).real, 0.0), 1.0)
