"""Heights and antennas survive input lines, bundles, journals and output lines."""

from pathlib import Path

import pytest

from dgorl import Height, Range
from dgorl.logs import formats
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from tests.support.live.lab import Lab, assert_equal_to_centralized

END = 12.0


@pytest.mark.long
def test_heights_and_antennas_reach_all_robots(tmp_path: Path) -> None:
    log = simulate(Scenario(robots=2, drones=1, antennas=2, steps=24, area=12.0, sensors=("range",), seed=2))
    lab = Lab(log, tmp_path)
    for robot in log.robots:
        lab.start(robot)
    lab.end(END)
    assert_equal_to_centralized(lab, END)
    peers = {robot: reports[-2].peers for robot, reports in lab.reports.items()}  # as in the output lines
    assert peers["r1"]["r2"].z > 0.5
    assert peers["r2"]["r1"].z == pytest.approx(-peers["r1"]["r2"].z, abs=0.6)  # one update older
    for robot in log.robots:
        lab.stop(robot)
    kept = formats.read(tmp_path / "r1.journal").measurements
    for kind in (Height, Range):
        expected = {m for m in log.measurements if isinstance(m, kind)}
        assert expected
        assert {m for m in kept if isinstance(m, kind)} == expected
