"""The physics of a closed loop: robots follow commands, people walk, and both touch each other and the walls."""

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from itertools import combinations
from math import dist, exp, inf

import numpy as np

from dgorl import se2
from dgorl.body_settings import body_of
from dgorl.occupancy.clearance import Clearance
from dgorl.se2 import Array
from dgorl.simulation.loop_world import World
from dgorl.simulation.people import Walker
from dgorl.simulation.troubles import DeadBand, Kidnapping, LateCommands, Wheels

WALL = "wall"
"""Stands for the floor's obstacles in a contact."""
PARTING_M = 0.02
"""A contact ends once there is this much room, so that one touch counts once."""
STOP = (0.0, 0.0)

Rescue = Callable[[str, Array, float], Array]
"""It gets a robot that has driven into a wall, its pose (3,) and the time in seconds, and returns its new pose."""


class SimulatedRobots:
    """The true motion in a ``world``. Walls hold a robot back while its wheels slip, unless there is a ``rescue``."""

    def __init__(self, world: World, clearance: Clearance | None, rescue: Rescue | None = None) -> None:
        self.contacts = 0
        self.touching: frozenset[tuple[str, str]] = frozenset()
        self._world = world
        self._clearance = clearance
        self._rescue = rescue
        self._names = names = sorted(world.starts)
        self._random = np.random.default_rng([world.seed, *b"execution"])
        self._poses = np.array([world.starts[name] for name in names], dtype=float)
        self._gains = 1.0 + world.execution_noise * self._random.normal(size=(len(names), 2))
        self._velocities = np.zeros((len(names), 2))
        self._lateral_speeds = np.zeros(len(names))
        members = world.declare_members()
        self._bodies = {name: body_of(members, name) for name in (*names, *world.people)}
        self._radii = {name: body.radius or world.radius for name, body in self._bodies.items()}
        self._commands = {name: deque[tuple[float, Sequence[float]]]([(0.0, STOP)]) for name in names}
        """The command in force and the later ones, each with the time at which it takes effect."""
        self._kidnappings = sorted(world.find_begun(Kidnapping, inf), key=lambda each: each.at)
        self._walkers = {name: Walker(person.route, person.speed) for name, person in sorted(world.people.items())}

    @property
    def truth(self) -> dict[str, Array]:
        """The true pose (3,) of each robot and person in the world frame."""
        people = {name: walker.pose for name, walker in self._walkers.items()}
        return dict(zip(self._names, self._poses.copy(), strict=True)) | people

    def drive(self, commands: Mapping[str, Sequence[float]], before: float, now: float) -> dict[str, Array]:
        """Move for one step between two times in seconds, and return the twist (3,) of each robot's wheels.

        ``commands`` holds (v, omega) or (vx, vy, omega) by robot name. A robot without one or without power stops.
        """
        world = self._world
        while self._kidnappings and self._kidnappings[0].at <= before:
            kidnapping = self._kidnappings.pop(0)
            self._poses[self._names.index(kidnapping.robot)] = kidnapping.pose
        obeyed = {name: self._obey(name, commands.get(name, STOP), before) for name in world.find_alive(before)}
        twists = self._execute(np.array([obeyed.get(name, (0.0, *STOP)) for name in self._names]))
        starts = self._poses
        self._poses = se2.compose(starts, se2.exp(twists / world.rate))
        for name, walker in self._walkers.items():
            walker.walk(1.0 / world.rate if now > world.people[name].starts_after else 0.0)
        self._count_contacts(self._stop_at_walls(starts, now))
        return dict(zip(self._names, twists, strict=True))

    def _obey(self, robot: str, command: Sequence[float], now: float) -> tuple[float, float, float]:
        """Return the twist that a base tries to hold, given its troubles and its turning radius.

        A real base knows nothing of the speed and the turn rate that its body states, so it exceeds them if told to.
        """
        world = self._world
        queue = self._commands[robot]
        due = (each.postpone(now) for each in world.find_lasting(LateCommands, now) if each.robot == robot)
        queue.append((max(due, default=now), tuple(command)))
        while len(queue) > 1 and queue[1][0] <= now:
            queue.popleft()
        v, *aside, omega = queue[0][1]
        for band in (each for each in world.find_lasting(DeadBand, now) if each.robot == robot):
            v, omega = band.apply(v, omega, (world.wheels or Wheels()).track)
        velocity = complex(v, *aside)
        radius = self._bodies[robot].turning_radius
        limit = abs(v) / radius if radius else inf
        return velocity.real, velocity.imag, min(max(omega, -limit), limit)

    def _execute(self, wanted: Array) -> Array:
        """Return the twists (N, 3) of one step, in which the robots approach the wanted ones (N, 3)."""
        world = self._world
        step_s = 1.0 / world.rate
        response = 1.0 - exp(-step_s / world.response_time) if world.response_time else 1.0
        lateral_changes = response * (wanted[:, 1] - self._lateral_speeds)
        if world.wheels is None:
            self._velocities += response * (wanted[:, ::2] - self._velocities)
            self._lateral_speeds += lateral_changes
        else:
            changes = response * (world.wheels.saturate(wanted[:, ::2]) - self._velocities)
            self._velocities += world.wheels.limit_change(changes, step_s)
            most = world.wheels.acceleration * step_s
            self._lateral_speeds += np.clip(lateral_changes, -most, most)
        gains = self._gains + world.execution_noise * self._random.normal(size=self._gains.shape)
        return np.insert(self._velocities * gains, 1, self._lateral_speeds * gains[:, 0], axis=1)

    def _stop_at_walls(self, starts: Array, now: float) -> set[tuple[str, str]]:
        """Move the robots that have driven from ``starts`` (N, 3) into a wall. Return the contacts with walls."""
        if self._clearance is None:
            return set()
        begins = self._clearance.at(starts[:, :2])
        ends = self._clearance.at(self._poses[:, :2])
        found = set()
        for name, start, pose, begin, end in zip(self._names, starts, self._poses, begins, ends, strict=True):
            radius = self._radii[name]
            if end < radius and end <= begin:
                pose[:] = (*start[:2], pose[2]) if self._rescue is None else self._rescue(name, pose, now)
                found.add((name, WALL))
            elif (name, WALL) in self.touching and end < radius + PARTING_M:
                found.add((name, WALL))
        return found

    def _count_contacts(self, with_walls: set[tuple[str, str]]) -> None:
        truth = self.truth
        touching = set(with_walls)
        for a, b in combinations(truth, 2):
            limit = self._radii[a] + self._radii[b] + (PARTING_M if (a, b) in self.touching else 0.0)
            if a in self._world.starts and dist(truth[a][:2], truth[b][:2]) < limit:
                touching.add((a, b))
        self.contacts += len(touching - self.touching)
        self.touching = frozenset(touching)
