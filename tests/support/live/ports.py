"""Hands out free loopback ports, so that tests in parallel processes never get the same one."""

import os
import socket
from itertools import cycle
from random import SystemRandom

FIRST, END = 10_000, 32_000
"""These ports lie below the range that the system assigns automatically."""


def _worker_ports() -> range:
    """Return the ports of this pytest-xdist worker, or all ports without xdist."""
    worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
    return range(FIRST + worker, END, int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1")))


WORKER_PORTS = _worker_ports()
START = SystemRandom().randrange(len(WORKER_PORTS))  # Another test run may be in progress.
PORTS = cycle([*WORKER_PORTS[START:], *WORKER_PORTS[:START]])


def free_port(kind: int = socket.SOCK_STREAM) -> int:
    """Return a port that is not in use and was not returned recently."""
    return next(port for port in PORTS if _is_free(port, kind))


def _is_free(port: int, kind: int) -> bool:
    with socket.socket(socket.AF_INET, kind) as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True
