"""What one robot reports about the world, about contradicted robots, and about those outside its neighborhood."""

from dataclasses import replace
from math import inf

import numpy as np
import pytest

from dgorl import Configuration, Fix, Localizer, Odometry, Range, ReasonCode, Status
from dgorl.configuration import merge
from tests.support.errands import follow
from tests.support.fixes import adding, circling, fixes_of
from tests.support.steps import driving


def estimate_of(measurements, now, **settings):
    localizer = Localizer("r1", merge(Configuration(), settings, "the test"))
    for measurement in measurements:
        localizer.add(measurement)
    return localizer.update(now)


def test_robots_outside_the_neighborhood_are_listed_with_the_age_of_their_odometry():
    odometry = [each for name in ("r1", "r2", "r3", "r4") for each in driving(name, 0.0, 11.0, 0.0)]
    ranges = [Range("r1", name, k / 2, 3.0 + k / 100) for name in ("r2", "r3", "r9") for k in range(1, 22)]
    estimate = estimate_of([*odometry, *ranges], 13.0, neighbourhood=3)
    assert (estimate["r4"].reason_code, estimate["r4"].age) == (ReasonCode.OUTSIDE_NEIGHBORHOOD, 2.0)
    assert (estimate["r9"].reason_code, estimate["r9"].age) == (ReasonCode.NO_ODOMETRY, inf)


def test_the_world_has_no_age_even_while_it_is_withheld():
    fixes = [Fix("r1", k / 2, 0.25 * k + 5.0 * (k >= 12), 0.0, 0.0) for k in range(1, 23)]
    world = estimate_of([*driving("r1", 0.0, 11.0), *fixes], 11.0)["world"]
    assert (world.status, world.reason_code, world.age) == (Status.UNOBSERVABLE, ReasonCode.FIX_DISPUTED, 0.0)


def test_a_peer_that_nobody_measures_is_not_located_while_its_own_fixes_dispute_its_pose():
    log = circling(15, reach=0.0)
    wrong = fixes_of(log, "r3", until=6.0), fixes_of(log, "r3", 6.0, frame=(5.0, 0.0, 0.0))
    estimates, _ = follow(adding(log, fixes_of(log, "r1"), fixes_of(log, "r2"), *wrong))
    assert estimates[5.0]["r1"]["r3"].status is Status.TRACKED
    peers = estimates[12.5]["r1"]
    assert (peers["r3"].status, peers["r3"].reason_code) == (Status.UNOBSERVABLE, ReasonCode.FIX_DISPUTED)
    assert peers["r2"].status is Status.TRACKED


@pytest.mark.parametrize(("moved_m", "status"), [(0.0, Status.TRACKED), (3.0, Status.UNOBSERVABLE)])
def test_a_robot_without_odometry_locates_nobody_once_the_ranges_contradict_its_prediction(moved_m, status):
    """The status limits are so wide that the covariance decides nothing."""
    log = circling(13, moved={"r1": (10.5, np.array([-moved_m, -moved_m, 0.0]))})
    kept = [m for m in log.measurements if not (isinstance(m, Odometry) and m.robot == "r1" and m.end > 10.0)]
    estimates, _ = follow(replace(log, measurements=tuple(kept)), period=0.5, status={"accuracy": 50, "heading": 90})
    assert estimates[11.5]["r1"]["r2"].status is status
