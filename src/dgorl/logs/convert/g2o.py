"""Writes and reads g2o pose graphs. The format has no range measurements.

The ``VERTEX_SE2`` poses are dead reckoned from the initial poses. ``EDGE_SE2`` holds odometry and relative poses, with
the information matrix in the frame of the second vertex. Robots and timestamps are stored in comments at the end of the
file, where GTSAM's reader tolerates them. A file without these comments cannot be read as a log.
"""

from collections.abc import Iterator, Mapping
from pathlib import Path

import numpy as np

from dgorl.errors import LogError
from dgorl.io.text import brief
from dgorl.logs.convert.chains import Chain, at_start, chains
from dgorl.logs.log import Log, in_order
from dgorl.logs.text import Columns, Row, text_of
from dgorl.logs.truth import first_odometry
from dgorl.measurements import Covariance, Displacement, Measurement, RelativePose, Start, valid_name
from dgorl.se2 import Array

UPPER = np.triu_indices(3)

VERTEX: Columns = ("type", "id", "x", "y", "theta")
EDGE: Columns = ("type", "from", "to", "dx", "dy", "dtheta", "xx", "xy", "xt", "yy", "yt", "tt")
POSE: Columns = ("#", "type", "id", "t", "robot")
"""The columns of a ``# POSE`` comment, which gives the timestamp and the robot of a vertex."""
START: Columns = ("#", "type", "robot", "t", "x", "y", "theta")
SEEN: Columns = ("#", "type", "from", "to", "t")
"""The columns of a ``# SEEN`` comment, which gives the timestamp of a relative pose between two vertices."""
GYRO_AIDED: Columns = ("#", "type", "id")
"""The columns of a ``# GYRO_AIDED`` comment, which marks the odometry edge that ends at a vertex as gyro-aided."""
COLUMNS: Mapping[str, Columns] = {
    "VERTEX_SE2": VERTEX,
    "EDGE_SE2": EDGE,
    "POSE": POSE,
    "START": START,
    "SEEN": SEEN,
    "GYRO_AIDED": GYRO_AIDED,
}


def unsupported_data(log: Log) -> dict[str, str]:
    """Return the robots that a g2o file cannot hold because they have no odometry, each with that reason."""
    driven = first_odometry(log.measurements)
    return {robot: "a robot without odometry" for robot in log.robots if robot not in driven}


def write_g2o(log: Log, path: Path) -> None:
    """Write the odometry and relative poses of a log. Raises OSError."""
    by_robot = chains(log)
    first = dict(
        zip(by_robot, np.cumsum([0, *(len(chain.stamps) for chain in by_robot.values())]).tolist(), strict=False)
    )
    with path.open("w", encoding="utf-8", newline="\n") as file:
        for robot, chain in by_robot.items():
            start = log.starts.get(robot)
            for k, pose in enumerate(
                chain.dead_reckon(start.pose if start else (0.0, 0.0, 0.0)).tolist(), first[robot]
            ):
                file.write(_line("VERTEX_SE2", k, *pose))
        for robot, chain in by_robot.items():
            for k in chain.joined.tolist():
                at = first[robot] + k
                file.write(_line("EDGE_SE2", at - 1, at, *chain.steps[k].tolist(), *_inverse(chain.covariances[k])))
        seen = [m for m in log.measurements if isinstance(m, RelativePose)]
        ends = [tuple(first[r] + _nearest(by_robot[r], m.stamp) for r in (m.reference, m.robot)) for m in seen]
        for m, (a, b) in zip(seen, ends, strict=True):
            xx, xy, xt, yy, yt, tt = m.covariance
            matrix = np.array([[xx, xy, xt], [xy, yy, yt], [xt, yt, tt]])
            file.write(_line("EDGE_SE2", a, b, m.x, m.y, m.theta, *_inverse(matrix)))
        file.write("# The following comments give DGORL the robot and the time in seconds of each pose.\n")
        for robot, chain in by_robot.items():
            file.writelines(_line("# POSE", k, t, robot) for k, t in enumerate(chain.stamps.tolist(), first[robot]))
            file.writelines(_line("# GYRO_AIDED", k) for k, aided in enumerate(chain.gyro_aided, first[robot]) if aided)
        file.writelines(_line("# START", r, s.stamp, *s.pose) for r, s in log.starts.items() if r in by_robot)
        file.writelines(_line("# SEEN", a, b, m.stamp) for m, (a, b) in zip(seen, ends, strict=True))


def _nearest(chain: Chain, stamp: float) -> int:
    return int(np.argmin(np.abs(chain.stamps - stamp)))


def _inverse(matrix: Array) -> list[float]:
    """Return the upper triangle of a matrix's inverse."""
    inverse = np.linalg.inv(matrix)
    values: list[float] = (0.5 * (inverse + inverse.T))[UPPER].tolist()
    return values


def _line(*fields: str | float) -> str:
    return " ".join(field if isinstance(field, str) else repr(field) for field in fields) + "\n"


def read_g2o(path: Path) -> Log:
    """Read a g2o file that :func:`write_g2o` wrote. Raises LogError."""
    rows = list(_rows(path))
    poses = {row.whole(2): (row.number(3), _robot(row, 4)) for row in rows if row.columns is POSE}
    if not poses:
        what = "the poses have no robots or timestamps; only g2o files written by `dgorl convert` can be read"
        raise LogError(path, None, what)
    robots = tuple(dict.fromkeys(robot for _, robot in poses.values()))
    seen = iter([row for row in rows if row.columns is SEEN])
    aided = {row.whole(2) for row in rows if row.columns is GYRO_AIDED}
    measurements: list[Measurement] = []
    for row in rows:
        if row.columns is EDGE:
            for index in (1, 2):
                if row.whole(index) not in poses:
                    raise row.error(
                        f"vertex {brief(row.fields[index])} has no `# POSE` comment with its time and robot"
                    )
            measurements.append(_edge(row, poses, seen, gyro_aided=row.whole(2) in aided))
    if not any(isinstance(m, Displacement) for m in measurements):
        raise LogError(path, None, "the file contains no odometry, so the robots' motion is unknown")
    starts = {
        _robot(row, 2): row.make(Start, row.number(3), (row.number(4), row.number(5), row.number(6)))
        for row in rows
        if row.columns is START and row.fields[2] in robots
    }
    return Log(path, robots, in_order(measurements), starts=starts)


def _rows(path: Path) -> Iterator[Row]:
    for number, line in enumerate(text_of(path).split("\n"), start=1):
        fields = line.split()
        kind = "" if not fields else fields[1] if fields[0] == "#" and len(fields) > 1 else fields[0]
        columns = COLUMNS.get(kind)
        if columns is None or (columns[0] == "#") != (fields[0] == "#"):
            if fields and not fields[0].startswith("#"):
                raise LogError(path, number, f"{brief(kind)} is not supported; use only VERTEX_SE2 and EDGE_SE2")
            continue
        if len(fields) != len(columns):
            raise LogError(path, number, f"{kind} needs {len(columns)} columns, got {len(fields)}")
        yield Row(path, number, columns, fields)


def _robot(row: Row, index: int) -> str:
    name = row.fields[index]
    if not valid_name(name):
        raise row.error(f"{brief(name)} cannot be a robot's name")
    return name


def _edge(row: Row, poses: Mapping[int, tuple[float, str]], seen: Iterator[Row], *, gyro_aided: bool) -> Measurement:
    """Convert an edge to odometry if both vertices belong to one robot, and to a relative pose otherwise."""
    (start, a), (end, b) = poses[row.whole(1)], poses[row.whole(2)]
    pose, covariance = row.numbers(3, 6), _covariance(row)
    if a == b:
        return row.make(Displacement, a, start, end, *pose, at_start(covariance, pose[2]), 0, gyro_aided)
    comment = next(seen, None)
    return row.make(RelativePose, a, b, end if comment is None else comment.number(4), *pose, _upper(covariance))


def _covariance(row: Row) -> Array:
    information = np.zeros((3, 3))
    information[UPPER] = row.numbers(6, 12)
    information += np.triu(information, 1).T
    try:
        return np.asarray(np.linalg.inv(information), dtype=float)
    except np.linalg.LinAlgError:
        raise row.error("the information matrix is singular") from None


def _upper(matrix: Array) -> Covariance:
    xx, xy, xt, yy, yt, tt = matrix[UPPER].tolist()
    return xx, xy, xt, yy, yt, tt
