"""Partitions a factor graph into groups of factors that connect the same robots.

A robot keeps the factors that involve only itself: its odometry and its known initial pose. Measurements between two
robots are known to both. A marginalization prior is one factor that all of its robots share.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import NamedTuple, TypeVar

import numpy as np
from numpy.typing import NDArray

from dgorl.estimator.optimization.linearization import Part, curvature, parts
from dgorl.estimator.optimization.problem import DensePrior, Indices, Problem, RelativePoses, Scalars, select_factors
from dgorl.estimator.optimization.residuals import measures_distance
from dgorl.se2 import Array

Members = tuple[int, ...]
Pairwise = TypeVar("Pairwise", RelativePoses, Scalars)


class Linear(NamedTuple):
    """Whitened residuals (M,), and one Jacobian (M, 3m) per robot for the right perturbations of its m poses."""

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
    parts: tuple[Part, ...]

    def at(self, poses: Iterable[Array]) -> Linear:
        """Linearize the factors, given one array (m, 3) of connected poses per member."""
        everything = np.concatenate([*poses, self.constants])
        residuals, jacobians, size = [], [], 3 * len(everything)
        for family in (part(everything) for part in self.parts):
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
    readings = [_members(free, scalars.i, scalars.j) for scalars in problem.scalars]
    priors = [_of(free[[*prior.members, prior.reference]]) for prior in problem.priors]
    groups = {*odometry, *(measured or ()), *(members for each in readings for members in each), *priors} - {()}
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
                for scalars, each in zip(problem.scalars, readings, strict=True)
                if members in each
            ),
            priors=tuple(prior for prior, each in zip(problem.priors, priors, strict=True) if each == members),
        )
        found.append(_renumbered(part, members, free))
    return found


def standing_once(problem: Problem) -> tuple[Problem, Indices]:
    """Return an equivalent problem with one pose per beacon, and the index (N,) that represents each original pose.

    The other poses of a beacon remain in the arrays but are fixed.
    """
    if problem.first_beacon_pose is None:
        return problem, np.arange(len(problem.initial))
    at = np.where(problem.first_beacon_pose >= 0, problem.first_beacon_pose, np.arange(len(problem.initial)))
    fixed = at != np.arange(len(at))
    fixed[at[problem.fixed]] = True
    moves = problem.first_beacon_pose[problem.odometry[0]] < 0
    links = problem.relative_poses
    once = replace(
        problem,
        fixed=fixed,
        odometry=_odometry(problem, moves),
        relative_poses=None if links is None else _moved(links, at),
        scalars=tuple(_moved(scalars, at) for scalars in problem.scalars),
        priors=tuple(_moved_prior(prior, at) for prior in problem.priors),
        first_beacon_pose=None,
    )
    return once, at


def _of(owners: Indices) -> Members:
    return tuple(sorted({int(robot) for robot in owners} - {-1}))


def _members(free: Indices, i: Indices, j: Indices) -> list[Members]:
    """Return the robots that each factor between poses ``i`` and ``j`` connects."""
    return [_of(np.array(pair)) for pair in zip(free[i], free[j], strict=True)]


def _equal(each: list[Members], members: Members) -> NDArray[np.bool_]:
    return np.array([one == members for one in each], dtype=bool)


def _odometry(problem: Problem, rows: NDArray[np.bool_]) -> tuple[Indices, Indices, Array, Array]:
    i, j, delta, information = problem.odometry
    return i[rows], j[rows], delta[rows], information[rows]


def _renumbered(problem: Problem, members: Members, free: Indices) -> SharedFactors:
    """Reindex a problem's factors to the poses that they connect, ordered by member and with constants last."""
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
        relative_poses=None if links is None or not len(links.i) else _moved(links, number),
        scalars=tuple(_moved(scalars, number) for scalars in problem.scalars),
        priors=tuple(_moved_prior(prior, number) for prior in priors),
    )
    bends = [curvature(part, scalars) for scalars in part.scalars if measures_distance(scalars.kind)]
    family = parts(part) if len(i) else parts(part)[1:]  # The first part is odometry, which may be empty.
    return SharedFactors(members, poses, problem.initial[constants], (*family, *bends))


def _moved(factors: Pairwise, number: Indices) -> Pairwise:
    return replace(factors, i=number[factors.i], j=number[factors.j])


def _moved_prior(prior: DensePrior, number: Indices) -> DensePrior:
    return replace(prior, members=number[prior.members], reference=int(number[prior.reference]))
