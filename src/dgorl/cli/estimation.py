"""The options that ``run`` and ``fleet`` share: which data to use, how to estimate and what to score against."""

import dataclasses
from dataclasses import dataclass
from math import inf
from typing import TYPE_CHECKING, Annotated, Any, Literal

from tyro.conf import OmitArgPrefixes, arg

from dgorl.cli.parsing import LOOPBACK, File, Folder, Seconds, Seed, TopicMap, Window
from dgorl.cli.terminal import print_line, terminal
from dgorl.errors import ConfigurationError
from dgorl.logs.account import ReadReport
from dgorl.logs.log import Log, select
from dgorl.logs.truth import with_truth_from
from dgorl.occupancy.files import read_map
from dgorl.occupancy.grid import OccupancyMap
from dgorl.occupancy.margin import NAV2_RADIUS_M
from dgorl.sensing.kinds import BY_NAME

if TYPE_CHECKING:
    Kind = str
else:
    Kind = Literal[tuple(BY_NAME)]


@dataclass(frozen=True, kw_only=True)
class ResearchOptions:
    """These options compare methods. A robot team rarely needs them."""

    window: Window = None
    """Greatest length of the factor graph's sliding window, a multiple of 5 s. (default: 30)"""
    candidates: Annotated[int | None, arg(metavar="K", help_behavior_hint="")] = None
    """Number of candidate poses kept for each robot during initialization. (default: 5)"""
    distribution: Annotated[
        Literal["gossip", "gbp", "consensus"] | None, arg(metavar="{gossip,gbp,consensus}", help_behavior_hint="")
    ] = None
    """How the optimization is shared. With gossip, every robot estimates the whole team. With gbp (Gaussian belief
    propagation) or consensus (the paper's primal-dual method), each robot solves its own part and exchanges messages,
    which is much slower. (default: gossip)"""


@dataclass(frozen=True, kw_only=True)
class EstimationOptions:
    """The options that ``run`` and ``fleet`` share. Those for settings default to None, which overrides nothing."""

    initial: Literal["known", "unknown"] = "unknown"
    """Whether the initial poses are known. With `known`, the log's initial poses are used as priors with standard
    deviations of 0.05 m and 1°."""
    measurements: Annotated[tuple[Kind, ...], arg(help_behavior_hint="")] = ()
    """Use only these kinds of measurement, separated by commas. (default: all kinds in the log)"""
    history: Seconds = None
    """Reject measurements that arrive more than this many seconds late. (default: 180)"""
    neighbourhood: Annotated[str | None, arg(metavar="N|all", help_behavior_hint="")] = None
    """In a large team, let each robot estimate only N robots, including itself. (default: all)"""
    period: Seconds = None
    """Time between updates, in seconds. (default: 0.5)"""
    truth: File = None
    """Ground truth to score against instead of the log's own: a CSV file with the columns t,robot,x,y,theta."""
    map: TopicMap = None
    """YAML file that maps the topics and fields of a ROS bag to measurements. `dgorl inspect` writes a draft.
    (default: detected from the bag)"""
    msgs: Folder = None
    """Folder of .msg files for message types that the ROS bag does not define."""
    landmarks: bool = False
    """Also use the landmarks of an MRCLAM recording, as beacons at unknown positions."""
    config: File = None
    """YAML file of settings; `dgorl config` prints a template. It overrides the log's settings, and flags override
    it."""
    seed: Seed = None
    """Random seed. (default: 0)"""
    live: bool = False
    """Show a live view in a web browser during the run, and print its address."""
    host: Annotated[str, arg(metavar="ADDRESS")] = LOOPBACK
    """Address on which --live listens. The default allows only this machine. Other machines also need the token in the
    printed address."""
    site_map: File = None
    """Nav2's YAML file of an occupancy map, which the report and --live draw under the robots in the world frame. It
    only draws. Without it, they draw the map of the setting `site_map`, which the estimator uses."""
    no_report: bool = False
    """Skip the figures and report.html."""
    json: bool = False
    """Print the summary to stdout as one JSON object."""
    research: OmitArgPrefixes[ResearchOptions] = ResearchOptions()
    robot_radius: Annotated[float, arg(metavar="METERS")] = NAV2_RADIUS_M
    """The radius of a robot, for which the report marks the passages of a site map that are too narrow."""

    def settings(self) -> dict[str, Any]:
        """Return the settings that were given as flags. Raises ConfigurationError if one is malformed."""
        flags = {name: getattr(self, name) for name in ("history", "period", "seed")}
        flags |= {name: getattr(self.research, name) for name in ("candidates", "distribution")}
        changes = {name: value for name, value in flags.items() if value is not None}
        if self.research.window is not None:
            changes["window"] = _parse_window(self.research.window)
        if self.neighbourhood is not None:
            changes["neighbourhood"] = _parse_neighborhood(self.neighbourhood)
        return changes

    def read_site_map(self) -> OccupancyMap | None:
        """Return the map to draw, if one was given. Raises DgorlError for a bad map or radius."""
        if not 0 <= self.robot_radius < inf:
            raise ConfigurationError(
                f"command line: --robot-radius must be 0 or more meters, got {self.robot_radius:g}"
            )
        if self.site_map is None:
            return None
        if self.no_report and not self.live:
            raise ConfigurationError("command line: nothing would draw --site-map; remove --no-report, or add --live")
        return read_map(self.site_map)

    def apply_to(self, log: Log) -> Log:
        """Return the log with only the selected measurements and with the selected ground truth."""
        if self.measurements:
            log = select(log, self.measurements)
        if self.truth is not None:
            report = ReadReport()
            log = with_truth_from(log, self.truth, report)
            for note in report.notes:
                print_line(terminal(stderr=True), note)
            log = dataclasses.replace(log, skipped={**log.skipped, **report.skipped})
        return log


def _parse_neighborhood(text: str) -> int | str:
    try:
        return text if text == "all" else int(text)
    except ValueError:
        raise ConfigurationError(
            f"command line: --neighbourhood must be a number of robots or all, got {text!r}"
        ) from None


def _parse_window(text: str) -> float | str:
    try:
        return text if text == "all" else float(text)
    except ValueError:
        raise ConfigurationError(f"command line: --window must be seconds or all, got {text!r}") from None
