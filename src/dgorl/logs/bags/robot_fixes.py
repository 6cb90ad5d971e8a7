"""Collects one robot's fixes from a bag, including those that an operator has set."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any

from dgorl.configuration import Configuration
from dgorl.errors import MeasurementError
from dgorl.logs.bags.bag import Bag
from dgorl.logs.bags.fix_messages import FixReader, open_fix_reader
from dgorl.logs.bags.harvest import require_topic
from dgorl.logs.bags.initial_poses import InitialPoseReader
from dgorl.logs.bags.mapping import BagMap
from dgorl.logs.bags.robot_motion import Account, Stream, whole_messages
from dgorl.logs.bags.stamps import seconds
from dgorl.logs.bags.tf_fixes import TWO_PUBLISHERS, TfFixReader
from dgorl.logs.bags.tf_publishers import LEAST_INTRUSIONS, MEMORY_S
from dgorl.logs.bags.transforms import TransformTree
from dgorl.measurements import Fix, Movement, known_at
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.fixes import TOO_FAR, FarFixError, are_outliers, project_gnss
from dgorl.sensing.held_fix import STARTUP_S, FixRepeater


class RobotFixes:
    """Receives the messages of a robot's ``fix`` through ``stream``. Raises LogError if that does not fit the bag.

    With ``has_odometry_clock``, the stream's own delays say nothing about its clock, and it must be read only once.
    """

    def __init__(self, bag: Bag, bag_map: BagMap, name: str, tree: TransformTree, account: Account) -> None:
        source = bag_map.robots[name].fix
        assert source is not None
        self._key = f"robots.{name}.fix"
        require_topic(bag, bag_map, self._key, source.topic)
        self.source = source
        self._map = bag_map
        self._skipped = account.skipped
        self._faults = account.faults
        self._time_offset = bag_map.robots[name].time_offset
        kind = bag.topics[source.topic].type
        self._reader = reader = open_fix_reader(bag_map, name, kind, tree, account.skipped)
        self.has_odometry_clock = source.is_latched or isinstance(reader, TfFixReader)
        whole = whole_messages(bag, source.topic)

        def select(message: Any, publisher: str) -> list[tuple[int, Any]]:
            return reader.select(message) if isinstance(reader, TfFixReader) else whole(message, publisher)

        self.stream = Stream(f"the fixes of {name} ({source.topic})", source.topic, name, select, self._take)
        self._fixes: list[Fix] = []

    def fixes(self, odometry: Sequence[Movement], configuration: Configuration, poses: Sequence[Fix]) -> list[Fix]:
        """Return the fixes in the world frame. Raises LogError.

        A held fix is repeated until the robot moves, or until the next of the operator's ``poses``.
        """
        if isinstance(self._reader, FixReader) and (problem := self._reader.missing_mounting):
            raise self._map.error(self._key, problem)
        if isinstance(self._reader, TfFixReader) and not self._reader.has_pose:
            raise self._map.error(self._key, self._reader.missing_link)
        fixes = _without_early(self._fixes, odometry, self.source.topic, self._skipped)
        if self._reader.is_gnss:
            try:
                fixes = self._project(fixes, configuration)
            except MeasurementError as error:
                raise self._map.error(self._key, f"{error}; a bag takes that setting from --config") from error
        return [*fixes, *_repeat([*poses, *fixes], odometry)] if self.source.is_held else fixes

    def _project(self, fixes: Sequence[Fix], configuration: Configuration) -> list[Fix]:
        """Return GNSS fixes in the world frame, without the outliers. Raises MeasurementError."""
        projected = []
        errors = []
        for fix in fixes:
            try:
                projected.append(project_gnss(fix, configuration))
            except FarFixError as error:
                errors.append(error)
        if not are_outliers(len(errors), len(fixes)):
            raise errors[0]
        if errors:
            self._skipped[f"{TOO_FAR} on {self.source.topic}"] += len(errors)
        return projected

    def _take(self, message: Any, stamp: int) -> None:
        fix = self._reader.read(message, seconds(stamp) + self._time_offset)
        if isinstance(self._reader, TfFixReader) and (fault := self._reader.fault) and fault not in self._faults:
            self._report_conflict(fault)
        if fix is not None:
            self._fixes.append(fix)

    def _report_conflict(self, fault: SensorFault) -> None:
        """Report a second publisher, and take back the fixes of the time that it may have taken to notice it."""
        self._faults.append(fault)
        while self._fixes and self._fixes[-1].stamp > fault.since - LEAST_INTRUSIONS * MEMORY_S:
            self._fixes.pop()
            self._skipped[f"{TWO_PUBLISHERS} on {self.source.topic}"] += 1


class OperatorPoses:
    """Receives the messages of a robot's ``initial_pose`` through ``streams``, which use the recording times.

    A bag lacks that topic if nobody has set a pose. Raises LogError if the topic does not fit the topic map.
    """

    def __init__(self, bag: Bag, bag_map: BagMap, name: str, account: Account) -> None:
        source = bag_map.robots[name].initial_pose
        assert source is not None
        self.streams: list[Stream] = []
        self._topic = topic = source.topic
        self._skipped = account.skipped
        self._poses: list[Fix] = []
        if topic not in bag.topics:
            account.notes.append(f"No operator has set the pose of {name}: the bag lacks {topic}.")
            return
        for other, robot in bag_map.robots.items():
            if other != name and robot.initial_pose and robot.initial_pose.topic == topic:
                what = f"{topic} also sets the pose of {other}; give each robot its own topic"
                raise bag_map.error(f"robots.{name}.initial_pose", what)
        self._reader = InitialPoseReader(bag_map, name, bag.topics[topic].type, account.skipped)
        whole = whole_messages(bag, topic)
        self.streams.append(Stream(f"the operator's poses of {name} ({topic})", topic, name, whole, self._take))

    def poses(self, odometry: Sequence[Movement]) -> list[Fix]:
        """Return the poses that the robot's odometry can continue."""
        return _without_early(self._poses, odometry, self._topic, self._skipped)

    def _take(self, message: Any, stamp: int) -> None:
        if pose := self._reader.read(message, stamp):
            self._poses.append(pose)


def _without_early(fixes: Sequence[Fix], odometry: Sequence[Movement], topic: str, skipped: Counter[str]) -> list[Fix]:
    kept = [fix for fix in fixes if odometry and fix.stamp >= odometry[0].start - STARTUP_S]
    if early := len(fixes) - len(kept):
        skipped[f"fix from before the odometry on {topic}"] += early
    return kept


def _repeat(fixes: Sequence[Fix], odometry: Sequence[Movement]) -> Iterator[Fix]:
    repeater = FixRepeater()
    rows: list[Fix | Movement] = [*fixes, *odometry]
    for m in sorted(rows, key=known_at):
        if isinstance(m, Fix) and m.by_operator:
            repeater.release(m.stamp)
        elif isinstance(m, Fix):
            repeater.hold(m)
        elif repeated := repeater.follow(m):
            yield repeated
