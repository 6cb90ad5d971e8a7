"""The figure of the online sensor calibration."""

from itertools import combinations
from pathlib import Path

import numpy as np
import pytest

from dgorl.estimate import LearnedParameter, TeamCalibration
from dgorl.tools.plotting.sensors import plot_sensors
from dgorl.tools.plotting.style import ROBOTS
from tests.support.pictures import shows_color


def calibration_at(size: int, stamp: float) -> TeamCalibration:
    """Return a team's calibration at one checkpoint. Until 20 s, only one robot has a speed scale."""
    robots = [f"r{k}" for k in range(size)]
    pairs = tuple(LearnedParameter("range_bias", pair, 0.3, 1 / stamp, stamp > 20) for pair in combinations(robots, 2))
    scales = tuple(LearnedParameter("speed_scale", (r,), 0.95, 0.02, True) for r in robots[: None if stamp > 20 else 1])
    noise = tuple(LearnedParameter("range_noise", pair.robots, 1.0, 0.2, True) for pair in pairs)
    return TeamCalibration(stamp, (LearnedParameter("rssi_at_1m", (), -40.0, 1.0, True), *pairs, *scales), noise)


@pytest.mark.slow
@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("size", [2, 12])
def test_teams_of_any_size_are_drawn(size: int, tmp_path: Path) -> None:
    ticks = np.arange(5.0, 60.0, 5.0)
    plot_sensors([calibration_at(size, stamp) for stamp in ticks], ticks, tmp_path / "calibration.png")
    assert shows_color(tmp_path / "calibration.png", ROBOTS[0])
    assert shows_color(tmp_path / "calibration.png", ROBOTS[1]) == (size == 2), "only small teams get a color per robot"


def test_no_figure_is_written_without_parameters(tmp_path: Path) -> None:
    plot_sensors([], np.zeros(0), tmp_path / "calibration.png")
    assert not list(tmp_path.iterdir())
