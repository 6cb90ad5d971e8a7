"""What each piece of evidence costs a robot, and the one function that takes its poses for that."""

from collections.abc import Iterable, Mapping, Sequence, Set
from enum import Enum, auto
from typing import NamedTuple

from dgorl.estimator.events import EventKind, report
from dgorl.estimator.integrity.life_cycle.robots import Evidence
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.tracking.track import Track


class UrgentEvidence(Enum):
    """What costs a pose between two checkpoints. Unless the robot has a new pose by the next one, it has ``LEFT``."""

    HAS_DRIVEN = auto()
    """It drove while it seemed to be switched off."""
    RELOCATED = auto()
    """An operator or its source of fixes gives it another pose."""
    UNDETERMINED = auto()
    """Absurd measurements have exceeded the tracker's precision."""


class Loss(NamedTuple):
    """What goes with a robot, apart from its tracked pose."""

    hypotheses: bool = False
    """Every hypothesis set that contains it. Otherwise the sets only lose the robot."""
    conclusions: bool = False
    """Its recent odometry faults and its odometry noise, which may only have excused a wrong pose."""
    calibration: bool = False
    dead_reckoned_pose: bool = False
    tracked_parameters: bool = True
    """The states of its calibration in the track. They stay only if it returns to that track at once."""


LOSSES: Mapping[Evidence | UrgentEvidence, Loss] = {
    Evidence.IGNORED: Loss(dead_reckoned_pose=True),
    Evidence.LEFT: Loss(hypotheses=True),
    Evidence.UNSUPPORTED: Loss(hypotheses=True, conclusions=True),
    Evidence.CONTRADICTED: Loss(hypotheses=True, conclusions=True, calibration=True),
    Evidence.FAULT_LASTS: Loss(hypotheses=True, conclusions=True, calibration=True, dead_reckoned_pose=True),
    UrgentEvidence.HAS_DRIVEN: Loss(),
    UrgentEvidence.RELOCATED: Loss(dead_reckoned_pose=True, tracked_parameters=False),
    UrgentEvidence.UNDETERMINED: Loss(),
}


class Poses(NamedTuple):
    """The ``tracks`` of the components, and the ``coasting`` ones with the dead-reckoned poses."""

    tracks: Sequence[Track]
    coasting: Sequence[Track] = ()


def remove_poses(
    before: Poses, keys: Set[SegmentKey], evidence: Evidence | UrgentEvidence, /, **numbers: float
) -> Poses:
    """Return the poses that remain after some evidence against these segments, and report it with its ``numbers``."""
    report(EventKind.REMOVAL, keys, evidence, **numbers)
    loss = LOSSES[evidence]
    tracks = without_members(before.tracks, keys, keeps_calibration=not loss.tracked_parameters)
    return Poses(tracks, without_members(before.coasting, keys) if loss.dead_reckoned_pose else before.coasting)


def without_members(
    tracks: Iterable[Track], keys: Set[SegmentKey], *, keeps_calibration: bool = False
) -> tuple[Track, ...]:
    """Return the tracks that still have two members without these segments."""
    kept = (each.without(keys & set(each.component.segments), keeps_calibration=keeps_calibration) for each in tracks)
    return tuple(filter(None, kept))
