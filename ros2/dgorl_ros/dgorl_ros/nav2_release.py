"""Refuses the releases of Nav2 for which the launch file is not written."""

from __future__ import annotations

import os
from pathlib import Path
from xml.etree import ElementTree

from dgorl_ros.errors import BringupError

DISTRIBUTIONS = {
    "0.4": "Foxy",
    "1.0": "Galactic",
    "1.1": "Humble",
    "1.2": "Iron",
    "1.3": "Jazzy",
    "1.4": "Kilted",
    "1.5": "Lyrical",
}
"""The ROS 2 distribution of each series of Nav2."""
SUPPORTED = ("Jazzy", "Kilted", "Lyrical")


def check_release(bringup: Path) -> None:
    """Raise BringupError unless the package ``nav2_bringup`` in this folder belongs to a supported distribution."""
    name = _find_distribution(bringup)
    if name is None or name in SUPPORTED:
        return
    if name in DISTRIBUTIONS.values():
        cause = "its collision monitor ignores a revoked drive permit, so nothing would stop a lost robot"
    else:
        cause = "the launch file does not know its parameters"
    raise BringupError(f"Nav2 of the release {name} cannot be used: {cause}; use one of {', '.join(SUPPORTED)}")


def _find_distribution(bringup: Path) -> str | None:
    """Return the distribution's name. Nav2's own version comes first, because it may be built from another branch."""
    sourced = os.environ.get("ROS_DISTRO", "").capitalize()
    try:
        version = ElementTree.parse(bringup / "package.xml").findtext("version", "").strip()
    except (OSError, ElementTree.ParseError):
        version = ""
    if not version:
        return sourced or None
    return DISTRIBUTIONS.get(version.rpartition(".")[0], f"{version} ({sourced or 'unknown distribution'})")
