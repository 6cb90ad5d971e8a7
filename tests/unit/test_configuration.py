"""Settings are merged by name, and invalid ones are refused with an error that names the setting."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest

from dgorl import Configuration
from dgorl.configuration import Limits, Ranging, merge, supplied_settings
from dgorl.errors import ConfigurationError
from dgorl.logs.journal import RunStart, run_configuration
from dgorl.logs.log import Log
from dgorl.protocol.releases import difference


@pytest.mark.parametrize(
    ("section", "changes", "message"),
    [
        ("ranging", {"scale": 0}, "ranging.scale must be positive"),
        ("ranging", {"sigma": 0.1, "sigma_per_metre": -0.01}, "ranging.sigma_per_metre must be at least 0"),
        *((section, {"thinning": -1}, "thinning must be at least 0") for section in ("radio", "ranging", "bearings")),
    ],
)
def test_out_of_range_sensor_settings_are_refused(section: str, changes: dict[str, float], message: str) -> None:
    with pytest.raises(ConfigurationError, match=f"file: {message}"):
        merge(Configuration(), {section: changes}, "file")


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"neighbourhood": "8"}, "`neighbourhood` must be a whole number or all, got '8'"),
        ({"calibration": "no"}, "`calibration` must be true or false or priors, got 'no'"),
        ({"solver": "gtsm"}, "`solver` must be native or g2o or gtsam, got 'gtsm'"),
        ({"window": np.array([10.0, 20.0])}, "`window` must be a number or all"),
        ({"ranging": Ranging(sigma="0.1")}, "`ranging.sigma` must be a number or null, got '0.1'"),  # type: ignore[arg-type]
        ({"ranging": {"sgma": 0.1}}, "unknown setting `ranging.sgma`; did you mean `sigma`"),
        ({"ranging": 0.1}, "`ranging` must be a mapping, got 0.1"),
        ({"antennas": {"r1": (0.1,)}}, r"`antennas.r1` must be \[x, y, z\] in meters"),
        (
            {"beacons": {"door": "here"}},
            r"`beacons.door` must be a list of 2 numbers within ±1e\+10 like \[1, 2\] or .* 3 .* or null, got 'here'",
        ),
        ({"beacons": {"door": (1e300, 0.0)}}, r"`beacons.door` must be a list of 2 numbers within .* got .*1e\+300"),
        ({"beacons": ["door"]}, "`beacons` must be a mapping"),
        ({"beacons": {1: (0.0, 0.0)}}, "`beacons.1` has a name that is not a string: write it in quotes"),
        ({"antennas": {1: (0.0, 0.0, 0.0)}}, "`antennas.1` has a name that is not a string"),
        ({"beacons": {"a": 0, 0: None}}, "`beacons.a` must be a list of 2 numbers .* got 0"),  # YAML's {a: 0,0}
    ],
)
def test_values_of_a_wrong_type_are_refused_in_a_program_as_in_a_file(changes: dict[str, Any], message: str) -> None:
    with pytest.raises(ConfigurationError, match=f"^{message}"):
        Configuration(**changes)
    with pytest.raises(ConfigurationError, match=f"^file: {message}"):
        merge(Configuration(), changes, "file")


def test_a_program_and_a_file_give_the_same_settings() -> None:
    limits = Limits(speed=1, disc=[0, 0, np.float32(5.0)])  # type: ignore[arg-type]
    supplied: dict[str, Any] = {"window": 20, "seed": np.int64(3), "beacons": {"door": [0, 1], "crate": None}}
    result = Configuration(**supplied, limits=limits, antennas={"r1": {"left": (0, 0.2)}})  # type: ignore[dict-item]
    file = {**supplied, "limits": {"speed": 1.0, "disc": [0, 0, 5]}, "antennas": {"r1": {"left": [0, 0.2]}}}
    assert result == merge(Configuration(), file, "file")
    assert (result.beacons["door"], type(result.seed), limits.speed) == ((0.0, 1.0), int, 1)


BASE: dict[str, Any] = {
    "antennas": {"r1": {"left": [0.0, 0.2, 0.0], "right": [0.0, -0.2, 0.0]}, "door": [0.0, 0.0, 2.0]},
    "beacons": {"door": [1.0, 2.0]},
    "odometry": {"r1": "skid_steer", "p1": "none"},
    "devices": {"p1": {"maximum_speed": 3.0}},
    "ranging": {"sigma": 0.1},
}


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"odometry": "differential"}, {"r1": "skid_steer", "p1": "none", "default": "differential"}),
        ({"odometry": {"r1": "ackermann"}}, {"r1": "ackermann", "p1": "none"}),
        ({"odometry": {}}, {}),
        ({"odometry": {"p1": None}}, {"r1": "skid_steer"}),
        ({"devices": {}}, {}),
        ({"devices": {"p1": None, "r1": {"linear_scale": 1.1}}}, {"r1": {"linear_scale": 1.1}}),
        ({"devices": {"p1": {}}}, {"p1": {}}),
        ({"devices": {"p1": {"maximum_speed": None}}}, {"p1": {}}),
        ({"beacons": {}}, {}),
        ({"antennas": {}}, {"door": [0.0, 0.0, 2.0]}),
        ({"antennas": {"r1": None}}, {"door": [0.0, 0.0, 2.0]}),
        ({"antennas": {"r1": {"left": None, "right": None}}}, {"door": [0.0, 0.0, 2.0]}),
        ({"antennas": {"r1": {"left": None}, "door": None}}, {"r1": {"right": [0.0, -0.2, 0.0]}}),
        ({"ranging": {}}, BASE["ranging"]),
        ({"devices": {"r1": {"linear_scale": 1.1}}}, {"p1": {"maximum_speed": 3.0}, "r1": {"linear_scale": 1.1}}),
        ({"devices": {"p1": {"range_offset": 0.1}}}, {"p1": {"maximum_speed": 3.0, "range_offset": 0.1}}),
        ({"beacons": {"crate": None}}, {"door": [1.0, 2.0], "crate": None}),
        ({"beacons": {"door": None}}, {"door": None}),
        ({"antennas": {"r1": [0.1, 0.0, 0.0]}}, {"r1": [0.1, 0.0, 0.0], "door": [0.0, 0.0, 2.0]}),
        (
            {"antennas": {"r1": {"left": [0.0, 0.3]}}},
            {"r1": {"left": [0.0, 0.3, 0.0], "right": [0.0, -0.2, 0.0]}, "door": [0.0, 0.0, 2.0]},
        ),
        ({"ranging": {"offset": 0.2}}, {"sigma": 0.1, "offset": 0.2}),
    ],
)
def test_a_change_keeps_all_that_it_does_not_mention(changes: dict[str, Any], expected: dict[str, Any]) -> None:
    (section,) = changes
    assert supplied_settings(merge(Configuration(**BASE), changes, "file")) == BASE | {section: expected}


def test_an_override_of_one_device_differs_only_in_that_device() -> None:
    """The other entries of a journal's last run must not override those of its earlier runs."""
    changes = {"devices": {"r1": {"linear_scale": 1.1}}}
    assert difference(supplied_settings(merge(Configuration(**BASE), changes, "file")), BASE) == changes


@pytest.mark.parametrize("section", ["devices", "antennas", "odometry"])
def test_removing_an_unknown_name_is_refused(section: str) -> None:
    with pytest.raises(ConfigurationError, match=f"file: `{section}.r9` is empty"):
        merge(Configuration(**BASE), {section: {"r9": None}}, "file")


@pytest.mark.parametrize(
    "changes",
    [
        *({section: {}} for section in ("devices", "antennas", "beacons", "odometry")),
        {"odometry": {"p1": None}},
        {"antennas": {"r1": {"left": None}}},
        {"devices": {"p1": None, "r1": {"linear_scale": 1.1}}},
        {"beacons": {"door": None}},
    ],
)
def test_a_removal_applies_to_the_earlier_runs_of_a_journal(changes: dict[str, Any]) -> None:
    more = {"devices": {"r2": {"range_offset": 0.1}}, "antennas": {"r2": [0, 0, 1]}, "odometry": {"r2": "ackermann"}}
    earlier = merge(Configuration(**BASE), more, "file")
    log = Log(Path("r1.journal"), ("r1", "r2"), (), configuration=BASE)
    step = RunStart(0.0, (), ("r1", 0), settings=supplied_settings(earlier))
    assert run_configuration(log, step, log.settings(changes)) == merge(earlier, changes, "file")
