"""Partitions a factor graph into groups of factors that connect the same robots.

A robot keeps the factors that involve only itself: its odometry and its known initial pose. Measurements between two
robots are known to both. A marginalization prior is one factor that all of its robots share.
"""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl.estimator.optimization.linearization import Linearizer, curvature, linearizers
from dgorl.estimator.optimization.problem import DensePrior, Indices, Problem, RelativePoses, Scalars, select_factors
from dgorl.estimator.optimization.residuals import measures_distance
from dgorl.se2 import Array

Members = tuple[int, ...]


class Linear(NamedTuple):
    """Linearized factors: their whitened residuals (M,), and for each robot the Jacobian (M, 3m) for its m poses."""

    residual: Array
    jacobians: tuple[Array, ...]


@dataclass(frozen=True)
class SharedFactors:
    """All factors that connect exactly the robots in the sorted tuple ``members``.

    ``poses`` lists each member's connected poses (m,) in time order, as indices into the whole problem. ``constants``
    (C, 3) holds the connected fixed poses, such as the world or the pose that fixes the gauge.
    """

    members: Members
    poses: tuple[Indices, ...]
    constants: Array
    linearizers: tuple[Linearizer, ...]

    def at(self, poses: Iterable[Array]) -> Linear:
        """Linearize the factors. ``poses`` holds, for each robot in ``members``, the poses (m, 3) that they involve."""
        everything = np.concatenate([*poses, self.constants])
        residuals, jacobians, size = [], [], 3 * len(everything)
        for family in (linearize(everything) for linearize in self.linearizers):
            rows, dimension, width = family.jacobian.shape
            whole = np.zeros((rows, dimension, size))
            columns = (3 * family.poses[:, :, None] + np.arange(3)).reshape(rows, 1, width)
            np.put_along_axis(whole, np.broadcast_to(columns, family.jacobian.shape), family.jacobian, axis=2)
            residuals.append(family.residual.ravel())
            jacobians.append(whole.reshape(-1, size))
        jacobian = np.concatenate(jacobians)
        ends = np.cumsum([3 * len(touched) for touched in self.poses])
        return Linear(np.concatenate(residuals), tuple(np.split(jacobian, ends, axis=1)[:-1]))


def shared_factors(problem: Problem, owner: Indices) -> list[SharedFactors]:
    """Group the factors by the robots that they connect. ``owner`` (N,) gives the robot of each free pose."""
    free = np.where(problem.fixed, -1, owner)
    odometry = _members(free, problem.odometry[0], problem.odometry[1])
    links = problem.relative_poses
    measured = None if links is None else _members(free, links.i, links.j)
    measurements = [_members(free, scalars.i, scalars.j) for scalars in problem.scalars]
    priors = [_robots_of(free[[*prior.members, prior.reference]]) for prior in problem.priors]
    groups = {*odometry, *(measured or ()), *(members for each in measurements for members in each), *priors} - {()}
    found = []
    for members in sorted(groups):
        part = replace(
            problem,
            odometry=_odometry(problem, _equal(odometry, members)),
            relative_poses=None
            if links is None or measured is None
            else select_factors(links, _equal(measured, members)),
            scalars=tuple(
                select_factors(scalars, _equal(each, members))
                for scalars, each in zip(problem.scalars, measurements, strict=True)
                if members in each
            ),
            priors=tuple(prior for prior, each in zip(problem.priors, priors, strict=True) if each == members),
        )
        found.append(_renumbered(part, members, free))
    return found


def merge_beacon_poses(problem: Problem) -> tuple[Problem, Indices]:
    """Return an equivalent problem in which each stationary beacon has only one free pose.

    The other poses of a beacon remain in the arrays but are fixed. The second result (N,) maps each original pose to
    the index of the pose that represents it.
    """
    if problem.first_beacon_pose is None:
        return problem, np.arange(len(problem.initial))
    at = np.where(problem.first_beacon_pose >= 0, problem.first_beacon_pose, np.arange(len(problem.initial)))
    fixed = at != np.arange(len(at))
    fixed[at[problem.fixed]] = True
    moves = problem.first_beacon_pose[problem.odometry[0]] < 0
    links = problem.relative_poses
    merged = replace(
        problem,
        fixed=fixed,
        odometry=_odometry(problem, moves),
        relative_poses=None if links is None else _reindex(links, at),
        scalars=tuple(_reindex(scalars, at) for scalars in problem.scalars),
        priors=tuple(_reindex_prior(prior, at) for prior in problem.priors),
        first_beacon_pose=None,
    )
    return merged, at


def _robots_of(owners: Indices) -> Members:
    return tuple(sorted({int(robot) for robot in owners} - {-1}))


def _members(free: Indices, i: Indices, j: Indices) -> list[Members]:
    """Return the robots that each factor between poses ``i`` and ``j`` connects. ``free`` gives each pose's robot."""
    return [_robots_of(np.array(pair)) for pair in zip(free[i], free[j], strict=True)]


def _equal(each: list[Members], members: Members) -> NDArray[np.bool_]:
    return np.array([one == members for one in each], dtype=bool)


def _odometry(problem: Problem, rows: NDArray[np.bool_]) -> tuple[Indices, Indices, Array, Array]:
    i, j, delta, information = problem.odometry
    return i[rows], j[rows], delta[rows], information[rows]


def _renumbered(problem: Problem, members: Members, free: Indices) -> SharedFactors:
    """Renumber a problem's poses so that only those that its factors involve remain.

    They are ordered by robot, with fixed poses last. ``free`` (N,) gives each pose's robot, or −1 for a fixed pose.
    """
    links, priors = problem.relative_poses, problem.priors
    ends = [problem.odometry[0], problem.odometry[1], *(end for s in problem.scalars for end in (s.i, s.j))]
    ends += [] if links is None else [links.i, links.j]
    ends += [np.array([*prior.members, prior.reference]) for prior in priors]
    touched = np.unique(np.concatenate(ends)).astype(np.int64)
    poses = tuple(touched[free[touched] == robot] for robot in members)
    constants = touched[free[touched] < 0]
    number = np.full(len(free), -1)
    number[np.concatenate([*poses, constants])] = np.arange(len(touched))
    i, j, delta, information = problem.odometry
    part = replace(
        problem,
        odometry=(number[i], number[j], delta, information),
        relative_poses=None if links is None or not len(links.i) else _reindex(links, number),
        scalars=tuple(_reindex(scalars, number) for scalars in problem.scalars),
        priors=tuple(_reindex_prior(prior, number) for prior in priors),
    )
    curvatures = [curvature(part, scalars) for scalars in part.scalars if measures_distance(scalars.kind)]
    family = linearizers(part) if len(i) else linearizers(part)[1:]  # Skip the odometry if it is empty.
    return SharedFactors(members, poses, problem.initial[constants], (*family, *curvatures))


def _reindex[Pairwise: (RelativePoses, Scalars)](factors: Pairwise, number: Indices) -> Pairwise:
    return replace(factors, i=number[factors.i], j=number[factors.j])


def _reindex_prior(prior: DensePrior, number: Indices) -> DensePrior:
    return replace(prior, members=number[prior.members], reference=int(number[prior.reference]))
