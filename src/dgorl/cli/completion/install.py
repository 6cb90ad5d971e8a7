"""Implement ``dgorl --install-completion`` and ``dgorl --print-completion``."""

import os
import shlex
from collections.abc import Mapping
from pathlib import Path

from dgorl.cli.completion.scripts import SHELLS, SIGNATURE, completion_script
from dgorl.errors import DgorlError
from dgorl.io.output_files import atomic_file
from dgorl.io.text import nearest, printable


def complete(option: str, shell: str | None, commands: Mapping[str, str]) -> None:
    """Print or install the completion script for a shell, which defaults to ``$SHELL``.

    Raises DgorlError for an unsupported shell, or if the destination holds a script that DGORL did not write.
    """
    name = Path(os.environ.get("SHELL", "")).name if shell is None else shell
    if name not in SHELLS:
        raise DgorlError(
            f"completion is not available for the shell `{name}`{nearest(name, SHELLS)} "
            f"(give one of {', '.join(SHELLS)} after {option})"
        )
    script = completion_script(name, commands)
    if option == "--print-completion":
        print(script, end="")
        return
    path, next_step = _destination(name)
    if path.exists() and SIGNATURE.encode() not in path.read_bytes():
        raise DgorlError(f"{path} exists and was not written by DGORL. Move it away, or use --print-completion.")
    with atomic_file(path) as temporary:
        temporary.write_text(script, encoding="utf-8")
    print(printable(f"Wrote {path}. {next_step}"))


def _destination(shell: str) -> tuple[Path, str]:
    """Return the path of a shell's completion script, and the instruction that activates it."""
    data = Path(os.environ.get("XDG_DATA_HOME") or Path.home() / ".local" / "share")
    if shell == "bash":
        path = data / "bash-completion" / "completions" / "dgorl"
        return path, (
            "New shells load it if the package bash-completion is installed. "
            f"Otherwise, add this line to ~/.bashrc: source {shlex.quote(str(path))}"
        )
    if shell == "fish":
        settings = Path(os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config")
        return settings / "fish" / "completions" / "dgorl.fish", "New shells load it."
    path = data / "dgorl" / "completion.zsh"
    return path, f"Add this line to ~/.zshrc, after compinit: source {shlex.quote(str(path))}"
