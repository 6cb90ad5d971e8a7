"""A robot's position among surveyed beacons, which the ranges give even while its heading is unknown.

The search needs two checkpoints to merge a robot with the world. Until then, a parked robot is located by
multilateration. That position is only reported, and never enters the estimator.
"""

from collections.abc import Callable
from functools import partial
from itertools import combinations
from math import hypot

import numpy as np

from dgorl.configuration import find_frame_limits
from dgorl.estimate import Estimate, PeerEstimate, ReasonCode, Status
from dgorl.estimator.optimization.graph.propagation import TeamState
from dgorl.estimator.output.modes import UNIFORM_ANGLE_VARIANCE
from dgorl.estimator.output.range_bounds import RecentRanges
from dgorl.estimator.output.team_frame import count_relocalizations, current_segment, has_surveyed_world
from dgorl.estimator.output.team_now import TeamNow
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey, is_missing
from dgorl.estimator.store.standstill import has_stayed_parked
from dgorl.estimator.store.view import MeasurementView
from dgorl.geometry.ellipse import major_sigma
from dgorl.measurements import WORLD
from dgorl.se2 import Array

_Position = tuple[Array, Array]
"""A position (2,) in the world frame and its covariance (2, 2)."""
_ITERATIONS = 8
_MOST_STARTING_BEACONS = 5
_WITHOUT_FAULT = (ReasonCode.NONE, ReasonCode.POSITION_UNCERTAIN, ReasonCode.HEADING_UNCERTAIN)


def prepare_world_position(
    view: MeasurementView, team: TeamNow, estimate: Estimate
) -> Callable[[], PeerEstimate | None] | None:
    """Return a function that gives the ego's ``world_position`` without reading ``view``, or None if it has none."""
    if not has_surveyed_world(view.configuration):
        return None
    now = estimate.stamp
    own = current_segment(view, estimate.robot, now)
    if own is None or is_missing(own, now) or own.key in team.suspects or own.key in team.excluded:
        return None
    accuracy = find_frame_limits(view.configuration.status).accuracy
    finish = partial(_finish, accuracy, count_relocalizations(team.jumps, WORLD, estimate.robot))
    for state in team.merged:
        if own.key in state.members and WORLD_KEY in state.members:
            is_sound = estimate[WORLD].reason_code in _WITHOUT_FAULT and estimate.robot not in state.contradicted
            return partial(finish, partial(_read_tracker, state, own.key)) if is_sound else None
    since = now - OUTPUT.fresh_range_s
    if own.key.begin > since or not has_stayed_parked(own, since, now):
        return None
    return partial(finish, partial(_multilaterate, _collect_circles(view, team, estimate)))


def _finish(accuracy: float, jumps: int, locate: Callable[[], _Position | None]) -> PeerEstimate | None:
    if (found := locate()) is None:
        return None
    position, spread = found
    if not major_sigma(spread[0, 0], spread[0, 1], spread[1, 1]) <= accuracy:
        return None
    covariance = np.diag([0.0, 0.0, UNIFORM_ANGLE_VARIANCE])
    covariance[:2, :2] = spread
    pose = np.append(position, 0.0)
    return PeerEstimate(pose, covariance, Status.POSITION, 1.0, 0.0, tangent_covariance=covariance, jumps=jumps)


def _read_tracker(state: TeamState, key: SegmentKey) -> _Position:
    seen = state.relative(WORLD_KEY)[key]
    return seen.pose[:2], seen.covariance[:2, :2]


def _collect_circles(view: MeasurementView, team: TeamNow, estimate: Estimate) -> Array:
    """Return x, y, the horizontal distance and its σ in meters (N, 4) for each surveyed beacon with fresh ranges."""
    ranges = RecentRanges(view, team.parameters, estimate.robot, estimate.stamp)
    circles = []
    for name, place in sorted(view.configuration.beacons.items()):
        if place is not None and name in ranges and name in estimate:
            low, high = ranges.bounds(name, 0.0, estimate[name].z or 0.0)
            lever = max(hypot(x, y) for x, y, _ in view.mounted(estimate.robot).values())
            circles.append((*place[:2], (low + high) / 2, hypot((high - low) / OUTPUT.bounds_width_sigmas, lever)))
    return np.array(circles)


def _multilaterate(circles: Array) -> _Position | None:
    """Return the position that fits all circles, unless one of them disagrees or another position fits too."""
    if len(circles) < 3:
        return None
    centers, radii, sigmas = circles[:, :2], circles[:, 2], circles[:, 3]
    points = _find_initial_guesses(circles)
    for _ in range(_ITERATIONS):
        offsets = points[:, None] - centers
        distances = np.maximum(np.linalg.norm(offsets, axis=2), 1e-6)
        residuals = (radii - distances) / sigmas
        jacobians = offsets / (distances * sigmas)[..., None]
        information = jacobians.swapaxes(1, 2) @ jacobians
        gradients = jacobians.swapaxes(1, 2) @ residuals[..., None]
        points = points + np.linalg.solve(information + np.eye(2), gradients)[..., 0]  # Damped by a prior of 1 m.
    costs = (residuals**2).sum(axis=1)  # type: ignore[possibly-undefined]
    best = int(costs.argmin())
    if np.abs(residuals[best]).max() > OUTPUT.circle_misfit_sigmas:
        return None
    # With beacons on one line, the flipped position fits too. The covariance then covers both.
    rivals = points[costs <= costs[best] + OUTPUT.rival_position_cost] - points[best]
    farthest = rivals[np.linalg.norm(rivals, axis=1).argmax()]
    return points[best], np.linalg.inv(information[best] + 1e-6 * np.eye(2)) + np.outer(farthest, farthest)  # type: ignore[possibly-undefined]


def _find_initial_guesses(circles: Array) -> Array:
    """Return the points (K, 2) in which the circles of two near beacons meet or come closest."""
    points = []
    for a, b in combinations(circles[circles[:, 2].argsort()][:_MOST_STARTING_BEACONS], 2):
        length = max(hypot(*(b - a)[:2]), 1e-6)
        dx, dy = (b - a)[:2] / length
        along = (a[2] ** 2 - b[2] ** 2 + length**2) / (2 * length)
        across = max(a[2] ** 2 - along**2, 0.0) ** 0.5
        points += [(a[0] + along * dx - side * dy, a[1] + along * dy + side * dx) for side in (across, -across)]
    return np.array(points)
