"""When odometry is slightly late, the covariances grow accordingly, and the statuses follow them."""

import numpy as np
import pytest

from dgorl import Configuration, Localizer, se2
from dgorl.configuration import merge
from dgorl.measurements import Displacement, Odometry, known_at
from dgorl.replay import known_starts
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from dgorl.tools.evaluation.records import LOCATED, truth_at


@pytest.mark.slow
@pytest.mark.parametrize("late_robots", ["own", "peers", "all"])
def test_the_covariance_is_honest_when_odometry_arrives_just_after_each_update(late_robots: str) -> None:
    """Odometry intervals of 0.5 s arrive 50 ms late, so the newest one is missing at every update.

    Late peers stay located nearly as often. The ego's estimate describes the end of its own odometry.
    """
    log = simulate(Scenario(robots=5, area=20.0, steps=80, seed=3, sensors=("range",)))
    configuration = merge(Configuration(), log.configuration, "the simulated log")

    def arrival(m: object) -> float:
        late = isinstance(m, Odometry | Displacement) and late_robots in ("all", "own" if m.robot == "r1" else "peers")
        return known_at(m) + (0.05 if late else 0.0)

    punctual, late = Localizer("r1", configuration), Localizer("r1", configuration)
    for m in known_starts(log):
        punctual.add(m)
        late.add(m)
    located, nees, wider, on_time = [], [], [], None
    for k in range(1, 81):
        now, before = 0.5 * k, 0.5 * (k - 1)
        for m in log.measurements:
            if before < known_at(m) <= now:
                punctual.add(m)
            if before < arrival(m) <= now:
                late.add(m)
        earlier, on_time, estimate = on_time, punctual.update(now), late.update(now)
        if k < 20:
            continue
        assert estimate.stamp == (now if late_robots == "peers" else before)
        stamps = np.array([estimate.stamp])
        ego_pose = truth_at(log.truth, "r1", stamps)[0]
        for name in log.robots[1:]:
            peer = estimate[name]
            located.append((peer.status in LOCATED, on_time[name].status in LOCATED))
            error = peer.pose[:2] - se2.between(ego_pose, truth_at(log.truth, name, stamps)[0])[:2]
            nees.append(error @ np.linalg.solve(peer.covariance[:2, :2], error))
            # The newest step can itself widen a mixture, by a sharp turn, so compare with the same odometry.
            wider.append(np.trace(peer.covariance) > np.trace(earlier[name].covariance))
    # The errors of one run are correlated, so its shares that are located and inside the ellipse depend on the seed.
    if_late, if_punctual = np.mean(located, axis=0)
    assert if_late > 0.85 * if_punctual
    assert max(nees) < 25.0
    assert all(wider) or late_robots != "peers"


def test_missing_ego_odometry_soon_makes_peers_unobservable() -> None:
    """The status follows the grown covariance from the first moment on."""
    log = simulate(Scenario(robots=3, area=20.0, steps=40, seed=3, sensors=("range",)))
    uncalibrated = {**log.configuration, "calibration": False}
    localizer = Localizer("r1", merge(Configuration(), uncalibrated, "the simulated log"))
    for m in (*known_starts(log), *log.measurements):
        if not (isinstance(m, Odometry | Displacement) and m.robot == "r1" and m.end > 15.0):
            localizer.add(m)
    assert {peer.status in LOCATED for name, peer in localizer.update(15.1).items() if name != "world"} == {True}
    for now in (16.5, 20.0):
        peers = [peer for name, peer in localizer.update(now).items() if name != "world"]
        assert {(peer.status, peer.reason_code) for peer in peers} == {("unobservable", "own_odometry_late")}
        assert not localizer.update(now).maneuvers
