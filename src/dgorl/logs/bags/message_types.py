"""The ROS message types that are recognized by name."""

ODOMETRY = "nav_msgs/msg/Odometry"
IMU = "sensor_msgs/msg/Imu"
RANGE = "sensor_msgs/msg/Range"
TF = frozenset({"tf2_msgs/msg/TFMessage", "tf/msg/tfMessage"})
POSES = frozenset(
    f"geometry_msgs/msg/{name}"
    for name in ("PoseStamped", "PoseWithCovarianceStamped", "TransformStamped", "Pose", "Pose2D")
)
TWISTS = frozenset(f"geometry_msgs/msg/{name}" for name in ("TwistStamped", "TwistWithCovarianceStamped", "Twist"))
NAV_SAT_FIX = "sensor_msgs/msg/NavSatFix"
FIXES = ("geometry_msgs/msg/PoseWithCovarianceStamped", "geometry_msgs/msg/PoseStamped", ODOMETRY, NAV_SAT_FIX)
PX4_ODOMETRY = "px4_msgs/msg/VehicleOdometry"
PX4_LOCAL_POSITION = "px4_msgs/msg/VehicleLocalPosition"
BOOL = "std_msgs/msg/Bool"
KIDNAP_STATUS = "irobot_create_msgs/msg/KidnapStatus"
WHEEL_DROPS = ("kobuki_ros_interfaces/msg/WheelDropEvent", "kobuki_msgs/msg/WheelDropEvent")
STANDARD_TYPES = frozenset({IMU, RANGE, *TF, *POSES, *TWISTS, *FIXES})
"""The types of ROS itself whose fields the readers use without looking at a definition."""

EXPORT_TOPIC = "/dgorl/log"
"""The topic that marks a file written by ``dgorl convert``."""

BULK_TYPES = frozenset(
    {
        *(f"sensor_msgs/msg/{name}" for name in ("Image", "CompressedImage", "PointCloud", "PointCloud2", "LaserScan")),
        "nav_msgs/msg/OccupancyGrid",
        "nav_msgs/msg/Path",
        "velodyne_msgs/msg/VelodyneScan",
        "livox_ros_driver/msg/CustomMsg",
        "livox_ros_driver2/msg/CustomMsg",
        "visualization_msgs/msg/MarkerArray",
    }
)
"""The types of large messages, such as images, which are never decoded or compared between bags."""


def is_px4_odometry(kind: str, topic: str) -> bool:
    """Return whether a topic carries PX4's own estimate. Topics under ``fmu/in`` are inputs from other sensors."""
    return kind in (PX4_ODOMETRY, PX4_LOCAL_POSITION) and "/fmu/in/" not in topic and not topic.endswith("/in")
