"""A log of one robot among beacons, which the simulator does not offer."""

from dataclasses import replace

from dgorl import Log, Scenario, simulate
from dgorl.sensing.kinds import robots_of


def lone_robot(*, surveyed: bool = False, seconds: int = 45) -> Log:
    """Return a log in which r1 measures ranges to four beacons."""
    scenario = Scenario(robots=2, beacons=4, surveyed=surveyed, area=10.0, sensors=("range",), seed=1)
    log = simulate(replace(scenario, steps=2 * seconds))
    measurements = tuple(m for m in log.measurements if "r2" not in robots_of(m))
    truth, starts = ({name: each for name, each in known.items() if name != "r2"} for known in (log.truth, log.starts))
    return replace(log, robots=("r1",), measurements=measurements, truth=truth, starts=starts)
