"""Run one robot's agent as a ROS 2 node that reads sensor topics and publishes the pose of each peer.

The topic map assigns topics to sensors, as for bags. `dgorl inspect BAG --write topics.yaml` creates one.
After --ros-args, each option can also be given as a ROS parameter, with underscores instead of hyphens.

Examples:
  dgorl ros2 --robot r1 --team team.yaml --key r1.key --topic-map topics.yaml
  dgorl ros2 --robot r1 --team team.yaml --topic-map topics.yaml --local tcp/127.0.0.1:7448
  dgorl ros2 --robot r2 --team team.yaml --topic-map topics.yaml --localizer
"""

import logging
import os
import re
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass, replace
from functools import partial
from math import inf
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Literal, Optional

from tyro.conf import arg

from dgorl.body import Body
from dgorl.cli.commands.agent import RobotOptions, parse_robot_options, run_robot, team_of
from dgorl.cli.parsing import Endpoint, Folder
from dgorl.cli.permit_options import check_permit_options, read_permit_settings
from dgorl.cli.signals import ending_on_keys
from dgorl.configuration import supplied_settings
from dgorl.errors import ConfigurationError, DgorlError
from dgorl.live.agent.json_logs import log_to_stderr

if TYPE_CHECKING:
    from dgorl.live.ros2.middleware import Node
    from dgorl.live.ros2.settings import BridgeSettings, Frames, GuardSettings
    from dgorl.live.ros2.sim_clock import SimClock
    from dgorl.live.team_file import TeamFile
    from dgorl.logs.bags.mapping import BagMap

STOP_POLL_PERIOD_S = 0.05
CLOCK_WARNING_PERIOD_S = 5.0
TOLERANCES_S = (0.05, 5.0)
"""The limits of --transform-tolerance. TF keeps 10 s, counted back from the newest date."""
FRAME_NAME = re.compile(r"[^/\s{}][^\s{}]*")
"""TF refuses a leading slash, and a placeholder would give each robot another name."""
NODE_OPTIONS = ("namespace", "domain", "middleware", "ros_python")
"""These options are needed to create the node, so they cannot be ROS parameters."""

log = logging.getLogger("dgorl.ros2")

Frame = Annotated[Optional[str], arg(metavar="FRAME", help_behavior_hint="")]  # noqa: UP045


@dataclass(frozen=True, kw_only=True)
class Options(RobotOptions):
    """The options of ``dgorl ros2``."""

    map: Annotated[Path, arg(aliases=("--topic-map",), metavar="FILE")]
    """The YAML file that assigns topics to sensors."""
    msgs: Folder = None
    """A folder with the .msg files of custom types, if ROS is not used."""
    domain: Annotated[Optional[int], arg(metavar="ID", help_behavior_hint="")] = None  # noqa: UP045
    """The ROS domain (default: $ROS_DOMAIN_ID, or 0)."""
    namespace: Annotated[str, arg(metavar="NAME")] = "/"
    """The namespace of the node and of relative topic names."""
    tf: bool = False
    """Publish transforms to the peers' odom frames. Use on one robot per TF tree."""
    tf_topic: Annotated[Optional[str], arg(metavar="TOPIC", help_behavior_hint="")] = None  # noqa: UP045
    """The TF topic (default: /tf, or with --localizer `tf`, which is in the namespace)."""
    base_frame: Frame = None
    """The name of a robot's body frame (default: {robot}/base_link, or base_link with --localizer)."""
    odom_frame: Frame = None
    """The name of a robot's odometry frame (default: {robot}/odom, or odom with --localizer)."""
    team_tf: bool = False
    """Publish the transform from the team frame to this robot's odom frame, unless its `fix` topic's node does."""
    team_frame: Frame = None
    """The name of the team frame (default: team, or map with --localizer)."""
    localizer: bool = False
    """Take AMCL's place for Nav2: read initialpose, and publish amcl_pose, a transform to odom that never stops, the
    drive permit and the speed limit."""
    transform_tolerance: Annotated[Optional[float], arg(metavar="SECONDS", help_behavior_hint="")] = None  # noqa: UP045
    """How far ahead the transform to odom is dated, from 0.05 to 5 (default: 1 with --localizer, and two updates with
    --team-tf)."""
    use_sim_time: bool = False
    """Take the time from /clock."""
    local: Endpoint = None
    """Use the agent of `dgorl agent --local ENDPOINT` instead of starting one."""
    middleware: Literal["auto", "rclpy", "relay", "dds"] = "auto"
    """Use rclpy in this process, rclpy in ROS's own Python (relay), or DDS without ROS. With auto, the first that is
    available is used.
    """
    ros_python: Annotated[Optional[str], arg(metavar="FILE", help_behavior_hint="")] = None  # noqa: UP045
    """The Python interpreter for the relay (default: /usr/bin/python3)."""
    speed_limit_topic: Annotated[str, arg(metavar="TOPIC")] = "speed_limit"
    """With --localizer, the topic for the speed limit. That never exceeds the last one of others on speed_limit."""
    guard: Annotated[Optional[str], arg(metavar="TOPIC", help_behavior_hint="")] = None  # noqa: UP045
    """Read the wanted velocity here, and publish on --guarded-topic the nearest one that keeps clear of the peers."""
    guarded_topic: Annotated[str, arg(metavar="TOPIC")] = "cmd_vel"
    """With --guard, the topic that the robot's base obeys."""
    guard_stamped: bool = False
    """With --guard, assume TwistStamped instead of Twist until the controller and the base have been discovered."""
    deceleration: Annotated[Optional[float], arg(metavar="M/S2", help_behavior_hint="")] = None  # noqa: UP045
    """With --guard, the deceleration that the robot's brakes always achieve (default: `bodies`, or 1)."""


_NOT_GIVEN = Path()
"""Stands for a required file until the ROS parameters are read, which may supply it."""


def start(arguments: Sequence[str]) -> None:
    """Run the node until SIGTERM or SIGINT."""
    split = arguments.index("--ros-args") if "--ros-args" in arguments else len(arguments)
    own, ros_arguments = arguments[:split], arguments[split:]
    default = Options(robot="", team=_NOT_GIVEN, map=_NOT_GIVEN) if ros_arguments else None
    options = parse_robot_options(Options, "ros2", __doc__, own, default)
    # ROS launch stops its nodes with SIGINT, and reports any other exit code than 0 as a crash.
    run_robot(options, lambda: _start(options, ros_arguments), interrupted=0)


def _start(options: Options, ros_arguments: Sequence[str]) -> None:
    from dgorl.live.ros2.live_map import check_namespace
    from dgorl.live.ros2.middleware import NodeSettings, open_node
    from dgorl.live.ros2.settings import ros_name

    check_namespace(options.namespace)
    if not ros_arguments:
        _bridge_settings(options)  # Mistakes in the files are reported before the node joins a network.
    name = f"dgorl_{ros_name(options.robot)}" if options.robot else "dgorl"
    domain = ros_domain(options.domain)
    middleware, node = open_node(
        NodeSettings(name, options.namespace, domain, options.middleware, options.ros_python, ros_arguments)
    )
    with ExitStack() as stack, closing(node):
        options = _apply_parameters(options, node)
        if options.guard is not None:
            stack.enter_context(ending_on_keys())
        log_to_stderr(options.robot, options.log_level)
        log.info("created the ROS 2 node", extra={"fields": {"middleware": middleware, "domain": domain}})
        settings, subscribe_early = _bridge_settings(options), middleware != "dds"
        if options.local is None:
            _run_agent(options, settings, node, subscribe_early=subscribe_early)
        else:
            _feed_agent(options.local, settings, node, subscribe_early=subscribe_early)


def _apply_parameters(options: Options, node: Node) -> Options:
    """Declare each option as a ROS parameter, and parse the resulting values as a command line."""
    defaults = {
        name: value if isinstance(value, bool) else "" if value in (None, _NOT_GIVEN) else str(value)
        for name, value in vars(options).items()
        if name not in NODE_OPTIONS
    }
    defaults["topic_map"] = ""  # It is the same option as `map`.
    arguments = [f"--namespace={node.namespace()}"]
    for name, value in node.declare_parameters(defaults).items():
        flag = f"--{name.replace('_', '-')}"
        if isinstance(defaults[name], bool) and isinstance(value, bool):
            arguments += [flag] * value
        elif value != "":
            arguments.append(f"{flag}={value}")
    return parse_robot_options(Options, "ros2", __doc__, arguments)


def _bridge_settings(options: Options) -> BridgeSettings:
    from dgorl.estimator.sensors.odometry import motion_settings
    from dgorl.live.agent.announcer import reference_of
    from dgorl.live.ros2.live_map import ABSOLUTE_NAME, has_height_topic, read_live_map, resolve, with_initial_pose
    from dgorl.live.ros2.settings import BridgeSettings, check_ros_names
    from dgorl.logs.bags.antennas import with_configured_antennas
    from dgorl.logs.bags.lift_messages import sees_lifts
    from dgorl.measurements import WORLD
    from dgorl.protocol.journal.file import state_journal
    from dgorl.sensing.radio import antennas_of

    if options.local is not None and options.use_sim_time:
        raise ConfigurationError("--use-sim-time needs the agent in this process. Leave out --local.")
    if options.local is not None and options.predict_rate:
        raise ConfigurationError("with --local, give --predict-rate to `dgorl agent`, which makes the predictions")
    tf_topic = _choose_tf_topic(options)
    team_tf = options.team_tf or options.localizer
    flag = "--localizer" if options.localizer else "--team-tf"
    _check_tolerance(options)
    _check_permit(options)
    if not ABSOLUTE_NAME.fullmatch(resolve(options.speed_limit_topic, options.namespace)):
        raise ConfigurationError(f"--speed-limit-topic must be a topic name, got {options.speed_limit_topic!r}")
    frames = _choose_frames(options)

    def read_map() -> BagMap:
        team = team_of(options.team, options.robot)
        beacons, tags = team.configuration.beacons, sorted(team.configuration.tags)
        names = list(dict.fromkeys([*team.roster.members, options.robot]))
        bag_map = read_live_map(options.map, options.robot, names, options.namespace, beacons, tags)
        if options.localizer:
            bag_map = with_initial_pose(bag_map, options.robot, options.namespace)
        return with_configured_antennas(bag_map, team.configuration)

    team = team_of(options.team, options.robot)
    anchors, tags = team.anchors_for(options.robot), sorted(team.configuration.tags)
    robots = list(dict.fromkeys([*team.robots, *tags]))
    check_ros_names(robots)
    docks = team.configuration.docks
    check_ros_names(docks)
    if anchors is not None and (options.tf or team_tf):
        raise ConfigurationError(f"--tf and {flag} need odometry, which {options.robot} lacks. Leave them out.")
    bag_map = read_map()
    if team_tf and (source := bag_map.robots[options.robot].odometry) is not None and source.v is not None:
        problem = f"{flag} needs the odometry's poses, but `v` reads only its twist. Remove `v` and `omega`"
        raise bag_map.error(f"robots.{options.robot}.odometry", f"{problem}, or leave out {flag}")
    # A false alarm costs a robot with a permit only a stop.
    wants_lifts = supplied_settings(team.configuration).get("detect_lifts", options.localizer)
    has_source = any(each.fix or each.initial_pose for each in bag_map.robots.values())
    return BridgeSettings(
        robot=options.robot,
        peers=tags if anchors is not None else [robot for robot in robots if robot not in (options.robot, WORLD)],
        bag_map=bag_map,
        namespace=options.namespace,
        msgs=options.msgs,
        tf=options.tf,
        tf_topic=tf_topic,
        frames=frames,
        reload_map=read_map,
        antennas=tuple(antennas_of(team.configuration, options.robot).values()),
        team_tf=team_tf,
        period=team.configuration.period,
        is_reference=reference_of(team) == options.robot,
        motion=motion_settings(team.configuration, options.robot),
        anchors=anchors,
        docks=tuple(docks),
        expects_fixes=bool(docks or team.configuration.origin) or has_source,
        is_localizer=options.localizer,
        tolerance=options.transform_tolerance,
        permit=read_permit_settings(options, team.configuration, options.team),
        detects_lifts=wants_lifts and not sees_lifts(bag_map, options.robot, team.configuration),
        has_odometry_heights=not has_height_topic(bag_map, options.robot) and team.configuration.heights_from_odometry,
        speed_limit_topic=options.speed_limit_topic,
        speed_limit_file=(options.journal or state_journal(team.team, options.robot)).with_suffix(".speed-limit"),
        guard=_guard_settings(options, team),
    )


def _choose_tf_topic(options: Options) -> str:
    from dgorl.live.ros2.live_map import ABSOLUTE_NAME, resolve

    tf_topic = options.tf_topic
    if tf_topic is None:
        tf_topic = "tf" if options.localizer else "/tf"
    if not ABSOLUTE_NAME.fullmatch(resolve(tf_topic, options.namespace)):
        raise ConfigurationError(f"--tf-topic must be a topic name such as /tf, got {tf_topic!r}")
    return tf_topic


def _guard_settings(options: Options, team: TeamFile) -> GuardSettings | None:
    from dgorl.live.ros2.live_map import ABSOLUTE_NAME, resolve
    from dgorl.live.ros2.settings import GuardSettings

    if options.guard is None:
        usual = {"guarded_topic": Options.guarded_topic, "guard_stamped": False, "deceleration": Body().deceleration}
        for name, value in usual.items():
            if getattr(options, name) not in (None, value):
                raise ConfigurationError(f"--{name.replace('_', '-')} must come with --guard. Add that option.")
        return None
    wanted, guarded = (resolve(topic, options.namespace) for topic in (options.guard, options.guarded_topic))
    if not (ABSOLUTE_NAME.fullmatch(wanted) and ABSOLUTE_NAME.fullmatch(guarded)) or wanted == guarded:
        got = f"got {options.guard!r} and {options.guarded_topic!r}"
        raise ConfigurationError(f"--guard and --guarded-topic must be two topics, such as wanted and cmd_vel; {got}")
    if options.deceleration is not None and not 0 < options.deceleration < inf:
        raise ConfigurationError(f"--deceleration must be a positive number in m/s², got {options.deceleration:g}")
    if team.anchors_for(options.robot) is not None:
        raise ConfigurationError(f"--guard needs odometry, which {options.robot} lacks. Leave it out.")
    return GuardSettings(wanted, guarded, options.guard_stamped, options.deceleration)


def _check_tolerance(options: Options) -> None:
    if (tolerance := options.transform_tolerance) is None:
        return
    least, most = TOLERANCES_S
    if not least <= tolerance <= most:
        raise ConfigurationError(f"--transform-tolerance must be from {least:g} to {most:g} seconds, got {tolerance:g}")
    if not (options.team_tf or options.localizer):
        raise ConfigurationError("--transform-tolerance must come with --localizer or --team-tf. Add one of them.")


def _check_permit(options: Options) -> None:
    """Refuse impossible values, and options that protect nothing, as only a localizer and a guard use the permit."""
    for name in ("max_sigma", "robot_radius", "small_margin", "harmless_speed", "speed_limit_topic"):
        is_used = options.localizer or (options.guard is not None and name != "speed_limit_topic")
        if not is_used and getattr(options, name) != getattr(Options, name):
            raise ConfigurationError(f"--{name.replace('_', '-')} must come with --localizer. Add that option.")
    check_permit_options(options)


def _choose_frames(options: Options) -> Frames:
    from dgorl.live.ros2.settings import NAV2_FRAMES, Frames

    given = {"base": options.base_frame, "odom": options.odom_frame, "team": options.team_frame}
    defaults = NAV2_FRAMES if options.localizer else Frames()
    frames = replace(defaults, **{key: name for key, name in given.items() if name is not None})
    own = frames.base_of(options.robot), frames.odom_of(options.robot)
    if not FRAME_NAME.fullmatch(frames.team) or frames.team in own:
        raise ConfigurationError(
            f"--team-frame must name a new frame that all robots share, such as team or map, got {frames.team!r}; "
            "it must differ from --base-frame and --odom-frame"
        )
    return frames


def _run_agent(options: Options, settings: BridgeSettings, node: Node, *, subscribe_early: bool) -> None:
    """Run the agent in this process, with its inputs and outputs connected to the ROS 2 node."""
    from dgorl.live.agent.predictions import CONTROL_RATE_HZ
    from dgorl.live.agent.process import Setup, run
    from dgorl.live.ros2.bridge import Bridge
    from dgorl.protocol.journal.file import default_journal

    clock = _wait_for_clock(node) if options.use_sim_time else None
    if clock is not None:
        settings = replace(settings, now=clock.now, resolution=clock.resolution, ros_time=clock.ros_time)

    def connect(send_line: Callable[[bytes], None]) -> Bridge:
        return Bridge(settings, node, send_line, subscribe_early=subscribe_early)

    team = team_of(options.team, options.robot)
    setup = Setup(
        robot=options.robot,
        team=team,
        journal=options.journal or default_journal(team.team, options.robot),
        key=options.key,
        synchronous=options.sync,
        journal_limit=options.journal_limit * 2**20,
        door=connect,
        pace=clock,
        predict_rate=options.predict_rate or (0.0 if settings.guard is None else CONTROL_RATE_HZ),
        permit=settings.permit,
    )
    run(setup)


def _feed_agent(endpoint: str, settings: BridgeSettings, node: Node, *, subscribe_early: bool) -> None:
    """Connect ROS 2 to an agent in another process, until SIGTERM or SIGINT. Raises DgorlError for an older agent."""
    from dgorl.live.client.outbox import Outbox
    from dgorl.live.client.remote import RemoteAgent
    from dgorl.live.ros2.bridge import Bridge
    from dgorl.runtime.resources import StopSignals

    refusals: list[DgorlError] = []

    def take(give: Callable[[bytes], None], line: bytes) -> None:
        try:
            give(line)
        except DgorlError as error:
            refusals.append(error)

    def take_update(line: bytes) -> None:
        outbox.note_update()
        take(bridge.estimate, line)

    with (
        StopSignals() as stop,
        closing(RemoteAgent(settings.robot, endpoint)) as agent,
        closing(Outbox(settings.robot, endpoint)) as outbox,
        closing(Bridge(settings, node, outbox.put, subscribe_early=subscribe_early)) as bridge,
    ):
        agent.listen("estimate", take_update)
        agent.listen("prediction" if settings.guard is None else "control", partial(take, bridge.prediction))
        while not (stop.received or refusals):
            outbox.wait(STOP_POLL_PERIOD_S)
            outbox.flush(agent)
    if refusals:
        raise refusals[0]


def _wait_for_clock(node: Node) -> SimClock:
    """Return the simulator's clock as soon as it has published the time."""
    from dgorl.live.ros2.sim_clock import TOPIC, SimClock

    clock = SimClock(node)
    while not clock.wait(CLOCK_WARNING_PERIOD_S):
        log.warning("waiting for the simulator to publish the time on /clock")
        node.repair_discovery(lambda topic: topic == TOPIC)
    return clock


def ros_domain(option: int | None) -> int:
    """Return the ROS domain from the option or from ROS_DOMAIN_ID. Raises ConfigurationError."""
    text = os.environ.get("ROS_DOMAIN_ID") or "0"
    if option is None and not text.isdecimal():
        raise ConfigurationError(f"ROS_DOMAIN_ID must be a number, got {text!r}")
    return int(text) if option is None else option
