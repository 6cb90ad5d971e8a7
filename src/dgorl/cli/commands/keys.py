"""Create a robot's signing key, and print its public key as a line for team.yaml.

Examples:
  dgorl keys --robot r1 -o r1.key
  dgorl keys --robot r1 -o r1.key --show
"""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

from tyro.conf import arg

from dgorl.errors import DgorlError
from dgorl.io.text import json_line, printable
from dgorl.io.yaml_files import plain_yaml
from dgorl.measurements import valid_agent_name
from dgorl.protocol.bundles.keys import load_key, make_key


@dataclass(frozen=True)
class Options:
    """The options of ``dgorl keys``."""

    robot: Annotated[str, arg(metavar="NAME")]
    """Name of the robot."""
    out: Annotated[Path | None, arg(metavar="FILE", help_behavior_hint="(default: NAME.key)", aliases=("-o",))] = None
    """File for the private key. An existing file is never overwritten."""
    show: bool = False
    """Print the public key of an existing key file instead of creating one."""
    json: bool = False
    """Print the result as one JSON object."""


def main(options: Options) -> None:
    """Create or show a key. Raises DgorlError for an invalid name, or a file that exists or cannot be written."""
    if not valid_agent_name(options.robot):
        raise DgorlError(f"`{options.robot}` cannot be a robot's name (letters, digits, `_`, `-`, dots)")
    path = options.out or Path(f"{options.robot}.key")
    key = load_key(path) if options.show else make_key(path, options.robot)
    if key.robot not in (None, options.robot):
        raise DgorlError(f"{path}: this is the key of {key.robot}, not of {options.robot}; check --robot and --out")
    plain = plain_yaml(options.robot)[0] == options.robot  # YAML would not read 7 or `on` as text.
    line = f"{options.robot if plain else repr(options.robot)}: {{key: {key.public}}}"
    if options.json:
        print(json_line({"robot": options.robot, "file": str(path), "public": key.public, "team_yaml": line}))
    else:
        print(printable(f"{path}: this is the private key; keep it only on {options.robot}"))
        print(f"Add this line below `robots:` in team.yaml:\n  {line}")
