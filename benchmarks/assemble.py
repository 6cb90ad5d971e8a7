"""Assemble teams from recordings of single robots, and score them.

Each robot of a team replays another segment of the recordings, which is moved rigidly into a common area. A range is
the true distance plus the recorded error of a real radio.
"""

import argparse
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import combinations
from math import inf
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np
from numpy.random import Generator

import dgorl
from benchmarks.data import FOLDER, RADIOS_FOLDER
from benchmarks.data.tracks import PERIOD_S, TRUTH_GAP_S, poses_at
from benchmarks.team_scores import format_scores, judge_team
from dgorl import DgorlError, Log, Range, YawRate, se2
from dgorl.errors import LogError
from dgorl.logs import layouts
from dgorl.logs.account import ReadReport
from dgorl.logs.columns import LENGTH, Column, Layout
from dgorl.logs.folder_files import find_files
from dgorl.logs.log import in_order
from dgorl.logs.names import with_robot_column
from dgorl.logs.table import read_table
from dgorl.logs.time_units import Timebase
from dgorl.logs.writer import write_folder
from dgorl.measurements import Measurement, Movement, Start
from dgorl.se2 import Array

_FIND_RADIOS = f"run `make data`, or pass --radios, such as FOLDER/{RADIOS_FOLDER} after `make data TRACKS=FOLDER`"
SIZES = (2, 3, 4, 5)
"""The numbers of robots, which consecutive teams take in turn."""
CLEARANCE_M = 0.5
RATES_HZ = (1.0, 10.0)
"""The limits of the ranging rate of a pair."""
LOSSES = (0.01, 0.3)
"""The limits of the share of lost ranges."""
LINK = Layout("t,error", (layouts.T, Column("error", units=LENGTH)))

Radio = Sequence[Array]
"""The recorded links of one radio. Each has rows of time from 0 and range error, in seconds and meters."""


@dataclass(frozen=True)
class Segment:
    """An interval of a log in which one robot has continuous odometry and ground truth."""

    log: Log
    robot: str
    start: float
    end: float


def read_segments(folders: Sequence[Path]) -> list[Segment]:
    """Return the longest segments of all robots in the log folders. Raises LogError for an unusable folder."""
    segments = []
    for folder in dict.fromkeys(folder.resolve() for folder in folders):
        log = _open_folder(folder)
        found = [segment for robot in log.robots if robot in log.truth for segment in _find_segments(log, robot)]
        if not found:
            remedy = f"add groundtruth.csv, with a row `t,robot,x,y,theta` at least every {TRUTH_GAP_S:g} s"
            raise LogError(folder, None, f"no robot has both odometry and ground truth; {remedy}")
        segments += found
    return segments


def _open_folder(folder: Path) -> Log:
    """Read a log folder. DGORL demands a table of ranges, so a folder without one is read with an empty one."""
    if not folder.is_dir():
        raise LogError(folder, None, "this is not a folder; name log folders with odometry.csv and groundtruth.csv")
    if "ranges" in find_files(folder, ReadReport()):
        return dgorl.open(folder)
    with TemporaryDirectory() as view:
        for path in folder.iterdir():
            Path(view, path.name).symlink_to(path)
        Path(view, "ranges.csv").write_text("t,from,to,range\n", encoding="utf-8")
        try:
            return replace(dgorl.open(view), path=folder)
        except LogError as error:
            raise LogError(folder / error.path.relative_to(view), error.line, error.what) from None


def _find_segments(log: Log, robot: str) -> Iterator[Segment]:
    runs: list[list[Movement]] = []
    for step in (m for m in log.measurements if isinstance(m, Movement) and m.robot == robot):
        if not runs or step.epoch != runs[-1][-1].epoch or step.start - runs[-1][-1].end > TRUTH_GAP_S:
            runs.append([])
        runs[-1].append(step)
    t = log.truth[robot][:, 0]
    for stamps in np.split(t, np.flatnonzero(np.diff(t) > TRUTH_GAP_S) + 1):
        for steps in runs:
            if (start := max(stamps[0], steps[0].start)) < (end := min(stamps[-1], steps[-1].end)):
                yield Segment(log, robot, float(start), float(end))


def read_radio(folder: Path) -> Radio:
    """Read the range errors in a folder, which has one table ``t,error`` for each link."""
    links = []
    for path in sorted(folder.glob("[!.]*.[cC][sS][vV]")):
        report = ReadReport()
        table = read_table(path, [LINK]).complete(("t", "error"), report)
        # The unit of time is detected as for one robot's odometry.
        table = Timebase(report).convert_odometry(with_robot_column(table, "robot", "link"))
        t, first = np.unique(table.numbers["t"], return_index=True)
        if len(t) < 2:
            raise LogError(path, None, "the link has fewer than two timestamps; add rows, or remove the file")
        links.append(np.column_stack([t - t[0], table.numbers["error"][first]]))
    if not links:
        raise LogError(folder, None, f"there are no CSV files with range errors; {_FIND_RADIOS}")
    return links


def assemble_team(
    segments: Sequence[Segment],
    radios: Sequence[Radio],
    number: int,
    *,
    seconds: float,
    area_m: float,
    robots: int | None = None,
    name: str = "team",
) -> Log:
    """Return the log of one team, whose random seed is its ``name`` and ``number``.

    The size is ``robots``, or else one of ``SIZES`` as far as the segments suffice. Raises DgorlError if they do not.
    """
    random = np.random.default_rng([number, *name.encode()])
    chosen = _cut(segments, seconds, random)[: robots or SIZES[number % len(SIZES)]]
    if len(chosen) < (needed := robots or min(SIZES)):
        raise DgorlError(
            f"A team needs {needed} segments of {seconds:g} s with continuous odometry and ground truth, but the "
            f"recordings hold {len(chosen)}. Add recordings, or lower --seconds."
        )
    team = {f"r{k}": segment for k, segment in enumerate(chosen, start=1)}
    truth = dict(zip(team, _spread(chosen, seconds, area_m, random), strict=True))
    measurements = [m for robot, segment in team.items() for m in _replay_motion(segment, robot)]
    measurements += _draw_ranges(truth, radios[random.integers(len(radios))], random)
    starts = {robot: Start(0.0, tuple(rows[0, 1:].tolist())) for robot, rows in truth.items()}
    types = {robot: kind for robot, segment in team.items() if (kind := _odometry_type(segment))}
    settings = {"odometry": types} if types else {}
    return Log(Path(f"{name}_{number}"), tuple(team), in_order(measurements), truth, starts, settings)


def _odometry_type(segment: Segment) -> str | None:
    types = segment.log.settings().odometry
    return types.get(segment.robot, types.get("default"))


def _cut(segments: Sequence[Segment], seconds: float, random: Generator) -> list[Segment]:
    """Return as many disjoint segments of one duration as fit, in random order."""
    parts = []
    for segment in segments:
        count, spare_s = divmod(segment.end - segment.start, seconds)
        first = segment.start + int(random.uniform(0, spare_s))  # Whole seconds rarely cut through an odometry step.
        parts += [replace(segment, start=first + k * seconds, end=first + (k + 1) * seconds) for k in range(int(count))]
    random.shuffle(parts)
    return parts


def _spread(segments: Sequence[Segment], seconds: float, area_m: float, random: Generator) -> list[Array]:
    """Return the true trajectories, each turned and centered at random. The area grows until no robots collide."""
    t = np.linspace(0.0, seconds, round(seconds / PERIOD_S) + 1)
    paths: list[Array] = []
    while len(paths) < len(segments):
        segment = segments[len(paths)]
        poses = poses_at(segment.log.truth[segment.robot], segment.start + t)
        poses[:, :2] -= poses[:, :2].mean(axis=0)
        poses = se2.compose(random.uniform(0, (area_m, area_m, 2 * np.pi)), poses)
        if any(np.linalg.norm((poses - other)[:, :2], axis=1).min() < CLEARANCE_M for other in paths):
            area_m *= 1.01
        else:
            paths.append(poses)
    return [np.column_stack([t, poses]) for poses in paths]


def _replay_motion(segment: Segment, robot: str) -> Iterator[Measurement]:
    """Yield a segment's odometry and gyro samples under another name, on a clock that starts at 0."""

    def shift(t: float) -> float:
        return round(t - segment.start, 6)

    end = shift(segment.end)
    for m in segment.log.measurements:
        if isinstance(m, Movement) and m.robot == segment.robot and 0 <= shift(m.start) < shift(m.end) <= end:
            yield replace(m, robot=robot, start=shift(m.start), end=shift(m.end), epoch=0)
        elif isinstance(m, YawRate) and m.robot == segment.robot and 0 <= shift(m.stamp) <= end:
            yield replace(m, robot=robot, stamp=shift(m.stamp))


def _draw_ranges(truth: dict[str, Array], radio: Radio, random: Generator) -> Iterator[Range]:
    """Yield the ranges of all pairs. Each pair replays one link back and forth, from a random time on."""
    rate_hz, loss = (np.exp(random.uniform(*np.log(limits))) for limits in (RATES_HZ, LOSSES))
    for robot, peer in combinations(truth, 2):
        t = np.arange(random.random(), truth[robot][-1, 0] * rate_hz) / rate_hz
        t = t[random.random(len(t)) >= loss].round(3)
        stamps, errors = radio[random.integers(len(radio))].T
        phase = (t / stamps[-1] + random.uniform(0, 2)) % 2
        # Interpolating the errors would reduce their noise, so the nearest one is taken.
        nearest = np.interp(np.minimum(phase, 2 - phase) * stamps[-1], stamps, np.arange(len(stamps))).round()
        distances = np.linalg.norm((poses_at(truth[robot], t) - poses_at(truth[peer], t))[:, :2], axis=1)
        ranges = (distances + errors[nearest.astype(int)]).round(3)
        yield from (Range(robot, peer, *row) for row in np.column_stack([t, ranges])[ranges > 0].tolist())


def _expand(folders: Sequence[Path]) -> list[Path]:
    """Replace each folder that holds no tables itself by the folders in it, if there are any."""
    found = []
    for folder in folders:
        inner = [] if any(folder.glob("*.[cC][sS][vV]*")) else sorted(folder.glob("[!.]*/"))
        found += inner or [folder]
    return found


def main(arguments: Sequence[str] | None = None) -> None:
    """Print the scores of teams that are assembled from the given folders, or write their logs."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.assemble", description=__doc__)
    parser.add_argument("folders", nargs="+", type=Path, help="Logs with odometry and ground truth, or their folder.")
    parser.add_argument("--teams", type=int, default=len(SIZES), help="Number of teams. Default: %(default)s.")
    parser.add_argument("--robots", type=int, help="Number of robots in each team. Default: 2 to 5 in turn.")
    parser.add_argument("--seconds", type=float, default=100, help="Duration of each log. Default: %(default)s.")
    parser.add_argument("--area", type=float, default=10, help="Side of the area in meters. Default: %(default)s.")
    parser.add_argument(
        "--radios",
        nargs="+",
        type=Path,
        default=[FOLDER / RADIOS_FOLDER],
        help="Radios with one CSV file `t,error` for each link, or their folder. Default: those of `make data`.",
    )
    parser.add_argument("--logs", type=Path, help="Only write the teams' logs into this folder.")
    given = parser.parse_args(arguments)
    if given.teams < 1 or (given.robots is not None and given.robots < 2):
        parser.error("--teams must be at least 1, and --robots at least 2")
    if not (6 <= given.seconds < inf and 1 <= given.area < inf):
        parser.error("--seconds must be at least 6, and --area at least 1")
    try:
        segments, radios = read_segments(_expand(given.folders)), list(map(read_radio, _expand(given.radios)))
        rows = {}
        for number in range(given.teams):
            log = assemble_team(segments, radios, number, seconds=given.seconds, area_m=given.area, robots=given.robots)
            if given.logs:
                write_folder(log, given.logs / log.path)
                print(given.logs / log.path)
            else:
                rows[f"{log.path}, {len(log.robots)} robots"] = [judge_team(log)]
    except (DgorlError, OSError) as error:
        sys.exit(f"error: {error}")
    if rows:
        print("Each cell gives the figure from unknown and then from known initial poses.\n")
        print(format_scores("Team", {**rows, "All": [team for (team,) in rows.values()]}))


if __name__ == "__main__":
    main()
