"""The expected Cramér–Rao bound of the relative poses.

The bound is J Λ⁻¹ Jᵀ, where Λ is the Fisher information of the whole factor graph at the ground truth. It uses all data
up to each update, without a sliding window or robust kernels. Known initial poses contribute their priors.
"""

from collections.abc import Mapping
from dataclasses import replace

import numpy as np

from dgorl.configuration import Configuration
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.graph.component import Component
from dgorl.estimator.optimization.graph.growth import grow
from dgorl.estimator.optimization.graph.merging import unite
from dgorl.estimator.optimization.graph.propagation import TeamState, first_order, propagate_team
from dgorl.estimator.optimization.graph.window import Window, assemble
from dgorl.estimator.optimization.problem import DensePrior, Loss, Problem, Solution
from dgorl.estimator.store.segments import WORLD_KEY
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.logs.log import Log
from dgorl.measurements import LARGEST, Measurement, known_at
from dgorl.se2 import Array
from dgorl.tools.calibration.gyro_fusion import TeamGyroFusion
from dgorl.tools.evaluation.records import truth_at

VAGUE_SIGMA = (1e3, 1e3, 30.0)
"""The standard deviations (m, m, rad) of a very weak prior on the first pose of each trajectory segment.

It keeps the information matrix invertible.
"""

UNBOUNDED = (100.0, np.pi)
"""Above these standard deviations of position and heading, in meters and radians, the bound counts as infinite."""


def bound(
    log: Log, configuration: Configuration, starts: list[Measurement], stamps: Array
) -> Mapping[tuple[str, str], Array]:
    """Return the Cramér–Rao bound (T, 3, 3) of each peer's relative pose at ``stamps`` (T,), by (ego, peer).

    The covariance is of x, y and heading in the true frame of the ego robot. It is NaN where the bound is infinite.
    Pairs that are never connected are left out. ``starts`` holds the priors of known initial poses, if any. Raises
    ValueError if the ground truth does not cover the odometry.
    """
    history = MeasurementStore(replace(configuration, window="all", history=LARGEST))
    pending = sorted([*starts, *TeamGyroFusion().fuse(log.measurements)], key=known_at)
    found: dict[tuple[str, str], list[tuple[int, Array]]] = {}
    k = 0
    for row, now in enumerate(stamps):
        while k < len(pending) and known_at(pending[k]) <= now:
            history.add(pending[k])
            k += 1
        history.accept(float(now), checkpoint_due=True)
        for component in link(history, grow(history.view, (), -np.inf, float(now)), float(now)):
            if len(component.sequences) > 1:
                window = assemble(history.view, component, -np.inf, float(now), None)
                state = _state_at_truth(window, log, float(now))
                for ego in component.segments:
                    for peer, relative_pose in state.relative(ego).items():
                        if peer != WORLD_KEY:
                            covariance = first_order(relative_pose.pose, relative_pose.tangent)
                            found.setdefault((ego.robot, peer.robot), []).append((row, _or_nan(covariance)))
    return {pair: _series(rows, len(stamps)) for pair, rows in found.items()}


def link(history: MeasurementStore, components: list[Component], limit: float) -> list[Component]:
    """Merge the components that measurements up to the time ``limit`` connect.

    The relative poses of the merged groups are arbitrary, because the bound is evaluated at the ground truth.
    """
    home = {history.numbers[key]: k for k, unit in enumerate(components) for key in unit.segments}
    units: list[Component | None] = list(components)
    for table in history.tables.values():
        if not len(table):
            continue
        rows = table.between(-np.inf, limit)
        for a, b in np.unique(np.column_stack([rows.segment_a, rows.segment_b]), axis=0).tolist():
            one, other = home.get(a), home.get(b)
            if one is None or other is None or one == other:
                continue
            first, second = units[one], units[other]
            assert first is not None
            assert second is not None
            units[one], units[other] = unite(first, second, np.zeros(3)), None
            home = {number: one if k == other else k for number, k in home.items()}
    return [unit for unit in units if unit is not None]


def _state_at_truth(window: Window, log: Log, now: float) -> TeamState:
    poses = np.array(window.problem.initial)
    for key, (offset, first, count) in window.layout.items():
        stamps = np.maximum(np.arange(first, first + count) / KEYFRAMES_PER_SECOND, key.begin)
        poses[offset : offset + count] = truth_at(log.truth, key.robot, stamps)
    problem = _without_kernels(window.problem)
    if window.world is None:
        problem = replace(problem, priors=(*problem.priors, *_weak_priors(window, poses)))
    return propagate_team(
        window, now, Solution(poses, 0.0, 0, "truth", native.covariance(problem, poses, window.newest))
    )


def _without_kernels(problem: Problem) -> Problem:
    """Remove the robust kernels, because the expected information does not depend on the residuals."""
    return replace(problem, scalars=tuple(replace(scalars, loss=Loss()) for scalars in problem.scalars))


def _weak_priors(window: Window, poses: Array) -> list[DensePrior]:
    """Return a weak prior on the first pose of each trajectory that is not fixed, to keep the graph solvable."""
    information = np.diag(1.0 / np.square(VAGUE_SIGMA))
    free = [offset for offset, _, _ in window.layout.values() if not window.problem.fixed[offset]]
    return [DensePrior(-1, np.array([k]), poses[k : k + 1], information, np.zeros(3)) for k in free]


def _or_nan(covariance: Array) -> Array:
    """Replace the elements of a pose covariance with NaN where the position or the heading is undetermined."""
    largest = np.linalg.eigvalsh(covariance[:2, :2])[-1]
    covariance = np.array(covariance)
    if not largest < UNBOUNDED[0] ** 2:
        covariance[:] = np.nan
    elif not covariance[2, 2] < UNBOUNDED[1] ** 2:
        covariance[2, :] = covariance[:, 2] = np.nan
    return covariance


def _series(rows: list[tuple[int, Array]], length: int) -> Array:
    series = np.full((length, 3, 3), np.nan)
    for row, covariance in rows:
        series[row] = covariance
    return series
