"""Checks a log's timestamps for clocks that jump, odometry that ends early, and robots that are on different clocks."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain, pairwise
from statistics import median

from dgorl.estimator.times import MAX_ODOMETRY_GAP_S
from dgorl.findings import Finding, Level, note, problem, warning
from dgorl.io.dates import date_suffix
from dgorl.measurements import Measurement, Movement, Scalar, known_at
from dgorl.sensing.kinds import robots_of

AREA = "log"
_LONG_GAP_S = 3600.0
"""If a robot records nothing for this many seconds, it was switched off or its clock was changed."""
_TOLERANCE_S = 10.0
"""The recordings of different robots may begin or end this many seconds apart without being reported."""

ByRobot = Mapping[str, Sequence[Measurement]]
"""The measurements that each robot made."""


def check_clocks(measured: ByRobot, odometry: Mapping[str, Sequence[Movement]]) -> Iterator[Finding]:
    """Report clocks that jump or differ, in a log whose robots are meant to share a clock."""
    stamps = {robot: sorted(map(known_at, own)) for robot, own in measured.items() if own}
    begin, end = median(own[0] for own in stamps.values()), median(own[-1] for own in stamps.values())
    # A recording outside the period of the majority is on a wrong clock, so it must not judge another robot's clock.
    outliers = {robot for robot, own in stamps.items() if len(stamps) > 2 and (own[0] > end or own[-1] < begin)}
    offsets = dict(_odometry_offsets({r: own for r, own in measured.items() if r not in outliers}, odometry))
    stamps = {r: own for r, own in stamps.items() if r not in offsets or offsets[r].level is not Level.PROBLEM}
    jumps = dict(_jumps(stamps))
    yield from jumps.values()
    yield from _periods({robot: (own[0], own[-1]) for robot, own in stamps.items() if robot not in jumps})
    yield from offsets.values()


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
                what = f"{robot}: its odometry ends at t = {last:.12g} s"
                what += f"{date_suffix(last)}, {end - last:.0f} s before its measurements"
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
