"""Finds the pose of a component in the world frame from the fixes of its robots."""

from collections.abc import Mapping, Sequence
from math import pi
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl._core import rotate_covariance
from dgorl.estimator.optimization.graph.component import (
    Component,
    Link,
    Step,
    pose_at,
    reaches_back_to,
    single_component,
)
from dgorl.estimator.optimization.graph.propagation import move_covariance
from dgorl.estimator.sensors.fix import mount_sigma
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.estimator.tracking.tuning import TRACKING
from dgorl.estimator.world.fixes.tuning import FIXES
from dgorl.geometry.ellipse import major_sigma
from dgorl.measurements import WORLD, Fix, RelativePose
from dgorl.se2 import Array


class WorldPose(NamedTuple):
    """The newest ``pose`` (3,) of one member in the world, and the covariance (3, 3) of its right perturbation."""

    key: SegmentKey
    pose: Array
    tangent: Array
    sources: Sequence[tuple[SegmentKey, bool]]
    """The members whose fixes gave it, each with whether these have a heading."""

    @property
    def sigma(self) -> float:
        """The largest standard deviation of the position, in meters."""
        return float(major_sigma(self.tangent[0, 0], self.tangent[0, 1], self.tangent[1, 1]))


def find_world_pose(step: Step, component: Component, keys: Sequence[SegmentKey]) -> WorldPose | None:
    """Return what the fixes of some members give, or None if they leave the component's rotation open."""
    assert component.covariance is not None
    heading_variances = dict(zip(component.segments, component.covariance.diagonal()[2::3].tolist(), strict=True))
    oriented = [key for key, each in heading_variances.items() if each < FIXES.heading_sigma_rad**2 and not key.beacon]
    recent = {key: step.view.fixes_on(key, step.now - FIXES.aligned_s, step.now) for key in keys}
    fixes = {key: [fix for fix in own if reaches_back_to(component, key, fix.stamp)] for key, own in recent.items()}
    found = [
        propagate_fix(step, component, key, fix)
        for key in oriented
        for fix in fixes.get(key, ())
        if fix.theta is not None and fix.stamp >= step.now - 1.0
    ]
    found = [each for each in found if each.tangent[2, 2] < FIXES.heading_sigma_rad**2]
    if found:
        return min(reversed(found), key=lambda each: each.sigma)
    if not oriented or not any(fixes.values()):
        return None
    return _fit_positions(step, component, min(oriented, key=heading_variances.__getitem__), fixes)


def body_pose(fix: Fix, heading: float) -> tuple[Array, Array]:
    """Return the robot's world pose (3,) by a fix, and the covariance (3, 3) of its right perturbation.

    ``heading`` in radians applies if the fix has none.
    """
    theta = heading if fix.theta is None else fix.theta
    T_antenna_body = -np.array([*fix.antenna, 0.0])
    tangent = rotate_covariance(-theta, np.array(fix.full_covariance)[[[0, 1, 2], [1, 3, 4], [2, 4, 5]]])
    return se2.compose([fix.x, fix.y, theta], T_antenna_body), move_covariance(tangent, T_antenna_body)


def link_to_world(fix: Fix, key: SegmentKey, heading: float) -> Link:
    """Return a fix as a known pose. Without a heading, it holds the estimated one only weakly."""
    pose, tangent = body_pose(fix, heading)
    if fix.theta is None:
        tangent[2, 2] = pi**2
    x, y, theta = pose.tolist()
    covariance = tuple(tangent[np.triu_indices(3)].tolist())
    known = RelativePose(WORLD, fix.robot, fix.stamp, x, y, theta, covariance, prior=True)
    return Link(known, WORLD_KEY, key, fix.stamp, fix.stamp)


def fix_sigma(fix: Fix) -> float:
    """Return the largest stated standard deviation of a fix's position, in meters."""
    xx, xy, _, yy, _, _ = fix.full_covariance
    return float(major_sigma(xx, xy, yy))


def propagate_fix(step: Step, component: Component, key: SegmentKey, fix: Fix) -> WorldPose:
    """Return the world pose that a recent fix with a heading gives to the newest pose of its robot."""
    begin = component.sequences[key].first / KEYFRAMES_PER_SECOND
    end = component.sequences[key].last / KEYFRAMES_PER_SECOND
    # The estimated path would not do, because it also holds the tracker's corrections.
    reckoned = single_component(step.segments[key], begin, end)
    at_fix = pose_at(reckoned, key, max(fix.stamp, begin), step.segments)
    motion = se2.between(at_fix, reckoned.sequences[key].poses[-1])
    pose, tangent = body_pose(fix, 0.0)
    noise = np.diag((TRACKING.least_odometry_error * motion) ** 2)
    return WorldPose(key, se2.compose(pose, motion), move_covariance(tangent, motion) + noise, [(key, True)])


def _fit_positions(
    step: Step, component: Component, key: SegmentKey, fixes: Mapping[SegmentKey, Sequence[Fix]]
) -> WorldPose | None:
    """Fit the rigid paths to the positions of their fixes, and return the pose of the member ``key``.

    This is generalized least squares with the tracker's model of the errors. Points are complex numbers.
    """
    rows = [(owner, fix) for owner, own in fixes.items() for fix in own]
    bodies = np.array([pose_at(component, owner, fix.stamp, step.segments) for owner, fix in rows])
    antennas = se2.compose(bodies, [(*fix.antenna, 0.0) for _, fix in rows])
    local = se2.between(component.sequences[key].poses[-1], antennas) @ (1, 1j, 0)
    measured = np.array([complex(fix.x, fix.y) for _, fix in rows])
    covariance = _error_covariance([fix for _, fix in rows])
    mounts = np.array([mount_sigma(fix, step.view.given) for _, fix in rows]) * np.exp(1j * bodies[:, 2])
    robots = np.array([fix.robot for _, fix in rows])
    covariance += np.outer(mounts, mounts.conj()).real * (robots[:, None] == robots)
    information = np.linalg.inv(covariance)
    weights = information.sum(axis=0) / information.sum()
    center = weights @ local
    arms = local - center
    inertia = np.vdot(arms, information @ arms).real
    if inertia < FIXES.heading_sigma_rad**-2:
        return None
    middle = weights @ measured
    angle = np.angle(np.vdot(arms, information @ (measured - middle)))
    residuals = measured - middle - np.exp(1j * angle) * arms
    # Precise fixes show the drift of the odometry, and wrong ones do not fit either.
    widening = max(float(np.max(np.abs(residuals) ** 2 / covariance.diagonal())), 1.0)
    tangent = widening * np.diag(1 / np.array([information.sum(), information.sum(), inertia]))
    if tangent[2, 2] > FIXES.heading_sigma_rad**2:
        return None
    T_center_body = np.array([-center.real, -center.imag, 0.0])
    pose = se2.compose([middle.real, middle.imag, angle], T_center_body)
    sources = [(owner, own[-1].theta is not None) for owner, own in fixes.items() if own]
    return WorldPose(key, pose, move_covariance(tangent, T_center_body), sources)


def _error_covariance(fixes: Sequence[Fix]) -> Array:
    """Return the covariance (n, n) of one coordinate of some fixes."""
    statistics = STATISTICS.filter
    sigmas = np.array(list(map(fix_sigma, fixes)))
    stamps = np.array([fix.stamp for fix in fixes])
    robots = np.array([fix.robot for fix in fixes])
    lasting = np.exp(-np.abs(stamps[:, None] - stamps) / statistics.gnss_error_time_s)
    lasting *= np.where(robots[:, None] == robots, 1.0, statistics.gnss_shared_share)
    return np.asarray(np.outer(sigmas, sigmas) * (lasting + np.eye(len(fixes))))
