"""Undeclared sensor errors are calibrated online, or are covered by the covariance."""

from dataclasses import replace
from itertools import combinations
from pathlib import Path

import numpy as np
import pytest

from dgorl import Configuration, Odometry, Range, Scenario, _core, se2, simulate
from dgorl.estimator.optimization.graph.component import single_component
from dgorl.estimator.optimization.graph.window import assemble
from dgorl.estimator.sensors.models import Sensors
from dgorl.estimator.store.store import MeasurementStore
from dgorl.logs.log import Log, in_order
from dgorl.replay import replay
from dgorl.tools.calibration.learned import fit_estimated
from dgorl.tools.evaluation.metrics import figures
from dgorl.tools.evaluation.records import Records, collect
from tests.support.sweeps import slow

pytestmark = pytest.mark.long

STEP = 0.1
BEACONS = {"a": (-6.0, -6.0), "b": (12.0, -5.0), "c": (3.0, 12.0)}
COMMANDED = {"odometry": {"default": "commanded"}}


def team(
    *,
    lag=0.0,
    lever_arm=0.0,
    lever_arm_left=0.0,
    stop=np.inf,
    yaw_rate_bias=0.0,
    range_scale=1.0,
    speed_amplitude=0.3,
    beacons=None,
    seconds=90,
) -> Log:
    """Return a log of four robots on winding loops with the given sensor errors.

    ``speed_amplitude`` is the amplitude of their speed changes [m/s], and ``stop`` is the time [s] at which they stop.
    """
    rng, t = np.random.default_rng(5), np.arange(round(seconds / STEP) + 1) * STEP
    measurements, truth, antennas = [], {}, dict(beacons or {})
    for k, name in enumerate(("r1", "r2", "r3", "r4")):
        twists = np.column_stack(
            [0.5 + speed_amplitude * np.sin(t / 2 + k), 0 * t, 0.15 + 0.6 * np.sin(t / (1.5 + k / 3))]
        )[:-1]
        twists[t[:-1] > stop] = 0.0
        poses = _core.chain([6.0 * (k % 2), 6.0 * (k // 2), k], se2.exp(twists * STEP))
        truth[name], antennas[name] = np.column_stack([t, poses]), se2.transform(poses, [lever_arm, lever_arm_left])
        reported = twists[:, ::2] + rng.normal(
            (0.0, yaw_rate_bias), np.where(twists[:, :1], 0.04, 0.002), (len(twists), 2)
        )
        measurements += [
            Odometry(name, *row) for row in np.column_stack([t[:-1] - lag, t[1:] - lag, reported]).tolist()
        ]
    for a, b in (pair for pair in combinations(antennas, 2) if pair[1] in truth):
        result = np.hypot(*(antennas[a] - antennas[b]).T) / range_scale + rng.normal(0.0, 0.1, len(t))
        measurements += [Range(b, a, stamp, abs(r), 0.1) for stamp, r in np.column_stack([t, result])[::3].tolist()]
    return Log(Path("faults"), tuple(truth), in_order(measurements), truth)


def assert_located_consistently(log: Log, min_coverage: float = 0.88, **settings) -> Records:
    records = collect(replay(log, Configuration(period=2.0, **settings), initial="unknown"), log.truth)
    result = figures([record for record in records.between_robots() if record.peer in log.truth])
    assert result["tracked_fraction"] > 0.5
    assert result["coverage_95"] > min_coverage
    return records


def estimated_value(records: Records, name: str, checkpoints: int = 1) -> float:
    """Return the median of a parameter over all robots and over the last checkpoints."""
    last = records.calibrations[-checkpoints:]
    return float(
        np.median(
            [p.value for calibration in last for p in (*calibration.parameters, *calibration.noise) if p.name == name]
        )
    )


@pytest.mark.parametrize(
    ("name", "value"), [("lag", 0.3), ("lever_arm", 0.2), ("lever_arm_left", -0.25), ("yaw_rate_bias", 0.03)]
)
def test_a_calibration_parameter_is_estimated_online(name: str, value: float) -> None:
    records = assert_located_consistently(team(**{name: value}), **COMMANDED if name == "lag" else {})
    result = estimated_value(records, name)
    if name == "yaw_rate_bias":  # A curvature at 0.5 m/s, or unequal turn scales at 0.39 rad/s, add the same turn.
        result += 0.5 * estimated_value(records, "curvature") - 0.39 * estimated_value(records, "turn_asymmetry")
    if name == "lag":  # Ranges alone cannot tell it from their own delay.
        result += estimated_value(records, "range_delay")
    assert result == pytest.approx(value, rel=0.35)


def test_an_antenna_behind_the_axle_is_not_mistaken_for_a_lag() -> None:
    """At constant speed, both give the same ranges, but headings that differ by 15°."""
    assert_located_consistently(team(lever_arm=-0.2, speed_amplitude=0.0), min_coverage=0.85)


@pytest.mark.slow
@pytest.mark.parametrize(("scale", "seconds"), [(1.04, 90), *slow((1.0, 1500))])
def test_surveyed_beacons_determine_the_range_scale(scale: float, seconds: int) -> None:
    records = assert_located_consistently(team(range_scale=scale, beacons=BEACONS, seconds=seconds), beacons=BEACONS)
    assert estimated_value(records, "range_scale") == pytest.approx(scale, abs=0.01)


@pytest.mark.slow
def test_the_unobservable_scale_of_a_team_does_not_drift() -> None:
    """A larger team with faster wheels and shorter ranges fits as well, so only the priors may move the scale."""
    log = team(seconds=1200)
    records = collect(replay(log, Configuration(period=20.0), initial="unknown", egos=["r1"]), log.truth)
    assert estimated_value(records, "range_scale") == pytest.approx(1.0, abs=0.003)


@pytest.mark.slow
def test_turns_on_the_spot_do_not_shrink_the_turn_scale_of_driving() -> None:
    """The turn of the first steps after a corner is only noise, although the robot has just turned."""
    log = simulate(Scenario(robots=4, route="warehouse", area=20, steps=1800, sensors=("bearing",), seed=1))
    records = collect(replay(log, log.settings({"period": 20.0}), initial="known", egos=["r1"]), log.truth)
    assert estimated_value(records, "turn_scale") == pytest.approx(1.0, abs=0.1)


@pytest.mark.parametrize(("beacons", "times"), [({}, 10), *slow((BEACONS, 5))])
def test_understated_range_noise_does_not_prevent_initialization(beacons, times) -> None:
    """No hypothesis fits the stated noise, so the noise has to be estimated before any robots are merged."""
    log = team(beacons=beacons)
    understated = (replace(m, sigma=0.1 / times) if isinstance(m, Range) else m for m in log.measurements)
    records = assert_located_consistently(replace(log, measurements=tuple(understated)), beacons=beacons)
    assert estimated_value(records, "range_noise") == pytest.approx(times, rel=0.3)


@pytest.mark.slow
def test_covariance_covers_gyro_drift_while_all_robots_are_stationary() -> None:
    assert_located_consistently(team(yaw_rate_bias=0.004, stop=90.0, seconds=190))


def test_low_estimated_odometry_noise_does_not_apply_to_odometry_gaps() -> None:
    store = MeasurementStore(Configuration())
    for start in (0.0, 0.5, 1.7):
        store.add(Odometry("r1", start, start + 0.5, 0.5, 0.1))
    store.accept(3.0, checkpoint_due=True)
    calibrated = store.view.with_sensors(Sensors(odometry_factors={"r1": (0.01, 0.01, 0.01)}))
    component = single_component(store.view.segments[0], 0.0, 3.0)
    assumed, estimated = (
        assemble(each, component, 0.0, 3.0, None).problem.odometry[3][:, 2, 2] for each in (store.view, calibrated)
    )
    assert estimated / assumed == pytest.approx([100.0, 100.0, 1.0, 1.0], rel=0.05)


@pytest.mark.slow
def test_calibrate_fits_the_range_scale_but_not_the_lag_without_ground_truth() -> None:
    log = team(lag=0.3, range_scale=1.04, beacons=BEACONS)
    motion, ranging, *_ = fit_estimated(replace(log, truth={}, configuration={"beacons": BEACONS}))
    assert "lag" not in motion.values  # The ranges may be late instead.
    assert ranging.values["scale"].value == pytest.approx(1.04, abs=0.01)
