"""One robot with three antennas follows a simulated person with a tag on the chest, and stops when that is lost.

python follow_me.py [--seed 0]
"""

import argparse
from math import cos, dist

from dgorl import ClosedLoop, Configuration, Estimate, Guard, Person

ANTENNAS = {"front": (0.35, 0.0, 0.5), "left": (-0.175, 0.3, 0.5), "right": (-0.175, -0.3, 0.5)}
TAG_HEIGHT_M, DISTANCE_M, TOP_SPEED, TOP_TURN_RATE = 1.3, 2.0, 1.6, 1.5
BODIES = {"robot": {"radius": 0.4, "speed": TOP_SPEED, "deceleration": 2.0}, "person": {"radius": 0.3}}
WIDEST_SIGMA_RAD = 0.8
"""Up to this standard deviation, driving along the bearing leads closer, even if the person is not located."""
OLDEST_S = 1.0
"""The robot stops if the tag has not been measured for this long, even while its prediction is still precise."""


def follow(estimate: Estimate) -> tuple[float, float]:
    """Return the speed and the turn rate that keep the robot behind the person, or zeros if the person is lost."""
    person = estimate.get("person")
    if person is None or person.age > OLDEST_S:
        return 0.0, 0.0
    distance, bearing, sigma = person.distance, person.bearing, person.bearing_sigma
    if distance is None or bearing is None or sigma is None or sigma > WIDEST_SIGMA_RAD:
        return 0.0, 0.0
    speed = min(max(1.2 * (distance - DISTANCE_M), 0.0), TOP_SPEED) * max(cos(bearing), 0.0)
    return speed, min(max(1.5 * bearing, -TOP_TURN_RATE), TOP_TURN_RATE)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=0, help="Random seed.")
    route = [(2, 1), (14, 2), (18, 10), (10, 16), (0, 12), (-12, 20), (-20, 10)]
    antennas = {"robot": ANTENNAS, "person": (0.0, 0.0, TAG_HEIGHT_M)}
    loop = ClosedLoop(
        {"robot": (0.0, 0.0, 0.0)},
        Configuration(antennas=antennas, bodies=BODIES, period=0.2),
        seed=parser.parse_args().seed,
        range_sigma=0.05,
        people={"person": Person(route, speed=1.2, starts_after=7.0, silent_after=50.0)},
    )
    guard = Guard()
    for step in loop.run(lambda estimate: guard.filter(estimate, *follow(estimate)), seconds=60.0):
        if step.stamp % 10 == 0:
            person = step.estimates["robot"]["person"]
            distance = dist(step.truth["robot"][:2], step.truth["person"][:2])
            action = "drives" if step.commands["robot"][0] else "stops"
            status = f"{person.status} ({person.reason_code})"
            print(f"{step.stamp:2.0f} s: {status}, {distance:.1f} m away, the robot {action}")


if __name__ == "__main__":
    main()
