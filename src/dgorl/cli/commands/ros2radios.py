"""Give the robots of Gazebo, Webots or Isaac Sim UWB radios: read their true poses in ROS 2, and publish ranges.

It takes the two files of `dgorl ros2`. The topic map names each robot's `truth` and the topics of the ranges.
The team file gives the anchors, the antennas and the site map, whose walls obstruct the ranges.

Examples:
  dgorl ros2radios --team team.yaml --topic-map topics.yaml --use-sim-time
"""

import time
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Literal, Optional

from tyro.conf import arg

from dgorl.cli.commands.ros2 import ros_domain
from dgorl.errors import ConfigurationError, DgorlError
from dgorl.io.text import counted, nearest, printable
from dgorl.runtime.resources import StopSignals
from dgorl.simulation.floors.walls import WallKind

if TYPE_CHECKING:
    from dgorl.live.ros2.simulated_radios import RadioNode

POLL_PERIOD_S = 0.01
DISCOVERY_PERIOD_S = 0.3
REPORT_INTERVAL_S = 5.0


@dataclass(frozen=True)
class Options:
    """The options of ``dgorl ros2radios``."""

    team: Annotated[Path, arg(metavar="FILE")]
    """The team file."""
    map: Annotated[Path, arg(aliases=("--topic-map",), metavar="FILE")]
    """The topic map."""
    walls: WallKind = "light"
    """Light walls are racks and partitions, and heavy ones are masonry. They need a `site_map` in the team file."""
    rate: Annotated[float, arg(metavar="HZ")] = 5.0
    """The ranges per simulated second on each link."""
    seed: Annotated[int, arg(metavar="N")] = 0
    """Random seed."""
    use_sim_time: bool = False
    """Take the time of true poses that have no timestamp from /clock."""
    domain: Annotated[Optional[int], arg(metavar="ID", help_behavior_hint="")] = None  # noqa: UP045
    """The ROS domain (default: $ROS_DOMAIN_ID, or 0)."""
    middleware: Literal["auto", "rclpy", "relay", "dds"] = "auto"
    """As for `dgorl ros2`."""
    ros_python: Annotated[Optional[str], arg(metavar="FILE", help_behavior_hint="")] = None  # noqa: UP045
    """As for `dgorl ros2`."""
    anchors_only: bool = False
    """Let the radios measure only anchors, and never each other, as with tag firmware."""


def main(options: Options) -> None:
    """Publish ranges until SIGTERM or SIGINT. Raises DgorlError for invalid options or files, or if ROS 2 fails."""
    from dgorl.live.ros2.middleware import NodeSettings, open_node  # Importing late keeps --help fast.
    from dgorl.live.ros2.sim_clock import SimClock
    from dgorl.live.ros2.simulated_radios import RadioNode, find_truth, name_topics
    from dgorl.live.team_file import TeamFile
    from dgorl.logs.bags.map_file import read_map
    from dgorl.simulation.added_radios import check_radio_options
    from dgorl.simulation.radios import expect_anchors, locate_anchors

    check_radio_options(options.rate, options.seed)
    team = TeamFile.read(options.team)
    if team.configuration.site_map is None and options.walls != Options.walls:
        raise ConfigurationError(f"{options.team}: --walls has no effect without `site_map`. Add it to this file.")
    if options.anchors_only:
        remedy = f"give their positions under `beacons` in {options.team}"
        expect_anchors(len(locate_anchors(team.configuration)), "--anchors-only", remedy)
    bag_map = read_map(options.map)
    members = [*team.robots, *team.configuration.tags]
    for name in find_truth(bag_map):  # Mistakes in the files are reported before the node joins a network.
        if name not in members:
            raise bag_map.error(f"robots.{name}", f"is not in the team file{nearest(name, members)}")
    name_topics(bag_map, list(find_truth(bag_map)), [])
    settings = NodeSettings("dgorl_radios", "/", ros_domain(options.domain), options.middleware, options.ros_python)
    with closing(open_node(settings)[1]) as node:
        try:
            now = SimClock(node).now if options.use_sim_time else time.time
            radios = RadioNode(
                node,
                bag_map,
                team.configuration,
                rate=options.rate,
                walls=options.walls,
                seed=options.seed,
                now=now,
                anchors_only=options.anchors_only,
            )
            print(f"Simulating the radios of {counted(len(radios.sources), 'robot')}.", flush=True)
            _publish_until_stopped(radios)
        except RuntimeError as error:
            raise DgorlError(f"cannot publish the simulated ranges: {error}") from error


def _publish_until_stopped(radios: RadioNode) -> None:
    count = 0
    discovered_at = 0.0
    reported_at = time.monotonic()
    with StopSignals() as stop:
        while not stop.received:
            now = time.monotonic()
            if now - discovered_at > DISCOVERY_PERIOD_S:
                discovered_at = now
                radios.discover()
            count += radios.publish_due()
            if now - reported_at > REPORT_INTERVAL_S:
                reported_at = now
                waits = (f" Waiting for {radios.sources[name].topic} ({name})." for name in radios.list_silent())
                print(printable(f"Published {counted(count, 'range')}.{''.join(waits)}"), flush=True)
            time.sleep(POLL_PERIOD_S)
