"""Replaces a world pose at once, by an operator's or by a correction before the robot has moved."""

from collections.abc import Callable, Collection, Sequence, Set
from math import hypot

from dgorl import se2
from dgorl.estimate import Witness
from dgorl.estimator.formation.contacts import recent_contacts
from dgorl.estimator.integrity.record import PoseFinding, Stance, record_for
from dgorl.estimator.optimization.graph.component import Step
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.standstill import is_stationary
from dgorl.estimator.tracking.fix_tests import PoseOrigin
from dgorl.estimator.tracking.track import Track
from dgorl.estimator.world.enforcement import WorldPoses, enforce
from dgorl.estimator.world.fixes.alignment import fix_sigma
from dgorl.estimator.world.fixes.merging import merge_at_fix, with_covariance
from dgorl.estimator.world.fixes.tuning import FIXES
from dgorl.estimator.world.frame_record import find_track_of
from dgorl.measurements import Fix

Follow = Callable[[Track], Track]
"""Brings a track to the time of the step."""


def find_correction(
    step: Step, tracks: Sequence[Track], key: SegmentKey, distrusted: Collection[str], follow: Follow
) -> Fix | None:
    """Return the fix of the last second with which a source takes back the pose that it gave to a parked robot.

    No travel has confirmed that pose, which may be a localizer's default. The ranges may already have refuted it.
    """
    own = find_track_of(tracks, key)
    if not (_rests_on_source(own, key) if own else key.robot in distrusted):
        return None
    since = step.view.horizon(step.now)
    poses = [fix for fix in step.view.fixes_on(key, since, step.now) if fix.theta is not None]
    if len(poses) < 2 or poses[-1].stamp <= step.now - 1.0 or not _has_stepped(*poses[-2:]):
        return None
    is_parked = _rests_on_source(follow(own), key) if own else is_stationary(step.segments[key], since, step.now)
    return poses[-1] if is_parked else None


def relocate(
    step: Step,
    before: WorldPoses,
    key: SegmentKey,
    fix: Fix,
    confirmed: Set[SegmentKey],
    follow: Follow,
    *,
    spares_peers: bool = False,
) -> WorldPoses:
    """Give a robot the world pose of a fix. Its component moves with it, unless its pose in there is in doubt.

    ``confirmed`` holds the robots whose relative poses the ranges have confirmed. With ``spares_peers``, the robot
    moves alone in any case. Raises Undetermined if the tracker fails.
    """
    followed = [follow(track) if key in track.paths or track.component.has_world else track for track in before.tracks]
    own = find_track_of(followed, key)
    is_alone = own is None or spares_peers or _moves_alone(step, own, key, confirmed)
    witness = Witness.OPERATOR if fix.by_operator else Witness.FIXES
    finding = PoseFinding(witness, Stance.REPLACES if is_alone else Stance.REPLACES_FRAME, fix.stamp)
    rest = enforce(before._replace(tracks=followed), record_for([key], finding), step)
    moving = find_track_of(rest.tracks, key)
    staying = find_track_of(rest.tracks, WORLD_KEY)
    others = (track for track in rest.tracks if track not in (moving, staying))
    return rest._replace(tracks=[*others, merge_at_fix(step, moving, staying, key, fix)])


def _rests_on_source(track: Track, key: SegmentKey) -> bool:
    pose_origin = track.fix_tests.pose_origins.get(key)
    return pose_origin == PoseOrigin(by_operator=False, has_moved=False, was_off=False)


def _has_stepped(before: Fix, after: Fix) -> bool:
    """Return whether two poses differ by more than their noise, and by enough to make one of them wrong."""
    assert before.theta is not None
    assert after.theta is not None
    statistics = STATISTICS.filter
    least_m = max(statistics.wrong_fix_m, FIXES.correction_sigmas * fix_sigma(after))
    least_rad = max(statistics.wrong_fix_rad, FIXES.correction_sigmas * after.full_covariance[-1] ** 0.5)
    has_turned = abs(se2.wrap(after.theta - before.theta)) > least_rad
    return bool(has_turned) or hypot(after.x - before.x, after.y - before.y) > least_m


def _moves_alone(step: Step, track: Track, key: SegmentKey, confirmed: Set[SegmentKey]) -> bool:
    """Return whether a robot's new world pose says nothing about those of the other members of its track."""
    keys = track.component.segments
    if len(keys) == 1:
        return False
    if key in track.unverified or key in track.suspects or any(role.is_surveyed for role in track.model.roles):
        return True
    covariance = with_covariance(step, track.without_world() or track).covariance
    assert covariance is not None
    if covariance.diagonal()[3 * keys.index(key) + 2] > FIXES.heading_sigma_rad**2:
        return True
    tests = track.fix_tests
    if not {*tests.pose_origins, *(each.key for each in tests.accepted)} - {key}:
        return False
    rests_on_fix = key in tests.pose_origins and not tests.pose_origins[key].has_moved and key not in confirmed
    return rests_on_fix or not any(key in pair for pair in recent_contacts(step.view, step.now))
