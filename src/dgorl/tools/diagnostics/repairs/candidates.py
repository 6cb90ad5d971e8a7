"""The repairs that are tried. Each says how it changes the measurements, and what to tell the user."""

import cmath
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum, auto
from itertools import combinations
from math import exp, log, pi
from typing import NamedTuple

import numpy as np

from dgorl.body_settings import declared_type, find_fastest_speed
from dgorl.configuration import Correction, SensorName
from dgorl.estimator.sensors.models import Parameter
from dgorl.io.dates import date_suffix
from dgorl.measurements import Displacement, Measurement
from dgorl.tools.diagnostics.conventions import Axis
from dgorl.tools.diagnostics.plausibility import check_range_size, sigma_for_scale
from dgorl.tools.diagnostics.repairs import clues
from dgorl.tools.diagnostics.repairs.streams import Change, Streams
from dgorl.tools.diagnostics.repairs.tuning import TUNING

_MOTION: tuple[SensorName, ...] = ("odometry", "gyro")
_FOOT_M = 0.3048
_RANGE_UNITS = {_FOOT_M: "feet", 0.01: "cm", 0.001: "mm"}
_SPEED_UNITS = {1 / 3.6: "km/h", 0.44704: "mph", _FOOT_M: "ft/s", 0.01: "cm", 0.001: "mm"}
_TURN_UNITS = {pi / 180: "degrees", pi / 30: "revolutions per minute"}
_UNIT_TOLERANCE = 0.07
"""A scale is taken for a unit if it is within this fraction of it."""
_LEAST_DELAY_S, _LEAST_OFFSET_M, _LEAST_SPEED_FACTOR = 0.4, 0.7, 1.22
_USUAL_TURN_FACTORS, _UNDECLARED_TURN_FACTORS = (0.75, 1.33), (0.45, 1.4)
"""Smaller errors are no mistakes, because online calibration corrects them. Without a type, that includes skidding."""
_CRAWLING_SPEED = 0.05
"""A scale that leaves less than this speed in m/s only removes the motion, so it is no correction."""
_FASTEST_SPEED = 40.0
"""No robot is faster than this many m/s, so a higher speed is in a wrong unit."""
_TALLEST_ROBOT_M = 5.0
"""An antenna that is raised further cannot be on a robot's mast, so its height is not written."""
_LARGEST_DRIFT = 0.2
"""A timestamp drifts by at most this many seconds per second. More would distort any path into another."""
_BACKWARD_SHARE = 0.75
"""Robots mostly drive forward, so one that reports this share of its travel as backward has the wrong sign."""
_ONLY_THIS_LOG = "the repair that the doctor writes is valid only for this log"
_FORWARD, _LEFT = "make its speed positive when it drives forward", "make counterclockwise turn rates positive"
_SIGNS: Mapping[tuple[Axis, ...], tuple[str, str]] = {
    ("turn",): ("{} turns in the opposite direction: its ranges fit the mirror image of its odometry", _LEFT),
    ("forward", "turn"): ("the forward speed and the turn rate of {} have the wrong sign", f"{_FORWARD}, and {_LEFT}"),
    ("lateral", "turn"): ("the sideways speed and the turn rate of {} have the wrong sign", "make y point to the left"),
    ("lateral",): ("the sideways speed of {} has the wrong sign", "make vy positive when it moves to the left"),
    ("forward",): ("the forward speed of {} has the wrong sign, so that it seems to drive backward", _FORWARD),
    ("forward", "lateral", "turn"): ("all axes of the odometry of {} have the wrong sign", "follow REP 103"),
}
_WHEEL_SIGNS = tuple(_SIGNS)[:2]


class Verdict(NamedTuple):
    """The mistake, the remedy on the robot, and the change to judge and write, if it is not the fitted one."""

    what: str
    remedy: str
    change: Change | None = None
    is_approximate: bool = False
    """Whether the change only shows the mistake. It is then neither written nor the basis of further repairs."""


class When(IntEnum):
    """The reason for trying a repair, from the strongest to the weakest."""

    FACT = auto()
    """The streams or the ground truth show the mistake plainly, so the judge only has to find nothing against it."""
    CLUE = auto()
    """A stream or the tracker's calibration shows a sign of the mistake."""
    ALWAYS = auto()
    """Wrong poses can hide the mistake."""
    STRAIN = auto()
    """The ranges fit worse than they should."""
    LAST = auto()
    """The ranges do not fit, and the commoner repairs have not changed that."""


@dataclass(frozen=True)
class Repair:
    """One way to correct a log. ``change`` and ``describe`` take the values of the parameters.

    Attributes:
        kind: At most one repair of a kind is accepted for a robot.
        robots: The robots whose data are wrong. It is empty for the whole team.
        describe: Returns None if the values are too small to be a mistake.
        starts: The values from which the parameters are optimized.
        steps: The first change of each parameter in that optimization.
        hints: The parameters of online calibration that absorb the mistake, each with its factor in the value.
        probe: The name of the mistake, if the doctor reports that the motion could not reveal the first start.
        is_plain: Whether the mistake is named even if its repair is not proved.
    """

    kind: str
    robots: tuple[str, ...]
    change: Callable[..., Change]
    describe: Callable[..., Verdict | None]
    starts: Sequence[tuple[float, ...]] = ((),)
    steps: tuple[float, ...] = ()
    when: When = When.STRAIN
    hints: tuple[tuple[str, float], ...] = ()
    probe: str = ""
    is_plain: bool = False

    def with_hint(self, calibration: Mapping[Parameter, float]) -> Repair:
        """Return the repair with a clue if online calibration, whose priors hold it back, gets halfway to a mistake."""
        value = 0.0
        for name, factor in self.hints:
            own = [x for p, x in calibration.items() if p.name == name and p.robots and self.robots in ((), p.robots)]
            value += factor * float(np.median(own or calibration.get(Parameter(name, ()), 0.0)))
        if not self.hints or self.when <= When.CLUE or abs(value) > 20 or self.describe(1.5 * value) is None:
            return self
        return replace(self, starts=[*self.starts, (value,)], when=When.CLUE)


def list_repairs(streams: Streams, last_stamp: float, inverted: Mapping[Axis, Collection[str]]) -> Iterator[Repair]:
    """Yield the repairs that can apply to a log, the simplest first. The last window ends at ``last_stamp``.

    ``inverted`` names the robots whose axes point against their ground truth.
    """
    robots, span = tuple(streams.wheels), (float(streams.stamps[0]), last_stamp)
    authors = {link.ends[0] for link in streams.links}
    linked = [name for name in streams.names if streams.links_of(name)]
    varying = [name for name in (None, *linked) if not clues.keeps_formation(streams, name)]
    yield from _range_repairs(streams, linked)
    yield from _signs_against_truth(streams, inverted)
    for robot in robots:
        yield from _signs(streams, robot)
    yield from _fixed_frame(streams)
    for a, b in combinations(linked, 2):
        if a in robots:  # The check of beacons compares their positions.
            yield from _swaps(a, b)
    yield from (_range_offset(streams, name) for name in varying)
    yield from (_link_offset(streams, pair) for pair in combinations(linked, 2) if len(linked) > 2)
    for author in (None, *(sorted(authors) if len(authors) > 1 else ())):
        yield from _delays(author, ("range",), span)
    for name in (None, *robots) if None in varying else robots:
        yield from _scales(streams, name)
    if (speed := clues.rejected_speed(streams)) and speed <= _FASTEST_SPEED:
        yield _speed_limit(streams, speed)
    copied = clues.copied_gyros(streams)
    for robot in robots:
        motion, delay = _motion_sensors(streams, robot), clues.recording_delay(streams, robot)
        if np.abs(streams.wheels[robot].move).sum() >= TUNING.least_travel_m:  # Standing still fits any delay.
            yield from _delays(robot, motion, span, delay)
        if robot in authors:
            yield from _delays(robot, (*motion, "range"), span, delay)
        yield from _clock_steps(streams, robot, motion)
        if robot in copied:
            verdict = Verdict(f"{robot} reads the gyro of {copied[robot]}", "give it its own topic or file")
            change = Change((Correction(("gyro",), ignore=(robot,)),))
            yield replace(_fixed("copy", (robot,), change, verdict, When.FACT), is_plain=True)
        elif robot in streams.gyros:
            yield from _gyro_repairs(streams, robot)
    yield from (raised_antenna(streams, name) for name in linked if may_be_raised(streams, name))


def _fixed(kind: str, robots: tuple[str, ...], change: Change, verdict: Verdict, when: When = When.STRAIN) -> Repair:
    """Return a repair without parameters."""
    return Repair(kind, robots, lambda: change, lambda: verdict, when=when)


def _motion_sensors(streams: Streams, robot: str) -> tuple[SensorName, ...]:
    """Return the sensors behind a robot's path. A journal has no gyro samples, but odometry that includes them."""
    return _MOTION if robot in streams.gyros or streams.wheels[robot].is_aided else _MOTION[:1]


def _only(name: str | None) -> tuple[str, ...]:
    return () if name is None else (name,)


def _swaps(a: str, b: str) -> Iterator[Repair]:
    what, remedy = f"the radios of {a} and {b} are swapped", "put each radio on the other robot"
    yield _fixed("swap", (a, b), Change((Correction(("range",), swap=(a, b)),)), Verdict(what, remedy))
    what = f"the radio addresses of {a} and {b} are swapped: the other robots range to one and name the other"
    change = Change((Correction(("range",), swap_peers=(a, b)),))
    yield _fixed("swap peers", (a, b), change, Verdict(what, "correct the table of addresses"))


def _invert(streams: Streams, robots: tuple[str, ...], axes: tuple[Axis, ...], verdict: Verdict, when: When) -> Repair:
    sensors = [_motion_sensors(streams, robot) if "turn" in axes else _MOTION[:1] for robot in robots]
    rules = tuple(Correction(own, robot, invert=axes) for robot, own in zip(robots, sensors, strict=True))
    return _fixed("sign", robots, Change(rules), verdict, when)


def _signs(streams: Streams, robot: str) -> Iterator[Repair]:
    """Yield the signs that ranges can tell apart. With both speeds inverted, the robot is only turned around."""
    is_backward = clues.backward_share(streams, robot) > _BACKWARD_SHARE
    for axes, (what, remedy) in _SIGNS.items():
        if ("forward" in axes) == is_backward and (clues.moves_sideways(streams, robot) or axes in _WHEEL_SIGNS):
            repair = _invert(streams, (robot,), axes, Verdict(what.format(robot), remedy), When.ALWAYS)
            yield replace(repair, probe="a wrong sign of the turn rate" if axes == ("turn",) else "")


def _signs_against_truth(streams: Streams, inverted: Mapping[Axis, Collection[str]]) -> Iterator[Repair]:
    if robots := tuple(robot for robot in streams.wheels if robot in inverted.get("turn", ())):
        what = f"{', '.join(robots)} turn{'s' * (len(robots) == 1)} in the opposite direction, as ground truth shows"
        yield _invert(streams, robots, ("turn",), Verdict(what, _LEFT), When.FACT)
    for robot in streams.wheels:
        if robot in inverted.get("forward", ()) and clues.backward_share(streams, robot) > _BACKWARD_SHARE:
            what = f"the forward speed of {robot} has the wrong sign, as ground truth shows"
            yield _invert(streams, (robot,), ("forward",), Verdict(what, _FORWARD), When.FACT)


def _fixed_frame(streams: Streams) -> Iterator[Repair]:
    robots = [robot for robot in streams.wheels if clues.moves_sideways(streams, robot)]
    sideways = {robot: (w.start, w.turn.cumsum() - w.turn) for robot, w in streams.wheels.items() if robot in robots}

    def into_body_frame(m: Measurement) -> Measurement:
        if not isinstance(m, Displacement) or m.robot not in sideways:
            return m
        step = complex(m.dx, m.dy) * cmath.exp(-1j * float(np.interp(m.start, *sideways[m.robot])))
        return replace(m, dx=step.real, dy=step.imag)

    what = "the ranges fit velocities in a fixed frame, not in the robot's body frame"
    verdict = Verdict(what, "rotate vx and vy into the body frame, or give the odometry as poses")
    if sideways:
        yield _fixed("fixed frame", (), Change(edits=(into_body_frame,)), verdict)


def _range_unit(streams: Streams, factor: float) -> Verdict:
    sigmas = sigma_for_scale(streams.ranges, streams.configuration, factor * streams.configuration.ranging.scale)
    what = f"the odometry fits ranges in {_RANGE_UNITS[factor]}, not in meters"
    return Verdict(what, "record ranges in meters", Change(range_scales=(factor,), range_sigmas=sigmas))


def _range_repairs(streams: Streams, linked: Sequence[str]) -> Iterator[Repair]:
    """Yield the repairs that the ranges suggest by themselves."""
    if check_range_size(streams.ranges, streams.configuration):
        for factor in _RANGE_UNITS:
            verdict = _range_unit(streams, factor)
            yield _fixed("range unit", (), verdict.change or Change(), verdict, When.CLUE)
    if (coarse := clues.coarse_stamps(streams.links)) and not streams.configuration.ranging.thinning:
        step, sigma = coarse
        resolution = "whole seconds" if step == 1 else f"a resolution of {step:g} s"
        what = f"the timestamps of the ranges are rounded to {resolution}"
        verdict = Verdict(what, "record them with three decimals")
        sigmas = (sigma,) * bool(sigma > 1.2 * np.median(streams.links[0].sigma))
        for rules in ((), (Correction(("range",), time_offset=step / 2),)):  # They are rounded or cut off.
            change = Change(rules, range_sigmas=sigmas, range_thinnings=(step / 2,))
            yield replace(_fixed("coarse", (), change, verdict, When.FACT), is_plain=True)
    for name in (None, *linked):
        if (noise := clues.excess_noise(streams.links_of(name))) and not clues.shared_address(streams):
            whose = "the ranges" if name is None else f"the ranges of {name}"
            what = f"{whose} are noisier than assumed: they scatter by {noise[0]:.2f} m, not {noise[1]:.2g} m"
            verdict = Verdict(what, "check the radio if you expected better")
            # Errors that change slowly do not show in the scatter, so the judge chooses how much to add for them.
            for factor in (1.1, 1.5):
                yield _fixed("noise", (), Change(range_sigmas=(factor * noise[0],)), verdict, When.CLUE)
            break


def _range_offset(streams: Streams, name: str | None) -> Repair:
    def describe(offset: float) -> Verdict | None:
        whose = "all ranges" if name is None else f"the ranges of {name}"
        what = f"{whose} are {abs(offset):.2f} m too {'long' if offset < 0 else 'short'}"
        return Verdict(what, "calibrate the antenna delay") if abs(offset) >= _LEAST_OFFSET_M else None

    def change(offset: float) -> Change:
        return Change(range_offsets=((name, offset),))

    starts, hint = [(-1.5,), (-4.0,), (-10.0,), (1.5,)], ("range_bias", -1.0 if name else -2.0)
    # An antenna delay of zero adds about 150 m, so the robots may be only a few meters apart at the shortest range.
    shortest = min(float(np.percentile(link.meters, 5)) for link in streams.links_of(name))
    starts += [(closest - shortest,) for closest in (1.0, 4.0, 10.0) if closest - shortest < min(starts)[0]]
    return Repair("offset", _only(name), change, describe, starts, (0.8,), When.ALWAYS, (hint,))


def _link_offset(streams: Streams, pair: tuple[str, str]) -> Repair:
    """Return the rival of a radio's offset. Among few robots, lengthening the sound links fits almost as well."""

    def change(excess: float) -> Change:
        return streams.shortened(lambda m: excess * ({m.robot, m.peer} == {*pair}))

    def describe(excess: float) -> Verdict | None:
        what = f"the ranges between {' and '.join(pair)} are {excess:.2f} m too long"
        return Verdict(what, "look for an obstacle between them") if excess >= _LEAST_OFFSET_M else None

    return Repair("offset", pair, change, describe, [(1.5,), (4.0,)], (0.8,))


def beacons_without_height(streams: Streams) -> set[str]:
    """Return the beacons whose height the configuration does not state."""
    return streams.configuration.beacons.keys() - streams.configuration.antennas.keys()


def may_be_raised(streams: Streams, name: str) -> bool:
    """Return whether the ranges can show that an antenna is higher than stated.

    They cannot in a formation, or if all its peers are beacons without a height, whose own heights explain the same.
    """
    peers = {end for link in streams.links_of(name) for end in link.ends} - {name}
    if peers <= beacons_without_height(streams) or clues.keeps_formation(streams, name):
        return False
    return all(m.robot != name for m in streams.heights)


def raised_antenna(streams: Streams, name: str, likely_m: float = 1.6) -> Repair:
    """Return the repair that raises the antennas of one name."""

    def describe(meters: float) -> Verdict | None:
        what = f"the antenna of {name} is about {meters:.1f} m higher than stated"
        remedy = "measure its height; it may also be as much lower than the others, or fly without reporting heights"
        is_too_tall = name in streams.wheels and meters > _TALLEST_ROBOT_M
        return Verdict(what, remedy, is_approximate=is_too_tall) if meters >= TUNING.least_height_m else None

    def change(meters: float) -> Change:
        return Change(heights=((name, meters),))

    return Repair("height", (name,), change, describe, [(likely_m,)], (0.8,), When.ALWAYS)


def _speed_limit(streams: Streams, speed: float) -> Repair:
    """Return the repair that takes the speed as real. It is of the same kind as the scales, which are its rivals."""
    limit = find_fastest_speed(streams.configuration)
    what = f"the robots drive at up to {speed:.2g} m/s, but `motion.maximum_speed` is {limit:g}"
    verdict = Verdict(f"{what}, so their odometry is left out", "state their top speed")
    return _fixed("speed", (), Change(maximum_speeds=(speed,)), verdict, When.CLUE)


def _whose(robot: str | None, sensors: Sequence[SensorName]) -> str:
    if tuple(sensors) == ("range",):
        return "the timestamps of the ranges" + ("" if robot is None else f" that {robot} measures")
    *others, last = (sensor.replace("range", "ranges") for sensor in sensors)
    return f"the timestamps of the {', '.join(others) + ' and ' if others else ''}{last} of {robot}"


def _constant_delay(robot: str | None, sensors: tuple[SensorName, ...], starts: Sequence[float]) -> Repair:
    def describe(offset: float) -> Verdict | None:
        what = f"{_whose(robot, sensors)} are {abs(offset):.2f} s too {'late' if offset < 0 else 'early'}"
        remedy = "synchronize the clocks, and stamp each measurement when it is taken"
        if sensors == ("range",) and offset < 0:
            remedy += "; if the radio's library smooths the ranges, turn its filter off"
        return Verdict(what, remedy) if abs(offset) >= _LEAST_DELAY_S else None

    def change(offset: float) -> Change:
        return Change((Correction(sensors, robot, time_offset=offset),))

    return Repair(f"delay {sensors}", _only(robot), change, describe, [(t,) for t in starts], (0.6,))


def _delays(
    robot: str | None, sensors: tuple[SensorName, ...], span: tuple[float, float], likely: float | None = None
) -> Iterator[Repair]:
    is_common = robot is None or "range" not in sensors
    offsets = [sign * size for size in ((1.0, 2.5, 4.5, 7.0) if is_common else (1.0, 3.0)) for sign in (-1, 1)]
    constant = _constant_delay(robot, sensors, offsets + ([] if likely is None else [-likely]))
    if robot is None:
        constant = replace(constant, hints=(("lag", -1.0), ("range_delay", -1.0)))
    elif is_common:
        constant = replace(constant, hints=(("lag", 1.0),), probe="a clock error of 1 s")
    # Late ranges of one robot spoil only some links, which the tracker can pass off as blocked.
    is_hidden = robot is not None and sensors == ("range",)
    yield replace(constant, when=When.ALWAYS) if is_hidden or likely is not None else constant
    since, duration = float(np.floor(span[0])), span[1] - span[0]

    def change(middle: float, growth: float) -> Change:
        drift = float(np.clip(growth / duration, -_LARGEST_DRIFT, _LARGEST_DRIFT))
        return Change((Correction(sensors, robot, since, time_offset=middle - growth / 2, time_drift=drift),))

    def describe(middle: float, growth: float) -> Verdict | None:
        if abs(growth) < 2 * _LEAST_DELAY_S:  # So small a drift is no mistake, but the mean delay may be one.
            verdict = constant.describe(middle)
            return verdict and verdict._replace(change=constant.change(middle))
        what = (
            f"{_whose(robot, sensors)} drift: their delay {'grows' if growth < 0 else 'falls'} by "
            f"{60 * abs(growth) / duration:.2f} s per minute, to {-middle - growth / 2:.1f} s at t = {span[1]:.0f} s"
        )
        remedy = f"read the sensor as fast as it sends, and synchronize the clocks; {_ONLY_THIS_LOG}"
        return Verdict(what, remedy)

    starts = [(x / 2, x) for x in ((-1.5, -3.5, -6.0, -10.0, 1.5, 3.5) if is_common else (-2.0, -5.0, 2.0))]
    when = When.STRAIN if robot is None else When.LAST
    yield Repair(constant.kind, _only(robot), change, describe, starts, (0.4, 1.0), when)


def _clock_steps(streams: Streams, robot: str, motion: tuple[SensorName, ...]) -> Iterator[Repair]:
    for start, end in clues.longest_gaps(streams, robot):
        if clues.is_team_pause(streams, robot, start, end):
            continue
        what = (
            f"odometry of {robot} and the ranges that involve {robot} disagree in time by {end - start:.1f} s from "
            f"t = {start:.12g} s{date_suffix(start)}: its clock was changed during the recording"
        )
        verdict = Verdict(what, f"set the clock before you record; {_ONLY_THIS_LOG}")
        for sensors in (motion, (*motion, "range")):
            change = Change((Correction(sensors, robot, (start + end) / 2, time_offset=start - end),))
            yield _fixed(f"step {start}", (robot,), change, verdict, When.ALWAYS)


def _gyro_repairs(streams: Streams, robot: str) -> Iterator[Repair]:
    if delay := clues.gyro_delay(streams, robot):
        for sensor, offset in zip(_MOTION, (delay, -delay), strict=True):
            shift = _constant_delay(robot, (sensor,), ())
            if verdict := shift.describe(offset):
                # The wheels stand in for a rejected gyro, so the ranges may gain little from its repair.
                is_rejected = robot in streams.rejected and sensor == "gyro"
                yield _fixed("gyro", (robot,), shift.change(offset), verdict, When.FACT if is_rejected else When.CLUE)
    if jump := clues.bias_jump(streams, robot):
        since, size = jump
        what = f"the bias of the gyro of {robot} jumps by {size:.3f} rad/s at t = {since:.0f} s{date_suffix(since)}"
        remedy = f"let the robot rest now and then, so that the bias is measured; {_ONLY_THIS_LOG}"
        change = Change((Correction(("gyro",), robot, since, yaw_rate_offset=-size),))
        yield _fixed("gyro", (robot,), change, Verdict(what, remedy), When.CLUE)


def _unit_of(factor: float, units: Collection[float]) -> float | None:
    nearest = min(units, key=lambda unit: abs(log(factor / unit)))
    return nearest if abs(log(factor / nearest)) < _UNIT_TOLERANCE else None


def _scales(streams: Streams, robot: str | None) -> Iterator[Repair]:
    """Yield the scales of the speed, of the turns, and of both, which a wrong wheel radius or time step changes."""
    whose, who, speed = "" if robot is None else f" of {robot}", robot or "all robots", clues.top_speed(streams, robot)
    turning = [name for name in (_only(robot) or streams.wheels) if _motion_sensors(streams, name) != _MOTION]
    is_declared = all(declared_type(streams.configuration, name) for name in turning)
    low, high = _USUAL_TURN_FACTORS if is_declared else _UNDECLARED_TURN_FACTORS
    # The ranges say nothing about the turns of wheels that a gyro replaces, so those robots keep their scale.
    is_mixed = robot is None and len(turning) < len(streams.wheels)
    turners = ", ".join(turning) if is_mixed else robot

    def scale_speed(logarithm: float) -> Change:
        return Change(speed_scales=((robot, exp(logarithm)),))

    def scale_turns(logarithm: float) -> Change:
        return Change(turn_scales=tuple((name, exp(logarithm)) for name in (turning if is_mixed else [robot])))

    def describe_speed(logarithm: float) -> Verdict | None:
        if unit := _unit_of(factor := exp(logarithm), _SPEED_UNITS):
            what = f"the ranges fit odometry{whose} in {_SPEED_UNITS[unit]}, not in m/s"
            return Verdict(what, "record speeds in m/s", scale_speed(log(unit)))
        if robot is None and _unit_of(factor, [1 / _FOOT_M]):  # Only the ratio of the two scales can be seen.
            return _range_unit(streams, _FOOT_M)
        what = f"the odometry of {who} reports {1 / factor:.2f} times the speed that fits the ranges"
        remedy = "check the wheel radius and the encoder resolution" + ("" if robot else ", and the unit of the ranges")
        is_mistake = abs(logarithm) >= log(_LEAST_SPEED_FACTOR) and factor * speed >= _CRAWLING_SPEED
        return Verdict(what, remedy) if is_mistake else None

    def describe_turns(logarithm: float) -> Verdict | None:
        if unit := _unit_of(factor := exp(logarithm), _TURN_UNITS):
            what = (
                f"the ranges fit turn rates{f' of {turners}' if turners else ''} in {_TURN_UNITS[unit]}, not in rad/s"
            )
            return Verdict(what, "record turn rates in rad/s", scale_turns(log(unit)))
        what = f"the wheels of {turners or who} report {1 / factor:.2f} times the turn that fits the ranges"
        return None if low <= factor <= high else Verdict(what, "check the distance between the wheels")

    def describe_both(logarithm: float) -> Verdict | None:
        what = f"the odometry of {who} reports {exp(-logarithm):.2f} times the speed and the turn that fit the ranges"
        return describe_speed(logarithm) and Verdict(what, "check the wheel radius, the encoders and their time step")

    # A team's robots mostly have similar speeds, of the order of 1 m/s.
    factors = [f for f in (0.001, 0.01, 0.1, 10.0) if 0.15 < f * speed < 2.5]
    if (usual := clues.top_speed(streams, None)) > 0 < speed and abs(log(usual / speed)) > log(4):
        factors.append(usual / speed)
    starts = [(log(f),) for f in (1.45, 0.7, 0.47, 0.29, 0.18, 2.1, 3.28, *factors)]
    when = When.ALWAYS if speed > 2 * find_fastest_speed(streams.configuration) else When.STRAIN
    hints, probe = (("speed_scale", 1.0),), "a wrong scale of the speed" * (robot is not None)
    yield Repair("speed", _only(robot), scale_speed, describe_speed, starts, (0.15,), when, hints, probe)
    if turning:
        both = Repair("speed", _only(robot), lambda x: scale_speed(x) + scale_turns(x), describe_both, starts, (0.15,))
        yield replace(both, when=when, hints=hints)
        # Dividing sound turn rates by 57 only removes them, so their size must show the unit.
        units = list(_TURN_UNITS) * any(clues.turns_too_fast(streams, name) for name in turning)
        starts, when = [(log(f),) for f in (0.3, 0.5, 1.7, 2.8, *units)], When.ALWAYS if units else When.STRAIN
        yield Repair("turns", _only(robot), scale_turns, describe_turns, starts, (0.15,), when, (("turn_scale", 1.0),))
