"""Robots that share a load move as one body. Their estimates are the true poses, unless a test spoils them."""

from dataclasses import replace
from math import dist, nan, pi

import numpy as np
import pytest

from dgorl import ClosedLoop, Configuration, ConfigurationError, Group, Guard, PowerLoss, Progress, Status, Wheels, se2
from tests.support.guard_estimates import Base, tracked

ABREAST = Group("r1", {"r2": (0.0, 1.5), "r3": (0.0, -1.5)})
COLUMN = Group("r1", {"r2": (-3.0, 0.0)})


def carry(group, command, seconds, others=None, turned=0.0, **options):
    """Return the guards and the steps of a run in which ``command`` gets each robot's guard and estimate."""
    starts = {"r1": (0.0, 0.0, 0.0)} | {name: (*slot, turned) for name, slot in group.slots.items()} | (others or {})
    guards = {name: Guard() for name in starts}
    for guard in guards.values():
        guard.declare(group)
    loop = ClosedLoop(starts, perfect=True, wheels=Wheels(), **options)
    return guards, list(loop.run(lambda estimate: command(guards[estimate.robot], estimate), seconds))


def to(x, y, speed=0.4):
    return lambda guard, estimate: guard.go_to(estimate, x, y, 0.0 if estimate.robot == "r4" else speed, frame="team")


def stretch(steps, a="r2", b="r3"):
    return max(abs(dist(step.truth[a][:2], step.truth[b][:2]) - 3.0) for step in steps)


def ahead(guard, peers, steps=40, **options):
    """Return the last speed of a leader that stands, wants to drive straight, and sees these peers."""
    base = Base()
    for _ in range(steps):
        v, _ = guard.filter(base.estimate(peers), 0.3, 0.0, **options)
        base.now += 0.1
    return v


def leader_of(group):
    guard = Guard()
    guard.declare(group)
    return guard


IN_SLOTS = {"r2": tracked(0.0, 1.5), "r3": tracked(0.0, -1.5)}


@pytest.mark.parametrize(("goal", "turned"), [((4.0, 0.0), 0.0), ((2.0, 3.0), pi), ((-2.0, -0.5), 1.0)])
def test_a_group_reaches_its_goal_in_shape(goal, turned):
    guards, steps = carry(ABREAST, to(*goal), 40.0, turned=turned)
    assert dist(steps[-1].truth["r1"][:2], goal) < 0.25
    assert {guard.progress for guard in guards.values()} == {Progress.ARRIVED}
    assert stretch(steps) < ABREAST.slack / 2


def test_a_group_passes_a_peer_in_one_lane_as_a_whole():
    _, steps = carry(ABREAST, to(9.0, 0.0), 45.0, {"r4": (5.0, 1.5, 0.0)})
    assert dist(steps[-1].truth["r1"][:2], (9.0, 0.0)) < 0.25
    assert stretch(steps) < 0.1
    assert min(dist(step.truth["r2"][:2], (5.0, 1.5)) for step in steps) > 0.5
    assert max(step.truth["r2"][1] for step in steps if abs(step.truth["r2"][0] - 5.0) < 0.3) < 1.0


def test_a_group_without_room_to_turn_backs_away_and_passes():
    _, steps = carry(ABREAST, to(6.0, 0.0), 50.0, {"r4": (0.75, 1.5, 0.0)})
    assert min(step.truth["r1"][0] for step in steps) < -0.5
    assert dist(steps[-1].truth["r1"][:2], (6.0, 0.0)) < 0.25
    assert stretch(steps) < 0.1
    assert not steps[-1].contacts


def test_a_group_comes_to_rest_at_a_wall_across_its_way():
    wall = np.column_stack([np.full(100, 1.0), np.linspace(-12.0, 12.0, 100)])

    def command(guard, estimate):
        points = se2.transform(se2.inverse(estimate.team_pose.pose), wall)
        return guard.go_to(estimate, 4.0, 0.0, 0.4, frame="team", points=points)

    guards, steps = carry(ABREAST, command, 70.0)
    assert guards["r1"].progress is Progress.BLOCKED
    assert dist(steps[-100].truth["r1"][:2], steps[-1].truth["r1"][:2]) < 0.05


def test_the_load_stops_before_a_peer_that_no_member_would_touch():
    def forward(guard, estimate):
        return guard.filter(estimate, 0.0 if estimate.robot == "r4" else 0.4, 0.0)

    guards, steps = carry(replace(ABREAST, slots={"r2": (0.0, 3.0)}), forward, 15.0, {"r4": (3.0, 1.5, 0.0)})
    assert 2.2 < steps[-1].truth["r1"][0] < 2.75
    assert (guards["r1"].intervention.cause, guards["r1"].intervention.peer) == ("peer", "r4")


def test_the_outline_counts_against_points():
    wide = replace(ABREAST, outline=[(1.0, 2.5), (1.0, -2.5), (-1.0, -2.5), (-1.0, 2.5)])
    assert ahead(leader_of(ABREAST), IN_SLOTS, points=[(1.1, 2.4)]) == pytest.approx(0.3)
    assert ahead(leader_of(wide), IN_SLOTS, points=[(1.1, 2.4)]) == 0.0


@pytest.mark.parametrize("dead", ["r1", "r2"])
def test_a_member_that_loses_its_power_stops_a_column_within_the_slack(dead):
    _, steps = carry(COLUMN, to(9.0, 0.0, 1.0), 14.0, troubles=[PowerLoss(dead, 10.0)])
    assert steps[-1].truth["r1"][0] > 1.0
    assert list(steps[-1].commands.values()) == [(0.0, 0.0)]
    assert stretch(steps, "r1", "r2") < COLUMN.slack


def test_a_member_that_stops_for_its_own_reason_stops_the_others_until_it_goes_on():
    def command(guard, estimate):
        return to(9.0, 0.0, 0.0 if estimate.robot == "r3" and 5 < estimate.stamp < 15 else 0.4)(guard, estimate)

    _, steps = carry(ABREAST, command, 20.0)
    xs = np.array([[pose[0] for pose in step.truth.values()] for step in steps])
    assert np.ptp(xs, axis=1).max() < 0.3
    assert np.abs(xs[148] - xs[100]).max() < 0.03
    assert (xs[-1] - xs[148]).min() > 1.0


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({"age": 1.0}, "lacks recent data of r3"),
        ({"status": Status.POSITION}, "needs the pose of r3"),
        ({"pose": np.array([0.0, -2.1, 0.0])}, "r3 is 0.6 m from its slot"),
        ({"pose": np.array([0.0, -1.8, 0.0])}, "leaves 0.00 m for a sudden stop"),
        ({"covariance": np.diag([0.6, 0.05, 0.05]) ** 2}, "has reached its limit of 1 m"),
    ],
)
def test_the_leader_stops_for_a_member_in_trouble(change, words):
    guard = leader_of(ABREAST)
    assert ahead(guard, IN_SLOTS | {"r3": replace(IN_SLOTS["r3"], **change)}) == 0.0
    assert words in guard.intervention.reason


def test_a_group_is_told_that_it_needs_motion_before_it_must_stop():
    guard = leader_of(ABREAST)
    peers = IN_SLOTS | {"r3": replace(IN_SLOTS["r3"], covariance=np.diag([0.3, 0.05, 0.05]) ** 2)}
    assert ahead(guard, peers) == pytest.approx(0.3)
    assert guard.intervention.cause == "needs_motion"
    assert ahead(leader_of(replace(ABREAST, largest_error=0.5)), peers) == 0.0


def test_members_are_no_obstacles_until_the_group_is_dissolved():
    peers = {"r2": tracked(0.5, 0.0)}
    guard = leader_of(Group("r1", {"r2": (0.5, 0.0)}))
    assert ahead(guard, peers, steps=10) > 0.05
    guard.declare()
    assert ahead(guard, peers, steps=1) < 1e-6


def test_another_robot_does_not_drive_through_the_load():
    def command(guard, estimate):
        return guard.go_to(estimate, -3.0, 1.5, 0.5 * (estimate.robot == "r4"), frame="team")

    _, steps = carry(replace(ABREAST, slots={"r2": (0.0, 3.0)}), command, 30.0, {"r4": (3.0, 1.5, pi)})
    path = np.array([step.truth["r4"][:2] for step in steps])
    assert not ((np.abs(path[:, 0]) < 0.25) & (np.abs(path[:, 1] - 1.5) < 1.7)).any()


def test_robots_that_move_sideways_carry_without_turning():
    def command(guard, estimate):
        return guard.go_to_velocity(estimate, 1.0, 2.0, 0.4, frame="team")

    settings = Configuration(odometry={"default": "omnidirectional"})
    _, steps = carry(ABREAST, command, 30.0, configuration=settings)
    assert steps[-1].truth["r1"] == pytest.approx([1.0, 2.0, 0.0], abs=0.2)
    assert stretch(steps) < 0.1


@pytest.mark.parametrize(
    "arguments",
    [
        {"slots": {}},
        {"slots": [(0, 1)]},
        {"slots": {"r1": (0, 1)}},
        {"slots": {"r2": (0, 0)}},
        {"slots": {"r2": (0, nan)}},
        {"slots": {"r2": (0, 1, 2)}},
        {"slots": {"r 2": (0, 1)}},
        {"leader": ["r1"]},
        {"outline": [1, 2]},
        {"outline": None},
        {"slack": 0},
        {"largest_error": "1"},
    ],
)
def test_an_invalid_group_is_refused(arguments):
    with pytest.raises(ConfigurationError):
        replace(ABREAST, **arguments)


def test_a_robot_belongs_to_one_group():
    with pytest.raises(ConfigurationError, match="r1 is in two groups"):
        Guard().declare(ABREAST, COLUMN)
    with pytest.raises(TypeError, match="not a list"):
        Guard().declare([ABREAST])


@pytest.mark.parametrize("y", [0.5, 1.5, 2.0, 2.5])
def test_a_beam_that_its_leader_holds_at_one_end_passes_a_parked_robot(y):
    _, steps = carry(replace(ABREAST, slots={"r2": (0.0, 3.0)}), to(12.0, 0.0), 70.0, {"r4": (6.0, y, 0.0)})
    assert dist(steps[-1].truth["r1"][:2], (12.0, 0.0)) < 0.3
    assert steps[-1].contacts == 0


@pytest.mark.parametrize("apart", [0.48, 0.8])
def test_followers_with_swapped_slots_do_not_touch(apart):
    group = Group("r1", {"r2": (-1.0, apart / 2), "r3": (-1.0, -apart / 2)})
    swapped = {"r2": (-1.0, -apart / 2, 0.0), "r3": (-1.0, apart / 2, 0.0)}
    guards, steps = carry(group, to(3.0, 0.0), 10.0, swapped)
    assert steps[-1].contacts == 0
    assert "check the slots" in guards["r2"].intervention.reason


def test_a_misspelled_member_stops_every_robot():
    def command(guard, estimate):
        guard.declare(replace(COLUMN, leader="R1"))
        return to(3.0, 0.0)(guard, estimate)

    guards, steps = carry(COLUMN, command, 2.0)
    assert not any(any(each) for step in steps for each in step.commands.values())
    assert "a group names R1, but the team has no such robot" in guards["r1"].intervention.reason
