"""Tests of the public Python API: exported names, settings, logs and estimates."""

import copy
import json
import pickle
import pydoc
import subprocess
import sys
from collections.abc import Callable
from dataclasses import fields, is_dataclass, replace
from functools import partial
from math import inf
from pathlib import Path

import numpy as np
import pytest

import dgorl
from dgorl import Configuration, ConfigurationError, Estimate, Localizer, LogError, Odometry, Range, Scenario
from dgorl.live.telemetry.report import Report
from dgorl.logs.writer import write_folder


@pytest.fixture(scope="module")
def log() -> dgorl.Log:
    return dgorl.simulate(Scenario(robots=3, area=20, sensors=("range",), steps=30, seed=4))


@pytest.fixture(scope="module")
def ticks(log: dgorl.Log) -> list[dgorl.Tick]:
    return list(dgorl.localize(log))


def test_every_public_name_exists_and_has_a_docstring() -> None:
    for name in dgorl.__all__:
        value = getattr(dgorl, name)
        assert name.startswith("__") or name in ("WORLD", "Measurement") or value.__doc__, name
    assert set(dgorl.__all__) <= set(dir(dgorl))
    with pytest.raises(AttributeError, match="no attribute 'nobody'"):
        _ = dgorl.nobody


def test_a_star_import_does_not_shadow_the_builtin_open() -> None:
    names: dict[str, object] = {}
    exec("from dgorl import *", names)
    assert "open" not in names


def test_importing_the_package_imports_nothing_large() -> None:
    """Only the table of moved modules must be loaded at once, because any pickle may need it."""
    program = "import sys; before = set(sys.modules); import dgorl; print(*set(sys.modules) - before)"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    loaded = {name for name in done.stdout.split() if name.partition(".")[0] not in sys.stdlib_module_names}
    assert loaded == {"dgorl", "dgorl.runtime", "dgorl.runtime.moved_modules"}


def test_a_settings_file_overrides_the_base_configuration(tmp_path: Path) -> None:
    file = tmp_path / "lab.yaml"
    file.write_text("window: 20\nranging: {offset: -0.4}\n", encoding="utf-8")
    assert Configuration.load(file).ranging.offset == -0.4
    both = Configuration.load(str(file), Configuration(window=10.0, seed=3))
    assert (both.window, both.seed) == (20.0, 3)
    file.write_text(f"window: 1{'0' * 400}\n", encoding="utf-8")
    with pytest.raises(ConfigurationError, match=r"lab.yaml: `window` must be a number or all"):
        Configuration.load(file)
    with pytest.raises(ConfigurationError, match="cannot be read"):
        Configuration.load(tmp_path)


def test_a_log_is_opened_and_localized(log: dgorl.Log, ticks: list[dgorl.Tick], tmp_path: Path) -> None:
    write_folder(log, tmp_path / "log")
    read = dgorl.open(tmp_path / "log")
    again = dgorl.localize(read, egos=["r2"])
    assert len(again) == len(ticks)
    for one, other in zip(again, ticks, strict=True):
        assert one.estimates["r2"].to_dict() == other.estimates["r2"].to_dict()
    assert log.settings({"window": 15}).window == 15.0
    with pytest.raises(LogError, match="not a ROS bag"):
        dgorl.open(tmp_path / "log", map="map.yaml")
    with pytest.raises(ConfigurationError, match="unknown setting `windw`; did you mean `window`"):
        dgorl.localize(log, {"windw": 15})


def test_a_name_cannot_be_both_a_robot_and_a_beacon(log: dgorl.Log, tmp_path: Path) -> None:
    beacon = Configuration(beacons={"r2": (0.0, 0.0)})
    (tmp_path / "settings.yaml").write_text("beacons: {r2: [0, 0]}\n", "utf-8")
    for refused in (
        lambda: Localizer("r2", beacon),
        lambda: Localizer("r1", beacon, robots=["r1", "r2"]),
        lambda: Localizer("r2", team=Localizer("r1", beacon).team),
        lambda: dgorl.localize(log, beacon),
        lambda: dgorl.localize(log, {"beacons": {"r2": None}}),
        lambda: dgorl.localize(log, tmp_path / "settings.yaml"),
    ):
        with pytest.raises(ConfigurationError, match="`r2` is both a robot and a beacon: give the beacon another name"):
            refused()


def test_a_maneuver_leader_that_is_not_in_the_team_is_refused(log: dgorl.Log, tmp_path: Path) -> None:
    misspelled = Configuration(maneuvers=dgorl.Maneuvers(leader="r11"))
    (tmp_path / "settings.yaml").write_text("maneuvers: {leader: r11}\n", "utf-8")
    starts = {"r1": (0.0, 0.0, 0.0), "r2": (3.0, 0.0, 0.0)}
    message = r"`maneuvers.leader` is `r11`, but the team's robots are r1, r2.*; did you mean `r1`\?"
    for refused in (
        lambda: dgorl.localize(log, misspelled),
        lambda: dgorl.localize(log, {"maneuvers": {"leader": "r11"}}),
        lambda: dgorl.localize(log, tmp_path / "settings.yaml"),
        lambda: dgorl.ClosedLoop(starts, misspelled),
        lambda: Localizer("r1", misspelled, robots=["r2"]),
    ):
        with pytest.raises(ConfigurationError, match=message):
            refused()
    assert log.settings({"maneuvers": {"leader": "r2"}}).maneuvers.leader == "r2"


def test_robot_names_and_times_of_the_wrong_type_are_refused() -> None:
    with pytest.raises(TypeError, match=r"a robot has a name, as Localizer\('r1'\), not int"):
        Localizer("r1", robots=["r1", 2])  # type: ignore[list-item]
    for now in (True, np.array([1.0]), "1"):
        with pytest.raises(TypeError, match=rf"now is a time in seconds, .* not {type(now).__name__}"):
            Localizer("r1").update(now)  # type: ignore[arg-type]


def test_every_robot_of_the_team_has_an_estimate(ticks: list[dgorl.Tick]) -> None:
    for tick in ticks:
        assert set(tick.estimates["r1"]) == {"r2", "r3"}
    localizer = Localizer("r1", robots=["r1", "r2", "r3"])
    localizer.add(Odometry("r1", 0.0, 0.1, 0.5, 0.0))
    localizer.add(Range("r1", "r2", 0.1, 4.0, 0.1))
    estimate = localizer.update(0.5)
    assert [estimate[name].status for name in ("r1", "r2", "r3")] == ["tracked", "isolated", "isolated"]
    assert estimate["r3"].reason_code is dgorl.ReasonCode.NO_DATA
    assert not estimate["r1"].pose.any()
    assert "r1" not in estimate
    assert len(estimate) == 2
    with pytest.raises(KeyError, match="knows no robot 'r4'"):
        _ = estimate["r4"]


def test_to_dict_matches_the_output_of_an_agent(ticks: list[dgorl.Tick]) -> None:
    for tick in (ticks[0], ticks[20], ticks[-1]):
        for estimate in tick.estimates.values():
            fields = json.loads(json.dumps(estimate.to_dict(), allow_nan=False))
            assert fields["peers"] == json.loads(Report.of(estimate).line())["peers"]
            assert (fields["robot"], fields["stamp"]) == (estimate.robot, tick.stamp)
            assert "covariance" not in (fields["calibration"] or {})


def test_to_dict_converts_infinite_ages_and_numpy_numbers_for_json() -> None:
    peer = dgorl.PeerEstimate(np.array([1.0, 2.0, 3.0]), np.eye(3), dgorl.Status.TRACKED, np.float64(1.0), inf)
    graph = dgorl.OptimizedGraph({}, (), np.zeros((0, 0)))
    estimate = Estimate("a", 0.0, {"b": peer}, {"late": 2}, lambda: graph)
    fields = estimate.to_dict()
    assert fields["peers"]["b"]["age"] is None
    assert fields["peers"]["b"]["covariance"] == [1.0, 0.0, 0.0, 1.0, 0.0, 1.0]
    assert fields["rejected"] == {"late": 2}
    assert type(fields["peers"]["b"]["probability"]) is float
    assert pickle.loads(pickle.dumps(peer)).status is dgorl.Status.TRACKED


def test_a_map_is_displayed_in_notebooks_and_saved_as_png(ticks: list[dgorl.Tick], tmp_path: Path) -> None:
    drawn = dgorl.draw(ticks[-1].estimates["r1"])
    assert drawn._repr_png_().startswith(b"\x89PNG")
    drawn.save(tmp_path / "map.png")
    assert (tmp_path / "map.png").read_bytes() == drawn.png
    for other in ("map.pdf", "map.SVG"):
        with pytest.raises(dgorl.DgorlError, match=rf"{other}: a map can only be saved as PNG; name the file map\.png"):
            drawn.save(tmp_path / other)
        assert not (tmp_path / other).exists()
    assert dgorl.draw(Localizer("r1").update(0.0)).png  # No peer is known yet.


def test_settings_logs_and_estimates_can_be_copied_and_pickled(log: dgorl.Log, ticks: list[dgorl.Tick]) -> None:
    settings = Configuration(antennas={"r1": {"left": (0.0, 0.2, 0.0)}}, beacons={"door": (1.0, 2.0)})
    for copied in (copy.deepcopy, lambda value: pickle.loads(pickle.dumps(value))):
        assert copied(settings) == settings
        with pytest.raises(TypeError):
            copied(settings).beacons["door"] = None
        assert copied(log).measurements == log.measurements
        estimate = copied(ticks[-1]).estimates["r1"]
        assert estimate.to_dict() == ticks[-1].estimates["r1"].to_dict()
        np.testing.assert_array_equal(estimate.graph.adjacency, ticks[-1].estimates["r1"].graph.adjacency)


def test_copying_a_localizer_or_replay_fails_and_suggests_an_alternative(log: dgorl.Log) -> None:
    localizer = Localizer("r1")
    for copied in (copy.copy, copy.deepcopy, pickle.dumps):
        for value, kind in ((localizer, "Localizer"), (localizer.team, "Team")):
            with pytest.raises(TypeError, match=f"a {kind} cannot be copied: keep its measurements, and add them to"):
                copied(value)
        with pytest.raises(TypeError, match=r"copy its log instead, or its updates as list\(ticks\)"):
            copied(dgorl.localize(log))


def test_objects_with_arrays_are_compared_by_value(log: dgorl.Log, ticks: list[dgorl.Tick]) -> None:
    estimate = ticks[-1].estimates["r1"]
    terrain = dgorl.simulate(Scenario(robots=2, steps=4, terrain=True))
    calibration = dgorl.TeamCalibration(1.0, (), (), np.eye(2))
    for value in (log, terrain, ticks[-1], estimate, estimate["r2"], estimate.graph, calibration):
        assert value == copy.deepcopy(value)
        assert value != ticks[0]
    assert terrain.terrain == copy.deepcopy(terrain.terrain)
    moved = {**log.truth, "r1": log.truth["r1"] + 1e-9}
    assert log != replace(log, truth=moved)
    assert log != replace(log, truth={name: rows for name, rows in log.truth.items() if name != "r1"})
    assert log != replace(log, measurements=log.measurements[1:])
    assert [terrain, log].index(copy.deepcopy(log)) == 1
    assert estimate["r2"] != replace(estimate["r2"], pose=None)
    assert estimate != ticks[-2].estimates["r1"]


def test_robot_names_in_measurements_must_be_strings() -> None:
    with pytest.raises(dgorl.MeasurementError, match="not a robot's name: 2"):
        Odometry(2, 0.0, 0.1, 0.5, 0.0)  # type: ignore[arg-type]
    with pytest.raises(dgorl.MeasurementError, match=r"must be non-empty strings such as 'r1', got 'r1' and 5"):
        Range("r1", 5, 0.1, 4.0, 0.1)  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("measurement", "values", "wrong"),
    [(Odometry, ("r1", 0.0, "0.1", 0.5, 0.0), "end"), (Range, ("r1", "r2", 0.1, "4", 0.1), "range")],
)
def test_a_string_in_a_numeric_field_is_refused(measurement: type, values: tuple[object, ...], wrong: str) -> None:
    with pytest.raises(dgorl.MeasurementError, match=f"^{wrong} must be a number, got '"):
        measurement(*values)


def test_type_errors_name_the_expected_argument(log: dgorl.Log, ticks: list[dgorl.Tick]) -> None:
    wrong: list[tuple[Callable[..., object], object, str]] = [
        (dgorl.draw, ticks[0], r"one robot's estimate, .* not Tick"),
        (dgorl.localize, "my_log", r"takes a log, such as `dgorl.open\(path\)`"),
        (dgorl.simulate, 5, "takes a Scenario, not int"),
        (Localizer("r1").add, log.measurements, "one measurement at a time, .* not tuple"),
        (partial(Localizer, "r1"), {"period": 0.2}, r"Configuration\(period=0.2\), not dict"),
        (Localizer, None, r"a robot has a name, as Localizer\('r1'\), not NoneType"),
        (Localizer("r1").update, "5", r"a time in seconds, as update\(12.5\), not str"),
    ]
    for function, given, message in wrong:
        with pytest.raises(TypeError, match=message):
            function(given)


def test_help_explains_the_fields() -> None:
    assert "Standard deviation of the offset of bearings" in pydoc.render_doc(dgorl.Priors)
    assert "Counts the discontinuities" in pydoc.render_doc(dgorl.PeerEstimate)


def test_the_docstring_of_a_public_class_mentions_every_field() -> None:
    for name in dgorl.__all__:
        kind = getattr(dgorl, name)
        names = [each.name for each in fields(kind)] if is_dataclass(kind) else getattr(kind, "_fields", ())
        assert not [each for each in names if not each.startswith("_") and each not in kind.__doc__], name
