"""The messages of belief propagation and their wire format.

A message, called a belief, holds a robot's trajectory and a quadratic cost for displacing it. Odometry drift makes
trajectory errors smooth, so displacements are expressed at a few times (knots) up to
``DISTRIBUTED.knot_spacing_keyframes`` keyframes apart and interpolated between them. This keeps messages short even for
long sliding windows. The poses themselves are all sent, so the interpolation can slow convergence but does not change
the optimum.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import NamedTuple

import msgspec
import numpy as np

from dgorl import se2
from dgorl.errors import DgorlError
from dgorl.estimator.optimization.distributed.factors import Members
from dgorl.estimator.optimization.distributed.tuning import DISTRIBUTED
from dgorl.estimator.optimization.problem import Indices
from dgorl.se2 import Array


class Quadratic(NamedTuple):
    """The cost ½ ξᵀHξ + gᵀξ, with the Hessian H (k, k) and the gradient g (k,)."""

    hessian: Array
    gradient: Array


@dataclass(frozen=True)
class Belief:
    """A message of belief propagation: the sender's trajectory (n, 3) in one round, and the costs of displacing it.

    ``costs`` has one entry per group of robots that shares factors with the sender. Each is the sender's cost without
    these factors. Its variables are the displacements at a few points in time, called knots, which
    :func:`interpolation` maps to the poses of these factors.
    """

    robot: int
    round: int
    poses: Array
    costs: Mapping[Members, Quadratic]


def knot_weights(slots: Indices) -> Array:
    """Return the weights (m, k) that interpolate linearly from k evenly spaced times (knots) to m keyframes.

    ``slots`` (m,) holds the keyframe numbers in ascending order. The knots span the first keyframe to the last.
    """
    first, last = int(slots[0]), int(slots[-1])
    at = np.linspace(first, last, 1 + -(-(last - first) // DISTRIBUTED.knot_spacing_keyframes))
    return np.stack([np.interp(slots, at, one) for one in np.eye(len(at))], axis=1)


def interpolation(poses: Array, weights: Array) -> Array:
    """Return the matrix (3m, 3k) that interpolates k displacements along a trajectory to its m ``poses`` (m, 3).

    ``weights`` (m, k) comes from :func:`knot_weights`. Each displacement is a rigid motion (m, m, rad) about the
    centroid of the poses, in their common frame. The matrix maps them to right perturbations of the poses.
    """
    arms, turned = poses[:, :2] - poses[:, :2].mean(axis=0), se2.rotation(-poses[:, 2])
    rigid = np.zeros((len(poses), 3, 3))
    rigid[:, :2, :2], rigid[:, 2, 2] = turned, 1.0
    rigid[:, :2, 2] = np.einsum("mij,mj->mi", turned, se2.quarter_turn(arms))
    return np.asarray((rigid[:, :, None, :] * weights[:, None, :, None]).reshape(3 * len(poses), -1))


class _Wire(msgspec.Struct, array_like=True, frozen=True):
    """The wire format of a belief, in single precision.

    Positions are relative to ``origin``, and each cost holds the upper triangle of its Hessian and then its gradient.
    """

    robot: int
    round: int
    origin: tuple[float, float]
    poses: bytes
    costs: tuple[tuple[Members, bytes], ...]


_DECODER = msgspec.msgpack.Decoder(_Wire)


def encode(belief: Belief) -> bytes:
    """Serialize a belief as one message."""
    x, y, _ = belief.poses[0].tolist()
    costs = tuple(
        (members, _bytes(np.append(hessian[np.triu_indices(len(gradient))], gradient)))
        for members, (hessian, gradient) in belief.costs.items()
    )
    wire = _Wire(belief.robot, belief.round, (x, y), _bytes(belief.poses - np.array([x, y, 0.0])), costs)
    return msgspec.msgpack.encode(wire)


def decode(message: bytes) -> Belief:
    """Deserialize a belief. Raises DgorlError if the message is malformed."""
    try:
        wire = _DECODER.decode(message)
        poses = numbers(wire.poses).reshape(-1, 3) + np.asarray_chkfinite([*wire.origin, 0.0])
        costs = {members: _quadratic(numbers(cost)) for members, cost in wire.costs}
    except (msgspec.MsgspecError, ValueError, RecursionError) as error:
        raise DgorlError(f"invalid belief propagation message: {error}") from error
    return Belief(wire.robot, wire.round, poses, costs)


def _bytes(numbers: Array) -> bytes:
    return np.asarray(numbers, "<f4").tobytes()


def numbers(part: bytes) -> Array:
    """Decode an array of single-precision numbers. Raises ValueError unless all of them are finite."""
    return np.asarray_chkfinite(np.frombuffer(part, "<f4")).astype(float)


def _quadratic(numbers: Array) -> Quadratic:
    """Unpack a Hessian's upper triangle and a gradient from k(k + 1)/2 + k numbers. Other counts raise ValueError."""
    size = int(np.sqrt(2 * len(numbers) + 2.25) - 1.5)
    hessian, gradient = np.zeros((size, size)), numbers[len(numbers) - size :]
    hessian[np.triu_indices(size)] = numbers[: len(numbers) - size]
    return Quadratic(hessian + np.triu(hessian, 1).T, gradient)
