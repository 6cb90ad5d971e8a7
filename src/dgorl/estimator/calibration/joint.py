"""The joint information on poses and calibration parameters in a sliding window.

Many factors share each parameter, so eliminating the parameters with the poses would destroy the sparsity along time.
They are therefore handled by a Schur complement. If H, S and K are the Hessian blocks of poses, of poses and
parameters, and of parameters, then the information on the parameters is K − SᵀH⁻¹S.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from dgorl import _core, se2
from dgorl.errors import Undetermined
from dgorl.estimator.calibration.parameters import drift_variances
from dgorl.estimator.calibration.tuning import CALIBRATION
from dgorl.estimator.graph.component import Component, Prior
from dgorl.estimator.graph.tuning import GRAPH
from dgorl.estimator.graph.window import Window
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import DensePrior, Indices
from dgorl.estimator.optimization.residuals import MODELS, displacement, weights
from dgorl.estimator.sensors.models import (
    GYRO_PARAMETERS,
    MOTION_PARAMETERS,
    MOUNTING_PARAMETERS,
    OFFSETS,
    Parameter,
    ParameterEvidence,
    remove_scale_evidence,
)
from dgorl.estimator.sensors.range import RANGE_DELAY, RANGE_SCALE
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.store import MeasurementStore
from dgorl.kinds import BY_NAME
from dgorl.se2 import Array
from dgorl.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND


class Factors(NamedTuple):
    """Whitened factors of one kind: residuals (M, d) and their Jacobians by both poses (M, d, 6).

    ``derivative`` (M, d, q) is the Jacobian by the parameters numbered ``which`` (M, q). ``weight`` (M,) is the robust
    weight.
    """

    poses: Indices
    residual: Array
    jacobian: Array
    weight: Array
    derivative: Array
    which: Indices


class Sums(NamedTuple):
    """The Hessian blocks S (N, 3, p) and K (p, p) of a cost, and its gradient (p,) by the parameters."""

    coupling: Array
    information: Array
    gradient: Array

    @classmethod
    def zero(cls, poses: int, parameters: int) -> Sums:
        """Return all-zero Hessian blocks and gradient for these numbers of poses and parameters."""
        return cls(np.zeros((poses, 3, parameters)), np.zeros((parameters, parameters)), np.zeros(parameters))


class ParameterLinearization(NamedTuple):
    """A window's calibration parameters, their linearization point (p,), and their blocks of the normal equations.

    ``whole`` covers all factors, and ``old`` only those that involve a pose that is about to be marginalized. ``drift``
    (p,) holds the variances by which the parameters drift during that marginalized time, or None if they do not.
    """

    parameters: tuple[Parameter, ...]
    at: Array
    whole: Sums
    old: Sums
    drift: Array | None

    @classmethod
    def none(cls, size: int) -> ParameterLinearization:
        """Return the linearization of a window of ``size`` poses that has no calibration parameters."""
        return cls((), np.zeros(0), Sums.zero(size, 0), Sums.zero(size, 0), None)


def linearize_parameters(
    store: MeasurementStore, window: Window, priors: Sequence[Prior], poses: Array, boundary: int | None
) -> ParameterLinearization | None:
    """Linearize a window's factors with respect to the calibration parameters, or return None if there are none.

    ``poses`` (N, 3) is the linearization point, and ``priors`` are the window's marginalization priors. Poses before
    the keyframe ``boundary`` will be marginalized. Large components have no parameters, because the number of
    parameters grows with the square of the robots.
    """
    if not store.configuration.calibration or len({key.robot for key in window.layout}) > GRAPH.max_joint_segments:
        return None
    index: dict[Parameter, int] = {}
    for prior in priors:
        for parameter in prior.parameters:
            index.setdefault(parameter, len(index))
    factors = list(_factors(store, window, poses, index))
    at = store.sensors.calibration.values_of(tuple(index))
    slot = 0 if boundary is None else boundary - window.base
    leaving = ~window.problem.fixed & (window.problem.slots < slot)
    whole, old = map(Sums._make, _core.parameter_sums(factors, leaving, len(index)))
    for prior, dense in zip(priors, window.problem.priors, strict=True):
        if prior.parameters:
            sums = [whole, old] if leaving[[dense.reference, *dense.members]].any() else [whole]
            _add_prior(sums, prior, dense, poses, np.array([index[p] for p in prior.parameters]), at)
    if Parameter("rssi_at_1m", ()) in index:
        with suppress(Undetermined):  # unconstrained poses have no finite volume
            _add_volume(window, poses, index, slot, (whole, old))
    begin, end = (each / KEYFRAMES_PER_SECOND // CALIBRATION.drift_step_s for each in (window.base, window.base + slot))
    drift = None
    if end > begin:
        share = (end - begin) * CALIBRATION.drift_step_s / CHECKPOINT_INTERVAL * store.sensors.calibration.drift_share
        drift = drift_variances(tuple(index), store.configuration, share)
    return ParameterLinearization(tuple(index), at, whole, old, drift)


def with_evidence(
    component: Component,
    window: Window,
    poses: Array,
    linearized: ParameterLinearization | None,
    *,
    is_optimum: bool = True,
) -> Component:
    """Attach to a component the likelihood of the calibration parameters, and their effect on its newest poses.

    The group is unchanged if there are no parameters, or if only a weak prior determines one of its poses.
    """
    if linearized is None:
        return component
    try:
        if not is_optimum:  # the gradient by the parameters must be taken where the poses are optimal
            step = np.asarray(native.graph(window.problem).gauss_newton_step(poses)).reshape(-1, 3)
            gradient = linearized.whole.gradient + np.einsum("nap,na->p", linearized.whole.coupling, step)
            linearized = linearized._replace(whole=linearized.whole._replace(gradient=gradient))
        evidence, moved = _extract_evidence(window, poses, linearized)
    except Undetermined:
        return component
    return replace(component, evidence=evidence, moved=moved)


def _extract_evidence(
    window: Window, poses: Array, linearized: ParameterLinearization
) -> tuple[ParameterEvidence, Mapping[SegmentKey, tuple[int, Array]]]:
    """Marginalize a window's poses to get the likelihood of the p calibration parameters.

    For each trajectory segment, also return its newest keyframe and that pose's derivative −H⁻¹S (3, p) by the
    parameters. Raises Undetermined if the graph leaves a pose undetermined.
    """
    newest = window.newest
    absorbed, moved = native.response(window.problem, poses, linearized.whole.coupling, newest)
    if RANGE_SCALE in linearized.parameters and not _has_surveyed_beacons(window):
        # Only the ranges set the scale. An error in their scale stretches the team, and no residual shows it.
        towards = se2.between(poses[newest], poses[newest[0]])
        moved[:, linearized.parameters.index(RANGE_SCALE)] = -(towards * [1.0, 1.0, 0.0]).ravel()
    if window.world is None:
        # A stationary robot is a poor gauge, because its uncertain heading swings all others. Use one that drives.
        driver = next((k for k, key in enumerate(window.layout) if window.has_moved(key)), 0)
        rigid = se2.adjoint(se2.between(poses[newest], poses[newest[driver]])).reshape(-1, 3)
        moved = moved - rigid @ moved[3 * driver : 3 * driver + 3]
    information = linearized.whole.information - absorbed
    evidence = ParameterEvidence(
        linearized.parameters, linearized.at, (information + information.T) / 2, linearized.whole.gradient
    )
    if not _has_absolute_scale(window):
        evidence = remove_scale_evidence(evidence, window.problem.radio[1])
    return evidence, {
        key: (first + count - 1, moved[3 * k : 3 * k + 3])
        for k, (key, (_, first, count)) in enumerate(window.layout.items())
    }


def _has_surveyed_beacons(window: Window) -> bool:
    """Return whether the window has at least two beacons with known positions, which fix the scale."""
    return window.surveyed > 1


def _has_absolute_scale(window: Window) -> bool:
    """Return whether surveyed beacons or measured relative poses fix the size of the team."""
    seen = window.problem.relative_poses
    return _has_surveyed_beacons(window) or bool(seen is not None and seen.measured is not None and seen.measured.any())


def _factors(store: MeasurementStore, window: Window, poses: Array, index: dict[Parameter, int]) -> Iterator[Factors]:
    """Yield a window's factors that depend on calibration parameters, and add new parameters to ``index``."""
    if len(window.problem.robot_odometry[0]):
        yield _odometry(store, window, poses, index)
    for number, scalars in enumerate(window.problem.scalars):
        if len(scalars.i) and scalars.kind in OFFSETS:
            yield _add_mounting_derivatives(_measurement_factors(window, number, poses, index), window, number, index)


def _numbers(window: Window, names: Sequence[str], index: dict[Parameter, int]) -> Indices:
    """Return the indices (n, q) of the q named parameters for each of the window's n trajectory segments.

    New parameters are added to ``index``. Beacons have no such parameters, and get index 0.
    """
    return np.array(
        [
            [0 if key.beacon else index.setdefault(Parameter(name, (key.robot,)), len(index)) for name in names]
            for key in window.layout
        ]
    )


def _odometry(store: MeasurementStore, window: Window, poses: Array, index: dict[Parameter, int]) -> Factors:
    assert window.core is not None
    i, j, delta, information = window.problem.robot_odometry
    names = MOTION_PARAMETERS if _uses_gyro(store, window) else MOTION_PARAMETERS[: -len(GYRO_PARAMETERS)]
    error, root = se2.between(delta, se2.between(poses[i], poses[j])), np.linalg.cholesky(information).swapaxes(1, 2)
    derivative = window.core.odometry_derivatives(error)[..., : len(names)]
    which = _numbers(window, names, index)[window.owner[i]]
    if _has_surveyed_beacons(window) and any(s.kind == "range" for s in window.problem.scalars):
        # Odometry noise scales with the ranges. Otherwise a smaller team would always fit better.
        derivative = np.dstack([derivative, error * [-1.0, -1.0, 0.0]])
        which = np.column_stack([which, np.full(len(i), index.setdefault(RANGE_SCALE, len(index)))])
    return Factors(
        np.column_stack([i, j]),
        *native.odometry_residuals(window.problem, poses),
        np.ones(len(i)),
        root @ derivative,
        which,
    )


def _uses_gyro(store: MeasurementStore, window: Window) -> bool:
    """Return whether a gyro measured the turn of any robot at the start or the end of a sliding window."""
    cores = {segment.key: segment.core for segment in store.segments}
    return any(
        cores[key].uses_gyro(keyframe / KEYFRAMES_PER_SECOND)
        for key, (_, first, count) in window.layout.items()
        for keyframe in (first + 1, first + count - 1)
    )


def _add_mounting_derivatives(f: Factors, window: Window, number: int, index: dict[Parameter, int]) -> Factors:
    """Add to measurement factors their derivatives with respect to both robots' odometry lags and sensor positions."""
    assert window.core is not None
    source, owners = list(BY_NAME).index(window.problem.scalars[number].kind), window.owner[f.poses]
    derivative = window.core.mounting_derivatives(source, f.jacobian[:, 0])[:, None]
    which = np.column_stack([f.which, _numbers(window, MOUNTING_PARAMETERS, index)[owners].reshape(len(owners), -1)])
    if window.problem.scalars[number].kind == "range":  # A late range is like a lag of both robots.
        derivative = np.dstack([derivative, derivative[..., 0] + derivative[..., len(MOUNTING_PARAMETERS)]])
        which = np.column_stack([which, np.full(len(which), index.setdefault(RANGE_DELAY, len(index)))])
    return f._replace(derivative=np.dstack([f.derivative, derivative]), which=which)


def _measurement_factors(window: Window, number: int, poses: Array, index: dict[Parameter, int]) -> Factors:
    problem, robots, names = window.problem, window.owner, [key.robot for key in window.layout]
    s = problem.scalars[number]
    (residual, jacobian), model = native.measurement_residuals(problem, poses, number), MODELS[s.kind]
    name, of_pair = OFFSETS[s.kind]
    pairs, row = np.unique(robots[s.i] * len(names) + robots[s.j], return_inverse=True)
    ends = [(names[pair // len(names)], names[pair % len(names)]) for pair in pairs]
    named = [Parameter(name, tuple(sorted(pair)) if of_pair else pair[:1]) for pair in ends]
    which = np.array([index.setdefault(parameter, len(index)) for parameter in named])[row][:, None]
    # A residual is expected minus measured. The sign is reversed for values that fall with distance.
    derivative = ((-1.0 if model is not None and model.is_decreasing else 1.0) / s.sigma)[:, None]
    if s.kind == "range":
        scale = index.setdefault(RANGE_SCALE, len(index))
        if _has_surveyed_beacons(window):
            which = np.column_stack([which, np.full(len(row), scale)])
            derivative = np.column_stack([derivative, -(s.value / s.sigma + residual)])
    if s.kind == "rssi":
        at_1m, exponent = problem.radio
        expected = s.value - residual * s.sigma
        shared = [index.setdefault(Parameter(each, ()), len(index)) for each in ("rssi_at_1m", "path_loss_exponent")]
        which = np.concatenate([which, np.tile(shared, (len(row), 1))], axis=1)
        derivative = np.stack([-1 / s.sigma, -1 / s.sigma, (at_1m - expected) / exponent / s.sigma], axis=1)
    return Factors(
        np.column_stack([s.i, s.j]),
        residual[:, None],
        jacobian[:, None],
        weights(residual, s.loss),
        derivative[:, None, :],
        which,
    )


def _add_prior(sums: Sequence[Sums], prior: Prior, dense: DensePrior, poses: Array, which: Indices, at: Array) -> None:
    """Add a marginalization prior's Hessian blocks and gradient for the calibration parameters to each of ``sums``."""
    delta, jacobian = displacement(dense, poses)
    size, since = len(delta), at[which] - prior.at
    ends = np.array([*dense.members, dense.reference])
    coupling = (jacobian.T @ prior.information[:size, size:]).reshape(-1, 3, len(which))
    own = prior.information[size:, size:]
    gradient = prior.gradient[size:] + prior.information[size:, :size] @ delta + own @ since
    for part in sums:
        part.coupling[np.ix_(ends, np.arange(3), which)] += coupling
        part.information[np.ix_(which, which)] += own
        part.gradient[which] += gradient


def _add_volume(
    window: Window, poses: Array, index: Mapping[Parameter, int], slot: int, sums: tuple[Sums, Sums]
) -> None:
    """Correct the calibration gradients for the uncertainty of the poses, by adding the derivative of ½ log det H.

    H is the Hessian of the poses. The likelihood of the parameters is an integral over the poses, not its value at the
    best poses. RSSI constrains the poses less at longer distances. Without this term, the estimated team shrinks from
    window to window, and its path-loss model and speed scales follow. ``sums`` holds the gradients for all poses, and
    for those before keyframe ``slot``.
    """
    problem = window.problem
    i, j, delta, information = problem.odometry
    at_1m, exponent = problem.radio
    columns = {
        name: [k for parameter, k in index.items() if parameter.name == name] for name in ("speed_scale", "rssi_offset")
    }
    shares = [
        # A common offset of all pairs acts like the reference power.
        (([index[Parameter("rssi_at_1m", ())]], columns["rssi_offset"]), 0.5, (1.0, 0.0), 0.0),
        (([index[Parameter("path_loss_exponent", ())]],), 0.05, (0.0, 1.0), 0.0),
    ]
    if (
        _has_absolute_scale(window) or RANGE_SCALE in index
    ):  # Otherwise ``remove_scale_evidence`` removes this direction.
        shares.append(((columns["speed_scale"],), 0.02, (0.0, 0.0), 1.0))
    # The differences are one-sided. Their sign alternates between checkpoints, so that their bias does not accumulate.
    sign = (-1) ** int((window.base + problem.slots.max()) // (CHECKPOINT_INTERVAL * KEYFRAMES_PER_SECOND))
    here = native.graph(problem).log_dets(poses, slot)
    for groups, size, of_radio, of_odometry in shares:
        by = sign * size
        radio = at_1m + by * of_radio[0], exponent + by * of_radio[1]
        odometry = i, j, delta * np.exp([by * of_odometry, by * of_odometry, 0.0]), information
        graph = native.build(replace(problem, radio=radio, odometry=odometry))
        best = graph.optimize(poses[None], CALIBRATION.volume_iterations, CALIBRATION.volume_tolerance, 0.0).poses[0]
        for part, there, before in zip(sums, graph.log_dets(best, slot), here, strict=True):
            for group in groups:
                part.gradient[group] += (there - before) / (2 * by) / max(len(group), 1)
