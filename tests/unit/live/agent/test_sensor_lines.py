"""Parsing and writing the JSON lines of a robot's own measurements."""

import json
from contextlib import suppress
from math import pi

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl import Bearing, Displacement, Height, Odometry, Range, Rssi
from dgorl.errors import MeasurementError
from dgorl.live.agent.sensor_lines import LONGEST_LINE, line_of, read_line
from dgorl.measurements import WORLD, RelativePose, YawRate
from dgorl.protocol.bundles.bundle import Moved

TEAM = ("r1", "r2", "läufer")
COVARIANCE = (0.01, 0.0, 0.0, 0.01, 0.0, 0.001)


def read(line: object, now: float = 1.0, history: float = 180.0):
    data = line if isinstance(line, bytes) else json.dumps(line).encode()
    return read_line(data, "r1", TEAM, now, history)


@pytest.mark.parametrize(
    ("line", "measured"),
    [
        ({"type": "odometry", "start": 0, "end": 0.5, "v": 0.5, "omega": -0.1}, Odometry("r1", 0.0, 0.5, 0.5, -0.1)),
        (
            {"type": "displacement", "start": 0, "end": 0.5, "dx": 0.2, "dy": 0, "dtheta": 0.1},
            Displacement("r1", 0.0, 0.5, 0.2, 0.0, 0.1),
        ),
        (
            {"type": "displacement", "start": 0, "end": 1, "dx": 0, "dy": 0, "dtheta": 0, "covariance": COVARIANCE},
            Displacement("r1", 0.0, 1.0, 0.0, 0.0, 0.0, COVARIANCE),
        ),
        ({"type": "rssi", "stamp": 0.5, "transmitter": "r2", "dbm": -61}, Rssi("r2", "r1", 0.5, -61.0)),
        ({"type": "range", "stamp": 0.5, "peer": "r2", "range": 4.2, "sigma": 0.1}, Range("r1", "r2", 0.5, 4.2, 0.1)),
        (
            {"type": "range", "stamp": 0.5, "peer": "läufer", "range": 4.2, "exchange": 7},
            Range("r1", "läufer", 0.5, 4.2, None, 7),
        ),
        (
            {"type": "range", "stamp": 0.5, "peer": "r2", "range": 4.2, "from_antenna": "left", "to_antenna": "a.1"},
            Range("r1", "r2", 0.5, 4.2, None, None, "left", "a.1"),
        ),
        ({"type": "range", "stamp": 0.5, "peer": "r2", "range": 4.2, "sigma": None}, Range("r1", "r2", 0.5, 4.2)),
        (
            {"type": "bearing", "stamp": 0.5, "peer": "r2", "bearing": 1.5, "sigma": 0.1},
            Bearing("r1", "r2", 0.5, 1.5, 0.1),
        ),
        (
            {"type": "pose", "stamp": 0.5, "peer": "r2", "x": 1, "y": 2, "theta": 3, "covariance": COVARIANCE},
            RelativePose("r1", "r2", 0.5, 1.0, 2.0, 3.0, COVARIANCE),
        ),
        ({"type": "height", "stamp": 0.5, "z": 1.5, "sigma": 0.1}, Height("r1", 0.5, 1.5, 0.1)),
        ({"type": "height", "stamp": 0.5, "z": -1}, Height("r1", 0.5, -1.0)),
        ({"type": "moved", "stamp": 0.5}, Moved(0.5)),
        ({"type": "yaw_rate", "stamp": 0.5, "yaw_rate": -0.2, "temperature": 31}, YawRate("r1", 0.5, -0.2)),
        (
            {"type": "odometry", "start": 0, "end": 0.5, "v": 0.5, "omega": 0, "gyro_aided": True},
            Odometry("r1", 0.0, 0.5, 0.5, 0.0, gyro_aided=True),
        ),
    ],
)
def test_every_line_type_round_trips(line: dict[str, object], measured: object) -> None:
    assert read(line) == measured
    assert read(line_of(measured)) == measured


def test_a_position_is_a_range_and_a_bearing() -> None:
    fields = {"type": "position", "stamp": 0.5, "peer": "r2", "x": 0, "y": 2, "covariance": [0.04, 0, 0.01]}
    distance, bearing = read(fields)
    assert distance == Range("r1", "r2", 0.5, 2.0, 0.1, from_antenna="body_origin", to_antenna="body_origin")
    assert bearing == Bearing("r1", "r2", 0.5, pi / 2, 0.1)


@pytest.mark.parametrize(
    ("line", "what"),
    [
        (b"", "truncated"),
        (b"what?", "malformed"),
        (b"\xff\xfe", "malformed|utf"),
        (b"[1, 2]", "object"),
        (b'{"type": "odometry", "start": NaN, "end": 1, "v": 0, "omega": 0}', "start must be finite"),
        ({"stamp": 0.5}, "type"),
        ({"type": "odometri"}, "odometri"),
        ({"type": "rssi", "transmitter": "r2", "dbm": -60}, "stamp"),
        ({"type": "rssi", "stamp": None, "transmitter": "r2", "dbm": -60}, "stamp"),
        ({"type": "rssi", "stamp": "now", "transmitter": "r2", "dbm": -60}, "stamp"),
        (
            {"type": "rssi", "stamp": 0.5, "transmitter": "laufer", "dbm": -60},
            "file; did you mean `läufer`",
        ),
        ({"type": "rssi", "stamp": 0.5, "transmitter": "r1", "dbm": -60}, "cannot measure itself"),
        ({"type": "range", "stamp": 0.5, "peer": "r2", "range": -4.2}, "negative"),
        ({"type": "range", "stamp": 0.5, "peer": "r2", "range": 9e5}, r"range cannot be 900000 m; is it in mm"),
        ({"type": "bearing", "stamp": 0.5, "peer": "r2", "bearing": 179}, "cannot be 179 rad; is it in degrees"),
        ({"type": "rssi", "stamp": 0.5, "transmitter": "r2", "dbm": 61}, "dbm cannot be 61 dBm"),
        ({"type": "odometry", "start": 1, "end": 0.5, "v": 0, "omega": 0}, "must end after it starts"),
        ({"type": "odometry", "start": 1e300, "end": 1e301, "v": 0, "omega": 0}, "within"),
        ({"type": "moved", "stamp": 1e300}, "time in seconds"),
        ({"type": "moved", "stamp": 11.5}, r"10\.5 s ahead of this robot's clock"),
        ({"type": "height", "stamp": -179.5, "z": 1}, r"180\.5 s behind this robot's clock"),
        pytest.param(b'{"type": "moved", "stamp": 0.5' + b" " * LONGEST_LINE + b"}", "bytes in one line", id="long"),
    ],
)
def test_errors_name_the_problem(line: object, what: str) -> None:
    with pytest.raises(MeasurementError, match=what):
        read(line)


def test_a_known_initial_pose_has_no_line() -> None:
    with pytest.raises(MeasurementError):
        line_of(RelativePose(WORLD, "r1", 0.0, 0.0, 0.0, 0.0, COVARIANCE, prior=True))


@pytest.mark.long
@settings(max_examples=50, deadline=None)
@given(
    st.binary(max_size=200)
    | st.text().map(str.encode)
    | st.recursive(
        st.none() | st.booleans() | st.floats() | st.text(max_size=5),
        lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.sampled_from(("type", "stamp", "peer")), inner),
        max_leaves=8,
    ).map(lambda value: json.dumps(value).encode())
)
def test_arbitrary_input_raises_only_measurement_errors(line: bytes) -> None:
    with suppress(MeasurementError):
        read(line)


@settings(max_examples=50, deadline=None)
@given(st.floats(0.0, 1.0), st.floats(-6.2, 6.2), st.floats(1e-3, 50.0))
def test_numbers_round_trip_exactly(stamp: float, bearing: float, length: float) -> None:
    assert read(line_of(Bearing("r1", "r2", stamp, bearing))) == Bearing("r1", "r2", stamp, bearing)
    step = Odometry("r1", stamp - length, stamp, bearing, length)
    assert read(line_of(step)) == step
