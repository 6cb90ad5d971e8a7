"""Tells the peers of a parked robot when it last moved."""

from collections.abc import Iterable
from dataclasses import replace
from operator import attrgetter

from dgorl.protocol.bundles.bundle import Bundle
from dgorl.sensing.rest import is_parked


class LastMotion:
    """Sets ``Bundle.moved_at``. ``stored`` are the robot's bundles of this epoch from before a restart.

    ``parked_since`` is a time in seconds, if the robot is known to have stood still before its epoch began.
    """

    def __init__(self, stored: Iterable[Bundle] = (), parked_since: float | None = None) -> None:
        self._track = None if parked_since is None else 0
        self.moved_at = parked_since or 0.0
        for bundle in sorted(stored, key=attrgetter("sequence")):
            self.mark(bundle)

    def mark(self, bundle: Bundle) -> Bundle:
        """Return the robot's next bundle, with ``moved_at`` if its odometry begins at rest."""
        if not bundle.odometry:
            return bundle
        first = min(bundle.odometry, key=attrgetter("start"))
        if bundle.moved_at is not None:
            before = bundle.moved_at
        else:  # A kidnapping is a motion too.
            before = self.moved_at if bundle.track == self._track else first.start
        self._track = bundle.track
        self.moved_at = max([before, *(row.end for row in bundle.odometry if not is_parked(row))])
        return replace(bundle, moved_at=before) if is_parked(first) else bundle
