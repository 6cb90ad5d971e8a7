"""Detection of straight-line motion. If every robot drives straight, the team's mirror image fits equally well."""

from collections.abc import Iterator, Sequence
from math import sqrt

import numpy as np

from dgorl import _core
from dgorl.estimate import ReasonCode
from dgorl.estimator.expansion.hypothesis_graph import HypothesisGraph
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.graph.component import Step
from dgorl.estimator.sensors.models import supplied_groups
from dgorl.estimator.store.segments import SegmentKey, odometry
from dgorl.estimator.store.standstill import is_stationary
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.se2 import Array


def odometry_wander(delta: Array, covariance: Array) -> float:
    """Return the RMS deviation in meters from a straight line that odometry noise alone causes in a path of K steps.

    ``delta`` (K, 3) is the motion between consecutive poses, and ``covariance`` (K, 3, 3) is its covariance. Lateral
    noise accumulates, and heading noise rotates the rest of the path. Deviations that a translation and rotation of the
    whole path can remove are not counted.
    """
    count = len(delta)
    if count < 2:
        return 0.0
    traveled = np.concatenate([[0.0], np.cumsum(np.hypot(delta[:, 0], delta[:, 1]))])
    after = np.arange(count + 1)[:, None] > np.arange(count)  # Step k moves the points after it.
    lever = np.where(after, traveled[:, None] - traveled[:-1], 0.0)
    line, _ = np.linalg.qr(
        np.column_stack([np.ones(count + 1), traveled if traveled[-1] > 0 else np.arange(count + 1)])
    )
    deviation = np.stack([after.astype(float), lever], axis=-1)
    deviation -= np.tensordot(line, np.tensordot(line, deviation, (0, 0)), 1)
    spread = (np.einsum("tka,tkb->kab", deviation, deviation) * covariance[:, 1:, 1:]).sum()
    return sqrt(max(float(spread), 0.0) / (count + 1))


def straight(path: Array, wander: float) -> bool:
    """Return whether a path (K, 2) in meters is a straight line or a point, within the odometry noise.

    The RMS deviation from the line is taken from the second singular value of the centered path. It is compared with
    ``SEARCH.straightness_factor`` times ``wander``, the result of :func:`odometry_wander`.
    """
    if len(path) < 3:
        return True
    second = np.linalg.svd(path - path.mean(axis=0), compute_uv=False)[1] / sqrt(len(path))
    return bool(second <= max(SEARCH.straightness_factor * wander, 1e-9))


def mirror_fits(paths: Sequence[Array], wander: Sequence[float]) -> bool:
    """Return whether every path is straight, so that the team's mirror image fits any ranges equally well."""
    return all(straight(path, noise) for path, noise in zip(paths, wander, strict=True))


def explain_ambiguity(step: Step, graph: HypothesisGraph, poses: Array) -> ReasonCode:
    """Return the reason why the poses are ambiguous, such as that no robot has moved or all have driven straight.

    ``poses`` (N, 3) is the best hypothesis. The result is ``ReasonCode.NONE`` if no such reason applies.
    """
    only_rssi = _has_only_rssi(graph)
    spans = graph.window.layout.items()
    if all(is_stationary(step.segments[key], first / KEYFRAMES_PER_SECOND, step.now) for key, (_, first, _) in spans):
        return ReasonCode.NO_MOTION
    if needs_path_loss(step, graph):
        return ReasonCode.PATH_LOSS_UNKNOWN
    paths, wander = [], []
    for _, path, delta, noise in _iterate_paths(step, graph, poses):
        paths.append(path)
        wander.append(_wander(delta, noise))
    # Real odometry drifts by a few percent of a straight path. A larger assumed noise must not make a curve look
    # straight.
    extents = [float(np.hypot(*np.ptp(path, axis=0))) for path in paths]
    plausible = [min(noise, SEARCH.max_drift_fraction * extent) for noise, extent in zip(wander, extents, strict=True)]
    # If the noise exceeds the extent of every path, the paths just keep the shape of the initial guess.
    if mirror_fits(paths, plausible) and np.less(wander, extents).any():
        return ReasonCode.STRAIGHT_MOTION
    if only_rssi:  # RSSI needs minutes to resolve the poses, and any odometry drifts over minutes.
        return ReasonCode.NONE if step.view.is_path_loss_known else ReasonCode.PATH_LOSS_UNKNOWN
    return ReasonCode.NOISY_ODOMETRY if mirror_fits(paths, wander) else ReasonCode.NONE


def needs_path_loss(step: Step, graph: HypothesisGraph) -> bool:
    """Return whether the robots to be localized measure only RSSI, with a path-loss model that is not known yet."""
    view = step.view
    return not view.is_path_loss_known and "path_loss" not in supplied_groups(view.given) and _has_only_rssi(graph)


def find_curved_paths(step: Step, graph: HypothesisGraph, poses: Array) -> set[SegmentKey]:
    """Return the trajectory segments whose path at the poses (N, 3) is curved by more than odometry noise explains."""
    return {
        key
        for key, path, delta, noise in _iterate_paths(step, graph, poses)
        if not straight(path, _wander(delta, noise))
    }


def _iterate_paths(
    step: Step, graph: HypothesisGraph, poses: Array
) -> Iterator[tuple[SegmentKey, Array, Array, Array]]:
    """Yield the key, positions, odometry steps and step covariances of each trajectory segment.

    The positions (K, 2) are taken from ``poses`` (N, 3), and K − 1 steps connect them.
    """
    for key, (offset, first, count) in graph.window.layout.items():
        delta, information = odometry([step.segments[key]], [first], [first + count - 1])
        yield key, poses[offset : offset + count, :2], delta, _core.invert_3x3(information)


def _wander(delta: Array, noise: Array) -> float:
    return odometry_wander(delta, noise) if len(delta) else 0.0


def _has_only_rssi(graph: HypothesisGraph) -> bool:
    """Return whether RSSI is the only kind of measurement between robots whose relative poses are unknown."""
    problem, body = graph.window.problem, graph.body
    links = [(s.kind, s.i, s.j) for s in problem.scalars]
    if problem.relative_poses is not None:
        links.append(("pose", problem.relative_poses.i, problem.relative_poses.j))
    return {kind for kind, i, j in links if (body[i] != body[j]).any()} == {"rssi"}
