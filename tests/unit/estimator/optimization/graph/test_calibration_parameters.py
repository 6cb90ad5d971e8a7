"""The gradient and Hessian of a window's optimal cost with respect to the calibration parameters are correct."""

from dataclasses import replace
from functools import cache
from itertools import combinations, count

import numpy as np
import pytest

from dgorl import Configuration, Team, se2
from dgorl.configuration import merge
from dgorl.estimator.optimization import linearization, native
from dgorl.estimator.optimization.calibration import likelihood
from dgorl.estimator.optimization.calibration.effects import find_parameters
from dgorl.estimator.optimization.graph.component import Component
from dgorl.estimator.optimization.graph.growth import grow
from dgorl.estimator.optimization.graph.marginalization import optimize_and_marginalize, optimize_window
from dgorl.estimator.optimization.graph.window import assemble
from dgorl.estimator.sensors.models import MOUNTING_PARAMETERS, ODOMETRY_PARAMETERS, Calibration, Parameter, Sensors
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario

NOW, WINDOW_START, CHECKPOINT = 39.0, 5.0, 35.0
NO_KERNELS = {section: {"kernel": "none"} for section in ("ranging", "bearings", "radio")}


def keeps_apart(log) -> bool:
    """Return whether no robots come within a meter. The cost has a cusp where two meet, and no derivative there."""
    return all(np.hypot(*(a - b)[:, 1:3].T).min() > 1.0 for a, b in combinations(log.truth.values(), 2))


@cache
def merged_team(sensors: tuple[str, ...]) -> tuple[Team, Component, Calibration]:
    """Return a team at 39 s, the component that contains all three robots, and the calibration."""
    logs = (simulate(Scenario(seed=seed, robots=3, area=10.0, sensors=sensors, steps=80)) for seed in count(3))
    log = next(filter(keeps_apart, logs))
    team = Team(merge(merge(Configuration(), log.configuration, "log"), NO_KERNELS, "test"))
    for measurement in log.measurements:
        team.add(measurement)
    team.update(NOW)
    checkpoint = team._cache.checkpoint(CHECKPOINT)
    view = team.history.view.with_sensors(checkpoint.sensors(team.configuration))
    components = grow(view, checkpoint.components, WINDOW_START, NOW, checkpoint.robots.valid_from)
    nominal = replace(checkpoint.calibration, values=0.0 * checkpoint.calibration.values)  # where the search begins
    return team, next(c for c in components if len(c.sequences) == 3), nominal


def evidence_of(view, component):
    """Return the likelihood of the parameters at the optimum of the window."""
    found = optimize_and_marginalize(view, component, WINDOW_START, NOW, WINDOW_START)
    return likelihood.find_evidence(view, found.window, found.poses, found.window.newest)


def cost(team: Team, component: Component, calibration: Calibration) -> float:
    """Return the optimal cost of the window."""
    view = team.history.view.with_sensors(Sensors(calibration))
    window = assemble(view, component, WINDOW_START, NOW, None)
    return optimize_window(view.configuration, window, np.zeros(0, np.int64), 1e-10).cost


@pytest.mark.long
@pytest.mark.parametrize("sensors", [("range", "bearing"), ("rssi",)])
def test_gradient_and_information_match_finite_differences(
    sensors: tuple[str, ...], monkeypatch: pytest.MonkeyPatch
) -> None:
    # The volume is not part of the optimal cost.
    monkeypatch.setattr(likelihood, "_add_volume", lambda evidence, *_: evidence)
    monkeypatch.setattr(likelihood, "_remove_scale", lambda evidence, _: evidence)
    team, component, calibration = merged_team(sensors)
    evidence = evidence_of(team.history.view.with_sensors(Sensors(calibration)), component)
    assert evidence is not None
    for k, parameter in enumerate(calibration.parameters):
        if parameter.name == "range_scale":  # The range scale is unobservable without surveyed beacons.
            assert not evidence.information[evidence.parameters.index(parameter)].any()
            continue
        step = 1e-3 * np.eye(len(calibration.parameters))[k]
        less, here, more = (
            cost(team, component, replace(calibration, values=calibration.values + s * step)) for s in (-1, 0, 1)
        )
        if parameter not in evidence.parameters:
            assert less == pytest.approx(more)
            continue
        column = evidence.parameters.index(parameter)
        slope, curvature = (more - less) / 2e-3, (less - 2 * here + more) / 1e-6
        # Two approximations: the scale is fixed between a keyframe and a measurement, and H is Gauss–Newton.
        is_approximate = parameter.name in (*ODOMETRY_PARAMETERS[1:], "range_delay")
        assert evidence.gradient[column] == pytest.approx(
            slope, rel=0.15 if is_approximate else 1e-3, abs=0.6 if is_approximate else 0.01
        )
        if sensors == ("rssi",) and (is_approximate or parameter.name in MOUNTING_PARAMETERS):
            continue  # RSSI constrains these so weakly that the curvature of the residuals dominates.
        # Gauss–Newton leaves out that curvature. With RSSI it is up to a quarter, depending on the tracker's prior.
        assert evidence.information[column, column] == pytest.approx(
            curvature, rel=0.9 if is_approximate else 0.25 if sensors == ("rssi",) else 0.15, abs=1e-5
        )


# The sensitivities are those of a Gauss–Newton step. The curvature of the residuals, which depends on the seed, moves
# the optimum by up to a tenth more. With a bearing offset it is more, so that case is compared with a single step.
@pytest.mark.parametrize(
    ("name", "iterations", "tolerance"),
    [
        *((name, 50, 0.15) for name in ("range_bias", "speed_scale", "lever_arm", "lever_arm_left")),
        ("bearing_offset", 1, 0.001),
    ],
)
def test_sensitivities_predict_how_the_optimum_follows_a_parameter(
    name: str, iterations: int, tolerance: float
) -> None:
    team, component, calibration = merged_team(("range", "bearing"))
    changed = next(each for each in calibration.parameters if each.name == name)
    values = calibration.values + 1e-3 * np.array([each == changed for each in calibration.parameters])
    views = [team.history.view.with_sensors(Sensors(c)) for c in (calibration, replace(calibration, values=values))]
    first, second = (assemble(view, component, WINDOW_START, NOW, None) for view in views)
    before = native.solve(first.problem, first.newest, 1e-10).poses
    after = native.graph(second.problem).optimize(before[None], iterations, 1e-10, 0.0).poses[0]
    evidence = likelihood.find_evidence(views[1], second, after, second.newest)
    moved = se2.between(before, after)[second.newest].ravel() / 1e-3
    np.testing.assert_allclose(
        evidence.moved[:, evidence.parameters.index(changed)], moved, atol=tolerance * abs(moved).max()
    )


def test_ranges_keep_their_evidence_on_the_scale_of_the_wheels_but_rssi_has_none() -> None:
    for sensors, has_scale in ((("range", "bearing"), True), (("rssi",), False)):
        team, component, calibration = merged_team(sensors)
        view = team.history.view.with_sensors(Sensors(calibration))
        evidence = evidence_of(view, component)
        of_name = {"speed_scale": 1.0, "rssi_at_1m": 10 * view.configuration.radio.path_loss_exponent / np.log(10)}
        larger = np.array([of_name.get(each.name, 0.0) for each in evidence.parameters])
        assert (larger @ evidence.information @ larger > 1.0) == has_scale


def test_the_core_refuses_the_parameters_of_another_window() -> None:
    team, component, calibration = merged_team(("rssi",))
    view = team.history.view.with_sensors(Sensors(calibration))
    window, other = (assemble(view, component, low, NOW, None) for low in (WINDOW_START, NOW - 2.0))
    found = find_parameters(other, ["rssi_at_1m"], other.problem.initial)
    with pytest.raises(ValueError, match="one row per factor"):
        found.border(window.problem, np.zeros(1), np.eye(1))


@pytest.mark.parametrize("sensors", [("range", "bearing"), ("rssi",)])
def test_the_cores_derivatives_match_numpy(sensors: tuple[str, ...]) -> None:
    team, component, calibration = merged_team(sensors)
    problem = assemble(team.history.view.with_sensors(Sensors(calibration)), component, WINDOW_START, NOW, None).problem
    poses = problem.initial
    pairs = [(native.odometry_residuals(problem, poses), linearization.odometry(problem))]
    pairs += [
        (native.measurement_residuals(problem, poses, k), linearization.measurements(problem, s))
        for k, s in enumerate(problem.scalars)
    ]
    for result, part in pairs:
        for actual, expected in zip(result, part(poses)[1:], strict=True):
            np.testing.assert_allclose(actual, expected.squeeze(), atol=1e-8)
    for group, message in ((len(pairs), "a prior"), (99, "must be below")):
        with pytest.raises(ValueError, match=message):
            native.graph(problem).derivatives(poses, group)


def test_calibration_does_not_shrink_the_scale_of_an_rssi_only_team() -> None:
    """With noisy odometry, shrinking all trajectories lowers the optimal cost, which could bias the RSSI at 1 m."""
    log = simulate(Scenario(seed=8, robots=4, area=15.0, steps=120))
    assert log.configuration
    team = Team(merge(Configuration(), log.configuration, "log"))
    for measurement in log.measurements:
        team.add(measurement)
    team.update(59.0)
    calibration = team._cache.checkpoint(55.0).calibration
    for name in ("rssi_at_1m", "path_loss_exponent"):
        assert abs(calibration.value(name)) < 4 * np.sqrt(calibration.covariance_of([Parameter(name, ())])[0, 0])
    assert abs(calibration.value("rssi_at_1m")) < 3.0
