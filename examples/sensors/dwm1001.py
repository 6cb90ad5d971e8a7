"""Read UWB ranges from a Decawave (Qorvo) DWM1001 that runs the factory firmware, PANS.

    python dwm1001.py /dev/ttyACM0 1151=r2 0ca8=r3 | dgorl agent --robot r1 --team team.yaml --stdin

With this firmware, a tag measures ranges to up to four anchors. Connect the driver to a tag, and mount an anchor on
each peer. A robot that both measures and is measured carries one of each. An ID is the last four hexadecimal digits of
an anchor's address. The robot's own anchor can be one of the four, so only a team of up to four measures every pair.
The tags of a network share 150 measurements per second, and each makes at most 10.

The shell command `lec` toggles the module's output, and the module remembers that state. The driver therefore sends
`lec` only while no ranges arrive, so you can restart the driver or reset the module at any time. --tlv uses the binary
interface instead, which reports millimeters.

The formats follow the DWM1001 Firmware API Guide. The shell command `lec` prints `DIST,N`, followed by
`AN0,ID,x,y,z,meters` for each anchor. The binary request `dwm_loc_get` (--tlv) returns type-length-value records.
"""

from __future__ import annotations

import re
import struct
import time
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING

from feeder import Line, LineReader, find_peer, make_parser, parse_arguments, range_line, read_serial, send, warn_once

if TYPE_CHECKING:
    from serial import Serial

SILENCE_S = 3.0
"""After this many seconds without a range, the module's output is assumed to be switched off."""
SHELL_START_S = 1.0
POLL_PERIOD_S = 0.1
"""The seconds between requests for ranges. The firmware measures at most ten times per second."""

SHELL_ANCHOR = re.compile(r"AN\d+,([0-9A-Fa-f]{4})(?:,[^,]*){3},(\d+\.\d+)")
LOCATION_REQUEST = b"\x0c\x00"
STATUS, RANGES_OF_ANCHOR, RANGES_OF_TAG = 0x40, 0x48, 0x49
TLV_ANCHOR = struct.Struct("<HI14x")
"""One anchor's record: its address, the range in millimeters, and then its quality and position, which are unused."""


def shell_measurements(port: Serial, peers: Mapping[str, str]) -> Iterator[Line]:
    """Yield ranges from the shell, forever.

    `lec` toggles the output, and the module keeps that state when the driver restarts. The driver therefore sends
    the command only while no ranges arrive. This also recovers from a reset of the module.
    """
    reader = LineReader(port)
    while True:
        yield from read_until_silent(reader, peers, SHELL_START_S)
        port.write(b"\r\r")  # Two carriage returns within a second start the shell.
        yield from read_until_silent(reader, peers, SHELL_START_S)
        port.write(b"lec\r")
        yield from read_until_silent(reader, peers, SILENCE_S)
        warn_once("The module reports no ranges. Check that it is a tag and that an anchor is in range.")


def read_until_silent(reader: LineReader, peers: Mapping[str, str], wait_s: float) -> Iterator[Line]:
    """Wait up to ``wait_s`` for ranges, and yield them until they stop."""
    deadline = time.monotonic() + wait_s
    while (line := reader.read(deadline)) is not None:
        if "DIST," in line:
            stamp, deadline = time.time(), time.monotonic() + SILENCE_S
            for address, meters in SHELL_ANCHOR.findall(line):
                if peer := find_peer(peers, address.lower()):
                    yield range_line(stamp, peer, float(meters))


def tlv_measurements(port: Serial, peers: Mapping[str, str]) -> Iterator[Line]:
    """Poll the binary interface for ranges, forever."""
    previous = b""
    while True:
        port.reset_input_buffer()
        port.write(LOCATION_REQUEST)
        records = read_response(port)
        if STATUS not in records:  # An earlier program may have left the module in its shell.
            warn_once("The module does not answer binary requests. Trying to leave its shell.")
            port.write(b"\rquit\r")
            time.sleep(SHELL_START_S)
        anchors = records.get(RANGES_OF_TAG, b"")[1:]
        # The module repeats its latest result until it has a new one.
        if anchors != previous and len(anchors) % TLV_ANCHOR.size == 0:
            for address, millimeters in TLV_ANCHOR.iter_unpack(anchors):
                if peer := find_peer(peers, f"{address:04x}"):
                    yield range_line(time.time(), peer, millimeters / 1000)
        previous = anchors or previous
        time.sleep(POLL_PERIOD_S)


def read_response(port: Serial) -> dict[int, bytes]:
    """Return the records of one response by type. A response starts with a status and ends with the ranges."""
    records: dict[int, bytes] = {}
    while len(header := port.read(2)) == 2 and (records or header == bytes([STATUS, 1])):
        kind, length = header
        if len(value := port.read(length)) < length:
            break
        records[kind] = value
        if kind in (RANGES_OF_ANCHOR, RANGES_OF_TAG) or records[STATUS] != b"\x00":
            break
    return records


def main() -> None:
    parser = make_parser(__doc__, "The serial port, such as /dev/ttyACM0.")
    parser.add_argument("--tlv", action="store_true", help="Use the binary interface instead of the shell.")
    options, peers = parse_arguments(parser, lambda address: f"{int(address, 16) & 0xFFFF:04x}")
    read = tlv_measurements if options.tlv else shell_measurements
    send(read_serial(options.source, lambda port: read(port, peers)), options.antenna, options.sender)


if __name__ == "__main__":
    main()
