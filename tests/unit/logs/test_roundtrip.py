"""A log that is written and read again is the same log, to the last bit."""

import dataclasses
from itertools import pairwise
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import numpy as np
import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st

from dgorl.errors import LogError, OutputError
from dgorl.findings import Code
from dgorl.logs import formats
from dgorl.logs.log import Log, in_order
from dgorl.logs.stamps import TOO_FEW_TIMESTAMPS
from dgorl.logs.writer import write_folder
from dgorl.measurements import Bearing, Displacement, Height, Measurement, Odometry, Range, RelativePose, Rssi, Start
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario

numbers = st.floats(-1e9, 1e9)
positive = st.floats(1e-6, 1e6)
OFFSETS = (-1e6, 0.0, 1.7e9)
"""The times at which a generated log may begin, in seconds."""


def assert_same(a: Log, b: Log) -> None:
    """Compare two logs, except for their paths and their input summaries."""
    for field in ("robots", "measurements", "starts", "configuration"):
        assert getattr(a, field) == getattr(b, field)
    assert sorted(a.truth) == sorted(b.truth)
    for robot, rows in a.truth.items():
        np.testing.assert_array_equal(rows, b.truth[robot])


def round_trip(log: Log) -> Log:
    with TemporaryDirectory() as folder:
        write_folder(log, folder)
        return formats.read(folder)


@st.composite
def small_logs(draw: st.DrawFn) -> Log:
    names = st.from_regex(r"\A\w[\w.-]{0,4}\Z")
    robots = draw(st.lists(names, min_size=2, max_size=4, unique=True))
    offset = draw(st.sampled_from(OFFSETS))
    stamps = st.floats(offset, offset + 8e4)
    measurements: list[Measurement] = []
    twists = draw(st.booleans())
    for k, robot in enumerate(robots):
        times = sorted(draw(st.lists(stamps, min_size=2 if k == 0 else 0, max_size=6, unique=True)))
        epoch = 0
        for start, following in pairwise(times):
            end = min(following, start + draw(st.floats(1e-3, 59.0)))
            epoch += draw(st.integers(0, 1))
            if twists:
                measurements.append(Odometry(robot, start, end, draw(numbers), draw(numbers), epoch))
            else:
                xx, yy, tt = draw(positive), draw(positive), draw(positive)
                covariance = draw(st.sampled_from([None, (xx, 0.0, -0.0, yy, 0.0, tt)]))
                step = (draw(numbers), draw(numbers), draw(numbers))
                measurements.append(Displacement(robot, start, end, *step, covariance, epoch))
    pairs = st.permutations(robots).map(lambda order: order[:2])
    sigma = st.none() | positive
    signed, unsigned, exchange = numbers, st.floats(1e-3, 60), st.none() | st.integers(0, 2**64)
    antenna = st.sampled_from([None, "left", "right"])
    for a, b in draw(st.lists(pairs, max_size=8)):
        link_measurements = (
            st.builds(Rssi, st.just(a), st.just(b), stamps, st.floats(-120, -2)),
            st.builds(Range, st.just(a), st.just(b), stamps, unsigned, sigma, exchange, antenna, antenna),
            st.builds(Bearing, st.just(a), st.just(b), stamps, signed, sigma),
        )
        measurements.append(draw(st.one_of(link_measurements)))
    height = st.builds(Height, st.sampled_from(robots), stamps, signed, sigma)
    measurements += draw(st.lists(height, max_size=4))
    # More timestamps that are this far apart would be taken for another unit.
    assume(
        len({t for m in measurements for t in ((m.start, m.end) if hasattr(m, "end") else (m.stamp,))})
        <= TOO_FEW_TIMESTAMPS
    )
    truth: dict[str, Any] = {}
    for robot in draw(st.sets(st.sampled_from(robots))):
        times = sorted({measurements[0].start, *draw(st.lists(stamps, max_size=4))})
        truth[robot] = np.array([[t, draw(numbers), draw(numbers), draw(numbers)] for t in times])
    pose = st.tuples(numbers, numbers, numbers)
    start = st.builds(Start, stamps, pose) if draw(st.booleans()) else st.builds(Start, st.just(offset), pose)
    starts = draw(st.dictionaries(st.sampled_from(robots), start))
    radio = draw(st.fixed_dictionaries({}, optional={"sigma_db": positive, "rssi_at_1m_dbm": numbers}))
    configuration = draw(st.sampled_from([{}, {"radio": radio}, {"motion": {"lag": 0.5}}]))
    positions = {"left": [0.5, 1e-7, -1.0], "right": [0.0, -0.2, 0.0]}
    named = any(isinstance(m, Range) and (m.from_antenna or m.to_antenna) for m in measurements)
    configuration = {"antennas": {"default": positions} if named else {robots[0]: [0.5, 1e-7, -1.0]}, **configuration}
    measurements = list({repr(m): m for m in measurements}.values())  # The reader drops duplicates.
    return Log(Path("made"), tuple(robots), in_order(measurements), truth, starts, configuration, {})


@pytest.mark.slow
@given(small_logs())
@settings(max_examples=40, deadline=None, derandomize=True)
def test_small_logs(log: Log) -> None:
    read = round_trip(log)
    # Random heights can sink like those that point down, which every reader reports and leaves out.
    sunk_at = {fault.robot: fault.since for fault in read.faults if fault.code is Code.HEIGHT_INVERTED}
    kept = (m for m in log.measurements if not (isinstance(m, Height) and m.stamp >= sunk_at.get(m.robot, np.inf)))
    assert_same(dataclasses.replace(log, measurements=tuple(kept)), read)


@pytest.mark.long
@given(small_logs(), st.randoms())
@settings(max_examples=20, deadline=None, derandomize=True)
def test_sorting_does_not_depend_on_the_input_order(log: Log, random: Any) -> None:
    shuffled = list(log.measurements)
    random.shuffle(shuffled)
    assert in_order(shuffled) == log.measurements


@pytest.mark.parametrize(
    "scenario",
    [
        Scenario(),
        Scenario(sensors=("rssi", "range", "bearing"), nlos=0.2, teleport="r2@20:5", wheel_lag=0.2, steps=60),
        Scenario(sensors=("range",), motion="formation", period=0.3, robots=3),
        Scenario(sensors=("bearing",), motion="static", comm_range=5.0),
        Scenario(comm_range=1e-3, steps=3),
        Scenario(sensors=("range", "pose"), beacons=3, surveyed=True, nlos=0.3, steps=20),
        Scenario(sensors=("pose",), beacons=1, steps=20),
        Scenario(sensors=("range",), robots=3, drones=2, steps=10),
        Scenario(sensors=("range", "rssi"), robots=2, antennas=3, steps=4),
    ],
)
def test_simulated_logs(scenario: Scenario) -> None:
    log = simulate(scenario)
    assert_same(log, round_trip(log))


def test_writing_a_log_replaces_the_previous_one(tmp_path: Path) -> None:
    write_folder(simulate(Scenario(sensors=("rssi", "bearing"), steps=3)), tmp_path / "a" / "log")
    second = simulate(Scenario(sensors=("range",), steps=3))
    write_folder(second, tmp_path / "a" / "log")
    assert_same(second, formats.read(tmp_path / "a" / "log"))
    assert not (tmp_path / "a" / "log" / "bearings.csv").exists()


STEP = Odometry("r1", 0.0, 1.0, 0.0, 0.0)
LATER = Odometry("r1", 1.0, 2.0, 0.0, 0.0)
POSE = RelativePose("r1", "r2", 0.0, 0.0, 0.0, 0.0, (1.0, 0.0, 0.0, 1.0, 0.0, 1.0), prior=True)


@pytest.mark.parametrize(
    ("robots", "measurements", "configuration", "message"),
    [
        (("r1", "r 2"), [STEP], {}, "cannot name a robot `r 2`"),
        (("r1", "r2"), [STEP, POSE], {}, "holds known initial poses only in team.yaml"),
        (
            ("r1", "r2"),
            [STEP, Displacement("r2", 0.0, 1.0, 0.0, 0.0, 0.0)],
            {},
            "either twists or displacements",
        ),
        (("r1", "r2"), [STEP], {"window": 10}, "cannot hold the setting `window`"),
        (
            ("r1", "r2"),
            [dataclasses.replace(STEP, epoch=1), LATER],
            {},
            "epochs of r1 must follow one another",
        ),
    ],
)
def test_unsupported_content_is_refused(
    tmp_path: Path, robots: tuple[str, ...], measurements: list[Measurement], configuration: Any, message: str
) -> None:
    log = Log(Path("made"), robots, tuple(measurements), {}, {}, configuration, {})
    with pytest.raises(LogError, match=message):
        write_folder(log, tmp_path / "log")
    assert not (tmp_path / "log").exists()


def test_an_unwritable_path_is_reported(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(OutputError, match="not a folder"):
        write_folder(simulate(Scenario(steps=1)), tmp_path / "file")
