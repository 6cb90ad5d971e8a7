"""Allocate ROS 2 domains, so that tests that run at the same time do not see each other."""

import os
import socket
from itertools import cycle
from random import SystemRandom

DOMAIN_LIMIT = 90
"""Higher domains use ports in the operating system's ephemeral range."""


def _worker_domains() -> range:
    worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
    return range(1 + worker, DOMAIN_LIMIT, int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1")))


WORKER_DOMAINS = _worker_domains()
FIRST = SystemRandom().randrange(len(WORKER_DOMAINS))  # Another test run may be in progress.
DOMAINS = cycle([*WORKER_DOMAINS[FIRST:], *WORKER_DOMAINS[:FIRST]])


def free_domain() -> int:
    """Return a domain that has no participant on this machine."""
    return next(domain for domain in DOMAINS if _is_free(7400 + 250 * domain + 10))


def _is_free(port: int) -> bool:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.bind(("", port))
        except OSError:
            return False
    return True
