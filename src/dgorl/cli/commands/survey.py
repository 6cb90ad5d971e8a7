"""Find the position, height and range offset of each anchor under `beacons`, from one drive or walk among them. Write
`null` for an unknown position. Stated positions and heights are refined, and a contradicted one is named.

Examples:
  dgorl survey logs/first_drive --out anchors.yaml
  dgorl survey r1.journal --config out/plan/anchors.yaml --out anchors.yaml
  dgorl run logs/field --config anchors.yaml
"""

from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

from rich import box
from rich.console import Console
from rich.table import Column, Table
from tyro.conf import Positional, arg

from dgorl.cli.advice import as_sentences, as_warning
from dgorl.cli.parsing import File, Folder, FromTime, LogArgument, OutFile, TopicMap, UntilTime
from dgorl.cli.reading import read
from dgorl.cli.settings_file import extend_settings, format_settings
from dgorl.cli.terminal import plain_text, print_line, show_activity, terminal
from dgorl.configuration import site_map_of
from dgorl.errors import DgorlError, MissingExtraError
from dgorl.findings import Finding, Level
from dgorl.io.output_files import check_output, output_file
from dgorl.io.text import json_line
from dgorl.logs.time_span import crop, find_span
from dgorl.occupancy.grid import OccupancyMap
from dgorl.occupancy.setting import to_map
from dgorl.tools.plotting.survey import plot_survey
from dgorl.tools.smoothing.survey.frame import Frame
from dgorl.tools.smoothing.survey.result import Survey
from dgorl.tools.smoothing.survey.surveyor import survey_log

FRAMES = {
    Frame.FIXES: "The frame is that of the fixes.",
    Frame.ENTRIES: "The frame is that of the positions under `beacons`.",
    Frame.FIRST_POSE: "The first pose of the first robot defines the frame, and not any `start` or ground truth.",
    Frame.FIRST_ANCHORS: "The x axis leads from the first anchor to the second.",
}
HEADER = "Surveyed by `dgorl survey`, for --config or for team.yaml. Use each position only with its range_offset."


@dataclass(frozen=True)
class Options:
    """The options of ``dgorl survey``."""

    log: LogArgument
    """A log in any format that `dgorl run` reads. It needs no odometry if a tag moves, or if anchors measure each
    other."""
    more_logs: Positional[Annotated[tuple[Path, ...], arg(metavar="[LOG ...]", help_behavior_hint="")]] = ()
    """Further ROS bags of the same recording, such as one bag per robot."""
    out: OutFile = None
    """The .yaml file for the anchors. It also gets the settings of --config, and a .png picture is written beside it.
    By default the settings go to stdout."""
    config: File = None
    """YAML file of settings, as for `dgorl run`. It may name the anchors, and give their heights or rough positions."""
    mirror: bool = False
    """Take the other mirror image, if the log has no odometry and nothing else tells the two apart."""
    json: bool = False
    """Print the anchors with their covariances as one JSON object."""
    site_map: File = None
    """Nav2's YAML file of an occupancy map for the picture. By default, it is that of the setting `site_map`."""
    map: TopicMap = None
    """The topic map, which assigns the topics and fields of a ROS bag. By default they are detected."""
    msgs: Folder = None
    """A folder of .msg files for message types that a ROS bag does not define."""
    since: FromTime = None
    """Use only the data from this time on: the log's seconds, 14:32, or 2026-03-05T14:32:10+01:00."""
    until: UntilTime = None
    """Use only the data up to this time. A time of day without a zone is in this machine's zone."""


def main(options: Options) -> None:
    """Survey the anchors, and then write and show them. Raises DgorlError if the survey has failed."""
    if (out := options.out) is not None:
        if out.suffix not in (".yaml", ".yml"):
            raise DgorlError(f"{out}: --out must name a .yaml file")
        check_output(out.parent, out.name, planned=[out.name, out.with_suffix(".png").name])
    site_map, errors = to_map(options.site_map), terminal(stderr=True)
    paths = (options.log, *options.more_logs)
    log = read(paths, options.map, options.msgs, config=options.config, for_survey=True)
    configuration = log.settings(options.config)
    with show_activity("surveying", errors):
        part = crop(log, find_span(log, options.since, options.until))
        survey = survey_log(part, configuration, is_mirrored=options.mirror)
    remarks = [FRAMES[survey.frame], *map(_describe, survey.findings)]
    settings = extend_settings(options.config, [survey.as_settings(configuration)], lambda: log)
    text = format_settings(settings, [HEADER, *remarks])
    console = errors if options.json or out is None else terminal()
    console.print(_tabulate(survey))
    for remark in remarks:
        print_line(console, remark)
    if out is not None:
        _write(survey, text, site_map or site_map_of(configuration), out, console)
    if options.json:
        print(json_line({"log": str(options.log), **survey.as_data()}))
    elif out is None:
        print(text, end="")


def _describe(finding: Finding) -> str:
    if finding.level is Level.WARNING:
        return as_warning(finding)
    return as_sentences(*filter(None, [finding.what, finding.advice]))


def _tabulate(survey: Survey) -> Table:
    headers = ("x [m]", "y [m]", "z [m]", "σ xy [m]", "σ z [m]", "Offset [m]", "Ranges", "Misfits")
    columns = (Column(header, justify="right", no_wrap=True) for header in headers)
    names = Column("Anchor", overflow="fold")
    table = Table(names, *columns, box=box.SIMPLE_HEAD, collapse_padding=True, pad_edge=False, show_edge=False)
    for name, each in survey.anchors.items():
        lengths = (*each.position, each.horizontal_sigma, each.height_sigma, each.range_offset)
        cells = (f"{round(length, 2) + 0.0:.2f}" for length in lengths)
        table.add_row(plain_text(name), *cells, f"{each.ranges:,}", f"{100 * each.misfit_share:.0f} %")
    return table


def _write(survey: Survey, text: str, site_map: OccupancyMap | None, path: Path, console: Console) -> None:
    """Write the settings, and the picture beside them. A map is drawn only if the frame can be that of the map."""
    lines = [f"Anchors: {path}"]
    with output_file(path) as staged:
        staged.write_text(text, encoding="utf-8")
        try:
            has_world = survey.frame in (Frame.FIXES, Frame.ENTRIES)
            plot_survey(survey, site_map if has_world else None, staged.with_suffix(".png"))
            lines.append(f"Picture: {path.with_suffix('.png')}")
        except MissingExtraError as error:
            lines.append(str(error))
    for line in lines:
        print_line(console, line)
