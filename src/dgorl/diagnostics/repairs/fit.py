"""Fits the paths of a team to the ranges of one window, from unknown poses and with free scales and offsets.

A state has shape (N, SIZE): each robot's pose at the middle of the window, followed by its sensor errors in units of
their priors. Functions work on a batch (S, N, SIZE) of states, because the cost has many local minima.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from dgorl.diagnostics.repairs.streams import Complex, Indices
from dgorl.diagnostics.repairs.tuning import TUNING
from dgorl.diagnostics.repairs.windows import BENDS, DRIFTS, KNOTS, Window
from dgorl.se2 import Array

_X, _Y, _HEADING, _BEND = range(4)
_SPEED, _LAG, _OFFSET, _DRIFT = range(_BEND + BENDS, _BEND + BENDS + 4)
SIZE = _DRIFT + 2 * DRIFTS
_PRIOR = np.append(np.zeros(_BEND), np.ones(SIZE - _BEND))
_DAMPING = np.append([0.2, 0.2, 4.0], np.full(SIZE - _BEND, 0.05))
_TAIL_SIGMAS = 6.0
"""The density of outliers falls to half at this many standard deviations."""
_SHADOW_WIDTH_RAD = 0.5
_SEARCH_RANGES = 72
"""The search for poses uses about this many of a window's ranges."""


@dataclass(frozen=True)
class Fit:
    """The best state of a window.

    ``costs`` holds the negative log likelihood of each range of the sample, and ``errors`` its excess in standard
    deviations. Both are NaN for a range without odometry. ``prior_costs`` holds the cost of each robot's sensor errors.
    """

    window: Window
    state: Array
    costs: Array
    errors: Array
    prior_costs: Array

    @property
    def ends(self) -> Indices:
        """The indices of the two names (2, R) of each range of the sample."""
        return self.window.members[self.window.ends[:, _first_rows(self.window)]]

    @property
    def noise_costs(self) -> Array:
        """The mean cost that each range of the sample would have if it had only white noise."""
        window = self.window
        return np.asarray(np.log(window.sigma) + (window.noise / window.sigma) ** 2 / 2)[_first_rows(window)]


def _first_rows(window: Window) -> Indices:
    return np.flatnonzero(np.diff(window.source, prepend=-1))


def _weigh(window: Window, excess: Array, sigma: Array, rows: Indices | slice = slice(None)) -> tuple[Array, Array]:
    """Return the weights of some ranges (S, M) for least squares, and their costs, under a mixture with outliers."""
    square = (excess / sigma) ** 2
    noise, wide = np.exp(-0.5 * np.minimum(square, 100.0)), 1 / (_TAIL_SIGMAS**2 + square)
    tail = np.where(excess > 0, TUNING.long_outlier_density, TUNING.short_outlier_density) * _TAIL_SIGMAS**2 * wide
    density, source, share = noise + tail, window.source[rows], window.is_covered[rows] * 1.0
    if len(window.source) > window.source[-1] + 1:  # A range that appears twice has the mean of its two densities.
        _, firsts, group, counts = np.unique(source, return_index=True, return_inverse=True, return_counts=True)
        density, share = (np.add.reduceat(density, firsts, axis=1) / counts)[:, group], share / counts[group]
    return share * (noise + 2 * tail * wide) / (density * sigma**2), -share * np.log(density / sigma)


def _place(window: Window, states: Array) -> tuple[Complex, Complex, Complex]:
    """Return the antennas (S, 2, M) of the ranges, and the moves (S, N, T) and their rotations in the common frame."""
    spins = np.exp(1j * (states[..., _HEADING, None] + (states[..., None, _BEND:_SPEED] @ window.bends)[:, :, 0]))
    moves = spins * window.moves * (1 + TUNING.speed_scale_sigma * states[..., _SPEED, None])
    drift = states[..., None, _DRIFT::2] @ window.drifts + 1j * (states[..., None, _DRIFT + 1 :: 2] @ window.drifts)
    paths = _from_middle(moves) + drift[:, :, 0] + (states[..., _X] + 1j * states[..., _Y])[..., None]
    arms = window.arms + TUNING.lag_sigma_s * states[:, window.ends, _LAG] * window.velocities
    return paths[:, window.ends, window.knots] + spins[:, window.ends, window.knots] * arms, moves, spins


def _from_middle(moves: Complex) -> Complex:
    paths = moves.cumsum(axis=-1)
    return np.asarray(paths - paths[..., KNOTS // 2, None])


def _compare(window: Window, states: Array) -> tuple[Array, Complex, Complex, Complex]:
    """Return the excess (S, M) of the ranges in meters, their directions, and the moves and their rotations."""
    antennas, moves, spins = _place(window, states)
    gap = antennas[:, 1] - antennas[:, 0]
    distance = np.sqrt(gap.real**2 + gap.imag**2 + window.rise**2 + 1e-9)
    excess = window.meters - distance - TUNING.radio_offset_sigma_m * states[:, window.ends, _OFFSET].sum(axis=1)
    for meters, direction in window.shadows:
        sight = np.stack([gap, -gap], axis=1) / (spins[:, window.ends, window.knots] * window.facings * direction)
        excess -= (meters * np.exp(-((np.angle(sight) / _SHADOW_WIDTH_RAD) ** 2))).sum(axis=1)
    return excess, gap / distance, moves, spins


def _linearize(window: Window, states: Array) -> tuple[Array, Array]:
    """Return the excess (S, M) of the ranges, and the Jacobian (S, M, N · SIZE) of their expected values."""
    excess, along, moves, spins = _compare(window, states)
    (count, robots, _), rows = states.shape, np.arange(len(window.meters))
    turns = np.concatenate([np.ones((robots, 1, KNOTS)), window.bends], axis=1)
    scaled = moves * (TUNING.speed_scale_sigma / (1 + TUNING.speed_scale_sigma * states[..., _SPEED, None]))
    bent = _from_middle(np.concatenate([1j * moves[:, :, None] * turns, scaled[:, :, None]], axis=2)).swapaxes(2, 3)
    toward = np.stack([-along, along], axis=1).conj()
    turned = toward * spins[:, window.ends, window.knots]
    blocks = np.empty((count, 2, len(rows), SIZE))
    blocks[..., _X], blocks[..., _Y], blocks[..., _OFFSET] = toward.real, -toward.imag, TUNING.radio_offset_sigma_m
    blocks[..., _HEADING:_LAG] = (toward[..., None] * bent[:, window.ends, window.knots]).real
    blocks[..., _HEADING:_SPEED] -= (turned * window.arms).imag[..., None] * turns[window.ends, :, window.knots]
    blocks[..., _LAG] = TUNING.lag_sigma_s * (turned * window.velocities).real
    drifts = window.drifts[window.ends, :, window.knots]
    blocks[..., _DRIFT::2], blocks[..., _DRIFT + 1 :: 2] = blocks[..., :1] * drifts, blocks[..., 1:2] * drifts
    jacobian = np.zeros((count, len(rows), robots, SIZE))
    jacobian[:, rows, window.ends] = blocks
    return excess, jacobian.reshape(count, len(rows), -1)


class _System(NamedTuple):
    """The normal equations (S, N · SIZE) without damping, their ingredients, and the cost (S,) of each state."""

    matrix: Array
    gradient: Array
    weighted: Array
    weights: Array
    excess: Array
    cost: Array


def _normal_equations(window: Window, states: Array, slack: float) -> _System:
    excess, jacobian = _linearize(window, states)
    weights, costs = _weigh(window, excess, window.sigma + slack)
    weighted = (jacobian * weights[..., None]).swapaxes(1, 2)
    matrix = weighted @ jacobian + np.diag(np.tile(_PRIOR, states.shape[1]))
    gradient = weighted @ excess[..., None] - (_PRIOR * states).reshape(len(states), -1, 1)
    return _System(matrix, gradient, weighted, weights, excess, costs.sum(axis=1) + _prior_costs(states).sum(axis=1))


def _prior_costs(states: Array) -> Array:
    return np.asarray((_PRIOR * states**2).sum(axis=2) / 2)


def _damping(robots: int, slack: float) -> Array:
    return np.diag(np.tile(_DAMPING / (1 + 7 * slack) ** 2, robots))


def refine(window: Window, states: Array, slacks: Sequence[float]) -> Fit:
    """Take one Levenberg-Marquardt step for each of ``slacks``, which are meters added to σ. Return the best state."""
    caution = np.ones((len(states), 1, 1))
    for slack in slacks:
        system = _normal_equations(window, states, slack)
        matrix = system.matrix + caution * _damping(states.shape[1], slack)
        tried = states + np.linalg.solve(matrix, system.gradient).reshape(states.shape)
        costs = _weigh(window, _compare(window, tried)[0], window.sigma + slack)[1]
        is_better = (costs.sum(axis=1) + _prior_costs(tried).sum(axis=1) < system.cost)[:, None, None]
        states, caution = np.where(is_better, tried, states), caution * np.where(is_better, 0.7, 20.0)
    excess = _compare(window, states)[0]
    costs, prior_costs = _weigh(window, excess, window.sigma + slacks[-1])[1], _prior_costs(states)
    best, firsts = int(np.argmin(costs.sum(axis=1) + prior_costs.sum(axis=1))), _first_rows(window)
    missing = np.where(np.logical_or.reduceat(window.is_covered, firsts), 0.0, np.nan)
    errors = excess[best] / window.sigma
    errors = errors[np.lexsort((np.abs(errors), window.source))[firsts]]
    own_costs = np.add.reduceat(costs[best], firsts)
    return Fit(window, states[best], own_costs + missing, errors + missing, prior_costs[best])


def guess_states(window: Window, best: Array | None, random: np.random.Generator, count: int, kept: int) -> Array:
    """Fit rigid paths from ``count`` random poses, and return the ``kept`` best different states, followed by ``best``.

    If ``best`` is given, half of the guesses are variations of it.
    """
    robots, reach = len(window.members), float(np.abs(np.median(window.meters))) + 1.0
    states = np.zeros((count, robots, SIZE))
    poses = random.normal(0.0, [reach / 2, reach / 2, 10.0], (count, robots, 3))
    states[::3, :, _BEND] = -0.35 / TUNING.wheel_scale_sigma  # The robots may be skid-steered.
    if best is not None:
        varied = slice(count // 2, None)
        states[varied] = best
        poses[varied] = np.where(random.random((count, robots, 1)) < 1.3 / robots, poses, best[:, :_BEND])[varied]
        poses[count // 2 :: 4, :, _Y] *= -1
        states[..., :_BEND] = 0.0
    stride = -(-len(window.meters) // _SEARCH_RANGES)
    rows = np.flatnonzero((window.source * 0.618 % 1) * stride < 1)
    shapes, ends, meters = _place(window, states)[0][..., rows], window.ends[:, rows], window.meters[rows]
    meters = np.sqrt(np.maximum(meters**2 - window.rise[rows] ** 2, 0.0))
    jacobian, signs = np.zeros((count, len(rows), robots, 3)), np.array([[-1.0], [1.0]])
    for scale in np.geomspace(reach / 4, 0.25, 12):
        arms = np.exp(1j * poses[..., _HEADING])[:, ends] * shapes
        antennas = arms + (poses[..., _X] + 1j * poses[..., _Y])[:, ends]
        gap = antennas[:, 1] - antennas[:, 0]
        distance = np.abs(gap) + 1e-9
        toward, excess = signs * (gap.conj() / distance)[:, None], meters - distance
        jacobian[:, np.arange(len(rows)), ends] = np.stack([toward.real, -toward.imag, -(toward * arms).imag], axis=3)
        weights, costs = _weigh(window, excess, np.maximum(window.sigma[rows], scale), rows)
        flat = jacobian.reshape(count, len(rows), -1)
        weighted = (flat * weights[..., None]).swapaxes(1, 2)
        matrix = weighted @ flat + np.diag(np.tile([0.03, 0.03, 0.5], robots)) / scale**2
        poses += np.linalg.solve(matrix, weighted @ excess[..., None]).reshape(poses.shape)
    states[..., :_BEND], totals = poses, costs.sum(axis=1)
    order = np.argsort(totals)
    states = states[order[np.diff(totals[order], prepend=-np.inf) > 0.5][:kept]]
    return states if best is None else np.concatenate([states, best[None]])


Cut = Callable[[Array], Sequence[Window]]
"""A function that returns the windows for some values of a repair's parameters."""


class ParameterStep:
    """The Gauss-Newton step of a repair's parameters, which all windows share, at one state for each window."""

    def __init__(self, windows: Sequence[Window], states: Sequence[Array], slack: float) -> None:
        self._states, self._slack = states, slack
        self._systems = [_normal_equations(w, state[None], slack) for w, state in zip(windows, states, strict=True)]

    def solve(self, cut: Cut, values: Array, steps: Array) -> tuple[Array, list[Array], float]:
        """Return the new values, the new states, and the predicted gain. No value changes by more than its step."""
        nearby = [cut(values + step) for step in np.diag(steps / 20)]
        information, pull, solved = 0.1 * np.eye(len(values)), np.zeros(len(values)), []
        for k, system in enumerate(self._systems):
            matrix, gradient, weighted, weights, excess, _ = (each[0] for each in system)
            matrix = matrix + 0.2 * _damping(len(self._states[k]), self._slack)
            changes = [(excess - _compare(w[k], self._states[k][None])[0][0]) * w[k].is_covered for w in nearby]
            slopes = 20 * np.array(changes)
            coupling = weighted @ slopes.T
            solved.append(np.linalg.solve(matrix, np.hstack([gradient, coupling])))
            information += (slopes * weights) @ slopes.T - coupling.T @ solved[k][:, 1:]  # The Schur complement.
            pull += slopes @ (weights * excess) - coupling.T @ solved[k][:, 0]
        move = np.linalg.solve(information, pull)
        gain, move = float(pull @ move) / 2, move / max(1.0, np.abs(move).max())
        states = [x + (s[:, 0] - s[:, 1:] @ move).reshape(x.shape) for x, s in zip(self._states, solved, strict=True)]
        return values + steps * move, states, gain
