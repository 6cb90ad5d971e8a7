"""Applies the setting ``corrections``, which undoes wrong timestamps, signs and names in the measurements."""

import cmath
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from math import inf
from typing import Any
from warnings import warn

from dgorl.configuration import Configuration, Correction, merge
from dgorl.io.text import brief, nearest, quoted
from dgorl.measurements import LARGEST, LONGEST, Displacement, Fix, Measurement, Movement, Odometry, Scalar, YawRate
from dgorl.se2 import Array
from dgorl.sensing.kinds import kind_of, robots_of
from dgorl.sensing.radio import name_devices

_OWN_MOTION = ("odometry", "gyro", "fix")


def corrections_of(configuration: Configuration) -> tuple[Correction, ...]:
    """Return the entries of the setting ``corrections``."""
    return tuple(Correction(**entry) for entry in configuration.corrections)


def corrected_names(configuration: Configuration) -> list[str]:
    """Return the robots and beacons that the setting ``corrections`` names."""
    named = ((r.robot, *(r.swap or ()), *(r.swap_peers or ()), *r.ignore) for r in corrections_of(configuration))
    return list(dict.fromkeys(name for names in named for name in names if name is not None))


def describe_unknown_names(configuration: Configuration, robots: Iterable[str]) -> Iterator[str]:
    """Yield a warning for each name in the settings that is neither one of the team's ``robots``, a beacon nor a tag.

    It is no error, because one configuration may serve several teams.
    """
    known = sorted({*robots, *configuration.beacons, *configuration.tags})
    named = [("corrections", name) for name in corrected_names(configuration)]
    devices = name_devices(configuration, known)
    named += [("devices", name) for name in configuration.devices if name not in devices]  # It has no `default`.
    for setting in ("antennas", "odometry", "gnss_antennas", "bodies"):
        named += [(setting, name) for name in getattr(configuration, setting) if name != "default"]
    for setting, name in named:
        if name not in known:
            what = f"`{setting}` names {quoted(name)}, but the team's names are {brief(', '.join(known))}"
            yield what + (
                nearest(name, devices if setting == "devices" else known) or "; correct the name, or remove the entry"
            )


def warn_of_unknown_names(configuration: Configuration, robots: Iterable[str]) -> None:
    """Issue the warnings of :func:`describe_unknown_names` at the caller's caller."""
    for what in describe_unknown_names(configuration, robots):
        warn(what, stacklevel=3)


def with_corrections(configuration: Configuration, entries: Iterable[Mapping[str, Any]]) -> Configuration:
    """Return a configuration with other entries in its setting ``corrections``."""
    entries = tuple(entries)
    is_same = entries == configuration.corrections
    return configuration if is_same else merge(configuration, {"corrections": entries}, "settings")


def split_corrections(configuration: Configuration) -> tuple[Configuration, Configuration]:
    """Return the configuration with only the corrections of odometry, gyros and fixes, and with only the others.

    A live agent applies the first before it fuses its gyro, so bundles and journals hold corrected odometry. Each
    estimator applies the others, because they may give a measurement to another robot than the one that signed it.
    """
    parts: dict[bool, list[Mapping[str, Any]]] = {True: [], False: []}
    for entry in configuration.corrections:
        for is_motion, part in parts.items():
            if sensors := tuple(sensor for sensor in entry["sensors"] if (sensor in _OWN_MOTION) == is_motion):
                part.append({**entry, "sensors": sensors})
    return with_corrections(configuration, parts[True]), with_corrections(configuration, parts[False])


def without_applied(configuration: Configuration, agent: Configuration) -> Configuration:
    """Return the configuration without the corrections that an agent with these settings applies to its own data."""
    applied, remaining = list(corrections_of(split_corrections(agent)[0])), []
    if not applied:
        return configuration
    motion, others = split_corrections(configuration)
    for entry in motion.corrections:
        if (rule := Correction(**entry)) in applied:
            applied.remove(rule)
        else:
            remaining.append(entry)
    return with_corrections(configuration, (*remaining, *others.corrections))


def first_stamp(rule: Correction) -> float:
    """Return the first timestamp to which a correction applies, in seconds."""
    return -inf if rule.since is None else rule.since


def shift_time[Times: (float, Array)](rule: Correction, stamps: Times) -> Times:
    """Return the corrected timestamps, in seconds, of measurements to which a correction applies."""
    return stamps + rule.time_offset + rule.time_drift * (stamps - (rule.since or 0.0))


def axis_signs(rule: Correction) -> tuple[float, float, float]:
    """Return the factors of the forward motion, the lateral motion and the turn."""
    forward, lateral, turn = (-1.0 if axis in rule.invert else 1.0 for axis in ("forward", "lateral", "turn"))
    return forward, lateral, turn


def rename_ends(rule: Correction, author: str, peer: str) -> tuple[str, str] | None:
    """Return the true names of the measuring robot and of its peer, or None if the measurement is left out."""
    if rule.swap:
        other = dict((rule.swap, rule.swap[::-1]))
        author, peer = other.get(author, author), other.get(peer, peer)
    if rule.swap_peers:
        peer = dict((rule.swap_peers, rule.swap_peers[::-1])).get(peer, peer)
        if peer == author:  # The robot names its own address correctly, so this is the other of the two.
            peer = rule.swap_peers[rule.swap_peers[0] == author]
    return None if author in rule.ignore or peer in rule.ignore else (author, peer)


class Corrector:
    """Corrects one measurement at a time. The result does not depend on any other measurement."""

    def __init__(self, configuration: Configuration) -> None:
        self._rules = corrections_of(configuration)

    def apply_all(self, measurements: Iterable[Measurement]) -> Iterable[Measurement]:
        """Return the corrected measurements, without those that are left out."""
        return filter(None, map(self.apply, measurements)) if self._rules else measurements

    def apply(self, measurement: Measurement) -> Measurement | None:
        """Return the corrected measurement, or None if it is left out."""
        m: Measurement | None = measurement
        for rule in self._rules:
            if m is None or (rule.robot is not None and rule.robot != robots_of(m)[0]):
                continue
            if isinstance(m, (Odometry, Displacement)):
                m = _correct_odometry(rule, m) if "odometry" in rule.sensors else m
            elif isinstance(m, YawRate):
                m = _correct_gyro(rule, m) if "gyro" in rule.sensors else m
            elif isinstance(m, Fix):
                m = _correct_fix(rule, m) if "fix" in rule.sensors else m
            elif isinstance(m, Scalar) and kind_of(m).name in rule.sensors:
                m = _correct_scalar(rule, m)
        return m


def _correct_odometry(rule: Correction, m: Movement) -> Movement | None:
    if m.start < first_stamp(rule):
        return m
    start, end = shift_time(rule, m.start), shift_time(rule, m.end)
    if m.robot in rule.ignore or not 0 < end - start <= LONGEST or max(-start, end) > LARGEST:
        return None
    forward, lateral, turn = axis_signs(rule)
    if isinstance(m, Odometry):  # A wrong clock does not change the speeds that were measured.
        return replace(m, start=start, end=end, v=forward * m.v, omega=turn * m.omega)
    return replace(_invert(m, forward, lateral, turn) if rule.invert else m, start=start, end=end)


def _invert(m: Displacement, forward: float, lateral: float, turn: float) -> Displacement:
    """Change the signs of a step. Its forward and lateral parts refer to the heading in the middle of the step."""
    chord = complex(m.dx, m.dy) * cmath.exp(-0.5j * m.dtheta)
    step = complex(forward * chord.real, lateral * chord.imag) * cmath.exp(0.5j * turn * m.dtheta)
    covariance = m.covariance
    if covariance is not None:
        xx, xy, xt, yy, yt, tt = covariance
        covariance = xx, forward * lateral * xy, forward * turn * xt, yy, lateral * turn * yt, tt
    return replace(m, dx=step.real, dy=step.imag, dtheta=turn * m.dtheta, covariance=covariance)


def _correct_gyro(rule: Correction, m: YawRate) -> YawRate | None:
    if m.stamp < first_stamp(rule):
        return m
    stamp, rate = shift_time(rule, m.stamp), axis_signs(rule)[2] * m.yaw_rate + rule.yaw_rate_offset
    return None if m.robot in rule.ignore or max(abs(stamp), abs(rate)) > LARGEST else YawRate(m.robot, stamp, rate)


def _correct_fix(rule: Correction, m: Fix) -> Fix | None:
    """Correct a fix. An operator's pose has only the robot's clock in common with the source of the other fixes."""
    if m.stamp < first_stamp(rule) or (m.by_operator and "odometry" not in rule.sensors):
        return m
    stamp = shift_time(rule, m.stamp)
    is_ignored = m.robot in rule.ignore and not m.by_operator
    return None if is_ignored or abs(stamp) > LARGEST else replace(m, stamp=stamp)


def _correct_scalar(rule: Correction, m: Scalar) -> Scalar | None:
    if m.stamp < first_stamp(rule):
        return m
    given = robots_of(m)
    stamp, ends = shift_time(rule, m.stamp), rename_ends(rule, *given)
    if ends is None or abs(stamp) > LARGEST:
        return None
    if stamp == m.stamp and ends == given:
        return m
    kind = kind_of(m)
    return kind.measured(*ends, stamp, *kind.values(m)[3:])
