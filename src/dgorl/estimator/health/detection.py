"""Fault detection: finds the robots whose measurements or odometry have stopped fitting the estimate."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from math import ceil

import numpy as np

from dgorl.estimator.health.bursts import compute_burst_statistic
from dgorl.estimator.health.change_point import CHANGE_POINT_COUNT, measurement_change_points
from dgorl.estimator.health.odometry_steps import STEP_COUNT, odometry_change_points
from dgorl.estimator.health.residuals import Residuals, chi2_limit
from dgorl.estimator.health.tuning import HEALTH
from dgorl.estimator.store.segments import SegmentKey
from dgorl.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND


@dataclass(frozen=True)
class Suspect:
    """A robot's trajectory segment whose data fits badly from ``from_keyframe`` on.

    ``excess`` is its test statistic divided by the threshold, so it exceeds 1 for a suspect. ``is_jump`` is true if the
    evidence is the odometry step at that keyframe, as in a kidnapping, and false if the evidence is the measurements.
    """

    key: SegmentKey
    from_keyframe: int
    excess: float
    is_jump: bool
    checkpoints: int = 1
    """The number of consecutive checkpoints at which it was suspected."""

    @property
    def is_confirmed(self) -> bool:
        """Whether the suspicion has lasted long enough to remove the robot from the estimate and relocalize it."""
        return self.checkpoints >= HEALTH.removal_checkpoints

    def after(self, before: Suspect | None) -> Suspect:
        """Return this suspicion of a fault with its count of repetitions raised, if ``before`` is the same suspicion.

        ``before`` is the suspicion about this robot 5 s earlier, or None. Suspicions of different odometry steps are
        not the same.
        """
        if before is None:
            return self
        apart = abs(self.from_keyframe - before.from_keyframe)
        if self.is_jump and before.is_jump and apart > HEALTH.same_step_keyframes:
            return self
        from_keyframe = self.from_keyframe if self.is_jump else min(self.from_keyframe, before.from_keyframe)
        return replace(self, from_keyframe=from_keyframe, checkpoints=before.checkpoints + 1)


def find_suspects(residuals: Residuals, g: float, before: Mapping[SegmentKey, Suspect]) -> list[Suspect]:
    """Return the robots whose measurements or odometry stopped fitting shortly before ``g`` seconds, worst first.

    ``residuals`` must be those of the sliding window's optimum, and ``before`` holds the suspects of 5 s earlier. A
    repeated suspicion is not picked from many candidates, so it is compared with the lower threshold of a single test.
    """
    single = HEALTH.false_alarm_probability
    shared = single / (len(residuals.window.layout) * (STEP_COUNT + CHANGE_POINT_COUNT))
    jumps = {key: suspect.from_keyframe for key, suspect in before.items() if suspect.is_jump}
    candidates = [
        *((found, True, single) for found in odometry_change_points(residuals, g, shared, jumps)),
        *((found, False, single / CHANGE_POINT_COUNT) for found in measurement_change_points(residuals, g)),
    ]
    worst: dict[SegmentKey, tuple[bool, Suspect]] = {}
    is_only_nlos = True
    for (key, from_keyframe, statistic, dof), is_jump, tail_if_repeated in candidates:
        if statistic <= dof:  # This is the common case, and no threshold is this low.
            continue
        suspect = Suspect(key, from_keyframe, 0.0, is_jump)
        is_repeated = suspect.after(before.get(key)).checkpoints > 1
        excess = statistic / chi2_limit(dof, tail_if_repeated if is_repeated else shared)
        if excess <= 1.0:
            continue
        is_only_nlos = is_only_nlos and is_jump and _is_explained_by_nlos(residuals, suspect, statistic)
        if key not in worst or (is_repeated, excess) > (worst[key][0], worst[key][1].excess):
            worst[key] = is_repeated, replace(suspect, excess=excess)
    if is_only_nlos:  # Otherwise there is a fault, and all evidence is needed to find the robot that has it.
        return []
    return sorted((suspect for _, suspect in worst.values()), key=lambda suspect: (-suspect.excess, suspect.key))


def _is_explained_by_nlos(residuals: Residuals, suspect: Suspect, statistic: float) -> bool:
    """Return whether an NLOS burst on one link is more likely than the odometry jump that has this test statistic."""
    burst = compute_burst_statistic(residuals, suspect.key, suspect.from_keyframe) / residuals.outlier_inflation
    return burst > 0.0 and statistic < burst + HEALTH.burst_margin


def find_suspect_since(residuals: Residuals, checkpoint: float, now: float) -> frozenset[SegmentKey]:
    """Return the robot, if any, whose measurements stopped fitting between the times ``checkpoint`` and ``now``.

    Times are in seconds. An update cannot afford to test the odometry, so only gross errors are found here.
    """
    since, keys = checkpoint - HEALTH.undetectable_s, list(residuals.window.layout)
    is_gross = (residuals.stamp > since) & (np.abs(residuals.value) > HEALTH.update_outlier_sigmas)
    tested = {keys[k] for k in np.flatnonzero(residuals.sum_by_member(is_gross) >= HEALTH.min_update_outliers)}
    if not tested:
        return frozenset()
    tail = HEALTH.false_alarm_probability / (
        len(keys) * CHANGE_POINT_COUNT * CHECKPOINT_INTERVAL * KEYFRAMES_PER_SECOND
    )
    excesses = [
        (found.statistic / chi2_limit(found.dof, tail), found.key)
        for found in measurement_change_points(residuals, now)
        if found.key in tested and found.from_keyframe >= ceil(since * KEYFRAMES_PER_SECOND)
    ]
    excess, key = max(excesses, default=(0.0, keys[0]))
    return frozenset([key] if excess > 1.0 else [])
