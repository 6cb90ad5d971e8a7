"""Gives peers the uncertainty that their positions have on the map, for use as obstacles.

A relative covariance includes the ego's heading error, times the distance. That error cancels when TF puts the peer on
the map. An estimate has no joint covariance, so the heading is taken to be independent of the offset on the map.
"""

from dataclasses import replace
from math import atan2, hypot, sqrt

import numpy as np

from dgorl import se2
from dgorl.estimate import PeerEstimate, ReasonCode
from dgorl.estimator.optimization.graph.propagation import first_order
from dgorl.geometry.ellipse import major_sigma
from dgorl.live.ros2.messages import LOCATED
from dgorl.se2 import Array

_MERELY_UNCERTAIN = frozenset(
    {
        ReasonCode.POSITION_UNCERTAIN,
        ReasonCode.HEADING_UNCERTAIN,
        ReasonCode.HEADING_UNOBSERVABLE,
        ReasonCode.FIX_UNCONFIRMED,
    }
)
"""With these codes, a peer shares the ego's world although it is not located."""


def place_on_map(peer: PeerEstimate, own_tangent: Array) -> PeerEstimate:
    """Return a peer without the uncertainty that the ego's heading causes, if the peer has a world pose.

    ``own_tangent`` (3, 3) is the covariance of the ego's world pose. The result is still in the ego's frame.
    """
    if peer.pose is None or peer.tangent_covariance is None or peer.hypotheses:
        return peer
    if peer.status not in LOCATED and peer.reason_code not in _MERELY_UNCERTAIN:
        return peer
    x, y, theta = peer.pose
    across = se2.rotation(atan2(y, x) - theta)[:, 1]
    variance = across @ peer.tangent_covariance[:2, :2] @ across
    # Correlations can make the difference too small, so the ego's own variance is its floor.
    floor = major_sigma(own_tangent[0, 0], own_tangent[0, 1], own_tangent[1, 1]) ** 2
    remaining = max(variance - hypot(x, y) ** 2 * own_tangent[2, 2], floor)
    if remaining >= variance:
        return peer
    shrink = np.eye(3)
    shrink[:2, :2] -= (1.0 - sqrt(remaining / variance)) * np.outer(across, across)
    tangent = shrink @ peer.tangent_covariance @ shrink.T
    return replace(peer, covariance=first_order(peer.pose, tangent), tangent_covariance=tangent)
