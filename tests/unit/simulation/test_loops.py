"""The radios and the troubles of a closed loop, without its estimators."""

from math import dist, nan

import numpy as np
import pytest

from dgorl import (
    ClosedLoop,
    Configuration,
    ConfigurationError,
    DeadBand,
    LateCommands,
    LateData,
    Odometry,
    Person,
    PowerLoss,
    Range,
    StuckRadio,
    Wheels,
    se2,
)
from dgorl.measurements import known_at
from dgorl.sensing.kinds import robots_of
from dgorl.simulation.computers import Computers
from dgorl.simulation.loop_sensors import SimulatedSensors
from dgorl.simulation.loop_world import load_models
from dgorl.simulation.rehearsal import Rehearsal

THREE = {"r1": (0.0, 0.0, 0.0), "r2": (0.0, 5.0, 0.0), "r3": (0.0, -9.0, 0.0)}
EXACT = {"response_time": 0.0, "execution_noise": 0.0}


def run(loop, steps, command=lambda _: (0.3, 0.0)):
    """Yield the time, the true poses and the measurements that arrive, for each step."""
    rehearsal = Rehearsal(loop)
    for k in range(steps):
        measured = rehearsal.step(dict.fromkeys(loop.starts, command(k)), k / 10, (k + 1) / 10)
        yield (k + 1) / 10, rehearsal.truth, measured


def ranges_in(measured):
    return [m for m in measured if isinstance(m, Range)]


def measure_errors(steps=400, **options):
    """Return the errors (T, links) of 20 robots that drive side by side."""
    loop = ClosedLoop({f"r{k}": (0.0, 5.0 * k, 0.0) for k in range(20)}, range_sigma=0.02, **options)
    rows = ((truth, ranges_in(measured)) for _, truth, measured in run(loop, steps))
    return np.array([[m.range - dist(truth[m.robot][:2], truth[m.peer][:2]) for m in own] for truth, own in rows])


def measure_twists(loop, steps, command):
    poses = np.array([loop.starts["r1"], *(truth["r1"] for _, truth, _ in run(loop, steps, command))])
    return se2.log(se2.between(poses[:-1], poses[1:]))[:, ::2] * loop.rate


@pytest.mark.long
def test_the_radios_have_offsets_slow_errors_and_rare_outliers():
    errors = measure_errors()
    offsets = np.median(errors, axis=0)
    assert 0.04 < offsets.std() < 0.12
    rest = errors - offsets
    is_outlier = np.abs(rest) > 0.4
    assert is_outlier.mean() == pytest.approx(0.003, rel=0.3)
    assert 0.7 < (rest[is_outlier] > 0).mean() < 0.9
    rest[is_outlier] = 0.0
    assert np.corrcoef(rest[:-1].flat, rest[1:].flat)[0, 1] > 0.85


def test_ideal_radios_have_only_the_white_noise():
    errors = measure_errors(40, ideal_radios=True)
    assert errors.std() == pytest.approx(0.02, rel=0.05)
    assert abs(np.corrcoef(errors[:-1].flat, errors[1:].flat)[0, 1]) < 0.05


def test_each_antenna_ranges_to_other_robots_tags_and_anchors():
    antennas = {"r1": {"front": (0.5, 0.0, 0.0), "rear": (-0.5, 0.0, 0.0)}}
    configuration = Configuration(antennas=antennas, beacons={"a1": (0.5, 3.0, 4.0)})
    people = {"bob": Person([(-4.5, 0.0)], on_helmet=True)}
    starts = {"r1": (0.0, 0.0, 0.0), "r2": (80.5, 0.0, 0.0)}
    loop = ClosedLoop(starts, configuration, people=people, range_sigma=1e-6, ideal_radios=True)
    first, second = (
        {(m.robot, m.from_antenna, m.peer, m.to_antenna): m.range for m in ranges_in(measured)}
        for *_, measured in run(loop, 2, lambda _: (0.0, 0.0))
    )
    assert len(first) == len(second) == 8
    assert first["r1", "front", "a1", None] == pytest.approx(5.0, abs=1e-4)
    assert second["r1", "rear", "bob", None] == pytest.approx(4.0, abs=1e-4)
    assert (first["r1", "rear", "r2", None], second["r2", None, "r1", "rear"]) == pytest.approx((81, 81), abs=1e-4)


def test_a_living_robot_takes_over_the_turns_of_a_dead_one_whose_radio_answers():
    loop = ClosedLoop(THREE, Configuration(beacons={"a1": (3, 3)}), troubles=[PowerLoss("r1", 0.0, radio_answers=True)])
    for *_, measured in run(loop, 2):
        assert {(m.robot, m.peer) for m in ranges_in(measured) if "r1" in robots_of(m)} == {("r2", "r1"), ("r3", "r1")}


@pytest.mark.parametrize("only_ranges", [False, True])
def test_late_data_keeps_its_timestamps_and_its_order_and_none_is_lost(only_ranges):
    late = LateData("r2", at=1.0, delay=0.7, only_ranges=only_ranges, duration=2.0)
    arrivals = [(now, m) for now, _, own in run(ClosedLoop(THREE, gyros=True, troubles=[late]), 40) for m in own]
    assert {m for _, m in arrivals} == {m for *_, own in run(ClosedLoop(THREE, gyros=True), 40) for m in own}
    for now, m in (each for each in arrivals if isinstance(each[1], Odometry | Range)):
        is_late = "r2" in robots_of(m) and 1.0 < known_at(m) <= 3.0 and (isinstance(m, Range) or not only_ranges)
        assert now == pytest.approx(min(known_at(m) + 0.7, 3.0) if is_late else known_at(m))
    stamps = [m.end for _, m in arrivals if isinstance(m, Odometry) and m.robot == "r2"]
    assert stamps == sorted(stamps)


def test_a_stuck_radio_repeats_the_last_range_of_each_of_its_links():
    loop = ClosedLoop(THREE, troubles=[StuckRadio("r2", at=1.0, duration=1.0)])
    rows = [ranges_in(measured) for *_, measured in run(loop, 30)]
    assert [own[0].stamp for own in rows] == pytest.approx(np.arange(1, 31) / 10)
    repeats = np.diff([[m.range for m in own] for own in rows], axis=0) == 0
    assert [np.flatnonzero(link).tolist() for link in repeats.T] == [[*range(9, 19)], [], [*range(9, 19)]]


def test_late_commands_hold_the_last_one_and_then_follow_with_their_delay():
    loop = ClosedLoop(THREE, troubles=[LateCommands("r1", at=0.3, delay=0.2, duration=0.5)], **EXACT)
    speeds = measure_twists(loop, 10, lambda k: (k / 10, 0.0))[:, 0]
    assert 10 * speeds == pytest.approx([0, 1, 2, 2, 2, 3, 4, 5, 8, 9])


def test_a_robot_that_loses_power_forgets_its_late_commands():
    loop = ClosedLoop(THREE, troubles=[LateCommands("r1", 0.0, 0.2), PowerLoss("r1", 0.4)], **EXACT)
    assert measure_twists(loop, 6, lambda _: (0.5, 0.0))[:, 0] == pytest.approx([0, 0, 0.5, 0.5, 0, 0])


@pytest.mark.parametrize(
    ("command", "executed"),
    [((0.1, 0.0), (0.0, 0.0)), ((0.0, 0.5), (0.0, 0.0)), ((-0.2, 0.0), (-0.2, 0.0)), ((0.2, 0.5), (0.15, 0.75))],
)
def test_a_wheel_stands_within_its_dead_band(command, executed):
    wheels = Wheels(acceleration=100.0, turn_acceleration=100.0, track=0.4)
    loop = ClosedLoop(THREE, wheels=wheels, troubles=[DeadBand("r1", at=0.1, speed=0.15, duration=0.1)], **EXACT)
    np.testing.assert_allclose(measure_twists(loop, 3, lambda _: command), [command, executed, command], atol=1e-9)


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: LateData("r1", 1.0, -0.1), "LateData: delay must be a finite number of at least 0 seconds"),
        (lambda: LateCommands("r1", 1.0, nan), "LateCommands: delay must be"),
        (lambda: StuckRadio("r1", "soon"), "StuckRadio: at must be"),
        (lambda: StuckRadio("r1", 1.0, duration=-1.0), "StuckRadio: duration must be"),
        (lambda: DeadBand("r1", 1.0, -0.1), "DeadBand: speed must be at least 0 m/s"),
        (lambda: ClosedLoop(THREE, troubles=[DeadBand("r7", 1.0, 0.1)]), "DeadBand names 'r7'; name one of r1, r2, r3"),
    ],
)
def test_invalid_troubles_are_refused(make, message):
    with pytest.raises(ConfigurationError, match=message):
        make()


def test_the_sensors_and_the_computers_need_only_the_motion_of_some_other_physics():
    loop = ClosedLoop(THREE, known_starts=True)
    sensors = SimulatedSensors(loop, load_models(loop))
    computers = Computers(loop)
    twists = dict.fromkeys(THREE, np.array([0.3, 0.0, 0.2]))
    for k in range(60):
        before, now = k / 10, (k + 1) / 10
        truth = {name: se2.compose(start, se2.exp(twists[name] * now)) for name, start in THREE.items()}
        estimates = computers.estimate(before, now, sensors.measure(before, now, truth, twists))
    assert dist(estimates["r2"].team_pose.pose[:2], truth["r2"][:2]) < 0.5
