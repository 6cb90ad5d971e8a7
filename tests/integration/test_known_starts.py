"""With known initial poses, the covariance must still account for uncalibrated sensors and unobserved motion."""

from __future__ import annotations

import numpy as np
import pytest

from dgorl import Localizer, se2
from dgorl.configuration import Configuration, merge
from dgorl.evaluation.metrics import CHI2_95_2DOF, position_error
from dgorl.evaluation.records import collect, truth_at
from dgorl.measurements import known_at
from dgorl.replay import known_starts, replay
from dgorl.sensing.kinds import robots_of
from tests.support.teams import simulated


@pytest.mark.parametrize(("odometry_error", "min_coverage"), [(1.0, 0.93), (1.08, 0.74)])
def test_covariance_is_consistent_in_the_first_half_minute(odometry_error: float, min_coverage: float) -> None:
    """An odometry scale error of 8 % is as large as expected for one robot in ten."""
    inside = []
    for seed in range(4):
        log = simulated(robots=4, area=30.0, sensors=("range",), steps=56, seed=seed, wheel_scale=odometry_error)
        records = collect(replay(log, merge(Configuration(), log.configuration, "log"), initial="known"), log.truth)
        for record in records.between_robots():
            errors, covariance = position_error(record)[record.located], record.covariance[record.located][:, :2, :2]
            inside.append(np.einsum("ni,nij,nj->n", errors, np.linalg.inv(covariance), errors) <= CHI2_95_2DOF)
    assert np.concatenate(inside).mean() > min_coverage


def test_initial_pose_is_not_trusted_for_a_robot_whose_data_starts_a_minute_later() -> None:
    """The robot may have driven in the meantime, so its initial pose would be meters off."""
    log = simulated(robots=3, area=20.0, sensors=("range",), steps=200, seed=2)
    starts = known_starts(log)
    localizer = Localizer("r1", merge(Configuration(), log.configuration, "log"), robots=log.robots)
    kept = [m for m in log.measurements if known_at(m) > 60 or "r3" not in robots_of(m)]
    located = 0
    for measurement in [*starts, *kept]:
        localizer.add(measurement)
    for now in np.arange(61.0, 100.0, 0.5):  # The search must find the same pose twice, which takes over 25 s here.
        peer = localizer.update(float(now))["r3"]
        if peer.status in ("position", "tracked"):
            ego, other = (truth_at(log.truth, robot, np.array([now]))[0] for robot in ("r1", "r3"))
            assert np.hypot(*(peer.pose - se2.between(ego, other))[:2]) < 1.5
            located += 1
    assert located
