"""The noise levels of a whole log, by variance component estimation.

The residuals of each source are summed in blocks, because correlated errors show only in sums. A normalized sum has the
expected square κ f, where κ is the ratio of the true to the assumed variance, and f is the share that the fit does not
absorb. Solving for the f of every block would take quadratic time. Their total is therefore estimated from a few
random combinations of blocks (Hutchinson's trace estimator).
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from itertools import repeat
from math import erf, exp, pi, sqrt
from typing import Any, NamedTuple

import numpy as np

from dgorl import _core
from dgorl.configuration import Configuration, supplied_names
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.graph.window import Window
from dgorl.estimator.optimization.problem import Indices, Loss
from dgorl.estimator.optimization.residuals import weights
from dgorl.estimator.sensors.models import Calibration, Sensors, Source
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.se2 import Array
from dgorl.sensing.kinds import BY_NAME
from dgorl.tools.smoothing.graph import Fit, Mask
from dgorl.tools.smoothing.tuning import SMOOTHING

_ODOMETRY = ("position", "position", "heading")
_LEAST_PROBES = 4
_LEAST_STEP = 0.02
"""Smaller steps, in meters and radians, are standstills. They have no error, and so say nothing about the noise."""


class Evidence(NamedTuple):
    """The squared block sums of one source, in units of its current variance, and their degrees of freedom.

    ``white`` is the variance of single measurements of its kind in the same units, or 0 for odometry.
    """

    source: Source
    squares: float
    freedom: float
    white: float


class Level(NamedTuple):
    """The ratio of a source's true to its assumed variance, and the degrees of freedom of that estimate.

    ``white`` is the same ratio for single measurements, as if their errors were not correlated.
    """

    variance: float
    freedom: float
    white: float

    @property
    def relative_sigma(self) -> float:
        """The standard deviation of the variance, as a fraction of it."""
        return sqrt(2 / self.freedom)


class _Residuals(NamedTuple):
    """M whitened residuals between the poses ``ends`` (M, 2), with their Jacobians (M, 6) and weights.

    ``source`` (M,) indexes ``sources``. All sources with the same ``probe`` (M,) share one estimate of the redundancy.
    """

    sources: list[Source]
    source: Indices
    probe: Indices
    stamp: Array
    ends: Indices
    value: Array
    jacobian: Array
    weight: Array
    loss: Loss | None = None
    pull: float = 1.0
    """The mean robust weight, by which the fit follows a residual less than it otherwise would."""

    def with_weight(self) -> _Residuals:
        """Return only the residuals whose weight is not zero."""
        columns: dict[str, Any] = {name: getattr(self, name)[self.weight > 0] for name in self._fields[1:-2]}
        return self._replace(**columns)


def collect_evidence(configuration: Configuration, fit: Fit, is_trusted: Mask) -> Iterator[Evidence]:
    """Yield the evidence on each noise source from the residuals of an optimum.

    ``is_trusted`` (N,) marks the poses whose odometry counts. Raises Undetermined if a pose is undetermined.
    """
    random = np.random.default_rng(configuration.seed)
    for part in map(_Residuals.with_weight, _residuals(configuration, fit, is_trusted)):
        if not len(part.value):
            continue
        number = np.floor((part.stamp - part.stamp.min()) / SMOOTHING.noise_block_s).astype(np.int64)
        block = np.unique(number * len(part.sources) + part.source, return_inverse=True)[1]
        # Neighboring blocks are correlated, so they go into different random vectors.
        groups = int(part.probe.max()) + 1
        rank = (number if groups > 1 else block) % max(SMOOTHING.noise_probes // groups, _LEAST_PROBES)
        squares, freedom = _sum_blocks(fit, part, block, rank, random)
        white = 0.0
        if part.loss is not None:
            rows = np.arange(len(block))
            single = _sum_blocks(
                fit, part._replace(loss=Loss(), weight=np.ones(len(rows))), rows, rows % _LEAST_PROBES, random
            )
            white = float(single[0].sum() / max(single[1].sum(), 1.0))
        yield from (
            each
            for each in map(Evidence, part.sources, squares.tolist(), freedom.tolist(), repeat(white))
            if each.freedom > 1e-6
        )


def _sum_blocks(
    fit: Fit, part: _Residuals, block: Indices, rank: Indices, random: np.random.Generator
) -> tuple[Array, Array]:
    """Return each source's total of the squared sums over its blocks, and the degrees of freedom of that total.

    ``block`` (M,) numbers the block of each residual, and ``rank`` (M,) its random vector among those of its probe.
    """
    first = np.unique(block, return_index=True)[1]
    weight = part.weight / np.sqrt(np.bincount(block, part.weight**2))[block]
    value, kept = (part.value, 1.0) if part.loss is None else _without_offsets(part, block, first)
    squares = np.bincount(block, weight * value) ** 2 / kernel_variance_factor(part.loss or Loss())

    probes = int(rank.max()) + 1
    count, column = (int(part.probe.max()) + 1) * probes, part.probe * probes + rank
    signed = (weight * random.choice([-1.0, 1.0], len(first))[block])[:, None] * part.jacobian
    fitted = native.graph(fit.window.problem).sum_variances(fit.poses, part.ends, signed, column, count)
    absorbed = fitted.reshape(-1, probes).sum(axis=1) / np.maximum(np.bincount(part.probe[first]), 1)
    freedom = kept * np.clip(1.0 - part.pull * absorbed, 0.0, 1.0)[part.probe[first]]

    limit = SMOOTHING.max_block_square if part.loss is None else SMOOTHING.max_measurement_square
    limited = np.minimum(squares, limit * freedom) / _clipped_share(limit)
    totals = np.array([np.bincount(part.source[first], each, len(part.sources)) for each in (limited, freedom)], float)
    return totals[0], totals[1]


def _without_offsets(part: _Residuals, block: Indices, first: Indices) -> tuple[Array, Array]:
    """Return measurement residuals (M,) without each source's mean, and the share of each block's variance that stays.

    The mean is an offset that the calibration has not estimated yet. Counted as noise, it would hide its own evidence.
    """
    total = np.bincount(part.source, part.weight)[part.source]
    mean = np.bincount(part.source, part.weight * part.value)[part.source] / total
    return part.value - mean, 1.0 - np.bincount(block, part.weight) / total[first]


def kernel_variance_factor(loss: Loss) -> float:
    """Return E[(we)²] / E[w²] for Gaussian residuals e: how much the weights w of a kernel shrink ordinary noise."""
    e = np.linspace(-8.0, 8.0, 1601)
    density, weight = np.exp(-(e**2) / 2), weights(e, loss)
    return float(np.sum(density * (weight * e) ** 2) / np.sum(density * weight**2))


def _clipped_share(limit: float) -> float:
    """Return E[min(z², limit)] of a standard normal z."""
    inside = erf(sqrt(limit / 2))
    return inside - sqrt(2 * limit / pi) * exp(-limit / 2) + limit * (1.0 - inside)


def _residuals(configuration: Configuration, fit: Fit, is_trusted: Mask) -> Iterator[_Residuals]:
    window: Window = fit.window
    problem, (names, robot) = window.problem, window.robots
    has_shadowing = configuration.radio.reciprocity is None or any(s.kind == "range" for s in problem.scalars)
    i, j, step, information = problem.robot_odometry
    if configuration.motion.learned_noise and len(i):
        value, jacobian = native.odometry_residuals(problem, fit.poses)
        is_moving = (np.hypot(step[:, 0], step[:, 1]) > _LEAST_STEP) | (np.abs(step[:, 2]) > _LEAST_STEP)
        sigmas = np.sqrt(np.diagonal(_core.invert_3x3(information), axis1=1, axis2=2))
        # With these weights, the unwhitened errors are summed.
        weight: Array = np.where((is_moving & is_trusted[i] & is_trusted[j])[:, None], sigmas, 0.0)
        stamp, ends = problem.slots[i] / KEYFRAMES_PER_SECOND, np.column_stack([i, j])
        for axis, name in enumerate(_ODOMETRY):
            sources: list[Source] = [(name, each) for each in names]
            yield _Residuals(
                sources, robot[i], robot[i], stamp, ends, value[:, axis], jacobian[:, axis], weight[:, axis]
            )
    for k, (s, stamp, is_used) in enumerate(zip(problem.scalars, window.stamps, fit.is_used, strict=True)):
        if s.kind == "rssi" and has_shadowing:
            continue  # The replay has estimated fading and shadowing, which a single level cannot describe.
        a, b = robot[s.i], robot[s.j]
        if not BY_NAME[s.kind].directed:
            a, b = np.minimum(a, b), np.maximum(a, b)
        pairs, source = np.unique(a * len(names) + b, return_inverse=True)
        sources = [(s.kind, names[pair // len(names)], names[pair % len(names)]) for pair in pairs.tolist()]
        value, jacobian = native.measurement_residuals(problem, fit.poses, k)
        ends, weight = np.column_stack([s.i, s.j]), is_used * weights(value, s.loss)
        yield _Residuals(
            sources,
            source,
            np.zeros_like(source),
            stamp,
            ends,
            value,
            jacobian,
            weight,
            s.loss,
            weight.sum() / max(int(is_used.sum()), 1),
        )


def estimate_levels(
    configuration: Configuration, evidence: Iterable[Evidence], sensors: Sensors, replay: Sensors
) -> dict[Source, Level]:
    """Return the noise level of each source, given the ``sensors`` with which the evidence was collected.

    A robot's odometry level is drawn toward that of the team. All pairs share the level of a kind of measurement,
    because errors of only a few pairs are NLOS or faults. It is drawn toward their scatter, which is its lower limit.
    A noise that the user supplied is only ever raised. Poses can absorb slow errors of measurements
    completely, so these never count as more accurate than in the ``replay``, which had to predict them.
    """
    sums: defaultdict[Source, Array] = defaultdict(lambda: np.zeros(2))
    whites: dict[str, float] = {}
    for source, squares, freedom, white in evidence:
        whites[source[0]] = max(whites.get(source[0], 0.0), white * current_level(sensors, source))
        for each in (source, source[:1]):
            sums[each] += squares * current_level(sensors, source), freedom
    found, prior = {}, SMOOTHING.noise_prior_dof
    for source in sorted(source for source in sums if len(source) > 1):
        (squares, freedom), (team_squares, team_freedom) = sums[source].tolist(), sums[source[:1]].tolist()
        floor = SMOOTHING.least_variance_factor
        if source[0] in _ODOMETRY:
            usual = (team_squares + 1.0) / (team_freedom + 1.0)
        else:
            squares, freedom, usual = team_squares, team_freedom, whites[source[0]]
            floor = min(current_level(replay, source), 1.0)
        least = max(_least_level(configuration, source[0]), whites[source[0]], floor)
        found[source] = Level(
            max((squares + prior * usual) / (freedom + prior), least),
            freedom + prior,
            max(whites[source[0]], floor * SMOOTHING.least_scatter_share),
        )
    return found


def _least_level(configuration: Configuration, kind: str) -> float:
    if kind in _ODOMETRY:
        return float(any(name.startswith("motion.") and "_per_" in name for name in supplied_names(configuration)))
    section = BY_NAME[kind].section
    return float(not supplied_names(configuration).isdisjoint((f"{section}.sigma", f"{section}.sigma_db")))


def current_level(sensors: Sensors, source: Source) -> float:
    """Return the factor that ``sensors`` applies to the variance of a source."""
    if source[0] in _ODOMETRY:
        return sensors.odometry_noise(source[1])[_ODOMETRY.index(source[0])]
    return sensors.noise.get(source, sensors.noise.get(source[:1], 1.0))


def with_levels(sensors: Sensors, calibration: Calibration, levels: Mapping[Source, Level]) -> Sensors:
    """Return sensors with this calibration and these levels. Lateral noise keeps its ratio to forward noise."""
    noise, factors = dict(sensors.noise), dict(sensors.odometry_factors)
    for source, level in levels.items():
        if source[0] in _ODOMETRY:
            x, y, heading = factors.get(source[1], (1.0, 1.0, 1.0))
            changed = (
                (x, y, level.variance) if source[0] == "heading" else (level.variance, level.variance * y / x, heading)
            )
            factors[source[1]] = changed
        else:
            noise[source] = level.variance
    return Sensors(
        calibration, noise, sensors.correlated_share, odometry_factors=factors, odometry_faults=sensors.odometry_faults
    )
