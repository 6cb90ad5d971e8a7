"""A fork server that imports DGORL once and runs each command in a child process.

Most commands spend longer on imports than on their work. Each request is a JSON line on stdin: [arguments, working
directory, stdout file, stderr file]. The reply is the exit code.
"""

import gc
import json
import os
import runpy
import signal
import sys
from importlib import import_module
from pathlib import Path
from pkgutil import iter_modules

COMMANDS = "dgorl.cli.commands"
LAZY_MODULES = (
    "dgorl.tools.plotting.figures",
    "dgorl.live.agent.process",
    "matplotlib.backends.backend_agg",
    "bokeh.plotting",
)
"""Modules that the commands import lazily."""
TIMEOUT_S = 300
"""The time limit of a command, in seconds."""


def main() -> None:
    for name in (
        *(f"{COMMANDS}.{module.name}" for module in iter_modules(import_module(COMMANDS).__path__)),
        *LAZY_MODULES,
    ):
        import_module(name)
    runpy.run_path(str(Path(__file__).with_name("reseeding.py")))["reseed"]()
    gc.collect()
    gc.freeze()  # Otherwise, each child would scan these objects on exit and so copy their memory pages.
    for line in sys.stdin:
        child = os.fork()
        if child == 0:
            signal.alarm(TIMEOUT_S)
            run_command(*json.loads(line))
            return
        print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), flush=True)


def run_command(arguments: list[str], folder: str, *outputs: str) -> None:
    """Run ``python -m dgorl`` in ``folder`` with redirected output, and let it exit normally."""
    os.chdir(folder)
    for number, path in enumerate((os.devnull, *outputs)):
        file = os.open(path, os.O_WRONLY if number else os.O_RDONLY)
        os.dup2(file, number)
        os.close(file)
    sys.path[0] = folder
    sys.argv = ["dgorl", *arguments]
    runpy.run_module("dgorl", run_name="__main__", alter_sys=True)


if __name__ == "__main__":
    main()
