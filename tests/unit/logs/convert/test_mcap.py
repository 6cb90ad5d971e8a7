"""A log survives a round trip through MCAP, and other programs can read the file."""

import dataclasses
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import numpy as np
import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st
from mcap.reader import make_reader
from mcap_ros2.decoder import DecoderFactory

from dgorl.errors import LogError
from dgorl.logs import formats
from dgorl.logs.convert.mcap import write_mcap
from dgorl.logs.convert.messages import nanoseconds
from dgorl.logs.convert.views import PeerSeries, WorldSeries
from dgorl.logs.journal import RunStart
from dgorl.logs.log import Live, LiveStep, Log, Part, in_order
from dgorl.measurements import ClockReading, Odometry, Range, RelativePose, known_at
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from tests.unit.logs.test_roundtrip import LATER, POSE, STEP, small_logs


def round_trip(log: Log) -> Log:
    with TemporaryDirectory() as folder:
        write_mcap(log, Path(folder, "log.mcap"))
        return formats.read(Path(folder, "log.mcap"))


def assert_same(a: Log, b: Log) -> None:
    """Compare two logs. Ground truth is compared to the nanosecond, and its headings modulo full turns."""
    for name in ("robots", "measurements", "starts", "live"):
        assert getattr(a, name) == getattr(b, name)
    assert a.truth.keys() == b.truth.keys()
    for robot, rows in a.truth.items():
        np.testing.assert_allclose(b.truth[robot][:, 0], rows[:, 0], rtol=0, atol=1e-9)
        np.testing.assert_array_equal(b.truth[robot][:, 1:3], rows[:, 1:3])
        heading_difference = np.exp(1j * b.truth[robot][:, 3]) - np.exp(1j * rows[:, 3])
        np.testing.assert_allclose(np.abs(heading_difference), 0.0, atol=1e-6)


@pytest.mark.slow
@given(small_logs())
@settings(max_examples=12, deadline=None)
def test_small_logs(log: Log) -> None:
    exchanges = [getattr(m, "exchange", None) or 0 for m in log.measurements]
    stamps = [known_at(m) for m in log.measurements] + [rows[0, 0] for rows in log.truth.values()]
    assume(min(stamps) >= 0 and max(exchanges) < 2**64)
    are_distinct = all((np.diff(rows[:, 0]) > 1e-8).all() for rows in log.truth.values())
    assume(are_distinct)  # ROS cannot distinguish poses within one nanosecond.
    assert_same(log, round_trip(log))


def test_a_journal_round_trip() -> None:
    """Updates, clocks, initial poses and a restart with other settings all survive."""
    start, measured_pose = dataclasses.replace(POSE, reference="world"), dataclasses.replace(POSE, prior=False)
    reading = ClockReading("r2", 2**64 - 1, "r1", 7, 1.5, 2.5)
    first = LiveStep(
        1.0, (Part((start,)), Part((STEP,), ("r1", 7)), Part((), ("r2", 2**64 - 1), (reading,))), ("r1", 7)
    )
    steps = (first, LiveStep(1.5, ()), LiveStep(2.0, (Part((LATER, measured_pose), ("r1", 7)),)))
    accepted = (Part((start,)), Part((STEP,), ("r1", 9)))
    restart = RunStart(1.75, accepted, ("r1", 9), settings={"period": 0.2})  # Its clock was set back.
    log = Log(Path("made"), ("r1", "r2"), in_order([STEP, LATER, measured_pose]), live=Live("r1", (*steps, restart)))
    assert_same(log, round_trip(log))


def test_updates_before_the_time_zero_keep_their_times(tmp_path: Path) -> None:
    step = Odometry("r1", 0.0, 0.5, 1.0, 0.0)
    steps = (LiveStep(-1.0, ()), LiveStep(-0.5, ()), LiveStep(0.5, (Part((step,)),)))
    log = Log(Path("made"), ("r1", "r2"), in_order([step]), live=Live("r1", steps))
    poses = WorldSeries("r1", np.array([-1.0, 0.5]), np.zeros((2, 3)), np.array([np.eye(3)] * 2))
    write_mcap(log, tmp_path / "log.mcap", [poses])
    assert_same(log, formats.read(tmp_path / "log.mcap"))


def test_the_foxglove_reader_opens_the_exported_file(tmp_path: Path) -> None:
    """Messages are in time order and have types that viewers draw, and estimates are in the right frame."""
    log = simulate(Scenario(robots=2, steps=10, sensors=("range",)))
    t = np.array([1.0, 1.5])
    pose = np.array([[np.nan] * 3, [1.0, 2.0, np.pi / 2]])
    covariance = np.array([np.diag([1.0, 4.0, 9.0])] * 2)
    series = PeerSeries("r1", "r2", t, pose, covariance, ("isolated", "tracked"), ("no data yet", ""))
    write_mcap(log, tmp_path / "log.mcap", [series])
    with (tmp_path / "log.mcap").open("rb") as file:
        messages = list(
            make_reader(file, decoder_factories=[DecoderFactory()]).iter_decoded_messages(log_time_order=False)
        )
    times = [m.message.log_time for m in messages]
    assert times == sorted(times)
    types = {m.channel.topic: m.schema.name for m in messages}
    assert types["/r1/odom"] == "nav_msgs/msg/Odometry"
    assert types["/r2/truth"] == "geometry_msgs/msg/PoseStamped"
    (estimate,) = [m.decoded_message for m in messages if m.channel.topic == "/dgorl/r1/r2/pose"]
    assert estimate.header.frame_id == "r1/base_link"
    assert (estimate.pose.pose.position.x, estimate.pose.pose.position.y) == (1.0, 2.0)
    assert [estimate.pose.covariance[k] for k in (0, 7, 35, 1)] == [1.0, 4.0, 9.0, 0.0]
    assert [m.decoded_message.status[0].message for m in messages if m.channel.topic == "/dgorl/r1/status"] == [
        "isolated: no data yet", "tracked",
    ]  # fmt: skip
    frames = {
        (f.header.frame_id, f.child_frame_id)
        for m in messages
        if m.channel.topic == "/tf"
        for f in m.decoded_message.transforms
    }
    assert frames == {("world", "r1/base_link"), ("world", "r2/base_link"), ("r1/base_link", "r1/sees/r2")}


@pytest.mark.parametrize(
    ("measurement", "message"),
    [
        (dataclasses.replace(STEP, start=-0.5), "ROS counts seconds from 0"),
        (dataclasses.replace(STEP, start=2.0**31, end=2.0**31 + 1), "ROS counts seconds from 0"),
        (Range("r1", "r2", 0.0, 1.0, exchange=2**64), "too large for ROS"),
    ],
)
def test_numbers_outside_the_range_of_ros_types_are_refused(tmp_path: Path, measurement: Any, message: str) -> None:
    log = Log(Path("made"), ("r1", "r2"), (measurement, LATER))
    with pytest.raises(LogError, match=message):
        write_mcap(log, tmp_path / "log.mcap")
    assert not list(tmp_path.iterdir())


@given(st.floats(0, 2**31 - 1))
def test_nanoseconds_are_exact(stamp: float) -> None:
    """A Unix time survives the conversion to nanoseconds and back."""
    back = nanoseconds(stamp) / 1_000_000_000
    assert abs(back - stamp) <= 5e-10
    assert back == stamp or stamp < 2**23


def test_relative_poses_are_exported() -> None:
    log = Log(Path("made"), ("r1", "r2"), in_order([STEP, POSE]))
    assert any(isinstance(m, RelativePose) for m in round_trip(log).measurements)


def test_a_file_of_format_version_1_is_migrated() -> None:
    """Release 1fb5a3d wrote this file from a journal-like log with all settings spelled out."""
    log = formats.read(Path(__file__).with_name("version1.mcap"))
    assert log.measurements == (Odometry("r1", 0.0, 0.5, 1.0, 0.1), Range("r1", "r2", 0.5, 3.0, 0.1))
    assert log.configuration == {"ranging": {"sigma": 0.3}}


def test_a_newer_format_version_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("dgorl.logs.convert.mcap.FORMAT_VERSION", 98)
    write_mcap(Log(Path("made"), ("r1", "r2"), (STEP,)), tmp_path / "log.mcap")
    with pytest.raises(LogError, match=r"format version 98.*upgrade DGORL"):
        formats.read(tmp_path / "log.mcap")


def test_world_poses_are_exported_and_place_the_odometry_frame(tmp_path: Path) -> None:
    """The robot has driven 2 m, and then stands at (10, 5) and faces along y."""
    log = Log(tmp_path, ("r1",), (Odometry("r1", 0.0, 1.0, 1.0, 0.0), Odometry("r1", 1.0, 2.0, 1.0, 0.0)))
    own = WorldSeries("r1", np.array([2.0]), np.array([[10.0, 5.0, np.pi / 2]]), np.diag([1.0, 2.0, 3.0])[None])
    write_mcap(log, tmp_path / "log.mcap", [own])
    with (tmp_path / "log.mcap").open("rb") as file:
        reader = make_reader(file, decoder_factories=[DecoderFactory()])
        (pose,) = (each.decoded_message for each in reader.iter_decoded_messages(["/dgorl/r1/team_pose"]))
        transforms = [each.decoded_message.transforms[0] for each in reader.iter_decoded_messages(["/tf"])]
    assert (pose.header.frame_id, pose.pose.pose.position.x, pose.pose.covariance[35]) == ("world", 10.0, 3.0)
    (correction,) = (each for each in transforms if each.header.frame_id == "world")
    assert correction.child_frame_id == "r1/odom"
    assert (correction.transform.translation.x, correction.transform.translation.y) == pytest.approx((10.0, 3.0))
