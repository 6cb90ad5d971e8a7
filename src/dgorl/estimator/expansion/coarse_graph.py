"""A coarse factor graph for comparing initial guesses cheaply, with one pose every 5 s instead of one per keyframe.

It has nearly the same optima as the full graph at a tenth of the cost. Between two coarse poses, a trajectory keeps the
shape given by odometry, and each measurement is attached to the preceding coarse pose. Candidate graphs are compared
here, and only the best distinct ones are optimized on the full graph.
"""

from dataclasses import dataclass, replace
from typing import Any

import numpy as np
from numpy.typing import NDArray

from dgorl import _core, se2
from dgorl.estimator.expansion.candidates.bodies import binned
from dgorl.estimator.expansion.hypotheses import distinct
from dgorl.estimator.expansion.hypothesis_graph import HypothesisGraph, Optima, Reached, hypothesis_graph_of
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.calibration.effects import Effects
from dgorl.estimator.optimization.graph.component import Component, Step, with_links
from dgorl.estimator.optimization.graph.marginalization import split_poses
from dgorl.estimator.optimization.graph.window import Window
from dgorl.estimator.optimization.problem import (
    DensePrior,
    Indices,
    Loss,
    Problem,
    RelativePoses,
    Scalars,
    select_factors,
)
from dgorl.estimator.optimization.residuals import distances, measures_distance, slopes
from dgorl.se2 import Array

_TIE_SIGMAS = 1e-4
"""Measurements that differ by less than this are equal."""


@dataclass(frozen=True)
class CoarseGraph:
    """A factor graph with only one pose every 5 s, and the mapping between its poses and those of the full graph.

    Pose k of the full graph is the coarse pose ``anchor[k]`` composed with ``offset[k]``. These arrays have the shapes
    (N,) and (N, 3). ``convex`` is ``graph`` with convex kernels, which converge from distant initial guesses. Its
    probability masses are not compared, because NLOS measurements would dominate them.
    """

    graph: HypothesisGraph
    convex: HypothesisGraph
    anchor: Indices
    offset: Array
    first: Indices
    """The index in the full graph of every coarse pose."""
    bending: Effects | None
    """The effects of the calibration on ``offset``."""

    def coarse(self, poses: Array) -> Array:
        """Reduce the poses of all keyframes (B, N, 3) to the one pose every 5 s (B, M, 3) of the coarse graph."""
        return poses[:, self.first]

    def whole(self, found: Optima) -> tuple[Array, Array]:
        """Return the poses of all keyframes (B, N, 3) of optima of the coarse graph, and their calibration (B, p)."""
        offset = self.offset + (0.0 if self.bending is None else self.bending.change(found.values)[..., :3])
        return se2.compose(found.poses[:, self.anchor], offset), found.values

    def search(self, starts: Array, values: Array | None, limit: int) -> Optima:
        """Return the optima that the best ``limit`` distinct ones under convex kernels lead to.

        ``starts`` (B, N, 3) are initial guesses of the full graph, and ``values`` is their calibration.
        """
        limits = SEARCH.coarse_tolerance, SEARCH.coarse_iterations
        reached = self.convex.descend(self.coarse(starts), values, *limits, calibrates=False)
        return self.improve(distinct(self.convex.weigh(_select_promising(reached)), limit, np.inf))

    def resume(self, starts: Array, values: Array) -> Optima:
        """Optimize the coarse graph from earlier solutions (B, N, 3) of the full graph, with their calibration."""
        return self.graph.optimize(self.coarse(starts), values, SEARCH.coarse_tolerance, 2 * SEARCH.coarse_iterations)

    def improve(self, found: Optima) -> Optima:
        """Refine optima that were found with convex robust kernels, now using the configured kernels."""
        return self.graph.optimize(found.poses, found.values, SEARCH.coarse_tolerance, 2 * SEARCH.coarse_iterations)


def _select_promising(reached: Reached) -> Reached:
    """Drop the copies of an optimum and the hopeless ones, because weighing a guess costs more than optimizing it."""
    left = np.argsort(reached.cost, kind="stable")
    best = reached.cost[left[0]]
    left = left[~(reached.cost[left] > best + SEARCH.hopeless_ratio * abs(best) + SEARCH.hopeless_nats)]
    kept = []
    while len(left):
        kept.append(left[0])
        difference = se2.between(reached.poses[left[0], None].repeat(len(left) - 1, axis=0), reached.poses[left[1:]])
        left = left[1:][np.abs(difference).max(axis=(1, 2)) > SEARCH.copy_tolerance]
    return Reached(*(each[kept] for each in reached))


def coarsen(graph: HypothesisGraph, poses: Array) -> CoarseGraph:
    """Build a factor graph with only one pose every 5 s, taking each trajectory's shape from ``poses`` (N, 3)."""
    window = graph.window
    size = len(poses)
    anchor, keyframe = np.zeros(size, np.int64), np.zeros(size, np.int64)
    firsts: list[int] = []
    for start, first, count in window.layout.values():
        frames = np.arange(first, first + count)
        begins = np.flatnonzero((frames % SEARCH.coarse_keyframes == 0) | (np.arange(count) == 0))
        anchor[start : start + count] = len(firsts) + np.searchsorted(begins, np.arange(count), "right") - 1
        keyframe[start : start + count] = frames
        firsts += (start + begins).tolist()
    if window.world is not None:
        anchor[window.world] = len(firsts)
        firsts.append(window.world)
    first_of = np.array(firsts, np.int64)
    # Each full pose is its coarse pose times a fixed offset, so trajectories keep their shape in between.
    offset = se2.between(poses[first_of][anchor], poses)
    offset[first_of] = 0.0
    slots = np.where(
        window.problem.slots[first_of] < 0,
        -1,
        keyframe[first_of] // SEARCH.coarse_keyframes - window.base // SEARCH.coarse_keyframes,
    )
    fixed = np.isin(np.arange(len(first_of)), anchor[window.problem.fixed])
    p = window.problem
    variance = _accumulate_variance(p, anchor, first_of)
    own = graph.calibration
    bending = (
        None if own is None else _accumulate_effects(own.odometry, p, len(own.parameters), poses, first_of[anchor])
    )
    scalars, effects = list[Scalars](), list[Effects | None]()
    for k, (s, stamps) in enumerate(zip(p.scalars, window.stamps, strict=True)):
        rows = _thin(window, s, stamps)
        kept = _widen(select_factors(s, rows), variance, p.radio)
        scalars.append(_attach(kept, anchor, offset))
        if own is not None and bending is not None and (direct := own.scalars[k]) is not None:
            effects.append(_attach_effects(kept, direct.of(rows), bending, offset))
        else:
            scalars[-1] = _average(kept, scalars[-1], anchor)
            effects.append(None)
    if own is not None and bending is not None:
        steps = _odometry_effects(own.odometry, p, bending, anchor, offset)
        own = replace(own, odometry=steps, scalars=tuple(effects))
    problem = Problem(
        slots=slots,
        fixed=fixed,
        initial=poses[first_of],
        odometry=_odometry(p, anchor, first_of),
        scalars=tuple(scalars),
        relative_poses=_relative(p.relative_poses, anchor, offset),
        priors=tuple(_prior(prior, anchor) for prior in p.priors if _is_on_coarse_poses(prior, first_of)),
        radio=p.radio,
        first_beacon_pose=_map_beacon_poses(p, anchor, first_of),
    )
    convex = replace(problem, scalars=tuple(map(_loosen, problem.scalars)))
    coarse, far = (
        replace(
            graph,
            window=replace(window, problem=p),
            body=graph.body[first_of],
            newest=anchor[graph.newest],
            soft=anchor[graph.soft],
            calibration=own,
        )
        for p in (problem, convex)
    )
    return CoarseGraph(coarse, far, anchor, offset, first_of, bending)


def smooth(step: Step, component: Component) -> Component:
    """Return a large component with its poses optimized on a coarse graph, which has one pose every 5 s.

    From there, the full optimization needs a third of the iterations. Raises Undetermined if the graph leaves a pose
    undetermined.
    """
    linked = with_links(step, component)
    graph = hypothesis_graph_of(step.view, linked, [tuple(linked.sequences)], step.now, is_merged=True)
    start = graph.start(linked)
    coarse = coarsen(graph, start)
    found = coarse.graph.optimize(
        coarse.coarse(start[None]), None, SEARCH.coarse_tolerance, SEARCH.large_component_iterations
    )
    moved = coarse.whole(found)[0][0]
    return Component(split_poses(graph.window, moved, None), component.priors, component.links)


def _map_beacon_poses(p: Problem, anchor: Indices, first_of: Indices) -> Indices | None:
    """For a graph thinned to one pose every 5 s, map each beacon pose to that beacon's first, and other poses to −1."""
    if p.first_beacon_pose is None:
        return None
    first = p.first_beacon_pose[first_of]
    return np.where(first < 0, -1, anchor[first])


def _odometry(p: Problem, anchor: Indices, first_of: Indices) -> tuple[Indices, Indices, Array, Array]:
    """Compose the odometry factors into one every 5 s, with their propagated uncertainty."""
    i, j, delta, information = p.odometry
    where = np.full(len(anchor), -1)
    where[i] = np.arange(len(i))
    ends = np.flatnonzero(anchor[i] != anchor[j])
    into = anchor[i[ends]]
    begin, count = first_of[into], i[ends] - first_of[into] + 1
    motion, covariance = np.zeros((len(ends), 3)), np.zeros((len(ends), 3, 3))
    noise = _core.invert_3x3(information)
    for step in range(int(count.max(initial=0))):
        rows = np.flatnonzero(count > step)
        edge = where[begin[rows] + step]
        back = se2.adjoint(se2.inverse(delta[edge]))
        covariance[rows] = back @ covariance[rows] @ back.swapaxes(-1, -2) + noise[edge]
        motion[rows] = se2.compose(motion[rows], delta[edge])
    weight = _core.invert_3x3(covariance)
    return into, anchor[j[ends]], motion, (weight + weight.swapaxes(-1, -2)) / 2


def _accumulate_variance(p: Problem, anchor: Indices, first_of: Indices) -> Array:
    """Return the position variance (N,) in m² that odometry adds to each pose since the start of its 5 s interval."""
    _, j, _, information = p.odometry
    gathered = np.zeros(len(anchor))
    if len(j):
        gathered[j] = np.diagonal(_core.invert_3x3(information), axis1=1, axis2=2)[:, :2].mean(axis=1)
    total = np.cumsum(gathered)
    return np.asarray(total - total[first_of][anchor])


def _widen(s: Scalars, variance: Array, radio: tuple[float, float]) -> Scalars:
    """Inflate the σ of measurements by the odometry ``variance`` that a graph with fewer poses leaves out."""
    slope = slopes(s.kind, distances(s.kind, s.value, radio), radio)
    return replace(s, sigma=np.sqrt(s.sigma**2 + slope**2 * (variance[s.i] + variance[s.j])))


def _loosen(s: Scalars) -> Scalars:
    """Return measurements with a kernel under which a distant initial guess converges.

    The pull of a convex kernel does not fade with the residual. Blocked ranges would drag the guess away, though, so
    ranges that may be blocked keep that pull only where they are too short.
    """
    if s.stretches is None:
        return replace(s, loss=s.loss.convex)
    return replace(s, loss=Loss("cauchy_negative", 1.0), sigma=np.hypot(s.sigma, SEARCH.guess_sigma_m))


def _thin(window: Window, s: Scalars, stamps: Array) -> NDArray[np.bool_]:
    """Mark the measurements (M,) that the coarse graph keeps. With a robust kernel, these are short-term medians."""
    if s.loss.kernel == "none" or not len(stamps):
        return np.ones(len(stamps), bool)
    link, period = window.link_numbers(s), np.floor(stamps / SEARCH.coarse_link_period_s)
    order = np.lexsort((s.value, period, link))
    starts = np.flatnonzero((np.diff(link[order], prepend=-1) != 0) | (np.diff(period[order], prepend=0.0) != 0))
    counts = np.diff(starts, append=len(order))
    medians = s.value[order[starts + (counts - 1) // 2]].repeat(counts)
    # Real ranges are quantized. Of equal ones, the first is kept, so that no rounding error chooses.
    is_median = np.abs(s.value[order] - medians) <= _TIE_SIGMAS * s.sigma[order]
    is_kept = np.zeros(len(stamps), bool)
    is_kept[np.minimum.reduceat(np.where(is_median, order, len(order)), starts)] = True
    return is_kept


def _attach(s: Scalars, anchor: Indices, offset: Array) -> Scalars:
    """Attach measurements to the poses of the coarse graph."""
    at_i, at_j = se2.compose(offset[s.i], s.at_i), se2.compose(offset[s.j], s.at_j)
    return replace(s, i=anchor[s.i], j=anchor[s.j], at_i=at_i, at_j=at_j)


def _accumulate_effects(steps: Effects, p: Problem, count: int, poses: Array, origin: Indices) -> Effects:
    """Return the effects of ``count`` parameters on each pose (N, 3) relative to the earlier pose ``origin`` (N,)."""
    i, j, delta, _ = p.odometry
    parameters = np.full((len(poses), steps.parameters.shape[1]), count)
    parameters[i] = parameters[j] = steps.parameters

    def since_origin(of_steps: NDArray[Any]) -> NDArray[Any]:
        total = np.zeros(parameters.shape, of_steps.dtype)
        total[j] = of_steps
        total = total.cumsum(axis=0)
        return np.asarray(total - total[origin])

    turn, direction = since_origin(steps.derivatives[..., 2]), np.exp(1j * (poses[:, 2] - poses[origin, 2]))[:, None]
    local = steps.derivatives[..., :2] @ (1.0, 1.0j) + 1j * turn[i] * (delta[:, :2] @ (1.0, 1.0j))[:, None]
    shift = since_origin(direction[i] * local)
    return Effects(parameters, np.stack([shift.real, shift.imag, turn, 0.0 * turn, 0.0 * turn], axis=2))


def _move_along(bending: Array, offset: Array, at: Array) -> Array:
    """Return the derivatives (M, k, 2) of points ``at`` (M, 3) in the frames ``offset``, given the frames' own."""
    arm = se2.compose(offset, at)[:, :2] - offset[:, :2]
    return np.asarray(bending[..., :2] + bending[..., 2:3] * se2.quarter_turn(arm)[:, None])


def _odometry_effects(steps: Effects, p: Problem, bending: Effects, anchor: Indices, offset: Array) -> Effects:
    """Return the effects on the coarse odometry factors, each of which ends with one step of the full graph."""
    i, j, delta, _ = p.odometry
    ends = np.flatnonzero(anchor[i] != anchor[j])
    derivatives, last = bending.derivatives[i[ends]], steps.derivatives[ends]
    turned = last[..., :2] @ se2.rotation(offset[i[ends], 2]).swapaxes(1, 2)
    derivatives[..., :2] = _move_along(derivatives, offset[i[ends]], delta[ends]) + turned
    derivatives[..., 2] += last[..., 2]
    return Effects(steps.parameters[ends], derivatives)


def _attach_effects(s: Scalars, direct: Effects, bending: Effects, offset: Array) -> Effects:
    """Return the effects on measurements of the coarse graph: the ``direct`` ones, and those through their ends."""
    first, second = np.zeros((2, len(s.i), *bending.derivatives.shape[1:]))
    first[..., 0:2] = _move_along(bending.derivatives[s.i], offset[s.i], s.at_i)
    second[..., 2:4] = _move_along(bending.derivatives[s.j], offset[s.j], s.at_j)
    if not measures_distance(s.kind):  # A bearing turns with its observer.
        first[..., 4] = bending.derivatives[s.i, :, 2]
    parameters = np.hstack([direct.parameters, bending.parameters[s.i], bending.parameters[s.j]])
    return Effects(parameters, np.hstack([direct.derivatives, first, second]))


def _average(s: Scalars, attached: Scalars, anchor: Indices) -> Scalars:
    """Average the ``attached`` form of distances ``s`` per pair over 2.5 s, unless they have a robust kernel."""
    if not measures_distance(s.kind) or s.loss.kernel != "none" or s.antennas is not None:
        return attached
    i, j, at_i, at_j = attached.i, attached.j, attached.at_i, attached.at_j
    swap = (i > j)[:, None]
    a, b = np.where(swap[:, 0], j, i), np.where(swap[:, 0], i, j)
    height = np.where(swap[:, 0], -s.height, s.height)
    values = np.column_stack([np.where(swap, at_j, at_i), np.where(swap, at_i, at_j), height, s.value])
    half = np.floor(2 * (np.arange(len(anchor)) - _starts(anchor)) / SEARCH.coarse_keyframes).astype(np.int64)
    code = (a * (len(anchor) + 1) + b) * 4 + np.clip(half[np.where(swap[:, 0], s.j, s.i)], 0, 3)
    bins = binned(code)
    mean, sigma = bins.mean(values), bins.sigma(s.sigma)
    head = bins.order[bins.starts]
    return Scalars(s.kind, a[head], b[head], mean[:, :3], mean[:, 3:6], mean[:, 6], mean[:, 7], sigma, s.loss)


def _starts(anchor: Indices) -> Indices:
    """Return, for each pose of a trajectory, the index (N,) of the first pose in the same 5 s interval."""
    first = np.flatnonzero(np.diff(anchor, prepend=-1))
    return np.repeat(first, np.diff(first, append=len(anchor)))


def _relative(r: RelativePoses | None, anchor: Indices, offset: Array) -> RelativePoses | None:
    if r is None:
        return None
    at_i, at_j = se2.compose(offset[r.i], r.at_i), se2.compose(offset[r.j], r.at_j)
    return replace(r, i=anchor[r.i], j=anchor[r.j], at_i=at_i, at_j=at_j)


def _is_on_coarse_poses(prior: DensePrior, first_of: Indices) -> bool:
    """Return whether all poses of a prior remain when the graph is thinned to the poses ``first_of``, one every 5 s."""
    return {prior.reference, *prior.members.tolist()} <= set(first_of.tolist())


def _prior(prior: DensePrior, anchor: Indices) -> DensePrior:
    return replace(prior, reference=int(anchor[prior.reference]), members=anchor[prior.members])
