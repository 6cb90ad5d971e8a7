"""Describes suggested robot motions in words, for the advice that an estimate gives on how to locate a peer."""

from collections.abc import Iterable, Mapping

from dgorl.estimate import Blocked, Maneuver

SLOWEST_M_S, SLOWEST_RAD_S = 0.02, 0.05
"""A slower maneuver is described as a standstill."""

CIRCLE_RADIUS_M = 1.0
"""An arc with at most this radius is described as a circle."""


def describe(maneuvers: Mapping[str, Maneuver], robots: Iterable[str]) -> str:
    """Describe the maneuvers of these robots, as in "r2: circle left; r1: drive straight". The text may be empty."""
    own = {name: maneuvers[name] for name in robots if name in maneuvers}
    parts = [f"{name}: {_words(maneuver)}" for name, maneuver in own.items()]
    if any(isinstance(maneuver, Blocked) for maneuver in own.values()):
        parts.append("the robots are too close to drive, or too fast for their distance; slow down or move them apart")
    return "; ".join(parts)


def _words(maneuver: Maneuver) -> str:
    speed, side = abs(maneuver.v), "left" if maneuver.omega > 0 else "right"
    if speed < SLOWEST_M_S:
        return f"turn {side} on the spot" if abs(maneuver.omega) >= SLOWEST_RAD_S else "stand still"
    if maneuver.v < 0:
        return "drive back"
    if not maneuver.omega:
        return "drive straight"
    return f"circle {side}" if speed <= CIRCLE_RADIUS_M * abs(maneuver.omega) else f"curve {side}"
