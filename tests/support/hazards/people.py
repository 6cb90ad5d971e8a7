"""Lets the events of a script happen, and rescues the robots as the manual says."""

from collections.abc import Iterator
from math import cos, dist, inf, pi, sin
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl.se2 import Array
from dgorl.simulation.floors.planner import STEP_M
from tests.support.hazards.robot import STEP_S, Robot
from tests.support.hazards.safety import is_right
from tests.support.hazards.script import OF_ANCHOR, Event, Kind, Script
from tests.support.hazards.site import Site

PATIENCE_S = 10.0
"""The operator comes once a robot has stood without a permit or at a wall, or has been wrong, for this long."""
RECOVERY_S = 10.0
GOOD_CLICK = (0.15, 0.15, 0.08)
"""The standard deviations of a careful operator's pose, in meters and radians."""
DOCK_SIGMAS = (0.05, 0.03)
"""Each robot starts in a dock, as the manual advises."""
CARELESS_M = 0.6
CARELESS_RAD = 0.3
MEETING_M = 0.8
MEETING_S = 15.0
CREEP_RATE = 0.05
"""The heading of a lost localizer creeps away by this many radians per second."""
_OFF_S = {Kind.RESTART: 3.0, Kind.REBOOT: 10.0, Kind.LOCALIZER_OFF: 30.0}

Task = Iterator[None]
"""Something that takes time. It yields once for each step."""


class Rescue(NamedTuple):
    """The seconds after an operator's pose until the robot had a right pose and its permit. They may be infinite."""

    robot: str
    time_s: float
    cause: Event | None
    took_s: float
    stop_reason: str


class People:
    """Everybody who acts on the team. ``cause`` is the last event."""

    def __init__(self, script: Script, site: Site) -> None:
        self.cause: Event | None = None
        self.rescues: list[Rescue] = []
        self._site = site
        self._random = site.random
        self._aftermath_s = script.aftermath_s
        self._ends_at = script.aftermath_s
        self._events = list(script.events)
        self._troubled_since: dict[str, float] = {}
        self._is_rescuing = False
        self._tasks = [self._set_first_pose(robot) for robot in site.robots.values()]

    @property
    def are_busy(self) -> bool:
        return bool(self._events) or self._is_rescuing or self._site.time_s < self._ends_at

    def act(self) -> None:
        """Begin what is due, and continue everything for one step. An event waits while its robot is handled."""
        now = self._site.time_s
        if self._events and self._is_due(self._events[0]):
            self.cause = self._events.pop(0)
            self._ends_at = max(self._ends_at, now + self._aftermath_s + _OFF_S.get(self.cause.kind, 0.0))
            self._tasks.append(self._let_happen(self.cause))
        self._watch_robots()
        if min(self._troubled_since.values(), default=inf) < now - PATIENCE_S and not self._is_rescuing:
            self._tasks.append(self._rescue_team())
        self._tasks = [task for task in self._tasks if next(task, False) is None]

    def _is_due(self, event: Event) -> bool:
        robot = self._site.robots[event.robot]
        return event.time_s <= self._site.time_s and robot.is_on and not (robot.is_held or self._is_rescuing)

    def _watch_robots(self) -> None:
        for name, robot in self._site.robots.items():
            if robot.is_held or (_is_working(robot) and not robot.touches_wall):
                self._troubled_since.pop(name, None)
            else:
                self._troubled_since.setdefault(name, self._site.time_s)

    def _let_happen(self, event: Event) -> Task:
        robot = self._site.robots[event.robot]
        kind = event.kind
        if kind in (Kind.CARRIED, Kind.CARRIED_REPORTED):
            return self._carry(robot, self._random.uniform(1.5, 6.0), 0.0, is_reported=kind is Kind.CARRIED_REPORTED)
        if kind in (Kind.TURNED, Kind.TURNED_REPORTED):
            return self._carry(robot, 0.0, 0.8, is_reported=kind is Kind.TURNED_REPORTED)
        if kind in (Kind.GOOD_CLICK, Kind.CARELESS_CLICK, Kind.WRONG_CLICK):
            return self._click(robot, kind)
        if kind in _OFF_S:
            return self._switch_off(robot, kind)
        if kind in OF_ANCHOR:
            return self._disturb_anchor(robot, kind)
        others = {
            Kind.MEETING: self._meet_peer,
            Kind.LOCALIZER_JUMPS: self._let_localizer_jump,
            Kind.LOCALIZER_LOST: self._lose_localizer,
            Kind.LOCALIZER_PARKS: self._park,
        }
        return others[kind](robot)

    def _carry(self, robot: Robot, distance_m: float, least_turn_rad: float, *, is_reported: bool) -> Task:
        """Carry a robot toward a random place, and turn it. Its wheels stand still meanwhile."""
        yield from _halt(robot)
        planner = self._site.planner
        path = planner.plan(planner.find_nearest(robot.pose[:2]), planner.draw_place(self._random))
        turn_rad = self._random.choice([-1, 1]) * self._random.uniform(least_turn_rad, pi)
        if is_reported:
            robot.call("carried")
        yield from _move_by_hand(robot, np.vstack([robot.pose[:2], path[: round(distance_m / STEP_M)]]), turn_rad)
        if is_reported:
            yield from self._set_pose_again(robot)
        robot.is_held = False

    def _click(self, robot: Robot, kind: Kind) -> Task:
        """Set a pose in RViz. A wrong one has either another place or another heading."""
        yield from _halt(robot)
        random = self._random
        pose = self._draw_good_click(robot)
        sign = random.choice([-1, 1])
        if kind is Kind.CARELESS_CLICK:
            direction = random.uniform(-pi, pi)
            pose = robot.pose + np.array(
                [CARELESS_M * cos(direction), CARELESS_M * sin(direction), sign * CARELESS_RAD]
            )
        elif kind is Kind.WRONG_CLICK and random.uniform() < 0.5:
            pose[:2] = self._site.draw_place_near(pose, 2.0, 6.0)
        elif kind is Kind.WRONG_CLICK:
            pose[2] += sign * random.uniform(1.0, pi)
        robot.click(pose)
        yield from _wait(3.0)
        robot.is_held = False

    def _switch_off(self, robot: Robot, kind: Kind) -> Task:
        """Kill a robot's node while it drives, or else switch the parked robot off."""
        if kind is not Kind.RESTART:
            yield from _halt(robot)
        robot.stop()
        yield from _wait(_OFF_S[kind])
        if kind is not Kind.RESTART:
            robot.reset_odometry()
        robot.start()
        robot.is_held = False

    def _disturb_anchor(self, robot: Robot, kind: Kind) -> Task:
        anchors = self._site.anchors
        name = min(anchors, key=lambda name: dist(anchors[name], robot.pose[:2]))
        place = anchors.pop(name)
        if kind is Kind.ANCHOR_MOVED:
            anchors[name] = self._site.draw_place_near(place, 1.0, 3.0)
        yield

    def _meet_peer(self, robot: Robot) -> Task:
        """Let two robots swap places. Where they meet, each waits for the other."""
        peers = (each for each in self._site.robots.values() if each is not robot)
        peer = min(peers, key=lambda each: dist(each.pose[:2], robot.pose[:2]))
        robot.head_for(self._site.planner.find_nearest(peer.pose[:2]))
        peer.head_for(self._site.planner.find_nearest(robot.pose[:2]))
        while dist(peer.pose[:2], robot.pose[:2]) > MEETING_M:
            yield
        robot.is_waiting = peer.is_waiting = True
        yield from _wait(MEETING_S)
        robot.is_waiting = peer.is_waiting = False

    def _let_localizer_jump(self, robot: Robot) -> Task:
        pose = np.append(self._site.draw_place_near(robot.pose, 1.5, 4.0), robot.pose[2])
        robot.localizer.set_pose(pose, robot.T_odom_ego, is_lost=True)
        yield

    def _lose_localizer(self, robot: Robot) -> Task:
        robot.localizer.is_lost = True
        creep = np.array([0.0, 0.0, self._random.choice([-1, 1]) * CREEP_RATE * STEP_S])
        while robot.localizer.is_lost:
            robot.localizer.T_map_odom = se2.compose(robot.believed + creep, se2.inverse(robot.T_odom_ego))
            yield

    def _park(self, robot: Robot) -> Task:
        robot.is_parked = True
        yield from _wait(30.0)
        robot.is_parked = False

    def _draw_good_click(self, robot: Robot) -> Array:
        return robot.pose + self._random.normal(0.0, GOOD_CLICK)

    def _set_first_pose(self, robot: Robot) -> Task:
        robot.is_held = True
        robot.start()
        yield from _wait(3.0)
        sigma_m, sigma_rad = DOCK_SIGMAS
        robot.click(robot.pose + self._random.normal(0.0, (sigma_m, sigma_m, sigma_rad)), DOCK_SIGMAS)
        yield from _wait(3.0)
        robot.is_held = False

    def _rescue_team(self) -> Task:
        """Rescue each robot in trouble, the one with the localizer first. An earlier rescue may make one needless."""
        self._is_rescuing = True
        for robot in self._site.robots.values():
            if robot.name in self._troubled_since and robot.is_on:
                yield from self._rescue(robot)
        self._is_rescuing = False

    def _rescue(self, robot: Robot) -> Task:
        """Cancel the goal, pull the robot off a wall, call `moved`, and set its pose."""
        yield from _halt(robot)
        if robot.touches_wall:
            robot.call("carried")
            free = self._site.planner.find_nearest(robot.pose[:2])
            yield from _move_by_hand(robot, np.linspace(robot.pose[:2], free, 20), 0.0)
            robot.touches_wall = False
        yield from self._set_pose_again(robot)
        robot.is_held = False

    def _set_pose_again(self, robot: Robot) -> Task:
        robot.call("moved")
        yield from _wait(3.0)
        robot.click(self._draw_good_click(robot))
        took_s = 0.0
        clicked_at = self._site.time_s
        while took_s <= RECOVERY_S and not _is_working(robot):
            yield
            took_s += STEP_S
        took_s = took_s if took_s <= RECOVERY_S else inf
        self.rescues.append(Rescue(robot.name, clicked_at, self.cause, took_s, robot.stop_reason))


def _is_working(robot: Robot) -> bool:
    return robot.has_permit and is_right(robot.pose, robot.believed)


def _wait(seconds: float) -> Task:
    for _ in range(round(seconds / STEP_S)):
        yield


def _halt(robot: Robot) -> Task:
    """Cancel a robot's goal, and wait until it stands."""
    robot.is_held = True
    yield from _wait(1.5)


def _move_by_hand(robot: Robot, path: Array, turn_rad: float) -> Task:
    """Move a robot along a path (N, 2) at about 1 m/s, and turn it smoothly."""
    seconds = max(len(path) * STEP_M, 3.0)
    heading = robot.pose[2]
    robot.is_carried = True
    for share in (1 - np.cos(np.linspace(0.0, pi, round(seconds / STEP_S)))) / 2:
        robot.pose = np.append(path[round(share * (len(path) - 1))], se2.wrap(heading + share * turn_rad))
        yield
    robot.is_carried = False
    yield from _wait(1.0)
