"""Builds the poses, odometry factors and pose priors that each update adds to GTSAM's smoother."""

from dataclasses import dataclass
from math import floor
from typing import Any

import numpy as np

from dgorl import _core, se2
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND
from dgorl.measurements import RelativePose
from dgorl.se2 import Array

RIGID = 1e-3
"""Standard deviation of the factor that ties an intermediate pose to its keyframe, in meters and radians.

With 1e-4, GTSAM's Cholesky marginalization fails with an indeterminate system.
"""


@dataclass
class KeyframeChain:
    """One trajectory segment in the smoother, with the GTSAM key and the initial guess of each keyframe."""

    key: SegmentKey
    core: _core.Segment
    last: int
    keys: dict[int, int]
    poses: dict[int, Array]


KeyframeRef = tuple[KeyframeChain, int]
"""Identifies a pose in the smoother by its trajectory segment and its keyframe number."""


class SmootherInput:
    """Collects the new factors and initial values for the next update of GTSAM's smoother.

    ``chains`` holds the trajectory segments that are in the smoother. Poses are in the world frame. ``lag`` is the
    window length in seconds.
    """

    def __init__(self, gtsam: Any, history: MeasurementStore, lag: float) -> None:
        self.chains: dict[SegmentKey, KeyframeChain] = {}
        self._gtsam, self._history, self._lag = gtsam, history, lag
        self._count = 0
        self._newest = -np.inf
        self._used: set[RelativePose] = set()
        self.clear()

    def clear(self) -> None:
        """Discard the collected factors and values, and start collecting those for the next update."""
        self.factors, self.values = self._gtsam.NonlinearFactorGraph(), self._gtsam.Values()
        self.stamps: dict[int, float] = {}
        self._between: dict[tuple[float, ...], int] = {}

    def expire(self) -> None:
        """Forget the keyframes that the smoother has marginalized, and the trajectory segments that have none left."""
        for chain in list(self.chains.values()):
            for keyframe in [k for k in chain.keys if _block(k) < self._newest - self._lag]:
                del chain.keys[keyframe], chain.poses[keyframe]
            if not chain.keys:
                del self.chains[chain.key]

    def grow(self, now: float) -> None:
        """Add each trajectory segment with a known pose to the smoother, and extend all with odometry up to ``now``."""
        cores = {segment.key: segment.core for segment in self._history.view.segments}
        self._used.intersection_update(self._history.poses)
        for chain in list(self.chains.values()):
            if chain.key in cores:
                chain.core = cores[chain.key]
                self._extend(chain, now)
            else:
                del self.chains[chain.key]
        for pose in self._history.poses:
            attachment = self._history.view.place(pose) if pose not in self._used else None
            if attachment is not None and self._add_pose_factor(pose, *attachment, cores, now):
                self._used.add(pose)

    def at(self, place: KeyframeRef, offset: Array) -> int:
        """Return the GTSAM key of the pose at ``offset`` (3,) from a keyframe.

        For a nonzero offset, a new pose is added and tied rigidly to the keyframe.
        """
        chain, keyframe = place
        key = chain.keys[keyframe]
        if not offset.any():
            return key
        name = (key, *offset.tolist())
        if name not in self._between:
            noise = self._gtsam.noiseModel.Isotropic.Sigma(3, RIGID)
            self._between[name] = tied = self._pose(se2.compose(chain.poses[keyframe], offset), keyframe)
            self.factors.add(self._gtsam.BetweenFactorPose2(key, tied, self._gtsam.Pose2(*offset), noise))
        return self._between[name]

    def _pose(self, pose: Array, keyframe: int) -> int:
        self._count += 1
        self.values.insert(self._count, self._gtsam.Pose2(*pose))
        self.stamps[self._count] = _block(keyframe)
        self._newest = max(self._newest, self.stamps[self._count])
        return self._count

    def _start_chain(
        self, key: SegmentKey, core: _core.Segment, keyframe: int, pose: Array, now: float
    ) -> KeyframeChain:
        chain = KeyframeChain(key, core, keyframe, {keyframe: self._pose(pose, keyframe)}, {keyframe: pose})
        self.chains[key] = chain
        self._extend(chain, now)
        return chain

    def _extend(self, chain: KeyframeChain, now: float) -> None:
        gtsam, newest = self._gtsam, chain.core.newest(now)
        if newest <= chain.last:
            return
        delta, information = _core.odometry([chain.core], [chain.last], [newest])
        poses = _core.chain(chain.poses[chain.last], delta)
        for step, omega, pose in zip(delta, information, poses[1:], strict=True):
            before, chain.last = chain.keys[chain.last], chain.last + 1
            chain.keys[chain.last], chain.poses[chain.last] = self._pose(pose, chain.last), pose
            noise = gtsam.noiseModel.Gaussian.Information(omega)
            self.factors.add(gtsam.BetweenFactorPose2(before, chain.keys[chain.last], gtsam.Pose2(*step), noise))

    def _add_pose_factor(
        self,
        pose: RelativePose,
        reference: SegmentKey,
        robot: SegmentKey,
        stamp_reference: float,
        stamp_robot: float,
        cores: dict[SegmentKey, _core.Segment],
        now: float,
    ) -> bool:
        """Add a prior or a measured relative pose. Return False if the odometry does not reach its timestamp yet."""
        keyframe, offset = cores[robot].locate(stamp_robot)
        if keyframe > cores[robot].newest(now):
            return False
        measured, T_w_reference, base = np.array([pose.x, pose.y, pose.theta]), np.zeros(3), None
        if reference != WORLD_KEY:
            chain, (before, moved) = self.chains.get(reference), cores[reference].locate(stamp_reference)
            if chain is None or before > chain.last:
                return False
            if before not in chain.keys:
                # The keyframe has already left the window.
                return True
            base = self.at((chain, before), moved)
            T_w_reference = se2.compose(chain.poses[before], moved)
        if robot not in self.chains:
            T_w_robot = se2.compose(T_w_reference, measured)
            self._start_chain(robot, cores[robot], keyframe, se2.compose(T_w_robot, se2.inverse(offset)), now)
        chain = self.chains[robot]
        if keyframe in chain.keys:
            gtsam, key, measurement = self._gtsam, self.at((chain, keyframe), offset), self._gtsam.Pose2(*measured)
            noise = gtsam.noiseModel.Gaussian.Covariance(_symmetric(pose.covariance))
            self.factors.add(
                gtsam.PriorFactorPose2(key, measurement, noise)
                if base is None
                else gtsam.BetweenFactorPose2(base, key, measurement, noise)
            )
        return True


def _block(keyframe: int) -> float:
    """Return a keyframe's time rounded down to 5 s, so that GTSAM marginalizes old poses in blocks, as DGORL does.

    This also keeps the newest poses at the root of the Bayes tree, which makes updates and marginals cheap.
    """
    return floor(keyframe / KEYFRAMES_PER_SECOND / CHECKPOINT_INTERVAL) * CHECKPOINT_INTERVAL


def _symmetric(upper: tuple[float, ...]) -> Array:
    matrix = np.zeros((3, 3))
    rows, columns = np.triu_indices(3)
    matrix[rows, columns] = matrix[columns, rows] = upper
    return matrix
