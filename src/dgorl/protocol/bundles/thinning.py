"""Thins the bundles that an overloaded agent gives to its estimator. A replay of its journal does the same."""

from dataclasses import replace
from math import ceil

from dgorl.measurements import Range, Scalar
from dgorl.protocol.bundles.bundle import Bundle
from dgorl.sensing.kinds import robots_of

MOST_LINKS = 10_000
"""The largest number of links that are remembered. It bounds the memory if a robot keeps naming new antennas."""


class Thinner:
    """Keeps one range, RSSI value or bearing per link and second, for the lifetime of one estimator.

    Journals only record which updates were thinned, so a change of this rule changes their replay.
    """

    def __init__(self) -> None:
        self._seconds: dict[tuple[object, ...], int] = {}
        """The second in which each link's latest kept measurement lies."""

    def thin(self, bundle: Bundle) -> Bundle:
        """Return the next bundle without its surplus scalar measurements."""
        if len(self._seconds) > MOST_LINKS:
            self._seconds.clear()
        kept = []
        for measurement in bundle.readings:
            link = _link_of(measurement)
            second = ceil(measurement.stamp)
            if self._seconds.get(link) != second:
                self._seconds[link] = second
                kept.append(measurement)
        return replace(bundle, readings=tuple(kept))


def _link_of(measurement: Scalar) -> tuple[object, ...]:
    if isinstance(measurement, Range):
        return measurement.robot, measurement.peer, measurement.from_antenna, measurement.to_antenna
    return type(measurement), *robots_of(measurement)
