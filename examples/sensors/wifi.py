"""Read the RSSI of WiFi peers in an ad hoc or mesh network, using `iw dev INTERFACE station dump`.

    python wifi.py wlan1 02:00:00:00:02:00=r2 02:00:00:00:03:00=r3 | dgorl agent --robot r1 --team team.yaml --stdin

An ID is the MAC address of a peer's adapter. Linux must report RSSI per station. The Raspberry Pi's built-in WiFi
does not do so in ad hoc mode; use a USB adapter with the Linux driver ath9k_htc or rt2800usb.

The format follows `print_sta_handler` in station.c of iw. The field `signal` is the RSSI of the latest packet.
"""

import re
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping

from feeder import Line, find_peer, make_parser, parse_arguments, rssi_line, send, warn_once

POLL_PERIOD_S = 0.2


def parse_stations(dump: str) -> Iterator[tuple[str, dict[str, str]]]:
    """Yield the MAC address and the fields of each station."""
    for block in re.split(r"^Station ", dump, flags=re.MULTILINE)[1:]:
        first, *rest = block.splitlines()
        fields = (line.partition(":") for line in rest)
        yield first.split()[0].lower(), {name.strip(): value.strip() for name, _, value in fields}


def measurements(interface: str, peers: Mapping[str, str]) -> Iterator[Line]:
    """Yield a peer's RSSI whenever a new packet has arrived from it, forever."""
    packet_counts: dict[str, str] = {}
    while True:
        result = subprocess.run(["iw", "dev", interface, "station", "dump"], capture_output=True, text=True)
        if result.returncode:
            sys.exit(f"iw cannot read {interface}: {result.stderr.strip()}. `iw dev` lists the interfaces.")
        stations = {mac: fields for mac, fields in parse_stations(result.stdout) if "signal" in fields}
        if not stations:
            warn_once(f"{interface} reports no RSSI. Either no peer is in range, or Linux has no per-peer RSSI for it.")
        for mac, fields in stations.items():
            count = fields.get("rx packets", "")
            if (peer := find_peer(peers, mac)) and packet_counts.get(mac) != count:
                packet_counts[mac] = count
                yield rssi_line(time.time(), peer, float(fields["signal"].split()[0]))
        time.sleep(POLL_PERIOD_S)


def main() -> None:
    options, peers = parse_arguments(make_parser(__doc__, "The WiFi interface, such as wlan1."), str.lower)
    send(measurements(options.source, peers), options.antenna, options.sender)


if __name__ == "__main__":
    main()
