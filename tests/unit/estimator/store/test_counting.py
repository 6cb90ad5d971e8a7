"""Rate limits keep a bounded subset of the measurements, independent of their arrival order."""

from collections import Counter
from random import Random

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl.estimator.store.selection import Order, ScalarMeasurement, sample, second, select_excess
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.store.tables import Table
from dgorl.estimator.store.tuning import STORE
from dgorl.measurements import Range, Rssi
from dgorl.protocol.bundles.bundler import Bundler
from dgorl.sensing.kinds import BY_NAME

NAMES = ("a", "b", "c", "d", "e", "f", "g")


def dense_measurements(
    seed: int, count: int, numbers: int, robots: int = 3, span: float = 2.0
) -> list[ScalarMeasurement]:
    """Return measurements within ``span`` seconds, mostly from the first robot and some with exchange numbers."""
    random = Random(seed)
    by_order = {}
    for _ in range(count):
        a, b = random.sample(range(robots), 2) if random.random() < 0.3 else (0, 1)
        number = random.randrange(numbers) if numbers and random.random() < 0.5 else None
        stamp = round(random.uniform(0.001, span), 3)
        measurement = ScalarMeasurement(stamp, NAMES[a], NAMES[b], random.uniform(1, 9), 0.1, exchange=number)
        by_order[measurement.order] = measurement
    return list(by_order.values())


def rows(table: Table) -> list[Order]:
    return table.core.tuples(-np.inf, np.inf)


def stored_after_batches(measurements: list[ScalarMeasurement], batches: int) -> list[Order]:
    """Add the measurements to a table in several batches, and return the sort keys of those that it keeps."""
    table = Table(BY_NAME["range"], 0.0)
    for k in range(batches):
        table.add(measurements[k::batches])
    return rows(table)


def expected(measurements: list[ScalarMeasurement]) -> list[Order]:
    """Apply the limit per robot and second, then keep the first measurement of each exchange."""
    groups: dict[tuple[int, str], list[Order]] = {}
    for measurement in measurements:
        groups.setdefault((second(measurement.stamp), measurement.a), []).append(measurement.order)
    excess = {order for group in groups.values() for order in select_excess(group)}
    counted, last = [], dict[object, float]()
    for measurement in sorted(r for r in measurements if r.order not in excess):
        slot = (*sorted((measurement.a, measurement.b)), measurement.exchange)
        if measurement.exchange is None or measurement.stamp - last.get(slot, -np.inf) > STORE.exchange_gap_s:
            counted.append(measurement)
        last[slot] = measurement.stamp
    return [r.order for r in counted]


@settings(deadline=None)
@given(st.integers(0, 10**6), st.integers(1, 400), st.sampled_from([0, 5, 60]), st.integers(1, 15))
def test_the_kept_measurements_do_not_depend_on_arrival_order(
    seed: int, count: int, numbers: int, batches: int
) -> None:
    measurements = dense_measurements(seed, count, numbers)
    Random(seed).shuffle(measurements)
    assert stored_after_batches(measurements, batches) == expected(measurements)


@given(st.integers(0, 10**6), st.integers(100, 900))
def test_the_limits_per_pair_and_per_robot_hold(seed: int, count: int) -> None:
    measurements = dense_measurements(seed, count, 0, robots=7, span=1.0)
    kept = stored_after_batches(measurements, 3)
    by_pair = Counter(row[3:] for row in kept)
    assert max(by_pair.values()) <= STORE.max_rate_per_pair
    assert max(Counter(row[3] for row in kept).values()) <= STORE.max_rate_per_robot


@given(st.integers(0, 10**6), st.integers(1, 4), st.integers(1, STORE.max_rate_per_pair))
def test_measurements_within_the_rate_limit_are_all_kept(seed: int, pairs: int, rate: int) -> None:
    random = Random(seed)
    orders = [(random.random(), "a", NAMES[1 + p], random.random(), 0.1) for p in range(pairs) for _ in range(rate)]
    assert select_excess(orders) == []
    assert sample(orders, lambda order: order, 1) == orders


def test_a_tiny_thinning_interval_does_not_bypass_the_rate_limit() -> None:
    table = Table(BY_NAME["range"], 1e-6)
    table.add([ScalarMeasurement(k / 1000, "a", "b", 1.0, 0.1) for k in range(1, 1001)])
    assert len(table) == STORE.max_rate_per_pair


@pytest.mark.parametrize("batches", [1, 7])
def test_the_store_applies_the_rate_limit(batches: int) -> None:
    from dgorl import Configuration

    store = MeasurementStore(Configuration())
    ranges = [Range("b", "a", 10.0 + (k + 1) / 1500, 3.0 + 0.001 * k, 0.1) for k in range(1500)]
    rssi = [Rssi("a", "b", m.stamp, -40.0 - m.range) for m in ranges]
    for k in range(batches):
        for m in (*ranges[k::batches], *rssi[k::batches]):
            store.add(m)
        store.accept(11.0, checkpoint_due=False)
    assert [len(store.tables[kind]) for kind in ("range", "rssi")] == [
        STORE.max_rate_per_pair,
        STORE.max_rate_per_pair,
    ]


def test_a_robot_applies_the_rate_limit_before_sending() -> None:
    bundler = Bundler("lab", "a", 1)
    for k in range(600):
        bundler.add(Range("a", "b", 0.4 + k * 1e-4, 2.0, 0.1))
    for k in range(20):
        bundler.add(Range("a", "c", 0.4 + k * 1e-3, 2.0, 0.1))
    (bundle,) = bundler.cut(0.5)
    assert Counter(m.peer for m in bundle.readings) == {"b": STORE.max_rate_per_pair, "c": 20}
    assert bundler.dropped == {"more readings than count": 600 - STORE.max_rate_per_pair}
