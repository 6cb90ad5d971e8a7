"""A prediction reuses earlier work, and must not depend on it."""

from itertools import combinations
from math import dist, sin
from random import Random

import numpy as np
import pytest

from dgorl import Configuration, Localizer, Odometry, Range, RelativePose, Team, YawRate, se2

STARTS = {"a": (0.0, 0.0, 0.0), "b": (3.0, 0.0, 1.0), "c": (0.0, 4.0, -2.0)}
KNOWN = (1e-4, 0.0, 0.0, 1e-4, 0.0, 1e-4)
UPDATE = 30
"""The step of the only update."""


def drive(*, has_gyro):
    """Return the measurements of each tenth of a second."""
    poses = dict(STARTS)
    steps = [[RelativePose("a", name, 0.0, *STARTS[name], KNOWN, prior=True) for name in "bc"]]
    for step in range(1, 42):
        now = step / 10
        batch = []
        for k, name in enumerate(poses):
            v, omega = 0.4 + 0.1 * sin(now + k), 0.5 * sin(now / 2 + k)
            poses[name] = se2.compose(poses[name], se2.arc((v, 0.0, omega), 0.1))
            batch.append(Odometry(name, (step - 1) / 10, now, v, omega))
            if has_gyro:
                batch.append(YawRate(name, now - 0.05, omega))
        batch += [Range(a, b, now, dist(poses[a][:2], poses[b][:2]), 0.05) for a, b in combinations(poses, 2)]
        steps.append(batch)
    return steps


def updated(names, steps):
    team = Team(Configuration())
    localizers = [Localizer(name, team=team) for name in names]
    for batch in steps[: UPDATE + 1]:
        for measurement in batch:
            team.add(measurement)
    for localizer in localizers:
        localizer.update(UPDATE / 10)
    return localizers


@pytest.mark.parametrize("has_gyro", [False, True])
@pytest.mark.parametrize("shuffled_steps", [1, 3])
def test_a_prediction_is_the_same_after_those_of_other_robots_and_times(has_gyro, shuffled_steps):
    steps = drive(has_gyro=has_gyro)
    busy = updated("abc", steps)
    added = []
    for first in range(UPDATE + 1, UPDATE + 10, shuffled_steps):
        arriving = [m for batch in steps[first : first + shuffled_steps] for m in batch]
        Random(first).shuffle(arriving)
        now = (first + shuffled_steps) / 10
        for measurement in arriving:
            busy[0].team.add(measurement)
            added.append(measurement)
            for localizer in busy:
                assert localizer.predict(now).fresh
        (idle,) = updated("b", steps)
        for measurement in added:
            idle.team.add(measurement)
        for stamp in (now, now - 0.15):
            found, expected = busy[1].predict(stamp), idle.predict(stamp)
            assert found.fresh == expected.fresh
            for name in "ac":
                np.testing.assert_allclose(found[name].pose, expected[name].pose, atol=1e-12)
                np.testing.assert_allclose(found[name].covariance, expected[name].covariance, atol=1e-12)
                assert found[name].age == expected[name].age
