"""Poses and twists become odometry, from the form that is right."""

from collections import Counter
from collections.abc import Callable
from itertools import pairwise
from pathlib import Path

import numpy as np
import pytest

import dgorl
from dgorl import Bearing, Configuration, se2
from dgorl.configuration import Bearings
from dgorl.logs.checks import with_checked_sensors
from dgorl.logs.log import Log, in_order
from dgorl.measurements import Displacement, Movement, Range
from dgorl.se2 import Array
from dgorl.sensing.forms import Form
from dgorl.sensing.kinds import BY_NAME
from dgorl.sensing.steps import OdometryStream, Sample, Source, convert_recording
from dgorl.sensing.trajectory import dead_reckon
from dgorl.tools.diagnostics.repairs.advice import try_repairs
from tests.support.curves import ROBOTS, STEP, TIMES, measurements, motion

OMEGA = motion("r1")[1]
V = motion("r1")[0] * np.where(np.abs(TIMES - 20) < 4, -1, 1)
HEADING = motion("r1")[2][:, 2]
POSITION = np.append(0, np.cumsum(V * STEP * np.exp(1j * (HEADING + OMEGA * STEP / 2)))[:-1])
CORRECTIONS = np.repeat(np.random.default_rng(0).normal(0, 0.25, (41, 2)) @ [1, 1j], 10)[: len(TIMES)]


def read(folder: Path, **changes: Array) -> Log:
    columns = {"t": TIMES, "x": POSITION.real, "y": POSITION.imag, "theta": HEADING, "v": V, "omega": OMEGA} | changes
    if "qz" in columns:
        del columns["theta"]
    np.savetxt(folder / "r1_odom.csv", np.column_stack(list(columns.values())), delimiter=",", header=",".join(columns))
    (folder / "ranges.csv").write_text("t,from,to,range\n1,r1,r2,3\n")
    return dgorl.open(folder)


def path_error(steps: list[Movement]) -> float:
    path = dead_reckon(steps)
    return float(np.abs(path.positions_at(TIMES) @ [1, 1j] - POSITION).max())


QUATERNION = {"qz": np.sin(HEADING / 2), "qw": np.cos(HEADING / 2)}
JUMPING = {"x": (POSITION + CORRECTIONS).real, "y": (POSITION + CORRECTIONS).imag}


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({}, []),
        (QUATERNION, []),
        (JUMPING, []),
        (QUATERNION | {"v": np.abs(V)}, []),
        ({"v": np.abs(V)}, ["positive speed while its poses move backward; its poses are used"]),
        ({"v": V * np.cos(HEADING), "vy": V * np.sin(HEADING)}, ["twists in the fixed frame"]),
        ({"v": V * np.cos(HEADING)}, ["twists in the fixed frame"]),
        ({"omega": 0 * OMEGA}, ["twists of zero"]),
        (QUATERNION | JUMPING, ["corrections by GPS or SLAM; its twists are used"]),
        ({"x": 100 * POSITION.real, "y": 100 * POSITION.imag}, ["contradict its poses; its twists are used"]),
    ],
)
def test_the_right_form_is_used_from_the_start(tmp_path: Path, changes: dict[str, Array], words: list[str]) -> None:
    log = read(tmp_path, **changes)
    assert path_error([m for m in log.measurements if isinstance(m, Movement)]) < 0.02
    assert all(text in fault.what for text, fault in zip(words, log.faults, strict=True))
    assert not log.skipped


def test_unreadable_poses_beside_twists_are_only_noted(tmp_path: Path) -> None:
    (tmp_path / "odometry.csv").write_text("t,robot,x,y,theta,v,omega\n0,r1,0,0,0,1,0\n0.1,r1,far,0,0,1,0\n")
    (tmp_path / "ranges.csv").write_text("t,from,to,range\n0.1,r1,r2,3\n")
    log = dgorl.open(tmp_path)
    assert dgorl.Odometry("r1", 0.0, 0.1, 1.0, 0.0) in log.measurements
    assert any("not compared with the poses" in note and "odometry.csv:3" in note for note in log.notes)


def test_a_stream_switches_to_its_twists_after_a_few_corrections() -> None:
    stream, steps = OdometryStream(Source("r1"), Counter()), []
    poses = np.column_stack([JUMPING["x"], JUMPING["y"], HEADING]).tolist()
    for t, pose, v, omega in zip(TIMES.tolist(), poses, V.tolist(), OMEGA.tolist(), strict=True):
        steps += stream.add(Sample(t, pose, (v, omega)))
    assert stream.forms.form is Form.TWISTS
    assert [(m.v, m.omega) for m in steps if m.start >= 10] == list(zip(V[100:-1], OMEGA[100:-1], strict=True))


def test_a_sudden_start_is_motion_but_a_spike_is_not() -> None:
    skipped = Counter[str]()
    stream = OdometryStream(Source("r1"), skipped)
    xs = [1, 1, 1, 2, 3, 4, 4, *[4] * 10, 9, 4, 4]
    steps = [step for k, x in enumerate(xs) for step in stream.add(Sample(k / 10, (x, 0.0, 0.0)))]
    assert [step.dx for step in steps if step.dx] == [1, 1, 1]
    assert skipped == {"odometry step that is a jump or a reset": 2}


def streamed(poses: list[tuple[float, float, float]]) -> tuple[list[Movement], Counter[str]]:
    skipped = Counter[str]()
    stream = OdometryStream(Source("r1"), skipped)
    return [step for k, pose in enumerate(poses) for step in stream.add(Sample(k / 10, pose))], skipped


def test_a_jump_of_the_heading_is_passed_on_as_uncertain_motion() -> None:
    steps, skipped = streamed([(1 + k / 50, 0.0, -1.5 * (k > 10)) for k in range(20)])
    (jump,) = [step for step in steps if step.covariance]
    assert (jump.start, jump.dtheta, jump.covariance[5]) == pytest.approx((1.0, -1.5, 0.5**2))
    assert (len(steps), skipped) == (19, {})


@pytest.mark.parametrize(("distance", "is_real"), [(1.2, True), (30.0, False)])
def test_a_frozen_pose_may_catch_up_with_what_the_robot_can_have_driven(distance: float, is_real: bool) -> None:
    xs = [1 + min(k, 10) * 0.05 for k in range(35)] + [1.5 + distance + k * 0.05 for k in range(5)]
    steps, skipped = streamed([(x, 0.0, 0.0) for x in xs])
    assert sum(step.dx for step in steps) == pytest.approx(0.7 + distance * is_real)
    assert bool(skipped) != is_real


def test_late_and_repeated_samples_are_skipped() -> None:
    skipped = Counter[str]()
    stream = OdometryStream(Source("r1"), skipped)
    steps = [step for k in (0, 1, 2, 1, 2, 3) for step in stream.add(Sample(k / 10, (k / 32, 0.0, 0.0)))]
    assert ([step.dx for step in steps], skipped.total()) == ([1 / 32] * 3, 2)


@pytest.mark.slow
def test_twists_in_a_fixed_frame_are_not_taken_for_degrees() -> None:
    def steps(robot: str) -> list[Movement]:
        _, omega, poses = motion(robot)
        rows = np.column_stack([TIMES[:-1], TIMES[1:], np.diff(poses[:, :2], axis=0), omega[:-1] * STEP])
        return [Displacement(robot, *row) for row in rows.tolist()]

    ranges = [m for m in measurements() if isinstance(m, Range)]
    log = Log(Path("made"), ROBOTS, in_order([*steps(ROBOTS[0]), *steps(ROBOTS[1]), *ranges]))
    (mistake,) = try_repairs(log, Configuration()).mistakes
    assert "body frame" in mistake.advice


@pytest.mark.parametrize(
    ("sensor", "mirrored"),
    [
        (lambda b: np.arcsin(np.sin(b)), ("r1",)),
        (lambda b: np.where(np.abs(b) < 1.2, b, np.nan), False),
        (np.copy, False),
    ],
    ids=["two_antennas", "camera", "all_around"],
)
def test_bearings_that_cannot_tell_front_from_back(sensor: Callable[[Array], Array], mirrored: object) -> None:
    bearings = []
    for peer in ROBOTS[1:]:
        x, y, _ = se2.between(motion("r1")[2], motion(peer)[2]).T
        rows = zip(TIMES.tolist(), sensor(np.arctan2(y, x)).tolist(), strict=True)
        bearings += [Bearing("r1", peer, t, angle) for t, angle in rows if angle == angle]
    log, _ = with_checked_sensors(Log(Path("made"), ROBOTS, in_order([*measurements(), *bearings])), Configuration())
    assert (log.settings().bearings.mirrored, len(log.faults)) == (mirrored, bool(mirrored))


def test_a_mirrored_bearing_covers_both_directions() -> None:
    configuration = Configuration(bearings=Bearings(mirrored=("r1",)))
    value, sigma = BY_NAME["bearing"].calibrated(Bearing("r1", "r2", 0.0, -1.2, 0.05), configuration)
    assert value == pytest.approx(-np.pi / 2)
    assert sigma > np.pi / 2 - 1.2
    assert BY_NAME["bearing"].calibrated(Bearing("r2", "r1", 0.0, -1.2, 0.05), configuration) == (-1.2, 0.05)


@pytest.mark.parametrize(
    ("positions", "is_bridged"), [(POSITION, True), (0 * POSITION, False), (POSITION + CORRECTIONS, False)]
)
def test_sound_poses_bridge_a_gap_in_the_twists_beside_them(tmp_path, positions, is_bridged):
    kept = (TIMES < 10.0) | (TIMES > 14.0)
    columns = {"t": TIMES, "x": positions.real, "y": positions.imag, "theta": HEADING, "v": V, "omega": OMEGA}
    log = read(tmp_path, **{name: column[kept] for name, column in columns.items()})
    steps = [m for m in log.measurements if isinstance(m, Movement)]
    assert all(a.end == b.start for a, b in pairwise(steps)) == is_bridged
    end = dead_reckon(steps).positions_at(TIMES[-1:]) @ [1, 1j]
    assert (abs(end[0] - POSITION[-1]) < 0.05) == is_bridged


def test_neither_form_is_called_unused(tmp_path):
    assert not [note for note in read(tmp_path).notes if "not used" in note]
    assert "r1_odom.csv: these columns are not used: `battery`." in read(tmp_path, battery=V).notes


def test_twists_of_zero_earn_no_trust_from_a_small_first_turn() -> None:
    headings = [0.0] * 4 + [0.22, 0.47, 0.72, 0.97, 1.15, 1.26, 1.35, 1.4, 1.4]
    stream, steps = OdometryStream(Source("r1"), Counter()), []
    for k, heading in enumerate(headings):
        steps += stream.add(Sample(k / 4, (0.12 * max(k - 6, 0), 0.0, heading), (0.0, 0.0, 0.0)))
    assert dead_reckon([*steps, *stream.finish()]).headings[-1] == pytest.approx(1.4)


@pytest.mark.parametrize("turn_rate", [0.0, 0.3])
@pytest.mark.parametrize("first", list(Form))
def test_poses_are_trusted_over_twists_in_degrees(turn_rate, first):
    stamps = (np.arange(200) / 10).tolist()
    noise = np.random.default_rng(0).normal(0.5, 1.4, len(stamps))
    samples = [
        Sample(t, se2.exp(np.array([0.4 * t, 0.0, turn_rate * t])).tolist(), (0.4, 0.0, np.degrees(turn_rate) + error))
        for t, error in zip(stamps, noise, strict=True)
    ]
    converted = convert_recording(Source("r1", first), stamps, samples.__iter__, lambda *_: None)
    assert converted.form is Form.POSES
    assert all(step.covariance is None for step in converted.steps[30:])
