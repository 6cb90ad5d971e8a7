"""Reads the MCAP files that ``dgorl convert`` writes, including those of earlier format versions."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping
from math import atan2
from typing import Any

import msgspec

from dgorl.configuration import tags_in
from dgorl.errors import LogError, MeasurementError
from dgorl.io.text import brief
from dgorl.logs.bags.bag import Bag
from dgorl.logs.bags.files import reporting_damage
from dgorl.logs.convert.mcap import ABOUT, FORMAT_VERSION, TICKS, About
from dgorl.logs.convert.messages import CLASSES, TICK, message_of
from dgorl.logs.convert.parts import changed_settings, name_of
from dgorl.logs.journal import RunStart
from dgorl.logs.log import Live, LiveStep, Log, Part, in_order
from dgorl.logs.simulated_ranges import SIMULATED_RANGES
from dgorl.logs.truth import split_truth, unique_by_time
from dgorl.measurements import WORLD, ClockReading, Measurement, RelativePose, Start, valid_name
from dgorl.protocol.releases import DEFAULTS_1FB5A3D, difference
from dgorl.sensing.kinds import robots_of

TRUTH = "geometry_msgs/msg/PoseStamped"
Watch = Callable[[Iterable[Any], int], Iterable[Any]]


class _Versioned(msgspec.Struct):
    """Only the format version of an exported MCAP file, so that it can be checked before the rest is parsed."""

    version: int = 1


def is_exported_log(bag: Bag) -> bool:
    """Return whether ``dgorl convert`` wrote this bag."""
    return ABOUT in bag.topics


def topic_uses(bag: Bag) -> dict[str, str]:
    """Return a description of what each topic is used for, for a bag that ``dgorl convert`` wrote."""
    names = {message_of(kind).name: name_of(kind) for kind in CLASSES}
    words = {ABOUT: "robots, initial poses, settings", TICKS: "updates of a live robot"}
    found = {topic.name: names[topic.type] for topic in bag.topics.values() if topic.type in names}
    found |= {topic.name: "ground truth" for topic in bag.topics.values() if topic.type == TRUTH}
    return found | {name: what for name, what in words.items() if name in bag.topics}


def read_exported_log(bag: Bag, watch: Watch) -> Log:
    """Restore a log from the MCAP file that ``dgorl convert`` wrote. Raises LogError if it is invalid or too new."""
    about = _about(bag)
    takes: dict[str, Callable[[Any], None]] = {}
    parts: dict[int, list[Any]] = defaultdict(list)
    members = (*about.robots, *about.configuration.get("beacons", ()), *tags_in(about.configuration))
    truth: dict[str, list[list[float]]] = {name: [] for name in members}
    ticks: list[Any] = []
    kinds = {message_of(kind).name: kind for kind in CLASSES}
    for topic in bag.topics.values():
        if topic.type in kinds:
            takes[topic.name] = _measured(bag, kinds[topic.type], {*members, WORLD}, parts, about.version)
        elif topic.type == TRUTH and (robot := topic.name.strip("/").removesuffix("/truth")) in truth:
            takes[topic.name] = _poses(truth[robot])
        elif topic.type == TICK:
            takes[topic.name] = ticks.append
    count = sum(bag.topics[name].count for name in takes)
    for channel, _, data in watch(bag.records(takes), count):
        takes[channel.topic](bag.decode(channel, data))
    with reporting_damage(bag.path):  # The stored definition of an update may lack a field.
        live = None if about.live is None else Live(about.live, _steps(bag, about.live, about, ticks, parts))
    restored: Iterable[Measurement] = (m for part in parts.values() for m in part if not isinstance(m, ClockReading))
    if live is not None:  # A restarted agent receives measurements again, and its initial poses are stored as priors.
        restored = {m for m in restored if not (isinstance(m, RelativePose) and m.prior)}
    planar, heights = split_truth({robot: unique_by_time(rows) for robot, rows in truth.items() if rows})
    return Log(
        bag.path, about.robots, in_order(restored), planar,
        {robot: Start(stamp, pose) for robot, (stamp, pose) in about.starts.items()}, about.configuration, live=live,
        unread=bag.unread, true_heights=heights, notes=(SIMULATED_RANGES,) if about.simulated_ranges else (),
    )  # fmt: skip


def _about(bag: Bag) -> About:
    """Read the description of the log, check its version, and migrate it to the current one."""
    text = next((getattr(bag.decode(channel, data), "data", "") for channel, _, data in bag.records([ABOUT])), "")
    try:
        version = msgspec.json.decode(text, type=_Versioned).version
        if not 1 <= version <= FORMAT_VERSION:
            what = f"the file has format version {version}, but this DGORL reads 1 to {FORMAT_VERSION}; upgrade DGORL"
            raise LogError(bag.path, None, what)
        about = msgspec.json.decode(text, type=About)
    except (msgspec.MsgspecError, TypeError) as error:
        raise LogError(bag.path, None, f"the message on {ABOUT} is damaged: {error}") from error
    if strange := [name for name in (*about.robots, *about.configuration.get("beacons", ())) if not valid_name(name)]:
        raise LogError(bag.path, None, f"{ABOUT} contains the invalid name `{strange[0]}`")
    if version == 1 and about.live is not None:
        # Version 1 stored all settings of a journal. They must not all count as declared by the user.
        declared = difference(changed_settings(about.configuration), {"clock": DEFAULTS_1FB5A3D["clock"]})
        return msgspec.structs.replace(about, configuration=declared)
    return about


def _measured(
    bag: Bag, kind: type, members: Collection[str], parts: Mapping[int, list[Any]], version: int
) -> Callable[[Any], None]:
    """Return a callback that decodes the ROS messages of one measurement class and adds them to ``parts``.

    ``parts`` groups the measurements that arrived together. The callback raises LogError for invalid values and unknown
    robots.
    """
    decode = message_of(kind, version).decode

    def take(message: Any) -> None:
        try:
            measured = kind(**{name: value(getattr(message, name)) for name, value in decode})
            part = parts[message.part]
        except (MeasurementError, TypeError, AttributeError) as error:
            raise LogError(bag.path, None, f"a {kind.__name__} message is invalid: {error}") from error
        for robot in (measured.robot, measured.peer) if kind is ClockReading else robots_of(measured):
            if robot not in members:
                raise LogError(bag.path, None, f"a {kind.__name__} message names the unknown robot `{brief(robot)}`")
        part.append(measured)

    return take


def _poses(rows: list[list[float]]) -> Callable[[Any], None]:
    def take(message: Any) -> None:
        stamp, at, turn = message.header.stamp, message.pose.position, message.pose.orientation
        t = (stamp.sec * 1_000_000_000 + stamp.nanosec) / 1_000_000_000
        rows.append([t, at.x, at.y, 2 * atan2(turn.z, turn.w), at.z])

    return take


def _steps(
    bag: Bag, robot: str, about: About, ticks: list[Any], parts: Mapping[int, list[Any]]
) -> tuple[LiveStep, ...]:
    """Rebuild a live robot's sequence of updates from an exported MCAP file, each with the measurements it accepted.

    ``ticks`` holds one message per update, and ``parts`` holds the numbered batches of measurements. Raises LogError
    for an inconsistent update message.
    """
    steps, first = list[LiveStep](), 0
    for tick in sorted(ticks, key=lambda tick: int(tick.number)):
        admitted = []
        if len(tick.clocks) != len(tick.epochs):
            raise LogError(bag.path, None, f"update {tick.number} is damaged; convert the journal again")
        for part, (name, epoch) in enumerate(zip(tick.clocks, tick.epochs.tolist(), strict=True), first):
            restored = parts.get(part, [])
            readings = tuple(m for m in restored if isinstance(m, ClockReading))
            measurements = tuple(m for m in restored if not isinstance(m, ClockReading))
            admitted.append(Part(measurements, (name, epoch) if name else None, readings, stop=about.stops.get(part)))
        first += len(tick.clocks)
        started = (robot, int(tick.started[0])) if len(tick.started) else None
        if tick.number in about.run_settings:
            settings = about.run_settings[tick.number]
            state = about.states.get(tick.number)
            steps.append(RunStart(float(tick.now), tuple(admitted), started, settings=settings, state=state))
        else:
            steps.append(LiveStep(float(tick.now), tuple(admitted), started))
    return tuple(steps)
