"""Converts measurements between robots into GTSAM factors.

GTSAM has no RSSI factor, so there are two substitutes. A "native" factor is a range factor with the same residual and
slope as the RSSI measurement at the predicted distance. It runs at C++ speed, but later relinearization sees a straight
line instead of the logarithm. A "callback" factor is implemented in Python, and it is exact with every robust kernel.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

import numpy as np
from numpy.typing import NDArray

from dgorl import se2
from dgorl.estimator.optimization.linearization import linearizers
from dgorl.estimator.optimization.problem import Loss, Problem, Scalars
from dgorl.estimator.optimization.residuals import MODELS, measures_distance
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.store.tables import Rows, Table
from dgorl.estimator.times import LATE
from dgorl.research.comparison.baselines.ends import ends_of
from dgorl.research.comparison.baselines.fixed_lag_graph import KeyframeRef, SmootherInput
from dgorl.se2 import Array
from dgorl.sensing.kinds import BY_NAME, KINDS
from dgorl.sensing.radio import MINIMUM_DISTANCE


class MeasurementFactors:
    """Converts the stored measurements between robots to GTSAM factors, at the same reduced rate as DGORL uses.

    ``callbacks`` lists the kinds of measurement whose factors are written in Python. Kinds with a one-sided robust
    kernel always are, because GTSAM lacks such kernels.
    """

    def __init__(self, gtsam: Any, history: MeasurementStore, callbacks: frozenset[str]) -> None:
        self._gtsam, self._history = gtsam, history
        self._sensors = sensors = {kind.name: kind.sensor(history.configuration) for kind in KINDS}
        self._callbacks = callbacks | {kind for kind, s in sensors.items() if s.kernel.endswith("negative")}
        self._used: dict[str, dict[tuple[int, int], float]] = {kind: {} for kind in sensors}

    def add(self, additions: SmootherInput, now: float) -> None:
        """Add the measurements up to ``now`` for which the odometry of both robots is available."""
        for kind, table in self._history.tables.items():
            rows = self._unused_rows(kind, table, additions, now) if len(table) else None
            if rows is None or not len(rows.stamp):
                continue
            scalars, chains = self._scalars(kind, rows, additions)
            if kind in self._callbacks:
                self._callback(scalars, chains, additions)
            else:
                self._native(scalars, chains, additions)

    def _unused_rows(self, kind: str, table: Table, additions: SmootherInput, now: float) -> Rows:
        """Return the measurements that the smoother has not used yet, downsampled for each robot pair as in DGORL."""
        # The last array element is for measurements that belong to no trajectory segment.
        size = len(self._history.numbers) + 1
        first, last, until = np.zeros(size, np.int64), np.full(size, -1), np.full(size, -np.inf)
        for chain in additions.chains.values():
            number = chain.core.number
            first[number], last[number], until[number] = min(chain.keys), chain.last, chain.core.covered_until(now)
        thinning = self._sensors[kind].thinning
        rows = table.between(now - LATE - thinning, now)
        a, b = rows.segment_a, rows.segment_b
        use = rows.stamp <= np.minimum(until[a], until[b])
        use &= (first[a] <= rows.keyframe_a) & (rows.keyframe_a <= last[a])
        use &= (first[b] <= rows.keyframe_b) & (rows.keyframe_b <= last[b])
        bins = np.ceil(rows.stamp / thinning) if thinning > 0 else rows.stamp
        used = np.full((size, size), -np.inf)
        for pair, until_bin in self._used[kind].items():
            used[pair] = until_bin
        low, high = (np.minimum(a, b), np.maximum(a, b)) if not BY_NAME[kind].directed else (a, b)
        use &= bins > used[low, high]
        latest = self._used[kind]
        for i, j, found in zip(low[use].tolist(), high[use].tolist(), bins[use].tolist(), strict=True):
            latest[i, j] = max(latest.get((i, j), -np.inf), found)
        return Rows(*(column[use] for column in rows))

    def _scalars(self, kind: str, rows: Rows, additions: SmootherInput) -> tuple[Scalars, list[KeyframeRef]]:
        """Return measurements as arrays, and the list of (trajectory, keyframe) to which their pose indices refer."""
        chains = {chain.core.number: chain for chain in additions.chains.values()}
        ends = np.concatenate([rows.segment_a, rows.segment_b]), np.concatenate([rows.keyframe_a, rows.keyframe_b])
        poses, place = np.unique(np.stack(ends, axis=1), axis=0, return_inverse=True)
        i, j = place.reshape(2, -1)
        taken, sensor = ends_of(self._history.view, kind, rows, np.inf), self._sensors[kind]
        loss = Loss(sensor.kernel, sensor.width)
        scalars = Scalars(kind, i, j, taken.at_a, taken.at_b, taken.height, rows.value, taken.sigma, loss)
        if kind == "rssi" and sensor.kernel == "none":
            scalars = _merge_directions(scalars, rows.stamp)
        return scalars, [(chains[number], keyframe) for number, keyframe in poses.tolist()]

    def _native(self, s: Scalars, chains: Sequence[KeyframeRef], additions: SmootherInput) -> None:
        gtsam = self._gtsam
        value, sigma = s.value, s.sigma
        if measures_distance(s.kind):
            guess = np.array([chain.poses[keyframe] for chain, keyframe in chains])
            radio = self._history.configuration.radio
            value, sigma = tangent(s, guess, (radio.rssi_at_1m_dbm, radio.path_loss_exponent))
        for i, j, at_i, at_j, measured, noise in zip(s.i, s.j, s.at_i, s.at_j, value, sigma, strict=True):
            model = self._robust(s.loss, gtsam.noiseModel.Isotropic.Sigma(1, noise))
            b = additions.at(chains[j], at_j)
            if not measures_distance(s.kind):
                a = additions.at(chains[i], at_i)
                additions.factors.add(gtsam.BearingFactorPose2(a, b, gtsam.Rot2(measured), model))
                continue
            chain, keyframe = chains[i]
            a = chain.keys[keyframe]
            if at_i.any():
                arm = gtsam.Pose2(*at_i)
                additions.factors.add(gtsam.RangeFactorWithTransformPose2(a, b, measured, model, arm))
            else:
                additions.factors.add(gtsam.RangeFactorPose2(a, b, measured, model))

    def _robust(self, loss: Loss, model: Any) -> Any:
        if loss.kernel == "none":
            return model
        noise = self._gtsam.noiseModel
        kernel = noise.mEstimator.Huber if loss.kernel == "huber" else noise.mEstimator.Cauchy
        return noise.Robust.Create(kernel.Create(loss.width), model)

    def _callback(self, s: Scalars, chains: Sequence[KeyframeRef], additions: SmootherInput) -> None:
        radio = self._history.configuration.radio
        keys = [chain.keys[keyframe] for chain, keyframe in chains]
        error = callback(s, keys, (radio.rssi_at_1m_dbm, radio.path_loss_exponent))
        unit = self._gtsam.noiseModel.Unit.Create(len(s.value))
        additions.factors.add(self._gtsam.CustomFactor(unit, keys, error))


def tangent(s: Scalars, poses: Array, radio: tuple[float, float]) -> tuple[Array, Array]:
    """Approximate RSSI or 3D range measurements by planar ranges, which GTSAM has a native factor for.

    Returns ranges and σ (M,) that are equivalent to first order at ``poses`` (N, 3). If e is the residual and e′ its
    slope at the predicted horizontal distance d, they are d - e/e′ and σ/e′. A range between antennas at equal height
    is unchanged.
    """
    ab = se2.transform(poses[s.i], s.at_i[:, :2]) - se2.transform(poses[s.j], s.at_j[:, :2])
    d = np.maximum(np.hypot(ab[:, 0], ab[:, 1]), MINIMUM_DISTANCE)
    slant = np.hypot(d, s.height)
    model = MODELS[s.kind]
    assert model is not None
    error, slope = model.error(s.value, slant, radio), model.slope(slant, radio) * d / slant
    return d - error / slope, s.sigma / slope


def callback(s: Scalars, keys: Sequence[int], radio: tuple[float, float]) -> Callable[[Any, Any, Any], Array]:
    """Return the error function of a GTSAM ``CustomFactor`` for measurements between the poses in ``keys``."""
    none, count, rows = np.zeros(0, np.int64), len(keys), np.arange(len(s.value))
    empty = (none, none, np.zeros((0, 3)), np.zeros((0, 3, 3)))
    problem = Problem(np.zeros(count, np.int64), np.zeros(count, bool), np.zeros((count, 3)), empty, (s,), radio=radio)
    part = linearizers(problem)[-1]

    def error(_: Any, values: Any, jacobians: Any) -> Array:
        poses = [values.atPose2(key) for key in keys]
        family = part(np.array([(pose.x(), pose.y(), pose.theta()) for pose in poses]))
        if jacobians is not None:
            whole = np.zeros((count, len(rows), 3))
            whole[s.i, rows] = family.jacobian[:, 0, :3]
            whole[s.j, rows] = family.jacobian[:, 0, 3:]
            for k in range(count):
                jacobians[k] = np.asfortranarray(whole[k])
        return family.residual[:, 0]

    return error


def _merge_directions(s: Scalars, stamps: Array) -> Scalars:
    """Replace simultaneous measurements in both directions by their mean, which halves the number of factors."""
    swap = s.i > s.j
    i, j = np.where(swap, s.j, s.i), np.where(swap, s.i, s.j)
    at_i, at_j = np.where(swap[:, None], s.at_j, s.at_i), np.where(swap[:, None], s.at_i, s.at_j)
    order = np.lexsort((j, i, stamps))
    i, j, stamps = i[order], j[order], stamps[order]
    new = np.ones(len(i), bool)
    new[1:] = (np.diff(stamps) != 0) | (np.diff(i) != 0) | (np.diff(j) != 0)
    starts: NDArray[np.intp] = np.flatnonzero(new)
    count = np.diff(np.append(starts, len(i)))
    chosen = order[starts]
    return replace(
        s, i=i[starts], j=j[starts], at_i=at_i[chosen], at_j=at_j[chosen], height=np.abs(s.height[chosen]),
        value=np.add.reduceat(s.value[order], starts) / count, sigma=s.sigma[chosen] / np.sqrt(count),
    )  # fmt: skip
