"""Calibration recovers the known sensor parameters of simulated logs."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Odometry, Scenario, simulate
from dgorl.configuration import Motion
from dgorl.errors import LogError
from dgorl.measurements import Bearing, Range, Rssi
from dgorl.sensing.kinds import BY_NAME
from dgorl.simulation.links import range_bias
from dgorl.tools.calibration.blocked_links import find_blocked
from dgorl.tools.calibration.comparison import compare
from dgorl.tools.calibration.recording import fit_recording
from dgorl.tools.calibration.sensors import fit_ranges, fit_rssi
from dgorl.tools.calibration.settings import settings
from tests.support.drives import ODOMETRY_MODEL, odometry_log
from tests.support.teams import simulated

pytestmark = pytest.mark.long


def coverage(truth, fits):
    """Return, for each setting, how often its interval contained the true value."""
    return {name: np.mean([fit[name].low <= value <= fit[name].high for fit in fits]) for name, value in truth.items()}


@pytest.mark.slow
def test_odometry_intervals_contain_the_true_values():
    fits = [fit_recording(odometry_log(seed, seconds=300.0))[0].values for seed in range(12)]
    truth = {name: getattr(ODOMETRY_MODEL, name) for name in fits[0]}
    coverages = coverage(truth, fits)
    assert min(coverages.values()) >= 0.75
    assert np.mean(list(coverages.values())) >= 0.9
    for name, (value, within) in {
        "linear_scale": (0.95, 0.005),
        "angular_scale": (1.04, 0.01),
        "lag": (0.2, 0.01),
    }.items():
        assert np.median([fit[name].value for fit in fits]) == pytest.approx(value, abs=within)


@pytest.mark.slow
def test_sensor_intervals_contain_the_true_values():
    truth = {
        "radio": {"rssi_at_1m_dbm": -40.0, "path_loss_exponent": 2.5, "sigma_db": 3.0},
        "ranging": {"scale": 0.95, "offset": -0.2, "sigma": 0.1},
        "bearings": {"offset": 0.0, "sigma": 0.05},
    }
    result = {section: [] for section in truth}
    for seed in range(10):
        log = simulated(
            steps=300, seed=seed, sensors=("range", "rssi", "bearing"), path_loss_exponent=2.5, shadowing_db=3.0
        )
        raw = (replace(m, range=(m.range + 0.2) / 0.95) if isinstance(m, Range) else m for m in log.measurements)
        for fit in fit_recording(replace(log, measurements=tuple(raw))):
            if fit.section in truth:
                result[fit.section].append(fit.values)
    coverages = [share for section in truth for share in coverage(truth[section], result[section]).values()]
    assert min(coverages) >= 0.75
    assert np.mean(coverages) >= 0.9


@pytest.mark.slow
def test_sigma_excludes_the_offsets_of_pairs_and_observers():
    log = simulated(robots=4, steps=400, sensors=("range", "bearing"))
    bias = {"r1r2": 0.0, "r1r3": 1.0, "r1r4": 0.5, "r2r3": 0.9, "r2r4": 0.1, "r3r4": 0.4}
    bearing_offsets = {"r1": -0.3, "r2": 0.2, "r3": 0.0, "r4": 0.1}

    def with_offset(m):
        if isinstance(m, Range):
            return replace(m, range=m.range + bias["".join(sorted((m.robot, m.peer)))])
        return replace(m, bearing=m.bearing + bearing_offsets[m.observer]) if isinstance(m, Bearing) else m

    fits = fit_recording(replace(log, measurements=tuple(map(with_offset, log.measurements))))
    result = settings(fits)
    assert result["ranging"]["sigma"] == pytest.approx(0.1, rel=0.2)
    assert result["ranging"]["scale"] == pytest.approx(1.0, abs=0.01)
    assert result["bearings"]["sigma"] == pytest.approx(0.05, rel=0.2)
    notes = {fit.section: " ".join(fit.notes) for fit in fits}
    assert "pairs differ by up to 1 m" in notes["ranging"]
    assert "observers differ by up to 29 °" in notes["bearings"]


@pytest.mark.slow
def test_nlos_measurements_do_not_bias_the_fit():
    log = simulated(robots=4, steps=400, sensors=("range", "rssi"), nlos=0.25)
    result = settings(fit_recording(log))
    assert result["ranging"]["scale"] == pytest.approx(1.0, abs=0.01)
    assert result["ranging"]["sigma"] < 0.2
    assert result["ranging"]["kernel"] == "cauchy"
    assert result["radio"]["path_loss_exponent"] == pytest.approx(3.0, abs=0.4)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("scenario", "is_one_way", "reciprocity"),
    [
        ({}, False, 0.0),
        ({}, True, None),
        ({"motion": "static"}, False, None),
        ({"reciprocity": 0.8}, False, None),
        ({"shadowing_correlation": 5.0}, False, None),
    ],
)
def test_reciprocity_is_written_only_if_the_log_shows_independent_rssi(scenario, is_one_way, reciprocity):
    log = simulated(robots=4, steps=300, sensors=("rssi",), shadowing_db=3.0, **scenario)
    kept = (m for m in log.measurements if isinstance(m, Rssi) and (not is_one_way or m.transmitter < m.receiver))
    radio = settings([fit_rssi(compare(replace(log, measurements=tuple(kept)), BY_NAME["rssi"]))])["radio"]
    assert radio.get("reciprocity") == reciprocity
    assert radio["sigma_db"] == pytest.approx(3.0, rel=0.2)


@pytest.mark.slow
def test_the_range_fit_accounts_for_antenna_heights():
    log = simulated(steps=300, sensors=("range",))

    def slanted(m):
        return (
            replace(m, range=float(np.hypot(m.range, 6.0))) if isinstance(m, Range) and "r1" in (m.robot, m.peer) else m
        )

    high = replace(
        log, configuration={"antennas": {"r1": [0.0, 0.0, 6.0]}}, measurements=tuple(map(slanted, log.measurements))
    )
    assert settings(fit_recording(high))["ranging"]["scale"] == pytest.approx(1.0, abs=0.01)


def test_a_stationary_team_gives_no_odometry_fit():
    log = simulated(steps=200, sensors=("range",), motion="static")
    motion, ranging = fit_recording(log)
    assert not motion.values
    assert motion.notes == ("Odometry was not fitted. That needs 7 min of driving, summed over all robots.",)
    assert list(settings((motion, ranging))) == ["ranging"]


def test_a_short_log_gives_scales_but_no_noise():
    motion = fit_recording(odometry_log(0, seconds=60.0))[0]
    assert motion.values["linear_scale"].value == pytest.approx(0.95, abs=0.03)
    assert "forward_per_metre" not in motion.values
    assert motion.notes[0].startswith("The odometry noise was not fitted. That needs 7 min")


@pytest.mark.slow
def test_odometry_lag_is_estimated():
    exact = replace(Motion(), heading_per_radian=0.01, heading_per_metre=0.01, forward_per_metre=0.01)
    result = fit_recording(odometry_log(0, seconds=300.0, motion=exact))[0].values
    assert result["lag"].value < 0.01


def test_a_log_with_too_little_data_is_refused():
    with pytest.raises(LogError, match="too little data to fit"):
        fit_recording(simulated(steps=5, sensors=("range",)))


WAREHOUSE = Scenario(route="warehouse", robots=4, area=20.0, steps=480, period=0.25, speed=0.75, sensors=("range",))


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, 2, 3])
@pytest.mark.parametrize(
    "blocking", [{"racks": 0.35}, {"nlos": 0.5, "nlos_burst": 3.0, "nlos_excess": 0.9}], ids=["racks", "bursts"]
)
def test_ranges_are_fitted_although_half_of_them_are_blocked(blocking, seed):
    scenario = replace(WAREHOUSE, seed=seed, range_bias=0.07, **blocking)
    ranges = compare(simulate(scenario), BY_NAME["range"])
    result = settings(fit_ranges(ranges))
    assert result["ranging"]["scale"] == pytest.approx(1.0, abs=0.005)
    assert result["ranging"]["sigma"] + 10 * result["ranging"].get("sigma_per_metre", 0) == pytest.approx(0.1, rel=0.25)
    for a, b in ranges.names:
        correction = result["ranging"]["offset"] + sum(result["devices"][name]["range_offset"] for name in (a, b))
        assert correction == pytest.approx(-range_bias(scenario, a, b), abs=0.05)


@pytest.mark.parametrize("noise", ["white", "growing", "heavy-tailed", "correlated"])
def test_symmetric_noise_is_not_taken_for_blocked_links(noise):
    ranges, random = compare(simulate(WAREHOUSE), BY_NAME["range"]), np.random.default_rng(0)
    white = random.normal(size=len(ranges.stamp))
    errors = {
        "white": white,
        "growing": white * ranges.distance / 5,
        "heavy-tailed": random.standard_t(2, len(white)),
        "correlated": white[(ranges.stamp // 2).astype(int) * len(ranges.names) + ranges.link],
    }
    assert not find_blocked(replace(ranges, measured=ranges.distance + 0.1 * errors[noise])).any()


@pytest.mark.slow
def test_robots_that_differ_get_their_own_scales_which_do_not_count_as_noise():
    log, factors = simulate(replace(WAREHOUSE, odometry_noise=0.3)), {"r1": 0.9, "r2": 1.0, "r3": 1.1, "r4": 1.0}
    worn = (replace(m, v=m.v / factors[m.robot]) if isinstance(m, Odometry) else m for m in log.measurements)
    result = settings(fit_recording(replace(log, measurements=tuple(worn))))
    assert {name: each["linear_scale"] for name, each in result["devices"].items()} == pytest.approx(factors, abs=0.015)
    assert result["motion"]["forward_per_metre"] == pytest.approx(0.3 * 0.015, rel=0.4)
    assert result["motion"]["lateral_per_metre"] == 0.01, "a log without sideways slip does not rule it out"
