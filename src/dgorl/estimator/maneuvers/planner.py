"""Plans the team's maneuvers every 5 s, and checks them against the newest data at every update.

A plan depends only on the data up to its checkpoint. Robots therefore agree on it
although they update at different times and have not received each other's newest measurements. It also stays the same
until the next checkpoint is used, so a controller that applies the latest maneuver at every update drives whole arcs.
An update only copies the inputs. The plan and the maneuvers are computed when somebody reads them.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache, partial
from math import ceil, floor

from dgorl.estimate import Maneuver
from dgorl.estimator.maneuvers.clearance import Maneuvers, is_clear, keep_clear, shortest_duration
from dgorl.estimator.maneuvers.crowding import Turns, assign_turns, separate
from dgorl.estimator.maneuvers.exploration import Command, find_unresolved, initial_circles, plan_exploration
from dgorl.estimator.maneuvers.paths import Trail, read_trails
from dgorl.estimator.maneuvers.radius import confine_circle
from dgorl.estimator.maneuvers.retreat import Past, look_back, plan_retreats
from dgorl.estimator.maneuvers.situation import UNIDENTIFIED, Pair, Situation, active_segments
from dgorl.estimator.maneuvers.tuning import TUNING
from dgorl.estimator.maneuvers.weave import mean_command, plan_weaves
from dgorl.estimator.output.team_now import TeamNow
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import CHECKPOINT_INTERVAL, DELAY

_Trails = Mapping[SegmentKey, Trail]


@dataclass(frozen=True)
class _Plan:
    """The maneuvers that were planned for one period of 5 s.

    ``linked`` holds the robots that measured another one at that time. ``arcs`` holds one command per robot, which
    applies while the uncertainty of a pair in ``unresolved`` exceeds ``limit``. Otherwise ``weaves`` applies, which
    holds one command per second for robots that briefly leave their place in a formation. ``retreats``
    holds the distance in meters of the pairs whose arcs lead back along their paths. ``turns`` overrides the arcs of
    robots that are too close to each other.
    """

    linked: frozenset[SegmentKey]
    unresolved: Sequence[Pair]
    limit: float
    arcs: Mapping[SegmentKey, Command]
    weaves: Mapping[SegmentKey, Sequence[Command]]
    retreats: Mapping[Pair, float]
    turns: Turns


class Planner:
    """Suggests motions that help localization, for the 5 s after the time ``checkpoint``."""

    def __init__(self, checkpoint: float) -> None:
        self._checkpoint = checkpoint
        self._plan: Callable[[], _Plan] | None = None
        self._may_be_crowded = False

    def prepare(
        self, view: MeasurementView, team: TeamNow, now: float, team_at: Callable[[float], TeamNow]
    ) -> Callable[[], dict[str, Maneuver]]:
        """Return a function that returns the maneuvers for the state ``team`` at ``now`` seconds, by robot name.

        ``team_at`` returns the team's state at another time. It is called only once, for the plan.
        """
        if not view.given.maneuvers.enabled:
            return dict
        if self._plan is None:
            stamp = self._checkpoint
            then, segments = team_at(stamp), active_segments(view, stamp)
            driven = {each.key: mean_command(each, stamp) for each in segments}
            pasts = look_back(view, then, segments, stamp)
            starting = [each for each in segments if stamp - each.key.begin < TUNING.starting_s]
            planned = Situation(view, then, stamp)
            self._may_be_crowded = planned.may_be_crowded
            trails = read_trails(starting, stamp, TUNING.starting_s)
            self._plan = cache(partial(_make_plan, planned, driven, pasts, trails))
        situation, elapsed = Situation(view, team, now), now - self._checkpoint - DELAY
        recent = read_trails(active_segments(view, now), now, TUNING.link_window_s) if self._may_be_crowded else {}
        return partial(_follow, self._plan, situation, _find_rests(view, situation.segments, now), recent, elapsed)


def _follow(
    get_plan: Callable[[], _Plan],
    situation: Situation,
    rests: Mapping[SegmentKey, float],
    trails: _Trails,
    elapsed: float,
) -> dict[str, Maneuver]:
    """Return the maneuvers by robot name, ``elapsed`` seconds after the start of a plan."""
    plan = get_plan()
    unlinked = {key for key in situation.segments if not key.beacon} - plan.linked
    exploring = _explore(situation, plan, unlinked, rests, elapsed)
    found = _weave(situation, plan, elapsed) | (
        exploring if rests else separate(situation, plan.turns, trails, exploring)
    )
    return {key.robot: maneuver for key, maneuver in sorted(found.items())}


def _make_plan(
    situation: Situation, driven: Mapping[SegmentKey, Command], pasts: Sequence[Past], trails: _Trails
) -> _Plan:
    linked = frozenset(key for pair in situation.links if UNIDENTIFIED not in pair for key in pair)
    unresolved, movers = find_unresolved(situation)
    weaves, limit = plan_weaves(situation, movers, driven), TUNING.resolved_uncertainty
    if not unresolved:
        (unresolved, movers), limit = find_unresolved(situation, TUNING.marginal_uncertainty), 1.0
    arcs = plan_exploration(situation, unresolved, movers, trails) if unresolved else {}
    back, retreats = plan_retreats(situation, pasts, unresolved, movers)
    return _Plan(linked, unresolved, limit, arcs | back, weaves, retreats, assign_turns(situation, unresolved, movers))


def _find_rests(view: MeasurementView, keys: Iterable[SegmentKey], now: float) -> dict[SegmentKey, float]:
    """Return the robots that should rest to measure their gyro's bias, with the remaining time in seconds."""
    ends = {
        key: min(end, view.driven[key.robot][0] + TUNING.longest_rest_s)
        for key in keys
        if now < (end := view.core_of(key).rested_at + TUNING.rest_s) and not key.beacon
    }
    return {key: end - now for key, end in ends.items() if end > now}


def _explore(
    situation: Situation, plan: _Plan, unlinked: set[SegmentKey], rests: Mapping[SegmentKey, float], elapsed: float
) -> Maneuvers:
    """Return the maneuvers of robots that are not tracked yet, ``elapsed`` seconds after the start of ``plan``.

    Planned arcs continue while they are needed. Robots in ``unlinked``, which had no measurements at planning time,
    drive circles once they have some. Robots in ``rests`` are stationary instead, whether they are tracked or not.
    """
    commands: dict[SegmentKey, Command] = {}
    if unlinked and any(not unlinked.isdisjoint(pair) for pair in situation.links):
        circles = initial_circles(situation, [key for key in find_unresolved(situation)[1] if key in unlinked])
        commands = {key: confine_circle(situation, key, command) for key, command in circles.items()}
    active = (pair for pair in plan.unresolved if all(key in situation.segments for key in pair))
    if any(situation.uncertainty(*pair) > plan.limit for pair in active):
        commands |= {key: command for key, command in plan.arcs.items() if key in situation.segments}
    if not (commands or rests):
        return {}
    shortest = shortest_duration(situation)
    planned = {key: Maneuver(*each, max(CHECKPOINT_INTERVAL - elapsed, shortest)) for key, each in commands.items()}
    planned |= {key: Maneuver(0.0, 0.0, max(remaining, shortest)) for key, remaining in rests.items()}
    links, tolerance = situation.links, TUNING.retreat_gain_m
    retreating = [
        pair for pair, was in plan.retreats.items() if pair in links and links[pair].distance > was - tolerance
    ]
    return keep_clear(situation, planned, retreating)


def _weave(situation: Situation, plan: _Plan, elapsed: float) -> Maneuvers:
    """Return the current command of each robot that should briefly leave its place in a formation.

    ``elapsed`` is the time in seconds since the start of ``plan``. Commands that would bring robots too close are
    dropped.
    """
    period, second = situation.configuration.period, floor(elapsed)
    duration = ceil((second + 1 - elapsed) / period - 1e-9) * period  # It lasts until an update brings the next part.
    found = {
        key: Maneuver(*commands[second], max(duration, period))
        for key, commands in plan.weaves.items()
        if key in situation.segments and 0 <= second < len(commands)
    }
    return {key: maneuver for key, maneuver in found.items() if is_clear(situation, {key: maneuver})}
