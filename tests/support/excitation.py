"""Windows of random and of degenerate motion, for testing the information-based observability test.

With the noise "default", odometry follows the estimator's default motion model. With "paper", it has the covariance of
the paper's simulator. Every pair measures RSSI or a range at each step.
"""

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
from dgorl.measurements import Covariance, Displacement
from dgorl.research.theory.information import RESAMPLES, Excitation, excited
from dgorl.se2 import Array
from dgorl.simulation.scenario import MOVING_SIGMA, START_SIGMA, STATIONARY_SIGMA

Noise = Literal["default", "paper"]

PERIOD = 0.5
PRIOR_SIGMA = np.array(START_SIGMA)
RADIO_RANGE_M = 40.0
DEGENERATE = ("one stationary", "one spins", "parallel", "translated", "bearing", "all stationary")


@dataclass(frozen=True)
class Trial:
    """The team, sensor and motion of one simulated window. Area and speed are in meters and m/s."""

    sensor: str = "rssi"
    robots: int = 2
    steps: int = 20
    area: float = 20.0
    speed: float = 0.5
    resamples: int = RESAMPLES
    noise: Noise = "default"


def random_walk(trial: Trial, rng: np.random.Generator) -> Array:
    """Return the true poses (n, T + 1, 3) of a random walk."""
    n, steps = trial.robots, trial.steps
    start = np.column_stack([rng.uniform(0, trial.area, (n, 2)), rng.uniform(-pi, pi, n)])
    turns = PERIOD * rng.uniform(-1, 1, (n, steps))
    motion = np.stack([np.full((n, steps), PERIOD * trial.speed), np.zeros((n, steps)), turns], axis=-1)
    return np.array([_core.chain(start[k], motion[k]) for k in range(n)])


def degenerate(trial: Trial, kind: str, rng: np.random.Generator) -> Array:
    """Return the true poses (n, T + 1, 3) of a motion that ranges cannot resolve."""
    poses = random_walk(trial, rng)
    start = poses[:, :1].copy()
    distance = PERIOD * trial.speed * np.arange(trial.steps + 1)
    match kind:
        case "one stationary":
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
            center = rng.uniform(0, trial.area, 2)
            arm = start[..., :2] - center
            scale = 1.0 + distance / np.linalg.norm(arm, axis=-1).max() * rng.choice([-0.5, 1.0])
            poses[..., :2] = center + scale[:, None] * arm
            poses[..., 2] = np.arctan2(arm[..., 1], arm[..., 0])
        case "all stationary":
            poses[:] = start
    return poses


def odometry_information(trial: Trial, steps: Array) -> Array:
    """Return the information (nT, 3, 3) that the motion model assigns to displacements (n, T, 3)."""
    segments = []
    for k, robot_steps in enumerate(steps.tolist()):
        trajectory = Trajectory(f"r{k + 1}", Motion())
        trajectory.add(
            [
                Displacement(
                    trajectory.robot, PERIOD * t, PERIOD * (t + 1), x, y, turn, _stated_covariance(trial, (x, y, turn))
                )
                for t, (x, y, turn) in enumerate(robot_steps)
            ]
        )
        segments.append(trajectory.segments[0].core)
    return _core.odometry(segments, [0] * len(segments), [len(robot_steps) for robot_steps in steps])[1]


def _stated_covariance(trial: Trial, step: Sequence[float]) -> Covariance | None:
    if trial.noise == "default":
        return None
    x, y, theta = (s * s for s in (MOVING_SIGMA if any(step) else STATIONARY_SIGMA))
    return x, 0.0, 0.0, y, 0.0, theta


def window(trial: Trial, truth: Array, rng: np.random.Generator) -> tuple[Problem, Indices]:
    """Return a noisy window with known initial poses, and the indices of its newest poses."""
    n, count, _ = truth.shape
    index = np.arange(n * count).reshape(n, count)
    flat = truth.reshape(-1, 3)
    i, j = index[:, :-1].ravel(), index[:, 1:].ravel()
    step = se2.between(flat[i], flat[j])
    information = odometry_information(trial, step.reshape(n, count - 1, 3))
    sigma = np.linalg.inv(information).diagonal(axis1=1, axis2=2) ** 0.5
    delta = se2.compose(step, rng.normal(size=step.shape) * sigma)
    start = se2.compose(truth[:, 0], rng.normal(size=(n, 3)) * PRIOR_SIGMA)
    chains = [_core.chain(start[k], increments) for k, increments in enumerate(delta.reshape(n, count - 1, 3))]
    prior_information = np.diag(PRIOR_SIGMA**-2.0)
    priors = tuple(DensePrior(-1, index[k, :1], start[k : k + 1], prior_information, np.zeros(3)) for k in range(n))
    problem = Problem(
        slots=np.tile(np.arange(count), n),
        fixed=np.zeros(n * count, dtype=bool),
        initial=np.concatenate(chains),
        odometry=(i, j, delta, information),
        scalars=(_link_factors(trial, flat, index, rng),),
        priors=priors,
    )
    return problem, index[:, -1]


def _link_factors(trial: Trial, flat: Array, index: Indices, rng: np.random.Generator) -> Scalars:
    a, b = np.triu_indices(len(index), 1)
    i, j = index[a, 1:].ravel(), index[b, 1:].ravel()
    if trial.sensor == "rssi":
        i, j = np.concatenate([i, j]), np.concatenate([j, i])
    distance = np.linalg.norm(flat[i, :2] - flat[j, :2], axis=1)
    in_range = distance <= RADIO_RANGE_M
    i, j, distance = i[in_range], j[in_range], distance[in_range]
    if trial.sensor == "rssi":
        sigma = np.full(len(i), 2.0)
        value = -40.0 - 30.0 * np.log10(np.maximum(distance, 0.1)) + sigma * rng.normal(size=len(i))
    else:
        sigma = np.full(len(i), 0.1)
        value = distance + sigma * rng.normal(size=len(i))
    zero = np.zeros((len(i), 3))
    return Scalars(trial.sensor, i, j, zero, zero, np.zeros(len(i)), value, sigma, Loss())


def sample_excitation(trial: Trial, kind: str, seed: int) -> Excitation:
    """Simulate and optimize one window, and return the result of the observability test for it.

    ``kind`` is "random" or one of the motions in DEGENERATE.
    """
    rng = np.random.default_rng([seed, trial.robots, trial.steps, *kind.encode()])
    truth = random_walk(trial, rng) if kind == "random" else degenerate(trial, kind, rng)
    problem, current = window(trial, truth, rng)
    estimate = native.solve(problem, current, 1e-6).poses
    names = [f"r{k + 1}" for k in range(trial.robots)]
    return excited(problem, estimate, current, names, seed=seed, resamples=trial.resamples)


def pairs(trial: Trial, trials: int, first: int = 0) -> tuple[list[Excitation], list[Excitation]]:
    """Return the results of the observability test for ``trials`` random and as many degenerate motions."""
    seeds = range(first, first + trials)
    curved = [sample_excitation(trial, "random", seed) for seed in seeds]
    return curved, [sample_excitation(trial, DEGENERATE[seed % len(DEGENERATE)], seed) for seed in seeds]


def area_under_roc(above: Array, below: Array) -> float:
    """Return the probability that a value of ``above`` exceeds a value of ``below``. Ties count half."""
    return float((np.greater.outer(above, below) + 0.5 * np.equal.outer(above, below)).mean())
