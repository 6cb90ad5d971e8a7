"""Checks which robots of a log measure one another, and how often."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import chain, pairwise
from statistics import median

from dgorl.configuration import Configuration
from dgorl.estimator.formation.connectivity import component_labels
from dgorl.estimator.store.selection import second
from dgorl.estimator.store.tuning import STORE
from dgorl.findings import Finding, note, ok, problem
from dgorl.io.text import counted
from dgorl.logs.log import Log
from dgorl.measurements import Fix, Movement, RelativePose, Scalar
from dgorl.sensing.kinds import KINDS, kind_of, robots_of

AREA = "log"
_MUTUAL = {"pose", *(kind.name for kind in KINDS if not kind.directed)}
"""The kinds of measurements that link two robots in both directions, whichever of them took the measurement."""

_Pair = tuple[str, str]
"""A directed link: the robot that measures, and the robot or beacon that it measures."""


def check_connectivity(log: Log, configuration: Configuration, duration: float) -> Iterator[Finding]:
    """Report measurement rates, and robots that are not linked to the team.

    ``duration`` is the length of the log in seconds, without its pauses. The world frame links the surveyed beacons and
    the robots that have fixes.
    """
    counts: dict[str, Counter[_Pair]] = defaultdict(Counter)
    per_second = Counter[tuple[str, _Pair, int]]()
    for m in log.measurements:
        if isinstance(m, Scalar):
            kind, (a, b) = kind_of(m).name, robots_of(m)
            counts[kind][a, b] += 1
            per_second[kind, (a, b), second(m.stamp)] += 1
        elif isinstance(m, RelativePose) and not m.prior:
            counts["pose"][m.reference, m.robot] += 1
    if len(log.members) < 2:
        advice = "record two or more robots, or ranges to anchors that are listed under `beacons`"
        yield problem(AREA, "the log has only one robot, so there is no peer to localize", advice)
        return
    with_fixes = {m.robot for m in log.measurements if isinstance(m, Fix)}
    if not counts and len(with_fixes) < 2:
        advice = "record ranges or RSSI" + (", or fixes of every robot" if with_fixes else "")
        yield problem(AREA, "the log has no measurements between robots", advice)
        return
    if not counts:
        yield note(AREA, "the log has no measurements between robots, so peers are located only through their fixes")
    for kind, pairs in counts.items():
        rate = median(pairs.values()) / (duration or 1.0)
        yield ok(
            AREA,
            f"{kind}: {counted(pairs.total(), 'measurement')} on {counted(len(pairs), 'directed link')}, "
            f"median {rate:.2g} Hz each",
        )
    links: set[_Pair] = set().union(*counts.values())
    links |= {(b, a) for kind in _MUTUAL & counts.keys() for a, b in counts[kind]}
    linked = set(chain.from_iterable(links))
    yield from _excess_rates(per_second)
    yield from _missing_links([robot for robot in log.robots if robot in linked], links)
    # A name with neither odometry nor links is probably misspelled, which the check of the odometry reports.
    moving = {m.robot for m in log.measurements if isinstance(m, Movement)}
    members = [member for member in log.members if member in linked or member in moving]
    surveyed = {name for name, position in configuration.beacons.items() if position is not None}
    in_world = [member for member in members if member in with_fixes or member in surveyed]
    yield from _components(members, links | set(pairwise(in_world)))


def _excess_rates(per_second: Counter[tuple[str, _Pair, int]]) -> Iterator[Finding]:
    """Report the busiest link of each kind of measurement if it delivers more per second than the estimator uses."""
    busiest: dict[str, tuple[int, _Pair]] = {}
    for (kind, pair, _), count in per_second.items():
        busiest[kind] = max(busiest.get(kind, (0, pair)), (count, pair))
    for kind, (count, (a, b)) in busiest.items():
        if count > (limit := STORE.max_rate_per_pair):
            what = f"{kind}: {a} measured {b} up to {count} times in a second, but only {limit} per second are used"
            yield ok(AREA, what)


def _missing_links(robots: list[str], links: set[_Pair]) -> Iterator[Finding]:
    for robot in robots:
        unmeasured = [other for other in robots if other != robot and (robot, other) not in links]
        if never := [other for other in unmeasured if other > robot and (other, robot) not in links]:
            what = f"there are no direct measurements between {robot} and {', '.join(never)}"
            yield note(AREA, what, "they are located through other robots or beacons")
        if one_way := [other for other in unmeasured if (other, robot) in links]:
            yield note(AREA, f"{robot} never measures {', '.join(one_way)}; only the opposite direction is measured")


def _components(members: Sequence[str], links: set[_Pair]) -> Iterator[Finding]:
    """Report every connected component of the measurement graph except the largest."""
    index = {member: k for k, member in enumerate(members)}
    labels = component_labels(len(members), ((index[a], index[b]) for a, b in links if a in index and b in index))
    components = ([m for m in members if labels[index[m]] == label] for label in set(labels))
    by_size = sorted(components, key=lambda names: (-len(names), sorted(names)))
    for names in by_size[1:]:
        what = f"no measurement links {', '.join(sorted(names))} to the rest of the team"
        advice = "check the radios, and that all files spell the names alike; a robot needs a link or fixes"
        yield problem(AREA, what, advice)
