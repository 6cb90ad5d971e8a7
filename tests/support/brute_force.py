"""Ranks candidate graphs by exhaustive search."""

from collections.abc import Sequence
from itertools import product

import numpy as np

from dgorl.estimator.expansion.candidates.best_graphs import Graph, Pairwise, _check, _round
from dgorl.se2 import Array


def brute_force(unary: Sequence[Array], pairwise: Pairwise) -> list[Graph]:
    """Return all k^(n−1) candidate graphs, best first, as a reference for :func:`best_graphs` on small teams."""
    scores, pairs = _round(*_check(unary, pairwise))
    graphs = []
    for chosen in product(*(range(len(u)) for u in scores)):
        score = sum(float(u[a]) for u, a in zip(scores, chosen, strict=True))
        score += sum(float(theta[chosen[i], chosen[j]]) for (i, j), theta in pairs.items())
        if score > -np.inf:
            graphs.append((score, chosen))
    return sorted(graphs, key=lambda graph: (-graph[0], graph[1]))
