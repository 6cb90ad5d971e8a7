"""The counter of jumps that an agent publishes never falls."""

from dataclasses import replace

from dgorl import Localizer, Odometry
from dgorl.estimator.store.arrivals import RecentOdometry
from dgorl.live.agent.continuity import Continuity
from dgorl.runtime.deferred import changed


def test_a_jump_that_the_estimator_withdraws_counts_as_another_one() -> None:
    localizer = Localizer("r1")
    localizer.add(Odometry("r1", 0.0, 1.0, 0.2, 0.0))
    estimate = localizer.update(1.0)
    continuity = Continuity(0)
    published = []
    for jumps in (0, 2, 1, 1, None, 0, 1):
        own = None if jumps is None else replace(estimate.team_pose, jumps=jumps)
        predictor = localizer.team.predictor(changed(estimate, team_pose=own), RecentOdometry())
        followed = continuity.follow(predictor, predictor.dead_reckoning)
        if own is not None:
            published.append(followed.estimate.team_pose.jumps)
            assert followed.predict(1.1).team_pose.jumps == published[-1]
    assert published == [0, 2, 3, 3, 4, 5]
    assert continuity.unused_jumps == 6
