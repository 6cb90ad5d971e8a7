"""The closed loop on a floor, without its estimator: the robots drive by the estimates that they are given."""

from collections.abc import Mapping
from dataclasses import replace
from math import ceil
from pathlib import Path

import numpy as np

from dgorl import se2
from dgorl.configuration import Configuration, Motion
from dgorl.estimate import Estimate
from dgorl.logs.log import Log, in_order
from dgorl.logs.truth import stationary_truth
from dgorl.measurements import Measurement
from dgorl.permit.issuer import PermitIssuer
from dgorl.permit.settings import PermitSettings
from dgorl.se2 import Array
from dgorl.simulation.fixes import IndoorFixes
from dgorl.simulation.floors.driver import Drive, Driver
from dgorl.simulation.floors.floor import Floor
from dgorl.simulation.gyro import Gyro
from dgorl.simulation.radios import RadioModel, SimulatedRadios
from dgorl.simulation.recording import declare_settings, draw_known_start
from dgorl.simulation.robots import SimulatedRobots, World
from dgorl.simulation.scenario import Scenario


class SteeredTeam:
    """The robots of a scenario on its floor, with odometry, gyros and, if they ``have_radios``, ranges.

    Of the scenario's fixes, only ``docks`` and ``map`` are simulated. Without the former, an operator drives each robot
    until it has its first permit.
    """

    def __init__(self, scenario: Scenario, floor: Floor, *, have_radios: bool = True) -> None:
        assert scenario.odometry_model is not None
        self.scenario = scenario
        self.floor = floor
        self.have_radios = have_radios
        self.steered = scenario.names[1:] if "map" in scenario.fixes else scenario.names
        """The robots that have no lidar."""
        names = scenario.names
        self._poses = [floor.docks]
        self._motion = Motion(maximum_speed=max(scenario.speed, Motion.maximum_speed))
        world = World(
            dict(zip(names, floor.docks.tolist(), strict=True)),
            Configuration(motion=self._motion),
            seed=scenario.seed,
            rate=1 / scenario.period,
            odometry_type=scenario.odometry_model,
            response_time=0.0,  # The drivers limit the acceleration.
            execution_noise=0.0,
        )
        self._bases = SimulatedRobots(world)
        self._gyros = [Gyro(scenario, name) for name in names]
        self._fixes = [IndoorFixes(scenario, name, dock) for name, dock in zip(names, floor.docks, strict=True)]
        anchors = {name: (*at, scenario.anchor_height) for name, at in floor.anchors.items()}
        model = RadioModel(scenario.range_sigma, scenario.range_bias, scenario.comm_range)
        self._radios = SimulatedRadios(names, anchors, floor.walls, model, scenario.generator("radios"))
        configuration = Configuration(motion=self._motion, beacons=dict.fromkeys(anchors), site_map=floor.site_map)
        permits = PermitSettings(configuration, robot_radius=scenario.robot_radius)
        self._drivers = {
            name: Driver(name, floor.planner, PermitIssuer(name, permits), floor.repeat_errands(number), scenario.speed)
            for number, name in enumerate(names)
        }
        for name, driver in self._drivers.items():
            driver.is_guided = name not in self.steered or "docks" not in scenario.fixes
        self._measurements: list[Measurement] = [fix for each in self._fixes for fix in each.measure(0.0, each.dock)]
        self._delivered = 0

    @property
    def drives(self) -> dict[str, Drive]:
        """The drive so far of each robot without a lidar."""
        return {name: self._drivers[name].drive for name in self.steered}

    def advance(self, until: float) -> list[Measurement]:
        """Drive up to a time in seconds, and return all that was measured since the last call."""
        period = self.scenario.period
        while len(self._poses) <= min(until / period + 1e-9, self.scenario.steps):
            self._step((len(self._poses) - 1) * period, len(self._poses) * period)
        news = self._measurements[self._delivered :]
        self._delivered = len(self._measurements)
        return news

    def steer_by(self, estimates: Mapping[str, Estimate]) -> None:
        """Give each robot without a lidar its estimate."""
        for name in self.steered:
            self._drivers[name].take(estimates[name])

    def record(self) -> Log:
        """Return the log of the drive so far, with its ground truth."""
        scenario = self.scenario
        poses = np.array(self._poses)
        stamps = np.arange(len(poses)) * scenario.period
        truth = {name: np.column_stack([stamps, poses[:, k]]) for k, name in enumerate(scenario.names)}
        truth |= {name: stationary_truth(at, 0.0, float(stamps[-1])) for name, at in self.floor.anchors.items()}
        starts = {name: draw_known_start(scenario, name, poses[0, k]) for k, name in enumerate(scenario.names)}
        settings = declare_settings(scenario, self.floor)
        if self._motion != Motion():
            settings["motion"] = {"maximum_speed": self._motion.maximum_speed}
        log = Log(Path(f"simulation-{scenario.seed}"), scenario.names, (), truth, starts, settings, {})
        return replace(log, measurements=in_order(self._measurements))

    def _step(self, before: float, now: float) -> None:
        period = self.scenario.period
        starts = self._poses[-1]
        commands = {}
        if before >= ceil(self.scenario.parked / period) * period:
            for driver, start in zip(self._drivers.values(), starts, strict=True):
                commands[driver.name] = driver.command(start, before, period).tolist()
        self._measurements += self._bases.drive(commands, before, now)
        truth = self._bases.truth
        poses = np.array([truth[name] for name in self._drivers])
        turn_rates = se2.wrap(poses[:, 2] - starts[:, 2]) / period
        self._put_back(poses, starts, now)
        for gyro, fixes, turn_rate, pose in zip(self._gyros, self._fixes, turn_rates, poses, strict=True):
            self._measurements += gyro.measure_until(now, turn_rate)
            self._measurements += fixes.measure(now, pose)
        if self.have_radios:
            self._measurements += self._radios.measure(now, poses * [1.0, 1.0, 0.0])
        self._poses.append(poses)

    def _put_back(self, poses: Array, starts: Array, now: float) -> None:
        """Change the poses (N, 3) of the robots that have driven into a wall."""
        has_driven = (poses[:, :2] != starts[:, :2]).any(axis=1)
        touches = self.floor.planner.clearance.at(poses[:, :2]) < self.scenario.robot_radius
        for k in np.flatnonzero(has_driven & touches):
            name = self.scenario.names[k]
            poses[k] = self._drivers[name].recover(poses[k], now)
            self._bases.place(name, poses[k])
