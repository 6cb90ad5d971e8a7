"""Active localization: which maneuvers are offered, and what happens to robots that follow them."""

import json
import pickle
from dataclasses import replace
from itertools import combinations, groupby

import numpy as np
import pytest
from benchmarks.active import DECLARED, follow_maneuvers, is_tracked, start

from dgorl import (
    WORLD,
    ClosedLoop,
    Configuration,
    ConfigurationError,
    Estimate,
    Localizer,
    LoopStep,
    Maneuvers,
    Measurement,
    Motion,
    Odometry,
    Range,
    RelativePose,
    Rssi,
    Scenario,
    Status,
    YawRate,
    localize,
    se2,
    simulate,
)
from dgorl.configuration import Limits
from dgorl.estimator.maneuvers import planner
from dgorl.estimator.maneuvers.situation import Situation

APART = {"r1": (0.0, 0.0, 0.3), "r2": (4.0, 1.0, -2.0)}
FACING = {"r1": (0.0, 0.0, 0.0), "r2": (1.2, 0.0, np.pi)}
TRIANGLE = {"r1": (0.0, 0.0, 0.0), "r2": (-2.0, 3.0, 0.0), "r3": (-2.0, -3.0, 0.0)}
STEP_S = 0.25


def rigid_team(starts: dict, seconds: float, speed: float = 0.0, *, is_known: bool = False) -> list[Measurement]:
    """Return exact measurements of robots that stand still, or that drive straight ahead in formation."""
    exact = (1e-3, 0.0, 0.0, 1e-3, 0.0, 1e-4)
    measurements: list[Measurement] = [
        RelativePose(WORLD, n, 0.0, *at, exact, True) for n, at in starts.items() if is_known
    ]
    for k in range(round(seconds / STEP_S)):
        measurements += [Odometry(name, k * STEP_S, (k + 1) * STEP_S, speed, 0.0) for name in starts]
        for a, b in combinations(starts, 2):
            distance = float(np.hypot(*np.subtract(starts[a], starts[b])[:2]))
            measurements.append(Range(a, b, (k + 1) * STEP_S, distance + 0.01 * (-1) ** k, 0.1))
    return measurements


def localizer_of(measurements: list[Measurement], ego: str = "r1", **settings: object) -> Localizer:
    localizer = Localizer(ego, Configuration(**settings))
    for measurement in measurements:
        localizer.add(measurement)
    return localizer


@pytest.fixture(scope="module")
def steps() -> list[LoopStep]:
    """Return the closed-loop steps of two robots that drive only the maneuvers that they are offered."""
    # Their only link may be blocked, and their scales and offset are unknown, so ruling out the mirror takes 22 s.
    return list(ClosedLoop(APART, DECLARED).run(follow_maneuvers, 28.0))


@pytest.mark.parametrize("now", [0.5, 6.0, 21.5])
def test_stationary_robots_are_offered_maneuvers_from_the_first_update(now: float) -> None:
    estimate = localizer_of(rigid_team(APART, now)).update(now)
    assert [maneuver.v for maneuver in estimate.maneuvers.values()] == [0.5, 0.5]
    assert min(maneuver.duration for maneuver in estimate.maneuvers.values()) >= 1.0
    assert estimate["r2"].resolve_by == "r2: curve right; r1: circle left"


def gyro_of(robot: str, seconds: float) -> list[Measurement]:
    """Return the samples of a biased gyro on a robot that does not turn."""
    return [YawRate(robot, k / 20, 0.01 + 0.001 * (-1) ** k) for k in range(round(20 * seconds))]


def resting(estimate: Estimate) -> list[str]:
    return [name for name, maneuver in estimate.maneuvers.items() if maneuver.v == maneuver.omega == 0]


def test_only_a_robot_with_a_gyro_rests_and_then_it_explores_without_a_gap() -> None:
    localizer = localizer_of(rigid_team(APART, 7.0) + gyro_of("r2", 7.0))
    for k in range(5, 70):
        estimate = localizer.predict(k / 10) if k % 5 else localizer.update(k / 10)
        assert estimate.maneuvers["r1"].v > 0
        assert estimate.maneuvers["r2"].v == (0.0 if k < 30 else 0.5)
        assert resting(estimate) == ["r2"] * (k < 30)


@pytest.mark.parametrize("is_known", [False, True])
def test_a_robot_that_never_reports_a_standstill_is_asked_to_rest_only_briefly(is_known: bool) -> None:
    localizer = localizer_of(rigid_team(APART, 12.0, 0.01, is_known=is_known) + gyro_of("r2", 12.0))
    assert localizer.update(0.5).maneuvers["r2"] == (0.0, 0.0, 5.5)
    assert [resting(localizer.update(now)) for now in (5.5, 6.0, 12.0)] == [["r2"], [], []]


def test_a_rest_needs_no_peer_and_is_counted_from_the_standstill() -> None:
    odometry = [Odometry("r1", 100 + k / 4, 100 + (k + 1) / 4, 0.3 * (k < 8), 0.0) for k in range(24)]
    samples = [replace(each, stamp=100 + each.stamp) for each in gyro_of("r1", 6.0)]
    localizer = localizer_of([*odometry, *samples])
    assert [resting(localizer.update(now)) for now in (101.0, 104.5, 105.0)] == [["r1"], ["r1"], []]


def test_a_gyro_that_the_odometry_already_includes_needs_no_rest() -> None:
    aided = [replace(m, gyro_aided=True) if isinstance(m, Odometry) else m for m in rigid_team(APART, 1.0)]
    assert not resting(localizer_of(aided + gyro_of("r2", 1.0)).update(1.0))


def test_robots_agree_on_a_rest_whatever_the_order_of_data() -> None:
    measurements = rigid_team(APART, 2.0) + gyro_of("r2", 2.0)
    first, second = localizer_of(rigid_team(APART, 2.0)), localizer_of(measurements[::-1], "r2")
    assert not resting(first.update(1.5))
    for sample in gyro_of("r2", 2.0):
        first.add(sample)
    assert first.update(2.0).maneuvers == second.update(2.0).maneuvers
    assert first.update(2.0)["r2"].resolve_by == "r2: stand still; r1: circle left"


def test_maneuvers_respect_the_configured_limits() -> None:
    limits = {"maneuvers": Maneuvers(speed=0.2), "motion": Motion(maximum_turn_rate=0.4)}
    loop = ClosedLoop(APART, Configuration(**limits))
    offered = np.array([m for step in loop.run(follow_maneuvers, 7.0) for m in step.estimates["r1"].maneuvers.values()])
    assert offered[:, 0].max() == 0.2
    assert 0.3 < np.abs(offered[:, 1]).max() <= 0.4


def test_maneuvers_respect_the_speed_that_the_estimate_is_constrained_to() -> None:
    loop = ClosedLoop(APART, Configuration(limits=Limits(speed=0.2)))
    offered = [m.v for step in loop.run(follow_maneuvers, 2.0) for m in step.estimates["r1"].maneuvers.values()]
    assert max(offered) == 0.2


@pytest.mark.parametrize("distance", [0.4, 0.9, 1.5, 3.0])
def test_without_hypotheses_no_direction_of_travel_violates_the_clearance(distance: float) -> None:
    maneuvers = localizer_of(rigid_team({"r1": (0, 0, 0), "r2": (distance, 0, 0)}, 0.5)).update(0.5).maneuvers
    reach = sum(maneuver.v * maneuver.duration for maneuver in maneuvers.values())
    assert reach <= max(distance - Maneuvers().clearance, 0.0)
    assert (reach > 0) == (distance > 0.8)


def test_a_measured_device_without_odometry_is_an_obstacle() -> None:
    maneuvers = localizer_of([*rigid_team(APART, 0.5), Range("r1", "tag", 0.5, 1.0, 0.1)]).update(0.5).maneuvers
    assert maneuvers["r1"].v * maneuvers["r1"].duration <= 0.4
    assert maneuvers["r2"].v == 0.5


def test_rssi_gets_a_wider_margin_than_ranges() -> None:
    odometry = [each for each in rigid_team(APART, 1.0) if isinstance(each, Odometry)]
    reaches = [
        localizer_of([*odometry, link]).update(1.0).maneuvers["r1"].duration
        for link in (Rssi("r1", "r2", 1.0, -40.0 - 30.0 * np.log10(4.0)), Range("r1", "r2", 1.0, 4.0, 0.1))
    ]
    assert reaches[0] < 0.7 * reaches[1]


def test_robots_that_start_close_keep_clear_under_every_hypothesis() -> None:
    checked = 0
    for step in ClosedLoop(FACING, DECLARED).run(follow_maneuvers, 12.0):
        assert step.closest > Maneuvers().clearance
        estimate = step.estimates["r1"]
        if step.is_update and estimate.maneuvers:
            times = np.linspace(0.0, min(each.duration for each in estimate.maneuvers.values()), 11)
            moves = (estimate.maneuvers.get(name, (0.0, 0.0, 0.0)) for name in ("r1", "r2"))
            own, other = (se2.exp(np.outer(times, [v, 0.0, omega])) for v, omega, _ in moves)
            distance = np.hypot(*np.subtract(step.truth["r1"], step.truth["r2"])[:2])
            # The plan rests on the measured distance, so it ignores a hypothesis that the ranges rule out.
            for hypothesis in (h for h in estimate["r2"].hypotheses if np.hypot(*h.pose[:2]) > distance - 0.2):
                checked += 1
                assert np.hypot(*(se2.compose(hypothesis.pose, other) - own)[:, :2].T).min() > Maneuvers().clearance
    assert checked


@pytest.mark.long
def test_following_the_maneuvers_tracks_the_team_and_then_nothing_is_needed(steps: list[LoopStep]) -> None:
    last = steps[-1]
    assert is_tracked(last)
    assert not last.estimates["r1"].maneuvers
    assert not last.estimates["r1"]["r2"].resolve_by
    assert last.estimates["r1"]["r2"].pose == pytest.approx(se2.between(last.truth["r1"], last.truth["r2"]), abs=0.6)


def test_a_controller_sees_one_turn_rate_per_checkpoint_and_no_gaps(steps: list[LoopStep]) -> None:
    turn_rates = [step.commands["r1"][1] for step in steps if 0.5 <= step.stamp < 11.0]
    assert len(list(groupby(turn_rates))) <= 3
    assert all(step.commands["r1"][0] > 0 for step in steps if 0.5 <= step.stamp < 11.0)


def test_robots_agree_whatever_the_order_of_data_and_their_earlier_updates() -> None:
    measurements = rigid_team(TRIANGLE, 8.0, 0.5)
    first, second = localizer_of(measurements), localizer_of(measurements[::-1], "r3")
    for now in (0.5, 6.0, 7.0):
        first.update(now)
    assert first.update(8.0).maneuvers.keys() == TRIANGLE.keys()
    assert first.update(8.0).maneuvers == second.update(8.0).maneuvers
    # A robot that lacks the newest data, and updates at another time, drives the same arcs.
    late = localizer_of(rigid_team(TRIANGLE, 6.0, 0.5), "r2").update(6.3)
    assert [each.omega for each in late.maneuvers.values()] == [
        each.omega for each in first.update(8.0).maneuvers.values()
    ]


def test_only_a_newcomer_has_to_move() -> None:
    known = {name: TRIANGLE[name] for name in ("r1", "r2")}
    measurements = rigid_team(TRIANGLE, 7.0) + rigid_team(known, 0.0, is_known=True)
    assert list(localizer_of(measurements).update(7.0).maneuvers) == ["r3"]


def test_parked_robots_move_too_if_their_headings_keep_them_from_locating_a_newcomer() -> None:
    starts = {"r1": (0.0, 0.0, 0.0), "r2": (0.0, 2.0, 0.0), "r3": (9.0, 1.0, 0.0)}
    priors = [
        RelativePose(WORLD, name, 0.0, *pose, (1e-3, 0.0, 0.0, 1e-3, 0.0, 1e-4 if name == "r3" else 0.04), prior=True)
        for name, pose in starts.items()
    ]
    estimate = localizer_of(rigid_team(starts, 7.0) + priors).update(7.0)
    assert (estimate["r2"].status, estimate["r3"].status) == (Status.TRACKED, Status.UNOBSERVABLE)
    assert list(estimate.maneuvers) == ["r1", "r2", "r3"]


def test_nothing_is_offered_if_nothing_is_needed_or_nothing_helps() -> None:
    assert not localizer_of(rigid_team(TRIANGLE, 7.0, is_known=True)).update(7.0).maneuvers
    assert (
        not localizer_of([each for each in rigid_team(APART, 7.0) if isinstance(each, Odometry)]).update(7.0).maneuvers
    )
    assert not localizer_of(rigid_team(APART, 0.5), maneuvers=Maneuvers(enabled=False)).update(0.5).maneuvers
    assert not Localizer("r1").update(0.0).maneuvers


@pytest.mark.parametrize("leader", [None, "r2"])
def test_a_tracked_formation_is_warned_with_a_weave_that_returns_to_the_slot(leader: str | None) -> None:
    localizer = localizer_of(rigid_team(TRIANGLE, 16.0, 0.5, is_known=True), maneuvers=Maneuvers(leader=leader))
    assert not localizer.update(2.0).maneuvers
    estimates = [localizer.update(11.0 + second) for second in range(5)]
    assert all(estimate[name].status is Status.TRACKED for estimate in estimates for name in ("r2", "r3"))
    (robot,) = {name for estimate in estimates for name in estimate.maneuvers}
    assert robot != (leader or "r1")
    pose, offsets = np.zeros(3), []
    for second, estimate in enumerate(estimates, 1):
        v, omega, duration = estimate.maneuvers[robot]
        pose = se2.compose(pose, se2.exp([v * duration, 0.0, omega * duration]))
        offsets.append(np.hypot(pose[0] - 0.5 * second, pose[1]))
    assert 0.2 < max(offsets) <= 1.1 * Maneuvers().weave
    assert offsets[-1] < 0.05


@pytest.mark.parametrize(
    ("settings", "radii"),
    [
        ({"odometry": {"r2": "ackermann"}}, {"r1": 0.0, "r2": 1.0}),
        ({"maneuvers": Maneuvers(turning_radius=2.0)}, {"r1": 2.0, "r2": 2.0}),
    ],
)
@pytest.mark.parametrize("starts", [APART, FACING, {"r1": (0.0, 0.0, 0.0), "r2": (0.5, 0.0, 0.0)}])
def test_maneuvers_respect_the_turning_radius(starts: dict, settings: dict, radii: dict) -> None:
    maneuvers = localizer_of(rigid_team(starts, 8.0), **settings).update(7.0).maneuvers
    assert maneuvers.keys() == radii.keys()
    assert all(abs(m.v) >= radii[name] * abs(m.omega) - 1e-9 for name, m in maneuvers.items())
    if starts["r2"][0] == 0.5 and not radii["r1"]:  # It creeps away from the car.
        assert (abs(maneuvers["r1"].v), maneuvers["r1"].omega, maneuvers["r2"].v) == (0.04, 0.0, 0.0)
    else:
        assert radii["r1"] or abs(maneuvers["r1"].omega) > abs(maneuvers["r1"].v)


def test_a_weave_respects_the_turning_radius() -> None:
    starts = {"r1": (0.0, 0.0, 0.0), "r2": (-4.0, 0.5, 0.0), "r3": (-8.0, -0.5, 0.0)}
    localizer = localizer_of(rigid_team(starts, 26.0, 0.5, is_known=True), maneuvers=Maneuvers(turning_radius=1.5))
    maneuvers = [m for second in range(11, 26) for m in localizer.update(float(second)).maneuvers.values()]
    assert any(m.omega for m in maneuvers)
    assert all(abs(m.v) >= 1.5 * abs(m.omega) - 1e-9 for m in maneuvers)


@pytest.mark.long
def test_cars_that_follow_their_maneuvers_locate_each_other() -> None:
    loop = ClosedLoop(TRIANGLE, Configuration(odometry={"default": "ackermann"}), odometry_type="ackermann")
    result = start(loop, follow_maneuvers, 40.0)
    assert result.seconds < 40.0
    assert result.closest > Maneuvers().clearance
    with pytest.raises(ConfigurationError, match="turning_radius must be at least 0"):
        Configuration(maneuvers=Maneuvers(turning_radius=-1.0))


@pytest.mark.long
def test_cars_that_steer_toward_each_other_drive_back_and_are_located() -> None:
    starts, settings = {"r1": (0.0, 0.0, 0.0), "r2": (0.0, 1.5, 0.0)}, Configuration(odometry={"default": "ackermann"})
    result = start(ClosedLoop(starts, settings, rate=2.0, odometry_type="ackermann"), follow_maneuvers, 60.0)
    assert result.seconds < 60.0
    assert result.closest > Maneuvers().clearance


@pytest.mark.parametrize(("odometry", "speed"), [("ackermann", 0.0), ("differential", 0.04)])
def test_of_two_robots_that_are_too_close_one_creeps_unless_they_are_cars(odometry: str, speed: float) -> None:
    starts = {"r1": (0.0, 0.0, 0.0), "r2": (0.5, 0.0, 0.0)}
    estimate = localizer_of(rigid_team(starts, 13.0), odometry={"default": odometry}).update(12.0)
    assert [abs(maneuver.v) for maneuver in estimate.maneuvers.values()] == [0.0, speed]
    assert estimate["r2"].resolve_by.endswith("move them apart")


def test_a_team_with_relative_motion_gets_no_weave() -> None:
    log = simulate(Scenario(robots=3, area=10.0, steps=24, sensors=("range",)))
    last = list(localize(log, {"maneuvers": {"warning": 0.01}}, initial="known", egos=["r1"]))[-1].estimates["r1"]
    assert last["r2"].status is Status.TRACKED
    assert not last.maneuvers


@pytest.mark.slow
def test_maneuvers_and_texts_are_planned_only_when_read_and_do_not_depend_on_when(monkeypatch) -> None:
    plans, make_plan = [], planner._make_plan
    monkeypatch.setattr(planner, "_make_plan", lambda *inputs: plans.append(1) or make_plan(*inputs))
    log = simulate(Scenario(robots=3, area=10.0, steps=100, sensors=("range",)))

    def estimates():
        localizer = Localizer("r1", log.settings({"history": 10.0, "window": 10.0}))
        for measurement in log.measurements:
            localizer.add(measurement)
        for now in np.arange(1.0, 50.0).tolist():
            yield localizer.update(now)
            yield localizer.predict(now + 0.1)

    unread = list(estimates())
    assert not plans
    at_once = [each.to_dict() for each in estimates()]
    assert any(each["maneuvers"] for each in at_once)
    assert [each.to_dict() for each in unread] == at_once


def test_the_planner_measures_uncertainty_as_the_status_does() -> None:
    localizer = localizer_of(rigid_team(TRIANGLE, 12.0, 0.5, is_known=True))
    situation = Situation(localizer.team.history.view, localizer.team.update(12.0), 12.0)
    first, second, _ = situation.segments
    ((_, relative),) = situation.hypotheses(first, second)
    assert relative.covariance == pytest.approx(localizer.update(12.0)["r2"].covariance)
    assert situation.uncertainty(first, second) >= np.sqrt(np.linalg.eigvalsh(relative.covariance[:2, :2])[-1]) - 1e-9


def test_predictions_count_down_and_drop_expired_maneuvers() -> None:
    localizer = localizer_of(rigid_team(APART, 0.5))
    v, omega, duration = localizer.update(0.5).maneuvers["r1"]
    assert localizer.predict(0.75).maneuvers["r1"] == pytest.approx((v, omega, duration - 0.25))
    assert not localizer.predict(0.6 + duration).maneuvers


def test_maneuvers_are_pickled_compared_and_serialized(steps: list[LoopStep]) -> None:
    estimate: Estimate = steps[64].estimates["r1"]
    assert pickle.loads(pickle.dumps(estimate)) == estimate != replace(estimate, maneuvers={})
    serialized = json.loads(json.dumps(estimate.to_dict()))["maneuvers"]
    assert serialized == {name: each._asdict() for name, each in estimate.maneuvers.items()}
    assert serialized["r2"] == dict(zip(("v", "omega", "duration"), estimate.maneuvers["r2"], strict=True))


def test_a_closed_loop_is_repeatable_and_rejects_bad_input(steps: list[LoopStep]) -> None:
    assert list(ClosedLoop(APART, DECLARED).run(follow_maneuvers, 1.0)) == steps[:10]
    assert start(ClosedLoop(APART), lambda _: (0.0, 0.0), 1.0).closest == pytest.approx(np.hypot(4.0, 1.0))
    with pytest.raises(ValueError, match=r"must return a finite \(v, omega\), but returned None for r1 at 0.1 s"):
        next(ClosedLoop(APART).run(lambda _: None))
    with pytest.raises(ConfigurationError, match="finite pose"):
        ClosedLoop({"r1": (0.0, 0.0)})
    with pytest.raises(ConfigurationError, match=r"maneuvers\.speed must be positive"):
        Configuration(maneuvers=Maneuvers(speed=0.0))
