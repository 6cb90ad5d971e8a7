"""What the manual says about a lost network and about the room to start holds in the simulator."""

from dataclasses import replace
from math import dist

import pytest

from dgorl import ClosedLoop, Configuration, Estimate, Scenario, Status, localize, simulate
from dgorl.configuration import Maneuvers
from dgorl.measurements import Movement

OUTAGE_AT_S = 40.0


def list_statuses_after_outage(silent: set[str]) -> dict[float, Status]:
    """Return what r1 reports about r4, by the seconds since the data of some robots has stopped arriving."""
    wheels = {"odometry_type": "differential", "declare_odometry": True}
    log = simulate(Scenario(robots=4, area=10, sensors=("range",), steps=240, period=0.25, **wheels))
    arrived = tuple(
        each
        for each in log.measurements
        if each.robot not in silent or (each.end if isinstance(each, Movement) else each.stamp) <= OUTAGE_AT_S
    )
    ticks = localize(replace(log, measurements=arrived), initial="known", egos=["r1"])
    return {tick.stamp - OUTAGE_AT_S: tick.estimates["r1"]["r4"].status for tick in ticks}


@pytest.mark.long
def test_a_silent_peer_that_only_the_ego_measures_becomes_isolated() -> None:
    statuses = list_statuses_after_outage({"r2", "r3", "r4"})
    expected = [Status.TRACKED, Status.POSITION, Status.UNOBSERVABLE, Status.ISOLATED]
    assert [statuses[seconds] for seconds in (-0.5, 1.0, 8.0, 11.0)] == expected


@pytest.mark.long
def test_a_silent_peer_that_several_robots_measure_keeps_its_position() -> None:
    late = [status for seconds, status in list_statuses_after_outage({"r4"}).items() if seconds > 10]
    assert late.count(Status.POSITION) > len(late) / 2
    assert Status.TRACKED not in late


@pytest.mark.long
def test_three_robots_start_in_a_room_of_five_meters() -> None:
    def follow_maneuver(estimate: Estimate) -> tuple[float, float]:
        maneuver = estimate.maneuvers.get(estimate.robot)
        return (0.0, 0.0) if maneuver is None else (maneuver.v, maneuver.omega)

    starts = {"r1": (0.0, 0.0, 0.0), "r2": (2.0, 0.0, 1.0), "r3": (1.0, 1.73, -2.0)}
    loop = ClosedLoop(starts, Configuration(odometry={"default": "differential"}, maneuvers=Maneuvers(radius=1.0)))
    for step in loop.run(dict.fromkeys(starts, follow_maneuver), seconds=60.0):
        assert all(dist(step.truth[name][:2], start[:2]) <= 1.0 for name, start in starts.items())
        if all(step.estimates["r1"][name].status is Status.TRACKED for name in ("r2", "r3")):
            return
    pytest.fail("the team was not located within a minute")
