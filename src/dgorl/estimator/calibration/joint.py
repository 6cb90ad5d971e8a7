"""The joint information on poses and calibration parameters in a sliding window.

Many factors share each parameter, so eliminating the parameters with the poses would destroy the sparsity along time.
They are therefore handled by a Schur complement. If H, S and K are the Hessian blocks of poses, of poses and
parameters, and of parameters, then the information on the parameters is K − SᵀH⁻¹S.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import chain
from typing import NamedTuple

import numpy as np

from dgorl import _core, se2
from dgorl.errors import Undetermined
from dgorl.estimator.calibration.roles import Roles, find_roles
from dgorl.estimator.calibration.tuning import CALIBRATION
from dgorl.estimator.graph.component import Component, Prior
from dgorl.estimator.graph.tuning import GRAPH
from dgorl.estimator.graph.window import Window
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.optimization.tuning import OPTIMIZATION
from dgorl.estimator.sensors.models import (
    GYRO_PARAMETERS,
    MOTION_PARAMETERS,
    MOUNTING_PARAMETERS,
    Parameter,
    ParameterEvidence,
    remove_scale_evidence,
)
from dgorl.estimator.sensors.range import RANGE_SCALE
from dgorl.estimator.sensors.rssi import EXPONENT, REFERENCE_POWER
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND
from dgorl.se2 import Array


class WindowParameters(NamedTuple):
    """A window's calibration parameters, with their values (p,) in the store whose measurements it holds."""

    roles: Roles
    at: Array
    core: _core.WindowParameters


class Marginal(NamedTuple):
    """The information (3k + p, 3k + p) and gradient that marginalized poses leave on k poses and p parameters."""

    kept: Indices
    information: Array
    gradient: Array
    parameters: tuple[Parameter, ...]
    at: Array


class Elimination(NamedTuple):
    """The results of eliminating the poses of a window at ``poses`` (N, 3). Those that are not available are None.

    ``covariance`` (3n, 3n) and ``moved``, the derivative −H⁻¹S (3n, p) by the parameters, belong to the newest poses.
    """

    poses: Array
    cost: float | None
    marginal: Marginal | None
    covariance: Array | None
    evidence: ParameterEvidence | None
    moved: Array


def find_parameters(store: MeasurementStore, window: Window, priors: Sequence[Prior]) -> WindowParameters | None:
    """Return the calibration parameters of a window and of its marginalization priors, or None if there are none.

    Large components have no parameters, because the number of parameters grows with the square of the robots.
    """
    if not store.configuration.calibration or len({key.robot for key in window.layout}) > GRAPH.max_joint_segments:
        return None
    assert window.core is not None
    n, owner, calibration = len(window.layout), window.owner, store.sensors.calibration
    links = tuple(
        (s.kind, tuple(np.bincount(n * owner[s.i] + owner[s.j]).nonzero()[0].tolist())) for s in window.problem.scalars
    )
    known = tuple(chain.from_iterable(prior.parameters for prior in priors))
    names = MOTION_PARAMETERS if _uses_gyro(store, window) else MOTION_PARAMETERS[: -len(GYRO_PARAMETERS)]
    names += MOUNTING_PARAMETERS if links else ()  # Relative poses have no derivatives by these.
    roles = find_roles(tuple(window.layout), known, names, links)
    at, rows = calibration.values_of(roles.parameters), []
    for prior in priors:
        which, size = np.array([roles.indices[each] for each in prior.parameters], np.int64), 3 * len(prior.members)
        own = prior.information[size:]
        rows.append((which, own, prior.gradient[size:] + own[:, size:] @ (at[which] - prior.at)))
    core = _core.WindowParameters(window.core, roles.core, rows, _has_surveyed_beacons(window))
    return WindowParameters(roles, at, core)


def eliminate(
    window: Window,
    poses: Array,
    boundary: int | None,
    parameters: WindowParameters | None,
    *,
    tolerance: float | None = None,
    is_complete: bool = True,
) -> Elimination:
    """Marginalize a window's poses before the keyframe ``boundary``, and then the rest if ``is_complete``.

    This takes one call into the core. With a step ``tolerance``, it first optimizes the ``poses`` (N, 3). Raises
    Undetermined if a pose before the boundary is undetermined. If a later one is, the result has no covariance.
    """
    slot = boundary - window.base if boundary is not None and boundary > window.base else None
    select, core = window.newest if is_complete else (), parameters.core if parameters else None
    found = native.graph(window.problem).eliminate(poses, slot, select, core, tolerance, OPTIMIZATION.max_iterations)
    marginal = None if slot is None else Marginal(*found.prior, (), np.zeros(0))
    if parameters is None or not parameters.roles.parameters:
        return Elimination(found.poses, found.cost, marginal, found.covariance, None, found.sensitivity)
    names, at, y = parameters.roles.parameters, parameters.at, found.whitened
    volume = _differentiate_volume(window, found.poses, parameters.roles.indices, slot or 0)
    lost = sum((y[rows].T @ y[rows] for rows in found.old), np.zeros((len(at), len(at))))
    if marginal is not None:
        marginal.information[-len(at) :, -len(at) :] -= lost
        marginal.gradient[-len(at) :] += volume[1]
        marginal = marginal._replace(parameters=names, at=at)
    if found.covariance is None:
        return Elimination(found.poses, found.cost, marginal, None, None, found.sensitivity)
    limits = [0, *(limit for rows in found.old for limit in (rows.start, rows.stop)), len(y)]
    for begin, end in zip(limits[::2], limits[1::2], strict=True):
        lost += y[begin:end].T @ y[begin:end] if begin < end else 0.0
    information = found.information - lost
    evidence = ParameterEvidence(names, at, (information + information.T) / 2, found.gradient + volume[0])
    if not _has_absolute_scale(window):
        evidence = remove_scale_evidence(evidence, window.problem.radio[1])
    return Elimination(found.poses, found.cost, marginal, found.covariance, evidence, found.sensitivity)


def with_evidence(component: Component, window: Window, found: Elimination) -> Component:
    """Attach to a component the likelihood of the calibration parameters, and their effect on its newest poses."""
    if found.evidence is None:
        return component
    newest, moved = found.poses[window.newest], found.moved
    if window.world is None:
        # A stationary robot is a poor gauge, because its uncertain heading swings all others. Use one that drives.
        driver = next((k for k, key in enumerate(window.layout) if window.has_moved(key)), 0)
        rigid = se2.adjoint(se2.between(newest, newest[driver])).reshape(-1, 3)
        moved = moved - rigid @ moved[3 * driver : 3 * driver + 3]
    by_segment = {
        key: (first + count - 1, moved[3 * k : 3 * k + 3])
        for k, (key, (_, first, count)) in enumerate(window.layout.items())
    }
    return replace(component, evidence=found.evidence, moved=by_segment)


def _has_surveyed_beacons(window: Window) -> bool:
    """Return whether the window has at least two beacons with known positions, which fix the scale."""
    return window.surveyed > 1


def _has_absolute_scale(window: Window) -> bool:
    """Return whether surveyed beacons or measured relative poses fix the size of the team."""
    seen = window.problem.relative_poses
    return _has_surveyed_beacons(window) or bool(seen is not None and seen.measured is not None and seen.measured.any())


def _uses_gyro(store: MeasurementStore, window: Window) -> bool:
    """Return whether a gyro measured the turn of any robot at the start or the end of a sliding window."""
    cores = {segment.key: segment.core for segment in store.segments}
    return any(
        cores[key].uses_gyro(keyframe / KEYFRAMES_PER_SECOND)
        for key, (_, first, count) in window.layout.items()
        for keyframe in (first + 1, first + count - 1)
    )


def _differentiate_volume(window: Window, poses: Array, index: Mapping[Parameter, int], slot: int) -> Array:
    """Return the gradients (2, p) of ½ log det H, for all poses and for those before the keyframe ``slot``.

    H is the Hessian of the poses. The likelihood of the parameters is an integral over the poses, not its value at the
    best poses. RSSI constrains the poses less at longer distances. Without this term, the estimated team shrinks from
    window to window, and its path-loss model and speed scales follow. The term is left out without RSSI.
    """
    problem, gradients = window.problem, np.zeros((2, len(index)))
    if REFERENCE_POWER not in index:
        return gradients
    i, j, delta, information = problem.odometry
    at_1m, exponent = problem.radio
    columns = {
        name: [k for parameter, k in index.items() if parameter.name == name] for name in ("speed_scale", "rssi_offset")
    }
    shares = [
        # A common offset of all pairs acts like the reference power.
        (([index[REFERENCE_POWER]], columns["rssi_offset"]), 0.5, (1.0, 0.0), 0.0),
        (([index[EXPONENT]],), 0.05, (0.0, 1.0), 0.0),
    ]
    # Otherwise ``remove_scale_evidence`` removes this direction.
    if _has_absolute_scale(window) or RANGE_SCALE in index:
        shares.append(((columns["speed_scale"],), 0.02, (0.0, 0.0), 1.0))
    # The differences are one-sided. Their sign alternates between checkpoints, so that their bias does not accumulate.
    sign = (-1) ** int((window.base + problem.slots.max()) // (CHECKPOINT_INTERVAL * KEYFRAMES_PER_SECOND))
    with suppress(Undetermined):  # Unconstrained poses have no finite volume.
        here = np.array(native.graph(problem).log_dets(poses, slot))
        for groups, size, of_radio, of_odometry in shares:
            by = sign * size
            radio = at_1m + by * of_radio[0], exponent + by * of_radio[1]
            odometry = i, j, delta * np.exp([by * of_odometry, by * of_odometry, 0.0]), information
            graph = native.build(replace(problem, radio=radio, odometry=odometry))
            best = graph.optimize(poses[None], CALIBRATION.volume_iterations, CALIBRATION.volume_tolerance, 0.0)
            slopes = (graph.log_dets(best.poses[0], slot) - here) / (2 * by)
            for group in groups:
                gradients[:, group] += slopes[:, None] / max(len(group), 1)
    return gradients
