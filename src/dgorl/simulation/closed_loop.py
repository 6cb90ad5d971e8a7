"""A closed-loop simulator: each robot is steered by a controller that sees only that robot's estimate."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations, count
from math import hypot, inf, isfinite
from pathlib import Path

import numpy as np

from dgorl.body import look_up
from dgorl.errors import ConfigurationError
from dgorl.estimate import Estimate, same
from dgorl.runtime.pickles import restorable
from dgorl.se2 import Array
from dgorl.simulation.computers import Computers
from dgorl.simulation.loop_world import World
from dgorl.simulation.perfect import PerfectEstimates
from dgorl.simulation.rehearsal import Rehearsal
from dgorl.simulation.saving import save_simulated
from dgorl.simulation.true_motion import TrueMotion

Controller = Callable[[Estimate], Sequence[float]]
"""A function that returns the command (v, omega), in m/s and rad/s, for the robot whose estimate it is given.

If that robot's body moves sideways, it may also return (vx, vy, omega).
"""


@restorable
@dataclass(frozen=True)
class LoopStep:
    """One step of a closed-loop simulation at the time ``stamp`` in seconds, with the values of each robot by name.

    ``truth`` holds the true poses (3,) of robots and people in the world frame. The controllers were given
    ``estimates`` and answered with ``commands``. The estimates are new if ``is_update``, and otherwise predicted from
    the latest update. A dead robot has neither.
    """

    stamp: float
    truth: Mapping[str, Array]
    estimates: Mapping[str, Estimate]
    commands: Mapping[str, tuple[float, ...]]
    is_update: bool
    contacts: int = 0
    """How often a robot has touched another one, a person or a wall so far. Robots pass through each other."""
    touching: frozenset[tuple[str, str]] = frozenset()
    """The pairs of names that touch now. The second name may be ``wall``."""
    __eq__ = same

    @property
    def closest(self) -> float:
        """The smallest true distance between two robots or people, in meters."""
        return min((hypot(*(a - b)[:2]) for a, b in combinations(self.truth.values(), 2)), default=inf)


@restorable
@dataclass(frozen=True)
class ClosedLoop(World):
    """A simulation in which each robot is steered by a controller that sees only that robot's estimate.

    The robots have odometry and realistic UWB radios, and start at rest. By default, the estimator is not given the
    initial poses, and all robots receive all measurements without delay. Invalid values raise ConfigurationError.
    """

    def run(
        self, controller: Controller | Mapping[str, Controller], seconds: float = inf, *, log: str | Path | None = None
    ) -> Iterator[LoopStep]:
        """Run the simulation and yield every step up to the time ``seconds``. The result is reproducible.

        ``controller`` is one for all robots, or one for each by name. It is called for every living robot at every
        step. Raises ValueError if it returns no finite (v, omega). The folder ``log`` receives the measurements and the
        ground truth when the iteration ends or is abandoned.
        """
        controllers = controller if isinstance(controller, Mapping) else dict.fromkeys(self.starts, controller)
        if missing := [name for name in self.starts if not callable(controllers.get(name))]:
            raise ConfigurationError(f"{missing[0]} has no controller; give one function, or one for each robot's name")
        rehearsal = Rehearsal(self, records=log is not None)
        try:
            yield from self._steer(rehearsal, controllers, seconds)
        finally:
            if log is not None and (recorded := rehearsal.to_log()).measurements:
                save_simulated(recorded, Path(log), rehearsal.models.site_map)

    def _steer(self, rehearsal: Rehearsal, controllers: Mapping[str, Controller], seconds: float) -> Iterator[LoopStep]:
        source = PerfectEstimates(self) if self.perfect else Computers(self)
        motion = TrueMotion(self)
        robots = rehearsal.robots
        answers: dict[str, tuple[float, ...]] = {}
        for k in count(1):
            before, now = (k - 1) / self.rate, k / self.rate
            if now > seconds:
                return
            measurements = rehearsal.step(answers, before, now)
            if isinstance(source, PerfectEstimates):
                estimates = source.estimate(before, now, robots.truth, motion.advance(robots.truth))
            else:
                estimates = source.estimate(before, now, measurements)
            answers = {name: ask(controllers[name], estimate) for name, estimate in estimates.items()}
            yield LoopStep(now, robots.truth, estimates, answers, source.is_update, robots.contacts, robots.touching)


def ask(controller: Controller, estimate: Estimate) -> tuple[float, ...]:
    """Return a controller's command. Raises ValueError unless it is a finite (v, omega)."""
    answer = controller(estimate)
    is_sideways = np.shape(answer) == (3,)
    is_possible = look_up(estimate.bodies, estimate.robot).sideways if is_sideways else np.shape(answer) == (2,)
    if not is_possible or not all(map(isfinite, answer)):
        remedy = f"; for (vx, vy, omega), set `bodies.{estimate.robot}.sideways`" if is_sideways else ""
        raise ValueError(
            f"the controller must return a finite (v, omega), but returned {answer!r} "
            f"for {estimate.robot} at {estimate.stamp:g} s{remedy}"
        )
    return tuple(map(float, answer))
