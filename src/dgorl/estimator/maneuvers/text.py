"""Describes suggested robot motions in words, for the advice that an estimate gives on how to locate a peer."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from dgorl.estimate import Maneuver

SLOWEST_M_S = 0.02
"""A slower maneuver is described as a standstill."""

CIRCLE_RADIUS_M = 1.0
"""An arc with at most this radius is described as a circle."""


def describe(maneuvers: Mapping[str, Maneuver], robots: Iterable[str]) -> str:
    """Describe the maneuvers of these robots, as in "r2: circle left; r1: drive straight". The text may be empty."""
    return "; ".join(f"{name}: {_words(maneuvers[name])}" for name in dict.fromkeys(robots) if name in maneuvers)


def _words(maneuver: Maneuver) -> str:
    speed, side = abs(maneuver.v), "left" if maneuver.omega > 0 else "right"
    if speed < SLOWEST_M_S:
        return f"turn {side} on the spot (too close to another robot to drive)" if maneuver.omega else "stand still"
    if not maneuver.omega:
        return "drive straight"
    return f"circle {side}" if speed <= CIRCLE_RADIUS_M * abs(maneuver.omega) else f"curve {side}"
