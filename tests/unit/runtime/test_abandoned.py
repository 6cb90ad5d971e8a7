"""A command skips the interpreter's shutdown only while an abandoned thread runs."""

import subprocess
import sys

import pytest

PROGRAM = """
import atexit, sys, threading
import dgorl.cli.main
from dgorl.cli.entry import start
from dgorl.runtime.abandoned import abandon

release = threading.Event()
thread = threading.Thread(target=release.wait, daemon=True)

def main():
    abandon(thread)
    thread.start()
    if sys.argv[1] == "ended":
        release.set()
        thread.join()
    print("result")
    return 3

dgorl.cli.main.main = main
atexit.register(print, "shutdown")
sys.exit(start())
"""


@pytest.mark.parametrize(("state", "lines"), [("running", ["result"]), ("ended", ["result", "shutdown"])])
def test_the_exit_keeps_the_output_and_the_code(state: str, lines: list[str]) -> None:
    done = subprocess.run([sys.executable, "-c", PROGRAM, state], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout.split(), done.stderr) == (3, lines, "")
