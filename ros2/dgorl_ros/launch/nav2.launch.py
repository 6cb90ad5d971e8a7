"""Start DGORL, the map server and Nav2 on a robot without a lidar.

Example: ros2 launch dgorl_ros nav2.launch.py robot:=r2 team:=team.yaml topic_map:=topics.yaml

Nav2's own bringup is not included, because its docking server drives without passing the collision monitor.
"""

import atexit
import shutil
from pathlib import Path
from tempfile import mkdtemp

from ament_index_python.packages import get_package_share_directory
from dgorl_ros.errors import BringupError
from dgorl_ros.names import to_ros_name
from dgorl_ros.nav2_map import export_map, find_site_map
from dgorl_ros.nav2_margin import (
    SPEED_LIMIT_TOPIC,
    Content,
    find_limit_topic,
    find_radius,
    limit_speed,
    limit_topic_of,
    with_limit_topic,
)
from dgorl_ros.nav2_parameters import LIFECYCLE_MANAGER, combine_parameters
from dgorl_ros.nav2_release import check_release
from dgorl_ros.yaml_files import write_mapping
from launch import LaunchContext, LaunchDescription
from launch.actions import DeclareLaunchArgument, OpaqueFunction
from launch_ros.actions import Node

REQUIRED = {
    "robot": "The name of this robot in the team file.",
    "team": "The team file. Its site_map is also the map of Nav2.",
    "topic_map": "The YAML file that assigns topics to sensors.",
}
OPTIONAL = {
    "namespace": "The namespace of all nodes, of TF and of relative topic names.",
    "nav2_params": "A file with your changes to Nav2's parameters.",
    "dgorl_params": "A parameter file with further options of dgorl ros2.",
    "key": "This robot's private key.",
    "stamped_cmd_vel": "Whether cmd_vel is a TwistStamped instead of a Twist (default: false on Jazzy, later true).",
    "robot_radius": "The radius for the margin to the walls, in meters (default: that of the local costmap).",
}
NUMBERS = {"max_sigma": "meters", "robot_radius": "meters", "harmless_speed": "m/s"}
RESPONSES = ["slow", "stop", "ignore"]
STAMPED = {"": None, "true": True, "false": False}
FILES = ("team", "topic_map", "nav2_params", "dgorl_params", "key")
SERVERS = {
    "map_server": "nav2_map_server",
    "controller_server": "nav2_controller",
    "planner_server": "nav2_planner",
    "behavior_server": "nav2_behaviors",
    "velocity_smoother": "nav2_velocity_smoother",
    "collision_monitor": "nav2_collision_monitor",
    "bt_navigator": "nav2_bt_navigator",
}
"""The executables and their packages, in the order of activation. RViz needs the map before the first pose is set."""
RESPAWN_DELAY_S = 1.0


def check_arguments(arguments: dict[str, str]) -> None:
    """Raise BringupError for a missing file or a bad value, before any node starts."""
    for name in FILES:
        if arguments[name] and not Path(arguments[name]).is_file():
            raise BringupError(f"{name}:={arguments[name]} names no file; give its path, without `~`")
    if arguments["stamped_cmd_vel"].lower() not in STAMPED:
        raise BringupError(f"stamped_cmd_vel must be true or false, got {arguments['stamped_cmd_vel']!r}")
    for name, unit in NUMBERS.items():
        if (arguments[name] or name not in OPTIONAL) and not is_positive(arguments[name]):
            raise BringupError(f"{name} must be a positive number of {unit}, got {arguments[name]!r}")


def is_positive(text: str) -> bool:
    """Return whether a text is a finite number above zero."""
    try:
        return 0 < float(text) < float("inf")
    except ValueError:
        return False


def write_parameters(arguments: dict[str, str]) -> tuple[str, Content]:
    """Write Nav2's map and parameters to temporary files. Return the latter, and the user's parameters."""
    bringup = Path(get_package_share_directory("nav2_bringup"))
    check_release(bringup)
    folder = Path(mkdtemp(prefix="dgorl_nav2_"))
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    content = combine_parameters(
        bringup / "params" / "nav2_params.yaml",
        Path(get_package_share_directory("dgorl_ros"), "config", "nav2.yaml"),
        Path(arguments["nav2_params"]) if arguments["nav2_params"] else None,
        robot=arguments["robot"],
        namespace=arguments["namespace"],
        site_map=export_map(find_site_map(Path(arguments["team"])), folder / "map"),
        is_stamped=STAMPED[arguments["stamped_cmd_vel"].lower()],
        find_share=get_package_share_directory,
    )
    file = folder / "parameters.yaml"
    write_mapping(file, with_limit_topic(content, limit_topic_of(arguments["robot"])))
    return str(file), content


def create_nodes(context: LaunchContext) -> list[Node]:
    """Return DGORL's node, Nav2's servers and their lifecycle manager."""
    arguments = context.launch_configurations
    check_arguments(arguments)
    namespace = "/" + arguments["namespace"].strip("/")
    clock = {"use_sim_time": arguments["use_sim_time"].lower() == "true"}
    options = {name: arguments[name] for name in (*REQUIRED, "key", "max_sigma", "small_margin") if arguments[name]}
    parameter_file, content = write_parameters(arguments)
    options["robot_radius"] = arguments["robot_radius"] or str(find_radius(content))
    options["harmless_speed"] = str(limit_speed(content, float(arguments["harmless_speed"])))
    options["speed_limit_topic"] = limit_topic_of(arguments["robot"])
    own_files = [arguments["dgorl_params"]] if arguments["dgorl_params"] else []
    agent = Node(
        package="dgorl_ros",
        executable="agent",
        name=f"dgorl_{to_ros_name(arguments['robot'])}",
        namespace=namespace,
        parameters=[*own_files, {**options, **clock, "localizer": True}],
        remappings=[(SPEED_LIMIT_TOPIC, find_limit_topic(content))],
        respawn=True,
        respawn_delay=RESPAWN_DELAY_S,
        output={"stderr": "screen"},  # The estimates on stdout would flood the terminal and the log file.
    )
    servers = [
        Node(
            package=package,
            executable=executable,
            namespace=namespace,
            parameters=[parameter_file, clock],
            remappings=list_remappings(executable),
            output="screen",
        )
        for executable, package in SERVERS.items()
    ]
    manager = Node(
        package="nav2_lifecycle_manager",
        executable="lifecycle_manager",
        name=LIFECYCLE_MANAGER,
        namespace=namespace,
        parameters=[parameter_file, {**clock, "autostart": True, "node_names": list(SERVERS)}],
        output="screen",
    )
    return [agent, *servers, manager]


def list_remappings(executable: str) -> list[tuple[str, str]]:
    """Return the remappings that keep TF in the namespace, and leave ``cmd_vel`` to the collision monitor alone."""
    transforms = [("/tf", "tf"), ("/tf_static", "tf_static")]
    return transforms if executable == "collision_monitor" else [*transforms, ("cmd_vel", "cmd_vel_nav")]


def generate_launch_description() -> LaunchDescription:
    """Declare the launch arguments."""
    limit = "The largest standard deviation of the position at which the robot may drive, in meters."
    response = "What the robot does while its margin to the walls is small."
    speed = "The speed limit at a small margin, and near a peer that is not located, in m/s."
    switch = ["true", "false", "True", "False"]
    return LaunchDescription(
        [
            *(DeclareLaunchArgument(name, description=text) for name, text in REQUIRED.items()),
            *(DeclareLaunchArgument(name, default_value="", description=text) for name, text in OPTIONAL.items()),
            DeclareLaunchArgument("max_sigma", default_value="0.7", description=limit),
            DeclareLaunchArgument("small_margin", default_value="slow", choices=RESPONSES, description=response),
            DeclareLaunchArgument("harmless_speed", default_value="0.15", description=speed),
            DeclareLaunchArgument("use_sim_time", default_value="false", choices=switch, description="Follow /clock."),
            OpaqueFunction(function=create_nodes),
        ]
    )
