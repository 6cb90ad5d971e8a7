"""Selects and runs a subcommand, prints its errors and chooses the exit code."""

import os
import sys
from collections.abc import Sequence
from contextlib import nullcontext
from importlib import import_module
from io import TextIOWrapper

import dgorl
from dgorl.cli.signals import exit_code_after, interruptible
from dgorl.errors import DgorlError
from dgorl.io.input_files import remembering_pipes
from dgorl.io.text import nearest, printable
from dgorl.runtime.resources import gc_frozen, gc_paused

GROUPS = {
    "Recorded logs": {
        "demo": "Simulate a team, localize it and draw figures.",
        "doctor": "Check the installation, a log, a journal or a team's network.",
        "run": "Estimate the relative poses of the robots in a log.",
        "inspect": "List the contents of a ROS bag or a log, and how each topic is used.",
        "calibrate": "Fit sensor parameters to a log, or a radio model to a table.",
        "survey": "Find the positions of your anchors from one drive among them.",
        "convert": "Convert a log to another format.",
        "config": "Print a configuration template with the settings and their defaults.",
    },
    "Live robots": {
        "keys": "Create a robot's signing key, and print the public key for team.yaml.",
        "agent": "Run the estimator on one robot of a live team.",
        "ros2": "Run an agent on ROS 2 topics. ROS does not have to be installed.",
        "monitor": "Show the status of a live team.",
    },
    "Simulation": {
        "simulate": "Write a simulated log with ground truth.",
        "plan": "Say how many anchors your map needs, and where they belong.",
        "fleet": "Run a live team on this machine, with simulated network faults.",
        "ros2sim": "Simulate a team of robots on ROS 2 topics.",
        "radios": "Add simulated ranges to a log or a bag that has ground truth.",
        "ros2radios": "Publish simulated ranges for the robots of Gazebo or another simulator.",
    },
    "Research (see also the research options in `dgorl help run`)": {
        "paper": "Reproduce the paper's experiment and test its claims.",
        "bench": "Time the solver and the updates, and compare with g2o and GTSAM.",
    },
}
COMMANDS = {name: summary for group in GROUPS.values() for name, summary in group.items()}
OK, FAILURE, USAGE = 0, 1, 2
EXIT_CODES = {
    OK: "The command finished, even with unlocated peers or an internal_error.",
    FAILURE: "The command failed. The error message gives the cause.",
    USAGE: "The command line is invalid.",
    130: "The command was interrupted with Ctrl-C.",
}


def main(arguments: Sequence[str] | None = None) -> int:
    """Run one subcommand and return its exit code. Usage errors raise SystemExit(2)."""
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, TextIOWrapper):
            stream.reconfigure(errors="replace")
    try:
        with interruptible(), remembering_pipes():
            code = _dispatch(list(sys.argv[1:] if arguments is None else arguments))
            sys.stdout.flush()
        return code
    except DgorlError as error:
        return _fail(str(error))
    except BrokenPipeError:
        # The reader closed the pipe. Without this, the interpreter reports an error when it flushes stdout at exit.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return FAILURE
    except OSError as error:
        return _fail(f"{error.filename}: {error.strerror}" if error.filename else error.strerror or str(error))
    except MemoryError:
        return _fail("out of memory; use a shorter log, fewer robots (--ego) or a longer update period (--period)")
    except KeyboardInterrupt as error:
        return exit_code_after(error)


def _dispatch(arguments: list[str]) -> int:
    command = arguments[0] if arguments else ""
    if command == "help":  # `dgorl help run` is `dgorl run --help`
        arguments = [*arguments[1:2], "--help"]
        command = arguments[0]
    if command in ("-h", "--help"):
        print(_overview())
    elif command == "--version":
        print(f"dgorl {dgorl.__version__}")
    elif command in ("--install-completion", "--print-completion"):
        from dgorl.cli.completion.install import complete

        complete(command, arguments[1] if len(arguments) > 1 else None, COMMANDS)
    elif command in COMMANDS:
        with gc_paused():
            module = import_module(f"dgorl.cli.commands.{command}")
        if hasattr(module, "start"):  # A robot's commands log usage errors as JSON, and split off ROS's arguments.
            module.start(arguments[1:])
        else:
            from dgorl.cli.parsing import parse  # Importing late keeps --help and --version fast.

            if sum(word.partition("=")[0] == "--config" for word in arguments) > 1:
                print("Warning: only the last --config is read. Put all settings into one file.", file=sys.stderr)
            with gc_frozen() if command in GROUPS["Recorded logs"] else nullcontext():
                module.main(parse(module.Options, command, module.__doc__, arguments[1:]))
    else:
        message = f"unknown command `{command}`{nearest(command, COMMANDS)}" if command else "no command given"
        print(f"dgorl: {printable(message)}\n\n{_overview()}", file=sys.stderr)
        return USAGE
    return OK


def _overview() -> str:
    rows = "\n\n".join(
        f"{title}:" + "".join(f"\n  {name:<10} {summary}" for name, summary in group.items())
        for title, group in GROUPS.items()
    )
    codes = "".join(f"\n  {code:<4} {meaning}" for code, meaning in EXIT_CODES.items())
    return (
        "usage: dgorl [-h] [--version] [--install-completion [SHELL]] COMMAND ...\n\n"
        "Relative localization for robot teams from odometry and UWB ranges or RSSI.\n\n"
        f"{rows}\n\n"
        f"Exit codes:{codes}\n\n"
        "Examples:\n  dgorl demo\n  dgorl run my_log\n\n"
        "For the options of a command, run: dgorl help COMMAND"
    )


def _fail(message: str) -> int:
    print(f"dgorl: {printable(' '.join(message.split()))}", file=sys.stderr)
    return FAILURE
