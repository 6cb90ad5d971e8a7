"""A closed-loop simulator: each robot is steered by a controller that sees only that robot's estimate."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations, count
from math import hypot, inf, isfinite
from pathlib import Path

import numpy as np

from dgorl.errors import ConfigurationError
from dgorl.estimate import Estimate, same
from dgorl.localizer import Localizer, Team
from dgorl.measurements import Measurement
from dgorl.permit.issuer import PermitIssuer
from dgorl.permit.settings import PermitSettings
from dgorl.runtime.pickles import restorable
from dgorl.se2 import Array
from dgorl.sensing.kinds import robots_of
from dgorl.simulation.rehearsal import Rehearsal
from dgorl.simulation.robots import World
from dgorl.simulation.saving import save_simulated
from dgorl.simulation.troubles import Outage

Controller = Callable[[Estimate], Sequence[float]]
"""A function that returns the command (v, omega), in m/s and rad/s, for the robot whose estimate it is given."""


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
    commands: Mapping[str, tuple[float, float]]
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

    The robots have odometry and UWB ranges, and start at rest. By default, the estimator is not given the initial
    poses, and all robots receive all measurements without delay. Invalid values raise ConfigurationError.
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
                save_simulated(recorded, Path(log), rehearsal.site_map)

    def _steer(self, rehearsal: Rehearsal, controllers: Mapping[str, Controller], seconds: float) -> Iterator[LoopStep]:
        computers = _Computers(self, rehearsal)
        answers: dict[str, tuple[float, float]] = {}
        steps_per_update = max(round(self.configuration.period * self.rate), 1)
        for k in count(1):
            before, now = (k - 1) / self.rate, k / self.rate
            if now > seconds:
                return
            computers.deliver(rehearsal.step(answers, before, now), is_outage=rehearsal.is_outage(now))
            is_update = k % steps_per_update == 0
            estimates = {name: computers.estimate(name, now, is_update=is_update) for name in rehearsal.alive}
            answers = {name: ask(controllers[name], estimate) for name, estimate in estimates.items()}
            yield LoopStep(now, rehearsal.truth, estimates, answers, is_update, rehearsal.contacts, rehearsal.touching)


class _Computers:
    """The localizer and the permit of each robot. Without outages, all have the same data and share one estimate."""

    def __init__(self, loop: ClosedLoop, rehearsal: Rehearsal) -> None:
        configuration = rehearsal.configuration
        names = rehearsal.names
        shared = None if any(isinstance(each, Outage) for each in loop.troubles) else Team(configuration)
        self._localizers = {name: Localizer(name, team=shared or Team(configuration), robots=names) for name in names}
        self._receivers = list(self._localizers.values())[: 1 if shared else None]
        self._withheld: list[Measurement] = []
        permits = PermitSettings(configuration, robot_radius=loop.radius, peer_radius=loop.radius)
        self._issuers = {name: PermitIssuer(name, permits) for name in names}

    def deliver(self, measurements: Sequence[Measurement], *, is_outage: bool) -> None:
        """Give measurements to all robots. In an outage, only those that took part get them, and the others later."""
        if is_outage:
            self._withheld += measurements
        elif self._withheld:
            measurements = [*self._withheld, *measurements]
            self._withheld = []
        for each in self._receivers:
            for measurement in measurements:
                if not is_outage or each.robot in robots_of(measurement):
                    each.team.add(measurement)

    def estimate(self, name: str, now: float, *, is_update: bool) -> Estimate:
        """Return a robot's update or prediction at ``now`` seconds, with its permit."""
        localizer = self._localizers[name]
        estimate = localizer.update(now) if is_update else localizer.predict(now)
        return self._issuers[name].attach(estimate, now, is_update=is_update)


def ask(controller: Controller, estimate: Estimate) -> tuple[float, float]:
    """Return a controller's command. Raises ValueError unless it is a finite (v, omega)."""
    answer = controller(estimate)
    if np.shape(answer) != (2,) or not all(map(isfinite, answer)):
        raise ValueError(
            f"the controller must return a finite (v, omega), but returned {answer!r} "
            f"for {estimate.robot} at {estimate.stamp:g} s"
        )
    return float(answer[0]), float(answer[1])
