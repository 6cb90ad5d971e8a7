"""The contents of the measurement store do not depend on duplicates, delays or arrival order."""

import pickle
from collections.abc import Sequence
from dataclasses import replace
from itertools import permutations
from math import inf

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl import Bearing, Configuration, Displacement, Height, Odometry, Range, RelativePose, Rssi, _core
from dgorl.configuration import merge
from dgorl.estimator.optimization.graph.component import Component, PoseSequence
from dgorl.estimator.optimization.graph.window import load_into_core
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.times import IMMEDIATE_RECOMPUTATIONS
from dgorl.measurements import Measurement
from dgorl.research.comparison.baselines.ends import antennas_of
from dgorl.sensing.kinds import KINDS

COVARIANCE = (0.01, 0.0, 0.0, 0.01, 0.0, 0.001)
MEASUREMENTS: tuple[Measurement, ...] = (
    *(Odometry(robot, 0.5 * k, 0.5 * k + 0.5, 0.3, 0.1) for robot in ("a", "b") for k in range(6)),
    Displacement("a", 3.0, 3.5, 0.1, 0.0, 0.0),
    Displacement("a", 3.0, 3.5, 0.1, 0.0, 0.0, COVARIANCE),
    Displacement("a", 3.5, 4.0, 0.1, 0.0, 0.0, COVARIANCE),
    *(Rssi("a", "b", stamp, dbm) for stamp in (0.5, 1.0, 1.0, 2.5) for dbm in (-50.0, -51.0)),
    Range("a", "b", 1.0, 2.0),
    Range("a", "b", 1.0, 2.0, None, 7),
    Range("b", "a", 1.1, 2.1, None, 7),
    *(Range("a", "b", 1.2, 2.0, None, None, one, other) for one in (None, "l", "r") for other in (None, "l")),
    Range("a", "b", 1.2, 2.0, None, 9, "l", "l"),
    Range("b", "a", 1.3, 2.1, None, 9, "l", "l"),  # the same exchange
    Range("b", "a", 1.3, 2.1, None, 9, "l", "r"),
    Bearing("a", "b", 1.5, 0.2),
    Bearing("a", "b", 1.5, 0.2, 0.05),  # Equal to the default σ.
    *(Height("a", stamp, z) for stamp, z in ((0.7, 1.0), (0.7, 1.2), (2.2, 3.0))),
    Height("b", 1.0, 2.0, 0.05),
    RelativePose("world", "a", 0.0, 0.0, 0.0, 0.0, COVARIANCE, prior=True),
)


def filled_store(
    measurements: Sequence[Measurement], at: Sequence[int], changes: dict[str, object]
) -> MeasurementStore:
    """Return a store filled in the given order, with the pending queue accepted after each index in ``at``."""
    antennas = {"antennas": {"default": {"l": [0.0, 0.2], "r": [0.0, -0.2]}}}
    store = MeasurementStore(merge(Configuration(), antennas | changes, "test"))
    for k, measurement in enumerate(measurements):
        store.add(measurement)
        if k in at:
            store.accept(8.0, checkpoint_due=True)
    store.accept(8.0, checkpoint_due=True)
    return store


def contents(store: MeasurementStore) -> list[object]:
    """Return everything that the estimator reads from the store, with robot names instead of segment numbers."""
    rows: list[object] = [store.poses]
    for kind, table in store.tables.items():
        columns = table.between(-inf, inf)
        names = {number: key.robot for key, number in store.numbers.items()}
        ends = [[names[number] for number in column.tolist()] for column in (columns.segment_a, columns.segment_b)]
        values = [columns.stamp, columns.value, columns.sigma, columns.keyframe_a, columns.offset_a, columns.offset_b]
        values += [
            *(own.at(columns.stamp, 2.0) for _, own in sorted(store.heights.items())),
            *antennas_of(store.view, columns),
        ]
        rows.append((kind, ends, [np.asarray(value).tobytes() for value in values]))
    stamps = np.arange(0.0, 4.0, 0.1)
    return [*rows, *((t.key, [t.core.locate(s) for s in stamps[stamps < t.end]]) for t in store.view.segments)]


@settings(max_examples=40, deadline=None)
@given(
    st.permutations(MEASUREMENTS),
    st.lists(st.sampled_from(MEASUREMENTS), max_size=12),
    st.sets(st.integers(0, 40)),
    st.sampled_from([{}, {"radio": {"thinning": 1.0}}, {"motion": {"stated_covariance": False}}]),
)
def test_order_and_duplicates_do_not_change_the_contents(
    order: list[Measurement], again: list[Measurement], at: set[int], changes: dict[str, object]
) -> None:
    plain = filled_store(MEASUREMENTS, (), changes)
    assert repr(contents(filled_store([*order, *again], sorted(at), changes))) == repr(contents(plain))


@pytest.mark.parametrize("measurement", MEASUREMENTS, ids=repr)
def test_a_duplicate_changes_nothing(measurement: Measurement) -> None:
    store = filled_store(MEASUREMENTS, (), {})
    store.add(measurement)
    assert store.accept(8.0, checkpoint_due=True) == inf
    assert not store.rejected


def test_measurements_dropped_by_a_rewind_are_accepted_again() -> None:
    store = filled_store(MEASUREMENTS, (), {})
    store.rewind(1.0)
    for measurement in MEASUREMENTS:
        store.add(measurement)
    assert store.accept(8.0, checkpoint_due=True) <= 1.1
    assert repr(contents(store)) == repr(contents(filled_store(MEASUREMENTS, (), {})))


def test_equal_ranges_with_and_without_an_exchange_number_are_both_kept() -> None:
    one = Range("a", "b", 1.0, 2.0)
    for order in ((one, replace(one, exchange=7)), (replace(one, exchange=7), one)):
        assert len(filled_store(order, (0,), {}).tables["range"]) == 2


@pytest.mark.long
@pytest.mark.parametrize("gaps", [(4.0, 4.0), (6.0,), (0.01, 6.0, 0.01), (4.0, 6.0, 4.0, 4.0, 6.0)], ids=str)
def test_an_exchange_number_reused_later_is_a_new_exchange(gaps: tuple[float, ...]) -> None:
    stamps = np.cumsum([1.0, *gaps])
    ends = [("a", "b"), ("b", "a")] * len(stamps)
    ranges = [Range(*pair, stamp, 2.0, None, 7) for stamp, pair in zip(stamps, ends, strict=False)]
    counted = [1.0, *(stamp for stamp, gap in zip(stamps[1:], gaps, strict=True) if gap > 5.0)]
    for order in permutations(ranges):
        store = MeasurementStore(Configuration())
        for measurement in order:
            store.add(measurement)
            store.accept(40.0, checkpoint_due=True)
        assert store.tables["range"].between(-inf, inf).stamp.tolist() == counted


@pytest.mark.parametrize(
    ("measurement", "changes"),
    [(Range("a", "b", 1.2, 2.0), {"ranging": {"thinning": 1.0}}), (Range("b", "a", 1.1, 2.1, None, 7), {})],
    ids=["thinned", "exchange"],
)
def test_repeating_a_discarded_measurement_causes_no_rewind(
    measurement: Measurement, changes: dict[str, object]
) -> None:
    store = filled_store([Range("a", "b", 1.5, 2.0), Range("a", "b", 1.0, 2.0, None, 7), measurement], (), changes)
    for _ in range(2 * IMMEDIATE_RECOMPUTATIONS):
        store.add(measurement)
        assert store.accept(20.0, checkpoint_due=False) == inf
    assert store.pending.takes_late(checkpoint_due=False)


def test_duplicate_odometry_is_recognized_with_or_without_a_covariance() -> None:
    steps = [Odometry("a", 0.1 * k, 0.1 * k + 0.1, 0.3, 0.1) for k in range(9)]
    stated = [*steps, Displacement("a", 1.0, 1.1, 0.1, 0.0, 0.0, COVARIANCE), Odometry("a", 1.1, 1.2, 0.3, 0.1)]
    trajectory = filled_store(stated, (4, 8), {}).trajectories["a"]
    assert all(map(trajectory.has, stated))
    assert not trajectory.has(Displacement("a", 1.0, 1.1, 0.1, 0.0, 0.0))


def test_steps_that_differ_only_in_an_ignored_covariance_are_duplicates() -> None:
    steps = (Displacement("a", 0.0, 0.5, 0.1, 0.0, 0.0), Displacement("a", 0.0, 0.5, 0.1, 0.0, 0.0, COVARIANCE))
    for at in ((), (0,)):
        assert len(filled_store(steps, at, {"motion": {"stated_covariance": False}}).trajectories["a"].core.spans) == 1


def test_beacon_keys_sort_after_robot_keys_and_keys_can_be_copied() -> None:
    keys = [SegmentKey("a", 0, 0.0, beacon=True), SegmentKey("z", 1, 5.0)]
    assert sorted(keys) == keys[::-1]
    assert pickle.loads(pickle.dumps(keys)) == keys
    assert keys[0]._replace(epoch=3) == SegmentKey("a", 3, 0.0, beacon=True)


def test_measurements_of_derived_classes_count_once() -> None:
    odometry_class, range_class = type("Wheels", (Odometry,), {}), type("Radio", (Range,), {})
    store = filled_store(2 * [odometry_class("a", 0.0, 1.0, 0.3, 0.1), range_class("a", "b", 0.5, 2.0)], (1,), {})
    assert (len(store.view.segments), len(store.tables["range"])) == (1, 1)


def test_a_rewind_detaches_measurements_from_removed_segments() -> None:
    steps = [Odometry("a", 0.0, 1.0, 0.3, 0.1), Odometry("b", 0.0, 2.0, 0.3, 0.1)]
    store = filled_store([*steps, Range("a", "b", 0.5, 2.0)], (), {})
    store.rewind(1.0)
    assert store.tables["range"].between(-inf, inf).segment_b.tolist() == [-1]


def test_a_window_keeps_its_measurements_when_the_store_changes() -> None:
    def build_window(store: MeasurementStore) -> _core.Window:
        paths = {segment.key: PoseSequence(2, np.zeros((4, 3))) for segment in store.view.segments}
        return load_into_core(store.view, Component(paths)).window(1.0, 3.0)

    def read(window: _core.Window) -> list[list[object]]:
        return [[column.tolist() for column in window.measurements(k)] for k in range(len(KINDS))]

    store = filled_store(MEASUREMENTS, (), {})
    expected = read(build_window(store))
    window = build_window(store)
    store.forget(3.0)
    assert all(expected)
    assert read(window) == expected
