"""Writes and reads TUM trajectories, as used by evo. Each row is ``t x y z qx qy qz qw``, in seconds and meters.

``NAME.tum`` is a robot's dead-reckoned trajectory from its initial pose, and ``NAME.truth.tum`` is its ground truth. A
folder holds a team, and a single file holds one trajectory.
"""

from pathlib import Path

import numpy as np

from dgorl import se2
from dgorl.errors import LogError
from dgorl.logs.convert.chains import chains
from dgorl.logs.log import Log, in_order
from dgorl.logs.text import Columns, TimeOrderCheck, dat_rows, text_of
from dgorl.logs.truth import first_odometry, starts_from, unique_by_time
from dgorl.measurements import LONGEST, Displacement, Measurement, valid_name
from dgorl.se2 import Array

COLUMNS: Columns = ("t", "x", "y", "z", "qx", "qy", "qz", "qw")
TRUTH, _ESCAPED_TRUTH = ".truth", "%2Etruth"
GYRO_AIDED = "# gyro_aided\n"
"""The comment that begins a TUM file if the trajectory's turns mostly come from a gyro."""


def tum_stem(robot: str) -> str:
    """Return a robot's name for its TUM files. A final ``.truth`` is escaped, so that it cannot mean ground truth."""
    return robot.removesuffix(TRUTH) + _ESCAPED_TRUTH if robot.endswith(TRUTH) else robot


def gaps(log: Log) -> dict[str, str]:
    """Check a log for odometry gaps, which TUM files cannot mark.

    Returns {"silences": reason} if there are any, and otherwise an empty dict. ``--drop silences`` accepts the gaps.
    """
    count = sum(len(chain.stamps) - len(chain.joined) - 1 for chain in chains(log).values())
    return {"silences": f"{count} odometry gaps, during which the robots would appear stationary"} if count else {}


def unsupported_data(log: Log) -> dict[str, str]:
    """Return the reasons why a log does not fit into one TUM file. Each key is the name to pass to ``--drop``."""
    driven, true = first_odometry(log.measurements), [robot for robot, rows in log.truth.items() if len(rows)]
    found = dict.fromkeys(log.robots[1:], "one file holds only one robot")
    if driven and true:
        found["truth"] = "one file holds either the odometry or the ground truth"
    return found | gaps(log)


def write_tum(log: Log, path: Path) -> None:
    """Write a log that has a single trajectory as one TUM file. Raises OSError."""
    (lines,) = _trajectories(log).values()
    path.write_text(lines, encoding="utf-8", newline="\n")


def write_tums(log: Log, path: Path) -> None:
    """Write a folder with one file per trajectory. Raises OSError."""
    path.mkdir(parents=True, exist_ok=True)
    for name, lines in _trajectories(log).items():
        (path / f"{name}.tum").write_text(lines, encoding="utf-8", newline="\n")


def _trajectories(log: Log) -> dict[str, str]:
    """Return the text of each TUM file of a log, by the file's name without its suffix."""
    found = {}
    for robot, chain in chains(log).items():
        start = log.starts.get(robot)
        header = GYRO_AIDED if 2 * sum(chain.gyro_aided) > len(chain.joined) else ""
        found[tum_stem(robot)] = header + _lines(
            chain.stamps, chain.dead_reckon(start.pose if start else (0.0, 0.0, 0.0))
        )
    true = {tum_stem(name) + TRUTH: _lines(rows[:, 0], rows[:, 1:]) for name, rows in log.truth.items() if len(rows)}
    if not found and not true:
        raise LogError(log.path, None, "there is no trajectory to write: the log has no odometry or ground truth")
    return found | true


def _lines(stamps: Array, poses: Array) -> str:
    half = poses[:, 2] / 2
    rows = np.column_stack([stamps, poses[:, :2], np.sin(half), np.cos(half)]).tolist()
    return "".join(f"{t!r} {x!r} {y!r} 0 0 0 {z!r} {w!r}\n" for t, x, y, z, w in rows)


def read_tum(path: Path) -> Log:
    """Read a TUM file or a folder of them. Raises LogError, also if there is only ground truth."""
    files = sorted(path.glob("*.tum")) if path.is_dir() else [path]
    measurements: list[Measurement] = []
    truth: dict[str, Array] = {}
    robots = []
    for file in files:
        name = file.name.removesuffix(".tum")
        robot = name.removesuffix(TRUTH).replace(_ESCAPED_TRUTH, TRUTH)
        if not valid_name(robot):
            raise LogError(
                file, None, "the file name is not a valid robot name; use letters, digits, `_`, `-`, dots; not `world`"
            )
        rows = _read(file)
        robots.append(robot)
        if not name.endswith(TRUTH):
            measurements += _odometry(robot, rows, gyro_aided=text_of(file).startswith(GYRO_AIDED.strip()))
        else:
            truth[robot] = rows
    if not measurements:
        raise LogError(path, None, "there is no odometry; add a file NAME.tum for each robot")
    starts = starts_from(truth, first_odometry(measurements))
    return Log(path, tuple(dict.fromkeys(robots)), in_order(measurements), truth, starts)


def _read(path: Path) -> Array:
    """Return the rows of a file as t, x, y and yaw (T, 4)."""
    forward, rows = TimeOrderCheck(), []
    for row in dat_rows(path, COLUMNS):
        t, x, y, _, a, b, c, w = row.numbers(0, 8)
        forward.check(row, t)
        if not 0.0 < a * a + b * b + c * c + w * w < 1e9:
            raise row.error("the quaternion is zero or not finite")
        rows.append([t, x, y, float(np.arctan2(2 * (w * c + a * b), w * w + a * a - b * b - c * c))])
    if not rows:
        raise LogError(path, None, "the file contains no poses")
    return unique_by_time(rows)


def _odometry(robot: str, rows: Array, *, gyro_aided: bool) -> list[Measurement]:
    """Return the odometry steps between consecutive poses. A step that lasts longer than ``LONGEST`` is left out."""
    steps = se2.between(rows[:-1, 1:], rows[1:, 1:]).tolist()
    stamps = rows[:, 0].tolist()
    return [
        Displacement(robot, start, end, dx, dy, dtheta, gyro_aided=gyro_aided)
        for start, end, (dx, dy, dtheta) in zip(stamps[:-1], stamps[1:], steps, strict=True)
        if end - start <= LONGEST
    ]
