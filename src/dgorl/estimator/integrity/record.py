"""The record of the evidence on each world pose, and the one rule by which that evidence expires.

A finding counts until the pose jumps, or until the robot has traveled so far that its odometry could have changed the
answer. A parked robot keeps its findings.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from enum import IntEnum
from math import inf
from typing import NamedTuple

from dgorl.estimate import Witness
from dgorl.estimator.integrity.tuning import INTEGRITY
from dgorl.estimator.store.segments import Segment, SegmentKey
from dgorl.estimator.store.standstill import measure_travel
from dgorl.measurements import Fix

RANGES = (Witness.ANCHORS, Witness.PEERS)


class Stance(IntEnum):
    """What a witness says about a world pose. Those above ``SILENT`` contradict it, and add up to ``REFUTES``."""

    SUPPORTS = -1
    SILENT = 0
    QUESTIONS = 1
    """It may have another cause, as one wall crossing may be an open door. Any support outweighs it."""
    DOUBTS = 2
    REFUTES = 3
    REFUTES_FRAME = 4
    """It refutes the source of the pose too, so a new search would only find the same pose again."""
    OUTVOTED = 5
    """It has been shown to be wrong itself."""
    OVERRULES = 6
    """It is validated, and the pose that has come from it contradicts it."""
    OUTDATES = 7
    """It gives the world frame to another component, far more accurately."""
    REPLACES = 8
    """It gives the robot another pose."""
    REPLACES_FRAME = 9
    """It gives the robot another pose, with which its component moves."""


class OperatorPose(NamedTuple):
    """A pose that an operator has set. Once it is applied, its timestamp is the time of that."""

    fix: Fix
    is_repeated: bool = False
    """Whether the operator has insisted on it by setting it twice."""
    has_turned: bool = False
    """Whether the robot has turned while the pose was held back."""


class PoseFinding(NamedTuple):
    """What one witness has found at ``stamp`` seconds. ``travel_m`` is the travel from then to a checkpoint."""

    witness: Witness
    stance: Stance
    stamp: float
    travel_m: float = 0.0
    place: complex | None = None
    """Where the robot's path has crossed a wall, as x + iy in meters."""
    pose: OperatorPose | None = None
    culprits: tuple[str, ...] = ()
    """The robots whose fixes refute the frame."""
    lasted_s: float = 0.0
    """For how long the witness has kept contradicting the pose."""

    @property
    def reach_m(self) -> float:
        """The travel after which it expires."""
        if self.stance is not Stance.SUPPORTS:
            return INTEGRITY.contradiction_reach_m
        return INTEGRITY.fix_reach_m if self.witness is Witness.FIXES else INTEGRITY.support_reach_m


class PoseRecord(NamedTuple):
    """The findings that count for one robot's world pose, oldest first."""

    findings: tuple[PoseFinding, ...] = ()
    is_unverified: bool = False
    """Whether the pose has come from a fix or a restart, and the ranges have not agreed with it for long enough."""

    def by(self, *witnesses: Witness) -> list[PoseFinding]:
        """Return the findings of some witnesses."""
        return [each for each in self.findings if each.witness in witnesses]

    def stance_of(self, *witnesses: Witness) -> Stance:
        """Return what the findings of some witnesses add up to."""
        stances = [each.stance for each in self.findings if each.witness in witnesses]
        against = [each for each in stances if each > Stance.SILENT]
        total = Stance(max([min(sum(against), Stance.REFUTES), *against]))
        return Stance.SUPPORTS if total < Stance.DOUBTS and Stance.SUPPORTS in stances else total

    def gravest(self, *witnesses: Witness) -> PoseFinding:
        """Return the gravest finding of some witnesses, who must have one."""
        return max(self.by(*witnesses), key=lambda each: each.stance)

    def is_supported_by(self, *witnesses: Witness) -> bool:
        """Return whether some witnesses together support the pose."""
        return self.stance_of(*witnesses) is Stance.SUPPORTS

    def is_doubted_by(self, *witnesses: Witness) -> bool:
        """Return whether some witnesses together doubt or refute the pose."""
        return self.stance_of(*witnesses) >= Stance.DOUBTS

    @property
    def operator(self) -> PoseFinding | None:
        """The finding of the last pose that an operator has set. It refutes the estimate while it is held back."""
        return next(iter(self.by(Witness.OPERATOR)), None)

    def without(self, witness: Witness, stance: Stance | None = None) -> PoseRecord:
        """Return the record without the findings of a witness, or only without those of one ``stance``."""
        kept = (each for each in self.findings if each.witness is not witness or stance not in (None, each.stance))
        return PoseRecord(tuple(kept), self.is_unverified)

    def adding(self, *findings: PoseFinding) -> PoseRecord:
        """Return the record with further findings."""
        return PoseRecord((*self.findings, *findings), self.is_unverified)


_EMPTY = PoseRecord()


def record_for(keys: Iterable[SegmentKey], finding: PoseFinding) -> dict[SegmentKey, PoseRecord]:
    """Return for each of some robots a record with one finding."""
    return dict.fromkeys(keys, PoseRecord((finding,)))


@dataclass(frozen=True)
class PoseRecords:
    """The record of each robot's segment. The travel in them counts up to the checkpoint at ``stamp`` seconds."""

    stamp: float = -inf
    records: Mapping[SegmentKey, PoseRecord] = field(default_factory=dict)

    def __getitem__(self, key: SegmentKey) -> PoseRecord:
        return self.records.get(key, _EMPTY)

    def updated(self, records: Mapping[SegmentKey, PoseRecord]) -> PoseRecords:
        """Return the records with some of them replaced."""
        return PoseRecords(self.stamp, {**self.records, **records})

    def travel_since(self, finding: PoseFinding, segment: Segment, now: float) -> float:
        """Return how far a robot has traveled from a finding to ``now`` seconds, in meters."""
        return finding.travel_m + measure_travel(segment, max(finding.stamp, self.stamp), now)

    def expire(self, segment: Segment, now: float, *, has_jumped: bool) -> PoseRecord:
        """Return what still counts of a robot's record at the next checkpoint. Its pose may have jumped in between."""
        record = self[segment.key]
        of_this_pose = (each for each in record.findings if not has_jumped or each.stamp > self.stamp)
        aged = (each._replace(travel_m=self.travel_since(each, segment, now)) for each in of_this_pose)
        return record._replace(findings=tuple(each for each in aged if each.travel_m <= each.reach_m))
