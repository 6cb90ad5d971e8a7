"""The core's measurement tables and sliding windows, compared with Python lists and given invalid arguments."""

from math import inf

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from dgorl import _core
from dgorl.estimator.sensors.statistics import STATISTICS
from tests.support.tracker import side_by_side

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
NO_CORRECTIONS = np.stack([np.zeros((3, 3)), np.ones((3, 3))])


@pytest.mark.long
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


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda: side_by_side().add_link((0, 2), (0.0, 0.0), (1.0, 0.0, 0.0), np.eye(3), True), "index out of range"),
        (lambda: _core.find_faults(np.full((1, 8), 2.0), 2, 6.0), "residuals: index out of range"),
        (
            lambda: side_by_side().add_measurements(_core.Table(), "feet", 1.0, 0, 1.0, 1.0, NO_CORRECTIONS),
            "factor: must be",
        ),
        (
            lambda: side_by_side().window(0.0, 2.0).propagate(np.zeros((9, 3)), np.eye(6), None, 2.0),
            "must have shape",
        ),
        (lambda: _core.invert_3x3(np.eye(4)), "must be matrices"),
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


def test_the_onset_of_a_fault_is_dated_before_its_first_bad_measurement():
    """From 10 s on, all ranges of member 2 are 3 m too short."""
    links = [(a, b) for a in range(4) for b in range(a + 1, 4)]
    rows = [(0, a, b, 0, k / 2, -30.0 * (2 in (a, b) and k >= 20), 10.0, 0.1) for k in range(40) for a, b in links]
    onsets = _core.find_faults(np.array(rows), 4, STATISTICS.filter.fault_cost)
    assert np.isfinite(onsets).tolist() == [False, False, True, False]
    assert 8.0 <= onsets[2] < 10.0
