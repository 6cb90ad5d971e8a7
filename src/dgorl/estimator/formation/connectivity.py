"""Connected components of an undirected graph."""

from collections.abc import Iterable, Sequence

import numpy as np

from dgorl.estimator.optimization.problem import Indices


def component_labels(size: int, edges: Iterable[Sequence[int]]) -> Indices:
    """Label each of ``size`` vertices with the smallest vertex that the edges connect it to."""
    parent = list(range(size))

    def root(vertex: int) -> int:
        while parent[vertex] != vertex:
            parent[vertex] = parent[parent[vertex]]
            vertex = parent[vertex]
        return vertex

    for a, b in edges:
        low, high = sorted((root(a), root(b)))
        parent[high] = low
    return np.array([root(vertex) for vertex in range(size)], np.int64)


def connected_sets(edges: Iterable[tuple[int, int]]) -> list[set[int]]:
    """Return the sets of vertices that the edges connect, ordered by their smallest vertex."""
    pairs = list(edges)
    vertices = sorted({vertex for pair in pairs for vertex in pair})
    labels = component_labels(max(vertices, default=-1) + 1, pairs).tolist()
    sets: dict[int, set[int]] = {}
    for vertex in vertices:
        sets.setdefault(labels[vertex], set()).add(vertex)
    return list(sets.values())
