"""The tracker's tests of the fixes."""

from collections.abc import Mapping, Sequence
from math import inf
from types import MappingProxyType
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
    has_agreed: bool = True
    """Whether any of its fixes has been accepted in this world frame."""
    degraded_since: float = inf
    """Since when its lasting error has been far larger than stated, or infinity."""
    mount: tuple[tuple[float, float], ...] = ()
    """The mean and the variance of x, y and yaw of its frame beyond the stated one, and of its delay."""

    @property
    def wrong_s(self) -> float:
        """For how long the fixes have been wrong. It is negative if the last one was accepted."""
        return self.stamp - self.wrong_since

    @property
    def is_alone(self) -> bool:
        """Whether only the robot's own odometry can contradict its fixes."""
        return self.stamp - self.linked_at > STATISTICS.filter.fix_pause_s


class PoseOrigin(NamedTuple):
    """A robot's world pose has come from its own fix or ``by_operator``, and what has happened to it since."""

    by_operator: bool
    has_moved: bool
    was_off: bool


class LinkSupport(NamedTuple):
    """What the links of a member say about its position. Times are in seconds."""

    measured_at: float = -inf
    anchor_at: float = -inf
    peer_at: float = -inf
    """When a link to a surveyed beacon, and one to any other member, last fitted without an NLOS bias."""
    is_agreed: bool = False
    """Whether its recent links would confirm a restart."""

    def is_measured_at(self, now: float) -> bool:
        """Return whether the member has had a link shortly before ``now``."""
        return now - self.measured_at <= TRACKING.fix_outlier_s


class FixTests(NamedTuple):
    """The sources of one track whose last fix was ``accepted``, however long ago, and those that are ``wrong`` now."""

    accepted: Sequence[Source] = ()
    wrong: Sequence[Source] = ()
    is_surveyed: bool = False
    """Whether surveyed beacons hold the world frame."""
    degraded: Sequence[Source] = ()
    """The current sources whose positions are used, but with a far larger error than they state."""
    pose_origins: Mapping[SegmentKey, PoseOrigin] = MappingProxyType({})
    rejected: Mapping[SegmentKey, Source] = MappingProxyType({})
    """The sources with a heading whose last fix was rejected, however short or old that disagreement is."""
    links: Mapping[SegmentKey, LinkSupport] = MappingProxyType({})

    @property
    def by_operator(self) -> set[SegmentKey]:
        """The members whose world pose an operator has set."""
        return {key for key, each in self.pose_origins.items() if each.by_operator}

    @property
    def vouched_for(self) -> set[SegmentKey]:
        """Those of them that need no confirmation, because they have been switched on ever since."""
        return {key for key in self.by_operator if not self.pose_origins[key].was_off}

    @property
    def objecting(self) -> list[Source]:
        """The wrong sources that can dispute a world pose. One that has never agreed with an operator cannot."""
        return [each for each in self.wrong if each.has_agreed or not self.by_operator]


def read_fix_tests(core: _core.TrackerRun, members: Sequence[SegmentKey], now: float, *, is_surveyed: bool) -> FixTests:
    """Return the test results of a tracker's run at ``now`` seconds."""
    sources = [Source(members[row[0]], *row[1:]) for row in core.fix_sources()]
    current = [each for each in sources if now - each.stamp <= STATISTICS.filter.fix_pause_s]
    accepted = [each for each in sources if each.wrong_s < 0.0 and each.degraded_since == inf]
    wrong = [each for each in current if each.wrong_s >= TRACKING.fix_outlier_s]
    degraded = [each for each in current if each.degraded_since < inf and each not in wrong]
    pose_origins = {members[row[0]]: PoseOrigin(*row[1:]) for row in core.pose_origins()}
    rejected = {each.key: each for each in sources if each.has_heading and each.wrong_s >= 0.0}
    links = {members[k]: LinkSupport(*row) for k, row in enumerate(core.link_support())}
    return FixTests(accepted, wrong, is_surveyed, degraded, pose_origins, rejected, links)
