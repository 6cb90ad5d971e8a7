"""The setting ``site_map``. Users give a path, and files that must stand alone hold the map itself."""

from collections.abc import Mapping
from os import PathLike
from pathlib import Path
from typing import Any

from dgorl.errors import ConfigurationError, LogError, SizeLimitError
from dgorl.io.size_limits import STORED_MAP_BYTES
from dgorl.io.text import brief
from dgorl.occupancy.files import read_map
from dgorl.occupancy.grid import OccupancyMap


def to_map(value: object) -> OccupancyMap | None:
    """Return the map that a value of the setting names or holds. Raises ConfigurationError."""
    if value is None or isinstance(value, OccupancyMap):
        return value
    if isinstance(value, Mapping):
        return OccupancyMap.from_data(value)
    if not _is_path(value):
        raise ConfigurationError(f"`site_map` must be the path of a map's YAML file, got {brief(repr(value))}")
    assert isinstance(value, str | PathLike)
    try:
        site_map = read_map(_expand_home(value))
        STORED_MAP_BYTES.check(site_map.stored_bytes, value, "remove its noise, or save it at a coarser resolution")
    except (LogError, SizeLimitError) as error:
        raise ConfigurationError(f"`site_map` cannot be used: {error}") from error
    return site_map


def with_map_beside(settings: Mapping[str, Any], file: Path) -> dict[str, Any]:
    """Return the settings of a ``file``, in which a relative path of the map starts from that file's folder."""
    if not _is_path(settings.get("site_map")):
        return dict(settings)
    return {**settings, "site_map": str(file.absolute().parent / _expand_home(settings["site_map"]))}


def with_map_path(settings: Mapping[str, Any], site_map: OccupancyMap | None) -> dict[str, Any]:
    """Return settings for people to read, which name the file of their map if it has one."""
    if site_map is None or site_map.file is None:
        return dict(settings)
    return {**settings, "site_map": str(site_map.file)}


def _is_path(value: object) -> bool:
    return isinstance(value, PathLike) or (isinstance(value, str) and bool(value.strip()) and "\0" not in value)


def _expand_home(path: str | PathLike[str]) -> Path:
    try:
        return Path(path).expanduser()
    except RuntimeError:  # There is no such user.
        return Path(path)
