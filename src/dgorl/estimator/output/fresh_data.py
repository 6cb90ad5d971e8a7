"""The newest ranges and odometry of each robot, which need no pose and which a prediction renews between updates."""

from collections.abc import Callable, Mapping, Sequence
from math import exp, hypot, isfinite
from typing import NamedTuple

from msgspec import Struct

from dgorl import se2
from dgorl.configuration import Configuration, Place
from dgorl.estimate import Estimate, FreshData, PeerEstimate
from dgorl.estimator.output.dead_reckoning import ReckonedMotion, Twist
from dgorl.estimator.output.range_bounds import RangeRows, horizontal, link_offset
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.sensors.models import Calibration, Sensors
from dgorl.estimator.sensors.range import RANGE_SCALE
from dgorl.estimator.store.arrivals import RANGES_KEPT, RecentOdometry
from dgorl.measurements import Movement, Odometry, Range
from dgorl.sensing.kinds import KINDS

Mounted = Callable[[str], Mapping[str, Place]]
"""Returns the antennas of a robot."""
_Known = tuple[Mounted, Calibration, Sensors]
"""The antennas and the calibration of the team, and the sensor models that hold outside its tracks."""
_Row = tuple[float, float, int]
"""A range as its age at time zero, its value and the number of its two antennas."""
_NOTHING = FreshData()
_CONTRADICTION_M = 0.5
"""A range that is this much shorter than the height between two antennas shows that this height is wrong."""
_calibrate = next(kind.calibrated for kind in KINDS if kind.measurement is Range)


class _Series(Struct, frozen=True):
    """The last ranges of a link in both directions."""

    rows: list[_Row]
    """Those that repeat no earlier value, the oldest first."""
    last: list[float]
    """The age at time zero of the newest range in each direction, even if that is a repeat."""


class _Link(NamedTuple):
    """What turns a range into a horizontal distance. ``rise`` is the height between the antennas, in meters."""

    scale: float
    offset: float
    rise: float
    lever_arm: float

    def describe(self, series: _Series, now: float, twist: Twist | None, twist_age: float) -> FreshData:
        """Return the fresh data at ``now`` seconds, with the twist of the peer's odometry and its age."""
        scale, offset, rise, lever_arm = self
        oldest = OUTPUT.late_range_s
        ranges = []
        antennas = []
        for age, value, number in series.rows:
            if 0.0 <= (age := age + now) <= oldest:
                ranges.append((age, scale * (value - offset) if rise or value > offset else 0.0))
                antennas.append(number)
        slant = None
        if rise and ranges:
            slant = min(value for _, value in ranges[-3:])
            if slant < abs(rise) - _CONTRADICTION_M:  # That height would turn every range into zero.
                rise = 0.0
            ranges = [(age, horizontal(value, rise)) for age, value in ranges]
        repeats = not ranges and any(0.0 <= age + now <= oldest for age in series.last)
        return FreshData(tuple(ranges), lever_arm, twist, twist_age, tuple(antennas), repeats, slant)


def _number(own_antenna: int, other_antenna: int) -> int:
    return own_antenna << 8 | other_antenna


def _merge(directions: Sequence[Sequence[_Row]], kept: int) -> _Series:
    """Merge the ranges of each direction, without those that repeat an earlier value, as a radio does that hangs.

    Only the last ``kept`` ones are known, the oldest first. If there are that many, the first may be a repeat too.
    """
    series = _Series([], [])
    for rows in filter(None, directions):
        values = {rows[0][1]} if len(rows) >= kept else set()
        for row in rows:
            if row[1] not in values:
                values.add(row[1])
                series.rows.append(row)
        series.last.append(rows[-1][0])
    series.rows.sort(reverse=True)
    return series


def _find_link(known: _Known, ego: str, name: str, peer: PeerEstimate) -> _Link:
    mounted, calibration, sensors = known
    own = mounted(ego)
    other = mounted(name)
    scale = exp(calibration.value(RANGE_SCALE.name))
    rise = (peer.z or 0.0) + other[""][2] - own[""][2]
    lever_arm = _find_lever_arm(own) + _find_lever_arm(other)
    return _Link(scale, link_offset(calibration, sensors, ego, name), rise, lever_arm)


def _find_lever_arm(antennas: Mapping[str, Place]) -> float:
    return max([hypot(x, y) for x, y, _ in antennas.values()])


def collect_fresh_data(
    configuration: Configuration,
    known: _Known,
    ego: str,
    own: tuple[Twist, float] | None,
    peers: Mapping[str, PeerEstimate],
    rows: RangeRows,
    twists: Mapping[str, Twist | None],
    now: float,
) -> dict[str, FreshData]:
    """Return the fresh data of an update at ``now`` seconds, from the measurements that the store has accepted.

    ``own`` is the ego's twist and the time at which its odometry ends.
    """
    found = {ego: _NOTHING if own is None else FreshData(twist=own[0], twist_age=max(now - own[1], 0.0))}
    for name, twist in twists.items():
        if name not in configuration.beacons:
            peer = peers[name]
            newest = [(-stamp, value, _number(near, far)) for stamp, value, _, near, far in reversed(rows[name])]
            # The velocity of a tag is in no frame of its own.
            has_odometry = twist is not None and peer.measurement_age is None and isfinite(peer.age)
            odometry = (twist, peer.age) if has_odometry else (None, 0.0)
            series = _merge([newest], OUTPUT.bounding_ranges)
            found[name] = _find_link(known, ego, name, peer).describe(series, now, *odometry)
    return found


_Arrived = tuple[tuple[Range, ...], tuple[Range, ...], Movement | None]
"""The last ranges that the ego and one peer have measured of each other, and the peer's last odometry."""


class FreshDataReader:
    """Renews the fresh data of one update from ``recent``. ``offsets`` are added to the timestamps of each robot."""

    def __init__(
        self,
        configuration: Configuration,
        mounted: Mounted,
        sensors: Sensors,
        recent: RecentOdometry,
        offsets: Mapping[str, float],
    ) -> None:
        self._configuration = configuration
        self._mounted = mounted
        self._sensors = sensors
        self._recent = recent
        self._offsets = offsets
        self._links: dict[str, tuple[_Link, _Arrived, _Series]] = {}
        """Each peer's link, with what had last arrived of it."""

    def take(self, estimate: Estimate, now: float) -> dict[str, _Arrived]:
        """Return what has arrived by ``now`` seconds. Unlike :meth:`renew`, this cannot be deferred."""
        ego = estimate.robot
        recent = self._recent
        found = {}
        for name in estimate.peers:
            own = recent.last_ranges(ego, name)
            other = recent.last_ranges(name, ego)
            if (own or other) and name not in self._configuration.beacons:
                found[name] = own, other, recent.last_odometry(name, now - self._offsets.get(name, 0.0))
        return found

    def renew(
        self, estimate: Estimate, arrived: Mapping[str, _Arrived], own: ReckonedMotion | None, now: float
    ) -> dict[str, FreshData]:
        """Return the fresh data at ``now`` seconds. ``own`` is the ego's step since its ``estimate``."""
        elapsed = now - estimate.stamp
        found = {name: each.aged(elapsed) for name, each in estimate.fresh.items() if name not in arrived}
        if own is None:
            found[estimate.robot] = _NOTHING
        elif own.age is not None:
            found[estimate.robot] = FreshData(twist=own.twist, twist_age=own.age)
        for name, each in arrived.items():
            link, series = self._look_up(estimate, name, each)
            if (odometry := each[2]) is not None:
                twist = _twist_of(odometry)
                if estimate.peers[name].stalled:
                    twist = 0.0, 0.0, twist[2]
                found[name] = link.describe(series, now, twist, now - self._offsets.get(name, 0.0) - odometry.end)
            else:
                old = estimate.fresh.get(name, _NOTHING)
                found[name] = link.describe(series, now, old.twist, old.twist_age + elapsed)
        return found

    def _look_up(self, estimate: Estimate, name: str, arrived: _Arrived) -> tuple[_Link, _Series]:
        """Return the link to a peer, and its ranges. They are read again only if they have changed."""
        ego = estimate.robot
        own, other, _ = arrived
        if name in self._links:
            link, (own_before, other_before, _), series = self._links[name]
            if _is_same(own, own_before) and _is_same(other, other_before):
                return link, series
        else:
            link = _find_link(
                (self._mounted, self._sensors.calibration, self._sensors), ego, name, estimate.peers[name]
            )
        series = _merge((self._read(own, ego), self._read(other, ego)), RANGES_KEPT)
        self._links[name] = link, arrived, series
        return link, series

    def _read(self, ranges: Sequence[Range], ego: str) -> list[_Row]:
        """Return the ranges of one direction."""
        if not ranges:
            return []
        offset = self._offsets.get(ranges[0].robot, 0.0)
        return [(-m.stamp - offset, _calibrate(m, self._configuration)[0], self._number_ends(m, ego)) for m in ranges]

    def _number_ends(self, m: Range, ego: str) -> int:
        near = self._number_antenna(m.robot, m.from_antenna) if m.from_antenna else 0
        far = self._number_antenna(m.peer, m.to_antenna) if m.to_antenna else 0
        return _number(near, far) if m.robot == ego else _number(far, near)

    def _number_antenna(self, robot: str, name: str) -> int:
        names = list(self._mounted(robot))
        return names.index(name) if name in names else 0


def _is_same(ranges: Sequence[Range], others: Sequence[Range]) -> bool:
    """Return whether nothing has been added to the last ranges of a direction."""
    return len(ranges) == len(others) and (not ranges or (ranges[0] is others[0] and ranges[-1] is others[-1]))


def _twist_of(odometry: Movement) -> Twist:
    if isinstance(odometry, Odometry):
        return odometry.v, 0.0, odometry.omega
    return se2.twist_of_arc((odometry.dx, odometry.dy, odometry.dtheta), odometry.end - odometry.start)
