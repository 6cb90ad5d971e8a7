"""Turns the 3D poses and twists that one sensor recorded into planar odometry or ground truth."""

from __future__ import annotations

from array import array
from collections import Counter
from math import nan

import numpy as np
from numpy.typing import NDArray

from dgorl import _core, se2
from dgorl.logs.bags import axes, poses
from dgorl.logs.bags.discontinuities import is_interleaved, mark_gaps
from dgorl.logs.bags.mapping import PoseSource
from dgorl.logs.bags.pose_messages import PoseSample
from dgorl.logs.bags.transforms import TransformTree, is_base_frame, rotations_of
from dgorl.measurements import Displacement
from dgorl.se2 import Array

_POSITION, _QUATERNION, _LINEAR, _ANGULAR = slice(0, 3), slice(3, 7), slice(7, 10), slice(10, 13)
_VARIANCE, _RESETS, _COLUMNS = 13, 14, 15
_NO_POSE, _NO_TWIST = (nan,) * 7, (0.0,) * 6
TWIST_HOLD_S = 1.0
"""A twist is applied until the next one arrives, for at most this many seconds. A longer interval is a gap."""


class TrajectoryError(ValueError):
    """The recorded poses cannot be interpreted. The message gives the cause and the topic map key that fixes it."""


class Trajectory:
    """Collects the 3D poses and twists of one odometry or ground truth source, and converts them to the plane.

    ``notes`` tell the user how the data was interpreted.
    """

    def __init__(self, source: PoseSource, tree: TransformTree) -> None:
        self.notes: list[str] = []
        self._source, self._tree = source, tree
        self._stamps, self._rows = array("q"), array("d")
        self._frames = "", ""

    def __len__(self) -> int:
        return len(self._stamps)

    def add(self, sample: PoseSample, stamp: int) -> None:
        """Store a sample with its timestamp in nanoseconds. Samples may come in any order."""
        self._stamps.append(stamp)
        self._rows.extend((*(sample.pose or _NO_POSE), *(sample.twist or _NO_TWIST), sample.variance, sample.resets))
        if sample.pose is not None or not any(self._frames):
            self._frames = sample.frame, sample.child_frame

    def odometry(self, robot: str, skipped: Counter[str], *, even: bool) -> list[Displacement]:
        """Return the odometry steps, downsampled to at most 20 Hz if ``even`` is set. Raises TrajectoryError."""
        if self._has_several_publishers():
            raise TrajectoryError(
                f"the poses on {self._source.topic} alternate between trajectories, so it has several publishers. "
                "Select one with `frame`, `child_frame` or (ROS 1) `publisher`. If they all describe this robot, you "
                "can use its twist: `v: twist.twist.linear.x, omega: twist.twist.angular.z`"
            )
        count = len(self)
        stamps, rows = self._sorted()
        if len(stamps) < count:
            skipped[f"odometry with a repeated timestamp on {self._source.topic}"] += count - len(stamps)
        if len(stamps) < 2:
            return []
        if _has_only_twists(stamps, rows):
            self.notes.append(f"The poses on {self._source.topic} are missing or constant, so its twists are used.")
            stamps, planar = self._integrate_twists(stamps, rows, skipped)
        else:
            planar, yaw_at_origin, lever_arm = self._project(rows)
            planar[:, 2] = se2.wrap(planar[:, 2] - yaw_at_origin) if yaw_at_origin else planar[:, 2]
            stamps, planar = mark_gaps(stamps, planar, rows[:, _VARIANCE], rows[:, _RESETS], skipped)
            planar[:, 2] += yaw_at_origin
            planar = _to_base(planar, lever_arm)
        return list(poses.steps_between(robot, stamps, planar, skipped, even=even))

    def truth(self, skipped: Counter[str]) -> Array:
        """Return the poses as ground truth, in rows of t, x, y and yaw (T, 4). Raises TrajectoryError."""
        stamps, rows = self._sorted()
        is_valid = ~np.isnan(rows[:, 0])
        if not is_valid.all():
            skipped[f"ground truth with NaN or a null quaternion on {self._source.topic}"] += int(np.sum(~is_valid))
        planar, _, lever_arm = self._project(rows[is_valid])
        return poses.truth(stamps[is_valid], _to_base(planar, lever_arm))

    def _has_several_publishers(self) -> bool:
        order = np.argsort(np.array(self._stamps, dtype=np.int64), kind="stable")
        positions = np.array(self._rows).reshape(-1, _COLUMNS)[order, _POSITION]
        return is_interleaved(positions[~np.isnan(positions[:, 0])])

    def _sorted(self) -> tuple[NDArray[np.int64], Array]:
        """Return the timestamps and the stored samples in time order, and free the buffers that held them."""
        stamps, rows, self._stamps, self._rows = self._stamps, self._rows, array("q"), array("d")
        return poses.sort_by_time(np.array(stamps, dtype=np.int64), np.frombuffer(rows).reshape(-1, _COLUMNS))

    def _declared_body(self) -> tuple[axes.Body | None, Array]:
        """Return the body's axes and the lever arm, as the topic map or TF gives them.

        The axes are None if neither gives them. The lever arm (2,) is the position of the reported frame in the robot's
        base frame, in meters.
        """
        child = self._frames[1]
        if self._source.axes is not None:
            return axes.body_of(self._source.axes), np.zeros(2)
        if not is_base_frame(child) and (mounting := self._tree.pose_in_base(child)) is not None:
            self.notes.append(f"{self._source.topic} describes {child}; TF was used to convert it to the base frame.")
            return axes.Body(mounting[0, :3], mounting[2, :3]), mounting[:2, 3]
        return None, np.zeros(2)

    def _project(self, rows: Array) -> tuple[Array, float, Array]:
        """Project the stored 3D poses onto the ground plane.

        Returns the planar poses (N, 3) with NaN for invalid ones, the yaw that an identity quaternion projects to, and
        the sensor's position (2,) on the robot in meters.
        """
        planar, is_valid = np.full((len(rows), 3), np.nan), ~np.isnan(rows[:, 0])
        if not is_valid.any():
            return planar, 0.0, np.zeros(2)
        positions, rotations = rows[is_valid, _POSITION], rotations_of(rows[is_valid, _QUATERNION])
        body, lever_arm = self._declared_body()
        if body is None:
            try:
                body = axes.infer_body(positions, rotations, *self._frames)
            except axes.AmbiguousAxesError:
                raise self._ambiguous_axes() from None
            if body.code != "flu" or axes.named_convention(self._frames[0]):
                self._note_axes(body)
        projection = axes.projection_for(body, rotations)
        if max(np.abs(np.cross(projection.first, projection.second))) < axes.SMALLEST_TILT:
            self.notes.append(f"The fixed frame of {self._source.topic} is tilted, so its poses were leveled.")
        planar[is_valid] = projection.planar_poses(positions, rotations)
        return planar, float(projection.planar_poses(np.zeros((1, 3)), np.eye(3)[None])[0, 2]), lever_arm

    def _integrate_twists(
        self, stamps: NDArray[np.int64], rows: Array, skipped: Counter[str]
    ) -> tuple[NDArray[np.int64], Array]:
        """Return dead-reckoned poses, with a NaN pose in each gap. Each twist holds until the next one."""
        is_valid = np.abs(rows[:, _LINEAR.start : _ANGULAR.stop]).sum(axis=1) < 1e6
        if not is_valid.all():
            skipped[f"invalid twist on {self._source.topic}"] += int(np.sum(~is_valid))
        stamps, linear, angular = stamps[is_valid], rows[is_valid, _LINEAR], rows[is_valid, _ANGULAR]
        body, lever_arm = self._declared_body()
        if body is None:
            body = axes.body_of(
                axes.named_convention(self._frames[1]) or axes.named_convention(self._frames[0]) or "flu"
            )
            if (
                np.abs(linear @ body.up).sum()
                > 5 * np.abs(linear @ body.forward).sum() + np.abs(angular @ body.up).sum()
            ):
                raise self._ambiguous_axes()
            if body.code != "flu":
                self._note_axes(body)
        durations = np.diff(stamps) * 1e-9
        twists = np.column_stack([linear @ body.forward, linear @ np.cross(body.up, body.forward), angular @ body.up])
        planar = np.asarray(_core.chain(np.zeros(3), se2.exp(twists[:-1] * durations[:, None])))
        after = np.flatnonzero(durations > TWIST_HOLD_S) + 1
        planar = np.insert(_to_base(planar, lever_arm), after, np.nan, axis=0)
        return np.insert(stamps, after, stamps[after] - 1), planar

    def _note_axes(self, body: axes.Body) -> None:
        frames = " to ".join(filter(None, self._frames))
        self.notes.append(
            f"{self._source.topic} ({frames}) was converted to REP 103 from the body axes `{body.code}`. "
            "If that is wrong, set `axes` in a map."
        )

    def _ambiguous_axes(self) -> TrajectoryError:
        return TrajectoryError(
            f"the motion on {self._source.topic} is not in the xy plane of REP 103, and its frame names do not show "
            "which axis is up. Set `axes` to the directions of the body's x, y and z axes: `rdf` (right, down, "
            "forward) for an optical frame, `luf` for LOAM, `rub` for ARKit and OpenGL, or `flu` for REP 103"
        )


def _has_only_twists(stamps: NDArray[np.int64], rows: Array) -> bool:
    """Return whether the twist reports motion while the position or the orientation never changes."""
    valid = rows[~np.isnan(rows[:, 0])]
    durations = np.minimum(np.diff(stamps) * 1e-9, TWIST_HOLD_S)[:, None]
    for pose, twist, least in ((_POSITION, _LINEAR, 0.1), (_QUATERNION, _ANGULAR, axes.LEAST_TURN_RAD)):
        is_constant = not len(valid) or not np.ptp(valid[:, pose], axis=0).any()
        moved = np.abs(np.cumsum(np.nan_to_num(rows[:-1, twist]) * durations, axis=0)).max()
        if is_constant and (moved > least or (not len(valid) and not rows[:, _VARIANCE].any())):
            return True
    return False


def _to_base(planar: Array, lever_arm: Array) -> Array:
    """Move poses (N, 3) from a sensor at ``lever_arm`` (2,) on the robot to the origin of the base frame."""
    return np.asarray(se2.compose(planar, [-lever_arm[0], -lever_arm[1], 0.0])) if lever_arm.any() else planar
