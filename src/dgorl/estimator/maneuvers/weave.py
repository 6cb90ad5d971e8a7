"""Chooses the smallest detour (weave) of one robot that keeps the poses within a rigid formation observable.

Ranges do not observe the rotation of a rigid formation. If one robot leaves its slot by s across a line of sight, a
rotation δ changes that range by s δ. A weave takes one robot out of its slot and back within one plan.
"""

from collections.abc import Iterator, Mapping, Sequence
from math import floor, inf
from typing import NamedTuple

import numpy as np

from dgorl import _core, se2
from dgorl.estimator.formation.connectivity import connected_sets
from dgorl.estimator.maneuvers.clearance import stay_apart
from dgorl.estimator.maneuvers.exploration import TIMES, Command
from dgorl.estimator.maneuvers.paths import Path, arcs, positions
from dgorl.estimator.maneuvers.situation import UNIDENTIFIED, Situation, pair_of
from dgorl.estimator.maneuvers.tuning import TUNING
from dgorl.estimator.store.segments import Segment, SegmentKey, odometry
from dgorl.estimator.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND
from dgorl.se2 import Array

_SURGE = np.array([0.5, 0.5, 0.0, -0.5, -0.5])
"""The change of speed in each second that moves a robot one meter ahead and back."""

_SWERVE = np.array([1.0, -1.0, 0.0, -1.0, 1.0])
"""The change of turn rate in each second that moves a robot at 1 m/s about one meter to the left and back."""


class _Weave(NamedTuple):
    """A robot's brief detour from its place in a formation.

    ``commands`` (5, 2) holds a speed and a turn rate for each second. ``amplitude`` is the detour's size in meters, and
    ``remaining`` is the fraction of the formation's uncertainty that it is predicted to leave.
    """

    robot: SegmentKey
    commands: Array
    amplitude: float
    remaining: float


def plan_weaves(
    situation: Situation, exploring: Sequence[SegmentKey], driven: Mapping[SegmentKey, Command]
) -> dict[SegmentKey, tuple[Command, ...]]:
    """Plan a brief detour (a weave) for one robot of each formation whose uncertainty has reached the warning level.

    The result holds a speed and a turn rate for each second. The robots in ``exploring`` have other maneuvers, and
    belong to no formation. ``driven`` holds the :func:`mean_command` of each robot.
    """
    warning, found = situation.configuration.maneuvers.warning, {}
    excluded = situation.faulty.union(exploring, [UNIDENTIFIED])
    links = [pair for pair in situation.links if excluded.isdisjoint(pair)]
    keys = list(situation.segments)
    index = {key: k for k, key in enumerate(keys)}
    for group in ({keys[k] for k in each} for each in connected_sets((index[a], index[b]) for a, b in links)):
        worst = max(situation.uncertainty(*pair) for pair in links if pair[0] in group)
        leader, *followers = sorted(group, key=lambda key: (key.robot != situation.configuration.maneuvers.leader, key))
        if not warning < worst < inf or (command := _common_command(situation, leader, followers, driven)) is None:
            continue
        # Followers take turns, so that each has a whole plan under its own controller to return to its slot.
        turn = floor(situation.now / CHECKPOINT_INTERVAL) % 2
        weaves = [
            each
            for key in followers[turn::2][: TUNING.weave_candidates]
            for each in _weaves(situation, leader, command, key)
        ]
        enough = [each for each in weaves if each.remaining * worst <= TUNING.weave_target * warning]
        best = min(enough, key=lambda each: (each.amplitude, each.remaining), default=None) or min(
            weaves, key=lambda each: each.remaining, default=None
        )
        if best is not None and best.remaining <= TUNING.weave_gain:
            found[best.robot] = tuple((v, omega) for v, omega in best.commands.tolist())
    return found


def _common_command(
    situation: Situation, leader: SegmentKey, followers: Sequence[SegmentKey], driven: Mapping[SegmentKey, Command]
) -> Command | None:
    """Return the leader's mean speed and turn rate if all followers drive like it, and None otherwise."""
    speed, turn_rate = driven[leader]
    is_formation = abs(speed) > TUNING.formation_speed_m_s and all(
        any(abs(seen.pose[2]) < TUNING.formation_heading_rad for _, seen in situation.hypotheses(leader, key))
        and abs(driven[key][0] / speed - 1) < TUNING.formation_speed_share
        for key in followers
    )
    return (speed, turn_rate) if is_formation else None


def mean_command(segment: Segment, now: float, span: float = CHECKPOINT_INTERVAL) -> Command:
    """Return a robot's mean speed in m/s and turn rate in rad/s over ``span`` seconds before ``now``.

    A detour from its formation cancels over the default span.
    """
    last = segment.core.newest(now)
    first = max(segment.core.first, last - int(span * KEYFRAMES_PER_SECOND))
    if first >= last:
        return 0.0, 0.0
    x, _, turn = np.add.reduce(odometry([segment], [first], [last])[0]).tolist()  # `mean` is far slower.
    return x / (last - first) * KEYFRAMES_PER_SECOND, turn / (last - first) * KEYFRAMES_PER_SECOND


def _weaves(situation: Situation, leader: SegmentKey, command: Command, robot: SegmentKey) -> Iterator[_Weave]:
    """Yield the possible detours of ``robot`` from its formation that respect the speed and distance limits.

    ``command`` is the speed and turn rate of the formation's ``leader``.
    """
    settings, fastest = situation.configuration.maneuvers, situation.maximum_speed
    (x, y, _), covariance, _ = situation.hypotheses(leader, robot)[0][1]
    across = np.array([-y, x]) / max(x * x + y * y, 1e-6)
    rotation_variance = float(across @ covariance[:2, :2] @ across)
    v, omega = command[0] - command[1] * y, command[1]
    course = positions(arcs([v, 0.0, omega], TIMES))
    links = []
    for other in situation.segments:
        if (pair := pair_of(robot, other)) in situation.links and (seen := situation.hypotheses(robot, other)):
            sight = np.exp(-1j * np.angle(positions(seen[0][1].pose)))
            links.append((sight, situation.whitening(pair, abs(v), TIMES[1:])))
    for amplitude in (share * settings.weave for share in TUNING.weave_shares):
        for unlimited in _shapes(v, omega, amplitude):
            speeds = unlimited[:, 0].clip(-fastest, fastest).tolist()
            limits = np.array([(fastest, situation.maximum_turn_rate(robot, speed)) for speed in speeds])
            commands = unlimited.clip(-limits, limits)
            path = positions(_core.chain(np.zeros(3), se2.exp(np.insert(commands, 1, 0.0, axis=1))))
            offset = path - course
            if abs(offset[-1]) <= amplitude / 2 and _has_room(situation, robot, path, course):
                information = sum(np.square(whiten @ (offset[1:] * sight).imag).sum() for sight, whiten in links)
                yield _Weave(robot, commands, amplitude, float(1.0 + rotation_variance * information) ** -0.5)


def _shapes(v: float, omega: float, amplitude: float) -> Iterator[Array]:
    """Yield the commands (5, 2) that move a robot ahead, behind, left and right of its course, and back again."""
    turn = min(amplitude / max(abs(v), 1e-3), TUNING.linear_angle_rad)
    # A swerving robot drives a longer path, so it speeds up to keep pace with the formation.
    pace = np.where(_SWERVE, v / np.sinc(turn / np.pi), v)
    for sign in (-1.0, 1.0):
        surge = v + sign * min(amplitude, 2 * abs(v)) * _SURGE  # The robot never has to reverse.
        yield np.column_stack([surge, np.full_like(surge, omega)])
        yield np.column_stack([pace, omega + sign * turn * _SWERVE])


def _has_room(situation: Situation, robot: SegmentKey, path: Path, course: Path) -> bool:
    """Return whether a robot on ``path`` keeps the minimum distance from the robots that follow ``course``."""
    clearance = situation.clearance
    for pair, distance in situation.estimated_distances(clearance + float(np.abs(path - course).max())).items():
        paths = (path, course) if pair[0] == robot else (course, path)
        if robot in pair and not stay_apart(situation, pair, paths, distance - clearance):
            return False
    return True
