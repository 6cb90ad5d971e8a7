"""Checks that bearings and ground truth use the same angle conventions as the odometry.

When a robot turns, the bearings that it measures change by the opposite angle. Its ground truth shows the
same turn as its odometry. These relations hold over a few seconds of any motion, and common errors break them in
ways that can be told apart.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from math import pi
from typing import Literal

import numpy as np
from numpy.typing import NDArray

from dgorl.findings import Finding, problem
from dgorl.measurements import Bearing
from dgorl.se2 import Array, wrap
from dgorl.sensing.trajectory import Trajectory

AREA = "log"
_SHORTEST_S, _LONGEST_S = 1.0, 3.0
"""The angle checks use the change between two instants that are this many seconds apart."""
_LEAST_TURN_RAD, _LEAST_TRAVEL_M = 0.3, 0.2
"""A time interval is used for the angle checks only if the robot turned or drove more than this in it."""
_BAD_RAD, _IMPROVEMENT, _LEAST_INTERVALS = 0.3, 2.0, 20
"""An error is reported if the median residual exceeds ``_BAD_RAD`` and a correction reduces it.

The reduction must exceed the factor ``_IMPROVEMENT``, and the test needs at least ``_LEAST_INTERVALS`` intervals.
"""

Axis = Literal["forward", "lateral", "turn"]
_Heading = Callable[[Array], Array]
_Diagnosis = tuple[str, str]
"""A description of a convention error, and the advice that fixes it."""

_BACKWARD = "points against the direction of travel", "make v positive for forward motion, or add π to theta"
_CLOCKWISE = (
    "it turns in the opposite direction to the odometry",
    "turn rates are positive counterclockwise; change their sign",
)
_CLOCKWISE_BEARINGS = "are clockwise, or else the turn rates are clockwise", "make both positive counterclockwise"
_CLOCKWISE_OR_MIRRORED = (
    f"{_CLOCKWISE_BEARINGS[0]}, or the radio reports a tag behind it as if in front",
    f"set `bearings: {{mirrored: true}}` if the radio has only two antennas, and otherwise {_CLOCKWISE_BEARINGS[1]}",
)
_HEADING_ERRORS: Mapping[_Diagnosis, _Heading] = {
    ("is in degrees", "record radians, or name the column `theta [deg]`"): np.radians,
    ("is measured clockwise from north", "convert it with theta = π/2 − heading"): lambda t: pi / 2 - t,
    ("is in degrees clockwise from north", "convert it with theta = (90 − heading) · π/180"): (
        lambda t: pi / 2 - np.radians(t)
    ),
    ("is clockwise", "theta is positive counterclockwise; change its sign"): lambda t: -t,
    _BACKWARD: lambda t: t + pi,
}
"""The errors that a ground truth heading may have, each with the function that corrects it."""


def check_bearings(
    bearings: Sequence[Bearing],
    trajectories: Mapping[str, Trajectory],
    angular_scale: float,
    tags: Collection[str] = (),
) -> Iterator[Finding]:
    """Report robots whose bearings of other robots or of ``tags`` do not change as their own turns require."""
    pairs: dict[tuple[str, str], list[tuple[float, float]]] = defaultdict(list)
    for m in bearings:
        if m.observer in trajectories and (m.target in trajectories or m.target in tags):
            pairs[m.observer, m.target].append((m.stamp, m.bearing))
    changes: dict[tuple[str, bool], list[Array]] = defaultdict(list)
    for (observer, target), rows in pairs.items():
        stamps, angles = np.array(sorted(rows)).T
        known = [trajectories[name] for name in (observer, target) if name in trajectories]
        first, last = _intervals(stamps, *known)
        turns = [angular_scale * trajectory.turn_between(stamps[first], stamps[last]) for trajectory in known]
        table = np.stack([angles[last] - angles[first], *turns])
        changes[observer, len(known) == 1].append(table[:, np.abs(turns[0]) > _LEAST_TURN_RAD])
    found: dict[_Diagnosis, set[str]] = defaultdict(set)
    for (observer, is_of_tags), parts in changes.items():
        if diagnosis := (_tag_bearing_error if is_of_tags else _bearing_error)(*np.concatenate(parts, axis=1)):
            found[diagnosis].add(observer)
    for (what, advice), names in found.items():
        yield problem(AREA, f"the bearings of {', '.join(sorted(names))} {what}", advice)


def _bearing_error(measured: Array, own: Array, other: Array) -> _Diagnosis | None:
    """Return the error that explains the changes of bearings, given the turns of the observer and of its targets."""
    residuals = {
        _CLOCKWISE_BEARINGS: measured - own,
        ("are measured from a fixed direction", "subtract the robot's heading from them"): measured,
        ("were measured by the other robot", "`from` is the observer; swap `from` and `to`"): measured + other,
    }
    return _best_explanation(measured + own, residuals)


def _tag_bearing_error(measured: Array, own: Array) -> _Diagnosis | None:
    """Return the error that explains the changes of the bearings of tags, given the turns of the observer.

    A robot that follows a tag keeps its bearing constant, and a tag may overtake a turn in one direction. So only a
    wrong sign can be told, and only if it shows in both directions.
    """
    sides = (own > 0, own < 0)
    found = [_best_explanation((measured + own)[k], {_CLOCKWISE_BEARINGS: (measured - own)[k]}) for k in sides]
    return _CLOCKWISE_OR_MIRRORED if all(found) else None


def check_truth(
    truth: Mapping[str, Array], trajectories: Mapping[str, Trajectory], scales: tuple[float, float]
) -> tuple[list[Finding], dict[Axis, list[str]]]:
    """Report ground truth that does not move like the odometry. Also return the robots whose axes seem inverted.

    ``scales`` are the configured linear and angular scale factors of the odometry.
    """
    found: dict[_Diagnosis, list[str]] = defaultdict(list)
    for robot in sorted(truth.keys() & trajectories.keys()):
        if diagnosis := _truth_error(truth[robot], trajectories[robot], scales):
            found[diagnosis].append(robot)
    findings = [
        problem(AREA, f"ground truth of {', '.join(own)}: {what}", advice) for (what, advice), own in found.items()
    ]
    return findings, {"turn": found[_CLOCKWISE], "forward": found[f"its heading {_BACKWARD[0]}", _BACKWARD[1]]}


def _truth_error(rows: Array, trajectory: Trajectory, scales: tuple[float, float]) -> _Diagnosis | None:
    stamps, theta = rows[:, 0], rows[:, 3]
    first, last = _intervals(stamps, trajectory)
    true_step = rows[last, 1:3] - rows[first, 1:3]
    step = scales[0] * (trajectory.positions_at(stamps[last]) - trajectory.positions_at(stamps[first]))
    true_length, length = np.linalg.norm(true_step, axis=1), np.linalg.norm(step, axis=1)
    drives = length > _LEAST_TRAVEL_M
    if drives.sum() < _LEAST_INTERVALS:
        return None
    ratio = float(np.median(true_length[drives] / length[drives]))
    if ratio > 30.0:
        unit, factor = ("mm", 1000) if ratio > 300.0 else ("cm", 100)
        return (
            f"it moves about {factor} times as far as the odometry",
            f"if it is in {unit}, divide x and y by {factor}",
        )
    drives &= true_length > _LEAST_TRAVEL_M
    midway = np.interp((stamps[first] + stamps[last]) / 2, trajectory.stamps, trajectory.headings)
    implied = np.arctan2(true_step[:, 1], true_step[:, 0]) - (np.arctan2(step[:, 1], step[:, 0]) - midway)

    def residual(corrected: _Heading) -> Array:
        """Return the heading implied by the direction of travel minus the ground-truth heading, in radians.

        ``corrected`` is a candidate fix for the ground truth, such as a conversion from degrees to radians.
        """
        a, b = corrected(theta[first]), corrected(theta[last])
        return np.asarray((implied - a - wrap(b - a) / 2)[drives])

    residuals = {(f"its heading {what}", advice): residual(fix) for (what, advice), fix in _HEADING_ERRORS.items()}
    if diagnosis := _best_explanation(residual(lambda t: t), residuals):
        return diagnosis
    turn, true_turn = scales[1] * trajectory.turn_between(stamps[first], stamps[last]), theta[last] - theta[first]
    turns = np.abs(turn) > _LEAST_TURN_RAD
    return _best_explanation((true_turn - turn)[turns], {_CLOCKWISE: (true_turn + turn)[turns]})


def _best_explanation(recorded: Array, corrected: Mapping[_Diagnosis, Array]) -> _Diagnosis | None:
    """Return the convention error whose correction removes large angular residuals, or None if there is none.

    ``recorded`` holds the residuals in radians without any correction, and ``corrected`` those after each correction.
    """
    if len(recorded) < _LEAST_INTERVALS:
        return None
    medians = {diagnosis: float(np.median(np.abs(wrap(angles)))) for diagnosis, angles in corrected.items()}
    best, as_recorded = min(medians, key=medians.__getitem__), float(np.median(np.abs(wrap(recorded))))
    return best if as_recorded > _BAD_RAD and _IMPROVEMENT * medians[best] < as_recorded else None


def _intervals(stamps: Array, *trajectories: Trajectory) -> tuple[NDArray[np.intp], NDArray[np.intp]]:
    """Return the indices of pairs of timestamps that are a few seconds apart, with no odometry gap between them."""
    last = np.searchsorted(stamps, stamps + _SHORTEST_S)
    first = np.flatnonzero(last < len(stamps))
    last = last[first]
    is_usable = stamps[last] - stamps[first] <= _LONGEST_S
    for trajectory in trajectories:
        is_usable &= (stamps[first] >= trajectory.stamps[0]) & (stamps[last] <= trajectory.stamps[-1])
        gaps_begun = np.searchsorted(trajectory.gaps[:, 0], stamps[last])
        is_usable &= gaps_begun <= np.searchsorted(trajectory.gaps[:, 1], stamps[first])
    return first[is_usable], last[is_usable]
