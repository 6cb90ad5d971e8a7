"""Checks that the settings for individual robots and beacons use the names that occur in a log."""

from collections.abc import Iterable, Iterator

from dgorl.configuration import ANTENNA_MARK, Configuration
from dgorl.findings import Finding, warning
from dgorl.io.text import brief, quoted
from dgorl.logs.log import Log
from dgorl.logs.names import similar_name
from dgorl.measurements import Movement
from dgorl.sensing.corrections import corrected_names
from dgorl.sensing.kinds import robots_of
from dgorl.sensing.radio import name_devices

AREA = "config"


def check_setting_names(log: Log, configuration: Configuration) -> Iterator[Finding]:
    """Warn of settings for single robots and beacons whose names do not match the log.

    They are not errors, because one configuration may serve several logs. Journals are not checked, because they list
    only the robots whose data arrived.
    """
    if log.live is not None:
        return
    radios = (*log.robots, *configuration.beacons, *log.tags)
    sections: dict[str, tuple[Iterable[str], tuple[str, ...], str]] = {
        "odometry": (configuration.odometry, (*log.robots, *log.tags), "robot"),
        "devices": (configuration.devices, tuple(name_devices(configuration, radios)), "robot or beacon"),
        "corrections": (corrected_names(configuration), radios, "robot or beacon"),
        "antennas": (configuration.antennas, radios, "robot or beacon"),
    }
    for section, (entries, members, noun) in sections.items():
        known = (*members, "default") if section in ("odometry", "antennas") else members
        for name in entries:
            if name not in known:
                similar = similar_name(name, known)
                what = f"{quoted(f'{section}.{name}')} has no effect, because"
                if section == "corrections":  # A swap with an unknown name takes the ranges away from a real robot.
                    what = f"`corrections` names {quoted(name)}, but"
                yield warning(
                    AREA,
                    f"{what} the log has no {'antenna' if ANTENNA_MARK in name else noun} of that name",
                    f"did you mean `{similar}`?" if similar else f"the names are {brief(', '.join(members))}",
                )
    yield from _unmeasured_names(log, configuration) if configuration.tags or configuration.beacons else ()


def _unmeasured_names(log: Log, configuration: Configuration) -> Iterator[Finding]:
    """Warn of a tag that is never measured, and of such a beacon if the log has a similar name without odometry.

    Other unmeasured beacons are normal, because the robots may not have come near them.
    """
    measured = {name for m in log.measurements for name in robots_of(m)}
    without_odometry = {*log.robots} - {m.robot for m in log.measurements if isinstance(m, Movement)}
    for name in configuration.beacons:
        if name not in measured and (similar := similar_name(name, without_odometry)):
            what = f"`beacons.{name}` has no effect, because no measurement in the log has that name"
            yield warning(AREA, what, f"did you mean `{similar}`?")
    for tag in sorted(configuration.tags - measured):
        advice = f"did you mean `{similar}`?" if (similar := similar_name(tag, measured)) else "check its name"
        yield warning(AREA, f"the tag {tag} is never measured", advice)
