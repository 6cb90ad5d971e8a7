"""Finds common unit and sign errors by fitting pairs of trajectories to their ranges.

If two dead-reckoned trajectories do not fit the ranges between their robots, but do fit after one common error is
corrected, the log has that error. This also finds errors such as km/h, which may stay within the speed limit.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from math import pi

import numpy as np

from dgorl.configuration import Configuration
from dgorl.measurements import Displacement, Movement, Odometry, Range
from dgorl.motion.trajectory import Distance, dead_reckon, range_misfit
from dgorl.se2 import Array

_WINDOW_S = 30.0
"""Each fit of two trajectories to their ranges covers only this many seconds, because odometry drifts."""
_WINDOWS_PER_PAIR = 4
_MOST_PAIRS = 6
_LEAST_RANGES, _MOST_RANGES = 12, 40
"""A time window needs ``_LEAST_RANGES`` ranges. At most ``_MOST_RANGES`` of them are used."""
_BAD_FIT_M, _GOOD_FIT_M, _IMPROVEMENT = 0.25, 0.5, 2.0
"""A window fits badly if its RMS range residual is at least ``_BAD_FIT_M``.

A correction explains it if the residual falls below ``_GOOD_FIT_M``, and by more than the factor ``_IMPROVEMENT``.
"""
_FASTEST_TURN_RATE = 3.0
"""Turn rates that all stay below this value are in rad/s. In deg/s or rpm, the robot would hardly turn."""

Steps = Sequence[Movement]


@dataclass(frozen=True)
class UnitError:
    """A possible error in a log, with the factors that turn the recorded speed, turn rate and range into true ones.

    ``turns`` has one factor for each robot of a pair.
    """

    what: str
    advice: str
    speed: float = 1.0
    turns: tuple[float, float] = (1.0, 1.0)
    range: float = 1.0


def _speed_unit(factor: float, unit: str) -> UnitError:
    what = f"the ranges fit odometry in {unit}, not in m/s"
    return UnitError(what, f"if the odometry is in {unit}, set `motion: {{linear_scale: {factor:.6g}}}`", speed=factor)


def _turn_unit(factor: float, unit: str) -> UnitError:
    advice = f"if the turn rates are in {unit}, record radians or set `motion: {{angular_scale: {factor:.6g}}}`"
    return UnitError(f"the ranges fit turn rates in {unit}, not in rad/s", advice, turns=(factor, factor))


_NO_ERROR = UnitError("", "")
_CLOCKWISE = UnitError(
    "{} turns in the opposite direction: its ranges fit the mirror image of its odometry",
    "turn rates are positive counterclockwise; change their sign for this robot",
    turns=(-1.0, 1.0),
)
_FIXED_FRAME = UnitError(
    "the ranges fit velocities in a fixed frame, not in the robot's body frame",
    "rotate vx and vy into the body frame, or give the odometry as poses",
    turns=(0.0, 0.0),
)
_CANDIDATES = (
    _FIXED_FRAME,
    _speed_unit(1 / 3.6, "km/h"),
    _speed_unit(0.44704, "mph"),
    _speed_unit(0.3048, "ft/s"),
    _speed_unit(0.01, "cm"),
    _speed_unit(0.001, "mm"),
    UnitError(
        "the odometry fits ranges in feet, not in meters",
        "if the ranges are in feet, set `ranging: {scale: 0.3048}`",
        range=0.3048,
    ),
    _turn_unit(pi / 180, "degrees"),
    _turn_unit(pi / 30, "revolutions per minute"),
    _CLOCKWISE,
)


def find_unit_error(
    odometry: Mapping[str, Steps], ranges: Sequence[Range], configuration: Configuration
) -> UnitError | None:
    """Return the unit or sign error that explains why the ranges do not fit the odometry, or None if none is found.

    The log is tested in short time windows. The error must explain most of the windows that fit badly.
    """
    votes, mirrored, bad_windows = Counter[UnitError](), Counter[str](), 0
    for (a, b), distances in _windows(ranges, configuration):
        if not odometry.get(a) or not odometry.get(b):
            continue
        recorded = _misfit(odometry[a], odometry[b], distances, _NO_ERROR, configuration)
        if recorded is None or recorded < _BAD_FIT_M:
            continue
        bad_windows += 1
        misfits = {
            error: _misfit(odometry[a], odometry[b], distances, error, configuration) or 0.0 for error in _CANDIDATES
        }
        best = min(_CANDIDATES, key=misfits.__getitem__)
        # Dividing sound turn rates by 57 removes them just as well, so their size must show the unit.
        rates = [abs(_turn(m)) / (m.end - m.start) for robot in (a, b) for m in odometry[robot]]
        if 0 < best.turns[0] < 1 and max(rates) * configuration.motion.angular_scale < _FASTEST_TURN_RATE:
            best = _FIXED_FRAME
        if best is _FIXED_FRAME and not any(isinstance(m, Displacement) for m in (*odometry[a], *odometry[b])):
            continue
        if misfits[best] < min(_GOOD_FIT_M, recorded / _IMPROVEMENT):
            votes[best] += 1
            mirrored.update((a, b) if best is _CLOCKWISE else ())
    if not votes:
        return None
    best, count = votes.most_common(1)[0]
    if count < 2 or count < 0.6 * bad_windows:
        return None
    if best is not _CLOCKWISE:
        return best
    (first, most), (second, fewer) = mirrored.most_common(2)
    return replace(best, what=best.what.format(first if most > fewer else f"{first} or {second}"))


def _windows(ranges: Sequence[Range], configuration: Configuration) -> list[tuple[tuple[str, str], list[Distance]]]:
    """Return time windows that are spread over the log, each as a pair of robots and a sample of their ranges."""
    ranging = configuration.ranging
    pairs: dict[tuple[str, str], list[Distance]] = defaultdict(list)
    for m in ranges:
        a, b = sorted((m.robot, m.peer))
        pairs[a, b].append(Distance(a, b, m.stamp, ranging.scale * m.range + ranging.offset))
    windows = []
    for pair, distances in sorted(pairs.items(), key=lambda item: -len(item[1]))[:_MOST_PAIRS]:
        distances.sort(key=lambda m: m.stamp)
        stamps = np.array([m.stamp for m in distances])
        begins = np.linspace(stamps[0], max(stamps[-1] - _WINDOW_S, stamps[0]), _WINDOWS_PER_PAIR)
        following = stamps[np.searchsorted(stamps, begins)]
        for begin in np.unique(np.where(following - begins > _WINDOW_S, following, begins)):  # Skip pauses.
            first, last = np.searchsorted(stamps, [begin, begin + _WINDOW_S])
            if last - first >= _LEAST_RANGES:
                windows.append((pair, distances[first : last : -(-(last - first) // _MOST_RANGES)]))
    return windows


def _misfit(
    a: Steps, b: Steps, distances: Sequence[Distance], error: UnitError, configuration: Configuration
) -> float | None:
    """Return two robots' RMS range residual after correcting a unit error, or None if their odometry has a gap."""
    stamps, motion = np.array([m.stamp for m in distances]), configuration.motion
    first, last = float(stamps[0]), float(stamps[-1])
    positions: list[Array] = []
    for steps, turns in zip((a, b), error.turns, strict=True):
        scales = error.speed * motion.linear_scale, turns * motion.angular_scale
        own = [_scaled(m, *scales) for m in steps if m.end > first - 1.0 and m.start < last + 1.0]
        trajectory = dead_reckon(own) if own else None
        if trajectory is None or not trajectory.covers(first, last):
            return None
        positions.append(trajectory.positions_at(stamps))
    # The misfit is returned in the recorded unit. Otherwise, shrinking the ranges would always seem to help.
    return range_misfit(positions[0], positions[1], error.range * np.array([m.meters for m in distances])) / error.range


def _turn(m: Movement) -> float:
    return m.omega * (m.end - m.start) if isinstance(m, Odometry) else m.dtheta


def _scaled(m: Movement, speed: float, turns: float) -> Movement:
    if isinstance(m, Odometry):
        return replace(m, v=m.v * speed, omega=m.omega * turns)
    return replace(m, dx=m.dx * speed, dy=m.dy * speed, dtheta=m.dtheta * turns)
