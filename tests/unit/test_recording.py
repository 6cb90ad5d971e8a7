"""``dgorl.record`` saves what a localizer receives as a log that gives the same estimates."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import dgorl
from dgorl import Configuration, DgorlError, Displacement, Localizer, Odometry, Range, Ranging, RelativePose, Scenario
from dgorl.measurements import Measurement, start_priors

DRIVE = [Odometry(robot, k / 2, (k + 1) / 2, 0.5, 0.2) for robot in ("r1", "r2") for k in range(4)]
COVARIANCE = (0.01, 0.0, 0.0, 0.01, 0.0, 0.01)


def recorded(measurements: list[Measurement], path: Path, configuration: Configuration | None = None) -> dgorl.Log:
    localizer = Localizer("r1", configuration)
    with dgorl.record(localizer, path):
        for measurement in measurements:
            localizer.add(measurement)
    return dgorl.open(path)


def test_a_replay_of_the_recording_repeats_the_estimate(tmp_path: Path) -> None:
    log = dgorl.simulate(Scenario(robots=3, area=20, steps=16, sensors=("range",), gyro=True, drones=1, beacons=1))
    settings = Configuration(ranging=Ranging(offset=0.1), odometry={"default": "skid_steer"}, beacons={"b1": None})
    localizer = Localizer("r1", settings)
    with dgorl.record(localizer, tmp_path / "log"):
        for measurement in (*start_priors(log.starts), *reversed(log.measurements), *log.measurements[:9]):
            localizer.add(measurement)
        estimate = localizer.update(8.0)
    saved = dgorl.open(tmp_path / "log")
    assert (saved.robots, saved.measurements, saved.starts) == (log.robots, log.measurements, log.starts)
    assert saved.settings() == settings
    replayed = next(tick for tick in dgorl.localize(saved, initial="known", egos=["r1"]) if tick.stamp == 8.0)
    assert estimate["r2"].pose is not None
    np.testing.assert_array_equal(replayed.estimates["r1"]["r2"].pose, estimate["r2"].pose)


def test_the_log_can_be_saved_early_and_survives_an_interrupt(tmp_path: Path) -> None:
    localizer = Localizer("r1")

    def drive() -> None:
        with dgorl.record(localizer, tmp_path / "log") as recording:
            localizer.add(DRIVE[0])
            recording.save()
            assert dgorl.open(recording.path).measurements == (DRIVE[0],)
            Localizer("r2", team=localizer.team).add(DRIVE[1])
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        drive()
    assert dgorl.open(tmp_path / "log").measurements == tuple(DRIVE[:2])
    assert not localizer.team.listeners


def test_twists_become_displacements_if_the_team_has_both(tmp_path: Path) -> None:
    step = Displacement("r2", 0.0, 1.0, 0.1, 0.2, 0.3, COVARIANCE)
    arc, same = recorded([Odometry("r1", 0.0, 1.0, np.pi / 2, np.pi / 2), step], tmp_path / "log").measurements
    assert (arc.dx, arc.dy, arc.dtheta) == pytest.approx((1.0, 1.0, np.pi / 2))
    assert same == step


def test_any_epoch_numbers_are_saved_as_restarts(tmp_path: Path) -> None:
    steps = [replace(step, epoch=epoch) for step, epoch in zip(DRIVE, (7, 7, 2**50, 3), strict=False)]
    overlapping = Odometry("r1", 0.9, 1.1, 0.0, 0.0, epoch=2**50)
    assert [step.epoch for step in recorded([*steps, overlapping], tmp_path / "log").measurements] == [0, 0, 1, 2]


def test_numpy_values_are_saved_as_numbers(tmp_path: Path) -> None:
    steps = [Odometry("r1", *np.array([k, k + 1, 0.5, 0.25], dtype=np.float32), epoch=k) for k in range(2)]
    prior = RelativePose("world", "r1", *np.arange(4.0), COVARIANCE, prior=True)
    log = recorded([*steps, prior], tmp_path / "log")
    assert (list(log.measurements), log.starts["r1"].pose) == (steps, (1.0, 2.0, 3.0))


def test_measurements_that_a_log_cannot_hold_do_not_lose_the_rest(tmp_path: Path) -> None:
    first, second = (RelativePose("world", "r1", t, t, 0.0, 0.0, COVARIANCE, prior=True) for t in (0.0, 1.0))
    between = RelativePose("r1", "r2", 0.0, 1.0, 0.0, 0.0, COVARIANCE, prior=True)
    with pytest.warns(UserWarning, match="left out|only the first known pose") as warnings:
        log = recorded([*DRIVE, second, first, between, Range("r1", "r 3", 1.0, 2.0)], tmp_path / "log")
    assert len(warnings) == 2
    assert set(log.measurements) == {*DRIVE, replace(between, prior=False)}
    assert (log.robots, log.starts["r1"].stamp) == (("r1", "r2"), 0.0)


def test_a_recording_that_could_not_be_saved_is_refused_at_the_start(tmp_path: Path) -> None:
    recorded(DRIVE, tmp_path / "log")
    with pytest.raises(DgorlError, match="already exists"), dgorl.record(Localizer("r1"), tmp_path / "log"):
        pytest.fail("the block must not run")
    with pytest.raises(DgorlError, match="rename the robot '/r1'"), dgorl.record(Localizer("/r1"), tmp_path / "new"):
        pytest.fail("the block must not run")
    assert set(dgorl.open(tmp_path / "log").measurements) == set(DRIVE)


def test_an_empty_recording_warns_and_leaves_no_folder(tmp_path: Path) -> None:
    with pytest.warns(UserWarning, match="no log was written") as caught, dgorl.record(Localizer("r1"), tmp_path / "a"):
        Localizer("r1").add(DRIVE[0])
    assert [warning.filename for warning in caught] == [__file__]
    with pytest.raises(KeyError), dgorl.record(Localizer("r1"), tmp_path / "b"):
        raise KeyError
    assert not any(tmp_path.iterdir())
