"""Reads and writes the team.yaml of a log folder, which lists the robots, their initial poses and their sensors."""

from bisect import bisect_right
from collections import Counter
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, fields, replace
from pathlib import Path
from typing import Any

from dgorl.configuration import FIX_SETTINGS, Configuration, merge, suggest_setting, tags_in
from dgorl.errors import ConfigurationError, LogError
from dgorl.io.setting_types import coerced
from dgorl.io.size_limits import BEACONS, ROBOTS
from dgorl.io.text import as_dict, brief, nearest, quoted
from dgorl.io.yaml_files import YamlFile, yaml_text
from dgorl.measurements import LARGEST, valid_name
from dgorl.occupancy.files import MAP_FILE
from dgorl.occupancy.setting import to_map, with_map_beside
from dgorl.sensing.kinds import KINDS

FORMAT_VERSION = 6
"""The version of the log folder format. A team.yaml without the key ``version`` has version 1."""

SECTIONS = (
    *("antennas", "beacons", *dict.fromkeys(kind.section for kind in KINDS)),
    *("motion", "odometry", "bodies", "devices", "corrections", "reference"),
    *FIX_SETTINGS,
    "site_map",
)
"""The sections of the configuration that a log may contain."""
KEYS = ("version", "robots", "epochs", "carried", "start", "start_stamp", *SECTIONS)


@dataclass(frozen=True)
class TeamYaml:
    """The content of a team.yaml. Times are in seconds.

    ``robots`` is empty if the file does not list them, and ``start`` is None if it gives no initial poses. ``epochs``
    holds the times at which each robot was kidnapped. ``carried`` holds the spans in which it was
    carried, whose ends are among its ``epochs``. ``lines`` holds the line of each dotted key.
    """

    robots: tuple[str, ...]
    epochs: Mapping[str, tuple[float, ...]] = field(default_factory=dict)
    start: Mapping[str, tuple[float, float, float]] | None = None
    start_stamp: Mapping[str, float] = field(default_factory=dict)
    configuration: Mapping[str, Any] = field(default_factory=dict)
    lines: Mapping[str, int] = field(default_factory=dict, compare=False)
    carried: Mapping[str, tuple[tuple[float, float], ...]] = field(default_factory=dict)

    def with_beacons(self, beacons: Mapping[str, Any]) -> TeamYaml:
        """Return the team with those of some beacons that it does not place itself, and that are not its robots."""
        own = self.configuration.get("beacons", {})
        new = {name: at for name, at in beacons.items() if own.get(name) is None and name not in self.robots}
        return replace(self, configuration={**self.configuration, "beacons": {**own, **new}}) if new else self

    def epoch(self, robot: str, start: float) -> int:
        """Return how many times the robot was kidnapped up to the time ``start``.

        This number is the epoch of a step that begins then.
        """
        return bisect_right(self.epochs.get(robot, ()), start)

    def is_kidnapped_within(self, robot: str, start: float, end: float) -> bool:
        """Return whether the robot was kidnapped between two times, which makes the odometry between them invalid."""
        is_carried = any(start < down and up < end for up, down in self.carried.get(robot, ()))
        return is_carried or any(start < stamp < end for stamp in self.epochs.get(robot, ()))

    def check_names(self, path: Path, robots: Collection[str]) -> None:
        """Raise LogError if a section names a robot that is not among ``robots``. ``path`` is for the message."""
        tags = tags_in(self.configuration)
        members = {*robots, *self.configuration.get("beacons", ()), *tags}
        sections = (
            ("carried", self.carried, set(robots)),
            ("epochs", self.epochs, set(robots)),
            ("start", self.start or {}, members),
            ("start_stamp", self.start_stamp, members),
            ("antennas", self.configuration.get("antennas", {}), {*members, "default"}),
            ("gnss_antennas", self.configuration.get("gnss_antennas", {}), {*robots, "default"}),
            ("odometry", self.configuration.get("odometry", {}), {*robots, *tags, "default"}),
            ("bodies", self.configuration.get("bodies", {}), {*robots, *tags, "default"}),
        )
        if (reference := self.configuration.get("reference")) is not None and reference not in robots:
            what = f"`reference` names an unknown robot {quoted(reference)}; the robots are {brief(', '.join(robots))}"
            raise LogError(path, self.lines.get("reference"), what)
        for key, values, known in sections:
            for name in values if isinstance(values, Mapping) else ():
                if name not in known:
                    hint = f"; the robots are {brief(', '.join(robots))}{nearest(name, known)}"
                    what = f"`{key}` names an unknown robot {quoted(name)}{hint}"
                    raise LogError(path, self.lines.get(f"{key}.{name}"), what)


def read_team(path: Path) -> TeamYaml:
    """Read a team.yaml. Raises LogError with the line of the key that is wrong."""
    team = _Reader(path).team()
    if team.robots:
        team.check_names(path, team.robots)
    return team


def team_text(team: TeamYaml) -> str:
    """Return the YAML text of a team, from which :func:`read_team` restores the same team.

    The caller must write the team's site map into the same folder.
    """
    data: dict[str, Any] = {"version": FORMAT_VERSION}
    if team.robots:
        data["robots"] = list(team.robots)
    if team.epochs:
        data["epochs"] = {robot: list(stamps) for robot, stamps in team.epochs.items()}
    if team.carried:
        data["carried"] = {robot: list(map(list, spans)) for robot, spans in team.carried.items()}
    if team.start is not None:
        data["start"] = {robot: list(pose) for robot, pose in team.start.items()}
    if team.start_stamp:
        stamps = set(team.start_stamp.values())
        everyone = set(team.start_stamp) == set(team.start or {})
        data["start_stamp"] = stamps.pop() if len(stamps) == 1 and everyone else dict(team.start_stamp)
    data |= as_dict(dict(team.configuration))
    if data.get("site_map"):
        data["site_map"] = MAP_FILE
    return yaml_text(data)


class _Reader(YamlFile):
    """Validates one team.yaml."""

    def __init__(self, path: Path) -> None:
        super().__init__(path, is_lenient=True)
        if not isinstance(self.data, dict | None):
            raise LogError(path, 1, "this file must hold keys and values, such as `robots: [r1, r2]`")
        self.data = {key: value for key, value in (self.data or {}).items() if value is not None}

    def team(self) -> TeamYaml:
        self._check_version()
        for key in self.data:
            if key not in KEYS:
                raise self.error(key, f"unknown key {quoted(key)}{self._suggest_key(key)}")
        robots = self._robots()
        configuration = self._configuration(robots)
        epochs = {name: self._times(name, value) for name, value in self._by_robot("epochs").items()}
        carried = {name: self._spans(name, value) for name, value in self._by_robot("carried").items()}
        for name, spans in carried.items():
            epochs[name] = tuple(sorted({*epochs.get(name, ()), *(down for _, down in spans)}))
        start = None
        if "start" in self.data:
            start = {name: self._pose(name, value) for name, value in self._by_robot("start").items()}
        return TeamYaml(robots, epochs, start, self._start_stamp(start), configuration, self.lines, carried)

    @staticmethod
    def _suggest_key(key: str) -> str:
        if any(key == setting.name for setting in fields(Configuration)):
            return "; a log's team file cannot hold this setting, so move it to a file that you pass with --config"
        return suggest_setting(key, KEYS) or f"; the keys are {', '.join(KEYS)}"

    def _check_version(self) -> None:
        version = coerced(self.data.get("version", FORMAT_VERSION), int)
        if version not in range(1, FORMAT_VERSION + 1):
            raise self.error(
                "version",
                f"this log has format version {brief(version)}, but this DGORL reads 1 to {FORMAT_VERSION}; "
                "upgrade DGORL",
            )

    def _robots(self) -> tuple[str, ...]:
        if "robots" not in self.data:
            return ()
        robots = self.data["robots"]
        if isinstance(robots, str):
            robots = robots.replace(",", " ").split()
        if not isinstance(robots, list) or not robots:
            raise self.error("robots", "`robots` must list the robots' names, such as [r1, r2]")
        if problem := ROBOTS.problem(len(robots)):
            raise self.error("robots", f"{problem}; list only the robots that are in this log")
        for name in robots:
            if not valid_name(name):
                hint = "use up to 64 letters, digits, `_`, `-` and dots, and do not use `world`"
                raise self.error("robots", f"{quoted(name)} cannot be a robot's name; {hint}")
        name, count = Counter(robots).most_common(1)[0]
        if count > 1:
            raise self.error("robots", f"robot `{name}` is listed twice; remove one of them")
        return tuple(robots)

    def _by_robot(self, key: str) -> Mapping[str, Any]:
        values = self.data.get(key, {})
        if not isinstance(values, dict):
            raise self.error(key, f"`{key}` must map robots to values, got {brief(repr(values))}")
        return values

    def _number(self, key: str, written: object) -> float:
        value = coerced(written, float)
        if isinstance(value, bool) or not isinstance(value, int | float) or not abs(value) <= LARGEST:
            what = f"{quoted(key)} must hold numbers within ±{LARGEST:.0e}, got {brief(repr(written))}"
            raise self.error(key, what)
        return float(value)

    def _times(self, robot: str, value: object) -> tuple[float, ...]:
        key = f"epochs.{robot}"
        if not isinstance(value, list):
            what = (
                f"{quoted(key)} must list the times at which the robot was kidnapped (moved without odometry), such "
                "as [12.5]"
            )
            raise self.error(key, f"{what}, got {brief(repr(value))}")
        return tuple(sorted(self._number(key, stamp) for stamp in value))

    def _spans(self, robot: str, value: object) -> tuple[tuple[float, float], ...]:
        key = f"carried.{robot}"
        if isinstance(value, list) and all(isinstance(span, list) and len(span) == 2 for span in value):
            spans = tuple((self._number(key, up), self._number(key, down)) for up, down in value)
            if all(up < down for up, down in spans):
                return spans
        what = f"{quoted(key)} must list when the robot was picked up and put down, such as [[20, 31.5]]"
        raise self.error(key, f"{what}, got {brief(repr(value))}")

    def _pose(self, robot: str, value: object) -> tuple[float, float, float]:
        key = f"start.{robot}"
        if not isinstance(value, list) or len(value) != 3:
            raise self.error(key, f"{quoted(key)} must be [x, y, theta] in m and rad, got {brief(repr(value))}")
        x, y, theta = (self._number(key, number) for number in value)
        return x, y, theta

    def _start_stamp(self, start: Mapping[str, Any] | None) -> Mapping[str, float]:
        key = "start_stamp"
        if key not in self.data:
            return {}
        if start is None:
            raise self.error(key, "`start_stamp` needs `start`, which gives the poses at that time")
        if not isinstance(self.data[key], dict):
            return dict.fromkeys(start, self._number(key, self.data[key]))
        return {name: self._number(f"{key}.{name}", value) for name, value in self._by_robot(key).items()}

    def _configuration(self, robots: tuple[str, ...]) -> Mapping[str, Any]:
        written = {key: self.data[key] for key in SECTIONS if key in self.data}
        if isinstance(beacons := written.get("beacons"), dict) and (problem := BEACONS.problem(len(beacons))):
            raise self.error("beacons", f"{problem}; list only the beacons that are in this log")
        configuration = with_map_beside(coerced(written, Configuration), self.path)
        try:
            if "site_map" in configuration:  # The log holds the map itself, so that every conversion keeps it.
                configuration["site_map"] = to_map(configuration["site_map"])
            merge(Configuration(), configuration, "")
        except ConfigurationError as error:
            raise self.locate(error) from error
        for name in sorted(set(configuration.get("beacons", ())) & set(robots)):
            raise self.error(f"beacons.{name}", f"`{name}` is both a robot and a beacon; rename one of them")
        return configuration
