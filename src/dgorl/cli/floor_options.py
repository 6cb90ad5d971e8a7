"""The options with which ``dgorl demo`` and ``dgorl plan`` simulate a team on the user's map."""

from dataclasses import dataclass, fields, replace
from math import inf
from typing import Annotated

from tyro.conf import arg

from dgorl.cli.parsing import File
from dgorl.configuration import Configuration, MeasuredOdometry
from dgorl.errors import ConfigurationError
from dgorl.io import size_limits
from dgorl.simulation.floors.walls import WallKind
from dgorl.simulation.radios import expect_anchors
from dgorl.simulation.scenario import Anchors, Docks, Positions, Scenario

FLOOR_TEAM = Scenario(
    floor="office",
    steps=1200,
    period=0.25,
    parked=5.0,
    sensors=("range",),
    comm_range=60.0,
    range_sigma=0.03,
    range_bias=0.05,
    multipath=True,
    gyro=True,
    gyro_rate=20.0,
    declare_odometry=True,
    fixes=("docks", "map"),
)
"""Five robots with gyros and with the range errors of recorded UWB radios. They start in docks, and r1 has a lidar."""
SPEEDS = (0.05, 1.5)
"""The limits of the speed in m/s. A faster robot would pass a thin wall between two steps of the simulation."""


@dataclass(frozen=True, kw_only=True)
class BuildingOptions:
    """These options describe your building and your robots. Positions are in meters in the map's frame."""

    floor: File = None
    """Simulate errands on this Nav2 map. `office` names a floor that comes with DGORL."""
    walls: WallKind = "light"
    """Light walls are racks and partitions, and heavy ones are masonry."""
    robots: Annotated[int | None, arg(metavar="INT", help_behavior_hint="")] = None
    """Number of robots. (default: 5, or one for each of two or more --docks)"""
    robot_radius: Annotated[float, arg(metavar="METERS")] = Scenario.robot_radius
    """The radius of a robot. Its paths keep 0.1 m more from the walls, as with DGORL's launch file for Nav2."""
    speed: Annotated[float, arg(metavar="M/S")] = Scenario.speed
    """The top speed of a robot."""
    odometry_type: MeasuredOdometry = "differential"
    """The kind of odometry, which sets its errors. Each robot also has a gyro."""
    anchor_height: Annotated[float, arg(metavar="METERS")] = Scenario.anchor_height
    """How far the anchors hang above the robots' antennas."""
    anchors_only: bool = False
    """Let the radios measure only anchors, and never each other, as with tag firmware."""
    docks: Docks = ()
    """The docks in which r1, r2 and so on start and get their first pose, as X,Y or X,Y,YAW. Others are random.

    YAW is in radians.
    """
    unknown_start: bool = False
    """Let the docks give no pose. An operator then drives each robot until it has found its own."""
    goals: Positions = ()
    """The places between which the robots run errands, as in "3,2 25,16". By default, they are random."""
    minutes: float = 5.0
    """The simulated time. A large floor needs more, so that the robots visit most of it."""

    def describe_setup(self, anchors: Anchors, seed: int, *, has_lidar: bool) -> Scenario:
        """Return the scenario of one setup on the floor. Raises ConfigurationError."""
        if not 0.1 <= self.minutes < inf:
            raise ConfigurationError(f"--minutes must be a number from 0.1 on, got {self.minutes:g}")
        if not SPEEDS[0] <= self.speed <= SPEEDS[1]:
            raise ConfigurationError(f"--speed must be from {SPEEDS[0]:g} to {SPEEDS[1]:g} m/s, got {self.speed:g}")
        steps = 60 * self.minutes / FLOOR_TEAM.period
        size_limits.SIMULATION_STEPS.check(steps, "--minutes", "simulate fewer minutes")
        usual_count = len(self.docks) if len(self.docks) > 1 else FLOOR_TEAM.robots
        is_used = {"docks": not self.unknown_start, "map": has_lidar}
        scenario = replace(
            FLOOR_TEAM,
            floor=str(self.floor),
            anchors=anchors,
            anchor_height=self.anchor_height,
            walls=self.walls,
            robots=usual_count if self.robots is None else self.robots,
            robot_radius=self.robot_radius,
            speed=self.speed,
            odometry_type=self.odometry_type,
            docks=self.docks,
            goals=self.goals,
            fixes=tuple(source for source in FLOOR_TEAM.fixes if is_used[source]),
            steps=round(steps),
            seed=seed,
        )
        if self.anchors_only:
            expect_anchors(scenario.anchor_count, "--anchors-only", "add --anchors, as in `--anchors 8`")
        _check_result_size(scenario)
        return scenario


@dataclass(frozen=True, kw_only=True)
class FloorOptions(BuildingOptions):
    """These options try DGORL in your own building. Positions are in meters in the map's frame."""

    anchors: Anchors = 0
    """The number of anchors, which are planned for the robots' routes, or their positions as in "0.5,0.5 29,1".

    The anchors.yaml of `dgorl plan` gives their names, their positions and their height.
    """
    anchor_names: Annotated[str, arg(metavar="NAMES", help_behavior_hint="")] = ""
    """The names of the anchors, as in "door hall". By default, they are a1, a2 and so on."""
    lidar: bool = False
    """Give r1 a lidar although there are anchors. Without anchors, it always has one."""

    def to_scenario(self, seed: int) -> Scenario | None:
        """Return the scenario, or None without a floor. Raises ConfigurationError."""
        if self.floor is None:
            for name in (each.name for each in fields(self) if getattr(self, each.name) != each.default):
                remedy = "Add `--floor office`, or name your own Nav2 map."
                raise ConfigurationError(f"--{name.replace('_', '-')} has no effect without --floor. {remedy}")
            return None
        return self.describe_setup(self.anchors, seed, has_lidar=self.lidar or not self.anchors)


def _check_result_size(scenario: Scenario) -> None:
    """Refuse a team whose results would be too large, before its long simulation."""
    pairs = scenario.robots * (scenario.robots + scenario.anchor_count)
    size_limits.RESULT_PAIRS.check(pairs, "command line", "simulate fewer robots or anchors")
    updates = int(scenario.duration / Configuration.period)
    size_limits.RESULT_ROWS.check(updates * pairs, "command line", "simulate fewer robots, anchors or minutes")
