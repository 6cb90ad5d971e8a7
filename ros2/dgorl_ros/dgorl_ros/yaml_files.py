"""Reads and writes the YAML files of a launch."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import yaml

from dgorl_ros.errors import BringupError


def read_mapping(path: Path) -> Mapping[Any, Any]:
    """Return the content of a file. Raises BringupError."""
    try:
        content = yaml.safe_load(path.read_bytes())
    except (OSError, yaml.YAMLError) as error:
        raise BringupError(f"{path}: cannot be read: {error}") from error
    if not isinstance(content, Mapping):
        raise BringupError(f"{path}: must be a YAML file with lines of the form `key: value`")
    return content


def write_mapping(path: Path, content: Mapping[str, Any]) -> None:
    """Write a file without aliases, which ROS cannot read."""
    path.write_text(yaml.dump(content, Dumper=_PlainDumper), encoding="utf-8")


class _PlainDumper(yaml.SafeDumper):
    def ignore_aliases(self, data: object) -> bool:
        return True
