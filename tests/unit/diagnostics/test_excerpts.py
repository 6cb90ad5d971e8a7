"""An excerpt of a log takes the bias of a gyro from a real standstill."""

import numpy as np
import pytest

from dgorl import Configuration, Odometry, Range, YawRate
from dgorl.measurements import Measurement
from dgorl.tools.diagnostics.repairs.excerpts import Window
from dgorl.tools.diagnostics.repairs.streams import Change, Streams

BIAS = 0.005


def test_a_momentary_stop_is_not_taken_for_a_standstill() -> None:
    noise = np.random.default_rng(0)
    rows = list[Measurement]()
    for k in range(1200):
        is_parked = k < 50 or k == 300
        is_rocking = k == 300
        rows.append(Odometry("r1", k / 10, (k + 1) / 10, 0.0 if is_parked else 0.5, 0.0))
        rows.append(YawRate("r1", k / 10, BIAS + (0.02 if is_rocking else 0.0) + noise.normal(0.0, 1e-4)))
    ranges = [Range("r1", "r2", float(t), 5.0 + t / 10) for t in range(60, 120)]
    window = Window(Streams([*rows, *ranges], Configuration(), []), frozenset({"r1", "r2"}), ranges)
    turn_rates = [m.omega for m in window.cut(Change()).others if isinstance(m, Odometry)]
    assert np.mean(turn_rates) == pytest.approx(0.0, abs=BIAS / 10)
