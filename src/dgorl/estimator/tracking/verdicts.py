"""The tracker's verdicts on the sources of fixes, and which world poses they put in doubt."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from dgorl import _core
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.tracking.tuning import TRACKING


class Source(NamedTuple):
    """The fixes of one segment, either with or without a heading. Times are in seconds."""

    key: SegmentKey
    has_heading: bool
    stamp: float
    """The time of the last fix."""
    wrong_since: float
    """Since when the tracker has rejected the fixes, or infinity."""
    linked_at: float
    """When the robot last had a measurement with another member."""

    @property
    def wrong_s(self) -> float:
        """For how long the fixes have been wrong. It is negative if the last one was accepted."""
        return self.stamp - self.wrong_since

    @property
    def is_alone(self) -> bool:
        """Whether only the robot's own odometry can contradict its fixes."""
        return self.stamp - self.linked_at > STATISTICS.filter.fix_pause_s


class Verdicts(NamedTuple):
    """The sources of one track whose last fix was ``accepted``, however long ago, and those that are ``wrong`` now."""

    accepted: Sequence[Source] = ()
    wrong: Sequence[Source] = ()
    is_surveyed: bool = False
    """Whether surveyed beacons hold the world frame."""

    @property
    def is_world_disputed(self) -> bool:
        """Whether most sources contradict the world frame. Nothing then shows whether they were wrong, or are now."""
        return len(self.wrong) > len(self.accepted) and not self.is_surveyed

    def disputes(self, key: SegmentKey) -> bool:
        """Return whether the world pose of a member is in doubt."""
        return self.is_world_disputed or key in self.unsupported

    @property
    def unsupported(self) -> frozenset[SegmentKey]:
        """The members whose fixes contradict their odometry, while no peer measures them."""
        return frozenset(each.key for each in self.wrong if each.is_alone)


def read_verdicts(core: _core.TrackerRun, members: Sequence[SegmentKey], now: float, *, is_surveyed: bool) -> Verdicts:
    """Return the verdicts of a tracker's run at ``now`` seconds."""
    sources = [Source(members[row[0]], *row[1:]) for row in core.fix_sources()]
    current = (each for each in sources if now - each.stamp <= STATISTICS.filter.fix_pause_s)
    wrong = [each for each in current if each.wrong_s >= TRACKING.fix_outlier_s]
    return Verdicts([each for each in sources if each.wrong_s < 0.0], wrong, is_surveyed)
