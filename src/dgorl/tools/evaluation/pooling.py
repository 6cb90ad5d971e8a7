"""Pools the rounds that one setup has driven on a floor into one assessment."""

from collections.abc import Sequence
from dataclasses import replace
from math import dist
from statistics import fmean

import numpy as np

from dgorl.simulation.floors.planner import RoutePlanner
from dgorl.tools.evaluation.driving import Driving
from dgorl.tools.evaluation.floor import FloorAssessment, summarize_tiles
from dgorl.tools.evaluation.passages import SEPARATION_M, Passage

PASSED_M = 0.5
"""A robot that has come this close to the middle of a passage has used it."""


def pool_rounds(rounds: Sequence[FloorAssessment], planner: RoutePlanner) -> FloorAssessment:
    """Return the assessment of simulated drives of equal duration, with the same robots and anchors."""
    positions = np.vstack([each.positions for each in rounds])
    errors = np.concatenate([each.errors for each in rounds])
    unlocated = np.vstack([each.unlocated for each in rounds])
    drivings = [each.driving for each in rounds if each.driving is not None]
    return replace(
        rounds[0],
        positions=positions,
        errors=errors,
        tile_errors=summarize_tiles(positions, errors),
        unlocated=unlocated,
        located_share=fmean(each.located_share for each in rounds),
        passages=find_recurring_passages(rounds),
        driving=_pool_drivings(drivings, planner.measure_visited(np.vstack([positions, unlocated]))),
    )


def find_recurring_passages(rounds: Sequence[FloorAssessment]) -> list[Passage]:
    """Return the passages that were too narrow in at least half of the rounds that used them, the worst first.

    Each has the figures of its median round. The worst round would get worse with every further one.
    """
    remaining = sorted((passage for each in rounds for passage in each.passages), key=lambda passage: passage.margin)
    recurring = []
    while remaining:
        worst = remaining[0]
        same = [passage for passage in remaining if are_one_place(passage, worst)]
        narrow = [any(passage in same for passage in each.passages) for each in rounds]
        used = [is_narrow or has_passed(each, worst) for each, is_narrow in zip(rounds, narrow, strict=True)]
        if 2 * sum(narrow) >= sum(used):
            recurring.append(same[(len(same) - 1) // 2])
        remaining = [passage for passage in remaining if passage not in same]
    return sorted(recurring, key=lambda passage: passage.margin)


def are_one_place(first: Passage, second: Passage) -> bool:
    """Return whether two passages are so close that an assessment reports only one of them."""
    return dist((first.x, first.y), (second.x, second.y)) <= SEPARATION_M


def has_passed(floor: FloorAssessment, passage: Passage) -> bool:
    """Return whether any robot with a pose has used a passage."""
    return bool((np.hypot(*(floor.positions - (passage.x, passage.y)).T) <= PASSED_M).any())


def _pool_drivings(drivings: Sequence[Driving], visited_share: float) -> Driving:
    docks = np.array([each.docks for each in drivings])
    is_fixed = (docks[..., :2] == docks[0, :, :2]).all(axis=(0, 2))
    return replace(
        drivings[0],
        driven_m=sum(each.driven_m for each in drivings),
        contacts=[contact for each in drivings for contact in each.contacts],
        without_permit_share=fmean(each.without_permit_share for each in drivings),
        slowed_share=fmean(each.slowed_share for each in drivings),
        visited_share=visited_share,
        docks=docks[0, is_fixed],
        restricted_shares=[share for each in drivings for share in each.restricted_shares],
    )
