"""Describes which parts of a peer's pose are uncertain, for the field ``reason`` of its estimate."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from numpy.typing import ArrayLike

from dgorl import _core

SIGNIFICANT_FRACTION = 0.45
"""Of distance, bearing and heading, a description names each that is at least this fraction of the largest."""


def weak_directions(
    ego: str, pose: ArrayLike, covariance: ArrayLike, position_limit: float, heading_limit: float
) -> tuple[str, ...]:
    """Describe the directions in which a peer's uncertainty exceeds the limits (meters, radians), worst first.

    ``pose`` (3,) and the ``covariance`` (3, 3) of (x, y, theta) are in the ego's frame. An infinite or NaN variance
    means that the coordinate is unknown. A description reads like "its heading" or "its bearing from r1 together
    with its heading". Each component is named only once.
    """
    named: list[int] = []
    found = []
    for axis in _core.weak_axes(pose, covariance, position_limit, heading_limit):
        fresh = [part for part in _parts(axis) if part not in named]
        named += fresh
        found += [_word(ego, fresh)] if fresh else []
    return tuple(found)


def _parts(along: Iterable[float]) -> list[int]:
    """Return the indices of the dominant entries of a (distance, bearing, heading) vector."""
    size = list(map(abs, along))
    least = SIGNIFICANT_FRACTION * max(size)
    return [k for k in range(3) if size[k] >= least]


def _word(ego: str, parts: Sequence[int]) -> str:
    words = (f"its distance from {ego}", f"its bearing from {ego}", "its heading")
    return " together with ".join(words[k] for k in parts)
