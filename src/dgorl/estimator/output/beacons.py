"""Beacons in an estimate: they have a position but no heading."""

from typing import Any

import numpy as np

from dgorl.estimate import PeerEstimate, PeerHypothesis
from dgorl.estimator.optimization.graph.propagation import first_order
from dgorl.estimator.output.modes import UNIFORM_ANGLE_VARIANCE
from dgorl.runtime.deferred import changed


def without_heading(peer: PeerEstimate) -> PeerEstimate:
    """Return a beacon's estimate with a heading of zero and the variance of a uniform angle."""
    hypotheses = tuple(
        PeerHypothesis(h.probability, *_any_heading(h.pose, h.covariance, h.tangent_covariance))
        for h in peer.hypotheses
    )
    pose, covariance, tangent = _any_heading(peer.pose, peer.covariance, peer.tangent_covariance)
    return changed(peer, pose=pose, covariance=covariance, tangent_covariance=tangent, hypotheses=hypotheses)


def _any_heading(pose: Any, covariance: Any, tangent: Any) -> tuple[Any, Any, Any]:
    if pose is None or covariance is None:
        return pose, covariance, tangent
    matrices = np.array([covariance, covariance if tangent is None else first_order(pose, tangent)])
    matrices[:, 2, :] = matrices[:, :, 2] = 0.0
    matrices[:, 2, 2] = UNIFORM_ANGLE_VARIANCE
    return np.array([*pose[:2], 0.0]), matrices[0], None if tangent is None else matrices[1]
