"""Runs a closed loop in real time: simulated sensors, and for each robot a real agent and a controller's process."""

import multiprocessing
import os
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, suppress
from itertools import count
from math import inf
from multiprocessing.connection import Connection
from pathlib import Path
from pickle import PicklingError
from subprocess import DEVNULL

from dgorl.errors import ConfigurationError, DgorlError
from dgorl.estimate import Estimate
from dgorl.io import size_limits
from dgorl.live.agent.robot_clock import RecordingClock
from dgorl.live.client.client import Client
from dgorl.measurements import Measurement, Movement
from dgorl.protocol.journal.companions import open_privately
from dgorl.runtime.resources import end_with_parent, supervised_process
from dgorl.simulation.closed_loop import ClosedLoop, Controller, LoopStep, ask
from dgorl.simulation.rehearsal import Rehearsal
from dgorl.simulation.troubles import Outage
from dgorl.tools.fleet.fleet import author, find_free_ports, on_clock, write_team

STARTUP_S = 60.0
SHUTDOWN_S = 5.0
COMMAND_TIMEOUT_S = 0.5
"""A robot stops when its last command is this old, as real drivers do."""


def run_live(loop: ClosedLoop, make_controller: Callable[[], Controller], seconds: float = inf) -> Iterator[LoopStep]:
    """Run a closed loop in real time against live agents on this computer, and yield every step.

    Each robot has an agent, and a process that calls ``make_controller`` once and then steers through a ``Client``.
    That function or class must be importable, and the calling script needs ``if __name__ == "__main__"``. A step has
    the newest answers, which lack a robot until its first estimate. Raises DgorlError if a process fails.
    """
    size_limits.FLEET_ROBOTS.check(len(loop.starts), "starts", "rehearse a team of this size with ClosedLoop.run")
    if any(isinstance(each, Outage) for each in loop.troubles):
        raise ConfigurationError("live agents on one computer have no outage; rehearse that with ClosedLoop.run")
    if loop.perfect:
        raise ConfigurationError("live agents give no perfect estimates; rehearse that with ClosedLoop.run")
    if loop.anchors_only and loop.people:
        problem = "with anchors_only, no robot's agent gets the ranges of people"
        raise ConfigurationError(f"{problem}; leave the people out, or rehearse that with ClosedLoop.run")
    rehearsal = Rehearsal(loop)
    names = sorted(loop.starts)
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="dgorl-live-")))
        ports = find_free_ports(2 * len(names))
        write_team(folder, dict(zip(names, ports, strict=False)), loop.declare_members())
        robots = {name: stack.enter_context(_Robot(name, folder)) for name in names}
        for robot, port in zip(robots.values(), reversed(ports), strict=False):
            robot.start(port, make_controller)
        for robot in robots.values():
            robot.wait_until_ready()
        yield from _run(loop, rehearsal, robots, seconds)


def _run(loop: ClosedLoop, rehearsal: Rehearsal, robots: Mapping[str, _Robot], seconds: float) -> Iterator[LoopStep]:
    began = time.monotonic()
    clock = RecordingClock(0.0, began, offset=time.time())
    commands: dict[str, tuple[float, ...]] = {}
    for k in count(1):
        now = k / loop.rate
        if now > seconds:
            return
        time.sleep(max(began + now - time.monotonic(), 0.0))
        measured = rehearsal.step(commands, (k - 1) / loop.rate, now)
        for name, robot in robots.items():
            if name in rehearsal.alive:
                own = [on_clock(m, clock) for m in measured if author(m) == name]
                robot.exchange(own, 0.5 / loop.rate / len(robots))
            else:
                robot.close()
        answers = {name: answer for name in rehearsal.alive if (answer := robots[name].answer) is not None}
        commands = {name: command for name, (_, command) in answers.items()}
        estimates = {name: estimate for name, (estimate, _) in answers.items()}
        bodies = rehearsal.robots
        yield LoopStep(now, bodies.truth, estimates, commands, False, bodies.contacts, bodies.touching)


class _Robot(ExitStack):
    """The agent and the controller's process of one robot."""

    def __init__(self, name: str, folder: Path) -> None:
        super().__init__()
        self._name = name
        self._log = folder / f"{name}.log"
        self._answer: tuple[Estimate, tuple[float, ...]] | None = None
        self._answered_at = -inf
        self._waiting: list[Measurement] = []
        self._is_busy = False

    def start(self, port: int, make_controller: Callable[[], Controller]) -> None:
        """Start both processes. If the second fails to start, closing still ends the first."""
        name = self._name
        folder = self._log.parent
        endpoint = f"tcp/127.0.0.1:{port}"
        words: list[object] = ["agent", "--robot", name, "--local", endpoint, "--sync", "normal"]
        words += ["--team", folder / "team.yaml", "--key", folder / f"{name}.key"]
        words += ["--journal", folder / f"{name}.journal"]
        context = multiprocessing.get_context("spawn")  # A fork would copy the threads of Zenoh.
        self._pipe, other_end = context.Pipe()
        self._process = context.Process(target=_steer, args=(name, endpoint, make_controller, other_end), daemon=True)
        try:
            self._process.start()
        except (PicklingError, AttributeError) as error:
            remedy = "pass a class or a function that is defined at the top of a file"
            raise ConfigurationError(f"the controller cannot be sent to another process: {error}; {remedy}") from error
        other_end.close()
        self.callback(self._process.join)
        self.callback(self._process.kill)
        self.callback(self._pipe.close)
        with open(self._log, "ab", opener=open_privately) as log:
            command = [sys.executable, "-m", "dgorl", *map(str, words)]
            running = ExitStack()
            self._agent = running.enter_context(supervised_process(command, stdin=DEVNULL, stdout=DEVNULL, stderr=log))
        self.callback(self._wait_for_agent)
        self.enter_context(running)

    def _wait_for_agent(self) -> None:
        """Wait until the agent has closed its journal. Its supervisor ends first."""
        deadline = time.monotonic() + SHUTDOWN_S
        with suppress(ProcessLookupError):
            while time.monotonic() < deadline:
                os.killpg(self._agent.pid, 0)
                time.sleep(0.02)

    @property
    def answer(self) -> tuple[Estimate, tuple[float, ...]] | None:
        """The controller's last estimate and command, unless that has timed out."""
        return self._answer if time.monotonic() - self._answered_at < COMMAND_TIMEOUT_S else None

    def wait_until_ready(self) -> None:
        """Wait until the controller's process has heard its agent."""
        deadline = time.monotonic() + STARTUP_S
        while not self._pipe.poll(0.1):
            self._check_agent()
            if time.monotonic() > deadline:
                raise DgorlError(f"the agent of {self._name} has not started within {STARTUP_S:g} s")
        self._receive()

    def exchange(self, measurements: list[Measurement], timeout_s: float) -> None:
        """Pass on measurements, and wait briefly for the answer. They wait while the controller is busy."""
        self._check_agent()
        self._waiting += measurements
        if self._is_busy and self._pipe.poll():
            self._receive()
        if not self._is_busy:
            with suppress(BrokenPipeError):  # Receiving reports that.
                self._pipe.send(self._waiting)
            self._waiting = []
            self._is_busy = True
        if self._pipe.poll(timeout_s):
            self._receive()

    def _receive(self) -> None:
        try:
            self._answer = self._pipe.recv()
        except EOFError, ConnectionError:
            raise DgorlError(f"the controller of {self._name} has failed; see its traceback above") from None
        self._answered_at = time.monotonic()
        self._is_busy = False

    def _check_agent(self) -> None:
        if self._agent.poll() is not None:
            last_line = self._log.read_text(encoding="utf-8").strip().rpartition("\n")[2]
            raise DgorlError(f"the agent of {self._name} has ended: {last_line}")


def _steer(name: str, endpoint: str, make_controller: Callable[[], Controller], base: Connection) -> None:
    """Run the control loop of one robot, whose sensors and motors are at the other end of ``base``."""
    end_with_parent()
    controller = make_controller()
    epoch = 0
    with Client(name, endpoint) as client, suppress(EOFError, ConnectionError, KeyboardInterrupt):
        while client.estimate() is None:
            time.sleep(0.05)
        base.send(None)
        while True:
            for measurement in base.recv():
                if isinstance(measurement, Movement) and measurement.epoch != epoch:
                    epoch = measurement.epoch
                    client.moved()
                client.add(measurement)
            estimate = client.estimate()
            base.send(None if estimate is None else (estimate, ask(controller, estimate)))
