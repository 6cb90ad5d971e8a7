"""The one rule of independence: a witness does not count for a pose that has come from it, or that it follows.

A *source* is a robot whose own fixes support its pose. They cannot validate that pose, and neither can the peers that
have their poses from it. A source is *validated* by the walls, or by ranges that tie it to anchors or another source.
"""

from typing import NamedTuple

from dgorl.estimate import Witness
from dgorl.estimator.integrity.record import RANGES, PoseRecord, PoseRecords, Stance
from dgorl.estimator.integrity.tuning import INTEGRITY
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.tracking.fix_tests import Source


def find_sources(records: PoseRecords) -> set[SegmentKey]:
    """Return the robots whose own fixes support their poses."""
    return {key for key, record in records.records.items() if record.is_supported_by(Witness.FIXES)}


class Validation(NamedTuple):
    """Whether independent witnesses support the world frame, one robot's pose in it, and its peers' without it."""

    of_frame: bool = False
    of_pose: bool = False
    of_peers: bool = False


def validate(records: PoseRecords, key: SegmentKey, *, is_surveyed: bool) -> Validation:
    """Return what the validated sources and the surveyed beacons say about one robot and its team."""
    sound = {each for each in find_sources(records) if _is_sound(records[each])}
    linked = {each for each in sound if records[each].is_supported_by(*RANGES)}
    on_map = {each for each in sound if records[each].is_supported_by(Witness.WALLS)}
    validated = on_map | linked if is_surveyed or len(linked) > 1 else on_map
    ranges = records[key].stance_of(*RANGES)
    if key in validated:  # A carried robot's localizer may not notice that, but the ranges do.
        is_questioned = ranges > Stance.SILENT
        return Validation(True, not is_questioned, is_questioned or len(validated) > 1)
    of_frame = bool(validated) or is_surveyed
    return Validation(of_frame, of_frame and ranges is Stance.SUPPORTS, of_frame)


def follows_operator(source: Source, record: PoseRecord) -> bool:
    """Return whether a rejected localizer has only jumped to a pose that is held back. It gets such poses too."""
    operator = record.operator
    if operator is None or operator.stance is not Stance.REFUTES:
        return False
    return source.has_agreed and source.wrong_since >= operator.stamp - INTEGRITY.following_lead_s


def _is_sound(record: PoseRecord) -> bool:
    return not (record.is_unverified or record.is_doubted_by(Witness.WALLS) or record.is_doubted_by(*RANGES))
