"""Keeps maneuvering robots apart. This check runs at every update, with the newest measurements.

Two robots cannot approach each other faster than the sum of their speeds, whatever their poses are. That bound needs
only a distance, and it is enough for robots that are far apart. Closer robots keep their speed only if every hypothesis
shows that they stay apart.
"""

from collections.abc import Collection, Mapping
from math import hypot, inf

import numpy as np

from dgorl.estimate import Blocked, Maneuver
from dgorl.estimator.maneuvers.paths import Path, arcs, distances_along, positions
from dgorl.estimator.maneuvers.situation import UNIDENTIFIED, Pair, Situation, sigma_points
from dgorl.estimator.maneuvers.tuning import TUNING
from dgorl.estimator.output.maneuver_text import SLOWEST_M_S
from dgorl.estimator.store.segments import SegmentKey

Maneuvers = dict[SegmentKey, Maneuver]

_SHARES = np.linspace(0.0, 1.0, 9)
"""The times at which the distances between maneuvering robots are checked, as fractions of the maneuver's duration."""


def shortest_duration(situation: Situation) -> float:
    """Return the time in seconds for which a suggested motion must be safe, so that it outlasts the next update."""
    return max(TUNING.shortest_duration_s, 2 * situation.configuration.period)


def keep_clear(situation: Situation, planned: Maneuvers, retreating: Collection[Pair] = ()) -> Maneuvers:
    """Shorten or slow down the planned motions until the robots keep the configured minimum distance.

    Robots without a planned motion are assumed to keep their velocity. Turn rates stay as planned, so a robot that has
    to stop turns until its way is clear. A car cannot do that, and turns only as its turning radius allows. The
    ``retreating`` pairs drive back along their own paths, which is safe.
    """
    shortest, maneuvers = shortest_duration(situation), dict(planned)
    gaps = {pair: gap for pair, gap in _gaps(situation, planned).items() if pair not in retreating}
    unchecked = list(gaps)
    while pair := next((pair for pair in unchecked if not _is_safe(situation, maneuvers, pair, gaps, shortest)), None):
        # Slowing a robot changes its path, so the pairs that passed are checked again.
        unchecked.remove(pair)
        movers = [key for key in pair if key in maneuvers]
        own = sum(abs(maneuvers[key].v) for key in movers)
        others = _closing_speed(situation, maneuvers, pair) - own
        share = min(max(gaps[pair] / shortest - others, 0.0) / own, 1.0) if own else 0.0
        for key in movers:
            v, omega, duration = maneuvers[key]
            limit = situation.maximum_turn_rate(key, share * v)
            maneuvers[key] = Maneuver(share * v, min(max(omega, -limit), limit), duration)
    for pair, gap in gaps.items():
        closing = _closing_speed(situation, maneuvers, pair)
        safe = max(gap / closing, shortest) if closing else inf
        for key in pair:
            if key in maneuvers and safe < maneuvers[key].duration:
                maneuvers[key] = maneuvers[key]._replace(duration=safe)
    for key, maneuver in maneuvers.items():
        if abs(maneuver.v) < SLOWEST_M_S <= abs(planned[key].v):
            maneuvers[key] = Blocked(*maneuver)
    return maneuvers


def is_clear(situation: Situation, maneuvers: Maneuvers) -> bool:
    """Return whether these maneuvers keep the configured clearance between all robots without being slowed down."""
    gaps, duration = _gaps(situation, maneuvers), max(each.duration for each in maneuvers.values())
    return all(_is_safe(situation, maneuvers, pair, gaps, duration) for pair in gaps if UNIDENTIFIED not in pair)


def stay_apart(situation: Situation, pair: Pair, paths: tuple[Path, Path], gap: float) -> bool:
    """Return whether two robots that follow ``paths`` reduce their distance by at most ``gap`` meters.

    Each path (T,) is in its robot's frame. This must hold for every hypothesis of their relative pose, and the result
    is False if there is none.
    """
    hypotheses = situation.hypotheses(*pair)
    for _, seen in hypotheses:
        points, is_covered = sigma_points(seen, TUNING.pose_sigmas, has_heading=not pair[1].beacon)
        along = distances_along(points, *paths)
        if not is_covered or (along[:, :1] - along).max() > max(gap, 0.0):
            return False
    return bool(hypotheses)


def _gaps(situation: Situation, maneuvers: Maneuvers) -> dict[Pair, float]:
    """Return by how many meters two robots may approach each other before they are closer than allowed.

    Only nearby pairs of which at least one robot has a maneuver are listed.
    """
    clearance = situation.clearance
    speeds = {key: hypot(vx, vy) for key, (vx, vy, _) in situation.twists.items()}
    fastest = max(*speeds.values(), *(abs(each.v) for each in maneuvers.values()))
    limit = clearance + 2 * fastest * max(each.duration for each in maneuvers.values())
    distances = situation.estimated_distances(limit)
    for (a, b), link in situation.links.items():
        if (distance := link.distance - (speeds[a] + speeds[b]) * link.age) < distances.get((a, b), limit):
            distances[a, b] = distance
    return {pair: d - clearance for pair, d in sorted(distances.items()) if not maneuvers.keys().isdisjoint(pair)}


def _closing_speed(situation: Situation, maneuvers: Maneuvers, pair: Pair) -> float:
    return sum(abs(maneuvers[key].v) if key in maneuvers else hypot(*situation.twists[key][:2]) for key in pair)


def _is_safe(
    situation: Situation, maneuvers: Maneuvers, pair: Pair, gaps: Mapping[Pair, float], duration: float
) -> bool:
    if _closing_speed(situation, maneuvers, pair) * duration <= gaps[pair]:
        return True
    twists = [(maneuvers[k].v, 0.0, maneuvers[k].omega) if k in maneuvers else situation.twists[k] for k in pair]
    path_a, path_b = positions(arcs(twists, duration * _SHARES))
    return stay_apart(situation, pair, (path_a, path_b), gaps[pair])
