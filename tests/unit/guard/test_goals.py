"""A guard drives to goals in several frames, and says how it fares."""

from cmath import rect
from dataclasses import replace
from math import inf, nan

import pytest

from dgorl import Guard, Maneuver, Status
from dgorl.estimate import NO_DATA_ESTIMATE
from tests.support.guard_estimates import Base, estimate_of, tracked


def go(guard, base, goal, seconds, peers=dict, frame="world", sideways=False):
    """Return the path to a goal."""
    path = []
    for _ in range(round(10 * seconds)):
        estimate = base.estimate(peers())
        if sideways:
            vx, vy, omega = guard.go_to_velocity(estimate, goal.real, goal.imag, 0.6, frame=frame)
            base.step(complex(vx, vy), omega)
        else:
            base.step(*guard.go_to(estimate, goal.real, goal.imag, 0.6, frame=frame))
        assert abs(base.velocity) <= 0.6 + 1e-9
        path.append(base.position)
    return path


@pytest.mark.parametrize("sideways", [False, True])
@pytest.mark.parametrize("goal", [3 + 1j, -2 + 0j, 0.3j])
@pytest.mark.parametrize("base", [{}, {"delay_steps": 8}, {"dead_band": 0.15}], ids=["prompt", "late", "dead band"])
def test_a_robot_stops_at_its_goal(goal, base, sideways):
    guard = Guard()
    path = go(guard, Base(**base), goal, 25.0, sideways=sideways)
    assert abs(path[-1] - goal) < 0.15
    assert path[-1] == path[-30]
    assert (guard.progress, guard.intervention) == ("arrived", None)


def test_a_goal_is_in_the_robots_own_frame_by_default():
    assert Guard().go_to(estimate_of(), 5.0, 0.0, 0.4) == (0.4, 0.0)
    v, omega = Guard().go_to(estimate_of(), 0.0, 5.0, 0.4)
    assert v == pytest.approx(0.0)
    assert omega > 0


@pytest.mark.parametrize("sideways", [False, True])
def test_a_robot_drives_around_a_peer(sideways):
    guard, base = Guard(), Base()
    path = go(guard, base, 4 + 0j, 20.0, lambda: {"r2": base.track(2 + 0j)}, sideways=sideways)
    assert min(abs(each - 2) for each in path) > 0.55
    assert guard.progress == "arrived"


def test_a_robot_waits_near_an_occupied_goal_until_that_is_free():
    guard, base = Guard(), Base()
    path = go(guard, base, 3 + 0j, 30.0, lambda: {"r2": base.track(3.1 + 0j)})
    assert 0.55 < min(abs(each - 3.1) for each in path) <= abs(path[-1] - 3.1) < 1.0
    assert path[-1] == path[-100]
    assert (guard.progress, guard.intervention.peer) == ("blocked", "r2")
    left = base.now
    go(guard, base, 3 + 0j, 15.0, lambda: {"r2": base.track(3.1 + 0.5j * (base.now - left), 0.5j)})
    assert guard.progress == "arrived"


def test_two_robots_that_stand_on_each_others_goals_swap():
    bases, guards, goals = [Base(), Base(0.8 + 0j, 3.0)], [Guard(), Guard()], [0.8, 0.0]
    closest = inf
    for _ in range(300):
        for own, other, guard, goal in zip(bases, bases[::-1], guards, goals, strict=True):
            peer = own.track(other.position, other.velocity * rect(1.0, other.heading))
            own.step(*guard.go_to(own.estimate({"r2": peer}), goal, 0.0, 0.5, frame="team"))
        closest = min(closest, abs(bases[0].position - bases[1].position))
    assert closest > 0.5
    assert [guard.progress for guard in guards] == ["arrived", "arrived"]


@pytest.mark.parametrize("sideways", [False, True])
def test_a_slot_moves_with_its_peer_without_a_lag(sideways):
    guard, base, velocity = Guard(), Base(), rect(0.4, 0.7)

    def leader():
        return {"r2": base.track(3 + velocity * base.now, velocity, 0.7)}

    go(guard, base, -1 + 1j, 25.0, leader, "r2", sideways)
    assert abs(base.position - 3 - velocity * base.now - (-1 + 1j) * rect(1.0, 0.7)) < 0.1
    assert guard.progress == "arrived"


def test_a_peer_as_the_goal_needs_only_its_position():
    guard, base = Guard(), Base()
    go(guard, base, 0j, 15.0, lambda: {"r2": replace(base.track(3j), status=Status.POSITION)}, "r2")
    assert 0.55 < abs(base.position - 3j) < 1.0
    assert guard.progress == "arrived"


@pytest.mark.parametrize("frame", ["team", "world", "r2", "r3", "r4"])
def test_a_robot_without_the_pose_that_it_needs_drives_its_maneuver_or_stands(frame):
    peers = {"r2": NO_DATA_ESTIMATE, "r3": replace(tracked(9.0, 9.0), status=Status.POSITION)}
    peers["r4"] = replace(tracked(-9.0, 9.0), age=2.0)
    guard = Guard()
    assert guard.go_to(estimate_of(0.0, peers), 1.0, 0.0, 0.2, frame=frame) == (0.0, 0.0)
    maneuvers = {"r1": Maneuver(0.4, 1.0, 2.0)}
    command = guard.go_to(estimate_of(5.0, peers, maneuvers=maneuvers), 1.0, 0.0, 0.2, frame=frame)
    assert command == pytest.approx((0.2, 0.5))
    assert (guard.progress, guard.intervention.cause) == ("no_pose", "no_goal_pose")
    assert frame in guard.intervention.reason


@pytest.mark.parametrize(
    "goal", [(nan, 0.0, 0.5), (1.0, inf, 0.5), (1.0, 0.0, -0.5), (1.0, 0.0, nan), (1e300, 0.0, 0.5)]
)
def test_an_invalid_goal_gives_a_stop(goal):
    guard = Guard()
    assert guard.go_to(estimate_of(), *goal) == (0.0, 0.0)
    assert (guard.progress, guard.intervention.cause) == ("blocked", "invalid_command")


def test_a_robot_goes_around_given_points_and_is_blocked_inside_a_ring_of_them():
    def drive(obstacles):
        guard, base, closest = Guard(), Base(), inf
        for _ in range(250):
            points = [base.see(each) for each in obstacles]
            closest = min(closest, *map(abs, points))
            rows = [(each.real, each.imag) for each in points]
            base.step(*guard.go_to(base.estimate(), 4.0, 0.0, 0.5, frame="world", points=rows))
        assert closest > 0.25
        return guard

    assert drive([2 + 0.1j * k for k in range(-4, 5)]).progress == "arrived"
    enclosed = drive([rect(0.9, 0.1 * k) for k in range(63)])
    assert (enclosed.progress, enclosed.intervention.cause) == ("blocked", "point")


def test_a_robot_does_not_drive_for_an_unknown_frame():
    guard = Guard()
    assert guard.go_to(estimate_of(maneuvers={"r1": Maneuver(0.4, 1.0, 2.0)}), 1, 0, 0.2, frame="wrold") == (0.0, 0.0)
    assert "'wrold' is unknown" in guard.intervention.reason


@pytest.mark.parametrize(("name", "value"), [("x", "1"), ("y", (1, 0)), ("speed", None), ("frame", tracked(1, 0))])
def test_an_argument_of_the_wrong_type_is_named(name, value):
    with pytest.raises(TypeError, match=f"{name} must be"):
        Guard().go_to(estimate_of(), **{"x": 1.0, "y": 0.0, "speed": 0.5, name: value})


def test_a_robot_whose_goal_runs_ahead_on_a_line_passes_a_wide_obstacle_on_that_line():
    guard, base = Guard(peer_radius=1.0), Base()
    for _ in range(250):
        carrot = base.see(base.position.real + 0.4)
        goal = 2.0 * carrot / abs(carrot)
        base.step(*guard.go_to(base.estimate({"r2": base.track(3 + 0j)}), goal.real, goal.imag, 0.5))
    assert base.position.real > 5.0, "it is past the peer"
    assert abs(base.position.imag) < 0.1
