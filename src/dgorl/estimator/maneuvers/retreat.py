"""Separates cars that have come too close, because they cannot turn on the spot until their way is clear.

Two robots that both drive back along their paths return to the distance that they had before. That holds whatever their
relative pose is, so it needs no hypothesis.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from dgorl.body_settings import body_of
from dgorl.estimator.maneuvers.exploration import Command, exploration_speed
from dgorl.estimator.maneuvers.situation import Pair, Situation
from dgorl.estimator.maneuvers.tuning import TUNING
from dgorl.estimator.maneuvers.weave import mean_command
from dgorl.estimator.output.team_now import TeamNow
from dgorl.estimator.store.segments import Segment, SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import CHECKPOINT_INTERVAL


class Past(NamedTuple):
    """The team's ``situation`` at an earlier time, and the ``commands`` that undo its motion since then in one plan."""

    situation: Situation
    commands: Mapping[SegmentKey, Command]


def look_back(view: MeasurementView, team: TeamNow, segments: Sequence[Segment], now: float) -> list[Past]:
    """Return the situations to which robots could retreat from ``now`` seconds. There are none without a car."""
    if not any(body_of(view.given, each.key.robot).turning_radius for each in segments):
        return []
    found = []
    for span in TUNING.retreat_spans_s:
        means = {each.key: mean_command(each, now, span) for each in segments if each.key.begin <= now - span + 1.0}
        share = -span / CHECKPOINT_INTERVAL
        commands = {key: (share * v, share * omega) for key, (v, omega) in means.items()}
        found.append(Past(Situation(view, team, now - span + 1.0), commands))
    return found


def plan_retreats(
    situation: Situation, pasts: Sequence[Past], pairs: Sequence[Pair], movers: Sequence[SegmentKey]
) -> tuple[dict[SegmentKey, Command], dict[Pair, float]]:
    """Return the commands of the ``movers`` that should retreat, and the distance in meters of each such pair."""
    commands: dict[SegmentKey, Command] = {}
    distances: dict[Pair, float] = {}
    near = situation.clearance + TUNING.planning_margin_m
    for pair in pairs:
        distance = situation.links[pair].distance
        if distance >= near or all(situation.maximum_turn_rate(key, 0.0) for key in pair):
            continue
        earlier = [each for each in pasts if pair in each.situation.links and each.commands.keys() >= set(pair)]
        past = max(earlier, key=lambda each: each.situation.links[pair].distance, default=None)
        if past is None or past.situation.links[pair].distance < distance + TUNING.retreat_gain_m:
            continue
        own = {key: past.commands[key] for key in pair if key in movers}
        # A robot that keeps to its own task must not have moved, and a robot can undo only one span.
        is_still = all(abs(past.commands[key][0]) < TUNING.formation_speed_m_s for key in pair if key not in own)
        if own and is_still and all(commands.get(key, command) == command for key, command in own.items()):
            commands |= own
            distances[pair] = distance
    fastest = max((abs(v) for v, _ in commands.values()), default=0.0)
    share = min(exploration_speed(situation) / fastest, 1.0) if fastest else 1.0
    for key, (v, omega) in commands.items():
        limit = situation.maximum_turn_rate(key, share * v)
        commands[key] = share * v, min(max(share * omega, -limit), limit)
    return commands, distances
