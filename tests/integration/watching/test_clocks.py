"""What the monitor and doctor report about clocks."""

from math import inf

import pytest

from dgorl.findings import Level
from dgorl.live.transport.faults import Faults
from tests.support.live.watched_team import ROBOTS, started
from tests.support.sweeps import slow


@pytest.mark.long
@pytest.mark.parametrize(
    ("robots", "clock_offset"), [(2, -20.0), (3, -7.0), (3, 33.0), *slow((2, -7.0), (2, 33.0), (3, -20.0))]
)
def test_a_clock_that_is_wrong_is_named(lab: type, clock_offset: float, robots: int) -> None:
    team = lab(clock="shared")
    for robot in ROBOTS[:robots]:
        team.start(robot, offset=clock_offset if robot == "r2" else 0.0)
    team.run(6.0)
    problems = [f for f in team.findings() if f.area == "clocks" and f.level == Level.PROBLEM]
    assert any(f.what.startswith(f"r2: its clock is {clock_offset:+.0f}"[:-1]) for f in problems), problems
    assert robots == 2 or len(problems) == 1


@pytest.mark.slow
@pytest.mark.parametrize("lag", [20.0, 11.0])
def test_sensors_with_timestamps_in_the_past_are_reported(lab: type, lag: float) -> None:
    team = lab()
    team.lags["r2"] = lag
    for robot in ROBOTS:
        team.start(robot)
    team.run(12.0)
    (problem,) = (problem for problem in team.problems() if "odometry of r2" in problem)
    assert problem.startswith("odometry of r2 is stamped about ")
    assert abs(float(problem.split()[6]) - lag) < 3.0
    assert problem.endswith(" s in the past, according to all peers")


@pytest.mark.long
def test_stopped_odometry_is_not_reported_as_a_wrong_clock(lab: type) -> None:
    team = started(lab())
    team.lags["r2"] = inf
    team.run(9.0)
    (problem,) = (problem for problem in team.problems() if "odometry of r2" in problem)
    assert problem.startswith("odometry of r2 has stopped: the newest that its peers have is 9 s old")


@pytest.mark.parametrize(("clock", "level"), [("shared", Level.PROBLEM), ("auto", Level.NOTE)])
def test_clocks_that_differ_are_named(lab: type, clock: str, level: Level) -> None:
    team = lab(clock=clock)
    for robot, offset in (("r1", 0.0), ("r2", 3.0), ("r3", 0.01)):
        team.start(robot, offset=offset)
    team.run(4.0)
    assert team.state()["robots"]["r2"]["clock"]["ahead_s"] == pytest.approx(2.99, abs=0.02)
    clocks = [f for f in team.findings() if f.area == "clocks"]
    assert [(f.level, f.what.partition(";")[0]) for f in clocks] == [
        (level, "r2: its clock is +2.990 s off the team's median")
    ]
    assert ("leave `clock`" in clocks[0].advice) == (clock == "shared")


def test_estimated_clocks_are_synchronized(lab: type) -> None:
    team = lab(clock="estimated")
    for robot, offset in (("r1", 0.0), ("r2", 3.0)):
        team.start(robot, offset=offset)
    team.run(1.2)
    assert any(f.what == "r1 cannot synchronize with the clock of r2 yet" for f in team.findings())
    team.run(15.0)
    clocks = {robot: team.state()["robots"][robot]["clock"] for robot in ("r1", "r2")}
    assert clocks["r2"]["ahead_s"] - clocks["r1"]["ahead_s"] == pytest.approx(3.0, abs=0.1)
    assert not any("clock" in problem for problem in team.problems())


def test_unsynchronized_clocks_are_named(lab: type) -> None:
    team = lab(Faults(reaches=lambda sender, receiver, _: (sender, receiver) != ("r1", "r2")), clock="estimated")
    for robot, offset in (("r1", 0.0), ("r2", 3.0)):
        team.start(robot, offset=offset)
    team.run(6.0)
    assert "r1 cannot synchronize with the clock of r2" in team.problems()
