"""The gradient and Hessian of a window's optimal cost with respect to the calibration parameters are correct."""

from __future__ import annotations

from dataclasses import replace
from functools import cache

import numpy as np
import pytest

from dgorl import Configuration, Team, se2
from dgorl.configuration import merge
from dgorl.estimator.calibration import joint
from dgorl.estimator.graph.component import Component
from dgorl.estimator.graph.growth import grow
from dgorl.estimator.graph.marginalization import optimize_and_marginalize, optimize_window
from dgorl.estimator.graph.window import assemble
from dgorl.estimator.optimization import linearization, native
from dgorl.estimator.sensors.models import MOUNTING_PARAMETERS, ODOMETRY_PARAMETERS, Calibration, Parameter, Sensors
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario

NOW, WINDOW_START, CHECKPOINT = 39.0, 5.0, 35.0
NO_KERNELS = {section: {"kernel": "none"} for section in ("ranging", "bearings", "radio")}


@cache
def merged_team(sensors: tuple[str, ...]) -> tuple[Team, Component, Calibration]:
    """Return a team at 39 s, the component that contains all three robots, and the calibration."""
    log = simulate(Scenario(seed=3, robots=3, area=10.0, sensors=sensors, steps=80))
    team = Team(merge(merge(Configuration(), log.configuration, "log"), NO_KERNELS, "test"))
    for measurement in log.measurements:
        team.add(measurement)
    team.update(NOW)
    checkpoint = team._cache.checkpoint(CHECKPOINT)
    store = team.history.with_calibration(checkpoint.sensors(team.configuration))
    components = grow(store, checkpoint.components, WINDOW_START, NOW, checkpoint.health.valid_from)
    nominal = replace(checkpoint.calibration, values=0.0 * checkpoint.calibration.values)  # where the search begins
    return team, next(c for c in components if len(c.sequences) == 3), nominal


def cost(team: Team, component: Component, calibration: Calibration) -> float:
    """Return the optimal cost of the window."""
    store = team.history.with_calibration(Sensors(calibration))
    window = assemble(store, component, WINDOW_START, NOW, None)
    return optimize_window(store.configuration, window, np.zeros(0, np.int64), 1e-10).cost


@pytest.mark.parametrize("sensors", [("range", "bearing"), ("rssi",)])
def test_gradient_and_information_match_finite_differences(
    sensors: tuple[str, ...], monkeypatch: pytest.MonkeyPatch
) -> None:
    # The volume is not part of the optimal cost.
    monkeypatch.setattr(joint, "_differentiate_volume", lambda window, poses, index, slot: np.zeros((2, len(index))))
    monkeypatch.setattr(joint, "remove_scale_evidence", lambda evidence, _: evidence)
    team, component, calibration = merged_team(sensors)
    evidence = optimize_and_marginalize(
        team.history.with_calibration(Sensors(calibration)), component, WINDOW_START, NOW, WINDOW_START
    ).component.evidence
    assert evidence is not None
    for k, parameter in enumerate(calibration.parameters):
        if parameter.name == "range_scale":  # The range scale is unobservable without surveyed beacons.
            assert not evidence.information[evidence.parameters.index(parameter)].any()
            continue
        step = 1e-3 * np.eye(len(calibration.parameters))[k]
        less, here, more = (
            cost(team, component, replace(calibration, values=calibration.values + s * step)) for s in (-1, 0, 1)
        )
        column = evidence.parameters.index(parameter)
        slope, curvature = (more - less) / 2e-3, (less - 2 * here + more) / 1e-6
        # Two approximations: the scale is fixed between a keyframe and a measurement, and H is Gauss–Newton.
        is_approximate = parameter.name in (*ODOMETRY_PARAMETERS[1:], "range_delay")
        assert evidence.gradient[column] == pytest.approx(
            slope, rel=0.15 if is_approximate else 1e-3, abs=0.6 if is_approximate else 0.01
        )
        if sensors == ("rssi",) and parameter.name in MOUNTING_PARAMETERS:
            continue  # RSSI constrains these so weakly that the curvature of the residuals dominates.
        # Gauss–Newton leaves out that curvature. With RSSI it is up to a quarter, depending on the tracker's prior.
        assert evidence.information[column, column] == pytest.approx(
            curvature, rel=0.9 if is_approximate else 0.25 if sensors == ("rssi",) else 0.15, abs=1e-5
        )


@pytest.mark.parametrize("sensors", [("range", "bearing"), ("rssi",)])
def test_marginalizing_on_the_way_changes_neither_evidence_nor_sensitivities(sensors: tuple[str, ...]) -> None:
    team, component, calibration = merged_team(sensors)
    store = team.history.with_calibration(Sensors(calibration))
    window = assemble(store, component, WINDOW_START, NOW, None)
    parameters = joint.find_parameters(store, window, component.priors)
    plain = joint.eliminate(window, window.problem.initial, None, parameters, tolerance=1e-9)
    passing = joint.eliminate(window, plain.poses, window.base + 20, parameters)
    assert plain.marginal is None
    assert passing.marginal.parameters == plain.evidence.parameters
    everywhere = native.graph(window.problem).sensitivities(plain.poses, parameters.core)
    for found, expected in (
        (passing.covariance, plain.covariance),
        (passing.evidence.information, plain.evidence.information),
        (passing.evidence.gradient, plain.evidence.gradient),
        (passing.moved, plain.moved),
        (everywhere[window.newest].reshape(plain.moved.shape), plain.moved),
    ):
        np.testing.assert_allclose(found, expected, atol=1e-6 * np.abs(expected).max())


def test_sensitivities_predict_how_the_optimum_follows_a_range_bias() -> None:
    team, component, calibration = merged_team(("range", "bearing"))
    bias = next(each for each in calibration.parameters if each.name == "range_bias")
    found = []
    for step in (0.0, 1e-3):
        values = calibration.values + step * np.array([each == bias for each in calibration.parameters])
        store = team.history.with_calibration(Sensors(replace(calibration, values=values)))
        window = assemble(store, component, WINDOW_START, NOW, None)
        parameters = joint.find_parameters(store, window, component.priors)
        found.append(joint.eliminate(window, window.problem.initial, None, parameters, tolerance=1e-10))
    moved = se2.between(found[0].poses, found[1].poses)[window.newest].ravel() / 1e-3
    np.testing.assert_allclose(found[1].moved[:, parameters.roles.indices[bias]], moved, atol=0.05 * abs(moved).max())


def test_the_core_refuses_the_parameters_of_another_window() -> None:
    team, component, calibration = merged_team(("rssi",))
    store = team.history.with_calibration(Sensors(calibration))
    window, other = (assemble(store, component, low, NOW, None) for low in (WINDOW_START, NOW - 2.0))
    with pytest.raises(ValueError, match="must be those of this graph"):
        joint.eliminate(window, window.problem.initial, None, joint.find_parameters(store, other, component.priors))


@pytest.mark.parametrize("sensors", [("range", "bearing"), ("rssi",)])
def test_the_cores_derivatives_match_numpy(sensors: tuple[str, ...]) -> None:
    team, component, calibration = merged_team(sensors)
    problem = assemble(team.history.with_calibration(Sensors(calibration)), component, WINDOW_START, NOW, None).problem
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
