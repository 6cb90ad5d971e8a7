"""Send odometry and ranges to an agent over its loopback session, and print its estimates.

    dgorl agent --robot r1 --team team.yaml --key r1.key --local tcp/127.0.0.1:7448 &
    python examples/feed.py --robot r1 --seconds 10

Replace `measure_odometry` and `measure_range` with your own sensors. Any language with a Zenoh binding works.
Without Zenoh, write the same lines to the agent's stdin (`--stdin`).
"""

import argparse
import json
import time

import zenoh

PERIOD = 0.1


def measure_odometry(start: float, end: float) -> dict[str, object]:
    """Return an odometry measurement in the agent's JSON format. This placeholder drives in a circle."""
    return {"type": "odometry", "start": start, "end": end, "v": 0.3, "omega": 0.2}


def measure_range(stamp: float, peer: str) -> dict[str, object]:
    """Return a range measurement in the agent's JSON format, as from a UWB module. This placeholder is constant."""
    return {"type": "range", "stamp": stamp, "peer": peer, "range": 2.0, "sigma": 0.1}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--robot", default="r1")
    parser.add_argument("--peer", default="r2")
    parser.add_argument("--endpoint", default="tcp/127.0.0.1:7448")
    parser.add_argument("--seconds", type=float, default=10.0)
    arguments = parser.parse_args()
    config = zenoh.Config()
    for key, value in {
        "mode": "client",
        "connect/endpoints": [arguments.endpoint],
        "scouting/multicast/enabled": False,
    }.items():
        config.insert_json5(key, json.dumps(value))
    with zenoh.open(config) as session:
        session.declare_subscriber(
            f"local/{arguments.robot}/estimate", lambda sample: print(sample.payload.to_string(), flush=True)
        )
        measurements = session.declare_publisher(f"local/{arguments.robot}/measurements")
        last = time.time()
        until = last + arguments.seconds
        while last < until:
            time.sleep(PERIOD)
            now = time.time()
            lines = [measure_odometry(last, now), measure_range(now, arguments.peer)]
            measurements.put("\n".join(json.dumps(line) for line in lines))
            last = now


if __name__ == "__main__":
    main()
