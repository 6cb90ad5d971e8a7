"""Inequality constraints c(x) ≤ 0 on poses, which limit distances, speeds and the workspace.

Each constraint is c = |axes ∘ (p − center)| − limit in meters, where p is the position of pose j in the frame of pose i
and ∘ multiplies elementwise. Its penalty ½ ρ max(0, c + m)², with the weight ρ and the margin m, equals a range factor
with the value limit − m, σ = 1/√ρ and a kernel that ignores shorter distances. Every solver can therefore handle it.
The module ``graph.limits`` builds the constraints from the settings, and ``lagrangian`` solves a problem subject to
them.
"""

from collections.abc import Iterable
from dataclasses import dataclass, replace

import numpy as np

from dgorl import se2
from dgorl.estimator.optimization.problem import Indices, Loss, Scalars
from dgorl.se2 import Array

BOX_RADIUS = 1e4
"""A range factor cannot express a straight side of a box, so a circle with this radius in meters approximates it."""
ONE_SIDED = Loss("huber_negative", 1e-12)
"""The robust kernel that turns a range factor into a penalty for exceeding a distance.

Below that distance, the gradient is only the kernel's tiny width times the square root of the penalty weight.
"""


@dataclass(frozen=True)
class Constraints:
    """M upper limits on the distance of pose j from a point ``center`` in the frame of pose i.

    ``i`` and ``j`` (M,) are pose indices, and one of the two poses may be fixed. ``center`` (M, 2) and the positive
    ``limit`` (M,) are in meters. ``axes`` (M, 2) is 1 for a coordinate that counts toward the distance and 0 for a free
    one.
    """

    i: Indices
    j: Indices
    center: Array
    axes: Array
    limit: Array

    def __len__(self) -> int:
        return len(self.limit)

    def values(self, poses: Array) -> Array:
        """Return by how many meters (M,) the poses (N, 3) exceed each limit. A satisfied constraint gives at most 0."""
        return np.asarray(np.hypot(*self._offsets(poses).T) - self.limit)

    def factors(self, poses: Array, margin: Array, weight: float) -> Scalars:
        """Express the penalties ½ ρ max(0, c + m)² of the constraint values c as one-sided range factors.

        ``margin`` is m (M,) in meters, and ``weight`` is ρ in 1/m². A side of a box is approximated by a circle of
        radius ``BOX_RADIUS``, whose value and gradient are exact at ``poses`` (N, 3).
        """
        positions, offsets = self._positions(poses), self._offsets(poses)
        flat = self.axes.sum(axis=1) < 2
        center, limit = self.center.copy(), self.limit.copy()
        # The circle's center lies BOX_RADIUS from the side nearest the pose, in the direction of the box.
        shift = np.where(offsets >= 0, 1.0, -1.0) * (self.limit - BOX_RADIUS)[:, None]
        center[flat] = np.where(self.axes > 0, self.center + shift, positions)[flat]
        limit[flat] = BOX_RADIUS
        zeros = np.zeros((len(self), 3))
        at_i = np.concatenate([center, zeros[:, :1]], axis=1)
        sigma = np.full(len(self), weight**-0.5)
        return Scalars("range", self.i, self.j, at_i, zeros, zeros[:, 0], limit - margin, sigma, ONE_SIDED)

    def __getitem__(self, rows: Indices) -> Constraints:
        return Constraints(self.i[rows], self.j[rows], self.center[rows], self.axes[rows], self.limit[rows])

    def _positions(self, poses: Array) -> Array:
        return se2.between(poses[self.i], poses[self.j])[:, :2]

    def _offsets(self, poses: Array) -> Array:
        return np.asarray(self.axes * (self._positions(poses) - self.center))


def distances(i: Indices, j: Indices, maximum: float | Array) -> Constraints:
    """Constrain each pair of poses ``i`` and ``j`` (M,) to be at most ``maximum`` meters apart."""
    flat = np.zeros((len(i), 2))
    return Constraints(i, j, flat, flat + 1, np.broadcast_to(np.asarray(maximum, dtype=float), len(i)))


def disc(world: int, poses: Indices, center: tuple[float, float], radius: float) -> Constraints:
    """Constrain the poses with the given indices (M,) to a disc, given in meters in the frame of pose ``world``."""
    flat = np.zeros((len(poses), 2))
    return Constraints(np.full(len(poses), world), poses, flat + center, flat + 1, np.full(len(poses), float(radius)))


def box(world: int, poses: Indices, low: tuple[float, float], high: tuple[float, float]) -> Constraints:
    """Constrain the poses with the given indices (M,) to a box in the frame of pose ``world``.

    ``low`` and ``high`` are its corners in meters. The result has two constraints per pose, one for each axis.
    """
    middle, half = (np.array(low) + high) / 2, (np.array(high) - low) / 2
    per_axis = [
        replace(disc(world, poses, (middle[0], middle[1]), half[k]), axes=np.tile(np.eye(2)[k], (len(poses), 1)))
        for k in range(2)
    ]
    return concatenate_constraints(per_axis)


def concatenate_constraints(parts: Iterable[Constraints]) -> Constraints:
    """Concatenate several sets of constraints, keeping their order."""
    none = np.zeros(0, np.int64)
    found = [distances(none, none, 1.0), *parts]
    return Constraints(
        i=np.concatenate([c.i for c in found]),
        j=np.concatenate([c.j for c in found]),
        center=np.concatenate([c.center for c in found]),
        axes=np.concatenate([c.axes for c in found]),
        limit=np.concatenate([c.limit for c in found]),
    )
