"""Components: sets of trajectory segments whose relative poses are initialized, and optimized in one factor graph.

The members of a component are its segments and, if it is known, the world frame.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

import numpy as np

from dgorl import _core, se2
from dgorl.estimate import TeamFormation
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.sensors.models import with_gyro_turn
from dgorl.estimator.sensors.odometry_faults import in_stall
from dgorl.estimator.store.segments import WORLD_KEY, Segment, SegmentKey, odometry
from dgorl.estimator.store.selection import pose_order, sample
from dgorl.estimator.store.tuning import STORE
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND, window_start
from dgorl.measurements import WORLD, RelativePose
from dgorl.runtime.deferred import Deferring, cached, deferrable
from dgorl.se2 import Array


class DeadReckonedPose(NamedTuple):
    """The ``pose`` (3,) of a robot relative to one that it has split from, and its ``tangent`` covariance (3, 3)."""

    reference: SegmentKey
    robot: SegmentKey
    pose: Array
    tangent: Array


@dataclass(frozen=True)
class Step:
    """The inputs of one checkpoint: measurements, trajectories and the time ``now``.

    For each trajectory segment that must be relocalized, ``valid_from`` gives the time from which its data is used.
    Only the search needs ``formation``, the result of stage 1, and the ``dead_reckoned`` poses of robots that have
    split.
    """

    view: MeasurementView
    segments: Mapping[SegmentKey, Segment]
    now: float
    valid_from: Mapping[SegmentKey, float] = field(default_factory=dict)
    formation: TeamFormation | None = None
    dead_reckoned: Sequence[DeadReckonedPose] = ()

    @classmethod
    def at(cls, view: MeasurementView, now: float) -> Step:
        """Return the step to ``now`` seconds with all segments of a view."""
        return cls(view, view.segments_by_key(), now)

    @property
    def low(self) -> float:
        """The start of the sliding window that is being optimized, in seconds."""
        return window_start(self.now - CHECKPOINT_INTERVAL, self.view.configuration.window)

    @property
    def boundary(self) -> float:
        """The start of the next sliding window, in seconds. Earlier poses are marginalized."""
        return window_start(self.now, self.view.configuration.window)

    @property
    def index(self) -> int:
        """The sequence number of this checkpoint."""
        return int(self.now // CHECKPOINT_INTERVAL)

    @property
    def seed(self) -> tuple[int, int]:
        """The random seed for this run of the optimization."""
        return self.view.configuration.seed, self.index % 2**31


class PoseSequence(NamedTuple):
    """The poses (K, 3) of one robot's consecutive keyframes, starting with keyframe number ``first``.

    They are in the frame that the robot shares with the robots that it is optimized with.
    """

    first: int
    poses: Array

    @property
    def last(self) -> int:
        """The newest keyframe."""
        return self.first + len(self.poses) - 1

    def at(self, keyframe: int) -> Array:
        """Return the pose (3,) at one of the sequence's keyframes."""
        return np.asarray(self.poses[keyframe - self.first])


@deferrable("relative", "information")
@dataclass(frozen=True)
class Prior(Deferring):
    """A marginalization prior on the poses of m robots at ``keyframe``, relative to the robot ``reference``.

    ``relative`` (m, 3) holds the relative poses at which the prior was linearized. ``information`` (3m, 3m) and
    ``gradient`` (3m,) define its quadratic cost in their right perturbations, in meters and radians.
    """

    keyframe: int
    reference: SegmentKey
    members: tuple[SegmentKey, ...]
    relative: Array
    information: Array
    gradient: Array


@dataclass(frozen=True)
class Component:
    """A group of trajectory segments whose relative poses are initialized and are optimized in one factor graph.

    The members are these segments in sorted order, followed by the world frame if it is known. ``sequences`` holds
    their poses, all in the component's own frame. ``priors`` summarize the marginalized past, and ``links`` are the
    relative poses measured within the sliding window.
    """

    sequences: Mapping[SegmentKey, PoseSequence]
    priors: tuple[Prior, ...] = ()
    links: tuple[Link, ...] = ()
    covariance: Array | None = None
    """The joint covariance (3n, 3n) of the newest poses, if the component has not changed since its optimization."""

    @cached
    def segments(self) -> tuple[SegmentKey, ...]:
        """The keys of the component's trajectory segments in sorted order, without the world frame."""
        return tuple(sorted(key for key in self.sequences if key != WORLD_KEY))

    @property
    def members(self) -> tuple[SegmentKey, ...]:
        """The segments, followed by the world frame if it is known."""
        return (*self.segments, WORLD_KEY) if self.has_world else self.segments

    @property
    def start(self) -> float:
        """The time of the oldest pose of this component, in seconds."""
        return min(self.sequences[key].first for key in self.segments) / KEYFRAMES_PER_SECOND

    @property
    def has_world(self) -> bool:
        """Whether known initial poses tie this component to the world frame."""
        return WORLD_KEY in self.sequences


class Link(NamedTuple):
    """A known or measured relative pose of two robots, with the trajectory segment and the timestamp of each."""

    pose: RelativePose
    reference: SegmentKey
    robot: SegmentKey
    stamp_reference: float
    stamp_robot: float


WORLD_POSES = PoseSequence(0, np.zeros((1, 3)))


def extend(component: Component, segments: Mapping[SegmentKey, Segment], limit: float) -> Component:
    """Extend a component's trajectories by odometry to ``limit`` seconds, and drop those not in ``segments``."""
    sequences = {key: sequence for key, sequence in component.sequences.items() if key == WORLD_KEY or key in segments}
    grown = {}
    for key, sequence in sequences.items():
        if key != WORLD_KEY and (newest := segments[key].core.newest(limit)) > sequence.last:
            grown[key] = sequence.last, newest
    if grown:
        delta, _ = odometry([segments[key] for key in grown], *zip(*grown.values(), strict=True))
        for key, (last, newest) in grown.items():
            sequence, steps, delta = sequences[key], delta[: newest - last], delta[newest - last :]
            more = _core.chain(sequence.poses[-1], steps)
            sequences[key] = PoseSequence(sequence.first, np.concatenate([sequence.poses, more[1:]]))
    return replace(component, sequences=sequences, links=(), covariance=None)


def single_component(segment: Segment, low: float, limit: float) -> Component:
    """Return a group that holds only one robot's trajectory, dead-reckoned from ``low`` to ``limit`` seconds.

    Its first pose is the origin.
    """
    core = segment.core
    first, last = core.first, core.newest(limit)
    if low > -np.inf:
        first = min(max(first, int(np.floor(low * KEYFRAMES_PER_SECOND))), last)
    delta, _ = odometry([segment], [first], [last])
    return Component({segment.key: PoseSequence(first, _core.chain(np.zeros(3), delta))})


def find_links(view: MeasurementView, segments: Mapping[SegmentKey, Segment], low: float, limit: float) -> list[Link]:
    """Return the pose constraints between ``low`` and ``limit`` seconds: known initial poses and measured relative
    poses.

    A constraint is left out unless its robots have odometry at its timestamp. So are poses in a discarded world frame.
    """
    found = []
    is_recent = view.poses and view.poses[-1].stamp + STORE.start_delay_s >= low
    poses = sample(view.poses, pose_order, 1) if is_recent else ()
    valid = (pose for pose in poses if pose.reference != WORLD or pose.stamp >= view.sensors.world_replaced_at)
    for pose in (*valid, *view.places):
        placed = view.place(pose) if pose.stamp + STORE.start_delay_s >= low else None
        if placed is None:
            continue
        link = Link(pose, *placed)
        for key, stamp in ((link.reference, link.stamp_reference), (link.robot, link.stamp_robot)):
            if key != WORLD_KEY and (
                key not in segments or not low <= stamp <= segments[key].core.covered_until(limit)
            ):
                break
        else:
            found.append(link)
    return found


def reaches_back_to(component: Component, key: SegmentKey, stamp: float) -> bool:
    """Return whether the estimated poses of the trajectory segment ``key`` reach back to ``stamp`` seconds."""
    return key == WORLD_KEY or component.sequences[key].first <= int(np.floor(stamp * KEYFRAMES_PER_SECOND))


def pose_at(component: Component, key: SegmentKey, stamp: float, segments: Mapping[SegmentKey, Segment]) -> Array:
    """Return the estimated pose (3,) on the trajectory segment ``key`` at ``stamp`` seconds, in its group's frame."""
    sequence = component.sequences[key]
    if key == WORLD_KEY:
        return np.zeros(3)
    keyframe, offset = locate(segments[key], stamp)
    return se2.compose(sequence.poses[keyframe - sequence.first], offset)


def locate(segment: Segment, stamp: float) -> tuple[int, Array]:
    """Return the keyframe that precedes ``stamp``, and the pose (3,) at ``stamp`` relative to that keyframe."""
    keyframe, offset = segment.core.locate(stamp)
    if segment.is_stalled(stamp):
        return keyframe, np.array(in_stall(offset, has_gyro=segment.core.senses_turn(stamp)))
    if segment.calibration is not None:  # Relative poses refer to the body frame, so the lever arm does not apply.
        since, calibration = stamp - keyframe / KEYFRAMES_PER_SECOND, np.append(segment.calibration[:-2], (0.0, 0.0))
        if segment.core.uses_gyro(stamp):
            calibration = with_gyro_turn(calibration)
        offset = _core.apply_calibration([offset], [since], [segment.core.twist(stamp)], [0], [calibration])[0]
    return keyframe, offset


Group = tuple[SegmentKey, ...]
"""The segment keys of a component, including the world if it is a member."""


def restrict(component: Component, keys: Iterable[SegmentKey]) -> Component:
    """Restrict a component to the segments in ``keys``.

    Priors that involve others are dropped, not marginalized.
    """
    keys = set(keys)
    priors = tuple(p for p in component.priors if {p.reference, *p.members} <= keys)
    return Component({key: s for key, s in component.sequences.items() if key in keys}, priors)


def links_within(component: Component, found: Iterable[Link]) -> tuple[Link, ...]:
    """Return those known or measured relative poses for which a component has both robots' poses at that time."""
    return tuple(
        link
        for link in found
        if {link.reference, link.robot} <= component.sequences.keys()
        and reaches_back_to(component, link.reference, link.stamp_reference)
        and reaches_back_to(component, link.robot, link.stamp_robot)
    )


def with_links(step: Step, component: Component) -> Component:
    """Return a component with all known or measured relative poses between them attached."""
    return replace(
        component, links=links_within(component, find_links(step.view, step.segments, component.start, step.now))
    )


def nearest_segments(component: Component, keys: Sequence[SegmentKey]) -> Sequence[SegmentKey]:
    """Select the trajectory segments ``keys`` and those of the robots nearest to ``keys[0]``.

    The result begins with ``keys`` and has at most ``GRAPH.max_part_segments`` entries.
    """
    x, y, _ = component.sequences[keys[0]].poses[-1]
    distance = {key: float(np.hypot(*(s.poses[-1, :2] - (x, y)))) for key, s in component.sequences.items()}
    return sorted(component.segments, key=lambda key: (key not in keys, distance[key], key))[: GRAPH.max_part_segments]
