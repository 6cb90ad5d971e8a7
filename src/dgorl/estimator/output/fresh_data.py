"""The newest ranges and odometry of each robot, which need no pose and which a prediction renews between updates."""

from collections.abc import Mapping, Sequence
from itertools import pairwise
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
from dgorl.estimator.store.arrivals import RecentOdometry
from dgorl.measurements import Movement, Odometry, Range
from dgorl.sensing.kinds import KINDS
from dgorl.sensing.radio import antennas_of

_Known = tuple[Calibration, Sensors]
"""The calibration of the team, and the sensor models that hold outside its tracks."""
_NOTHING = FreshData()
_calibrate = next(kind.calibrated for kind in KINDS if kind.measurement is Range)


class _Link(NamedTuple):
    """What turns a range into a horizontal distance. ``rise`` is the height between the antennas, in meters."""

    scale: float
    offset: float
    rise: float
    lever_arm: float

    def distance(self, value: float) -> float:
        return horizontal(self.scale * (value - self.offset), self.rise)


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
            ranges = tuple((now - stamp, link.distance(value)) for stamp, value, *_ in reversed(rows[name]))
            # The velocity of a tag is in no frame of its own.
            has_odometry = twist is not None and peer.measurement_age is None and isfinite(peer.age)
            found[name] = FreshData(ranges, link.lever_arm, *((twist, peer.age) if has_odometry else (None, 0.0)))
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
            ranges = self._convert(each.own, link, now) + self._convert(each.other, link, now)
            ranges.sort(reverse=True)
            if ranges and each.odometry is not None:
                age = now - self._offsets.get(name, 0.0) - each.odometry.end
                twist = _twist_of(each.odometry)
                if estimate.peers[name].stalled:
                    twist = 0.0, 0.0, twist[2]
                found[name] = FreshData(tuple(ranges), link.lever_arm, twist, age)
            elif (old := estimate.fresh.get(name, _NOTHING).aged(elapsed)).ranges or ranges:
                found[name] = old._replace(ranges=tuple(ranges) or old.ranges, lever_arm=link.lever_arm)
        return found

    def _convert(self, ranges: Sequence[Range], link: _Link, now: float) -> list[tuple[float, float]]:
        """Return the ages and distances of all ranges but the oldest. A repeated value may come from a stuck radio."""
        if not ranges:
            return []
        now -= self._offsets.get(ranges[0].robot, 0.0)
        return [
            (now - m.stamp, link.distance(_calibrate(m, self._configuration)[0]))
            for before, m in pairwise(ranges)
            if m.range != before.range and 0.0 <= now - m.stamp <= OUTPUT.fresh_range_s
        ]


def _twist_of(odometry: Movement) -> Twist:
    if isinstance(odometry, Odometry):
        return odometry.v, 0.0, odometry.omega
    vx, vy, omega = (se2.log((odometry.dx, odometry.dy, odometry.dtheta)) / (odometry.end - odometry.start)).tolist()
    return vx, vy, omega
