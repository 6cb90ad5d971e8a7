"""Estimates the offset and drift between two clocks from messages with unknown delays.

A message sent at x on clock a and received at y on clock b shows that b read at most y when a read x. A message in the
other direction gives a lower bound. The linear relations that satisfy all bounds form a convex polygon of (offset,
drift). Its centroid is the estimate, and its second moments are the covariance. If the polygon is empty, a clock has
stepped, and only the later samples are used.
"""

import bisect
from collections.abc import Sequence
from itertools import pairwise
from math import inf
from typing import NamedTuple

from dgorl.measurements import ClockKey, ClockReading

DRIFT = 5e-4
"""The largest relative drift of two clocks in s/s, which is the limit of NTP."""

WANDER = 1e-6
"""Drift varies over time, so the bound from a sample of age τ is loosened by this factor times τ."""

RESOLUTION = 5e-5
"""The best assumed precision of a timestamp in seconds."""

Point = tuple[float, float]


class Line(NamedTuple):
    """The relation y = x + offset + drift · x between two clocks, with x and y measured from their origins.

    ``covariance`` holds the offset variance, the cross term and the drift variance. If a clock has stepped, the
    relation holds only from x = ``since``.
    """

    offset: float
    drift: float
    covariance: tuple[float, float, float]
    since: float = -inf


class Pair:
    """The send and receive times of the messages between two clocks a < b, as sorted (time on a, time on b).

    ``there`` holds the messages that a sent to b, and ``back`` those that b sent to a.
    """

    def __init__(self) -> None:
        self.there: list[Point] = []
        self.back: list[Point] = []

    def add(self, point: Point, sent_by_a: bool) -> bool:
        """Add the send and receive times of one message. Return False if they were already known."""
        points = self.there if sent_by_a else self.back
        k = bisect.bisect_left(points, point)
        if k < len(points) and points[k] == point:
            return False
        points.insert(k, point)
        return True

    def forget(self, before: float, axis: int) -> None:
        """Drop the messages earlier than ``before`` seconds on clock a (axis 0) or clock b (axis 1)."""
        for points in (self.there, self.back):
            points[:] = [point for point in points if point[axis] >= before]

    def next(self, after: float, axis: int) -> float:
        """Return the first timestamp after ``after`` on clock a (axis 0) or clock b (axis 1), or infinity."""
        if axis == 0:
            firsts = [points[k : k + 1] for points in (self.there, self.back) for k in [_first(points, after)]]
            return min((p[0] for some in firsts for p in some), default=inf)
        return min((p[1] for points in (self.there, self.back) for p in points if p[1] > after), default=inf)

    def between(self, low: float, high: float, high_b: float) -> tuple[list[Point], list[Point]]:
        """Return the timestamp pairs of the messages from a to b, and from b to a, within a time span.

        A message counts if it is later than ``low`` on clock a, and if it meets at least one upper limit: ``high`` on
        clock a, or ``high_b`` on clock b. One is enough, because the other clock may have stepped ahead.
        """
        there, back = (
            [p for p in points[_first(points, low) :] if p[0] <= high or p[1] <= high_b]
            for points in (self.there, self.back)
        )
        return there, back


def _first(points: Sequence[Point], after: float) -> int:
    """Return the index of the first pair of timestamps whose time on the first clock is later than ``after``."""
    return bisect.bisect_right(points, (after, inf))


def pair_point(reading: ClockReading) -> tuple[ClockKey, ClockKey, Point, bool]:
    """Return the two clocks of a message in sorted order, its timestamp on each, and whether the first sent it."""
    receiver, sender = (reading.robot, reading.epoch), (reading.peer, reading.peer_epoch)
    if sender < receiver:
        return sender, receiver, (reading.sent, reading.received), True
    return receiver, sender, (reading.received, reading.sent), False


def fit(there: Sequence[Point], back: Sequence[Point], a: float, b: float, drift: float = DRIFT) -> Line | None:
    """Fit the offset and drift of clock b against clock a, or return None without messages in both directions.

    ``there`` and ``back`` hold (time on a, time on b) for the messages from a to b and from b to a. ``a`` and ``b`` are
    the times in seconds that serve as the origin on each clock. ``drift`` is the largest possible one in s/s.
    """
    upper = [(x - a, (y - b) - (x - a)) for x, y in there]
    lower = [(x - a, (y - b) - (x - a)) for x, y in back]
    if not upper or not lower:
        return None
    polygon = _polygon(upper, lower, drift)
    if polygon:
        return _moments(polygon)
    starts = sorted({x for x, _ in upper} | {x for x, _ in lower})
    first, last = 0, len(starts) - 1  # All samples are infeasible together; the last alone is feasible.
    while last - first > 1:
        middle = (first + last) // 2
        if _polygon(*_since(starts[middle], upper, lower), drift):
            last = middle
        else:
            first = middle
    upper, lower = _since(starts[last], upper, lower)
    polygon = _polygon(upper, lower, drift)
    return _moments(polygon)._replace(since=starts[last]) if polygon and upper and lower else None


def _since(start: float, upper: list[Point], lower: list[Point]) -> tuple[list[Point], list[Point]]:
    return upper[bisect.bisect_left(upper, (start, -inf)) :], lower[bisect.bisect_left(lower, (start, -inf)) :]


def _polygon(upper: Sequence[Point], lower: Sequence[Point], drift: float) -> list[Point]:
    """Return the polygon (offset, drift) of the lines below ``upper`` and above ``lower``. It may be empty."""
    below = [(t, d + RESOLUTION + WANDER * abs(t)) for t, d in upper]
    above = [(t, -d + RESOLUTION + WANDER * abs(t)) for t, d in lower]
    most = min((d + drift * abs(t) for t, d in below), default=1.0)
    least = -min((d + drift * abs(t) for t, d in above), default=1.0)
    if most <= least:
        return []
    polygon = [(least, -drift), (most, -drift), (most, drift), (least, drift)]
    for sign, points in ((1.0, below), (-1.0, above)):
        for t, d in _hull(points):
            polygon = _cut(polygon, sign, t, d)
    return polygon


def _hull(points: Sequence[Point]) -> list[Point]:
    """Return the lower convex hull of points that are sorted by x. Only these points can bound a line from above."""
    hull: list[Point] = []
    for t, d in points:
        while len(hull) > 1:
            (t0, d0), (t1, d1) = hull[-2:]
            if (d1 - d0) * (t - t0) < (d - d0) * (t1 - t0):
                break
            hull.pop()
        if hull and hull[-1][0] == t:
            if hull[-1][1] <= d:
                continue
            hull.pop()
        hull.append((t, d))
    return hull


def _cut(polygon: list[Point], sign: float, t: float, d: float) -> list[Point]:
    """Clip a convex polygon to the half-plane sign · (offset + drift · t) ≤ d."""
    excess = [sign * (offset + drift * t) - d for offset, drift in polygon]
    if all(e <= 0 for e in excess):
        return polygon
    kept: list[Point] = []
    for (e, p), (f, q) in pairwise([*zip(excess, polygon, strict=True), (excess[0], polygon[0])] if polygon else []):
        if e <= 0:
            kept.append(p)
        if (e < 0 < f) or (f < 0 < e):
            s = e / (e - f)
            kept.append((p[0] + s * (q[0] - p[0]), p[1] + s * (q[1] - p[1])))
    return kept if len(kept) > 2 else []


def _moments(polygon: list[Point]) -> Line:
    """Return the centroid and covariance of a convex polygon of (offset, drift).

    The variances are increased to allow for the precision of timestamps and for changes of the drift.
    """
    o, r = polygon[0]
    area = x = y = xx = xy = yy = 0.0
    for (x1, y1), (x2, y2) in pairwise([(p - o, q - r) for p, q in polygon[1:]]):  # A fan of triangles.
        cross = x1 * y2 - x2 * y1
        area += cross
        x += cross * (x1 + x2) / 3
        y += cross * (y1 + y2) / 3
        xx += cross * (x1 * x1 + x1 * x2 + x2 * x2) / 6
        yy += cross * (y1 * y1 + y1 * y2 + y2 * y2) / 6
        xy += cross * (2 * x1 * y1 + x1 * y2 + x2 * y1 + 2 * x2 * y2) / 12
    if area > 0:
        x, y, xx, xy, yy = x / area, y / area, xx / area, xy / area, yy / area
    else:
        x, y = (sum(values) / len(polygon) for values in zip(*[(p - o, q - r) for p, q in polygon], strict=True))
        xx, xy, yy = x * x, x * y, y * y
    oo, od, dd = max(xx - x * x, 0.0), xy - x * y, max(yy - y * y, 0.0)
    return Line(o + x, r + y, (oo + RESOLUTION**2, od, dd + WANDER**2))
