"""A script for ``test_new_kind`` that runs a team with an added measurement type: distances in feet.

The argument is a working folder. The script writes and reads a log, and sends JSON lines to agents, which exchange
bundles and store them in their journals. The estimates must match those of the same team measuring in meters.
"""

import sys
from dataclasses import replace
from pathlib import Path

import numpy as np

import dgorl
from dgorl.configuration import Ranging
from dgorl.localizer import Localizer, Team
from dgorl.logs import formats
from dgorl.logs.log import kinds_in, select
from dgorl.logs.writer import write_folder
from dgorl.measurements import Measurement
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from tests.support.live.lab import Lab, assert_equal_to_centralized

FOOT = 0.3048
END = 60.0
WIDTH = 3.0
"""Width of the robust kernel in standard deviations, as declared in the log's sensor settings."""


def in_feet(m: Measurement) -> Measurement:
    if not isinstance(m, dgorl.Range):
        return m
    return dgorl.Feet(m.robot, m.peer, m.stamp, m.range / FOOT, 0.1 / FOOT)  # type: ignore[attr-defined]


def main(folder: Path) -> None:
    meters = simulate(Scenario(robots=3, steps=120, area=15.0, sensors=("range",), seed=4))
    settings = {"feet": {"width": WIDTH}}
    log = replace(meters, measurements=tuple(map(in_feet, meters.measurements)), configuration=settings)
    write_folder(log, folder / "log")
    read = formats.read(folder / "log")
    assert (read.measurements, read.configuration) == (log.measurements, log.configuration)
    assert kinds_in(select(read, ["feet"])) == ["feet"]

    # The initial poses are unknown. Online calibration is off, because only ranges would get a bias.
    lab = Lab(replace(read, starts={}, configuration={**settings, "calibration": False}), folder)
    for robot in read.robots:
        lab.start(robot)
    lab.end(END)
    assert_equal_to_centralized(lab, END)
    assert lab.configuration is not None
    team = Team(replace(lab.configuration, ranging=Ranging(width=WIDTH)))
    for m in meters.measurements:
        team.add(m)
    for robot, peers in lab.last().items():
        expected = Localizer(robot, team=team).update(END)
        for name, peer in peers.items():
            assert peer.pose is not None, f"{robot} does not know where {name} is"
            # The poses differ slightly, because only ranges have a link model.
            np.testing.assert_allclose(peer.pose, expected[name].pose, atol=0.2)
    for robot in read.robots:
        lab.stop(robot)
    journal = formats.read(folder / "r1.journal")
    assert {m for m in journal.measurements if isinstance(m, dgorl.Feet)} == {  # type: ignore[attr-defined]
        m
        for m in read.measurements
        if isinstance(m, dgorl.Feet)  # type: ignore[attr-defined]
    }


if __name__ == "__main__":
    main(Path(sys.argv[1]))
