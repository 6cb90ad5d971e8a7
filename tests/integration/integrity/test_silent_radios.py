"""A radio that falls silent within reach is named in every output, and one that only leaves is not."""

from dataclasses import replace
from math import dist
from pathlib import Path

import numpy as np
import pytest

from dgorl import Localizer, Odometry, Range, localize
from dgorl.cli.watch_table import remarks
from dgorl.estimator.pipeline import algorithm_3 as pipeline
from dgorl.findings import Code, Level
from dgorl.live.ros2.messages import status
from dgorl.live.telemetry.observer import Observer
from dgorl.live.telemetry.snapshot import snapshot
from dgorl.logs.journal import read_journal
from dgorl.logs.log import Log, in_order
from dgorl.logs.time_span import TimeSpan, crop
from dgorl.measurements import Start, start_priors
from dgorl.tools.diagnostics.incidents import check_incidents
from dgorl.tools.diagnostics.team import Heard, diagnosis
from tests.support.live.lab import Lab
from tests.support.outages import circling_team, r3_fails


def named(log: Log, initial: str = "known") -> dict[float, list[str]]:
    ticks = localize(log, {"period": 2.5}, initial=initial)
    return {t.stamp: [f.robot for f in e.faults] for t in ticks for e in t.estimates.values() if e.faults}


@pytest.mark.parametrize(("pace", "initial"), [(1.0, "known"), (0.0, "unknown")], ids=["driving", "parked"])
def test_a_silent_radio_is_named_until_it_ranges_again(pace: float, initial: str) -> None:
    found = named(circling_team(65, r3_fails, pace=pace), initial)
    assert found == {stamp: ["r3"] for stamp in np.arange(42.5, 61.0, 2.5)}


def test_an_earlier_blocked_link_does_not_hide_a_silent_radio() -> None:
    log = circling_team(50, lambda t, pair: r3_fails(t, pair) or (t > 10 and pair == ("r1", "r3")))
    assert named(log)[50.0] == ["r3"]


def test_one_blocked_link_is_no_fault() -> None:
    assert not named(circling_team(50, lambda t, pair: t > 20 and pair == ("r1", "r3")))


def test_a_robot_that_is_switched_off_is_no_fault() -> None:
    log = circling_team(50, r3_fails)
    rows = [m for m in log.measurements if not (isinstance(m, Odometry) and m.robot == "r3" and m.end > 20)]
    assert not named(replace(log, measurements=tuple(rows)))


def test_a_robot_that_drives_out_of_reach_is_no_fault() -> None:
    rows = [Odometry(name, k / 10, (k + 1) / 10, v, 0.0) for k in range(700) for name, v in (("a", 0.0), ("b", 0.5))]
    rows += [Range("a", "b", k / 2, 2 + k / 4) for k in range(1, 60)]
    starts = {"a": Start(0.0, (0.0, 0.0, 0.0)), "b": Start(0.0, (2.0, 0.0, 0.0))}
    assert not named(Log(Path("leaving"), ("a", "b"), in_order(rows), starts=starts))


def test_a_tag_reveals_a_silent_anchor() -> None:
    anchors = {"a1": [0, 0], "a2": [8, 0], "a3": [8, 6], "a4": [0, 6]}
    rows = [
        Range("badge", name, t, dist(at, (4 + np.cos(t / 2), 3 + np.sin(t / 2))))
        for t in np.arange(0.25, 50, 0.25).tolist()
        for name, at in anchors.items()
        if name != "a2" or t < 20
    ]
    log = Log(Path("room"), (), in_order(rows), configuration={"beacons": anchors, "odometry": {"badge": "none"}})
    assert named(log, "unknown")[47.5] == ["a2"]


def hall_log(path, is_heard) -> Log:
    anchors = {"a1": [0, 0], "a2": [19, 0], "a3": [19, 13], "a4": [0, 13]}
    rows = [
        Range("badge", name, t, dist(at, path(t)))
        for t in np.arange(0.5, 100, 0.5).tolist()
        for name, at in anchors.items()
        if is_heard(t, name, dist(at, path(t)))
    ]
    return Log(Path("hall"), (), in_order(rows), configuration={"beacons": anchors, "odometry": {"badge": "none"}})


@pytest.mark.parametrize("silent", [["a2", "a4"], ["a3", "a4"], ["a1"]])
def test_silent_anchors_are_named_in_a_large_hall(silent: list[str]) -> None:
    def path(t: float) -> tuple[float, float]:
        return 9.5 + 7 * np.sin(t / 5), 6.5 + 5 * np.sin(2 * t / 5)

    assert named(hall_log(path, lambda t, name, _: t < 35 or name not in silent), "unknown")[97.5] == silent


def test_a_tag_that_leaves_the_hall_blames_no_anchor() -> None:
    log = hall_log(lambda t: (8.0, max(10 - t / 2, -14.0)), lambda _, __, meters: meters < 22)
    assert not named(log, "unknown")


def test_faults_ignore_the_order_of_arrival_and_change_no_pose(monkeypatch: pytest.MonkeyPatch) -> None:
    log = circling_team(50, r3_fails)
    stepwise = list(localize(log, initial="known"))[-1].estimates["r1"]
    localizer = Localizer("r1")
    for measurement in (*reversed(log.measurements), *start_priors(log.starts)):
        localizer.add(measurement)
    assert localizer.update(50.0).faults == stepwise.faults != ()
    monkeypatch.setattr(pipeline, "watch_radios", lambda previous, *_: previous)
    assert list(localize(log, initial="known"))[-1].estimates["r1"].peers == stepwise.peers


@pytest.mark.long
def test_a_live_team_names_the_radio_everywhere(tmp_path: Path) -> None:
    lab = Lab(circling_team(50, r3_fails), tmp_path)
    for robot in lab.log.robots:
        lab.start(robot).transport.is_watched = lambda: True
    lab.run(46.0)
    monitor = lab.air.transport("monitor")
    lab.run(50.0)
    observer = Observer(lab.team.roster)
    observer.take(monitor.poll())
    assert remarks(snapshot(lab.team, observer, lab.log.robots, 50.0), "r1")[0].startswith("r3: its radio")
    assert any(
        f.what.startswith("r3: its radio") for f in diagnosis(Heard(lab.team, observer, lab.log.robots, 50.0, 4.0))
    )
    assert status(lab.reports["r1"][-1], {})["status"][-1]["name"] == "dgorl/r1/sensors/radio/r3"
    lab.stop("r1")
    journal = read_journal(tmp_path / "r1.journal")
    (finding,) = check_incidents(journal, journal.settings())
    assert "the radio of r3 was silent from t = 20.0" in finding.what
    assert not list(check_incidents(crop(journal, TimeSpan(5.0, 20.0)), journal.settings()))


@pytest.mark.long
@pytest.mark.parametrize(
    ("silent_until", "excess_m", "level"), [(75, 1.5, Level.NOTE), (75, 0.0, Level.WARNING), (120, 1.5, Level.WARNING)]
)
def test_a_silence_that_ends_among_obstacles_is_only_a_note(silent_until: float, excess_m: float, level: Level) -> None:
    log = circling_team(110, lambda t, pair: "r3" in pair and 40 < t < silent_until)
    rows = [
        replace(m, range=m.range + excess_m)
        if isinstance(m, Range) and m.peer == "r2" and m.stamp % 10 > 6 and m.stamp > 30
        else m
        for m in log.measurements
    ]
    findings = check_incidents(replace(log, measurements=tuple(rows)), log.settings(), with_obstacles=True)
    assert [each.level for each in findings if each.code is Code.RADIO_SILENT] == [level]
