"""Compares a gyro with the wheels throughout a run, and decides whether and at which scale the gyro is used.

A disagreement does not show which sensor is wrong. A gyro at half of its scale looks like skid steering, and an
upside-down one like swapped encoders. The ranges therefore decide (``witness``). Until they do, a gyro that has been
right stays in use, any other gets the likeliest explanation, and ``gyro_doubt`` widens the heading's σ.

The wheels of a stalled robot turn while its gyro rests. A resting gyro that has measured turns before, and still
shows noise, is therefore discarded only if the ranges also rule out standing still.

The check runs before the tracker, so it has its own test for a stall.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import pairwise
from math import copysign, degrees, inf, log2, radians, sqrt
from statistics import median
from typing import NamedTuple

import numpy as np
from msgspec import Struct
from msgspec.structs import replace as revise
from numpy.typing import NDArray

from dgorl.configuration import Motion
from dgorl.findings import Code
from dgorl.sensing.disagreement import WIDENED
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.trajectory import Trajectory
from dgorl.sensing.witness import TeamData, log_misfits

PER_DEGREE = radians(1.0)


@dataclass(frozen=True)
class _Tuning:
    window_s: float = 0.5
    """Turns are compared over this time, which is longer than the usual delay between the two sensors."""
    most_windows: int = 50
    """The ranges judge a path of this many windows. Over a longer time, even good odometry drifts."""
    least_window_rad: float = 0.02
    """A window in which the wheels turn less says nothing about the gyro's scale."""
    noise_factor: float = 3.0
    largest_noise_rad: float = 0.1
    """Nor does one within this factor of the median change between windows, up to this angle. That is noise."""
    veer_rad_m: float = 0.03
    """Nor does a curve that is gentler than this. Unequal wheels or a steering offset report it on a straight road."""
    real_turn_rad: float = 0.1
    """A gyro that measures this much in a window is alive, and its axis is not horizontal."""
    least_turn: tuple[int, float] = (3, 0.3)
    recent_turn: tuple[int, float] = (6, 2.0)
    """The number of windows and the radians that a comparison needs, and those after which it looks no further back."""
    least_correlation: float = 0.5
    """Below this, the gyro and the wheels are unrelated."""
    clean_correlation: float = 0.9
    """Below this, one sensor is erratic. A wrong unit or full scale beside good wheels would not lower it."""
    correlation_sigmas: float = 2.0
    """A correlation is taken to be uncertain by this many standard errors."""
    grip_m_s2: float = 4.0
    """A turn that needs more lateral acceleration says nothing about the gyro, because the tires slide."""
    agreement: float = 0.08
    """Wheels and a gyro agree within this fraction. Online calibration estimates a smaller error of the scale."""
    slip_variation: float = 0.25
    """The ratio between skidding wheels and the true turn varies by this fraction with the ground."""
    wheel_ratios: tuple[float, float] = (0.25, 1.5)
    """The true turn divided by the reported one that skidding or a wrong track width can explain."""
    degree_ratios: tuple[float, float] = (20.0, 150.0)
    """Ratios that suggest deg/s. A gyro's full scales differ by at most a factor of 16."""
    full_scale_tolerance: float = 0.12
    patience_s: float = 15.0
    """Wheels slip for a shorter time than this. After it, a gyro loses the credit of having been right."""
    first_question_s: float = 5.0
    question_interval_s: float = 2.5
    question_backoff: float = 0.25
    """The ranges are asked after a first wait, and then at this fraction of the disagreement's age."""
    witness_delay_s: float = 2.0
    """The newest ranges are not used, so that the answer does not depend on data that is still on its way."""
    clear_margin: float = 1.0
    contrary_margin: float = 0.3
    """A path wins if its log residuals, summed over the peers, are lower by the first margin, and if no peer prefers
    the other path by the second.
    """


CHECK = _Tuning()


@dataclass(frozen=True)
class Context:
    """What the check knows about a robot besides its own measurements.

    ``team`` provides the ranges, if there are any. ``is_mounting_assumed`` says that nothing showed which way is up
    for the gyro, which makes it the likelier cause of a wrong sign. ``presumed_scale`` is the factor in
    ``motion.angular_scale`` that only the odometry type suggests. The robot's driver may have applied it already.
    """

    motion: Motion = Motion()  # noqa: RUF009
    team: Callable[[], TeamData] | None = None
    is_mounting_assumed: bool = False
    presumed_scale: float = 1.0

    def explains(self, ratio: float, tolerance: float) -> bool:
        """Return whether sound sensors have this ratio of the gyro's turn to the wheels', within a fraction."""
        return any(abs(ratio / sound - 1) < tolerance for sound in (1.0, self.presumed_scale))


class Window(Struct, frozen=True):
    """The motion from ``start`` to ``end`` in seconds.

    ``chord`` is the displacement along the mean heading as x + iy in meters. ``wheels`` is the turn that the odometry
    reported, and ``used`` the one that was passed on. ``gyro`` is the turn in the gyro's own unit, or None if it
    missed a part of the window. Without the gyro, the wheels' turn is multiplied by ``presumed_scale``.
    ``peak_rate`` is the gyro's fastest in rad/s, and ``stated_variance`` is the odometry's for its turn.
    """

    start: float
    end: float
    chord: complex
    wheels: float
    gyro: float | None
    used: float
    presumed_scale: float = 1.0
    peak_rate: float = 0.0
    stated_variance: float = 0.0

    def joined(self, later: Window) -> Window:
        """Return the motion of this window and the next one together."""
        gyro = None if self.gyro is None or later.gyro is None else self.gyro + later.gyro
        chord = self.chord + later.chord
        wheels = self.wheels + later.wheels
        used = self.used + later.used
        peak_rate = later.peak_rate if later.peak_rate > self.peak_rate else self.peak_rate
        variance = self.stated_variance + later.stated_variance
        return Window(self.start, later.end, chord, wheels, gyro, used, self.presumed_scale, peak_rate, variance)

    def shows_scale(self, least_rad: float) -> bool:
        """Return whether the gyro has measured a real turn of the wheels by more than an angle, without sliding."""
        turn = abs(self.wheels)
        if self.gyro is None or turn <= least_rad or turn <= CHECK.veer_rad_m * abs(self.chord):
            return False
        return abs(self.chord * self.wheels) <= CHECK.grip_m_s2 * (self.end - self.start) ** 2

    def at_scale(self, scale: float) -> Window:
        """Return the window as it is with the gyro multiplied by ``scale``, or without the gyro if that is 0."""
        if scale and self.gyro is not None:
            return revise(self, used=scale * self.gyro)
        return revise(self, used=self.presumed_scale * self.wheels)


class GyroCheck(NamedTuple):
    """The comparison of one robot's gyro with its wheels so far. Times are in seconds.

    The gyro's values are multiplied by ``scale``, which is 0 if it is not used. That choice is right from ``since`` on,
    which precedes the time of the decision. ``ratio`` is the gyro's turn divided by the wheels', or 0 if they are
    unrelated, and ``settled`` is the ratio at which the choice was last confirmed.
    """

    scale: float = 1.0
    since: float = -inf
    ratio: float = 1.0
    settled: float | None = None
    disputed: tuple[float, float] | None = None
    """When the present disagreement began, and when it was noticed."""
    asked_at: float = -inf
    is_witnessed: bool = False
    """Whether the ranges have made or upheld the present choice."""
    windows: tuple[Window, ...] = ()
    has_turned: bool = False
    """Whether the gyro has ever measured a real turn while the wheels turned."""

    def after(self, window: Window, robot: str, context: Context, *, is_noisy: bool = False) -> GyroCheck:
        """Return the state after the next window. A gap before it must have emptied ``windows``.

        ``is_noisy`` says that the gyro's values still scatter, as those of a live sensor do.
        """
        check = self._replace(windows=(*self.windows[1 - CHECK.most_windows :], window))
        if not window.shows_scale(CHECK.least_window_rad):
            return check
        recent = _turning(check.windows, CHECK.recent_turn)
        ratio = _ratio(recent)
        if ratio is None or recent[-1] is not window:
            return check
        if not check.has_turned and any(not check._rests(w) and abs(w.used) > CHECK.real_turn_rad for w in recent):
            check = check._replace(has_turned=check.scale != 0)
        if check.settled is not None and _is_near(ratio, check.settled, check.scale):
            return check._replace(disputed=None)
        if context.explains(ratio, CHECK.agreement):
            was_slip = check.disputed is not None and window.end - check.disputed[1] < CHECK.patience_s
            since = check.disputed[0] if check.disputed and was_slip else recent[0].start
            sound = 1.0 if abs(ratio - 1) < CHECK.agreement else context.presumed_scale
            return check._choosing(1.0, since)._replace(ratio=sound, settled=sound, disputed=None, is_witnessed=False)
        if check.disputed is None:
            check = check._replace(disputed=(check._onset(recent), window.end), is_witnessed=False)
        if is_noisy and check.has_turned and check.scale and (check.scale == 1.0 or check.settled is not None):
            # A gyro's fault lasts, so a disagreement that has ended was an odometry fault.
            if check.settled and _is_near((window.gyro or 0.0) / window.wheels, check.settled, check.scale):
                return check
            if resting := check._find_rest():
                return check._in_stall(robot, context, resting)
        return check._in_dispute(robot, context, ratio)

    def _rests(self, window: Window) -> bool:
        return abs(self.scale * (window.gyro or 0.0)) < CHECK.wheel_ratios[0] * abs(window.at_scale(0.0).used)

    def _find_rest(self) -> list[Window]:
        """Return the windows of the disagreement in which the gyro rested, if these hold most of the wheels' turns."""
        assert self.disputed is not None
        turning = _turning([w for w in self.windows if w.start >= self.disputed[0]], (CHECK.most_windows, inf))
        resting = list(filter(self._rests, turning))
        return resting if 2 * sum(abs(w.wheels) for w in resting) > sum(abs(w.wheels) for w in turning) else []

    def _in_stall(self, robot: str, context: Context, resting: Sequence[Window]) -> GyroCheck:
        """Discard a resting gyro if the ranges show that the robot has neither stood nor driven straight."""
        if not self._may_ask(context):
            return self
        first, last = resting[0].start, resting[-1].end
        windows = [w for w in self.windows if w.start >= first]
        standing = [revise(w, chord=0j) if w.end <= last else w for w in windows]
        check = self._replace(asked_at=self.windows[-1].end)
        is_beaten = check._ask(robot, context, [standing, windows, [w.at_scale(0.0) for w in windows]])[1]
        if not is_beaten[:2].all():
            return check._replace(is_witnessed=True) if is_beaten[2] else check
        return check._choosing(0.0, first)._replace(ratio=0.0, settled=0.0, disputed=None, is_witnessed=True)

    def _may_ask(self, context: Context) -> bool:
        assert self.disputed is not None
        noticed, now = self.disputed[1], self.windows[-1].end
        wait = max(CHECK.question_interval_s, CHECK.question_backoff * (self.asked_at - noticed))
        return context.team is not None and now >= max(noticed + CHECK.first_question_s, self.asked_at + wait)

    def _ask(self, robot: str, context: Context, paths: Sequence[Sequence[Window]]) -> tuple[int, NDArray[np.bool_]]:
        """Return which of several paths fits the ranges best, and which of them it clearly beats."""
        assert context.team is not None
        until = self.windows[-1].end - CHECK.witness_delay_s
        misfits = log_misfits(context.team(), robot, list(map(_path, paths)), until)
        best = int(np.argmin(misfits.sum(axis=0)))
        margins = misfits - misfits[:, best, None]
        return best, (margins.sum(axis=0) > CHECK.clear_margin) & (margins > -CHECK.contrary_margin).all(axis=0)

    def _onset(self, recent: Sequence[Window]) -> float:
        """Return when the sensors began to disagree. If they have never agreed, they always did."""
        if self.settled is None:
            return -inf
        both = wheels = 0.0
        gains = []  # Each is the squared error that another ratio from this window on would remove.
        for w in reversed(recent):
            both, wheels = both + ((w.gyro or 0.0) - self.settled * w.wheels) * w.wheels, wheels + w.wheels**2
            gains.append((both * both / wheels, w.start))
        return max(gains)[1]

    def _in_dispute(self, robot: str, context: Context, recent_ratio: float) -> GyroCheck:
        assert self.disputed is not None
        (onset, noticed), now = self.disputed, self.windows[-1].end
        turning = _turning([w for w in self.windows if w.start >= onset], (CHECK.most_windows, inf))
        ratio = recent_ratio if (overall := _ratio(turning)) is None else overall
        likeliest = _likeliest_scale(ratio, self.scale if self.settled is not None else 1.0, turning, context)
        check = self
        if not self.is_witnessed and (self.settled is None or now - noticed > CHECK.patience_s):
            check = self._choosing(likeliest, onset)._replace(ratio=ratio, settled=None)
        if not self._may_ask(context):
            return check
        scales = list(dict.fromkeys([check.scale, 1.0, likeliest, *([-likeliest] if ratio < 0 else [])]))
        if not any(context.explains(scale * ratio, CHECK.full_scale_tolerance) for scale in scales if scale != 1.0):
            scales = list(dict.fromkeys([*scales, 0.0]))
        paths = [[w.at_scale(scale) if w.start >= onset else w for w in self.windows] for scale in scales]
        best, is_beaten = self._ask(robot, context, paths)
        check = check._replace(asked_at=now)
        if is_beaten.sum() == len(scales) - 1 > 0:
            chosen = check._choosing(scales[best], onset)
            return chosen._replace(ratio=ratio, settled=ratio, disputed=None, is_witnessed=True)
        return check._choosing(scales[best], onset)._replace(ratio=ratio, is_witnessed=True) if is_beaten[0] else check

    def _choosing(self, scale: float, since: float) -> GyroCheck:
        if scale == self.scale:
            return self
        windows = tuple(w.at_scale(scale) if w.start >= since else w for w in self.windows)
        return self._replace(scale=scale, since=since, windows=windows)

    def fault(self, robot: str, first: float) -> SensorFault | None:
        """Describe what is wrong, if anything. ``first`` is the time at which the gyro was first used."""
        since, scale, ratio = max(self.since, first), self.scale, self.ratio
        if not scale:
            follows = abs(ratio) >= CHECK.wheel_ratios[0]
            symptom = f"turns {ratio:.2g} times as far as the odometry" if follows else "does not follow the odometry"
            advice = "check the IMU's unit and full scale, and that the yaw rate is taken about the vertical axis"
            return SensorFault(robot, "gyro", since, symptom, "it is not used", advice, Code.GYRO_UNUSABLE)
        if scale != 1.0:
            causes = ["is upside down"] if scale < 0 else []
            if abs(scale) != 1.0:
                is_degrees = abs(scale) == PER_DEGREE
                causes.append("reports deg/s" if is_degrees else f"reports {1 / abs(scale):.3g} times the turn rate")
            advice = f"supply rad/s, positive counterclockwise, or set `scale: {scale:.6g}` for the IMU in a bag's map"
            action = f"it is multiplied by {scale:.3g}"
            code = Code.GYRO_INVERTED if scale < 0 else Code.GYRO_SCALED
            return SensorFault(robot, "gyro", since, " and ".join(causes), action, advice, code)
        if ratio > CHECK.wheel_ratios[1]:
            symptom = f"turns only {1 / ratio:.2g} times as far as the gyro"
            advice = "check the wheel radius and the track width" + (
                "" if self.is_witnessed else ", and the IMU's scale"
            )
            action = "the gyro's turns are used"
            return SensorFault(robot, "odometry", since, symptom, action, advice, Code.ODOMETRY_SCALED)
        if ratio >= 0:
            return None
        wheels = "check for swapped encoders or NED axes (`axes: frd` in a map)"
        if self.is_witnessed:
            action = "the ranges fit the gyro, so its turns are used"
            symptom = "turns in the opposite direction to the gyro"
            return SensorFault(robot, "odometry", since, symptom, action, wheels, Code.ODOMETRY_INVERTED)
        action = f"the ranges do not show which is right, so {WIDENED}"
        advice = f"drive a left turn, in which both must be positive; if the odometry is not, {wheels}"
        symptom = "turns in the opposite direction to the odometry"
        return SensorFault(robot, "gyro", since, symptom, action, advice, Code.TURNS_OPPOSITE)


def _turning(windows: Sequence[Window], enough: tuple[int, float]) -> list[Window]:
    """Return the newest windows in which the wheels turned, until there are ``enough`` windows and radians."""
    found, total = list[Window](), 0.0
    changes = [abs(b.wheels - a.wheels) for a, b in pairwise(windows)]
    noise = min(CHECK.noise_factor * median(changes or [0.0]), CHECK.largest_noise_rad)
    least = max(CHECK.least_window_rad, noise)
    for window in reversed(windows):
        if window.shows_scale(least):
            found.append(window)
            total += abs(window.wheels)
            if len(found) >= enough[0] and total >= enough[1]:
                break
    return found[::-1]


def _ratio(windows: Sequence[Window]) -> float | None:
    """Return the gyro's turn divided by the wheels', 0 if they are unrelated, or None if there is too little of it."""
    both = wheels = gyro = total = 0.0
    for window in windows:
        w, g = window.wheels, window.gyro or 0.0
        both, wheels, gyro, total = both + w * g, wheels + w * w, gyro + g * g, total + abs(w)
    if total < CHECK.least_turn[1]:
        return None
    ratio = both / wheels if both * both > CHECK.least_correlation**2 * wheels * gyro else 0.0
    return ratio if len(windows) >= CHECK.least_turn[0] or abs(ratio) > CHECK.degree_ratios[0] else None


def _may_slide(windows: Sequence[Window], scale: float) -> bool:
    """Return whether erratic wheels may explain the turns of a gyro at ``scale``, as in a car that is driven hard."""
    wheels, gyro = np.array([(w.wheels, scale * (w.gyro or 0.0)) for w in windows]).reshape(-1, 2).T
    of_wheels, of_gyro = sqrt(wheels @ wheels), sqrt(gyro @ gyro)
    if not CHECK.wheel_ratios[0] * of_wheels < of_gyro < CHECK.degree_ratios[0] * of_wheels:
        return False
    least = CHECK.least_correlation - CHECK.correlation_sigmas / sqrt(len(windows))
    return bool(least < wheels @ gyro / (of_wheels * of_gyro) < CHECK.clean_correlation)


def _is_clean(windows: Sequence[Window]) -> bool:
    """Return whether the gyro's turns are proportional to the wheels', which they are not in a collision."""
    wheels, gyro = np.array([(w.wheels, w.gyro or 0.0) for w in windows]).reshape(-1, 2).T
    return bool((wheels @ gyro) ** 2 >= CHECK.clean_correlation**2 * (wheels @ wheels) * (gyro @ gyro))


def _is_near(ratio: float, settled: float, scale: float) -> bool:
    """Return whether a ratio is still the one that was explained by using the gyro at ``scale``."""
    if abs(settled) < CHECK.wheel_ratios[0] and not scale:
        return abs(ratio) < CHECK.wheel_ratios[0]
    tolerance = CHECK.agreement if abs(settled * scale - 1) < CHECK.agreement else CHECK.slip_variation
    return abs(ratio - settled) <= tolerance * abs(settled)


def _likeliest_scale(ratio: float, trusted: float, windows: Sequence[Window], context: Context) -> float:
    """Return the scale of the gyro, or 0, that explains a ratio best without the ranges."""
    trusted = trusted or 1.0
    if _may_slide(windows, trusted):
        return trusted
    if context.presumed_scale * CHECK.wheel_ratios[0] <= abs(ratio * trusted) <= CHECK.wheel_ratios[1]:
        return -trusted if ratio * trusted < 0 and context.is_mounting_assumed else trusted
    if not ratio:
        return 0.0
    if all(
        abs(w.wheels) > context.motion.maximum_turn_rate * (w.end - w.start) for w in windows[-CHECK.least_turn[0] :]
    ):
        return trusted  # No robot keeps turning this fast, so the unit of the odometry is wrong.
    if CHECK.degree_ratios[0] < abs(ratio) < CHECK.degree_ratios[1]:
        return copysign(PER_DEGREE, ratio)
    powers = (round(log2(sound / abs(ratio))) for sound in (context.presumed_scale, 1.0))
    for scale in (*(2.0 ** min(max(power, -4), 4) for power in powers), degrees(1.0)):
        if context.explains(scale * abs(ratio), CHECK.full_scale_tolerance) and _is_clean(windows):
            return copysign(scale, ratio)
    # A tilt only shrinks a gyro's turns, whereas a wrong wheel radius can shrink the odometry's by any factor.
    return trusted if 1 < abs(ratio * trusted) < CHECK.degree_ratios[0] else 0.0


def _path(windows: Sequence[Window]) -> Trajectory:
    turns = np.array([w.used for w in windows])
    headings = np.append(0.0, np.cumsum(turns))
    positions = np.append(
        0.0, np.cumsum(np.array([w.chord for w in windows]) * np.exp(1j * (headings[1:] - turns / 2)))
    )
    stamps = np.array([windows[0].start, *(w.end for w in windows)])
    return Trajectory(stamps, np.column_stack([positions.real, positions.imag]), headings, np.empty((0, 2)))
