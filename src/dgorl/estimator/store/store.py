"""The store of accepted measurements: trajectory segments, and the measurements between robots.

The store behaves like a set. Neither the order of arrival nor duplicates have any effect on its content.
"""

import bisect
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache, partial
from itertools import chain, filterfalse, starmap
from math import inf, nextafter
from operator import attrgetter
from types import MappingProxyType
from typing import TYPE_CHECKING, Any

import numpy as np

from dgorl import _core
from dgorl.body_settings import declared_type
from dgorl.configuration import Configuration, Motion
from dgorl.estimator.sensors.gyro import build_context
from dgorl.estimator.sensors.odometry import motion_settings
from dgorl.estimator.store.absences import Absences
from dgorl.estimator.store.fixes import Fixes
from dgorl.estimator.store.gyro import GyroRecord, StoredData
from dgorl.estimator.store.mirrors import Mirrors
from dgorl.estimator.store.pending import Batch, PendingQueue
from dgorl.estimator.store.segments import SegmentKey, Trajectory, motion_values
from dgorl.estimator.store.selection import UNREPORTED, ScalarMeasurement
from dgorl.estimator.store.tables import Table
from dgorl.estimator.store.tags import explain_unused, find_beacon_times, find_named_antennas, sight_tag
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND, MAX_ODOMETRY_GAP_S
from dgorl.measurements import (
    BODY_ORIGIN,
    WORLD,
    Bearing,
    Displacement,
    Fix,
    Height,
    Measurement,
    Movement,
    Odometry,
    RelativePose,
    YawRate,
    known_at,
)
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.height_offsets import stated_sigma
from dgorl.sensing.kinds import BY_CLASS, KINDS, OPTIONAL, Kind
from dgorl.sensing.radio import antennas_of, needs_origin

if TYPE_CHECKING:  # These modules are loaded only if there are heights or beacons.
    from dgorl.estimator.store.beacons import Beacons
    from dgorl.estimator.store.heights import Heights


ORIGIN_INDEX = 255
"""The index by which the core knows the antenna ``BODY_ORIGIN``."""


class MeasurementStore:
    """Accepts measurements and keeps them as trajectory segments and tables.

    ``rejected`` counts the rejected measurements by reason. ``named`` maps each robot that occurs in a scalar
    measurement or a relative pose to the first and last time of its scalar measurements. ``driven`` maps each robot
    with odometry to the first and last time of that odometry. Both are in seconds and are never pruned.
    """

    def __init__(self, configuration: Configuration) -> None:
        self.configuration = configuration
        self.rejected: Counter[str] = Counter()
        self.trajectories: dict[str, Trajectory] = {}
        self.tables = {
            kind.name: Table(kind, kind.sensor(configuration).thinning, kind.link_model(configuration))
            for kind in KINDS
        }
        self.mirrors = Mirrors(configuration, self.tables["bearing"])
        self.poses: list[RelativePose] = []
        self.heights: dict[str, Heights] = {}
        self.fixes: dict[str, Fixes] = {}
        self.absences: defaultdict[str, Absences] = defaultdict(Absences)
        self.numbers: dict[SegmentKey, int] = {}
        self.named: dict[str, tuple[float, float]] = {}
        self.driven: dict[str, tuple[float, float]] = {}
        self._cores: dict[str, _core.Trajectory] = {}
        self.covariance_since: dict[str, float] = {}
        """For each robot, the start of its first odometry that states a covariance."""
        self._gyros: dict[str, GyroRecord] = {}
        self._tags = configuration.tags
        self._beacons: Beacons | None = None
        if configuration.beacons:
            from dgorl.estimator.store import beacons

            self._beacons = beacons.Beacons(configuration.beacons)
        self.pending = PendingQueue(configuration.history, self.rejected)
        self.last_accepted: Sequence[Measurement] = ()
        """The measurements that the last call of ``accept`` accepted."""
        self.view = MeasurementView(
            given=configuration,
            configuration=configuration,
            motion=motion_values(configuration.motion),
            mounted=cache(partial(antennas_of, configuration)),
            trajectories=MappingProxyType(self.trajectories),
            numbers=MappingProxyType(self.numbers),
            tables=MappingProxyType(self.tables),
            poses=self.poses,
            heights=MappingProxyType(self.heights),
            fixes=MappingProxyType(self.fixes),
            absences=MappingProxyType(self.absences),
            beacons=self._beacons,
            named=MappingProxyType(self.named),
            driven=MappingProxyType(self.driven),
            covariance_since=MappingProxyType(self.covariance_since),
            rejected=MappingProxyType(self.rejected),
        )
        """Read access to the measurements, with the configured sensor models."""

    def add(self, measurement: Measurement) -> None:
        """Queue a local or received measurement. Measurements may arrive in any order, and duplicates are harmless."""
        self.pending.extend((measurement,))

    def extend(self, measurements: Iterable[Measurement]) -> None:
        """Queue several measurements, as :meth:`add` does."""
        self.pending.extend(measurements)

    def accept(self, now: float, checkpoint_due: bool) -> float:
        """Accept the measurements that are available at ``now``, and return the earliest time that changed.

        Times are in seconds, and the result is infinity if nothing changed. Measurements older than the setting
        ``history`` are rejected. Those that are more than 10 s late usually wait until a checkpoint is due
        (``checkpoint_due``).
        """
        late, fresh = self.pending.ready(now, checkpoint_due, self._select_new)
        self.last_accepted = list(chain(*late.values(), *fresh.values()))
        bearings = [*late.get(Bearing, ()), *fresh.get(Bearing, ())]
        odometry = chain.from_iterable(
            each.get(kind, ()) for each in (late, fresh) for kind in (Odometry, Displacement)
        )
        revised = self.mirrors.observe(bearings, odometry, now - self.configuration.history)
        changed = self._take(late)
        self.pending.note_rewind(checkpoint_due, changed < inf)
        return min(revised, changed, self._take(fresh))

    def stay_until(self, now: float) -> bool:
        """Let the robots that are switched off stand until ``now`` seconds, and return whether any does."""
        if not self.configuration.motion.stays_when_off:
            return False
        standing = [core for core in self._cores.values() if core.stay_until(now)]
        return bool(standing)

    def assume_parked(self, robot: str, epoch: int, seen_until: float, stamp: float) -> None:
        """Let a robot be switched off at rest before ``stamp`` seconds. Its real odometry ended at ``seen_until``."""
        start = stamp - CHECKPOINT_INTERVAL - self.configuration.motion.lag
        self._take({Odometry: [Odometry(robot, start, start + 1.0, 0.0, 0.0, epoch)]})
        self.absences[robot].assumed_until = stamp
        self.absences[robot].seen_until = seen_until

    def forget(self, before: float) -> None:
        """Drop everything older than ``before`` seconds, which must be a multiple of the keyframe interval."""
        self.poses[:] = [pose for pose in self.poses if pose.stamp >= before or self._is_still_needed(pose, before)]
        for trajectory in self.trajectories.values():
            trajectory.forget(int(np.floor(before * KEYFRAMES_PER_SECOND)))
        for heights in self.heights.values():
            heights.forget(before)
        for fixes in self.fixes.values():
            fixes.keep(before, inf)
        for absences in self.absences.values():
            absences.forget(before)
        for gyro in self._gyros.values():
            gyro.forget(before)
        for table in self.tables.values():
            table.keep(before, inf)
        if self._beacons:
            self._beacons.forget(before)

    def rewind(self, since: float) -> None:
        """Drop all measurements after ``since`` seconds as if they had never arrived. They may be added again.

        If thinning is enabled, ``since`` must lie on a bin boundary, because thinned measurements cannot be restored.
        """
        self.poses[:] = [pose for pose in self.poses if pose.stamp <= since]
        self.pending.forget_after(since)
        self.last_accepted = ()
        for heights in self.heights.values():
            heights.rewind(since)
        for fixes in self.fixes.values():
            fixes.keep(-inf, since)
        for gyro in self._gyros.values():
            gyro.rewind(since)
        for trajectory in self.trajectories.values():
            trajectory.rewind(since)
            if trajectory.robot in self.heights:
                trajectory.fly_from(self.heights[trajectory.robot].began)
            self._number_segments(trajectory)
        for robot in [robot for robot, each in self.trajectories.items() if not each.segments]:
            del self.trajectories[robot]
        before = self._cores
        self._cores = {robot: trajectory.core for robot, trajectory in self.trajectories.items()}
        if self._beacons:
            self._beacons.rewind(since)
            driven = [each.core.spans for each in self.trajectories.values() if not each.beacon]
            ranges = self.tables["range"].core.tuples(-inf, since) if self._tags else ()
            ranged = find_beacon_times(ranges, self._tags, self.configuration.beacons)
            self._extend_trajectories(self._beacons.cover(np.concatenate([np.zeros((0, 2)), *driven])))
            self._extend_trajectories(self._beacons.cover(ranged, of_tags=True))
        for table in self.tables.values():
            table.keep(-inf, since)
            for robot in before:
                table.core.clear_segments(robot, -inf)
            table.core.assign_segments(self._cores)
        self._mark_gyro_rests()

    def _number_segments(self, trajectory: Trajectory) -> None:
        for segment in trajectory.segments:
            segment.core.number = self.numbers.setdefault(segment.key, len(self.numbers))

    def _is_still_needed(self, pose: RelativePose, before: float) -> bool:
        """Return whether a pose must be kept although it is older than ``before``.

        This holds for a known initial pose whose trajectory segment has not begun, or begins at or after ``before``.
        """
        ends = self.view.place(pose) if pose.prior else None
        return pose.prior and (ends is None or max(ends[2:]) >= before)

    def _select_new(self, of_class: type, measured: list[Any]) -> list[Any]:
        """Return those of some time-ordered measurements of one class that were not accepted before.

        Subsampled measurements and numbered two-way ranges always count as new, because the tables deduplicate them.
        """
        if (kind := BY_CLASS.get(of_class)) is not None:
            table = self.tables[kind.name]
            author = attrgetter(kind.fields[kind.author])
            return [
                m
                for m in measured
                if m.stamp > table.newest_of.get(author(m), -inf)
                or not any(map(table.has, self._correct(kind, self._calibrate(kind, [m]))))
            ]
        if issubclass(of_class, Movement):
            ends = self.driven
            return [m for m in measured if (m.robot in ends and m.end > ends[m.robot][1]) or not self._has(m)]
        return list(filterfalse(self._has, measured))

    def _has(self, m: Measurement) -> bool:
        """Return whether a measurement that no table holds was accepted before."""
        if isinstance(m, RelativePose):
            index = bisect.bisect_left(self.poses, _pose_order(m), key=_pose_order)
            return self.poses[index : index + 1] == [m]
        if isinstance(m, Movement | YawRate) and m.robot in self._gyros:
            return self._gyros[m.robot].has(m)
        if isinstance(m, Fix):
            return m.robot in self.fixes and self.fixes[m.robot].has(m)
        if isinstance(m, Height):
            return m.robot in self.heights and self.heights[m.robot].has(m)
        return isinstance(m, Movement) and m.robot in self.trajectories and self.trajectories[m.robot].has(m)

    def _calibrate(self, kind: Kind, measured: Iterable[Measurement]) -> Iterator[ScalarMeasurement]:
        """Yield measurements of one kind with their configured calibration applied, skipping unknown antennas."""
        values = kind.values
        calibrated = kind.calibrated
        padding = (None,) * (len(OPTIONAL) - len(kind.optional))
        for m in measured:
            first, second, stamp, _, _, exchange, one, other, nlos = values(m) + padding
            value, sigma = calibrated(m, self.configuration)
            a = b = 0
            if one == other == BODY_ORIGIN:
                a = b = ORIGIN_INDEX if needs_origin(self.configuration, first, second) else 0
            elif one or other:
                try:
                    a = list(self.view.mounted(first)).index(one or "")
                    b = list(self.view.mounted(second)).index(other or "")
                except ValueError:
                    continue
            reported = UNREPORTED if nlos is None else nlos
            yield ScalarMeasurement(stamp, first, second, value, sigma, a, b, reported, exchange)

    def _correct(self, kind: Kind, scalars: Iterable[ScalarMeasurement]) -> Iterable[ScalarMeasurement]:
        """Return calibrated measurements as their table holds them."""
        return filter(None, map(self.mirrors.correct, scalars)) if kind.measurement is Bearing else scalars

    def _take(self, fresh: Batch) -> float:
        """Store new measurements, and return the earliest time in seconds that changed."""
        if not fresh:
            return inf
        by_class = defaultdict(list, fresh)
        if self._tags:
            self._add_sightings(by_class)
        odometry = _by_robot(by_class[Odometry] + by_class[Displacement])
        earliest_change = list(starmap(self._take_heights, _by_robot(by_class[Height]).items()))
        earliest_change.append(self._take_odometry(odometry, _by_robot(by_class[YawRate])))
        earliest_change += [self._take_scalars(kind, rows) for kind in KINDS if (rows := by_class[kind.measurement])]
        # The gyro checks consult the ranges and the peers' motion, so they come last.
        raw = [known_at(m) for kind in (Odometry, Displacement, YawRate) for m in by_class[kind]] if self._gyros else ()
        team_changed = min([*earliest_change, *raw])
        earliest_change += [self._fuse(robot, team_changed) for robot in sorted(self._gyros)]
        earliest_change += starmap(self._take_fixes, _by_robot(by_class[Fix]).items())
        for pose in by_class[RelativePose]:
            bisect.insort(self.poses, pose, key=_pose_order)
            earliest_change.append(pose.stamp)
            for robot in {pose.reference, pose.robot} - {WORLD}:
                self.named.setdefault(robot, (inf, -inf))
        for table in self.tables.values():
            table.core.assign_segments(self._cores)
        self._mark_gyro_rests()
        return min(earliest_change)

    def can_have_fixes(self, name: str) -> bool:
        """Return whether a name is that of a robot, and not of a tag or a beacon."""
        return name not in self._tags and name not in self.configuration.beacons

    def _take_fixes(self, robot: str, fixes: Sequence[Fix]) -> float:
        if self.can_have_fixes(robot):
            return self.fixes.setdefault(robot, Fixes()).add(fixes)
        self.rejected[f"fixes of {robot}, which is a tag or a beacon"] += len(fixes)
        return inf

    def _add_sightings(self, by_class: dict[type, list[Any]]) -> None:
        """Add the range and the bearing of each relative pose of a tag to the lists of their classes."""
        tags = self._tags
        sightings = list[Any]()
        for pose in (m for m in by_class[RelativePose] if m.robot in tags or m.reference in tags):
            if isinstance(found := sight_tag(pose, tags, self.configuration.beacons), str):
                self.rejected[found] += 1
            else:
                sightings.append(found)
        for new in zip(*sightings, strict=True):
            by_class[type(new[0])] = sorted([*by_class[type(new[0])], *new], key=_STAMP)

    def _mark_gyro_rests(self) -> None:
        """Tell the segments until when their gyro's bias was unknown. Gyro-aided odometry counts as corrected."""
        for robot, gyro in self._gyros.items():
            for segment in self.trajectories[robot].segments if robot in self.trajectories else ():
                segment.core.rested_at = gyro.state.rested_at

    def _take_scalars(self, kind: Kind, measured: Sequence[Measurement]) -> float:
        scalars = list(self._calibrate(kind, measured))
        if len(scalars) < len(measured):
            self.rejected["of an antenna that `antennas` does not name"] += len(measured) - len(scalars)
        # Unlike ``zip(*scalars)``, this makes no object per measurement, which would start the garbage collector.
        for get in (attrgetter("a", "stamp"), attrgetter("b", "stamp")):
            first = dict(map(get, reversed(scalars)))  # They are in time order, and a dictionary keeps the last value.
            for robot, last in dict(map(get, scalars)).items():
                _widen(self.named, robot, first[robot], last)
        changed = self.tables[kind.name].add(list(self._correct(kind, scalars)))
        beacons = self.configuration.beacons
        if self._tags:
            self.rejected.update(explain_unused(kind.name, scalars, self._tags, beacons))
            if kind.name == "range":
                named = find_named_antennas(scalars, self._tags, beacons)
                changed = min([changed, *starmap(self.tables["bearing"].name_antenna, named)])
            if self._beacons and kind.name == "range":  # Beacons can locate a tag without any robot.
                covering = self._beacons.cover(find_beacon_times(scalars, self._tags, beacons), of_tags=True)
                changed = min(changed, self._extend_trajectories(covering))
        return changed

    def _take_odometry(self, odometry: dict[str, list[Movement]], yaw_rates: Mapping[str, list[YawRate]]) -> float:
        for robot in sorted(odometry.keys() & self.configuration.beacons.keys()):
            self.rejected[f"odometry of {robot}, a beacon"] += len(odometry.pop(robot))
        for robot in sorted(odometry.keys() & self._tags):
            self.rejected[f"odometry of {robot}, whose odometry type is `none`"] += len(odometry.pop(robot))
        for robot, rows in odometry.items():
            _widen(self.driven, robot, min(map(_START, rows)), max(map(_END, rows)))
            with_covariance = (m for m in rows if isinstance(m, Displacement) and m.covariance and not m.gyro_aided)
            stated = [m.start for m in with_covariance if m.end - m.start <= _core.OUTAGE_S]
            if stated and self.configuration.motion.stated_covariance:
                self.covariance_since[robot] = min(self.covariance_since.get(robot, inf), *stated)
        if self._beacons:
            spans = [(m.start, m.end) for rows in odometry.values() for m in rows]
            odometry |= self._beacons.cover(np.array(spans).reshape(-1, 2))
        with_gyro = (yaw_rates.keys() | (odometry.keys() & self._gyros.keys())) - self.configuration.beacons.keys()
        for robot in with_gyro - self._tags:
            if robot not in self._gyros:
                self._gyros[robot] = GyroRecord(build_context(self.configuration, robot, self._team_data))
                self._gyros[robot].add(
                    self.trajectories[robot].measurements() if robot in self.trajectories else (), ()
                )
                self._gyros[robot].revise(inf)
            self._gyros[robot].add(odometry.pop(robot, []), yaw_rates.get(robot, ()))
        return self._extend_trajectories(odometry)

    def _team_data(self) -> StoredData:
        return StoredData(self.configuration, self.tables["range"].core.tuples, self.trajectories, self._gyros)

    def sensor_faults(self) -> list[SensorFault]:
        """Return what the checks of the robots' gyros and bearings have found."""
        gyros = [fault for robot, gyro in sorted(self._gyros.items()) for fault in gyro.state.faults(robot)]
        return [*gyros, *self.mirrors.faults()]

    def _fuse(self, robot: str, team_changed: float) -> float:
        """Extend or revise the trajectory of a robot with a gyro. Return the earliest time that changed."""
        since, fused = self._gyros[robot].revise(team_changed)
        if since == inf:
            return self._extend_trajectories({robot: fused} if fused else {})
        self.trajectories[robot].replace(since, fused)
        return self._note_change(robot, fused, -inf)

    def _take_heights(self, robot: str, measured: Sequence[Height]) -> float:
        from dgorl.estimator.store.heights import Heights

        if robot not in self.heights:  # Without an offset, nothing could correct a step that was real.
            self.heights[robot] = Heights(robot, removes_steps=stated_sigma(self.configuration, robot) != 0.0)
        changed = self.heights[robot].add(measured)
        began = self.heights[robot].began
        if robot in self.trajectories and self.trajectories[robot].fly_from(began):
            self._reattach(robot, -inf)
            return min(changed, began - MAX_ODOMETRY_GAP_S)
        return changed

    def _extend_trajectories(self, odometry: Mapping[str, Sequence[Odometry | Displacement]]) -> float:
        """Add odometry to each robot's trajectory, and return the earliest time in seconds that changed."""
        earliest_change = inf
        for robot in sorted(odometry):
            if robot not in self.trajectories:
                beacon = robot in self.configuration.beacons
                motion = Motion() if beacon else motion_settings(self.configuration, robot)
                is_gyro_aided = declared_type(self.configuration, robot) == "gyro_aided"
                self.trajectories[robot] = Trajectory(robot, motion, beacon, is_gyro_aided=is_gyro_aided)
                self._cores[robot] = self.trajectories[robot].core
                if robot in self.heights:
                    self.trajectories[robot].fly_from(self.heights[robot].began)
            rebuilt_since = self.trajectories[robot].add(odometry[robot])
            earliest_change = min(earliest_change, self._note_change(robot, odometry[robot], rebuilt_since))
        return earliest_change

    def _reattach(self, robot: str, rebuilt_since: float) -> None:
        trajectory = self.trajectories[robot]
        if trajectory.jumps:
            self.rejected[f"odometry of {robot} faster than the limits"] = trajectory.jumps
        elif robot in self.heights:
            self.rejected.pop(f"odometry of {robot} faster than the limits", None)
        if rebuilt_since < inf:
            self._number_segments(trajectory)
            for table in self.tables.values():
                table.core.clear_segments(robot, rebuilt_since)

    def _note_change(self, robot: str, odometry: Sequence[Movement], rebuilt_since: float) -> float:
        """Reattach measurements to a robot's trajectory segments from ``rebuilt_since`` on, after new odometry.

        Returns the earliest time in seconds from which estimates may change.
        """
        trajectory = self.trajectories[robot]
        self._reattach(robot, rebuilt_since)
        # Odometry changes the state just after its start, unless it begins a segment.
        start = min(map(_START, odometry)) + self.configuration.motion.lag
        return start if start in map(_BEGIN, trajectory.cores) else nextafter(start, inf)


_START, _END, _STAMP, _BEGIN = map(attrgetter, ("start", "end", "stamp", "begin"))


def _by_robot(measured: Iterable[Any]) -> dict[str, list[Any]]:
    found = defaultdict(list)
    for m in measured:
        found[m.robot].append(m)
    return found


def _widen(spans: dict[str, tuple[float, float]], robot: str, start: float, end: float) -> None:
    first, last = spans.get(robot, (start, end))
    spans[robot] = (start if start < first else first), (end if end > last else last)


def _pose_order(pose: RelativePose) -> tuple[object, ...]:
    return (pose.stamp, pose.reference, pose.robot, pose.x, pose.y, pose.theta, *pose.covariance, pose.prior)
