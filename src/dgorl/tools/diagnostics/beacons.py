"""Checks the configured beacon positions against the distances that the robots measure between the beacons.

The estimator runs on the beginning of the log as if no position were known. The distances between the estimated beacons
need no common frame, so they can be compared with the configured ones.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import combinations
from math import dist

import numpy as np

from dgorl.configuration import Configuration, merge
from dgorl.estimate import Status
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.findings import Finding, Level, ok, problem, warning
from dgorl.logs.log import Log
from dgorl.measurements import Range, known_at
from dgorl.replay import replay
from dgorl.se2 import Array
from dgorl.sensing.kinds import robots_of
from dgorl.tools.evaluation.clear_links import ClearLinks
from dgorl.tools.smoothing.survey.result import SurveyError
from dgorl.tools.smoothing.survey.surveyor import survey_log

AREA = "beacons"
_SETTLING_S, _LONGEST_TRIAL_S = 60.0, 300.0
"""The replay that locates the beacons ends ``_SETTLING_S`` after the last beacon is first measured.

It lasts at most ``_LONGEST_TRIAL_S``. Both are in seconds.
"""
_TOLERANCE_M, _TOLERANCE_SHARE = 0.5, 0.05
"""A distance between two beacons is wrong if its error exceeds both this length and this fraction of the distance."""
_SIGMAS = 4.0
"""The uncertainty of an estimated distance is this many times its standard deviation over time."""
_COLLINEAR_M = 2.0
"""Three beacons within this many meters of a straight line cannot show whether their positions are mirrored."""
_LEAST_CHECKPOINTS = 4
"""The distance between two beacons is used only if it was estimated at this many checkpoints (one every 5 s)."""
_UNITS = {0.3048: "feet", 0.01: "centimeters", 0.001: "millimeters"}
"""The units that positions may have by mistake, by their length in meters."""
_MOVED = "{} is not at its configured position"

Positions = Mapping[str, tuple[float, float]]
Distances = Mapping[tuple[str, str], tuple[float, float]]
"""The estimated distance between each two beacons and its uncertainty, in meters."""


def check_beacons(log: Log, configuration: Configuration, links: ClearLinks | None = None) -> Iterator[Finding]:
    """Report beacons whose configured positions contradict the measurements. This needs two or more positions.

    If the site map blocks some ranges, only those of the clear ``links`` count.
    """
    if links is not None:
        log = replace(
            log, measurements=tuple(m for m in log.measurements if not isinstance(m, Range) or m in links.clear)
        )
    positions = {name: position for name, position in configuration.beacons.items() if position is not None}
    maps = list(_maps(log, configuration, sorted(positions))) if len(positions) > 1 else []
    found = _measured_distances(maps)
    yield from coincident_beacons(configuration, found)
    if not found:
        return
    if not _misfits(found, positions):
        if _mirrored(maps, positions):
            yield problem(AREA, "the configured positions are mirrored", "change the sign of one axis, or swap x and y")
            return
        yield ok(AREA, f"the positions of {_names(sorted({name for pair in found for name in pair}))} fit the data")
        return
    yield _diagnosis(found, positions, partial(_survey_again, log, configuration))


def coincident_beacons(configuration: Configuration, measured: Collection[tuple[str, str]] = ()) -> Iterator[Finding]:
    """Report beacons that have the same configured position, except for pairs whose distance was ``measured``."""
    first_at: dict[str, str] = {}
    for name, position in sorted(configuration.beacons.items()):
        other = first_at.setdefault(f"{position} {configuration.antennas.get(name)}", name)  # Heights may differ.
        if position is not None and other != name and (other, name) not in measured:
            what = f"{other} and {name} have the same position in `beacons`"
            yield warning(AREA, what, "measure both again, or give `null` to have a position estimated")


Map = Mapping[str, Array]
"""The positions of the beacons that one robot has located, in its own frame and in meters."""


def _maps(log: Log, configuration: Configuration, names: Sequence[str]) -> Iterator[Sequence[Map]]:
    """Run the estimator on the beginning of the log as if no beacon position were known, and yield what it finds.

    There is one item every 5 s. It holds, for each robot, the beacon positions that this robot has determined.
    """
    until = _trial_end(log, names)
    beginning = replace(log, measurements=tuple(m for m in log.measurements if known_at(m) <= until))
    unknown = {"beacons": dict.fromkeys(configuration.beacons), "period": CHECKPOINT_INTERVAL}
    for update in replay(beginning, merge(configuration, unknown, "beacons"), initial="unknown"):
        yield [
            {n: e[n].pose[:2] for n in names if n in e and e[n].status is Status.POSITION}  # type: ignore[index]
            for e in update.estimates.values()
        ]


def _trial_end(log: Log, names: Sequence[str]) -> float:
    """Return the time up to which the log must be replayed to estimate the positions of the beacons ``names``.

    This is shortly after the last of them is first measured, within a limit on the replay's length.
    """
    begin = min(map(known_at, log.measurements))
    first = dict[str, float]()
    for m in log.measurements:
        for name in {*robots_of(m)}.intersection(names):
            first[name] = min(first.get(name, np.inf), known_at(m))
    return min(max(first.values(), default=begin) + _SETTLING_S, begin + _LONGEST_TRIAL_S)


def _measured_distances(maps: Iterable[Sequence[Map]]) -> Distances:
    """Return each estimated distance between two beacons and its uncertainty, from the later half of the replay."""
    history = defaultdict[tuple[str, str], list[float]](list)
    for checkpoint in maps:
        by_pair = defaultdict[tuple[str, str], list[float]](list)
        for positions in checkpoint:
            for a, b in combinations(positions, 2):
                by_pair[a, b].append(float(np.hypot(*(positions[a] - positions[b]))))
        for pair, values in by_pair.items():
            history[pair].append(float(np.median(values)))
    settled = {
        pair: np.array(values[len(values) // 2 :])
        for pair, values in history.items()
        if len(values) >= _LEAST_CHECKPOINTS
    }
    return {pair: (float(np.median(values)), _SIGMAS * float(np.std(values))) for pair, values in settled.items()}


def _mirrored(maps: Sequence[Sequence[Map]], positions: Positions) -> bool:
    """Return whether the estimated triangles of beacons have the opposite orientation from the configured ones."""
    votes = 0.0
    for checkpoint in maps[len(maps) // 2 :]:
        for found in checkpoint:
            for three in combinations(found, 3):
                stated = _area(*(np.array(positions[name]) for name in three))
                longest = max(dist(positions[a], positions[b]) for a, b in combinations(three, 2))
                if abs(stated) > _COLLINEAR_M * longest:
                    votes += stated * np.sign(_area(*(found[name] for name in three)))
    return votes < 0.0


def _area(a: Array, b: Array, c: Array) -> float:
    """Return twice the signed area of a triangle, which is positive if a, b, c run counterclockwise."""
    (x, y), (u, v) = b - a, c - a
    return float(x * v - y * u)


def _misfits(found: Distances, positions: Positions) -> set[tuple[str, str]]:
    """Return the pairs of beacons whose estimated distance contradicts their positions."""
    wrong = set()
    for (a, b), (distance, known) in found.items():
        if abs(dist(positions[a], positions[b]) - distance) > max(_TOLERANCE_M, _TOLERANCE_SHARE * distance) + known:
            wrong.add((a, b))
    return wrong


def _diagnosis(found: Distances, positions: Positions, survey_again: Callable[[str], Finding | None]) -> Finding:
    """Return a finding with the simplest mistake in the beacon positions that explains the estimated distances."""
    names = sorted({name for pair in found for name in pair})
    for factor, unit in _UNITS.items():
        in_meters = {name: (factor * x, factor * y) for name, (x, y) in positions.items()}
        if len(names) > 2 and not _misfits(found, in_meters):
            what = f"the configured positions seem to be in {unit}"
            return problem(AREA, what, f"multiply them by {factor:g} to get meters")
    for a, b in combinations(names, 2):
        if len(names) > 2 and not _misfits(found, {**positions, a: positions[b], b: positions[a]}):
            what = f"the positions of {a} and {b} are swapped"
            return problem(AREA, what, "swap their positions in `beacons`, or their names")
    for name in names:
        others = {pair: known for pair, known in found.items() if name not in pair}
        if len(names) > 3 and others and not _misfits(others, positions):
            return survey_again(name) or problem(AREA, _MOVED.format(name), "measure its position again")
    stated = {(a, b): dist(positions[a], positions[b]) for a, b in sorted(_misfits(found, positions))}
    a, b = max(stated, key=lambda pair: abs(stated[pair] - found[pair][0]))
    what = f"{a} and {b} are {found[a, b][0]:.1f} m apart, but {stated[a, b]:.1f} m according to `beacons`"
    return problem(AREA, what, "check `ranging.scale`, measure the positions again, or set them to `null`")


def _survey_again(log: Log, configuration: Configuration, name: str) -> Finding | None:
    """Return the finding with a moved beacon's new entry, or None unless a survey contradicts only that beacon.

    The beacon keeps its offset. Those of the others were not surveyed either, and the estimator learns them online.
    """
    try:
        survey = survey_log(log, configuration)
    except SurveyError:
        return None
    if [other for other, each in survey.anchors.items() if each.is_contradicted] != [name]:
        return None
    x, y, _ = survey.anchors[name].position.tolist()
    advice = f"measure its position again; the measurements put it at [{x:.1f}, {y:.1f}]"
    if survey.anchors[name].horizontal_sigma > _TOLERANCE_M:
        return problem(AREA, _MOVED.format(name), advice)
    entry = survey.as_settings(configuration)["beacons"][name]
    has_height = name in configuration.antennas or survey.anchors[name].height_sigma < _TOLERANCE_M / 2
    return Finding(AREA, Level.PROBLEM, _MOVED.format(name), advice, {"beacons": {name: entry[: 2 + has_height]}})


def _names(names: Sequence[str]) -> str:
    return ", ".join(names[:-1]) + f" and {names[-1]}"
