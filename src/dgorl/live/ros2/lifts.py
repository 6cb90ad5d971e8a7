"""Tells a robot's agent and its outputs when the robot is picked up and put down."""

import logging
import threading
from collections.abc import Callable, Iterable

from dgorl.live.agent.sensor_lines import Carried, line_of
from dgorl.live.ros2.settings import BridgeSettings
from dgorl.logs.bags.lift_messages import Flag, FlightCheck
from dgorl.protocol.bundles.bundle import Moved
from dgorl.sensing.lifts import Change, LiftCause, LiftState, Sway

_EXPLANATIONS = {
    (LiftCause.OPERATOR, True): "the service `carried` was called, so the odometry is ignored until `moved` is called",
    (LiftCause.OPERATOR, False): "the service `moved` was called, so the robot is relocalized",
    (LiftCause.FLAG, True): "the base reports a lift, so the odometry is ignored until the robot is put down",
    (LiftCause.FLAG, False): "the base reports that the lift has ended, so the robot is relocalized",
    (LiftCause.IMU, True): (
        "the IMU shows a lift, so the odometry is ignored until the robot is put down; "
        "if nobody has lifted it, check the IMU's `unit` and `up` in the topic map, or set `detect_lifts: false`"
    ),
    (LiftCause.IMU, False): "the lift that the IMU showed has ended, so the robot is relocalized",
}

log = logging.getLogger("dgorl.ros2")


class LiveLifts:
    """The lifts of the node's robot. Any thread may call its methods.

    They are dated by the node's clock, because the agent would refuse the end of a lift from a driver's wrong clock.
    """

    def __init__(self, settings: BridgeSettings, send_line: Callable[[bytes], None]) -> None:
        self.listeners: list[Callable[[Change], None]] = []
        self.flight = FlightCheck()
        self._now = settings.now
        self._send_line = send_line
        self._detects_lifts = settings.detects_lifts
        self._has_explained = False
        self._state = LiftState()
        self._lock = threading.Lock()

    def report(self, *, is_carried: bool) -> None:
        """Take the call of the service ``carried``, or else of ``moved``."""
        with self._lock:
            self._announce(self._state.report(self._now(), is_carried=is_carried))

    def set_flag(self, flag: Flag) -> None:
        """Take a message of the base."""
        with self._lock:
            changes = self._state.set_flag(self._now(), flag.part, is_raised=flag.is_raised, is_change=flag.is_change)
            self._announce(changes)

    def add_sway(self, sway: Sway) -> None:
        """Take what the IMU has shown. Call this with ``Sway.NONE`` too, so that a lift ends if the IMU is silent."""
        if not self._detects_lifts:
            return
        with self._lock:
            if self.flight.is_drone and not self._has_explained:
                log.info("the IMU shows no lifts, because the robot's height shows that it flies")
                self._has_explained = True
            self._announce(self._state.add_sway(self._now(), Sway.NONE if self.flight.is_drone else sway))

    def _announce(self, changes: Iterable[Change]) -> None:
        for change in changes:
            level = logging.INFO if change.cause is LiftCause.OPERATOR else logging.WARNING
            log.log(level, _EXPLANATIONS[change.cause, change.is_carried])
            for listener in self.listeners:
                listener(change)
            self._send_line(line_of(Carried(change.stamp) if change.is_carried else Moved(change.stamp)))
