"""Read odometry, height and UWB ranges from a Bitcraze Crazyflie through cflib.

    python crazyflie.py radio://0/80/2M/E7E7E7E7E7 ranging.distance0=anchor0 | dgorl agent --robot r1 ... --stdin

Run `pip install ".[crazyflie]"` in the source folder, and close cfclient, which would occupy the radio.

An ID is the name of a log variable that holds a range. With the standard firmware and a Loco deck in TWR mode,
`ranging.distance0` is the range to Loco anchor 0, not to another drone. Name the beacon or the ground robot that
carries this anchor. That mode serves one drone at a time. Ranges between drones need custom firmware; give its
variables, and their unit with --unit.

The odometry comes from the drone's own filter, which also uses the anchors' ranges. It is then not independent of them,
and DGORL's covariances will be too small. If the anchors move, the firmware must not use them for its state estimate.

The variables follow lpsTwrTag.c in github.com/bitcraze/crazyflie-firmware. The driver does not read cfclient's CSV
logs, because cfclient buffers them for many seconds.
"""

import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from math import cos, inf, pi, radians, remainder, sin

from cflib import crtp
from cflib.crazyflie import Crazyflie
from cflib.crazyflie.log import LogConfig
from cflib.crazyflie.syncCrazyflie import SyncCrazyflie
from cflib.crazyflie.syncLogger import SyncLogger
from feeder import Line, make_parser, parse_arguments, range_line, send

STATE = ("stateEstimate.x", "stateEstimate.y", "stateEstimate.z", "stateEstimate.yaw")
PERIOD_MS = 50
VARIABLES_PER_BLOCK = LogConfig.MAX_LEN // 4
METERS_PER_UNIT = {"m": 1.0, "cm": 0.01, "mm": 0.001}
CLOCK_WRAP_MS = 2**24
"""A log packet has 24 bits for its timestamp, which wraps after 4.7 hours."""
CLOCK_DRIFT = 1e-4
"""The drone's clock may be slower than the computer's by this fraction."""
RESTART_S, CLOCK_STEP_S = 1.0, 0.05
"""Larger jumps of the drone's clock and of the computer's clock are no jitter."""

Sample = tuple[int, dict[str, float], LogConfig]
"""A Crazyflie log sample: the milliseconds since the drone started, the values of one log block, and that block."""


class DroneClock:
    """Converts the drone's timestamps to a steady clock of the computer."""

    def __init__(self) -> None:
        self.has_restarted = False
        """Whether the latest timestamp does not continue the one before it."""
        self._uptime_ms = 0
        self._stamp = inf

    def convert(self, uptime_ms: int, arrival: float) -> float:
        """Return the time of a sample in seconds, given the time of its arrival."""
        elapsed = remainder(uptime_ms - self._uptime_ms, CLOCK_WRAP_MS) / 1000
        expected = self._stamp + elapsed * (1 + CLOCK_DRIFT)
        self.has_restarted = elapsed < -RESTART_S or expected > arrival + RESTART_S
        # No sample arrives before it is taken, so those with the shortest delay set the clock.
        self._stamp = arrival if self.has_restarted else min(expected, arrival)
        self._uptime_ms = uptime_ms
        return self._stamp


def in_unix_time(lines: Iterable[Line]) -> Iterator[Line]:
    """Move timestamps from the monotonic clock to the computer's clock, which NTP may set at any time."""
    offset = inf
    for line in lines:
        # Reading two clocks jitters, and consecutive odometry steps must share their timestamps exactly.
        if abs((latest := time.time() - time.monotonic()) - offset) > CLOCK_STEP_S:
            offset = latest
        yield line | {key: t + offset for key in ("stamp", "start", "end") if isinstance(t := line.get(key), float)}


def log_blocks(range_variables: list[str]) -> list[LogConfig]:
    """Return log blocks for the state and the ranges. Each block must fit into one radio packet."""
    starts = range(0, len(range_variables), VARIABLES_PER_BLOCK)
    blocks = []
    for variables in (STATE, *(range_variables[start : start + VARIABLES_PER_BLOCK] for start in starts)):
        blocks.append(LogConfig(f"dgorl{len(blocks)}", PERIOD_MS))
        for variable in variables:
            blocks[-1].add_variable(variable, "float")
    return blocks


def measurements(
    samples: Iterable[Sample], peers: Mapping[str, str], scale: float = 1.0, clock: Callable[[], float] = time.monotonic
) -> Iterator[Line]:
    """Convert log samples to measurements on a ``clock`` that is never set. ``scale`` converts ranges to meters."""
    previous, previous_stamp = dict[str, float](), -inf
    drone_clock = DroneClock()
    for uptime_ms, values, _ in samples:
        stamp = drone_clock.convert(uptime_ms, clock())
        if drone_clock.has_restarted:
            previous.clear()
        for variable, value in values.items():
            # The firmware repeats the latest range until it measures a new one.
            if variable in peers and value > 0 and value != previous.get(variable):
                yield range_line(stamp, peers[variable], value * scale)
        if STATE[0] in values:
            if stamp <= previous_stamp:
                continue
            if STATE[0] in previous:
                yield {"type": "displacement", "start": previous_stamp, "end": stamp, **body_step(previous, values)}
            yield {"type": "height", "stamp": stamp, "z": values["stateEstimate.z"]}
            previous_stamp = stamp
        previous |= values


def body_step(before: Mapping[str, float], after: Mapping[str, float]) -> dict[str, float]:
    """Return the motion between two states in the body frame of the first. The firmware reports yaw in degrees."""
    x, y, _, turn = (after[name] - before[name] for name in STATE)
    yaw = radians(before["stateEstimate.yaw"])
    dtheta = remainder(radians(turn), 2 * pi)
    return {"dx": cos(yaw) * x + sin(yaw) * y, "dy": cos(yaw) * y - sin(yaw) * x, "dtheta": dtheta}


def main() -> None:
    parser = make_parser(__doc__, "The Crazyflie's URI, such as radio://0/80/2M/E7E7E7E7E7.")
    parser.add_argument("--unit", choices=METERS_PER_UNIT, default="m", help="The unit of the ranges (default: m).")
    options, peers = parse_arguments(parser)
    crtp.init_drivers()
    try:
        with SyncCrazyflie(options.source, Crazyflie()) as drone, SyncLogger(drone, log_blocks(list(peers))) as samples:
            lines = measurements(samples, peers, METERS_PER_UNIT[options.unit])
            send(in_unix_time(lines), options.antenna, options.sender)
    except KeyError as error:
        sys.exit(f"The firmware lacks a log variable ({error.args[0]}). cfclient's Log TOC tab lists the variables.")
    sys.exit("The connection to the Crazyflie was lost.")


if __name__ == "__main__":
    main()
