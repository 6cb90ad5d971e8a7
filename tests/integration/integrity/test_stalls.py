"""A robot that stands while its wheels turn stays located, and every output says that it is stalled."""

import csv
import json
from dataclasses import replace
from functools import cache

import numpy as np
import pytest

import dgorl
from dgorl import Localizer, Odometry, Range, Scenario, se2, simulate
from dgorl.cli.main import main
from dgorl.cli.watch_table import remarks
from dgorl.estimator.output.prediction import twist_of
from dgorl.findings import Level
from dgorl.live.ros2 import messages
from dgorl.live.telemetry.observer import Observer
from dgorl.live.telemetry.snapshot import snapshot
from dgorl.logs.writer import write_folder
from dgorl.measurements import known_at, start_priors
from dgorl.tools.diagnostics.incidents import check_incidents
from dgorl.tools.evaluation.records import collect, truth_at
from dgorl.tools.plotting.page import snapshot as page
from dgorl.tools.plotting.page.contents import contents
from tests.support.driven import LOCATED, exact_values
from tests.support.live.lab import Lab
from tests.support.live.memory import MemoryTransport
from tests.support.teams import all_measurements

START, END = 12.0, 21.0
TEAM = Scenario(
    robots=4, area=12.0, steps=56, speed=0.7, sensors=("range",), range_sigma=0.03,
    odometry_type="differential", declare_odometry=True, gyro=True, gyro_rate=12.0, parked=1.0,
    stall=f"r2@{START}:{END - START}",
)  # fmt: skip


@cache
def replayed(**changes):
    log = simulate(replace(TEAM, **changes))
    return log, list(dgorl.localize(log, initial="known"))


def during_stall(ticks):
    return [tick for tick in ticks if START + 4 <= tick.stamp <= END]


def position_error(log, estimate, name):
    """Return the error of a peer's position in meters and in standard deviations."""
    own, other = (truth_at(log.truth, robot, np.array([estimate.stamp]))[0] for robot in (estimate.robot, name))
    error = estimate[name].pose[:2] - se2.between(own, other)[:2]
    return np.hypot(*error), np.sqrt(error @ np.linalg.solve(estimate[name].covariance[:2, :2], error))


def assert_close(log, ticks):
    for estimate in (estimate for tick in ticks for estimate in tick.estimates.values()):
        for name in set(log.robots) - {estimate.robot}:
            assert estimate[name].reason_code not in ("suspected", "inconsistent")
            if estimate[name].status in LOCATED:
                meters, sigmas = position_error(log, estimate, name)
                assert meters < 2.0 or sigmas < 5.0


@pytest.mark.parametrize("changes", [{}, {"gyro": False, "gyro_rate": Scenario.gyro_rate}], ids=["gyro", "no_gyro"])
def test_a_stall_is_reported_while_it_lasts_and_misleads_nobody(changes):
    log, ticks = replayed(**changes)
    assert_close(log, ticks)
    for tick in during_stall(ticks):
        own, seen = tick.estimates["r2"], tick.estimates["r1"]
        assert (own.stalled, own["r2"].stalled, seen["r2"].stalled, seen.stalled) == (True, True, True, False)
        assert seen["r2"].status in LOCATED
        assert own.twist[:2] == (0.0, 0.0)
        assert twist_of(seen["r2"].pose, seen["r2"].velocity, seen.twist)[:2] == pytest.approx((0.0, 0.0), abs=1e-9)
    assert not any(tick.estimates["r2"].stalled for tick in ticks if not START < tick.stamp < END + 4)


@pytest.mark.long
def test_a_stall_is_found_in_a_team_whose_mixture_has_few_hypotheses():
    """The 4 s of a small team are no valid bound here: of ten seeds, four meet it and three need up to 7 s."""
    log, ticks = replayed(robots=9, area=18.0, steps=42)
    assert_close(log, during_stall(ticks))
    assert all(tick.estimates["r2"].stalled for tick in ticks if START + 7 <= tick.stamp <= END)


def test_a_prediction_leaves_a_stalled_robot_where_it_is():
    log, now = simulate(TEAM), END - 2.0
    own = Localizer("r2", log.settings())
    for m in all_measurements(log):
        own.add(m)
    estimate, predicted = own.update(now), own.predict(now + 1.0)
    assert (predicted.stalled, predicted.twist[:2]) == (True, (0.0, 0.0))
    assert se2.inverse(predicted["world"].pose)[:2] == pytest.approx(se2.inverse(estimate["world"].pose)[:2], abs=1e-6)
    peer = Localizer("r1", team=own.team)
    peer.update(now)
    seen = peer.predict(now + 1.0)
    assert seen["r2"].stalled
    assert twist_of(seen["r2"].pose, seen["r2"].velocity, seen.twist)[:2] == pytest.approx((0.0, 0.0), abs=1e-9)


def test_the_verdict_does_not_depend_on_when_data_and_updates_come():
    log, ticks = replayed()
    late = Localizer("r1", log.settings())
    for m in reversed(all_measurements(log)):
        late.add(m)
    tick = during_stall(ticks)[-1]
    assert exact_values(late.update(tick.stamp)) == exact_values(tick.estimates["r1"])


def test_every_factor_graph_uses_the_stall():
    log = simulate(TEAM)
    optimized = during_stall(
        dgorl.localize(log, {"optimize": "every_update", "period": 2.0}, initial="known", egos=["r1"])
    )
    smoothed = list(dgorl.smooth(log, {"period": 1.0}, initial="known", egos=["r1", "r2"]))
    for tick in (*optimized, *during_stall(smoothed)):
        assert tick.estimates["r1"]["r2"].stalled
        assert position_error(log, tick.estimates["r1"], "r2")[0] < 0.5
    assert all(tick.estimates["r2"].stalled for tick in during_stall(smoothed))
    assert not smoothed[-1].estimates["r2"].stalled


def test_run_names_the_robot_and_the_times_and_writes_them(tmp_path, capsys):
    write_folder(simulate(TEAM), tmp_path / "log")
    main(["run", str(tmp_path / "log"), "--initial", "known", "--no-report", "--out", str(tmp_path / "out")])
    stalls = json.loads((tmp_path / "out" / "summary.json").read_text())["stalls"]
    assert stalls == {"r2": [pytest.approx([START + 2, END + 2], abs=2.0)]}
    assert "r2 was stalled from t = {:.1f} to {:.1f} s".format(*stalls["r2"][0]) in " ".join(
        capsys.readouterr().out.split()
    )
    for ego, peer, expected in (("r1", "r2", ("1", "0")), ("r2", "r1", ("0", "1")), ("r1", "r3", ("0", "0"))):
        with (tmp_path / "out" / "relative" / ego / f"{peer}.csv").open() as file:
            (row,) = (row for row in csv.DictReader(file) if float(row["t"]) == END - 1)
        assert (row["stalled"], row["ego_stalled"]) == expected


def test_the_report_shows_a_stall():
    log, ticks = replayed()
    records = collect(ticks, log.truth)
    data = contents(records, {"robots": list(log.robots)})
    assert [
        data["pairs"]["r1"][peer]["stalled"][data["t"].index(END - 1 - data["start"])] for peer in ("r2", "r3")
    ] == ["1", "0"]
    assert any("r2 was stalled from" in note for note in data["warnings"])


@pytest.mark.long
def test_the_doctor_names_a_stall_and_none_in_a_sound_team():
    log = simulate(replace(TEAM, steps=120, stall="r2@42:10"))
    (finding,) = check_incidents(log, log.settings())
    words = finding.what.split()
    assert words[:3] == ["r2", "was", "stalled"]
    assert [float(words[6]), float(words[8])] == pytest.approx([42.0, 52.0], abs=2.0)
    sound = simulate(replace(TEAM, steps=120, stall=None))
    assert not list(check_incidents(sound, sound.settings()))


@pytest.mark.long
@pytest.mark.parametrize(
    ("seconds", "excess_m", "level"), [(4, 1.5, Level.NOTE), (4, 0.0, Level.WARNING), (10, 1.5, Level.WARNING)]
)
def test_a_short_stall_among_obstacles_is_only_a_note(seconds, excess_m, level):
    log = simulate(replace(TEAM, steps=200, stall=f"r2@42:{seconds}"))
    rows = [
        replace(m, range=m.range + excess_m)
        if isinstance(m, Range) and "r4" in (m.robot, m.peer) and m.peer != "r2" and m.stamp % 10 > 6 and m.stamp > 55
        else m
        for m in log.measurements
    ]
    findings = check_incidents(replace(log, measurements=tuple(rows)), log.settings(), with_obstacles=True)
    assert [each.level for each in findings if each.what.startswith("r2 was stalled")] == [level]


@pytest.mark.long
def test_agents_report_a_stall_in_their_lines_in_ros_and_to_a_monitor(tmp_path, monkeypatch):
    monkeypatch.setattr(MemoryTransport, "is_watched", lambda _: True)
    lab = Lab(simulate(replace(TEAM, robots=3, steps=22, stall="r2@4:7")), tmp_path)
    monitor, observer = lab.air.transport("monitor"), Observer(lab.team.roster)
    for robot in lab.log.robots:
        lab.start(robot)
    lab.run(10.5)
    assert lab.agents["r2"].latest.predict(10.6).stalled
    for robot in lab.log.robots:
        lab.stop(robot)
    own, seen = lab.reports["r2"][-1], lab.reports["r1"][-1]
    assert (own.stalled, seen.stalled, seen.peers["r2"].stalled, seen.peers["r3"].stalled) == (True, False, True, False)

    def flags(report):
        entries = messages.status(report, {})["status"]
        return {each["hardware_id"] for each in entries if {"key": "stalled", "value": "yes"} in each["values"]}

    assert flags(own) == flags(seen) == {"r2"}
    observer.take(monitor.poll())
    state = snapshot(lab.team, observer, lab.team.robots, lab.air.now)
    assert [line for line in remarks(state) if "stalled" in line] == [
        "r2: is stalled: it stands while its wheels report motion"
    ]
    view = page.RobotView(observer.robots["r1"].latest.report.peers)
    assert page.snapshot("lab", lab.log.robots, {"r1": view}, "")["egos"]["r1"]["peers"]["r2"]["stalled"]


@pytest.mark.long
def test_an_offset_of_the_speed_at_rest_gives_no_heading():
    log = simulate(replace(TEAM, steps=90, gyro=False, gyro_rate=Scenario.gyro_rate, stall="r4@0.1:60"))
    rows = (
        replace(m, v=0.025, omega=0.0) if isinstance(m, Odometry) and m.robot == "r4" else m for m in log.measurements
    )
    ticks = list(dgorl.localize(replace(log, measurements=tuple(rows)), {"period": 1.0}))
    assert ticks[-1].estimates["r1"]["r2"].status in LOCATED
    assert not any(peer.status in LOCATED for tick in ticks for peer in tick.estimates["r4"].values())


@pytest.mark.long
def test_a_team_whose_own_data_misfit_merges_a_sound_newcomer():
    scenario = Scenario(
        robots=4, area=12.0, steps=350, period=0.2, route="warehouse", speed=0.7, sensors=("range",), range_sigma=0.03
    )
    log, joins = simulate(scenario), 25.0
    localizer = Localizer("r1", log.settings({"calibration": False}))
    for m in start_priors({robot: log.starts[robot] for robot in ("r1", "r2", "r3")}):
        localizer.add(m)
    for m in log.measurements:
        if known_at(m) > joins or "r4" not in (m.robot, getattr(m, "peer", None)):
            # Without calibration, nothing explains the wrong scale.
            localizer.add(replace(m, v=1.4 * m.v) if isinstance(m, Odometry) and m.robot == "r2" else m)
    estimates = [localizer.update(now) for now in np.arange(joins + 5, 70.1, 5.0)]
    assert any(each["r2"].status not in LOCATED for each in estimates)
    assert any(each["r4"].status in LOCATED or each["r4"].reason_code == "model_mismatch" for each in estimates)


@pytest.mark.parametrize("is_flagged", [True, False])
def test_gyro_aided_odometry_keeps_its_turn_in_a_stall_by_its_flag_or_by_its_type(is_flagged):
    anchors = {"a": (-6.0, -4.0), "b": (8.0, -4.0), "c": (8.0, 9.0), "d": (-6.0, 9.0)}
    localizer = Localizer("r1", dgorl.Configuration(beacons=anchors, odometry={"r1": "gyro_aided"}))
    localizer.add(dgorl.RelativePose("world", "r1", 0.0, 0.0, 0.0, 0.0, (1e-4, 0, 0, 1e-4, 0, 1e-4), prior=True))
    for end in np.arange(0.25, 17.1, 0.25).tolist():
        localizer.add(Odometry("r1", end - 0.25, end, 0.6, 0.2, gyro_aided=is_flagged))
        position = se2.exp(min(end, START) * np.array([0.6, 0.0, 0.2]))[:2]
        for name, place in anchors.items():
            localizer.add(dgorl.Range("r1", name, end, float(np.hypot(*(position - place))), 0.05))
    estimate = localizer.update(17.0)
    assert estimate.stalled
    assert estimate.twist == pytest.approx((0.0, 0.0, 0.2), abs=0.02)
