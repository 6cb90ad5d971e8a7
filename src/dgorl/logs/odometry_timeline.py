"""Fits live odometry into a log folder, whose rows must not overlap and whose epochs are times of restarts."""

import pickle
import weakref
from bisect import bisect_right
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from math import inf
from operator import attrgetter
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO

from dgorl import se2
from dgorl.logs.text import rounding
from dgorl.measurements import SMALLEST_SIGMA, Displacement, Movement, Odometry

_START, _INTERVAL = attrgetter("start"), attrgetter("start", "end")
KEPT_S = 10.0
"""The steps of at least this many seconds stay in memory, so that an ordinary delay needs no older ones."""


class OdometryTimeline:
    """One robot's odometry without overlaps. As in the estimator, the step that starts first is kept in full.

    A step that arrives after later ones only fills the gap between them, until ``rebuild`` is called. Old steps
    are rarely needed, so they wait in a temporary file in ``folder``.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._steps: list[Movement] = []
        self._file: IO[bytes] | None = None
        self._stored_until, self._chunks = -inf, 0
        self.restarts: set[float] = set()
        """The times at which the epoch changes, in seconds."""
        self.needs_rebuild = False
        """Whether the order of arrival has decided an overlap."""
        self._given: dict[Movement, None] = {}

    def extend(self, steps: Iterable[Movement]) -> list[Movement]:
        """Add steps, and return those of their parts that cover new times."""
        new = dict.fromkeys(step for step in sorted(steps, key=_INTERVAL) if step not in self._given)
        if new and next(iter(new)).start < self._stored_until:
            self._load()
            return self.extend(new)
        self._given |= new
        parts = [part for part in map(self._insert, new) if part is not None]
        if self._steps and self._steps[-1].start - self._steps[0].end > 2 * KEPT_S:
            with suppress(OSError):  # On a full disk, the steps stay in memory.
                self._store(bisect_right(self._steps, self._steps[-1].start - KEPT_S, key=_START) - 1)
        return parts

    def all_steps(self) -> list[Movement]:
        """Return the steps in the order of time."""
        self._load()
        return self._steps

    def rebuild(self) -> None:
        """Decide all overlaps as if the steps had arrived in the order of time."""
        self._load()
        self._steps, self.restarts = [], set()
        for step in sorted(self._given, key=_INTERVAL):
            self._insert(step)
        self.needs_rebuild = False

    def _store(self, count: int) -> None:
        """Move the first ``count`` steps to the file, with the given steps that end before the others begin."""
        if self._file is None:
            self._file = TemporaryFile(dir=self._folder, buffering=0)  # noqa: SIM115  It lives as long as this object.
            weakref.finalize(self, self._file.close)
        until, position = self._steps[count].start, self._file.tell()
        data = pickle.dumps((self._steps[:count], [step for step in self._given if step.end <= until]))
        if self._file.write(data) < len(data):
            self._file.seek(position)
            return
        self._steps, self._stored_until, self._chunks = self._steps[count:], until, self._chunks + 1
        self._given = dict.fromkeys(step for step in self._given if step.end > until)

    def _load(self) -> None:
        if self._file is None:
            return
        self._file.seek(0)
        chunks = [pickle.load(self._file) for _ in range(self._chunks)]
        self._file.seek(0)
        self._steps = [*(step for steps, _ in chunks for step in steps), *self._steps]
        self._given = dict.fromkeys(step for _, given in chunks for step in given) | self._given
        self._stored_until, self._chunks = -inf, 0

    def _insert(self, step: Movement) -> Movement | None:
        index = bisect_right(self._steps, step.start, key=_START)
        before = self._steps[index - 1] if index else None
        after = self._steps[index] if index < len(self._steps) else None
        start = float(step.start if before is None else max(step.start, before.end))
        end = float(step.end if after is None else min(step.end, after.start))
        is_whole = (start, end) == (step.start, step.end)
        self.needs_rebuild |= not is_whole and (after is not None or (before is not None and step.end <= before.end))
        if not is_whole and end - start <= rounding(end):
            return None
        part = _part_between(step, start, end)
        self._steps.insert(index, part)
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
