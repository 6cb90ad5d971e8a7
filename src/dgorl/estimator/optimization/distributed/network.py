"""A simulated team network that loses messages at random in each round."""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from dgorl.estimator.optimization.problem import Indices

LinkMatrix = NDArray[np.bool_]


@dataclass
class Network:
    """A network in which each link fails with probability ``loss`` in every round, as drawn from ``rng``.

    ``links`` (n, n) is true where robot i is in range of robot j. With ``one_way``, the two directions of a link fail
    independently. Otherwise they fail together.
    """

    links: LinkMatrix
    loss: float
    rng: np.random.Generator
    one_way: bool = False

    def round(self) -> LinkMatrix:
        """Draw the next round, and return a matrix that is true where robot i receives the message of robot j."""
        up = self.rng.random(self.links.shape) >= self.loss
        return np.asarray(self.links & (up if self.one_way else np.triu(up) | np.triu(up).T))


def links_of(members: list[tuple[int, ...]], robots: int) -> LinkMatrix:
    """Return a symmetric Boolean matrix that links any two robots that are in the same group of ``members``."""
    links = np.zeros((robots, robots), dtype=bool)
    for group in members:
        links[np.ix_(group, group)] = True
    np.fill_diagonal(links, False)
    return links


def own_poses(owner: Indices, fixed: NDArray[np.bool_]) -> list[Indices]:
    """Return the indices of each robot's free poses. ``owner`` (N,) gives each pose's robot, or −1 for the world."""
    return [np.flatnonzero((owner == robot) & ~fixed) for robot in range(int(owner.max()) + 1)]
