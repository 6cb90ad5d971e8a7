"""At 90 % message loss, agents stay located and report the age of their data."""

import pytest

from dgorl.live.transport.faults import Faults
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from tests.support.live.lossy_team import score_team

pytestmark = pytest.mark.long


@pytest.mark.slow
def test_robots_stay_located_at_90_percent_loss():
    """Updates are scored from 30 s on, when all robots are initialized."""
    log = simulate(Scenario(robots=5, area=30.0, steps=120, sensors=("rssi",), seed=0))
    good = score_team(log, Faults(), 60.0, 30.0)
    bad = score_team(log, Faults(seed=0, loss=0.9), 60.0, 30.0)
    assert good.ages[1] <= 0.5
    assert 0.5 < bad.ages[1] < 3.0
    assert good.age_error < 1e-6
    assert bad.age_error < 1e-6  # the age is that of the newest bundle received
    assert bad.located >= 0.8 * good.located
    assert bad.inside >= 0.9
