"""Hypotheses respect the configured limits."""

from itertools import combinations

import numpy as np
import pytest

from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from tests.integration.unknown_starts.test_unknown import TRIANGLE
from tests.support.driven import localizers, random_walk_log, update_times


def estimated_distances(log, stamps, **changes):
    """Return the distances between the merged robots, at all keyframes of the graph of every update."""
    team, _ = localizers(log, **changes)
    for measurement in log.measurements:
        team.add(measurement)
    result = []
    for state in (state for now in stamps for state in team.update(float(now)).merged):
        for (a, first_a, count_a), (b, first_b, count_b) in combinations(state.window.layout.values(), 2):
            shared = np.arange(max(first_a, first_b), min(first_a + count_a, first_b + count_b))
            offsets = state.solution.poses[a + shared - first_a] - state.solution.poses[b + shared - first_b]
            result.append(np.hypot(*offsets[:, :2].T))
    return np.concatenate(result)


@pytest.fixture(scope="module", params=[0])
def unconstrained_run(request):
    """Return a log, its update times, and the distances that are estimated without limits."""
    log = random_walk_log(TRIANGLE, 60.0, seed=request.param)
    stamps = update_times(5.0, 60.0, since=1.0)
    return log, stamps, estimated_distances(log, stamps, optimize="every_update")


@pytest.mark.slow
@pytest.mark.parametrize("share", [0.9, 0.97])
def test_no_two_members_are_farther_apart_than_the_diameter(unconstrained_run, share):
    """A limit slightly below the measured distances is active and holds at every keyframe of every window.

    A limit far below them would contradict the measurements.
    """
    log, stamps, unconstrained = unconstrained_run
    diameter = float(np.quantile(unconstrained, share))
    constrained = estimated_distances(log, stamps, limits={"diameter": diameter})
    assert len(constrained) > KEYFRAMES_PER_SECOND * 60
    assert constrained.max() <= diameter + 1e-6
    assert constrained.max() > 0.98 * diameter
