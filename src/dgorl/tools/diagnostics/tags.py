"""Checks what the tags of a log are measured by."""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace

from dgorl.configuration import Configuration
from dgorl.findings import Finding, problem, warning
from dgorl.io.text import brief, nearest
from dgorl.logs.log import Log
from dgorl.measurements import Height, Range, RelativePose, Scalar
from dgorl.sensing.kinds import robots_of
from dgorl.sensing.radio import antennas_of
from dgorl.tools.calibration.antennas import fit_antenna_offsets
from dgorl.tools.calibration.settings import settings

AREA = "log"
_HARMLESS_OFFSET_M = 0.05
"""A smaller offset of an antenna is within the slow error of its ranges."""


def check_tag_settings(log: Log, configuration: Configuration) -> Iterator[Finding]:
    """Report tags that only other tags measure, and tags without a height among beacons that have one."""
    tags, peers, with_height = configuration.tags, defaultdict[str, set[str]](set), set(configuration.antennas)
    for m in log.measurements if tags else ():
        if isinstance(m, Range):
            peers[m.robot].add(m.peer)
            peers[m.peer].add(m.robot)
        elif isinstance(m, Height):
            with_height.add(m.robot)
    ranged, unused = sorted(tags & peers.keys()), sorted(configuration.beacons.keys() - peers.keys())
    for tag in (name for name in ranged if peers[name] <= tags):
        what = f"{tag} counts as a tag, and its ranges are unused because they all lead to other tags"
        yield warning(AREA, what, f"if it is an anchor, name it under `beacons`{nearest(tag, unused)}")
    raised = {name for name in configuration.beacons if antennas_of(configuration, name)[""][2]}
    if low := [name for name in ranged if name not in with_height and peers[name] & raised]:
        what = f"the beacons have heights, but these tags are assumed to be on the ground: {brief(', '.join(low))}"
        yield warning(AREA, what, f"give the height of each, as in `antennas: {{{low[0]}: [0, 0, 1.3]}}`")


def check_tags(log: Log, configuration: Configuration) -> Iterator[Finding]:
    """Report tags that no range measures, doubtful settings, and antennas whose range offsets differ."""
    tags, has_range = configuration.tags, defaultdict[str, bool](bool)
    for m in log.measurements if tags else ():
        if isinstance(m, Scalar | RelativePose) and len(ends := tags.intersection(robots_of(m))) == 1:
            has_range[min(ends)] |= isinstance(m, Range | RelativePose)
    for tag in sorted(name for name, is_ranged in has_range.items() if not is_ranged):
        yield problem(AREA, f"the tag {tag} has no ranges, and bearings or RSSI alone do not locate it", "add ranges")
    yield from check_tag_settings(log, configuration)
    fits = [fit for fit in fit_antenna_offsets(log, configuration) if fit.of]
    wrong = []
    for fit in fits:
        value, given = fit.values["range_offset"], configuration.devices.get(fit.of, {}).get("range_offset", 0.0)
        if max(value.low - given, given - value.high) > _HARMLESS_OFFSET_M:
            wrong.append(f"{fit.of} by {given - value.value:+.2f} m")
    if wrong:
        what = f"the range offsets of some antennas differ from their robot's mean: {', '.join(wrong)}"
        advice = "that turns the direction of a tag; use the settings of --write or of `dgorl calibrate`"
        yield replace(warning(AREA, what, advice), settings=settings(fits))
