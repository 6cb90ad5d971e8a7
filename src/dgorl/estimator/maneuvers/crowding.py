"""Separates robots that are parked closer than the clearance, where no direction is known to be safe.

They take turns. One creeps straight while the others stand, so that the changes of its ranges are its own. A regression
of the ranges on its positions says whether forward or backward leads away, long before it has covered the gap.
"""

from collections.abc import Mapping, Sequence
from math import copysign, sqrt

import numpy as np

from dgorl.estimate import Blocked, Maneuver
from dgorl.estimator.formation.connectivity import connected_sets
from dgorl.estimator.maneuvers.clearance import Maneuvers, shortest_duration
from dgorl.estimator.maneuvers.exploration import Command, exploration_speed
from dgorl.estimator.maneuvers.paths import Trail
from dgorl.estimator.maneuvers.situation import UNIDENTIFIED, Pair, Situation
from dgorl.estimator.maneuvers.tuning import TUNING
from dgorl.estimator.store.segments import SegmentKey

Turns = Mapping[SegmentKey, Sequence[SegmentKey]]
"""The robots whose turn it is, each with the neighbors that wait for it."""


def assign_turns(situation: Situation, unresolved: Sequence[Pair], movers: Sequence[SegmentKey]) -> Turns:
    """Choose one of the ``movers`` in each crowd. Cars are left out, because they cannot turn between two neighbors."""
    if not situation.may_be_crowded:
        return {}
    clearance = situation.clearance
    close = [pair for pair in unresolved if situation.links[pair].distance < clearance]
    crowded = {key for pair in close for key in pair if key in movers and situation.maximum_turn_rate(key, 0.0)}
    near = [pair for pair in _find_near(situation) if UNIDENTIFIED not in pair]
    turn = int(situation.now // TUNING.turn_s)
    keys = list(situation.segments)
    found = {}
    for indices in connected_sets((keys.index(a), keys.index(b)) for a, b in near):
        crowd = {keys[index] for index in indices}
        if candidates := sorted(crowded & crowd):
            mover = _choose_mover(candidates, near, turn)
            found[mover] = sorted(crowd - {mover})
    return found


def _choose_mover(candidates: Sequence[SegmentKey], near: Sequence[Pair], turn: int) -> SegmentKey:
    """Return a robot at the edge of a crowd. Now and then any robot gets a turn, in case those do not move."""
    rounds, rest = divmod(turn + 1, TUNING.turns_per_round)
    if not rest:
        return candidates[rounds % len(candidates)]
    neighbors = {key: sum(key in pair for pair in near) for key in candidates}
    outermost = [key for key in candidates if neighbors[key] == min(neighbors.values())]
    return outermost[turn % len(outermost)]


def separate(situation: Situation, turns: Turns, trails: Mapping[SegmentKey, Trail], maneuvers: Maneuvers) -> Maneuvers:
    """Return the ``maneuvers`` with those of the crowds replaced."""
    found = dict(maneuvers)
    duration = shortest_duration(situation)
    for mover, waiting in turns.items():
        if mover in found and mover in trails:
            found |= {key: Blocked(0.0, 0.0, duration) for key in waiting if key in found}
            found[mover] = Maneuver(*_escape(situation, mover, trails), duration)
    return found


def _find_near(situation: Situation) -> list[Pair]:
    limit = situation.clearance + TUNING.crowd_margin_m
    return [pair for pair, link in situation.links.items() if link.distance < limit]


def _escape(situation: Situation, mover: SegmentKey, trails: Mapping[SegmentKey, Trail]) -> Command:
    """Return the command that leads a robot away from its near neighbors. It stands once there are none."""
    neighbors = [a if b == mover else b for a, b in _find_near(situation) if mover in (a, b)]
    fits = [_fit_closing(situation, mover, other, trails) for other in neighbors]
    known = [each for each in fits if each is not None]
    if not fits or len(known) < len(fits):
        return 0.0, 0.0
    forward, backward = (max(sign * closing for closing, _ in known) for sign in (1.0, -1.0))
    if min(forward, backward) > TUNING.passing_cosine / 2:  # The regression shrinks the cosines.
        return 0.0, min(situation.configuration.maneuvers.turn_rate, situation.maximum_turn_rate(mover, 0.0)) / 2
    sign = 1.0 if forward <= backward else -1.0
    is_sure = all(sign * closing + TUNING.distance_sigmas * sigma < TUNING.passing_cosine for closing, sigma in known)
    speed = TUNING.leaving_speed_m_s if is_sure else TUNING.probing_speed_m_s
    return copysign(min(speed, exploration_speed(situation)), sign), 0.0


def _fit_closing(
    situation: Situation, mover: SegmentKey, other: SegmentKey, trails: Mapping[SegmentKey, Trail]
) -> tuple[float, float] | None:
    """Return by how much a range shrinks per meter forward, with its σ, or None unless the other has stood for long."""
    if other == UNIDENTIFIED:
        return None
    since = trails[other].standing_since(TUNING.standing_m) if other in trails else -np.inf
    stamps, values, sigmas = situation.ranges(mover, other, since)
    if not len(stamps) or situation.now - stamps.min() < TUNING.baseline_s:
        return None
    places = trails[mover].at(stamps)
    places -= places.mean()
    design = np.array([places.real, places.imag]) / sigmas
    covariance = np.linalg.inv(design @ design.T + 2.0 * np.eye(2))  # A cosine has the variance 1/2.
    gradient = covariance @ design @ ((values - values.mean()) / sigmas)
    return -float(gradient[0]), sqrt(covariance[0, 0])
