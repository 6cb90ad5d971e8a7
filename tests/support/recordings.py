"""Locate the recordings of real robots, and skip a test if its recording is missing."""

import os
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]

_CORA = "MarineRoboticsGroup/cora on GitHub"
_TIERS = "TIERS/uwb-cooperative-mrs-localization on GitHub"
SOURCES = {
    "mrclam5a.pyfg": _CORA,
    "mrclam": "the UTIAS MRCLAM dataset of the University of Toronto",
    "tiers/tiers.pyfg": _CORA,
    "tiers/": _TIERS,
    "archives/4robots": _TIERS,
    "nav2/": "runs of simulated robots under Nav2, which benchmarks/RESULTS.md describes",
    "plaza": _CORA,
    "office/": "intel/WiFi-Location-Core-PE-and-Measurement-Database on GitHub",
    "imu/": "norlab-ulaval/BorealTC, dlaidig/broad and location-competition/indoor-location-competition-20 on GitHub",
    "survey/": "the five public sources that benchmarks/RESULTS.md names under Surveys",
    "murp": "mit-acl/murp-datasets on GitHub",
    "rssi/wsr_wifi.csv": "the dataset of Harvard's WSR Toolbox",
}
"""The source of the recordings whose names begin like this. The first match counts."""


def recording(name: str) -> Path:
    """Return the path of a recording in the folder ``DGORL_DATA``, or skip the test if it is missing."""
    source = next(source for prefix, source in SOURCES.items() if name.startswith(prefix))
    folder = os.environ.get("DGORL_DATA")
    if not folder or not Path(folder, name).exists():
        pytest.skip(f"set DGORL_DATA to a folder with {name}, which comes from {source}; see benchmarks/RESULTS.md")
    return Path(folder, name).resolve()
