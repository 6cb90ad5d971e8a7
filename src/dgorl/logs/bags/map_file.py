"""Reads and validates a topic map file before the bag is opened."""

from collections.abc import Collection, Mapping
from math import isfinite
from pathlib import Path
from typing import Any, get_args

from dgorl.configuration import Configuration, OdometryType, merge
from dgorl.errors import ConfigurationError, LogError
from dgorl.io.text import brief, nearest, quoted
from dgorl.io.yaml_files import YamlFile
from dgorl.logs.bags.axes import DIRECTIONS, is_axes_code
from dgorl.logs.bags.mapping import (
    HEIGHTS,
    MAP_VERSION,
    POSES,
    SECTIONS,
    UNITS,
    Antenna,
    BagMap,
    FixSource,
    ImuSource,
    InitialPoseSource,
    LiftSource,
    MeasurementRule,
    PoseSource,
    Robot,
    Stamps,
    Vector,
)
from dgorl.measurements import LARGEST, SMALLEST_SIGMA, valid_name

KEYS = ("version", "stamps", "robots", "beacons", *SECTIONS, HEIGHTS, POSES)
ROBOT = ("odometry", "truth", "tags", "imu", "time_offset", "fix", "initial_pose", "lift")
FIX_SIGMAS = ("sigma", "heading_sigma")
FIX_SWITCHES = ("heading", "hold", "latched", "owns_tf")
SOURCE = ("topic", "pose", "v", "omega", "frame", "child_frame", "publisher", "axes", "type", "use", "vertical")
IMU = ("topic", "up", "frame", "unit", "scale")
RELATIVE = ("value", "from", "to", "sigma", "variance")
READING = (*RELATIVE, "unit", "exchange", "valid", "from_role", "to_role")
KNOWN = {
    "ranges": (*READING, "nlos_probability"),
    POSES: RELATIVE,
    HEIGHTS: ("value", "from", "sigma", "variance", "unit", "valid"),
}
LISTS = "a list of IDs such as [1, 2], or a mapping from IDs to antenna positions such as {1: [0.1, 0.0, 0.3]}"


def read_map(path: Path) -> BagMap:
    """Read a topic map file of any released version. Raises LogError with the line of the wrong key."""
    if not path.exists():
        raise LogError(path, None, "no such file; `dgorl inspect BAG --write topics.yaml` creates one")
    return _Reader(path).whole()


class _Reader(YamlFile):
    """Validates one topic map file."""

    def whole(self) -> BagMap:
        if isinstance(self.data, dict):  # A newer map has unknown keys, so its version is the more useful message.
            self._check_version(self.data.get("version", 1))
        data = self._mapping("", self.data, KEYS)
        robots = {str(name): self._robot(str(name), value) for name, value in self._named("robots", data).items()}
        if not robots:
            raise self._error("robots", "must name the robots, as in {r1: {odometry: /r1/odom}}")
        readings = [
            self._reading(section, str(topic), value)
            for section in (*SECTIONS, HEIGHTS, POSES)
            for topic, value in self._named(section, data).items()
        ]
        tags: dict[str, str] = {}
        for name, robot in robots.items():
            for tag in robot.tags:
                if tag in tags:
                    raise self._error(
                        f"robots.{name}.tags", f"repeats the ID {quoted(tag)}, which belongs to {tags[tag]}"
                    )
                tags[tag] = name
        beacons = {str(name): place for name, place in self._named("beacons", data).items()}
        try:
            merge(Configuration(), {"beacons": beacons}, "")
        except ConfigurationError as error:
            raise self.locate(error, "beacons") from error
        return BagMap(self.path, robots, tuple(readings), self._stamps(data.get("stamps")), self.lines, beacons)

    def _check_version(self, version: Any) -> None:
        if type(version) is not int or version < 1:
            raise self._error("version", f"must be a whole number from 1 to {MAP_VERSION}, got {brief(repr(version))}")
        if version > MAP_VERSION:
            raise self._error(
                "version", f"is {version}, but this DGORL reads topic maps up to {MAP_VERSION}; upgrade DGORL"
            )

    def _error(self, key: str, what: str) -> LogError:
        return self.error(key, f"{quoted(key)} {what}" if key else what)

    def _mapping(self, key: str, value: Any, known: Collection[str]) -> dict[str, Any]:
        if not isinstance(value, dict):
            raise self._error(key, f"must be a mapping with some of {', '.join(known)}, got {brief(repr(value))}")
        for name in value:
            if name not in known:
                where = f"{key}.{name}" if key else str(name)
                hint = nearest(str(name), known) or f"; the keys are {', '.join(known)}"
                raise self.error(where, f"unknown key {quoted(where)}{hint}")
        return value

    def _named(self, key: str, data: Mapping[str, Any]) -> dict[Any, Any]:
        value = data.get(key, {})
        if not isinstance(value, dict):
            what = key if key in ("robots", "beacons") else "topics"
            raise self._error(key, f"must be a mapping with {what} as keys, got {brief(repr(value))}")
        return value

    def _stamps(self, value: Any) -> Stamps | None:
        if value in (None, "header", "log"):
            stamps: Stamps | None = value
            return stamps
        raise self._error("stamps", f"must be header or log, got {brief(repr(value))}")

    def _robot(self, name: str, value: Any) -> Robot:
        key = f"robots.{name}"
        if not valid_name(name):
            raise self._error(
                key, "cannot be a robot's name; use letters, digits, `_`, `-` and dots, and avoid `world`"
            )
        data = self._mapping(key, value, ROBOT)
        is_tag = data.get("odometry") in ("none", {"type": "none"})
        odometry = None if is_tag else self._source(f"{key}.odometry", data.get("odometry"))
        truth = self._source(f"{key}.truth", data.get("truth"))
        tags, imu = self._tags(f"{key}.tags", data.get("tags", [])), self._imu(f"{key}.imu", data.get("imu"))
        time_offset = self._number(f"{key}.time_offset", data.get("time_offset", 0.0))
        fix = self._fix(f"{key}.fix", data.get("fix"))
        initial_pose = self._initial_pose(f"{key}.initial_pose", data.get("initial_pose"))
        lift = self._lift(f"{key}.lift", data.get("lift"))
        for wrong, source in (("fix", fix), ("initial_pose", initial_pose), ("lift", lift)):
            if is_tag and source:
                raise self._error(f"{key}.{wrong}", "needs a robot with odometry; remove it from this tag")
        robot = Robot(odometry, truth, tags, imu, time_offset, is_tag, fix, initial_pose, lift)
        if initial_pose and initial_pose.topic in robot.own_topics:
            raise self._error(f"{key}.initial_pose", "is also a sensor's topic; name RViz's, such as /initialpose")
        return robot

    def _initial_pose(self, key: str, value: Any) -> InitialPoseSource | None:
        if value is None or isinstance(value, str):
            return None if value is None else InitialPoseSource(value)
        return InitialPoseSource(**self._texts(key, self._mapping(key, value, ("topic", "frame"))))

    def _lift(self, key: str, value: Any) -> LiftSource | None:
        if value is None or isinstance(value, str):
            return None if value is None else LiftSource(value)
        return LiftSource(**self._texts(key, self._mapping(key, value, ("topic", "field"))))

    def _fix(self, key: str, value: Any) -> FixSource | None:
        if value is None or isinstance(value, str):
            return None if value is None else FixSource(value)
        data = dict(self._mapping(key, value, ("topic", "frame", "child_frame", *FIX_SIGMAS, *FIX_SWITCHES)))
        options = {name: data.pop(name) for name in (*FIX_SIGMAS, *FIX_SWITCHES) if name in data}
        for name, given in options.items():
            if name in FIX_SWITCHES and not isinstance(given, bool):
                raise self._error(f"{key}.{name}", f"must be true or false, got {brief(repr(given))}")
            if name in FIX_SIGMAS and not SMALLEST_SIGMA <= self._number(f"{key}.{name}", given) <= LARGEST:
                raise self._error(f"{key}.{name}", f"must be a positive number of meters or radians, got {given}")
        source = FixSource(**self._texts(key, data), **options)
        if source.looks_like_tf and source.owns_tf is False:
            why = "because the node would read its own transform as a fix"
            raise self._error(f"{key}.owns_tf", f"cannot be false for a fix from TF, {why}; remove it")
        return source

    def _source(self, key: str, value: Any) -> PoseSource | None:
        if value is None or isinstance(value, str):
            return None if value is None else PoseSource(value)
        data = dict(self._mapping(key, value, SOURCE))
        vertical = self._direction(f"{key}.vertical", data.pop("vertical")) if "vertical" in data else None
        data = self._texts(key, data)
        self._check_choice(f"{key}.use", data.get("use"), ("poses", "twists"))
        if "axes" in data:
            data["axes"] = data["axes"].lower()
            if not is_axes_code(data["axes"]):
                raise self._error(
                    f"{key}.axes",
                    "must give the directions of the body's x, y and z axes as three right-handed letters out of "
                    f"f(orward), b(ack), l(eft), r(ight), u(p) and d(own), such as flu or frd; "
                    f"got {quoted(data['axes'])}",
                )
        self._check_choice(f"{key}.type", data.get("type"), get_args(OdometryType))
        if ("v" in data) != ("omega" in data) or ("v" in data and ("pose" in data or key.endswith(".truth"))):
            raise self._error(key, "takes either `pose` or, for odometry only, both `v` and `omega`")
        return PoseSource(vertical=vertical, **data)

    def _imu(self, key: str, value: Any) -> ImuSource | None:
        if value is None or isinstance(value, str):
            return None if value is None else ImuSource(value)
        data = dict(self._mapping(key, value, IMU))
        up = self._direction(f"{key}.up", data.pop("up")) if "up" in data else None
        self._check_choice(f"{key}.unit", data.get("unit"), ("rad", "deg"))
        scale = self._number(f"{key}.scale", data.pop("scale")) if "scale" in data else None
        if scale == 0:
            raise self._error(f"{key}.scale", "must not be 0; remove `imu` to do without the gyro")
        return ImuSource(up=up, scale=scale, **self._texts(key, data))

    def _direction(self, key: str, value: Any) -> Vector:
        if isinstance(value, str) and value.lower().lstrip("+") in DIRECTIONS:
            return DIRECTIONS[value.lower().lstrip("+")]
        if not isinstance(value, list) or len(value) != 3 or not any(value):
            raise self._error(key, f"must be an axis such as z or -y, or a vector [x, y, z], got {brief(repr(value))}")
        x, y, z = (self._number(key, number) for number in value)
        return x, y, z

    def _texts(self, key: str, data: Mapping[str, Any]) -> dict[str, Any]:
        """Validate an odometry, ground truth or IMU entry. It must have a ``topic``, and all values must be text."""
        if "topic" not in data:
            raise self._error(key, "needs a `topic`")
        return {name: self._text(f"{key}.{name}", text) for name, text in data.items()}

    def _check_choice(self, key: str, value: Any, choices: Collection[str]) -> None:
        if value is not None and value not in choices:
            raise self._error(key, f"must be one of {', '.join(choices)}, got {brief(repr(value))}")

    def _tags(self, key: str, value: Any) -> Mapping[str, Antenna | None]:
        if isinstance(value, list) and all(isinstance(tag, str | int) for tag in value):
            return {str(tag): None for tag in value}
        if not isinstance(value, dict):
            raise self._error(key, f"must be {LISTS}, got {brief(repr(value))}")
        return {str(tag): None if at is None else self._antenna(f"{key}.{tag}", at) for tag, at in value.items()}

    def _antenna(self, key: str, value: Any) -> Antenna:
        if not isinstance(value, list) or len(value) != 3:
            raise self._error(key, f"must be [x, y, z] in meters, got {brief(repr(value))}")
        x, y, z = (self._number(key, number) for number in value)
        return x, y, z

    def _reading(self, section: str, topic: str, value: Any) -> MeasurementRule:
        key = f"{section}.{topic}"
        data = dict(self._mapping(key, value, KNOWN.get(section, READING)))
        valid = {str(path): self._bounds(f"{key}.valid", b) for path, b in self._named("valid", data).items()}
        sigma = data.get("sigma")
        if isinstance(sigma, list) and section == POSES and len(sigma) == 3:
            sigma = tuple(self._number(f"{key}.sigma", number) for number in sigma)
        elif sigma is not None and not isinstance(sigma, str):
            sigma = self._number(f"{key}.sigma", sigma)
        text = {k: self._text(f"{key}.{k}", v) for k, v in data.items() if k not in ("sigma", "valid")}
        if "value" not in text:
            raise self._error(key, "needs `value`, the field that holds the measurement")
        for end in ("from", "to")[: 1 if section == HEIGHTS else 2]:
            if (end in text) == (f"{{{end}}}" in topic):
                raise self._error(
                    key, f"needs `{end}` (a field or an ID) or {{{end}}} in the topic's name, but not both"
                )
        units = UNITS.get(section, {})
        if "unit" in text and text["unit"] not in units:
            raise self._error(f"{key}.unit", f"must be {' or '.join(units) or 'left out'}, got {quoted(text['unit'])}")
        return MeasurementRule(section, topic, of=text.pop("from", None), sigma=sigma, valid=valid, **text)

    def _bounds(self, key: str, value: Any) -> tuple[float | str, float | str]:
        both = value if isinstance(value, list) else [value, value]
        if len(both) != 2:
            raise self._error(key, f"must map a field to its value or to [smallest, largest], got {brief(repr(value))}")
        low, high = (bound if isinstance(bound, str) else self._number(key, bound) for bound in both)
        return low, high

    def _text(self, key: str, value: Any) -> str:
        if isinstance(value, int) and not isinstance(value, bool) and key.endswith((".from", ".to")):
            return str(value)
        if not isinstance(value, str) or not value:
            raise self._error(key, f"must be text, got {brief(repr(value))}")
        return value

    def _number(self, key: str, value: Any) -> float:
        if not isinstance(value, int | float) or not isfinite(value):
            raise self._error(key, f"must be a number, got {brief(repr(value))}")
        return float(value)
