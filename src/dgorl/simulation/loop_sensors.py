"""The sensors of a closed loop, which turn the true poses of each step into measurements."""

from collections.abc import Iterator, Mapping
from dataclasses import replace

import numpy as np

from dgorl import se2
from dgorl.measurements import START_SIGMA, Fix, Measurement, Range
from dgorl.se2 import Array
from dgorl.sensing.kinds import robots_of
from dgorl.sensing.radio import antennas_of
from dgorl.simulation.fixes import IndoorFixes
from dgorl.simulation.gyro import Gyro
from dgorl.simulation.loop_world import Models, World
from dgorl.simulation.odometry import OdometrySensor
from dgorl.simulation.people import body_bias
from dgorl.simulation.radios import SimulatedRadios, locate_anchors
from dgorl.simulation.troubles import Kidnapping, LateData, PowerLoss, StuckRadio

Antenna = tuple[str, str | None]
"""The name of a robot or a tag, and that of one of its antennas."""


class SimulatedSensors:
    """The odometry, gyros, radios and fixes of a ``world``, with their troubles. They know no physics."""

    def __init__(self, world: World, models: Models) -> None:
        self._world = world
        scenario = models.scenario
        names = sorted(world.starts)
        random = np.random.default_rng(world.seed)
        self._odometry = {
            name: OdometrySensor(name, world.odometry_of(name), 1.0 / world.rate, random) for name in names
        }
        self._gyros = {name: Gyro(scenario, name) for name in names if scenario.gyro}
        self._fixes = {name: IndoorFixes(scenario, name, np.array(world.starts[name])) for name in names}
        self._body_random = scenario.generator("bodies")
        configuration = world.declare_people()
        self._mounts: dict[Antenna, tuple[float, float, float]] = {}
        for name in names:
            own = antennas_of(configuration, name)
            self._mounts |= {(name, each or None): at for each, at in own.items() if each or len(own) == 1}
        robots, antennas = zip(*self._mounts, strict=True)
        tags = sorted(world.people)
        self._mounts |= {(tag, None): (0.0, 0.0, antennas_of(configuration, tag)[""][2]) for tag in tags}
        self._radios: SimulatedRadios | None = None
        self._anchors = locate_anchors(configuration)
        if models.radio is not None:
            self._radios = SimulatedRadios(
                robots,
                self._anchors,
                models.walls,
                models.radio,
                scenario.generator("radios"),
                antennas=antennas,
                tags=tags,
                anchors_only=world.anchors_only,
            )
        self._last_ranges: dict[frozenset[Antenna], float] = {}
        self._waiting: list[tuple[float, Measurement]] = []
        """The late measurements, each with the time at which it arrives."""

    def measure(
        self, before: float, now: float, truth: Mapping[str, Array], twists: Mapping[str, Array]
    ) -> list[Measurement]:
        """Return the measurements that arrive in the step between two times in seconds.

        ``truth`` has the world pose (3,) of each robot and person after the step. ``twists`` has the motion (3,) of
        each robot's wheels, which differs from that of its poses only if it slips or is carried.
        """
        alive = self._world.find_alive(before)
        found: list[Measurement] = []
        for name in alive:
            (step,) = self._odometry[name].measure(twists[name][None], np.array([before, now]))
            moves = [each for each in self._world.find_begun(Kidnapping, before) if each.robot == name]
            epoch = sum(each.is_reported for each in moves)
            found.append(replace(step, epoch=epoch) if epoch else step)
        for name in alive if self._gyros else ():
            found += self._gyros[name].measure_until(now, twists[name][2])
        found += self._repeat_stuck(self._measure_ranges(before, now, truth), before)
        found += self.measure_fixes(now, {name: truth[name] for name in alive})
        if self._world.known_starts and not before:
            found += [_set_pose(name, now, truth[name]) for name in alive]
        return self._delay(found, before, now)

    def measure_fixes(self, now: float, poses: Mapping[str, Array]) -> list[Fix]:
        """Return the fixes of docks and lidars at ``now`` seconds, given the true poses (3,) of some robots."""
        return [fix for name, each in self._fixes.items() if name in poses for fix in each.measure(now, poses[name])]

    def _measure_ranges(self, before: float, now: float, truth: Mapping[str, Array]) -> Iterator[Range]:
        """Yield the ranges of the living robots and of the tags.

        The robots take over the turns of a dead one whose radio answers.
        """
        if self._radios is None:
            return
        people = self._world.people
        losses = self._world.find_begun(PowerLoss, before)
        dead = {each.robot for each in losses}
        silent = {each.robot for each in losses if not each.radio_answers}
        silent |= {tag for tag, person in people.items() if now > person.silent_after}
        places = {key: np.append(se2.transform(truth[key[0]], at[:2]), at[2]) for key, at in self._mounts.items()}
        for m in self._radios.measure(now, np.array(list(places.values()))):
            if m.robot in silent or m.peer in silent:
                continue
            if m.robot in dead:
                if m.peer in self._world.starts and m.peer not in dead:
                    yield Range(m.peer, m.robot, now, m.range, m.sigma, None, m.to_antenna, m.from_antenna)
            elif m.peer in people and not people[m.peer].on_helmet:
                yield self._add_body_bias(m, truth[m.peer], places[m.robot, m.from_antenna])
            elif m.robot in people and not people[m.robot].on_helmet:
                yield self._add_body_bias(m, truth[m.robot], np.array(self._anchors[m.peer]))
            else:
                yield m

    def _add_body_bias(self, measured: Range, person: Array, antenna: Array) -> Range:
        """Lengthen a range if the body of a person at a pose (3,) hides the other antenna (3,)."""
        nlos_bias = body_bias(person, antenna[:2], self._body_random)
        return replace(measured, range=measured.range + max(float(nlos_bias), 0.0))

    def _repeat_stuck(self, ranges: Iterator[Range], now: float) -> Iterator[Range]:
        stuck = {each.robot for each in self._world.find_lasting(StuckRadio, now)}
        for m in ranges:
            link = frozenset([(m.robot, m.from_antenna), (m.peer, m.to_antenna)])
            if link in self._last_ranges and (m.robot in stuck or m.peer in stuck):
                yield replace(m, range=self._last_ranges[link])
            else:
                self._last_ranges[link] = m.range
                yield m

    def _delay(self, measurements: list[Measurement], before: float, now: float) -> list[Measurement]:
        """Hold back the late measurements, and return those that are due."""
        troubles = self._world.find_lasting(LateData, before)
        for m in measurements:
            own = (each for each in troubles if each.robot in robots_of(m))
            times = (each.postpone(now) for each in own if isinstance(m, Range) or not each.only_ranges)
            self._waiting.append((max(times, default=now), m))
        arrived = [m for due, m in self._waiting if due <= now]
        self._waiting = [(due, m) for due, m in self._waiting if due > now]
        return arrived


def _set_pose(robot: str, now: float, pose: Array) -> Fix:
    x, y, theta = pose.tolist()
    sigma, _, heading_sigma = START_SIGMA
    return Fix(robot, now, x, y, theta, sigma, heading_sigma, by_operator=True)
