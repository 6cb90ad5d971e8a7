"""Estimates for a whole team on one computer, from the lines of robots that are too small for an agent."""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from math import inf

import msgspec

from dgorl.configuration import Configuration
from dgorl.errors import MeasurementError
from dgorl.estimate import Estimate
from dgorl.io.size_limits import json_problem
from dgorl.live.agent.sensor_lines import Carried, read_line
from dgorl.localizer import Localizer, Team
from dgorl.measurements import LARGEST, Measurement, Movement, YawRate
from dgorl.permit.issuer import PermitIssuer, stop_for_carrying
from dgorl.permit.settings import PermitSettings
from dgorl.protocol.bundles.bundle import Moved
from dgorl.runtime.deferred import changed
from dgorl.sensing.screening import StreamScreen

LARGEST_DRIFT = 1e-3
"""The clock of a microcontroller is taken to be slow by at most this share."""
RESTART_S = 2.0
"""A clock has restarted if a line seems to be this much later or earlier than those before it."""


class _Times(msgspec.Struct):
    stamp: float | None = None
    end: float | None = None


@dataclass
class _Robot:
    """What the hub knows of one robot's clock and odometry."""

    offset: float = inf
    """The hub's time less the robot's, in seconds, from the line that has arrived the fastest."""
    heard_at: float = 0.0
    stamp: float = -inf
    """The newest time on the robot's clock."""
    epoch: int = 0
    is_carried: bool = False
    odometry_end: tuple[float, float] = (-inf, -inf)
    """On the robot's clock and on the hub's."""


class Hub:
    """Locates all ``robots`` from their input lines, which are those of an agent.

    Each robot may use its own clock, such as the seconds since it booted. The hub finds its offset from the times of
    arrival. A robot whose clock restarts is relocalized. Calls must not overlap.
    """

    def __init__(self, robots: Iterable[str], configuration: Configuration | None = None) -> None:
        team = Team(configuration)
        names = list(robots)
        self._configuration = team.configuration
        self._members = {*names, *team.configuration.beacons, *team.configuration.tags}
        self.localizers = {name: Localizer(name, team=team, robots=names) for name in names}
        """They share their measurements, so ``dgorl.record`` of any one records the team."""
        self._issuers = {name: PermitIssuer(name, PermitSettings(team.configuration)) for name in names}
        self._robots = {name: _Robot() for name in names}
        self._screen = StreamScreen(team.history.rejected)
        self._updated_at = -inf

    def add_line(self, robot: str, line: bytes, now: float) -> None:
        """Take a robot's JSON line that has arrived at ``now`` seconds. Raises MeasurementError if it is unusable."""
        if robot not in self._robots:
            raise MeasurementError(f"{robot!r} is not in the team; its robots are {', '.join(self._robots)}")
        stamp = _find_stamp(line)
        state = _follow_clock(self._robots[robot], stamp, now)
        configuration = self._configuration
        read = read_line(line, robot, self._members, now, configuration.history, -state.offset, configuration)
        for each in read if isinstance(read, tuple) else (read,):
            if isinstance(each, Moved):
                state.epoch += 1
                state.is_carried = False
            elif isinstance(each, Carried):
                state.is_carried = True
            elif isinstance(each, Measurement) and not self._is_usable(each, state):
                continue
            elif isinstance(each, Movement):
                self.localizers[robot].add(_continue_odometry(state, each))
            elif isinstance(each, Measurement):
                self.localizers[robot].add(each)
            else:
                raise MeasurementError("a hub takes measurements, `carried` and `moved`; this line needs an agent")
        self._robots[robot] = state

    def estimates(self, now: float) -> dict[str, Estimate]:
        """Return each robot's estimate at ``now`` seconds. It is an update if one is due, or else a prediction."""
        is_update = not 0 <= now - self._updated_at < self._configuration.period - 1e-6
        if is_update:
            self._updated_at = now
        found = {name: each.update(now) if is_update else each.predict(now) for name, each in self.localizers.items()}
        return {name: self._attach_permit(each, now, is_update=is_update) for name, each in found.items()}

    def _is_usable(self, measured: Measurement, state: _Robot) -> bool:
        """Return whether a measurement passes the checks of an agent."""
        if state.is_carried and isinstance(measured, Movement | YawRate):
            return False
        return self._screen.accept(measured)

    def _attach_permit(self, estimate: Estimate, now: float, *, is_update: bool) -> Estimate:
        estimate = self._issuers[estimate.robot].attach(estimate, now, is_update=is_update)
        if estimate.permit is None or not self._robots[estimate.robot].is_carried:
            return estimate
        return changed(estimate, permit=stop_for_carrying(estimate.permit, estimate.robot))


def _find_stamp(line: bytes) -> float:
    if problem := json_problem(line):
        raise MeasurementError(f"the line is not read: {problem}")
    try:
        times = msgspec.json.decode(line, type=_Times)
    except (msgspec.MsgspecError, UnicodeError) as error:
        raise MeasurementError(f"the line is not read: {error}; send one JSON object per line") from error
    stamp = times.stamp if times.end is None else times.end
    if stamp is None or not abs(stamp) <= LARGEST:
        raise MeasurementError("the line has no time; give `stamp` or `end` in seconds")
    return stamp


def _follow_clock(state: _Robot, stamp: float, now: float) -> _Robot:
    """Return a robot's state after a line. A delay only ever makes a line later, so the least offset is the best."""
    offset = now - stamp
    is_set_back = offset > state.offset + RESTART_S and stamp < state.stamp - RESTART_S
    has_rebooted_unheard = offset > state.offset + RESTART_S and stamp < now - state.heard_at
    if is_set_back or has_rebooted_unheard:
        return _Robot(offset, now, stamp, state.epoch + 1)
    offset = min(offset, state.offset + LARGEST_DRIFT * max(now - state.heard_at, 0.0))
    return replace(state, offset=offset, heard_at=now, stamp=max(stamp, state.stamp))


def _continue_odometry(state: _Robot, step: Movement) -> Movement:
    """Let a step begin where the last one has ended, although the offset has changed in between."""
    own_end, end = state.odometry_end
    is_next = abs(step.start - state.offset - own_end) < 1e-4 and end < step.end
    if step.end - state.offset > own_end:
        state.odometry_end = step.end - state.offset, step.end
    return replace(step, start=end if is_next else step.start, epoch=state.epoch)
