"""Reads a planar factor graph in PyFG, the text format of the PyFactorGraph library.

The letters of a vertex name its robot, so A100 is a pose of robot A. Vertices are ground truth, and priors are known
initial poses or known beacon positions. An EDGE_SE2 from a vertex to the same robot's next vertex is odometry, and one
between two robots is a relative pose. Landmarks become beacons. Their positions are known if σ is at most 0.3 m.
An EDGE_SE2_XY is a range and a bearing, and an EDGE_RANGE is a range. Odometry of more than 60 s is a gap. Timestamps
may be in s, ms, µs or ns.

In files that were made from recordings, a vertex has the timestamp of the motion capture system, and the edge that ends
at it has the timestamp of the odometry. The two can differ, so odometry is timed by its own edges where possible.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from math import cos, inf, nan, sin, sqrt
from pathlib import Path

import numpy as np

from dgorl.errors import LogError
from dgorl.io.size_limits import BEACONS, ROBOTS
from dgorl.io.text import brief, nearest, quoted
from dgorl.logs.account import ReadReport
from dgorl.logs.cells import is_missing
from dgorl.logs.log import Log, in_order
from dgorl.logs.stamps import LogStamps
from dgorl.logs.text import Columns, Row, TimeOrderCheck, lines_of, without_duplicates
from dgorl.logs.time_units import unit_of_stamps
from dgorl.logs.truth import first_odometry, fixed_truth, starts_from, unique_by_time
from dgorl.measurements import LONGEST, Bearing, Covariance, Displacement, Measurement, Range, RelativePose, Start
from dgorl.sensing.kinds import relative_position, without_antennas
from dgorl.sensing.screening import invalid_value, screen

_RECORDS: Mapping[str, Columns] = {
    "VERTEX_SE2": ("type", "t", "pose", "x", "y", "theta"),
    "VERTEX_SE2:PRIOR": ("type", "t", "pose", "x", "y", "theta", "xx", "xy", "xt", "yy", "yt", "tt"),
    "VERTEX_XY": ("type", "landmark", "x", "y"),
    "VERTEX_XY:PRIOR": ("type", "t", "landmark", "x", "y", "xx", "xy", "yy"),
    "EDGE_SE2": ("type", "t", "from", "to", "dx", "dy", "dtheta", "xx", "xy", "xt", "yy", "yt", "tt"),
    "EDGE_SE2_XY": ("type", "t", "from", "landmark", "dx", "dy", "xx", "xy", "yy"),
    "EDGE_RANGE": ("type", "t", "from", "to", "range", "variance"),
}
_RECORDS_3D = ("VERTEX_SE3", "VERTEX_XYZ", "EDGE_SE3")

_SAME_INSTANT_S = 0.5
"""An edge between two robots is a relative pose only if its vertices are at most this far apart in time."""
_SURVEYED_SIGMA_M = 0.3
"""A landmark prior gives a known position only if its standard deviation is at most this many meters."""


@dataclass(frozen=True)
class _Vertex:
    stamp: float
    pose: tuple[float, float, float]


@dataclass
class _Chain:
    """One robot's vertices by symbol in the order of time, and the odometry edge that ends at each vertex."""

    vertices: dict[str, _Vertex] = field(default_factory=dict)
    edges: dict[str, Row] = field(default_factory=dict)


def read_pyfg(path: Path) -> Log:
    """Read a PyFG file. Raises LogError with the line of anything that is corrupt, and for a 3D graph."""
    skipped, report = Counter[str](), ReadReport()
    records: dict[str, list[Row]] = defaultdict(list)
    for row in without_duplicates(_rows(path, report), skipped, stamp=1):
        records[row.fields[0]].append(row)
    _convert_to_seconds(records, report)
    stamps = _checked_stamps(records)
    chains, landmarks = _chains(records["VERTEX_SE2"]), _landmarks(records["VERTEX_XY"])
    if problem := ROBOTS.problem(len(chains)) or BEACONS.problem(len(landmarks)):
        raise LogError(path, None, f"{problem}; split the graph")
    beacons = _beacon_names(path, chains, landmarks)
    members = {symbol: robot for robot, chain in chains.items() for symbol in chain.vertices} | beacons
    other_edges = _assign_odometry(records["EDGE_SE2"], chains, members)
    measurements: list[Measurement] = [m for robot, chain in chains.items() for m in _odometry(robot, chain, report)]
    if not measurements:
        raise LogError(path, None, "holds no odometry; it needs EDGE_SE2 lines between consecutive vertices of a robot")
    measurements += _relative_poses(other_edges, chains, members, report)
    measurements += _ranges(records["EDGE_RANGE"], members, beacons, report)
    measurements += _sightings(records["EDGE_SE2_XY"], members, beacons)
    truth = {
        robot: unique_by_time([(v.stamp, *v.pose) for v in chain.vertices.values()]) for robot, chain in chains.items()
    }
    if repeated := sum(len(chain.vertices) - len(truth[robot]) for robot, chain in chains.items()):
        skipped["ground truth pose with a repeated timestamp"] += repeated
    truth |= fixed_truth({name: landmarks[symbol] for symbol, name in beacons.items()}, np.array(stamps))
    starts = starts_from(truth, first_odometry(measurements, beacons.values()))
    starts |= _pose_priors(records["VERTEX_SE2:PRIOR"], chains, report)
    positions = dict.fromkeys(sorted(beacons.values())) | _landmark_priors(records["VERTEX_XY:PRIOR"], beacons, report)
    skipped += report.skipped
    ordered = in_order(screen(measurements, skipped))
    settings = {"beacons": positions} if positions else {}
    return Log(path, tuple(sorted(chains)), ordered, truth, starts, settings, dict(skipped), notes=report.notes)


def _rows(path: Path, report: ReadReport) -> Iterator[Row]:
    for number, line in enumerate(lines_of(path), start=1):
        fields = line.split()
        if not fields or fields[0].startswith("#"):
            continue
        kind = fields[0]
        if kind.startswith(_RECORDS_3D):
            what = f"this is a 3D graph ({brief(kind)}), but DGORL estimates planar poses"
            raise LogError(path, number, f"{what}; project it to 2D, with VERTEX_SE2 and EDGE_SE2 lines")
        columns = _RECORDS.get(kind)
        if number > 1 and not line.endswith("\n") and (len(fields) == 1 or len(fields) < len(columns or ())):
            report.leave_out("truncated last line", path, number)
        elif columns is None:
            hint = nearest(kind, _RECORDS) or f"; the types are {', '.join(_RECORDS)}"
            raise LogError(path, number, f"unknown line type {brief(kind)}{hint}")
        elif len(fields) != len(columns):
            missing = f" ({columns[len(fields)]} is missing)" if len(fields) < len(columns) else ""
            raise LogError(path, number, f"{kind} needs {len(columns)} fields, found {len(fields)}{missing}")
        else:
            yield Row(path, number, columns, fields)


def _convert_to_seconds(records: Mapping[str, Sequence[Row]], report: ReadReport) -> None:
    """Rewrite the timestamps of all rows in seconds, if those of the first robot's vertices show a smaller unit."""
    vertices = records.get("VERTEX_SE2", ())
    stamps = [row.number(1) for row in vertices if _letters(row, 2) == _letters(vertices[0], 2)]
    ticks, unit = unit_of_stamps(np.array(stamps)) if len(stamps) > 1 else (1, "")
    if ticks != 1:
        report.note(f"{vertices[0].path.name}: the timestamps are read as {unit}.")
        for row in (row for rows in records.values() for row in rows if row.columns[1] == "t"):
            row.fields[1] = repr(round(row.number(1) * (1e6 / ticks)) / 1e6)


def _checked_stamps(records: Mapping[str, Sequence[Row]]) -> list[float]:
    """Return the timestamps of all vertices and edges. Raises LogError for one that is on another clock."""
    checker, stamps = LogStamps(), []
    for kind in ("EDGE_SE2", "EDGE_RANGE", "EDGE_SE2_XY", "VERTEX_SE2"):
        for row in records[kind]:
            stamps.append(row.number(1))
            checker.add_row(row, stamps[-1], "odometry" if kind.endswith("SE2") else "measurements")
    checker.check()
    return stamps


def _letters(row: Row, index: int) -> str:
    match = re.fullmatch(r"([A-Za-z]+)\d+", row.fields[index])
    if match is None:
        what = f"`{row.columns[index]}` must be letters and a number, such as A12"
        raise row.error(f"{what}, got {quoted(row.fields[index])}")
    return match[1]


def _chains(rows: Sequence[Row]) -> dict[str, _Chain]:
    chains: dict[str, _Chain] = defaultdict(_Chain)
    forward = TimeOrderCheck()
    for row in rows:
        robot, symbol, stamp = _letters(row, 2), row.fields[2], row.number(1)
        forward.check(row, stamp, robot)
        if symbol in chains[robot].vertices:
            raise row.error(f"vertex {brief(symbol)} appears twice; remove one of them")
        chains[robot].vertices[symbol] = _Vertex(stamp, (row.number(3), row.number(4), row.number(5)))
    return dict(chains)


def _landmarks(rows: Sequence[Row]) -> dict[str, tuple[float, float]]:
    positions = {}
    for row in rows:
        _letters(row, 1)
        if row.fields[1] in positions:
            raise row.error(f"landmark {brief(row.fields[1])} appears twice; remove one of them")
        positions[row.fields[1]] = row.number(2), row.number(3)
    return positions


def _beacon_names(path: Path, chains: Mapping[str, _Chain], landmarks: Mapping[str, object]) -> dict[str, str]:
    """Map each landmark's symbol to a beacon name: ``L0`` becomes ``L``, unless other landmarks also start with L."""
    letters = {symbol: symbol.rstrip("0123456789") for symbol in landmarks}
    counts = Counter(letters.values())
    names = {symbol: short if counts[short] == 1 else symbol for symbol, short in letters.items()}
    for symbol, name in names.items():
        if name in chains or any(symbol in chain.vertices for chain in chains.values()):
            what = f"landmark {brief(symbol)} and robot {brief(letters[symbol])} share a letter; rename one of them"
            raise LogError(path, None, what)
    return names


def _member(row: Row, index: int, members: Mapping[str, str]) -> str:
    if row.fields[index] not in members:
        raise row.error(f"no vertex is called {brief(row.fields[index])}; add the vertex or remove this line")
    return members[row.fields[index]]


def _assign_odometry(edges: Sequence[Row], chains: Mapping[str, _Chain], members: Mapping[str, str]) -> list[Row]:
    """Add the edges between consecutive vertices of a robot to its chain as odometry, and return all other edges."""
    previous = {b: a for chain in chains.values() for a, b in pairwise(chain.vertices)}
    others = []
    for row in edges:
        a, b = row.fields[2:4]
        if _member(row, 2, members) not in chains or _member(row, 3, members) not in chains:
            raise row.error("EDGE_SE2 must join two poses; use EDGE_SE2_XY for a landmark")
        if previous.get(b) != a:
            others.append(row)
        elif b in chains[members[b]].edges:
            raise row.error(f"the odometry from {brief(a)} to {brief(b)} appears twice; remove one of the edges")
        else:
            chains[members[b]].edges[b] = row
    return others


def _odometry(robot: str, chain: _Chain, report: ReadReport) -> Iterator[Displacement]:
    times, last_end = _vertex_times(chain), -inf
    for before, symbol in pairwise(chain.vertices):
        if (row := chain.edges.get(symbol)) is not None:
            start, end = max(times[before], last_end), times[symbol]
            dx, dy, dtheta = row.numbers(4, 7)
            last_end = end
            if end - start > LONGEST:
                report.leave_out(f"odometry edge that spans more than {LONGEST:g} s", row.path, row.line)
            else:
                yield row.make(Displacement, robot, start, end, dx, dy, dtheta, _at_start(dtheta, row.numbers(7, 13)))


def _vertex_times(chain: _Chain) -> dict[str, float]:
    """Return the time of each vertex in seconds.

    This is the timestamp of the odometry edge that ends at the vertex. If the file timestamps its edges at their start
    rather than their end, the vertices' own timestamps are used.
    """
    times = {symbol: vertex.stamp for symbol, vertex in chain.vertices.items()}
    previous = {b: a for a, b in pairwise(times)}
    edge_times = {symbol: row.number(1) for symbol, row in chain.edges.items()}
    is_end_time = [abs(t - times[b]) <= abs(t - times[previous[b]]) for b, t in edge_times.items()]
    return times | edge_times if sum(is_end_time) >= len(is_end_time) / 2 else times


def _at_start(dtheta: float, upper: Sequence[float]) -> Covariance:
    """Rotate a covariance from the tangent space at the end pose into the frame of the start pose: R Σ Rᵀ."""
    xx, xy, xt, yy, yt, tt = upper
    c, s = cos(dtheta), sin(dtheta)
    return (
        c * c * xx - 2 * c * s * xy + s * s * yy,
        c * s * (xx - yy) + (c * c - s * s) * xy,
        c * xt - s * yt,
        s * s * xx + 2 * c * s * xy + c * c * yy,
        s * xt + c * yt,
        tt,
    )


def _relative_poses(
    edges: Sequence[Row], chains: Mapping[str, _Chain], members: Mapping[str, str], report: ReadReport
) -> Iterator[RelativePose]:
    """Yield a relative pose for each edge that joins the poses of two robots at the same time.

    Other loop closures are counted as left out, because the estimator has no factor for them.
    """
    for row in edges:
        a, b = row.fields[2:4]
        observer, target = members[a], members[b]
        stamp = chains[observer].vertices[a].stamp
        if observer == target:
            report.leave_out("loop closure between two poses of one robot", row.path, row.line)
        elif abs(stamp - chains[target].vertices[b].stamp) > _SAME_INSTANT_S:
            report.leave_out("loop closure between two robots at different times", row.path, row.line)
        else:
            stamp = row.number(1) if abs(row.number(1) - stamp) <= _SAME_INSTANT_S else stamp
            yield row.make(RelativePose, observer, target, stamp, *row.numbers(4, 7), tuple(row.numbers(7, 13)))


def _ranges(
    rows: Sequence[Row], members: Mapping[str, str], beacons: Mapping[str, str], report: ReadReport
) -> Iterator[Range]:
    """Yield the ranges. A range between a beacon and a robot is attributed to the robot."""
    for row in rows:
        a, b = _member(row, 2, members), _member(row, 3, members)
        text = row.fields[4]
        distance = nan if is_missing(text) else inf if text.lower() == "inf" else row.number(4)
        if reason := "range between two poses of one robot" if a == b else invalid_value("range", distance):
            report.leave_out(reason, row.path, row.line)
            continue
        if (variance := row.number(5)) <= 0:
            raise row.error(f"`variance` must be positive, got {variance}")
        yield row.make(
            Range, *((b, a) if row.fields[2] in beacons else (a, b)), row.number(1), distance, sqrt(variance)
        )


def _sightings(
    rows: Sequence[Row], members: Mapping[str, str], beacons: Mapping[str, str]
) -> Iterator[Range | Bearing]:
    """Yield a range and a bearing for each landmark position that a robot measured."""
    for row in rows:
        robot, beacon = _member(row, 2, members), _member(row, 3, members)
        if row.fields[2] in beacons or row.fields[3] not in beacons:
            raise row.error("EDGE_SE2_XY must lead from a pose to a landmark (a VERTEX_XY)")
        x, y, xx, xy, yy = row.numbers(4, 9)
        distance, bearing = row.make(relative_position, robot, beacon, row.number(1), x, y, (xx, xy, yy))
        yield from (without_antennas(distance), bearing)  # This format has no antennas.


def _pose_priors(rows: Sequence[Row], chains: Mapping[str, _Chain], report: ReadReport) -> dict[str, Start]:
    """Return the first prior of each robot as its known initial pose."""
    starts: dict[str, Start] = {}
    for row in rows:
        robot = _letters(row, 2)
        if robot not in chains or row.fields[2] not in chains[robot].vertices:
            raise row.error(f"no vertex is called {brief(row.fields[2])}; add the vertex or remove this line")
        if robot in starts:
            report.leave_out("pose prior after a robot's first one", row.path, row.line)
        else:
            starts[robot] = row.make(Start, row.number(1), (row.number(3), row.number(4), row.number(5)))
    return starts


def _landmark_priors(rows: Sequence[Row], beacons: Mapping[str, str], report: ReadReport) -> dict[str, list[float]]:
    """Return the positions [x, y] of the beacons whose prior is precise enough to count as a known position."""
    positions = {}
    for row in rows:
        name = _member(row, 2, beacons)
        x, y, xx, _, yy = row.numbers(3, 8)
        if max(xx, yy) > _SURVEYED_SIGMA_M**2:
            report.leave_out(f"landmark prior with σ above {_SURVEYED_SIGMA_M:g} m", row.path, row.line)
        else:
            positions[name] = [x, y]
    return positions
