"""The core's measurement tables and sliding windows, compared with Python lists and given invalid arguments."""

from __future__ import annotations

from itertools import combinations
from math import inf

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from dgorl import Configuration, Odometry, Range, _core
from dgorl.estimator.store.store import MeasurementStore

VALUES = st.sampled_from([1.0, 1.5, 2.0])
ROWS = st.tuples(
    VALUES,
    st.sampled_from(["r2", "r10", "ä", "\udc80", "🤖"]),
    st.sampled_from("ab"),
    VALUES,
    VALUES,
    st.integers(0, 1),
    st.just(0),
    st.sampled_from([0.5, 0.9]),
)
NO_LINKS = np.zeros((0, _core.LINK_COLUMNS))
NO_CORRECTIONS = np.stack([np.zeros((3, 3)), np.ones((3, 3))])


@given(st.lists(st.tuples(st.sampled_from(["insert", "insert", "remove", "keep"]), st.lists(ROWS), VALUES, VALUES)))
def test_a_table_is_a_sorted_list(steps) -> None:
    table, known = _core.Table(), []
    for what, rows, low, high in steps:
        if what == "insert":
            table.insert(rows)
            known = sorted(known + rows)
        elif what == "remove":
            table.remove(gone := rows + known[::3])
            for row in set(gone) & set(known):
                known.remove(row)
        else:
            table.keep(low, high)
            known = [row for row in known if low <= row[0] <= high]
        table.assign_segments({})
        assert table.tuples(-inf, inf) == known
        assert [table.count(row) for row in rows] == [known.count(row) for row in rows]


@pytest.mark.parametrize("seed", range(5))
def test_close_passes_are_local_minima_of_the_distance(seed: int) -> None:
    spans, poses = [(0, 5, 20), (20, 9, 12), (32, 0, 30)], np.random.default_rng(seed).uniform(0, 6, (62, 3))
    paths = [
        {first + k: poses[offset + k, :2] for k in range(count) if first + k >= 7} for offset, first, count in spans
    ]
    expected = []
    for a, b in combinations(range(3), 2):
        d = {k: float(np.hypot(*(paths[a][k] - paths[b][k]))) for k in paths[a].keys() & paths[b].keys()}
        expected += [(d[k], a, b, k) for k in d if d[k] < min(3.0, d.get(k - 1, 0.0), d.get(k + 1, inf))]
    np.testing.assert_allclose(_core.find_close_passes(spans, poses, 7, 3.0), sorted(expected))


def side_by_side(first: int = 0, count: int = 1, more=()) -> _core.Component:
    """Return two robots that drive for 2 s. Their poses are 3 m apart, but a precise range says 3.1 m."""
    store = MeasurementStore(Configuration())
    for m in (Odometry("a", 0.0, 2.0, 0.5, 0.0), Odometry("b", 0.0, 2.0, 0.5, 0.0), Range("a", "b", 2.0, 3.1, 1e-3)):
        store.add(m)
    store.extend(more)
    store.accept(2.0, checkpoint_due=True)
    component = _core.Component(False, store.motion, (-40.0, 3.0))
    for segment, y in zip(store.segments, (0.0, 3.0), strict=True):
        component.add_member(segment.core, first, np.tile([0.0, y, 0.0], (count, 1)), False, None, (1.0, 1.0, 1.0), [])
    component.add_measurements(store.tables["range"].core, "range", 1.0, _core.NONE, 1.0, 1.0, NO_CORRECTIONS)
    return component


def start_filter(odometry=0, links=NO_LINKS, sources=1):
    covariance, nothing = np.diag([0.0, 0.0, 0.0, 1e-4, 0.04, 1e-4]), np.zeros((6, 0))
    roles = _core.ParameterRoles(0, np.full((2, 13), odometry), [(np.zeros((2, 2), int), [0, 0, 0])] * sources)
    tests = np.tile([0.0, 1.0], (sources, 1))
    return _core.TrackingFilter(0.0, covariance, nothing, nothing[:0], roles, tests, links, [inf, inf])


def update(component: _core.Component, **start):
    return start_filter(**start).run(component, 0.0, 2.0)


def test_a_resumed_filter_equals_a_fresh_one_after_late_and_withdrawn_ranges() -> None:
    resumed, seen = start_filter(), []
    early, later = Range("a", "b", 0.7, 3.2, 0.01), Range("b", "a", 1.2, 3.15, 0.01)
    for more, now in (((), 1.0), ((later,), 2.0), ((early, later), 2.0), ((early,), 1.5), ((early,), 2.0), ((), 2.0)):
        found, fresh = (each.run(side_by_side(more=more), 0.0, now) for each in (resumed, start_filter()))
        for k in (0, 1, 3, 4, 5):
            np.testing.assert_array_equal(found[k], fresh[k])
        seen.append(found[1].tobytes())
    assert len(set(seen)) == len(seen)


def test_the_filter_extends_the_component_and_uses_its_measurements() -> None:
    poses, _, window, *_ = update(side_by_side())
    assert np.hypot(*(poses[1] - poses[0])[:2]) == pytest.approx(3.1, abs=0.005)
    np.testing.assert_allclose(poses, [[1.0, 0.0, 0.0], [1.0, 3.1, 0.0]], atol=0.02)
    assert window.spans == [(0, 0, 5), (5, 0, 5)]


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda: update(side_by_side(first=-1)), "must be at keyframes"),
        (lambda: update(side_by_side(count=6)), "must be at keyframes"),
        (lambda: update(side_by_side(count=0)), "must be at keyframes"),
        (lambda: update(side_by_side(), odometry=1), "odometry: index out of range"),
        (lambda: update(side_by_side(), links=np.full((1, _core.LINK_COLUMNS), 2.0)), "links: index out of range"),
        (lambda: update(side_by_side(), sources=2), "must have the members and sources of the component"),
        (lambda: side_by_side().add_link((0, 2), (0.0, 0.0), (1.0, 0.0, 0.0), np.eye(3), True), "index out of range"),
        (lambda: _core.find_faults(np.full((1, 8), 2.0), 2), "links: index out of range"),
        (lambda: update(_core.Component(True, np.ones(15), (0.0, 1.0))), "must have at least one member"),
        (
            lambda: side_by_side().add_measurements(_core.Table(), "feet", 1.0, 0, 1.0, 1.0, NO_CORRECTIONS),
            "factor: must be",
        ),
        (
            lambda: side_by_side().window(0.0, 2.0).propagate(np.zeros((9, 3)), np.eye(6), None, None, 2.0),
            "must have shape",
        ),
        (lambda: _core.invert_3x3(np.eye(4)), "must be matrices"),
        (lambda: _core.find_close_passes([(1, 0, 2)], np.zeros((2, 3)), 0, 1.0), "index out of range"),
    ],
)
def test_invalid_arguments_are_refused(call, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        call()


@pytest.mark.parametrize("variances", [(1.0, 2.0, 3.0), (1e-10, 1e-10, 0.5), (1e-10, 0.5, 1.0)])
def test_small_inverses_match_numpy_even_if_nearly_singular(variances: tuple[float, ...]) -> None:
    left, right = np.linalg.qr(np.random.default_rng(0).normal(size=(2, 4, 5, 3, 3)))[0]
    matrices = left * variances @ right
    np.testing.assert_allclose(_core.invert_3x3(matrices), np.linalg.inv(matrices), atol=1e-4 / min(variances))
