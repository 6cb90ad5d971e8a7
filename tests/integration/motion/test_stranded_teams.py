"""A team gets its frame, its fence and its poses, or is told how."""

from math import dist

import numpy as np
import pytest

from dgorl import ClosedLoop, Configuration, Guard, Outage, PowerLoss, Status, Wheels
from tests.support.site_maps import map_of

DECLARED = {"odometry": {"default": "differential"}}
PAIR = {"r1": (0.0, 0.0, 0.0), "r2": (0.0, 4.0, 0.0)}


def test_a_strict_limit_for_peers_leaves_the_world_pose():
    settings = Configuration(**DECLARED, status={"accuracy": 0.01, "accuracy_per_metre": 0.0, "heading": 0.1})
    steps = list(ClosedLoop(PAIR, settings, known_starts=True).run(lambda _: (0.3, 0.1), 8.0))
    for step in steps[20:]:
        assert step.estimates["r1"]["r2"].status is Status.UNOBSERVABLE
        assert step.estimates["r1"].team_frame_status == "valid"


def test_a_goal_without_its_frame_names_the_remedy():
    guard = Guard()
    list(ClosedLoop({"r1": (0, 0, 0)}).run(lambda estimate: guard.go_to(estimate, 1, 0, 0.5, frame="world"), 1.0))
    assert guard.intervention.reason.endswith("set the pose of one robot, or add anchors")


def test_a_robot_with_a_goal_in_the_team_frame_first_measures_its_gyro():
    guards = {name: Guard() for name in PAIR}
    loop = ClosedLoop(PAIR, Configuration(**DECLARED), gyros=True)
    steps = list(loop.run(lambda each: guards[each.robot].go_to(each, 5.0, 0.0, 0.5, frame="team"), 7.0))
    assert not any(any(step.commands["r1"]) for step in steps[:24])
    assert steps[-1].truth["r1"][0] > 1.0


@pytest.mark.parametrize("seed", range(3))
def test_a_team_without_anchors_stays_inside_a_fence_whose_margin_grows(seed):
    guard = Guard(boundary=[(-4, -4), (4, -4), (4, 4), (-4, 4)], boundary_frame="team")
    reasons = []

    def shuttle(estimate):
        goal = 9.0 if estimate.stamp % 40 < 20 else -9.0
        command = guard.go_to(estimate, goal, 0.0, 0.6, frame="team")
        reasons.append(guard.intervention and guard.intervention.reason)
        return command

    loop = ClosedLoop({"r1": (0.0, 0.0, 0.0)}, Configuration(**DECLARED), seed, wheels=Wheels(), gyros=True)
    reach = np.abs([step.truth["r1"][:2] for step in loop.run(shuttle, 80.0)]).max(axis=1)
    assert 2.5 < reach.max() < 3.8
    assert "the team frame may have drifted by" in reasons[-1]


def test_a_team_with_only_a_site_map_gets_candidates_and_a_remedy_and_may_drive():
    walls = (0, 0, 20, 2), (0, 9.8, 20, 10), (0, 0, 2, 10), (10, 0, 20, 10)
    settings = Configuration(**DECLARED, site_map=map_of(*walls, origin=(-6.0, -3.0, 0.0)))
    loop = ClosedLoop(PAIR, settings, ideal_radios=True)
    steps = list(loop.run(lambda each: (0.5, 0.3 if each.robot == "r1" else -0.9), 40.0))
    assert Guard().filter(steps[-1].estimates["r2"], 0.1, 0.0) == (0.1, 0.0)
    verdict = steps[-1].estimates["r1"].world_verdict
    assert (verdict.status, verdict.pose, verdict.has_world_frame) == ("no_pose", None, False)
    assert steps[-1].estimates["r1"]["r2"].status is Status.TRACKED
    assert len(verdict.candidates) > 1
    assert "a site map alone gives none; the walls allow (" in verdict.reason
    assert verdict.resolve_by.startswith("set the pose of one robot")


def test_a_dead_robot_is_remembered_after_a_long_drive():
    guard = Guard()
    route = [(0.0, -30.0), (0.0, 4.0)]

    def drive(estimate):
        if estimate.team_pose is not None and len(route) > 1 and dist(estimate.team_pose.pose[:2], route[0]) < 0.5:
            del route[0]
        return guard.go_to(estimate, *route[0], 1.0, frame="world")

    anchors = {f"a{k}": (x, y) for k, (x, y) in enumerate([(-9.0, 9.0), (9.0, 9.0), (9.0, -35.0), (-9.0, -35.0)])}
    settings = Configuration(**DECLARED, beacons=anchors)
    loop = ClosedLoop(PAIR, settings, known_starts=True, troubles=[PowerLoss("r2", 4.0)])
    steps = list(loop.run({"r1": drive, "r2": lambda _: (0.0, 0.0)}, 100.0))
    assert 0.45 < min(step.closest for step in steps) < 2.0
    assert guard.intervention.reason.startswith("r2 has fallen silent, and was left")


def test_an_outage_of_one_robot_leaves_the_others_their_network():
    starts = PAIR | {"r3": (4.0, 0.0, 0.0)}
    loop = ClosedLoop(starts, known_starts=True, troubles=[Outage(2.0, 3.0, "r3")])
    steps = list(loop.run(lambda _: (0.2, 0.1), 6.0))
    ages = {(ego, name): peer.age for ego, each in steps[44].estimates.items() for name, peer in each.items()}
    assert {pair for pair, age in ages.items() if age > 2} == {("r1", "r3"), ("r2", "r3"), ("r3", "r1"), ("r3", "r2")}
    assert steps[-1].estimates["r1"]["r3"].age < 0.2


@pytest.mark.parametrize("perfect", [False, True])
def test_a_team_from_unknown_poses_reaches_its_goals_inside_a_fence(perfect):
    guards = {name: Guard(boundary=[(-9, -9), (9, -9), (9, 9), (-9, 9)], boundary_frame="team") for name in PAIR}
    goals = {"r1": (5.0, -2.0), "r2": (5.0, 3.0)}

    def drive(estimate):
        guard = guards[estimate.robot]
        if maneuver := estimate.maneuvers.get(estimate.robot):
            return guard.filter(estimate, maneuver.v, maneuver.omega)
        return guard.go_to(estimate, *goals[estimate.robot], 0.5, frame="team")

    *_, last = ClosedLoop(PAIR, Configuration(**DECLARED), gyros=True, perfect=perfect).run(drive, 90.0)
    assert all(dist(last.truth[name][:2], goal) < 1.5 for name, goal in goals.items())
