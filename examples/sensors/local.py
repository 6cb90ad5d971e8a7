"""Forward a driver's measurements to a running agent, such as one that systemd started with `--local`.

Usage: python wifi.py wlan1 02:00:00:00:02:00=r2 | python local.py r1 [tcp/127.0.0.1:7448]
"""

import json
import sys
import time
from collections import deque
from itertools import chain

import zenoh

RETRY_PERIOD_S = 1.0
MOST_WAITING_LINES = 100


def connect(endpoint: str) -> zenoh.Session | None:
    """Return a session with the agent, or None if it does not answer. An open session reconnects by itself."""
    config = zenoh.Config()
    try:
        for key, value in {
            "mode": "client",
            "connect/endpoints": [endpoint],
            "scouting/multicast/enabled": False,
        }.items():
            config.insert_json5(key, json.dumps(value))
    except zenoh.ZError:
        sys.exit(f"{endpoint!r} is not an endpoint. Write it as in tcp/127.0.0.1:7448.")
    try:
        return zenoh.open(config)
    except zenoh.ZError:
        return None


def wait_for_agent(endpoint: str) -> tuple[zenoh.Session, list[str]]:
    """Return a session once the agent answers, and the newest lines that have arrived until then.

    The input is read meanwhile. A full pipe would block the driver, which would then stamp its measurements too late.
    """
    if (session := connect(endpoint)) is not None:
        return session, []
    print(f"No agent answers at {endpoint}. Waiting for it to start with --local.", file=sys.stderr)
    waiting = deque[str](maxlen=MOST_WAITING_LINES)
    retry_at = time.monotonic()
    for line in sys.stdin:
        waiting.append(line)
        if time.monotonic() >= retry_at:
            if (session := connect(endpoint)) is not None:
                print("The agent answers now.", file=sys.stderr)
                return session, list(waiting)
            retry_at = time.monotonic() + RETRY_PERIOD_S
    sys.exit("The input ended before the agent answered.")


def main() -> None:
    robot, endpoint = [*sys.argv[1:], "tcp/127.0.0.1:7448"][:2]
    session, waiting = wait_for_agent(endpoint)
    with session:
        measurements = session.declare_publisher(f"local/{robot}/measurements")
        for line in chain(waiting, sys.stdin):
            measurements.put(line)
        time.sleep(1.0)  # Closing the session drops the lines that a busy machine has not delivered yet.


if __name__ == "__main__":
    main()
