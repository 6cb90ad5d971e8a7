"""An agent continues from its saved state, when the motion that located its team has left the history."""

import sqlite3
from contextlib import closing
from dataclasses import replace

import numpy as np
import pytest

import dgorl
from dgorl.configuration import merge
from dgorl.live.telemetry.report import peers_of
from dgorl.protocol.journal.read import contents
from dgorl.protocol.journal.recompute import recompute
from tests.support.driven import LOCATED, true_relative
from tests.support.errands import circles, errand_log, rest
from tests.support.live.lab import Lab

pytestmark = pytest.mark.long

ROBOTS = ("r1", "r2", "r3")
PARKED = 60.0
REJOIN_S = 4.0
"""A restarted agent takes the messages of its first 2 s for replays, and then asks for them again."""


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
    replayed = [peers_of(tick.estimates[robot]) for tick in dgorl.localize(dgorl.open(path))]
    assert replayed == [report.peers for report in lab.reports[robot]]


def test_a_reload_keeps_the_poses_and_the_world(tmp_path):
    lab = parked_lab(tmp_path, stays=False)
    before = lab.reports["r1"][-1]
    reload(lab, {"maneuvers": {"speed": 0.2}})
    lab.run(PARKED + REJOIN_S)
    assert_tracked(lab)
    after = lab.reports["r1"][-1]
    assert after.team_pose.pose == pytest.approx(before.team_pose.pose, abs=0.05)
    assert after.peers["r2"].jumps > before.peers["r2"].jumps
    assert_repeatable(lab, "r1")
    assert (
        peers_of(recompute([tmp_path / "r1.journal"], after.data, after.stamp, "r1", lab.configuration)) == after.peers
    )


@pytest.mark.slow
def test_retiring_a_robot_keeps_the_poses_of_the_others(tmp_path):
    lab = parked_lab(tmp_path, off={"r1": (PARKED, 200.0)})
    lab.team = replace(lab.team, robots={name: lab.team.robots[name] for name in ROBOTS[1:]})
    reload(lab, {})
    lab.run(PARKED + REJOIN_S)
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
    def speed_scale():
        found = lab.agents["r3"].latest.estimate.calibration
        own = (each for each in (found.parameters if found else ()) if each.robots == ("r3",))
        return next((each.value for each in own if each.name == "speed_scale"), 1.0)

    lab = parked_lab(tmp_path, stays=False, wheels=1.1)
    learned = speed_scale()
    assert learned < 0.98
    shut_down(lab, *ROBOTS)
    lab.run(150.0)
    reload(lab, settings)
    lab.run(160.0)
    assert speed_scale() == pytest.approx(learned if is_kept else 1.0, abs=0.005)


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
