"""Writes a log as a log folder. Reading the folder gives the same numbers, to the last bit."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from dgorl.errors import LogError
from dgorl.io.output_files import output_folder
from dgorl.logs.log import Log
from dgorl.logs.simulated_ranges import SIMULATED_RANGES
from dgorl.logs.team_yaml import SECTIONS, TeamYaml, team_text
from dgorl.logs.terrain import terrain_bytes
from dgorl.logs.truth import find_true_z
from dgorl.measurements import (
    Displacement,
    Fix,
    Height,
    Measurement,
    Movement,
    Odometry,
    RelativePose,
    Scalar,
    YawRate,
    valid_name,
)
from dgorl.occupancy.files import write_map
from dgorl.occupancy.setting import to_map
from dgorl.sensing.fixes import LARGEST_HEADING
from dgorl.sensing.kinds import KINDS, Kind, base_class, values_of

FILES = (
    "odometry.csv", *(kind.file for kind in KINDS), "heights.csv", "relative_poses.csv", "altitude.csv", "terrain.npz",
    "groundtruth.csv", "imu.csv", "fixes.csv",
)  # fmt: skip
"""The files that a log folder may hold besides team.yaml."""

_COVARIANCE = "cxx,cxy,cxt,cyy,cyt,ctt"

_Table = tuple[str, Iterable[Sequence[object]]]
"""A header line and the rows below it."""


def write_folder(log: Log, path: str | Path, comment: str = "") -> None:
    """Write a log into a folder, replacing a log that this function wrote there before.

    ``comment`` becomes the first line of team.yaml. Raises OutputError if any other file is in the way. Raises LogError
    for what the format cannot hold: priors, twists mixed with displacements, epochs out of order, settings other than
    those of the sensors, and invalid robot names. In both cases the folder is unchanged.
    """
    path = Path(path)
    comment = comment or (SIMULATED_RANGES if SIMULATED_RANGES in log.notes else "")
    team, tables = _team(log, path), dict(_tables(log, path))
    site_map = to_map(log.configuration.get("site_map"))
    with output_folder(path, "log", planned=["team.yaml", *FILES]) as staging:
        (staging / "team.yaml").write_text((f"# {comment}\n" if comment else "") + team_text(team), encoding="utf-8")
        for name, (header, rows) in tables.items():
            with (staging / name).open("w", encoding="utf-8", newline="\n") as file:
                file.write(f"{header}\n")
                file.writelines(map(csv_line, rows))
        if site_map is not None:
            write_map(site_map, staging)
        if log.terrain is not None:
            (staging / "terrain.npz").write_bytes(terrain_bytes(log.terrain))


def _team(log: Log, path: Path) -> TeamYaml:
    for name in log.robots:
        if not valid_name(name):
            hint = "use letters, digits, `_`, `-` and dots, and avoid `world`"
            raise LogError(path, None, f"a log folder cannot name a robot `{name}`; {hint}")
    for key in log.configuration:
        if key not in SECTIONS:
            raise LogError(path, None, f"a log folder cannot hold the setting `{key}`; put it in a configuration file")
    start = {robot: start.pose for robot, start in log.starts.items()}
    stamps = {robot: start.stamp for robot, start in log.starts.items()}
    team = TeamYaml(log.robots, _epochs(log), start, stamps, log.configuration)
    for m in log.measurements:
        if isinstance(m, Movement) and (
            team.epoch(m.robot, m.start) != m.epoch or team.is_kidnapped_within(m.robot, m.start, m.end)
        ):
            raise LogError(
                path,
                None,
                f"the epochs of {m.robot} must follow one another in time (see {m.start!r}); "
                "renumber them, or add `--drop epochs`",
            )
    return team


def _epochs(log: Log) -> Mapping[str, tuple[float, ...]]:
    """Return, for each robot whose odometry restarted, the times of the restarts in seconds."""
    begins: dict[str, dict[int, float]] = {}
    for m in log.measurements:
        if isinstance(m, Movement):
            epochs = begins.setdefault(m.robot, {})
            epochs[m.epoch] = min(epochs.get(m.epoch, m.start), m.start)
    times = {
        robot: tuple(min(t for epoch, t in epochs.items() if epoch >= k) for k in range(1, max(epochs) + 1))
        for robot, epochs in begins.items()
    }
    return {robot: stamps for robot, stamps in times.items() if stamps}


def _tables(log: Log, path: Path) -> Iterator[tuple[str, _Table]]:
    """Yield the name and the content of every table that the log needs."""
    if any(isinstance(m, RelativePose) and m.prior for m in log.measurements):
        raise LogError(path, None, "a log folder holds known initial poses only in team.yaml; remove the priors")
    if {Odometry, Displacement} <= set(map(base_class, set(map(type, log.measurements)))):
        raise LogError(path, None, "a log folder holds either twists or displacements as odometry, not both")
    yield from (each for each in measurement_tables(log.measurements) if log.robots or each[0] != "odometry.csv")
    if log.altitudes:
        yield "altitude.csv", ("t,robot,height,sigma", [(m.stamp, m.robot, m.height, m.sigma) for m in log.altitudes])
    if any(map(len, log.truth.values())):
        yield "groundtruth.csv", _truth_table(log)


def _truth_table(log: Log) -> _Table:
    rows: list[Any] = []
    for robot, poses in log.truth.items():
        own = [(t, robot, *pose) for t, *pose in poses.tolist()]
        if log.true_heights:
            heights = find_true_z(log, robot).tolist() if robot in log.true_heights else [None] * len(own)
            own = [(*row, z) for row, z in zip(own, heights, strict=True)]
        rows += own
    return "t,robot,x,y,theta,z" if log.true_heights else "t,robot,x,y,theta", rows


def measurement_tables(
    measurements: Iterable[Measurement], *, all_columns: bool = False
) -> Iterator[tuple[str, _Table]]:
    """Yield the name and the content of each table for these measurements, whose odometry must be of one class.

    With ``all_columns``, the optional columns are written even if they are unused, so that later rows fit as well.
    """
    by_class: dict[type, list[Any]] = defaultdict(list)
    for m in measurements:
        by_class[base_class(type(m))].append(m)
    poses = by_class[RelativePose]
    yield "odometry.csv", _odometry(by_class[Odometry] or by_class[Displacement], all_columns)
    # The reader needs one table of measurements between robots, even if it is empty.
    is_empty = not poses and not any(by_class[kind.measurement] for kind in KINDS)
    for kind in KINDS:
        if by_class[kind.measurement] or (is_empty and kind.name == "range"):
            yield kind.file, _between_robots(kind, by_class[kind.measurement], all_columns)
    optional: dict[str, tuple[str, list[Sequence[object]]]] = {
        "relative_poses.csv": (
            f"t,from,to,x,y,theta,{_COVARIANCE}",
            [(m.stamp, m.reference, m.robot, m.x, m.y, m.theta, *m.covariance) for m in poses],
        ),
        "heights.csv": ("t,robot,z,sigma", [(m.stamp, m.robot, m.z, m.sigma) for m in by_class[Height]]),
        "imu.csv": ("t,robot,yaw_rate", [(m.stamp, m.robot, m.yaw_rate) for m in by_class[YawRate]]),
    }
    yield from ((name, table) for name, table in optional.items() if table[1])
    if by_class[Fix]:
        yield "fixes.csv", _fixes(by_class[Fix], all_columns)


def csv_line(row: Sequence[object]) -> str:
    """Return a row of a table as text, with its line break."""
    return ",".join(map(_cell, row)) + "\n"


def _odometry(steps: Sequence[Movement], all_columns: bool) -> _Table:
    has_covariance = any(isinstance(m, Displacement) and (all_columns or m.covariance is not None) for m in steps)
    has_gyro = all_columns or any(m.gyro_aided for m in steps)
    header = "start,end,robot," + ("v,omega" if steps and isinstance(steps[0], Odometry) else "dx,dy,dtheta")

    def row(m: Movement) -> list[object]:
        values: list[object] = [m.start, m.end, m.robot]
        if isinstance(m, Odometry):
            values += m.v, m.omega
        else:
            values += m.dx, m.dy, m.dtheta, *(m.covariance or (None,) * 6 * has_covariance)
        return [*values, int(m.gyro_aided)] if has_gyro else values

    return header + f",{_COVARIANCE}" * has_covariance + ",gyro_aided" * has_gyro, map(row, steps)


def _between_robots(kind: Kind, measurements: Sequence[Scalar], all_columns: bool) -> _Table:
    """Return the CSV table of ranges, RSSI or bearings.

    Columns for exchange numbers, antennas and NLOS probabilities appear only if used, or with ``all_columns``.
    """
    rows = list(map(values_of, measurements))
    optional = ["sigma"] if "sigma" in kind.fields else []
    if any(row.exchange is not None for row in rows):
        optional.append("exchange")
    if any(row.from_antenna or row.to_antenna for row in rows):
        optional += "from_antenna", "to_antenna"
    if any(row.nlos_probability is not None for row in rows):
        optional.append("nlos_probability")
    optional = [name for name, *_ in kind.optional] if all_columns else optional
    header = ",".join(["t", "from", "to", kind.name, *optional])
    return header, ((r.stamp, r.first, r.second, r.value, *(getattr(r, name) for name in optional)) for r in rows)


def _fixes(fixes: Sequence[Fix], all_columns: bool) -> _Table:
    has_covariance = all_columns or any(m.covariance for m in fixes)
    has_antenna = all_columns or any(any(m.antenna) for m in fixes)
    has_operator = all_columns or any(m.by_operator for m in fixes)
    needs_unit = all_columns or any(abs(m.theta or 0.0) > LARGEST_HEADING for m in fixes)
    header = f"t,robot,x,y,{'theta_rad' if needs_unit else 'theta'},sigma,heading_sigma"
    if has_covariance:
        header += f",{_COVARIANCE}"
    if has_antenna:
        header += ",antenna_x,antenna_y"
    if has_operator:
        header += ",by_operator"

    def row(m: Fix) -> list[object]:
        values: list[object] = [m.stamp, m.robot, m.x, m.y, m.theta, m.sigma, m.heading_sigma]
        if m.covariance and m.theta is None:
            xx, xy, yy = m.covariance
            values += xx, xy, None, yy, None, None
        elif has_covariance:
            values += m.covariance or (None,) * 6
        if has_antenna:
            values += m.antenna
        return [*values, int(m.by_operator)] if has_operator else values

    return header, map(row, fixes)


def _cell(value: object) -> str:
    if value is None:
        return ""
    return repr(float(value)) if isinstance(value, float) else str(value)
