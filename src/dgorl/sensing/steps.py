"""Turns one robot's poses and twists into odometry, one sample at a time. Every reader and the ROS 2 node use it."""

import cmath
from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from math import ceil, inf, remainder, tau, ulp
from statistics import median
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl.measurements import LONGEST, Displacement, Movement, Odometry
from dgorl.se2 import Array
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.forms import Defect, Form, FormCheck, PoseChange
from dgorl.sensing.measurement_arrays import odometry_from_columns
from dgorl.sensing.screening import PoseScreen, PoseVerdict
from dgorl.sensing.twist_doubt import TwistDoubt

MAX_TWIST_HOLD_S = 1.1
"""A twist applies until the next one if that follows within this many seconds."""
MAX_STEP_S = 0.1
"""A twist that lasts longer is split into steps of this length, because a replay receives a step only when it ends."""
THINNED_S = 0.05
"""The shortest duration of a summed step. A rate of 20 Hz captures a robot's path well enough."""
LONGEST_FREEZE_S = 8.0
"""The estimator waits this long for a frozen pose to catch up. See ``cpp/dgorl/motion/freeze.hpp``."""
FAST_HZ = 150.0
"""Odometry above this rate is summed. The limit includes 200 Hz sources that lose some messages."""


@dataclass(frozen=True)
class _Limits:
    smallest_jump: tuple[float, float] = (0.25, 0.5)
    """A jump exceeds the plausible step by at least this much, in meters and radians."""
    least_rate: tuple[float, float] = (0.5, 1.0)
    """The speed in m/s and the turn rate in rad/s that are plausible for any robot, however slowly it was moving."""
    rate_factor: float = 5.0
    """A step is plausible up to this multiple of the rate of the steps next to it."""
    moving_speed: float = 0.1
    """Tracking was lost if the pose freezes above this speed in m/s and later jumps. A robot slows down first."""
    jump_sigmas: float = 3.0
    """That a jump was no motion is an error of this many standard deviations, as in the estimator."""
    silence_s: float = 0.5
    origin_radius: float = 0.1
    """A pose this near the origin, in meters and radians, after ``silence_s`` without messages is a restart."""
    intervals: int = 9
    """The number of intervals between samples from which the usual one is estimated."""


_LIMITS = _Limits()
_JUMP = "odometry step that is a jump or a reset"


class Sample(NamedTuple):
    """What an odometry source reports at ``stamp`` seconds.

    ``pose`` is (x, y, yaw) in its fixed frame, or None if it is missing or invalid. ``twist`` is (v, omega) or
    (vx, vy, omega) in the body frame. ``variance`` is that of x, and ``resets`` changes at each reported discontinuity.
    """

    stamp: float
    pose: Sequence[float] | None = None
    twist: Sequence[float] | None = None
    variance: float = 0.0
    resets: float = 0


class Period:
    """The usual time between a sensor's samples in seconds, from the first few unless it is ``known``."""

    def __init__(self, known: float | None = None) -> None:
        self.seconds = known or MAX_STEP_S
        self._intervals: list[float] | None = None if known else []

    def add(self, interval: float) -> None:
        """Take the time between two consecutive samples."""
        if self._intervals is not None and len(self._intervals) < _LIMITS.intervals:
            self._intervals.append(interval)
            self.seconds = median(self._intervals)


@dataclass(frozen=True)
class Source:
    """How to read one robot's odometry.

    ``form`` is used at first, and for good if ``is_fixed``. ``lever_arm`` is the position of the reported frame on the
    robot, as x + iy in meters. ``has_jitter`` asks for summed steps at any rate, for timestamps given on arrival.
    ``defect`` is the reason for a fixed form, if the reader has found one.
    """

    robot: str
    form: Form = Form.POSES
    is_fixed: bool = False
    lever_arm: complex = 0j
    has_jitter: bool = False
    defect: Defect | None = None


class OdometryStream:
    """Converts samples in the order of time. Lost tracking and resets leave gaps, and are counted in ``skipped``.

    A step that may be a jump waits for the next sample. A jump that the robot can have made is then passed on with a
    wide covariance. ``frozen`` lists the times in which, as it turned out later, the pose stood still only because
    tracking was lost.
    """

    def __init__(self, source: Source, skipped: Counter[str], period: float | None = None) -> None:
        self.forms = FormCheck(source.form)
        self.frozen: list[tuple[float, float]] = []
        self._source, self._skipped, self._period = source, skipped, Period(period)
        self._screen = PoseScreen()
        self._doubt = TwistDoubt()
        self._last: Sample | None = None
        self._last_posed: Sample | None = None
        self._before: deque[PoseChange] = deque(maxlen=_LIMITS.intervals)
        self._held: PoseChange | None = None
        self._last_moving: PoseChange | None = None
        self._jumped: tuple[float, float] | None = None
        """The end of the last jump, and the distance in meters that a jump directly after it may still make up."""
        self._sum: tuple[float, float, complex, float] | None = None
        self._until = -inf
        self._first_stamp = inf

    @property
    def faults(self) -> list[SensorFault]:
        """What the comparison of the twists with the poses has found."""
        source = self._source
        if source.defect is not None:
            return [source.defect.fault(source.robot, self._first_stamp, source.form)]
        return self.forms.faults(source.robot) or self._doubt.faults(source.robot)

    def add(self, sample: Sample) -> list[Movement]:
        """Return the odometry that a sample completes. Raises MeasurementError for impossible values."""
        last, found = self._last, list[Movement]()
        if last is not None:
            if sample.stamp <= last.stamp:
                self._skipped["odometry that is not newer than the previous one"] += 1
                return found
            self._period.add(sample.stamp - last.stamp)
        self._last = sample
        self._first_stamp = min(self._first_stamp, sample.stamp)
        if last is not None and last.twist is not None and self.forms.form is Form.TWISTS:
            found += self._held_twist(last.twist, last.stamp, sample.stamp)
        if self._source.is_fixed and self._source.form is Form.TWISTS:
            return found
        if not self._source.is_fixed and last is not None and last.twist is not None:
            self.forms.watch_poses(
                last.stamp, min(sample.stamp - last.stamp, MAX_TWIST_HOLD_S), sample.pose, last.twist
            )
        if (step := self._step_to(sample, last)) is not None:
            if last is not None and step.start == last.stamp and self._bridges_twists(step):
                self._until = step.start  # The poses replace the last twist before the gap too.
                self._sum = None
                found = self._summed(step.start, step.end, step.chord, step.turn)
            found += self.finish(step)
            if self._is_too_large(step, None) or (self._before and self.forms.is_sudden(self._before[-1], step)):
                self._held = step
            else:
                found += self._accept(step)
        return self._doubt.widen(found)

    def finish(self, following: PoseChange | None = None) -> list[Movement]:
        """Decide about a step that waits, and return it unless it is a jump. Call this after the last sample."""
        step, self._held = self._held, None
        if step is None:
            return []
        is_too_large = self._is_too_large(step, following)
        if self._before and following and self.forms.is_correction(self._before[-1], step, following):
            if self.forms.trusts_twists and step.by_twist is not None:
                self._count("correction of the odometry's pose, for which its twist is used")
                return self._accept(step._replace(chord=step.by_twist[0], turn=step.by_twist[1]))
            if not is_too_large:
                return self._accept(step, is_compared=False)
        if not is_too_large:
            return self._accept(step)
        return self._jump(step) if self._may_be_real(step) else self._break(step.start, _JUMP)

    def _bridges_twists(self, step: PoseChange) -> bool:
        """Return whether a step spans a gap in the twists that are in use, with poses that have agreed with them."""
        is_gap = self.forms.form is Form.TWISTS and step.end - step.start > MAX_TWIST_HOLD_S
        return is_gap and self.forms.trusts_poses and not self._is_too_large(step, None)

    def _may_be_real(self, step: PoseChange) -> bool:
        """Return whether a jump may be motion that is reported at the wrong time: a turn, or the end of a freeze."""
        since = self._frozen_since(step.start)
        reach = _LIMITS.smallest_jump[0] + _LIMITS.rate_factor * _LIMITS.least_rate[0] * (step.end - since)
        if self._jumped is not None and self._jumped[0] == step.start:  # Odometry may catch up in several steps.
            reach = self._jumped[1]
        self._jumped = step.end, reach - abs(step.chord)
        return abs(step.chord) <= reach and self.forms.form is Form.POSES and step.start >= self._until

    def _jump(self, step: PoseChange) -> list[Movement]:
        """Return a jump with a covariance that also covers a reset, so that the measurements between robots decide."""
        if step.start - (since := self._frozen_since(step.start)) > LONGEST_FREEZE_S:
            self.frozen.append((since, step.start))
        arm, self._until, self._sum, self._last_moving = self._source.lever_arm, step.end, None, None
        chord = step.chord + arm - arm * cmath.exp(1j * step.turn)
        position, heading = (
            (max(abs(size), least) / _LIMITS.jump_sigmas) ** 2
            for size, least in zip((chord, step.turn), _LIMITS.smallest_jump, strict=True)
        )
        covariance = position, 0.0, 0.0, position, 0.0, heading
        return [Displacement(self._source.robot, step.start, step.end, chord.real, chord.imag, step.turn, covariance)]

    def _step_to(self, sample: Sample, previous: Sample | None) -> PoseChange | None:
        """Return the step from the last valid pose, or None if there is a gap or the sample has no valid pose."""
        last, pose = self._last_posed, sample.pose
        verdict = self._screen.judge(sample.stamp, pose, sample.variance)
        if self._screen.skipped:
            self._count(self._screen.skipped.popitem()[0])
        if pose is None or verdict is PoseVerdict.INVALID:
            return None
        self._last_posed = sample
        if last is None or last.pose is None:
            return None
        duration = sample.stamp - last.stamp
        is_after_silence = duration > max(_LIMITS.silence_s, 5 * self._period.seconds)
        has_restarted = is_after_silence and max(map(abs, pose)) < _LIMITS.origin_radius <= max(map(abs, last.pose))
        if verdict is PoseVerdict.RESTARTS:
            self._break(last.stamp, "")
        elif has_restarted or sample.resets != last.resets:
            self._break(last.stamp, _JUMP)
        elif duration > LONGEST:
            self._break(last.stamp, f"odometry step that lasts more than {LONGEST:g} s")
        else:
            moved = complex(pose[0] - last.pose[0], pose[1] - last.pose[1])
            chord, turn = moved * cmath.exp(-1j * last.pose[2]), remainder(pose[2] - last.pose[2], tau)
            is_compared = last is previous and duration <= MAX_TWIST_HOLD_S and not self._source.is_fixed
            twists = (last.twist, sample.twist) if is_compared and last.twist and sample.twist else None
            return PoseChange(last.stamp, sample.stamp, chord, turn, moved, twists)
        return None

    def _is_too_large(self, step: PoseChange, following: PoseChange | None) -> bool:
        """Return whether a step is far faster than the steps before it, and than the next if that continues it."""
        sizes = abs(step.chord), abs(step.turn)
        if sizes[0] <= _LIMITS.smallest_jump[0] and sizes[1] <= _LIMITS.smallest_jump[1]:
            return False
        others = list(self._before)
        if following is not None and (following.moved * step.moved.conjugate()).real + following.turn * step.turn > 0:
            others.append(following)

        def duration(of: PoseChange) -> float:  # Messages that were held up arrive in a burst.
            return max(of.end - of.start, self._period.seconds)

        rates = [_LIMITS.least_rate, *((abs(s.chord) / duration(s), abs(s.turn) / duration(s)) for s in others)]
        limits = (_LIMITS.rate_factor * max(rate) * duration(step) for rate in zip(*rates, strict=True))
        return any(
            size > least + limit for size, least, limit in zip(sizes, _LIMITS.smallest_jump, limits, strict=True)
        )

    def _accept(self, step: PoseChange, *, is_compared: bool = True) -> list[Movement]:
        self._before.append(step if is_compared else self._before[-1])
        if step.chord or step.turn:
            self._last_moving = step
        is_used = self.forms.form is Form.POSES
        if is_compared:
            self.forms.compare(step)
        if is_compared and not self.forms.has_known_defect:
            self._doubt.compare(step)
        return self._summed(step.start, step.end, step.chord, step.turn) if is_used else []

    def _break(self, start: float, reason: str) -> list[Movement]:
        """Leave a gap from ``start`` on, and note if the pose had frozen before it."""
        if reason:
            self._count(reason)
        if (since := self._frozen_since(start)) < start and self.forms.form is Form.POSES:
            self.frozen.append((since, start))
        self._last_moving = None
        return []

    def _frozen_since(self, stamp: float) -> float:
        """Return since when the pose has been constant after a sudden stop, or else ``stamp`` itself."""
        moving = self._last_moving
        if moving is None or not self._before[-1].end == stamp > moving.end:
            return stamp
        rates = abs(moving.chord) / (moving.end - moving.start), abs(moving.turn) / (moving.end - moving.start)
        return moving.end if rates[0] > _LIMITS.moving_speed or rates[1] > _LIMITS.least_rate[1] else stamp

    def _count(self, reason: str) -> None:
        if self.forms.form is Form.POSES:
            self._skipped[reason] += 1

    def _held_twist(self, twist: Sequence[float], start: float, following: float) -> Iterator[Movement]:
        """Yield the steps of a twist. Before a gap, it lasts only as long as the twists usually do."""
        usual = min(max(self._period.seconds, MAX_STEP_S), MAX_TWIST_HOLD_S)
        end = following if following - start <= MAX_TWIST_HOLD_S else start + usual
        count = max(ceil((end - start - max(1e-6, 4 * ulp(start))) / MAX_STEP_S), 1)
        for begin, stop in pairwise([*(start + k * MAX_STEP_S for k in range(count)), end]):
            if len(twist) == 2:
                self._until = stop
                yield Odometry(self._source.robot, begin, stop, twist[0], twist[1])
            else:
                x, y, turn = se2.arc((twist[0], twist[1], twist[2]), stop - begin)
                yield from self._summed(begin, stop, complex(x, y), turn)

    def _summed(self, start: float, end: float, chord: complex, turn: float) -> list[Movement]:
        """Return a step as the motion of the robot's base. Fast steps are summed until they are long enough."""
        if start < self._until:  # The other form has covered this time.
            return []
        self._until, is_summed = end, self._source.has_jitter or self._period.seconds * FAST_HZ < 1
        if self._sum is not None and self._sum[1] == start:
            start, _, earlier, turned = self._sum
            chord, turn = earlier + chord * cmath.exp(1j * turned), turned + turn
        self._sum = (start, end, chord, turn) if is_summed and end - start < THINNED_S - 1e-6 else None
        if self._sum is not None:
            return []
        if arm := self._source.lever_arm:
            chord += arm - arm * cmath.exp(1j * turn)
        motion = chord.real, chord.imag, turn
        if is_summed:  # This removes the rounding noise of the quaternions.
            motion = round(chord.real, 6), round(chord.imag, 6), round(turn, 6)
        return [Displacement(self._source.robot, start, end, *motion)]


def roundings(stamps: Array) -> Array:
    """Return how far, in seconds, another timestamp of the same instant can differ from each through rounding."""
    return np.asarray(np.maximum(1e-6, 4 * np.spacing(np.abs(stamps))))


def held_twists(robot: str, stamps: Array, v: Array, omega: Array) -> list[Odometry]:
    """Return the odometry that :func:`convert_recording` makes of twists alone, but compute it by column.

    ``stamps`` must increase. Raises MeasurementError for impossible values.
    """
    if len(stamps) < 2:
        return []
    start, intervals = stamps[:-1], np.diff(stamps)
    usual = min(max(float(np.median(intervals)), MAX_STEP_S), MAX_TWIST_HOLD_S)
    end = np.where(intervals <= MAX_TWIST_HOLD_S, stamps[1:], start + usual)
    counts = np.maximum(np.ceil((end - start - roundings(start)) / MAX_STEP_S), 1).astype(int)
    rows, stops = np.repeat(np.arange(len(start)), counts), np.cumsum(counts)
    begins = start[rows] + (np.arange(len(rows)) - (stops - counts)[rows]) * MAX_STEP_S
    ends = np.roll(begins, -1)
    ends[stops - 1] = end
    return odometry_from_columns(robot, begins, ends, v[rows], omega[rows])


class Converted(NamedTuple):
    """The odometry of a whole recording, the form that it was made from, and the faults that decided the form."""

    steps: list[Movement]
    form: Form
    faults: list[SensorFault]


def convert_recording(
    source: Source,
    stamps: Sequence[float],
    samples: Callable[[], Iterable[Sample]],
    on_skipped: Callable[[int, str, int], None],
) -> Converted:
    """Run the stream over a recording, and again if it chooses the other form, so that this applies from the start.

    ``samples`` yields one sample for each of the increasing ``stamps``. ``on_skipped`` receives the index of a sample,
    the reason for leaving something out there, and a count.
    """
    period = median(b - a for a, b in pairwise(stamps)) if len(stamps) > 1 else None
    faults: list[SensorFault] = []
    while True:
        skipped, steps, reasons = Counter[str](), list[Movement](), list[tuple[int, str]]()
        stream = OdometryStream(source, skipped, period)
        for index, sample in enumerate(samples()):
            steps += stream.add(sample)
            while skipped:
                reasons.append((index, skipped.popitem()[0]))
        steps += stream.finish()
        faults += stream.faults
        if stream.forms.form is source.form and not stream.forms.has_switched:
            break
        source = Source(source.robot, stream.forms.form, True, source.lever_arm, source.has_jitter)
    for index, reason in (*reasons, *((len(stamps) - 1, reason) for reason in skipped)):
        on_skipped(index, reason, 1)
    for start, end in stream.frozen:
        count, steps = len(steps), [step for step in steps if not start <= step.start < end]
        on_skipped(stamps.index(end), "frozen odometry pose (tracking was lost)", count - len(steps))
    return Converted(steps, source.form, faults)
