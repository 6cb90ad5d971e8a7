"""A known initial pose does not cover motion that no odometry has observed."""

import numpy as np
import pytest

from dgorl import Localizer, se2
from dgorl.configuration import Configuration, merge
from dgorl.measurements import known_at
from dgorl.replay import known_starts
from dgorl.sensing.kinds import robots_of
from dgorl.tools.evaluation.records import truth_at
from tests.support.teams import simulated


@pytest.mark.long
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
            error = (peer.pose - se2.between(ego, other))[:2]  # A distant peer is located with a σ of over 1 m.
            assert error @ np.linalg.solve(peer.covariance[:2, :2], error) < 25.0
            located += 1
    assert located
