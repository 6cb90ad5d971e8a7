"""Helpers that the radio drivers share: argument parsing, serial input and the agent's JSON lines.

Each driver writes measurements to stdout. Several programs can feed one agent:

    { python wheels.py & python wifi.py wlan1 02:00:00:00:02:00=r2; } | dgorl agent --robot r1 ... --stdin
"""

from __future__ import annotations

import argparse
import json
import os
import sys
import termios
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cache
from math import remainder, tau
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from serial import Serial

Line = dict[str, object]

PEER_HELP = "A peer's radio ID and its name in the team file. Write ID=ROBOT:ANTENNA if the peer has several antennas."
READ_TIMEOUT_S = 0.05
"""A read from a serial port returns after this time, so that a silent device cannot block a driver."""
REOPEN_PERIOD_S = 0.5


def make_parser(description: str | None, source_help: str) -> argparse.ArgumentParser:
    """Return a parser for the arguments that every driver takes: the device and the peers."""
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("source", help=source_help)
    parser.add_argument("peers", nargs="+", metavar="ID=ROBOT", help=PEER_HELP)
    parser.add_argument("--antenna", help="The name of this radio's antenna, if the robot has several.")
    text = "The name of this radio's tag or anchor, if the lines go to a gateway (dgorl agent --robot world)."
    parser.add_argument("--from", dest="sender", metavar="NAME", help=text)
    return parser


def add_angle_options(parser: argparse.ArgumentParser) -> None:
    """Add the option of every driver that reads angles."""
    text = "The radio's angles are positive to the right. Check this: a peer on the left must get a positive bearing."
    parser.add_argument("--clockwise", action="store_true", help=text)


def parse_arguments(
    parser: argparse.ArgumentParser, normalize: Callable[[str], str] = str
) -> tuple[argparse.Namespace, dict[str, str]]:
    """Return the options and a mapping from radio ID to robot name.

    ``normalize`` converts an ID to the form that the device reports. It raises ValueError for an invalid ID.
    """
    options, peers = parser.parse_args(), {}
    for argument in options.peers:
        radio_id, _, robot = argument.rpartition("=")
        if not radio_id or not robot:
            parser.error(f"{argument!r} is not a peer. Write each peer as ID=ROBOT.")
        try:
            radio_id = normalize(radio_id)
        except ValueError:
            parser.error(f"{radio_id!r} is not a valid ID for this radio. See --help.")
        if radio_id in peers:
            parser.error(f"The ID {radio_id!r} is given twice.")
        peers[radio_id] = robot
    return options, peers


@cache
def warn_once(text: str) -> None:
    """Print a warning to stderr, unless the same warning has already been printed."""
    print(text, file=sys.stderr, flush=True)


def find_peer(peers: Mapping[str, str], radio_id: str) -> str | None:
    """Return the robot that carries a radio. For an unlisted radio, warn once and return None."""
    if radio_id not in peers:
        warn_once(f"Ignoring the unlisted radio {radio_id}. To use it, add the argument {radio_id}=ROBOT.")
    return peers.get(radio_id)


def open_serial(path: str, baud: int = 115200) -> Serial:
    """Open a serial port for this process alone. Raises OSError if the device is missing or busy."""
    try:
        import serial
    except ImportError:
        sys.exit('This driver needs pyserial. Run `pip install ".[radios]"` in the source folder.')
    if path == "-" or Path(path).is_file():
        sys.exit(f"{path} is not a serial port. A driver reads a live device, such as /dev/ttyUSB0.")
    return serial.Serial(path, baud, timeout=READ_TIMEOUT_S, exclusive=True)


def read_serial(path: str, read: Callable[[Serial], Iterable[Line]], baud: int = 115200) -> Iterator[Line]:
    """Yield what ``read`` finds on a serial port. If the device disappears, wait for it and call ``read`` again.

    Exits with an explanation if the port cannot be opened the first time, because its path may be wrong.
    """
    try:
        port = open_serial(path, baud)
    except OSError as error:
        sys.exit(f"Cannot open {path}: {error}. Check the cable, and that your user is in the group dialout.")
    while True:
        try:
            with port:
                yield from read(port)
            return
        except (OSError, termios.error) as error:
            advice = "A path under /dev/serial/by-id stays the same when it does."
            print(f"Lost {path} ({error}). Waiting for the device to return. {advice}", file=sys.stderr, flush=True)
        port = reopen_serial(path, baud)
        print(f"{path} is open again.", file=sys.stderr, flush=True)


def reopen_serial(path: str, baud: int) -> Serial:
    """Wait until a serial port can be opened, and return it."""
    while True:
        time.sleep(REOPEN_PERIOD_S)
        with suppress(OSError, termios.error):
            return open_serial(path, baud)


class LineReader:
    """Reads complete text lines from a serial port, even if a line arrives in several pieces.

    With ``ends_at_return``, a carriage return also ends a line, so that CR LF gives an additional empty line.
    """

    def __init__(self, port: Serial, *, ends_at_return: bool = False) -> None:
        self._port, self._buffer, self._ends_at_return = port, b"", ends_at_return

    def read(self, deadline: float) -> str | None:
        """Return the next line, or None if it is not complete by ``deadline`` (on the monotonic clock)."""
        while b"\n" not in self._buffer:
            if time.monotonic() >= deadline:
                return None
            received = self._port.read(max(1, self._port.in_waiting))
            self._buffer += received.replace(b"\r", b"\n") if self._ends_at_return else received
        line, _, self._buffer = self._buffer.partition(b"\n")
        return line.decode("utf-8", "replace").strip()


def range_line(stamp: float, peer: str, meters: float) -> Line:
    """Return a range measurement. The agent takes its standard deviation from the team file.

    ``peer`` is a name, or a name and an antenna as in ``r2:front``.
    """
    robot, _, antenna = peer.partition(":")
    return {"type": "range", "stamp": stamp, "peer": robot, "range": meters} | (
        {"to_antenna": antenna} if antenna else {}
    )


def bearing_line(stamp: float, peer: str, radians: float) -> Line:
    """Return a bearing, counterclockwise from straight ahead. Give it the timestamp of the range that came with it."""
    return {"type": "bearing", "stamp": stamp, "peer": peer.partition(":")[0], "bearing": remainder(radians, tau)}


def rssi_line(stamp: float, peer: str, dbm: float) -> Line:
    """Return an RSSI measurement of a packet that ``peer`` transmitted."""
    return {"type": "rssi", "stamp": stamp, "transmitter": peer.partition(":")[0], "dbm": dbm}


def send(lines: Iterable[Line], antenna: str | None = None, sender: str | None = None) -> None:
    """Write each line with one system call, so that programs that share a pipe do not mix their lines.

    Ranges name ``antenna`` as their own, and all lines name ``sender`` for a gateway. Exits with an explanation if the
    device fails or the agent has stopped.
    """
    try:
        for line in lines:
            own = {"from_antenna": antenna} if antenna and line["type"] == "range" else {}
            own |= {"from": sender} if sender else {}
            os.write(1, json.dumps(line | own).encode() + b"\n")
    except BrokenPipeError:
        sys.exit("The program that reads these measurements has stopped.")
    except OSError as error:
        sys.exit(f"Reading from the device failed: {error}")
