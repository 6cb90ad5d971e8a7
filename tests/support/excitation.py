"""Windows of random and of degenerate motion, for testing the information-based observability test.

With the noise "wheels", odometry follows the estimator's default motion model. With "paper", it has the covariance of
the paper's simulator. Every pair measures RSSI or a range at each step.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from math import pi
from typing import Literal

import numpy as np

from dgorl import _core, se2
from dgorl.configuration import Motion
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import DensePrior, Indices, Loss, Problem, Scalars
from dgorl.estimator.store.segments import Trajectory
from dgorl.evaluation.theory.information import RESAMPLES, Excitation, excited
from dgorl.measurements import Covariance, Displacement
from dgorl.se2 import Array
from dgorl.simulation.scenario import MOVING_SIGMA, START_SIGMA, STATIONARY_SIGMA

Noise = Literal["wheels", "paper"]

PERIOD = 0.5
START = np.array(START_SIGMA)
REACH = 40.0
DEGENERATE = ("one stands", "one spins", "parallel", "translated", "bearing", "all stand")


@dataclass(frozen=True)
class Setting:
    """The parameters of a trial. Area and speed are in meters and m/s."""

    sensor: str = "rssi"
    robots: int = 2
    steps: int = 20
    area: float = 20.0
    speed: float = 0.5
    resamples: int = RESAMPLES
    noise: Noise = "wheels"


def random_walk(setting: Setting, rng: np.random.Generator) -> Array:
    """Return the true poses (n, T + 1, 3) of a random walk."""
    n, steps = setting.robots, setting.steps
    start = np.column_stack([rng.uniform(0, setting.area, (n, 2)), rng.uniform(-pi, pi, n)])
    turns = PERIOD * rng.uniform(-1, 1, (n, steps))
    motion = np.stack([np.full((n, steps), PERIOD * setting.speed), np.zeros((n, steps)), turns], axis=-1)
    return np.array([_core.chain(start[k], motion[k]) for k in range(n)])


def degenerate(setting: Setting, kind: str, rng: np.random.Generator) -> Array:
    """Return the true poses (n, T + 1, 3) of a motion that ranges cannot resolve."""
    poses = random_walk(setting, rng)
    start = poses[:, :1].copy()
    distance = PERIOD * setting.speed * np.arange(setting.steps + 1)
    match kind:
        case "one stands":
            poses[0] = start[0]
        case "one spins":
            poses[0, :, :2] = start[0, :, :2]
        case "parallel":
            heading = rng.uniform(-pi, pi)
            poses[..., :2] = start[..., :2] + distance[:, None] * [np.cos(heading), np.sin(heading)]
            poses[..., 2] = heading
        case "translated":
            poses[..., :2] = start[..., :2] + poses[0, :, :2] - start[0, :, :2]
            poses[..., 2] = poses[0, :, 2]
        # All robots move radially from one point, at speeds proportional to their distance.
        case "bearing":
            center = rng.uniform(0, setting.area, 2)
            arm = start[..., :2] - center
            grown = 1.0 + distance / np.linalg.norm(arm, axis=-1).max() * rng.choice([-0.5, 1.0])
            poses[..., :2] = center + grown[:, None] * arm
            poses[..., 2] = np.arctan2(arm[..., 1], arm[..., 0])
        case "all stand":
            poses[:] = start
    return poses


def certainty(setting: Setting, steps: Array) -> Array:
    """Return the information (nT, 3, 3) that the motion model assigns to displacements (n, T, 3)."""
    segments = []
    for k, own in enumerate(steps.tolist()):
        trajectory = Trajectory(f"r{k + 1}", Motion())
        trajectory.add(
            [
                Displacement(trajectory.robot, PERIOD * t, PERIOD * (t + 1), x, y, turn, _stated(setting, (x, y, turn)))
                for t, (x, y, turn) in enumerate(own)
            ]
        )
        segments.append(trajectory.segments[0].core)
    return _core.odometry(segments, [0] * len(segments), [len(own) for own in steps])[1]


def _stated(setting: Setting, step: Sequence[float]) -> Covariance | None:
    if setting.noise == "wheels":
        return None
    x, y, theta = (s * s for s in (MOVING_SIGMA if any(step) else STATIONARY_SIGMA))
    return x, 0.0, 0.0, y, 0.0, theta


def window(setting: Setting, truth: Array, rng: np.random.Generator) -> tuple[Problem, Indices]:
    """Return a noisy window with known initial poses, and the indices of its newest poses."""
    n, count, _ = truth.shape
    index = np.arange(n * count).reshape(n, count)
    flat = truth.reshape(-1, 3)
    i, j = index[:, :-1].ravel(), index[:, 1:].ravel()
    step = se2.between(flat[i], flat[j])
    information = certainty(setting, step.reshape(n, count - 1, 3))
    sigma = np.linalg.inv(information).diagonal(axis1=1, axis2=2) ** 0.5
    delta = se2.compose(step, rng.normal(size=step.shape) * sigma)
    start = se2.compose(truth[:, 0], rng.normal(size=(n, 3)) * START)
    chains = [_core.chain(start[k], part) for k, part in enumerate(delta.reshape(n, count - 1, 3))]
    known = np.diag(START**-2.0)
    priors = tuple(DensePrior(-1, index[k, :1], start[k : k + 1], known, np.zeros(3)) for k in range(n))
    problem = Problem(
        slots=np.tile(np.arange(count), n),
        fixed=np.zeros(n * count, dtype=bool),
        initial=np.concatenate(chains),
        odometry=(i, j, delta, information),
        scalars=(_readings(setting, flat, index, rng),),
        priors=priors,
    )
    return problem, index[:, -1]


def _readings(setting: Setting, flat: Array, index: Indices, rng: np.random.Generator) -> Scalars:
    a, b = np.triu_indices(len(index), 1)
    i, j = index[a, 1:].ravel(), index[b, 1:].ravel()
    if setting.sensor == "rssi":
        i, j = np.concatenate([i, j]), np.concatenate([j, i])
    distance = np.linalg.norm(flat[i, :2] - flat[j, :2], axis=1)
    in_range = distance <= REACH
    i, j, distance = i[in_range], j[in_range], distance[in_range]
    if setting.sensor == "rssi":
        sigma = np.full(len(i), 2.0)
        value = -40.0 - 30.0 * np.log10(np.maximum(distance, 0.1)) + sigma * rng.normal(size=len(i))
    else:
        sigma = np.full(len(i), 0.1)
        value = distance + sigma * rng.normal(size=len(i))
    zero = np.zeros((len(i), 3))
    return Scalars(setting.sensor, i, j, zero, zero, np.zeros(len(i)), value, sigma, Loss())


def tested(setting: Setting, kind: str, seed: int) -> Excitation:
    """Return the excitation of one random window."""
    rng = np.random.default_rng([seed, setting.robots, setting.steps, *kind.encode()])
    truth = random_walk(setting, rng) if kind == "random" else degenerate(setting, kind, rng)
    problem, current = window(setting, truth, rng)
    estimate = native.solve(problem, current, 1e-6).poses
    names = [f"r{k + 1}" for k in range(setting.robots)]
    return excited(problem, estimate, current, names, seed=seed, resamples=setting.resamples)


def pairs(setting: Setting, trials: int, first: int = 0) -> tuple[list[Excitation], list[Excitation]]:
    """Return the excitation of random motions and of degenerate motions."""
    seeds = range(first, first + trials)
    curved = [tested(setting, "random", seed) for seed in seeds]
    return curved, [tested(setting, DEGENERATE[seed % len(DEGENERATE)], seed) for seed in seeds]


def area_under_roc(above: Array, below: Array) -> float:
    """Return the fraction of pairs in which the first value is larger. Ties count half."""
    return float((np.greater.outer(above, below) + 0.5 * np.equal.outer(above, below)).mean())
