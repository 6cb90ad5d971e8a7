"""Finds a level far outside the prior of the height offsets, as that of a drone which starts from a roof.

A range changes with the square of a difference in height, so no linearization leads from one level to a distant one.
The search is therefore repeated with a robot high above and far below the others, and with a wide prior of its offset.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from operator import attrgetter
from typing import NamedTuple

import numpy as np

from dgorl.errors import Undetermined
from dgorl.estimator.expansion.coarse_graph import coarsen
from dgorl.estimator.expansion.hypotheses import concatenate_optima
from dgorl.estimator.expansion.hypothesis_graph import HypothesisGraph, hypothesis_graph_of
from dgorl.estimator.expansion.offsets import search_anew, weigh_offsets
from dgorl.estimator.expansion.own_calibration import can_calibrate, find_own_calibration
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.graph.component import Component, Group, Step, with_links
from dgorl.estimator.sensors.height import HEIGHT_OFFSET
from dgorl.estimator.sensors.left_out import LeftOut
from dgorl.estimator.sensors.parameter import Parameter
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.se2 import Array
from dgorl.sensing.height_offsets import USUAL_SIGMA_M, configured_offset, stated_sigma


class FoundLevels(NamedTuple):
    """Other values for ``Sensors.levels``, and by how much they lower the cost of the graph."""

    levels: Mapping[str, float]
    gain_nats: float


class _Fit(NamedTuple):
    """An optimum with the height ``offsets`` in meters. Its ``cost`` includes that of the ``wide`` priors."""

    offsets: Mapping[str, float]
    wide: frozenset[str]
    poses: Array | None = None
    cost: float = np.inf


def find_levels(step: Step, solution: Component, bodies: Sequence[Group]) -> FoundLevels | None:
    """Return other levels of a solution's untracked robots, if these explain its ranges better than the present ones.

    Its ``bodies`` may be placed otherwise. Raises Undetermined if a pose is undetermined.
    """
    levels = step.view.sensors.levels
    start = {name: levels.get(name, 0.0) for name in _select_open(step, solution)}
    if not start or not can_calibrate(step.view, len(solution.segments)):
        return None
    search = _LevelSearch(step, with_links(step, solution), bodies)
    present = search.refine(search.fit(_Fit(start, frozenset(levels))))
    guesses = [*_list_guesses(start, present), *_guess_common_height(step, solution, start, present.wide)]
    tried = sorted(map(search.fit, guesses), key=attrgetter("cost"))
    best = min(map(search.refine, tried[: SEARCH.refined_levels]), key=attrgetter("cost"))
    gain = present.cost - best.cost
    if gain < 0.0 or all(abs(best.offsets[name] - start[name]) < 2 * USUAL_SIGMA_M for name in start):
        return None
    # The offset of a radio lengthens a robot's ranges too.
    radios = weigh_offsets(_with_offsets(step, present.offsets, levels), solution, bodies)
    if radios is not None and radios.wins and radios.gain_nats - STATISTICS.sensors.wide_offset_cost > gain:
        return None
    found = {**levels, **best.offsets}
    return FoundLevels({name: found[name] for name in sorted(best.wide)}, gain)


def _select_open(step: Step, solution: Component) -> list[str]:
    """Return the robots that report heights, and whose offsets are neither stated nor tracked."""
    view = step.view
    flying = view.with_heights(step.now).intersection(key.robot for key in solution.segments)
    unstated = (name for name in sorted(flying) if stated_sigma(view.given, name) is None)
    return [name for name in unstated if Parameter(HEIGHT_OFFSET, (name,)) not in view.sensors.calibration]


def _list_guesses(start: Mapping[str, float], present: _Fit) -> Iterator[_Fit]:
    """Yield other levels for each of the robots whose offsets the ranges have pulled farthest."""
    suspects = sorted(start, key=lambda name: -abs(present.offsets[name] - start[name]))
    for name in suspects[: SEARCH.guessed_levels]:
        for sign in (1.0, -1.0):
            yield _Fit({**start, name: start[name] + sign * STATISTICS.sensors.wide_level_m}, present.wide | {name})
        if name in present.wide:
            yield _Fit({**start, name: 0.0}, present.wide - {name})


def _guess_common_height(
    step: Step, solution: Component, start: Mapping[str, float], wide: frozenset[str]
) -> Iterator[_Fit]:
    """Yield the levels that bring far robots to the height of the lowest one. They may count from sea level."""
    view = step.view
    heights = {}
    for name in sorted({key.robot for key in solution.segments}):
        newest = view.heights[name].newest(step.now) if name in view.heights else None
        offset = start.get(name, view.sensors.calibration.value(HEIGHT_OFFSET, name))
        heights[name] = (newest[0] if newest else 0.0) + offset + configured_offset(view.given, name)
    lowest = min(heights.values(), key=abs)
    far = [name for name in start if abs(heights[name] - lowest) > 2 * STATISTICS.sensors.wide_level_m]
    if far:
        yield _Fit({**start, **{name: start[name] + lowest - heights[name] for name in far}}, wide.union(far))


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

    def fit(self, guess: _Fit) -> _Fit:
        """Return the best optimum of the graph that is linearized at a guess. One without poses needs a search."""
        step = _with_offsets(self.step, guess.offsets, {})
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
        cost = float(best.cost[0]) + STATISTICS.sensors.wide_level_cost * len(guess.wide)
        return _Fit(offsets, guess.wide, coarse.whole(best)[0][0], cost)

    def refine(self, found: _Fit) -> _Fit:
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
        added = STATISTICS.sensors.wide_level_m**2 * np.diag(is_wide)
        prior = replace(own.expected, values=mean, covariance=own.expected.covariance + added)
        return replace(graph, calibration=own).with_prior(prior)
