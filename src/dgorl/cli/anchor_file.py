"""The file of anchors that ``dgorl plan`` writes, and that ``--anchors`` reads."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from statistics import fmean

from dgorl.io.setting_types import of_type
from dgorl.io.text import quoted
from dgorl.io.yaml_files import YamlFile

_Position = tuple[float, float] | tuple[float, float, float]


def format_anchors(anchors: Mapping[str, Sequence[float]], chosen: Collection[str]) -> str:
    """Return the section of a team file. The anchors that are not ``chosen`` are comments."""
    lines = [f"{'  ' if name in chosen else '  # '}{name}: {list(at)}" for name, at in anchors.items()]
    comment = "# Planned by dgorl, the most useful first. Replace each position by the one that you have measured."
    heights = "# Then give each its height above the floor as a third number, and each robot that of its antenna."
    return "\n".join([comment, heights, "beacons:", *lines, ""])


def read_anchor_options(path: Path) -> list[str]:
    """Return the command-line options that stand for the ``beacons`` of a YAML file. Raises LogError.

    The simulation hangs all anchors at one height, which is the mean of those in the file.
    """
    file = YamlFile(path)
    beacons = file.data.get("beacons") if isinstance(file.data, dict) else None
    if not isinstance(beacons, dict) or not beacons:
        raise file.error("beacons", "this file lists no anchors; write them as in `beacons: {a1: [0.5, 3.0]}`")
    positions = [_read_position(file, str(name), value) for name, value in beacons.items()]
    options = ["--anchors=" + " ".join(f"{x},{y}" for x, y, *_ in positions)]
    if heights := [z for position in positions for z in position[2:]]:
        options.append(f"--anchor-height={fmean(heights)}")
    return options


def _read_position(file: YamlFile, name: str, value: object) -> tuple[float, ...]:
    try:
        return tuple(of_type(value, _Position))
    except (TypeError, ValueError):
        what = f"the anchor {quoted(name)} has no valid position; write [x, y] or [x, y, z] in meters"
        raise file.error(f"beacons.{name}", what) from None
