"""Lets the rivals compete with the present explanation of a solution's ranges, and with each other."""

from collections.abc import Callable, Sequence
from itertools import combinations
from operator import attrgetter
from typing import NamedTuple

from dgorl.errors import Undetermined
from dgorl.estimator.expansion.rivals.levels import fit_levels
from dgorl.estimator.expansion.rivals.offsets import fit_offsets, may_be_wide
from dgorl.estimator.expansion.rivals.table import COARSE_HEIGHT_SIGMA_M, Fit
from dgorl.estimator.optimization.calibration.priors import find_coarseness
from dgorl.estimator.optimization.graph.component import Component, Group, Step
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.sensors.wide_offsets import WideOffsets
from dgorl.estimator.store.view import MeasurementView


class Weighing(NamedTuple):
    """The best ``fit``, and whether it ``wins`` against the present explanation."""

    fit: Fit
    wins: bool

    @property
    def is_clear(self) -> bool:
        """Whether it wins, and removes much of the misfit."""
        return self.wins and self.fit.is_clear


def has_rivals(view: MeasurementView) -> bool:
    """Return whether any rival can apply. A prior that the user states replaces its rival."""
    return may_be_wide(view) or (bool(view.heights) and view.given.calibration is True)


def weigh_rivals(
    step: Step, solution: Component, bodies: Sequence[Group], earlier: WideOffsets | None
) -> Weighing | None:
    """Weigh the rivals by the data of a solution, whose ``bodies`` may be placed otherwise. None means no evidence.

    ``earlier`` holds the offsets that await their confirmation, if any.
    """
    is_multipath = find_coarseness(step.view, step.now) >= STATISTICS.sensors.coarseness_of_multipath
    offsets = _attempt(lambda: fit_offsets(step, solution, bodies, earlier)) if may_be_wide(step.view) else []
    if _has_coarse_heights(step, solution):  # Their errors matter less at longer distances, which mimics short ranges.
        offsets = [each for each in offsets if _lengthens(each, WideOffsets())]
    # Each robot on the ground costs a search, so they are tried only if the ranges are too long.
    present = step.view.sensors.wide_offsets
    tries_ground = any(_wins(each, is_multipath=is_multipath) for each in offsets if _lengthens(each, present))
    levels = _attempt(lambda: fit_levels(step, solution, bodies, tries_ground=tries_ground))
    if winners := [each for each in (*offsets, *levels) if _wins(each, is_multipath=is_multipath)]:
        return Weighing(max(winners, key=attrgetter("log_odds")), wins=True)
    return Weighing(max(offsets, key=attrgetter("log_odds")), wins=False) if offsets else None


def _wins(fit: Fit, *, is_multipath: bool) -> bool:
    rival = fit.rival
    is_mimicked = (is_multipath and not rival.survives_multipath) or (rival.must_be_clear and not fit.is_clear)
    return fit.log_odds >= 0.0 and fit.change_m >= rival.least_change_m and not is_mimicked


def _has_coarse_heights(step: Step, solution: Component) -> bool:
    heights = step.view.heights
    newest = (heights[key.robot].newest(step.now) for key in solution.segments if key.robot in heights)
    return any(variance > COARSE_HEIGHT_SIGMA_M**2 for _, variance in filter(None, newest))


def _lengthens(fit: Fit, other: WideOffsets) -> bool:
    """Return whether some offsets make no link much shorter than the ``other`` ones do, as no level does."""
    pairs = list(combinations(fit.variances, 2))
    return bool((fit.offsets.in_all(pairs) - other.in_all(pairs)).min() > -fit.rival.least_change_m)


def _attempt(fit: Callable[[], list[Fit]]) -> list[Fit]:
    try:
        return fit()
    except Undetermined, ValueError:  # The data show nothing, or absurd values leave no valid graph.
        return []
