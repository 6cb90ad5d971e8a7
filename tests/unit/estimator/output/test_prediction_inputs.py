"""An update leaves a prediction all that it needs, and does not stop its thread."""

import gc

import numpy as np
import pytest

from dgorl import Configuration, Odometry, Range, _core
from dgorl.configuration import Motion
from dgorl.estimator.store.segments import Trajectory, motion_values
from dgorl.estimator.store.store import MeasurementStore


@pytest.mark.parametrize("period", [0.02, 0.3, 1.7])
@pytest.mark.parametrize("stamp", [0.2, 12.3, 25.0, 29.9, 31.0, 80.0])
def test_the_tail_of_a_segment_predicts_the_same_motion(period, stamp):
    rng, trajectory, model = np.random.default_rng(0), Trajectory("r1", Motion()), motion_values(Motion())
    starts = [t for t in np.arange(0.0, 30.0, period).tolist() if not 24.6 < t < 25.1]
    trajectory.add([Odometry("r1", t, t + period, *rng.uniform(-0.5, 0.5, 2).tolist()) for t in starts])
    whole, calibration = trajectory.at(stamp).core, rng.normal(0.0, 0.05, (1, 13))

    def answers(core, now):
        moved = _core.propagate([core], now, model, np.zeros((1, 3)), np.zeros((3, 3)), calibration)
        return *moved, core.covered_until(now), core.twist(now), core.predicted_sigmas(now, model)

    for now in (stamp + 0.2, stamp + 0.6):
        np.testing.assert_equal(answers(whole.tail(stamp), now), answers(whole, now))


def test_accepting_ranges_makes_few_objects_for_the_garbage_collector():
    """Every hundredth collection or so is a full one, which stops all threads."""
    store, count = MeasurementStore(Configuration()), 2 * gc.get_threshold()[0] // 3
    ranges = [Range(f"a{k % 11}", f"b{k % 7}", k / count, 5.0, 0.1) for k in range(3 * count)]
    store.extend(ranges)
    store.accept(1.0, checkpoint_due=False)
    gc.collect(0)
    before = gc.get_stats()
    store.accept(2.0, checkpoint_due=False)
    assert len(store.last_accepted) == count
    assert gc.get_stats() == before
