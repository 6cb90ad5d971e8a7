"""Watch a live team's estimates, clocks, message losses and traffic. The monitor sends nothing.

The clock offsets include the delay of messages, above all in the first seconds.

Examples:
  dgorl monitor --team team.yaml
  dgorl monitor --team team.yaml --robot r1 --viewer
"""

import sys
from contextlib import closing
from dataclasses import dataclass
from math import inf
from pathlib import Path
from typing import Annotated, Any

from rich.live import Live
from tyro.conf import arg

from dgorl.cli.parsing import LOOPBACK, File, OutFile
from dgorl.cli.terminal import terminal
from dgorl.cli.watch_table import WIDTH, tables
from dgorl.cli.watcher import Watcher
from dgorl.errors import ConfigurationError
from dgorl.io.text import json_line, nearest
from dgorl.live.team_file import TeamFile
from dgorl.tools.plotting.page.site_map import draw_configured_map, read_site_map


@dataclass(frozen=True)
class Options:
    """The options of ``dgorl monitor``."""

    team: Annotated[Path, arg(metavar="FILE")]
    """Team file of the team to watch."""
    robot: Annotated[str | None, arg(metavar="NAME", help_behavior_hint="")] = None
    """Show only this robot's estimates, with the reasons why peers are not located."""
    once: bool = False
    """Print one table as soon as every robot on the network has reported, and exit."""
    seconds: Annotated[float, arg(metavar="SECONDS")] = 5.0
    """Longest time that --once waits for reports."""
    every: Annotated[float, arg(metavar="SECONDS")] = 1.0
    """Interval between tables."""
    viewer: bool = False
    """Draw a map instead of the table, in a window or in the file that --out names."""
    out: OutFile = None
    """PNG file that --viewer updates."""
    browser: bool = False
    """Serve a live map for a web browser, and print its address."""
    host: Annotated[str, arg(metavar="ADDRESS")] = LOOPBACK
    """Address on which --browser listens. Other machines also need the token in the printed address."""
    port: int = 0
    """Port for --browser. With 0, any free port is used."""
    site_map: File = None
    """Nav2's YAML file of an occupancy map, which --browser draws under the robots in the world frame. The default
    is the team file's `site_map`."""
    name: Annotated[str, arg(metavar="NAME")] = "monitor"
    """Name that replaces {robot} in the TLS paths of the team file."""
    json: bool = False
    """Print one JSON object instead of each table. It adds `reason_code`, `velocity`, `stalled`, `links`, `world_pose`,
    `wrong_fixes`, `stopped` and `silent_radios`.
    `stale_team_file` is true if all running agents share a team file that differs from the monitor's.
    `without_heading` lists the tags and beacons. `site_maps` has the hash of each agent's site map, and `site_map`
    that of the monitor's."""
    key: File = None
    """Private key of a robot or a watcher, for a team with keys (default: its NAME.key beside the team file)."""


def main(options: Options) -> None:
    """Watch the team until interrupted. With ``--once``, raises DgorlError if no robot reports."""
    team = TeamFile.read(options.team)
    if options.robot is not None and options.robot not in team.robots:
        hint = f"{nearest(options.robot, team.robots)}; the robots are {', '.join(team.robots)}"
        raise ConfigurationError(f"{options.team}: no robot is called `{options.robot}`{hint}")
    if options.out is not None and not options.viewer:
        raise ConfigurationError("command line: --out needs --viewer, which draws the picture; add --viewer")
    if not (0.0 < options.every < inf and 0.0 < options.seconds < inf):
        raise ConfigurationError("command line: --every and --seconds must be positive")
    if options.browser and (options.viewer or options.once or options.json):
        raise ConfigurationError("command line: --browser cannot be combined with --viewer, --once or --json")
    if not 0 <= options.port < 2**16:
        raise ConfigurationError(f"command line: --port must be from 0 to 65535, got {options.port}")
    if options.site_map is not None and not options.browser:
        raise ConfigurationError("command line: --site-map needs --browser, which draws it; add --browser")
    site_map = draw_configured_map(team.configuration) if options.site_map is None else read_site_map(options.site_map)
    with closing(Watcher(team, options.name, options.key)) as watcher:
        if options.browser:
            from dgorl.cli.browser import browse  # Bokeh is optional.

            browse(watcher, options.robot, options.host, options.port, site_map)
        elif options.viewer:
            from dgorl.cli.viewer import view  # Matplotlib is optional.

            view(watcher, options.robot, options.every, options.out, once=options.once, patience=options.seconds)
        elif options.once:
            watcher.meet(options.seconds)
            _print(watcher.state(), options)
        else:
            _follow(watcher, options)


def _follow(watcher: Watcher, options: Options) -> None:
    console = terminal()
    if options.json or not console.is_terminal:
        while True:
            for _ in watcher.listen(options.every):
                pass
            _print(watcher.state(), options)
    with Live(tables(watcher.state(), options.robot), console=console, auto_refresh=False) as live:
        while True:
            for _ in watcher.listen(options.every):
                pass
            live.update(tables(watcher.state(), options.robot), refresh=True)


def _print(state: dict[str, Any], options: Options) -> None:
    if options.json:
        if options.robot is not None:
            state = state | {"robots": {options.robot: state["robots"][options.robot]}}
        print(json_line(state), flush=True)
        return
    console = terminal()
    if not console.is_terminal:
        console = terminal(width=max(console.width, WIDTH))
    console.print(tables(state, options.robot))
    sys.stdout.flush()
