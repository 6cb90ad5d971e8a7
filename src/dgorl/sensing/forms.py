"""Compares the twists of an odometry source with its poses, and chooses the form that is right.

The form is changed only for a known defect: poses that are missing or that jump, and twists that are missing, have no
sign, are in degrees or are in the fixed frame. ``twist_doubt`` covers any other disagreement about a turn.
"""

from collections import Counter, deque
from collections.abc import Sequence
from dataclasses import dataclass, field
from enum import Enum, StrEnum
from math import inf
from statistics import median
from typing import NamedTuple

from dgorl import se2
from dgorl.findings import Code
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.gyro_check import CHECK


@dataclass(frozen=True)
class _Tuning:
    block_s: float = 1.0
    """The forms are compared over this time, so that a delay between them matters little."""
    tolerance: tuple[float, float] = (0.1, 0.2)
    tolerance_share: float = 0.25
    """The forms agree within these meters and radians, plus this fraction of the motion."""
    least_blocks: int = 2
    """This many blocks establish that the twists are good, or that they have a known defect."""
    unexplained_share: float = 0.25
    """Any other disagreement is reported once it has affected this fraction of the blocks with motion."""
    smallest_correction: float = 0.05
    """A correction exceeds this many meters or radians, plus the step that an inexact timestamp could add."""
    corrections: tuple[int, float] = (3, 30.0)
    """The twists replace the poses after this many corrections within this many seconds."""
    least_motion: tuple[float, float] = (0.1, 0.5)
    """The poses are unusable if they have never changed while the twists add up to these meters or radians."""
    least_compared_turn: float = 0.05
    largest_gyro_jitter: float = 0.15
    """The unit of the twists shows in a turn of these radians, or in rates that mostly change by this many rad/s."""


_TUNING = _Tuning()


class Form(StrEnum):
    """The two forms in which a source reports motion."""

    POSES = "poses"
    TWISTS = "twists"


class Defect(Enum):
    """What is wrong with one form: the symptom, the advice, and the form to use instead."""

    NO_POSES = "has poses that are missing or constant", "set `use: twists` in a map, or publish the pose", Form.TWISTS
    CORRECTED = (
        "has poses that jump, as after corrections by GPS or SLAM",
        "give continuous odometry, such as that of the frame `odom`, or set `use: twists` in a map",
        Form.TWISTS,
    )
    OTHER_AXIS = (
        "has poses that roll or pitch while its twists turn",
        "check that the driver writes the quaternion in the order x, y, z, w",
        Form.TWISTS,
    )
    NO_TWISTS = "has twists of zero while its poses change", "fill in the speed and the turn rate", Form.POSES
    UNSIGNED = "has a positive speed while its poses move backward", "give the speed with its sign", Form.POSES
    FIXED_FRAME = "has twists in the fixed frame of its poses", "give the twists in the robot's body frame", Form.POSES
    DEGREES = "has turn rates in degrees per second", "give the twist's turn rate in rad/s", Form.POSES
    UNEXPLAINED = (
        "has twists that contradict its poses",
        "check the units and signs of both, and remove the wrong one",
        None,
    )

    def fault(self, robot: str, since: float, used: Form) -> SensorFault:
        """Return the fault of a robot whose odometry has had this defect from ``since`` seconds on."""
        symptom, advice, _ = self.value
        return SensorFault(robot, "odometry", since, symptom, f"its {used} are used", advice, Code.ODOMETRY_FORM)


class PoseChange(NamedTuple):
    """The motion between two poses, from ``start`` to ``end`` in seconds.

    ``chord`` is x + iy in meters in the frame of the first pose, and ``moved`` is the same in the fixed frame.
    ``twists`` are those that were reported with the two poses.
    """

    start: float
    end: float
    chord: complex
    turn: float
    moved: complex
    twists: tuple[Sequence[float], Sequence[float]] | None

    @property
    def by_twist(self) -> tuple[complex, float] | None:
        """The chord and the turn according to the mean of the two twists."""
        if self.twists is None:
            return None
        a, b = self.twists
        velocity = (_velocity(a) + _velocity(b)) / 2
        x, y, turn = se2.arc((velocity.real, velocity.imag, (a[-1] + b[-1]) / 2), self.end - self.start)
        return complex(x, y), turn


@dataclass
class _Block:
    """Sums over consecutive steps. ``fixed`` is what the twists add up to if they are in the fixed frame."""

    start: float
    chord: complex = 0j
    unsigned: complex = 0j
    moved: complex = 0j
    turn: float = 0.0
    twist_chord: complex = 0j
    fixed: complex = 0j
    twist_turn: float = 0.0
    jitters: list[float] = field(default_factory=list)
    """The changes of the twists' turn rate in rad/s, and those of the poses' below."""
    pose_jitters: list[float] = field(default_factory=list)

    @property
    def is_in_degrees(self) -> bool:
        """Whether the twists turn or jitter about 57 times as much as the poses. A straight shows only jitter."""
        low, high = CHECK.degree_ratios
        if abs(self.turn) > _TUNING.least_compared_turn and low < self.twist_turn / self.turn < high:
            return True
        jitter = median(self.jitters) if len(self.jitters) > 3 else 0.0
        return jitter > _TUNING.largest_gyro_jitter and jitter > low * median(self.pose_jitters)


class FormCheck:
    """Chooses between the poses and the twists of one source, beginning with ``form``."""

    def __init__(self, form: Form) -> None:
        self.form = self._first = form
        self.has_switched = False
        self._found: tuple[Defect, float] | None = None
        self._block: _Block | None = None
        self._blocks: Counter[Defect | None] = Counter()
        self._since: dict[Defect, float] = {}
        self._corrections: deque[float] = deque(maxlen=_TUNING.corrections[0])
        self._first_pose: Sequence[float] | None = None
        self._turn_rate = 0.0
        self._unseen = [0j, 0j]
        """The travel and the turn that the twists reported, or infinity once that part of the pose has changed."""

    @property
    def trusts_twists(self) -> bool:
        """Whether the twists have agreed with the poses, and have shown no defect."""
        has_defect = any(d and d.value[2] is Form.POSES and n >= _TUNING.least_blocks for d, n in self._blocks.items())
        return self._blocks[None] > (1 - _TUNING.unexplained_share) * self._blocks.total() and not has_defect

    @property
    def trusts_poses(self) -> bool:
        """Whether the poses have agreed with the twists, and have never jumped."""
        return self.trusts_twists and self._found is None and not self._corrections

    @property
    def has_known_defect(self) -> bool:
        """Whether it is settled which form is wrong."""
        return self._found is not None and self._found[0] is not Defect.UNEXPLAINED

    def faults(self, robot: str) -> list[SensorFault]:
        """Return the defect that changed the form, or that may affect the form in use."""
        if self._found is None or (self.form is self._first and self._found[0] is not Defect.UNEXPLAINED):
            return []
        defect, since = self._found
        return [defect.fault(robot, since, self.form)]

    def watch_poses(self, stamp: float, duration: float, pose: Sequence[float] | None, twist: Sequence[float]) -> None:
        """Take each sample, to find a position or a heading that is never filled in."""
        first = self._first_pose = self._first_pose or pose
        self._since.setdefault(Defect.NO_POSES, stamp)
        for k, (rate, part) in enumerate(((_velocity(twist), slice(0, 2)), (twist[-1], slice(2, 3)))):
            if pose is not None and first is not None and pose[part] != first[part]:
                self._unseen[k] = inf
            self._unseen[k] += rate * duration
            is_known_unit = k == 0 or self._blocks[Defect.DEGREES] < _TUNING.least_blocks
            if is_known_unit and _TUNING.least_motion[k] < abs(self._unseen[k]) < inf:
                self._choose(Defect.NO_POSES)
        if self._found and self._found[0] is Defect.NO_POSES and min(map(abs, self._unseen)) == inf:
            self._found, self.form = None, self._first  # The poses only began late.

    def is_sudden(self, before: PoseChange, step: PoseChange) -> bool:
        """Return whether the poses depart from the twists much more, or much less, than in another step."""
        if step.twists is None or (own := step.by_twist) is None or (other := before.by_twist) is None:
            return False
        (a, b), duration = step.twists, step.end - step.start
        changes = abs(_velocity(a) - _velocity(b)), abs(a[-1] - b[-1])
        differences = (step.chord - own[0]) - (before.chord - other[0]), (step.turn - own[1]) - (before.turn - other[1])
        return any(
            min(abs(difference), abs(mine - theirs)) > _TUNING.smallest_correction + abs(expected) + change * duration
            for difference, mine, theirs, expected, change in zip(
                differences, (step.chord, step.turn), (before.chord, before.turn), own, changes, strict=True
            )
        )

    def is_correction(self, before: PoseChange, step: PoseChange, following: PoseChange) -> bool:
        """Return whether the pose jumped in one step, while the twists and the steps on both sides did not."""
        if not (self.is_sudden(before, step) and self.is_sudden(following, step)):
            return False
        self._since.setdefault(Defect.CORRECTED, step.start)
        self._corrections.append(step.start)
        count, within_s = _TUNING.corrections
        if self.trusts_twists and len(self._corrections) == count and step.start - self._corrections[0] < within_s:
            self._choose(Defect.CORRECTED)
        return True

    def compare(self, step: PoseChange) -> None:
        """Take a step that is not a jump."""
        if step.twists is None or (by_twist := step.by_twist) is None:
            return
        block = self._block = self._block or _Block(step.start)
        lateral = 1j * (len(step.twists[0]) == 3)  # A twist without a sideways speed says nothing about it.
        block.chord += step.chord.real + lateral * step.chord.imag
        block.unsigned += abs(step.chord.real) + lateral * step.chord.imag
        block.moved += step.moved.real + lateral * step.moved.imag
        block.turn += step.turn
        block.twist_chord += by_twist[0].real + lateral * by_twist[0].imag
        block.fixed += sum(map(_velocity, step.twists)) / 2 * (step.end - step.start)
        block.twist_turn += by_twist[1]
        rate = step.turn / (step.end - step.start)
        block.jitters.append(abs(step.twists[1][-1] - step.twists[0][-1]))
        block.pose_jitters.append(abs(rate - self._turn_rate))
        self._turn_rate = rate
        if step.end - block.start >= _TUNING.block_s - 1e-3:
            self._block = None
            self._judge(block)

    def _judge(self, block: _Block) -> None:
        travel, turn = max(abs(block.unsigned), abs(block.twist_chord)), max(abs(block.turn), abs(block.twist_turn))
        if not (block.moved or block.turn) or (travel < _TUNING.tolerance[0] and turn < _TUNING.tolerance[1]):
            return
        allowed = _TUNING.tolerance[0] + _TUNING.tolerance_share * travel
        error = abs(block.chord - block.twist_chord)
        turns_agree = abs(block.turn - block.twist_turn) < _TUNING.tolerance[1] + _TUNING.tolerance_share * turn
        defect: Defect | None = Defect.UNEXPLAINED
        if block.is_in_degrees:
            defect = Defect.DEGREES
        elif error < allowed and turns_agree:
            if not (block.twist_chord or block.twist_turn):
                return  # Twists that are never filled in fit a small motion too.
            defect = None
        elif not (block.twist_chord if turns_agree else block.twist_turn):
            defect = Defect.NO_TWISTS
        elif turns_agree and abs(block.unsigned - block.twist_chord) < min(allowed, error / 3):
            defect = Defect.UNSIGNED
        elif turns_agree and abs(block.moved - block.fixed) < min(allowed, error / 3):
            defect = Defect.FIXED_FRAME
        self._blocks[defect] += 1
        if defect is None:
            return
        self._since.setdefault(defect, block.start)
        if defect is Defect.UNEXPLAINED:
            needed = max(3 * _TUNING.least_blocks, _TUNING.unexplained_share * self._blocks.total())
        else:  # Among many contradictions, a few fit a known defect by chance.
            needed = _TUNING.least_blocks + self._blocks[Defect.UNEXPLAINED]
        if self._blocks[defect] >= needed:
            self._choose(defect)

    def _choose(self, defect: Defect) -> None:
        form = defect.value[2]
        if form is None and (self._found is not None or self.form is Form.POSES):
            return
        if self._found is not None and self._found[0] is Defect.NO_POSES and defect is not Defect.DEGREES:
            return
        if form is not None and self._found is not None and self._found[0].value[2] is form:
            defect = max(self._found[0], defect, key=lambda each: self._blocks[each])
        self._found = defect, self._since[defect]
        self.has_switched |= form not in (None, self.form)
        self.form = form or self.form


def _velocity(twist: Sequence[float]) -> complex:
    return complex(twist[0], twist[1] if len(twist) == 3 else 0.0)
