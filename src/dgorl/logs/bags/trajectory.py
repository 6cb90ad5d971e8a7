"""Collects the 3D poses and twists of one source, from a bag or a live topic, and converts them to the plane."""

import cmath
from array import array
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, replace
from math import nan

import numpy as np
from numpy.typing import NDArray

from dgorl import se2
from dgorl.io.dates import date_suffix
from dgorl.logs.bags import axes
from dgorl.logs.bags.mapping import PoseSource
from dgorl.logs.bags.pose_messages import PoseSample
from dgorl.logs.bags.stamps import seconds
from dgorl.logs.bags.transforms import TransformTree, rotations_of
from dgorl.se2 import Array
from dgorl.sensing.forms import Defect, Form
from dgorl.sensing.steps import THINNED_S, Sample, Source

_POSITION, _QUATERNION, _LINEAR, _ANGULAR = slice(0, 3), slice(3, 7), slice(7, 10), slice(10, 13)
_VARIANCE, _RESETS, _Z_RESETS, _DELTA_Z, _COLUMNS = 13, 14, 15, 16, 17
_NO_POSE, _NO_TWIST = (nan,) * 7, (nan,) * 6
_ZIGZAG_M, _MOST_PUBLISHERS = 0.02, 8
"""Up to this many interleaved publishers are detected, if their poses differ by more than this many meters."""

Stamps = NDArray[np.int64]


class TrajectoryError(ValueError):
    """The recorded poses cannot be interpreted. The message gives the cause and the topic map key that fixes it."""


@dataclass(frozen=True)
class Geometry:
    """How the poses and twists of a source relate to the robot's base and to the ground plane.

    ``lever_arm`` is the position of the reported frame on the robot, as x + iy in meters. ``source`` includes what was
    inferred, and ``notes`` tell the user about it. ``defect`` says why the poses cannot be used, if they cannot.
    """

    source: PoseSource
    body: axes.Body
    projection: axes.Projection
    lever_arm: complex
    notes: tuple[str, ...]
    defect: Defect | None = None

    def stream_source(self, robot: str, *, has_jitter: bool) -> Source:
        """Return the settings with which to turn the samples into odometry."""
        form = Form.TWISTS if self.source.v is not None else self.source.use
        return Source(robot, Form(form or Form.POSES), form is not None, self.lever_arm, has_jitter, self.defect)

    def samples(self, stamps: Stamps, rows: Array) -> Iterator[Sample]:
        """Yield the rows of a :class:`Trajectory` in the plane. The identity pose stays the origin."""
        origin = self.projection.planar_poses(np.zeros((1, 3)), np.eye(3)[None])
        poses = se2.between(origin, self._planar(rows)) if origin.any() else self._planar(rows)
        forward, up, linear = self.body.forward, self.body.up, rows[:, _LINEAR]
        twists = np.column_stack([linear @ forward, linear @ np.cross(up, forward), rows[:, _ANGULAR] @ up])
        twists = twists if self.source.v is None else rows[:, [_LINEAR.start, _ANGULAR.stop - 1]] * (1.0, up.sum())
        for stamp, pose, twist, row in zip(stamps.tolist(), poses, twists, rows, strict=True):
            at, rates = pose.tolist(), twist.tolist()
            is_posed, has_twist = at[0] == at[0], sum(map(abs, rates)) < 1e6
            yield Sample(
                seconds(stamp),
                at if is_posed else None,
                rates if has_twist else None,
                *row[_VARIANCE:_Z_RESETS].tolist(),
            )

    def base_poses(self, rows: Array) -> Array:
        """Return the planar poses (N, 3) of the robot's base, with NaN for invalid ones."""
        arm, planar = self.lever_arm, self._planar(rows)
        return se2.compose(planar, [-arm.real, -arm.imag, 0.0]) if arm else planar

    def heights(self, rows: Array) -> Array:
        """Return the heights (N,) of the reported frame above the plane of the poses, with NaN for invalid ones."""
        return np.asarray(rows[:, _POSITION] @ np.cross(self.projection.first, self.projection.second))

    def positions(self, stamps: Stamps, rows: Array) -> Array:
        """Return the fields of a ``Position`` (N, 7) for each row."""
        planar = (rows[:, _POSITION] @ axis for axis in (self.projection.first, self.projection.second))
        times = list(map(seconds, stamps.tolist()))
        steps = rows[:, _DELTA_Z] * np.cross(self.projection.first, self.projection.second)[2]
        return np.column_stack([times, *planar, self.heights(rows), rows[:, [_VARIANCE, _Z_RESETS]], steps])

    def is_like(self, other: Geometry) -> bool:
        """Return whether two geometries give the same odometry for practical purposes."""
        a, b = (np.array([*g.body, g.projection.first, g.projection.second]) for g in (self, other))
        has_same_arm = cmath.isclose(self.lever_arm, other.lever_arm, abs_tol=0.005)
        return bool(np.allclose(a, b, atol=0.02)) and has_same_arm and self.defect is other.defect

    def _planar(self, rows: Array) -> Array:
        return self.projection.planar_poses(rows[:, _POSITION], rotations_of(rows[:, _QUATERNION]))


class Trajectory:
    """The messages of one odometry or ground truth source, as timestamps in nanoseconds and rows of numbers."""

    def __init__(self, source: PoseSource, tree: TransformTree) -> None:
        self.frames = "", ""
        self._source, self._tree = source, tree
        self._stamps, self._rows = array("q"), array("d")

    def __len__(self) -> int:
        return len(self._stamps)

    def add(self, sample: PoseSample, stamp: int) -> None:
        """Store a sample with its timestamp in nanoseconds. Samples may come in any order."""
        self._stamps.append(stamp)
        self._rows.extend((*(sample.pose or _NO_POSE), *(sample.twist or _NO_TWIST)))
        self._rows.extend((sample.variance, sample.resets, sample.z_resets, sample.delta_z))
        if sample.pose is not None or not any(self.frames):
            self.frames = sample.frame, sample.child_frame

    def rows(self, first: int = 0) -> tuple[Stamps, Array]:
        """Return the samples from the index ``first`` on, in the order in which they were added."""
        stamps, rows = np.array(self._stamps[first:], dtype=np.int64), np.array(self._rows[first * _COLUMNS :])
        return stamps, rows.reshape(-1, _COLUMNS)

    def truncate(self, count: int) -> None:
        """Keep only the first ``count`` samples."""
        del self._stamps[count:], self._rows[count * _COLUMNS :]

    def in_time_order(self) -> tuple[Stamps, Array]:
        """Return the samples sorted by time. Of several with the same timestamp, the last one is kept."""
        stamps, rows = self.rows()
        order = np.argsort(stamps, kind="stable")
        kept = order[np.append(np.diff(stamps[order]) > 0, True)[: len(stamps)]]
        return stamps[kept], rows[kept]

    def truth(self, skipped: Counter[str]) -> tuple[Array, Geometry]:
        """Return the poses as rows of t, x, y, yaw and z (T, 5) at no more than 20 Hz. Raises TrajectoryError."""
        (stamps, rows), geometry = self.in_time_order(), self.geometry()
        is_valid = ~np.isnan(rows[:, 0])
        if not is_valid.all():
            skipped[f"ground truth with NaN or a null quaternion on {self._source.topic}"] += int(np.sum(~is_valid))
        kept = np.flatnonzero(is_valid)[downsampled_indices(stamps[is_valid])]
        times = list(map(seconds, stamps[kept].tolist()))
        return np.column_stack([times, geometry.base_poses(rows[kept]), geometry.heights(rows[kept])]), geometry

    def check_publishers(self) -> None:
        """Raise TrajectoryError if the poses come from several publishers, or from two periods of one clock."""
        stamps, rows = self.rows()
        order = np.argsort(stamps, kind="stable")
        order = order[~np.isnan(rows[order, _POSITION.start])]
        positions = rows[order, _POSITION]
        if self._source.use == Form.TWISTS or not _is_interleaved(positions):
            return
        if (repeated := _find_repeated_period(positions)) is not None:
            first, last = (seconds(int(stamps[order[k]])) for k in repeated)
            raise TrajectoryError(
                f"the clock was set back: {self._source.topic} has two parts of one trajectory for the time from "
                f"t = {first:.1f} to {last:.1f} s{date_suffix(first, last)}. Cut that period out of the "
                "bag, and set the clock before you record"
            )
        raise TrajectoryError(
            f"the poses on {self._source.topic} alternate between trajectories, so it has several publishers. "
            "Select one with `frame`, `child_frame` or (ROS 1) `publisher`. If they all describe this robot, you "
            "can use its twist: `v: twist.twist.linear.x, omega: twist.twist.angular.z`"
        )

    def geometry(self) -> Geometry:
        """Return the geometry from the topic map, TF, the frame names or the motion. Raises TrajectoryError."""
        source, notes, arm = self._source, [], 0j
        stamps, rows = self.in_time_order()
        is_posed = ~np.isnan(rows[:, 0])
        posed = rows[is_posed]
        rotations = rotations_of(posed[:, _QUATERNION])
        is_inferred = source.use != Form.POSES and not (source.axes or source.v)
        if is_inferred and _rolls_instead_of_turning(stamps[is_posed], posed, rotations):
            source = replace(source, use=str(Form.TWISTS), axes="flu")
            return Geometry(source, axes.body_of("flu"), axes.REP_103, arm, (), Defect.OTHER_AXIS)
        mounting = None if source.axes or source.v else self._tree.mounting_of(self.frames[1])
        if mounting is not None:
            notes.append(f"{source.topic} describes {self.frames[1]}; TF was used to convert it to the base frame.")
            body, arm = axes.Body(mounting[0, :3], mounting[2, :3]), complex(*mounting[:2, 3])
        elif source.axes or source.v:
            body = axes.body_of(source.axes or "flu")
        else:
            body = self._inferred_body(rows, posed[:, _POSITION], rotations)
            source = source if body.code == "flu" else replace(source, axes=body.code)
            if source.axes or axes.named_convention(self.frames[0]):
                notes.append(
                    f"{source.topic} ({' to '.join(filter(None, self.frames))}) was converted to REP 103 from the body "
                    f"axes `{body.code}`. If that is wrong, set `axes` in a topic map."
                )
        if source.vertical is not None:
            projection = axes.Projection.of(body.forward, np.array(source.vertical) / np.linalg.norm(source.vertical))
        else:
            projection = axes.projection_for(body, rotations) if len(posed) else axes.REP_103
            x, y, z = np.cross(projection.first, projection.second).round(6).tolist()
            if max(abs(x), abs(y), abs(z)) < axes.SMALLEST_TILT:
                notes.append(f"The fixed frame of {source.topic} is tilted, so its poses were leveled.")
                source = replace(source, vertical=(x, y, z))
        return Geometry(source, body, projection, arm, tuple(notes))

    def _inferred_body(self, rows: Array, positions: Array, rotations: Array) -> axes.Body:
        frame, child = self.frames
        try:
            if len(positions) and (
                len(rows) < 2 or np.ptp(positions, axis=0).any() or np.isnan(rows[0, _LINEAR.start])
            ):
                return axes.infer_body(positions, rotations, frame, child)
            body = axes.body_of(axes.named_convention(child) or axes.named_convention(frame) or "flu")
            linear, angular = np.nan_to_num(rows[:, _LINEAR]), np.nan_to_num(rows[:, _ANGULAR])
            climbed, driven = np.abs(linear @ body.up).sum(), np.abs(linear @ body.forward).sum()
            if climbed <= 5 * driven + np.abs(angular @ body.up).sum() + 0.05 * len(rows):
                return body
        except axes.AmbiguousAxesError:
            pass
        raise TrajectoryError(
            f"the motion on {self._source.topic} is not in the xy plane of REP 103, and its frame names do not show "
            "which axis is up. Set `axes` to the directions of the body's x, y and z axes: `rdf` (right, down, "
            "forward) for an optical frame, `luf` for LOAM, `rub` for ARKit and OpenGL, or `flu` for REP 103"
        )


def downsampled_indices(stamps: Stamps) -> list[int]:
    """Return the indices that downsample increasing timestamps in nanoseconds to at most 20 Hz."""
    kept, times = list[int](), stamps.tolist()
    for k, stamp in enumerate(times):
        if not kept or stamp - times[kept[-1]] >= THINNED_S * 1e9:
            kept.append(k)
    return kept


def _rolls_instead_of_turning(stamps: Stamps, rows: Array, rotations: Array) -> bool:
    """Return whether poses on level ground rotate about a horizontal axis as far as their twists turn about z.

    A quaternion whose components have another order does that. ``rotations`` (N, 3, 3) belong to the ``rows``.
    """
    if len(rows) < 2 or np.ptp(rows[:, _POSITION][:, 2]) > axes.LEAST_TRAVEL_M:
        return False
    by_twists = np.ptp(np.cumsum(np.nan_to_num(rows[:-1, _ANGULAR][:, 2]) * np.diff(stamps) * 1e-9))
    by_poses = np.ptp(axes.accumulated_rotation(rotations), axis=0)
    return bool(min(by_twists, 2 * by_poses[:2].max()) > max(axes.LEAST_TURN_RAD, 5 * by_poses[2]))


def _find_repeated_period(positions: Array) -> tuple[int, int] | None:
    """Return the first and the last index at which interleaved positions (N, 3) are two parts of one trajectory.

    If a clock was set back, the second part begins where the first one ends. Returns None otherwise.
    """
    steps = np.diff(positions, axis=0)
    lengths = np.linalg.norm(steps, axis=1)
    is_long = lengths > _ZIGZAG_M
    turns = np.flatnonzero(is_long[1:] & is_long[:-1] & (np.sum(steps[1:] * steps[:-1], axis=1) < 0))
    if not len(turns):
        return None
    first, last = int(turns[0]), int(turns[-1]) + 2
    if first <= 1 and last >= len(positions) - 2:
        return None
    own_steps = np.linalg.norm(positions[first + 2 : last + 1] - positions[first : last - 1], axis=1)
    # The clock may go back beyond the start of the recording, which may in turn end within the repeated period.
    beginnings = positions[[0, first, first + 1, first + 2]]
    ends = positions[[last - 2, last - 1, last, -1]]
    gaps = np.linalg.norm(beginnings[:, None] - ends, axis=2)
    gaps[0, -1] = np.inf  # Many drives end where they began.
    junction = beginnings[gaps.min(axis=1).argmin()]
    # A second publisher whose robot is stationary also ends where it began.
    is_stationary = np.mean(np.linalg.norm(positions[first:last] - junction, axis=1) <= _ZIGZAG_M) > 0.4
    is_joined = gaps.min() <= _ZIGZAG_M + 3 * np.median(own_steps)
    return (first, last) if is_joined and not is_stationary else None


def _is_interleaved(positions: Array) -> bool:
    """Return whether positions (N, 3) in time order keep jumping between the trajectories of several publishers.

    The offset between two publishers changes slowly, so such jumps share a direction. Those of noise do not.
    """
    steps = np.diff(positions, axis=0)
    lengths = np.linalg.norm(steps, axis=1)
    if len(steps) > 4 * _MOST_PUBLISHERS and (usual := np.median(lengths)) > _ZIGZAG_M:
        count = len(positions) - _MOST_PUBLISHERS
        later = [positions[k : k + count] - positions[:count] for k in range(2, _MOST_PUBLISHERS + 1)]
        has_left = lengths[:count] > _ZIGZAG_M  # A stationary robot keeps its pose, and does not return to it.
        if np.median(np.linalg.norm(later, axis=2).min(axis=0)[has_left]) < 0.15 * usual:  # The pose soon returns.
            return True
    is_long = lengths > max(_ZIGZAG_M, 2 * float(np.quantile(lengths, 0.25))) if len(steps) else lengths > 0
    for selected in (is_long, lengths > _ZIGZAG_M):  # The publishers may have different or equal rates.
        directions = steps[selected] / lengths[selected, None]
        reversals = np.sum(directions[1:] * directions[:-1], axis=1) < -0.8
        if reversals.sum() > max(10, 0.02 * len(steps)) and reversals.mean() > 0.7:
            return True
    return False
