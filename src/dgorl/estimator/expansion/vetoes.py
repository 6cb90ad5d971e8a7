"""The reasons for which the search does not merge robots that measure each other."""

from collections.abc import Iterable
from enum import Enum, auto

from dgorl.estimator.events import EventKind, report
from dgorl.estimator.store.segments import SegmentKey


class Veto(Enum):
    """The page on events in the manual explains each of these."""

    UNKNOWN_PATH_LOSS = auto()
    BEACON_MAY_FLIP = auto()
    AMBIGUOUS = auto()
    UNKNOWN_AISLE = auto()  # Only pickled events of version 0.10.0 have it.
    MAY_ROTATE = auto()
    POSE_CHANGED = auto()
    UNFIT = auto()
    HELD = auto()
    UNDETERMINED = auto()
    OTHER_OFFSETS = auto()
    OTHER_LEVELS = auto()


def report_veto(veto: Veto, keys: Iterable[SegmentKey], **numbers: float) -> None:
    """Report a veto against some segments, if there are any."""
    report(EventKind.VETO, keys, veto, **numbers)
