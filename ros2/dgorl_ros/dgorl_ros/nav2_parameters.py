"""Combines Nav2's default parameters, this package's changes and the user's changes into one parameter file."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from math import inf
from pathlib import Path
from typing import Any

from dgorl_ros.errors import BringupError
from dgorl_ros.names import to_ros_name
from dgorl_ros.node_patterns import WILDCARDS, Match, Pattern, full_name, match_node, split_name
from dgorl_ros.yaml_files import read_mapping

SECTION = "ros__parameters"
LIFECYCLE_MANAGER = "lifecycle_manager_navigation"
PERMIT = "permit"
PERMIT_TIMEOUT = f"{PERMIT}.source_timeout"
LONGEST_INHERITED_TIMEOUT_S = 1.0
"""The robot of a dead node drives on for this long, however long the monitor waits for its other sources."""

_PACKAGE_SHARE = re.compile(r"\$\(find-pkg-share (\w+)\)")

Parameters = dict[str, Any]
"""The parameters of one node, by their dotted names."""


def combine_parameters(
    defaults: Path,
    shipped: Path,
    own: Path | None,
    *,
    robot: str,
    namespace: str,
    site_map: Path,
    is_stamped: bool | None,
    find_share: Callable[[str], str],
) -> dict[str, dict[str, Parameters]]:
    """Return the content of a parameter file, in which each file overrides the one before. Raises BringupError.

    ``is_stamped`` chooses the type of the velocity commands, and None leaves that to the files. ``find_share``
    returns the folder of a ROS package.
    """
    prefix = f"/{namespace.strip('/')}".rstrip("/")
    placeholders = {"namespace": prefix, "topics": f"{prefix}/dgorl/{to_ros_name(robot)}", "site_map": str(site_map)}
    nodes: dict[str, Parameters] = {LIFECYCLE_MANAGER: {}}
    for pattern, parameters in read_parameters(defaults):
        nodes[pattern[-1]] = _complete_defaults(parameters, find_share)
    for pattern, changes in read_parameters(shipped):
        filled = {key: each.format(**placeholders) if isinstance(each, str) else each for key, each in changes.items()}
        nodes.setdefault(pattern[-1], {}).update(filled)
    if own is not None:
        _apply_own_changes(nodes, own, namespace, robot)
    _keep_permit(nodes["collision_monitor"], own or defaults)
    if is_stamped is not None:
        for parameters in nodes.values():
            parameters["enable_stamped_cmd_vel"] = is_stamped
    return {full_name(namespace, node): {SECTION: parameters} for node, parameters in nodes.items() if parameters}


def read_parameters(path: Path) -> Iterator[tuple[Pattern, Parameters]]:
    """Yield the name of each section of a parameter file, and its parameters. Raises BringupError."""
    for keys, value in _walk(read_mapping(path), stop=SECTION):
        pattern = split_name("/".join(keys[:-1]))
        if not pattern or keys[-1] != SECTION or not isinstance(value, Mapping):
            raise BringupError(f"{path}: `{'.'.join(keys)}` is misplaced; write `NODE: {{{SECTION}: {{NAME: VALUE}}}}`")
        yield pattern, {".".join(names): each for names, each in _walk(value)}


def _complete_defaults(parameters: Parameters, find_share: Callable[[str], str]) -> Parameters:
    """Do what Nav2's own launch files do to its defaults from Kilted on.

    They switch the costmap filters by replacing words. The filters are left out here, because no server for their masks
    is started.
    """
    unused = {"filters", *parameters.get("filters", ())}
    kept = {name: value for name, value in parameters.items() if name.partition(".")[0] not in unused}
    return {name: _find_packages(value, find_share) for name, value in kept.items()}


def _find_packages(value: Any, find_share: Callable[[str], str]) -> Any:
    if isinstance(value, list):
        return [_find_packages(each, find_share) for each in value]
    if isinstance(value, str):
        return _PACKAGE_SHARE.sub(lambda found: str(find_share(found[1])), value)
    return value


def _apply_own_changes(nodes: dict[str, Parameters], own: Path, namespace: str, robot: str) -> None:
    """Apply the sections that are meant for this robot. Those that name its namespace override the others."""
    sections = list(read_parameters(own))
    matches = []
    for pattern, changes in sections:
        is_known = pattern[-1] in nodes or pattern[-1] in WILDCARDS
        if not is_known and match_node(pattern, pattern[-1], namespace, robot):
            raise BringupError(f"{own}: Nav2 has no node `{pattern[-1]}`; use one of {', '.join(sorted(nodes))}")
        matches += [(match_node(pattern, node, namespace, robot), node, changes) for node in nodes]
    matches = [each for each in matches if each[0] is not Match.NONE]
    if sections and not matches:
        first = "/".join(sections[0][0])
        raise BringupError(
            f"{own}: all sections, such as `/{first}`, belong to other namespaces than `/{namespace.strip('/')}`; "
            "add a section for this robot, or correct `namespace:=`"
        )
    for _, node, changes in sorted(matches, key=lambda each: each[0]):
        if "yaml_filename" in changes:
            raise BringupError(f"{own}: the map comes from `site_map` in the team file; remove `yaml_filename`")
        nodes[node].update(changes)


def _keep_permit(monitor: Parameters, file: Path) -> None:
    """Make the drive permit a source with its own timeout, and refuse the parameters with which it stops nothing."""
    sources = monitor["observation_sources"]
    if not isinstance(sources, list):
        raise BringupError(f"{file}: `observation_sources` of the collision monitor must be a list, such as [bumper]")
    monitor["observation_sources"] = list(dict.fromkeys([PERMIT, *sources]))
    common = monitor.get("source_timeout")
    inherited = min(common, LONGEST_INHERITED_TIMEOUT_S) if _is_duration(common) else LONGEST_INHERITED_TIMEOUT_S
    timeout = monitor.get(PERMIT_TIMEOUT, inherited)
    if not _is_duration(timeout) or monitor.get(f"{PERMIT}.enabled") is False:
        remedy = f"set `{PERMIT}: {{enabled: true, source_timeout: 1.0}}`"
        raise BringupError(f"{file}: the collision monitor would not stop a lost robot; {remedy}")
    monitor[PERMIT_TIMEOUT] = float(timeout)


def _is_duration(value: Any) -> bool:
    return type(value) in (int, float) and 0 < value < inf


def _walk(tree: Mapping[Any, Any], stop: str | None = None) -> Iterator[tuple[tuple[str, ...], Any]]:
    """Yield the leaves of nested mappings with the keys that lead to them. The key ``stop`` always holds a leaf."""
    for key, value in tree.items():
        if isinstance(value, Mapping) and key != stop:
            yield from (((str(key), *keys), leaf) for keys, leaf in _walk(value, stop))
        else:
            yield (str(key),), value
