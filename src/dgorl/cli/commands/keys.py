"""Create the key of a robot or of a machine that only watches, and print its public key as a line for team.yaml.

Examples:
  dgorl keys --robot r1 -o r1.key
  dgorl keys --robot r1 -o r1.key --show
  dgorl keys --watcher laptop
"""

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

    robot: Annotated[str | None, arg(metavar="NAME", help_behavior_hint="")] = None
    """Name of the robot."""
    out: Annotated[Path | None, arg(metavar="FILE", help_behavior_hint="(default: NAME.key)", aliases=("-o",))] = None
    """File for the private key. An existing file is never overwritten."""
    show: bool = False
    """Print the public key of an existing key file instead of creating one."""
    json: bool = False
    """Print the result as one JSON object."""
    watcher: Annotated[str | None, arg(metavar="NAME", help_behavior_hint="")] = None
    """Instead of --robot, the name of a machine that only runs `dgorl monitor` or `dgorl doctor`."""


def main(options: Options) -> None:
    """Create or show a key. Raises DgorlError for an invalid name, or a file that exists or cannot be written."""
    names = {"robot": options.robot, "watcher": options.watcher}
    given = [(role, name) for role, name in names.items() if name is not None]
    if len(given) != 1:
        raise DgorlError("command line: give either --robot NAME or --watcher NAME")
    role, name = given[0]
    if not valid_agent_name(name):
        raise DgorlError(f"`{name}` cannot be a {role}'s name (letters, digits, `_`, `-`, dots)")
    path = options.out or Path(f"{name}.key")
    key = load_key(path) if options.show else make_key(path, name)
    if key.robot not in (None, name):
        raise DgorlError(f"{path}: this is the key of {key.robot}, not of {name}; check --{role} and --out")
    plain = plain_yaml(name)[0] == name  # YAML would not read 7 or `on` as text.
    line = f"{name if plain else repr(name)}: {{key: {key.public}}}"
    if options.json:
        print(json_line({role: name, "file": str(path), "public": key.public, "team_yaml": line}))
    else:
        print(printable(f"{path}: this is the private key; keep it only on {name}"))
        print(f"Add this line below `{role}s:` in team.yaml:\n  {line}")
