"""Convert a log to a DGORL log folder, PyFG, g2o, TUM, or MCAP with estimates for Foxglove and Rerun.

Examples:
  dgorl convert logs/lab lab.mcap
  dgorl convert team.pyfg logs/team
  dgorl convert hall.yaml maps/hall --to nav2
"""

from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

from tyro.conf import Positional, arg

from dgorl.cli.parsing import File, Folder, FromTime, LogArgument, Names, TopicMap, UntilTime, one_of
from dgorl.cli.reading import read, with_progress
from dgorl.cli.terminal import print_line, terminal
from dgorl.configuration import Configuration, merge
from dgorl.errors import DgorlError
from dgorl.io.output_files import check_new, new_path
from dgorl.io.text import counted, json_line, printable
from dgorl.logs.convert.targets import REMEDY, TARGETS, prepare_for_format, target_of, write
from dgorl.logs.convert.views import Series
from dgorl.logs.log import Log
from dgorl.logs.time_span import TimeSpan, crop, find_span
from dgorl.occupancy.files import MAP_FILE, read_map, write_map

MCAP = TARGETS["mcap"]
NAV2 = "nav2"


@dataclass(frozen=True)
class Options:
    """The options of ``dgorl convert``."""

    log: LogArgument
    """A log in any format that `dgorl run` reads."""
    out: Positional[Annotated[Path, arg(metavar="OUT")]]
    """A new file, whose suffix selects the format (.mcap, .pyfg, .g2o, .tum), or a new folder for a DGORL log."""
    to: Annotated[str | None, one_of((*TARGETS, NAV2)), arg(help_behavior_hint="")] = None
    """The format, if the suffix does not give it: dgorl, pyfg, g2o, mcap or tum (a folder of trajectories). With
    nav2, the input is an occupancy map's YAML file, and the folder gets a copy that Nav2 reads as DGORL does."""
    drop: Names = ()
    """Leave out a kind of measurement, a robot, `estimates`, or other data that the target format cannot hold."""
    estimates: Folder = None
    """Results of `dgorl run` to include in an MCAP file. By default, they are computed with the log's settings."""
    map: TopicMap = None
    """The topic map, which assigns the topics and fields of a ROS bag. By default, it is inferred."""
    msgs: Folder = None
    """A folder of .msg files for message types that a ROS bag does not define."""
    json: bool = False
    """Print the summary as one JSON object."""
    since: FromTime = None
    """Convert only the data from this time on: the log's seconds, 14:32, or 2026-03-05T14:32:10+01:00."""
    until: UntilTime = None
    """Convert only the data up to this time. A time of day without a zone is in this machine's zone."""
    config: File = None
    """YAML file of settings with which to read the log, such as `heights_from_odometry`. They are not written."""


def main(options: Options) -> None:
    """Convert the log, and report any changes that the format required. Raises DgorlError."""
    if options.to == NAV2:
        _convert_map(options)
        return
    target = target_of(options.out, options.to)
    if options.estimates is not None and (target is not MCAP or "estimates" in options.drop):
        raise DgorlError(f"{options.estimates}: --estimates requires MCAP output without `--drop estimates`")
    check_new(options.out, remedy=REMEDY)
    original = read(options.log, options.map, options.msgs, config=options.config)
    errors = terminal(stderr=True)
    span = find_span(original, options.since, options.until)
    log = prepare_for_format(crop(original, span), target, options.drop)
    losses = [f"Left out: {reason} ({count})." for reason, count in original.skipped.items()]
    losses += [f"Not read: {name}: {reason}." for name, reason in original.unread.items()]
    for line in (*losses, *log.notes[len(original.notes) :]):
        print_line(errors, line)
    if target is not MCAP:
        write(log, options.out, target)
    else:
        seen = [] if "estimates" in options.drop else _find_estimates(options, original, log, span)
        write(
            log,
            options.out,
            target,
            estimates=seen,
            watch=lambda messages: with_progress(messages, None, errors, "writing"),
        )
    count = len(log.measurements)
    if options.json:
        print(json_line({"log": str(options.out), "robots": list(log.robots), "measurements": count}))
    else:
        print(printable(f"{options.out}: {counted(len(log.robots), 'robot')}, {count} measurements"))


def _find_estimates(options: Options, original: Log, log: Log, span: TimeSpan | None) -> list[Series]:
    """Read or compute the estimates for an MCAP file. ``log`` is the part of the ``original`` that it gets."""
    from dgorl.cli.session import localize_log  # Only estimates need the estimator, which is slow to import.
    from dgorl.tools.evaluation.sightings import of_folder, of_records, within

    if options.estimates is not None:
        return [each if span is None else within(each, span) for each in of_folder(options.estimates)]
    whole = log if span is None else prepare_for_format(original, MCAP, options.drop)
    configuration = merge(Configuration(), log.configuration, str(log.path))
    return of_records(localize_log(whole, configuration, terminal(stderr=True), span))


def _convert_map(options: Options) -> None:
    if options != Options(options.log, options.out, NAV2, json=options.json):
        raise DgorlError("command line: --to nav2 converts a site map and no log; remove all other options but --json")
    site_map = read_map(options.log)
    with new_path(options.out, remedy=REMEDY) as folder:
        folder.mkdir()
        write_map(site_map, folder)
    written = options.out / MAP_FILE
    print(json_line({"site_map": str(written)}) if options.json else printable(f"{written}: an occupancy map"))
