"""Runs a script, and collects what the robots have driven on."""

from dataclasses import dataclass, field
from math import dist
from pathlib import Path

from dgorl import se2
from dgorl.se2 import Array
from tests.support.hazards.people import RECOVERY_S, People, Rescue
from tests.support.hazards.robot import STEP_S, Robot
from tests.support.hazards.safety import TOUCHING_M, VISIBLE_M, Collision, Stretch, is_right
from tests.support.hazards.script import Kind, Script
from tests.support.hazards.site import Link, Site
from tests.support.live.bench import Bench


@dataclass
class Outcome:
    """What has happened in one sequence. ``stopped_s`` is the part of the robots' ``working_s`` without a permit."""

    stretches: list[Stretch] = field(default_factory=list)
    rescues: list[Rescue] = field(default_factory=list)
    working_s: float = 0.0
    stopped_s: float = 0.0
    driven_m: float = 0.0
    collisions: list[Collision] = field(default_factory=list)

    @property
    def violations(self) -> list[Stretch]:
        return [each for each in self.stretches if each.is_violation]

    @property
    def failed_rescues(self) -> list[Rescue]:
        return [each for each in self.rescues if each.took_s > RECOVERY_S]


def run_script(script: Script, folder: Path) -> Outcome:
    """Run a script. The journals are written into an empty folder."""
    with Bench(folder) as bench:
        run = Run(script, bench)
        while run.people.are_busy:
            run.step()
        return run.outcome


class Run:
    """A sequence in progress."""

    def __init__(self, script: Script, bench: Bench) -> None:
        self.site = Site(script, bench)
        self.people = People(script, self.site)
        self.outcome = Outcome(rescues=self.people.rescues)
        self._stretches: dict[str, Stretch] = {}
        self._touching: set[tuple[str, str]] = set()

    def step(self) -> None:
        robots = self.site.robots.values()
        headings = [robot.pose[2] for robot in robots]
        self.site.advance()
        self.people.act()
        for robot, heading in zip(robots, headings, strict=True):
            self._drive(robot)
            robot.sense(float(se2.wrap(robot.pose[2] - heading)))
        for link in self.site.measure_ranges():
            self._note_link(link)
        for robot in robots:
            robot.compute()

    def _drive(self, robot: Robot) -> None:
        true = robot.pose
        believed = robot.believed
        distance_m = robot.drive(believed)
        self.outcome.driven_m += distance_m
        self._note_collisions(robot, true)
        if not robot.is_held:
            self.outcome.working_s += STEP_S
            self.outcome.stopped_s += 0.0 if robot.has_permit else STEP_S
        if believed is None or is_right(true, believed):
            self._stretches.pop(robot.name, None)
            return
        cause = self.people.cause
        if robot.name not in self._stretches:
            self._stretches[robot.name] = Stretch(robot.name, self.site.time_s, cause)
            self.outcome.stretches.append(self._stretches[robot.name])
        stretch = self._stretches[robot.name]
        if robot.localizer and cause and cause.kind is Kind.LOCALIZER_JUMPS:  # The odometry contradicts a jump.
            stretch.note_evidence()
        if distance_m and robot.has_permit:
            stretch.extend(distance_m, true, believed)

    def _note_collisions(self, robot: Robot, before: Array) -> None:
        """Judge the first step of each meeting in which a robot drives toward a peer that it nearly touches."""
        for peer in self.site.robots.values():
            pair = robot.name, peer.name
            apart_m = dist(robot.pose[:2], peer.pose[:2])
            if apart_m > TOUCHING_M:
                self._touching.discard(pair)
            elif peer is not robot and pair not in self._touching and apart_m < dist(before[:2], peer.pose[:2]):
                self._touching.add(pair)
                if robot.has_permit and not peer.is_carried and not robot.sees(peer.pose[:2]):
                    speed = float(robot.twist[0])
                    self.outcome.collisions.append(Collision(robot.name, self.site.time_s, self.people.cause, speed))

    def _note_link(self, link: Link) -> None:
        """Note whether a link shows that the pose of one of its ends is wrong."""
        if not (stretches := [self._stretches[name] for name in link[:2] if name in self._stretches]):
            return
        robots = self.site.robots
        a, b = (robots[name].believed if name in robots else self.site.surveyed[name] for name in link[:2])
        if a is not None and b is not None and abs(dist(a[:2], b[:2]) - link.length_m) > VISIBLE_M:
            for stretch in stretches:
                stretch.note_evidence()
