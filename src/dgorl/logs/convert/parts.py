"""Names the kinds of data in a log, so that a format can list what it holds and ``--drop`` can remove the rest.

Examples are each kind of measurement, the ground truth, the initial poses and the settings.
"""

import dataclasses
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import Any, NamedTuple, get_args

from dgorl.configuration import Configuration
from dgorl.errors import LogError
from dgorl.io.text import as_dict, nearest, quoted
from dgorl.logs.log import Log, transform_measurements
from dgorl.logs.team_yaml import SECTIONS
from dgorl.logs.truth import first_odometry, starts_from
from dgorl.measurements import BODY_ORIGIN, Displacement, Measurement, Odometry, Range
from dgorl.sensing.kinds import KINDS, robots_of, without_antennas

ODOMETRY, YAW_RATE = "odometry", "yaw-rate"
ACCEPTED_LOSSES = ("names", "silences", "places", "estimates")
"""Names that ``--drop`` accepts to allow a loss of information in the conversion. They remove nothing from the log."""


class Part(NamedTuple):
    """A kind of data in a log other than measurements, such as ground truth, that ``--drop`` can remove.

    ``count`` says how much of it a log has, and fills the placeholder in ``description``. ``without`` removes it.
    """

    description: str
    count: Callable[[Log], int]
    without: Callable[[Log], Log]


def parts(log: Log) -> dict[str, str]:
    """Return the ``--drop`` name and a description of each kind of data that a log contains, such as ``truth``."""
    counts = Counter(map(type, log.measurements))
    by_name: Counter[str] = Counter()
    for kind, count in counts.items():
        by_name[name_of(kind)] += count
    found = {name: f"{count} measurements" for name, count in by_name.items()}
    for name, part in PARTS.items():
        if count := part.count(log):
            found[name] = part.description.format(count)
    return found


def without(log: Log, names: Iterable[str]) -> Log:
    """Return the log without the named kinds of data, robots and beacons. Raises LogError for an unknown name."""
    for name in names:
        if name in PARTS:
            log = PARTS[name].without(log)
        elif name in ACCEPTED_LOSSES:
            continue
        elif name in (present := parts(log)):
            log = _keep(log, partial(_is_other, name))
        elif name in log.members:
            log = _without_member(log, name)
        elif name not in MEASURED:  # Dropping a kind that the log lacks is harmless.
            known = [*present, *log.members]
            hint = nearest(name, known) or f"; it contains {', '.join(known)}"
            raise LogError(log.path, None, f"the log contains no {quoted(name)} to drop{hint}")
    return log


def name_of(kind: type[Measurement]) -> str:
    """Return the name by which ``--drop`` refers to a measurement class, such as ``odometry`` or ``relative-pose``."""
    if issubclass(kind, Odometry | Displacement):
        return ODOMETRY
    own = next((reading.name for reading in KINDS if reading.measurement is kind), None)
    return own or "".join(f"-{c.lower()}" if c.isupper() else c for c in kind.__name__).lstrip("-")


MEASURED = frozenset(map(name_of, get_args(Measurement)))
"""The names by which ``--drop`` refers to the measurement classes."""


def _is_other(name: str, measurement: Measurement) -> bool:
    return name_of(type(measurement)) != name


def _keep(log: Log, wanted: Callable[[Any], bool]) -> Log:
    return transform_measurements(log, lambda measurements: tuple(m for m in measurements if wanted(m)))


def _each(log: Log, change: Callable[[Any], Any]) -> Log:
    return transform_measurements(log, lambda measurements: tuple(change(m) for m in measurements))


def _without_member(log: Log, name: str) -> Log:
    def others(values: Mapping[str, Any]) -> dict[str, Any]:
        return {robot: value for robot, value in values.items() if robot != name}

    if log.live is not None and log.live.robot == name:
        raise LogError(log.path, None, f"this is the journal of {name}, so {name} cannot be dropped")
    log = _keep(log, lambda m: name not in robots_of(m))
    settings = {
        key: others(value)
        if key in ("antennas", "beacons", "odometry", "gnss_antennas") and isinstance(value, Mapping)
        else value
        for key, value in log.configuration.items()
    }
    return dataclasses.replace(
        log, robots=tuple(robot for robot in log.robots if robot != name), truth=others(log.truth),
        starts=others(log.starts), altitudes=tuple(a for a in log.altitudes if a.robot != name), configuration=settings,
        true_heights=others(log.true_heights),
    )  # fmt: skip


def changed_settings(settings: Mapping[str, Any]) -> dict[str, Any]:
    """Return the settings that differ from the defaults."""
    return _beyond(as_dict(dict(settings)), as_dict(Configuration()))


def _beyond(settings: Mapping[str, Any], default: Mapping[str, Any]) -> dict[str, Any]:
    found = {}
    for key, value in settings.items():
        usual = default.get(key)
        if isinstance(value, dict) and isinstance(usual, dict) and usual:
            if more := _beyond(value, usual):
                found[key] = more
        elif value != usual:
            found[key] = value
    return found


def _settings(log: Log, *, sensors: bool) -> list[str]:
    return [key for key in changed_settings(log.configuration) if key != "beacons" and (key in SECTIONS) == sensors]


def _without_settings(log: Log, *, sensors: bool) -> Log:
    kept = {key: value for key, value in log.configuration.items() if key == "beacons" or (key in SECTIONS) != sensors}
    return dataclasses.replace(log, robots=(*log.robots, *log.tags), configuration=kept)  # Undeclared tags are robots.


def _beacons(log: Log) -> tuple[str, ...]:
    return tuple(log.configuration.get("beacons", ()))


def _without_beacons(log: Log) -> Log:
    for name in _beacons(log):
        log = _without_member(log, name)
    return dataclasses.replace(log, configuration={k: v for k, v in log.configuration.items() if k != "beacons"})


def _ranges(log: Log) -> list[Range]:
    return [m for m in log.measurements if isinstance(m, Range)]


def _exchanges(log: Log) -> int:
    return sum(m.exchange is not None for m in _ranges(log))


def _discontinuities(log: Log) -> int:
    """Count how often the robots' odometry restarts, so that its later poses are unrelated to the earlier ones."""
    epochs = {(m.robot, m.epoch) for m in log.measurements if isinstance(m, Odometry | Displacement)}
    return len(epochs) - len({robot for robot, _ in epochs})


def _without_live(log: Log) -> Log:
    """Turn a live robot's recording into a plain log, which does not say when each measurement arrived.

    Raises LogError if the robots' timestamps are on different clocks.
    """
    if log.live is None:
        return log
    if any(part.clock for step in log.live.steps for part in step.admitted):
        what = "the timestamps are on the robots' own clocks, and aligning them requires `live`; convert to MCAP"
        raise LogError(log.path, None, what)
    changed = changed_settings(log.configuration)
    settings = {
        key: value for key, value in as_dict(dict(log.configuration)).items() if key in SECTIONS or key in changed
    }
    return _renumbered(dataclasses.replace(log, live=None, configuration=settings))


def _renumbered(log: Log) -> Log:
    """Renumber each robot's epochs from 0 in time order, as log folders do.

    Live robots choose their epoch numbers at random.
    """
    begins: dict[str, dict[int, float]] = {}
    for m in log.measurements:
        if isinstance(m, Odometry | Displacement):
            own = begins.setdefault(m.robot, {})
            own[m.epoch] = min(own.get(m.epoch, m.start), m.start)
    number = {
        (robot, epoch): k
        for robot, epochs in begins.items()
        for k, epoch in enumerate(sorted(epochs, key=epochs.__getitem__))
    }
    return _each(log, lambda m: dataclasses.replace(m, epoch=number[m.robot, m.epoch]) if hasattr(m, "epoch") else m)


def _starts(log: Log) -> int:
    """Count the initial poses that would be lost if a format stored only the ground truth."""
    derived = starts_from(log.truth, first_odometry(log.measurements)) if log.truth else {}
    return sum(start != derived.get(robot) for robot, start in log.starts.items())


PARTS: Mapping[str, Part] = {
    "exchange": Part(
        "the numbers of {} two-way exchanges",
        _exchanges,
        lambda log: _each(log, lambda m: dataclasses.replace(m, exchange=None) if hasattr(m, "exchange") else m),
    ),
    "nlos": Part(
        "the NLOS probabilities of {} ranges",
        lambda log: sum(m.nlos_probability is not None for m in _ranges(log)),
        lambda log: _each(log, lambda m: dataclasses.replace(m, nlos_probability=None) if isinstance(m, Range) else m),
    ),
    "antennas": Part(
        "the antenna names of {} ranges",
        lambda log: sum(not {m.from_antenna, m.to_antenna} <= {None, BODY_ORIGIN} for m in _ranges(log)),
        lambda log: _each(log, lambda m: without_antennas(m) if isinstance(m, Range) else m),
    ),
    "epochs": Part(
        "{} odometry discontinuities",
        _discontinuities,
        lambda log: _each(log, lambda m: dataclasses.replace(m, epoch=0) if hasattr(m, "epoch") else m),
    ),
    "beacons": Part("{} beacons", lambda log: len(_beacons(log)), _without_beacons),
    "truth": Part(
        "ground truth of {} team members",
        lambda log: sum(len(rows) > 0 for rows in log.truth.values()),
        lambda log: dataclasses.replace(log, truth={}, true_heights={}),
    ),
    "starts": Part("initial poses of {} robots", _starts, lambda log: dataclasses.replace(log, starts={})),
    "sensors": Part(
        "{} sections of sensor settings",
        lambda log: len(_settings(log, sensors=True)),
        lambda log: _without_settings(log, sensors=True),
    ),
    "settings": Part(
        "{} estimator settings",
        lambda log: len(_settings(log, sensors=False)),
        lambda log: _without_settings(log, sensors=False),
    ),
    "terrain": Part(
        "an elevation map or altimeter measurements",
        lambda log: len(log.altitudes) + (log.terrain is not None),
        lambda log: dataclasses.replace(log, altitudes=(), terrain=None),
    ),
    "live": Part(
        "the order in which measurements arrived over {} live updates",
        lambda log: len(log.live.steps) if log.live else 0,
        _without_live,
    ),
}
"""The kinds of data in a log other than measurements, by the name that ``--drop`` takes."""
