"""The repairs that are tried. Each says how it changes the measurements, and what to tell the user."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from functools import partial
from itertools import combinations
from math import degrees, exp, log, pi, remainder, tau
from typing import Literal, NamedTuple

import numpy as np

from dgorl.configuration import Correction, SensorName
from dgorl.diagnostics.repairs import clues
from dgorl.diagnostics.repairs.streams import Change, Streams

_MOTION: tuple[SensorName, ...] = ("odometry", "gyro")
_FOOT_M = 0.3048
_SPEED_UNITS = {1 / 3.6: "km/h", 0.44704: "mph", _FOOT_M: "ft/s", 0.01: "cm", 0.001: "mm"}
_TURN_UNITS = {pi / 180: "degrees", pi / 30: "revolutions per minute"}
_UNIT_TOLERANCE = 0.07
"""A scale is taken for a unit if it is within this fraction of it."""
_LEAST_DELAY_S, _LEAST_OFFSET_M, _LEAST_SPEED_FACTOR, _USUAL_TURN_FACTORS = 0.4, 0.7, 1.22, (0.45, 1.4)
"""Smaller errors are no mistakes, because online calibration corrects them."""
_LEAST_SPEED_SHARE, _CRAWLING_SPEED = 0.2, 0.05
"""A smaller scale that leaves less than this speed in m/s only removes the motion, so it is no correction."""
_LEAST_SHADOW_M = 0.3
_LARGEST_DRIFT = 0.2
"""A timestamp drifts by at most this many seconds per second. More would distort any path into another."""


class Verdict(NamedTuple):
    """The mistake, the remedy on the robot, and the change that the settings make, if it is not the fitted one."""

    what: str
    remedy: str
    change: Change | None = None


class When(Enum):
    """The condition under which a repair is tried."""

    MISFIT = auto()
    """The ranges of its robots do not fit."""
    SLOPE = auto()
    """The same, or the fit improves along its parameters. Wrong poses can hide such a mistake."""
    ALWAYS = auto()
    CLUE = auto()
    """Always, because one stream shows a sign of the mistake."""


@dataclass(frozen=True)
class Repair:
    """One way to correct a log. ``change`` and ``describe`` take the values of the parameters.

    Attributes:
        kind: Repairs of one kind differ only in their robots.
        robots: The robots whose data are wrong. It is empty for the whole team.
        describe: Returns None if the values are too small to be a mistake.
        starts: The values from which the parameters are optimized.
        steps: The largest change of each parameter in one iteration.
        is_local: Whether the mistake leaves the poses roughly right, so that they need not be searched again.
    """

    kind: str
    robots: tuple[str, ...]
    change: Callable[..., Change]
    describe: Callable[..., Verdict | None]
    starts: Sequence[tuple[float, ...]] = ((),)
    steps: tuple[float, ...] = ()
    when: When = When.MISFIT
    is_local: bool = False


def list_repairs(streams: Streams, last_stamp: float) -> Iterator[Repair]:
    """Yield the repairs that can apply to a log, the simplest first. The last window ends at ``last_stamp``."""
    robots, names = tuple(streams.wheels), streams.names
    authors = [names[k] for k in np.unique(streams.ranges.ends[0])]
    linked = [names[k] for k in np.unique(streams.ranges.ends)]
    span = float(streams.ranges.stamp[0]), last_stamp
    yield from _coarse_stamps(streams)
    yield from _fixed_frame(streams)
    for robot in robots:
        yield from _signs(streams, robot)
    for a, b in combinations(linked, 2):
        if a in robots:  # The check of beacons compares their positions.
            yield from _swaps(a, b)
    for name in (None, *linked):
        yield _range_offset(name)
        yield from _noise(streams, name)
    for author in (None, *(authors if len(authors) > 1 else ())):
        yield from _delays(author, ("range",), span)
    for name in (None, *robots):
        yield _speed_scale(streams, name)
        yield from _turn_scale(streams, name)
        yield _shadow(name)
    for robot in robots:
        motion = _motion_sensors(streams, robot)
        delay = clues.recording_delay(streams, robot)
        yield from _delays(robot, motion, span, delay)
        if robot in authors:
            yield from _delays(robot, (*motion, "range"), span, delay)
        yield from _clock_steps(streams, robot, motion)
        yield from _gyro_repairs(streams, robot)
    for name in linked:
        if clues.has_two_sources(streams, name):
            yield from (_shared_address(name, twin) for twin in names if twin != name)


def _fixed(kind: str, robots: tuple[str, ...], change: Change, verdict: Verdict, when: When = When.MISFIT) -> Repair:
    return Repair(kind, robots, lambda: change, lambda: verdict, when=when)


def _motion_sensors(streams: Streams, robot: str) -> tuple[SensorName, ...]:
    """Return the sensors behind a robot's path. A journal has no gyro samples, but odometry that includes them."""
    return _MOTION if robot in streams.gyros or streams.wheels[robot].is_aided.any() else _MOTION[:1]


def _only(name: str | None) -> tuple[str, ...]:
    return () if name is None else (name,)


def _swaps(a: str, b: str) -> Iterator[Repair]:
    what, remedy = f"the radios of {a} and {b} are swapped", "put each radio on the other robot"
    yield _fixed("swap", (a, b), Change((Correction(("range",), swap=(a, b)),)), Verdict(what, remedy))
    what = f"the radio addresses of {a} and {b} are swapped: the other robots range to one and name the other"
    change = Change((Correction(("range",), swap_peers=(a, b)),))
    yield _fixed("swap peers", (a, b), change, Verdict(what, "correct the table of addresses"))


def _shared_address(name: str, twin: str) -> Repair:
    what = f"the radios of {name} and {twin} share an address: some of the ranges of {name} belong to {twin}"
    remedy = f"give each radio its own address; settings can only leave out the ranges of {name}"
    verdict = Verdict(what, remedy, Change((Correction(("range",), ignore=(name,)),)))
    change = Change(twins=((name, twin),), range_sigmas=((name, 0.1),))
    return _fixed("twin", (name, twin), change, verdict, When.CLUE)


def _signs(streams: Streams, robot: str) -> Iterator[Repair]:
    def flip(what: str, remedy: str, *axes: Literal["forward", "lateral", "turn"]) -> Repair:
        sensors = _motion_sensors(streams, robot) if "turn" in axes else _MOTION[:1]
        return _fixed(
            " ".join(axes), (robot,), Change((Correction(sensors, robot, invert=axes),)), Verdict(what, remedy)
        )

    what = f"{robot} turns in the opposite direction: its ranges fit the mirror image of its odometry"
    yield flip(what, "make counterclockwise turn rates positive", "turn")
    if not clues.moves_sideways(streams, robot):
        return
    what = f"the sideways speed and the turn rate of {robot} have the wrong sign"
    yield flip(what, "make y point to the left and z point up", "lateral", "turn")
    # Both signs give the same ranges, with the robot turned around. Robots mostly drive forward.
    if clues.backward_share(streams, robot) > 0.75:
        what = f"the forward speed of {robot} has the wrong sign, so that it seems to drive backward"
        yield flip(what, "make its speed positive when it drives forward", "forward")
    else:
        what = f"the sideways speed of {robot} has the wrong sign"
        yield flip(what, "make vy positive when it moves to the left", "lateral")


def _fixed_frame(streams: Streams) -> Iterator[Repair]:
    what = "the ranges fit velocities in a fixed frame, not in the robot's body frame"
    verdict = Verdict(what, "rotate vx and vy into the body frame, or give the odometry as poses", Change())
    if sideways := [robot for robot in streams.wheels if clues.moves_sideways(streams, robot)]:
        yield _fixed("fixed frame", (), Change(in_fixed_frame=tuple(sideways)), verdict)


def _range_offset(name: str | None) -> Repair:
    def describe(offset: float) -> Verdict | None:
        whose = "all ranges" if name is None else f"the ranges of {name}"
        what = f"{whose} are {abs(offset):.2f} m too {'long' if offset < 0 else 'short'}"
        return Verdict(what, "calibrate the antenna delay") if abs(offset) >= _LEAST_OFFSET_M else None

    def change(offset: float) -> Change:
        return Change(range_offsets=((name, offset),))

    return Repair("offset", _only(name), change, describe, [(-1.5,), (-4.0,), (-10.0,), (1.5,)], (1.0,), When.SLOPE)


def _noise(streams: Streams, name: str | None) -> Iterator[Repair]:
    if (noise := clues.excess_noise(streams, name)) is None:
        return
    whose = "the ranges" if name is None else f"the ranges of {name}"
    what = f"{whose} are noisier than assumed: they scatter by {noise[0]:.2f} m, not {noise[1]:.2g} m"
    # Errors that change slowly do not show in the scatter, and such radios have about as much of them.
    verdict = Verdict(what, "check the radio if you expected better", Change(range_sigmas=((name, 1.6 * noise[0]),)))
    yield _fixed("noise", _only(name), Change(range_sigmas=((name, 1.2 * noise[0]),)), verdict, When.CLUE)


def _coarse_stamps(streams: Streams) -> Iterator[Repair]:
    if (coarse := clues.coarse_stamps(streams)) is None:
        return
    step, sigma = coarse

    def change(offset: float) -> Change:
        return Change((Correction(("range",), time_offset=offset),), range_sigmas=((None, sigma),))

    resolution = "whole seconds" if step == 1 else f"a resolution of {step:g} s"
    verdict = Verdict(f"the timestamps of the ranges are rounded to {resolution}", "record them with three decimals")
    is_noisy = sigma > 1.2 * np.median(streams.ranges.sigma)

    def describe(offset: float) -> Verdict | None:
        return verdict if is_noisy or abs(offset) > step / 4 else None

    yield Repair("coarse", (), change, describe, [(step / 2,)], (step / 4,), When.CLUE)


def _whose(robot: str | None, sensors: Sequence[SensorName]) -> str:
    if tuple(sensors) == ("range",):
        return "the timestamps of the ranges" + ("" if robot is None else f" that {robot} measures")
    *others, last = (sensor.replace("range", "ranges") for sensor in sensors)
    return f"the timestamps of the {', '.join(others) + ' and ' if others else ''}{last} of {robot}"


def _constant_delay(robot: str | None, sensors: tuple[SensorName, ...], starts: Sequence[float], when: When) -> Repair:
    def describe(offset: float) -> Verdict | None:
        what = f"{_whose(robot, sensors)} are {abs(offset):.2f} s too {'late' if offset < 0 else 'early'}"
        remedy = "synchronize the clocks, and stamp each measurement when it is taken"
        if sensors == ("range",) and offset < 0:
            remedy += "; if the radio's library smooths the ranges, turn its filter off"
        return Verdict(what, remedy) if abs(offset) >= _LEAST_DELAY_S else None

    def change(offset: float) -> Change:
        return Change((Correction(sensors, robot, time_offset=offset),))

    return Repair(f"delay {sensors}", _only(robot), change, describe, [(t,) for t in starts], (0.5,), when)


def _delays(
    robot: str | None, sensors: tuple[SensorName, ...], span: tuple[float, float], likely: float | None = None
) -> Iterator[Repair]:
    is_common = robot is None or "range" not in sensors
    sizes = (1.0, 2.5, 4.5, 7.0) if is_common else (1.0, 3.0)
    when = When.SLOPE if is_common else When.MISFIT
    offsets = [sign * size for size in sizes for sign in (-1, 1)] + ([] if likely is None else [-likely])
    constant = _constant_delay(robot, sensors, offsets, when)
    yield constant
    since, duration = float(np.floor(span[0])), span[1] - span[0]

    def change(first: float, growth: float) -> Change:
        drift = float(np.clip(growth / duration, -_LARGEST_DRIFT, _LARGEST_DRIFT))
        return Change((Correction(sensors, robot, since, time_offset=first, time_drift=drift),))

    def describe(first: float, growth: float) -> Verdict | None:
        if abs(growth) < 2 * _LEAST_DELAY_S:  # So small a drift is no mistake, but the mean delay may be one.
            verdict = constant.describe(mean := first + growth / 2)
            return verdict and verdict._replace(change=constant.change(mean))
        what = (
            f"{_whose(robot, sensors)} drift: their delay {'grows' if growth < 0 else 'falls'} by "
            f"{60 * abs(growth) / duration:.2f} s per minute, to {-first - growth:.1f} s at t = {span[1]:.0f} s"
        )
        remedy = "read the sensor as fast as it sends, and synchronize the clocks; settings fit only this recording"
        return Verdict(what, remedy)

    growths = (-1.5, -3.5, -6.0, -10.0, 1.5, 3.5) if is_common else (-2.0, -5.0, 2.0)
    starts = [(0.0, growth) for growth in growths]
    yield Repair(f"drift {sensors}", _only(robot), change, describe, starts, (0.4, 1.0), when)


def _clock_steps(streams: Streams, robot: str, motion: tuple[SensorName, ...]) -> Iterator[Repair]:
    for start, end in clues.longest_gaps(streams, robot):
        what = (
            f"odometry of {robot} and the ranges that involve {robot} disagree in time by {end - start:.1f} s from "
            f"t = {start:.12g} s: its clock was changed during the recording"
        )
        verdict = Verdict(what, "set the clock before you record; settings fit only this recording")
        for sensors in (motion, (*motion, "range")):
            change = Change((Correction(sensors, robot, (start + end) / 2, time_offset=start - end),))
            yield _fixed(f"step {sensors}", (robot,), change, verdict, When.ALWAYS)


def _gyro_repairs(streams: Streams, robot: str) -> Iterator[Repair]:
    if robot not in streams.gyros:
        return
    if delay := clues.gyro_delay(streams, robot):
        yield _constant_delay(robot, ("gyro",), [-delay], When.CLUE)
        yield _constant_delay(robot, ("odometry",), [delay], When.CLUE)
    if jump := clues.bias_jump(streams, robot):
        since, size = jump
        what = f"the bias of the gyro of {robot} jumps by {size:.3f} rad/s at t = {since:.0f} s"
        remedy = "let the robot rest now and then, so that the bias is measured; settings fit only this recording"
        change = Change((Correction(("gyro",), robot, since, yaw_rate_offset=-size),))
        yield _fixed("bias", (robot,), change, Verdict(what, remedy), When.CLUE)


def _unit_of(factor: float, units: Sequence[float]) -> float | None:
    nearest = min(units, key=lambda unit: abs(log(factor / unit)))
    return nearest if abs(log(factor / nearest)) < _UNIT_TOLERANCE else None


def _speed_scale(streams: Streams, robot: str | None) -> Repair:
    def change(logarithm: float) -> Change:
        return Change(speed_scales=((robot, exp(logarithm)),))

    def describe(logarithm: float) -> Verdict | None:
        factor, whose = exp(logarithm), "" if robot is None else f" of {robot}"
        if unit := _unit_of(factor, list(_SPEED_UNITS)):
            what = f"the ranges fit odometry{whose} in {_SPEED_UNITS[unit]}, not in m/s"
            return Verdict(what, "record speeds in m/s", change(log(unit)))
        if robot is None and _unit_of(factor, [1 / _FOOT_M]):  # Only the ratio of the two scales can be seen.
            what = "the odometry fits ranges in feet, not in meters"
            return Verdict(what, "record ranges in meters", Change(range_scales=(_FOOT_M,)))
        if factor < _LEAST_SPEED_SHARE and factor * clues.top_speed(streams, robot) < _CRAWLING_SPEED:
            what = f"the ranges{whose} do not follow the motion that the odometry reports"
            return Verdict(what, "check for a radio that repeats one value, and for wheels off the ground", Change())
        what = f"the odometry of {robot or 'all robots'} reports {1 / factor:.2f} times the speed that fits the ranges"
        remedy = "check the wheel radius and the encoder resolution" + ("" if robot else ", and the unit of the ranges")
        return Verdict(what, remedy) if abs(logarithm) >= log(_LEAST_SPEED_FACTOR) else None

    starts = [(log(f),) for f in (0.29, 0.47, 0.7, 1.45, 2.1, 3.28, *clues.speed_factors(streams, robot))]
    return Repair("speed", _only(robot), change, describe, starts, (0.15,), When.SLOPE)


def _turn_scale(streams: Streams, robot: str | None) -> Iterator[Repair]:
    def change(logarithm: float) -> Change:
        return Change(turn_scales=((robot, exp(logarithm)),))

    def describe(logarithm: float) -> Verdict | None:
        factor, whose = exp(logarithm), "" if robot is None else f" of {robot}"
        what = f"the wheels of {robot or 'all robots'} report {1 / factor:.2f} times the turn that fits the ranges"
        is_usual = _USUAL_TURN_FACTORS[0] <= factor <= _USUAL_TURN_FACTORS[1]
        if unit := _unit_of(factor, list(_TURN_UNITS)):
            what = f"the ranges fit turn rates{whose} in {_TURN_UNITS[unit]}, not in rad/s"
            return Verdict(what, "record turn rates in rad/s", change(log(unit)))
        return None if is_usual else Verdict(what, "check the distance between the wheels")

    turning = [name for name in (_only(robot) or streams.wheels) if name not in streams.gyros]
    if turning:
        # Dividing sound turn rates by 57 only removes them, so their size must show the unit.
        units = _TURN_UNITS if any(map(partial(clues.turns_too_fast, streams), turning)) else ()
        yield Repair("turns", _only(robot), change, describe, [(log(f),) for f in (0.35, 1.9, *units)], (0.1,))


def _shadow(robot: str | None) -> Repair:
    def describe(direction: float, excess: float) -> Verdict | None:
        angle = degrees(remainder(direction, tau))
        side = ("front", "left side", "rear", "right side")[round(angle / 90) % 4]
        what = (
            f"the antenna of {robot or 'every robot'} has a shadow at its {side}: ranges in the direction "
            f"{angle:.0f}° are up to {excess:.1f} m too long"
        )
        remedy = "mount the antenna above the robot's body; settings can only allow for the error"
        verdict = Verdict(what, remedy, Change(range_sigmas=((robot, excess / 2),)))
        return verdict if excess >= _LEAST_SHADOW_M else None

    def change(direction: float, excess: float) -> Change:
        return Change(shadows=((robot, direction, excess),))

    starts = [(k * pi / 4, 0.7) for k in range(8)]
    return Repair("shadow", _only(robot), change, describe, starts, (0.2, 0.4), is_local=True)
