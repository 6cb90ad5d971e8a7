"""The likelihood of the calibration parameters in a factor graph, and how its poses follow them."""

from collections.abc import Collection
from contextlib import suppress
from dataclasses import replace

import numpy as np

from dgorl.errors import Undetermined
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.calibration.effects import find_parameters
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.optimization.graph.window import Window
from dgorl.estimator.optimization.problem import Indices, Problem
from dgorl.estimator.sensors.models import PARAMETERS, ParameterEvidence
from dgorl.estimator.sensors.range import RANGE_SCALE
from dgorl.estimator.sensors.rssi import REFERENCE_POWER
from dgorl.estimator.store.view import MeasurementView
from dgorl.se2 import Array


def find_evidence(
    view: MeasurementView, window: Window, poses: Array, select: Indices, names: Collection[str] = PARAMETERS
) -> ParameterEvidence | None:
    """Return the likelihood of the parameters of a window that ``view`` has built, at its optimal ``poses`` (N, 3).

    It includes the derivatives of the poses ``select`` (m,). A large window has none, because its parameters grow with
    the square of the robots. Raises Undetermined if the graph leaves a pose undetermined.
    """
    if not view.configuration.calibration or len({key.robot for key in window.layout}) > GRAPH.max_joint_segments:
        return None
    found = find_parameters(window, names, poses)
    if not (count := len(found.parameters)):
        return None
    border = found.border(window.problem, np.zeros(count), np.zeros((count, count)))
    information, gradient, moved = border.eliminate(poses, select)
    at = view.sensors.calibration.values_of(found.parameters)
    evidence = ParameterEvidence(found.parameters, at, (information + information.T) / 2, gradient, moved)
    seen = window.problem.relative_poses
    is_seen = seen is not None and seen.measured is not None and seen.measured.any()
    has_scale = window.surveyed > 1 or is_seen or RANGE_SCALE in found.parameters
    if REFERENCE_POWER in found.parameters:
        evidence = _add_volume(evidence, window.problem, poses)
    return evidence if has_scale else _remove_scale(evidence, window.problem.radio[1])


def _add_volume(evidence: ParameterEvidence, problem: Problem, poses: Array) -> ParameterEvidence:
    """Add the gradient of ½ log det H, where H is the Hessian of the poses, to a likelihood with RSSI.

    The likelihood is an integral over the poses, not its value at the best ones. RSSI constrains them less at longer
    distances, so without this term the estimated team shrinks, and its path-loss model and speed scales follow.
    """
    names, gradient = np.array([parameter.name for parameter in evidence.parameters]), evidence.gradient.copy()
    (i, j, delta, information), (at_1m, exponent) = problem.odometry, problem.radio
    changes = (  # A common offset of all pairs acts like the reference power.
        (("rssi_at_1m", "rssi_offset"), 0.5, replace(problem, radio=(at_1m + 0.5, exponent))),
        (("path_loss_exponent",), 0.05, replace(problem, radio=(at_1m, exponent + 0.05))),
        (("speed_scale",), 0.02, replace(problem, odometry=(i, j, delta * np.exp([0.02, 0.02, 0.0]), information))),
    )
    with suppress(Undetermined):  # Unconstrained poses have no finite volume.
        here = native.log_determinant(problem, poses)
        for affected, step, changed in changes:
            best = native.graph(changed).optimize(poses[None], step_tolerance=1e-3, initial_damping=0.0).poses[0]
            slope = (native.log_determinant(changed, best) - here) / (2 * step)
            for name in affected:
                gradient[names == name] += slope / max(int(np.sum(names == name)), 1)
    return evidence._replace(gradient=gradient)


def _remove_scale(evidence: ParameterEvidence, exponent: float) -> ParameterEvidence:
    """Remove from a calibration likelihood the spurious information on the scale of a team that has no ranges.

    ``exponent`` is the path-loss exponent. Longer distances with faster wheels and a higher reference power give the
    same measurements. Approximations leave a small gradient in that direction, which can outweigh the prior of
    the odometry.
    """
    names = np.array([parameter.name for parameter in evidence.parameters], dtype=str)
    speeds, at_1m = names == "speed_scale", names == "rssi_at_1m"
    if not speeds.any():
        return evidence
    larger = speeds + at_1m * 10.0 * exponent / np.log(10.0)
    # The projection I − larger · meanᵀ has rank one, which is much cheaper than a matrix product.
    mean, pulled = speeds / speeds.sum(), evidence.information @ larger
    cross = np.outer(pulled - mean * (larger @ pulled) / 2, mean)
    gradient = evidence.gradient - mean * (larger @ evidence.gradient)
    return evidence._replace(information=evidence.information - (cross + cross.T), gradient=gradient)
