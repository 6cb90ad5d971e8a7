"""Teams of drones and ground robots, with slant ranges and measured heights."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Configuration, Displacement, Height, Localizer, Range
from dgorl.estimator.store.heights import HEIGHT_SIGMA, Heights
from dgorl.measurements import START_SIGMA, WORLD, Measurement, RelativePose
from dgorl.replay import replay
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from dgorl.tools.evaluation.records import collect

STATIONARY_COVARIANCE = (1e-6, 0.0, 0.0, 1e-6, 0.0, 1e-6)
STEP_COVARIANCE = (1e-4, 0.0, 0.0, 1e-4, 0.0, 1e-6)
CROSSING = 8.0
"""The time [s] at which a drone, starting 4 m away at a height of 2 to 3 m, passes over a stationary robot."""


def crossing(solver: str = "native", heights: bool = True) -> Localizer:
    """Return the localizer of a ground robot after a drone flew over it, with a 0.5 m prior on the drone's start."""
    localizer = Localizer("ground", Configuration(solver=solver, calibration=False))  # type: ignore[arg-type]
    rng = np.random.default_rng(4)
    measurements: list[Measurement] = []
    xx, yy, tt = (sigma**2 for sigma in START_SIGMA)
    measurements.append(RelativePose(WORLD, "ground", 0.0, 0.0, 0.0, 0.0, (xx, 0.0, 0.0, yy, 0.0, tt), prior=True))
    measurements.append(
        RelativePose(WORLD, "drone", 0.0, -4.4, 0.1, 0.0, (0.25, 0.0, 0.0, 0.04, 0.0, 0.01), prior=True)
    )
    for k in range(round(2 * CROSSING)):
        start, end = k / 2, (k + 1) / 2
        measurements.append(Displacement("ground", start, end, 0.0, 0.0, 0.0, STATIONARY_COVARIANCE))
        measurements.append(Displacement("drone", start, end, 0.25, 0.0, 0.0, STEP_COVARIANCE))
        x, z = -4.0 + 0.25 * (k + 1), 2.0 + end / CROSSING
        measurements.append(Range("ground", "drone", end, float(np.hypot(x, z) + rng.normal(0.0, 0.02)), 0.02))
        if heights:
            measurements.append(Height("drone", end, z + float(rng.normal(0.0, 0.02)), 0.02))
    for measurement in measurements:
        localizer.add(measurement)
    return localizer


@pytest.mark.long
@pytest.mark.parametrize("solver", ["native", "g2o", "gtsam"])
def test_drone_directly_overhead_is_located(solver: str) -> None:
    if solver != "native":
        pytest.importorskip({"g2o": "g2opy", "gtsam": "gtsam"}[solver])
    drone = crossing(solver).update(CROSSING)["drone"]
    assert drone.pose is not None
    assert drone.covariance is not None
    assert abs(drone.pose[0]) < 0.1
    assert abs(drone.pose[1]) < 0.5  # a range from below barely constrains the lateral position
    assert drone.z == pytest.approx(3.0, abs=0.08)
    assert drone.z_sigma == pytest.approx(0.02)
    error = drone.pose[:2]
    assert error @ np.linalg.solve(drone.covariance[:2, :2], error) < 13.8  # 99.9 %


def test_without_heights_a_drone_is_treated_as_a_ground_robot() -> None:
    drone = crossing(heights=False).update(CROSSING)["drone"]
    assert (drone.z, drone.z_sigma) == (None, None)
    assert drone.pose is not None
    assert np.hypot(*drone.pose[:2]) > 0.5  # This is its error, which only has to be clearly visible.


def test_z_is_the_height_of_the_peer_above_the_ego() -> None:
    estimate = Localizer("drone", team=crossing().team).update(CROSSING)
    assert estimate["ground"].z == pytest.approx(-3.0, abs=0.08)
    assert estimate[WORLD].z == estimate["ground"].z


def test_heights_are_interpolated_between_measurements_and_held_afterwards() -> None:
    heights = Heights("d")
    assert heights.add([Height("d", 4.0, 3.0, 0.2), Height("d", 2.0, 1.0)]) < 2.0
    z, variance = heights.at(np.array([0.0, 2.0, 3.0, 4.0, 8.0]), 4.0)
    assert z == pytest.approx([1.0, 1.0, 2.0, 3.0, 3.0])
    sigmas = np.array([HEIGHT_SIGMA, HEIGHT_SIGMA, (HEIGHT_SIGMA + 0.2) / 2, 0.2, 0.2])
    assert variance == pytest.approx(sigmas**2 + 0.3**2 * np.array([2.0, 0.0, 0.5, 0.0, 4.0]))
    assert heights.at(np.array([3.0]), 3.9)[0] == pytest.approx([1.0])  # future measurements are not used
    assert heights.at(np.array([3.0]), 1.0) == (0.0, 0.0)  # on the ground


def test_high_rate_heights_are_subsampled_independently_of_order() -> None:
    many = [Height("d", 1.0 + k / 1000, k / 100) for k in range(1, 901)]
    result = []
    for order in (many, many[::-1], [*many[::2], *many[1::2]]):
        heights = Heights("d")
        for first in range(0, 900, 100):
            heights.add(order[first : first + 100])
        result.append(heights.at(np.linspace(0.0, 3.0, 50), 3.0)[0])
    assert (result[0] == result[1]).all()
    assert (result[0] == result[2]).all()


@pytest.mark.long
def test_team_with_drones_initializes_from_unknown_poses() -> None:
    """The accuracy is similar to that of the same team in the plane with the same range noise."""
    planar = Scenario(robots=4, area=15.0, sensors=("range",), steps=80, seed=3)
    squares = []
    for scenario in (planar, replace(planar, drones=2)):
        log = simulate(scenario)
        records = collect(replay(log, log.settings({"period": 2.0}), initial="unknown"), log.truth).between_robots()
        errors = np.concatenate([(r.pose - r.truth)[r.located, :2] for r in records])
        assert len(errors) > 0.25 * sum(len(r.t) for r in records)  # The initialization can take half of the log.
        squares.append(float((errors**2).sum(axis=1).mean()))
    assert squares[1] < 1.5**2 * squares[0]
