"""Read WiFi round-trip ranges (FTM) and RSSI from an ESP32 that runs Espressif's FTM example.

    python esp32.py /dev/ttyUSB0 Robot2=r2 Robot3=r3 | dgorl agent --robot r1 --team team.yaml --stdin

Flash https://github.com/espressif/esp-idf/tree/master/examples/wifi/ftm onto two boards per robot. On one board, start
an access point with the console command `ap Robot1 PASSWORD`; the example does not restart it after a power cycle.
Connect the other board to this driver. An ID is the SSID of a peer's access point, and is case-sensitive.

The driver measures the peers in turn. If a session fails or times out, it prints a warning and continues with the next
peer. The firmware scans again whenever the SSID changes, so expect a few seconds per range. FTM ranges can have a
constant offset of several meters. Measure it at a known distance, and remove it on the access point with
`ftm -R -o CENTIMETERS`.

The console output follows examples/wifi/ftm/main/ftm_main.c in github.com/espressif/esp-idf.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterator, Mapping
from itertools import cycle
from typing import TYPE_CHECKING

from feeder import Line, LineReader, make_parser, parse_arguments, range_line, read_serial, rssi_line, send, warn_once

if TYPE_CHECKING:
    from serial import Serial

FRAMES_PER_SESSION = 16
SESSION_TIMEOUT_S = 12.0
"""The seconds to wait for a ranging session: enough for a scan of all channels and the firmware's own timeout."""

ESCAPE_CODE = re.compile(r"\x1b\[[0-9;]*[A-Za-z]")
RSSI = re.compile(r"FTM session ends .*Avg RSSI: (-?\d+)")
DISTANCE = re.compile(r"Estimated Distance - (\d+\.\d+) meters")
FAILURE = re.compile(r"FTM procedure .*(failed|timed out)|No matching AP|Failed to (start FTM|perform scan)")


def measurements(port: Serial, peers: Mapping[str, str]) -> Iterator[Line]:
    """Yield ranges and RSSI from fine timing measurement (FTM) sessions with each peer in turn, forever."""
    reader = LineReader(port)
    for ssid in cycle(peers):
        quoted = ssid.replace("\\", "\\\\").replace('"', '\\"')
        command = f'ftm -I -c {FRAMES_PER_SESSION} -s "{quoted}"'
        port.write(f"{command}\n".encode())
        yield from read_session(reader, command, peers[ssid])


def read_session(reader: LineReader, command: str, peer: str) -> Iterator[Line]:
    """Yield the measurements of one session, until it succeeds, fails or times out.

    A result does not name its peer. The console runs one command at a time and echoes it first, so only the output
    after the echo belongs to this session. Earlier lines are left over from a session that failed or timed out.
    """
    deadline, is_echoed = time.monotonic() + SESSION_TIMEOUT_S, False
    while (line := reader.read(deadline)) is not None:
        if not is_echoed:
            is_echoed = ESCAPE_CODE.sub("", line).rstrip().endswith(command)
        elif match := RSSI.search(line):
            yield rssi_line(time.time(), peer, float(match[1]))
        elif match := DISTANCE.search(line):
            if float(match[1]) > 0:  # The firmware reports 0.00 when its estimate is negative.
                yield range_line(time.time(), peer, float(match[1]))
            return
        elif match := FAILURE.search(line):
            warn_once(f"A session with {peer} failed ({match[0]}). The driver keeps trying.")
            return
    warn_once(f"The board did not finish a session with {peer} in time. Check that it runs Espressif's FTM example.")


def main() -> None:
    options, peers = parse_arguments(make_parser(__doc__, "The serial port, such as /dev/ttyUSB0."))
    send(read_serial(options.source, lambda port: measurements(port, peers)), options.antenna, options.sender)


if __name__ == "__main__":
    main()
