"""The second half of a closed loop, for a simulator that has physics of its own."""

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
from numpy.typing import ArrayLike

from dgorl.configuration import Configuration
from dgorl.errors import ConfigurationError
from dgorl.estimate import Estimate
from dgorl.io.text import brief
from dgorl.se2 import Array
from dgorl.simulation.computers import Computers
from dgorl.simulation.loop_sensors import SimulatedSensors
from dgorl.simulation.loop_world import World, load_models
from dgorl.simulation.perfect import PerfectEstimates
from dgorl.simulation.troubles import DeadBand, Kidnapping, LateCommands
from dgorl.simulation.true_motion import TrueMotion

_OF_PHYSICS = ("wheels", "response_time", "execution_noise")


class SimulatedLocalization:
    """Turns the true poses of your own simulator into each robot's estimate, as ``ClosedLoop`` would give it.

    It takes the arguments of ``ClosedLoop``, except those that move the robots. ``rate`` must be that of the simulator.
    Invalid values raise ConfigurationError.
    """

    def __init__(
        self,
        starts: Mapping[str, ArrayLike],
        configuration: Configuration | None = None,
        seed: int = 0,
        **options: Any,
    ) -> None:
        poses = {name: np.ravel(pose).tolist() for name, pose in starts.items()}
        self._world = world = World(poses, configuration or Configuration(), seed, **options)
        moving = [name for name in _OF_PHYSICS if name in options]
        moving += [type(each).__name__ for each in world.troubles if isinstance(each, LateCommands | DeadBand)]
        moving += ["Kidnapping" for each in world.troubles if isinstance(each, Kidnapping) and not each.is_reported]
        if moving:
            raise ConfigurationError(
                f"{moving[0]} acts on the physics, so model it in your simulator, and leave it out"
            )
        self.stamp = 0.0
        """The time of the last step in seconds."""
        self._steps = 0
        self._motion = TrueMotion(world)
        self._sensors = SimulatedSensors(world, load_models(world))
        self._source = PerfectEstimates(world) if world.perfect else Computers(world)

    def step(self, poses: Mapping[str, ArrayLike]) -> dict[str, Estimate]:
        """Take the true pose (x, y, theta) of each robot and person after a step, and return the estimates by name.

        A robot without power has none, and you must stop it. Raises ValueError for a missing or an invalid pose.
        """
        truth = self._read(poses)
        before = self.stamp
        self._steps += 1
        self.stamp = self._steps / self._world.rate
        twists = self._motion.advance(truth)
        if isinstance(self._source, PerfectEstimates):
            return self._source.estimate(before, self.stamp, truth, twists)
        return self._source.estimate(before, self.stamp, self._sensors.measure(before, self.stamp, truth, twists))

    def _read(self, poses: Mapping[str, ArrayLike]) -> dict[str, Array]:
        names: Sequence[str] = sorted({*self._world.starts, *self._world.people})
        if not isinstance(poses, Mapping) or poses.keys() != set(names):
            got = brief(", ".join(map(str, poses))) if isinstance(poses, Mapping) else f"a {type(poses).__name__}"
            raise ValueError(f"give a dictionary with one pose for each of {brief(', '.join(names))}; got {got}")
        truth = {name: np.array(poses[name], float).ravel() for name in names}
        for name, pose in truth.items():
            if pose.shape != (3,) or not np.isfinite(pose).all():
                raise ValueError(f"the pose of {name} must be a finite (x, y, theta), got {brief(str(pose.tolist()))}")
        return truth
