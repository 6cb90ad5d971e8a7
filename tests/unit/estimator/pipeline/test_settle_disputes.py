"""The docks are wrong if most robots have a fault just as they leave them."""

from math import inf
from types import SimpleNamespace

import pytest

from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.pipeline.steps.settle_disputes import _count_misleading_docks
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.tracking.fix_tests import Source

NOW = 25.0
LEFT_AT = 15.0


@pytest.mark.parametrize(
    ("faulty", "last_fix_of_r3", "count"), [(("r1", "r2"), LEFT_AT, 2), (("r1",), LEFT_AT, 0), (("r1", "r2"), NOW, 0)]
)
def test_the_docks_have_misled_if_most_robots_fail_and_no_source_is_current(faulty, last_fix_of_r3, count):
    stamps = {"r1": LEFT_AT, "r2": LEFT_AT, "r3": last_fix_of_r3}
    accepted = [Source(SegmentKey(robot, 0, 0.0), True, stamp, inf, stamp) for robot, stamp in stamps.items()]
    faults = {robot: (SimpleNamespace(start=LEFT_AT + 2.0),) for robot in faulty}
    tests = SimpleNamespace(accepted=accepted, wrong=(), is_surveyed=False)
    assert _count_misleading_docks(Checkpoint(NOW, odometry_faults=faults), tests) == count
