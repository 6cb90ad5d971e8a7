"""A log of one robot among beacons, which the simulator does not offer."""

from __future__ import annotations

from dataclasses import replace

from dgorl import Log, Scenario, simulate
from dgorl.sensing.kinds import robots_of


def lone_robot(*, surveyed: bool = False) -> Log:
    """Return 45 s in which r1 measures ranges to four beacons."""
    log = simulate(Scenario(robots=2, beacons=4, surveyed=surveyed, area=10.0, steps=90, sensors=("range",), seed=1))
    measurements = tuple(m for m in log.measurements if "r2" not in robots_of(m))
    truth, starts = ({name: each for name, each in known.items() if name != "r2"} for known in (log.truth, log.starts))
    return replace(log, robots=("r1",), measurements=measurements, truth=truth, starts=starts)
