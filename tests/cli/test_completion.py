"""Shells complete commands, options and paths, and `dgorl help` explains the commands."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

from dgorl.cli.completion.scripts import SHELLS, completion_script
from dgorl.cli.main import COMMANDS, main
from tests.support.commandline import Dgorl, Help


@pytest.fixture(scope="module")
def scripts(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    folder = tmp_path_factory.mktemp("completion")
    for shell in SHELLS:
        (folder / shell).write_text(completion_script(shell, COMMANDS), "utf-8")
    return {shell: folder / shell for shell in SHELLS}


def bash_offers(script: Path, words: str, folder: Path | None = None) -> list[str]:
    program = f"""source {script}; COMP_WORDS=({words}); COMP_CWORD=$(( ${{#COMP_WORDS[@]}} - 1 ))
    _dgorl 2> /dev/null; printf '%s\\n' "${{COMPREPLY[@]}}" """
    result = subprocess.run(["bash", "-c", program], cwd=folder, capture_output=True, text=True, check=True)
    return result.stdout.splitlines()


@pytest.mark.slow
@pytest.mark.parametrize("command", COMMANDS)
def test_options_in_the_help_and_its_examples_are_completed(
    help_of: Help, scripts: dict[str, Path], command: str
) -> None:
    text = help_of(command).stdout
    offered = set(bash_offers(scripts["bash"], f"dgorl {command} -"))
    rows = re.findall(r"^│ (-.*?)(?:  .*)?│$", text, re.MULTILINE)
    assert {name for row in rows for name in re.findall(r"(?:^|, )(--?[\w.-]+)", row)} == offered
    examples = re.findall(rf"^  dgorl {command}\b(.*)$", text.partition("Examples:\n")[2], re.MULTILINE)
    assert examples
    assert {word for example in examples for word in example.split() if word.startswith("-")} <= offered


@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "offered"),
    [
        ("dgorl ru", ["run"]),
        ("dgorl run --initial ''", ["known", "unknown"]),
        ("dgorl agent --sync f", ["full"]),
        ("dgorl doctor team", ["team.yaml"]),
        ("dgorl run -o lo", ["logs here"]),
    ],
)
def test_bash_offers_matching_words(scripts: dict[str, Path], tmp_path: Path, words: str, offered: list[str]) -> None:
    (tmp_path / "team.yaml").touch()
    (tmp_path / "logs here").mkdir()
    assert bash_offers(scripts["bash"], words, tmp_path) == offered


@pytest.mark.skipif(shutil.which("zsh") is None, reason="zsh is not installed")
def test_zsh_can_source_its_script(scripts: dict[str, Path]) -> None:
    program = f"autoload compinit; compinit -D -u; source {scripts['zsh']}; print $_comps[dgorl]"
    result = subprocess.run(["zsh", "-f", "-c", program], capture_output=True, text=True, check=True)
    assert (result.stdout, result.stderr) == ("_dgorl\n", "")


@pytest.mark.skipif(shutil.which("fish") is None, reason="fish is not installed")
def test_fish_offers_matching_words(scripts: dict[str, Path], tmp_path: Path) -> None:
    (tmp_path / "team.yaml").touch()
    lines = ("dgorl run --initial k", "dgorl simul", "dgorl doctor team.")
    program = "; ".join([f"source {scripts['fish']}", *(f"complete -C '{line}'" for line in lines)])
    command = ["fish", "--no-config", "-c", program]
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)
    assert [line.partition("\t")[0] for line in result.stdout.splitlines()] == ["known", "simulate", "team.yaml"]


@pytest.mark.long
def test_install_replaces_only_its_own_script(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    monkeypatch.setenv("SHELL", "/usr/bin/fish")
    path = tmp_path / "fish" / "completions" / "dgorl.fish"
    assert [main(["--install-completion"]), main(["--install-completion"])] == [0, 0]
    assert "complete -c dgorl" in path.read_text("utf-8")
    path.write_text("# mine")
    assert main(["--install-completion"]) == 1
    assert path.read_text() == "# mine"
    assert main(["--print-completion", "fsh"]) == 1
    assert "did you mean `fish`?" in capsys.readouterr().err


def test_help_is_a_command(dgorl: Dgorl, help_of: Help) -> None:
    assert dgorl("help").stdout == help_of("").stdout
    assert "Examples:\n  dgorl keys" in dgorl("help", "keys").stdout
    result = dgorl("help", "kys")
    assert result.returncode == 2
    assert "did you mean `keys`?" in result.stderr
