"""Finds a robot that was put elsewhere, by ranges that are too long although the site map has no obstacle on them.

To the tracker, a long range may always be blocked. The map knows better, as long as nobody has added an obstacle.
"""

from math import hypot, inf
from statistics import median

import numpy as np

from dgorl.configuration import site_map_of
from dgorl.estimate import Witness
from dgorl.estimator.integrity.record import PoseRecord, Stance
from dgorl.estimator.optimization.graph.propagation import Relative
from dgorl.estimator.output.range_bounds import RecentRanges, link_offset
from dgorl.estimator.output.team_now import TeamNow
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.geometry.ellipse import major_sigma
from dgorl.occupancy.grid import OccupancyMap
from dgorl.se2 import Array


def has_unexplained_ranges(
    view: MeasurementView, team: TeamNow, key: SegmentKey, record: PoseRecord, now: float
) -> bool:
    """Return whether no link of a robot fits, and one that is clear on the map has lately become far too long.

    That ends with a newer fix or operator's pose that agrees. It also ends after ``fix_patience``, because a robot that
    stands behind a new obstacle would never see its ranges change.
    """
    site_map = site_map_of(view.given)
    links = team.fix_tests.links.get(key)
    if site_map is None or links is None or view.has_heights:
        return False
    state = next((each for each in team.merged if key in each.members and WORLD_KEY in each.members), None)
    if state is None or now - max(links.anchor_at, links.peer_at) < OUTPUT.fresh_range_s:
        return False
    ranges = RecentRanges(view, team.parameters, key.robot, now)
    in_world = state.relative(WORLD_KEY)
    grown_at = -inf
    for other, seen in state.relative(key).items():
        if other == WORLD_KEY or other.robot not in ranges:
            continue
        measured = median(value for _, value, *_ in ranges.rows[other.robot])
        offset = link_offset(team.parameters, view.sensors, key.robot, other.robot)
        is_long = measured - offset > _find_longest(view, key, other, seen.pose) + OUTPUT.unexplained_excess_m
        if is_long and _is_clear(site_map, in_world[key], in_world[other]):
            grown_at = max(grown_at, _find_growth(view, key, other, now))
    given = (each.stamp for each in record.by(Witness.FIXES, Witness.OPERATOR) if each.stance is Stance.SUPPORTS)
    return grown_at > max(given, default=-inf) - OUTPUT.fresh_range_s


def _find_longest(view: MeasurementView, a: SegmentKey, b: SegmentKey, T_a_b: Array) -> float:
    """Return the longest distance in meters between the antennas of two robots."""
    (ax, ay, az), (bx, by, bz) = (
        np.abs([*view.mounted(each.robot).values(), (0, 0, 0)]).max(axis=0) for each in (a, b)
    )
    return hypot(hypot(*T_a_b[:2]) + hypot(ax, ay) + hypot(bx, by), bz - az)


def _find_growth(view: MeasurementView, a: SegmentKey, b: SegmentKey, now: float) -> float:
    """Return the last time within ``fix_patience`` from which the range between two robots has grown that much."""
    rows = view.tables["range"].between(now - view.given.fix_patience, now, ends=False)
    ends = [view.numbers[a], view.numbers[b]]
    is_of_link = np.isin(rows.segment_a, ends) & np.isin(rows.segment_b, ends)
    values = rows.value[is_of_link]
    longest_later = np.maximum.accumulate(values[::-1])[::-1]
    return float(rows.stamp[is_of_link][longest_later - values > OUTPUT.unexplained_excess_m].max(initial=-inf))


def _is_clear(site_map: OccupancyMap, start: Relative, end: Relative) -> bool:
    """Return whether the line between two world poses passes all obstacles by more than their uncertainty."""
    sigma = max(
        major_sigma(each.covariance[0, 0], each.covariance[0, 1], each.covariance[1, 1]) for each in (start, end)
    )
    half_width = OUTPUT.clear_width_m + 2 * sigma
    dx, dy, _ = end.pose - start.pose
    shifts = np.outer(np.linspace(-half_width, half_width, 5), (-dy, dx)) / max(hypot(dx, dy), 1e-6)
    return bool(site_map.are_clear(start.pose[:2] + shifts, end.pose[:2] + shifts).all())
