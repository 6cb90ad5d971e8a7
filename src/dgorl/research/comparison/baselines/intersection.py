"""Cooperative filters: naive fusion, covariance intersection and split covariance intersection.

At each keyframe, the robots broadcast their predicted beliefs and their measurements without loss. Each robot then
fuses all measurements that involve it in one update, and keeps only its own pose. The weights minimize the determinant
of its covariance. Minimizing the position trace instead sacrifices the heading, and fails with precise ranges.
"""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from dgorl import se2
from dgorl.research.comparison.baselines.beliefs import Belief, advance, after_broadcast
from dgorl.research.comparison.baselines.feed import PairMeasurement
from dgorl.research.comparison.baselines.filters import FilterTeam
from dgorl.research.comparison.baselines.fusion import bound, fuse, optimal_weights
from dgorl.research.comparison.baselines.linearization import MeasurementBatch, gather, linearize, robust_weights
from dgorl.se2 import Array

ITERATIONS = 1
"""The number of linearizations per filter update. More did not improve the accuracy in simulation."""


class NaiveTeam(FilterTeam):
    """A cooperative Kalman filter that treats the peers' estimates as independent of the robot's own.

    That assumption is false after the first exchange, so the filter becomes overconfident.
    """

    def _exchange(self, keyframe: int, pair_measurements: Sequence[PairMeasurement]) -> None:
        names = sorted({track.key.robot for s in pair_measurements for track in (s.a, s.b)})
        broadcast = {name: advance(self._beliefs[name], keyframe) for name in names}
        batch = gather([_rebase(s, broadcast) for s in pair_measurements], names)
        for own, name in enumerate(names):
            self._beliefs[name] = self._fuse(own, list(broadcast.values()), batch.of(own))

    def _fuse(self, own: int, broadcast: Sequence[Belief], batch: MeasurementBatch) -> Belief:
        """Return the belief of robot ``own`` after an iterated extended Kalman update with its measurements.

        The robust weights and the covariance intersection weights are fixed after the first iteration.
        """
        involved = np.unique([batch.a, batch.b])
        if len(involved) == 0:
            return after_broadcast(broadcast[own])
        radio = self.configuration.radio
        beliefs = [broadcast[k] for k in involved]
        batch = replace(batch, a=np.searchsorted(involved, batch.a), b=np.searchsorted(involved, batch.b))
        own_index = int(np.searchsorted(involved, own))
        predicted = np.array([belief.pose for belief in beliefs])
        dependent, independent = self._parts(beliefs)
        residual, jacobian = linearize(batch, predicted, radio)
        noise = batch.sigma**2
        innovation_variance = np.einsum("mki,kij,mkj->m", jacobian, dependent + independent, jacobian) + noise
        noise = noise / robust_weights(batch, residual, innovation_variance)
        joint = bound(dependent, independent, self._weights(dependent, independent, jacobian, noise, own_index))
        correction, covariance = fuse(joint, jacobian, noise, residual, own_index)
        for _ in range(ITERATIONS - 1):
            residual, jacobian = linearize(batch, se2.compose(predicted, se2.exp(correction)), radio)
            residual = residual + np.einsum("mki,ki->m", jacobian, correction)
            correction, covariance = fuse(joint, jacobian, noise, residual, own_index)
        pose = se2.compose(predicted[own_index], se2.exp(correction[own_index]))
        return replace(broadcast[own], pose=pose, dependent=covariance, independent=np.zeros((3, 3)))

    def _parts(self, beliefs: Sequence[Belief]) -> tuple[Array, Array]:
        """Return the parts (n, 3, 3) of the robots' covariances that may be correlated between robots, and the rest."""
        return np.array([b.dependent for b in beliefs]), np.array([b.independent for b in beliefs])

    def _weights(self, dependent: Array, independent: Array, jacobian: Array, noise: Array, own: int) -> Array:
        """Return the covariance intersection weight ω (n,) of each robot. Naive fusion uses 1 for all."""
        return np.ones(len(dependent))


class SplitIntersectionTeam(NaiveTeam):
    """Split covariance intersection. Odometry noise since the last broadcast counts as independent."""

    bounded = True

    def _weights(self, dependent: Array, independent: Array, jacobian: Array, noise: Array, own: int) -> Array:
        return optimal_weights(dependent, independent, jacobian, noise, own)


class IntersectionTeam(SplitIntersectionTeam):
    """Plain covariance intersection, which allows any correlation between all errors."""

    def _parts(self, beliefs: Sequence[Belief]) -> tuple[Array, Array]:
        dependent = np.array([b.covariance for b in beliefs])
        return dependent, np.zeros_like(dependent)


def _rebase(s: PairMeasurement, broadcast: dict[str, Belief]) -> PairMeasurement:
    """Attach a delayed measurement to the two robots' current keyframes, using their odometry since it was taken."""
    a, b = broadcast[s.a.key.robot], broadcast[s.b.key.robot]
    if a.keyframe == s.keyframe_a and b.keyframe == s.keyframe_b:
        return s
    at_a = se2.compose(_earlier_pose(a, s.keyframe_a), s.at_a)
    at_b = se2.compose(_earlier_pose(b, s.keyframe_b), s.at_b)
    return replace(s, at_a=at_a, at_b=at_b)


def _earlier_pose(belief: Belief, keyframe: int) -> Array:
    """Return a robot's pose (3,) at an earlier keyframe relative to its pose in ``belief``, according to odometry."""
    then = replace(belief, keyframe=min(keyframe, belief.keyframe), pose=np.zeros(3))
    return se2.inverse(advance(then, belief.keyframe).pose)
