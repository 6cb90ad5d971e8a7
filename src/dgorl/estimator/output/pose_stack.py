"""The relative poses of all peers and their hypotheses as one array, which a prediction moves in a few calls."""

from collections.abc import Sequence
from operator import is_

import numpy as np

from dgorl import se2
from dgorl.estimator.optimization.graph.propagation import first_order, move_covariance, with_second_order
from dgorl.estimator.output.dead_reckoning import ReckonedMotion
from dgorl.se2 import Array

_CERTAIN = np.zeros((3, 3))


class PoseStack:
    """K ``poses`` (3,) of an update with their ``tangents`` (3, 3). Each follows the step of one of the ``owners``."""

    def __init__(self, poses: Sequence[Array], tangents: Sequence[Array], owners: Sequence[int]) -> None:
        self._poses = np.array(poses)
        self._tangents = np.array(tangents)
        self._owners = owners
        self._rest: tuple[Sequence[Array | None], Array] = [None] * (len(owners) + 1), self._tangents
        """The noises that odometry has last replaced, with the ego's first, and the tangents without them."""

    def move(self, own: ReckonedMotion, steps: Sequence[ReckonedMotion]) -> tuple[Array, Array, Array]:
        """Return the poses (K, 3) after the ego's and the owners' steps, with their covariances and tangents."""
        steps = [steps[owner] for owner in self._owners]
        motions = np.array([step.motion for step in steps])
        moved = se2.between(own.motion, se2.compose(self._poses, motions))
        grown = np.array([step.noise for step in steps])
        grown += move_covariance(self._without([own.replaced_noise, *[step.replaced_noise for step in steps]]), motions)
        grown += move_covariance(own.noise, moved)
        return moved, with_second_order(moved, first_order(moved, grown)), grown

    def _without(self, noises: Sequence[Array | None]) -> Array:
        """Return the tangents without the noises of the update's own predictions that odometry has replaced."""
        known, tangents = self._rest
        if not all(map(is_, noises, known, strict=True)):
            stacked = np.array([_CERTAIN if each is None else each for each in noises])
            rest = self._tangents - stacked[1:] - move_covariance(stacked[0], self._poses)
            # An update caps very large covariances, which then no longer contain all of that noise.
            tangents = np.where(np.linalg.eigvalsh(rest)[:, :1, None] > 0.0, rest, self._tangents)
            self._rest = noises, tangents
        return tangents
