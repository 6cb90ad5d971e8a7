"""Short logs go from files to estimates without a gross error, and give the same bits in any order of arrival.

``make gate`` judges the accuracy. These bounds are wide enough for any seed.
"""

import random
from dataclasses import replace

import numpy as np
import pytest

import dgorl
from dgorl import Localizer, Scenario, simulate
from dgorl.logs.writer import write_folder
from dgorl.replay import known_starts
from dgorl.tools.evaluation.metrics import position_error, position_nees
from dgorl.tools.evaluation.records import collect
from tests.support.driven import exact_values

WALK = Scenario(robots=3, area=12.0, steps=92, sensors=("range",), odometry_type="differential", parked=2.0)
TEAMS = {
    "ranges": ("unknown", replace(WALK, gyro=True)),
    "NLOS": ("known", replace(WALK, nlos=0.1, nlos_burst=2.5, steps=52)),
    "RSSI": ("known", replace(WALK, sensors=("rssi",), gyro=True, steps=52)),
    "bearings": ("unknown", replace(WALK, sensors=("range", "bearing"), steps=52)),
}


@pytest.mark.parametrize("name", TEAMS)
def test_a_team_is_located_without_a_gross_error_and_in_any_order(name, tmp_path):
    initial, scenario = TEAMS[name]
    write_folder(simulate(scenario), tmp_path / "log")
    log = dgorl.open(tmp_path / "log")
    ticks = list(dgorl.localize(log, {"period": 1.0}, initial=initial, egos=["r1"]))
    for pair in collect(ticks, log.truth).between_robots():
        assert pair.located[-10:].any()
        errors = np.hypot(*position_error(pair)[pair.located].T)
        assert np.median(errors) < 1.0
        assert not np.any((errors > 2.0) & (position_nees(pair)[pair.located] > 25.0))

    measurements = [*log.measurements, *(known_starts(log) if initial == "known" else ())]
    random.Random(0).shuffle(measurements)
    localizer = Localizer("r1", log.settings({"period": 1.0}), robots=log.robots)
    for measurement in measurements:
        localizer.add(measurement)
    assert exact_values(localizer.update(ticks[-1].stamp)) == exact_values(ticks[-1].estimates["r1"])
