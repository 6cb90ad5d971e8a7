"""Simulated consumer GNSS has the errors and the outages of recorded receivers."""

import numpy as np
import pytest

from dgorl import Scenario
from dgorl.simulation.fixes import simulate_fixes


def test_the_errors_are_mostly_meters_and_sometimes_tens_of_meters():
    stamps = np.arange(36_000.0)
    fixes = list(simulate_fixes(Scenario(fixes=("consumer_gnss",)), "r1", np.zeros((len(stamps), 3)), stamps))
    errors = np.hypot([fix.x for fix in fixes], [fix.y for fix in fixes])
    after_outage = np.flatnonzero(np.diff([fix.stamp for fix in fixes]) > 10.0) + 1
    assert 0.8 < len(fixes) / len(stamps) < 0.95
    assert np.median(errors) == pytest.approx(4.7, abs=0.7)
    assert 0.03 < np.mean(errors > 20.0) < 0.15
    assert 0.35 < np.mean(errors[after_outage] > 20.0) < 0.8
    assert all(fix.theta is None and fix.sigma == 3.7 for fix in fixes)
