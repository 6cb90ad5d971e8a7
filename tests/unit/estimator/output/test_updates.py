"""The tracker gives nearly the optimum of the graph, which `optimize: every_update` computes."""

from collections.abc import Iterator
from typing import Any

import numpy as np
import pytest

from dgorl import Displacement, Estimate, Localizer, Scenario, simulate
from dgorl.measurements import Measurement, Start, known_at, start_prior
from dgorl.replay import known_starts

TEAMS: dict[str, dict[str, Any]] = {
    "ranges and rssi": {"sensors": ("range", "rssi")},
    "odometry errors": {"sensors": ("range", "bearing"), "wheel_scale": 1.1, "wheel_lag": 0.2},
    "antennas": {"sensors": ("range",), "antennas": 2},
    "beacons": {"sensors": ("range", "bearing"), "beacons": 2},
    "kidnapped": {"sensors": ("range",), "teleport": "r2@32:8"},
}


def test_an_update_plans_no_maneuvers_until_they_are_read(monkeypatch: pytest.MonkeyPatch) -> None:
    calls = []
    monkeypatch.setattr("dgorl.estimator.maneuvers.planner._follow", lambda *given: calls.append(given) or {})
    log, localizer = simulate(Scenario(robots=2, steps=4, sensors=("range",))), Localizer("r1")
    for measurement in (*known_starts(log), *log.measurements):
        localizer.add(measurement)
    estimate = localizer.update(2.0)
    assert (estimate["r2"].stalled, len(calls)) == (False, 0)
    assert (estimate.maneuvers, len(calls)) == ({}, 1)


def arrival(m: Measurement) -> float:
    """Return the arrival time. Some odometry of r3 is late, which rebuilds its segments between checkpoints."""
    return known_at(m) + 1.2 * (isinstance(m, Displacement) and m.robot == "r3" and m.start % 5 == 2.0)


def estimates(team: str, known: bool, optimize: str) -> Iterator[Estimate]:
    """Yield the estimate of every update."""
    log = simulate(Scenario(robots=4, area=12.0, steps=80, odometry_noise=0.3, **TEAMS[team]))
    localizer = Localizer("r1", log.settings({"optimize": optimize}))
    waiting = sorted([*(known_starts(log) if known else ()), *log.measurements], key=arrival, reverse=True)
    for now in (0.7 * k for k in range(1, 57)):
        while waiting and arrival(waiting[-1]) <= now:
            localizer.add(waiting.pop())
        yield localizer.view(localizer.team.update(now), now)  # `update` would go back to the newest odometry.


@pytest.mark.slow
@pytest.mark.parametrize("known", [True, False])
@pytest.mark.parametrize("team", TEAMS)
def test_the_tracker_is_close_to_the_optimum(team: str, known: bool) -> None:
    distances, ratios = [], []
    for first, second in zip(*(estimates(team, known, each) for each in ("on_demand", "every_update")), strict=True):
        for peer, optimum in second.items():
            if optimum.status == "tracked" or optimum.reason_code == "own_odometry_late":
                offset = np.subtract(first[peer].pose, optimum.pose)[:2]
                distances.append(np.sqrt(offset @ np.linalg.solve(optimum.covariance[:2, :2], offset)))
                ratios.append(np.sqrt(np.trace(first[peer].covariance) / np.trace(optimum.covariance)))
    # The graph has neither slow errors nor odometry models, so its optimum differs by a part of the uncertainty.
    # It also lacks the unlikely odometry faults, which move the tracker's mean while its odometry is not calibrated
    # yet. With odometry errors, eight seeds give 0.61 to 0.72.
    assert np.quantile(distances, 0.9) < 0.8
    assert max(distances) > 0.0 or not known
    assert np.quantile(ratios, [0.1, 0.9]) == pytest.approx(1.0, abs=0.25)


def test_a_known_pose_between_checkpoints_does_not_change_peer_covariances() -> None:
    """The covariances must still include the calibration uncertainty."""
    log = simulate(Scenario(robots=3, area=12.0, steps=70, odometry_noise=0.3, sensors=("range",)))
    localizer = Localizer("r1")
    for measurement in log.measurements:
        localizer.add(measurement)
    before = localizer.update(34.0)
    localizer.add(start_prior("r2", Start(33.0, (5.0, 1.0, 2.0))))
    after = localizer.update(34.0)
    assert "world" in after
    assert after["r3"].covariance == pytest.approx(before["r3"].covariance, rel=1e-3)
