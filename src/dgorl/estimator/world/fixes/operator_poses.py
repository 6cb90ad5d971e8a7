"""Finds the poses that an operator has set, and decides which of them are fused, replace the estimate, or wait."""

from dataclasses import replace
from math import hypot
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl._core import rotate_covariance
from dgorl.estimate import Witness, WorldStatus
from dgorl.estimator.events import EventKind, report
from dgorl.estimator.integrity.independence import Validation, find_sources, validate
from dgorl.estimator.integrity.record import OperatorPose, PoseFinding, PoseRecord, PoseRecords, Stance
from dgorl.estimator.integrity.verdicts import judge
from dgorl.estimator.integrity.witnesses import hear_track
from dgorl.estimator.optimization.graph.component import Step
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.standstill import is_stationary
from dgorl.estimator.store.tuning import STORE
from dgorl.estimator.tracking.initiation.proposals import Initiation, Origin
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.world.fixes.alignment import body_pose, propagate_fix
from dgorl.estimator.world.fixes.merging import with_covariance
from dgorl.estimator.world.fixes.tuning import FIXES
from dgorl.measurements import Fix
from dgorl.se2 import Array


class Ruling(NamedTuple):
    """What becomes of an operator's ``pose`` in one second. ``fix`` is the pose to apply."""

    initiation: Initiation
    pose: OperatorPose
    fix: Fix
    spares_peers: bool = False
    """Whether the poses of the robot's peers are validated without it, so that they stay."""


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


def note_pose(record: PoseRecord, fix: Fix) -> PoseRecord:
    """Return a record with a new pose from an operator, which contradicts the estimate until it is ruled on."""
    pose = OperatorPose(fix, _is_repetition(record.operator, fix))
    return record.without(Witness.OPERATOR).adding(PoseFinding(Witness.OPERATOR, Stance.REFUTES, fix.stamp, pose=pose))


def note_ruling(record: PoseRecord, ruling: Ruling) -> PoseRecord:
    """Return a record after the ruling on an operator's pose."""
    rest = record.without(Witness.OPERATOR)
    if ruling.initiation is Initiation.DISMISSED:
        return rest
    if ruling.initiation is Initiation.DISPUTED:
        assert record.operator is not None
        return rest.adding(record.operator._replace(pose=ruling.pose))
    return rest.adding(PoseFinding(Witness.OPERATOR, Stance.SUPPORTS, ruling.pose.fix.stamp, pose=ruling.pose))


def _is_repetition(earlier: PoseFinding | None, fix: Fix) -> bool:
    """Return whether an operator insists, by setting about the same pose again."""
    if earlier is None or earlier.pose is None:
        return False
    if earlier.stance is Stance.SUPPORTS and fix.stamp - earlier.stamp > FIXES.ignored_until_s:
        return False
    compared = _Comparison(*body_pose(earlier.pose.fix, 0.0), *body_pose(fix, 0.0))
    return compared.chi_square <= FIXES.repeating_chi_square


def rule_on_pose(step: Step, world: Track | None, key: SegmentKey, records: PoseRecords) -> Ruling:
    """Return what a robot's new pose does. ``world`` is the track that has its estimate at the time of ``step``."""
    pose = _pose_of(records[key])
    if world is None:
        return Ruling(Initiation.REPLACES, pose, pose.fix)
    records = hear_track(records, world)
    fix = pose.fix
    numbers = {}
    initiation = Initiation.REPLACES
    validation = validate(records, key, is_surveyed=world.fix_tests.is_surveyed)
    is_usable = judge(records[key].without(Witness.OPERATOR)) is WorldStatus.USABLE
    if is_usable and not _is_only_attempt(world, key, records):
        compared = _compare(step, world, key, fix)
        if compared.has_heading:
            numbers = {"chi_square": compared.chi_square, "limit": FIXES.agreeing_chi_square}
        if compared.has_heading and compared.chi_square <= FIXES.agreeing_chi_square:
            initiation = Initiation.FUSED
        elif not compared.has_heading and (completed := _keep_position(compared, fix, step.now)) is not None:
            initiation = Initiation.GIVES_HEADING
            fix = completed
        elif not pose.is_repeated and (validation.of_pose or _is_under_way(step, world, key, records)):
            initiation = Initiation.DISPUTED
    report(EventKind.INITIATION, [key], Origin.OPERATOR, initiation, **numbers)
    return Ruling(initiation, pose, fix, validation.of_peers)


def settle_dispute(step: Step, world: Track | None, key: SegmentKey, records: PoseRecords) -> Ruling:
    """Return what becomes of a disputed pose. ``world`` is the track that has the estimate at the time of ``step``."""
    disputed = records[key].operator
    assert disputed is not None
    segment = step.segments[key]
    travel_m = records.travel_since(disputed, segment, step.now)
    pose = _pose_of(records[key])
    if abs(segment.core.last_twist(step.now)[2]) > FIXES.unseen_turn_rad:
        pose = pose._replace(has_turned=True)
    validation = Validation()
    if world is not None:
        validation = validate(hear_track(records, world), key, is_surveyed=world.fix_tests.is_surveyed)
    # A witness that fails only later says nothing for the pose that it has contradicted.
    has_estimate = world is not None and key not in world.suspects
    is_opposed = has_estimate and validation.of_frame and not validation.of_pose
    initiation = Initiation.DISPUTED
    if not has_estimate and travel_m <= FIXES.unseen_travel_m and not pose.has_turned:
        initiation = Initiation.REPLACES
        pose = OperatorPose(replace(pose.fix, stamp=step.now))
    elif travel_m > FIXES.settling_travel_m and not is_opposed:
        initiation = Initiation.DISMISSED
    if initiation is not Initiation.DISPUTED:
        report(EventKind.INITIATION, [key], Origin.OPERATOR, initiation, lasted_s=step.now - disputed.stamp)
    return Ruling(initiation, pose, pose.fix, validation.of_peers)


def _pose_of(record: PoseRecord) -> OperatorPose:
    assert record.operator is not None
    assert record.operator.pose is not None
    return record.operator.pose


def _is_only_attempt(track: Track, key: SegmentKey, records: PoseRecords) -> bool:
    """Return whether nothing has tested a robot's pose since a fix, a restart or an operator has given it."""
    tests = track.fix_tests
    is_operators = key in tests.by_operator and not tests.pose_origins[key].has_moved and not tests.accepted
    return is_operators or records[key].is_unverified


def _is_under_way(step: Step, track: Track, key: SegmentKey, records: PoseRecords) -> bool:
    """Return whether a robot drives on a pose that its ranges could validate, unless obstacles block them for now.

    That takes anchors, or two robots with poses of their own. An operator's earlier pose of this robot is one.
    """
    tests = track.fix_tests
    has_witness = tests.is_surveyed or len(find_sources(records) | (tests.by_operator & {key})) > 1
    is_measured = key in tests.links and tests.links[key].is_measured_at(step.now)
    return has_witness and is_measured and not is_stationary(step.segments[key], step.now - 1.0, step.now)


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
