"""Keeps the arcs that start a team within ``maneuvers.radius`` of where each robot was switched on."""

import numpy as np

from dgorl import se2
from dgorl.estimator.maneuvers.paths import Trail, arcs, positions
from dgorl.estimator.maneuvers.situation import Situation
from dgorl.estimator.maneuvers.tuning import TUNING
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.times import CHECKPOINT_INTERVAL, DELAY

_TIMES = np.linspace(0.0, CHECKPOINT_INTERVAL, 11)


def confine(
    situation: Situation, key: SegmentKey, command: tuple[float, float], trail: Trail | None
) -> tuple[float, float]:
    """Return the fastest share of a speed and turn rate with which a robot stays near the beginning of its ``trail``.

    The arc starts one second after the time of ``situation``. A robot without a trail, or one that its own task has
    taken to more than twice the radius, keeps the command.
    """
    if trail is None:
        return command
    radius = situation.configuration.maneuvers.radius
    home = trail.find_path()[0]
    start = se2.exp(DELAY * np.array(situation.twists[key]))
    distance = abs(complex(*start[:2]) - home)
    if distance > 2 * radius:
        return command
    limit = max(TUNING.radius_share * radius, distance + 1e-9)
    v, omega = command
    is_car = not situation.maximum_turn_rate(key, 0.0)
    for share in (*TUNING.speed_shares, *(-each for each in TUNING.speed_shares if is_car)):
        fastest_turn = situation.maximum_turn_rate(key, share * v)
        slowed = share * v, min(max(omega, -fastest_turn), fastest_turn)
        path = positions(se2.compose(start, arcs((slowed[0], 0.0, slowed[1]), _TIMES)))
        if np.abs(path - home).max() <= limit:
            return slowed
    return 0.0, 0.0 if is_car else omega


def confine_circle(situation: Situation, key: SegmentKey, command: tuple[float, float]) -> tuple[float, float]:
    """Return a command that keeps a robot within the radius around its present position, until the next plan."""
    v, omega = command
    reach = TUNING.radius_share * situation.configuration.maneuvers.radius
    allowed = max(reach * abs(omega) / 2, reach / (CHECKPOINT_INTERVAL + DELAY))
    if v <= allowed:
        return command
    fastest_turn = situation.maximum_turn_rate(key, allowed)
    if abs(omega) > fastest_turn:  # A car cannot drive a smaller circle.
        allowed = reach / (CHECKPOINT_INTERVAL + DELAY)
        fastest_turn = situation.maximum_turn_rate(key, allowed)
    return allowed, min(max(omega, -fastest_turn), fastest_turn)
