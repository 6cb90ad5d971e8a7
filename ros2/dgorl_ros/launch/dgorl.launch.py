"""Start one robot's DGORL agent, and optionally RViz.

Example: ros2 launch dgorl_ros dgorl.launch.py robot:=r1 team:=team.yaml key:=r1.key topic_map:=topics.yaml rviz:=true
"""

from pathlib import Path

from ament_index_python.packages import get_package_share_directory
from dgorl_ros.names import to_ros_name
from launch import LaunchContext, LaunchDescription
from launch.actions import DeclareLaunchArgument, OpaqueFunction
from launch_ros.actions import Node

REQUIRED = {
    "robot": "The name of this robot in the team file.",
    "team": "The team file.",
}
OPTIONAL = {
    "topic_map": "The YAML file that assigns topics to sensors. It is required.",
    "map": "Another name for topic_map.",
    "key": "This robot's private key.",
    "base_frame": "The body frame (default: ROBOT/base_link, or base_link for a localizer).",
    "odom_frame": "The odometry frame (default: ROBOT/odom, or odom for a localizer).",
    "team_frame": "The team frame (default: team, or map for a localizer).",
    "tf_topic": "The TF topic (default: /tf, or tf in the namespace for a localizer).",
    "transform_tolerance": "How many seconds ahead the transform to odom is dated.",
    "max_sigma": "The largest standard deviation of the position at which a localizer permits driving, in meters.",
    "robot_radius": "The radius of the robot for a localizer's drive permit, in meters.",
    "small_margin": "What the robot does while its margin to the walls is small (slow, stop or ignore).",
    "harmless_speed": "The speed limit at a small margin, and near a peer that is not located, in m/s.",
}
SWITCHES = {
    "localizer": "Take AMCL's place for Nav2 (true or false).",
    "tf": "Publish transforms to the peers' odom frames (true or false).",
    "team_tf": "Publish the transform from the team frame to odom (true or false).",
    "use_sim_time": "Take the time from /clock (true or false).",
}


def create_nodes(context: LaunchContext) -> list[Node]:
    """Return the agent's ROS node, and RViz if requested. Launch arguments that are set override the parameter file."""
    arguments, share = context.launch_configurations, Path(get_package_share_directory("dgorl_ros"))
    parameters = {name: arguments[name] for name in (*REQUIRED, *OPTIONAL) if arguments[name]}
    parameters.update({name: arguments[name].lower() == "true" for name in SWITCHES if arguments[name]})
    ros_name = to_ros_name(arguments["robot"])
    namespace = "/" + arguments["namespace"].strip("/")
    parameter_file = arguments["params_file"] or str(share / "config" / "parameters.yaml")
    nodes = [
        Node(
            package="dgorl_ros",
            executable="agent",
            name=f"dgorl_{ros_name}",
            namespace=namespace,
            parameters=[parameter_file, parameters],
            output={"stderr": "screen"},  # The estimates on stdout would flood the terminal and the log file.
        )
    ]
    if arguments["rviz"].lower() == "true":
        frame = (arguments["base_frame"] or "{robot}/base_link").replace("{robot}", arguments["robot"])
        if parameters.get("localizer"):  # RViz sends initial poses in its fixed frame.
            frame = arguments["team_frame"] or "map"
        nodes.append(
            Node(
                package="rviz2",
                executable="rviz2",
                arguments=["-d", str(share / "rviz" / "dgorl.rviz"), "-f", frame],
                remappings=[("/dgorl/markers", f"{namespace.rstrip('/')}/dgorl/{ros_name}/markers")],
                parameters=[{"use_sim_time": parameters.get("use_sim_time", False)}],
            )
        )
    return nodes


def generate_launch_description() -> LaunchDescription:
    """Declare the launch arguments."""
    optional = {
        **OPTIONAL,
        **SWITCHES,
        "namespace": "The namespace of the node and of relative topic names.",
        "params_file": "A parameter file to use instead of config/parameters.yaml.",
        "rviz": "Also start RViz (true or false).",
    }
    return LaunchDescription(
        [
            *(DeclareLaunchArgument(name, description=text) for name, text in REQUIRED.items()),
            *(DeclareLaunchArgument(name, default_value="", description=text) for name, text in optional.items()),
            OpaqueFunction(function=create_nodes),
        ]
    )
