"""The heavy tail of a radio's range offset moves the estimate only while measurements support that."""

import numpy as np
import pytest

from dgorl import Displacement, Range, _core
from dgorl.estimator.tracking.model import Role
from dgorl.estimator.tracking.priors import Prior
from tests.support.tracker import component_of, model_of

EXACT = (1e-12, 0.0, 0.0, 1e-12, 0.0, 1e-12)
STANDING = [Displacement(name, k, k + 1.0, 0.0, 0.0, 0.0, EXACT) for name in "ab" for k in range(50)]


def start(component, prior):
    """Return the tracker of two robots that know their distance. Only the first has an offset."""
    roles = [Role(False, [-1] * 13, [offset]) for offset in (0, -1)]
    return _core.Tracker(model_of([[prior]]), component, roles, [0, 0, 0, 0, 3, 0], np.zeros((6, 6)), 0.0)


def offset_at(tracker, component, stamp):
    return tracker.run(component, stamp).parameters()[1][0]


def test_an_offset_that_drifts_unmeasured_keeps_its_estimate():
    component = component_of([*STANDING, Range("a", "b", 0.5, 3.2, 0.01)])
    tracker = start(component, Prior(0.01, drift=1e-3))
    assert offset_at(tracker, component, 50.0) == pytest.approx(0.2, abs=0.01)


def test_a_large_offset_from_an_earlier_track_keeps_its_estimate():
    component = component_of(STANDING)
    tracker = start(component, Prior(0.01)).start().recall([(0, 0.5, 0.005, 0.0)])
    assert offset_at(tracker, component, 10.0) == pytest.approx(0.5)
