"""Read UWB ranges and RSSI from a Nooploop LinkTrack module, and bearings too from a LinkTrack AOA.

    python linktrack.py /dev/ttyUSB0 N1=r2 N2=r3 | dgorl agent --robot r1 --team team.yaml --stdin

In NAssistant, set the modules to DR_MODE and to the protocol Node_Frame2 or Node_Frame3. Every node then measures to
every other node. Module numbers are unique only within a role, so an ID is the role and the number: N1 is node 1,
A0 is anchor 0 and T2 is tag 2. A number alone means a node. Pass --baud if you changed the rate from 921600.

A LinkTrack AOA sends the protocol AOA_Node_Frame0. Connect the module that measures the angle, and mount it so that an
angle of zero is straight ahead, or set `bearings.offset`. If it reports a tag behind it as if in front, set
`bearings.mirrored`.

The frame layouts follow nlink_linktrack_nodeframe2.c, nodeframe3.c and aoa_nodeframe0.c in
github.com/nooploop-dev/nlink_unpack.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterator, Mapping
from math import radians
from typing import TYPE_CHECKING

from feeder import (
    Line,
    add_angle_options,
    bearing_line,
    find_peer,
    make_parser,
    parse_arguments,
    range_line,
    read_serial,
    rssi_line,
    send,
    warn_once,
)

if TYPE_CHECKING:
    from serial import Serial

LAYOUTS = {0x04: (119, 13), 0x05: (21, 7), 0x07: (21, 11)}
"""For each frame type, the size of the header and of one module's record. The header's last byte counts the records."""
AOA_FRAME, SILENCE_S = 0x07, 5.0
ROLES = {0: "N", 1: "A", 2: "T"}


def normalize_id(text: str) -> str:
    """Convert an ID such as ``a0`` or ``3`` to ``A0`` or ``N3``."""
    if not (match := re.fullmatch(r"([NAT]?)(\d+)", text.upper())):
        raise ValueError(text)
    return f"{match[1] or 'N'}{int(match[2])}"


def read_frames(port: Serial) -> Iterator[bytes]:
    """Yield the frames whose length and checksum are valid, forever, and skip all other bytes."""
    buffer, valid_at = b"", time.monotonic()
    while True:
        if time.monotonic() - valid_at >= SILENCE_S:
            warn_once("No known frame arrives. Check --baud, and the protocol that --help names.")
        buffer += port.read(max(1, port.in_waiting))
        while len(buffer := buffer[buffer.find(b"\x55") :] if b"\x55" in buffer else b"") >= 4:
            length = int.from_bytes(buffer[2:4], "little")
            header_size, record_size = LAYOUTS.get(buffer[1], (0, 0))
            if header_size and len(buffer) < header_size:
                break
            if not header_size or length != header_size + buffer[header_size - 1] * record_size + 1:
                buffer = buffer[1:]
            elif len(buffer) < length:
                break
            elif sum(buffer[: length - 1]) % 256 == buffer[length - 1]:
                yield buffer[:length]
                buffer, valid_at = buffer[length:], time.monotonic()
            else:
                buffer = buffer[1:]


def measurements(port: Serial, peers: Mapping[str, str], *, is_clockwise: bool = False) -> Iterator[Line]:
    """Yield the range, any bearing and the RSSI of each listed peer, forever.

    A record holds the role, the number, the range in millimeters (24 bits), and the first-path and total received
    power in units of -0.5 dBm. In an AOA frame, the angle in hundredths of a degree (16 bits) precedes the powers.
    """
    for frame in read_frames(port):
        stamp, (header_size, record_size) = time.time(), LAYOUTS[frame[1]]
        for offset in range(header_size, len(frame) - 1, record_size):
            record = frame[offset : offset + record_size]
            millimeters = int.from_bytes(record[2:5], "little", signed=True)
            if record[0] in ROLES and millimeters > 0 and (peer := find_peer(peers, f"{ROLES[record[0]]}{record[1]}")):
                yield range_line(stamp, peer, millimeters / 1000)
                if is_aoa := frame[1] == AOA_FRAME:
                    angle = radians(int.from_bytes(record[5:7], "little", signed=True) / 100)
                    yield bearing_line(stamp, peer, -angle if is_clockwise else angle)
                yield rssi_line(stamp, peer, -record[8 if is_aoa else 6] / 2)


def main() -> None:
    parser = make_parser(__doc__, "The serial port, such as /dev/ttyUSB0.")
    parser.add_argument("--baud", type=int, default=921600, help="The baud rate set in NAssistant (default: 921600).")
    add_angle_options(parser)
    options, peers = parse_arguments(parser, normalize_id)
    lines = read_serial(
        options.source, lambda port: measurements(port, peers, is_clockwise=options.clockwise), options.baud
    )
    send(lines, options.antenna, options.sender)


if __name__ == "__main__":
    main()
