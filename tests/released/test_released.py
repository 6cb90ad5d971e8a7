"""Programs of 0.14.0 and the data of all releases keep working. ``record.py`` wrote the fixtures."""

import base64
import json
import pickle
import pkgutil
import shutil
import sqlite3
import subprocess
import sys
import zlib
from contextlib import closing, suppress
from dataclasses import MISSING, fields, is_dataclass, replace
from importlib import import_module
from pathlib import Path

import pytest

import dgorl
from dgorl.configuration import Configuration, merge, supplied_settings
from dgorl.live.gossip.messages import read
from dgorl.live.team_file import TeamFile
from dgorl.live.telemetry.observer import Observer
from dgorl.live.transport.transport import Received
from dgorl.logs.journal import run_configuration
from dgorl.protocol.bundles.keys import Key
from dgorl.protocol.journal.file import default_journal, state_journal
from dgorl.protocol.journal.schema import VERSION
from dgorl.runtime.moved_modules import MOVED
from dgorl.runtime.pickles import restorable
from dgorl.tools.diagnostics.team import Heard, diagnosis
from tests.released.record import STOP_S, as_rows, private_key
from tests.released.record_pickles import UNPICKLABLE, instances, plain
from tests.support.live.bench import Bench

RELEASES = (
    *("97bbdc4", "1fb5a3d", "30107c1", "bbb09ba", "928b5b6"),
    *("54e75ec", "e2f85ca", "4ab4ca2", "b01f8d2", "8a368fb9", "4affc804", "f47c3ff4", "e544daee"),
    *("c5b0595e", "a7534859", "48e85938"),
)
PICKLES = sorted(Path(__file__).parent.glob("*/pickles.json"))
TICKS = sorted(Path(__file__).parent.glob("*/ticks.json"))

DOCUMENTED = {
    "": "Priors Motion Radio Ranging Bearings StatusLimits Limits chain draw localize open simulate Scenario "
    "ClosedLoop LinkState LoopStep Maneuver Maneuvers ReasonCode Team YawRate relative_position se2 record smooth "
    "Recording Smoothed",
    ".configuration": "Configuration Priors Motion Radio Ranging Bearings StatusLimits Limits",
    ".errors": "DgorlError ConfigurationError MeasurementError LogError MissingExtraError",
    ".estimate": "Estimate PeerEstimate Status PeerHypothesis OptimizedGraph Edge TeamFormation FormationEdge "
    "TeamCalibration LearnedParameter ClockState",
    ".live.team_file": "TeamFile",
    ".live.transport.network": "Network",
    ".live.transport.transport": "GOSSIPED WATCHED Received Traffic",
    ".localizer": "Localizer",
    ".logs.log": "Log",
    ".measurements": "Odometry Displacement Rssi Range Bearing Height RelativePose known_at",
    ".protocol.journal.recompute": "recompute",
    ".replay": "localize Replay Tick",
    ".se2": "Array between compose exp rotation",
    ".simulation.recording": "simulate",
    ".simulation.scenario": "Scenario",
}
"""The imports that the README, the manual or the examples showed.

Those from ``evaluation`` and ``plotting`` are not promised, because only releases before 0.12.0 showed them.
"""


@pytest.fixture(params=RELEASES)
def release(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    return shutil.copytree(Path(__file__).parent / request.param, tmp_path / request.param)


def recorded(release: Path) -> dict:
    return json.loads((release / "recorded.json").read_text())


def messages(release: Path) -> list[tuple[str, bytes]]:
    return [(channel, base64.b64decode(payload)) for channel, payload in recorded(release)["messages"]]


def missing_rows(release: Path, name: str) -> list[dict]:
    """Return the measurements that the release read from a file and this version does not."""
    rows = json.loads(json.dumps(as_rows(dgorl.open(release / name))))
    stored = recorded(release)["contents"][name]
    assert stored
    return [old for old in stored if not any(old.items() <= row.items() for row in rows)]


@pytest.mark.parametrize("module", DOCUMENTED)
def test_documented_imports_work(module: str) -> None:
    assert not [name for name in DOCUMENTED[module].split() if not hasattr(import_module(f"dgorl{module}"), name)]


@pytest.mark.parametrize("old", MOVED)
def test_a_moved_module_is_the_present_one(old: str) -> None:
    present = import_module(MOVED[old])
    assert import_module(old) is present
    for module in pkgutil.iter_modules(getattr(present, "__path__", [])):
        with suppress(dgorl.MissingExtraError):
            assert import_module(f"{old}.{module.name}").__spec__.name == f"{MOVED[old]}.{module.name}"
    with pytest.raises(ModuleNotFoundError):
        import_module(f"{old}.nothing")


def test_a_pickle_finds_a_moved_class_in_a_fresh_process() -> None:
    program = r"import pickle; print(pickle.loads(b'cdgorl.motion.faults\nSensorFault\n.').__module__)"
    assert subprocess.check_output([sys.executable, "-Werror", "-c", program]).split() == [b"dgorl.sensing.faults"]


@pytest.mark.parametrize("name", ["r1.journal", "log"])
def test_stored_data_opens_whole(release: Path, name: str) -> None:
    assert not missing_rows(release, name)


def test_the_tags_of_0_5_open_although_their_folder_has_no_version() -> None:
    release = Path(__file__).parent / "54e75ec"
    assert "version" not in (release / "tags/team.yaml").read_text()
    assert not missing_rows(release, "tags")
    assert dgorl.open(release / "tags").settings().tags == {"p1"}


@pytest.mark.parametrize("commit", RELEASES[RELEASES.index("e2f85ca") :])
def test_the_tags_of_later_releases_open_whole(commit: str) -> None:
    assert not missing_rows(Path(__file__).parent / commit, "tags")


def contains(new: object, old: object) -> bool:
    """Return whether plain data has all the values of ``old``. It may have further keys."""
    if isinstance(old, dict) and isinstance(new, dict):
        return all(key in new and contains(new[key], value) for key, value in old.items())
    if isinstance(old, list) and isinstance(new, list):
        return len(old) == len(new) and all(map(contains, new, old, strict=True))
    return new == old


@pytest.mark.parametrize("path", PICKLES, ids=lambda path: path.parent.name)
def test_pickles_load_with_all_their_values_and_all_present_fields(path: Path) -> None:
    loaded = {}
    for name, stored in json.loads(path.read_text()).items():
        loaded[name] = pickle.loads(zlib.decompress(base64.b64decode(stored["pickle"])))
        assert type(loaded[name]) is getattr(dgorl, name)
        assert contains(plain(loaded[name]), stored["values"]), name
    assert supplied_settings(loaded["Configuration"])["window"] == 20.0
    if "Estimate" in loaded:
        assert loaded["Estimate"].graph == loaded["OptimizedGraph"]
        assert loaded["Estimate"].to_dict()["peers"]["r2"]["pose"] == [1.0, 2.0, 0.5]
        assert len(list(dgorl.localize(loaded["Log"], loaded["Configuration"])))
    if "ClosedLoop" in loaded:
        assert len(list(loaded["ClosedLoop"].run(lambda _: (0.0, 0.0), 0.5))) == 0.5 * loaded["ClosedLoop"].rate


@pytest.mark.parametrize("path", TICKS, ids=lambda path: path.parent.name)
def test_pickled_ticks_load_with_all_their_events(path: Path) -> None:
    for stored in json.loads(path.read_text()):
        tick = pickle.loads(zlib.decompress(base64.b64decode(stored["pickle"])))
        assert tick.events
        assert contains(plain(tick), stored["values"])


@pytest.mark.parametrize(
    ("module", "enum", "names"),
    [
        ("world.frame", "Scope", "ROBOT COMPONENT TRACKED EVERYBODY"),
        ("world_frame", "WorldEvidence", "POSE_MOVES_ROBOT POSE_MOVES_COMPONENT DRIFTED SOURCES_OBJECT DOCKS_MISLED"),
        ("integrity.life_cycle.sources", "SourceState", "TRUSTED DISPUTED DISTRUSTED"),
        ("life_cycle.sources", "SourceEvidence", "CONTESTED SETTLED OUTVOTED CONFIRMED WORLD_MOVED"),
    ],
)
def test_the_codes_of_pickled_events_keep_their_meaning(module: str, enum: str, names: str) -> None:
    for value, name in enumerate(names.split(), 1):
        assert pickle.loads(f"cdgorl.estimator.{module}\n{enum}\n(I{value}\ntR.".encode()).name == name


def test_the_pickles_of_0_8_get_the_defaults_of_later_fields() -> None:
    stored = json.loads((Path(__file__).parent / "d66af07/pickles.json").read_text())
    fix, configuration = (
        pickle.loads(zlib.decompress(base64.b64decode(stored[name]["pickle"]))) for name in ("Fix", "Configuration")
    )
    assert fix.by_operator is False
    assert configuration.fix_patience == dgorl.Configuration().fix_patience
    assert "fix_patience" not in supplied_settings(configuration)


def test_every_public_class_fills_in_the_fields_that_a_pickle_lacks() -> None:
    """Without help, a pickle gets only those defaults that are attributes of its class."""
    for kind in {type(each) for each in instances() if is_dataclass(each)}:
        lacks_defaults = any(f.default_factory is not MISSING for f in fields(kind))
        assert not lacks_defaults or kind.__setstate__.__module__ == restorable.__module__, kind


def test_every_public_class_can_be_pickled() -> None:
    public = {name for name in dgorl.__all__ if isinstance(getattr(dgorl, name), type)}
    assert {type(pickle.loads(pickle.dumps(each))).__name__ for each in instances()} == public - UNPICKLABLE


def test_the_defaults_in_an_old_journal_do_not_count_as_supplied(release: Path) -> None:
    assert dgorl.open(release / "r1.journal").configuration == {"window": 20.0, "ranging": {"sigma": 0.1}}


def test_a_resumed_journal_is_migrated_and_each_run_keeps_its_settings(release: Path) -> None:
    team = TeamFile.read(release / "team.yaml")
    changed = replace(team, configuration=merge(Configuration(), {"window": 10, "radio": {"sigma_db": 2.0}}, ""))
    with Bench(release, 3600.0) as bench:
        bench.start("r1", changed, Key(private_key("r1")))
        bench.run(1.0)
    assert not missing_rows(release, "r1.journal")
    with closing(sqlite3.connect(release / "r1.journal")) as database:
        assert database.execute("PRAGMA user_version").fetchone() == (VERSION,)
    log = dgorl.open(release / "r1.journal")
    starts = [step for step in log.live.steps if step.started]
    assert [supplied_settings(run_configuration(log, step, log.settings({"seed": 3}))) for step in starts] == [
        {"window": 20.0, "ranging": {"sigma": 0.1}, "seed": 3},
        {"window": 10.0, "radio": {"sigma_db": 2.0}, "seed": 3},
    ]
    assert len(list(dgorl.localize(log))) == len(log.live.steps)


@pytest.mark.long
@pytest.mark.parametrize("release", RELEASES[1:], indirect=True)  # The first release has another hash of the team.
def test_an_agent_accepts_the_released_agent(release: Path) -> None:
    with Bench(release, STOP_S + 5.0) as bench:
        agent = bench.start("r1", TeamFile.read(release / "team.yaml"), Key(private_key("r1")))
        assert agent.journal.next_sequence > 0
        sender = bench.air.transport("r2")
        for channel, payload in messages(release):
            sender.send(channel, payload)
        bench.run(10.0, driving=False)
    assert not bench.reports["r1"].rejected
    assert any(
        m.robot == "r2" and m.stamp > 8 for m in dgorl.open(release / "r1.journal").measurements if hasattr(m, "range")
    )
    assert not agent.warnings


@pytest.mark.parametrize("name", RELEASES[1:])
def test_the_team_hash_is_that_of_the_releases_whatever_the_defaults_are_now(name: str) -> None:
    release = Path(__file__).parent / name
    team = TeamFile.read(release / "team.yaml")
    channel, payload = messages(release)[0]
    sent = read(channel, payload, "r2", team.roster, [team.configuration_hash], 2**15).message.configuration
    assert team.configuration_hash == sent
    for change in ({"window": 25}, {"odometry": "skid_steer"}, {"radio": {"sigma_db": 3}}):
        assert sent != replace(team, configuration=merge(team.configuration, change, "")).configuration_hash


@pytest.mark.parametrize("release", RELEASES[1:], indirect=True)
def test_doctor_recognizes_the_team_file_of_a_released_agent(release: Path) -> None:
    team = TeamFile.read(release / "team.yaml")
    observer = Observer(team.roster)
    observer.take([Received(channel, "r2", payload, 9.0) for channel, payload in messages(release)])
    findings = diagnosis(Heard(team, observer, {"r2"}, 9.0, 5.0))
    assert not any("a different team.yaml" in f.what for f in findings)


def test_a_journal_in_the_working_directory_is_resumed(release: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(release / "state"))
    monkeypatch.chdir(release)
    assert default_journal("lab", "r1") == Path("r1.journal")
    assert default_journal("other", "r1") == state_journal("other", "r1")
