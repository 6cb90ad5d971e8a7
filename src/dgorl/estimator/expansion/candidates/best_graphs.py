"""Best-first search over candidate graphs, each of which chooses one candidate pose per robot or merged group (member).

The log score of a graph is Σ_j U_j[a_j] + Σ_{i<j} θ_ij[a_i, a_j]. Higher is better, and −inf means impossible. A*
visits few of the k^(n−1) graphs. It assigns one member after another, and bounds the remaining score by the best that
each member could achieve. In large teams with nearly tied scores it would visit most graphs, so after a fixed number of
expansions it continues as a beam search.

One of the n members is the reference, and each other has k candidates, which gives k^(n−1) graphs and not the paper's
n^k. The paper's reduction from maximum independent set shows that the choice is NP-hard for arbitrary scores, but says
nothing about scores that come from geometry. Localization from ranges is NP-hard in its own right (Saxe, 1979), but it
is not known to be in NP.
"""

import heapq
from collections.abc import Iterator, Mapping, Sequence

import numpy as np

from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.se2 import Array

Pairwise = Mapping[tuple[int, int], Array]
Graph = tuple[float, tuple[int, ...]]
Partial = tuple[float, tuple[int, ...], float, Array]
"""A node of the A* search, in which only the first robots have been assigned a candidate pose.

Its fields are the negated upper bound on the score, the indices of the chosen candidates, their score, and the scores
of the remaining robots' candidates given those choices.
"""


class BestGraphs(Iterator[Graph]):
    """A lazy iterator over candidate graphs, best first. Each item is a score and the candidate of each member.

    ``unary`` holds one array (k_j,) per member, with k_j ≥ 1. ``pairwise`` maps (i, j) with i < j to an array
    (k_i, k_j), and missing pairs score 0. Graphs with a score of −inf are skipped, and ties are ordered by their
    candidates. Scores are rounded to 2⁻⁵² of the largest total, which is about 1e-9 for totals of a few million. All
    sums are then exact, and the order equals that of an exhaustive search, including ties.

    The order is exact for the first ``limit`` expansions. After that, a beam search completes the open partial graphs
    one member at a time, keeping the ``width`` with the highest bounds at each length. Its graphs are new, score no
    higher than those already yielded, and are ordered best first. It yields at least one if any graph along the beam is
    possible, but it may miss a better one. A search therefore expands at most limit + width · members partial graphs,
    and stores at most k successors for each.

    Raises ValueError, naming the table, if a score table is invalid.
    """

    def __init__(
        self,
        unary: Sequence[Array],
        pairwise: Pairwise,
        limit: int = SEARCH.max_expansions,
        width: int = SEARCH.fallback_beam_width,
    ) -> None:
        self.expanded = 0
        """The number of partial graphs expanded so far."""
        self._limit, self._width = limit, width
        scores, pairs = _round(*_check(unary, pairwise))
        self._sizes = [len(u) for u in scores]
        n, k = len(scores), max(self._sizes, default=1)
        own = np.full((n, k), -np.inf)
        self._theta = np.zeros((n, k, n, k))
        self._left = np.zeros((n, k))
        """The best pairwise score that each candidate could achieve with all later members, a sum of row maxima."""
        for j, u in enumerate(scores):
            own[j, : len(u)] = u
        for (i, j), theta in pairs.items():
            self._theta[i, : len(theta), j, : theta.shape[1]] = theta
            self._left[i, : len(theta)] += theta.max(axis=1)
        bound = float((own + self._left).max(axis=1).sum()) if n else 0.0
        self._open: list[Partial] = []
        if bound > -np.inf:
            self._open.append((-bound, (), 0.0, own))

    def __next__(self) -> Graph:
        while self._open:
            if self.expanded == self._limit and len(self._open[0][1]) < len(self._sizes):
                self._open = self._beam()
                continue
            partial = heapq.heappop(self._open)
            if len(partial[1]) == len(self._sizes):
                return -partial[0], partial[1]
            for extended in self._expand(partial):
                heapq.heappush(self._open, extended)
        raise StopIteration

    def _beam(self) -> list[Partial]:
        """Complete the open nodes of the A* search by beam search, and return the complete assignments, best first."""
        lengths: list[list[Partial]] = [[] for _ in range(len(self._sizes) + 1)]
        for partial in self._open:
            lengths[len(partial[1])].append(partial)
        for length in range(len(self._sizes)):
            for partial in heapq.nsmallest(self._width, lengths[length]):
                lengths[length + 1] += self._expand(partial)
            lengths[length].clear()
        return sorted(lengths[-1])

    def _expand(self, partial: Partial) -> list[Partial]:
        """Return the successors of a search node, which assign each possible candidate pose to the next robot.

        The bound is consistent, and it is exact for complete assignments, so those leave the queue in order. Equal
        bounds are ordered by the chosen candidates, and a node comes before its successors.
        """
        self.expanded += 1
        _, chosen, score, own = partial
        j = len(chosen)
        scores = score + own[0]
        after = own[1:] + self._theta[j, :, j + 1 :]
        bounds = scores + (after + self._left[j + 1 :]).max(axis=2).sum(axis=1)
        return [
            (-float(bounds[a]), (*chosen, a), float(scores[a]), after[a])
            for a in range(self._sizes[j])
            if bounds[a] > -np.inf
        ]


def _check(unary: Sequence[Array], pairwise: Pairwise) -> tuple[list[Array], dict[tuple[int, int], Array]]:
    scores = [np.asarray(u, dtype=float) for u in unary]
    pairs = {key: np.asarray(theta, dtype=float) for key, theta in pairwise.items()}
    for j, u in enumerate(scores):
        if u.ndim != 1 or not len(u) or not (u < np.inf).all():
            raise ValueError(f"unary[{j}]: needs one score per candidate, without NaN or +inf, got shape {u.shape}")
    for (i, j), theta in pairs.items():
        if not 0 <= i < j < len(scores):
            raise ValueError(f"pairwise[{i}, {j}]: needs members i < j < {len(scores)}")
        shape = (len(scores[i]), len(scores[j]))
        if theta.shape != shape or not (theta < np.inf).all():
            raise ValueError(f"pairwise[{i}, {j}]: needs shape {shape} without NaN or +inf, got shape {theta.shape}")
    return scores, pairs


def _round(
    scores: list[Array], pairs: dict[tuple[int, int], Array]
) -> tuple[list[Array], dict[tuple[int, int], Array]]:
    """Round the tables to multiples of a power of two, so that every sum of their entries is exact in any order."""
    tables = [*scores, *pairs.values()]
    largest = sum(float(np.abs(t[np.isfinite(t)]).max(initial=0.0)) for t in tables)
    _, exponent = np.frexp(largest)
    unit = float(np.ldexp(1.0, int(exponent) - 52))
    return [np.round(u / unit) * unit for u in scores], {key: np.round(t / unit) * unit for key, t in pairs.items()}
