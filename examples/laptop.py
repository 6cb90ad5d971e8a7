"""One laptop serves a team of microcontroller robots, which send their measurements by UDP and get their commands.

    python examples/laptop.py --host 192.168.4.2

A datagram is the robot's name and then one input line of an agent per line, with times on the robot's own clock:

    r2
    {"type":"odometry","start":7.1,"end":7.2,"v":0.3,"omega":0.0}
    {"type":"range","stamp":7.2,"peer":"r1","range":2.4}

Ten times a second, each robot gets {"v":...,"omega":...} from triangle.py, or with --estimates its estimate, which is
shortened to fit into one datagram.
The last command is a stop. A robot must also stop when its last command is 0.5 s old.

Without --host, this program listens on loopback. It signs and encrypts nothing, so anybody who reaches its address can
pose as a robot. Use a network that only the team can join.
"""

import argparse
import json
import select
import signal
import socket
import sys
import time
from collections.abc import Collection
from contextlib import suppress
from typing import Any

from triangle import LEADER, SLOTS, Triangle

from dgorl import Configuration, Estimate, Hub, MeasurementError

CYCLE_S = 0.1
DATAGRAM_BYTES = 1472
"""A longer datagram is split into fragments, which an ESP8266 never sees."""
PEER_DETAILS = "hypotheses", "reason", "resolve_by", "tangent_covariance", "range_bounds"
DETAILS = "calibration", "formation", "world_position", "faults", "walls", "fresh", "bodies", "rejected", "team_pose"
"""An estimate loses the details of its peers, and then these keys in their order until it fits."""


def rounded(value: Any) -> Any:
    """Return JSON data whose numbers have three decimals, or four digits if they are below 1."""
    if isinstance(value, dict):
        return {key: rounded(each) for key, each in value.items()}
    if isinstance(value, list):
        return [rounded(each) for each in value]
    if isinstance(value, float):
        return round(value, 3) if abs(value) >= 1 else float(f"{value:.4g}")
    return value


def encode(estimate: Estimate) -> bytes:
    """Return as much of an estimate as fits into one datagram. ``dgorl.read_estimate`` reads it."""
    kept = rounded(estimate.to_dict())
    for name, peer in kept["peers"].items():
        kept["peers"][name] = {key: value for key, value in peer.items() if key not in PEER_DETAILS}
    for key in DETAILS:
        del kept[key]
        answer = json.dumps(kept, separators=(",", ":")).encode()
        if len(answer) <= DATAGRAM_BYTES:
            break
    return answer


def serve(link: socket.socket, addresses: dict[str, tuple[str, int]], *, sends_estimates: bool) -> None:
    """Answer the robots until the program is interrupted, and note their addresses."""
    controllers = {name: Triangle() for name in (LEADER, *SLOTS)}
    hub = Hub(controllers, Configuration(odometry={"default": "differential"}))
    while True:
        due = time.monotonic() + CYCLE_S
        while (left := due - time.monotonic()) > 0 and select.select([link], [], [], left)[0]:
            datagram, address = link.recvfrom(65535)
            first, _, lines = datagram.partition(b"\n")
            name = first.decode(errors="replace").strip()
            for line in lines.splitlines():
                try:
                    hub.add_line(name, line, time.monotonic())
                    addresses[name] = address
                except MeasurementError as error:
                    print(f"{address[0]}: {error}", file=sys.stderr)
        for name, estimate in hub.estimates(time.monotonic()).items():
            v, omega = controllers[name](estimate)
            command = json.dumps({"v": round(v, 3), "omega": round(omega, 3)}).encode()
            try:
                if name in addresses:
                    link.sendto(encode(estimate) if sends_estimates else command, addresses[name])
            except OSError as error:  # One robot that is out of reach must not stop the others.
                print(f"{name}: {error}", file=sys.stderr)


def stop(link: socket.socket, addresses: Collection[tuple[str, int]]) -> None:
    """Send every robot a stop, several times, because a datagram can be lost."""
    for _ in range(5):
        for address in addresses:
            with suppress(OSError):
                link.sendto(b'{"v": 0.0, "omega": 0.0}', address)
        time.sleep(CYCLE_S / 5)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--host", default="127.0.0.1", help="This laptop's address in the robots' network.")
    parser.add_argument("--port", type=int, default=7460, help="The UDP port.")
    parser.add_argument("--estimates", action="store_true", help="Return estimates instead of commands.")
    arguments = parser.parse_args()
    for number in (signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT, signal.SIGTSTP):
        signal.signal(number, signal.default_int_handler)  # They end the program as Ctrl-C does.
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as link:
        link.bind((arguments.host, arguments.port))
        print(f"Listening on {arguments.host}:{link.getsockname()[1]}", flush=True)
        addresses = {}
        try:
            serve(link, addresses, sends_estimates=arguments.estimates)
        except KeyboardInterrupt:
            pass
        finally:
            if not arguments.estimates:
                stop(link, addresses.values())


if __name__ == "__main__":
    main()
