"""Compares the site maps of running agents. Agents with different maps exchange data, but their estimates differ."""

from collections.abc import Mapping

from dgorl.configuration import Configuration, site_map_of

NO_MAP = "none"
SHARE_ONE_MAP = "copy one map to all machines, and restart the agents or reload them with `kill -HUP PID`"


def identify_map(configuration: Configuration) -> str:
    """Return the hash of the site map's content, or ``NO_MAP``."""
    site_map = site_map_of(configuration)
    return NO_MAP if site_map is None else site_map.digest


def describe_different_maps(maps: Mapping[str, str], own: str) -> str:
    """Return which agents use which map, or nothing if all ``maps`` equal the ``own`` one of this machine."""
    users: dict[str, list[str]] = {}
    for name, digest in (*sorted(maps.items()), ("this machine", own)):
        users.setdefault(digest, []).append(name)
    if len(users) == 1:
        return ""
    groups = (f"{digest} on {', '.join(names)}" for digest, names in users.items())
    return f"the site maps differ ({'; '.join(groups)})"
