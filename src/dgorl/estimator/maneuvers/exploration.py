"""Chooses an arc for every robot that is not tracked yet, jointly for the team.

Each link's relative pose is represented by sample poses: its hypotheses, and sigma points along their least observable
directions. A good pair of arcs makes the samples predict different ranges, so that the measurements tell them apart.
"""

from collections.abc import Mapping, Sequence
from itertools import cycle
from math import radians

import numpy as np

from dgorl import se2
from dgorl.estimator.maneuvers.paths import Path, Trail, arcs, distances_along, positions
from dgorl.estimator.maneuvers.radius import confine
from dgorl.estimator.maneuvers.situation import UNIDENTIFIED, Pair, Situation, sigma_points
from dgorl.estimator.maneuvers.tuning import TUNING
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.times import CHECKPOINT_INTERVAL, DELAY
from dgorl.se2 import Array

Command = tuple[float, float]
"""A forward speed in m/s and a turn rate in rad/s."""

TIMES = np.arange(CHECKPOINT_INTERVAL + 1.0)
"""The times in seconds, from the start of a plan, at which distances are predicted."""

_COST_PER_METER = 100.0
"""The cost per meter by which a planned path comes too close to another robot. It outweighs any gain in information."""


def find_unresolved(situation: Situation, limit: float = 1.0) -> tuple[list[Pair], list[SegmentKey]]:
    """Return the pairs that measure each other but are not tracked, and the robots that should move to change that.

    A pair is listed if its uncertainty exceeds ``limit`` times the largest that counts as tracked. A robot that already
    tracks another one is left to its own task if its partner is new, unless it is parked with an uncertain heading.
    """
    links = [pair for pair in situation.links if UNIDENTIFIED not in pair and situation.faulty.isdisjoint(pair)]
    is_tracked = {pair: situation.uncertainty(*pair) <= limit for pair in links if not pair[0].beacon}
    settled = {key for pair in is_tracked if is_tracked[pair] for key in pair}
    unresolved, movers = [pair for pair in is_tracked if not is_tracked[pair]], set[SegmentKey]()
    for pair in unresolved:
        robots = {key for key in pair if not key.beacon}
        parked = {key for key, other in (pair, pair[::-1]) if key in robots and situation.needs_to_drive(key, other)}
        newcomers = robots - settled
        movers |= (newcomers | parked) if newcomers else robots
    return unresolved, sorted(movers)


def initial_circles(situation: Situation, movers: Sequence[SegmentKey]) -> dict[SegmentKey, Command]:
    """Return a speed and turn rate for each robot in ``movers``, for use while only their distances are known.

    The robots drive circles of different sizes, which makes their relative poses observable.
    """
    return {key: _command(situation, key, share) for key, share in zip(movers, cycle(TUNING.opening_turns))}


def plan_exploration(
    situation: Situation, unresolved: Sequence[Pair], movers: Sequence[SegmentKey], trails: Mapping[SegmentKey, Trail]
) -> dict[SegmentKey, Command]:
    """Return a speed and turn rate for each of the ``movers``, to best reveal the ``unresolved`` relative poses.

    The commands start one second after the time of ``situation``. The ``trails`` lead back to where the robots began.
    """
    speed = exploration_speed(situation)
    scored = _select_links(situation, [pair for pair in unresolved if situation.hypotheses(*pair)], movers)
    informed = {key for pair in scored for key in pair}
    # Standing still is no candidate: it would always be the safest choice, and nothing would ever change.
    commands = {
        key: [_command(situation, key, share) for share in TUNING.candidate_turns] if key in informed else [first]
        for key, first in initial_circles(situation, movers).items()
    }
    commands = {key: [confine(situation, key, each, trails.get(key)) for each in own] for key, own in commands.items()}
    reach = situation.clearance + 2 * speed * (DELAY + CHECKPOINT_INTERVAL)
    near = [pair for pair in situation.estimated_distances(reach) if not commands.keys().isdisjoint(pair)]
    pairs = sorted({*scored, *near})
    paths = {key: _paths(situation, key, commands.get(key)) for key in {key for pair in pairs for key in pair}}
    choice = _minimize({pair: _costs(situation, pair, paths, speed, is_scored=pair in scored) for pair in pairs})
    return {key: options[choice.get(key, 0)] for key, options in commands.items()}


def exploration_speed(situation: Situation) -> float:
    """Return the speed in m/s of robots that are not tracked yet."""
    return min(situation.configuration.maneuvers.speed, situation.maximum_speed)


def _command(situation: Situation, key: SegmentKey, share: float) -> Command:
    """Return the exploration speed with a share of the largest turn rate that the robot may have at that speed."""
    speed = exploration_speed(situation)
    return speed, share * min(situation.configuration.maneuvers.turn_rate, situation.maximum_turn_rate(key, speed))


def _select_links(situation: Situation, links: Sequence[Pair], movers: Sequence[SegmentKey]) -> set[Pair]:
    by_distance = sorted(links, key=lambda pair: situation.links[pair].distance)
    return {pair for key in movers for pair in [each for each in by_distance if key in each][: TUNING.scored_links]}


def _paths(situation: Situation, key: SegmentKey, commands: Sequence[Command] | None) -> Path:
    """Return a robot's complex positions x + iy (C, T) at T times under each of C commands, in its current frame.

    It keeps its current twist until the commands start. If ``commands`` is None, it keeps that twist throughout and C
    is 1.
    """
    twist = situation.twists[key]
    twists = [twist] if commands is None else [(v, 0.0, omega) for v, omega in commands]
    return positions(se2.compose(se2.exp(DELAY * np.array(twist)), arcs(twists, TIMES)))


def _costs(
    situation: Situation, pair: Pair, paths: Mapping[SegmentKey, Path], speed: float, *, is_scored: bool
) -> Array:
    """Return the cost (A, B) of every combination of the A and B candidate paths of two robots.

    Coming too close is penalized. If ``is_scored``, the log variance of their relative pose after the maneuver is
    added.
    """
    hypotheses = situation.hypotheses(*pair)
    points = np.concatenate([sigma_points(seen, 1.0, has_heading=not pair[1].beacon)[0] for _, seen in hypotheses])
    along = distances_along(points, paths[pair[0]][:, None], paths[pair[1]][None])
    wanted = np.minimum(situation.clearance + TUNING.planning_margin_m, along[..., :1])
    costs: Array = _COST_PER_METER * (wanted - along).max(axis=(0, 3)).clip(0.0)
    if not is_scored:
        return costs
    # The square root keeps improbable hypotheses relevant, because acceptance needs a probability of 0.999.
    weights = np.sqrt([p for p, _ in hypotheses[: TUNING.scored_hypotheses]]).repeat(len(points) // len(hypotheses))
    points, along = points[: len(weights)], along[: len(weights)]
    changes = (along[..., 1:] - along[..., :1]) @ situation.whitening(pair, speed, TIMES[1:]).T
    limits = situation.configuration.status
    lever = 0.0 if pair[1].beacon else limits.accuracy / radians(limits.heading)
    return costs + np.log(_remaining_variance(points, weights, changes, lever))


def _remaining_variance(points: Array, weights: Array, changes: Array, lever: float) -> Array:
    """Predict how uncertain a relative pose remains after two robots drive each of A × B pairs of candidate paths.

    The pose is represented by M weighted samples ``points`` (M, 3), and ``changes`` (M, A, B, T) holds the whitened
    distances that each predicts at T times. The result is a variance (A, B), in which ``lever`` in meters weights the
    headings. Two samples whose distances differ by χ² keep the share 1 / (1 + χ²/4) of their squared difference, which
    is exact for the sigma points of a linear model.
    """
    first, second = np.triu_indices(len(points), 1)
    position, heading = positions(points), lever * np.exp(1j * points[:, 2])
    squared = np.abs(position[first] - position[second]) ** 2 + np.abs(heading[first] - heading[second]) ** 2
    chi_squared = np.square(changes[first] - changes[second]).sum(axis=-1)
    variance: Array = np.tensordot(weights[first] * weights[second] * squared, 1.0 / (1.0 + chi_squared / 4), 1)
    return variance + 1e-12


def _minimize(costs: Mapping[Pair, Array]) -> dict[SegmentKey, int]:
    """Return each robot's choice that minimizes the sum of pairwise costs, by improving one pair at a time."""
    choice = {key: 0 for pair in costs for key in pair}
    neighbors: dict[SegmentKey, list[tuple[SegmentKey, Array]]] = {key: [] for key in choice}
    for (a, b), table in costs.items():
        neighbors[a].append((b, table))
        neighbors[b].append((a, table.T))
    for (a, b), table in [*costs.items()] * 2:
        rest_a, rest_b = (
            np.reshape(sum(each[:, choice[other]] for other, each in neighbors[key] if other not in (a, b)), -1)
            for key in (a, b)
        )
        choice[a], choice[b] = divmod(int((table + rest_a[:, None] + rest_b).argmin()), table.shape[1])
    return choice
