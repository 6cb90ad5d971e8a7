"""The store's gyro fusion equals one pass in time order, however the data arrives."""

from math import inf, sin

import numpy as np
from hypothesis import given
from hypothesis import strategies as st

from dgorl.estimator.sensors.gyro import GyroFusion
from dgorl.estimator.store.gyro import GyroRecord
from dgorl.measurements import Movement, Odometry, YawRate
from dgorl.sensing.gyro_check import Context

COUNT = 80
TURN_RATES = [0.0 if k < 25 else sin(k / 7) for k in range(COUNT)]
STEPS = [Odometry("r1", k / 10, (k + 1) / 10, abs(omega), omega) for k, omega in enumerate(TURN_RATES)]
SAMPLES = [YawRate("r1", k / 10, omega + 0.01 + 1e-3 * sin(5 * k)) for k, omega in enumerate(TURN_RATES)]


def fuse_in_order() -> tuple[list[Movement], GyroFusion]:
    fusion = GyroFusion()
    fusion.extend(SAMPLES)
    return list(fusion.fuse_all(STEPS)), fusion


def deliver(record: GyroRecord, fused: list[Movement], steps: list[Odometry], samples: list[YawRate]) -> None:
    """Add measurements to a record, and apply its revision to ``fused`` as a trajectory does."""
    record.add(steps, samples)
    since, revised = record.revise(inf)
    fused[:] = sorted([*(step for step in fused if step.end <= since), *revised], key=lambda step: step.start)


@given(st.integers(0, 2**32 - 1), st.integers(1, 30))
def test_the_order_of_arrival_has_no_effect(seed: int, batches: int) -> None:
    rng = np.random.default_rng(seed)
    record, fused = GyroRecord(Context()), list[Movement]()
    parts = (np.array_split(rng.permutation(COUNT), batches) for _ in range(2))
    for steps, samples in zip(*parts, strict=True):
        deliver(record, fused, [STEPS[k] for k in steps], [SAMPLES[k] for k in samples])
    expected, fusion = fuse_in_order()
    assert (fused, record.state) == (expected, fusion.state)


@given(st.integers(0, COUNT - 1), st.integers(0, COUNT - 1))
def test_forgetting_and_rewinding_leave_the_state_exact(one: int, other: int) -> None:
    forgotten, kept = sorted((one, other))
    record, fused = GyroRecord(Context()), list[Movement]()
    deliver(record, fused, STEPS, SAMPLES)
    record.forget(forgotten / 10)
    record.rewind(kept / 10)
    del fused[kept:]
    deliver(record, fused, STEPS[kept:], SAMPLES[kept + 1 :])
    expected, fusion = fuse_in_order()
    assert (fused, record.state) == (expected, fusion.state)
