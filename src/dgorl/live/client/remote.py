"""Connect to an agent in another process through its loopback session (``dgorl agent --local``)."""

from collections.abc import Callable
from threading import Lock
from typing import Literal

import zenoh
from zenoh.handlers import Callback

from dgorl.live.agent.lines import LOOPBACK_SESSION, port_of
from dgorl.live.transport.zenoh import NetworkError, open_session

RECONNECTION = {"period_init_ms": 200, "period_max_ms": 500, "period_increase_factor": 2}
"""By default, Zenoh waits for up to 4 s before it looks for a restarted agent."""


class RemoteAgent:
    """Sends measurements to an agent and receives its estimates.

    Raises NetworkError if ``endpoint`` is not a loopback address, or if no agent listens there.
    """

    def __init__(self, robot: str, endpoint: str) -> None:
        port_of(endpoint)
        settings = {
            "mode": "client",
            "connect/endpoints": [endpoint],
            "connect/retry": RECONNECTION,
            **LOOPBACK_SESSION,
        }
        try:
            self._session = open_session(settings)
        except NetworkError as error:
            raise NetworkError(f"no agent is at {endpoint}. Start `dgorl agent --local {endpoint}` first.") from error
        self._robot, self._lock, self._is_open = robot, Lock(), True
        self._measurements = self._session.declare_publisher(f"local/{robot}/measurements")

    @property
    def is_listening(self) -> bool:
        """Whether the agent of this robot is connected now."""
        return bool(self._measurements.matching_status.matching)  # type: ignore[attr-defined]

    def listen(
        self, output: Literal["estimate", "prediction", "control", "errors"], callback: Callable[[bytes], None]
    ) -> None:
        """Pass each line of one of the agent's outputs to ``callback`` in another thread."""

        def receive(sample: zenoh.Sample) -> None:
            if sample.kind == zenoh.SampleKind.PUT:
                callback(sample.payload.to_bytes())

        self._session.declare_subscriber(f"local/{self._robot}/{output}", Callback(receive, indirect=False))

    def send_line(self, line: bytes) -> None:
        """Send one JSON line to the agent. Messages that arrive while the node shuts down are dropped."""
        with self._lock:
            if self._is_open:
                self._measurements.put(line)

    def close(self) -> None:
        """Disconnect from the agent."""
        with self._lock:
            self._is_open = False
        self._session.close()  # type: ignore[no-untyped-call]
