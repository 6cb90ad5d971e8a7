"""A robot's main loop: add the new measurements, update the estimate, and act on it.

    python examples/live_loop.py --rate 10

Replace `Radio` with your own source of this robot's and its peers' measurements. If you have no network layer, use
`dgorl agent` instead, as examples/feed.py shows.
"""

import argparse
import time

from dgorl import Configuration, Localizer, Measurement, PeerEstimate, Scenario, simulate
from dgorl.measurements import known_at

PERIOD = 0.5  # seconds between updates
NEAR = 3.0  # meters


class Radio:
    """Delivers the measurements of a simulated team on time, at ``rate`` times real time."""

    def __init__(self, seconds: float, rate: float) -> None:
        team = simulate(Scenario(robots=3, area=20, sensors=("range",), steps=int(2 * seconds)))
        self.robots, self.rate, self.began = team.robots, rate, time.monotonic()
        self.coming = list(team.measurements)

    def now(self) -> float:
        return (time.monotonic() - self.began) * self.rate

    def received(self) -> list[Measurement]:
        now = self.now()
        due = [measurement for measurement in self.coming if known_at(measurement) <= now]
        del self.coming[: len(due)]
        return due


def act(name: str, peer: PeerEstimate) -> str:
    """Decide what to do about a peer. Use its pose only if the status allows it, and follow `resolve_by` otherwise."""
    if peer.status not in ("position", "tracked") or peer.pose is None:
        return f"{name} is {peer.status}: {peer.reason}; {peer.resolve_by or 'wait'}"
    x, y, _ = peer.pose
    distance = (x * x + y * y) ** 0.5
    return f"{name} is {distance:.1f} m away{', keep clear' if distance < NEAR else ''}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=40.0, help="Duration of the simulation.")
    parser.add_argument("--rate", type=float, default=1.0, help="Speed relative to real time.")
    arguments = parser.parse_args()
    radio = Radio(arguments.seconds, arguments.rate)
    localizer = Localizer("r1", Configuration(period=PERIOD), robots=radio.robots)
    tick = PERIOD
    while tick <= arguments.seconds:
        time.sleep(max(tick - radio.now(), 0.0) / arguments.rate)
        for measurement in radio.received():
            localizer.add(measurement)
        estimate = localizer.update(now=tick)
        print(f"{tick:5.1f} s  " + " | ".join(act(name, peer) for name, peer in estimate.items()), flush=True)
        tick += PERIOD * max(1, int((radio.now() - tick) / PERIOD))  # A busy machine skips updates.


if __name__ == "__main__":
    main()
