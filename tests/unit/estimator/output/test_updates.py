"""An update in a single call of the core matches the Python path, which other solvers and limits need."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest

from dgorl import Displacement, Estimate, Localizer, Scenario, simulate
from dgorl.estimator.output import updates
from dgorl.measurements import Measurement, Start, known_at, start_prior
from dgorl.replay import known_starts

TEAMS: dict[str, dict[str, Any]] = {
    "rssi": {"sensors": ("rssi",)},
    "odometry errors": {"sensors": ("range", "bearing"), "wheel_scale": 1.1, "wheel_lag": 0.2},
    "antennas": {"sensors": ("range",), "antennas": 2},
    "beacons": {"sensors": ("range", "bearing"), "beacons": 2},
    "kidnapped": {"sensors": ("range",), "teleport": "r2@32:8"},
}


def arrival(m: Measurement) -> float:
    """Return the arrival time. Some odometry of r3 is late, which rebuilds its segments between checkpoints."""
    return known_at(m) + 1.2 * (isinstance(m, Displacement) and m.robot == "r3" and m.start % 5 == 2.0)


def estimates(team: str, known: bool) -> Iterator[tuple[Estimate, bool]]:
    """Yield the estimate of every update, and whether a single call of the core computed it."""
    log = simulate(Scenario(robots=4, area=12.0, steps=80, odometry_noise=0.3, **TEAMS[team]))
    localizer = Localizer("r1", log.settings(None))
    waiting = sorted([*(known_starts(log) if known else ()), *log.measurements], key=arrival, reverse=True)
    for now in (0.7 * k for k in range(1, 57)):
        while waiting and arrival(waiting[-1]) <= now:
            localizer.add(waiting.pop())
        yield localizer.update(now), any(state.outliers is not None for state in localizer.team.update(now).merged)


@pytest.mark.parametrize("known", [True, False])
@pytest.mark.parametrize("team", TEAMS)
def test_the_core_and_python_paths_are_bit_identical(team: str, known: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    in_core = list(estimates(team, known))
    assert sum(one_call for _, one_call in in_core) >= 5
    monkeypatch.setattr(updates, "core_suffices", lambda _: False)
    for (first, _), (second, one_call) in zip(in_core, estimates(team, known), strict=True):
        assert not one_call
        assert first == second
        assert first.graph == second.graph  # The first graph is built lazily, long after its update.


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
