"""Summarizes an observed team as plain data, which ``dgorl monitor`` shows as a table or writes as JSON."""

from collections.abc import Collection
from math import degrees, isfinite, sqrt
from statistics import median
from typing import Any

from dgorl.estimate import PeerEstimate
from dgorl.geometry.ellipse import major_sigma
from dgorl.live.gossip.neighbors import LINK_TIMEOUT_S
from dgorl.live.team_file import TeamFile
from dgorl.live.telemetry.observer import Observer, Seen
from dgorl.live.telemetry.site_maps import identify_map
from dgorl.live.telemetry.telemetry import Telemetry
from dgorl.measurements import WORLD
from dgorl.protocol.journal.schema import hexadecimal


def snapshot(
    team: TeamFile, observer: Observer, present: Collection[str], now: float, nameless: int = 0
) -> dict[str, Any]:
    """Return the state of the team as JSON-compatible data, at ``now`` seconds on the observer's clock.

    ``present`` are the names on the network, and ``nameless`` counts participants with invalid names. ``clock.ahead_s``
    is relative to team time if clocks are estimated, and to the robots' median otherwise.
    """
    clocks = clocks_ahead(team, observer, now)
    anchors = next(filter(None, map(team.anchors_for, team.robots)), None)
    return {
        "team": team.team,
        "clock": team.configuration.clock,
        "robots": {robot: _robot(team, seen, robot in present, clocks, now) for robot, seen in observer.robots.items()},
        "strangers": sorted({*present, *observer.strangers} - set(team.robots)),
        "silent_radios": observer.silent_radios(now),
        "wrong_fixes": {fault.robot: fault.since for fault in observer.wrong_fixes(now)},
        "stopped": {robot: str(status) for robot, status in observer.stopped(now).items()},
        "stale_team_file": observer.is_file_stale(team.configuration_hash, now),
        "without_heading": sorted({*team.configuration.tags, *team.configuration.beacons}),
        "nameless": nameless or int(observer.nameless > 0),
        "site_map": identify_map(team.configuration),
        "site_maps": observer.site_maps(now),
    } | ({"anchors": anchors} if anchors else {})


def clocks_ahead(team: TeamFile, observer: Observer, now: float) -> dict[str, tuple[float, float | None]]:
    """Return how many seconds each robot's clock is ahead, with its standard deviation if it is estimated.

    The reference is team time if clocks are estimated, and the median of the robots' clocks otherwise. With only two
    robots, that median includes the observer's clock. Silent and unsynchronized robots are omitted.
    """
    live = {robot: seen for robot, seen in observer.robots.items() if seen.live(now)}
    if team.configuration.clock == "estimated":
        clocks = {robot: seen.latest.report.clocks.get(robot) for robot, seen in live.items() if seen.latest}
        return {robot: (-clock.offset, clock.sigma) for robot, clock in clocks.items() if clock}
    ahead = {robot: seen.ahead for robot, seen in live.items() if seen.ahead is not None}
    middle = median([*ahead.values(), 0.0] if len(ahead) == 2 else ahead.values()) if ahead else 0.0
    return {robot: (value - middle, None) for robot, value in ahead.items()}


def position_sigma(known: PeerEstimate) -> float | None:
    """Return the standard deviation of a position in meters, along its least certain direction."""
    if known.covariance is None:
        return None
    (xx, xy, _), (_, yy, _), _ = known.covariance.tolist()
    return float(major_sigma(abs(xx), xy, abs(yy)))


def _robot(
    team: TeamFile, seen: Seen, present: bool, clocks: dict[str, tuple[float, float | None]], now: float
) -> dict[str, Any]:
    ahead, sigma = clocks.get(seen.robot, (None, None))
    same = None if seen.configuration is None else seen.configuration == team.configuration_hash
    return {
        "present": present,
        "heard_s_ago": None if seen.epoch is None else round(now - seen.last_seen, 2),
        "epoch": None if seen.epoch is None else hexadecimal(seen.epoch),
        "same_team_file": same,
        "clock": {"ahead_s": _rounded(ahead, 4), "sigma_s": _rounded(sigma, 4)},
        "rejected_here": dict(seen.rejected),
        "lives_twice": _duplicate_evidence(seen, now),
        "says": None if seen.latest is None else _bulletin(seen.latest, now - seen.bulletin_at),
    }


def _duplicate_evidence(seen: Seen, now: float) -> list[str]:
    """Return the current evidence that two machines use this robot's name."""
    has_duplicate = seen.has_duplicate and now - seen.turned < LINK_TIMEOUT_S
    return [
        *([f"two robots use this name, and their messages alternated {seen.turns} times"] if has_duplicate else []),
        *seen.rejects,
    ]


def _bulletin(telemetry: Telemetry, ago: float) -> dict[str, Any]:
    bulletin, report = telemetry.bulletin, telemetry.report
    sent, received, wire = bulletin.rates
    own = report.team_pose
    return {
        "s_ago": round(ago, 2),
        "version": bulletin.version,
        "present": sorted(report.present),
        "loss": {robot: round(share, 3) for robot, share in sorted(report.losses.items())},
        "sent_bytes_per_s": sent,
        "received_bytes_per_s": received,
        "wire_bytes_per_s": wire,
        "rejected": dict(report.rejected),
        "tick_ms": round(1e3 * report.tick_s, 2),
        "odd": bulletin.odd,
        "peers": {name: _peer(peer, ago + telemetry.lateness) for name, peer in sorted(report.peers.items())},
        "links": {name: str(state) for name, state in sorted(bulletin.links.items())},
        "stalled": report.stalled,
        "world_pose": own.pose.round(3).tolist() if own is not None and own.frame == WORLD else None,
        "overloaded": report.overloaded,
        "lateness_s": telemetry.lateness,
    }


def _peer(peer: PeerEstimate, ago: float) -> dict[str, Any]:
    heading = None if peer.covariance is None else degrees(sqrt(abs(peer.covariance[2, 2])))
    return {
        "status": str(peer.status),
        "pose": None if peer.pose is None else peer.pose.round(3).tolist(),
        "position_sigma_m": _rounded(position_sigma(peer), 3),
        "heading_sigma_deg": _rounded(heading, 2),
        "probability": round(peer.probability, 3),
        "age_s": round(peer.age + ago, 2) if isfinite(peer.age) else None,
        "reason": peer.reason,
        "resolve_by": peer.resolve_by,
        "reason_code": str(peer.reason_code),
        "velocity": None if peer.velocity is None else peer.velocity.round(3).tolist(),
        "stalled": peer.stalled,
    }


def _rounded(value: float | None, digits: int) -> float | None:
    return None if value is None else round(value, digits)
