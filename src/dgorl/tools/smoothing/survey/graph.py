"""The factor graph of a survey, which the core solves like that of the smoother.

The anchors, the errors of the ranges and those of the odometry are the parameters of its border. The core lets these
change a factor only linearly. That is exact for all but the heights, so each round rebuilds the graph.
"""

from math import pi

import numpy as np

from dgorl import _core
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.calibration.effects import Effects
from dgorl.estimator.optimization.problem import Indices, Loss, Problem, RelativePoses, Scalars
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.estimator.world.fixes.alignment import body_pose
from dgorl.se2 import Array
from dgorl.tools.smoothing.survey.model import (
    HELD,
    Prediction,
    State,
    estimate_noise,
    find_tag_steps,
    predict,
    robust_cost,
    select_usable,
)
from dgorl.tools.smoothing.survey.recording import WORLD_POSES, Recording, as_rows
from dgorl.tools.smoothing.survey.tuning import SURVEY

_ITERATIONS, _PATIENT_ITERATIONS, _TOLERANCE_M = 3, 20, 1e-3
"""The limits of the core's solver within one round."""
_WEAK = np.diag([SURVEY.free_m**-2, SURVEY.free_m**-2, pi**-2])
_WEAK_WITHOUT_HEADING = np.diag([SURVEY.free_m**-2, SURVEY.free_m**-2, 1e8])


def optimize(recording: Recording, state: State, rounds: int = SURVEY.max_rounds) -> None:
    """Optimize all located poses and all parameters together, and estimate the noise levels."""
    rows, poses = select_usable(recording, state), np.flatnonzero(state.is_located)
    if not len(rows):
        return
    seen, anchors = predict(recording, state, rows), state.layout.coordinates
    for _ in range(rounds):
        border = _build_border(recording, state, poses, seen, is_damped=True)
        start = state.poses[poses][None], np.zeros((1, len(state.values)))
        found, changes, _ = border.optimize(*start, True, _ITERATIONS, _TOLERANCE_M)
        if not changes.any():  # The solver has spent its iterations on raising its damping.
            found, changes, _ = border.optimize(*start, True, _PATIENT_ITERATIONS, _TOLERANCE_M)
        state.poses[poses] = found[0]
        state.values += changes[0]
        before = state.noise.copy()
        estimate_noise(recording, state, predict(recording, state, rows))
        state.noise = np.maximum(state.noise, before / 2)  # A kernel that narrows at once loses what does not fit yet.
        seen = predict(recording, state, rows)
        if max(np.abs(changes[0][anchors]).max(), np.abs(state.noise - before).max()) < SURVEY.converged_m:
            break


def optimize_poses(recording: Recording, state: State, poses: Indices, rows: Indices, *, holds_first: bool) -> None:
    """Optimize some consecutive poses of one track, with the ranges ``rows`` from these poses to placed anchors."""
    poses = np.append(np.arange(WORLD_POSES), poses)
    seen = predict(recording, state, rows)
    problem = _build_problem(recording, state, poses, seen._replace(sigma=np.hypot(seen.sigma, SURVEY.first_noise_m)))
    problem.fixed[WORLD_POSES] = holds_first
    state.poses[poses] = (
        native.build(problem).optimize(problem.initial[None], _PATIENT_ITERATIONS, _TOLERANCE_M).poses[0]
    )


def find_information(recording: Recording, state: State) -> Array:
    """Return the information matrix (p, p) of the parameters, with the poses marginalized."""
    poses, seen = np.flatnonzero(state.is_located), predict(recording, state, select_usable(recording, state))
    border = _build_border(recording, state, poses, seen, is_damped=False)
    information = border.eliminate(state.poses[poses], np.zeros(0, np.int64))[0]
    return np.asarray((information + information.T) / 2)


def find_cost(recording: Recording, state: State) -> float:
    """Return the cost of all measurements in nats. A range that the state cannot predict counts as a misfit."""
    poses, seen = np.flatnonzero(state.is_located), predict(recording, state, select_usable(recording, state))
    cost = native.build(_build_problem(recording, state, poses, seen)).cost(state.poses[poses])
    misfit = robust_cost(SURVEY.misfit_m / state.noise[:1])[0]
    return float(cost + misfit * (len(recording.ranges.stamp) - len(seen.rows)))


def _build_problem(recording: Recording, state: State, poses: Indices, seen: Prediction) -> Problem:
    """Return the graph of some poses in ascending order, of which the first are the origin."""
    later = _find_steps(recording, poses)
    steps = recording.steps[poses[later]]
    effects = _find_odometry_effects(recording, state, poses[later])
    steps = steps + effects.change(state.values)[:, :3]
    of_tags = poses[later][recording.is_tag[poses[later]]]
    expected = (find_tag_steps(recording, state, of_tags - 1) + find_tag_steps(recording, state, of_tags)) / 2
    steps[recording.is_tag[poses[later]], :2] = as_rows(expected)
    i, j = np.searchsorted(poses, seen.ranges.pose).T
    at_i, at_j = (np.pad(as_rows(points), ((0, 0), (0, 1))) for points in seen.local.T)
    # The core's kernel treats the long ranges. The short ones get the weight of theirs.
    widening = np.hypot(1.0, np.minimum(seen.error, 0.0) / (SURVEY.short_width * seen.sigma))
    meters, rise = seen.distance + seen.error, seen.z[:, 0] - seen.z[:, 1]
    loss = Loss("cauchy_negative", SURVEY.long_width)
    ranges = Scalars("range", i, j, at_i, at_j, rise, np.maximum(meters, 0.0), seen.sigma * widening, loss)
    odometry = (later - 1, later, steps, recording.information[poses[later]])
    starts = np.setdiff1d(np.arange(WORLD_POSES, len(poses)), later)
    known = _link_to_world(recording, state, poses, starts)
    return Problem(recording.keyframes[poses], poses < WORLD_POSES, state.poses[poses], odometry, (ranges,), known)


def _find_steps(recording: Recording, poses: Indices) -> Indices:
    """Return the positions in ``poses`` of those that follow another one of their track."""
    track = recording.track_of[poses]
    return np.flatnonzero((np.diff(poses) == 1) & (np.diff(track) == 0) & (track[1:] >= 0)) + 1


def _link_to_world(recording: Recording, state: State, poses: Indices, starts: Indices) -> RelativePoses:
    """Return the fixes of some poses, and for the ``starts`` among them weak priors that keep a track determined."""
    fixes = [recording.fixes[k] for k in np.flatnonzero(np.isin(recording.fixed_poses, poses))]
    targets, covariances = np.zeros((len(fixes), 3)), np.zeros((len(fixes), 3, 3))
    motions = np.array([each.motion for each in fixes]).reshape(-1, 3)
    for k, (fix, pose, motion) in enumerate(fixes):
        targets[k], covariances[k] = body_pose(fix, state.poses[pose, 2] + motion[2])
        covariances[k, 2, 2] += pi**2 if fix.theta is None else 0.0
    weak = np.where(recording.is_tag[poses[starts], None, None], _WEAK_WITHOUT_HEADING, _WEAK)
    j = np.append(np.searchsorted(poses, np.array([each.pose for each in fixes], np.int64)), starts)
    return RelativePoses(
        np.zeros_like(j),
        j,
        np.zeros((len(j), 3)),
        np.pad(motions, ((0, len(starts)), (0, 0))),
        np.concatenate([targets, state.poses[poses[starts]]]),
        np.concatenate([_core.invert_3x3(covariances), weak]),
        np.arange(len(j)) < len(fixes),
    )


def _build_border(
    recording: Recording, state: State, poses: Indices, seen: Prediction, *, is_damped: bool
) -> _core.Border:
    """Return the graph with the changes of the parameters as further variables."""
    information = _find_prior_information(recording, state)
    pull = information @ (state.mean - state.values)
    damping = np.where(np.isinf(state.sigma), SURVEY.free_m**-2, 0.0)
    if is_damped:
        damping[state.layout.z] = SURVEY.height_step_m**-2 + _find_height_curvatures(recording, seen)
    if is_damped and not len(recording.held_poses):
        # Only fixes show the scale of the ranges. A free one would shrink the site, because that also shrinks the noise
        # of the path, and the more so the longer the log is. Its prior still counts for the covariance.
        damping[state.layout.shared[1]] = HELD**-2
    information += np.diag(damping)
    graph = native.build(_build_problem(recording, state, poses, seen))
    border = _core.Border(graph, np.linalg.solve(information, pull), information)
    border.add(0, *_find_odometry_effects(recording, state, poses[_find_steps(recording, poses)]))
    border.add(1, *_find_range_effects(recording, state, seen))
    return border


def _find_prior_information(recording: Recording, state: State) -> Array:
    """Return the prior's information matrix (p, p), in which the guessed heights share a part of their error."""
    information = np.diag(state.sigma**-2)
    heights = state.layout.coordinates[:, 2]
    guessed = heights[np.isnan(recording.stated_heights)]
    covariance = np.diag(state.sigma[guessed] ** 2) + SURVEY.shared_height_m**2
    information[np.ix_(guessed, guessed)] = np.linalg.inv(covariance)
    return information


def _find_height_curvatures(recording: Recording, seen: Prediction) -> Array:
    """Return the positive second derivatives (R,) of the cost by the heights that a linear model lacks.

    They are all that resists a step while an anchor is level with the path.
    """
    width = np.where(seen.error > 0.0, SURVEY.long_width, SURVEY.short_width)
    curvatures = -seen.error / (seen.sigma**2 + (seen.error / width) ** 2) / seen.distance
    return np.bincount(seen.ranges.radio.ravel(), curvatures.repeat(2), len(recording.names)).clip(min=0.0)


def _find_odometry_effects(recording: Recording, state: State, poses: Indices) -> Effects:
    """Return how the ``ODOMETRY_ERRORS`` change the steps that lead to some poses. A tag's steps have none."""
    steps = recording.steps[poses]
    derivatives = np.zeros((len(poses), 4, 5))
    derivatives[:, 0, :2] = steps[:, :2]
    derivatives[:, 1, 2] = steps[:, 2]
    derivatives[:, 2, 2] = steps[:, 0]
    derivatives[:, 3, 2] = steps.any(axis=1) / KEYFRAMES_PER_SECOND
    return Effects(state.layout.odometry[recording.radio_of[poses]], derivatives)


def _find_range_effects(recording: Recording, state: State, seen: Prediction) -> Effects:
    """Return how the parameters move the two ends of each range, and how they correct its value."""
    layout, ranges, none = state.layout, seen.ranges, len(state.values)
    cells, slope = state.cells[seen.rows], (seen.z[:, 0] - seen.z[:, 1]) / seen.distance
    x, y = (np.append(each, none)[np.minimum(ranges.radio, recording.anchors)] for each in (layout.x, layout.y))
    shared = np.broadcast_to(layout.shared, (len(cells), 3))
    parameters = np.column_stack(
        [x[:, 0], y[:, 0], x[:, 1], y[:, 1], layout.z[ranges.radio], layout.offset[ranges.radio], shared]
    )
    derivatives = np.zeros((len(cells), 12, 5))
    derivatives[:, :4, :4] = np.eye(4)
    derivatives[:, 4, 4] = -slope
    derivatives[:, 5, 4] = slope
    derivatives[:, 6:9, 4] = -1.0
    derivatives[:, 9, 4] = -seen.distance
    derivatives[:, 10, :4] = as_rows(ranges.velocity).reshape(-1, 4)
    derivatives[:, 11, 4] = -1.0
    return Effects(np.column_stack([parameters, np.where(cells < 0, none, cells)]), derivatives)
