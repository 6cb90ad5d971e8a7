"""The setting ``corrections`` undoes wrong timestamps, signs and names, and bad entries get a clear error."""

from dataclasses import astuple
from pathlib import Path
from typing import Any

import pytest

import dgorl
from dgorl import Bearing, Configuration, Displacement, Odometry, Range, Rssi, YawRate
from dgorl.configuration import merge, supplied_settings
from dgorl.errors import ConfigurationError, LogError
from dgorl.io.yaml_files import yaml_text
from dgorl.logs.corrections import apply_corrections
from dgorl.logs.writer import write_folder
from dgorl.sensing.corrections import Corrector
from dgorl.tools.diagnostics.setting_names import check_setting_names
from tests.support.wired_team import change, mirrored_strafe, swapped_radios, wired_team, with_mistakes

LATE = {"robot": "a", "sensors": ["odometry", "gyro"], "time_offset": -1}
RADIOS = ["range", "rssi", "bearing"]


@pytest.mark.parametrize(
    ("rule", "given", "expected"),
    [
        (LATE, Odometry("a", 5.0, 6.0, 1.0, 0.5), Odometry("a", 4.0, 5.0, 1.0, 0.5)),
        (LATE, YawRate("a", 5.0, 0.5), YawRate("a", 4.0, 0.5)),
        (LATE, YawRate("b", 5.0, 0.5), YawRate("b", 5.0, 0.5)),
        (LATE, Range("a", "b", 5.0, 2.0), Range("a", "b", 5.0, 2.0)),
        (LATE | {"sensors": ["rssi"]}, Rssi("b", "a", 5.0, -60.0), Rssi("b", "a", 4.0, -60.0)),
        (LATE | {"since": 5.5}, YawRate("a", 5.0, 0.5), YawRate("a", 5.0, 0.5)),
        (LATE | {"since": 1, "time_drift": -0.25}, YawRate("a", 5.0, 0.5), YawRate("a", 3.0, 0.5)),
        ({"sensors": ["gyro"], "yaw_rate_offset": 0.25}, YawRate("a", 5.0, 0.5), YawRate("a", 5.0, 0.75)),
        (LATE | {"invert": ["forward", "turn"]}, Odometry("a", 5, 6, 1, 0.5), Odometry("a", 4, 5, -1, -0.5)),
        ({"sensors": RADIOS, "swap": ["a", "b"]}, Bearing("a", "c", 5.0, 1.0), Bearing("b", "c", 5.0, 1.0)),
        ({"sensors": RADIOS, "swap": ["a", "b"]}, Range("c", "b", 5, 2, 0.1, 7), Range("c", "a", 5, 2, 0.1, 7)),
        ({"sensors": RADIOS, "swap_peers": ["a", "b"]}, Range("a", "c", 5.0, 2.0), Range("a", "c", 5.0, 2.0)),
        ({"sensors": RADIOS, "swap_peers": ["a", "b"]}, Range("c", "a", 5.0, 2.0), Range("c", "b", 5.0, 2.0)),
        ({"sensors": RADIOS, "swap_peers": ["a", "b"]}, Range("a", "b", 5.0, 2.0), Range("a", "b", 5.0, 2.0)),
        ({"sensors": RADIOS, "ignore": ["b"]}, Range("a", "b", 5.0, 2.0), None),
        ({"sensors": ["gyro"], "ignore": ["a"]}, YawRate("a", 5.0, 0.5), None),
    ],
)
def test_an_entry_changes_only_what_it_names(rule: dict[str, Any], given: Any, expected: Any) -> None:
    assert Corrector(Configuration(corrections=(rule,))).apply(given) == expected


def test_inverting_an_axis_restores_the_steps_and_their_covariance() -> None:
    log = wired_team(seconds=6.0, strafe=0.3)
    settings = Configuration(corrections=({"robot": "r2", "sensors": ["odometry"], "invert": ["lateral"]},))
    restored, rest = apply_corrections(with_mistakes(log, mirrored_strafe("r2")), settings)
    assert not rest.corrections
    for a, b in zip(restored.measurements, log.measurements, strict=True):
        assert astuple(a) == pytest.approx(astuple(b))
    step = Corrector(settings).apply(Displacement("r2", 0.0, 1.0, 1.0, 0.0, 0.0, (1.0, 0.1, 0.2, 1.0, 0.3, 1.0)))
    assert step.covariance == (1.0, -0.1, 0.2, 1.0, -0.3, 1.0)


@pytest.mark.long
def test_a_corrected_log_gives_the_estimates_of_the_clean_one() -> None:
    log = wired_team(seconds=20.0)
    faulty = with_mistakes(log, swapped_radios("r1", "r3"))
    settings = {"period": 5.0, "corrections": [{"sensors": ["range"], "swap": ["r1", "r3"]}]}
    clean, corrected = list(dgorl.localize(log, {"period": 5.0}))[-1], list(dgorl.localize(faulty, settings))[-1]
    assert clean.estimates["r1"]["r2"].pose is not None
    assert corrected.estimates["r1"]["r2"] == clean.estimates["r1"]["r2"]


def test_the_gyro_checks_of_a_log_see_the_corrected_samples(tmp_path: Path) -> None:
    log = with_mistakes(wired_team(seconds=30.0), change(YawRate, "r2", yaw_rate=lambda m: -m.yaw_rate))
    write_folder(log, tmp_path / "log")
    assert [fault.robot for fault in dgorl.open(tmp_path / "log").faults] == ["r2"]
    (tmp_path / "log" / "team.yaml").write_text("corrections: [{robot: r2, sensors: [gyro], invert: [turn]}]\n")
    assert not dgorl.open(tmp_path / "log").faults


def test_corrections_survive_a_file_with_names_that_look_like_numbers(tmp_path: Path) -> None:
    settings = Configuration(corrections=({"sensors": ["range"], "robot": "01", "swap": ["no", "1e3"]}, LATE))
    (tmp_path / "settings.yaml").write_text(yaml_text(supplied_settings(settings)))
    assert Configuration.load(tmp_path / "settings.yaml") == settings


@pytest.mark.parametrize(
    ("value", "words"),
    [
        (LATE, "`corrections` must be a list such as"),
        ([{"robot": "a"}], r"`corrections\[1\]` needs `sensors`"),
        ([LATE, LATE | {"time_ofset": 1}], r"corrections\[2\].time_ofset`; did you mean `time_offset`"),
        ([LATE | {"time_offset": float("nan")}], "must be a number"),
        ([LATE | {"time_offset": 1e18}], "must have times within"),
        ([LATE | {"time_drift": 0.1}], "needs `since`"),
        ([LATE | {"time_drift": -1, "since": 0}], "between -0.5 and 0.5"),
        ([LATE | {"invert": ["lateral"]}], "can `invert` only"),
        ([LATE | {"yaw_rate_offset": 0.1}], "only to the gyro"),
        ([LATE | {"swap": ["a", "b"]}], "can swap names only for"),
        ([{"sensors": ["range"], "swap": ["a", "a"]}], "two different names"),
        ([{"sensors": ["range"], "swap": ["a"]}], "a list of 2 names"),
    ],
)
def test_a_bad_entry_is_refused(value: Any, words: str) -> None:
    with pytest.raises(ConfigurationError, match=words):
        merge(Configuration(), {"corrections": value}, "file")


def test_a_bad_entry_in_a_log_is_reported_with_its_line(tmp_path: Path) -> None:
    write_folder(wired_team(seconds=6.0), tmp_path / "log")
    (tmp_path / "log" / "team.yaml").write_text("robots: [r1, r2, r3]\ncorrections:\n- {robot: r2}\n")
    with pytest.raises(LogError, match=r"team.yaml:2: `corrections\[1\]` needs `sensors`"):
        dgorl.open(tmp_path / "log")


def test_a_name_that_the_log_lacks_is_reported() -> None:
    (finding,) = check_setting_names(wired_team(seconds=6.0), Configuration(corrections=(LATE | {"robot": "R2"},)))
    assert finding.what.startswith("`corrections` names `R2`, but")
    assert finding.advice == "did you mean `r2`?"


def test_a_correction_for_an_unknown_robot_gives_a_warning() -> None:
    settings = dgorl.Configuration(corrections=[{"robot": "R2", "sensors": ["odometry"], "invert": ["turn"]}])
    with pytest.warns(UserWarning, match="`corrections` names .R2., but the team's names are r1, r2") as caught:
        dgorl.Localizer("r1", settings, robots=["r1", "r2"])
    assert caught[0].filename == __file__
    with pytest.warns(UserWarning, match="`corrections` names .R2."):
        dgorl.localize(dgorl.simulate(dgorl.Scenario(robots=2, steps=2)), settings)


@pytest.mark.parametrize(("setting", "value"), [("antennas", (0.2, 0.0, 0.0)), ("odometry", "ackermann")])
def test_equipment_of_an_unknown_robot_gives_a_warning(setting, value) -> None:
    settings = dgorl.Configuration(**{setting: {"default": value, "R2": value}})
    with pytest.warns(UserWarning, match=f"`{setting}` names .R2."):
        dgorl.Localizer("r1", settings, robots=["r1", "r2"])
