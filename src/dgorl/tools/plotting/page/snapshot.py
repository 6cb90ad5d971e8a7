"""Build the JSON snapshots that the live page displays. The browser selects one robot's viewpoint from each."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from dgorl.estimate import PeerEstimate, ReasonCode, WorldCandidate, data_age
from dgorl.measurements import WORLD
from dgorl.se2 import inverse
from dgorl.tools.plotting.page.contents import (
    candidates,
    column,
    ellipse,
    heading_bound,
    palette,
    sanitize,
    status_palette,
    world_candidates,
)
from dgorl.tools.plotting.style import has_heading

LATE_AFTER_S = 3.0
"""Estimates and peer odometry that are more than this many seconds old are drawn pale."""


@dataclass(frozen=True)
class RobotView:
    """The peer estimates that one robot reported ``age`` seconds ago.

    ``details`` holds the robot's row in the page's table, as column header → text. ``losses`` maps each sender to the
    fraction of its messages that this robot did not receive. ``anchors`` is given if the peers are tags in the world
    frame, and holds the positions of the surveyed beacons.
    """

    peers: Mapping[str, PeerEstimate]
    age: float = 0.0
    details: Mapping[str, str] = field(default_factory=dict)
    losses: Mapping[str, float] = field(default_factory=dict)
    anchors: Mapping[str, Sequence[float]] | None = None
    world_pose: Sequence[float] | None = None
    """The robot's x, y and heading in the world frame, and the standard deviation of its position."""
    lateness: float = 0.0
    """The seconds by which the estimates were late when the robot reported them, or 0 if they were on time."""
    world_candidates: Sequence[WorldCandidate] = ()
    """The robot's possible poses while it is searched for on the site map."""


def snapshot(
    title: str,
    robots: Sequence[str],
    views: Mapping[str, RobotView],
    summary: str,
    warnings: Iterable[str] = (),
    *,
    stalled: Iterable[str] = (),
    silent_radios: Iterable[str] = (),
    wrong_fixes: Iterable[str] = (),
    stopped: Iterable[str] = (),
) -> dict[str, Any]:
    """Return everything that the live page shows. ``summary`` is the line of text below the title."""
    incidents = [{"robot": name, "label": "stalled"} for name in stalled]
    incidents += [{"robot": name, "label": "radio fault"} for name in silent_radios]
    incidents += [{"robot": name, "label": "fix fault"} for name in wrong_fixes]
    incidents += [{"robot": name, "label": "must not drive"} for name in stopped]
    return {
        "title": sanitize(title),
        "summary": sanitize(summary),
        "warnings": [sanitize(line) for line in warnings],
        "incidents": sanitize(incidents),
        "robots": list(robots),
        "colors": palette(robots),
        "statuses": status_palette(),
        "egos": {ego: _encode_view(view) for ego, view in views.items()},
    }


def _encode_view(view: RobotView) -> dict[str, Any]:
    """Encode one robot's view. The map uses the world frame if the robot knows it, and otherwise its body frame."""
    T_ego_world = view.peers[WORLD].pose if WORLD in view.peers else None
    silence = f"silent for {view.age:.0f} s" if view.age >= LATE_AFTER_S else ""
    if view.lateness:
        silence = f"{view.lateness + view.age:.0f} s late"
    return {
        "is_body_frame": T_ego_world is None and view.anchors is None,
        "anchors": None if view.anchors is None else {name: list(at) for name, at in view.anchors.items()},
        "pose": column(np.zeros(3) if T_ego_world is None else inverse(T_ego_world)),
        "world_pose": None if view.world_pose is None else column(np.array(view.world_pose)),
        "world_candidates": world_candidates(view.world_candidates),
        "silence": silence,
        "details": sanitize(view.details),
        "losses": {sender: round(fraction, 3) for sender, fraction in view.losses.items()},
        "peers": {name: _encode_peer(peer, view, silence) for name, peer in view.peers.items() if name != WORLD},
    }


def _encode_peer(peer: PeerEstimate, view: RobotView, silence: str) -> dict[str, Any]:
    age = data_age(peer) + view.age
    covariance = np.full((3, 3), np.nan) if peer.covariance is None else peer.covariance
    return {
        "pose": None if peer.pose is None else column(peer.pose),
        "ellipse": column(ellipse(covariance)),
        "heading_bound": column(heading_bound(covariance[None]), 1)[0],
        "has_heading": has_heading(peer.covariance, peer.status),
        "is_tag": peer.measurement_age is not None or view.anchors is not None,
        "stalled": peer.stalled,
        "height": None if peer.z is None else column(np.array([peer.z, peer.z_sigma], dtype=float)),
        "status": str(peer.status),
        "reason": sanitize(peer.reason),
        "reason_code": "" if peer.reason_code is ReasonCode.NONE else str(peer.reason_code),
        "speed": None if peer.velocity is None else column(np.hypot(peer.velocity[:1], peer.velocity[1:2]))[0],
        "advice": sanitize(peer.resolve_by),
        "late": silence or (f"{age:.0f} s old" if LATE_AFTER_S <= age < np.inf else ""),
        "candidates": candidates(peer.hypotheses),
    }
