"""Helpers that run ``dgorl`` in a separate process, as a user does."""

import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

Dgorl = Callable[..., "subprocess.CompletedProcess[str]"]
Help = Callable[[str], "subprocess.CompletedProcess[str]"]
ENVIRONMENT = {**os.environ, "COLUMNS": "100", "PYTHONWARNINGS": "error", "NO_COLOR": "1"}
INTERRUPTED = {**ENVIRONMENT, "PYTHONWARNINGS": "error,ignore::ResourceWarning"}
"""The environment for commands that receive a signal.

ResourceWarning is ignored, because the signal can arrive between opening a file and entering its ``with`` block, for
example during an import.
"""


def command(*arguments: object) -> list[str]:
    return [sys.executable, "-m", "dgorl", *map(str, arguments)]


class WarmStart:
    """Runs commands like ``subprocess.run``, but without the import time. See ``warm_start.py``."""

    def __init__(self, folder: Path) -> None:
        self._folder, self._count = folder, 0
        argv = [sys.executable, str(Path(__file__).with_name("warm_start.py"))]
        self._process = subprocess.Popen(
            argv, env=ENVIRONMENT, cwd=folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )

    def run(self, *arguments: object, cwd: Path) -> subprocess.CompletedProcess[str]:
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        self._count += 1
        outputs = [self._folder / f"{self._count}.{name}" for name in ("stdout", "stderr")]
        for path in outputs:
            path.touch()
        argv = list(map(str, arguments))
        self._process.stdin.write(json.dumps([argv, str(cwd), *map(str, outputs)]) + "\n")
        self._process.stdin.flush()
        code = int(self._process.stdout.readline())
        return subprocess.CompletedProcess(argv, code, *(path.read_text(encoding="utf-8") for path in outputs))

    def close(self) -> None:
        self._process.communicate()


def on_terminal(*arguments: object) -> str:
    """Run a command on a pseudoterminal, and return its stdout and stderr together."""
    master, slave = os.openpty()
    environment = {**ENVIRONMENT, "TERM": "xterm"}
    with subprocess.Popen(command(*arguments), env=environment, stdin=slave, stdout=slave, stderr=slave):
        os.close(slave)
        shown = b""
        with suppress(OSError):  # Reading fails when the command closes the terminal.
            while data := os.read(master, 65536):
                shown += data
    os.close(master)
    return shown.decode()


@contextmanager
def killed_afterward(process: subprocess.Popen[str]) -> Iterator[None]:
    """Kill the process if it is still running when the block ends."""
    try:
        yield
    finally:
        if process.poll() is None:
            process.kill()
            process.communicate()


def wait_for(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def is_alive(pid: int) -> bool:
    """Return whether a process exists and is not a zombie."""
    with suppress(OSError):
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    return False


def error_line(done: subprocess.CompletedProcess[str], code: int = 1) -> str:
    """Assert that a command failed with a one-line error, no stdout and no traceback. Return that line."""
    assert done.returncode == code, done.stderr
    assert "Traceback" not in done.stderr
    assert done.stdout == ""
    assert done.stderr.startswith("dgorl: ")
    assert done.stderr.count("\n") == 1
    return done.stderr.strip()
