"""An agent waits briefly for the data of a period, and keeps working when it lacks CPU time."""

import logging
import shutil
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from itertools import pairwise
from math import ceil
from pathlib import Path
from types import SimpleNamespace

import pytest

from dgorl import Range, Status, Team
from dgorl.cli.watch_table import remarks
from dgorl.estimator.maneuvers import planner
from dgorl.estimator.pipeline import checkpoint_cache
from dgorl.estimator.pipeline.algorithm_3 import advance
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.live.agent.agent import MESSAGES_AT_ONCE
from dgorl.live.agent.event_log import EventLog
from dgorl.live.agent.overload import JUDGED_UPDATES, OverloadCheck, suggest_relief
from dgorl.live.agent.schedule import SENSOR_WAIT_S, Schedule
from dgorl.live.agent.standby import Standby
from dgorl.live.telemetry.observer import Observer
from dgorl.live.telemetry.report import Report
from dgorl.live.telemetry.snapshot import snapshot
from dgorl.live.transport.transport import Received
from dgorl.logs import formats
from dgorl.logs.convert.mcap import write_mcap
from dgorl.logs.corrections import apply_corrections
from dgorl.protocol.journal.journal import Journal
from dgorl.protocol.journal.read import contents
from dgorl.protocol.journal.recompute import recompute
from dgorl.replay import replay
from dgorl.tools.diagnostics.journal import check_journal
from dgorl.tools.diagnostics.team import Heard, diagnosis
from tests.support.live.bench import Bench
from tests.support.live.lab import STEP, Lab
from tests.support.teams import simulated

TEAM = "robots: [r1, r2]\nstart: {r1: [0, 0, 0], r2: [3, 0, 0]}\nstart_stamp: 0"


@pytest.fixture
def bench(tmp_path: Path) -> Iterator[Bench]:
    """Two agents that have driven for 3 s."""
    with Bench(tmp_path) as bench:
        team = bench.team(TEAM)
        bench.start("r1", team)
        bench.start("r2", team)
        bench.run(3.0)
        yield bench


def drive(bench: Bench, start: float, end: float) -> None:
    for k in range(round(4 * start), round(4 * end)):
        for robot in bench.agents:
            bench.feed(robot, type="odometry", start=k / 4, end=(k + 1) / 4, v=0.2, omega=0.1)


def work(bench: Bench, schedule: Schedule, now: float) -> Report | None:
    bench.air.now = now
    return schedule.work(now)


def test_an_update_waits_for_late_sensors(bench: Bench) -> None:
    schedule = Schedule(bench.agents["r1"])
    assert work(bench, schedule, 3.51) is None
    assert schedule.next_work == 3.5 + SENSOR_WAIT_S
    drive(bench, 3.0, 3.5)
    assert work(bench, schedule, schedule.next_work).stamp == 3.5
    update = contents(bench.folder / "r1.journal").runs[-1].ticks[-1]
    assert [bundle.odometry[-1].end for bundle in update.bundles if bundle.robot == "r1"] == [3.5]


def test_delayed_updates_have_the_robots_own_odometry(bench: Bench) -> None:
    drive(bench, 3.0, 5.0)
    schedule = Schedule(bench.agents["r1"])
    bench.air.now = 5.0
    bench.agents["r2"].publish_due(5.0, 5.0, max_delay=1.0)
    reports = [work(bench, schedule, 5.2) for _ in range(2)]
    assert [(report.stamp, report.peers["r2"].status) for report in reports] == [(4.5, "tracked"), (5.0, "tracked")]


@pytest.mark.long
@pytest.mark.parametrize("method", ["prepare", "update", "anticipate"])
def test_bundles_reach_the_peers_while_the_estimator_computes(tmp_path: Path, method: str) -> None:
    lab = Lab(simulated(robots=2, steps=16, sensors=("range",)), tmp_path)
    agent = lab.start("r1")
    peer = lab.start("r2")
    standby = Standby()
    agent._estimator._computing = standby.computing
    lab.run(3.0)
    schedule = Schedule(agent)
    was_served = threading.Event()
    team = agent._estimator._team

    def serve() -> None:
        lab.air.now = 5.1
        for measurement in lab.due_measurements("r1"):
            agent.take(measurement)
        schedule.exchange(lab.air.now)
        was_served.set()

    def compute_for_long(*arguments: float) -> object:
        assert was_served.wait(60.0)
        return getattr(Team, method)(team, *arguments)

    setattr(team, method, compute_for_long)
    with standby.serving(serve):
        if method == "anticipate":
            agent.use_idle_time()
        else:
            lab.reports["r1"].append(agent.step(3.5, parts=True))
    peer.poll(5.1)
    peer.journal.flush()
    received = contents(peer.journal.path).bundles.values()
    assert max(bundle.cut for bundle in received if bundle.robot == "r1") == 5.0
    lab.run(8.0)
    lab.stop("r1")
    lab.stop("r2")
    replayed = [tick.estimates["r1"].peers for tick in replay(formats.read(agent.journal.path), lab.configuration)]
    assert replayed == [report.peers for report in lab.reports["r1"]]


def test_maneuvers_are_planned_while_bundles_can_flow(bench: Bench, monkeypatch: pytest.MonkeyPatch) -> None:
    agent = bench.agents["r1"]
    events = []

    @contextmanager
    def computing() -> Iterator[None]:
        events.append("begin")
        yield
        events.append("end")

    agent._estimator._computing = computing
    monkeypatch.setattr(planner, "_follow", lambda *_: events.append("plan") or {})
    agent.step(3.5)
    assert events[events.index("plan") - 1] == "begin"


@pytest.mark.parametrize("method", ["exchange", "work"])
def test_a_bundle_does_not_wait_for_a_queue_of_messages(bench: Bench, method: str) -> None:
    agent = bench.agents["r1"]
    peer = bench.agents["r2"]
    end = 3.0 + 2 * MESSAGES_AT_ONCE
    for k in range(7, round(2 * end) + 1):
        bench.air.now = k / 2
        drive(bench, (k - 1) / 2, k / 2)
        peer.publish_due(k / 2, k / 2)
    bench.air.now = now = end + 0.1
    schedule = Schedule(agent)
    assert getattr(schedule, method)(now) is None
    assert agent.is_receiving
    assert schedule.next_work <= now
    peer.poll(now)
    peer.journal.flush()
    assert max(bundle.cut for bundle in contents(peer.journal.path).bundles.values() if bundle.robot == "r1") == end
    while (report := schedule.work(now)) is None:
        continue
    assert report.peers["r2"].status is Status.TRACKED


def test_a_suspended_agent_returns_to_the_present_at_once(bench: Bench) -> None:
    bench.air.now = 30.1
    drive(bench, 3.0, 30.0)
    schedule = Schedule(bench.agents["r1"])
    while (report := schedule.work(30.1)) is None:
        continue
    assert report.stamp == 29.5
    assert not report.overloaded


@pytest.mark.long
def test_a_starved_agent_publishes_after_each_checkpoint(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The virtual clock advances while r1 computes a checkpoint. One of them takes as long as a search does."""
    checkpoint_s = 3.0
    search_s = 20.0
    lab = Lab(simulated(robots=2, steps=160, sensors=("range", "bearing")), tmp_path)
    agent = lab.start("r1")
    lab.start("r2")
    lab.run(7.0)
    schedule = Schedule(agent)
    # The lab takes the part of the standby thread.
    lab.agents["r1"] = SimpleNamespace(take_line=agent.take_line, step=schedule.exchange, use_idle_time=lambda: None)
    costs = []

    def compute(previous: Checkpoint, view: object, ego: str) -> Checkpoint:
        if ego == "r1":
            costs.append(search_s if previous.stamp == 10.0 else checkpoint_s)
        return advance(previous, view, ego)

    @contextmanager
    def computing() -> Iterator[None]:
        yield
        while costs:
            lab.run(lab.air.now + costs.pop())

    agent._estimator._computing = computing
    published = {}
    with monkeypatch.context() as patch:
        patch.setattr(checkpoint_cache, "advance", compute)
        while lab.air.now < 75.0:
            if (report := schedule.work(lab.air.now)) is not None:
                published[lab.air.now] = report
            lab.run(lab.air.now + STEP)
    agent.close()
    lab.stop("r2")

    *pauses, longest = sorted(later - earlier for earlier, later in pairwise(published))
    assert search_s <= longest < search_s + 1.0
    assert max(pauses) < checkpoint_s + 1.0
    reports = list(published.values())
    assert all(report.peers["r2"].status is Status.TRACKED for report in reports)
    assert all(report.overloaded for now, report in published.items() if now > 20.0 + search_s)
    assert max(published) - reports[-1].stamp < checkpoint_s + 1.0
    ages_at_peer = [report.peers["r1"].age for report in lab.reports["r2"] if report.stamp > 7.0]
    assert max(ages_at_peer) == pytest.approx(lab.configuration.period)
    replayed = [tick.estimates["r1"].peers for tick in replay(formats.read(agent.journal.path), lab.configuration)]
    assert replayed[-len(reports) :] == [report.peers for report in reports]


def test_an_agent_that_keeps_skipping_updates_says_so_once(bench: Bench, caplog: pytest.LogCaptureFixture) -> None:
    agent = bench.agents["r1"]
    schedule = Schedule(agent)
    event_log = EventLog()
    flags = []
    for k in range(4):
        drive(bench, 3.0 + 2 * k, 5.0 + 2 * k)
        bench.air.now = now = 5.2 + 2 * k
        bench.agents["r2"].publish_due(now, now, max_delay=1.0)
        while (report := schedule.work(now)) is None:
            continue
        assert report.peers["r2"].status is Status.TRACKED
        event_log.report_load(report, agent.team, predict_rate=0.0)
        flags.append(report.overloaded)
    assert flags == [False, False, True, True]
    (record,) = caplog.records
    assert record.levelno == logging.WARNING
    assert "overloaded" in record.getMessage()
    assert record.fields["settings_that_help"] == ["substep: 0.1", "period: 1", "ranging: {thinning: 0.25}"]


def test_an_overload_ends_once_no_update_is_skipped() -> None:
    check = OverloadCheck()
    for skipped in (*[2] * 3, *[0] * (JUDGED_UPDATES - 1)):
        check.note_update(skipped)
    assert check.is_overloaded
    check.note_update(0)
    assert not check.is_overloaded


def test_an_overload_that_returns_soon_lasts_longer() -> None:
    check = OverloadCheck()
    durations = []
    for pause in (0, 10, 10, 1000):
        for skipped in (*[0] * pause, 1, 1, 1):
            check.note_update(skipped)
        durations.append(0)
        while check.is_overloaded:
            check.note_update(0)
            durations[-1] += 1
    assert durations == [factor * JUDGED_UPDATES for factor in (1, 2, 4, 1)]


def test_an_overloaded_agent_thins_only_what_it_estimates_from(bench: Bench) -> None:
    agent = bench.agents["r1"]
    peer = bench.agents["r2"]
    schedule = Schedule(agent)
    reports = []
    start = 3.0
    for end in (5.0, 7.0, 9.0, 11.0, 13.0, *(13.5 + k / 2 for k in range(JUDGED_UPDATES + 4))):
        drive(bench, start, end)
        for k in range(round(10 * start), round(10 * end)):
            bench.feed("r1", type="range", stamp=(k + 0.5) / 10, peer="r2", range=3.0 + k % 7 / 100)
        bench.air.now = now = end + 0.2
        peer.poll(now)
        peer.publish_due(now, now, max_delay=1.0)
        while (report := schedule.work(now)) is None:
            continue
        reports.append(report)
        schedule.work(min(now, agent.due))
        start = end
    assert reports[4].overloaded
    assert not reports[-1].overloaded
    assert all(report.peers["r2"].status is Status.TRACKED for report in reports)

    path = agent.journal.path
    updates = contents(path).runs[-1].ticks
    used = Counter(ceil(m.stamp) for update in updates for bundle in update.bundles for m in bundle.readings)
    assert [used[second] for second in (4, 12, 15, 24)] == [10, 1, 1, 10]
    peer.journal.flush()
    sent = contents(peer.journal.path).bundles.values()
    assert sum(ceil(m.stamp) == 12 for bundle in sent for m in bundle.readings) == 10

    configuration = agent.team.configuration
    killed = shutil.copytree(bench.folder, bench.folder / "copy", ignore=shutil.ignore_patterns("copy")) / path.name
    Journal.open(killed, "r1", agent.team.roster, settings={}, keep=1000.0).close()
    for journal in (path, killed):
        replayed = [tick.estimates["r1"].peers for tick in replay(formats.read(journal), configuration)]
        assert replayed[-len(reports) :] == [report.peers for report in reports]
    starts = contents(path).runs[-1].run.starts
    estimate = recompute([path], reports[6].data, reports[6].stamp, "r1", configuration, starts)
    assert estimate.peers == reports[6].peers


def test_settings_that_are_in_use_are_not_suggested(tmp_path: Path) -> None:
    team = Bench(tmp_path).team("robots: [a, b, c, d, e, f, g]\nsubstep: 0.1\nperiod: 1\nranging: {thinning: 0.5}")
    assert suggest_relief(team, predict_rate=50.0) == ["a lower --predict-rate", "neighbourhood: 6"]
    small = replace(team, configuration=replace(team.configuration, neighbourhood=5))
    assert suggest_relief(small, predict_rate=0.0) == []


def test_the_log_of_an_overloaded_agent_has_all_ranges(bench: Bench) -> None:
    agent = bench.agents["r1"]
    agent._overload.note_update(0, is_behind=True)
    stamps = {3.01 + k / 20 for k in range(8)}
    for stamp in sorted(stamps):
        bench.feed("r1", type="range", stamp=stamp, peer="r2", range=3.0 + stamp / 100)
    bench.run(1.0)
    log = formats.read(agent.journal.path)
    assert "overloaded" in log.notes[0]
    assert any("was overloaded" in finding.what for finding in check_journal(log.path))
    write_mcap(log, bench.folder / "log.mcap")
    corrected, _ = apply_corrections(log, log.settings({"corrections": [{"sensors": ["range"], "ignore": ["r3"]}]}))
    for each in (log, corrected, formats.read(bench.folder / "log.mcap")):
        replayed = (m for step in each.live.steps for part in step.admitted for m in part.measurements)
        assert stamps <= {m.stamp for m in each.measurements if isinstance(m, Range)}
        assert len(stamps & {m.stamp for m in replayed if isinstance(m, Range)}) == 1


def test_the_line_the_monitor_and_the_doctor_show_one_slow_update(bench: Bench) -> None:
    agent = bench.agents["r1"]
    observer = Observer(agent.team.roster)
    agent.transport.send = lambda channel, payload: observer.take([Received(channel, "r1", payload, 8.1)])
    agent.transport.is_watched = lambda: True

    @contextmanager
    def computing() -> Iterator[None]:
        yield
        agent.exchange(8.1)

    agent._estimator._computing = computing
    drive(bench, 3.0, 3.5)
    report = agent.step(3.5)
    assert (report.delay, report.lateness, report.overloaded) == (0.0, 4.6, False)
    state = snapshot(agent.team, observer, {"r1"}, 8.1)
    assert state["robots"]["r1"]["says"]["peers"]["r2"]["age_s"] >= 4.6
    findings = diagnosis(Heard(agent.team, observer, {"r1"}, 8.1, 5.0))
    for lines in (remarks(state), [finding.what for finding in findings]):
        assert "r1: the estimate is 4.6 s late" in lines


def test_an_agent_that_oversleeps_its_end_makes_the_last_update(bench: Bench) -> None:
    schedule = Schedule(bench.agents["r1"], end=6.0)
    reports = []
    while not schedule.is_over(20.0, settle=5.0):
        reports.append(work(bench, schedule, 20.0))
    assert reports[-1].stamp == 6.0
