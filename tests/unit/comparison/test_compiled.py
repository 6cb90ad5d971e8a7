"""The compiler process ends when the thread, worker or program that started it ends."""

import signal
import subprocess
import sys
from pathlib import Path

import pytest

from dgorl.errors import MissingExtraError
from dgorl.research.comparison.solvers.compiled import _compile
from tests.support.commandline import is_alive, wait_for

COMPILER = ("sh", "-c", "sleep 100 & echo $$ $! > pids.new; mv pids.new pids; wait")
"""A fake compiler that starts a child process, as real compilers do."""
PREAMBLE = f"from dgorl.research.comparison.solvers.compiled import _compile; from pathlib import Path; {COMPILER=}"
MAIN = "_compile(COMPILER, Path('out.so'))"
THREAD = "import threading, sys; threading.Thread(target=lambda: {}, daemon=True).start(); sys.stdin.read()"


@pytest.mark.skipif(sys.platform != "linux", reason="the test reads /proc, and g2o is compiled only on Linux")
@pytest.mark.parametrize(
    ("program", "end"),
    [
        (MAIN, signal.SIGINT),
        (MAIN, signal.SIGTERM),
        (MAIN, signal.SIGKILL),
        (THREAD.format(MAIN), None),
    ],
)
def test_the_compiler_ends_with_its_parent(tmp_path: Path, program: str, end: signal.Signals | None) -> None:
    argv = [sys.executable, "-c", f"{PREAMBLE}\n{program}"]
    with subprocess.Popen(argv, cwd=tmp_path, stdin=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        try:
            wait_for(lambda: (tmp_path / "pids").exists())
            started = [int(pid) for pid in (tmp_path / "pids").read_text().split()]
            assert len(started) == 2
            assert all(map(is_alive, started))
        finally:
            if end is None:
                # Closing stdin ends the program.
                process.communicate()
            else:
                process.send_signal(end)
                process.wait()
    wait_for(lambda: not any(map(is_alive, started)))


def test_compiler_errors_are_reported(tmp_path: Path) -> None:
    with pytest.raises(MissingExtraError, match=r"does not compile: a.cpp:1: error: no \(command: sh -c"):
        _compile(("sh", "-c", "echo compiling; echo a.cpp:1: error: no >&2; exit 1"), tmp_path / "out.so")
    _compile(("sh", "-c", "echo done > $2", "compiler"), tmp_path / "out.so")
    assert [path.name for path in tmp_path.iterdir()] == ["out.so"]
