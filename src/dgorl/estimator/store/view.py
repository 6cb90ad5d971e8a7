"""What the estimator reads: the accepted measurements, together with the sensor models that apply to them."""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain
from math import inf, nextafter
from sys import float_info
from typing import TYPE_CHECKING

import numpy as np

from dgorl import _core
from dgorl.configuration import Configuration, Place
from dgorl.estimator.sensors.left_out import LeftOut
from dgorl.estimator.sensors.models import Sensors
from dgorl.estimator.store.absences import Absences
from dgorl.estimator.store.fixes import Fixes
from dgorl.estimator.store.segments import Segment, SegmentKey, Trajectory, find_pose_segments
from dgorl.estimator.store.tables import Rows, Table
from dgorl.estimator.store.tuning import STORE
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.measurements import START_SIGMA, WORLD, Fix, RelativePose
from dgorl.runtime.deferred import Deferring, changed
from dgorl.se2 import Array
from dgorl.sensing.height_offsets import has_height_offsets, offset_sigma

if TYPE_CHECKING:  # These modules are loaded only if there are heights or beacons.
    from dgorl.estimator.store.beacons import Beacons
    from dgorl.estimator.store.heights import Heights


@dataclass(frozen=True, eq=False, kw_only=True)
class MeasurementView(Deferring):
    """Read access to the measurements of a store, under one set of sensor models.

    A view copies no measurement, so it shows what the store holds when it is read. ``MeasurementStore`` explains the
    fields that both have.
    """

    given: Configuration
    """The user's settings."""
    configuration: Configuration
    """The same settings, with the path-loss model of ``sensors``."""
    sensors: Sensors = field(default_factory=Sensors)
    """The calibration, the noise levels, and the rows that factor graphs leave out."""
    motion: Array
    """The settings under ``motion``, as the core expects them."""
    mounted: Callable[[str], Mapping[str, Place]]
    """Returns a robot's antenna positions in meters in its body frame, ordered by antenna index."""
    trajectories: Mapping[str, Trajectory]
    numbers: Mapping[SegmentKey, int]
    tables: Mapping[str, Table]
    poses: Sequence[RelativePose]
    heights: Mapping[str, Heights]
    fixes: Mapping[str, Fixes]
    absences: Mapping[str, Absences]
    beacons: Beacons | None
    named: Mapping[str, tuple[float, float]]
    driven: Mapping[str, tuple[float, float]]
    covariance_since: Mapping[str, float]
    rejected: Mapping[str, int]

    def with_sensors(self, sensors: Sensors) -> MeasurementView:
        """Return a view of the same measurements under other sensor models."""
        return changed(self, sensors=sensors, configuration=sensors.applied_to(self.given))

    @property
    def has_heights(self) -> bool:
        """Whether anything may be off the ground plane, by its reports, its settings or its ranges."""
        return bool(self.heights or self.sensors.levels) or has_height_offsets(self.given)

    def with_heights(self, now: float) -> frozenset[str]:
        """Return the robots and tags that have reported a height by ``now`` seconds, or have proved to have one."""
        return frozenset(name for name, own in self.heights.items() if own.began <= now).union(self.sensors.levels)

    def height_offset_sigma(self, name: str, now: float) -> float:
        """Return the prior σ in meters of a height offset at ``now`` seconds, or 0 if it is not estimated."""
        has_heights = (name in self.heights and self.heights[name].began <= now) or name in self.sensors.levels
        return offset_sigma(self.given, name, has_heights=has_heights)

    def leaving_out(self, rows: LeftOut) -> MeasurementView:
        """Return a view whose factor graphs omit these rows, instead of the present ones."""
        return self.with_sensors(replace(self.sensors, left_out=rows))

    def among(self, names: Collection[str]) -> MeasurementView:
        """Return a view of the measurements among some robots and beacons. It is valid until the store accepts more."""
        trajectories = {name: self.trajectories[name] for name in sorted(names) if name in self.trajectories}
        keys = sorted(segment.key for each in trajectories.values() for segment in each.segments)
        renumbering = np.full(len(self.numbers) + 1, -1, np.int64)
        for number, key in enumerate(keys):
            renumbering[self.numbers[key]] = number
        ends = {WORLD, *names}
        return replace(
            self,
            trajectories=trajectories,
            numbers={key: number for number, key in enumerate(keys)},
            tables={kind: table.among(renumbering) for kind, table in self.tables.items()},
            poses=[pose for pose in self.poses if pose.robot in ends and pose.reference in ends],
            heights={name: heights for name, heights in self.heights.items() if name in ends},
        )

    @property
    def places(self) -> list[RelativePose]:
        """The known positions of beacons, expressed as known initial poses."""
        return self.beacons.starts(self.trajectories) if self.beacons else []

    def add_outer_anchors(self, component: _core.Component, since: float) -> None:
        """Let the surveyed beacons that may have no trajectory measure a component's tags from ``since`` seconds on."""
        for name, place in self.beacons.outer.items() if self.beacons and self.given.tags else ():
            heights = self.heights[name].since(since) if name in self.heights else None
            component.add_anchor(name, (*place, START_SIGMA[0]), list(self.mounted(name).values()), heights)

    @property
    def segments(self) -> list[Segment]:
        """All trajectory segments in sorted order, with robots before beacons."""
        return list(self.segments_by_key().values())

    def segments_by_key(self) -> dict[SegmentKey, Segment]:
        """Return the same segments by their keys."""
        found = sorted(segment for each in self.trajectories.values() for segment in each.segments)
        calibration = self.sensors.calibration.of_odometry.get
        odometry_faults = self.sensors.odometry_faults.get
        return {
            key: Segment(key, core, calibration(key.robot), odometry_faults(key.robot, ())) for key, core, _, _ in found
        }

    def segments_within(self, low: float, high: float) -> dict[SegmentKey, Segment]:
        """Return the segments that have odometry from ``low`` to ``high`` seconds, by their keys."""
        return {t.key: t for t in self.segments if t.core.covered_until(high) >= max(low, t.key.begin)}

    @property
    def is_path_loss_known(self) -> bool:
        """Whether the path-loss model is accurate enough that large residuals indicate a faulty robot."""
        if not self.configuration.calibration or not len(self.tables["rssi"]):
            return True
        return self.sensors.calibration.path_loss_sigma() < self.configuration.radio.sigma_db

    def rows(self, kind: str, low: float, high: float, *, ends: bool = True) -> Rows:
        """Return the calibrated measurements of one kind with timestamps from ``low`` to ``high`` seconds, inclusive.

        ``ends`` has the same meaning as in :meth:`Table.between`.
        """
        rows = self.tables[kind].between(low, high, ends=ends)
        robots = tuple(key.robot for key in self.numbers)  # The order is that of the segment numbers.
        rows = rows.corrected(kind, self.sensors, robots)
        if not (ends and len(rows.stamp) and self.sensors.calibration.of_odometry):
            return rows
        calibrations = self.sensors.odometry_parameters_of(robots)
        since = rows.stamp - rows.keyframe_a / KEYFRAMES_PER_SECOND
        return rows._replace(
            offset_a=_core.apply_calibration(rows.offset_a, since, rows.twist_a, rows.segment_a, calibrations),
            offset_b=_core.apply_calibration(rows.offset_b, since, rows.twist_b, rows.segment_b, calibrations),
        )

    def segment_at(self, robot: str, now: float, max_age: float = float_info.max) -> Segment | None:
        """Return a robot's segment at ``now``, if it has had odometry in the last ``max_age`` seconds."""
        segment = trajectory.at(now) if (trajectory := self.trajectories.get(robot)) else None
        return segment if segment and segment.core.reported_until(now) >= now - max_age else None

    def core_of(self, key: SegmentKey) -> _core.Segment:
        """Return the keyframes and odometry of a segment."""
        return self.trajectories[key.robot].cores[key]

    def seen_until(self, key: SegmentKey, now: float) -> float:
        """Return the time up to ``now`` seconds until which a segment has real odometry."""
        end = self.core_of(key).reported_until(now)
        return self.absences[key.robot].correct_end(end) if key.robot in self.absences else end

    def has_driven_unseen(self, key: SegmentKey, low: float, high: float) -> bool:
        """Return whether odometry resumes from ``low`` to ``high`` seconds after a gap in which its robot has moved."""
        if key.robot not in self.absences:
            return False
        gaps = [(self.seen_until(key, end), end) for end in self.core_of(key).restarts if low <= end < high]
        stops = (stamp + self.given.motion.lag for stamp in self.absences[key.robot].stops)
        return any(begin < stamp <= end for stamp in stops for begin, end in gaps) if gaps else False

    def has_fixes(self, low: float, high: float) -> bool:
        """Return whether any robot has a fix from ``low`` to ``high`` seconds."""
        return any(fixes.between(low, high) for fixes in self.fixes.values())

    def fixes_on(self, key: SegmentKey, low: float, high: float) -> list[Fix]:
        """Return a segment's measured fixes from ``low`` to ``high`` seconds. An initial pose moves to its start."""
        return self._select_fixes(key, low, high, by_operator=False)

    def operator_pose_on(self, key: SegmentKey, low: float, high: float) -> Fix | None:
        """Return the last pose that an operator has set on a segment after ``low`` and up to ``high`` seconds."""
        poses = self._select_fixes(key, low, high, by_operator=True)
        return poses[-1] if poses and (poses[-1].stamp > low or low == key.begin) else None

    def _select_fixes(self, key: SegmentKey, low: float, high: float, *, by_operator: bool) -> list[Fix]:
        if (fixes := self.fixes.get(key.robot)) is None:
            return []

        def between(first: float, last: float) -> list[Fix]:
            return [fix for fix in fixes.between(first, last) if fix.by_operator == by_operator]

        core = self.core_of(key)
        covered = between(max(low, key.begin), core.covered_until(high))
        if covered or not low <= key.begin < high:
            return [fix for fix in covered if not core.is_off(fix.stamp)]
        ends = [each.end for each in self.trajectories[key.robot].segments if each.key.begin < key.begin]
        since = max([key.begin - STORE.start_delay_s, *ends])
        return [replace(fix, stamp=key.begin) for fix in between(nextafter(since, inf), key.begin)[-1:]]

    def next_odometry(self, after: float) -> float:
        """Return the first time from ``after`` seconds on at which a robot has new odometry, or infinity.

        If there are tags, the beacons count too.
        """
        driven = (each.segments for each in self.trajectories.values() if self.given.tags or not each.beacon)
        return min((segment.core.next_odometry(after) for segment in chain(*driven)), default=inf)

    @property
    def exceeds_neighborhood(self) -> bool:
        """Whether more robots are known than fit into the neighborhood that one robot estimates."""
        limit = self.configuration.neighbourhood
        return limit != "all" and len(self.trajectories.keys() - self.configuration.beacons.keys()) > limit

    def horizon(self, now: float) -> float:
        """Return the time in seconds of the oldest measurements that can still initialize robots at ``now``."""
        return -inf if self.configuration.window == "all" else now - self.configuration.history

    def place(self, pose: RelativePose) -> tuple[SegmentKey, SegmentKey, float, float] | None:
        """Return the trajectory segments and timestamps of both robots of a relative pose, or None without odometry."""
        return find_pose_segments(pose, self.trajectories)
