"""One run of a closed loop without its estimators: its physics, its sensors and its log."""

from collections.abc import Mapping, Sequence
from pathlib import Path

import numpy as np

from dgorl.configuration import supplied_settings
from dgorl.logs.log import Log, in_order
from dgorl.logs.team_yaml import SECTIONS
from dgorl.logs.truth import stationary_truth
from dgorl.measurements import Measurement, Start
from dgorl.se2 import Array
from dgorl.simulation.loop_sensors import SimulatedSensors
from dgorl.simulation.loop_world import Models, World, load_models
from dgorl.simulation.radios import locate_anchors
from dgorl.simulation.robots import Rescue, SimulatedRobots


class Rehearsal:
    """One run of a ``world``. It keeps a log if it ``records``. Raises DgorlError if the floor cannot be used.

    By default, the ``models`` are those that the world names.
    """

    def __init__(
        self, world: World, models: Models | None = None, rescue: Rescue | None = None, *, records: bool = False
    ) -> None:
        self.models = models or load_models(world)
        self.robots = SimulatedRobots(world, self.models.clearance, rescue)
        self.alive = sorted(world.starts)
        self._world = world
        self._sensors = SimulatedSensors(world, self.models)
        self._records = records
        self._truth = [(0.0, self.truth)]
        self.recorded: list[Measurement] = [*self._sensors.measure_fixes(0.0, self.truth)]
        """The measurements of the log, in the order of their arrival."""

    @property
    def truth(self) -> dict[str, Array]:
        """The true pose (3,) of each robot and person in the world frame."""
        return self.robots.truth

    def step(self, commands: Mapping[str, Sequence[float]], before: float, now: float) -> list[Measurement]:
        """Drive for one step between two times in seconds, and return the measurements that arrive."""
        self.alive = self._world.find_alive(before)
        twists = self.robots.drive(commands, before, now)
        truth = self.truth
        measured = self._sensors.measure(before, now, truth, twists)
        if self._records:
            self.recorded += measured
            self._truth.append((now, truth))
        return measured

    def to_log(self) -> Log:
        """Return the log of the run so far, with its ground truth."""
        world = self._world
        configuration = world.declare_people()
        truth = {name: np.array([(t, *poses[name]) for t, poses in self._truth]) for name in self.truth}
        for name, at in locate_anchors(configuration).items():
            truth[name] = stationary_truth(at[:2], 0.0, self._truth[-1][0])
        starts = {name: Start(0.0, (float(x), float(y), float(t))) for name, (x, y, t) in world.starts.items()}
        settings = {name: value for name, value in supplied_settings(configuration).items() if name in SECTIONS}
        path = Path(f"simulation-{world.seed}")
        return Log(path, tuple(sorted(world.starts)), in_order(self.recorded), truth, starts, settings, {})
