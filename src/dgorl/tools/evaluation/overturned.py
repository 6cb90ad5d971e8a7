"""Finds the merges that the estimator has taken back. What it concluded from their poses is no reason to warn."""

from collections.abc import Iterable, Mapping, Sequence

from dgorl.estimator.events import Event, EventKind
from dgorl.estimator.integrity.life_cycle.robots import TRACKED, Evidence, State
from dgorl.findings import Code, Finding, warning
from dgorl.io.dates import date_suffix

Overturned = Mapping[str, Sequence[Sequence[float]]]
"""For each robot, the times in seconds at which it was merged, each with the time at which that was taken back."""

ADVICE = "either its poses were wrong, or a robot was moved meanwhile; events.csv names the contradicted robots"
MOST_NAMED = 5


def find_overturned(events: Iterable[Event]) -> dict[str, list[list[float]]]:
    """Return the merges whose poses were contradicted before their robots were confirmed."""
    merged_at: dict[str, float] = {}
    found: dict[str, list[list[float]]] = {}
    for event in (each for each in events if each.kind is EventKind.TRANSITION):
        for robot in event.robots:
            if event.cause is Evidence.INITIATED:
                merged_at[robot] = event.stamp
            elif event.cause in (Evidence.CONTRADICTED, Evidence.UNSUPPORTED) and robot in merged_at:
                found.setdefault(robot, []).append([merged_at.pop(robot), event.stamp])
            elif event.result is State.CONFIRMED or event.result not in TRACKED:
                merged_at.pop(robot, None)
    return dict(sorted(found.items()))


def is_overturned(overturned: Overturned, robot: str, stamp: float) -> bool:
    """Return whether a robot's pose at a time in seconds has been taken back."""
    return any(start <= stamp <= end for start, end in overturned.get(robot, ()))


def describe_overturned(overturned: Overturned) -> list[Finding]:
    """Return a warning for each of the first overturned merges."""
    robots: dict[tuple[float, float], list[str]] = {}
    for robot, spans in overturned.items():
        for start, end in spans:
            robots.setdefault((start, end), []).append(robot)
    found = []
    for (start, end), names in sorted(robots.items())[:MOST_NAMED]:
        times = f"at t = {start:.1f} s was overturned at t = {end:.1f} s{date_suffix(start, end)}"
        found.append(warning("run", f"the merge of {', '.join(names)} {times}", ADVICE, Code.MERGE_OVERTURNED))
    return found
