"""Long NLOS where no tracking filter has judged it: each solution decides which stretches of a link are blocked.

A search that does not estimate the radios' offsets does this only if the radios report NLOS, because it would take an
offset for an obstacle. A whole stop of both robots counts as one step of the chain.
"""

from dataclasses import replace

import numpy as np
from numpy.typing import NDArray

from dgorl import _core
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.graph.component import Component
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.optimization.graph.window import Window, assemble
from dgorl.estimator.optimization.problem import OUTLIERS, Indices, Problem, Scalars
from dgorl.estimator.store.selection import UNREPORTED
from dgorl.estimator.store.view import MeasurementView
from dgorl.se2 import Array
from dgorl.sensing.kinds import BY_NAME

RANGES = list(BY_NAME).index("range")
"""The number of the ranges among the sources of a window in the core."""

IGNORED_SIGMA_FACTOR = 1e3
"""A measurement has no influence if its σ is multiplied by this factor."""


def with_stretches(view: MeasurementView, window: Window, *, is_calibrated: bool = False) -> Window:
    """Return the window with the model of long NLOS for its ranges, if its site has obstacles.

    Unless the offsets of the radios are known or among the variables (``is_calibrated``), a range that is always too
    long may have a bias. The site then has obstacles only if its radios report NLOS.
    The model replaces the default kernel, so it does not apply if the user has chosen another.
    """
    assert window.core is not None
    scalars = list(window.problem.scalars)
    for k, s in enumerate(scalars):
        if s.kind != "range" or s.loss != OUTLIERS or not view.configuration.ranging.link_model:
            continue
        keys, reported = window.core.reported(RANGES)
        if not is_calibrated and np.count_nonzero(reported > UNREPORTED) < GRAPH.obstructed_share * len(reported):
            break
        links = window.link_numbers(s)
        ages = (keys[:, 0] - _accumulate_parked_time(window.problem, s, links, keys[:, 0])).round(5)
        scalars[k] = replace(s, stretches=np.column_stack([links, ages, reported]))
        return replace(window, problem=replace(window.problem, scalars=tuple(scalars)))
    return window


def _accumulate_parked_time(problem: Problem, ranges: Scalars, links: Indices, stamps: Array) -> Array:
    """Return for each range (M,) the seconds for which both ends of its link have been parked so far.

    A link's errors do not age in that time, so all ranges of one stop count as a single observation.
    """
    starts, _, delta, _ = problem.odometry
    is_moving = np.zeros(len(problem.initial), bool)
    is_moving[starts + 1] = is_moving[starts] = _core.parked_steps(delta) == 0.0
    if is_moving[ranges.i].all():
        return np.zeros(len(stamps))
    after = is_moving.cumsum()
    before = after - is_moving
    order = np.argsort(links, kind="stable")
    moves_before = (before[ranges.i] + before[ranges.j])[order]
    moves_after = (after[ranges.i] + after[ranges.j])[order]
    is_first = np.diff(links[order], prepend=-1) != 0
    was_parked = (moves_after[1:] == moves_before[:-1]) & (np.diff(np.abs(ranges.height[order])) == 0.0) & ~is_first[1:]
    total = np.append(0.0, np.where(was_parked, np.diff(stamps[order]), 0.0).cumsum())
    parked = np.empty(len(order))
    parked[order] = total - np.maximum.accumulate(np.where(is_first, total, 0.0))
    return parked


def without_redundant_rssi(window: Window) -> Window:
    """Return the window without influence of the RSSI of pairs that measure ranges too.

    An obstacle that lengthens a range also weakens the RSSI, which would then confirm the wrong distance.
    """
    scalars, owner = window.problem.scalars, window.owner
    if not {"range", "rssi"} <= {s.kind for s in scalars}:
        return window
    is_ranged = np.zeros((len(window.layout),) * 2, bool)
    for s in scalars:
        if s.kind == "range":
            is_ranged[owner[s.i], owner[s.j]] = is_ranged[owner[s.j], owner[s.i]] = True
    kept = (ignoring(s, is_ranged[owner[s.i], owner[s.j]]) if s.kind == "rssi" else s for s in scalars)
    return replace(window, problem=replace(window.problem, scalars=tuple(kept)))


def find_blocked(problem: Problem, poses: Array) -> tuple[int, NDArray[np.bool_]] | None:
    """Return the index of the ranges in ``problem.scalars`` and which of them (M,) are blocked, if they may be."""
    for k, s in enumerate(problem.scalars):
        if s.stretches is not None:
            return k, native.graph(problem).nlos_probabilities(poses, 1 + k) > 0.5
    return None


def ignoring(scalars: Scalars, is_ignored: NDArray[np.bool_]) -> Scalars:
    """Return the same measurements, of which the marked ones (M,) have no influence."""
    return replace(scalars, sigma=scalars.sigma * np.where(is_ignored, IGNORED_SIGMA_FACTOR, 1.0))


def without_blocked(window: Window, poses: Array) -> Window:
    """Return the window with ordinary kernels, and without influence of the ranges that are blocked at ``poses``."""
    if (found := find_blocked(window.problem, poses)) is None:
        return window
    (k, is_blocked), scalars = found, list(window.problem.scalars)
    scalars[k] = replace(ignoring(scalars[k], is_blocked), stretches=None)
    return replace(window, problem=replace(window.problem, scalars=tuple(scalars)))


def leave_out_blocked(
    view: MeasurementView, component: Component, low: float, limit: float, *, is_calibrated: bool = False
) -> MeasurementView:
    """Return the view without a component's blocked ranges from ``low`` to ``limit`` seconds.

    They are judged at the optimum nearest to its poses. Raises Undetermined if the graph leaves a pose undetermined.
    """
    plain = assemble(view, component, low, limit, None, is_located=component.has_world)
    if (window := with_stretches(view, plain, is_calibrated=is_calibrated)) is plain:
        return view
    found = find_blocked(
        window.problem, native.solve(window.problem, np.zeros(0, np.int64), GRAPH.update_tolerance).poses
    )
    assert found is not None
    assert window.core is not None
    return view.leaving_out(view.sensors.left_out.adding(window.core.reported(RANGES)[0][found[1]]))
