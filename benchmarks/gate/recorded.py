"""The gate's recordings of real robots, which it replays if the folder ``DGORL_DATA`` has them."""

import os
from dataclasses import replace
from pathlib import Path

from benchmarks.gate.teams import GateTeam
from benchmarks.options import Options
from benchmarks.recordings import RECORDINGS, Recording, load
from dgorl import Log
from dgorl.occupancy.files import read_map

FAMILY = "recorded"
_CHOSEN = {
    "mrclam4": ("MRCLAM 4", "camera range"),
    "mrclam6": ("MRCLAM 6", "camera range"),
    "mrclam9": ("MRCLAM 9", "camera range and bearing"),
    "tiers": ("TIERS", "UWB"),
    "upf1": ("UPF 1", "UWB"),
    "upf4": ("UPF 4", "UWB"),
    "murp16": ("MURP 16", "UWB"),
}
_FROM_UNKNOWN_POSES = {(each.title, each.sensors): each for each in RECORDINGS if each.initial == "unknown"}
OFFICE_DRIVES = {
    GateTeam(FAMILY, 0, "unknown", f"office{n}"): Recording(
        f"Office {n}", f"office/drive_{n}", "WiFi ranges to anchors"
    )
    for n in (1, 3, 5)
}
"""Each has one robot among anchors, and a site map."""
RECORDED = {
    GateTeam(FAMILY, 0, "unknown", name): _FROM_UNKNOWN_POSES[row] for name, row in _CHOSEN.items()
} | OFFICE_DRIVES


def find_recorded() -> list[GateTeam]:
    """Return the teams whose recordings are present."""
    folder = os.environ.get("DGORL_DATA")
    return [team for team, recording in RECORDED.items() if folder and Path(folder, recording.path).exists()]


def load_team(team: GateTeam) -> Log:
    """Return the log of any team of the gate, with its ground truth."""
    if team not in RECORDED:
        return team.simulate()
    data = Path(os.environ["DGORL_DATA"])
    log = load(RECORDED[team], Options(data=data))
    if team not in OFFICE_DRIVES:
        return log
    site_map = read_map(data / RECORDED[team].path / "map.yaml")
    return replace(log, configuration={**log.configuration, "site_map": site_map})
