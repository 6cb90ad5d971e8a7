"""Checks a log's timestamps for wrong units, clocks that jump, and robots that are on different clocks."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain, pairwise
from statistics import median

from dgorl.diagnostics.findings import Finding, note, problem, warning
from dgorl.estimator.times import MAX_ODOMETRY_GAP_S
from dgorl.io.text import UNITS
from dgorl.logs.log import Log
from dgorl.measurements import Measurement, Movement, RelativePose, Scalar, known_at
from dgorl.sensing.kinds import robots_of

AREA = "log"
_LONG_GAP_S = 3600.0
"""If a robot records nothing for this many seconds, it was switched off or its clock was changed."""
_TOLERANCE_S = 10.0
"""The recordings of different robots may begin or end this many seconds apart without being reported."""
_LEAST_STAMPS = 10

ByRobot = Mapping[str, Sequence[Measurement]]
"""The measurements that each robot made."""


def check_time_units(log: Log) -> Iterator[Finding]:
    """Report sensors whose timestamps seem to be in ms, µs or ns, judging by the time span of the other data."""
    kinds: dict[str, set[float]] = defaultdict(set)
    for m in log.measurements:
        if not isinstance(m, RelativePose):
            kinds["odometry" if isinstance(m, Movement) else type(m).__name__.lower()].add(known_at(m))
    stamps = {kind: sorted(own) for kind, own in kinds.items() if len(own) > _LEAST_STAMPS}
    for kind in sorted(stamps.keys() - {"odometry"}) if "odometry" in stamps else ():
        for long, short in ((kind, "odometry"), ("odometry", kind)):
            span, other_span = (stamps[name][-1] - stamps[name][0] for name in (long, short))
            if median(b - a for a, b in pairwise(stamps[long])) < 2.0:
                continue  # The span is long because of a pause.
            for factor, unit in UNITS:
                if 0.7 * factor < span / other_span < 1.4 * factor:
                    what = f"{long}: the timestamps span {span:.4g} s, {factor:.0e} times as long as the other data"
                    yield problem(AREA, what, f"if they are in {unit}, divide them by {factor:.0e}")


def check_clocks(measured: ByRobot, odometry: Mapping[str, Sequence[Movement]], is_shared: bool) -> Iterator[Finding]:
    """Report clocks that jump and, if the robots are meant to share a clock, clocks that differ."""
    outliers = _disjoint_from_majority(measured)
    trusted = {robot: own for robot, own in measured.items() if robot not in outliers}
    offsets = dict(_odometry_offsets(trusted, odometry)) if is_shared else {}
    stamps = {robot: sorted(map(known_at, own)) for robot, own in measured.items() if own and robot not in offsets}
    jumps = dict(_jumps(stamps)) if is_shared else {}
    yield from jumps.values()
    if is_shared:
        yield from _periods({robot: (own[0], own[-1]) for robot, own in stamps.items() if robot not in jumps})
    yield from offsets.values()


def _disjoint_from_majority(measured: ByRobot) -> set[str]:
    """Return the robots whose recordings lie entirely before or after the team's median recording period.

    Their clocks are probably wrong, so their timestamps must not be used to judge another robot's clock.
    """
    spans = {robot: (min(map(known_at, own)), max(map(known_at, own))) for robot, own in measured.items() if own}
    if len(spans) < 3:
        return set()
    begin, end = median(a for a, _ in spans.values()), median(b for _, b in spans.values())
    return {robot for robot, (first, last) in spans.items() if first > end or last < begin}


def _jumps(stamps: Mapping[str, Sequence[float]]) -> Iterator[tuple[str, Finding]]:
    """Yield a finding for each robot whose clock jumps. A gap that all robots share is a pause, and is not reported."""
    for robot, own in stamps.items():
        length, start = max(((b - a, a) for a, b in pairwise(own)), default=(0.0, 0.0))
        others = [other for name, other in stamps.items() if name != robot]
        if length <= _LONG_GAP_S or not others:
            continue
        first, last, end = min(other[0] for other in others), max(other[-1] for other in others), start + length
        leaves_team, joins_team = start + _TOLERANCE_S < last < end, start < first < end - _TOLERANCE_S
        mismatch = abs((own[-1] - own[0] - length) - (last - first))  # Without the jump, the durations would agree.
        if (leaves_team or joins_team) and mismatch < max(_TOLERANCE_S, 0.25 * (last - first)):
            what = (
                f"{robot}: its clock jumps by {length:.0f} s at {start:.12g} s, while the other robots keep recording"
            )
            yield robot, problem(AREA, what, f"correct its {'later' if leaves_team else 'earlier'} timestamps")


def _periods(spans: Mapping[str, tuple[float, float]]) -> Iterator[Finding]:
    """Compare the period of each robot's recording with that of the team."""
    for robot, (first, last) in spans.items():
        others = [span for name, span in spans.items() if name != robot or len(spans) > 2]
        if not others:
            return
        begin, end = median(a for a, _ in others), median(b for _, b in others)
        what = f"{robot}: recorded from {first:.12g} to {last:.12g} s, but the team from {begin:.12g} to {end:.12g} s"
        if first > end or last < begin:
            advice = f"its clock is off by about {first - begin:+.1f} s; correct its timestamps"
            yield problem(AREA, f"{what}; the clocks differ by {abs(first - begin):.0f} s", advice)
        elif min((first - begin) * (last - end), abs(first - begin), abs(last - end)) > _TOLERANCE_S:
            yield warning(AREA, what, "unless it really ran at another time, its clock is off; correct its timestamps")
        elif abs(first - begin) > _TOLERANCE_S or abs(last - end) > _TOLERANCE_S:
            yield note(AREA, what)
        else:
            continue
        if len(spans) == 2:  # The finding for the other robot would say the same.
            return


def _odometry_offsets(measured: ByRobot, odometry: Mapping[str, Sequence[Movement]]) -> Iterator[tuple[str, Finding]]:
    """Yield a finding for each robot whose odometry misses the time of the measurements that involve it."""
    involved: dict[str, list[float]] = defaultdict(list)
    for m in chain.from_iterable(measured.values()):
        if isinstance(m, Scalar):
            for robot in robots_of(m):
                involved[robot].append(m.stamp)
    spans = {r: (steps[0].start, max(m.end for m in steps)) for r, steps in odometry.items() if steps and r in measured}
    for robot, (first, last) in spans.items():
        if not involved[robot]:
            continue
        begin, end = min(involved[robot]), max(involved[robot])
        if begin <= last + MAX_ODOMETRY_GAP_S and end >= first - MAX_ODOMETRY_GAP_S:
            if end > last + _TOLERANCE_S:
                what = f"{robot}: its odometry ends at t = {last:.12g} s, {end - last:.0f} s before its measurements"
                yield robot, warning(AREA, what, "check its driver and its clock; its heading is lost from then on")
            continue
        others = [span for name, span in spans.items() if name != robot] or [(begin, end)]
        offset = (first + last - median(a for a, _ in others) - median(b for _, b in others)) / 2
        if abs(offset) < MAX_ODOMETRY_GAP_S:  # The odometry of all robots is on another clock than the measurements.
            offset = first - begin
        what = (
            f"odometry of {robot} ({first:.12g} to {last:.12g} s) and the measurements that involve {robot} "
            f"({begin:.12g} to {end:.12g} s) do not overlap: the clocks differ by {abs(offset):.0f} s"
        )
        yield robot, problem(AREA, what, f"its odometry is off by about {offset:+.1f} s; correct its timestamps")
