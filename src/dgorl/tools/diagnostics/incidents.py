"""Replays a log to find stalls, silent radios, wrong fixes and obstacles, which the repairs' short windows can miss."""

from collections.abc import Iterator
from dataclasses import replace

from dgorl.configuration import Configuration
from dgorl.errors import DgorlError
from dgorl.estimator.events import Event
from dgorl.estimator.sensors.odometry_faults import OdometryFaults
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.estimator.tracking.fix_tests import Source
from dgorl.findings import Code, Finding, Level, note, warning
from dgorl.logs.log import Log
from dgorl.measurements import Fix, Range
from dgorl.replay import Tick, for_checks, replay
from dgorl.sensing.faults import SensorFault
from dgorl.tools.diagnostics.fix_mounts import check_mounts
from dgorl.tools.diagnostics.repairs.advice import AREA as FIT
from dgorl.tools.evaluation.blocked_ranges import BlockedRanges, count_blocked
from dgorl.tools.evaluation.clear_links import ClearLinks
from dgorl.tools.evaluation.outages import judge_outages, outages_in
from dgorl.tools.evaluation.overturned import find_overturned
from dgorl.tools.evaluation.records import graphs_of
from dgorl.tools.evaluation.stalls import describe_stalls, list_stalls

_BEHIND_WALLS = (
    "it has returned, and obstacles block other ranges, so walls probably cut its links; "
    "set `site_map`, or check its power and cable if this recurs in the open"
)
_AMONG_RACKS = (
    "obstacles lengthen the ranges here, which can look like a short stall; "
    "set `site_map`, or look for thresholds and slippery floors if this recurs at one place"
)
_LONGEST_FALSE_STALL_S = 5.0
"""Ranges that pass a rack can mimic a stall for this long."""


def check_incidents(
    log: Log,
    configuration: Configuration,
    *,
    with_stalls: bool = True,
    with_obstacles: bool = False,
    links: ClearLinks | None = None,
) -> Iterator[Finding]:
    """Warn of silent radios, wrong fixes and mounts, and of robots that stood while their wheels turned.

    ``with_obstacles`` adds the share of blocked ranges. It suits only a log that fits, because mistakes look alike.
    Stalls need clear ``links``, if the site map blocks any.
    """
    robots = sorted(set(log.robots) - configuration.tags)
    if not any(isinstance(m, Range | Fix) for m in log.measurements):
        return
    # The checkpoints hold the tracker's verdict, so the updates between them can be few.
    coarse = for_checks(configuration, CHECKPOINT_INTERVAL / 2)
    # A robot sees only the ranges of its own component. With neighborhoods, each further one would cost a replay.
    has_all_views = log.live is not None or (with_obstacles and configuration.neighbourhood == "all")
    egos = None if has_all_views else robots[:1]
    try:
        ticks = replay(log, coarse if log.live is None else configuration, initial="unknown", egos=egos)
    except DgorlError:  # Other checks report why a log cannot be replayed.
        return
    odometry_faults: OdometryFaults = {}
    end = 0.0
    outages: dict[SensorFault, float] = {}
    sources: dict[tuple[str, bool], Source] = {}
    events: list[Event] = []
    blocked: dict[float, BlockedRanges] = {}
    is_cluttered = False
    for tick in ticks:
        events += tick.events
        outages.update(outages_in(tick))
        if (checkpoint := ticks.checkpoint) is None:
            continue
        if with_obstacles and checkpoint.stamp not in blocked:
            blocked[checkpoint.stamp] = _count_recent_ranges(tick)
        accepted = (each for track in checkpoint.tracks for each in track.fix_tests.accepted)
        sources |= {(each.key.robot, each.has_heading): each for each in accepted}
        end = tick.stamp
        is_cluttered |= any(each.clutter > 0.0 for each in checkpoint.noise.values())
        if with_stalls:
            odometry_faults = checkpoint.odometry_faults_after(odometry_faults)
    if (ranges := sum(blocked.values(), BlockedRanges())).is_notable:
        advice = ranges.advise(has_map=configuration.site_map is not None)
        yield (warning if ranges.is_harmful else note)(FIT, ranges.describe_share(), advice)
    has_unmapped_walls = ranges.is_notable and configuration.site_map is None
    for finding in judge_outages(outages):
        has_returned = finding.code is Code.RADIO_SILENT and finding.data["until"] < end
        is_explained = has_returned and has_unmapped_walls
        yield replace(finding, level=Level.NOTE, advice=_BEHIND_WALLS) if is_explained else finding
    yield from check_mounts(sources.values())
    spans = {robot: [(a.start, min(a.end, end)) for a in own if a.is_stall] for robot, own in odometry_faults.items()}
    stalls = list_stalls(spans, find_overturned(events), links)
    has_unmapped_racks = has_unmapped_walls or (is_cluttered and configuration.site_map is None)
    for own, finding in zip(stalls.values(), describe_stalls(stalls), strict=True):
        is_explained = has_unmapped_racks and all(stop - start <= _LONGEST_FALSE_STALL_S for start, stop in own)
        yield replace(finding, level=Level.NOTE, advice=_AMONG_RACKS) if is_explained else finding


def _count_recent_ranges(tick: Tick) -> BlockedRanges:
    """Count the ranges of one interval between checkpoints, which ends at an update."""
    graphs = graphs_of(tick.estimates.values())
    return sum((count_blocked(graph.readings, graph.left_out) for graph in graphs), BlockedRanges())
