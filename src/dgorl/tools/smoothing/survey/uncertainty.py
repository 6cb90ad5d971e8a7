"""The covariances of surveyed anchors: that of the factor graph, and the errors that no residual shows."""

from collections.abc import Sequence

import numpy as np

from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.se2 import Array
from dgorl.tools.smoothing.survey.graph import find_information
from dgorl.tools.smoothing.survey.model import Prediction, State, slow_sigmas
from dgorl.tools.smoothing.survey.placement import Optimum, find_ends
from dgorl.tools.smoothing.survey.recording import Recording, as_rows
from dgorl.tools.smoothing.survey.tuning import SURVEY

_USUAL_MISFIT = 1.6
"""Three quarters of the misfits of a clear link stay below this many σ of its slow error."""


def find_covariances(recording: Recording, state: State, seen: Prediction) -> Array:
    """Return the covariance (A, 3, 3) of each anchor. Unless something ties it to a frame, it is that of the shape."""
    return split_covariance(find_joint_covariance(recording, state, seen))


def split_covariance(joint: Array) -> Array:
    """Return the covariance (A, 3, 3) of each anchor from the joint one (A, 3, A, 3)."""
    return np.asarray(joint[np.arange(len(joint)), :, np.arange(len(joint))])


def find_joint_covariance(recording: Recording, state: State, seen: Prediction) -> Array:
    """Return the covariance (A, 3, A, 3) of all anchors together."""
    layout, count = state.layout, recording.anchors
    joint = np.linalg.inv(find_information(recording, state))
    coordinates = layout.coordinates.ravel()
    shape = np.eye(3 * count)
    if not recording.fixes and np.isfinite(state.sigma[layout.x]).sum() < 2:
        motions = _list_rigid_motions(state)
        shape -= motions @ np.linalg.pinv(motions)
    factors, biases = _judge_blockage(recording, state, seen)
    widened = factors.repeat(3)[:, None] * shape
    covariance = widened @ joint[np.ix_(coordinates, coordinates)] @ widened.T
    # An antenna's pattern or a wall looks like an offset and a shift along the line of sight, which cancel each other.
    offsets = np.zeros((count, len(joint)))
    offsets[np.arange(count), layout.offset[:count]] = 1.0
    offsets[:, [layout.shared[0], *layout.offset[count : count + 1]]] = 1.0
    shifts = shape @ (joint @ offsets.T @ np.linalg.inv(offsets @ joint @ offsets.T))[coordinates]
    covariance += shifts @ (SURVEY.pattern_offset_m**2 * (1.0 + np.eye(count)) + np.diag(biases**2)) @ shifts.T
    covariance += np.kron(np.ones((count, count)), np.pad(_find_frame_covariance(recording), (0, 1)))
    covariance += SURVEY.pattern_m**2 * np.eye(3 * count)
    return np.asarray((covariance + covariance.T) / 2).reshape(count, 3, count, 3)


def cover_rivals(optima: Sequence[Optimum]) -> Array:
    """Return the covariance (3, 3) that other optima add to the first, according to their probabilities."""
    distinct = [optima[0]]
    for each in sorted(optima[1:], key=lambda each: each.cost):
        if all(np.linalg.norm(each.position - other.position) > SURVEY.rival_distance_m for other in distinct):
            distinct.append(each)
    costs = np.array([each.cost for each in distinct])
    weights = np.exp(costs.min() - costs)
    shifts = np.array([each.position for each in distinct]) - optima[0].position
    return np.asarray(shifts.T * weights / weights.sum() @ shifts)


def _list_rigid_motions(state: State) -> Array:
    """Return how a shift along x, one along y, and a turn change the coordinates (3A, 3) of the placed anchors."""
    ones = np.ones_like(state.positions)
    motions = np.array([ones, 1j * ones, 1j * (state.positions - state.positions[state.is_placed].mean())])
    return np.pad(as_rows(motions * state.is_placed), ((0, 0), (0, 0), (0, 1))).reshape(3, -1).T


def _judge_blockage(recording: Recording, state: State, seen: Prediction) -> tuple[Array, Array]:
    """Return the factor (A,) on each anchor's σ, and the bias (A,) in meters that its offset may have absorbed.

    Both grow if its ranges fit worse than the model says, as behind walls.
    """
    sigmas = slow_sigmas(recording, state, seen.ranges)
    factors, biases = np.ones(recording.anchors), np.zeros(recording.anchors)
    for anchor in np.unique(seen.ranges.radio[seen.ranges.radio < recording.anchors]).tolist():
        rows, _ = find_ends(seen, anchor)
        misfits = np.abs(seen.misfit[rows])
        factors[anchor] = max(1.0, np.quantile(misfits / sigmas[rows], 0.75) / _USUAL_MISFIT)
        biases[anchor] = np.quantile(misfits, 0.75)
    return factors, biases


def _find_frame_covariance(recording: Recording) -> Array:
    """Return the error (2, 2) that remains of the fixes, whose errors last, although the graph has averaged them."""
    if not recording.fixes:
        return np.zeros((2, 2))
    fixes, lasting = [each.fix for each in recording.fixes], STATISTICS.filter
    xx, xy, _, yy, _, _ = np.median([fix.full_covariance for fix in fixes], axis=0)
    if any(fix.theta is not None for fix in fixes):
        places = {(fix.x // lasting.map_error_travel_m, fix.y // lasting.map_error_travel_m) for fix in fixes}
        independent = len(places)
    else:
        independent = len({fix.stamp // lasting.gnss_error_time_s for fix in fixes})
    return np.asarray(np.array([[xx, xy], [xy, yy]]) / independent)
