"""Combines Nav2's default parameters, this package's changes and the user's changes into one parameter file."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import yaml

from dgorl_ros.names import to_ros_name

SECTION = "ros__parameters"
EVERY_NODE = "**"
LIFECYCLE_MANAGER = "lifecycle_manager_navigation"
PERMIT = "permit"

Parameters = dict[str, Any]
"""The parameters of one node, by their dotted names."""


class BringupError(RuntimeError):
    """A launch argument, or a file that it names, cannot be used."""


def find_site_map(team: Path) -> Path:
    """Return the map that a team file gives to the estimator. Raises BringupError."""
    name = _read_mapping(team).get("site_map")
    if not isinstance(name, str):
        raise BringupError(f"{team}: Nav2 needs a map; add `site_map: FILE.yaml`, with the file of Nav2's map saver")
    path = team.absolute().parent / Path(name).expanduser()
    if not path.is_file():
        raise BringupError(f"{team}: `site_map` names {path}, which is no file; copy the map and its image there")
    return path


def combine_parameters(
    defaults: Path, shipped: Path, own: Path | None, *, robot: str, namespace: str, site_map: Path
) -> dict[str, dict[str, Parameters]]:
    """Return the content of a parameter file, in which each file overrides the one before. Raises BringupError."""
    prefix = f"/{namespace.strip('/')}".rstrip("/")
    placeholders = {"namespace": prefix, "topics": f"{prefix}/dgorl/{to_ros_name(robot)}", "site_map": str(site_map)}
    nodes: dict[str, Parameters] = {LIFECYCLE_MANAGER: {}, **dict(read_parameters(defaults))}
    for node, changes in read_parameters(shipped):
        filled = {key: each.format(**placeholders) if isinstance(each, str) else each for key, each in changes.items()}
        nodes.setdefault(node, {}).update(filled)
    if own is not None:
        _apply_own_changes(nodes, own)
        _keep_permit(nodes["collision_monitor"], own)
    return {_full_name(prefix, node): {SECTION: parameters} for node, parameters in nodes.items() if parameters}


def read_parameters(path: Path) -> Iterator[tuple[str, Parameters]]:
    """Yield each node of a parameter file, without its namespace, and its parameters. Raises BringupError."""
    for keys, value in _walk(_read_mapping(path), stop=SECTION):
        if len(keys) < 2 or keys[-1] != SECTION or not isinstance(value, Mapping):
            raise BringupError(f"{path}: `{'.'.join(keys)}` is misplaced; write `NODE: {{{SECTION}: {{NAME: VALUE}}}}`")
        yield keys[-2].rpartition("/")[2], {".".join(names): each for names, each in _walk(value)}


def to_yaml(content: Mapping[str, Any]) -> str:
    """Return the text of a parameter file. It has no aliases, which ROS cannot read."""
    return yaml.dump(content, Dumper=_PlainDumper)


class _PlainDumper(yaml.SafeDumper):
    def ignore_aliases(self, data: object) -> bool:
        return True


def _apply_own_changes(nodes: dict[str, Parameters], own: Path) -> None:
    for node, changes in read_parameters(own):
        if node != EVERY_NODE and node not in nodes:
            raise BringupError(f"{own}: Nav2 has no node `{node}`; use one of {', '.join(sorted(nodes))}")
        if "yaml_filename" in changes:
            raise BringupError(f"{own}: the map comes from `site_map` in the team file; remove `yaml_filename`")
        for name in nodes if node == EVERY_NODE else [node]:
            nodes[name].update(changes)


def _keep_permit(monitor: Parameters, own: Path) -> None:
    """Add the drive permit to the user's sources, and refuse the parameters with which it would stop nothing."""
    sources = monitor["observation_sources"]
    if not isinstance(sources, list):
        raise BringupError(f"{own}: `observation_sources` of the collision monitor must be a list, such as [bumper]")
    monitor["observation_sources"] = list(dict.fromkeys([PERMIT, *sources]))
    timeout = monitor.get(f"{PERMIT}.source_timeout", monitor.get("source_timeout"))
    if timeout == 0 or monitor.get(f"{PERMIT}.enabled") is False:
        remedy = f"set `{PERMIT}: {{enabled: true, source_timeout: 1.0}}`"
        raise BringupError(f"{own}: the collision monitor would not stop a lost robot; {remedy}")


def _full_name(prefix: str, node: str) -> str:
    """Return a node's absolute name. Nav2 puts each costmap into a namespace of its own."""
    return f"{prefix}/{node}/{node}" if node.endswith("_costmap") else f"{prefix}/{node}"


def _walk(tree: Mapping[Any, Any], stop: str | None = None) -> Iterator[tuple[tuple[str, ...], Any]]:
    """Yield the leaves of nested mappings with the keys that lead to them. The key ``stop`` always holds a leaf."""
    for key, value in tree.items():
        if isinstance(value, Mapping) and key != stop:
            yield from (((str(key), *keys), leaf) for keys, leaf in _walk(value, stop))
        else:
            yield (str(key),), value


def _read_mapping(path: Path) -> Mapping[Any, Any]:
    try:
        content = yaml.safe_load(path.read_bytes())
    except (OSError, yaml.YAMLError) as error:
        raise BringupError(f"{path}: cannot be read: {error}") from error
    if not isinstance(content, Mapping):
        raise BringupError(f"{path}: must be a YAML file with lines of the form `key: value`")
    return content
