"""Scores the robots' own poses in the world frame against the ground truth, without any alignment."""

from collections.abc import Mapping
from typing import Any

import numpy as np

from dgorl.estimate import PeerEstimate, Status
from dgorl.measurements import WORLD
from dgorl.tools.evaluation.metrics import figures
from dgorl.tools.evaluation.records import PairRecord, Records, record_in_world, truth_at


def score_world_poses(records: Records) -> dict[str, Any]:
    """Return the summary's entry ``world``, or no entry if no robot was ever located in the world frame."""
    robots = {ego: record_world_poses(records, ego) for ego in records.egos if ego != WORLD}
    if not any(record.located.any() for record in robots.values()):
        return {}
    each = {name: figures([record]) for name, record in robots.items()}
    return {"world": {**figures(list(robots.values())), "robots": each}}


def has_measured_world(summary: Mapping[str, Any]) -> bool:
    """Return whether fixes or surveyed beacons give a run world poses. Those from initial poses alone expire."""
    beacons = summary.get("configuration", {}).get("beacons", {})
    return "world" in summary and bool(summary.get("used", {}).get("fixes") or any(beacons.values()))


def find_lone_truth(records: Records) -> list[str]:
    """Return the robots that have ground truth while no peer has any, so that only their world poses can be scored."""
    return [
        ego
        for ego in records.egos
        if ego in records.truth
        and np.isfinite(truth_at(records.truth, ego, records.stamps)).any()
        and not any(np.isfinite(record.truth).any() for record in records.of(ego).values())
    ]


def record_world_poses(records: Records, ego: str) -> PairRecord:
    """Return a robot's world poses, and its position alone in the updates that lack the heading."""
    known = {}
    if (positions := records.world_positions.get(ego)) is not None:
        for k in np.flatnonzero(positions.located):
            known[positions.t[k]] = PeerEstimate(positions.pose[k], positions.covariance[k], Status.POSITION, 1.0, 0.0)
    for stamp, own in records.team_poses.get(ego, {}).items():
        if own.frame == WORLD:
            known[stamp] = PeerEstimate(own.pose, own.covariance, Status.TRACKED, 1.0, 0.0)
    # The robots of a fleet update at their own times.
    t = next((record.t for record in records.of(ego).values()), records.stamps)
    return record_in_world(ego, t, known, records.truth)
