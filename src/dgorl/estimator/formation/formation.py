"""Stage 1 of the paper: the measurement graphs of Algorithm 1 and the observability test of Algorithm 2.

This stage determines which robots have measured each other, and whether these measurements could make all relative
poses observable. It turns the measurements of one sliding window into a ``TeamFormation`` in four steps:

1. ``contacts`` counts the measurements between each pair of segments, in both directions together, and takes their
   median range. If a robot has several epochs, the most recently measured pair represents it.
2. ``rpmg`` builds the relative position measurement graph (RPMG), the paper's G = (V, E, A). It is an undirected graph
   of the robots, weighted by range.
3. Algorithm 1 keeps the edges that satisfy the motion constraint J R V ≠ 0. A rotation never cancels a velocity, so the
   constraint means that the observed robot moves. Here an edge is kept if either of its robots has moved significantly
   compared with its odometry noise (see ``standstill``). The remaining graph is the ERPMG.
4. Algorithm 2 tests the rank of the spectral matrix C(G_E). If every edge satisfies the motion constraint, this rank is
   d (n − λ), for n robots, λ connected components and d = 3 degrees of freedom per robot. This module uses that
   formula, which the tests compare with the matrix itself. The team is observable if the rank is d (n − 1), which means
   that the ERPMG is connected. The paper's 4 (n − 1) is the same rule for robots in three dimensions.
   The motion constraint on every edge is sufficient for that rank, but not necessary.

Stage 2 expands together the components that the measurement graph connects (``contacts.linked_sets``), and searches
only while the ERPMG has an edge between them (``expansion.idle``). The result is reported as ``estimate.formation``.
"""

from collections.abc import Iterable, Mapping, Set
from dataclasses import dataclass
from itertools import chain

from dgorl.estimate import FormationEdge, TeamFormation
from dgorl.estimator.formation.connectivity import component_labels
from dgorl.estimator.formation.contacts import Contact, contacts
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.standstill import is_stationary
from dgorl.estimator.store.view import MeasurementView

DEFAULT_WEIGHT_M = 1.0
"""The weight of an edge without a known range. Every edge needs a positive weight."""


@dataclass(frozen=True, eq=False)
class Rpmg[Vertex: (str, SegmentKey)]:
    """The relative position measurement graph, the paper's G = (V, E, A).

    A vertex is the name of a robot or component, or the key of a trajectory segment.
    The vertices ``names`` and the ``edges`` are sorted. Each edge has a positive weight in meters.
    """

    names: tuple[Vertex, ...]
    edges: Mapping[tuple[Vertex, Vertex], float]

    @property
    def components(self) -> tuple[tuple[Vertex, ...], ...]:
        """The vertices of each connected component, in sorted order."""
        row = {name: k for k, name in enumerate(self.names)}
        home = component_labels(len(row), ((row[a], row[b]) for a, b in self.edges)).tolist()
        return tuple(tuple(name for name in row if home[row[name]] == k) for k in sorted(set(home)))


def rpmg[Vertex: (str, SegmentKey)](
    found: Mapping[tuple[Vertex, Vertex], Contact], names: Iterable[Vertex] = ()
) -> Rpmg[Vertex]:
    """Build the relative position measurement graph from a summary of each robot pair's measurements.

    Each edge is weighted by the pair's median range. ``names`` adds vertices that have no measurements.
    """
    weights = {(min(pair), max(pair)): max(each.median_range or DEFAULT_WEIGHT_M, 1e-9) for pair, each in found.items()}
    vertices: set[Vertex] = set(chain(names, *found))
    return Rpmg(tuple(sorted(vertices)), dict(sorted(weights.items())))


def erpmg[Vertex: (str, SegmentKey)](graph: Rpmg[Vertex], moving: Set[Vertex]) -> Rpmg[Vertex]:
    """Run the paper's Algorithm 1, and return its G_E, which has only the edges with a ``moving`` robot."""
    return Rpmg(graph.names, {edge: weight for edge, weight in graph.edges.items() if not moving.isdisjoint(edge)})


DEGREES_OF_FREEDOM = 3
"""The degrees of freedom d of a robot in the plane."""


def form_graph(view: MeasurementView, low: float, now: float) -> TeamFormation:
    """Build the graph of which robots measured each other from ``low`` to ``now`` seconds, and test its observability.

    These are Algorithms 1 and 2 of the paper.
    """
    segments = view.segments_within(low, now)
    newest: dict[tuple[str, str], Contact] = {}
    for (a, b), contact in contacts(view, low, now).items():
        pair = a.robot, b.robot
        if a in segments and b in segments and (pair not in newest or contact.last > newest[pair].last):
            newest[pair] = contact  # The most recently measured epoch represents the robot.
    graph: Rpmg[str] = rpmg(newest, {key.robot for key in segments})
    moving = {key.robot for key, segment in segments.items() if not is_stationary(segment, low, now)}
    kept = erpmg(graph, moving)
    edges = tuple(FormationEdge(*edge, weight, edge in kept.edges) for edge, weight in graph.edges.items())
    size, parts = len(graph.names), len(kept.components)
    return TeamFormation(
        now, graph.names, edges, parts, DEGREES_OF_FREEDOM * (size - parts), DEGREES_OF_FREEDOM * max(size - 1, 0)
    )
