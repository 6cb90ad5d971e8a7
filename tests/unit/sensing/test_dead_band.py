"""A gyro's exact zero says only that the turn is slow."""

import numpy as np
import pytest

from dgorl import Odometry, YawRate
from dgorl.estimator.sensors.gyro import GyroFusion
from dgorl.sensing.dead_band import DeadBand


def observed(rates) -> DeadBand:
    return DeadBand().extended([(0.05 * k, float(rate)) for k, rate in enumerate(rates)])


@pytest.mark.parametrize("resolution", [1e-5, 1e-3])
@pytest.mark.parametrize("dead_band", [0.0, 0.03])
def test_a_dead_band_of_a_gyro_is_named(dead_band: float, resolution: float) -> None:
    rates = resolution * np.round(0.2 * np.sin(0.01 * np.arange(2000)) ** 3 / resolution)
    rates[np.abs(rates) < dead_band] = 0.0
    found = observed(rates)
    assert found.is_shown == bool(dead_band)
    assert ("reports no rate between 0 and 0.03," in found.fault("r2").what) == bool(dead_band)


@pytest.mark.parametrize("rates", [[0.0], [0.0, 0.05], [0.01 * k for k in range(40)]])
def test_an_ideal_or_coarse_gyro_has_no_dead_band(rates: list[float]) -> None:
    assert not observed(np.repeat(rates, 10)).is_shown


@pytest.mark.parametrize("weaving_s", [0, 10], ids=["from the start", "after turns"])
@pytest.mark.parametrize("rate", [0.015, 0.028], ids=["inside", "at the edge"])
def test_the_wheels_give_a_bend_that_the_gyro_hides(weaving_s: int, rate: float) -> None:
    random, fusion, error = np.random.default_rng(0), GyroFusion(), 0.0
    for k in range(700):
        omega = 0.4 * np.sin(0.1 * k) if k < 10 * weaving_s else rate
        measured = omega + random.normal(0.0, 0.002)
        fusion.add(YawRate("r1", k / 10, measured if abs(measured) >= 0.03 else 0.0))
        fused = fusion.fuse(Odometry("r1", k / 10, (k + 1) / 10, 0.5, omega))
        error += (fused.omega / 10 if isinstance(fused, Odometry) else fused.dtheta) - omega / 10
    assert abs(error) < 0.1  # The gyro misses about 1 rad.
