"""Derives a run's findings from the data in its summary.json, for the terminal and for the report."""

from collections.abc import Mapping
from typing import Any

from dgorl.findings import Finding
from dgorl.tools.evaluation.overturned import describe_overturned
from dgorl.tools.evaluation.sensors import describe_late_ranges
from dgorl.tools.evaluation.stalls import describe_stalls
from dgorl.tools.evaluation.suspicions import describe_suspicions


def find_incidents(summary: Mapping[str, Any]) -> list[Finding]:
    """Return the warnings of late ranges, overturned merges, contradicted odometry and stalls."""
    beacons = summary.get("configuration", {}).get("beacons", ())
    return [
        *describe_late_ranges(summary.get("calibration", ())),
        *describe_overturned(summary.get("overturned", {})),
        *describe_suspicions(summary.get("faulty", {}), beacons),
        *describe_stalls(summary.get("stalls", {})),
    ]


def read_findings(summary: Mapping[str, Any], key: str) -> list[Finding]:
    """Return the findings that the summary lists under ``faults``, ``diagnosis`` or ``no_world_pose``."""
    return [Finding.from_entry(key, entry) for entry in summary.get(key, ())]
