"""Replaying a journal or recomputing from its bundles reproduces the live estimates exactly."""

import dataclasses
import shutil
import sqlite3
from contextlib import closing

import numpy as np
import pytest

from dgorl.configuration import Configuration, merge, supplied_settings
from dgorl.errors import DgorlError, LogError
from dgorl.live.agent.estimator import create_team
from dgorl.logs import formats
from dgorl.logs.convert.targets import TARGETS, write
from dgorl.logs.log import Log
from dgorl.measurements import ClockReading, Rssi
from dgorl.protocol.bundles.bundle import Bundle
from dgorl.protocol.bundles.keys import UNSIGNED
from dgorl.protocol.bundles.wire import seal
from dgorl.protocol.journal.file import Mark, MarkState
from dgorl.protocol.journal.journal import Journal
from dgorl.protocol.journal.recompute import recompute
from dgorl.protocol.journal.schema import JournalError, create, read_data_column
from dgorl.replay import Tick, replay
from dgorl.research.comparison.baselines.estimators import choose_estimator
from dgorl.tools.evaluation import output
from dgorl.tools.evaluation.records import collect
from tests.cli.conftest import dgorl
from tests.support.commandline import error_line
from tests.support.live.live_run import EPOCHS, ROSTER, LiveRun, bundles_of, exact_values
from tests.support.sweeps import slow
from tests.support.teams import settings, simulated

pytestmark = pytest.mark.long

__all__ = ["dgorl"]


@pytest.fixture(scope="module")
def log() -> Log:
    return simulated(steps=96, sensors=("rssi", "range"), seed=4)


@pytest.fixture(scope="module")
def configuration(log) -> Configuration:
    return settings(log, window=10.0, history=10.0)


@pytest.fixture(scope="module", params=[False, *slow(True)], ids=["unknown starts", "known starts"])
def live_run(request, tmp_path_factory, log, configuration) -> LiveRun:
    return LiveRun(tmp_path_factory.mktemp("live"), log, configuration, request.param)


def test_a_replayed_journal_gives_the_same_estimates(live_run):
    journal = formats.read(live_run.path)
    configuration = merge(Configuration(), journal.configuration, "journal")
    assert configuration == live_run.configuration
    assert journal.robots == ("r1", "r2", "r3")
    ticks = list(replay(journal, configuration, initial="unknown"))
    assert [tick.stamp for tick in ticks] == [tick.stamp for tick, _ in live_run.ticks]
    for result, (expected, _) in zip(ticks, live_run.ticks, strict=True):
        assert list(result.estimates) == ["r1"]
        assert exact_values(result.estimates["r1"]) == exact_values(expected.estimates["r1"])
        assert result.estimates["r1"].rejected == expected.estimates["r1"].rejected
    poses = [tick.estimates["r1"]["r2"].pose for tick in ticks[20:42]]
    assert all(pose is not None for pose in poses)  # the compared poses exist and are all different
    assert len({pose.tobytes() for pose in poses}) == 22


def test_a_journal_converted_to_mcap_keeps_all_replay_inputs(live_run, tmp_path):
    """The settings, initial poses and accepted data of every update are equal, so the estimates are too."""
    journal = formats.read(live_run.path)
    write(journal, tmp_path / "r1.mcap", TARGETS["mcap"])
    recorded = formats.read(tmp_path / "r1.mcap")
    assert recorded.live == journal.live
    assert (recorded.starts, recorded.measurements) == (journal.starts, journal.measurements)
    assert merge(Configuration(), recorded.configuration, "mcap") == live_run.configuration


@pytest.mark.slow
def test_an_exact_replay_needs_the_recorded_updates(live_run):
    """A replay by timestamps ignores delays and restarts, so it gives different estimates."""
    journal = dataclasses.replace(formats.read(live_run.path), live=None)
    ticks = {t.stamp: t for t in replay(journal, live_run.configuration, initial="unknown", egos=["r1"])}
    same = [exact_values(ticks[t.stamp].estimates["r1"]) == exact_values(t.estimates["r1"]) for t, _ in live_run.ticks]
    assert not all(same)


@pytest.mark.slow
def test_dgorl_run_writes_the_live_estimates(live_run, dgorl, tmp_path):
    done = dgorl("run", live_run.path, "--out", tmp_path / "replayed", "--no-report")
    assert done.returncode == 0, done.stderr
    (tmp_path / "live").mkdir()
    records = collect((tick for tick, _ in live_run.ticks), {})
    output.write(records, live_run.configuration, {"log": "r1.journal"}, tmp_path / "live")
    files = sorted((tmp_path / "live").glob("*/r1/*"))
    assert len(files) >= 2
    for file in files:
        result = tmp_path / "replayed" / file.relative_to(tmp_path / "live")
        assert result.read_text() == file.read_text()


def test_measurement_kinds_can_be_selected(live_run):
    journal = formats.read(live_run.path, ["range"])
    assert journal.live is not None
    parts = [part for step in journal.live.steps for part in step.admitted]
    assert not any(isinstance(m, Rssi) for part in parts for m in part.measurements)
    full = formats.read(live_run.path)
    assert any(isinstance(m, Rssi) for m in full.measurements)
    assert len(journal.live.steps) == len(live_run.ticks)


@pytest.mark.slow
def test_any_estimate_can_be_recomputed_from_all_journals(live_run, tmp_path):
    """Each journal holds only its own robot's bundles, in order; their late arrival at r1 does not matter."""
    paths = []
    for robot, bundles in live_run.others.items():
        path = tmp_path / f"{robot}.journal"
        mark = Mark(path)
        mark.write(MarkState(EPOCHS[robot], 0))
        mark.close()
        create(path, {"team": "lab", "robot": robot, "epoch": f"{EPOCHS[robot]:016x}"})
        journal = Journal.open(path, robot, ROSTER, settings={}, keep=1e9)
        journal.commit_own(*bundles)
        journal.close()
        paths.append(path)
    alone = tmp_path / "r1.journal"
    for suffix in ("", "-pending"):
        shutil.copyfile(f"{live_run.path}{suffix}", f"{alone}{suffix}")
    Journal.open(alone, "r1", ROSTER, settings={}, keep=1e9).close()  # This moves the pending entries into it.
    with closing(sqlite3.connect(alone)) as database, database:
        database.execute("DELETE FROM entries WHERE kind != 0 AND robot IS NOT 'r1'")
    for k in (3, 22, 41, 42, 60, 91):
        tick, data = live_run.ticks[k]
        starts = live_run.starts if k < 42 else []  # after the restart, the initial poses were too old
        result = recompute([alone, *paths], data, tick.stamp, "r1", live_run.configuration, starts)
        assert exact_values(result) == exact_values(tick.estimates["r1"])
    with pytest.raises(JournalError, match=r"lack bundles: r1:"):
        recompute(paths, live_run.ticks[5][1], 3.0, "r1", live_run.configuration)


def test_the_data_column_shows_late_bundles(live_run):
    held = [read_data_column(data) for _, data in live_run.ticks]
    assert any(len(numbers) > 1 for result in held for numbers in result.values())
    (mine,) = (numbers for (robot, _), numbers in held[-1].items() if robot == "r1")
    assert mine.high == len(live_run.ticks) - 1


@pytest.mark.slow
def test_empty_and_damaged_journals_are_errors(live_run, dgorl, tmp_path):
    path = tmp_path / "r1.journal"
    Journal.open(path, "r1", ROSTER, settings={}, keep=1.0).close()
    with pytest.raises(LogError, match="an empty journal"):
        formats.read(path)
    broken = tmp_path / "broken.journal"
    content = bytearray(path.read_bytes())
    content[100:] = b"\xff" * (len(content) - 100)
    broken.write_bytes(content)
    assert "broken.journal: cannot be read as a journal" in error_line(dgorl("run", broken))


def test_a_journal_can_be_read_while_its_agent_writes(tmp_path, log, configuration):
    path = tmp_path / "r1.journal"
    journal = Journal.open(path, "r1", ROSTER, settings=supplied_settings(configuration), keep=100.0)
    for k, sealed in enumerate(bundles_of(log, "r1", journal.epoch, np.arange(1, 11) * 0.5)):
        journal.commit_own(sealed)
        journal.tick(0.5 * (k + 1), [sealed])
        journal.flush()
        live = formats.read(path).live
        assert live is not None
        assert len(live.steps) == k + 1
    journal.close()


def test_runs_under_other_settings_are_included(tmp_path, log, configuration):
    path = tmp_path / "r1.journal"
    for window in (20.0, 10.0, 10.0):
        journal = Journal.open(path, "r1", ROSTER, settings={"window": window}, keep=100.0)
        journal.tick(1.0, [])
        journal.tick(1.5, [])
        journal.close()
    result = formats.read(path)
    assert result.live is not None
    began = "r1", journal.epoch
    assert [(step.now, step.started) for step in result.live.steps] == [(1.0, began), (1.5, None)] * 3
    assert result.configuration == {"window": 10.0}
    assert [step.settings["window"] for step in result.live.steps if step.started] == [20.0, 10.0, 10.0]
    assert not result.skipped


@pytest.mark.slow
def test_a_replay_reproduces_the_clock_estimation(tmp_path, log, configuration):
    """Three clocks are minutes apart. The journal records the clock of each timestamp and every clock reading."""
    configuration = dataclasses.replace(configuration, clock="estimated")
    path = tmp_path / "r1.journal"
    journal = Journal.open(path, "r1", ROSTER, settings=supplied_settings(configuration), keep=1e9)
    clocks = {"r1": (journal.epoch, 0.0), "r2": (EPOCHS["r2"], 250.0), "r3": (EPOCHS["r3"], -90.0)}
    team = create_team(configuration, ("r1", journal.epoch))
    live_estimates, stamps = [], np.arange(1, 61) * 0.5
    bundles = {robot: list(bundles_of(log, robot, epoch, stamps)) for robot, (epoch, _) in clocks.items()}
    for k, now in enumerate(map(float, stamps)):
        accepted = []
        for robot, (_, offset) in clocks.items():
            bundle = shifted(bundles[robot][k].bundle, offset)
            clock_samples = tuple(
                ClockReading(robot, clocks[robot][0], peer, epoch, now - 0.01 + ahead, now + offset)
                for peer, (epoch, ahead) in clocks.items()
                if peer != robot and k % 2
            )
            accepted.append(seal(dataclasses.replace(bundle, clocks=clock_samples), UNSIGNED))
        journal.commit_own(accepted[0])
        for sealed in accepted:
            clock = sealed.bundle.robot, sealed.bundle.epoch
            for reading in sealed.bundle.clocks:
                team.add_reading(reading)
            for measurement in sealed.bundle.measurements:
                team.add(measurement, clock)
        at = team.team_now("r1", journal.epoch, now)
        assert at is not None
        live_estimates.append(Tick(at, {"r1": team.view("r1", team.update(at), at)}, {}))
        journal.tick(now, accepted)
    journal.close()
    result = formats.read(path)
    ticks = list(replay(result, merge(Configuration(), result.configuration, "journal"), initial="unknown"))
    assert [(t.stamp, exact_values(t.estimates["r1"])) for t in ticks] == [
        (t.stamp, exact_values(t.estimates["r1"])) for t in live_estimates
    ]
    assert set(live_estimates[-1].estimates["r1"]) == {"r2", "r3"}
    assert live_estimates[-1].estimates["r1"]["r2"].pose is not None
    with pytest.raises(DgorlError, match="baselines cannot replay"):
        replay(result, configuration, estimator=choose_estimator("naive"))


def shifted(bundle: Bundle, offset: float) -> Bundle:
    """Return the bundle as a robot whose clock is ``offset`` [s] ahead would create it."""
    return dataclasses.replace(
        bundle,
        cut=bundle.cut + offset,
        odometry=tuple(dataclasses.replace(m, start=m.start + offset, end=m.end + offset) for m in bundle.odometry),
        readings=tuple(dataclasses.replace(m, stamp=m.stamp + offset) for m in bundle.readings),
    )
