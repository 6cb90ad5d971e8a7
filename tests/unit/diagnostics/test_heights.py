"""The doctor reports ranges that contradict the robots' heights, and accepts planar teams."""

from collections.abc import Callable
from dataclasses import replace

import pytest

from dgorl.configuration import Configuration
from dgorl.findings import Level
from dgorl.logs.elevation import Altitude
from dgorl.logs.log import Log
from dgorl.measurements import Height, Measurement, Range
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from dgorl.tools.diagnostics.heights import check_heights, find_distant_level
from dgorl.tools.diagnostics.log import check_log

PLANAR = Scenario(robots=5, area=20.0, sensors=("range",), steps=120)
FLYING = replace(PLANAR, drones=3)


def texts(log: Log) -> list[str]:
    return [finding.what for finding in check_heights(log, Configuration(priors={"height_offset": 0}))]


def changed(log: Log, change: Callable[[Measurement], Measurement | None]) -> Log:
    return replace(log, measurements=tuple(m for m in map(change, log.measurements) if m is not None))


def test_ranges_that_contradict_a_plane() -> None:
    """Drones at similar heights, or far from the others, do not reveal it, so not every team is reported."""
    missing, wrong = [], []
    for flying in (simulate(replace(FLYING, seed=seed)) for seed in range(8)):
        assert texts(flying) == []
        missing += texts(changed(flying, lambda m: None if isinstance(m, Height) else m))
        wrong += texts(changed(flying, lambda m: replace(m, z=m.z / 100) if isinstance(m, Height) else m))
    assert min(len(missing), len(wrong)) >= 3
    assert all(what.startswith("the ranges do not fit robots on one plane: some are about ") for what in missing)
    assert all(what.startswith("the ranges do not fit the reported heights") for what in wrong)


def test_planar_teams_are_accepted() -> None:
    planar = simulate(PLANAR)
    assert texts(planar) == []
    assert texts(changed(planar, lambda m: replace(m, range=m.range + 0.3) if isinstance(m, Range) else m)) == []
    assert texts(simulate(replace(PLANAR, nlos=0.3))) == []


def test_unused_heights_are_reported() -> None:
    log = simulate(replace(FLYING, sensors=("bearing",), steps=4))
    assert texts(log) == ["the heights are not used, because the log has no ranges or RSSI"]
    ground = replace(simulate(replace(PLANAR, steps=4)), altitudes=(Altitude("r1", 1.0, 12.0, 0.1),))
    assert texts(ground) == ["altitude.csv holds terrain heights, which only the baseline `trn` uses"]


def with_heights_of_one_drone(
    change: Callable[[Height], Height | None], scenario: Scenario = FLYING
) -> tuple[str, Log]:
    flying = simulate(scenario)
    drone = next(m.robot for m in flying.measurements if isinstance(m, Height))
    return drone, changed(flying, lambda m: change(m) if isinstance(m, Height) and m.robot == drone else m)


def test_heights_above_sea_level_are_named() -> None:
    drone, log = with_heights_of_one_drone(lambda m: replace(m, z=m.z + 520.0))
    what = find_distant_level(log, Configuration()).what
    assert drone in what
    assert "more than their ranges allow" in what
    assert list(check_heights(log, Configuration())) == []
    levelled = Configuration(devices={drone: {"height_offset": -520.0}})
    assert find_distant_level(log, levelled) is None
    assert list(check_heights(log, levelled)) == []


@pytest.mark.long
def test_heights_above_sea_level_are_not_blamed_on_the_radios_or_the_odometry() -> None:
    _, log = with_heights_of_one_drone(lambda m: replace(m, z=m.z + 520.0), replace(FLYING, robots=3))
    findings = check_log(log)
    assert find_distant_level(log, log.settings()) in findings
    assert [finding for finding in findings if finding.area == "fit" or finding.level is Level.PROBLEM] == []


def test_heights_that_end_are_named() -> None:
    drone, log = with_heights_of_one_drone(lambda m: m if m.stamp <= 20.0 else None)
    (finding,) = check_heights(log, Configuration())
    assert finding.what.startswith(f"the heights of {drone} end at t = 20 s")
