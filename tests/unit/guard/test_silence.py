"""What a robot assumes of a silent peer, it does when it is the silent one."""

from dataclasses import replace
from math import inf, pi

import numpy as np
import pytest

from dgorl import ClosedLoop, Configuration, FreshData, Guard, Outage, PowerLoss, Progress, Status, Wheels
from dgorl.estimate import NO_DATA_ESTIMATE, data_age
from dgorl.guard.range_history import RangeHistory
from dgorl.permit.close_peers import ClosePeers
from dgorl.permit.settings import PermitSettings
from tests.support.guard_estimates import STEP_S, Base, tracked

ANCHORS = {f"a{k}": at for k, at in enumerate([(-4.0, -7.0), (14.0, -7.0), (14.0, 7.0), (-4.0, 7.0)])}


def may_drive(robot, silent_since, *, has_ranges=False, until=60.0):
    """Return whether a robot may drive, whose peers stand behind it, and fall silent at some times."""
    guard = Guard()
    for now in np.arange(0.0, until, 0.5):
        peers, fresh = {}, {}
        for k, (name, since) in enumerate(silent_since.items()):
            age = max(now - since, 0.0)
            peers[name] = replace(NO_DATA_ESTIMATE, age=age) if age > 1 else replace(tracked(-8.0, k), age=age)
            fresh[name] = FreshData(((age, 8.0 + 1e-3 * min(now, since)),) if has_ranges and age < 10 else ())
        estimate = replace(Base(now=now).estimate(peers), robot=robot, fresh=fresh)
        v, _ = guard.filter(estimate, 0.5, 0.0)
    assert (v == 0.0) == (guard.intervention is not None and guard.intervention.cause == "lost_team")
    return v > 0.0


@pytest.mark.parametrize(
    ("parts", "driving"),
    [("a|b", "a"), ("a|bc", "bc"), ("a|b|c", ""), ("ad|bc", "ad"), ("a|b|cd", ""), ("ab|cde", "cde"), ("abc", "abc")],
)
def test_at_most_one_part_of_a_split_team_drives(parts, driving):
    team = parts.replace("|", "")
    for part in parts.split("|"):
        for robot in part:
            silent_since = {name: inf if name in part else 5.0 for name in team if name != robot}
            assert may_drive(robot, silent_since, until=9.0) == (robot in driving)


def test_a_team_that_loses_one_robot_after_another_goes_on():
    assert may_drive("r3", {"r1": 5.0, "r2": 20.0, "r4": 35.0})
    assert not may_drive("r3", {"r1": 5.0, "r2": 6.0, "r4": 7.0})


def test_a_robot_that_has_lost_its_team_stays_stopped_when_further_peers_fall_silent():
    assert not may_drive("r1", {"r2": 30.0, "r3": 5.0, "r4": 5.0, "r5": 5.0})


def test_a_peer_whose_ranges_end_with_its_data_is_dead_and_stops_nobody():
    assert may_drive("r2", {"r1": 5.0}, has_ranges=True)


def test_a_member_that_was_never_heard_stops_nobody():
    assert may_drive("r2", {"r1": -inf})


def test_a_robot_creeps_while_a_peer_without_ranges_is_silent_that_was_never_located():
    guard, base = Guard(), Base()
    for _ in range(90):
        base.step(*guard.filter(base.estimate({"r2": replace(NO_DATA_ESTIMATE, age=base.now)}), 1.0, 0.0))
        assert 0.0 < base.velocity.real <= 0.15
    assert "r2 fell silent before it was located" in guard.intervention.reason


def test_the_anchors_do_not_pass_on_the_ranges_of_a_robot_that_is_cut_off():
    starts = {"r1": (0.0, 0.0, 0.0), "r2": (5.0, 0.0, 0.0)}
    options = {"known_starts": True, "anchors_only": True, "troubles": [Outage(1.0, 20.0, "r2")], "rate": 2.0}
    *_, last = ClosedLoop(starts, Configuration(beacons=ANCHORS), **options).run(lambda _: (0.1, 0.0), 15.0)
    assert data_age(last.estimates["r1"]["r2"]) > 13.0


def test_a_peer_without_ranges_is_avoided_by_a_pose_that_is_too_rough_to_count_as_located():
    guard, base, closest = Guard(), Base(), inf
    for _ in range(200):
        place = 5 + 3j - 0.5j * min(base.now, 6.0)
        peer = base.track(place)
        if base.now > 0.5:
            peer = replace(peer, status=Status.UNOBSERVABLE, covariance=0.25**2 * np.eye(3))
        base.step(*guard.go_to(base.estimate({"r2": peer}), 9.0, 0.0, 0.5, frame="world"))
        closest = min(closest, abs(base.position - place))
    assert closest > 0.8


def cross(goals, troubles, speed, seconds):
    """Return the guards and the steps of robots among anchors, which face each other and set off after 3 s."""
    starts = dict(zip(goals, [(0.0, 0.0, 0.0), (10.0, 0.0, pi), (5.0, -5.0, pi / 2)], strict=False))
    settings = Configuration(
        odometry={"default": "differential"}, beacons=ANCHORS, bodies={"default": {"speed": speed}}
    )
    options = {"wheels": Wheels(top_speed=2 * speed), "gyros": True, "known_starts": True, "anchors_only": True}
    guards = {name: Guard() for name in starts}

    def control(own):
        return guards[own.robot].go_to(own, *goals[own.robot], speed * (own.stamp > 3.0), frame="world")

    return guards, list(ClosedLoop(starts, settings, troubles=troubles, **options).run(control, seconds))


@pytest.mark.long
@pytest.mark.parametrize(("at", "speed", "cut_off"), [(2.0, 0.5, None), (9.0, 0.5, "r1"), (4.5, 2.0, "r2")])
def test_robots_without_ranges_touch_nothing_in_an_outage_and_go_on_afterward(at, speed, cut_off):
    goals = {"r1": (10.0, 0.0), "r2": (0.0, 0.0), "r3": (5.0, 5.0)}
    guards, steps = cross(goals, [Outage(at, 15.0, cut_off)], speed, 55.0)
    assert steps[-1].contacts == 0
    assert {guard.progress for guard in guards.values()} == {Progress.ARRIVED}


@pytest.mark.long
@pytest.mark.parametrize("goal", [(13.0, 0.0), (8.6, 1.8)], ids=["beyond", "within its region"])
def test_a_robot_without_ranges_works_on_beside_a_dead_one(goal):
    guards, steps = cross({"r1": goal, "r2": (0.0, 0.0)}, [PowerLoss("r2", 6.0)], 0.5, 55.0)
    assert steps[-1].contacts == 0
    assert guards["r1"].progress is Progress.ARRIVED


@pytest.mark.parametrize("has_map", [False, True])
def test_a_robot_creeps_past_a_dead_one_whose_region_covers_the_only_door(has_map):
    guard, base = Guard(), Base()
    wall = [complex(6.0, y) for y in np.arange(-6.0, 6.0, 0.1) if abs(y) > 0.6]
    while guard.progress is not Progress.ARRIVED:
        peer = base.track(6.8 + 1.6j) if base.now < 0.5 else replace(NO_DATA_ESTIMATE, age=base.now - 0.4)
        seen = [(each.real, each.imag) for each in (wall if has_map else map(base.see, wall))]
        estimate = base.estimate({"r2": peer}, walls=tuple(seen) * has_map)
        base.step(*guard.go_to(estimate, 10.0, 0.0, 0.5, frame="world", points=seen * (not has_map)))
        assert abs(base.position - 6.8 - 1.6j) > 2.0 or abs(base.velocity) <= 0.15
        assert base.now < 120.0


@pytest.mark.long
def test_the_permit_alone_stops_a_robot_without_its_team_and_slows_the_others_where_it_may_stand():
    def obey(own):
        permit = own.permit
        return (min(0.5, permit.speed_limit or inf), 0.0) if permit and permit.may_drive else (0.0, 0.0)

    starts = {"r1": (0.0, 0.0, 0.0), "r2": (12.0, 0.0, pi)}
    options = {"known_starts": True, "anchors_only": True, "troubles": [Outage(4.0, 30.0)]}
    steps = list(ClosedLoop(starts, Configuration(beacons=ANCHORS), **options).run(obey, 36.0))
    assert {step.estimates["r2"].permit.stop_reason for step in steps[60:330]} == {"lost_team"}
    assert steps[80].commands["r1"][0] == 0.5
    assert {step.commands["r1"][0] for step in steps[60:330] if step.closest < 2.0} == {0.15}
    assert steps[-1].estimates["r2"].permit.may_drive


@pytest.mark.long
@pytest.mark.parametrize(("knows_place", "names"), [(True, ()), (False, ("r2",))])
def test_the_permit_creeps_everywhere_if_it_cannot_place_a_peer_without_its_team(knows_place, names):
    site = Configuration(beacons=ANCHORS)
    starts = {"r1": (0.0, 0.0, 0.0), "r2": (12.0, 0.0, pi)}
    loop = ClosedLoop(starts, site, known_starts=True, anchors_only=True, troubles=[Outage(4.0, 30.0)])
    peers = ClosePeers("r1", PermitSettings(site))
    for step in loop.run(lambda _: (0.0, 0.0), 10.0):
        own = step.estimates["r1"]
        peers.take(own.stamp, own if knows_place or own.stamp > 7.0 else replace(own, team_pose=None))
    assert peers.names == names


@pytest.mark.long
@pytest.mark.parametrize(("speed", "at"), [(1.2, 5.0), (2.0, 2.0), (2.0, 5.5), (2.5, 6.0)])
def test_fast_robots_with_ranges_touch_nothing_in_an_outage(speed, at):
    starts = {"r1": (0.0, 0.0, 0.0), "r2": (10.0 * speed, 0.05, pi)}
    settings = Configuration(odometry={"default": "differential"}, bodies={"default": {"speed": speed}})
    loop = ClosedLoop(starts, settings, wheels=Wheels(top_speed=2 * speed), gyros=True, troubles=[Outage(at, 20.0)])
    guards = {name: Guard() for name in starts}
    *_, last = loop.run(lambda own: guards[own.robot].filter(own, speed * (own.stamp > 3.0), 0.0), 15.0)
    assert last.contacts == 0
    assert last.truth["r1"][0] > 3.0 * speed


@pytest.mark.parametrize(("least", "most"), [(40.0, 260.0), (15.0, 30.0), (100.0, 100.1)])
def test_absurd_ranges_do_not_remove_a_peer(least, most):
    guard, base, random, place = Guard(), Base(), np.random.default_rng(0), 3 + 0j
    for _ in range(400):
        is_sound = base.now < 2.0
        distance = abs(base.see(place)) if is_sound else random.uniform(least, most)
        peer = base.track(place if is_sound else base.position + distance)  # The estimator believes them.
        estimate = base.estimate({"r2": peer}, {"r2": FreshData(((0.0, distance),), twist=(0.0, 0.0, 0.0))})
        base.step(*guard.go_to(estimate, 6.0, 0.0, 0.5, frame="world"))
        assert abs(base.position - place) > 0.5


@pytest.mark.parametrize(
    "values",
    [
        [20.0] * 10 + [0.3] * 4 + [20.0] * 80,
        [2.0 + 0.2 * k for k in range(90)] + [20.0] * 80,
        [12.0] * 9 + [20.0] * 150,
    ],
    ids=["after short outliers", "carried away", "after a jump"],
)
def test_long_ranges_are_believed_once_motion_can_explain_them(values):
    history = RangeHistory()
    for k, value in enumerate(values):
        history.move(0.0, STEP_S)
        history.take(FreshData(((0.0, value),)), k * STEP_S)
    assert history.distance == pytest.approx(20.0, abs=0.1)
