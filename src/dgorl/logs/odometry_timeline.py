"""Fits live odometry into a log folder, whose rows must not overlap and whose epochs are times of restarts."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable
from dataclasses import replace
from operator import attrgetter

from dgorl import se2
from dgorl.logs.text import rounding
from dgorl.measurements import SMALLEST_SIGMA, Displacement, Movement, Odometry

_START, _INTERVAL = attrgetter("start"), attrgetter("start", "end")


class OdometryTimeline:
    """One robot's odometry without overlaps. As in the estimator, the step that starts first is kept in full.

    A step that arrives after later ones only fills the gap between them, until ``rebuild`` is called.
    """

    def __init__(self) -> None:
        self.steps: list[Movement] = []
        """The steps in the order of time."""
        self.restarts: set[float] = set()
        """The times at which the epoch changes, in seconds."""
        self.needs_rebuild = False
        """Whether the order of arrival has decided an overlap."""
        self._given: dict[Movement, None] = {}

    def extend(self, steps: Iterable[Movement]) -> list[Movement]:
        """Add steps, and return those of their parts that cover new times."""
        new = dict.fromkeys(step for step in sorted(steps, key=_INTERVAL) if step not in self._given)
        self._given |= new
        return [part for part in map(self._insert, new) if part is not None]

    def rebuild(self) -> None:
        """Decide all overlaps as if the steps had arrived in the order of time."""
        self.steps, self.restarts = [], set()
        for step in sorted(self._given, key=_INTERVAL):
            self._insert(step)
        self.needs_rebuild = False

    def _insert(self, step: Movement) -> Movement | None:
        index = bisect_right(self.steps, step.start, key=_START)
        before = self.steps[index - 1] if index else None
        after = self.steps[index] if index < len(self.steps) else None
        start = float(step.start if before is None else max(step.start, before.end))
        end = float(step.end if after is None else min(step.end, after.start))
        is_whole = (start, end) == (step.start, step.end)
        self.needs_rebuild |= not is_whole and (after is not None or (before is not None and step.end <= before.end))
        if not is_whole and end - start <= rounding(end):
            return None
        part = _part_between(step, start, end)
        self.steps.insert(index, part)
        if before is not None and before.epoch != step.epoch:
            self.restarts.add(start)
        if after is not None:
            self.restarts.discard(after.start)
            self.restarts.update([after.start] if after.epoch != step.epoch else [])
        return part


def as_displacement(step: Movement) -> Displacement:
    """Return a step of either class as a displacement."""
    if not isinstance(step, Odometry):
        return step
    motion = se2.arc((step.v, 0.0, step.omega), step.end - step.start)
    return Displacement(step.robot, step.start, step.end, *motion, None, step.epoch, step.gyro_aided)


def _part_between(step: Movement, start: float, end: float) -> Movement:
    """Return the part of a step between two times, at a constant velocity. Its times are Python floats, for YAML."""
    if (start, end) == (step.start, step.end) and type(step.start) is type(step.end) is float:
        return step
    share = (end - start) / (float(step.end) - float(step.start))
    if isinstance(step, Odometry) or share == 1.0:
        return replace(step, start=start, end=end)
    dx, dy, dtheta = se2.exp(share * se2.log((step.dx, step.dy, step.dtheta))).tolist()
    if (covariance := step.covariance) is not None:
        xx, xy, xt, yy, yt, tt = covariance
        factor = max(share, 2 * SMALLEST_SIGMA**2 / min(xx, yy, tt))  # Smaller variances would be invalid.
        covariance = (factor * xx, factor * xy, factor * xt, factor * yy, factor * yt, factor * tt)
    return replace(step, start=start, end=end, dx=dx, dy=dy, dtheta=dtheta, covariance=covariance)
