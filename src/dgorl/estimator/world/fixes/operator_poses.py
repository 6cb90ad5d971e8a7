"""Finds the poses that an operator has set, and decides which of them are fused, replace the estimate, or wait."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from math import hypot
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl._core import rotate_covariance
from dgorl.estimator.events import EventKind, report
from dgorl.estimator.optimization.graph.component import Step
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.tuning import STORE
from dgorl.estimator.tracking.initiation.proposals import Admission, Origin
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.world.fixes.alignment import body_pose, propagate_fix
from dgorl.estimator.world.fixes.merging import with_covariance
from dgorl.estimator.world.fixes.support import find_healthy_sources
from dgorl.estimator.world.fixes.tuning import FIXES
from dgorl.estimator.world.frame import OperatorPose
from dgorl.estimator.world.walls.fit import measure_length, trace_back
from dgorl.estimator.world.walls.record import WallRecord
from dgorl.measurements import Fix
from dgorl.se2 import Array


class Ruling(NamedTuple):
    """What becomes of an operator's pose in one second. ``fix`` is the pose to apply."""

    admission: Admission
    fix: Fix
    spares_peers: bool = False
    """Whether a healthy source holds the poses of the robot's peers, so that they stay."""


class _Comparison(NamedTuple):
    """A robot's estimated and set poses (3,), each with the covariance (3, 3) of its right perturbation."""

    estimated: Array
    of_estimate: Array
    given: Array
    of_given: Array

    @property
    def has_heading(self) -> bool:
        return bool(self.of_estimate[2, 2] <= FIXES.heading_sigma_rad**2)

    @property
    def chi_square(self) -> float:
        error = se2.between(self.estimated, self.given)
        return float(error @ np.linalg.solve(self.of_estimate + self.of_given, error))


def find_operator_pose(step: Step, key: SegmentKey) -> Fix | None:
    """Return the operator's pose that takes effect in the last second, unless the robot has left it unseen.

    A pose from a gap applies where the odometry resumes. A robot that moves at both ends has driven through that gap.
    One end is no evidence, because some drivers are silent at rest.
    """
    view = step.view
    pose = view.operator_pose_on(key, step.now - 1.0, step.now)
    if pose is None or pose.stamp != key.begin:
        return pose
    earlier = [each for each in view.trajectories[key.robot].segments if each.key.begin < key.begin]
    if not earlier or earlier[-1].end < view.horizon(step.now):
        return pose
    waiting = view.fixes[key.robot].between(key.begin - STORE.start_delay_s, key.begin)
    unseen_s = key.begin - max(fix.stamp for fix in waiting if fix.by_operator)
    twists = earlier[-1].core.twist(key.begin), step.segments[key].core.last_twist(step.now)
    return None if all(_leaves_pose(twist, unseen_s) for twist in twists) else pose


def _leaves_pose(twist: tuple[float, float, float], seconds: float) -> bool:
    vx, vy, omega = twist
    return hypot(vx, vy) * seconds > FIXES.unseen_travel_m or abs(omega) * seconds > FIXES.unseen_turn_rad


def is_repetition(earlier: OperatorPose | None, fix: Fix) -> bool:
    """Return whether an operator insists, by setting about the same pose again."""
    if earlier is None or not (earlier.is_disputed or fix.stamp - earlier.fix.stamp <= FIXES.ignored_until_s):
        return False
    return _Comparison(*body_pose(earlier.fix, 0.0), *body_pose(fix, 0.0)).chi_square <= FIXES.repeating_chi_square


def rule_on_pose(
    step: Step, world: Track, key: SegmentKey, pose: OperatorPose, walls: Mapping[SegmentKey, WallRecord]
) -> Ruling:
    """Return what a new pose does to a robot of the track that has the world frame, at the time of ``step``."""
    fix = pose.fix
    numbers = {}
    admission = Admission.REPLACES
    witnesses = _Witnesses.of(step, world, key, walls, fix)
    if _has_sound_world_pose(world, key):
        compared = _compare(step, world, key, fix)
        if compared.has_heading:
            numbers = {"chi_square": compared.chi_square, "limit": FIXES.agreeing_chi_square}
        if compared.has_heading and compared.chi_square <= FIXES.agreeing_chi_square:
            admission = Admission.FUSED
        elif not compared.has_heading and (completed := _keep_position(compared, fix, step.now)) is not None:
            admission = Admission.GIVES_HEADING
            fix = completed
        elif witnesses.support_estimate and not pose.is_repeated:
            admission = Admission.DISPUTED
    report(EventKind.ADMISSION, [key], Origin.OPERATOR, admission, **numbers)
    return Ruling(admission, fix, witnesses.hold_peers)


def settle_dispute(
    step: Step, world: Track | None, key: SegmentKey, pose: OperatorPose, walls: Mapping[SegmentKey, WallRecord]
) -> Ruling:
    """Return what becomes of a disputed pose. ``world`` is the track with the world frame at the time of ``step``."""
    witnesses = _Witnesses(False, False, False)
    if world is not None and key in world.paths:
        witnesses = _Witnesses.of(step, world, key, walls, pose.fix)
    # A witness that fails only later says nothing for the pose that it has contradicted.
    has_estimate = world is not None and key in world.paths and key not in world.suspects
    is_opposed = has_estimate and witnesses.are_healthy
    admission = Admission.DISPUTED
    if not has_estimate and pose.travel_m <= FIXES.unseen_travel_m and not pose.has_turned:
        admission = Admission.REPLACES
    elif pose.travel_m > FIXES.settling_travel_m and (witnesses.support_estimate or not is_opposed):
        admission = Admission.DISMISSED
    if admission is not Admission.DISPUTED:
        report(EventKind.ADMISSION, [key], Origin.OPERATOR, admission, lasted_s=step.now - pose.fix.stamp)
    return Ruling(admission, replace(pose.fix, stamp=step.now), witnesses.hold_peers)


def add_travel(step: Step, key: SegmentKey, pose: OperatorPose) -> OperatorPose:
    """Return a disputed pose with the motion of the last second."""
    segment = step.segments[key]
    distance_m = measure_length(trace_back(segment, step.now - 1.0, step.now))
    has_turned = abs(segment.core.last_twist(step.now)[2]) > FIXES.unseen_turn_rad
    return pose._replace(travel_m=pose.travel_m + distance_m, has_turned=pose.has_turned or has_turned)


class _Witnesses(NamedTuple):
    """What the healthy sources and the surveyed beacons say about one robot and its team."""

    are_healthy: bool
    support_estimate: bool
    hold_peers: bool

    @classmethod
    def of(
        cls, step: Step, world: Track, key: SegmentKey, walls: Mapping[SegmentKey, WallRecord], pose: Fix
    ) -> _Witnesses:
        sources = find_healthy_sources(step, world, walls, pose)
        links = world.fix_tests.links[key]
        if key in sources:  # A carried robot's localizer may not notice that, but the ranges do.
            is_refuted = links.object_at(step.now)
            return cls(True, not is_refuted, is_refuted or len(sources) > 1)
        are_healthy = bool(sources) or world.fix_tests.is_surveyed
        return cls(are_healthy, are_healthy and links.is_agreed, are_healthy)


def _has_sound_world_pose(track: Track, key: SegmentKey) -> bool:
    """Return whether a robot has a world pose that is neither in doubt, nor only an operator's earlier attempt."""
    tests = track.fix_tests
    if key in track.suspects or tests.disputes(key):
        return False
    if key in tests.by_operator and not tests.pose_origins[key].has_moved and not tests.accepted:
        return False
    return key not in track.unconfirmed - tests.vouched_for


def _compare(step: Step, track: Track, key: SegmentKey, fix: Fix) -> _Comparison:
    component = with_covariance(step, track)
    assert component.covariance is not None
    first = 3 * component.segments.index(key)
    covariance = component.covariance[first : first + 3, first : first + 3]
    given = propagate_fix(step, component, key, fix)
    return _Comparison(component.sequences[key].poses[-1], covariance, given.pose, given.tangent)


def _keep_position(compared: _Comparison, fix: Fix, now: float) -> Fix | None:
    """Return the set heading with the product of both positions, unless these disagree."""
    of_estimate = rotate_covariance(compared.estimated[2], compared.of_estimate)[:2, :2]
    of_given = rotate_covariance(compared.given[2], compared.of_given)[:2, :2]
    shift = (compared.given - compared.estimated)[:2]
    information = np.linalg.inv(of_estimate + of_given)
    if shift @ information @ shift > FIXES.agreeing_chi_square:
        return None
    gain = of_estimate @ information
    x, y = (compared.estimated[:2] + gain @ shift).tolist()
    (xx, xy), (_, yy) = (gain @ of_given).tolist()
    covariance = xx, xy, 0.0, yy, 0.0, float(compared.of_given[2, 2])
    return Fix(fix.robot, now, x, y, float(compared.given[2]), covariance=covariance, by_operator=True)
