"""An agent continues from its saved state, when the motion that located its team has left the history."""

import sqlite3
from contextlib import closing
from dataclasses import replace

import numpy as np
import pytest

import dgorl
from dgorl import Fix
from dgorl.configuration import merge
from dgorl.live.agent.sensor_lines import dock_line
from dgorl.logs.convert.mcap import write_mcap
from dgorl.logs.log import in_order
from dgorl.occupancy.files import MAP_FILE, write_map
from dgorl.protocol.bundles.keys import generate
from dgorl.protocol.journal.read import contents
from dgorl.protocol.journal.recompute import recompute
from tests.support.driven import LOCATED, true_relative
from tests.support.errands import circles, errand_log, rest
from tests.support.live.lab import Lab
from tests.support.site_maps import map_of

pytestmark = pytest.mark.long

ROBOTS = ("r1", "r2", "r3")
PARKED = 60.0
REJOIN_S = 2.0
"""A restarted agent takes the messages of this time for replays, and then asks for them again."""
REFILL_S = REJOIN_S + 5.0
"""Odometry that only fills a gap waits for the next checkpoint. Until then, a peer may have turned in that gap."""


def parked_lab(folder, *, stays=True, later=(), **options):
    """Return a running team that has stood for twice its history. r3 drives the legs ``later`` from 70 s on."""
    legs = [[circles(k, 20), rest(50)] for k in range(3)]
    legs[2] += later
    log = errand_log([[*own, rest(200 - sum(leg[0] for leg in own))] for own in legs], **options)
    lab = Lab(
        log, folder, configuration=log.settings({"history": 20, "window": 10, "motion": {"stays_when_off": stays}})
    )
    for robot in ROBOTS:
        lab.start(robot)
    lab.run(PARKED)
    return lab


def shut_down(lab, *robots):
    for robot in robots:
        lab.agents[robot].publish(lab.air.now, lab.air.now, final=True)
        lab.stop(robot)


def reload(lab, settings):
    shut_down(lab, *lab.agents)
    lab.configuration = merge(lab.configuration, settings, "test")
    lab.team = replace(lab.team, configuration=lab.configuration)
    for robot in lab.team.robots:
        lab.start(robot)


def assert_tracked(lab, robots=ROBOTS):
    for ego in robots:
        report = lab.reports[ego][-1]
        for name in set(robots) - {ego}:
            assert report.peers[name].status == "tracked", (ego, name, report.peers[name].reason)
            assert np.hypot(*(report.peers[name].pose - true_relative(lab.log, ego, name, report.stamp))[:2]) < 0.5


def assert_repeatable(lab, robot):
    shut_down(lab, robot)
    path = lab.folder / f"{robot}.journal"
    write_mcap(dgorl.open(path), path.with_suffix(".mcap"))
    for each in (path, path.with_suffix(".mcap")):
        replayed = [tick.estimates[robot].peers for tick in dgorl.localize(dgorl.open(each))]
        assert replayed == [report.peers for report in lab.reports[robot]]


def speed_scale_of_r3(lab, ego):
    found = lab.agents[ego].latest.estimate.calibration
    own = (each for each in (found.parameters if found else ()) if each.robots == ("r3",))
    return next((each.value for each in own if each.name == "speed_scale"), 1.0)


def test_a_reload_keeps_the_poses_and_the_world(tmp_path):
    lab = parked_lab(tmp_path, stays=False)
    before = lab.reports["r1"][-1]
    reload(lab, {"maneuvers": {"speed": 0.2}})
    lab.run(PARKED + REJOIN_S)
    assert all(lab.reports["r1"][-1].peers[name].status in LOCATED for name in ROBOTS[1:])
    lab.run(PARKED + REFILL_S)
    assert_tracked(lab)
    after = lab.reports["r1"][-1]
    assert after.team_pose.pose == pytest.approx(before.team_pose.pose, abs=0.05)
    assert after.peers["r2"].jumps > before.peers["r2"].jumps
    assert_repeatable(lab, "r1")
    assert recompute([tmp_path / "r1.journal"], after.data, after.stamp, "r1", lab.configuration).peers == after.peers


@pytest.mark.slow
def test_retiring_a_robot_keeps_the_poses_of_the_others(tmp_path):
    lab = parked_lab(tmp_path, off={"r1": (PARKED, 200.0)})
    lab.team = replace(lab.team, robots={name: lab.team.robots[name] for name in ROBOTS[1:]})
    reload(lab, {})
    lab.run(PARKED + REFILL_S)
    assert_tracked(lab, ROBOTS[1:])


@pytest.mark.slow
def test_a_robot_that_crashes_is_located_without_driving(tmp_path):
    lab = parked_lab(tmp_path)
    lab.stop("r2")
    lab.run(PARKED + 5)
    lab.start("r2")
    lab.run(PARKED + 10)
    assert_tracked(lab)


@pytest.mark.parametrize("stays", [True, pytest.param(False, marks=pytest.mark.slow)])
def test_robots_that_boot_far_apart_are_located_only_if_they_stay(tmp_path, stays):
    lab = parked_lab(tmp_path, stays=stays)
    shut_down(lab, *ROBOTS)
    for robot, stamp in zip(ROBOTS, (100.0, 140.0, 180.0), strict=True):
        lab.run(stamp)
        lab.start(robot)
    lab.run(190.0)
    if stays:
        assert_tracked(lab)
    else:
        assert not any(peer.status in LOCATED for peers in lab.last().values() for peer in peers.values())
    assert_repeatable(lab, "r1")


def test_a_robot_that_was_moved_overnight_is_not_located(tmp_path):
    lab = parked_lab(tmp_path, moved={"r3": (80.0, (0.0, 4.0, 0.0))})
    shut_down(lab, *ROBOTS)
    lab.run(100.0)
    for robot in ROBOTS:
        lab.start(robot)
    lab.run(130.0)
    assert not any(each.peers["r3"].status in LOCATED for each in lab.reports["r1"] if each.stamp > 101)


def test_a_peer_that_has_turned_while_the_robot_was_off_is_not_restored(tmp_path):
    lab = parked_lab(tmp_path, later=[(3, 0.0, 0.5)])
    shut_down(lab, "r1")
    lab.run(120.0)
    lab.start("r1")
    lab.run(135.0)
    assert_tracked(lab, ("r1", "r2"))
    assert not any(each.peers["r3"].status == "tracked" for each in lab.reports["r1"] if each.stamp > 120)


@pytest.mark.parametrize(("settings", "is_kept"), [({}, True), ({"devices": {"r3": {"linear_scale": 0.9}}}, False)])
def test_the_calibration_outlasts_a_night_unless_its_settings_change(tmp_path, settings, is_kept):
    lab = parked_lab(tmp_path, stays=False, wheels=1.1)
    learned = speed_scale_of_r3(lab, "r3")
    assert learned < 0.98
    shut_down(lab, *ROBOTS)
    lab.run(150.0)
    reload(lab, settings)
    lab.run(160.0)
    assert speed_scale_of_r3(lab, "r3") == pytest.approx(learned if is_kept else 1.0, abs=0.005)
    shut_down(lab, "r3")
    assert ("range" in contents(tmp_path / "r3.journal").runs[-1].run.state.noise) == is_kept


@pytest.mark.parametrize("clutter", [0.0, 0.1])
def test_a_restored_track_assumes_clutter_if_the_saved_one_did(clutter):
    log = errand_log([[circles(k, 50)] for k in range(3)])
    settings = log.settings({"history": 20, "window": 10})
    earlier = dgorl.Localizer("r1", settings)
    later = dgorl.Localizer("r1", settings)
    for measurement in log.measurements:
        earlier.add(measurement)
        later.add(measurement)
    for now in np.arange(2.0, 45.0, 5.0):
        earlier.update(now)
    state = earlier.team.save()
    noise = state.noise["range"]._replace(clutter=clutter)
    later.team.restore(replace(state, noise={"range": noise}), 47.0)
    later.update(47.0)
    (track,) = later.team.checkpoint.tracks
    assert (track.noise["range"].clutter > 0.0) == (clutter > 0.0)


def test_a_dock_that_its_robot_has_left_holds_the_world_after_a_reload(tmp_path):
    log = errand_log([[circles(k, 20), rest(60)] for k in range(3)])
    fixes = [Fix(name, 0.5, *log.truth[name][1, 1:].tolist(), 0.02, 0.005) for name in ROBOTS]
    wrong = [Fix("r2", stamp, x + 10.0, y, theta) for stamp, x, y, theta in log.truth["r2"].tolist() if stamp > 70]
    log = replace(log, starts={}, measurements=in_order([*log.measurements, *fixes, *wrong]))
    lab = Lab(log, tmp_path, configuration=log.settings({"history": 20, "window": 10}))
    for robot in ROBOTS:
        lab.start(robot)
    lab.run(PARKED)
    reload(lab, {})
    lab.run(79.0)
    assert lab.reports["r2"][-1].team_pose.pose[:2] == pytest.approx(log.truth["r2"][-1, 1:3], abs=0.5)


def test_a_robot_that_has_missed_the_fixes_gets_the_world_from_its_peers(tmp_path):
    log = errand_log([[circles(k, 90)] for k in range(3)], off={"r1": (0.0, 30.0)})
    fixes = [Fix(name, 0.5, *log.truth[name][1, 1:].tolist(), 0.02, 0.005) for name in ROBOTS[1:]]
    log = replace(log, starts={}, measurements=in_order([*log.measurements, *fixes]))
    lab = Lab(log, tmp_path, configuration=log.settings({"history": 25, "window": 20, "status": {"accuracy": 3.0}}))
    for robot in ROBOTS[1:]:
        lab.start(robot)
    lab.run(30.0)
    lab.start("r1")
    lab.run(90.0)
    assert {each.team_pose.frame for each in lab.reports["r1"] if each.team_pose and each.stamp > 35} == {"world"}


@pytest.mark.slow
def test_a_damaged_state_is_ignored(tmp_path):
    lab = parked_lab(tmp_path)
    shut_down(lab, "r1")
    with closing(sqlite3.connect(tmp_path / "r1.journal")) as database, database:
        database.execute("""UPDATE facts SET value = replace(value, '"upper":[', '"upper":[1,') WHERE name = 'saved'""")
    lab.start("r1")
    lab.run(PARKED + REJOIN_S)
    assert lab.reports["r1"][-1].peers["r2"].status == "ambiguous"
    assert contents(tmp_path / "r1.journal").runs[-1].run.state is None


def test_a_replaced_robot_does_not_inherit_the_calibration(tmp_path):
    lab = parked_lab(tmp_path, wheels=1.1)
    assert speed_scale_of_r3(lab, "r1") < 0.98
    shut_down(lab, "r3")
    for file in tmp_path.glob("r3.journal*"):
        file.unlink()
    lab.keys["r3"] = generate()
    lab.team = replace(lab.team, robots={**lab.team.robots, "r3": lab.keys["r3"].public})
    reload(lab, {})
    lab.run(PARKED + 12)
    assert speed_scale_of_r3(lab, "r1") == pytest.approx(1.0, abs=0.005)
    assert_tracked(lab, ("r1", "r2"))


@pytest.mark.parametrize("history", [20, pytest.param(100, marks=pytest.mark.slow)])
def test_the_world_follows_a_new_survey_of_the_docks(tmp_path, history):
    def report_dock(robot):
        assert lab.agents[robot].take_line(dock_line(robot, lab.air.now), lab.air.now) is None

    log = replace(errand_log([[circles(k, 20), rest(50)] for k in range(3)]), starts={})
    docks = {robot: log.truth[robot][-1, 1:].tolist() for robot in ROBOTS}
    lab = Lab(log, tmp_path, configuration=log.settings({"history": history, "window": 10, "docks": docks}))
    for robot in ROBOTS:
        lab.start(robot)
    lab.run(22.0)
    for robot in ROBOTS:
        report_dock(robot)
    lab.run(45.0)
    moved = {robot: [x + 5.0, y, theta] for robot, (x, y, theta) in docks.items()}
    shut_down(lab, "r1", "r2")
    lab.configuration = merge(lab.configuration, {"docks": moved}, "test")
    lab.team = replace(lab.team, configuration=lab.configuration)
    lab.start("r1")
    lab.start("r2")
    lab.run(48.0)  # Until it reloads too, r3 repeats its old dock.
    shut_down(lab, "r3")
    lab.start("r3")
    lab.run(56.0)
    assert not any(r.team_pose.frame == "world" for r in lab.reports["r1"] if r.team_pose and r.stamp > 45)
    assert all(lab.reports["r1"][-1].peers[name].status in LOCATED for name in ROBOTS[1:])
    report_dock("r1")
    lab.run(66.0)
    for robot in ("r1", "r3"):
        assert lab.reports[robot][-1].team_pose.pose[:2] == pytest.approx(moved[robot][:2], abs=0.5)
    assert_repeatable(lab, "r1")


def test_a_journal_holds_each_site_map_and_the_nlos_bias_that_was_learned_on_it(tmp_path):
    lab = parked_lab(tmp_path)
    write_map(map_of((3, 0, 4, 8)), tmp_path)
    reload(lab, {"site_map": tmp_path / MAP_FILE})
    (tmp_path / MAP_FILE).unlink()
    lab.run(PARKED + 15)
    reload(lab, {})
    assert "obstacle_excess" in lab.agents["r1"].journal.state.calibration[""]
    lab.run(PARKED + 30)
    reload(lab, {"site_map": map_of((5, 0, 6, 8))})
    assert "obstacle_excess" not in lab.agents["r1"].journal.state.calibration[""]
    lab.run(PARKED + 40)
    assert_repeatable(lab, "r1")
    with closing(sqlite3.connect(tmp_path / "r1.journal")) as database:
        assert database.execute("PRAGMA user_version").fetchone() == (8,)
