"""Reports the gaps in a robot's odometry, and whether the robot keeps its pose over them."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from dgorl.configuration import Motion
from dgorl.estimator.store.segments import Trajectory
from dgorl.estimator.times import MAX_ODOMETRY_GAP_S
from dgorl.findings import Finding, note, warning
from dgorl.io.dates import date_suffix
from dgorl.io.text import counted
from dgorl.measurements import Movement

AREA = "log"


class Gap(NamedTuple):
    """A time without odometry, in seconds."""

    length: float
    start: float
    is_at_rest: bool


def is_at_rest(before: Sequence[Movement], after: Movement, motion: Motion) -> bool:
    """Return whether the estimator would continue a trajectory segment over a gap with ``motion.stays_when_off``."""
    trajectory = Trajectory(after.robot, replace(motion, stays_when_off=True))
    trajectory.add([*before, after])
    segment = trajectory.at(before[-1].end)
    return segment is not None and segment.end > (after.start + after.end) / 2


def describe_gaps(robot: str, gaps: Sequence[Gap], motion: Motion) -> Iterator[Finding]:
    """Warn of the gaps after which a robot is relocalized, and note those over which it keeps its pose."""
    at_rest = [gap for gap in gaps if gap.is_at_rest]
    advice = "the robot has to be relocalized after each gap"
    if motion.stays_when_off:
        if at_rest:
            kept = "with `motion.stays_when_off`, the robot keeps its pose unless the ranges contradict it"
            yield note(AREA, _summarize(robot, at_rest), kept)
        gaps = [gap for gap in gaps if not gap.is_at_rest]
        advice += " that does not begin and end at rest, even with `motion.stays_when_off`"
    elif at_rest:
        advice += f"; it is at rest before and after {counted(len(at_rest), 'gap')}"
        advice += ", so set `motion: {stays_when_off: true}` if no robot is moved or turned while it is off"
    if gaps:
        yield warning(AREA, _summarize(robot, gaps), advice)


def _summarize(robot: str, gaps: Sequence[Gap]) -> str:
    longest = max(gaps)
    what = f"{robot}: the odometry has {counted(len(gaps), 'gap')} of more than {MAX_ODOMETRY_GAP_S:g} s"
    start = f"t = {longest.start:.12g} s{date_suffix(longest.start)}"
    return f"{what}; the longest lasts {longest.length:.1f} s from {start}"
