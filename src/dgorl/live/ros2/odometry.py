"""Converts a live topic's poses and twists as the bag reader does, with what the messages so far reveal."""

from collections import Counter
from collections.abc import Iterator
from math import inf

from dgorl.errors import MeasurementError
from dgorl.logs.bags.axes import named_convention
from dgorl.logs.bags.mapping import BagMap, PoseSource
from dgorl.logs.bags.pose_messages import PoseSample
from dgorl.logs.bags.trajectory import Geometry, Stamps, Trajectory, TrajectoryError
from dgorl.logs.bags.transforms import TransformTree, is_base_frame
from dgorl.logs.odometry_heights import HeightSampler, Position
from dgorl.measurements import FramePose, Height, Movement
from dgorl.se2 import Array
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.steps import OdometryStream

MOST_SAMPLES = 8192
"""The axes are inferred again whenever the number of messages has doubled, up to this number."""
TF_WAIT_NS = 2 * 10**9
"""Poses of a frame other than the robot's base wait this long for the static transforms."""


class LiveTrajectory:
    """Keeps the geometry of a robot's odometry up to date as messages and static transforms arrive."""

    def __init__(self, bag_map: BagMap, robot: str, source: PoseSource, tree: TransformTree) -> None:
        self.geometry: Geometry | None = None
        self._map, self._robot, self._source, self._tree = bag_map, robot, source, tree
        self._trajectory = Trajectory(source, tree)
        self._passed, self._next_inference, self._links = 0, 1, 0

    def add(self, sample: PoseSample, stamp_ns: int) -> tuple[Stamps, Array] | None:
        """Return the rows that ``geometry`` can now convert, if any. Raises LogError if the poses are ambiguous."""
        trajectory, child = self._trajectory, sample.child_frame
        trajectory.add(sample, stamp_ns)
        stamps, rows = trajectory.rows(self._passed)
        is_known = self._source.axes or self._source.v or not child or is_base_frame(child) or named_convention(child)
        is_young = 0 <= stamp_ns - stamps[0] < TF_WAIT_NS and len(stamps) < MOST_SAMPLES
        if self.geometry is None and not is_known and not len(self._tree) and is_young:
            return None
        if len(trajectory) >= self._next_inference or len(self._tree) != self._links:
            self._next_inference, self._links = 2 * len(trajectory), len(self._tree)
            try:
                trajectory.check_publishers()
                geometry = trajectory.geometry()
            except TrajectoryError as error:
                raise self._map.error(f"robots.{self._robot}.odometry", str(error)) from error
            if self.geometry is None or not geometry.is_like(self.geometry):
                self.geometry = geometry
        trajectory.truncate(MOST_SAMPLES)
        self._passed = len(trajectory)
        return stamps, rows


class LiveOdometry:
    """Produces a robot's odometry from its messages. ``skipped`` counts what is left out.

    It also produces heights from the z of the poses, for which ``gives_heights`` is as ``heights_from_odometry``.
    """

    def __init__(
        self,
        bag_map: BagMap,
        robot: str,
        source: PoseSource,
        tree: TransformTree,
        skipped: Counter[str],
        *,
        gives_heights: bool | None = False,
    ) -> None:
        self.heights = HeightSampler(robot, is_used=gives_heights)
        self._has_z = False
        self._trajectory = LiveTrajectory(bag_map, robot, source, tree)
        self._robot, self._skipped = robot, skipped
        self._stream: tuple[Geometry, OdometryStream] | None = None
        self.since = inf
        """The timestamp in seconds of the message that completed the first step."""
        self._newest: tuple[float, Array] | None = None

    def pose_after(self, stamp: float, interval: float) -> FramePose | None:
        """Return the robot's newest pose in ``odom``, if it is valid and ``interval`` seconds or more from a time."""
        if self._stream is None or self._newest is None or abs(self._newest[0] - stamp) < interval:
            return None
        newest_stamp, rows = self._newest
        try:
            return FramePose(self._robot, newest_stamp, *self._stream[0].base_poses(rows)[-1].tolist())
        except MeasurementError:  # The odometry itself counts impossible values.
            return None

    @property
    def faults(self) -> list[SensorFault]:
        """What the z and the comparison of the twists with the poses have shown."""
        if self.heights.fault is not None:
            return [self.heights.fault]
        return [] if self._stream is None else self._stream[1].faults

    def add(self, sample: PoseSample, stamp_ns: int, *, has_jitter: bool) -> Iterator[Movement | Height]:
        """Yield what a sample completes. ``has_jitter`` says that its timestamp is the time of arrival."""
        ready, geometry = self._trajectory.add(sample, stamp_ns), self._trajectory.geometry
        if ready is None or geometry is None:
            return
        if self._stream is None or self._stream[0] is not geometry:
            source = geometry.stream_source(self._robot, has_jitter=has_jitter)
            self._stream = geometry, OdometryStream(source, self._skipped)
        positions = map(Position._make, geometry.positions(*ready).tolist())
        heights = [height for position in positions for height in self.heights.sample(position)]
        if self.heights.fault is not None:
            return
        for planar in geometry.samples(*ready):
            self._newest = None if planar.pose is None else (planar.stamp, ready[1])
            try:
                for step in self._stream[1].add(planar):
                    self.since = min(self.since, stamp_ns * 1e-9)
                    yield step
            except MeasurementError:
                self._skipped["odometry with impossible values"] += 1
        self._has_z |= bool(self.heights.z)  # The odometry of wheels has none.
        yield from heights if self._has_z else ()
