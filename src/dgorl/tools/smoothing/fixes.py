"""The fixes in the graph of a whole log, which has no state for their lasting errors and therefore thins them."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from math import floor, inf

import numpy as np

from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import Segment, SegmentKey, odometry
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.measurements import Fix


class AcceptedFixes:
    """Collects the times of fixes that the tracker of a replay has accepted, one for each source and checkpoint."""

    def __init__(self) -> None:
        self._stamps: dict[str, set[float]] = {}
        self._operated: dict[SegmentKey, float] = {}
        """For each segment whose world pose an operator has set, the first checkpoint that rests on it."""
        self._fused: dict[SegmentKey, list[Fix]] = {}
        """The poses from an operator that have agreed with the estimate."""

    def note(self, checkpoint: Checkpoint) -> None:
        """Record a checkpoint. One that moves the world or removes a robot also takes back earlier results."""
        if checkpoint.world.moved_by:
            self._stamps.clear()
            self._operated.clear()
            self._fused.clear()
        for key, pose in checkpoint.world.fused_poses:
            self._fused.setdefault(key, []).append(pose)
        for key in checkpoint.world.relocated:
            self._stamps.pop(key.robot, None)
            self._operated.pop(key, None)
            self._fused.pop(key, None)
        for robot, since in checkpoint.world.distrusted.items():
            if since == checkpoint.stamp:
                self._stamps.pop(robot, None)
        for track in checkpoint.tracks:
            self._operated = dict.fromkeys(track.fix_tests.by_operator, checkpoint.stamp) | self._operated
            for source in track.fix_tests.accepted:
                if source.key not in track.unverified:
                    self._stamps.setdefault(source.key.robot, set()).add(source.stamp)

    def select(self, view: MeasurementView) -> dict[SegmentKey, list[Fix]]:
        """Return for each segment those accepted fixes whose errors are nearly independent, in time order."""
        found = {}
        for segment in view.segments:
            key = segment.key
            stamps = sorted(self._stamps.get(key.robot, ()))
            fixes = [fix for stamp in stamps for fix in _find_fix(view, key, stamp)]
            if key in self._operated and (pose := view.operator_pose_on(key, -inf, self._operated[key])):
                fixes.insert(0, pose)
            if fixes or key in self._fused:
                chosen = *_thin(segment, fixes), *self._fused.get(key, ())
                found[key] = sorted(chosen, key=lambda fix: fix.stamp)
        receivers = {fix.robot for own in found.values() for fix in own if fix.theta is None}
        return {key: [_widen(fix, len(receivers)) for fix in own] for key, own in found.items()}


def _find_fix(view: MeasurementView, key: SegmentKey, stamp: float) -> list[Fix]:
    """Return the fixes at a time, or else the one that has merged its robot with the world then."""
    return view.fixes_on(key, stamp, stamp) or view.fixes_on(key, stamp - 1.0, stamp)[-1:]


def _thin(segment: Segment, fixes: Sequence[Fix]) -> Iterator[Fix]:
    statistics = STATISTICS.filter
    core = segment.core
    steps, _ = odometry([segment], [core.first], [core.last])
    travel = np.append(0.0, np.linalg.norm(steps, axis=1).cumsum())
    last_stamp = -inf
    last_travel = -inf
    for fix in fixes:
        traveled = travel[floor(fix.stamp * KEYFRAMES_PER_SECOND) - core.first]
        if fix.theta is None and fix.stamp - last_stamp >= statistics.gnss_error_time_s:
            last_stamp = fix.stamp
            yield fix
        elif fix.theta is not None and traveled - last_travel >= statistics.map_error_travel_m:
            last_travel = traveled
            yield fix


def _widen(fix: Fix, receivers: int) -> Fix:
    """Allow for the correlation that remains between thinned fixes, and for the error that receivers share."""
    factor = STATISTICS.optimism_factor
    values: Sequence[float] = fix.full_covariance
    if fix.theta is None:
        factor *= 1.0 + STATISTICS.filter.gnss_shared_share * (receivers - 1)
        values = values[0], values[1], values[3]
    return replace(fix, sigma=None, heading_sigma=None, covariance=tuple(factor * each for each in values))
