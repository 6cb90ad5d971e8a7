"""Generate shell completion scripts with tyro."""

import io
import re
from collections.abc import Mapping
from contextlib import redirect_stdout, suppress
from dataclasses import make_dataclass
from importlib import import_module
from typing import Any, Literal

import tyro
from tyro.conf import FlagCreatePairsOff, Positional

SHELLS = ("bash", "zsh", "fish")
SIGNATURE = "written by `dgorl --install-completion`"
"""Marks a completion script as written by DGORL, so that it may be replaced."""

# tyro does not complete positional paths, and its zsh script cannot be sourced. These appended lines fix both.
ENDINGS = {
    "bash": """
_dgorl() {
  local IFS=$'\\n'
  compopt -o filenames
  _tyro_dgorl
  if [[ -z ${COMPREPLY[0]} ]]; then COMPREPLY=($(compgen -f -- "${COMP_WORDS[COMP_CWORD]}")); fi
}
complete -F _dgorl dgorl
""",
    "zsh": """
_dgorl() { _tyro_dgorl "$@" || _files }
if [[ $funcstack[1] == _dgorl ]]; then _dgorl "$@"; else compdef _dgorl dgorl; fi
""",
    "fish": "\ncomplete -c dgorl -n 'not __fish_use_subcommand' -F\n",
}


def completion_script(shell: str, commands: Mapping[str, str]) -> str:
    """Return the script for one of ``SHELLS``. ``commands`` maps each command's name to its summary."""
    options: dict[str, Any] = {name: import_module(f"dgorl.cli.commands.{name}").Options for name in commands}
    options["help"] = make_dataclass("Help", [("command", Positional[Literal[tuple(commands)]])])  # type: ignore[misc]
    with redirect_stdout(io.StringIO()) as output, suppress(SystemExit):
        tyro.extras.subcommand_cli_from_dict(
            options, prog="dgorl", args=["--tyro-write-completion", shell, "-"], config=(FlagCreatePairsOff,)
        )
    script = output.getvalue().rstrip().removesuffix('_tyro_dgorl "$@"')
    # tyro would offer each further line of a help text as if it were an option.
    script = re.sub(r"COMPLETION_SPEC = .*", lambda line: re.sub(r"\\+n", " ", line[0]), script, count=1)
    return f"{script}\n# Completion of dgorl for {shell}, {SIGNATURE}.{ENDINGS[shell]}"
