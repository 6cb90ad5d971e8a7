"""Closes the loop between a simulated team on a floor and the estimator, and assesses the drive."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from math import ceil

import numpy as np

from dgorl.configuration import Configuration, Motion, merge
from dgorl.estimate import Estimate, TeamPose
from dgorl.logs.log import Log
from dgorl.measurements import Measurement
from dgorl.permit.issuer import PermitIssuer
from dgorl.permit.settings import PermitSettings
from dgorl.replay import LoopReplay, Tick
from dgorl.se2 import Array
from dgorl.simulation.floors.driver import Drive, Driver
from dgorl.simulation.floors.floor import Floor
from dgorl.simulation.loop_world import Models, World
from dgorl.simulation.radios import RadioModel
from dgorl.simulation.recording import declare_settings, draw_known_start
from dgorl.simulation.rehearsal import Rehearsal
from dgorl.simulation.scenario import Scenario
from dgorl.tools.evaluation.driving import Driving, score_driving
from dgorl.tools.evaluation.floor import FloorAssessment, assess_floor
from dgorl.tools.evaluation.records import Records, collect

OnUpdate = Callable[[], object]
"""It is called after each update, for a progress bar."""


@dataclass(frozen=True)
class Trial:
    """The log of a drive, the estimates by which the robots have steered, and their assessment."""

    log: Log
    records: Records
    floor: FloorAssessment


class FloorRehearsal(Rehearsal):
    """A rehearsal whose robots run the errands of a scenario's floor, by the estimates that they are given.

    Of the scenario's fixes, only ``docks`` and ``map`` are simulated. Without the former, an operator drives each robot
    until it has its first permit. Radios that measure ``anchors_only`` need a floor with anchors.
    """

    def __init__(
        self, scenario: Scenario, floor: Floor, *, have_radios: bool = True, anchors_only: bool = False
    ) -> None:
        self.scenario = scenario
        self.floor = floor
        self.steered = scenario.names[1:] if "map" in scenario.fixes else scenario.names
        """The robots that have no lidar."""
        self._settings = declare_settings(scenario, floor)
        if scenario.speed > Motion.maximum_speed:
            self._settings["motion"] = {"maximum_speed": scenario.speed}
        world = _describe_world(scenario, floor, merge(Configuration(), self._settings, "scenario"), anchors_only)
        radio = RadioModel(scenario.range_sigma, scenario.range_bias, scenario.comm_range) if have_radios else None
        models = Models(scenario, radio, floor.site_map, floor.planner.clearance, floor.walls)
        super().__init__(world, models, lambda name, *contact: self._drivers[name].recover(*contact), records=True)
        permits = PermitSettings(world.configuration, robot_radius=scenario.robot_radius)
        self._drivers = {
            name: Driver(name, floor.planner, PermitIssuer(name, permits), floor.repeat_errands(number), scenario.speed)
            for number, name in enumerate(scenario.names)
        }
        for name, driver in self._drivers.items():
            driver.is_guided = name not in self.steered or "docks" not in scenario.fixes
        self._steps = 0
        self._delivered = 0

    @property
    def drives(self) -> dict[str, Drive]:
        """The drive so far of each robot without a lidar."""
        return {name: self._drivers[name].drive for name in self.steered}

    def advance(self, until: float) -> list[Measurement]:
        """Drive up to a time in seconds, and return all that was measured since the last call."""
        period = self.scenario.period
        while self._steps + 1 <= min(until / period + 1e-9, self.scenario.steps):
            before = self._steps * period
            truth = self.truth
            drivers = self._drivers if self._steps >= ceil(self.scenario.parked / period) else {}
            commands = {name: each.command(truth[name], before, period).tolist() for name, each in drivers.items()}
            self._steps += 1
            self.step(commands, before, self._steps * period)
        news = self.recorded[self._delivered :]
        self._delivered = len(self.recorded)
        return news

    def steer_by(self, estimates: Mapping[str, Estimate]) -> None:
        """Give each robot without a lidar its estimate."""
        for name in self.steered:
            self._drivers[name].take(estimates[name])

    def score(self, truth: Mapping[str, Array]) -> Driving:
        """Return the score of the finished drive, given the ground truth of its log."""
        have_radios = self.models.radio is not None
        driving = score_driving(self.drives, self.scenario, self.floor, truth, have_radios=have_radios)
        return replace(driving, anchors_only=self._world.anchors_only)

    def to_log(self) -> Log:
        """Return the log of the drive so far. It states what a log of ``dgorl simulate`` states."""
        docks = zip(self.scenario.names, self.floor.docks, strict=True)
        starts = {name: draw_known_start(self.scenario, name, dock) for name, dock in docks}
        return replace(super().to_log(), robots=self.scenario.names, starts=starts, configuration=self._settings)


def _describe_world(scenario: Scenario, floor: Floor, configuration: Configuration, anchors_only: bool) -> World:
    assert scenario.odometry_model is not None
    return World(
        dict(zip(scenario.names, floor.docks.tolist(), strict=True)),
        configuration,
        seed=scenario.seed,
        rate=1 / scenario.period,
        odometry_type=scenario.odometry_model,
        response_time=0.0,  # The drivers limit the acceleration.
        execution_noise=0.0,
        radius=scenario.robot_radius,
        anchors_only=anchors_only,
    )


def count_updates(scenario: Scenario) -> int:
    """Return the number of updates in a scenario's drive."""
    return int(scenario.duration / Configuration.period) + 1


def run_trial(team: FloorRehearsal, on_update: OnUpdate = lambda: None) -> Trial:
    """Let a team drive, and keep all that ``dgorl run`` would estimate from its log."""
    truth: dict[str, Array] = {}

    def drive() -> Iterator[Tick]:
        yield from _close_loop(team, team.scenario.names, on_update)
        truth.update(team.to_log().truth)  # `collect` reads the truth after the last update.

    records = collect(drive(), truth)
    return Trial(team.to_log(), records, _assess(team, records))


def assess_team(team: FloorRehearsal, on_update: OnUpdate = lambda: None) -> FloorAssessment:
    """Let a team drive, and return only the assessment. That is faster than a whole trial."""
    stamps = []
    poses: dict[str, dict[float, TeamPose]] = {name: {} for name in team.steered}
    for tick in _close_loop(team, team.steered, on_update):
        stamps.append(tick.stamp)
        for name, estimate in tick.estimates.items():
            if estimate.team_pose is not None:
                poses[name][tick.stamp] = estimate.team_pose
    return _assess(team, Records(team.steered, np.array(stamps), {}, {}, team.to_log().truth, team_poses=poses))


def _close_loop(team: FloorRehearsal, egos: Sequence[str], on_update: OnUpdate) -> Iterator[Tick]:
    for tick in LoopReplay(team.to_log(), egos, team.scenario.duration, team.advance):
        team.steer_by(tick.estimates)
        on_update()
        yield tick


def _assess(team: FloorRehearsal, records: Records) -> FloorAssessment:
    floor = assess_floor(replace(records, egos=team.steered), team.floor.site_map, (), team.scenario.robot_radius)
    assert floor is not None  # The robots have ground truth on the map.
    return replace(floor, driving=team.score(records.truth))
