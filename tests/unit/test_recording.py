"""``dgorl.record`` saves what a localizer receives as a log that gives the same estimates."""

import errno
import gc
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import dgorl
from dgorl import Configuration, DgorlError, Displacement, Localizer, Odometry, Range, Ranging, RelativePose, Scenario
from dgorl.measurements import Bearing, Height, Measurement, Rssi, start_priors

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
    saved = recorded([*steps, overlapping], tmp_path / "log").measurements
    # As in the estimator, the new epoch begins where the old one ends, with the rest of the overlapping step.
    assert [(step.start, step.epoch) for step in saved] == [(0.0, 0), (0.5, 0), (1.0, 1), (1.1, 1), (1.5, 2)]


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


@pytest.mark.parametrize("step", [Odometry("r1", 0, 1, 0.5, 0.2), Displacement("r1", 0, 1, 0.2, 0.0, 0.1, COVARIANCE)])
def test_overlapping_odometry_is_saved_as_the_estimator_uses_it(tmp_path: Path, step: Odometry | Displacement) -> None:
    intervals = (0.0, 0.5), (0.497, 1.0), (0.6, 0.9), (0.8, 1.5), (1.5, 2.0)
    measurements = [RelativePose("world", "r1", 0.0, 0.0, 0.0, 0.0, COVARIANCE, prior=True)]
    measurements += [replace(step, start=start, end=end) for start, end in intervals]
    live = Localizer("r1")
    for measurement in measurements:
        live.add(measurement)
    *_, last = dgorl.localize(recorded(measurements, tmp_path / "log"), initial="known")
    np.testing.assert_allclose(last.estimates["r1"]["world"].pose, live.update(2.0)["world"].pose, atol=1e-9)


@pytest.mark.slow
@settings(max_examples=40, deadline=None, derandomize=True)
@given(
    st.lists(
        st.tuples(st.integers(0, 20), st.integers(1, 6), st.integers(0, 1)),
        min_size=1,
        max_size=10,
        unique_by=lambda row: row[:2],
    )
)
def test_the_log_is_readable_after_every_write_and_in_the_end_independent_of_the_order(
    tmp_path_factory: pytest.TempPathFactory, rows: list[tuple[int, int, int]]
) -> None:
    steps = [Odometry("r1", start / 4, (start + length) / 4, 0.5, start / 20, epoch) for start, length, epoch in rows]
    folder, localizer = tmp_path_factory.mktemp("order"), Localizer("r1")
    with dgorl.record(localizer, folder / "singly") as recording:
        for count, step in enumerate(steps, start=1):
            localizer.add(step)
            recording._write()
            assert len(dgorl.open(recording.path).measurements) <= count
    assert dgorl.open(folder / "singly").measurements == recorded(steps[::-1], folder / "at_once").measurements


def test_the_reference_of_the_team_frame_is_recorded(tmp_path: Path) -> None:
    assert recorded(DRIVE, tmp_path / "log", Configuration(reference="r2")).settings().reference == "r2"
    (tmp_path / "log" / "team.yaml").write_text("robots: [r1, r2]\nreference: r3\n")
    with pytest.raises(DgorlError, match=r"team\.yaml:2: `reference` names an unknown robot"):
        dgorl.open(tmp_path / "log")


@pytest.mark.long
@pytest.mark.parametrize(
    "last",
    [Odometry("r1", 0.0, 0.5, 0.5, 0.2), Odometry("r1", 9.9, 10.7, 0.1, 0.0), Displacement("r2", 0, 1, 0.1, 0.0, 0.0)],
    ids=["duplicate", "overlap", "displacement"],
)
def test_old_odometry_leaves_the_memory_and_can_still_be_revised(tmp_path: Path, last: Measurement) -> None:
    def drive() -> Iterator[Odometry]:
        return (Odometry("r1", k / 2, (k + 1) / 2, 0.5, 0.2, epoch=k // 100) for k in range(600))

    def count_steps() -> int:
        return sum(isinstance(each, Odometry) for each in gc.get_objects())

    localizer, before = Localizer("r1"), count_steps()
    with dgorl.record(localizer, tmp_path / "log") as recording:
        for step in drive():
            localizer.team.listeners[0](step)  # This bypasses the estimator, which keeps steps too.
            if step.end % 10 == 0:
                recording._write()
        assert count_steps() - before < 50
        localizer.add(last)
    assert dgorl.open(tmp_path / "log").measurements == recorded([*drive(), last], tmp_path / "at_once").measurements


def test_robots_sensors_and_columns_may_appear_after_the_first_write(tmp_path: Path) -> None:
    first = [DRIVE[0], Range("r1", "r2", 0.1, 2.0)]
    later = [Range("r3", "r1", 0.6, 2.5, 0.1, 7, nlos_probability=0.2), Rssi("r1", "r3", 0.7, -50.0)]
    later.append(Displacement("r3", 0.0, 1.0, 0.1, 0.2, 0.3, COVARIANCE, gyro_aided=True))
    localizer = Localizer("r1")
    with dgorl.record(localizer, tmp_path / "log") as recording:
        for measurement in (*first, *later):
            localizer.add(measurement)
            recording.save()
    log = dgorl.open(tmp_path / "log")
    assert (log.measurements[0], *log.measurements[2:]) == (first[1], *later)
    assert (log.robots, log.measurements[1].dtheta, log.skipped) == (("r1", "r2", "r3"), 0.1, {})


@pytest.mark.parametrize(
    "refused",
    [
        Range("r1", "r2", 1.0, 2.0, to_antenna="left"),
        Range("r1", "world", 1.0, 2.0),
        Bearing("b1", "r1", 1.0, 0.5),
        Height("b1", 1.0, 2.0, 0.1),
        Odometry("b1", 0.0, 1.0, 0.0, 0.0),
    ],
)
def test_a_measurement_that_the_reader_would_refuse_is_left_out(tmp_path: Path, refused: Measurement) -> None:
    with pytest.warns(UserWarning, match="left out"):
        log = recorded([*DRIVE, refused], tmp_path / "log", Configuration(beacons={"b1": None}))
    assert set(log.measurements) == set(DRIVE)


def test_a_path_is_taken_as_soon_as_its_recording_begins(tmp_path: Path) -> None:
    localizer = Localizer("r1")
    with dgorl.record(localizer, tmp_path / "log"):
        with pytest.raises(DgorlError, match="already exists"):
            recorded(DRIVE, tmp_path / "log")
        localizer.add(DRIVE[0])
    assert dgorl.open(tmp_path / "log").measurements == (DRIVE[0],)


def test_a_failed_write_loses_nothing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(_: int) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    localizer = Localizer("r1")
    with dgorl.record(localizer, tmp_path / "log") as recording:
        for step in DRIVE:
            localizer.add(step)
            with monkeypatch.context() as full:
                full.setattr(os, "fsync", fail)
                with pytest.raises(DgorlError, match="No space left"):
                    recording.save()
            if step.end == 1.0:
                recording.save()
    log = dgorl.open(tmp_path / "log")
    assert (set(log.measurements), log.skipped) == (set(DRIVE), {})


PROGRAM = """
import ctypes, os, signal, sys, time, dgorl
localizer = dgorl.Localizer("r1")
{before}
with dgorl.record(localizer, "log") as recording, dgorl.record(localizer, "second"):
    localizer.add(dgorl.Odometry("r1", 0.0, 0.5, 0.5, 0.2))
    {inside}
"""
TERMINATE = "signal.raise_signal(signal.SIGTERM)"
NATIVE_HANDLER = "libc = ctypes.CDLL(None); libc.signal(signal.SIGTERM, libc.abs)"
WAIT_FOR_BOTH = "while not (os.path.exists('log/ranges.csv') and os.path.exists('second/ranges.csv')): time.sleep(0.01)"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "inside", "exit_code"),
    [
        ("", TERMINATE, -signal.SIGTERM),
        ("", f"{WAIT_FOR_BOTH}\n    signal.raise_signal(signal.SIGKILL)", -signal.SIGKILL),
        ("signal.signal(signal.SIGTERM, lambda *_: sys.exit(3))", TERMINATE, 3),
        (NATIVE_HANDLER, f"recording.save(); {TERMINATE}", 0),
        ("", f"{NATIVE_HANDLER}; recording.save(); {TERMINATE}", 0),
    ],
    ids=["terminated", "killed", "own handler", "earlier C handler", "later C handler"],
)
def test_a_signal_leaves_the_log_and_has_its_usual_effect(
    tmp_path: Path, before: str, inside: str, exit_code: int
) -> None:
    command = [sys.executable, "-c", PROGRAM.format(before=before, inside=inside)]
    assert subprocess.run(command, cwd=tmp_path, timeout=120).returncode == exit_code
    assert dgorl.open(tmp_path / "log").measurements == dgorl.open(tmp_path / "second").measurements == (DRIVE[0],)


def test_sigterm_has_its_previous_handler_after_the_block(tmp_path: Path) -> None:
    before = signal.getsignal(signal.SIGTERM)
    recorded(DRIVE, tmp_path / "log")
    assert signal.getsignal(signal.SIGTERM) == before
