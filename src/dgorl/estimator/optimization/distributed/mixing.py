"""The mixing matrices A(t) of average consensus, and a monitor for the paper's Assumptions 1–3 about them.

A_ij(t) is the weight that robot i gives to the value of robot j in round t. Assumption 1 requires A(t) to be doubly
stochastic. Assumption 2 requires its diagonal and all of its nonzero entries to be at least ξ. Assumption 3 requires
the links of each block of T rounds, from sT to (s + 1)T − 1, to form a strongly connected graph.
"""

from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray

from dgorl.se2 import Array

ROUNDING = 1e-9
"""The tolerance within which the rows and columns of a mixing matrix must sum to 1."""


def weights_of_round(before: NDArray[np.bool_], now: NDArray[np.bool_]) -> Array:
    """Return the consensus weights (n, n) that the robots compute locally in one round.

    ``before`` and ``now`` (n, n) are true where robot i received from robot j in the previous and the current round. If
    a message is lost in only one direction, one robot has averaged and the other has not. The rows then still sum to 1,
    but the columns do not.
    """
    degree = before.sum(axis=1)
    weights = (now & before & before.T) / (1.0 + np.maximum(degree[:, None], degree))
    return np.asarray(weights + np.diag(1.0 - weights.sum(axis=1)))


def strongly_connected(links: NDArray[np.bool_]) -> bool:
    """Return whether every robot can reach every other robot along the directed links (n, n)."""
    return all(_reached(direction).all() for direction in (links, links.T))


def _reached(links: NDArray[np.bool_]) -> NDArray[np.bool_]:
    """Return a mask of the robots that are reachable from robot 0."""
    known: NDArray[np.bool_] = np.arange(len(links)) == 0
    while (grown := known | links[known].any(axis=0)).sum() > known.sum():
        known = grown
    return known


@dataclass(frozen=True)
class Assumptions:
    """A summary of how well the consensus weights of all rounds met the paper's assumptions about the network.

    ``deviation`` is the largest difference of a row or column sum from 1. ``smallest`` is the smallest positive weight
    or diagonal entry, and ``needed`` is its required lower bound ξ. The rounds form ``blocks`` blocks of equal length,
    and in ``connected`` of them the links connected the whole team.
    """

    rounds: int
    deviation: float
    smallest: float
    needed: float
    blocks: int
    connected: int

    @property
    def broken(self) -> tuple[str, ...]:
        """One message for each of the paper's network assumptions that was violated, with the size of the violation."""
        found = []
        if self.deviation > ROUNDING:
            found.append(f"1: a row or column sum of the consensus weights differs from 1 by {self.deviation:.3g}")
        if self.smallest < self.needed - ROUNDING:
            found.append(f"2: a consensus weight of {self.smallest:.3g} is below the minimum ξ = {self.needed:.3g}")
        if self.connected < self.blocks:
            found.append(
                f"3: the team was not connected in {self.blocks - self.connected} of {self.blocks} blocks of rounds"
            )
        return tuple(found)


@dataclass
class AssumptionsMonitor:
    """Checks the mixing matrix A(t) of each round against the paper's assumptions.

    ``n`` is the number of robots. ``block`` is T, the number of rounds whose links together must connect the team.
    ``xi`` is the required minimum weight ξ, by default 1/n.
    """

    n: int
    block: int
    xi: float | None = None
    _rounds: int = field(default=0, init=False)
    _deviation: float = field(default=0.0, init=False)
    _smallest: float = field(default=1.0, init=False)
    _blocks: int = field(default=0, init=False)
    _connected: int = field(default=0, init=False)
    _union: NDArray[np.bool_] = field(init=False)

    def __post_init__(self) -> None:
        self._union = np.zeros((self.n, self.n), dtype=bool)

    def observe(self, weights: Array) -> None:
        """Record the next round's weights (n, n). Raises ValueError if their shape is wrong or a weight is negative."""
        if weights.shape != (self.n, self.n) or not (weights >= 0).all():
            raise ValueError(f"weights: must be {self.n} × {self.n} and not negative")
        self._rounds += 1
        sums = np.concatenate([weights.sum(axis=0), weights.sum(axis=1)])
        self._deviation = max(self._deviation, float(np.abs(sums - 1).max()))
        counted = np.concatenate([weights[weights > 0], np.diag(weights)])
        self._smallest = min(self._smallest, float(counted.min()))
        self._union |= weights > 0
        if self._rounds % self.block == 0:
            self._blocks += 1
            self._connected += strongly_connected(self._union)
            self._union[:] = False

    def report(self) -> Assumptions:
        """Summarize how well the weights of all rounds so far met the paper's assumptions."""
        xi = 1.0 / self.n if self.xi is None else self.xi
        return Assumptions(self._rounds, self._deviation, self._smallest, xi, self._blocks, self._connected)
