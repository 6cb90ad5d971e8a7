"""A live estimate of a neighborhood equals its replay and its recomputation exactly."""

import pytest

from dgorl.live.transport.faults import Faults
from dgorl.logs import formats
from dgorl.measurements import start_priors
from dgorl.protocol.journal.recompute import recompute
from dgorl.replay import replay
from tests.support.sweeps import slow
from tests.support.teams import simulated


@pytest.mark.slow
@pytest.mark.parametrize("clock", ["shared", *slow("estimated")])
def test_a_live_neighborhood_estimate_equals_its_replay(lab: type, clock: str) -> None:
    log = simulated(robots=5, steps=44, area=40.0, sensors=("range",), comm_range=25.0, seed=3)
    team = lab(log, Faults(seed=2, loss=0.3), neighbourhood=3, clock=clock)
    for robot in log.robots:
        team.start(robot)
    team.run(22.0)
    for robot in log.robots:
        team.stop(robot)
    recorded = formats.read(team.folder / "r3.journal")
    again = list(replay(recorded, team.configuration, initial="known"))
    assert [tick.stamp for tick in again] == pytest.approx([r.stamp for r in team.reports["r3"]], abs=0.01)
    for tick, report in zip(again, team.reports["r3"], strict=True):
        assert tick.estimates["r3"].peers == report.peers
    estimated = [sum(peer.pose is not None for peer in report.peers.values()) for report in team.reports["r3"][10:]]
    assert max(estimated) in (2, 3), "the peers are two robots, and the world if their initial poses are known"
    if clock == "estimated":  # corrected timestamps then depend on when the clock readings arrived
        return
    journals = [team.folder / f"{robot}.journal" for robot in log.robots]
    for report in team.reports["r2"][5::13]:
        created = recompute(journals, report.data, report.stamp, "r2", team.configuration, start_priors(log.starts))
        assert created.peers == report.peers
