"""Add simulated UWB ranges to a log or a bag that has ground truth, such as a recording from Gazebo.

The new log is marked as simulated. The ground truth, the map and the anchors must share one frame.

Examples:
  dgorl radios recording.mcap -o logs/with_radios
  dgorl radios recording.mcap --floor hall.yaml --walls heavy --anchors 8 -o logs/with_anchors
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Annotated, Any

from rich.console import Console
from tyro.conf import arg

from dgorl.cli.parsing import File, Folder, LogArgument, TopicMap
from dgorl.cli.reading import read, with_progress
from dgorl.cli.terminal import print_line, terminal
from dgorl.configuration import site_map_of
from dgorl.errors import ConfigurationError
from dgorl.io.output_files import check_new
from dgorl.io.text import counted, json_line, printable
from dgorl.logs.account import ReadReport
from dgorl.logs.convert.targets import REMEDY, TARGETS, prepare_for_format, write
from dgorl.logs.log import Log
from dgorl.logs.truth import first_odometry, starts_from, with_truth_from
from dgorl.measurements import Range
from dgorl.occupancy.grid import OccupancyMap
from dgorl.simulation.added_radios import add_radios, check_radio_options, list_equipped, measure_misplaced
from dgorl.simulation.floors.anchor_plan import plan_anchors_along
from dgorl.simulation.floors.anchors import check_anchors
from dgorl.simulation.floors.files import read_floor
from dgorl.simulation.floors.walls import WallKind
from dgorl.simulation.radios import RadioModel
from dgorl.simulation.scenario import Anchors, Scenario

MISPLACED_SHARE = 0.05
"""If more of the true positions lie in walls, the map probably has another frame."""


@dataclass(frozen=True)
class Options:
    """The options of ``dgorl radios``."""

    log: LogArgument
    """A log in any format that `dgorl run` reads, with odometry and ground truth but without ranges."""
    out: Annotated[Path, arg(metavar="LOG", aliases=("-o",))]
    """A new folder for the log with ranges."""
    floor: File = None
    """A Nav2 map whose walls obstruct the ranges. The new log gives it to the estimator. (default: the log's map)"""
    walls: WallKind = "light"
    """Light walls are racks and partitions, and heavy ones are masonry."""
    anchors: Anchors = 0
    """Further anchors: their positions as in "0.5,0.5 29,1", a plan's anchors.yaml, or a number to plan on the map."""
    anchor_height: Annotated[float, arg(metavar="METERS")] = 0.0
    """The height of these anchors above the robots' frames."""
    rate: Annotated[float, arg(metavar="HZ")] = 5.0
    """The ranges per second on each link."""
    seed: int = 0
    """Random seed."""
    truth: File = None
    """Ground truth to use instead of the log's own: a CSV file with the columns t,robot,x,y,theta."""
    map: TopicMap = None
    """The topic map, which assigns the topics and fields of a ROS bag. By default, it is inferred."""
    msgs: Folder = None
    """A folder of .msg files for message types that a ROS bag does not define."""
    json: bool = False
    """Print the summary as one JSON object."""
    config: File = None
    """YAML file of settings with which to read the log, such as `heights_from_odometry` for drones."""
    anchors_only: bool = False
    """Let the radios measure only anchors, and never each other, as with tag firmware."""


def main(options: Options) -> None:
    """Read the log, and write its copy with ranges. Raises DgorlError."""
    check_radio_options(options.rate, options.seed)
    check_new(options.out, remedy=REMEDY)
    errors = terminal(stderr=True)
    log = _with_site(_read_log(options, errors), options)
    equipped = list_equipped(log)
    for name in sorted(set(log.robots) - set(equipped)):
        print_line(errors, f"Warning: {name} has no ground truth, so it gets no radio.")
    if (share := measure_misplaced(log, {name: log.truth[name] for name in equipped})) > MISPLACED_SHARE:
        problem = f"{100 * share:.0f} % of the true positions lie in walls or outside the map"
        print_line(errors, f"Warning: {problem}. Check that the map's `origin` is in the frame of the ground truth.")
    log = add_radios(
        log,
        options.rate,
        options.walls,
        options.seed,
        lambda stamps: with_progress(stamps, len(stamps), errors, "simulating"),
        anchors_only=options.anchors_only,
    )
    write(prepare_for_format(log, TARGETS["dgorl"]), options.out, TARGETS["dgorl"])
    ranges = [m for m in log.measurements if isinstance(m, Range)]
    count = len(ranges)
    unreached = _find_unreached(log, equipped, ranges)
    for name, what in unreached.items():
        remedy = "Check that its position is in meters, and in the frame of the ground truth."
        other = "an anchor" if options.anchors_only and name in equipped else "another radio"
        print_line(errors, f"Warning: {what} {name} is never within reach of {other}. {remedy}")
    if options.json:
        print(
            json_line({"log": str(options.out), "robots": equipped, "ranges": count, "out_of_reach": list(unreached)})
        )
    else:
        print(printable(f"{options.out}: {counted(len(equipped), 'robot')}, {count} simulated ranges"))


def _find_unreached(log: Log, equipped: Sequence[str], ranges: Sequence[Range]) -> dict[str, str]:
    """Return the names of the radios without any range, each with the words that introduce it."""
    anchors = [name for name, position in log.settings().beacons.items() if position is not None]
    radios = dict.fromkeys(equipped, "the radio of") | dict.fromkeys(anchors, "the anchor")
    linked = {name for each in ranges for name in (each.robot, each.peer)}
    return {name: what for name, what in radios.items() if name not in linked}


def _read_log(options: Options, errors: Console) -> Log:
    log = read(options.log, options.map, options.msgs, config=options.config, needs_links=False)
    if options.truth is None:
        return log
    report = ReadReport()
    log = with_truth_from(log, options.truth, report)
    for note in report.notes:
        print_line(errors, note)
    return replace(log, starts=starts_from(log.truth, first_odometry(log.measurements)))


def _with_site(log: Log, options: Options) -> Log:
    """Return the log with the map and the anchors of the options among its settings."""
    settings: dict[str, Any] = dict(log.configuration)
    site_map = site_map_of(log.settings()) if options.floor is None else read_floor(options.floor)
    if site_map is not None:
        settings["site_map"] = site_map
    elif options.walls != Options.walls:
        raise ConfigurationError("--walls has no effect without a map. Add --floor, or leave --walls out.")
    positions = _place_anchors(log, site_map, options)
    height = [options.anchor_height] if options.anchor_height else []
    names = (f"a{k}" for k in range(1, len(log.members) + len(positions) + 1) if f"a{k}" not in log.members)
    if added := {name: [*at, *height] for at, name in zip(positions, names, strict=False)}:
        settings["beacons"] = {**settings.get("beacons", {}), **added}
    return replace(log, configuration=settings)


def _place_anchors(log: Log, site_map: OccupancyMap | None, options: Options) -> list[tuple[float, float]]:
    # The scenario checks the values, and describes the radios to the plan.
    scenario = Scenario(
        floor="office",
        steps=1,
        walls=options.walls,
        anchors=options.anchors,
        anchor_height=options.anchor_height,
        comm_range=RadioModel.reach,
    )
    if isinstance(options.anchors, tuple):
        if site_map is not None:
            check_anchors(site_map, options.anchors)
        return list(options.anchors)
    if not options.anchors:
        return []
    if site_map is None:
        raise ConfigurationError('anchors are planned on a map. Add --floor, or give their positions as in "0,0 9,1".')
    paths = [log.truth[name][:, 1:3] for name in list_equipped(log)]
    return [(x, y) for x, y in plan_anchors_along(site_map, paths, scenario).tolist()]
