"""GTSAM's fixed-lag smoother and DGORL give the same optimum and covariance on the same graph."""

import importlib.util
import sys
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import numpy as np
import pytest

from dgorl import se2
from dgorl.configuration import Configuration, merge
from dgorl.errors import MissingExtraError
from dgorl.estimate import Status
from dgorl.estimator.optimization.linearization import linearizers
from dgorl.estimator.optimization.problem import Loss, Problem, Scalars
from dgorl.localizer import Team, TeamNow
from dgorl.logs.log import Log
from dgorl.measurements import WORLD, Displacement, Measurement, Range, RelativePose, known_at
from dgorl.replay import known_starts
from dgorl.research.comparison.baselines.fixed_lag import FixedLagTeam, SmootherState
from dgorl.research.comparison.baselines.fixed_lag_factors import tangent
from dgorl.se2 import Array
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario

needs_gtsam = pytest.mark.skipif(importlib.util.find_spec("gtsam") is None, reason="gtsam is not installed")

EXACT: Mapping[str, Any] = {"relinearize": 1e-6, "steps": 8}
"""Options that make iSAM2 converge at every update."""
SAME = (5e-3, 1e-4, 2e-3)
"""The largest differences of one optimum. A heading of 1e-4 rad moves a peer at 40 m by 4 mm."""
ANTENNAS = {"default": [0.2, 0.1, 0.3], "r2": [-0.3, 0.1, 0.6]}

State = SmootherState | TeamNow


def simulated_log(seed: int = 10001, **changes: Any) -> Log:
    options: dict[str, Any] = {"robots": 3, "steps": 24, "area": 30.0, "sensors": ("range",), "seed": seed}
    return simulate(Scenario(**(options | changes)))


def configured(log: Log, **changes: Any) -> Configuration:
    # The smoother has no online calibration, and no link model that could leave out a range.
    uncalibrated = {"calibration": False, "ranging": {"link_model": False}}
    return merge(merge(merge(Configuration(), log.configuration, "log"), uncalibrated, "test"), changes, "test")


def feed(team: Team | FixedLagTeam, measurements: list[Measurement]) -> list[tuple[float, State]]:
    """Feed a log to the team, updating it every half second."""
    waiting, states = sorted(measurements, key=known_at), []
    for k in range(int(2 * known_at(waiting[0])), int(2 * known_at(waiting[-1])) + 1):
        while waiting and known_at(waiting[0]) <= k / 2:
            team.add(waiting.pop(0))
        states.append((k / 2, team.update(k / 2)))
    return states


def measurements_of(log: Log) -> list[Measurement]:
    return [*known_starts(log), *log.measurements]


def differences(log: Log, dgorl_team: Team, smoother: FixedLagTeam) -> Array:
    """Return the largest differences in position, heading and relative covariance at the last update."""
    (now, dgorl_state), (_, other) = (
        feed(dgorl_team, measurements_of(log))[-1],
        feed(smoother, measurements_of(log))[-1],
    )
    result = []
    for ego in log.robots:
        a, b = dgorl_team.view(ego, dgorl_state, now), smoother.view(ego, other, now)  # type: ignore[arg-type]
        assert sorted(a) == sorted(b) == sorted({*log.robots, WORLD} - {ego})
        for peer in a:
            p, q = a[peer], b[peer]
            assert p.pose is not None
            assert q.pose is not None
            assert p.covariance is not None
            assert q.covariance is not None
            heading_error = abs(float(se2.wrap(p.pose[2] - q.pose[2])))
            spread = float(np.abs(p.covariance - q.covariance).max() / np.abs(p.covariance).max())
            result.append((float(np.hypot(*(p.pose - q.pose)[:2])), heading_error, spread))
            assert p.status == q.status
    return np.asarray(np.max(result, axis=0))


@needs_gtsam
class TestSameOptimum:
    """With an unlimited window, both estimators solve the same least-squares problem."""

    @pytest.fixture(autouse=True)
    def _without_the_guard(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr("dgorl.estimator.updates._widen", lambda state, _: state)

    @pytest.mark.long
    @pytest.mark.parametrize("incremental", [True, False])
    def test_ranges(self, incremental: bool) -> None:
        log = simulated_log()
        configuration = configured(log, window="all")
        smoother = FixedLagTeam(configuration, incremental=incremental, **EXACT)
        assert np.all(differences(log, Team(configuration), smoother) < SAME)

    @pytest.mark.long
    def test_rssi_callback_factors_match(self) -> None:
        log = simulated_log(sensors=("rssi",))
        configuration = configured(log, window="all")
        smoother = FixedLagTeam(configuration, rssi="callback", **EXACT)
        assert np.all(differences(log, Team(configuration), smoother) < (1e-4, 1e-5, 2e-3))

    def test_native_rssi_factors_match_approximately(self) -> None:
        log = simulated_log(sensors=("rssi",))
        configuration = configured(log, window="all")
        assert np.all(differences(log, Team(configuration), FixedLagTeam(configuration, **EXACT)) < (0.03, 1e-3, 0.01))

    def test_measurements_between_keyframes_and_antenna_offsets_match(self) -> None:
        log = simulated_log(sensors=("range", "bearing"), period=0.3)
        configuration = configured(log, window="all", antennas=ANTENNAS)
        assert np.all(differences(log, Team(configuration), FixedLagTeam(configuration, **EXACT)) < SAME)

    def test_a_kernel_that_gtsam_does_not_have(self) -> None:
        log = simulated_log(sensors=("rssi",), period=0.3)
        configuration = configured(log, window="all", radio={"kernel": "huber_negative"})
        assert np.all(differences(log, Team(configuration), FixedLagTeam(configuration, **EXACT)) < SAME)

    @pytest.mark.long
    @pytest.mark.parametrize("sensors", [("range",), ("rssi",)])
    def test_default_settings_and_a_short_window_match_approximately(self, sensors: tuple[str, ...]) -> None:
        log = simulated_log(sensors=sensors, steps=40)
        configuration = configured(log, window=10, optimize="every_update")
        assert np.all(differences(log, Team(configuration), FixedLagTeam(configuration)) < (0.2, 0.01, 0.05))


@needs_gtsam
def test_the_window_stays_bounded_and_so_does_the_bookkeeping() -> None:
    log = simulated_log(steps=60)
    team = FixedLagTeam(configured(log, window=5))
    feed(team, measurements_of(log))
    chains, existing = team._additions.chains, set(team._smoother.timestamps())
    assert {key for chain in chains.values() for key in chain.keys.values()} == existing
    assert len(existing) <= 3 * 21  # at most two blocks of 5 s, ends included


@needs_gtsam
def test_a_robot_without_odometry_in_the_window_is_isolated() -> None:
    log = simulated_log(steps=40)
    kept = [m for m in measurements_of(log) if not (isinstance(m, Displacement) and m.robot == "r3" and m.end > 3.0)]
    team = FixedLagTeam(configured(log, window=5, status={"age": 100.0}))
    estimates = {now: team.view("r1", state, now)["r3"] for now, state in feed(team, kept) if now}  # type: ignore[arg-type]
    assert estimates[8.0].pose is not None
    assert estimates[20.0].status is Status.ISOLATED
    assert "stopped before the window" in estimates[20.0].reason


@needs_gtsam
def test_the_smoother_is_deterministic() -> None:
    log = simulated_log(sensors=("rssi", "range", "bearing"), steps=40)
    states = []
    for _ in range(2):
        _, state = feed(FixedLagTeam(configured(log, window=10)), measurements_of(log))[-1]
        assert isinstance(state, SmootherState)
        states.append(state)
    assert np.array_equal(states[0].poses, states[1].poses)
    assert np.array_equal(states[0].covariance, states[1].covariance)


@needs_gtsam
def test_a_measurement_added_twice_counts_once() -> None:
    log = simulated_log()
    once, twice = (FixedLagTeam(configured(log)) for _ in range(2))
    _, a = feed(once, measurements_of(log))[-1]
    _, b = feed(twice, measurements_of(log) * 2)[-1]
    assert isinstance(a, SmootherState)
    assert isinstance(b, SmootherState)
    assert np.array_equal(a.poses, b.poses)


@needs_gtsam
def test_a_robot_is_isolated_until_its_initial_pose_arrives() -> None:
    log = simulated_log()
    starts = known_starts(log)
    truth = log.truth["r3"]
    x, y, theta = truth[13, 1:].tolist()
    late = replace(next(s for s in starts if s.robot == "r3"), stamp=6.5, x=x, y=y, theta=theta)
    rest = [*(s for s in starts if s.robot != "r3"), *log.measurements, late]
    team = FixedLagTeam(configured(log))
    states = feed(team, rest)
    estimates = {
        now: team.view("r1", state, now)["r3"] for now, state in states if isinstance(state, SmootherState) and now
    }
    assert {estimates[now].status for now in (1.0, 6.0)} == {Status.ISOLATED}
    assert "no initial pose" in estimates[6.0].reason
    assert estimates[6.0].pose is None
    pose = estimates[7.0].pose
    assert pose is not None
    expected = se2.between(log.truth["r1"][14, 1:], truth[14, 1:])
    error = (pose - expected)[:2]  # It grows with the distance between the robots, which depends on the seed.
    assert error @ np.linalg.solve(estimates[7.0].covariance[:2, :2], error) < 25.0


@needs_gtsam
def test_a_relative_pose_initializes_a_robot() -> None:
    covariance = (1e-4, 0.0, 0.0, 1e-4, 0.0, 1e-4)
    steps = [Displacement(r, k / 2, k / 2 + 0.5, 0.5, 0.0, 0.0) for r in ("a", "b") for k in range(4)]
    start = RelativePose(WORLD, "a", 0.0, 0.0, 0.0, 0.0, covariance, prior=True)
    relative_pose = RelativePose("a", "b", 1.0, 3.0, 4.0, 0.5, covariance)
    team = FixedLagTeam()
    now, state = feed(team, [start, *steps, relative_pose, Range("a", "b", 1.5, 5.0, 0.1)])[-1]
    assert isinstance(state, SmootherState)
    peer = team.view("a", state, now)["b"]
    assert peer.pose is not None
    assert peer.pose[2] == pytest.approx(0.5, abs=0.02)
    expected = se2.between((1.0, 0.0, 0.0), se2.compose((3.0, 4.0, 0.5), (1.0, 0.0, 0.0)))[:2]
    assert peer.pose[:2] == pytest.approx(expected, abs=0.1)


@needs_gtsam
def test_the_first_measurement_of_a_thinning_interval_is_used() -> None:
    steps = [Displacement(r, k / 2, k / 2 + 0.5, 0.1, 0.0, 0.0) for r in ("a", "b") for k in range(8)]
    covariance = (1e-4, 0.0, 0.0, 1e-4, 0.0, 1e-4)
    starts = [
        RelativePose(WORLD, r, 0.0, x, 0.0, 0.0, covariance, prior=True) for r, x in (("a", 0.0), ("b", 5.0))
    ]  # fmt: skip
    ranges = [Range(r, "b" if r == "a" else "a", k / 2, 5.0, 0.1) for k, r in enumerate("abababab", start=1)]
    team = FixedLagTeam(configured(simulated_log(), window="all", ranging={"thinning": 2.0}))
    feed(team, [*starts, *steps, *ranges])
    factors = team._smoother.getFactors()
    kinds = [type(factors.at(k)).__name__ for k in range(factors.size())]
    assert kinds.count("RangeFactorPose2") == 2  # bins (0, 2] and (2, 4]
    assert kinds.count("BetweenFactorPose2") == 16
    assert kinds.count("PriorFactorPose2") == 2


@needs_gtsam
def test_cpu_time_is_recorded_by_stage() -> None:
    log = simulated_log(steps=6)
    team = FixedLagTeam(configured(log))
    feed(team, measurements_of(log))
    assert team.smoother_s > 0.0
    assert team.covariance_s > 0.0


@needs_gtsam
def test_an_invalid_time_is_refused() -> None:
    with pytest.raises(ValueError, match="now must be a time"):
        FixedLagTeam().update(float("nan"))


@pytest.mark.parametrize("kind", ["rssi", "range"])
def test_the_substitute_range_has_the_same_residual_and_slope(kind: str) -> None:
    generator = np.random.default_rng(7)
    poses, one = generator.uniform(-10.0, 10.0, (2, 3)), np.ones(1, np.int64)
    value = np.array([-75.0 if kind == "rssi" else 9.0])
    arms = generator.uniform(-0.5, 0.5, (2, 1, 3))
    s = Scalars(kind, 0 * one, one, arms[0], arms[1], np.array([1.5]), value, np.array([2.0]), Loss())
    empty = (0 * one[:0], 0 * one[:0], np.zeros((0, 3)), np.zeros((0, 3, 3)))
    problem = Problem(0 * np.arange(2), np.zeros(2, bool), poses, empty, (s,), radio=(-40.0, 3.0))
    measured, sigma = tangent(s, poses, (-40.0, 3.0))
    for shift in (0.0, 1e-4, -1e-4):  # Shifts in meters. Higher-order terms are about 1e-8.
        moved = poses + np.array([[shift, 0.0, 0.0], [0.0, 0.0, 0.0]])
        ends = se2.compose(moved, arms[:, 0])
        plain = (np.hypot(*(ends[0] - ends[1])[:2]) - measured) / sigma
        exact = linearizers(problem)[-1](moved).residual[:, 0]
        assert plain == pytest.approx(exact, abs=1e-8)


def test_without_gtsam_the_message_says_what_to_install(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "gtsam", None)
    with pytest.raises(MissingExtraError, match=r"-m pip install gtsam"):
        FixedLagTeam()
