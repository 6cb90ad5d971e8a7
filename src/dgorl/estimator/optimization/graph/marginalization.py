"""Optimization of a sliding window, and marginalization of its old poses into a prior."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial

import numpy as np

from dgorl import se2
from dgorl.configuration import Configuration, Limits
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.graph.component import WORLD_POSES, Component, PoseSequence, Prior
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.optimization.graph.window import Window, assemble
from dgorl.estimator.optimization.problem import Indices, Solution
from dgorl.estimator.optimization.solver import solve
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.runtime.deferred import defer
from dgorl.se2 import Array


def optimize_window(configuration: Configuration, window: Window, select: Indices, tolerance: float) -> Solution:
    """Optimize a window with the configured solver and limits, and compute the covariance of the selected poses.

    The solution's reason is ``converged`` only if the limits are satisfied. Otherwise the solution violates them as
    little as possible, and its reason explains why. Raises Undetermined if the graph leaves a pose undetermined.
    """
    if configuration.limits == Limits():
        return solve(window.problem, select, tolerance, configuration.solver)
    from dgorl.estimator.optimization.graph.limits import constraints
    from dgorl.estimator.optimization.lagrangian import solve_constrained  # This is loaded only if limits are set.

    bounds = constraints(configuration.limits, window)
    return solve_constrained(window.problem, bounds, select, tolerance, configuration.solver).solution


@dataclass(frozen=True)
class OptimizedComponent:
    """A component after its optimization, with the sliding window and its optimal poses (N, 3)."""

    component: Component
    window: Window
    poses: Array


def optimize_and_marginalize(
    view: MeasurementView, component: Component, low: float, now: float, boundary: float
) -> OptimizedComponent:
    """Optimize a component's poses from ``low`` to ``now``, and marginalize those before ``boundary`` into a prior.

    All times are in seconds. Raises Undetermined if the graph leaves a pose undetermined.
    """
    pin = None if boundary == -np.inf else int(boundary * KEYFRAMES_PER_SECOND)
    window = assemble(view, component, low, now, pin, is_located=component.has_world)
    solution = optimize_window(view.configuration, window, window.newest, GRAPH.checkpoint_tolerance)
    poses = solution.poses
    stays = np.repeat([pin is None or first + count > pin for _, first, count in window.layout.values()], 3)
    result = marginalize(window, component.priors, poses, pin)
    covariance = solution.covariance[stays][:, stays]
    return OptimizedComponent(replace(result, covariance=covariance), window, poses)


def split_poses(window: Window, poses: Array, first: int | None) -> Mapping[SegmentKey, PoseSequence]:
    """Split a solution's poses (N, 3) by trajectory, from keyframe ``first`` on. Those that end earlier are omitted."""
    found: dict[SegmentKey, PoseSequence] = {}
    for key, (offset, start, count) in window.layout.items():
        skip = 0 if first is None else max(first - start, 0)
        if skip < count:
            found[key] = PoseSequence(start + skip, poses[offset + skip : offset + count])
    if window.world is not None:
        found[WORLD_KEY] = WORLD_POSES
    return found


def marginalize(window: Window, priors: Sequence[Prior], poses: Array, boundary: int | None) -> Component:
    """Return the optimal ``poses`` (N, 3) of a window from the keyframe ``boundary`` on, with a prior for the others.

    Raises Undetermined if a pose before the boundary is undetermined.
    """
    if boundary is None or boundary <= window.base:
        return Component(split_poses(window, poses, None), tuple(priors))
    return Component(split_poses(window, poses, boundary), _replace_priors(window, priors, poses, boundary))


def _replace_priors(window: Window, priors: Sequence[Prior], poses: Array, boundary: int) -> tuple[Prior, ...]:
    """Return the prior that replaces the poses before the keyframe ``boundary``, and the ``priors`` on later ones."""
    kept, information, gradient = native.graph(window.problem).marginalize(poses, boundary - window.base)
    at_boundary = {
        window.index(key, boundary): key
        for key, (_, first, count) in window.layout.items()
        if first < boundary < first + count
    }
    staying = tuple(prior for prior in priors if prior.keyframe >= boundary)
    if not at_boundary:
        return staying
    # A prior on relative poses does not depend on the component's frame. The world is the reference if it is known,
    # because a small rotation of a robot would move a distant origin by a large amount.
    # A fixed pose has no rows in the marginal, so it must be the reference.
    pose = min(at_boundary, key=lambda pose: (not window.problem.fixed[pose], pose))
    reference, key = (pose, at_boundary[pose]) if window.world is None else (window.world, WORLD_KEY)
    if not (is_member := kept != reference).all():  # The reference cannot move relative to itself.
        rows = is_member.repeat(3).nonzero()[0]
        information, gradient = information.take(rows, 0).take(rows, 1), gradient[rows]
    members = kept[is_member]
    relative = se2.between(poses[reference], poses[members])
    names = {
        window.index(member, boundary): member
        for member, (_, first, n) in window.layout.items()
        if first <= boundary < first + n
    }
    # A beacon has one pose for all keyframes, so it appears in the prior even if its segment has ended.
    ended = {offset: member for member, (offset, _, _) in window.layout.items() if member.beacon}
    keys = tuple(names.get(int(member)) or ended[int(member)] for member in members)
    prior = Prior(boundary, key, keys, relative, information, gradient)
    removed = {member for member in keys if member not in names.values()}
    prior = _leave_out(prior, removed) if removed else prior
    return (_use_moving_reference(prior, window, priors), *staying) if prior.members else staying


def prior_from_covariance(keyframe: int, members: Sequence[SegmentKey], poses: Array, covariance: Array) -> Prior:
    """Return the prior that a Gaussian over poses (n, 3) and their right perturbations (3n, 3n) gives.

    It is relative to the world, or else to the member whose heading is known best. It is computed when first read.
    """
    k = members.index(WORLD_KEY) if WORLD_KEY in members else int(covariance.diagonal()[2::3].argmin())
    others = [j for j in range(len(members)) if j != k]
    found, zeros = cache(partial(relative_covariance, poses, covariance, k, others)), np.zeros(3 * len(others))
    prior = Prior(keyframe, members[k], tuple(members[j] for j in others), zeros, zeros, zeros)
    return defer(prior, relative=lambda: found()[0], information=lambda: _invert(found()[1]))


def _invert(covariance: Array) -> Array:
    information = np.linalg.inv(covariance + np.diag(1e-9 * covariance.diagonal() + 1e-12))
    return np.asarray((information + information.T) / 2)


def relative_covariance(poses: Array, covariance: Array, reference: int, members: Sequence[int]) -> tuple[Array, Array]:
    """Return the poses (m, 3) of some members relative to another, and the covariance of their right perturbations."""
    relative = se2.between(poses[reference], poses[list(members)])
    jacobian = np.zeros((len(members), 3, len(covariance) // 3, 3))
    jacobian[np.arange(len(members)), :, members] = np.eye(3)
    jacobian[:, :, reference] = -se2.adjoint(se2.inverse(relative))
    flat = jacobian.reshape(-1, len(covariance))
    return relative, flat @ covariance @ flat.T


def _heading_information(prior: Prior, window: Window) -> float:
    """Return a prior's information in 1/rad² about a turn of its reference about its pivot, with the others fixed."""
    x, y = window.pivots.get(prior.reference, (0.0, 0.0))
    turn = (se2.adjoint(se2.inverse(prior.relative)) @ (y, -x, 1.0)).ravel()
    return float(turn @ prior.information @ turn)


def _use_moving_reference(prior: Prior, window: Window, before: Sequence[Prior]) -> Prior:
    """Express a prior relative to a robot with a known heading: a moving one, or a reference used in ``before``.

    All other robots can rotate about a stationary one. A quadratic prior holds only the tangent of that circle, and
    tangents at different points add up to heading information that was never measured.
    """
    if prior.reference == WORLD_KEY or window.has_moved(prior.reference, prior.keyframe):
        return prior
    if _heading_information(prior, window) > GRAPH.unknown_heading_sigma_rad**-2:
        return prior
    robots = [key for key in (prior.reference, *prior.members) if not key.beacon]
    earlier = {each.reference for each in before}

    def merit(key: SegmentKey) -> tuple[bool, ...]:
        # Keeping the reference is preferred, because each change adds a linearization error.
        drives, stays = window.has_moved(key), key in earlier
        return drives and stays, window.has_moved(key, prior.keyframe), stays, drives

    best = max(robots, key=merit, default=prior.reference)
    return prior if best == prior.reference else _change_reference(prior, best)


def excerpt(component: Component, keys: Collection[SegmentKey]) -> Component:
    """Restrict a component to the segments in ``keys`` and the world frame, and marginalize out the others."""
    if {*keys, WORLD_KEY} >= component.sequences.keys():
        return component
    kept = {key: s for key, s in component.sequences.items() if key in keys or key == WORLD_KEY}
    return Component(kept, restrict_priors(component.priors, kept.keys()))


def restrict_priors(priors: Sequence[Prior], keys: Collection[SegmentKey]) -> tuple[Prior, ...]:
    """Return the marginals of some priors on the members ``keys``."""
    return tuple(filter(None, (_restrict_prior(prior, keys) for prior in priors)))


def _restrict_prior(prior: Prior, keys: Collection[SegmentKey]) -> Prior | None:
    """Marginalize a prior down to the trajectory segments in ``keys``. Return None if fewer than two remain."""
    kept = [key for key in (prior.reference, *prior.members) if key in keys]
    if len(kept) < 2:
        return None
    if prior.reference not in keys:
        prior = _change_reference(prior, kept[0])
    removed = {member for member in prior.members if member not in keys}
    return _leave_out(prior, removed) if removed else prior


def _change_reference(prior: Prior, reference: SegmentKey) -> Prior:
    """Express a prior relative to its member r instead of its current reference.

    Each pose Y_j becomes Z_j = Y_r⁻¹ Y_j, and the old reference becomes a member with the pose Y_r⁻¹. The right
    perturbations are related by δy_r = −Ad(Y_r⁻¹) δz_ref and δy_j = δz_j + Ad(Z_j⁻¹) δy_r.
    """
    r = prior.members.index(reference)
    relative = se2.between(prior.relative[r], prior.relative)
    relative[r] = se2.inverse(prior.relative[r])
    size = len(prior.members)
    jacobian = np.eye(len(prior.gradient))
    turned = -se2.adjoint(relative[r])
    for j in range(size):
        back = turned if j == r else se2.adjoint(se2.inverse(relative[j])) @ turned
        jacobian[3 * j : 3 * j + 3, 3 * r : 3 * r + 3] = back
    information = jacobian.T @ prior.information @ jacobian
    members = tuple(prior.reference if key == reference else key for key in prior.members)
    symmetric = (information + information.T) / 2
    return replace(
        prior,
        reference=reference,
        members=members,
        relative=relative,
        information=symmetric,
        gradient=jacobian.T @ prior.gradient,
    )


def _leave_out(prior: Prior, keys: Collection[SegmentKey]) -> Prior:
    """Marginalize the poses of these trajectory segments out of a prior."""
    leaving = np.array([member in keys for member in prior.members])
    removed = np.repeat(leaving, 3)
    kept = ~removed
    coupling = prior.information[np.ix_(kept, removed)]
    own = prior.information[np.ix_(removed, removed)]
    try:
        factor = np.linalg.solve(own, coupling.T).T
    except np.linalg.LinAlgError:  # Directions without information have no effect on the other members.
        factor = coupling @ np.linalg.pinv(own, hermitian=True)
    information = prior.information[np.ix_(kept, kept)] - factor @ coupling.T
    return replace(
        prior,
        members=tuple(member for member in prior.members if member not in keys),
        relative=prior.relative[~leaving],
        information=(information + information.T) / 2,
        gradient=prior.gradient[kept] - factor @ prior.gradient[removed],
    )
