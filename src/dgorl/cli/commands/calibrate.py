"""Fit sensor settings to a log, or fit the path-loss model to a table of distances and RSSI.

Examples:
  dgorl calibrate logs/lab -o lab.yaml
  dgorl run logs/field --config lab.yaml
"""

import sys
from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from rich.console import Console

from dgorl.cli.fit_tables import show
from dgorl.cli.parsing import File, Folder, LogArgument, OutFile, TopicMap
from dgorl.cli.reading import bag_options
from dgorl.cli.terminal import print_line, show_activity, terminal
from dgorl.configuration import INPUT_SETTINGS
from dgorl.errors import DgorlError, MissingExtraError
from dgorl.io.output_files import check_output, output_file
from dgorl.io.text import json_line
from dgorl.logs.log import Log
from dgorl.tools.calibration.check import ReplayCheck, check_by_replay, describe_check
from dgorl.tools.calibration.fit import Fit
from dgorl.tools.calibration.settings import settings, yaml_lines
from dgorl.tools.calibration.sources import fit_input
from dgorl.tools.plotting.calibration import plot_calibration


@dataclass(frozen=True)
class Options:
    """The options of ``dgorl calibrate``."""

    log: LogArgument
    """A log, with or without ground truth, or a .csv table with the columns distance (m) and rssi (dBm)."""
    map: TopicMap = None
    """The topic map, which assigns the topics and fields of a ROS bag. By default they are detected."""
    msgs: Folder = None
    """A folder of .msg files for message types that a ROS bag does not define."""
    truth: File = None
    """A ground truth file (t,robot,x,y,theta) to use instead of the log's."""
    out: OutFile = None
    """The .yaml file for the settings. A .png figure is written beside it. By default the settings go to stdout."""
    json: bool = False
    """Print the fits as one JSON object."""
    config: File = None
    """YAML file of settings with which to read and replay the log, as for `dgorl run`."""


def main(options: Options) -> None:
    """Fit the settings, try them in a replay, and then write and show them."""
    if options.out is not None:
        check_replaceable(options.out)
    bag = replace(bag_options(options.log, options.map, options.msgs), config=options.config)
    fits, log = fit_input(options.log, options.truth, bag)
    errors = terminal(stderr=True)
    check, remarks = (None, ()) if log is None else _replay(log, fits, errors)
    lines = [*yaml_lines(fits, options.log.resolve().name, remarks), *_keep_input_settings(log)]
    text = "\n".join(lines) + "\n"
    console = errors if options.json or options.out is None else terminal()
    written = [] if options.out is None else write(fits, text, options.out, errors)
    show(fits, console)
    for remark in remarks:
        print_line(console, remark)
    for what, path in written:
        print_line(console, f"{what}: {path}")
    if options.json:
        result = {"log": str(options.log), "configuration": settings(fits), "fits": list(map(_plain, fits))}
        print(json_line({**result, "replay": check and {**asdict(check), "verdict": check.verdict}}))
    elif options.out is None:
        if sys.stdout.isatty():
            print_line(errors, "These are the same settings as YAML. Add --out FILE to save them.")
        print(text, end="")


def _keep_input_settings(log: Log | None) -> list[str]:
    """Return the lines of the settings that say how the log was read. The fitted values hold only with them."""
    return [] if log is None else [f"{name}: true" for name in INPUT_SETTINGS if log.configuration.get(name)]


def _replay(log: Log, fits: Sequence[Fit], errors: Console) -> tuple[ReplayCheck | None, Sequence[str]]:
    """Return the result of trying the settings on their log, and sentences about it. The fit survives a failure."""
    try:
        with show_activity("replaying the log without and with the settings", errors):
            check = check_by_replay(log, settings(fits))
    except DgorlError as error:
        return None, [f"Warning: the settings could not be tried in a replay: {error}"]
    return check, describe_check(check)


def write(fits: Sequence[Fit], text: str, path: Path, errors: Console) -> list[tuple[str, Path]]:
    """Write the settings file and, if there is anything to plot, a figure beside it.

    Return a label and a path for each file.

    Without matplotlib there is no figure, and a hint is printed on ``errors``.
    """
    written = [("Settings", path)]
    with output_file(path) as staged:
        staged.write_text(text, encoding="utf-8")
        try:
            if any(fit.panels for fit in fits):
                plot_calibration(fits, staged.with_suffix(".png"))
                written.append(("Figure", path.with_suffix(".png")))
        except MissingExtraError as error:
            print_line(errors, str(error))
    return written


def check_replaceable(path: Path) -> None:
    """Raise DgorlError if the settings file or its figure would overwrite a file of the user."""
    if path.suffix not in (".yaml", ".yml"):
        raise DgorlError(f"{path}: --out must name a .yaml file")
    planned = [path.name, path.with_suffix(".png").name]
    check_output(path.parent, path.name, planned=planned)


def _plain(fit: Fit) -> dict[str, object]:
    """Return one calibration result as plain data for JSON."""
    values = {name: asdict(value) for name, value in fit.values.items()}
    return {"section": fit.section, "of": fit.of, "rows": fit.rows, "values": values, "notes": fit.notes}
