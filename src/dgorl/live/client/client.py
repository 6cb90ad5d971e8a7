"""The Python side of a running agent, for a control loop in another process."""

import logging
import threading
import time
from collections import deque
from collections.abc import Callable
from contextlib import closing
from functools import partial
from math import inf

import msgspec
import zenoh

from dgorl.errors import DgorlError, MeasurementError, expect
from dgorl.estimate import Estimate
from dgorl.live.agent.lines import port_of
from dgorl.live.agent.sensor_lines import Carried, line_of
from dgorl.live.client.newest import NewestEstimate
from dgorl.live.client.outbox import Outbox
from dgorl.live.client.remote import RemoteAgent
from dgorl.live.telemetry.report import ErrorLine, Output, Prediction, Report, read_output
from dgorl.live.transport.zenoh import NetworkError
from dgorl.measurements import Measurement, valid_name
from dgorl.protocol.bundles.bundle import Moved
from dgorl.sensing.kinds import robots_of

DEFAULT_ENDPOINT = "tcp/127.0.0.1:7448"
RETRY_S = 0.2
WARNING_INTERVAL_S = 10.0
CLOSING_S = 2.0

log = logging.getLogger("dgorl.client")


class Client:
    """Gives measurements to the agent of ``robot``, and returns its estimates. No call but ``close`` ever waits.

    ``endpoint`` is that of ``dgorl agent --local``. The agent may start later, and may restart. Use the client in a
    ``with`` block, or close it. Raises DgorlError for an invalid name, or an endpoint that is not on loopback.
    """

    def __init__(self, robot: str, endpoint: str = DEFAULT_ENDPOINT) -> None:
        expect(robot, str, "a robot has a name, as Client('r1')")
        expect(endpoint, str, f"an endpoint is text, as Client('r1', '{DEFAULT_ENDPOINT}')")
        if not valid_name(robot):
            raise DgorlError(f"{robot!r} is no robot's name; give the one of `dgorl agent --robot`")
        port_of(endpoint)
        self.robot = robot
        self.errors: deque[str] = deque(maxlen=100)
        """Why the agent has refused measurements or is refused itself, the newest last. Each is also logged."""
        self._endpoint = endpoint
        self._outbox = Outbox(robot, endpoint)
        self._newest = NewestEstimate()
        self._closed = threading.Event()
        self._heard_at = time.monotonic()
        self._warned_at = -inf
        self._thread = threading.Thread(target=self._run, name="dgorl-client", daemon=True)
        self._thread.start()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def add(self, measurement: Measurement) -> None:
        """Send a measurement that this robot has made. Its times are those of ``time.time()``.

        Raises MeasurementError for that of another robot, which must reach its own agent.
        """
        expect(measurement, Measurement, "add takes one measurement at a time, as Range('r1', 'r2', time.time(), 4.2)")
        if (author := robots_of(measurement)[0]) != self.robot:
            raise MeasurementError(f"{author} has made this measurement, not {self.robot}; give it to its own agent")
        self._send(line_of(measurement))

    def carried(self) -> None:
        """Report that the robot is being picked up. Call :meth:`moved` when it stands again."""
        self._send(line_of(Carried(time.time())))

    def moved(self) -> None:
        """Report that the robot has been moved by hand, so that the team relocalizes it.

        The report waits for the agent however long that is down, even beyond the end of this program.
        """
        self._send(line_of(Moved(time.time())))

    def estimate(self) -> Estimate | None:
        """Return the newest estimate or prediction, or None before the first. Its ``age`` says how old it is.

        While the agent is down, the last one only grows older. A ``Guard`` stops the robot in both cases.
        """
        return self._newest.get()

    @property
    def age(self) -> float:
        """The age of the newest estimate in seconds. It is infinite before the first."""
        estimate = self._newest.get()
        return inf if estimate is None else estimate.age

    def close(self) -> None:
        """Send the waiting measurements if an agent listens, and disconnect. This takes at most two seconds."""
        self._closed.set()
        self._thread.join(CLOSING_S)

    def _send(self, line: bytes) -> None:
        if self._closed.is_set():
            raise DgorlError("this client is closed; create another one")
        self._outbox.put(line)

    def _run(self) -> None:
        with closing(self._outbox):
            is_last = False
            while not is_last:
                is_last = self._closed.is_set()
                try:
                    with closing(RemoteAgent(self.robot, self._endpoint)) as agent:
                        self._serve(agent)
                        return
                except NetworkError, zenoh.ZError:
                    self._outbox.flush(None)
                    self._check_silence()
                    self._closed.wait(RETRY_S)

    def _serve(self, agent: RemoteAgent) -> None:
        """Exchange lines until the client is closed. An open session reconnects by itself."""
        agent.listen("estimate", self._take_update)
        agent.listen("control", partial(self._take, Prediction, self._newest.take_prediction))
        agent.listen("errors", self._take_error)
        opened_at = time.monotonic()
        is_last = False
        while not is_last:
            self._outbox.wait(RETRY_S)
            # A session that has only just opened needs a moment to find its agent.
            is_last = self._closed.is_set() and (agent.is_listening or time.monotonic() > opened_at + CLOSING_S / 2)
            self._outbox.flush(agent)
            self._check_silence()

    def _take_update(self, line: bytes) -> None:
        self._outbox.note_update()
        self._take(Report, self._newest.take_update, line)

    def _take[T: Output](self, kind: type[T], take: Callable[[T], None], line: bytes) -> None:
        self._heard_at = time.monotonic()
        try:
            take(read_output(kind, line))
        except DgorlError as error:
            if str(error) not in self.errors:
                self.errors.append(str(error))
            self._warn(f"the agent of {self.robot} is refused: {error}")

    def _take_error(self, line: bytes) -> None:
        try:
            what = msgspec.json.decode(line, type=ErrorLine).what
        except msgspec.MsgspecError:
            return
        self.errors.append(what)
        self._warn(f"the agent of {self.robot} has refused a measurement: {what}")

    def _check_silence(self) -> None:
        if time.monotonic() - self._heard_at > WARNING_INTERVAL_S:
            command = f"dgorl agent --robot {self.robot} --local {self._endpoint}"
            self._warn(f"no estimate of {self.robot} arrives; check that `{command}` runs")

    def _warn(self, what: str) -> None:
        if (now := time.monotonic()) - self._warned_at >= WARNING_INTERVAL_S:
            self._warned_at = now
            log.warning("%s", what)
