"""A merge is refused if the tracker's replay ends far from the solution of the search."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Localizer, Scenario, se2, simulate
from dgorl.estimator.tracking import handover


@pytest.mark.parametrize(("stray_m", "is_merged"), [(0.3, True), (8.0, False)])
def test_a_replay_must_end_near_the_solution_of_the_search(monkeypatch, stray_m, is_merged):
    replay = handover._replay

    def stray(step, track, until):
        track = replay(step, track, until)
        key = track.members[0]
        path = track.paths[key]
        moved = path._replace(poses=se2.compose(np.array([stray_m, 0.0, 0.0]), path.poses))
        return replace(track, paths={**track.paths, key: moved})

    monkeypatch.setattr(handover, "_replay", stray)
    log = simulate(
        Scenario(robots=3, area=10.0, steps=80, sensors=("range",), range_sigma=0.05, odometry_type="differential")
    )
    localizer = Localizer("r1", log.settings({}))
    for measurement in log.measurements:
        localizer.add(measurement)
    is_located = localizer.update(39.0)["r2"].status in ("tracked", "position")
    assert is_located == is_merged
