"""Reads a log folder: tables of odometry, measurements and ground truth, and an optional team.yaml."""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from itertools import chain, pairwise
from pathlib import Path
from types import MappingProxyType
from typing import Any

import numpy as np

from dgorl.configuration import FIX_SETTINGS, Configuration, has_surveyed_beacons, merge, overlay, sole_tag_in, tags_in
from dgorl.errors import LogError, MissingExtraError
from dgorl.io.size_limits import LOG_DURATION_S
from dgorl.io.text import brief
from dgorl.logs import layouts, px4, sensor_tables, ulog, wide_tables
from dgorl.logs.account import KIDNAPPED, ReadReport
from dgorl.logs.columns import Column, Layout
from dgorl.logs.fix_table import lacks_origin, read_fixes
from dgorl.logs.folder_files import TableFile, find_files, name_parts
from dgorl.logs.log import Log, in_order
from dgorl.logs.names import Roster, similar_name, with_robot_column
from dgorl.logs.odometry import merge_parts, odometry_steps, read_odometry_table
from dgorl.logs.odometry_heights import choose_heights, with_z
from dgorl.logs.own_tables import find_own_tables
from dgorl.logs.radio_names import find_radio_names
from dgorl.logs.simulated_ranges import SIMULATED_RANGES, is_marked
from dgorl.logs.stamps import LogStamps, Span, active_spans, check_within, odometry_span
from dgorl.logs.table import HeaderError, Table, possible_headers, read_table
from dgorl.logs.team_yaml import TeamYaml, read_team
from dgorl.logs.terrain import read_terrain
from dgorl.logs.text import rounding
from dgorl.logs.time_units import Timebase, is_in_unix_time
from dgorl.logs.truth import first_odometry, starts_from, true_heights_of, truth_of
from dgorl.measurements import Height, Measurement, Movement, Range, Start
from dgorl.se2 import Array
from dgorl.sensing.fixes import NEEDS_ORIGIN
from dgorl.sensing.kinds import KINDS, Kind
from dgorl.sensing.screening import screen

_BETWEEN_ROBOTS = (*(kind.plural for kind in KINDS), "relative_poses")


def read_folder(
    path: Path,
    members: Mapping[str, Any] = MappingProxyType({}),
    config: Path | None = None,
    needs_links: bool = True,
    *,
    for_survey: bool = False,
) -> Log:
    """Read a log folder. Raises LogError with the file and the line of anything that is corrupt or ambiguous.

    ``members`` are the user's settings, which may declare the beacons that team.yaml lacks. ``config`` is their file,
    which may lie in the folder. Unless it ``needs_links``, the folder may lack all measurements between robots.
    If it is read ``for_survey``, it needs no odometry.
    """
    return _FolderReader(path, members, config, needs_links, for_survey).read()


class _FolderReader:
    """Reads one log folder, and holds what its tables share: the team, the time unit and the report of skipped rows."""

    def __init__(
        self, path: Path, members: Mapping[str, Any], config: Path | None, needs_links: bool, for_survey: bool
    ) -> None:
        self._path, self._report = path, ReadReport()
        self._needs_links = needs_links
        self._files = find_files(path, self._report, [config] if config else [])
        self._team_path = self._files["team"][0].path if "team" in self._files else path / "team.yaml"
        team = read_team(self._team_path) if "team" in self._files else TeamYaml(())
        if is_marked(self._team_path):
            self._report.note(SIMULATED_RANGES)
        self._team = team.with_beacons(members.get("beacons", {}))
        self._declared_tags = tags_in(overlay(self._team.configuration, members))
        self._fix_settings = {name: members[name] for name in FIX_SETTINGS if name in members}
        self._members = members
        self._sole_tag = sole_tag_in(overlay(self._team.configuration, members))
        beacons = self._team.configuration.get("beacons", ())
        self._tags = tags_in(self._team.configuration)
        names = dict.fromkeys((*self._team.robots, *self._tags))
        self._roster = Roster(names, beacons, self._report, is_open=not self._team.robots)
        self._timebase = Timebase(self._report, own_tables=find_own_tables(path, team))
        self._stamps = LogStamps()
        self._px4_tables: dict[str, list[Table]] = {"heights": [], "imu": []}
        self._odometry_z: dict[str, list[Array]] = {}
        types = self._team.configuration.get("odometry", {})
        expects_odometry = isinstance(types, str) or len(types) > len(self._tags)
        self._needs_odometry = expects_odometry or not has_surveyed_beacons(self._team.configuration)
        if for_survey and "odometry" not in self._files:
            self._needs_odometry = False

    def read(self) -> Log:
        report = self._report
        odometry, row_counts = self._odometry()
        measurements = list(self._sensor_measurements())
        measurements += self._odometry_heights({m.robot for m in measurements if isinstance(m, Height)})
        altitude_tables = self._tables("altitude", [layouts.ALTITUDES], ["robot"])
        altitudes = tuple(row for table in altitude_tables for row in sensor_tables.altitudes(table, report))
        self._stamps.check()
        ends = [step for steps in odometry.values() for step in (steps[0], steps[-1])]
        if not odometry:
            self._declare_tags(measurements)
        span, first = odometry_span(ends or measurements), first_odometry(ends, self._roster.beacons)
        robots = self._team.robots or self._found_robots(first)
        self._team.check_names(self._team_path, robots)
        self._check_team_times(span)
        truth_layouts = layouts.POSES if odometry else layouts.POSES_OR_POSITIONS
        truth_tables = list(self._tables("groundtruth", truth_layouts, ["robot"]))
        truth = truth_of(truth_tables, span, report)
        if "groundtruth" in self._files and not truth:
            for file in self._files["groundtruth"]:
                report.unread.setdefault(file.path.name, "it has no valid rows")
        skipped = report.skipped
        return Log(
            self._path,
            robots,
            in_order(chain(*(odometry[robot] for robot in sorted(odometry)), screen(measurements, skipped, odometry))),
            truth,
            starts_from(truth, first) if self._team.start is None else self._starts(first),
            dict(self._team.configuration),
            dict(skipped),
            dict(row_counts),
            altitudes=altitudes,
            terrain=read_terrain(self._files["terrain"][0].path) if "terrain" in self._files else None,
            notes=report.notes,
            unread=report.unread,
            faults=tuple(report.faults),
            true_heights=true_heights_of(truth_tables),
        )

    @cached_property
    def _settings(self) -> Configuration:
        return merge(Configuration(), overlay(self._team.configuration, self._members), str(self._team_path))

    def _odometry_heights(self, measured: set[str]) -> list[Height]:
        """Return the heights from the z of the odometry, for the robots that have not ``measured`` any."""
        if not self._odometry_z and not self._members.get("heights_from_odometry"):
            return []
        rows = {robot: np.concatenate(parts) for robot, parts in self._odometry_z.items()}
        in_time_order = {robot: own[np.argsort(own[:, 0], kind="stable")] for robot, own in rows.items()}
        heights, notes = choose_heights(
            in_time_order, measured, self._path, is_used=self._settings.heights_from_odometry
        )
        for note in notes:
            self._report.note(note)
        return heights

    def _odometry(self) -> tuple[dict[str, Sequence[Movement]], Counter[str]]:
        """Return each robot's odometry in the order of time, and the number of rows that each robot has."""
        if "odometry" not in self._files and self._needs_odometry:
            unread = "".join(f"; {name} is not read ({why})" for name, why in list(self._report.unread.items())[:2])
            what = f"no such file; a log needs odometry.csv, or a file such as r1.tum for each robot{unread}"
            anchors = "if team.yaml or --config gives the anchors' positions under `beacons`"
            raise LogError(self._path / "odometry.csv", None, f"{what}; tags among anchors need none, {anchors}")
        row_counts = Counter[str]()
        tables: dict[str, list[Table]] = {}
        for file, written in self._odometry_tables():
            table = self._timebase.convert_odometry(written)
            self._stamps.add_table(table, "odometry")
            if table.layout is layouts.HELD_TWISTS:  # Each row becomes up to ten steps, which could exhaust the memory.
                active_s = sum(last - first for first, last in active_spans(table.numbers["t"]))
                LOG_DURATION_S.check(active_s, file.path, "check that the timestamps are in seconds, or split the log")
            for robot, rows in table.groups("robot").items():
                row_counts[robot] += len(rows)
                if "z" in rows and px4.is_converted(rows):
                    self._px4_tables["heights"].append(px4.heights_in(rows))
                elif "z" in rows:
                    positions = np.column_stack([rows.numbers[name] for name in ("t", "x", "y", "z")])
                    self._odometry_z.setdefault(robot, []).append(np.pad(positions, ((0, 0), (0, 3))))
                    rows = replace(rows, numbers={name: each for name, each in rows.numbers.items() if name != "z"})
                tables.setdefault(robot, []).append(rows)
        parts: dict[str, list[tuple[Table, Sequence[Movement]]]] = {}
        for robot, own_tables in tables.items():
            for rows in merge_parts(own_tables):
                if steps := odometry_steps(robot, rows, self._report):
                    parts.setdefault(robot, []).append((rows, steps))
                elif len(rows) == 1:
                    place = f"{rows.path.name}:{rows.lines[0]}"
                    self._report.note(f"{place}: one row of {robot} alone gives no odometry. Check the robot's name.")
        odometry = {robot: steps for robot, own in parts.items() if (steps := self._with_epochs(robot, own))}
        if not odometry and (self._needs_odometry or row_counts):
            what = "holds no odometry; each robot needs at least two rows with different timestamps"
            raise LogError(self._files["odometry"][0].path, None, what)
        return odometry, row_counts

    def _odometry_tables(self) -> Iterator[tuple[TableFile, Table]]:
        """Yield the odometry files with their cleaned tables. PX4's unusable files are left out if possible."""
        sources: dict[str, TableFile] = {}
        errors: list[LogError | MissingExtraError] = []
        for file in self._files.get("odometry", ()):
            name = str(file.path.relative_to(self._path))
            if file.is_fallback and (reason := self._find_reason_to_skip(file, sources)):
                self._report.unread[name] = reason
                continue
            try:
                table = self._cleaned(self._read_odometry(file), file, ["robot"])
            except (LogError, MissingExtraError) as error:
                is_optional = file.is_fallback and file.path.suffix.lower() == ulog.SUFFIX
                if not is_optional and not isinstance(error, px4.NoPositionError):
                    raise
                errors.append(error)
                self._report.unread[name] = str(error).removeprefix(f"{file.path}: ")
                continue
            sources = dict.fromkeys(table.texts["robot"].first_rows(), file) | sources
            yield file, table
        if errors and self._needs_odometry and not sources:
            raise errors[0]

    def _find_reason_to_skip(self, file: TableFile, sources: Mapping[str, TableFile]) -> str | None:
        """Return why a fallback is not read, or None. ``sources`` holds each robot's first odometry file so far."""
        preferred = {robot: source for robot, source in sources.items() if source.rank < file.rank}
        robot = self._robot_in(file.qualifier)
        if robot in preferred or (preferred and robot is None):
            source = preferred[robot or next(iter(preferred))]
            return f"{source.path.name} is read instead"
        if robot in self._declared_tags:
            return f"{robot} is declared as a tag"
        if self._needs_odometry or any(self._robot_in(each.qualifier) for each in self._files["odometry"]):
            return None
        if radios := [*self._radios.robots, *self._roster.robots, *self._declared_tags]:
            return f"its name is not that of a radio; for odometry, put it into a folder such as {brief(radios[0])}"
        return None

    def _read_odometry(self, file: TableFile) -> Table:
        if file.path.suffix.lower() != ulog.SUFFIX:
            reads_z = self._settings.heights_from_odometry is not False
            table = read_odometry_table(file.path, self._report, may_be_tum=bool(file.qualifier), reads_z=reads_z)
            if px4.is_converted(table):
                px4.check_positions(table)
            return table
        poses, gyro = ulog.read_ulog(file.path, self._report, in_unix_time=self._is_in_unix_time)
        px4.check_positions(poses)
        self._px4_tables["imu"] += [] if gyro is None else [self._cleaned(gyro, file, ["robot"])]
        if not self._is_in_unix_time and len(self._files["odometry"]) > 1:
            self._report.note(
                "The timestamps of each ULog file count from the start of its autopilot. Unless all started together, "
                "give the ranges in Unix time, so that GNSS time is used, or export the files and align their clocks."
            )
        return poses

    @cached_property
    def _is_in_unix_time(self) -> bool:
        """Whether the measurements between robots are in Unix time. ULog files then use that clock too."""
        for file in (file for role in _BETWEEN_ROBOTS for file in self._files.get(role, ())):
            with suppress(HeaderError):
                return is_in_unix_time(read_table(file.path, [layouts.STAMPS]))
        return False

    def _declare_tags(self, measurements: Sequence[Measurement]) -> None:
        """Declare all names but the beacons as tags, in a log without odometry. Raises LogError if it has no range."""
        if not any(isinstance(m, Range) for m in measurements):
            what = "the log has neither odometry nor ranges; add odometry.csv, or ranges.csv for tags among anchors"
            raise LogError(self._path, None, what)
        if new := [name for name in self._roster.robots if name not in self._tags]:
            self._report.note(f"The log has no odometry, so these names are read as tags: {brief(', '.join(new))}.")
            self._tags += tuple(new)
            settings = {**self._team.configuration, "odometry": dict.fromkeys(self._tags, "none")}
            self._team = replace(self._team, configuration=settings)

    def _with_epochs(self, robot: str, parts: list[tuple[Table, Sequence[Movement]]]) -> Sequence[Movement]:
        """Return a robot's odometry steps from all its files, each with its epoch number.

        A new epoch begins whenever team.yaml says that the robot was kidnapped. A step that spans such a time is left
        out.
        """
        parts.sort(key=lambda part: part[1][0].start)
        for (earlier, before), (later, after) in pairwise(parts):
            if after[0].start < before[-1].end - rounding(after[0].start):
                what = f"{earlier.row(-1).path.relative_to(self._path)} has odometry of {robot} for the same time"
                restart = "if the clock restarted, correct the timestamps, or put the two files into separate logs"
                copy = "if both record the same drive, keep only one of the two files in the log folder"
                raise LogError(later.path, None, f"{what}; {restart}; {copy}")
        steps = parts[0][1] if len(parts) == 1 else [step for _, own in parts for step in own]
        if robot not in self._team.epochs:
            return steps
        kept = []
        for step in steps:
            if self._team.is_kidnapped_within(robot, step.start, step.end):
                line = self._team.lines.get(f"carried.{robot}") or self._team.lines[f"epochs.{robot}"]
                self._report.leave_out(KIDNAPPED, self._team_path, line)
            else:
                kept.append(replace(step, epoch=self._team.epoch(robot, step.start)))
        return kept

    def _sensor_measurements(self) -> Iterator[Measurement]:
        report = self._report
        for kind in KINDS:
            for table in self._tables(kind.plural, [layouts.between_robots(kind)], ["from", "to"], kind):
                yield from sensor_tables.between_robots(kind, table, self._team.configuration, report)
        for table in self._tables("relative_poses", [layouts.RELATIVE_POSES], ["from", "to"]):
            yield from sensor_tables.relative_poses(table, report)
        fix_files = list(self._files.get("fixes", ()))
        yield from self._read_fixes()
        if self._needs_links and not any(self._files.get(role) for role in (*_BETWEEN_ROBOTS, "fixes")):
            if fix_files:
                why = report.unread[str(fix_files[0].path.relative_to(self._path))]
                raise LogError(
                    fix_files[0].path, None, f"{why}; without its fixes, nothing in the log links the robots"
                )
            unread = "".join(f"; {name} is not read ({why})" for name, why in list(report.unread.items())[:2])
            needed = ", ".join(f"{role}.csv" for role in (*_BETWEEN_ROBOTS, "fixes"))
            raise LogError(self._path, None, f"the log has no measurements between robots; add one of {needed}{unread}")
        for table in self._own_sensor_tables("heights", layouts.HEIGHTS):
            yield from sensor_tables.heights(table, report)
        for table in self._own_sensor_tables("imu", layouts.GYRO):
            yield from sensor_tables.yaw_rates(table, report)

    def _read_fixes(self) -> Iterator[Measurement]:
        if not (files := self._files.get("fixes")):
            return
        settings = overlay(self._team.configuration, self._fix_settings)
        configuration = merge(Configuration(), settings, str(self._team_path))
        for file in list(files):
            if reason := self._find_reason_to_skip_fixes(file, configuration):
                self._report.unread[str(file.path.relative_to(self._path))] = reason
                files.remove(file)
        for table in self._tables("fixes", layouts.FIXES, ["robot"]):
            yield from read_fixes(table, configuration, self._report)

    def _find_reason_to_skip_fixes(self, file: TableFile, configuration: Configuration) -> str | None:
        """Return why a file of fixes is not read, or None. A log may hold its GNSS only for reference."""
        has_other_name = bool(file.qualifier) and not self._robot_in(file.qualifier)
        try:
            table = read_table(file.path, layouts.FIXES)
        except LogError as error:
            return error.what if has_other_name and not file.qualifier.isdigit() else None
        if lacks_origin(table, configuration):
            return NEEDS_ORIGIN
        if has_other_name and "robot" not in table:
            return "it names no robot; add a column `robot`, or use a name such as fixes_r1.csv"
        return None

    def _own_sensor_tables(self, role: str, layout: Layout) -> Iterator[Table]:
        """Yield the tables of heights or gyro samples, and those from PX4's files for the robots that have none."""
        robots = set[str]()
        for table in self._tables(role, [layout], ["robot"]):
            robots |= table.texts["robot"].first_rows().keys()
            yield table
        yield from (each for each in self._px4_tables[role] if len(each) and each.texts["robot"][0] not in robots)

    def _tables(
        self, role: str, wanted: Sequence[Layout], names: Sequence[str], kind: Kind | None = None
    ) -> Iterator[Table]:
        """Yield the tables with one kind of content (``role``, such as ``ranges``), with timestamps in seconds.

        The text in the columns ``names`` is resolved to the names of the log's robots and beacons.
        """
        files = self._files.get(role, [])
        self._check_not_versions(files)
        for file in list(files):
            try:
                table = self._read(file, wanted, kind)
            except HeaderError as error:
                if role != "imu" and not file.rank and not file.qualifier and file.path.suffix.lower() == ".csv":
                    raise
                # The file's content was only guessed from its name, or the log is usable without this file.
                self._report.unread[str(file.path.relative_to(self._path))] = error.what
                files.remove(file)
                continue
            is_first = role == "ranges" and self._timebase.span is None  # The log has no odometry.
            table = self._cleaned(table, file, names, role)
            table = self._timebase.convert_ranges(table) if is_first else self._timebase.convert(table)
            if role != "groundtruth":
                self._stamps.add_table(table, role.replace("_", " "))
            yield table

    def _read(self, file: TableFile, wanted: Sequence[Layout], kind: Kind | None) -> Table:
        try:
            header = layouts.TUM_HEADER if file.qualifier and wanted is layouts.POSES else ()
            has_axes = wanted[0] in (*layouts.POSES, layouts.HEIGHTS)
            table = (px4.read_poses if has_axes else read_table)(file.path, wanted, self._report, default_header=header)
            if wanted[0] in layouts.POSES:
                with suppress(LogError):  # Ground truth is usable without a readable z.
                    table = with_z(table, file.path, self._report, header)
            return table
        except HeaderError:
            if kind is not None:
                with suppress(HeaderError):
                    return self._read_wide(file, wanted[0].required[2], kind)
            raise

    def _read_wide(self, file: TableFile, value: Column, kind: Kind) -> Table:
        """Read a table with one column for each pair, and return it with a row for each measurement."""
        robots, beacons = self._roster.robots, self._roster.beacons
        wanted = wide_tables.layouts_of_pairs(value, [*robots, *beacons])
        if kind.measurement is Range:
            wanted += wide_tables.layouts_of_beacons(possible_headers(file.path), beacons)
        table = wide_tables.long_form(read_table(file.path, wanted, self._report), kind)
        if "from" in table or (file.qualifier and not file.qualifier.isdigit()):
            return table
        if not (name := self._sole_radio or file.qualifier):
            remedy = f"name it in each column, as in `bob_{beacons[0]}`, or in the file's name, as in ranges_bob.csv"
            remedy += ", or declare it in team.yaml, as in `odometry: {bob: none}`"
            raise LogError(file.path, None, f"the columns name anchors, but not the tag that ranges to them; {remedy}")
        return with_robot_column(table, "from", name)

    @cached_property
    def _sole_radio(self) -> str | None:
        """The only robot or tag of the log, as far as that is known before a table fails to name it."""
        if robots := self._roster.robots:
            return robots[0] if len(robots) == 1 else None
        return self._sole_tag

    def _check_not_versions(self, files: Sequence[TableFile]) -> None:
        """Raise LogError if several files could hold the same data, such as ``ranges.csv`` and ``ranges_old.csv``.

        Several files for one table are accepted only if each name contains a robot's name or a number.
        """
        if len(files) < 2:
            return
        unclear = [f for f in files if not re.search(r"\d", f.qualifier) and not self._robot_in(f.qualifier)]
        if unclear:
            other = next(file for file in files if file is not unclear[0]).path.relative_to(self._path)
            raise LogError(
                unclear[0].path,
                None,
                f"this file and {other} could hold the same measurements; "
                "keep only one of them, or put a robot's name or a part number into each file name",
            )

    def _robot_in(self, qualifier: str) -> str | None:
        """Return the known robot or beacon that a file name mentions, such as ``r1`` in ``odometry_r1.csv``.

        ``qualifier`` is the file name without the table's name. The robot's name may be all of it, its beginning or its
        end. Returns None if there is no such name.
        """
        parts = name_parts(qualifier)
        known = next(filter(None, map(self._roster.find, parts)), None)
        if known or not parts or self._team.robots:
            return known
        # A number at the end counts the parts of a table, even if a radio has that number too.
        names = (part for part in parts if qualifier.startswith(part) or not part.isdigit())
        return next(filter(self._radios.find, names), None)

    @cached_property
    def _radios(self) -> Roster:
        """The names in the measurements, other than beacons. Finding them reads those tables an additional time."""
        return Roster(sorted(find_radio_names(self._files, self._roster.beacons)), (), self._report, is_open=False)

    def _cleaned(self, table: Table, file: TableFile, names: Sequence[str], role: str = "odometry") -> Table:
        """Return a table with its robot names resolved, and without duplicates and rows that lack a name or a time."""
        own = "to" if role == "rssi" else names[0]
        may_be_part = own not in table and len(name_parts(file.qualifier)) > 1
        robot = self._robot_in(file.qualifier) if may_be_part else None
        table = with_robot_column(table, own, robot or file.qualifier)
        for name in names:
            allow_beacons = role == "groundtruth" or name == "to" or (name == "from" and role != "relative_poses")
            table = self._roster.resolve(table, name, allow_beacons=allow_beacons)
        times = [name for name in ("t", "start", "end") if name in table]
        return table.complete([*times, *names], self._report).without_duplicates(self._report)

    def _found_robots(self, with_odometry: Mapping[str, float]) -> tuple[str, ...]:
        """Return the robots found in the tables, in natural order (r2 before r10), if team.yaml does not list them."""
        robots = sorted(self._roster.robots, key=lambda name: re.sub(r"\d+", lambda n: n[0].zfill(20), name))
        if others := [robot for robot in robots if robot not in with_odometry and robot not in self._tags]:
            guesses = (f" (is `{a}` the same as `{b}`?)" for a in others if (b := similar_name(a, with_odometry)))
            self._report.note(
                f"There is no odometry for {', '.join(others)}. Check that all files spell the names alike"
                f"{next(guesses, '')}. List anchors that never move in team.yaml, "
                f"as in `beacons: {{{others[0]}: null}}`, and moving tags as in `odometry: {{{others[0]}: none}}`."
            )
        return tuple(robots)

    def _check_team_times(self, span: Span) -> None:
        """Raise LogError for a time in team.yaml that is on another clock than the odometry."""
        team = self._team
        times = [("start_stamp", robot, stamp) for robot, stamp in team.start_stamp.items()]
        times += [("carried", robot, t) for robot, spans in team.carried.items() for span in spans for t in span]
        times += [("epochs", robot, stamp) for robot, stamps in team.epochs.items() for stamp in stamps]
        for key, robot, stamp in times:
            line = team.lines.get(f"{key}.{robot}", team.lines.get(key))
            check_within(self._team_path, line, f"`{key}.{robot}`", stamp, span)

    def _starts(self, first: Mapping[str, float]) -> dict[str, Start]:
        """Return the initial poses of team.yaml.

        A pose without a timestamp applies when the robot's odometry begins.
        """
        starts = {}
        for robot, pose in (self._team.start or {}).items():
            if robot in self._tags:  # A tag is found from its ranges.
                continue
            stamp = self._team.start_stamp.get(robot, first.get(robot))
            if stamp is None:
                what = f"`start.{robot}` needs a `start_stamp`, because {robot} has no odometry"
                raise LogError(self._team_path, self._team.lines.get(f"start.{robot}"), what)
            starts[robot] = Start(stamp, pose)
        return starts
