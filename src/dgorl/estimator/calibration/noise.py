"""Online estimation of the noise of measurements (variance component estimation).

A whitened residual u has E[u²] = κ f, where κ is the ratio of the true to the assumed variance and f is the redundancy
that the fit leaves. Correlated errors do not show in single residuals, but they do in sums: n independent residuals sum
to n times the variance of one, and n equal ones to n² times. The estimate averages over seconds, so it needs the noise
of such sums.

A source is one pair's measurements of one kind. At each checkpoint:

1. The residuals of each source are summed in blocks of 5 s. Each block counts once, in statistics that fade with time.
2. The level κ of each source follows from its blocks, and is drawn toward the level of all sources of its kind.
3. More noise than assumed is accepted at once, and less noise only as far as it is certain. Measurements are at least
   as noisy as the differences between successive ones show.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from math import sqrt
from typing import NamedTuple

import numpy as np

from dgorl.configuration import Configuration, supplied_names
from dgorl.estimator.calibration.tuning import CALIBRATION
from dgorl.estimator.graph.window import Window
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Indices, Loss
from dgorl.estimator.optimization.residuals import weights
from dgorl.estimator.sensors.models import Source
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.se2 import Array
from dgorl.sensing.kinds import BY_NAME


class NoiseLevel(NamedTuple):
    """The statistics of one noise source, such as a pair's ranges.

    Residuals are summed in blocks of 5 s. ``squares`` totals the squares of these sums, ``freedom`` their degrees of
    freedom, and ``last_block`` numbers the newest one. ``variance`` is the estimated ratio of true to assumed variance,
    and ``least`` is its lower bound from the scatter of successive measurements. Old data is gradually forgotten.
    """

    squares: float
    freedom: float
    last_block: int
    variance: float
    least: float = 0.0


NO_EVIDENCE = NoiseLevel(0.0, 0.0, -(2**62), 1.0)


class Blocks(NamedTuple):
    """Whitened residuals (M,) between poses i and j, with their Jacobians (M, 6) and weights (M,).

    The residuals are grouped into blocks, each of which covers one noise source for 5 s. ``names`` lists each block's
    interval number and source, and ``block`` (M,) gives each residual's index in that list. ``loss`` is the robust
    kernel behind the weights. A bias is not noise, so the mean of each source is subtracted, which leaves each block
    the share ``spare`` of its variance.
    """

    names: list[tuple[int, Source]]
    block: Indices
    i: Indices
    j: Indices
    residual: Array
    jacobian: Array
    weight: Array
    loss: Loss
    spare: Array


def estimate_noise(
    configuration: Configuration,
    window: Window,
    poses: Array,
    g: float,
    before: Mapping[Source, NoiseLevel],
    complete: Window | None = None,
) -> Mapping[Source, NoiseLevel]:
    """Return updated estimates of the sensors' noise, from the residuals of a sliding window that ends at ``g`` s.

    ``poses`` (N, 3) is the window's optimum, and ``before`` holds the previous estimates. The result covers only the
    robots of this window. ``complete`` is the same window with the measurements that were left out, if those are many:
    the ones that pass a test always scatter as little as the test assumed.
    Raises Undetermined if a pose is undetermined.
    """
    robots = {key.robot for key in window.layout}
    before = {source: level for source, level in before.items() if robots.issuperset(source[1:])}

    def due(number: int, source: Source) -> bool:
        return before.get(source, NO_EVIDENCE).last_block < number < g // CHECKPOINT_INTERVAL

    parts = list(_blocks(window, poses))
    waiting = [(*name, p, b) for p, part in enumerate(parts) for b, name in enumerate(part.names) if due(*name)]
    chosen = sorted(waiting)[: CALIBRATION.max_noise_blocks]
    fade = float(np.exp(-CHECKPOINT_INTERVAL / CALIBRATION.noise_memory_s))
    sums = {source: [fade * known.squares, fade * known.freedom, known.last_block] for source, known in before.items()}
    evaluated = _evaluate_blocks(window, poses, parts, [(p, b) for _, _, p, b in chosen]) if chosen else []
    for (number, source, _, _), (square, freedom) in zip(chosen, evaluated, strict=True):
        own = sums.setdefault(source, [0.0, 0.0, number])
        own[0] += (
            min(square, CALIBRATION.max_block_square) * before.get(source, NO_EVIDENCE).variance
        )  # in units of the assumed noise
        own[1] += freedom
        own[2] = max(own[2], number)
    complete = complete or window
    least = {s.kind: _scatter(complete, poses, k, before) for k, s in enumerate(complete.problem.scalars)}
    for (kind, *_), known in before.items():
        least[kind] = max(least.get(kind, 0.0), fade * known.least)
    found = {s: level._replace(least=least.get(s[0], 0.0)) for s, level in _levels(configuration, sums).items()}
    return {source: level._replace(variance=max(level.variance, level.least)) for source, level in found.items()}


def _scatter(window: Window, poses: Array, number: int, before: Mapping[Source, NoiseLevel]) -> float:
    """Return a lower bound on the ratio of true to assumed variance, from successive residuals of each robot pair.

    If the stated noise is too small, the optimizer absorbs part of the error and the robust kernel rejects the rest.
    Neither has much effect on the differences between successive residuals, which are used here. Outliers are clipped
    until the remainder is Gaussian.
    """
    s, names = window.problem.scalars[number], [key.robot for key in window.layout]
    a, b = window.owner[s.i], window.owner[s.j]
    if not BY_NAME[s.kind].directed:
        a, b = np.minimum(a, b), np.maximum(a, b)
    pair, ends = _groups(a, b, len(names))
    taken = np.sqrt([before.get((s.kind, names[i], names[j]), NO_EVIDENCE).variance for i, j in ends])
    order = np.argsort(pair, kind="stable")
    residual = (native.measurement_residuals(window.problem, poses, number)[0] * taken[pair])[order]
    squares = np.sort(np.diff(residual)[np.diff(pair[order]) == 0] ** 2 / 2)
    if len(squares) < CALIBRATION.min_scatter_differences:
        return 0.0
    means = squares.cumsum() / np.arange(1, len(squares) + 1)
    # Find the smallest set of at least a third of the squares for which the next one is an outlier.
    closed = np.append(squares[1:] > CALIBRATION.scatter_clip_rms**2 * means[:-1], True)
    last = len(squares) // CALIBRATION.shared_quantile_divisor + int(
        np.argmax(closed[len(squares) // CALIBRATION.shared_quantile_divisor :])
    )
    return (
        float(means[last])
        / CALIBRATION.clipped_variance_share
        / (1 + CALIBRATION.noise_confidence_sigmas * sqrt(3 / last)) ** 2
    )


def _evaluate_blocks(
    window: Window, poses: Array, parts: Sequence[Blocks], chosen: Sequence[tuple[int, int]]
) -> list[tuple[float, float]]:
    """Return the squared sum of residuals and its degrees of freedom, for each chosen 5 s block of one noise source.

    ``chosen`` gives each block as an index into ``parts`` and the block's index within that element.
    """
    count = len(chosen)
    total, size, pull = np.zeros((3, count))
    terms = []
    for p, part in enumerate(parts):
        place = np.full(len(part.names), -1)
        place[[b for q, b in chosen if q == p]] = [k for k, (q, _) in enumerate(chosen) if q == p]
        rows = np.flatnonzero(place[part.block] >= 0)
        at, weight = place[part.block[rows]], part.weight[rows]
        number = np.bincount(at, minlength=count)
        total += np.bincount(at, weight * part.residual[rows], count) ** 2 / kernel_variance_factor(part.loss)
        size += np.bincount(at, weight**2, count)
        pull += np.bincount(at, weight, count) / np.maximum(number, 1)
        terms.append((np.column_stack([part.i[rows], part.j[rows]]), weight[:, None] * part.jacobian[rows], at))
    # This is the part of each sum's variance that the fit absorbs.
    ends, jacobians, sums = map(np.concatenate, zip(*terms, strict=True))
    taken = native.graph(window.problem).sum_variances(poses, ends, jacobians, sums, count)
    return [
        (square / whole, min(max(1.0 - fitted / whole, 0.0), parts[p].spare[b])) if whole > 0.0 else (0.0, 0.0)
        for (p, b), square, whole, fitted in zip(
            chosen, total.tolist(), size.tolist(), (pull * taken).tolist(), strict=True
        )
    ]


def _blocks(window: Window, poses: Array) -> Iterator[Blocks]:
    """Yield a window's residuals, grouped by noise source and 5 s interval."""
    names, robots = [key.robot for key in window.layout], window.owner
    for k, (s, stamps) in enumerate(zip(window.problem.scalars, window.stamps, strict=True)):
        residual, jacobian = native.measurement_residuals(window.problem, poses, k)
        a, b, n = robots[s.i], robots[s.j], len(names)
        if not BY_NAME[s.kind].directed:
            a, b = np.minimum(a, b), np.maximum(a, b)
        block, codes = _groups(np.ceil(stamps / CHECKPOINT_INTERVAL).astype(np.int64) - 1, a * n + b, n * n)
        sources: list[tuple[int, Source]] = [
            (number, (s.kind, names[pair // n], names[pair % n])) for number, pair in codes
        ]
        weight, pair = weights(residual, s.loss), a * n + b
        total = np.bincount(pair, weight)[pair]
        spare = np.asarray(1.0 - np.bincount(block, weight / total), float)
        residual = residual - np.bincount(pair, weight * residual)[pair] / total
        yield Blocks(sources, block, s.i, s.j, residual, jacobian, weight, s.loss, spare)


@cache
def kernel_variance_factor(loss: Loss) -> float:
    """Return E[(we)²] / E[w²] for Gaussian residuals e: how much the weights w of a kernel shrink ordinary noise."""
    e = np.linspace(-8.0, 8.0, 1601)
    density, weight = np.exp(-(e**2) / 2), weights(e, loss)
    return float(np.sum(density * (weight * e) ** 2) / np.sum(density * weight**2))


def _groups(number: Indices, source: Indices, sources: int) -> tuple[Indices, list[tuple[int, int]]]:
    """Group M residuals by their pair (``number``, ``source``) of integers, where ``source`` is below ``sources``.

    Returns each residual's group index (M,), and the pair of each group.
    """
    codes, block = np.unique(number * sources + source, return_inverse=True)
    return block, [divmod(code, sources) for code in codes.tolist()]


def _levels(configuration: Configuration, sums: Mapping[Source, list[float]]) -> Mapping[Source, NoiseLevel]:
    """Estimate each noise source's ratio of true to assumed variance, from its accumulated squared residuals.

    The estimated noise is never below a noise that the user supplied.
    """
    team: dict[str, list[float]] = {}
    for source, (squares, freedom, _) in sums.items():
        total = team.setdefault(source[0], [0.0, 0.0])
        total[0] += squares
        total[1] += freedom
    prior = CALIBRATION.noise_prior_dof
    usual = {kind: (prior + squares) / (prior + freedom) for kind, (squares, freedom) in team.items()}
    least = {kind: minimum_level(configuration, kind) for kind in team}
    found = {
        source: max(_variance_ratio(squares, freedom, usual[source[0]], team[source[0]][1]), least[source[0]])
        for source, (squares, freedom, _) in sums.items()
    }
    for kind in team:
        # Errors that most pairs share are noise. Errors of only a few pairs are evidence of a fault.
        common = shared_level(variance for source, variance in found.items() if source[0] == kind)
        found |= {source: common for source in found if source[0] == kind}
    return {source: NoiseLevel(own[0], own[1], int(own[2]), found[source]) for source, own in sums.items()}


def shared_level(variances: Iterable[float]) -> float:
    """Return the noise level that at least two thirds of these variances reach or exceed."""
    levels = sorted(variances)
    return levels[(len(levels) - 1) // CALIBRATION.shared_quantile_divisor]


def _variance_ratio(squares: float, freedom: float, team_ratio: float, team_freedom: float) -> float:
    """Estimate the ratio of true to assumed variance of one noise source.

    ``squares`` and ``freedom`` are its summed squared residuals and degrees of freedom. The estimate is drawn toward
    ``team_ratio``, the ratio for all sensors of this kind. A result below 1 is raised by its own uncertainty.
    """
    variance = (CALIBRATION.noise_prior_dof * team_ratio + squares) / (CALIBRATION.noise_prior_dof + freedom)
    if variance >= 1.0:
        return variance
    relative_sigma = sqrt(2 / degrees_of_freedom(freedom, team_freedom))
    return min(variance * (1 + CALIBRATION.noise_confidence_sigmas * relative_sigma), 1.0)


def degrees_of_freedom(own: float, team: float) -> float:
    """Return the effective degrees of freedom of one sensor's noise estimate, which also draws on similar sensors.

    ``own`` are the degrees of freedom of that sensor's residuals, and ``team`` those of all sensors of its kind.
    """
    return (
        CALIBRATION.noise_prior_dof
        + own
        + CALIBRATION.noise_prior_dof * (CALIBRATION.noise_prior_dof + team - own) / (CALIBRATION.noise_prior_dof + own)
    )


def minimum_level(configuration: Configuration, kind: str) -> float:
    """Return the smallest allowed ratio of estimated to assumed variance: 1 if the user supplied the noise, else 0."""
    supplied = supplied_names(configuration)
    section = BY_NAME[kind].section
    return float(not supplied.isdisjoint((f"{section}.sigma", f"{section}.sigma_db")))
