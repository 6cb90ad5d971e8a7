"""Writes PyFG files as the reference reader, MarineRoboticsGroup's PyFactorGraph, expects them.

Each odometry step ends in a ``VERTEX_SE2`` that holds the ground truth. Ranges connect the poses that are nearest in
time, and initial poses become ``VERTEX_SE2:PRIOR``. A robot must be named by one capital letter other than L. Beacons
become the landmarks L0, L1 and so on. The reference reader accepts no comments.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from itertools import chain as together
from pathlib import Path
from string import ascii_uppercase
from typing import Any

import numpy as np

from dgorl.configuration import Configuration, merge
from dgorl.logs.convert.chains import Chain, chains
from dgorl.logs.log import Log
from dgorl.logs.truth import first_odometry, starts_from
from dgorl.measurements import START_SIGMA, Range, Start
from dgorl.se2 import Array, wrap
from dgorl.sensing.kinds import BY_NAME

LETTERS = ascii_uppercase.replace("L", "")
SAMPLED = 0.9
"""Ground truth with at least this many rows per odometry pose counts as sampled together with the odometry.

The vertices then keep the timestamps of the ground truth instead of being interpolated.
"""


def unsupported_data(log: Log) -> dict[str, str]:
    """Return the reasons why a log cannot be written as PyFG. Each key is the name to pass to ``--drop``."""
    driven, places = first_odometry(log.measurements), _beacon_positions(log)
    found = {robot: "a robot without odometry" for robot in log.robots if robot not in driven}
    found |= dict.fromkeys(log.tags, "a tag, which has no odometry")
    if any(not len(log.truth.get(robot, ())) for robot in log.robots):
        found["truth"] = "the log lacks it, so the vertices would be dead reckoned"
    for beacon, place in places.items():
        if place is None and not len(log.truth.get(beacon, ())):
            found[beacon] = "a beacon whose position is unknown"
    found |= dict.fromkeys(log.robots[len(LETTERS) :], f"the format allows {len(LETTERS)} robots")
    if known := sum(place is not None for place in places.values()):
        found["places"] = f"the fact that the positions of {known} beacons are known"
    return found


def with_naming_note(log: Log) -> Log:
    """Return the log with a note that lists the robots and beacons that the file renames, if there are any."""
    renamed = ", ".join(f"{name} is {letters}" for name, letters in _letters(log).items() if name != letters)
    return replace(log, notes=(*log.notes, f"PyFG requires single-letter names: {renamed}.")) if renamed else log


def write_pyfg(log: Log, path: Path) -> None:
    """Write a log as PyFG. Without ground truth, the vertices are dead reckoned from the initial poses."""
    names = _letters(log)
    derived = starts_from(log.truth, first_odometry(log.measurements))
    priors = {robot: start for robot, start in log.starts.items() if robot in derived and start != derived[robot]}
    by_robot = {robot: _Vertices(log, poses) for robot, poses in chains(log).items()}
    landmarks = sorted(_beacon_positions(log), key=lambda name: int(names[name][1:]))
    lines = together(
        *(poses.vertices(names[robot]) for robot, poses in by_robot.items()),
        (_line("VERTEX_XY", names[name], *_position(log, name)) for name in landmarks),
        (_prior(by_robot[robot].symbol(names[robot], start.stamp), start) for robot, start in priors.items()),
        *(poses.edges(names[robot]) for robot, poses in by_robot.items()),
        _ranges(log, names, by_robot),
    )
    with path.open("w", encoding="utf-8", newline="\n") as file:
        file.writelines(f"{line}\n" for line in lines)


def _beacon_positions(log: Log) -> Mapping[str, Any]:
    """Return the position of each beacon in meters, which is None if it is unknown."""
    places: Mapping[str, Any] = log.configuration.get("beacons", {})
    return places


def _position(log: Log, beacon: str) -> tuple[float, float]:
    truth = log.truth.get(beacon)
    x, y, *_ = truth[0, 1:3] if truth is not None and len(truth) else _beacon_positions(log)[beacon] or (0.0, 0.0)
    return float(x), float(y)


def _letters(log: Log) -> Mapping[str, str]:
    """Return the name in the file of each robot and beacon. Names that PyFactorGraph accepts are kept."""
    robots = dict(zip(log.robots, LETTERS, strict=False))
    if all(len(robot) == 1 and robot in LETTERS for robot in log.robots):
        robots = {robot: robot for robot in log.robots}
    keeps_beacons = all(re.fullmatch(r"L(0|[1-9]\d*)", beacon) for beacon in _beacon_positions(log))
    return robots | {beacon: beacon if keeps_beacons else f"L{k}" for k, beacon in enumerate(_beacon_positions(log))}


class _Vertices:
    """One robot's vertices: timestamps (N,) in seconds and poses (N, 3)."""

    def __init__(self, log: Log, chain: Chain) -> None:
        self.chain = chain
        truth, start = log.truth.get(chain.robot), log.starts.get(chain.robot)
        if truth is not None and len(truth):
            self.stamps, self.poses = _sampled(chain.stamps, truth)
        else:
            self.stamps, self.poses = chain.stamps, chain.dead_reckon(start.pose if start else (0.0, 0.0, 0.0))

    def symbol(self, name: str, stamp: float) -> str:
        """Return the name of the robot's vertex that is nearest in time to ``stamp``, such as ``A12``."""
        after = int(np.clip(np.searchsorted(self.stamps, stamp), 1, len(self.stamps) - 1))
        nearest = self.stamps[after - (stamp - self.stamps[after - 1] <= self.stamps[after] - stamp)]
        return f"{name}{np.searchsorted(self.stamps, nearest)}"

    def vertices(self, name: str) -> Iterator[str]:
        for k, (stamp, pose) in enumerate(zip(self.stamps.tolist(), self.poses.tolist(), strict=True)):
            yield _line("VERTEX_SE2", stamp, f"{name}{k}", *pose)

    def edges(self, name: str) -> Iterator[str]:
        chain = self.chain
        rows, columns = np.triu_indices(3)
        upper = chain.covariances[:, rows, columns]
        for k in chain.joined.tolist():
            step, covariance = chain.steps[k].tolist(), upper[k].tolist()
            yield _line("EDGE_SE2", float(chain.stamps[k]), f"{name}{k - 1}", f"{name}{k}", *step, *covariance)


def _sampled(stamps: Array, truth: Array) -> tuple[Array, Array]:
    """Return the timestamps (N,) and true poses (N, 3) to write for the odometry poses at ``stamps``.

    Ground truth that was sampled together with the odometry is used as it is. Other ground truth is interpolated.
    """
    after = np.clip(np.searchsorted(truth[:, 0], stamps), min(1, len(truth) - 1), len(truth) - 1)
    before = np.clip(after - 1, 0, None)
    nearest = np.where(stamps - truth[before, 0] <= truth[after, 0] - stamps, before, after)
    if len(np.unique(nearest)) == len(truth) >= SAMPLED * len(stamps):
        return truth[nearest, 0], truth[nearest, 1:]
    x, y = (np.interp(stamps, truth[:, 0], truth[:, k]) for k in (1, 2))
    theta = np.interp(stamps, truth[:, 0], np.unwrap(truth[:, 3]))
    return stamps, np.column_stack([x, y, wrap(theta)])


def _prior(symbol: str, start: Start) -> str:
    """Return the PyFG line ``VERTEX_SE2:PRIOR`` that gives the vertex ``symbol`` a known initial pose."""
    xx, yy, tt = (sigma**2 for sigma in START_SIGMA)
    return _line("VERTEX_SE2:PRIOR", start.stamp, symbol, *start.pose, xx, 0.0, 0.0, yy, 0.0, tt)


def _ranges(log: Log, names: Mapping[str, str], by_robot: Mapping[str, _Vertices]) -> Iterator[str]:
    usual, settings = BY_NAME["range"].calibrated, merge(Configuration(), log.configuration, str(log.path))
    for m in log.measurements:
        if isinstance(m, Range):
            sigma = m.sigma or usual(m, settings)[1]
            a, b = (
                by_robot[name].symbol(names[name], m.stamp) if name in by_robot else names[name]
                for name in (m.robot, m.peer)
            )
            yield _line("EDGE_RANGE", m.stamp, a, b, m.range, sigma**2)


def _line(*fields: str | float) -> str:
    return " ".join(field if isinstance(field, str) else repr(float(field)) for field in fields)
