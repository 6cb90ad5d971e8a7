"""Forward a recipe's measurements to a running agent, such as one that systemd started with `--local`.

Usage: python wifi.py wlan1 02:00:00:00:02:00=r2 | python local.py r1 [tcp/127.0.0.1:7448]
"""

from __future__ import annotations

import json
import sys
import time

import zenoh


def main() -> None:
    robot, endpoint = [*sys.argv[1:], "tcp/127.0.0.1:7448"][:2]
    config = zenoh.Config()
    for key, value in {"mode": "client", "connect/endpoints": [endpoint], "scouting/multicast/enabled": False}.items():
        config.insert_json5(key, json.dumps(value))
    with zenoh.open(config) as session:
        measurements = session.declare_publisher(f"local/{robot}/measurements")
        for line in sys.stdin:
            measurements.put(line)
        time.sleep(1.0)  # Closing the session drops the lines that a busy machine has not delivered yet.


if __name__ == "__main__":
    main()
