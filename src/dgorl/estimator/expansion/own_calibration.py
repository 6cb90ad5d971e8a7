"""The calibration parameters that each hypothesis estimates for itself.

A wrong arrangement can absorb the scale error of a wheel or the offset of a radio, and then fits better than the true
one. These parameters are therefore variables of the graph on which hypotheses are optimized and weighed. They change
its factors linearly. Their prior is the configured one, so that no earlier solution prejudices a hypothesis.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl import _core
from dgorl.estimator.calibration.parameters import expected_covariance
from dgorl.estimator.calibration.provenance import find_provenance
from dgorl.estimator.calibration.roles import offset_of
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.graph.window import Window
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Indices, Problem
from dgorl.estimator.sensors.models import MOTION_PARAMETERS, OFFSETS, Calibration, Parameter
from dgorl.estimator.store.store import MeasurementStore
from dgorl.se2 import Array

_KINDS = ("range", "bearing")
"""The measurements that are accurate enough to reveal these parameters within a search."""

_MOTION = [k for k, name in enumerate(MOTION_PARAMETERS) if name not in ("creep", "turn_asymmetry")]
"""The odometry parameters that a hypothesis estimates: the scales, and the causes of heading drift."""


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
class OwnCalibration:
    """The p parameters of a graph. Their values are deviations from ``shared``, with which the graph was built.

    The value of a scale is a relative change, so that the odometry is linear in it.
    """

    parameters: tuple[Parameter, ...]
    shared: Calibration
    information: Array
    """The information matrix (p, p) of the prior."""
    odometry: Effects
    scalars: tuple[Effects | None, ...]
    """The effects on each entry of the problem's ``scalars``, if it has any."""

    @cached_property
    def _is_scale(self) -> Array:
        return np.array([parameter.name.endswith("_scale") for parameter in self.parameters])

    def values_of(self, calibration: Calibration) -> Array:
        """Return the values (p,) that give this calibration."""
        change = calibration.values_of(self.parameters) - self.shared.values_of(self.parameters)
        return np.where(self._is_scale, np.expm1(change), change)

    def calibration_at(self, values: Array) -> Calibration:
        """Return the shared calibration with these values (p,) applied."""
        change = np.where(self._is_scale, np.log(np.maximum(1.0 + values, SEARCH.least_scale)), values)
        return self.shared.with_values(self.parameters, self.shared.values_of(self.parameters) + change)

    def border(self, problem: Problem) -> _core.Border:
        """Return a problem's graph in the core, with the parameters among its variables."""
        border = _core.Border(native.build(problem), self.values_of(Calibration()), self.information)
        # The core has no odometry factors for beacons.
        beacons, first = problem.first_beacon_pose, problem.odometry[0]
        odometry = self.odometry if beacons is None else self.odometry.of(beacons[first] < 0)
        for group, effects in enumerate((odometry, *self.scalars)):
            if effects is not None:
                border.add(group, *effects)
        return border

    def apply(self, problem: Problem, values: Array) -> Problem:
        """Return the problem of a full graph with the parameters fixed at these values (p,)."""
        i, j, delta, information = problem.odometry
        scalars = tuple(
            s if effects is None else replace(s, value=s.value + effects.change(values)[:, 4])
            for s, effects in zip(problem.scalars, self.scalars, strict=True)
        )
        delta = delta + self.odometry.change(values)[:, :3]
        return replace(problem, odometry=(i, j, delta, information), scalars=scalars)


def without_own(calibration: Calibration) -> Calibration:
    """Return a calibration in which the parameters that hypotheses estimate have their configured values."""
    names = {*(MOTION_PARAMETERS[k] for k in _MOTION), *(OFFSETS[kind].name for kind in _KINDS)}
    own = [parameter for parameter in calibration.parameters if parameter.name in names]
    return calibration.with_values(own, np.zeros(len(own)))


def can_calibrate(store: MeasurementStore, segments: int) -> bool:
    """Return whether the hypotheses about so many segments estimate their own calibration."""
    return bool(store.configuration.calibration) and segments <= SEARCH.max_calibrated_segments


def find_own_calibration(store: MeasurementStore, window: Window, now: float) -> OwnCalibration | None:
    """Return the parameters that the hypotheses of a window estimate, or None if they share one calibration."""
    problem, owner, n = window.problem, window.owner, len(window.layout)
    if not can_calibrate(store, n) or not any(s.kind in _KINDS for s in problem.scalars):
        return None
    assert window.core is not None
    robots, index = [key.robot for key in window.layout], dict[Parameter, int]()
    steps, member = window.core.motion_derivatives()[:, _MOTION], owner[problem.odometry[0]]
    has_effect = np.zeros((n, len(_MOTION)), bool)
    np.logical_or.at(has_effect, member, steps.any(axis=2))
    columns = np.full(has_effect.shape, -1)
    for a, k in np.argwhere(has_effect).tolist():
        columns[a, k] = index.setdefault(Parameter(MOTION_PARAMETERS[_MOTION[k]], (robots[a],)), len(index))
    scalars: list[Effects | None] = []
    for s in problem.scalars:
        if s.kind not in _KINDS:
            scalars.append(None)
            continue
        pairs, pair = np.unique(n * owner[s.i] + owner[s.j], return_inverse=True)
        offsets = (offset_of(s.kind, robots[code // n], robots[code % n]) for code in pairs.tolist())
        numbers = np.array([index.setdefault(offset, len(index)) for offset in offsets])
        scalars.append(Effects(numbers[pair, None], np.tile([0.0, 0.0, 0.0, 0.0, -1.0], (len(pair), 1, 1))))
    used, parameters = has_effect.any(axis=0), tuple(index)
    columns = np.where(has_effect, columns, len(index))[:, used]
    odometry = Effects(columns[member], np.pad(steps[:, used], ((0, 0), (0, 0), (0, 2))))
    prior = expected_covariance(parameters, store.given, find_provenance(store, now)[0])
    information = np.asarray(np.linalg.inv(prior), float)
    return OwnCalibration(parameters, store.sensors.calibration, information, odometry, tuple(scalars))


def with_own_calibration(store: MeasurementStore, calibration: Calibration | None) -> MeasurementStore:
    """Return a view of the store with the calibration of a hypothesis, if that has one."""
    return store if calibration is None else store.with_calibration(store.sensors.with_calibration(calibration))
