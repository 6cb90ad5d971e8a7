"""The structural observability test, which packs spanning trees into the measurement graph."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from dgorl.se2 import Array


@dataclass(frozen=True)
class Structure:
    """Whether a measurement graph is certainly ``rigid``, and whether it is rigid for ``generic`` robot positions."""

    rigid: bool
    generic: bool


def structure(nodes: int, ranks: Mapping[tuple[int, int], int]) -> Structure:
    """Test rigidity from the rank of each edge between the vertices 0 to ``nodes - 1``.

    A spanning tree of rank-3 edges is sufficient. Otherwise three edge-disjoint spanning trees are necessary, where an
    edge can be used as often as its rank. By Tay's theorem for body-and-bar frameworks, they are also sufficient for
    generic geometry.
    """
    rigid = _forest_size(nodes, [edge for edge, rank in ranks.items() if rank >= 3]) == nodes - 1
    copies = [edge for edge, rank in sorted(ranks.items()) for _ in range(min(rank, 3))]
    return Structure(rigid, rigid or spanning_trees(nodes, copies, 3))


def spanning_trees(nodes: int, edges: Sequence[tuple[int, int]], count: int) -> bool:
    """Return whether a multigraph contains ``count`` edge-disjoint spanning trees.

    This is matroid partitioning: forests grow one edge at a time along shortest exchange sequences.
    """
    need = count * (nodes - 1)
    if len(edges) < need:
        return False
    forests: list[set[int]] = [set() for _ in range(count)]
    packed = sum(_augment(edges, forests, edge) for edge in range(len(edges)))
    return packed == need


def _augment(edges: Sequence[tuple[int, int]], forests: list[set[int]], new: int) -> bool:
    """Add an edge to one of the forests, moving other edges if necessary. Return False if that is impossible."""
    came: dict[int, tuple[int, int]] = {new: (-1, -1)}
    queue = [new]
    for edge in queue:
        for k, forest in enumerate(forests):
            if edge in forest:
                continue
            path = _path(edges, forest, *edges[edge])
            if path is None:
                # The edge enters forest k, and the exchanges are applied backward along the sequence.
                while edge >= 0:
                    source, home = came[edge]
                    forests[k].add(edge)
                    if source >= 0:
                        forests[home].remove(edge)
                    edge, k = source, home
                return True
            for other in path:
                if other not in came:
                    came[other] = (edge, k)
                    queue.append(other)
    return False


def _path(edges: Sequence[tuple[int, int]], forest: set[int], start: int, goal: int) -> list[int] | None:
    """Return the edges of the path between two vertices in a forest, or None if they are not connected."""
    near: dict[int, list[tuple[int, int]]] = {}
    for edge in forest:
        a, b = edges[edge]
        near.setdefault(a, []).append((edge, b))
        near.setdefault(b, []).append((edge, a))
    reached: dict[int, tuple[int, int]] = {start: (-1, -1)}
    queue = [start]
    for node in queue:
        if node == goal:
            path = []
            while node != start:
                edge, node = reached[node]
                path.append(edge)
            return path
        for edge, other in near.get(node, ()):
            if other not in reached:
                reached[other] = (edge, node)
                queue.append(other)
    return None


def _forest_size(nodes: int, edges: Sequence[tuple[int, int]]) -> int:
    """Return the number of edges in a spanning forest."""
    home = list(range(nodes))
    for a, b in edges:
        home = [home[a] if part == home[b] else part for part in home]
    return nodes - len(set(home))


def lemma_1(incidence: Array, components: int) -> bool:
    """Return whether an incidence matrix (m, n) has rank ``n - components``, as the paper's Lemma 1 states.

    This always holds for the signed matrix. It fails for the paper's unsigned matrix, where a triangle has rank 3.
    """
    m, n = incidence.shape
    rank = int(np.linalg.matrix_rank(incidence)) if m else 0
    return bool(rank == n - components)
