"""Controls one agent process of a fleet. The process is started early, and then waits for its start time on stdin."""

import os
import subprocess
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from dgorl.errors import DgorlError
from dgorl.live.agent.robot_clock import READY
from dgorl.protocol.journal.companions import open_privately

STARTUP_TIMEOUT_S = 60.0
"""The longest time in seconds that an agent may take to become ready."""


class AgentProcess:
    """Starts an agent process. Its stdout is appended to ``reports`` and its stderr to ``messages``."""

    def __init__(self, command: Sequence[str], reports: Path, messages: Path) -> None:
        self._messages = messages
        with open(reports, "ab", opener=open_privately) as out, open(messages, "ab", opener=open_privately) as errors:
            self._process = subprocess.Popen(
                command,
                stdin=subprocess.PIPE,
                stdout=out,
                stderr=errors,
                env={**os.environ, "OPENBLAS_NUM_THREADS": "1", "OMP_NUM_THREADS": "1"},
                start_new_session=True,  # Ctrl-C must reach only the fleet, which then stops the agents.
            )

    @property
    def pid(self) -> int:
        """The ID of the process."""
        return self._process.pid

    def wait_until_ready(self) -> None:
        """Wait until the agent only needs its start time. Raises DgorlError if it exits or takes too long."""
        deadline, sign = time.monotonic() + STARTUP_TIMEOUT_S, f'"{READY}","pid":{self._process.pid}'
        while sign not in self._messages.read_text(encoding="utf-8"):
            if self._process.poll() is not None or time.monotonic() > deadline:
                raise DgorlError(f"an agent failed to start; see {self._messages}")
            time.sleep(0.02)

    def begin(self, at: float) -> AgentProcess:
        """Let the agent join the team. ``at`` is the time on the monotonic clock at which the log begins."""
        self.write_line(repr(at).encode())
        return self

    def write_line(self, line: bytes) -> None:
        """Write a line to the agent's stdin. Nothing happens if the agent has exited."""
        assert self._process.stdin is not None
        with suppress(BrokenPipeError):
            self._process.stdin.write(line + b"\n")
            self._process.stdin.flush()

    def close_stdin(self) -> None:
        """Close the agent's stdin."""
        assert self._process.stdin is not None
        with suppress(BrokenPipeError):
            self._process.stdin.close()

    def wait_for_exit(self, deadline: float) -> bool:
        """Wait for the agent to exit until ``deadline`` on the monotonic clock.

        Return whether it exited with code 0.
        """
        try:
            return self._process.wait(max(deadline - time.monotonic(), 0.1)) == 0
        except subprocess.TimeoutExpired:
            return False

    def terminate(self) -> None:
        """Ask the agent to shut down cleanly."""
        self._process.terminate()

    def kill(self) -> None:
        """Kill the agent without letting it clean up."""
        if self._process.poll() is None:
            self._process.kill()
            self._process.wait()
        self.close_stdin()
