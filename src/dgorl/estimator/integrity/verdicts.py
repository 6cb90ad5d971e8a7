"""The one table that maps the record of a world pose to its status, and to what is given up. The manual prints it."""

from typing import NamedTuple

from dgorl.estimate import Witness, WorldStatus
from dgorl.estimator.integrity.event_codes import Scope, WorldEvidence
from dgorl.estimator.integrity.life_cycle.losses import UrgentEvidence
from dgorl.estimator.integrity.life_cycle.robots import Evidence
from dgorl.estimator.integrity.record import RANGES, PoseRecord, PoseRecords, Stance
from dgorl.estimator.store.segments import SegmentKey


class Row(NamedTuple):
    """What follows if some ``witnesses`` take a ``stance`` on a pose. The manual shows the ``text``."""

    witnesses: tuple[Witness, ...]
    stance: Stance
    text: str
    status: WorldStatus | None = None
    """It is None if the pose is gone at once, or is not to blame."""
    scope: Scope | None = None
    is_patient: bool = False
    """Whether the scope is given up only once the finding has lasted for ``fix_patience``."""
    cause: WorldEvidence | None = None
    evidence: Evidence | UrgentEvidence | None = None
    """What the life cycle learns about a robot that loses its pose."""
    only_if_unverified: bool = False

    def applies_to(self, record: PoseRecord) -> bool:
        """Return whether the findings of these witnesses add up to exactly this stance."""
        is_excepted = self.only_if_unverified and not record.is_unverified
        return not is_excepted and record.stance_of(*self.witnesses) is self.stance


_FIXES = (Witness.FIXES,)
_WALLS = (Witness.WALLS,)
_GIVERS = (Witness.OPERATOR, Witness.FIXES)

TABLE = (
    Row(RANGES, Stance.REFUTES, "The ranges refute the robot's odometry.", WorldStatus.INCONSISTENT),
    Row(
        _WALLS,
        Stance.REFUTES,
        "The walls refute a pose that no fixes or anchors hold.",
        WorldStatus.NO_POSE,
        Scope.ROBOT,
        evidence=Evidence.CONTRADICTED,
    ),
    Row(
        _FIXES,
        Stance.REFUTES_FRAME,
        "Most sources of fixes refute the team's frame.",
        WorldStatus.FIX_DISPUTED,
        Scope.EVERYBODY,
        is_patient=True,
        cause=WorldEvidence.SOURCES_OBJECT,
    ),
    Row(
        _FIXES,
        Stance.REFUTES,
        "The robot's own fixes refute its pose, while no peer measures it. Distrusted fixes never win.",
        WorldStatus.FIX_DISPUTED,
        Scope.ROBOT,
        is_patient=True,
        evidence=Evidence.CONTRADICTED,
    ),
    Row(
        (Witness.OPERATOR,),
        Stance.REFUTES,
        "An operator refutes a pose that has independent evidence.",
        WorldStatus.POSE_DISPUTED,
    ),
    Row(_WALLS, Stance.REFUTES_FRAME, "The walls refute the fixes or anchors of the pose.", WorldStatus.MAP_DISPUTED),
    Row(RANGES, Stance.DOUBTS, "The ranges doubt a pose from a fix, restart or operator.", WorldStatus.UNCONFIRMED),
    Row(
        RANGES,
        Stance.SUPPORTS,
        "The ranges have only just begun to support a pose from a fix or a restart.",
        WorldStatus.UNCONFIRMED,
        only_if_unverified=True,
    ),
    Row(
        _FIXES,
        Stance.OUTVOTED,
        "The team outvotes the robot's fixes, or they have supported a wrong pose.",
        scope=Scope.SOURCE,
    ),
    Row(
        RANGES,
        Stance.REFUTES_FRAME,
        "The ranges refute most robots just as they leave their docks.",
        scope=Scope.EVERYBODY,
        cause=WorldEvidence.DOCKS_MISLED,
    ),
    Row(
        _FIXES,
        Stance.OVERRULES,
        "The ranges blame the only source, which the walls confirm, and the robot's pose has come from it.",
        scope=Scope.ROBOT,
        evidence=Evidence.UNSUPPORTED,
    ),
    Row(
        _FIXES,
        Stance.OUTDATES,
        "The pose is too uncertain to be merged with a component that has far better fixes.",
        scope=Scope.TRACKED,
        cause=WorldEvidence.DRIFTED,
    ),
    Row(
        _GIVERS,
        Stance.REPLACES,
        "An operator or a source replaces the pose, which says nothing about the peers.",
        scope=Scope.ROBOT,
        cause=WorldEvidence.POSE_MOVES_ROBOT,
        evidence=UrgentEvidence.RELOCATED,
    ),
    Row(
        _GIVERS,
        Stance.REPLACES_FRAME,
        "An operator or a source replaces the pose, and the ranges tie the peers to it.",
        scope=Scope.COMPONENT,
        cause=WorldEvidence.POSE_MOVES_COMPONENT,
    ),
)
"""The first row that applies and has a status gives the verdict. ``world.enforcement`` gives up the scope of each."""


def judge(record: PoseRecord) -> WorldStatus:
    """Return the status of a world pose, apart from its covariance."""
    if not record.findings:
        return WorldStatus.USABLE
    return next((row.status for row in TABLE if row.status and row.applies_to(record)), WorldStatus.USABLE)


def list_objections(record: PoseRecord) -> tuple[Witness, ...]:
    """Return the witnesses that doubt or refute a pose, the gravest first."""
    deciding = (witness for row in TABLE if row.status and row.applies_to(record) for witness in row.witnesses)
    return tuple(witness for witness in dict.fromkeys((*deciding, *Witness)) if record.is_doubted_by(witness))


def select_disputed(records: PoseRecords) -> set[SegmentKey]:
    """Return the robots whose world poses an operator or the walls refute."""
    refuting = (Witness.OPERATOR, Witness.WALLS)
    return {key for key, each in records.records.items() if max(map(each.stance_of, refuting)) >= Stance.REFUTES}
