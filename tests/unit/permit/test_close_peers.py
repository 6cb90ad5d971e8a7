"""A robot stops at a short range that no located peer explains, and that stop ends in a creep."""

from dataclasses import replace
from itertools import groupby
from types import SimpleNamespace

import numpy as np
import pytest

from dgorl import Configuration, FreshData, Status
from dgorl.configuration import Motion
from dgorl.drive_permit import Permit, StopReason
from dgorl.estimate import ReasonCode, WorldStatus
from dgorl.permit.issuer import PermitIssuer
from dgorl.permit.settings import PermitSettings

PERIOD = 0.5
NOISE_M = 0.7
USABLE = SimpleNamespace(status=WorldStatus.USABLE, pose=(), objections=(), has_world_frame=True)
PEER = {"age": 0.0, "measurement_age": None, "reason_code": ReasonCode.NONE}
DEFAULTS = PermitSettings()


class Robot:
    """It has a good world pose, and one peer straight ahead."""

    def __init__(self, settings: PermitSettings = DEFAULTS) -> None:
        self.now = 100.0
        self.has_ranges = True
        self._issuer = PermitIssuer("r1", settings)

    def update(self, distance: float, speed: float, believed: float | None = None, **changes) -> Permit:
        self.now += PERIOD
        bounds = max(distance - NOISE_M, 0.0), distance + NOISE_M
        peer = SimpleNamespace(status=Status.ISOLATED, pose=None, covariance=None, range_bounds=bounds, **PEER)
        if believed is not None:
            vars(peer).update(status=Status.TRACKED, pose=(believed, 0.0, 0.0))
        vars(peer).update(changes)
        ranges = tuple((0.1 * k, distance) for k in (3, 2, 1, 0)) if self.has_ranges else ()
        fresh = {"r2": FreshData(ranges, twist=(0.0, 0.0, 0.0))}
        values = {"peers": {"r2": peer}, "twist": (speed, 0.0, 0.0), "world_verdict": USABLE, "fresh": fresh}
        estimate = SimpleNamespace(robot="r1", stamp=self.now, team_frame_status=None, bodies={}, **values)
        self._issuer.take(estimate, self.now)
        return self._issuer.issue(self.now, np.zeros(3), 0.01 * np.eye(3))


@pytest.mark.parametrize(("believed", "stops"), [(None, True), (4.0, True), (0.9, False), (0.2, False)])
def test_only_a_peer_that_is_located_that_close_explains_a_short_range(believed: float | None, stops: bool) -> None:
    permit = Robot().update(0.8, 0.5, believed)
    expected = (StopReason.CLOSE_PEER, ("r2",)) if stops else (StopReason.NONE, ())
    assert (permit.stop_reason, permit.close_peers) == expected


@pytest.mark.parametrize(
    ("changes", "speed", "stops"),
    [({}, 0.5, False), ({}, 1.0, True), ({"robot_radius": 0.6}, 0.5, True), ({"peer_radius": 0.7}, 0.5, True)],
)
def test_the_distance_follows_from_the_radii_and_the_speed(changes: dict, speed: float, stops: bool) -> None:
    assert Robot(replace(DEFAULTS, **changes)).update(1.5, speed).may_drive != stops


def test_a_standing_robot_does_not_set_off_toward_a_peer_that_it_would_reach_before_the_next_stop() -> None:
    assert not Robot().update(0.9, 0.0).may_drive


ROUGH = {"status": Status.UNOBSERVABLE, "reason_code": ReasonCode.POSITION_UNCERTAIN, "bearing_sigma": 0.6}


def test_a_robot_creeps_past_a_peer_whose_pose_is_only_rough() -> None:
    robot = Robot()
    permits = [robot.update(d, 0.15, d, **ROUGH | {"bearing_sigma": 0.45 / d}) for d in (0.8, 0.7, 0.5, 0.3, 0.5)]
    assert {(each.may_drive, each.speed_limit, each.close_peers) for each in permits} == {(True, 0.15, ("r2",))}


@pytest.mark.parametrize(
    ("believed", "changes"), [(4.0, {}), (0.8, {"bearing_sigma": 1.5}), (0.8, {"reason_code": ReasonCode.SUSPECTED})]
)
def test_a_rough_pose_must_fit_the_range_and_give_a_side(believed: float, changes: dict) -> None:
    assert not Robot().update(0.8, 0.5, believed, **ROUGH | changes).may_drive


def test_the_stop_begins_when_a_rough_pose_is_lost() -> None:
    robot = Robot()
    assert all(robot.update(0.8, 0.15, 0.8, **ROUGH).may_drive for _ in range(20))
    assert not robot.update(0.8, 0.15).may_drive


def test_an_anchor_stops_nobody() -> None:
    assert Robot(PermitSettings(Configuration(beacons={"r2": (1.0, 2.0)}))).update(0.5, 0.5).may_drive


def test_the_stop_ends_in_a_creep_and_the_creep_ends_with_the_short_range() -> None:
    robot = Robot()
    permits = [robot.update(0.6 + 0.1 * (k % 2), 0.0) for k in range(100)]
    assert [each.may_drive for each in permits] == [False] * 8 + [True] * 92
    assert {each.speed_limit for each in permits} == {0.15}
    assert [robot.update(3.0, 0.15) for _ in range(6)][-1].speed_limit is None


def test_a_robot_that_creeps_up_to_the_peer_stands_once_more_before_it_touches() -> None:
    robot = Robot()
    distance, speed = 3.0, 0.5
    history = []
    while distance > 0.3:
        assert robot.now < 200.0, "a stop does not end"
        permit = robot.update(distance, speed)
        speed = (permit.speed_limit or 0.5) if permit.may_drive else 0.0
        distance -= speed * PERIOD
        history.append((speed, distance))
    assert [speed for speed, _ in groupby(speed for speed, _ in history)] == [0.5, 0.0, 0.15, 0.0, 0.15]
    assert min(distance for speed, distance in history if not speed) > DEFAULTS.radius_of(
        "r1"
    ) + DEFAULTS.radius_of_peer("r2")


def test_a_clock_that_is_set_back_does_not_prolong_the_stop() -> None:
    robot = Robot()
    robot.update(0.6, 0.0)
    robot.now = 0.0
    assert [robot.update(0.6, 0.0) for _ in range(10)][-1].may_drive


def test_the_limit_never_exceeds_the_robots_top_speed() -> None:
    slow = PermitSettings(Configuration(motion=Motion(maximum_speed=0.1)))
    assert Robot(slow).update(0.6, 0.1).speed_limit == 0.1


def test_a_permit_ends_without_a_new_estimate() -> None:
    robot = Robot()
    permit = robot.update(5.0, 0.5)
    assert permit.as_of(robot.now + 5.0).may_drive
    assert permit.as_of(robot.now + 6.0).stop_reason is StopReason.LATE


@pytest.mark.parametrize("bodies", [{"r2": {"radius": 0.7}}, {"r1": {"radius": 0.6}}, {"r1": {"deceleration": 0.2}}])
def test_the_bodies_of_the_team_file_set_the_distance(bodies: dict) -> None:
    assert not Robot(PermitSettings(Configuration(bodies=bodies))).update(1.5, 0.5).may_drive


def test_a_robot_creeps_across_the_last_range_of_a_peer_that_fell_silent_without_a_pose() -> None:
    robot = Robot()
    robot.update(4.0, 0.0)
    robot.has_ranges = False
    limits = [robot.update(4.0, 0.5, range_bounds=None).speed_limit for _ in range(30)]
    assert [limit for limit, _ in groupby(limits)] == [None, 0.15, None]
    assert limits[13:18] == [0.15] * 5, "it has driven 3.5 to 4.5 m by then"
