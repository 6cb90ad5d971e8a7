"""The newest ranges and odometry of each robot, which need no pose and which a prediction renews between updates."""

from collections.abc import Mapping, Sequence
from math import exp, hypot, isfinite
from typing import NamedTuple

from dgorl import se2
from dgorl.configuration import Configuration
from dgorl.estimate import Estimate, FreshData, PeerEstimate
from dgorl.estimator.output.dead_reckoning import ReckonedMotion, Twist
from dgorl.estimator.output.range_bounds import RangeRows, horizontal, link_offset
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.sensors.models import Calibration, Sensors
from dgorl.estimator.sensors.range import RANGE_SCALE
from dgorl.estimator.store.arrivals import RANGES_KEPT, RecentOdometry
from dgorl.measurements import Movement, Odometry, Range
from dgorl.sensing.kinds import KINDS
from dgorl.sensing.radio import antennas_of

_Known = tuple[Calibration, Sensors]
"""The calibration of the team, and the sensor models that hold outside its tracks."""
_Row = tuple[float, float, int]
"""A range as its age, its value and the number of its two antennas."""
_NOTHING = FreshData()
_CONTRADICTION_M = 0.5
"""A range that is this much shorter than the height between two antennas shows that this height is wrong."""
_calibrate = next(kind.calibrated for kind in KINDS if kind.measurement is Range)


class _Link(NamedTuple):
    """What turns a range into a horizontal distance. ``rise`` is the height between the antennas, in meters."""

    scale: float
    offset: float
    rise: float
    lever_arm: float

    def describe(self, directions: Sequence[Sequence[_Row]], kept: int, twist: Twist | None, age: float) -> FreshData:
        """Return the fresh data of the last ranges in each direction, and of the peer's odometry with an ``age``."""
        rows = [row for each in directions for row in _without_repeats(each, kept) if _is_recent(row)]
        rows.sort(reverse=True)
        slant = None
        rise = self.rise
        if rise and rows:
            slant = self.scale * (min(value for _, value, _ in rows[-3:]) - self.offset)
            if slant < abs(rise) - _CONTRADICTION_M:  # That height would turn every range into zero.
                rise = 0.0
        ranges = tuple((age, horizontal(self.scale * (value - self.offset), rise)) for age, value, _ in rows)
        antennas = tuple(number for _, _, number in rows)
        repeats = not rows and any(each and _is_recent(each[-1]) for each in directions)
        return FreshData(ranges, self.lever_arm, twist, age, antennas, repeats, slant)


def _is_recent(row: _Row) -> bool:
    return 0.0 <= row[0] <= OUTPUT.late_range_s


def _number(own_antenna: int, other_antenna: int) -> int:
    return own_antenna << 8 | other_antenna


def _without_repeats(rows: Sequence[_Row], kept: int) -> list[_Row]:
    """Return the ranges, the oldest first, without those that repeat an earlier value, as a radio does that hangs.

    Only the last ``kept`` ones are known. If there are that many, the first may be a repeat too.
    """
    values = [value for _, value, _ in rows]
    return [row for k, row in enumerate(rows) if values.index(row[1]) == k >= (len(rows) >= kept)]


def _find_link(configuration: Configuration, known: _Known, ego: str, name: str, peer: PeerEstimate) -> _Link:
    calibration, sensors = known
    own, other = (antennas_of(configuration, each) for each in (ego, name))
    scale = exp(calibration.value(RANGE_SCALE.name))
    rise = (peer.z or 0.0) + other[""][2] - own[""][2]
    lever_arm = sum(max(hypot(x, y) for x, y, _ in each.values()) for each in (own, other))
    return _Link(scale, link_offset(calibration, sensors, ego, name), rise, lever_arm)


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
            link = _find_link(configuration, known, ego, name, peer)
            newest = [(now - stamp, value, _number(near, far)) for stamp, value, _, near, far in reversed(rows[name])]
            # The velocity of a tag is in no frame of its own.
            has_odometry = twist is not None and peer.measurement_age is None and isfinite(peer.age)
            odometry = (twist, peer.age) if has_odometry else (None, 0.0)
            found[name] = link.describe([newest], OUTPUT.bounding_ranges, *odometry)
    return found


class _Arrived(NamedTuple):
    """The last ranges that the ego and one peer have measured of each other, and the peer's last odometry."""

    own: Sequence[Range]
    other: Sequence[Range]
    odometry: Movement | None


class FreshDataReader:
    """Renews the fresh data of one update from ``recent``. ``offsets`` are added to the timestamps of each robot."""

    def __init__(
        self, configuration: Configuration, sensors: Sensors, recent: RecentOdometry, offsets: Mapping[str, float]
    ) -> None:
        self._configuration = configuration
        self._sensors = sensors
        self._recent = recent
        self._offsets = offsets
        self._links: dict[str, _Link] = {}
        self._antennas: dict[str, Mapping[str, int]] = {}

    def take(self, estimate: Estimate, now: float) -> dict[str, _Arrived]:
        """Return what has arrived by ``now`` seconds. Unlike :meth:`renew`, this cannot be deferred."""
        ego = estimate.robot
        recent = self._recent
        found = {}
        for name in estimate.peers:
            own = recent.last_ranges(ego, name)
            other = recent.last_ranges(name, ego)
            if (own or other) and name not in self._configuration.beacons:
                found[name] = _Arrived(own, other, recent.last_odometry(name, now - self._offsets.get(name, 0.0)))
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
            if (link := self._links.get(name)) is None:
                known = self._sensors.calibration, self._sensors
                link = _find_link(self._configuration, known, estimate.robot, name, estimate.peers[name])
                self._links[name] = link
            rows = self._read(each.own, estimate.robot, now), self._read(each.other, estimate.robot, now)
            if each.odometry is not None:
                age = now - self._offsets.get(name, 0.0) - each.odometry.end
                twist = _twist_of(each.odometry)
                if estimate.peers[name].stalled:
                    twist = 0.0, 0.0, twist[2]
                found[name] = link.describe(rows, RANGES_KEPT, twist, age)
            else:
                old = estimate.fresh.get(name, _NOTHING)
                found[name] = link.describe(rows, RANGES_KEPT, old.twist, old.twist_age + elapsed)
        return found

    def _read(self, ranges: Sequence[Range], ego: str, now: float) -> list[_Row]:
        """Return the ranges of one direction, with their ages at ``now`` seconds."""
        if not ranges:
            return []
        robot, peer = ranges[0].robot, ranges[0].peer
        now -= self._offsets.get(robot, 0.0)
        near, far = self._number_antennas(robot), self._number_antennas(peer)
        rows = []
        for m in ranges:
            ends = near.get(m.from_antenna or "", 0), far.get(m.to_antenna or "", 0)
            number = _number(*ends) if robot == ego else _number(*ends[::-1])
            rows.append((now - m.stamp, _calibrate(m, self._configuration)[0], number))
        return rows

    def _number_antennas(self, robot: str) -> Mapping[str, int]:
        if robot not in self._antennas:
            self._antennas[robot] = {name: k for k, name in enumerate(antennas_of(self._configuration, robot))}
        return self._antennas[robot]


def _twist_of(odometry: Movement) -> Twist:
    if isinstance(odometry, Odometry):
        return odometry.v, 0.0, odometry.omega
    vx, vy, omega = (se2.log((odometry.dx, odometry.dy, odometry.dtheta)) / (odometry.end - odometry.start)).tolist()
    return vx, vy, omega
