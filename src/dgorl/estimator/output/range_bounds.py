"""Bounds on the distance between two robots that follow from their newest ranges alone, without any pose."""

from collections.abc import Mapping, Sequence
from math import exp, hypot, sqrt

from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.sensors.models import Calibration, Sensors
from dgorl.estimator.sensors.range import OFFSET, RANGE_SCALE
from dgorl.estimator.store.view import MeasurementView

_ORIGIN = (0.0, 0.0, 0.0)

RangeRows = Mapping[str, Sequence[tuple[float, float, float, int, int]]]
"""Each peer's ranges, the newest first: the timestamp, the value, its σ, and the antennas of the ego and the peer."""


class RecentRanges:
    """The newest ranges between the robot ``ego`` and each of its peers at the time ``now``."""

    def __init__(self, view: MeasurementView, calibration: Calibration, ego: str, now: float) -> None:
        self._view = view
        self._calibration = calibration
        self._ego = ego
        self._now = now
        self.late_rows: RangeRows = view.tables["range"].core.newest(
            ego, now - OUTPUT.late_range_s, now, OUTPUT.bounding_ranges
        )
        """The newest ranges, even if they are too old for bounds."""
        oldest = now - OUTPUT.fresh_range_s
        self.rows: RangeRows = {
            name: rows if rows[-1][0] >= oldest else [row for row in rows if row[0] >= oldest]
            for name, rows in self.late_rows.items()
            if rows[0][0] >= oldest
        }

    def __contains__(self, peer: str) -> bool:
        return peer in self.rows

    def bounds(self, peer: str, speed: float, height: float) -> tuple[float, float]:
        """Return the shortest and the longest horizontal distance in meters that a clear link to a peer allows.

        ``speed`` limits how fast the distance changes, in m/s, and ``height`` is the peer's height above the ego. Most
        of the ranges must agree on a bound, so that a single outlier only widens them.
        """
        rows = self.rows[peer]
        offset = link_offset(self._calibration, self._view.sensors, self._ego, peer)
        scale = exp(self._calibration.value(RANGE_SCALE.name))
        oldest = rows[0][0] - OUTPUT.bounding_span_s
        own = list(self._view.mounted(self._ego).values())
        other = list(self._view.mounted(peer).values())
        lows = []
        highs = []
        for stamp, value, sigma, near, far in rows:
            if stamp < oldest:
                break
            ax, ay, az = _antenna(own, near)
            bx, by, bz = _antenna(other, far)
            slant = scale * (value - offset)
            rise = height + bz - az
            noise = OUTPUT.range_margin_sigmas * sigma + OUTPUT.range_margin_m
            slack = hypot(ax, ay) + hypot(bx, by) + speed * (self._now - stamp)
            lows.append(horizontal(slant - noise, rise) - slack)
            highs.append(horizontal(slant + noise, rise) + slack)
        return max(sorted(lows)[(len(lows) - 1) // 2], 0.0), sorted(highs)[len(highs) // 2]


def link_offset(calibration: Calibration, sensors: Sensors, ego: str, peer: str) -> float:
    """Return the offset of a link in meters."""
    offset = _find_radios_offset(calibration, sensors, ego, peer)
    return offset + sensors.wide_offsets.of_link(ego, peer) if sensors.wide_offsets.links else offset


def _find_radios_offset(calibration: Calibration, sensors: Sensors, ego: str, peer: str) -> float:
    """Return the offset of two radios in meters. Outside a track, it is what they had in their last one."""
    pair = (ego, peer) if ego < peer else (peer, ego)
    if (estimated := calibration.find(OFFSET.name, pair)) is not None:
        return estimated
    learned = sensors.learned
    known = [learned[name].estimate for name in pair if name in learned]
    if not known or sensors.wide_offsets:
        return float(sensors.wide_offsets.of_pairs([pair])[0]) if sensors.wide_offsets else 0.0
    shared = known[0].value(OFFSET.name)  # A radio that is not known is like the others.
    return sum(learned[n].estimate.value(OFFSET.name, n) if n in learned else shared for n in pair)


def _antenna(positions: Sequence[tuple[float, float, float]], index: int) -> tuple[float, float, float]:
    return positions[index] if index < len(positions) else _ORIGIN


def horizontal(slant: float, rise: float) -> float:
    """Return the horizontal part of a distance between two points whose heights differ by ``rise``."""
    return sqrt(slant * slant - rise * rise) if slant > abs(rise) else 0.0
