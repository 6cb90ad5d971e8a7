"""Explains why a run gave some robots no world pose at all."""

from collections import defaultdict
from collections.abc import Sequence
from math import ceil, sqrt
from typing import Any

import numpy as np

from dgorl.configuration import StatusLimits, find_frame_limits
from dgorl.estimate import TeamFrameStatus
from dgorl.estimator.output.chain import UncertainPose
from dgorl.estimator.output.status import measure_uncertainty
from dgorl.estimator.world.fixes.tuning import FIXES
from dgorl.measurements import WORLD, Fix
from dgorl.tools.evaluation.records import PairRecord, Records

_MARGIN = 1.2
"""A suggested limit exceeds the typical uncertainty by this factor, so that most updates meet it."""
_CAUSES = {
    TeamFrameStatus.UNCERTAIN: ("the pose is too uncertain", "add fixes, or raise `status.accuracy`"),
    TeamFrameStatus.INCONSISTENT: ("the measurements contradict the odometry", "check the log with `dgorl doctor`"),
    TeamFrameStatus.FIX_DISPUTED: ("the fixes contradict each other", "check that all sources use the same map"),
    TeamFrameStatus.MAP_DISPUTED: ("the poses lead through walls", "check that all sources use the site map's frame"),
    TeamFrameStatus.POSE_DISPUTED: ("an operator's pose contradicts the estimate", "remove that pose if it is wrong"),
    TeamFrameStatus.OWN_ODOMETRY_LATE: ("the odometry is missing", "check that it covers the time of the fixes"),
    TeamFrameStatus.INTERNAL_ERROR: ("the estimator has failed", "please report the traceback, together with the log"),
}


def describe_missing_world(records: Records, limits: StatusLimits, fixes: Sequence[Fix]) -> list[dict[str, Any]]:
    """Return the summary's ``no_world_pose``, which groups the robots by cause. It is empty without a world frame."""
    limits = find_frame_limits(limits)
    groups: dict[TeamFrameStatus, list[str]] = defaultdict(list)
    entries = []
    for ego in records.egos:
        counts = records.team_frame_statuses.get(ego, {})
        is_expected = ego != WORLD and (fixes or (ego, WORLD) in records.pairs or ego in records.world_positions)
        if is_expected and not any(pose.frame == WORLD for pose in records.team_poses.get(ego, {}).values()):
            # A robot that was ever only too uncertain has overcome all other causes.
            is_uncertain = TeamFrameStatus.UNCERTAIN in counts
            usual = max(counts, key=counts.__getitem__, default=TeamFrameStatus.NOT_LOCATED)
            status = TeamFrameStatus.UNCERTAIN if is_uncertain else usual
            if ego in records.world_positions:
                entries.append(_describe_missing_heading(ego, status))
            else:
                groups[status].append(ego)
    for status, robots in groups.items():
        cause, advice = _CAUSES.get(status) or _describe_missing_link(fixes, limits)
        if status is TeamFrameStatus.UNCERTAIN and fixes:
            seen = [records.pairs[robot, WORLD] for robot in robots if (robot, WORLD) in records.pairs]
            cause, advice = _describe_uncertainty(seen, limits) or (cause, advice)
        what = f"{', '.join(robots)} never had a world pose, because {cause}"
        entries.append({"robots": robots, "status": status.value, "what": what, "advice": advice})
    return entries


def _describe_missing_heading(robot: str, status: TeamFrameStatus) -> dict[str, Any]:
    what = f"{robot} never had a world pose, because its heading is unknown"
    advice = f"its position is in relative/{WORLD}/{robot}.csv; ranges give the heading once it drives"
    return {"robots": [robot], "status": status.value, "what": what, "advice": advice}


def _describe_missing_link(fixes: Sequence[Fix], limits: StatusLimits) -> tuple[str, str]:
    """Return the cause and the advice for robots that were never tied to the world."""
    best_m = sqrt(min((max(fix.full_covariance[0], fix.full_covariance[3]) for fix in fixes), default=0.0))
    if best_m >= FIXES.position_sigma_m:
        cause = f"the fixes have a σ of {best_m:.1f} m or more, but it must be below {FIXES.position_sigma_m:g} m"
        return cause, "state their `sigma` if they are better, or use a better source; `status.accuracy` cannot help"
    cause = "the fixes, beacons and ranges do not determine a position and a heading in the world"
    advice = "a robot needs fixes of its own, or a located peer that has a world pose"
    advice += "; fixes without a heading need travel over several times their σ"
    if best_m > limits.accuracy:
        advice += f"; that σ is at least {best_m:.1f} m, so `status.accuracy` may have to be raised too"
    return cause, advice


def _describe_uncertainty(seen: list[PairRecord], limits: StatusLimits) -> tuple[str, str] | None:
    """Return the limit that the robots' estimates of the world typically exceed, and the settings that admit them."""
    rows = []
    for record in seen:
        if record.tangent is not None:
            for k in np.flatnonzero(np.isfinite(record.tangent).all(axis=(1, 2))):
                own = UncertainPose(record.pose[k], record.tangent[k]).inverted()
                rows.append(measure_uncertainty(np.zeros(3), own.tangent, limits))
    if not rows:
        return None
    sigma_m, _, sigma_deg = np.median(rows, axis=0).tolist()
    causes = []
    settings = []
    if sigma_m > limits.accuracy:
        causes.append(f"the position's σ is about {sigma_m:.1f} m, but `status.accuracy` is {limits.accuracy:g} m")
        settings.append(f"accuracy: {ceil(10 * _MARGIN * sigma_m) / 10:g}")
    if sigma_deg > limits.heading:
        causes.append(f"the heading's σ is about {sigma_deg:.0f}°, but `status.heading` is {limits.heading:g}°")
        settings.append(f"heading: {ceil(_MARGIN * sigma_deg)}")
    if not causes:
        return None
    remedy = f"put `status: {{{', '.join(settings)}}}` in a file for --config, which also applies to peers"
    return ", and ".join(causes), f"if the fixes are better than assumed, state their `sigma`; otherwise {remedy}"
