"""Gives Nav2's map server the site map as DGORL reads it.

The two read the same file differently. Nav2 takes the map saver's gray for free if ``free_thresh`` is 0.25, needs every
key, and looks for the image in one place only.
"""

from __future__ import annotations

import subprocess
from math import remainder, tau
from pathlib import Path

from dgorl_ros.agent import MISSING_DGORL, find_dgorl
from dgorl_ros.errors import BringupError
from dgorl_ros.yaml_files import read_mapping, write_mapping

LARGEST_YAW_RAD = 1e-5
"""A smaller yaw is a rounding error. It moves the far end of the largest site by millimeters."""


def find_site_map(team: Path) -> Path:
    """Return the map that a team file gives to the estimator. Raises BringupError."""
    name = read_mapping(team).get("site_map")
    if not isinstance(name, str):
        raise BringupError(f"{team}: Nav2 needs a map; add `site_map: FILE.yaml`, with the file of Nav2's map saver")
    path = team.absolute().parent / Path(name).expanduser()
    if not path.is_file():
        raise BringupError(f"{team}: `site_map` names {path}, which is no file; copy the map and its image there")
    return path


def export_map(site_map: Path, folder: Path) -> Path:
    """Write the map into a new folder, and return its YAML file there. Raises BringupError."""
    executable = find_dgorl()
    if executable is None:
        raise BringupError(MISSING_DGORL)
    command = [executable, "convert", str(site_map), str(folder), "--to", "nav2"]
    result = subprocess.run(command, capture_output=True, text=True, errors="replace", check=False)
    if result.returncode:
        raise BringupError(f"Nav2 cannot get the map: {result.stderr.strip()}")
    exported = folder / "site_map.yaml"
    description = read_mapping(exported)
    x, y, yaw = description["origin"]
    if abs(remainder(yaw, tau)) > LARGEST_YAW_RAD:
        raise BringupError(
            f"{site_map}: `origin` has the yaw {yaw:g}, which Nav2's costmaps and AMCL ignore, so they would see the "
            "walls elsewhere than DGORL; set the yaw to 0, and take docks and anchors from that map"
        )
    write_mapping(exported, {**description, "origin": [x, y, 0.0]})
    return exported
