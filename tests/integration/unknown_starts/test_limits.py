"""Hypotheses respect the configured limits."""

from __future__ import annotations

from itertools import combinations

import numpy as np
import pytest

from dgorl.estimator.times import KEYFRAMES_PER_SECOND, checkpoint_due
from tests.integration.unknown_starts.test_unknown import TRIANGLE
from tests.support.driven import localizers, random_walk_log, update_times
from tests.support.sweeps import slow


def checkpoint_distances(log, stamps, **changes):
    """Return the distances between the robots of each component, at all keyframes of every checkpoint's window."""
    team, _ = localizers(log, **changes)
    for measurement in log.measurements:
        team.add(measurement)
    result = []
    for now in stamps:
        team.update(float(now))
        for component in team._cache.checkpoint(checkpoint_due(now)).components:
            for a, b in combinations(component.segments, 2):
                one, other = component.sequences[a], component.sequences[b]
                first = max(one.first, other.first)
                rows = min(one.first + len(one.poses), other.first + len(other.poses)) - first
                offsets = one.poses[first - one.first :][:rows, :2] - other.poses[first - other.first :][:rows, :2]
                result.append(np.hypot(*offsets.T))
    return np.concatenate(result)


@pytest.fixture(scope="module", params=[0, *slow(1, 2)])
def unconstrained_run(request):
    """Return a log, its update times, and the distances that are estimated without limits."""
    log = random_walk_log(TRIANGLE, 60.0, seed=request.param)
    stamps = update_times(5.0, 60.0, since=1.0)
    return log, stamps, checkpoint_distances(log, stamps)


@pytest.mark.parametrize("share", [0.9, 0.97])
def test_no_two_members_are_farther_apart_than_the_diameter(unconstrained_run, share):
    """A limit slightly below the measured distances is active and holds at every keyframe of every window.

    A limit far below them would contradict the measurements.
    """
    log, stamps, unconstrained = unconstrained_run
    diameter = float(np.quantile(unconstrained, share))
    constrained = checkpoint_distances(log, stamps, limits={"diameter": diameter})
    assert len(constrained) > KEYFRAMES_PER_SECOND * 60
    assert constrained.max() <= diameter + 1e-6
    assert constrained.max() > 0.98 * diameter
