"""The z of odometry as a robot's height, for tables, bags and live topics alike.

It gives heights at up to 10 Hz. Invalid poses give none, and the steps of resets and restarts are removed. A live
topic's z is used from the moment at which it shows a flight.
"""

from collections import deque
from collections.abc import Collection, Mapping, Sequence
from itertools import pairwise
from math import dist, floor, hypot, inf, isfinite, nan
from pathlib import Path
from statistics import fmean, median
from typing import NamedTuple

import numpy as np

from dgorl.errors import LogError, MeasurementError
from dgorl.findings import Code
from dgorl.logs.account import ReadReport
from dgorl.logs.columns import LENGTH, Column, Layout
from dgorl.logs.table import HeaderError, Table, read_table
from dgorl.measurements import Height
from dgorl.se2 import Array
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.height_direction import ALOFT_M, CLIMB_M, POINTS_DOWN, TakeOff
from dgorl.sensing.screening import PoseScreen, PoseVerdict

_PERIOD_S = 0.1
_AVERAGED = 10
"""The mean of this many samples shows a climb, so that noise does not."""
_DRIFT = 0.08
"""The z of a ground robot's visual odometry can drift by this share of its path."""
_CONFIRMING_S = 5.0
"""A small climb shows a flight if no jump follows within this time."""
_JUMP_FACTOR = 5.0
_LEAST_JUMP_M = 0.1
"""It also jumps. Such a change exceeds this many times the usual one, by this much."""
_RESTART_SHARE = 0.25
"""Odometry has restarted if it lands within this share of a jump from its origin."""
_SPIKE_S = 1.0
"""A return to the origin within this time only ends a spike."""
_TURN_UP = (
    "name the columns of a table `north`, `east` and `down`, or set `axes: frd` in a topic map. "
    "If the z does point up, set `heights_from_odometry: true` for a drone, or `false` for a ground robot"
)
_IF_GROUNDED = "If that is only the drift of robots on one floor, set `heights_from_odometry: false`."
_Z = Layout("z", (Column("z", "*position.z pos_z position_z tz", units=LENGTH),))


class Position(NamedTuple):
    """The position in meters that odometry reports at ``stamp`` seconds. A coordinate that is invalid is NaN.

    ``variance`` is that of x, and ``resets`` changes whenever the source has reset its z. ``reset_m`` is the
    step of the latest reset, if the source states it.
    """

    stamp: float
    x: float
    y: float
    z: float
    variance: float = 0.0
    resets: float = 0.0
    reset_m: float = nan

    @property
    def xyz(self) -> tuple[float, float, float]:
        """The three coordinates."""
        return self.x, self.y, self.z


class FlightWatch:
    """Tells from one robot's valid positions whether it ``flies``."""

    def __init__(self) -> None:
        self.flies = False
        self.climbed_at = inf
        """The time in seconds of a climb that no jump has undone."""
        self._recent: deque[Position] = deque(maxlen=_AVERAGED)
        self._count = 0
        self._climb = 0.0
        self._descent = 0.0

    def add(self, position: Position) -> None:
        """Take the next position."""
        before = fmean(each.z for each in self._recent) if self._recent else position.z
        driven = dist(self._recent[-1].xyz[:2], position.xyz[:2]) if self._recent else 0.0
        self._recent.append(position)
        self._count += 1
        level = fmean(each.z for each in self._recent)
        if self._count <= _AVERAGED:
            self.flies |= abs(level) > ALOFT_M and position.z != self._recent[0].z
        else:
            self._follow_climb(level - before, driven)

    def _follow_climb(self, change: float, driven: float) -> None:
        """Add up the changes of the level beyond its drift, in a CUSUM test for each direction."""
        changes = [later.z - earlier.z for earlier, later in pairwise(self._recent)]
        if max(map(abs, changes)) > _JUMP_FACTOR * median(map(abs, changes)) + _LEAST_JUMP_M:
            self._climb = 0.0  # Odometry that has run away corrects itself by a jump.
            self._descent = 0.0
            self.climbed_at = inf
            return
        self._climb = max(self._climb + change - _DRIFT * driven, 0.0)
        self._descent = max(self._descent - change - _DRIFT * driven, 0.0)
        now = self._recent[-1].stamp
        if max(self._climb, self._descent) > CLIMB_M:
            self.climbed_at = min(self.climbed_at, now)
        self.flies |= max(self._climb, self._descent) > ALOFT_M or now - self.climbed_at > _CONFIRMING_S


class HeightSampler:
    """Turns the z of one robot's odometry into heights, at up to 10 Hz and without the steps of its resets.

    ``is_used`` is the setting ``heights_from_odometry``. With None, the heights begin once the z shows a flight.
    """

    def __init__(self, robot: str, *, is_used: bool | None) -> None:
        self.z: float | None = None
        """The newest valid z in meters."""
        self.watch = FlightWatch()
        self._take_off = TakeOff()
        self._robot = robot
        self._is_used = is_used
        self._screen = PoseScreen()
        self._recent = deque[Position]()
        self._shift = 0.0
        self._slot = -inf

    @property
    def fault(self) -> SensorFault | None:
        """The fault of a z that points down, unless the user has stated its meaning. The poses are then mirrored."""
        if self._is_used is not None or not self._take_off.points_down:
            return None
        since = self._take_off.sunk_at
        return SensorFault(self._robot, "odometry", since, POINTS_DOWN, "it is not used", _TURN_UP, Code.ODOMETRY_FORM)

    def sample(self, position: Position) -> list[Height]:
        """Return the height for the next position, unless that is invalid or follows the last too soon."""
        verdict = self._screen.judge(position.stamp, position.xyz, position.variance)
        if verdict is PoseVerdict.INVALID or not isfinite(position.resets):
            return []
        if self._recent and _was_reset(self._recent, position):
            self._shift += _measure_reset(self._recent[-1], position)
        self._recent.append(position)
        while self._recent[0].stamp < position.stamp - _SPIKE_S:
            self._recent.popleft()
        self.z = position.z - self._shift
        slot = floor(position.stamp / _PERIOD_S + 1e-3)
        if slot == self._slot:
            return []
        self._slot = slot
        self.watch.add(position._replace(z=self.z))
        self._take_off.add(position.stamp, (position.x, position.y), self.z)
        if not (self.watch.flies if self._is_used is None else self._is_used):
            return []
        try:
            return [Height(self._robot, position.stamp, self.z)]
        except MeasurementError:
            return []


def _was_reset(recent: Sequence[Position], position: Position) -> bool:
    """Return whether the source has reported a reset, or has jumped back to its origin after a stay elsewhere."""
    least_m = max(CLIMB_M, hypot(*position.xyz) / _RESTART_SHARE)
    return position.resets != recent[-1].resets or all(dist(each.xyz, position.xyz) > least_m for each in recent)


def _measure_reset(before: Position, after: Position) -> float:
    """Return the step of z in meters. PX4 states that of only its latest reset, and counts resets in one byte."""
    is_stated = (after.resets - before.resets) % 256 == 1 and isfinite(after.reset_m)
    return after.reset_m if is_stated else after.z - before.z


def with_z(table: Table, path: Path, report: ReadReport, default_header: Sequence[str] = ()) -> Table:
    """Return a table of poses with the column ``z`` of its file, if it has one. Raises LogError for a bad cell."""
    if "z" in table or "x" not in table:
        return table
    try:
        other = read_table(path, [_Z], trial := ReadReport(), default_header=default_header)
    except HeaderError:
        return table
    if not table.has_rows_of(other):
        return table
    report.withdraw_used(trial)
    return table.joined_with(other, report)


def choose_heights(
    rows: Mapping[str, Array], measured: Collection[str], path: Path, *, is_used: bool | None
) -> tuple[list[Height], list[str]]:
    """Return the heights that the odometry of a log gives, and notes. Raises LogError if its z points down.

    ``rows`` holds each robot's positions (N, 7) in the order of time. The ``measured`` robots have other heights.
    """
    heights = list[Height]()
    flying = []
    for robot, own in sorted(rows.items()):
        positions = list(map(Position._make, own.tolist())) if np.nan_to_num(own[:, 3]).any() else []
        if is_used is None and not _shows_flight(robot, positions, path):
            continue
        if is_used is not False and positions and robot not in measured:
            sampler = HeightSampler(robot, is_used=True)
            heights += [height for position in positions for height in sampler.sample(position)]
            flying.append(robot)
    if is_used and not heights and not measured:
        return [], ["`heights_from_odometry` has no effect, because no odometry has a z other than 0."]
    if is_used is None and flying:
        names = ", ".join(flying)
        return heights, [f"The z of the odometry of {names} changes, so it is used as the height. {_IF_GROUNDED}"]
    return heights, []


def _shows_flight(robot: str, positions: Sequence[Position], path: Path) -> bool:
    sampler = HeightSampler(robot, is_used=None)
    for position in positions:
        sampler.sample(position)
    if sampler.fault is not None:
        raise LogError(path, None, f"the odometry of {robot} {POINTS_DOWN}; {_TURN_UP}")
    is_too_short_to_confirm = bool(positions) and positions[-1].stamp - positions[0].stamp < 2 * _CONFIRMING_S
    return sampler.watch.flies or (is_too_short_to_confirm and sampler.watch.climbed_at < inf)
