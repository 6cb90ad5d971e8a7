"""Robots that leave each other's reach split up, keep what they know, and meet again."""

from dataclasses import replace
from functools import cache

import numpy as np
import pytest

import dgorl
from dgorl import Odometry, Range, ReasonCode, Status
from dgorl.guard.peer_list import PeerList
from dgorl.live.ros2.obstacles import place_peers
from dgorl.live.telemetry.snapshot import position_sigma
from dgorl.live.transport.faults import Faults, Partition
from dgorl.measurements import known_at
from tests.support.driven import LOCATED, delayed_estimates, is_accurate, position_error, true_relative
from tests.support.errands import assert_never_wrong, circles, errand_log, follow, trip
from tests.support.live.virtual_team import VirtualTeam

pytestmark = pytest.mark.long

AWAY, END = 230.0, 470.0


@cache
def log_of(robots=3):
    """Return a log in which all robots but r1 and r2 are out of reach from 75 to 395 s."""
    staying = [[circles(k, END)] for k in range(2)]
    leaving = [[circles(k, 60), *trip(170), circles(k, 60)] for k in range(2, robots)]
    return errand_log([*staying, *leaving], reach=22.0, wheels=1.05)


@cache
def replayed(initial, robots=3):
    return follow(log_of(robots), initial)


def groups(checkpoint):
    return sorted([key.robot for key in track.component.segments] for track in checkpoint.tracks)


@pytest.mark.parametrize("initial", ["known", "unknown"])
def test_an_absent_robot_has_a_dead_reckoned_pose_until_it_is_merged_again(initial):
    estimates, checkpoints = replayed(initial)
    assert groups(checkpoints[AWAY]) == [["r1", "r2"]]
    assert not checkpoints[AWAY].hypothesis_sets
    for ego, peer in (("r1", "r3"), ("r3", "r2")):
        away, back = estimates[AWAY][ego], estimates[END][ego]
        assert (away[peer].status, away[peer].reason_code) == (Status.UNOBSERVABLE, ReasonCode.OUT_OF_REACH)
        assert position_error(log_of(), away, peer)[1] < 3.0
        assert back[peer].status is Status.TRACKED
        assert is_accurate(log_of(), back, peer)
        assert back[peer].jumps > away[peer].jumps
    assert not checkpoints[END].coasting
    assert_never_wrong(log_of(), estimates)


def test_the_robots_that_stay_are_not_disturbed():
    estimates, _ = replayed("unknown")
    seen = [each["r1"]["r2"] for stamp, each in estimates.items() if stamp >= 60.0]
    assert {(peer.status, peer.jumps) for peer in seen} == {(Status.TRACKED, seen[0].jumps)}


def test_an_absent_robot_keeps_its_calibration():
    estimates, _ = replayed("known")
    learned = {(each.name, each.robots): each.value for each in estimates[AWAY]["r1"].calibration.parameters}
    assert learned["speed_scale", ("r3",)] == pytest.approx(1 / 1.05, abs=0.015)


def test_each_part_has_a_track_and_keeps_the_world():
    estimates, checkpoints = replayed("known", robots=4)
    assert groups(checkpoints[AWAY]) == [["r1", "r2"], ["r3", "r4"]]
    assert all(each["world"].pose is not None for each in estimates[AWAY].values())
    assert [len(track.members) for track in checkpoints[END].tracks] == [5]
    assert_never_wrong(log_of(4), estimates)


def test_the_team_frame_is_lost_only_by_the_absent_robot():
    estimates, _ = replayed("unknown")
    assert estimates[AWAY]["r2"].team_pose is not None
    assert estimates[AWAY]["r3"].team_pose is None
    assert estimates[END]["r3"].team_pose.jumps > estimates[60.0]["r3"].team_pose.jumps


def test_a_dead_reckoned_pose_is_no_obstacle():
    estimates, _ = replayed("unknown")
    known = PeerList(lambda *_: 0.5)
    known.take(estimates[AWAY]["r1"])
    obstacles = [peer for _, peer in place_peers(known, estimates[AWAY]["r1"].peers)]
    assert [peer.status for peer in obstacles] == [Status.TRACKED]


def test_a_tag_stays_with_the_robots_that_measure_it():
    log = errand_log(
        [[circles(0, 240)], [circles(1, 240)], [circles(2, 60), (180, 1.0, 0.0)], [circles(3, 240)]], reach=22.0
    )
    place = np.array([3.0, 3.0])
    rows = ((name, row) for name in ("r1", "r2", "r4") for row in log.truth[name][1:])
    ranges = [Range(name, "badge", float(row[0]), float(np.hypot(*(row[1:3] - place))), 0.05) for name, row in rows]
    log = replace(log, measurements=tuple(sorted([*log.measurements, *ranges], key=known_at)))
    estimates, checkpoints = follow(log, odometry={"badge": "none"})
    assert checkpoints[AWAY].coasting
    assert all(each["r1"]["badge"].status in LOCATED for stamp, each in estimates.items() if stamp > 20.0)
    assert estimates[AWAY]["r3"]["badge"].status not in LOCATED


def test_the_smoother_spans_a_split():
    log = log_of()
    ticks = dgorl.smooth(log, log.settings({"period": 5.0}), initial="unknown")
    estimates = {tick.stamp: tick.estimates for tick in ticks}
    assert all(is_accurate(log, estimates[stamp]["r1"], "r3") for stamp in (10.0, 410.0))
    assert_never_wrong(log, estimates)


def test_late_data_gives_the_same_estimates_across_a_split():
    log = log_of()
    on_time = [known_at(m) for m in log.measurements]
    late = [(known_at(m) // 47 + 1) * 47 if isinstance(m, Odometry) else known_at(m) for m in log.measurements]
    first = delayed_estimates(log.measurements, on_time, log, np.arange(47.0, END + 1, 47.0))
    second = delayed_estimates(
        log.measurements,
        [t if t % 47 == 0 else u for t, u in zip(on_time, late, strict=True)],
        log,
        np.arange(23.5, END + 1, 23.5),
    )
    assert first == second[1::2]


def test_a_live_team_that_loses_ranges_and_network_for_five_minutes_finds_itself_again(tmp_path):
    log = log_of()
    partition = Partition((frozenset({"r1", "r2"}), frozenset({"r3"})), 75.0, 395.0)
    team = VirtualTeam(log, log.settings({"period": 1.0}), tmp_path, Faults(partitions=(partition,)))
    reports = list(team.run(END))
    team.close()
    for report in reports:
        for name in set(log.robots) - {report.robot}:
            peer = report.peers[name]
            if 90.0 < report.stamp < 395.0:
                assert (peer.status in LOCATED) == ("r3" not in (name, report.robot))
            if report.stamp > END - 20.0:
                assert peer.status in LOCATED
            if peer.status in LOCATED:
                true = true_relative(log, report.robot, name, report.stamp)
                assert np.hypot(*(peer.pose - true)[:2]) < max(1.0, 3.0 * position_sigma(peer))
