"""Tests the paper's measurement graphs (RPMG and ERPMG), and the contacts (per-pair link summaries) behind them."""

from itertools import combinations

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st
from scipy.sparse.csgraph import connected_components

from dgorl import Configuration, Range
from dgorl.configuration import merge
from dgorl.estimator.formation.contacts import Contact, contacts
from dgorl.estimator.formation.formation import Rpmg, erpmg, rpmg
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.standstill import motion_constraint
from dgorl.estimator.store.store import MeasurementStore
from dgorl.measurements import Bearing, Measurement, Odometry, RelativePose, Rssi, known_at
from dgorl.research.theory.structure import lemma_1
from dgorl.sensing.radio import distances
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario


def graph_of(names, weights):
    return rpmg({pair: Contact(1, 0.0, 0.0, weight) for pair, weight in weights.items()}, names)


def incidence(graph):
    rows = [[(name == b) - (name == a) for name in graph.names] for a, b in graph.edges]
    return np.reshape(rows, (-1, len(graph.names))).astype(float)


def adjacency(graph):
    return incidence(graph).T @ incidence(graph) < 0


@st.composite
def graphs(draw: st.DrawFn) -> Rpmg[str]:
    names = [f"r{k}" for k in range(draw(st.integers(1, 8)))]
    pairs = list(combinations(names, 2))
    edges = draw(st.lists(st.sampled_from(pairs), unique=True)) if pairs else []
    weights = draw(st.lists(st.floats(0.1, 50), min_size=len(edges), max_size=len(edges)))
    reversed_edges = draw(st.lists(st.booleans(), min_size=len(edges), max_size=len(edges)))
    return graph_of(
        draw(st.permutations(names)),
        {(e[::-1] if turn else e): w for e, w, turn in zip(edges, weights, reversed_edges, strict=True)},
    )


@given(graphs())
def test_lemma_1_holds_for_the_signed_incidence_matrix(graph: Rpmg[str]) -> None:
    count, _ = connected_components(adjacency(graph), directed=False)
    assert len(graph.components) == count
    assert lemma_1(incidence(graph), count)
    assert not lemma_1(incidence(graph), count - 1)


def test_lemma_1_fails_for_the_papers_unsigned_incidence_matrix() -> None:
    triangle = graph_of(("a", "b", "c"), {("a", "b"): 1.0, ("b", "c"): 1.0, ("a", "c"): 1.0})
    assert lemma_1(incidence(triangle), 1)
    assert np.linalg.matrix_rank(np.abs(incidence(triangle))) == 3
    assert not lemma_1(np.abs(incidence(triangle)), 1)


@given(graphs())
def test_components_are_the_connected_components(graph: Rpmg[str]) -> None:
    component_of = {name: component for component in graph.components for name in component}
    assert (
        sorted(component_of)
        == list(graph.names)
        == sorted(name for component in graph.components for name in component)
    )
    assert list(graph.components) == sorted(tuple(sorted(component)) for component in graph.components)
    assert all(component_of[a] == component_of[b] for a, b in graph.edges)
    _, label = connected_components(adjacency(graph), directed=False)
    assert len({(component_of[name], label[k]) for k, name in enumerate(graph.names)}) == len(graph.components)


# ---- contacts ----


def store_with(measurements: list[Measurement], configuration: Configuration, now: float) -> MeasurementStore:
    store = MeasurementStore(configuration)
    for m in measurements:
        store.add(m)
    store.accept(now, checkpoint_due=True)
    return store


def expected(
    measurements: list[Measurement], store: MeasurementStore, low: float, high: float
) -> dict[object, Contact]:
    """Compute the contacts one measurement at a time, for a store without thinning."""
    actual: dict[tuple[SegmentKey, SegmentKey], list[tuple[float, float | None]]] = {}
    for m in measurements:
        match m:
            case Rssi():
                radio, ends = store.configuration.radio, (m.transmitter, m.receiver)
                distance = float(distances(m.dbm, radio.rssi_at_1m_dbm, radio.path_loss_exponent))
            case Range():
                ends, distance = (m.robot, m.peer), m.range
            case Bearing():
                ends, distance = (m.observer, m.target), None
            case _:
                continue
        segments = [store.trajectories[name].at(m.stamp) if name in store.trajectories else None for name in ends]
        if not low <= m.stamp <= high or any(t is None or t.end < m.stamp for t in segments):
            continue
        a, b = sorted(segment.key for segment in segments if segment is not None)
        actual.setdefault((a, b), []).append((m.stamp, distance))
    result: dict[object, Contact] = {}
    for pair, rows in actual.items():
        ranges = [d for _, d in rows if d is not None]
        stamps = [stamp for stamp, _ in rows]
        result[pair] = Contact(len(rows), min(stamps), max(stamps), float(np.median(ranges)) if ranges else None)
    return result


@pytest.mark.parametrize("sensors", [("rssi",), ("bearing",), ("rssi", "range", "bearing")])
@pytest.mark.parametrize("window", [(-np.inf, np.inf), (5.0, 12.0), (12.3, 12.4)])
def test_contacts_of_a_simulated_team(sensors: tuple[str, ...], window: tuple[float, float]) -> None:
    log = simulate(Scenario(steps=40, comm_range=30.0, sensors=sensors))  # type: ignore[arg-type]
    measurements = sorted(log.measurements, key=known_at)
    store = store_with(measurements, merge(Configuration(), log.configuration, "log"), 20.0)
    result, reference = contacts(store.view, *window), expected(measurements, store, *window)
    assert result.keys() == reference.keys()
    assert list(result) == sorted(result)
    for pair, contact in result.items():
        assert contact[:3] == reference[pair][:3]
        assert contact.median_range == pytest.approx(reference[pair].median_range)


def driving(robot: str, until: float, begin: float = 0.0, epoch: int = 0) -> list[Measurement]:
    return [Odometry(robot, t, t + 0.5, 0.5, 0.0, epoch) for t in np.arange(begin, until, 0.5).tolist()]


def test_measurements_without_odometry_are_not_contacts() -> None:
    odometry = [*driving("a", 10.0), *driving("b", 5.0)]
    ranges = [
        Range("a", "b", 2.0, 3.0),
        Range("b", "a", 4.0, 9.0),
        Range("a", "b", 8.0, 5.0),
        Range("a", "c", 3.0, 1.0),
    ]
    result = contacts(store_with([*odometry, *ranges], Configuration(), 10.0).view, 0.0, 10.0)
    assert [(a.robot, b.robot, c) for (a, b), c in result.items()] == [("a", "b", Contact(2, 2.0, 4.0, 6.0))]


def test_a_new_epoch_is_a_separate_vertex() -> None:
    odometry = [*driving("a", 20.0), *driving("b", 10.0), *driving("b", 20.0, 10.0, epoch=1)]
    ranges = [Range("a", "b", 2.0, 3.0), Range("a", "b", 15.0, 7.0)]
    result = contacts(store_with([*odometry, *ranges], Configuration(), 20.0).view, 0.0, 20.0)
    assert [(b.epoch, c.median_range) for (_, b), c in result.items()] == [(0, 3.0), (1, 7.0)]


def test_relative_poses_are_contacts_but_not_with_the_world() -> None:
    covariance = (0.01, 0.0, 0.0, 0.01, 0.0, 0.01)
    odometry = [*driving("a", 10.0), *driving("b", 10.0)]
    poses = [
        RelativePose("b", "a", 4.0, 3.0, 4.0, 0.0, covariance),
        RelativePose("world", "a", 0.0, 0.0, 0.0, 0.0, covariance, prior=True),
    ]
    store = store_with([*odometry, *poses], Configuration(), 10.0)
    result = contacts(store.view, 0.0, 10.0)
    assert [(a.robot, b.robot, c) for (a, b), c in result.items()] == [("a", "b", Contact(1, 4.0, 4.0, 5.0))]
    assert contacts(store.view, 5.0, 10.0) == {}


def test_the_rpmg_weights_edges_by_median_range_and_keeps_isolated_vertices() -> None:
    pair, bearing_only = ("a", "b"), ("b", "c")
    graph = rpmg({pair: Contact(3, 0.0, 1.0, 7.0), bearing_only: Contact(1, 0.0, 0.0, None)}, ("d",))
    assert graph.names == ("a", "b", "c", "d")
    assert list(graph.edges.items()) == [(pair, 7.0), (bearing_only, 1.0)]
    assert graph.components == (("a", "b", "c"), ("d",))


# ---- the motion constraint ----


@given(st.floats(-np.pi, np.pi), st.floats(0.2, 2.0), st.floats(-5, 5))
def test_the_observed_robot_has_to_move_horizontally(heading: float, speed: float, climb: float) -> None:
    velocity = np.array([speed * np.cos(heading), speed * np.sin(heading), climb])
    assert motion_constraint(velocity, speed / 3.1)
    assert not motion_constraint(velocity, speed / 2.9)
    assert not motion_constraint([0.0, 0.0, climb], 1e-9)


def test_the_erpmg_keeps_all_vertices_and_only_informative_edges() -> None:
    kept = erpmg(graph_of(("a", "b", "c"), {("a", "b"): 1.0, ("b", "c"): 2.0}), {"a"})
    assert kept.names == ("a", "b", "c")
    assert kept.edges == {("a", "b"): 1.0}
    assert kept.components == (("a", "b"), ("c",))
