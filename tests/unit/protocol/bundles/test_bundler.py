"""A robot's own measurements become bundles."""

from dataclasses import replace
from math import pi

import numpy as np
import pytest

from dgorl import se2
from dgorl.configuration import Configuration
from dgorl.errors import MeasurementError
from dgorl.estimator.store.store import MeasurementStore
from dgorl.measurements import (
    WORLD,
    Bearing,
    ClockReading,
    Displacement,
    Measurement,
    Odometry,
    Range,
    RelativePose,
    Rssi,
    known_at,
)
from dgorl.protocol.bundles.bundle import segment_epoch
from dgorl.protocol.bundles.bundler import CLOCK_SAMPLE_INTERVAL_S, MOST_CLOCK_SAMPLES, Bundler, merge_rows
from dgorl.protocol.bundles.wire import LIMITS, open_sealed, seal
from dgorl.sensing.rest import motion_of
from tests.unit.protocol.bundles.test_bundles import COVARIANCE, KEYS, ROSTER


def bundler(**options: object) -> Bundler:
    return Bundler("t", "r1", 9, **options)  # type: ignore[arg-type]


def step(start: float, end: float, v: float = 0.5, omega: float = 0.2) -> Odometry:
    return Odometry("r1", start, end, v, omega)


def test_future_measurements_wait_for_a_later_bundle() -> None:
    cutter = bundler()
    for measurement in (step(0.0, 0.5), step(0.5, 1.0), Rssi("r2", "r1", 0.5, -50.0), Rssi("r2", "r1", 0.51, -50.0)):
        cutter.add(measurement)
    (first,) = cutter.cut(0.5)
    (second,) = cutter.cut(1.0)
    assert (first.sequence, first.cut, len(first.odometry), len(first.readings)) == (0, 0.5, 1, 1)
    assert (second.sequence, second.cut, len(second.odometry), len(second.readings)) == (1, 1.0, 1, 1)
    assert cutter.cut(1.5) == ()
    assert cutter.sequence == 2, "a sequence number is used only when a bundle is created"
    assert first.odometry[0].epoch == segment_epoch(9, 0)


def test_a_restarted_bundler_continues_its_numbering() -> None:
    cutter = bundler(sequence=17, track=2)
    cutter.add(step(0.0, 0.5))
    (bundle,) = cutter.cut(0.5)
    assert (bundle.sequence, bundle.track, bundle.odometry[0].epoch) == (17, 2, segment_epoch(9, 2))


def test_a_kidnapping_starts_a_new_trajectory_segment() -> None:
    cutter = bundler()
    for k in range(10):
        cutter.add(step(0.1 * k, 0.1 * (k + 1)))
    cutter.add(Rssi("r2", "r1", 0.2, -50.0))
    cutter.add(Rssi("r2", "r1", 0.9, -50.0))
    cutter.note_kidnapping(0.55)
    before, after = cutter.cut(1.0)
    assert (before.track, after.track) == (0, 1)
    assert len(before.odometry) == 5
    assert len(after.odometry) == 4
    assert [len(b.readings) for b in (before, after)] == [1, 1]
    assert cutter.dropped == {"odometry while the robot was carried": 1}
    assert before.odometry[0].epoch != after.odometry[0].epoch
    cutter.add(step(0.4, 0.5))
    cutter.add(step(1.0, 1.1))
    (late,) = cutter.cut(1.5)
    assert (late.track, len(late.odometry)) == (1, 1), "late odometry of the previous segment is dropped"
    cutter.note_kidnapping(9.0)
    cutter.add(step(1.5, 2.0))
    assert cutter.cut(2.0)[0].track == 1, "a move in the future does not end the segment yet"


@pytest.mark.parametrize(
    "measurement",
    [
        Odometry("r2", 0, 1, 0, 0), Rssi("r1", "r2", 0, -50), Range("r2", "r1", 0, 1), Bearing("r2", "r1", 0, 1),
        Range("r1", "r2", 0, 1, None, 2**63), RelativePose(WORLD, "r1", 0, 0, 0, 0, (1, 0, 0, 1, 0, 1), prior=True),
    ],
)  # fmt: skip
def test_another_robots_measurement_is_refused(measurement: Measurement) -> None:
    with pytest.raises(MeasurementError):
        bundler().add(measurement)


def test_large_batches_are_split_without_loss() -> None:
    cutter = bundler()
    rows: list[Measurement] = [step(0.001 * k, 0.001 * (k + 1)) for k in range(3000)]
    rows += [Range("r1", "r2", 0.02 * (k + 1), 1.0 + k / 7, 0.1) for k in range(2000)]
    for row in rows:
        cutter.add(row)
    cutter.add_clock_samples([ClockReading("r1", 9, "r2", 5, 1.0, 1.1)])
    parts = cutter.cut(50.0)
    assert len(parts) > 10
    assert [b.sequence for b in parts] == list(range(len(parts)))
    assert all(len(seal(b, KEYS["r1"]).data) <= LIMITS.bundle for b in parts)
    back = [m for b in parts for m in open_sealed(seal(b, KEYS["r1"]).data, ROSTER).bundle.measurements]
    assert sorted(map(known_at, back)) == sorted(map(known_at, rows))
    assert set(back) == {replace(m, epoch=segment_epoch(9, 0)) if isinstance(m, Odometry) else m for m in rows}
    assert sum(len(b.clocks) for b in parts) == 1
    assert not cutter.dropped


def test_the_fastest_clock_sample_is_published_at_a_limited_rate() -> None:
    cutter, samples = bundler(), []
    for k in range(1, 41):
        now = 0.5 * k
        cutter.add_clock_samples(ClockReading("r1", 9, "r2", 5, now - delay, now) for delay in (0.3, 0.1, 0.2))
        samples += [c for b in cutter.cut(now) for c in b.clocks]
    assert all(c.received - c.sent == pytest.approx(0.1) for c in samples)
    assert len(samples) == pytest.approx(20 / CLOCK_SAMPLE_INTERVAL_S, abs=1)


def test_clock_samples_of_many_peers_take_turns() -> None:
    cutter, samples = bundler(), []
    peers = [f"r{k}" for k in range(2, 202)]
    for k in range(8):
        now = 0.5 * k
        cutter.add_clock_samples(ClockReading("r1", 9, peer, 5, now, now + 0.001) for peer in peers)
        (bundle,) = cutter.cut(now)
        assert len(bundle.clocks) == MOST_CLOCK_SAMPLES
        samples += [c.peer for c in bundle.clocks]
    assert set(samples) == set(peers)


def composed(rows: list) -> np.ndarray:
    total = np.zeros(3)
    for row in rows:
        twist = isinstance(row, Odometry)
        dt = row.end - row.start
        total = se2.compose(total, se2.exp([row.v * dt, 0, row.omega * dt]) if twist else [row.dx, row.dy, row.dtheta])
    return total


def test_composed_odometry_is_the_same_motion() -> None:
    rows = [step(0.1 * k, 0.1 * (k + 1), 0.2 + 0.1 * k, 0.5 - 0.1 * k) for k in range(10)]
    few = merge_rows(rows, 0.5)
    assert [(m.start, m.end) for m in few] == [(0.0, rows[4].end), (rows[5].start, rows[9].end)]
    assert all(isinstance(m, Displacement) and m.covariance is None for m in few)
    assert np.allclose(composed(few), composed(rows), atol=1e-12)
    assert merge_rows(rows, 0.0) == rows
    assert merge_rows(rows, 0.1 - 1e-9) == rows, "no row is shorter than the limit"


def test_composed_covariances_match_monte_carlo_samples() -> None:
    noise = (1e-4, 2e-5, 1e-5, 2e-4, -1e-5, 3e-4)
    rows = [Displacement("r1", 0.1 * k, 0.1 * (k + 1), 0.3, 0.1, 0.4, noise) for k in range(5)]
    (one,) = merge_rows(rows, 0.5)
    rng = np.random.default_rng(1)
    xx, xy, xt, yy, yt, tt = noise
    samples = rng.multivariate_normal(np.zeros(3), [[xx, xy, xt], [xy, yy, yt], [xt, yt, tt]], (200_000, 5))
    total = np.zeros((200_000, 3))
    for k in range(5):
        total = se2.compose(total, np.array([0.3, 0.1, 0.4]) + samples[:, k])
    error = total - np.array([one.dx, one.dy, one.dtheta])
    error[:, 2] = se2.wrap(error[:, 2])
    sample = np.cov(error.T)[np.triu_indices(3)]
    assert np.allclose(one.covariance, sample, rtol=0.05, atol=1e-5)


def test_only_contiguous_rows_of_one_kind_are_composed() -> None:
    stated = Displacement("r1", 0.1, 0.2, 0.1, 0, 0, COVARIANCE)
    rows = [step(0.0, 0.1), stated, step(0.2, 0.3), step(0.35, 0.4), replace(step(0.4, 0.45), epoch=1)]
    assert merge_rows(rows, 0.5) == rows


def test_composed_turns_are_not_wrapped() -> None:
    (one,) = merge_rows([step(0.0, 0.1, 0.1, 20.0), step(0.1, 0.2, 0.1, 20.0)], 0.5)
    assert isinstance(one, Displacement)
    assert one.dtheta == pytest.approx(4.0)
    assert one.dtheta > pi


def test_composed_odometry_gives_the_same_trajectory() -> None:
    result = []
    for substep in (0.0, 0.5):
        cutter, history = bundler(substep=substep), MeasurementStore(Configuration())
        for k in range(50):
            cutter.add(step(0.1 * k, 0.1 * (k + 1), 0.5, 0.3))
        for k in range(1, 12):
            for bundle in cutter.cut(0.5 * k + 1e-9):
                for measurement in bundle.measurements:
                    history.add(measurement)
        history.accept(6.0, checkpoint_due=True)
        (segment,) = history.view.segments
        result.append([segment.core.locate(stamp) for stamp in np.arange(0.01, 5.0, 0.01)])
        assert len(history.trajectories["r1"].core.spans) == (50 if substep == 0.0 else 10)
    for (frame, pose), (other, same) in zip(*result, strict=True):
        assert frame == other
        assert np.allclose(pose, same, atol=1e-9)


@pytest.mark.parametrize(
    "row", [step(0.49, 0.53), Displacement("r1", 0.49, 0.53, 0.02, 0.01, 0.3, (4e-4, 0.0, 0.0, 4e-4, 0.0, 4e-4))]
)
def test_fast_odometry_is_split_at_the_end_of_a_period(row: Odometry | Displacement) -> None:
    packer = bundler(substep=0.1)
    packer.add(row)
    (first,), (second,) = (packer.cut(now)[0].odometry for now in (0.5, 1.0))
    assert (first.start, first.end, second.start, second.end) == (0.49, 0.5, 0.5, 0.53)
    assert se2.compose(motion_of(first), motion_of(second)) == pytest.approx(motion_of(row), abs=1e-12)
    assert motion_of(first)[2] == pytest.approx(motion_of(row)[2] / 4)
    if isinstance(row, Displacement):
        assert (first.covariance[0], second.covariance[0]) == pytest.approx((1e-4, 3e-4))


@pytest.mark.parametrize(
    ("row", "substep"),
    [
        (step(0.49, 0.51), 0.0),
        (step(0.4, 0.6), 0.1),
        (step(0.5 - 1e-7, 0.52), 0.1),
        (Displacement("r1", 0.49, 0.51, 0.01, 0.0, 0.0, (1e-12, 0.0, 0.0, 1e-12, 0.0, 1e-12)), 0.1),
    ],
    ids=["no substep", "slow odometry", "tiny part", "tiny covariance"],
)
def test_other_odometry_waits_whole_for_the_next_bundle(row: Odometry | Displacement, substep: float) -> None:
    packer = bundler(substep=substep)
    packer.add(row)
    assert packer.cut(0.5) == ()
    assert packer.cut(1.0)[0].odometry == (replace(row, epoch=segment_epoch(9, 0)),)
