"""Join a robot's ROS 2 inputs and outputs to its agent.

The agent runs in the same process (:attr:`dgorl.live.agent.process.Setup.door`) or in another one
(:mod:`dgorl.live.client.remote`). Discovery and publishing have their own threads, so
that a slow network never delays the agent.
"""

import logging
import os
import threading
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from dgorl.errors import DgorlError
from dgorl.live.agent.sensor_lines import dock_line
from dgorl.live.ros2 import sim_clock
from dgorl.live.ros2.command_guard import CommandGuard
from dgorl.live.ros2.inputs import Inputs
from dgorl.live.ros2.map_outputs import MapOutputs
from dgorl.live.ros2.middleware import Node
from dgorl.live.ros2.outputs import Outputs
from dgorl.live.ros2.settings import BridgeSettings, ros_name
from dgorl.live.telemetry.report import Prediction, Report, read_output
from dgorl.measurements import WORLD

DISCOVERY_PERIOD_S = 0.3
GUARD_PERIOD_S = 0.05
MANEUVER_CHECK_S = 0.1
QUEUE_LENGTH = 4
"""If more estimates than this wait to be published, the oldest is dropped."""
DISTRIBUTIONS_WITHOUT_PERMIT = ("dashing", "eloquent", "foxy", "galactic", "humble", "iron")
"""Before Jazzy, Nav2's collision monitor is missing, or only ignores an outdated source."""

log = logging.getLogger("dgorl.ros2")


class Bridge:
    """Connects an agent to ROS 2: it forwards sensor topics to the agent, and publishes the agent's estimates.

    ``send_line`` and ``subscribe_early`` are passed to :class:`Inputs`. The caller closes the node after the bridge.
    Raises DgorlError if a topic cannot be created.
    """

    def __init__(
        self, settings: BridgeSettings, node: Node, send_line: Callable[[bytes], None], *, subscribe_early: bool
    ) -> None:
        self._settings, self._node = settings, node
        if settings.is_localizer:
            _warn_of_ignored_permit()
        self._inputs = Inputs(settings, node, send_line, subscribe_early=subscribe_early)
        self._guard: CommandGuard | None = None
        try:
            self._outputs = Outputs(settings, node, self._inputs)
            if settings.guard is not None:
                self._guard = guard = CommandGuard(
                    settings, settings.guard, node, self._outputs.prefix, subscribe_early
                )
                self._inputs.lifts.listeners.append(lambda _: guard.cancel_goal())
        except RuntimeError as error:
            raise DgorlError(f"cannot create the output topics: {error}") from error

        def report_docked(dock: str, _: bytes) -> None:
            log.info("the robot stands in a dock", extra={"fields": {"dock": dock}})
            send_line(dock_line(dock, settings.now()))

        try:
            for dock in settings.docks:
                node.serve(f"{self._outputs.prefix}dock/{ros_name(dock)}", partial(report_docked, dock))
            node.serve(self._outputs.prefix + "moved", lambda _: self._inputs.lifts.report(is_carried=False))
            node.serve(self._outputs.prefix + "carried", lambda _: self._inputs.lifts.report(is_carried=True))
            node.serve(self._outputs.prefix + "clear_lost_peers", lambda _: self._outputs.known_peers.forget_places())
        except RuntimeError as error:
            log.warning("the services are not offered; install std_srvs", extra={"fields": {"why": str(error)}})
        self._known_peers = {WORLD, *settings.peers}
        self._has_new_peer, self._closed = threading.Event(), threading.Event()
        self._reports: deque[Report] = deque(maxlen=QUEUE_LENGTH)
        self._predictions: deque[Prediction] = deque(maxlen=1)
        self._resets: deque[tuple[float, float]] = deque(maxlen=QUEUE_LENGTH)
        self._has_output = threading.Event()
        self._inputs.on_reset = self._note_reset
        loops: list[Callable[[], None]] = [self._discover, self._publish]
        if self._outputs.map_outputs is not None:
            loops.append(partial(self._renew_transform, self._outputs.map_outputs))
        if self._guard is not None:
            loops.append(partial(self._check_commands, self._guard))
        self._threads = [threading.Thread(target=run, daemon=True) for run in loops]
        for thread in self._threads:
            thread.start()

    def estimate(self, line: bytes) -> None:
        """Take an estimate line of an agent in another process. Raises DgorlError if that agent is not supported."""
        self.publish_report(read_output(Report, line), line)

    def prediction(self, line: bytes) -> None:
        """Take a prediction line of an agent in another process. Raises DgorlError if that agent is not supported."""
        self.publish_prediction(read_output(Prediction, line), line)

    def publish_report(self, report: Report, line: bytes) -> None:
        """Queue one of the agent's estimates for publishing. This never blocks."""
        if self._guard is not None:
            self._guard.take_update(report)
        if not self._known_peers.issuperset(names := [*report.peers, *report.present]):
            self._known_peers.update(names)
            self._has_new_peer.set()
        if len(self._reports) == QUEUE_LENGTH:
            log.warning("publishing is too slow, so an estimate was dropped")
        self._reports.append(report)
        self._has_output.set()

    def publish_prediction(self, prediction: Prediction, line: bytes) -> None:
        """Queue a prediction for publishing. It replaces one that is still waiting, and never blocks."""
        if self._guard is not None:
            self._guard.take_prediction(prediction)
        self._predictions.append(prediction)
        self._has_output.set()

    def error(self, line: bytes) -> None:
        """Ignore the agent's answer to a rejected line, which the agent has already logged."""

    def close(self) -> None:
        """Stop the robot, publish the queued estimates, and end."""
        self._closed.set()
        self._has_output.set()
        with suppress(RuntimeError):  # A node that has failed stops the robot by itself.
            if self._guard is not None:
                self._guard.close()
            for thread in self._threads:
                thread.join(3.0)
            self._outputs.close()

    def _note_reset(self, before: float, after: float) -> None:
        self._resets.append((before, after))
        self._has_output.set()

    def _renew_transform(self, outputs: MapOutputs) -> None:
        while not self._closed.wait(outputs.interval):
            try:
                outputs.publish_due()
            except RuntimeError as error:
                log.error("cannot publish the transform", extra={"fields": {"why": str(error)}})

    def _check_commands(self, guard: CommandGuard) -> None:
        while not self._closed.wait(GUARD_PERIOD_S):
            try:
                guard.check()
            except RuntimeError as error:
                log.error("cannot publish a guarded command", extra={"fields": {"why": str(error)}})

    def _discover(self) -> None:
        while not self._closed.is_set():
            try:
                if self._has_new_peer.is_set() and self._settings.reload_map is not None:
                    self._has_new_peer.clear()
                    self._inputs.use_map(self._settings.reload_map())
                self._inputs.poll()
                if self._guard is not None:
                    self._guard.discover()
                self._node.repair_discovery(self._is_needed)
            except (DgorlError, RuntimeError) as error:
                log.error("cannot update the subscriptions", extra={"fields": {"why": str(error)}})
            self._closed.wait(DISCOVERY_PERIOD_S)

    def _is_needed(self, topic: str) -> bool:
        if (guard := self._settings.guard) is not None and topic in (guard.input, guard.output):
            return True
        return topic == sim_clock.TOPIC or topic.startswith(self._outputs.prefix) or self._inputs.is_needed(topic)

    def _publish(self) -> None:
        while self._resets or self._reports or not self._closed.is_set():
            try:
                if self._resets:
                    self._outputs.team_transform.correct(*self._resets.popleft())
                elif self._reports:
                    self._outputs.publish_estimate(self._reports.popleft())
                elif self._predictions:
                    self._outputs.publish_prediction(self._predictions.popleft())
                else:
                    self._outputs.maneuver.end_if_expired()
                    self._has_output.wait(MANEUVER_CHECK_S)
                    self._has_output.clear()
            except (DgorlError, RuntimeError) as error:
                log.error("cannot publish an estimate", extra={"fields": {"why": str(error)}})


def _warn_of_ignored_permit() -> None:
    distribution = os.environ.get("ROS_DISTRO", "").lower()
    if distribution in DISTRIBUTIONS_WITHOUT_PERMIT:
        log.warning(
            f"the drive permit stops no robot with the Nav2 of {distribution.capitalize()}, which ignores a revoked "
            "one; use Jazzy or later"
        )
