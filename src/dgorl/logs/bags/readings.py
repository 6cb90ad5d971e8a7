"""Conversion of ROS message fields to measurements. Invalid values and unknown IDs are skipped and counted."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from math import inf, sqrt
from typing import Any

from dgorl.errors import MeasurementError
from dgorl.io.text import brief, nearest
from dgorl.logs.bags.fields import Definitions, Field, FieldError, field, fields_of, number
from dgorl.logs.bags.mapping import HEIGHTS, SECTIONS, UNITS, BagMap, MeasurementRule
from dgorl.measurements import SMALLEST_SIGMA, Height, Scalar, valid_name
from dgorl.sensing.screening import invalid_value

Rows = Callable[[Any], Iterator[tuple[Any, ...]]]
Converter = Callable[[Any, float], Iterator[Scalar | Height]]
"""A function that converts a ROS message and its timestamp in seconds to measurements."""

ANCHOR = "anchor"
_ANCHOR_ROLES = ("1", ANCHOR)
"""The values of a role field that mark an anchor. Nooploop uses 1."""


def plain_id(value: object) -> str:
    """Normalize an ID, so that 7, "7", "07" and "0x7" are equal."""
    text = str(value).strip()
    try:
        return str(int(text, 16 if text[:2].lower() == "0x" else 10))
    except ValueError:
        return text


def is_anchor(role: object) -> bool:
    """Return whether the value of a role field marks an anchor."""
    return str(role).lower() in _ANCHOR_ROLES


def beacon_ids(beacons: Iterable[str]) -> dict[str, str]:
    """Map radio IDs to the names of beacons. An anchor is known by its ID with or without the prefix ``anchor_``."""
    tags = {name: plain_id(name.removeprefix(f"{ANCHOR}_")) for name in beacons}
    return {spelling: name for name, tag in tags.items() for spelling in (tag, f"{ANCHOR}_{tag}")}


class RadioNames:
    """Finds the robots that own the radio IDs on one topic, and counts the measurements with unknown IDs."""

    def __init__(self, bag: BagMap, skipped: Counter[str], topic: str) -> None:
        self._robots = {plain_id(name): name for name in bag.robots}
        self._robots |= {plain_id(tag): name for name, robot in bag.robots.items() for tag in robot.tags}
        self._robots = beacon_ids(bag.beacons) | self._robots
        several = (robot.antennas for robot in bag.robots.values() if len(set(robot.antennas.values())) > 1)
        self._antennas = {plain_id(tag): tag for antennas in several for tag in antennas if valid_name(tag)}
        self._known: dict[object, str | None] = {}
        self._skipped, self._topic = skipped, topic

    def robot(self, tag: object) -> str | None:
        """Return the robot that a radio ID belongs to, or None."""
        if tag not in self._known:
            self._known[tag] = self._robots.get(plain_id(tag))
        return self._known[tag]

    def antenna(self, tag: object) -> str | None:
        """Return the antenna name for a radio ID if its robot has several antennas, and None otherwise."""
        return self._antennas.get(plain_id(tag)) if self._antennas else None

    def pair(self, of: object, to: object) -> tuple[str, str] | None:
        """Return the robots that own the two radio IDs of a measurement.

        If an ID is unknown or both belong to one robot, count the measurement as skipped and return None.
        """
        a, b = self.robot(of), self.robot(to)
        if a is not None and b is not None and a != b:
            return a, b
        if a is None or b is None:
            self._skipped[_unknown_id(of if a is None else to, self._topic)] += 1
        else:
            self._skipped[f"measurement between two tags of the same robot on {self._topic}"] += 1
        return None


def measurement_converter(
    definitions: Definitions, kind: str, topic: str, rule: MeasurementRule, bag: BagMap, skipped: Counter[str]
) -> Converter:
    """Return a function that converts a message to measurements. Raises LogError for a field that does not exist."""
    key = f"{rule.section}.{rule.topic}"

    def get(name: str, path: str) -> Field:
        try:
            return number(definitions, kind, path)
        except FieldError as error:
            raise bag.error(f"{key}.{name}", str(error)) from error

    spread = rule.variance or rule.sigma
    columns: list[Field | Any] = [*id_sources(definitions, kind, topic, rule, bag), get("value", rule.value)]
    columns.append(get("variance" if rule.variance else "sigma", spread) if isinstance(spread, str) else spread)
    columns.append(get("exchange", rule.exchange) if rule.exchange else None)
    columns.append(get("nlos_probability", rule.nlos_probability) if rule.nlos_probability else None)
    for path, bounds in rule.valid.items():
        columns += [get("valid", path), *(get("valid", b) if isinstance(b, str) else b for b in bounds)]
    make = _height_converter if rule.section == HEIGHTS else _scalar_converter
    return make(rule, rows(columns), RadioNames(bag, skipped, rule.topic), skipped)


def id_sources(
    definitions: Definitions, kind: str, topic: str, rule: MeasurementRule, bag: BagMap
) -> list[Field | str]:
    """Return where the IDs of the measuring and the measured radio come from: a message field, or a fixed ID."""
    match = rule.pattern.fullmatch(topic)
    named = match.groupdict() if match else {}
    names = RadioNames(bag, Counter(), topic)
    found: list[Field | str] = []
    for group, name, given in (("of", "from", rule.of or ""), ("to", "to", rule.to or "")):
        if group in named or (rule.section == HEIGHTS and name == "to"):
            found.append(named.get(group, ""))
            continue
        try:
            found.append(field(definitions, kind, given))
        except FieldError as error:
            if names.robot(given) is None:
                hint = nearest(given, [*fields_of(definitions, kind), *bag.robots])
                key = f"{rule.section}.{rule.topic}.{name}"
                raise bag.error(key, f"{error}; no robot or tag has this name either{hint}") from error
            found.append(given)
    for index, (name, role) in enumerate((("from_role", rule.from_role), ("to_role", rule.to_role))):
        if role is not None:
            try:
                found[index] = with_role(found[index], role if role == ANCHOR else field(definitions, kind, role))
            except FieldError as error:
                raise bag.error(f"{rule.section}.{rule.topic}.{name}", str(error)) from error
    return found


def with_role(ids: Field | str, role: Field | str) -> Field:
    """Return an accessor that reads radio IDs from a message and prefixes those of UWB anchors, as in ``anchor_1``.

    ``ids`` and ``role`` are each a message field or a constant. ``role`` says whether a radio is an anchor.
    """
    pairs = rows([ids, role])
    is_listed = any(isinstance(column, Field) and column.listed for column in (ids, role))

    def get(message: Any) -> Any:
        names = [
            f"{ANCHOR}_{plain_id(tag).removeprefix(f'{ANCHOR}_')}" if is_anchor(value) and tag != "" else tag
            for tag, value in pairs(message)
        ]
        return names if is_listed else names[0]

    return Field(get, "string", is_listed)


def rows(columns: Sequence[Field | Any]) -> Rows:
    """Return a function that reads several values from a ROS message and yields them as tuples.

    Each of ``columns`` is a message field or a constant. There is one tuple per item if a field is a list, and
    otherwise just one.
    """
    getters = [column.get if isinstance(column, Field) else None for column in columns]
    listed = [isinstance(column, Field) and column.listed for column in columns]

    def one(message: Any) -> Iterator[tuple[Any, ...]]:
        yield tuple([c if get is None else get(message) for c, get in zip(columns, getters, strict=True)])

    def each(message: Any) -> Iterator[tuple[Any, ...]]:
        found = next(one(message))
        count = min(len(values) for values, many in zip(found, listed, strict=True) if many)
        for k in range(count):
            yield tuple([values[k] if many else values for values, many in zip(found, listed, strict=True)])

    return each if any(listed) else one


def _scalar_converter(rule: MeasurementRule, each: Rows, names: RadioNames, skipped: Counter[str]) -> Converter:
    kind = SECTIONS[rule.section]
    scale = UNITS.get(rule.section, {}).get(rule.unit or "", 1.0)
    loose = [all(isinstance(bound, str) for bound in bounds) for bounds in rule.valid.values()]
    variance, more = rule.variance is not None, kind.fields[4:]

    def take(message: Any, stamp: float) -> Iterator[Scalar]:
        for of, to, value, spread, exchange, nlos, *checks in each(message):
            why = invalid_value(kind.name, value) or _invalid(checks, loose)
            if nlos is not None and nlos > 1:
                why = why or "`nlos_probability` above 1 (the field must not be in percent)"
            if why:
                skipped[f"{why} on {rule.topic}"] += 1
                continue
            robots = names.pair(of, to)
            if robots is None:
                continue
            optional = {"sigma": _sigma(spread, variance, scale), "exchange": exchange}
            optional |= {"from_antenna": names.antenna(of), "to_antenna": names.antenna(to)}
            optional["nlos_probability"] = float(nlos) if nlos is not None and nlos >= 0 else None
            try:
                yield kind.measurement(*robots, stamp, float(value) * scale, *[optional[name] for name in more])
            except MeasurementError as error:
                skipped[f"{error} on {rule.topic}"] += 1

    return take


def _height_converter(rule: MeasurementRule, each: Rows, names: RadioNames, skipped: Counter[str]) -> Converter:
    scale = UNITS[rule.section].get(rule.unit or "", 1.0)
    loose = [all(isinstance(bound, str) for bound in bounds) for bounds in rule.valid.values()]

    def take(message: Any, stamp: float) -> Iterator[Height]:
        for of, _, value, spread, _, _, *checks in each(message):
            robot = names.robot(of)
            why = invalid_value("height", value) or _invalid(checks, loose)
            if why or robot is None:
                skipped[f"{why} on {rule.topic}" if why else _unknown_id(of, rule.topic)] += 1
                continue
            try:
                yield Height(robot, stamp, float(value) * scale, _sigma(spread, rule.variance is not None, scale))
            except MeasurementError as error:
                skipped[f"{error} on {rule.topic}"] += 1

    return take


def _unknown_id(tag: object, topic: str) -> str:
    return f"ID {brief(tag) or '(empty)'}, which belongs to no robot, on {topic} (list an anchor under `beacons`)"


def _invalid(checks: Sequence[Any], loose: Sequence[bool]) -> str:
    """Return why a message must be skipped if one of its fields is out of bounds, and otherwise an empty string.

    ``checks`` holds a value, a lower bound and an upper bound for each field. ``loose`` marks the bounds that are read
    from the message. Those are ignored if they are equal, because the driver then left them unset.
    """
    for k, unset in enumerate(loose):
        value, low, high = checks[3 * k : 3 * k + 3]
        if not low <= value <= high and not (unset and low == high):
            return "value outside its valid limits"
    return ""


def _sigma(spread: float | None, variance: bool, scale: float) -> float | None:
    """Return the standard deviation in SI units, or None if the message marks it as unknown (0, negative or NaN)."""
    if spread is None or not 0 < spread < inf:
        return None
    return max((sqrt(spread) if variance else spread) * scale, SMALLEST_SIGMA)
