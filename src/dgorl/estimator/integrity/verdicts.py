"""The one table that maps the record of a world pose to its status. The manual prints it."""

from __future__ import annotations

from typing import NamedTuple

from dgorl.estimate import Witness, WorldStatus
from dgorl.estimator.integrity.record import RANGES, PoseRecord, PoseRecords, Stance
from dgorl.estimator.store.segments import SegmentKey


class Row(NamedTuple):
    """The ``status`` of a pose on which some ``witnesses`` take a ``stance``."""

    witnesses: tuple[Witness, ...]
    stance: Stance
    status: WorldStatus
    only_if_unverified: bool = False

    def applies_to(self, record: PoseRecord) -> bool:
        """Return whether the findings of these witnesses add up to exactly this stance."""
        is_excepted = self.only_if_unverified and not record.is_unverified
        return not is_excepted and record.stance_of(*self.witnesses) is self.stance


TABLE = (
    Row(RANGES, Stance.REFUTES, WorldStatus.INCONSISTENT),
    Row((Witness.WALLS,), Stance.REFUTES, WorldStatus.NO_POSE),
    Row((Witness.FIXES,), Stance.REFUTES_FRAME, WorldStatus.FIX_DISPUTED),
    Row((Witness.FIXES,), Stance.REFUTES, WorldStatus.FIX_DISPUTED),
    Row((Witness.OPERATOR,), Stance.REFUTES, WorldStatus.POSE_DISPUTED),
    Row((Witness.WALLS,), Stance.REFUTES_FRAME, WorldStatus.MAP_DISPUTED),
    Row(RANGES, Stance.DOUBTS, WorldStatus.UNCONFIRMED),
    Row(RANGES, Stance.SUPPORTS, WorldStatus.UNCONFIRMED, only_if_unverified=True),
)
"""The first row that applies decides, and a pose without any is usable. One with ``NO_POSE`` is withdrawn."""


def judge(record: PoseRecord) -> WorldStatus:
    """Return the status of a world pose, apart from its covariance."""
    if not record.findings:
        return WorldStatus.USABLE
    return next((row.status for row in TABLE if row.applies_to(record)), WorldStatus.USABLE)


def list_objections(record: PoseRecord) -> tuple[Witness, ...]:
    """Return the witnesses that doubt or refute a pose, the gravest first."""
    deciding = (witness for row in TABLE if row.applies_to(record) for witness in row.witnesses)
    return tuple(witness for witness in dict.fromkeys((*deciding, *Witness)) if record.is_doubted_by(witness))


def select_disputed(records: PoseRecords) -> set[SegmentKey]:
    """Return the robots whose world poses an operator or the walls refute."""
    refuting = (Witness.OPERATOR, Witness.WALLS)
    return {key for key, each in records.records.items() if max(map(each.stance_of, refuting)) >= Stance.REFUTES}
