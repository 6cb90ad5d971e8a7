"""The accuracy, consistency and determinism of the baselines on simulated teams."""

from collections.abc import Mapping
from dataclasses import replace
from functools import cache

import numpy as np
import pytest

from dgorl import Configuration
from dgorl.configuration import merge
from dgorl.errors import DgorlError, LogError
from dgorl.estimate import Status
from dgorl.logs.log import Log
from dgorl.measurements import Displacement, Range, RelativePose, known_at
from dgorl.replay import replay
from dgorl.research.comparison.baselines.estimators import choose_estimator, make
from dgorl.research.comparison.baselines.unknown import REASON
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from dgorl.tools.evaluation.metrics import figures, position_nees
from dgorl.tools.evaluation.records import Records, collect
from tests.support.sweeps import slow

pytestmark = pytest.mark.long

FILTERS = ("dead-reckoning", "naive", "ci", "split-ci", "trn")
SEED = 20_000


@cache
def team(seed: int = SEED, **changes: object) -> Log:
    return simulate(replace(Scenario(robots=4, area=30.0, steps=50, terrain=True, seed=seed), **changes))  # type: ignore[arg-type]


def configuration(log: Log) -> Configuration:
    return merge(Configuration(), log.configuration, "test")


def run(name: str, log: Log, initial: str = "known") -> Records:
    return collect(replay(log, configuration(log), initial=initial, estimator=choose_estimator(name)), log.truth)


@cache
def dgorl_with_unknown_initial_poses() -> tuple[Log, Records]:
    log = team(sensors=("range", "bearing"))
    return log, run("dgorl", log, "unknown")


def rmse(records: Records) -> float:
    value = figures(records.between_robots())["all_ticks_position_rmse_m"]
    assert isinstance(value, float)
    return value


@pytest.mark.slow
def test_measurements_and_terrain_reduce_the_error() -> None:
    """Fusing ranges beats dead reckoning, and adding an altimeter beats fusion."""
    squares: Mapping[str, list[float]] = {name: [] for name in FILTERS}
    for seed in range(SEED, SEED + 2):
        log = team(seed, sensors=("range",))
        for name, values in squares.items():
            values.append(rmse(run(name, log)) ** 2)
    pooled = {name: float(np.sqrt(np.mean(values))) for name, values in squares.items()}
    assert pooled["naive"] < 0.8 * pooled["dead-reckoning"]
    assert pooled["split-ci"] < pooled["dead-reckoning"]
    assert pooled["split-ci"] <= pooled["ci"] * 1.02
    assert pooled["trn"] < pooled["split-ci"]


@pytest.mark.parametrize("name", ["split-ci", *slow("ci", "trn")])
def test_covariance_intersection_is_not_overconfident(name: str) -> None:
    inside = [position_nees(r) < 5.99 for r in run(name, team()).between_robots()]
    assert np.mean(inside) > 0.95


def test_dead_reckoning_integrates_odometry_from_the_initial_pose() -> None:
    """Dead reckoning equals the composition of the reported steps."""
    log = team(motion="straight")
    records = run("dead-reckoning", log)
    record = records.pairs["r1", "r2"]
    poses = {}
    for robot in ("r1", "r2"):
        x, y, heading = log.starts[robot].pose
        distance = sum(m.dx for m in log.measurements if isinstance(m, Displacement) and m.robot == robot)
        poses[robot] = np.array([x + distance * np.cos(heading), y + distance * np.sin(heading), heading])
    c, s = np.cos(poses["r1"][2]), np.sin(poses["r1"][2])
    expected = np.array([[c, s], [-s, c]]) @ (poses["r2"] - poses["r1"])[:2]
    np.testing.assert_allclose(record.pose[-1, :2], expected, atol=1e-6)


@pytest.mark.parametrize("name", FILTERS)
def test_baselines_are_deterministic(name: str) -> None:
    first, second = (run(name, team(steps=10)) for _ in range(2))
    for pair, record in first.pairs.items():
        np.testing.assert_array_equal(record.pose, second.pairs[pair].pose)
        np.testing.assert_array_equal(record.covariance, second.pairs[pair].covariance)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["dead-reckoning", "split-ci"])
def test_baselines_start_from_the_first_tracked_poses(name: str) -> None:
    log, dgorl_records = dgorl_with_unknown_initial_poses()
    baseline_records = run(name, log, "unknown")
    tracked = np.all([dgorl_records.pairs["r1", peer].having(Status.TRACKED) for peer in ("r2", "r3", "r4")], axis=0)
    first = int(np.argmax(tracked))
    assert tracked[first]
    assert 0 < first < len(tracked) - 5
    assert "world" not in baseline_records.of("r1")
    assert ("r1", "world") not in baseline_records.pairs
    for peer in ("r2", "r3", "r4"):
        record = baseline_records.pairs["r1", peer]
        assert set(record.reason[:first]) == {REASON}
        assert record.having(Status.ISOLATED)[:first].all()
        np.testing.assert_allclose(record.pose[first], dgorl_records.pairs["r1", peer].pose[first], atol=1e-6)
        assert np.isfinite(record.pose[first:]).all()


def test_initial_covariances_are_taken_from_dgorl() -> None:
    """The only addition is the 1 mm prior that fixes the frame."""
    log, dgorl_records = dgorl_with_unknown_initial_poses()
    baseline_records = run("dead-reckoning", log, "unknown")
    record, start = baseline_records.pairs["r1", "r3"], dgorl_records.pairs["r1", "r3"]
    first = int(np.argmax(np.isfinite(record.pose[:, 0])))
    np.testing.assert_allclose(record.covariance[first], start.covariance[first], rtol=0.02, atol=1e-3)


def test_measurements_between_updates_use_their_own_timestamp() -> None:
    """Update periods of 0.5 s and 2 s give the same poses at common times."""
    log = team(sensors=("range",), steps=24)
    fine = configuration(log)
    coarse = replace(fine, period=2.0)
    a = collect(replay(log, fine, estimator=choose_estimator("split-ci")), log.truth).pairs["r1", "r2"]
    b = collect(replay(log, coarse, estimator=choose_estimator("split-ci")), log.truth).pairs["r1", "r2"]
    common = np.isin(a.t, b.t)
    assert common.sum() == len(b.t) == 6
    np.testing.assert_allclose(a.pose[common], b.pose, atol=1e-9)


def test_a_late_measurement_is_used() -> None:
    """A measurement that arrives two keyframes late still corrects the estimate."""
    log = team(sensors=("range",), steps=24)
    last = max(m.stamp for m in log.measurements if isinstance(m, Range))
    kept = [m for m in log.measurements if not isinstance(m, Range) or m.stamp == last - 1.0]
    poses = {}
    for late in (False, True, None):
        estimator = make("naive", log, configuration(log))
        waiting = sorted(kept, key=lambda m: known_at(m) + bool(late) * isinstance(m, Range))
        for start in log.starts:
            x, y, theta = log.starts[start].pose
            p = (0.04, 0.0, 0.0, 0.04, 0.0, 0.01)
            estimator.add(RelativePose("world", start, 0.0, x, y, theta, p, prior=True))
        for k in range(1, 25):
            while waiting and known_at(waiting[0]) + bool(late) * isinstance(waiting[0], Range) <= 0.5 * k:
                measurement = waiting.pop(0)
                if late is not None or not isinstance(measurement, Range):
                    estimator.add(measurement)
            state = estimator.update(0.5 * k)
        pose = estimator.view("r1", state, 12.0)["r2"].pose
        assert pose is not None
        poses[late] = pose
    np.testing.assert_allclose(poses[True], poses[False], atol=0.25 * np.abs(poses[None] - poses[False]).max())


def test_missing_inputs_are_explained() -> None:
    log = team(steps=4)
    settings = configuration(log)
    with pytest.raises(LogError, match=r"trn needs an elevation map, terrain\.npz"):
        make("trn", replace(log, terrain=None), settings)
    with pytest.raises(LogError, match=r"trn needs altitudes, altitude\.csv"):
        make("trn", replace(log, altitudes=()), settings)
    with pytest.raises(DgorlError, match="trn needs `--initial known`"):
        make("trn", log, settings, initial="unknown")
    with pytest.raises(DgorlError, match="no initial pose for r1"):
        replay(replace(log, starts={}), settings, estimator=choose_estimator("ci"))
    with pytest.raises(DgorlError, match="no estimator is called `splitci`; did you mean `split-ci`"):
        make("splitci", log, settings)


def test_dgorl_does_not_use_the_terrain() -> None:
    log = team(steps=20)
    no_terrain = replace(log, terrain=None, altitudes=())
    with_terrain, without = run("dgorl", log), run("dgorl", no_terrain)
    for pair, record in with_terrain.pairs.items():
        np.testing.assert_array_equal(record.pose, without.pairs[pair].pose)
