"""The doctor reports wrong beacon positions and accepts correct ones."""

import re
from collections.abc import Callable
from dataclasses import replace

import numpy as np
import pytest

from dgorl.configuration import Configuration, merge
from dgorl.findings import Level
from dgorl.logs.log import Log
from dgorl.measurements import known_at
from dgorl.sensing.kinds import robots_of
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from dgorl.tools.diagnostics.beacons import Positions, _mirrored, check_beacons, coincident_beacons
from dgorl.tools.diagnostics.log import check_log


class Hall(Scenario):
    """A scenario whose beacons are far apart. Random ones can lie on a line, which shows no mirror image."""

    @property
    def places(self) -> dict[str, tuple[float, float]]:
        return {"b1": (2.0, 3.0), "b2": (13.0, 1.0), "b3": (10.0, 14.0), "b4": (3.0, 10.0)}


@pytest.fixture(scope="module")
def surveyed() -> Log:
    """Two robots among four beacons with known positions."""
    return simulate(Hall(robots=2, area=15.0, sensors=("range",), steps=120, seed=1, beacons=4, surveyed=True))


def findings(log: Log, change: Callable[[Positions], Positions]) -> list[tuple[Level, str, str]]:
    """Return the findings after the configured positions have been changed."""
    configuration = merge(Configuration(), log.configuration, "log")
    positions = change({name: position for name, position in configuration.beacons.items() if position is not None})
    other = merge(configuration, {"beacons": {name: list(position) for name, position in positions.items()}}, "test")
    return [(finding.level, finding.what, finding.advice) for finding in check_beacons(log, other)]


@pytest.mark.long
@pytest.mark.usefixtures("without_replays")
def test_correct_positions_are_accepted(surveyed: Log) -> None:
    assert findings(surveyed, lambda positions: positions) == [
        (Level.OK, "the positions of b1, b2, b3 and b4 fit the data", "")
    ]
    assert any(finding.what.endswith("fit the data") for finding in check_log(surveyed))


def test_rotating_and_translating_all_positions_is_accepted(surveyed: Log) -> None:
    turned = findings(surveyed, lambda positions: {name: (100.0 - y, x - 7.0) for name, (x, y) in positions.items()})
    assert [level for level, *_ in turned] == [Level.OK]


@pytest.mark.long
@pytest.mark.parametrize(("one", "other"), [("b1", "b2"), ("b2", "b4")])
def test_swapped_positions_are_reported(surveyed: Log, one: str, other: str) -> None:
    [(level, what, _)] = findings(
        surveyed, lambda positions: {**positions, one: positions[other], other: positions[one]}
    )
    assert (level, what) == (Level.PROBLEM, f"the positions of {one} and {other} are swapped")


@pytest.mark.slow
def test_swapped_positions_are_reported_for_beacons_first_measured_late() -> None:
    log = simulate(Hall(robots=2, area=15.0, sensors=("range",), steps=240, seed=1, beacons=4, surveyed=True))
    kept = tuple(m for m in log.measurements if known_at(m) > 50.0 or not {*robots_of(m)} & {"b3", "b4"})
    late = replace(log, measurements=kept)
    [(_, what, _)] = findings(late, lambda positions: {**positions, "b3": positions["b4"], "b4": positions["b3"]})
    assert what == "the positions of b3 and b4 are swapped"


@pytest.mark.long
def test_a_wrong_position_is_reported_with_an_estimate(surveyed: Log) -> None:
    true = merge(Configuration(), surveyed.configuration, "log").beacons["b3"]
    assert true is not None
    [(_, what, advice)] = findings(surveyed, lambda positions: {**positions, "b3": (true[0] + 1.5, true[1] - 1.5)})
    assert what == "b3 is not at its configured position"
    position = re.search(r"\[(.+), (.+)\]", advice)
    assert position is not None
    assert [float(position[1]), float(position[2])] == pytest.approx(true, abs=0.4)


def test_positions_in_feet_are_reported(surveyed: Log) -> None:
    feet = findings(surveyed, lambda positions: {name: (x / 0.3048, y / 0.3048) for name, (x, y) in positions.items()})
    assert [what for _, what, _ in feet] == ["the configured positions seem to be in feet"]


@pytest.mark.long
@pytest.mark.parametrize("mirror", [lambda x, y: (x, -y), lambda x, y: (y, x)])
def test_mirrored_positions(surveyed: Log, mirror: Callable[[float, float], tuple[float, float]]) -> None:
    mirrored = findings(surveyed, lambda positions: {name: mirror(*position) for name, position in positions.items()})
    assert [what for _, what, _ in mirrored] == ["the configured positions are mirrored"]


def test_collinear_beacons_are_not_reported_as_mirrored() -> None:
    """A small error must not make nearly collinear beacons look mirrored."""
    positions = {"b1": (0.0, 0.0), "b2": (5.0, 0.1), "b3": (10.0, 0.0), "b4": (4.0, 6.0)}
    result = {name: np.array([x, -y]) for name, (x, y) in positions.items()}
    assert _mirrored([[result]], positions)
    assert not _mirrored([[{name: result[name] for name in ("b1", "b2", "b3")}]], positions)


def test_several_wrong_positions_report_the_worst_distance(surveyed: Log) -> None:
    [(level, what, _)] = findings(surveyed, lambda positions: {**positions, "b1": (0.0, 0.0), "b2": (30.0, 0.0)})
    assert level == Level.PROBLEM
    assert re.fullmatch(r"b\d and b\d are \d+\.\d m apart, but \d+\.\d m according to `beacons`", what)


def test_two_beacons_with_the_same_position_are_reported(surveyed: Log) -> None:
    """This is reported from the settings alone, unless the measurements give a better diagnosis."""
    twice = {"beacons": {"b1": [1.0, 2.0], "b2": None, "b3": None, "b4": [1, 2]}}
    what = "b1 and b4 have the same position in `beacons`"
    configuration = merge(Configuration(), twice, "test")
    assert [(f.level, f.what) for f in coincident_beacons(configuration)] == [(Level.WARNING, what)]
    assert not list(coincident_beacons(configuration, {("b1", "b4"): (3.0, 0.1)}))
    above = merge(configuration, {"antennas": {"b4": {"top": [0, 0, 2.5]}}}, "test")
    assert not list(coincident_beacons(above))
    broken = replace(surveyed, configuration=twice, measurements=surveyed.measurements[:1])
    assert what in [finding.what for finding in check_log(broken)]
    [(level, text, _)] = findings(surveyed, lambda positions: {**positions, "b1": positions["b4"]})
    assert (level, text) == (Level.PROBLEM, "b1 is not at its configured position")


def test_unknown_positions_are_not_checked(surveyed: Log) -> None:
    configuration = merge(Configuration(), {"beacons": {"b1": None, "b2": None, "b3": [0.0, 0.0]}}, "test")
    assert not list(check_beacons(surveyed, configuration))
