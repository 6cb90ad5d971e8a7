"""The files of settings that commands write. Only one --config is read, so they carry its settings on."""

from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any

from dgorl.configuration import (
    Configuration,
    find_removals,
    load,
    merge,
    overlay,
    site_map_of,
    supplied_settings,
    without_removals,
)
from dgorl.io.text import printable
from dgorl.io.yaml_files import yaml_text
from dgorl.logs.log import Log
from dgorl.occupancy.setting import with_map_path
from dgorl.protocol.releases import Settings


def extend_settings(config: Path | None, changes: Iterable[Mapping[str, Any]], read_log: Callable[[], Log]) -> Settings:
    """Return the settings of --config with some changes. The log is read only if --config removes entries of it."""
    given = {} if config is None else load(config)
    settings = _as_written(merge(Configuration(), without_removals(given), str(config)))
    for each in changes:
        settings = overlay(settings, each)
    if given == without_removals(given):
        return settings
    log = read_log()
    wanted = merge(log.settings(config), settings, "the repairs")
    return overlay(settings, find_removals(supplied_settings(log.settings(settings)), supplied_settings(wanted)))


def format_settings(settings: Settings, comments: Iterable[str]) -> str:
    """Return settings as YAML, below some lines of comments."""
    return "".join(f"# {printable(line)}\n" for line in comments) + (yaml_text(settings) if settings else "")


def _as_written(configuration: Configuration) -> Settings:
    """Return the supplied settings, with the height of each surveyed beacon as its third coordinate."""
    settings = with_map_path(supplied_settings(configuration), site_map_of(configuration))
    for name, place in settings.get("beacons", {}).items():
        if place and isinstance(antenna := settings.get("antennas", {}).get(name), list) and not any(antenna[:2]):
            settings["beacons"][name] = [*place, *settings["antennas"].pop(name)[2:]]
    return {
        name: value for name, value in settings.items() if name != "antennas" or value or not configuration.antennas
    }
