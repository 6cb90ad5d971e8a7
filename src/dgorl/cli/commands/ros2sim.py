"""Simulate robots that publish /clock, odometry and ranges in ROS 2, and that obey /ROBOT/cmd_vel.

The command writes team.yaml and map.yaml for `dgorl ros2 --use-sim-time`.
The leader r1 drives a slalom and its maneuvers until it receives a command.
/ROBOT/truth has the true pose.

Examples:
  dgorl ros2sim --out sim
  dgorl ros2sim --out sim --domains 11 12 13
  dgorl ros2sim --out sim --anchors 4 --anchors-only
"""

import time
from collections.abc import Mapping
from contextlib import ExitStack, closing
from dataclasses import dataclass
from math import dist
from pathlib import Path
from typing import Annotated, Literal, Optional

import yaml
from tyro.conf import arg

from dgorl.cli.commands.ros2 import ros_domain
from dgorl.configuration import Configuration, Motion
from dgorl.errors import ConfigurationError, DgorlError
from dgorl.io.output_files import output_folder
from dgorl.io.text import printable
from dgorl.runtime.resources import StopSignals
from dgorl.se2 import Array

MOST_ROBOTS = 8
ANCHOR_COUNTS = (3, 16)
"""The least and the most anchors. Fewer would lie on one line, which leaves a flip ambiguity."""
REPORT_INTERVAL_S = 5.0


@dataclass(frozen=True)
class Options:
    """The options of ``dgorl ros2sim``."""

    out: Annotated[Path, arg(metavar="DIR", aliases=("-o",))] = Path("out/ros2sim")
    """Folder for the two files."""
    robots: Annotated[int, arg(metavar="N")] = 3
    """Number of robots."""
    domains: Annotated[tuple[int, ...], arg(metavar="ID ...", help_behavior_hint="")] = ()
    """One ROS domain for all robots, or one for each (default: $ROS_DOMAIN_ID, or 0)."""
    leader_speed: Annotated[float, arg(metavar="M/S")] = 0.2
    """Speed of r1."""
    amcl: bool = False
    """Let r1 publish its pose in a map and the transform to its odom frame, as AMCL does."""
    amcl_lost: bool = False
    """As --amcl, but start at the origin of the map, until /r1/initialpose sets the pose."""
    port: Annotated[int, arg(metavar="PORT")] = 7451
    """The first of the agents' ports on loopback."""
    seed: Annotated[int, arg(metavar="N")] = 0
    """Random seed."""
    middleware: Literal["auto", "rclpy", "relay", "dds"] = "auto"
    """As for `dgorl ros2`."""
    ros_python: Annotated[Optional[str], arg(metavar="FILE", help_behavior_hint="")] = None  # noqa: UP045
    """As for `dgorl ros2`."""
    anchors: Annotated[int, arg(metavar="N")] = 0
    """Number of surveyed anchors, which stand in a circle around the leader's course."""
    anchors_only: bool = False
    """Let the radios measure only anchors, and never each other, as with tag firmware."""


def main(options: Options) -> None:
    """Run the simulation until SIGTERM or SIGINT. Raises DgorlError for invalid options, or if ROS 2 fails."""
    from dgorl.live.ros2.middleware import NodeSettings, check_domain, open_node  # Importing late keeps --help fast.
    from dgorl.live.ros2.simulated_amcl import SimulatedAmcl
    from dgorl.live.ros2.simulated_team import LEADER, SimulatedTeam, place_anchors, starts_of, team_file, topic_map
    from dgorl.simulation.closed_loop import ClosedLoop
    from dgorl.simulation.radios import expect_anchors

    _check(options)
    if options.anchors_only:
        expect_anchors(options.anchors, "--anchors-only", "add --anchors, as in `--anchors 4`")
    site = Configuration(beacons=place_anchors(options.anchors)) if options.anchors else Configuration()
    loop = ClosedLoop(starts_of(options.robots), site, options.seed, anchors_only=options.anchors_only)
    amcl = SimulatedAmcl(loop.seed, is_lost=options.amcl_lost) if options.amcl or options.amcl_lost else None
    domains = options.domains or (ros_domain(None),)
    for domain in domains:
        check_domain(domain)
    domain_of = {name: domains[k % len(domains)] for k, name in enumerate(loop.starts)}
    with ExitStack() as stack:
        nodes = {}
        for domain in dict.fromkeys(domains):  # ROS warns of equal names in one process, even in different domains.
            settings = NodeSettings(f"dgorl_simulation_{domain}", "/", domain, options.middleware, options.ros_python)
            nodes[domain] = stack.enter_context(closing(open_node(settings)[1]))
        with output_folder(options.out, "ros2sim") as folder:
            topics = topic_map(loop, has_amcl=amcl is not None)
            for name, contents in (("map.yaml", topics), ("team.yaml", team_file(loop, options.port))):
                (folder / name).write_text(yaml.safe_dump(contents, sort_keys=False), encoding="utf-8")
        places = ", ".join(f"{name} in domain {domain}" for name, domain in domain_of.items())
        print(printable(f"Wrote team.yaml and map.yaml to {options.out}. Simulating {places}."), flush=True)
        stop = stack.enter_context(StopSignals())
        try:
            team = SimulatedTeam(
                loop,
                {name: nodes[domain] for name, domain in domain_of.items()},
                options.leader_speed,
                amcl=amcl,
            )
            due = time.monotonic()
            for seconds, truth in team.run():
                # On a busy computer, the simulated time slows down instead of catching up in a burst.
                due = max(due + 1.0 / loop.rate, time.monotonic())
                time.sleep(max(due - time.monotonic(), 0.0))
                if stop.received:
                    break
                if seconds % REPORT_INTERVAL_S == 0:
                    print(f"{seconds:.0f} s: {_distances(truth, LEADER)}", flush=True)
        except RuntimeError as error:
            raise DgorlError(f"cannot publish the simulated sensors: {error}") from error


def _check(options: Options) -> None:
    robots, speed, fastest = options.robots, options.leader_speed, Motion().maximum_speed
    if not 2 <= robots <= MOST_ROBOTS:
        raise ConfigurationError(f"--robots must be from 2 to {MOST_ROBOTS}, got {robots}")
    if (count := len(options.domains)) not in (0, 1, robots):
        raise ConfigurationError(f"--domains needs one domain, or one for each of the {robots} robots, got {count}")
    least, most = ANCHOR_COUNTS
    if options.anchors and not least <= options.anchors <= most:
        raise ConfigurationError(f"--anchors must be 0, or from {least} to {most}, got {options.anchors}")
    if not 0 <= speed <= fastest:
        raise ConfigurationError(f"--leader-speed must be from 0 to {fastest:g} m/s, got {speed:g}")
    if not 1024 <= options.port <= 2**16 - robots:
        raise ConfigurationError(f"--port must be from 1024 to {2**16 - robots}, got {options.port}")


def _distances(truth: Mapping[str, Array], leader: str) -> str:
    others = (name for name in truth if name != leader)
    return ", ".join(f"{name} is {dist(truth[name][:2], truth[leader][:2]):.1f} m from {leader}" for name in others)
