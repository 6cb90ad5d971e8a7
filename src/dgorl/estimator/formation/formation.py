"""Stage 1 of the paper: the measurement graphs of Algorithm 1 and the observability test of Algorithm 2.

This stage determines which robots have measured each other, and whether these measurements could make all relative
poses observable. It turns the measurements of one sliding window into a ``TeamFormation`` in four steps:

1. ``contacts`` counts the measurements between each pair of segments, in both directions together, and takes their
   median range. If a robot has several epochs, the most recently measured pair represents it.
2. ``rpmg`` builds the relative position measurement graph (RPMG), the paper's G = (V, E, A). It is an undirected graph
   of the robots, weighted by range.
3. Algorithm 1 keeps the edges that satisfy the motion constraint J R V ≠ 0. A rotation never cancels a velocity, so the
   constraint means that the observed robot moves. Here an edge is kept if either of its robots has moved significantly
   compared with its odometry noise (see ``stationary``). The remaining graph is the ERPMG.
4. Algorithm 2 tests the rank of the spectral matrix C(G_E). If every edge satisfies the motion constraint, this rank is
   d (n − λ), for n robots, λ connected components and d = 3 degrees of freedom per robot. This module uses that
   formula, which the tests compare with the matrix itself. The team is observable if the rank is d (n − 1), which means
   that the ERPMG is connected. The paper's 4 (n − 1) is the same rule for robots in three dimensions.

Stage 2 expands together the components that the measurement graph connects (``contacts.linked_sets``), and searches
only while the ERPMG has an edge between them (``expansion.idle``). The result is reported as ``estimate.formation``.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Generic, TypeVar

import numpy as np
from numpy.typing import NDArray

from dgorl.estimate import FormationEdge, TeamFormation
from dgorl.estimator.formation.connectivity import component_labels
from dgorl.estimator.formation.contacts import Contact, contacts
from dgorl.estimator.formation.stationary import is_stationary
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.store import MeasurementStore
from dgorl.se2 import Array

Vertex = TypeVar("Vertex", str, SegmentKey)
"""A graph vertex, which is the name of a robot or component, or the key of a trajectory segment."""

DEFAULT_WEIGHT_M = 1.0
"""The weight of an edge without a known range. Every edge needs a positive weight."""


@dataclass(frozen=True, eq=False)
class Rpmg(Generic[Vertex]):
    """The relative position measurement graph, the paper's G = (V, E, A).

    The vertices ``names`` and the ``edges`` are sorted, and they define the row order of all matrices. Each edge has a
    positive weight in meters.
    """

    names: tuple[Vertex, ...]
    edges: tuple[tuple[Vertex, Vertex], ...]
    weights: Array

    @classmethod
    def of(cls, names: Iterable[Vertex], weights: Mapping[tuple[Vertex, Vertex], float]) -> Rpmg[Vertex]:
        """Build the graph from the weight of each unordered pair of vertices.

        Raises ValueError if a pair occurs twice, connects a vertex to itself, has a vertex that is not in ``names``, or
        has a weight that is not positive.
        """
        known: set[Vertex] = set(names)
        found: dict[tuple[Vertex, Vertex], float] = {}
        for (a, b), weight in weights.items():
            edge = (a, b) if a < b else (b, a)
            if a == b or not {a, b} <= known or edge in found:
                raise ValueError(f"edge {a}–{b} must join two different vertices of the graph and occur only once")
            if not weight > 0:
                raise ValueError(f"edge {a}–{b} must have a positive weight, got {weight}")
            found[edge] = weight
        return cls(
            tuple(sorted(known)), tuple(sorted(found)), np.array([found[edge] for edge in sorted(found)], dtype=float)
        )

    @cached_property
    def ends(self) -> NDArray[np.int64]:
        """The indices (m, 2) in ``names`` of the two vertices of each edge."""
        row = {name: k for k, name in enumerate(self.names)}
        return np.array([(row[a], row[b]) for a, b in self.edges], dtype=np.int64).reshape(-1, 2)

    @cached_property
    def adjacency(self) -> Array:
        """The symmetric adjacency matrix A (n, n), which holds the edge weights and is 0 where there is no edge."""
        adjacency = np.zeros((len(self.names), len(self.names)))
        i, j = self.ends.T
        adjacency[i, j] = adjacency[j, i] = self.weights
        return adjacency

    @property
    def incidence(self) -> Array:
        """The signed incidence matrix (m, n), with −1 for the first vertex of each edge and +1 for the second."""
        incidence = np.zeros((len(self.edges), len(self.names)))
        rows = np.arange(len(self.edges))
        incidence[rows, self.ends[:, 0]], incidence[rows, self.ends[:, 1]] = -1.0, 1.0
        return incidence

    @cached_property
    def components(self) -> tuple[tuple[Vertex, ...], ...]:
        """The vertices of each connected component, in sorted order."""
        home = component_labels(len(self.names), self.ends.tolist()).tolist()
        return tuple(
            tuple(name for name, part in zip(self.names, home, strict=True) if part == k) for k in sorted(set(home))
        )


def rpmg(found: Mapping[tuple[Vertex, Vertex], Contact], names: Iterable[Vertex] = ()) -> Rpmg[Vertex]:
    """Build the relative position measurement graph from a summary of each robot pair's measurements.

    Each edge is weighted by the pair's median range. ``names`` adds vertices that have no measurements.
    """
    vertices: set[Vertex] = set(names)
    for pair in found:
        vertices.update(pair)
    weights = {pair: max(contact.median_range or DEFAULT_WEIGHT_M, 1e-9) for pair, contact in found.items()}
    graph: Rpmg[Vertex] = Rpmg.of(vertices, weights)
    return graph


@dataclass(frozen=True, eq=False)
class Erpmg(Generic[Vertex]):
    """The paper's G_E: the measurement graph with only the edges along which the robots' motion makes poses observable.

    ``ranks`` (m,) gives the number of relative degrees of freedom, from 1 to 3, that each edge determines by itself.
    """

    graph: Rpmg[Vertex]
    ranks: NDArray[np.int64]


def erpmg(graph: Rpmg[Vertex], ranks: Mapping[tuple[Vertex, Vertex], int]) -> Erpmg[Vertex]:
    """Run the paper's Algorithm 1: drop the edges of the measurement graph that determine no degree of freedom.

    ``ranks`` gives the number of degrees of freedom that each edge determines. Its keys are sorted pairs, and an edge
    without an entry is dropped. An edge with only ranges has the rank of its information matrix. An edge with measured
    relative positions has rank 3 if the observed robot moves. Otherwise it has rank 0, because the paper drops it even
    though the position is known.
    """
    kept = [k for k, edge in enumerate(graph.edges) if ranks.get(edge, 0) >= 1]
    edges = tuple(graph.edges[k] for k in kept)
    values = np.array([ranks[edge] for edge in edges], dtype=np.int64)
    return Erpmg(Rpmg(graph.names, edges, graph.weights[kept]), values)


DEGREES_OF_FREEDOM = 3
"""The degrees of freedom d of a robot in the plane."""


def form_graph(store: MeasurementStore, low: float, g: float) -> TeamFormation:
    """Build the graph of which robots measured each other from ``low`` to ``g`` seconds, and test its observability.

    These are Algorithms 1 and 2 of the paper.
    """
    segments = {t.key: t for t in store.segments if t.core.covered_until(g) >= max(low, t.key.begin)}
    newest: dict[tuple[str, str], Contact] = {}
    for (a, b), contact in contacts(store, low, g).items():
        pair = a.robot, b.robot
        if a in segments and b in segments and (pair not in newest or contact.last > newest[pair].last):
            newest[pair] = contact  # The most recently measured epoch represents the robot.
    graph: Rpmg[str] = rpmg(newest, {key.robot for key in segments})
    moving = {key.robot for key, segment in segments.items() if not is_stationary(segment, low, g)}
    kept = erpmg(graph, {edge: DEGREES_OF_FREEDOM for edge in graph.edges if moving & set(edge)}).graph
    kept_edges = set(kept.edges)
    edges = tuple(
        FormationEdge(a, b, weight, (a, b) in kept_edges)
        for (a, b), weight in zip(graph.edges, graph.weights.tolist(), strict=True)
    )
    size, parts = len(graph.names), len(kept.components)
    return TeamFormation(
        g, graph.names, edges, parts, DEGREES_OF_FREEDOM * (size - parts), DEGREES_OF_FREEDOM * max(size - 1, 0)
    )
