"""The commands and programs in the README and in docs/ work, and print what the pages show."""

import io
import re
import shutil
import signal
import subprocess
from contextlib import redirect_stdout
from pathlib import Path

import pytest

from tests.docs.pages import ROOT, missing_lines, parse_blocks, read_blocks, runnable_pages, split_command
from tests.docs.workspace import add_key_to_team_file, create_workspace
from tests.support.commandline import INTERRUPTED, Dgorl, command, killed_afterward
from tests.support.reseeding import is_reseeded

SHORTENING_FLAGS = {
    "bench": ["--only", "5x10", "--quick", "--peers", "none"],
    "fleet": ["--simulation.steps", "60", "--rate", "6", "--settle", "2"],
    "paper": ["--trials", "1", "--steps", "6", "--workers", "1"],
}
"""Flags appended to the commands that would otherwise take minutes."""
ENDLESS_COMMANDS = ("agent", "monitor", "ros2", "ros2sim")


@pytest.fixture(scope="module")
def workspace(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("workspace")
    create_workspace(folder)
    return folder


def start_and_interrupt(arguments: list[str], folder: Path) -> str:
    """Check that a command prints a line and exits cleanly on Ctrl-C. Return what it printed."""
    environment = {**INTERRUPTED, "XDG_STATE_HOME": str(folder / "state")}
    process = subprocess.Popen(
        command(*arguments), cwd=folder, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True
    )
    with killed_afterward(process):
        assert process.stdout is not None
        first_line = process.stdout.readline()
        assert first_line, arguments
        process.send_signal(signal.SIGINT)
        remaining_output, _ = process.communicate(timeout=120)
    assert process.returncode in (0, 130)
    return first_line + remaining_output


def run_command(dgorl: Dgorl, line: str, folder: Path, *, should_fail: bool) -> str:
    """Run one command line of a page, check its exit code and return what it printed."""
    arguments, output_file = split_command(line)
    if arguments[0] in ENDLESS_COMMANDS and not should_fail:
        return start_and_interrupt(arguments, folder)
    if "r1.journal" in arguments and not (folder / "r1.journal").exists():
        start_and_interrupt(["agent", "--robot", "r1", "--team", "team.yaml", "--journal", "r1.journal"], folder)
    result = dgorl(*arguments, *SHORTENING_FLAGS.get(arguments[0], ()), cwd=folder)
    assert "Traceback" not in result.stderr, f"{line}: {result.stderr}"
    # No team is running here, so the network check rightly finds problems.
    checks_network = arguments[0] == "doctor" and "--team" in arguments
    expected_codes = (0, 1) if checks_network else (int(should_fail),)
    assert result.returncode in expected_codes, f"{line}: {result.stdout}{result.stderr}"
    if output_file is not None:
        (folder / output_file).write_text(result.stdout, "utf-8")
    if arguments[0] == "keys":
        add_key_to_team_file(folder, result.stdout)
    return result.stdout + result.stderr


@pytest.mark.long
@pytest.mark.skipif(is_reseeded(), reason="the pages show the output of their own seeds")
@pytest.mark.parametrize("page", runnable_pages())
def test_page_runs(page: str, dgorl: Dgorl, workspace: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    folder = shutil.copytree(workspace, tmp_path / "reader")
    monkeypatch.chdir(folder)
    namespace: dict[str, object] = {"__name__": "__main__"}
    printed = ""
    for block in read_blocks(page):
        if block.file:
            assert (folder / block.file).resolve().is_relative_to(folder.resolve()), "a title must be a relative path"
            (folder / block.file).parent.mkdir(parents=True, exist_ok=True)
            (folder / block.file).write_text(block.body, "utf-8")
        if block.mark == "output":
            assert not missing_lines(block.body, printed), f"{page} shows other output than:\n{printed}"
        elif block.language == "python":
            with redirect_stdout(io.StringIO()) as output:
                exec(compile(block.body, page, "exec"), namespace)
            printed = output.getvalue()
        elif block.commands:
            should_fail = block.mark == "fails"
            printed = "".join(run_command(dgorl, line, folder, should_fail=should_fail) for line in block.commands)


def test_relative_links_point_to_existing_files() -> None:
    pages = (*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), *ROOT.glob("benchmarks/*.md"))
    broken = [
        f"{page.relative_to(ROOT)}: {target}"
        for page in pages
        for target in re.findall(r"\]\(([^)#\s]+)[^)]*\)", page.read_text("utf-8"))
        if not target.startswith("http") and not (page.parent / target).exists()
    ]
    assert not broken


def test_sample_output_must_have_the_words_and_roughly_the_numbers() -> None:
    printed = "3 robots, 1,200 ranges\n ──────\n  r1   0.94  tracked\n  r2  -1.5e-3  ambiguous\n"
    assert missing_lines("3 robots, 1,197 ranges\n───\nr1 0.9 tracked\nr2 0.0 ambiguous", printed) == []
    assert missing_lines("... 1.0 tracked\n... ambiguous", printed) == []
    for wrong in (
        "r1 0.94 isolated",
        "4 robots",
        "r1 0.80 tracked",
        "r1 -0.94 tracked",
        "r2 0.94 tracked",
        "2,200 ranges",
    ):
        assert missing_lines(wrong, printed) == [wrong]
    assert missing_lines("ambiguous\ntracked", printed) == ["tracked"]


def test_marks_and_titles_apply_to_the_following_block() -> None:
    page = (
        "<!-- not run: needs a radio -->\n```sh\ndgorl agent\n```\n\n"
        '```yaml title="lab.yaml"\nwindow: 20\n```\n\n'
        "1. A step:\n\n    <!-- fails -->\n    ```sh\n"
        "    dgorl run \\\n      nowhere\n    dgorl config | less\n    ```\n"
    )
    settings, commands = parse_blocks(page)
    assert (settings.file, settings.body) == ("lab.yaml", "window: 20\n")
    assert commands.mark == "fails"
    assert [split_command(line) for line in commands.commands] == [(["run", "nowhere"], None)]
