"""The gyro: its yaw rate replaces the turn that a robot's odometry reports.

A live robot fuses its gyro before broadcasting, and sends no extra data. ``dgorl.sensing`` decides whether the gyro can
be trusted.
"""

import cmath
from bisect import bisect_left, bisect_right, insort
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from itertools import accumulate, groupby
from math import inf, pi, remainder, sqrt, tau
from operator import attrgetter, itemgetter

from msgspec import Struct
from msgspec.structs import astuple
from msgspec.structs import replace as revise

from dgorl.configuration import Configuration, Motion
from dgorl.estimator.sensors.odometry import motion_settings, presumed_turn_scale
from dgorl.estimator.sensors.parameter import ParameterModel
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.times import MAX_ODOMETRY_GAP_S
from dgorl.measurements import SMALLEST_SIGMA, Covariance, Displacement, Measurement, Movement, Odometry, YawRate
from dgorl.sensing.dead_band import DeadBand
from dgorl.sensing.disagreement import DISAGREEMENT, Disagreement
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.gyro_check import CHECK, Context, GyroCheck, Window
from dgorl.sensing.gyro_doubt import FASTEST_LOST_RATE, GyroDoubt, disagreement_fault
from dgorl.sensing.measurement_arrays import with_gyro_rate
from dgorl.sensing.rest import is_parked
from dgorl.sensing.stuck_gyro import GyroRun
from dgorl.sensing.witness import TeamData


@dataclass(frozen=True)
class GyroModel:
    """Errors of a consumer MEMS gyro, and the conditions under which its bias is measured."""

    turn_on_bias: float = STATISTICS.sensors.gyro_start_bias_rad_s
    """Standard deviation of the bias before it is measured, in rad/s."""
    bias_walk: float = STATISTICS.gyro_bias_walk
    """Random walk of the bias, in rad/s/√s."""
    noise_density: float = 5e-4
    """Angle random walk, including vibration, in rad/√s."""
    hold_s: float = 0.5
    """A sample holds until the next one, but at most this long. A longer silence is a dropout."""
    stationary_speed: float = 1e-3
    """The bias is measured only below this speed in m/s, because a slow turn would pass for a bias."""
    creep_rate: float = 0.012
    creep_s: float = 3.0
    """A robot stands if its odometry has reported no travel for this long, and a mean turn below that many rad/s.

    The heading of a real TurtleBot 3, which comes from its IMU, creeps by 0.0026 rad/s.
    """
    least_turning: float = 0.5
    """In a gyro dropout, wheel turns are rescaled to match the gyro once it has measured this much turning, in rad."""
    stationary_sigmas: float = 4.0
    """At a reported standstill, a yaw rate this many σ from the bias is a real rotation, such as coasting."""
    coasting_s: float = 2.0
    """A slow rate that lasts longer at standstill is taken for a new bias. So is any rate at the gyro's start."""
    steady_share: float = 0.25
    """It replaces a measured bias only if it varies by less than this share, which a turn by hand rarely does."""
    longest_rotation_s: float = 60.0
    """If it ends within this time, it was a rotation after all. The earlier bias then returns."""
    catch_up_rate: float = 1.0
    """The turn that has passed for a bias is then reported at this rate in rad/s, so that it is no jump."""
    ratio_memory: float = 25.0
    """The ratio of the gyro's turns to the wheels' covers this sum of rate times angle, in rad²/s. Floors change."""
    kidnapping_s: float = 10.0
    """A new epoch within this much driving after such a rotation shows that the robot was turned by hand."""
    restart_bias: float = 0.005
    """Standard deviation of the change of the bias over a restart of the robot's software, in rad/s."""
    longest_doubt_s: float = 4.0
    """If a correction shows that the heading was off for longer, the path has the wrong shape, and a new epoch begins.

    Otherwise the step states that error as its uncertainty.
    """
    impossible_rate: float = 5.0
    """A rate of this many times the robot's top turn rate is in a wrong unit, so the wheels are used."""


GYRO = GyroModel()
_NO_SAMPLE = (-inf, 0.0)
_BIAS_WALK_VARIANCE = GYRO.bias_walk**2
_SHORTEST_WINDOW_S = CHECK.window_s - 1e-3
_STAMP = itemgetter(0)
_STAMP_AND_RATE = attrgetter("stamp", "yaw_rate")

PARAMETERS = {
    "gyro_scale": ParameterModel(odds=10.0),
    "gyro_bias": ParameterModel(odds=0.1),  # the part that remains after the estimate at standstill
    "gyro_start_bias": ParameterModel(odds=1e3),  # the rest, until the first standstill
}


class Undisturbed(Struct, frozen=True):
    """The values of a ``GyroState`` before a rotation at a reported standstill, and what has happened since."""

    bias: float
    variance: float
    measured: float
    reported: float
    driven_s: float = 0.0
    hidden_s: float = 0.0
    """For how long the robot has stood since that rotation was taken for a bias."""
    hidden_turn: float = 0.0
    """The turn in radians that the new bias has hidden in the present standstill, if it is none."""
    was_measured: bool = True
    """Whether ``bias`` was measured, so that it speaks against the new one."""


class Rotation(Struct, frozen=True):
    """What the gyro has reported while the wheels stand."""

    seconds: float = 0.0
    measured: float = 0.0
    """Its part of ``GyroState.measured``."""
    steady_rate: float = 0.0
    steady_s: float = 0.0
    """For how long the rate has stayed near ``steady_rate``, which is in rad/s."""

    def extended(self, rate: float, duration: float, noise: float) -> Rotation:
        """Return the rotation after ``duration`` more seconds. ``noise`` is the largest error of the rate in rad/s."""
        seconds = self.seconds + duration
        measured = self.measured + rate * rate * duration
        if abs(rate - self.steady_rate) > noise + GYRO.steady_share * abs(self.steady_rate):
            return Rotation(seconds, measured, rate, duration)
        return Rotation(seconds, measured, self.steady_rate, self.steady_s + duration)


_NO_ROTATION = Rotation()


class GyroState(Struct):
    """The estimated bias of one gyro in rad/s and its variance, and how its turns compare with the odometry's.

    ``measured`` and ``reported`` are the sums of the heading changes according to the gyro and to the odometry,
    weighted by the gyro's turn rate. Times are in seconds. Fusion changes it in place. Its parts are immutable, so
    a shallow copy is a snapshot.
    """

    bias: float = 0.0
    variance: float = GYRO.turn_on_bias**2
    measured: float = 0.0
    reported: float = 0.0
    rested_at: float = -inf
    """The end of the first odometry step in which the bias was measured at standstill.

    It is -inf while the gyro has not been used, and inf from then until that step.
    """
    rotation: Rotation = _NO_ROTATION
    unreported_turn: float = 0.0
    """The radians that have passed for a bias, and that the next steps make up for."""
    scale: float = 1.0
    """The factor that the gyro's values get before ``bias`` is subtracted, also while the gyro is not used."""
    first: float = inf
    """The start of the first odometry step that gyro samples covered."""
    breaks: int = 0
    """How often a correction has shown that the path so far is useless."""
    run: GyroRun = GyroRun()
    stuck: tuple[float, GyroRun] | None = None
    """When the gyro was first stuck at one value, and the latest such run."""
    dead_band: DeadBand = DeadBand()
    window: Window | None = None
    check: GyroCheck = GyroCheck()
    epoch: int | None = None
    undisturbed: Undisturbed | None = None
    coasted_until: float = -inf
    """When the gyro last turned for a moment while the wheels stood."""
    still_s: float = 0.0
    still_turn: float = 0.0
    """For how long the odometry has reported no travel and only slow turns, and their sum in radians."""
    doubt: GyroDoubt = GyroDoubt()
    hidden: Disagreement = Disagreement()
    """The disagreement between the earlier bias, by which the robot turns, and the new one, by which it stands."""

    @property
    def reached(self) -> float:
        """The end of the last odometry that was compared with the gyro, in seconds, or infinity."""
        last = self.window or (self.check.windows[-1] if self.check.windows else None)
        return inf if last is None else last.end

    @property
    def is_creeping(self) -> bool:
        """Whether the robot stands although the heading of its odometry changes."""
        return self.still_s >= GYRO.creep_s and 0.0 < abs(self.still_turn) < GYRO.creep_rate * self.still_s

    def note_kidnapping(self) -> None:
        """Discard what was learned while the robot may have been carried."""
        self.unreported_turn = 0.0
        if self.undisturbed is not None:
            self.restore()
            self.window = None
            self.check = self.check._replace(windows=())

    def restore(self) -> None:
        """Return to the ``undisturbed`` values."""
        assert self.undisturbed is not None
        self.bias, self.variance, self.measured, self.reported, *_ = astuple(self.undisturbed)
        self.rotation = _NO_ROTATION
        self.undisturbed = None

    def faults(self, robot: str) -> list[SensorFault]:
        """Return what the checks have found."""
        if self.first == inf:
            return []
        stuck = None if self.stuck is None else self.stuck[1].fault(robot, self.stuck[0])
        found = [fault for fault in (self.check.fault(robot, self.first), stuck) if fault is not None]
        if not found and self.dead_band.is_shown:
            return [self.dead_band.fault(robot)]
        if not found and self.doubt.since < inf:
            return [disagreement_fault(robot, self.doubt.since)]
        return found


@dataclass(frozen=True)
class GyroMemory:
    """What an agent keeps about its gyro over a restart. The fields are those of the state and of its check."""

    bias: float = 0.0
    scale: float = 1.0
    is_used: bool = True
    settled: float | None = None
    is_witnessed: bool = False

    @classmethod
    def of(cls, state: GyroState) -> GyroMemory:
        """Return what is worth keeping of a state."""
        return cls(state.bias, state.scale, state.check.scale != 0, state.check.settled, state.check.is_witnessed)

    def resumed(self) -> GyroState:
        """Return the state with which to continue. A scale that was not confirmed is checked from the start."""
        state = GyroState(self.bias / self.scale, GYRO.restart_bias**2 if self.bias else GYRO.turn_on_bias**2)
        if self.settled is None:
            return state
        check = GyroCheck(self.scale * self.is_used, ratio=self.settled, settled=self.settled, has_turned=True)
        return revise(state, bias=self.bias, scale=self.scale, check=check._replace(is_witnessed=self.is_witnessed))


def build_context(
    configuration: Configuration, robot: str, team: Callable[[], TeamData] | None, *, is_mounting_assumed: bool = False
) -> Context:
    """Return what the checks of a robot's gyro know about it."""
    motion = motion_settings(configuration, robot)
    return Context(motion, team, is_mounting_assumed, presumed_turn_scale(configuration, robot))


def split_motion(
    measurements: Iterable[Measurement],
) -> tuple[defaultdict[str, list[YawRate]], defaultdict[str, list[Movement]]]:
    """Return the gyro samples and the odometry of each robot, in their given order."""
    samples = defaultdict[str, list[YawRate]](list)
    steps = defaultdict[str, list[Movement]](list)
    for m in measurements:
        if isinstance(m, YawRate):
            samples[m.robot].append(m)
        elif isinstance(m, (Odometry, Displacement)):
            steps[m.robot].append(m)
    return samples, steps


class GyroFusion:
    """Checks one robot's yaw rates and fuses them into its odometry.

    Add yaw rates as they arrive, and call ``fuse`` on each odometry measurement in time order.
    """

    def __init__(self, context: Context | None = None, memory: GyroMemory | None = None) -> None:
        self.state, self._context = (memory or GyroMemory()).resumed(), context or Context()
        self._samples: list[tuple[float, float]] = []

    def add(self, sample: YawRate) -> None:
        """Store a sample. Samples may arrive in any order, and duplicates have no effect."""
        pair = sample.stamp, sample.yaw_rate
        index = bisect_left(self._samples, pair)
        if self._samples[index : index + 1] != [pair]:
            insort(self._samples, pair, index)

    def extend(self, samples: Iterable[YawRate]) -> None:
        """Store many samples, as :meth:`add` does."""
        pairs = [*self._samples, *map(_STAMP_AND_RATE, samples)]
        self._samples = [pair for pair, _ in groupby(sorted(pairs))]

    def fuse(self, odometry: Movement) -> Movement:
        """Return the odometry with its heading change replaced by the gyro's, and discard the used samples."""
        fused = fuse_odometry(odometry, self._samples, self.state, self._context)
        del self._samples[: max(bisect_right(self._samples, (odometry.end,)) - 1, 0)]
        return fused

    def fuse_all(self, steps: Iterable[Movement]) -> Iterator[Movement]:
        """Yield the fused steps of a recording, whose samples have all been added. The samples are kept."""
        for step in steps:
            yield fuse_odometry(step, self._samples, self.state, self._context)

    def note_kidnapping(self) -> None:
        """Discard what was learned while the robot was carried. A new epoch in the odometry has the same effect."""
        self.state.note_kidnapping()


class _Step(Struct, gc=False):
    """An odometry measurement with its duration in seconds, and the results of ``_chord`` and ``_turn``."""

    odometry: Movement
    duration: float
    chord: complex
    turn: float
    heading_variance: float
    """The variance in rad² that the odometry states for its turn, or 0."""


def fuse_odometry(
    odometry: Movement, samples: list[tuple[float, float]], state: GyroState, context: Context
) -> Movement:
    """Replace the turn of one odometry measurement by the gyro's, unless the checks distrust the gyro.

    ``samples`` are sorted (timestamp, yaw rate) pairs. Only samples before the end of the measurement are used.
    ``state`` is advanced to that end.
    """
    start, end = odometry.start, odometry.end
    if odometry.epoch != state.epoch:
        state.note_kidnapping()
        state.epoch = odometry.epoch
    if context.motion.stays_when_off and start - state.reached > MAX_ODOMETRY_GAP_S:
        state.variance = GYRO.turn_on_bias**2  # The gyro was switched off too.
    if state.breaks:
        odometry = replace(odometry, epoch=after_breaks(odometry.epoch, state.breaks))
    if odometry.gyro_aided:
        return odometry
    first = last = bisect_left(samples, start, key=_STAMP)
    while last < len(samples) and samples[last][0] < end:
        last += 1
    own = samples[first:last]
    raw = _mean_rate(samples[first - 1] if first else _NO_SAMPLE, own, start, end)
    if state.first == inf:
        if raw is None:
            return odometry
        state.rested_at = inf
    if start < state.first:
        state.first = start
    return _fuse(_as_step(odometry), own, raw, state, context)


def _as_step(odometry: Movement) -> _Step:
    duration = odometry.end - odometry.start
    if isinstance(odometry, Odometry):
        return _Step(odometry, duration, complex(odometry.v * duration), odometry.omega * duration, 0.0)
    stated = odometry.covariance[5] if odometry.covariance else 0.0
    return _Step(odometry, duration, _chord(odometry), _turn(odometry), stated)


def _fuse(
    step: _Step, own: list[tuple[float, float]], raw: float | None, state: GyroState, context: Context
) -> Movement:
    """Fuse a step with its ``own`` samples, whose mean is ``raw`` in rad/s, or None in a dropout."""
    odometry, duration = step.odometry, step.duration
    state.variance += _BIAS_WALK_VARIANCE * duration
    rate, missed = None, 0.0
    if raw is not None:
        missed = _watch_for_repeats(step, own, state.scale * raw - state.bias, state, context)
        state.dead_band = state.dead_band.extended(own)
        if _may_hide_turn(step, own, raw, state.dead_band):
            missed = 0.0
        elif not state.run.is_stuck:
            if state.undisturbed is not None:
                _revoke_false_bias(step, state.scale * raw, state.undisturbed, state)
            rate = _measure_bias(step, state.scale * raw - state.bias, state)
            rate = _drop_creep(step, rate, state)
            if state.unreported_turn:
                rate = _catch_up(duration, rate, state)
    if not state.check.scale or abs(rate or 0.0) > GYRO.impossible_rate * context.motion.maximum_turn_rate:
        fused = odometry
    elif rate is None:
        fused = _during_dropout(odometry, state, missed, context.motion)
    elif isinstance(odometry, Odometry):
        fused = with_gyro_rate(odometry, rate)
    else:
        fused = _turned(odometry, rate * duration, _with_gyro_noise(odometry.covariance, duration, rate))
    if state.undisturbed is not None or state.hidden.difference:
        fused = _cover_hidden_turn(fused, state)
    return _compare(step, fused, rate, state, context)


def _may_hide_turn(step: _Step, own: list[tuple[float, float]], raw: float, dead_band: DeadBand) -> bool:
    """Return whether a dead band may have zeroed samples of a step in which the robot moves."""
    return dead_band.is_possible and not (raw and all(rate for _, rate in own)) and not _is_parked(step)


def _watch_for_repeats(
    step: _Step, samples: list[tuple[float, float]], rate: float, state: GyroState, context: Context
) -> float:
    """Follow the runs of equal samples. Return the turn in radians that a newly stuck gyro missed before."""
    run = state.run = state.run.extended(samples)
    if not (run.equal.repeats and run.is_suspect):
        kept = GYRO.ratio_memory / state.measured if state.measured > GYRO.ratio_memory else 1.0
        state.measured = kept * state.measured + rate * rate * step.duration
        state.reported = kept * state.reported + rate * step.turn
        return 0.0
    # A noisy gyro may have saturated in its very first turn, whereas an ideal one shows the ratio at once.
    ratio = _wheel_ratio(state, GYRO.least_turning if run.is_noisy else GYRO.least_turning / 5)
    presumed = context.motion.angular_scale
    scales = [ratio] if ratio else [presumed, presumed / context.presumed_scale]
    wheel_rate = min((scale * step.turn / step.duration for scale in scales), key=lambda each: abs(each - rate))
    state.run = run.compared(step.odometry.end, step.duration, rate, wheel_rate)
    if not state.run.is_stuck:
        return 0.0
    state.stuck = run.since if state.stuck is None else state.stuck[0], state.run
    return 0.0 if run.is_stuck else run.excess


def _drop_creep(step: _Step, rate: float, state: GyroState) -> float:
    """Return a rate of zero while a heading from an IMU only creeps. Otherwise return the ``rate`` in rad/s.

    No bias is measured meanwhile, because a real turn that is as slow would spoil all later ones.
    """
    duration = step.duration
    if abs(step.chord) < GYRO.stationary_speed * duration:
        noise = GYRO.stationary_sigmas * GYRO.noise_density / sqrt(duration)
        if max(abs(rate), abs(step.turn) / duration) <= GYRO.creep_rate + 2 * noise:
            state.still_s += duration
            state.still_turn += step.turn
            return 0.0 if state.is_creeping else rate
    state.still_s = state.still_turn = 0.0
    return rate


def _is_parked(step: _Step) -> bool:
    """Return whether the wheels rest. A robot that clearly travels spares the exact test."""
    is_slow = abs(step.chord) < 2 * GYRO.stationary_speed * step.duration
    return is_slow and is_parked(step.odometry, GYRO.stationary_speed)


def _fits_standstill(rate: float, bias_variance: float, duration: float) -> bool:
    """Return whether a mean yaw rate in rad/s, from which the bias is removed, may be that of a robot at rest."""
    return rate**2 <= GYRO.stationary_sigmas**2 * (bias_variance + GYRO.noise_density**2 / duration)


def _revoke_false_bias(step: _Step, raw: float, before: Undisturbed, state: GyroState) -> None:
    """Return to the earlier bias if a rotation has passed for a new one, and has now ended. ``raw`` is in rad/s."""
    if not before.hidden_s:
        return
    is_at_rest = _is_parked(step)
    if is_at_rest:
        is_nearer = abs(raw - before.bias) < abs(raw - state.bias)
        has_ended = is_nearer and _fits_standstill(raw - before.bias, before.variance, step.duration)
    else:  # The first steps of a moving robot may repeat a pose, which is no standstill.
        has_ended = step.odometry.start - state.first < DISAGREEMENT.least_s
    if has_ended:
        state.restore()
        state.unreported_turn += before.hidden_turn
    elif is_at_rest and before.hidden_s > GYRO.longest_rotation_s:
        state.undisturbed = None
    elif is_at_rest:
        hidden_turn = before.hidden_turn + (state.bias - before.bias) * step.duration
        state.undisturbed = revise(before, hidden_s=before.hidden_s + step.duration, hidden_turn=hidden_turn)


def _measure_bias(step: _Step, rate: float, state: GyroState) -> float:
    """Update the bias if the robot is stationary. Return the turn rate to use, in rad/s."""
    duration = step.duration
    if _is_parked(step):
        if _fits_standstill(rate, state.variance, duration):
            _update_bias(step, rate, state)
            return 0.0
        if (rate * duration) ** 2 > step.heading_variance:
            return _follow_rotation(step, rate, state)
    if (before := state.undisturbed) is not None:
        before = revise(before, driven_s=before.driven_s + duration, hidden_turn=0.0)
        state.undisturbed = before if before.driven_s < GYRO.kidnapping_s else None
    state.rotation = _NO_ROTATION
    return rate


def _update_bias(step: _Step, rate: float, state: GyroState) -> None:
    """Correct the bias by the ``rate`` in rad/s that remains while the robot rests."""
    if state.rotation.seconds:  # The wheels have missed that rotation, so it says nothing about their scale.
        state.measured = max(state.measured - state.rotation.measured, 0.0)
        state.rotation = _NO_ROTATION
    gain = state.variance / (state.variance + GYRO.noise_density**2 / step.duration)
    state.bias += gain * rate
    state.variance *= 1 - gain
    state.rested_at = min(state.rested_at, step.odometry.end)


def _follow_rotation(step: _Step, rate: float, state: GyroState) -> float:
    """Take a ``rate`` in rad/s beside resting wheels for a rotation or for a new bias. Return the turn rate to use."""
    duration = step.duration
    was_measured = state.rested_at < inf
    before = state.undisturbed or Undisturbed(
        state.bias, state.variance, state.measured, state.reported, was_measured=was_measured
    )
    before = revise(before, driven_s=0.0)
    if step.odometry.start == state.first or _is_new_bias(rate, state):
        hidden_turn = before.hidden_turn + rate * duration
        state.undisturbed = revise(before, hidden_s=before.hidden_s + duration, hidden_turn=hidden_turn)
        state.bias += rate
        state.variance = GYRO.turn_on_bias**2
        state.measured = state.reported = 0.0
        return 0.0
    noise = GYRO.stationary_sigmas * sqrt(state.variance + GYRO.noise_density**2 / duration)
    state.undisturbed = before
    state.rotation = state.rotation.extended(rate, duration, noise)
    return rate


def _is_new_bias(rate: float, state: GyroState) -> bool:
    """Return whether a rotation of ``rate`` rad/s at a reported standstill is taken for an error of the bias."""
    if min(abs(rate), abs(state.bias + rate)) >= FASTEST_LOST_RATE:
        return False
    if state.rested_at == inf:
        return state.rotation.seconds >= GYRO.coasting_s
    # Odometry that has never reported a turn may not measure turns at all. A smaller bias is the likelier one anyway.
    is_plausible = state.reported != 0 or abs(state.bias + rate) < abs(state.bias)
    return is_plausible and state.rotation.steady_s >= GYRO.coasting_s


def _cover_hidden_turn(fused: Movement, state: GyroState) -> Movement:
    """Widen a step's heading by the turn that a new bias may have hidden."""
    before = state.undisturbed
    turn = before.hidden_turn if before is not None and before.was_measured else 0.0
    if not turn and not state.hidden.difference:
        return fused
    seconds = fused.end - fused.start
    hidden, variance = Disagreement(turn, state.hidden.seconds + seconds, state.hidden.covered).cover()
    state.hidden = hidden if turn else Disagreement()
    if variance <= 0.0:
        return fused
    state.doubt = revise(state.doubt, since=min(state.doubt.since, fused.end - hidden.seconds))
    return _widened(fused, variance)


def _catch_up(duration: float, rate: float, state: GyroState) -> float:
    """Return a step's ``rate`` in rad/s with a part of the turn that has passed for a bias."""
    most = GYRO.catch_up_rate * duration
    turn = min(max(state.unreported_turn, -most), most)
    state.unreported_turn -= turn
    return rate + turn / duration


def _compare(step: _Step, fused: Movement, rate: float | None, state: GyroState, context: Context) -> Movement:
    """Add one step to the window in which the gyro is compared with the wheels, and judge that once it is full."""
    odometry, earlier = step.odometry, state.window
    presumed = context.motion.angular_scale * step.turn
    wheels = 0.0 if state.still_turn and state.is_creeping else presumed / context.presumed_scale
    gyro = None if rate is None else rate * step.duration / state.scale
    used = presumed if fused is odometry else _turn(fused)
    peak_rate = abs(rate or 0.0)
    window = Window(
        odometry.start, odometry.end, step.chord, wheels, gyro, used, context.presumed_scale, peak_rate,
        step.heading_variance,
    )  # fmt: skip
    if window.start - (state.reached if earlier is None else earlier.end) > MAX_ODOMETRY_GAP_S:
        state.check = state.check._replace(windows=())
    elif earlier is not None:
        window = earlier.joined(window)
    # Wheels that stand while the gyro turns may be frozen. Their window then also takes the steps that catch up.
    if 0.0 < state.rotation.seconds < GYRO.coasting_s:
        state.coasted_until = window.end
    began = window.start if window.start > state.coasted_until else state.coasted_until
    if window.end - began < _SHORTEST_WINDOW_S:
        state.window = window
        return fused
    state.window = None
    check = state.check
    state.check = check.after(window, odometry.robot, context, is_noisy=state.run.is_noisy)
    state.doubt, variance = state.doubt.after(state.check)
    if variance:
        fused = _widened(fused, variance)
    if state.check.scale == check.scale:
        return fused
    error = _change_scale(state, (*check.windows, window))
    return _uncertain(odometry, used, min(error, pi)) if error > DISAGREEMENT.least_rad else fused


def _change_scale(state: GyroState, before: tuple[Window, ...]) -> float:
    """Apply the check's new scale from the next step on. ``before`` holds the windows as they were passed on.

    Returns the error of the heading in radians that the last step must state, which is 0 if a new epoch begins.
    """
    windows = state.check.windows
    scale = state.check.scale or state.scale
    state.bias = state.bias * scale / state.scale
    state.scale = scale
    state.variance = GYRO.turn_on_bias**2
    state.measured = state.reported = 0.0
    state.undisturbed = None
    pairs = zip(windows, before[-len(windows) :], strict=True)
    errors = list(map(abs, accumulate(a.used - b.used for a, b in pairs)))
    if CHECK.window_s * sum(error > DISAGREEMENT.least_rad for error in errors) > GYRO.longest_doubt_s:
        state.breaks += 1
        return 0.0
    return errors[-1]


def _with_gyro_noise(stated: Covariance | None, duration: float, rate: float) -> Covariance | None:
    """Return an odometry covariance with its heading variance replaced by the gyro's, or None if ``stated`` is None."""
    if stated is None:
        return None
    heading = (Motion.gyro_per_second**2 + Motion.gyro_per_radian**2 * abs(rate)) * duration
    return stated[0], stated[1], 0.0, stated[3], 0.0, max(heading, SMALLEST_SIGMA**2)


def _wheel_ratio(state: GyroState, least_turning: float) -> float | None:
    """Return the gyro's turn divided by the wheels', or None if the robot has not turned enough to know it."""
    return state.measured / state.reported if min(state.measured, abs(state.reported)) >= least_turning**2 else None


def _during_dropout(odometry: Movement, state: GyroState, missed: float, motion: Motion) -> Movement:
    """Return the odometry to use while the gyro has no valid samples, with ``missed`` radians added to its turn.

    The wheels' turn is scaled to agree with the gyro so far. If the robot has not turned enough to know that scale, the
    odometry is unchanged.
    """
    ratio = _wheel_ratio(state, GYRO.least_turning)
    if ratio is None and not missed:
        return odometry
    return _uncertain(odometry, _turn(odometry) * (ratio or motion.angular_scale) + missed)


def _uncertain(odometry: Movement, turn: float, doubt: float = 0.0) -> Displacement:
    """Return the odometry with another turn, the noise of uncalibrated wheels, and ``doubt`` radians more."""
    default, distance, duration = Motion(), abs(_chord(odometry)), odometry.end - odometry.start
    position = default.position_per_second**2 * duration + default.forward_per_metre**2 * distance
    heading = default.heading_per_second**2 * duration + default.heading_per_metre**2 * distance
    heading += default.heading_per_radian**2 * abs(turn) + doubt**2
    position, heading = (max(variance, SMALLEST_SIGMA**2) for variance in (position, heading))
    return _turned(odometry, turn, (position, 0.0, 0.0, position, 0.0, heading))


def _widened(fused: Movement, variance: float) -> Displacement:
    """Return a fused step with ``variance`` rad² more in its heading."""
    if isinstance(fused, Displacement) and fused.covariance is not None:
        return replace(fused, covariance=(*fused.covariance[:5], fused.covariance[5] + variance))
    return _uncertain(fused, _turn(fused), sqrt(variance))


def _turned(odometry: Movement, turn: float, covariance: Covariance | None) -> Displacement:
    """Return an odometry measurement with its heading change replaced by ``turn`` radians.

    The displacement keeps its length. As on a circular arc, its direction changes by half as much as the heading does.
    """
    chord = _chord(odometry) * cmath.exp(0.5j * turn)
    return Displacement(
        odometry.robot, odometry.start, odometry.end, chord.real, chord.imag, turn, covariance, odometry.epoch, True
    )


def _turn(odometry: Movement) -> float:
    if isinstance(odometry, Odometry):
        return odometry.omega * (odometry.end - odometry.start)
    return remainder(odometry.dtheta, tau)


def _chord(odometry: Movement) -> complex:
    """Return an odometry displacement in meters as x + iy, with x along the mean of the start and end headings."""
    if isinstance(odometry, Odometry):
        return complex(odometry.v * (odometry.end - odometry.start))
    return complex(odometry.dx, odometry.dy) * cmath.exp(-0.5j * _turn(odometry))


def _mean_rate(before: tuple[float, float], own: list[tuple[float, float]], start: float, end: float) -> float | None:
    """Return the mean yaw rate over an interval, or None if the samples cover less than half of it.

    The sample ``before`` the interval holds until the first of its ``own``.
    """
    angle = covered = 0.0
    stamp, rate = before
    since = start
    for following, next_rate in (*own, (end, 0.0)):
        expiry = stamp + GYRO.hold_s
        until = following if following < expiry else expiry
        if until > since:
            angle += rate * (until - since)
            covered += until - since
        since = stamp = following
        rate = next_rate
    return angle / covered if covered >= (end - start) / 2 else None


def after_breaks(epoch: int, breaks: int) -> int:
    """Return the number of an epoch after the gyro's checks have ended it ``breaks`` times."""
    return (epoch + (breaks << 32)) % 2**53
