"""The file of anchors that ``dgorl plan`` writes, and that ``--anchors`` reads."""

from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from statistics import fmean

from dgorl.errors import ConfigurationError
from dgorl.io.setting_types import of_type
from dgorl.io.text import counted, quoted
from dgorl.io.yaml_files import YamlFile
from dgorl.measurements import valid_name
from dgorl.simulation.scenario import HIGHEST_ANCHOR_M

_Position = tuple[float, float] | tuple[float, float, float]
_FORM = "write [x, y] or [x, y, z] in meters, with decimal points"
_NAME_RULE = "use letters, digits, `_`, `-` and dots, and not `world`"
_HEADER = (
    "# Planned by dgorl, the most useful first. After mounting, give it to `dgorl survey` as --config.",
    "# As it stands, a third number is the height above the robots' antennas. To count it from the floor,",
    "# also give their height, as in `antennas: {default: [0.0, 0.0, 0.3]}`.",
)


def format_anchors(anchors: Mapping[str, Sequence[float]], chosen: Collection[str]) -> str:
    """Return the section of a team file. The anchors that are not ``chosen`` are comments."""
    lines = [f"{'  ' if name in chosen else '  # '}{name}: {list(at)}" for name, at in anchors.items()]
    return "\n".join([*_HEADER, "beacons:", *lines, ""])


def read_anchor_options(path: Path, *, counts_from_antennas: bool, keeps_names: bool) -> list[str]:
    """Return the command-line options that stand for the ``beacons`` of a YAML file. Raises LogError.

    The simulation hangs all anchors at one height, which is the mean of those in the file. If the command's height
    ``counts_from_antennas``, it is the difference from that of the file's default antenna. If it
    ``keeps_names``, it has an option for them.
    """
    file = YamlFile(path, is_lenient=True)
    beacons = file.data.get("beacons") if isinstance(file.data, dict) else None
    if not isinstance(beacons, dict) or not beacons:
        raise file.error("beacons", "this file lists no anchors; write them as in `beacons: {a1: [0.5, 3.0]}`")
    positions = {str(name): _read_position(file, f"beacons.{name}", value) for name, value in beacons.items()}
    options = ["--anchors=" + " ".join(f"{x},{y}" for x, y, *_ in positions.values())]
    if keeps_names:
        for name in (name for name in positions if not valid_name(name)):
            raise file.error(f"beacons.{name}", f"{quoted(name)} is not a valid name; {_NAME_RULE}")
        options.append(f"--anchor-names={' '.join(positions)}")
    if heights := _check_heights(file, positions):
        level = _read_antenna_height(file) if counts_from_antennas else 0.0
        options.append(f"--anchor-height={abs(fmean(heights) - level)}")
    return options


def parse_anchor_names(text: str, count: int, taken: Collection[str]) -> list[str]:
    """Return the names of --anchor-names for ``count`` anchors, or none. Raises ConfigurationError."""
    names = text.split()
    if names and len(names) != count:
        raise ConfigurationError(
            f"--anchor-names has {counted(len(names), 'name')} for {counted(count, 'anchor')}; give one for each"
        )
    for number, name in enumerate(names):
        if not valid_name(name):
            raise ConfigurationError(f"--anchor-names: {quoted(name)} is not a valid name; {_NAME_RULE}")
        if name in taken or name in names[:number]:
            raise ConfigurationError(f"the anchor {quoted(name)} has the name of another radio; rename it")
    return names


def _read_position(file: YamlFile, key: str, value: object) -> tuple[float, ...]:
    try:
        return tuple(of_type(value, _Position))
    except TypeError, ValueError:
        raise file.error(key, f"{quoted(key.partition('.')[2])} has no valid position; {_FORM}") from None


def _check_heights(file: YamlFile, positions: Mapping[str, Sequence[float]]) -> list[float]:
    """Return the heights of all anchors, or none. A decimal comma can pass for a height, so a mix is refused."""
    heights = {name: position[2] for name, position in positions.items() if len(position) == 3}
    if heights and (flat := [name for name in positions if name not in heights]):
        name, has = (next(iter(heights)), "a") if len(heights) <= len(flat) else (flat[0], "no")
        what = f"the anchor {quoted(name)} has {has} height, unlike others; {_FORM}, and alike for all anchors"
        raise file.error(f"beacons.{name}", what)
    for name, height in heights.items():
        if not 0 <= height <= HIGHEST_ANCHOR_M:
            what = f"the height of {quoted(name)} is {height:g}, and not from 0 to {HIGHEST_ANCHOR_M:g} m; {_FORM}"
            raise file.error(f"beacons.{name}", what)
    return list(heights.values())


def _read_antenna_height(file: YamlFile) -> float:
    """Return the mean height of the default antennas in meters, which is zero if the file gives none."""
    antennas = file.data.get("antennas")
    default = antennas.get("default") if isinstance(antennas, dict) else None
    if not default:
        return 0.0
    values = default.values() if isinstance(default, dict) else [default]
    return fmean((*_read_position(file, "antennas.default", value), 0.0)[2] for value in values)
