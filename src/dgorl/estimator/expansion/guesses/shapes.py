"""The robots' trajectories as rigid shapes, which the search for initial guesses translates and rotates."""

from dataclasses import dataclass

import numpy as np

from dgorl import se2
from dgorl.estimator.expansion.candidates.bodies import BinnedMeasurements, bin_measurements
from dgorl.estimator.expansion.hypothesis_graph import HypothesisGraph
from dgorl.se2 import Array


@dataclass(frozen=True)
class Shapes:
    """The robots' trajectories as rigid shapes, called bodies, which the search for poses translates and rotates.

    Robots whose relative poses are already known form one body. ``poses`` (N, 3) are in their bodies' frames.
    ``found`` holds the measurements between the bodies, averaged in time bins.
    """

    graph: HypothesisGraph
    poses: Array
    seed: tuple[int, ...]
    found: list[BinnedMeasurements]

    @property
    def radio(self) -> tuple[float, float]:
        """The RSSI at 1 m in dBm, and the path-loss exponent."""
        return self.graph.window.problem.radio

    @property
    def size(self) -> int:
        """The number of rigid shapes, which is one for each single robot or component."""
        return len(self.graph.bodies)

    def starts(self, arrangements: Array) -> Array:
        """Convert B sets of poses (B, m, 3) of the m rigid shapes to initial guesses (B, N, 3) for all keyframes."""
        world = self.graph.window.world
        if world is not None:  # The world must stay at the origin.
            own = arrangements[:, self.graph.body[world]][:, None]
            arrangements = se2.between(np.broadcast_to(own, arrangements.shape), arrangements)
        return se2.compose(arrangements[:, self.graph.body], self.poses[None])


def shapes_of(graph: HypothesisGraph, poses: Array, seed: tuple[int, ...]) -> Shapes:
    """Treat the trajectories ``poses`` (N, 3) of a graph as rigid shapes, and collect the measurements between them."""
    window = graph.window
    return Shapes(graph, poses, seed, bin_measurements(window.problem, window.stamps, graph.body, poses, graph.drift))
