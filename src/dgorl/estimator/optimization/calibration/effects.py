"""The calibration parameters of a factor graph, and the linear effect of each on its factors."""

from collections.abc import Collection
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl import _core, se2
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.graph.window import Window
from dgorl.estimator.optimization.problem import Indices, Problem, Scalars
from dgorl.estimator.optimization.residuals import measures_distance
from dgorl.estimator.sensors.height import HEIGHT_OFFSET
from dgorl.estimator.sensors.models import MOTION_PARAMETERS, MOUNTING_PARAMETERS, OFFSETS, SHARED, Parameter
from dgorl.se2 import Array
from dgorl.sensing.kinds import BY_NAME
from dgorl.sensing.radio import MINIMUM_DISTANCE

_VALUE = np.array([0.0, 0.0, 0.0, 0.0, 1.0])
"""The change of a factor whose measured value rises by one."""


class Effects(NamedTuple):
    """The k ``parameters`` (M, k) on which each of M factors depends, with the derivatives of ``_core.Border.add``."""

    parameters: Indices
    derivatives: Array

    def of(self, rows: NDArray[np.bool_]) -> Effects:
        """Return the effects on the marked factors (M,)."""
        return Effects(self.parameters[rows], self.derivatives[rows])

    def change(self, values: Array) -> Array:
        """Return the change (..., M, 5) of the factors at the parameter ``values`` (..., p)."""
        padded = np.concatenate([values, np.zeros((*values.shape[:-1], 1))], axis=-1)
        return np.asarray(np.einsum("...mk,mkc->...mc", padded[..., self.parameters], self.derivatives))


@dataclass(frozen=True)
class GraphParameters:
    """The p parameters of a graph. Their values are deviations from those with which the graph was built."""

    parameters: tuple[Parameter, ...]
    odometry: Effects
    scalars: tuple[Effects | None, ...]
    """The effects on each entry of the problem's ``scalars``, if it has any."""

    def border(self, problem: Problem, mean: Array, information: Array) -> _core.Border:
        """Return a problem's graph in the core, with the parameters and their Gaussian prior."""
        border = _core.Border(native.build(problem), mean, information)
        # The core has no odometry factors for beacons.
        beacons, first = problem.first_beacon_pose, problem.odometry[0]
        odometry = self.odometry if beacons is None else self.odometry.of(beacons[first] < 0)
        for group, effects in enumerate((odometry, *self.scalars)):
            if effects is not None:
                border.add(group, *effects)
        return border


def find_parameters(window: Window, names: Collection[str], poses: Array) -> GraphParameters:
    """Return the parameters of these ``names`` that a window depends on, linearized at the ``poses`` (N, 3)."""
    assert window.core is not None
    motion = [k for k, name in enumerate(MOTION_PARAMETERS) if name in names]
    steps, member = window.core.motion_derivatives()[:, motion], window.owner[window.problem.odometry[0]]
    has_effect = np.zeros((len(window.layout), len(motion)), bool)
    np.logical_or.at(has_effect, member, steps.any(axis=2))
    robots, index = [key.robot for key in window.layout], dict[Parameter, int]()
    columns = np.full(has_effect.shape, -1)
    for a, k in np.argwhere(has_effect).tolist():
        columns[a, k] = index.setdefault(Parameter(MOTION_PARAMETERS[motion[k]], (robots[a],)), len(index))
    scalars = [_measurement_effects(window, k, names, poses, index) for k in range(len(window.problem.scalars))]
    used = has_effect.any(axis=0)
    odometry = Effects(columns[member][:, used], np.pad(steps[:, used], ((0, 0), (0, 0), (0, 2))))
    for effects in filter(None, (odometry, *scalars)):
        effects.parameters[effects.parameters < 0] = len(index)
    return GraphParameters(tuple(index), odometry, tuple(scalars))


def _measurement_effects(
    window: Window, number: int, names: Collection[str], poses: Array, index: dict[Parameter, int]
) -> Effects | None:
    """Return the effects on one entry of a window's ``scalars``, and add their parameters to ``index``."""
    s, keys, terms = window.problem.scalars[number], list(window.layout), []
    (offset, of_pair), (shift, gain, delay) = OFFSETS.get(s.kind, ("", False)), SHARED.get(s.kind, ("", "", ""))

    def number_of(name: str, *members: int) -> int:
        if name in MOUNTING_PARAMETERS and keys[members[0]].beacon:
            return -1
        if name == HEIGHT_OFFSET and keys[members[0]].robot not in window.with_height_offsets:
            return -1
        return index.setdefault(Parameter(name, tuple(sorted(keys[k].robot for k in members))), len(index))

    def add(name: str, derivatives: Array, *ends: Indices) -> None:
        if name in names:
            code = sum((len(keys) ** k * window.owner[end] for k, end in enumerate(ends[::-1])), 0 * s.i)
            _, first, inverse = np.unique(code, return_index=True, return_inverse=True)
            numbers = np.array([number_of(name, *(window.owner[end[row]] for end in ends)) for row in first])
            terms.append((numbers[inverse], np.broadcast_to(derivatives, (len(s.i), 5))))

    add(offset, -_VALUE, *(s.i, s.j)[: 1 + of_pair])
    add(shift, -_VALUE)
    if gain in names:
        add(gain, np.outer(_gain_slopes(window, number, poses), _VALUE))
    if window.with_height_offsets and s.kind == "range":
        lengthening = np.outer(_height_slopes(window, number, poses), _VALUE)
        add(HEIGHT_OFFSET, -lengthening, s.i)
        add(HEIGHT_OFFSET, lengthening, s.j)
    if any(name in names for name in MOUNTING_PARAMETERS):
        first, second = _mounting_derivatives(window, s)
        add(delay, first[0] + second[0])  # A late measurement is like a lag of both robots.
        for name, of_first, of_second in zip(MOUNTING_PARAMETERS, first, second, strict=True):
            add(name, of_first, s.i)
            add(name, of_second, s.j)
    return Effects(*(np.stack(each, axis=1) for each in zip(*terms, strict=True))) if terms else None


def _gain_slopes(window: Window, number: int, poses: Array) -> Array:
    """Return the derivatives (M,) of measured values by the path-loss exponent, or by the scale of the ranges.

    They are taken at the expected values. At the measured ones, a smaller scale would explain the noise away.
    """
    s, (at_1m, exponent) = window.problem.scalars[number], window.problem.radio
    error = native.measurement_residuals(window.problem, poses, number)[0] * s.sigma
    if s.kind == "rssi":
        return np.asarray((at_1m - s.value + error) / exponent)
    # Without a known distance, nothing observes the scale of the ranges.
    return np.asarray((s.value + error) * (window.surveyed > 1))


def _height_slopes(window: Window, number: int, poses: Array) -> Array:
    """Return the derivatives (M,) of expected ranges by the height of their first end."""
    s = window.problem.scalars[number]
    expected = s.value + native.measurement_residuals(window.problem, poses, number)[0] * s.sigma
    return np.asarray(s.height / np.maximum(expected, MINIMUM_DISTANCE))


def _mounting_derivatives(window: Window, s: Scalars) -> Array:
    """Return the derivatives (2, 3, M, 5) of measurements by the lag and the lever arm of the robot at each end."""
    assert window.core is not None
    out, ends = np.zeros((2, 3, len(s.i), 5)), window.core.bodies(list(BY_NAME).index(s.kind))
    for end, ((body, twist), at) in enumerate(zip(ends, (s.at_i, s.at_j), strict=True)):
        axes, point = se2.rotation(body[:, 2]), slice(2 * end, 2 * end + 2)
        velocity = np.einsum("mij,mj->mi", axes, twist[:, :2]) + twist[:, 2:] * se2.quarter_turn((at - body)[:, :2])
        out[end, :, :, point] = -velocity, axes[:, :, 0], axes[:, :, 1]
    if not measures_distance(s.kind):  # A bearing turns with its observer.
        out[0, 0, :, 4] = -ends[0][1][:, 2]
    return out
