"""Selection of the neighborhood, the robots that one robot of a large team estimates.

The cost of an estimate grows with the cube of the number of robots, and distant robots add little information about
nearby ones. The ego robot therefore estimates at most ``Configuration.neighbourhood`` robots, including itself. They
are chosen at every checkpoint from the measurements of the last few seconds, in this
order:

1. Robots that measure the ego or are measured by it, starting with the one that has the most measurements.
2. Robots that have the most measurements with those just chosen, because they constrain their poses. This step repeats
   hop by hop.
3. Previous members, if there is still room and no linked robot is left.

The measurements of a current member count twice, so that a few lost messages do not change the membership. The choice
depends only on the accepted measurements, the ego, the checkpoint time and the previous members. A replay, late data
and a restart therefore all lead to the same choice.
"""

from collections.abc import Collection, Mapping

from dgorl.estimator.formation.contacts import Contact, contacts
from dgorl.estimator.formation.tuning import OBSERVABILITY
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView


def find_present(view: MeasurementView, low: float, now: float) -> dict[str, bool]:
    """Map each robot or beacon with odometry between ``low`` and ``now`` seconds to whether it is a beacon."""
    return {
        name: trajectory.beacon
        for name, trajectory in view.trajectories.items()
        if any(segment.core.covered_until(now) >= max(low, segment.key.begin) for segment in trajectory.segments)
    }


def choose_neighborhood(
    view: MeasurementView, ego: str, limit: int, low: float, now: float, before: Collection[str]
) -> frozenset[str] | None:
    """Return the robots and beacons that ``ego`` estimates at ``now`` seconds, including itself.

    Returns None, meaning the whole team, if at most ``limit`` robots have odometry since ``low``. Beacons do not count
    as robots, but at most ``limit`` beacons are added. ``before`` is the previous selection.
    """
    known = find_present(view, low, now)
    robots = {name for name, beacon in known.items() if not beacon}
    if len(robots) <= limit:
        return None
    links = links_between(contacts(view, now - OBSERVABILITY.neighborhood_window_s, now))
    chosen = members(links, ego, limit, robots, before)
    seen = {name: sum(links.get(name, {}).get(member, 0) for member in chosen) for name in known.keys() - robots}
    beacons = sorted(
        (name for name in seen if seen[name] >= OBSERVABILITY.min_link_measurements),
        key=lambda name: (-seen[name], name),
    )
    return chosen.union(beacons[:limit])


def links_between(found: Mapping[tuple[SegmentKey, SegmentKey], Contact]) -> dict[str, dict[str, int]]:
    """Count the measurements between each pair of robots, in both directions together."""
    links: dict[str, dict[str, int]] = {}
    for (a, b), contact in found.items():
        for one, other in ((a.robot, b.robot), (b.robot, a.robot)):
            known = links.setdefault(one, {})
            known[other] = known.get(other, 0) + contact.measurements
    return links


def members(
    links: Mapping[str, Mapping[str, int]], ego: str, limit: int, robots: Collection[str], before: Collection[str]
) -> frozenset[str]:
    """Choose ``ego`` and at most ``limit`` − 1 other ``robots``, hop by hop and those with the most measurements first.

    ``links[a][b]`` is the number of measurements between a and b, and ``before`` holds the previous members.
    """

    chosen, last = [ego], [ego]
    while last and len(chosen) < limit:
        scores: dict[str, float] = {}
        for one in last:
            for name, count in links.get(one, {}).items():
                if name in robots and name not in chosen:
                    scores[name] = scores.get(name, 0.0) + count * (
                        OBSERVABILITY.member_weight if name in before else 1.0
                    )
        last = sorted(scores, key=lambda name: (-scores[name], name))[: limit - len(chosen)]
        chosen += last
    rest = sorted(name for name in before if name in robots and name not in chosen)
    return frozenset([*chosen, *rest[: limit - len(chosen)]])
