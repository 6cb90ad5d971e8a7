"""The computers of a closed loop, which turn the measurements of each step into each robot's estimate."""

from collections.abc import Sequence

from dgorl.estimate import Estimate
from dgorl.localizer import Localizer, Team
from dgorl.measurements import Measurement
from dgorl.permit.issuer import PermitIssuer
from dgorl.permit.settings import PermitSettings
from dgorl.sensing.kinds import robots_of
from dgorl.simulation.loop_world import World
from dgorl.simulation.troubles import Outage


class Computers:
    """The localizer and the permit of each robot. Without outages, all have the same data and share one estimate."""

    def __init__(self, world: World) -> None:
        self.is_update = False
        """Whether the latest estimates are new, and not predicted."""
        self._world = world
        configuration = world.declare_members()
        names = sorted(world.starts)
        shared = None if any(isinstance(each, Outage) for each in world.troubles) else Team(configuration)
        self._localizers = {name: Localizer(name, team=shared or Team(configuration), robots=names) for name in names}
        self._receivers = list(self._localizers.values())[: 1 if shared else None]
        self._withheld: dict[str, list[Measurement]] = {each.robot: [] for each in self._receivers}
        permits = PermitSettings(configuration)
        self._issuers = {name: PermitIssuer(name, permits) for name in names}
        self._steps_per_update = max(round(configuration.period * world.rate), 1)
        self._steps = 0

    def estimate(self, before: float, now: float, measurements: Sequence[Measurement]) -> dict[str, Estimate]:
        """Take the measurements of the step between two times in seconds, and return each living robot's estimate."""
        self._deliver(measurements, {each.robot for each in self._world.find_lasting(Outage, now)})
        self._steps += 1
        self.is_update = self._steps % self._steps_per_update == 0
        return {name: self._estimate_for(name, now) for name in self._world.find_alive(before)}

    def _deliver(self, measurements: Sequence[Measurement], cut_off: set[str | None]) -> None:
        """Give measurements to all robots. Those that are cut off get only their own, and the others later.

        Without a name, every robot is cut off.
        """
        for each in self._receivers:
            withheld = self._withheld[each.robot]
            if not cut_off:
                measurements_due = [*withheld, *measurements]
                withheld.clear()
            else:
                measurements_due = [m for m in measurements if self._reaches(m, each.robot, cut_off)]
                withheld += measurements
            for measurement in measurements_due:
                each.team.add(measurement, check_flag=True)

    def _estimate_for(self, name: str, now: float) -> Estimate:
        localizer = self._localizers[name]
        estimate = localizer.update(now) if self.is_update else localizer.predict(now)
        return self._issuers[name].attach(estimate, now, is_update=self.is_update)

    def _reaches(self, measurement: Measurement, robot: str, cut_off: set[str | None]) -> bool:
        """Return whether a robot gets a measurement. An anchor or a tag does not pass on the ranges of a robot."""
        witnesses = self._localizers.keys() & robots_of(measurement)
        is_sent = not witnesses or not witnesses <= cut_off
        return robot in witnesses or (cut_off.isdisjoint((None, robot)) and is_sent)
