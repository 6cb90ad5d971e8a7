"""Fits a level far outside the prior of the height offsets, as that of a roof or a mezzanine.

A range changes with the square of a difference in height, so no linearization leads from one level to a distant one.
The search is therefore repeated with a robot high above and far below the others, and with a wide prior of its offset.
"""

from collections.abc import Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, replace
from operator import attrgetter
from typing import NamedTuple

import numpy as np

from dgorl.errors import Undetermined
from dgorl.estimator.expansion.coarse_graph import coarsen
from dgorl.estimator.expansion.hypotheses import concatenate_optima
from dgorl.estimator.expansion.hypothesis_graph import HypothesisGraph, hypothesis_graph_of
from dgorl.estimator.expansion.own_calibration import can_calibrate, find_own_calibration
from dgorl.estimator.expansion.rivals.offsets import search_anew
from dgorl.estimator.expansion.rivals.table import FLYING_LEVEL, GROUND_LEVEL, Fit
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.graph.component import Component, Group, Step, with_links
from dgorl.estimator.sensors.height import HEIGHT_OFFSET
from dgorl.estimator.sensors.left_out import LeftOut
from dgorl.estimator.sensors.parameter import Parameter
from dgorl.se2 import Array
from dgorl.sensing.height_offsets import configured_offset, stated_sigma


class _Optimum(NamedTuple):
    """An optimum with the height ``offsets`` in meters. Its ``cost`` includes that of the ``wide`` priors."""

    offsets: Mapping[str, float]
    wide: frozenset[str]
    poses: Array | None = None
    cost: float = np.inf


def fit_levels(step: Step, solution: Component, bodies: Sequence[Group], *, tries_ground: bool) -> list[Fit]:
    """Return the best other levels of a solution's robots, if any is open. Raises Undetermined as a search does.

    Robots without heights count only if it ``tries_ground``.
    """
    levels = step.view.sensors.levels
    start = {name: levels.get(name, 0.0) for name in _select_open(step, solution, tries_ground=tries_ground)}
    if not start or not can_calibrate(step.view, len(solution.segments)):
        return []
    search = _LevelSearch(step, with_links(step, solution), bodies)
    present = search.refine(search.fit(_Optimum(start, frozenset(levels))))
    grounded = start.keys() - step.view.with_heights(step.now)
    guesses = [*_list_guesses(start, present, grounded), *_guess_common_height(step, solution, start, present.wide)]
    tried = sorted(map(search.fit, guesses), key=attrgetter("cost"))
    best = min(map(search.refine, tried[: SEARCH.refined_levels]), key=attrgetter("cost"))
    rival = FLYING_LEVEL if grounded.isdisjoint(best.wide) else GROUND_LEVEL
    found = {**levels, **best.offsets}
    other = {name: found[name] for name in sorted(best.wide)}
    change = max(abs(best.offsets[name] - start[name]) for name in start)
    # These costs include that of each wide level. One that only changes must pay again, or it could flip forever.
    gain = present.cost - best.cost + (FLYING_LEVEL.cost_nats if best.wide - present.wide else 0.0)
    return [Fit(rival, step.view.sensors.wide_offsets, other, change, gain, present.cost, {})]


def _select_open(step: Step, solution: Component, *, tries_ground: bool) -> list[str]:
    """Return the robots that may have a level, and whose offsets are neither stated nor tracked."""
    view = step.view
    names = {key.robot for key in solution.segments}
    flying = names if tries_ground else names & view.with_heights(step.now)
    unstated = (name for name in sorted(flying) if stated_sigma(view.given, name) is None)
    return [name for name in unstated if Parameter(HEIGHT_OFFSET, (name,)) not in view.sensors.calibration]


def _list_guesses(start: Mapping[str, float], present: _Optimum, grounded: Set[str]) -> Iterator[_Optimum]:
    """Yield other levels for each of the robots whose offsets the ranges have pulled farthest.

    No range pulls a robot off the ground plane, so each of the ``grounded`` ones is tried, and only upward.
    """
    for name in sorted(grounded):
        yield _Optimum({**start, name: GROUND_LEVEL.sigma_m / 2}, present.wide | {name})
    suspects = sorted(start.keys() - grounded, key=lambda name: (-abs(present.offsets[name] - start[name]), name))
    for name in suspects[: SEARCH.guessed_levels]:
        for sign in (1.0, -1.0):
            yield _Optimum({**start, name: start[name] + sign * FLYING_LEVEL.sigma_m}, present.wide | {name})
        if name in present.wide:
            yield _Optimum({**start, name: 0.0}, present.wide - {name})


def _guess_common_height(
    step: Step, solution: Component, start: Mapping[str, float], wide: frozenset[str]
) -> Iterator[_Optimum]:
    """Yield the levels that bring far robots to the height of the lowest one. They may count from sea level."""
    view = step.view
    heights = {}
    for name in sorted({key.robot for key in solution.segments}):
        newest = view.heights[name].newest(step.now) if name in view.heights else None
        offset = start.get(name, view.sensors.calibration.value(HEIGHT_OFFSET, name))
        heights[name] = (newest[0] if newest else 0.0) + offset + configured_offset(view.given, name)
    lowest = min(heights.values(), key=abs)
    far = [name for name in start if abs(heights[name] - lowest) > 2 * FLYING_LEVEL.sigma_m]
    if far:
        yield _Optimum({**start, **{name: start[name] + lowest - heights[name] for name in far}}, wide.union(far))


def _with_offsets(step: Step, offsets: Mapping[str, float], levels: Mapping[str, float]) -> Step:
    """Return the step with these estimated height offsets and levels, and with the ranges that seemed blocked."""
    sensors = step.view.sensors
    parameters = [Parameter(HEIGHT_OFFSET, (name,)) for name in offsets]
    calibration = sensors.calibration.with_values(parameters, np.array(list(offsets.values())))
    unjudged = replace(sensors.with_calibration(calibration), left_out=LeftOut(), levels=levels)
    return replace(step, view=step.view.with_sensors(unjudged))


@dataclass(frozen=True)
class _LevelSearch:
    """Optimizes the graph of a ``solution`` together with its height offsets."""

    step: Step
    solution: Component
    bodies: Sequence[Group]

    def fit(self, guess: _Optimum) -> _Optimum:
        """Return the best optimum of the graph that is linearized at a guess. One without poses needs a search."""
        step = _with_offsets(self.step, guess.offsets, dict.fromkeys(guess.wide, 0.0))
        graph = self._build_graph(step, guess.wide)
        poses = graph.start(self.solution) if guess.poses is None else guess.poses
        coarse = coarsen(graph, poses)
        optima = coarse.resume(poses[None], graph.values_of())
        if guess.poses is None:
            optima = concatenate_optima(optima, search_anew(step, graph, coarse, poses, graph.values_of()))
        best = optima[[int(np.argmin(optima.cost))]]
        assert graph.calibration is not None
        calibration = graph.calibration.calibration_at(best.values[0])
        offsets = {name: calibration.value(HEIGHT_OFFSET, name) for name in guess.offsets}
        cost = float(best.cost[0]) + FLYING_LEVEL.cost_nats * len(guess.wide)
        return _Optimum(offsets, guess.wide, coarse.whole(best)[0][0], cost)

    def refine(self, found: _Optimum) -> _Optimum:
        """Linearize twice more at the offsets of an optimum."""
        return self.fit(self.fit(found))

    def _build_graph(self, step: Step, wide: frozenset[str]) -> HypothesisGraph:
        """Return the graph in which the ``wide`` offsets have a wide prior around their present values."""
        graph = hypothesis_graph_of(step.view, self.solution, self.bodies, step.now)
        own = find_own_calibration(step.view, graph.window, step.now, further=[HEIGHT_OFFSET])
        if own is None:
            raise Undetermined("no range shows a level")
        is_wide = [each.name == HEIGHT_OFFSET and each.robots[0] in wide for each in own.parameters]
        mean = np.where(is_wide, own.shared.values_of(own.parameters), own.expected.values)
        added = FLYING_LEVEL.sigma_m**2 * np.diag(is_wide)
        prior = replace(own.expected, values=mean, covariance=own.expected.covariance + added)
        return replace(graph, calibration=own).with_prior(prior)
