"""Simulated logs with different sensor combinations, for properties that must hold for all of them."""

import pytest

from tests.support.sweeps import slow
from tests.support.teams import settings, simulated

CASES = {
    "rssi": {},
    "range and bearing": {"sensors": ("range", "bearing")},
    "everything": {"sensors": ("rssi", "range", "bearing")},
}


@pytest.fixture(scope="module", params=["everything", *slow("rssi", "range and bearing")])
def log(request):
    return simulated(**CASES[request.param])


@pytest.fixture(scope="module")
def configuration(log):
    thin = {"ranging": {"thinning": 1.0}, "bearings": {"thinning": 1.0}}
    return settings(log, window=10.0, **thin)
