"""Estimates for a whole team on one computer, from the lines of robots that are too small for an agent."""

from collections.abc import Iterable
from dataclasses import replace
from math import inf

import msgspec

from dgorl.configuration import Configuration
from dgorl.errors import MeasurementError
from dgorl.estimate import Estimate
from dgorl.io.size_limits import json_problem
from dgorl.live.agent.handling import Handling
from dgorl.live.agent.sensor_lines import Carried, Notice, check_time, read_line
from dgorl.live.clocks.arrival_clock import ArrivalClock
from dgorl.live.clocks.shifting import Shifter
from dgorl.localizer import Localizer, Team
from dgorl.measurements import LARGEST, Fix, FramePose, Measurement, Movement
from dgorl.permit.issuer import PermitIssuer, stop_for_carrying
from dgorl.permit.settings import PermitSettings
from dgorl.protocol.bundles.bundle import Moved
from dgorl.runtime.deferred import changed
from dgorl.sensing.held_fix import HeldFix


class _Times(msgspec.Struct):
    type: str = ""
    stamp: float | None = None
    end: float | None = None


class _Robot:
    """Takes one robot's measurements from its own clock to its localizer."""

    def __init__(self, localizer: Localizer) -> None:
        self.clock = ArrivalClock()
        self.handling = Handling(localizer.robot)
        self.issuer = PermitIssuer(localizer.robot, PermitSettings(localizer.team.configuration))
        self._localizer = localizer
        self._shifter = Shifter()
        self._epoch = 0

    def take(self, read: Measurement | Notice, offset: float) -> None:
        """Take the content of a line, whose times are ``offset`` seconds behind the hub's."""
        if isinstance(read, Moved):
            self.relocalize(read.stamp + offset)
        elif isinstance(read, Carried):
            self.handling.pick_up(read.stamp + offset)
        elif isinstance(read, HeldFix):
            fix = self._shifter.shift(read.fix, offset)
            self._localizer.add(fix)
            self.handling.repeater.hold(fix)
        elif isinstance(read, FramePose):
            raise MeasurementError("an `odometry_pose` line needs an agent; send `odometry` or `displacement` to a hub")
        else:
            self._add(self._shifter.shift(read, offset))

    def relocalize(self, stamp: float) -> None:
        """Restart the odometry at ``stamp`` seconds."""
        self._epoch += 1
        self.handling.put_down(stamp)

    def _add(self, measured: Measurement) -> None:
        if self.handling.voids(measured):
            return
        if isinstance(measured, Movement):
            step = replace(measured, epoch=self._epoch)
            self._localizer.add(step)
            if repeated := self.handling.repeater.follow(step):
                self._localizer.add(repeated)
        elif isinstance(measured, Fix) and measured.by_operator:
            self._localizer.add(self.handling.repeater.supersede(measured))
        else:
            self._localizer.add(measured)


class Hub:
    """Locates all ``robots`` from their input lines, which are those of an agent.

    Each robot may use its own clock, such as the seconds since it booted. The hub finds its offset and its rate from
    the times of arrival. A robot whose clock restarts is relocalized. Calls must not overlap.
    """

    def __init__(self, robots: Iterable[str], configuration: Configuration | None = None) -> None:
        team = Team(configuration)
        names = list(robots)
        self._configuration = team.configuration
        self._members = {*names, *team.configuration.beacons, *team.configuration.tags}
        self.localizers = {name: Localizer(name, team=team, robots=names) for name in names}
        """They share their measurements, so ``dgorl.record`` of any one records the team."""
        self._robots = {name: _Robot(localizer) for name, localizer in self.localizers.items()}
        self._updated_at = -inf

    def add_line(self, robot: str, line: bytes | str, now: float) -> None:
        """Take a robot's JSON line that has arrived at ``now`` seconds. Raises MeasurementError if it is unusable."""
        if robot not in self._robots:
            raise MeasurementError(f"{robot!r} is not in the team; its robots are {', '.join(self._robots)}")
        line = line.encode() if isinstance(line, str) else line
        sender = self._robots[robot]
        history = self._configuration.history
        kind, stamp = _find_kind_and_stamp(line)
        read = read_line(line, robot, self._members, stamp, history, configuration=self._configuration)
        restarts = sender.clock.restarts
        offset = sender.clock.follow(kind, stamp, now)
        if sender.clock.restarts > restarts:
            sender.relocalize(now)
        if not isinstance(read, Moved | Carried):  # However old these are, the pose is void.
            check_time(stamp, now - offset, history)
        for each in read if isinstance(read, tuple) else (read,):
            sender.take(each, offset)

    def estimates(self, now: float) -> dict[str, Estimate]:
        """Return each robot's estimate at ``now`` seconds. It is an update if one is due, or else a prediction."""
        is_update = not 0 <= now - self._updated_at < self._configuration.period - 1e-6
        if is_update:
            self._updated_at = now
        found = {name: each.update(now) if is_update else each.predict(now) for name, each in self.localizers.items()}
        return {name: self._complete(each, now, is_update=is_update) for name, each in found.items()}

    def _complete(self, estimate: Estimate, now: float, *, is_update: bool) -> Estimate:
        """Return an estimate with its permit, and with the faults of its robot's sensors, as an agent does."""
        name = estimate.robot
        handling = self._robots[name].handling
        estimate = self._robots[name].issuer.attach(estimate, now, is_update=is_update)
        if estimate.permit is not None and handling.is_carried:
            estimate = changed(estimate, permit=stop_for_carrying(estimate.permit, name))
        own = [*(fault for fault in self.localizers[name].sensor_faults() if fault.robot == name), *handling.notices()]
        return changed(estimate, faults=(*own, *estimate.faults)) if own else estimate


def _find_kind_and_stamp(line: bytes) -> tuple[str, float]:
    if problem := json_problem(line):
        raise MeasurementError(f"the line is not read: {problem}")
    try:
        times = msgspec.json.decode(line, type=_Times)
    except (msgspec.MsgspecError, UnicodeError) as error:
        raise MeasurementError(f"the line is not read: {error}; send one JSON object per line") from error
    stamp = times.stamp if times.end is None else times.end
    if stamp is None or not abs(stamp) <= LARGEST:
        raise MeasurementError("the line has no time; give `stamp` or `end` in seconds")
    return times.type, stamp
