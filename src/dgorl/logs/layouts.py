"""The columns of each table in a log folder, with the other names that common tools give them."""

from dgorl.logs.columns import ANGLE, LENGTH, POWER, SPEED, TIME, TURN_RATE, Column, Layout, Units
from dgorl.sensing.kinds import Kind

T = Column(
    "t",
    "*header.stamp *stamp.sec *stamp.secs timestamp stamp time unix_time unix_timestamp epoch_time ros_time sim_time "
    "ts datetime date_time time_utc timestamp_utc utc elapsed_time elapsed time_boot sec secs seconds millis micros "
    "timestamps stamps times ms us ns epoch date",
    "time",
    TIME,
)
NANOSECONDS = Column("nanosec", "*stamp.nanosec *stamp.nsec *stamp.nsecs nsec nsecs nanosecs nanoseconds nanos")
"""The nanoseconds of a ROS timestamp whose whole seconds are in another column."""
START = Column("start", "t_start start_time time_start start_stamp t0 begin t_begin", "time", TIME)
END = Column("end", "t_end end_time time_end end_stamp t1 stop t_stop", "time", TIME)

_ROBOT = "robot_id robot_name agent agent_id vehicle vehicle_id"
_PEER = "peer peer_id neighbor neighbor_id neighbour neighbour_id other other_id remote remote_id anchor anchor_id"
_SOURCE = "from_id from_robot robot_from source source_id src src_id"
_TARGET = "to_id to_robot robot_to target target_id dst dst_id dest destination"
_TRANSMITTER = "transmitter transmitter_id tx tx_id sender sender_id"
_RECEIVER = "receiver receiver_id rx rx_id"

ROBOT = Column("robot", f"{_ROBOT} bot namespace name node node_id device device_id tag tag_id id", "text")
FRAME = Column("frame", "*child_frame_id", "text")
FROM = Column(
    "from",
    f"{_SOURCE} observer observer_id initiator {_TRANSMITTER} robot {_ROBOT} ego tag tag_id "
    "robot_a robot1 robot_i id_a id1 node_a node1 a i",
    "text",
)
TO = Column(
    "to",
    f"{_TARGET} observed responder {_RECEIVER} {_PEER} beacon robot_b robot2 robot_j id_b id2 node_b node2 b j id",
    "text",
)
# The robot that logs an RSSI value is its receiver, so `robot` and `peer` have the opposite roles there.
TRANSMITTER = Column("from", f"{_SOURCE} {_TRANSMITTER} {_PEER} beacon mac bssid address", "text")
RECEIVER = Column("to", f"{_TARGET} {_RECEIVER} observer scanner robot {_ROBOT} ego", "text")

V = Column(
    "v",
    "vx v_x vel_x velocity_x linear_x *linear.x linear_velocity linear_vel lin_vel linear_speed v_lin linear "
    "forward_velocity forward_speed velocity vel speed",
    units=SPEED,
)
VY = Column("vy", "vel_y velocity_y linear_y *linear.y lateral_velocity", units=SPEED)
OMEGA = Column(
    "omega",
    "ω w wz omega_z yaw_rate angular_z *angular.z *angular_velocity.z angular_velocity angular_vel ang_vel "
    "angular_speed v_ang angular turn_rate vtheta vth vyaw theta_dot",
    units=TURN_RATE,
)
YAW_RATE = Column(
    "yaw_rate", "*angular_velocity.z gyro_z gyr_z gz wz omega_z angular_z w_RS_S_z rate_z omega gyro", units=TURN_RATE
)
X = Column("x", "*position.x *translation.x pos_x pose_x px tx odom_x x_pos p_RS_R_x", units=LENGTH)
Y = Column("y", "*position.y *translation.y pos_y pose_y py ty odom_y y_pos p_RS_R_y", units=LENGTH)
THETA = Column("theta", "θ yaw heading th psi phi pose_theta odom_theta odom_yaw orientation angle", units=ANGLE)
QX, QY, QZ, QW = (
    Column(f"q{axis}", f"*orientation.{axis} *rotation.{axis} quat_{axis} quaternion_{axis} ori_{axis} q_RS_{axis}")
    for axis in "xyzw"
)
DX, DY = (Column(f"d{axis}", f"delta_{axis} Δ{axis}", units=LENGTH) for axis in "xy")
DTHETA = Column("dtheta", "dθ Δθ delta_theta dyaw delta_yaw dth dheading delta_heading", units=ANGLE)
COVARIANCE = tuple(Column(f"c{axes}", f"cov_{axes}") for axes in ("xx", "xy", "xt", "yy", "yt", "tt"))
GYRO_AIDED = Column("gyro_aided", type="text")
FLAGS = dict.fromkeys(("1", "1.0", "true", "yes"), True) | dict.fromkeys(("", "0", "0.0", "false", "no"), False)
"""The meaning of each lowercase text in a column of flags."""

RANGE = Column("range", "distance dist ranges measured_range measured_distance uwb_range uwb d r value", units=LENGTH)
RSSI = Column("rssi", "rss signal_strength signal_level signal rx_power rx_level power dbm level value", units=POWER)
BEARING = Column("bearing", "azimuth angle aoa angle_of_arrival direction value", units=ANGLE)
VARIANCE = Column("variance", "var")
EXCHANGE = Column("exchange", "exchange_id", "text")
ANTENNAS = (Column("from_antenna", type="text"), Column("to_antenna", type="text"))
NLOS_PROBABILITY = Column(
    "nlos_probability",
    "nlos_prob p_nlos prob_nlos probability_nlos",
    lookalikes="nlos is_nlos nlos_flag nlos_indicator nlos_score",
)

TUM_HEADER = ("t", "x", "y", "z", "qx", "qy", "qz", "qw")


def _sigma(quantity: str, units: Units) -> Column:
    names = ("sigma", "std", "stddev", "stdev", "sd")
    qualified = " ".join(f"{quantity}_{name} {name}_{quantity}" for name in names)
    return Column("sigma", f"σ {' '.join(names)} standard_deviation {qualified} uncertainty", units=units)


# A robot column is optional in all layouts, because the name of a file or a frame can give the robot instead.
_STAMPED = (NANOSECONDS, ROBOT, FRAME)

STAMPS = Layout("t", (T,))
HELD_TWISTS = Layout("t,robot,v,omega", (T, V, OMEGA), (*_STAMPED, VY, GYRO_AIDED))
TWIST_INTERVALS = Layout("start,end,robot,v,omega", (START, END, V, OMEGA), (ROBOT, VY, GYRO_AIDED))
DISPLACEMENTS = Layout("start,end,robot,dx,dy,dtheta", (START, END, DX, DY, DTHETA), (ROBOT, GYRO_AIDED), COVARIANCE)
INCREMENTS = Layout("t,robot,dx,dy,dtheta", (T, DX, DY, DTHETA), (*_STAMPED, GYRO_AIDED), COVARIANCE)
PLANAR_POSES = Layout("t,robot,x,y,theta", (T, X, Y, THETA), (*_STAMPED, GYRO_AIDED))
QUATERNION_POSES = Layout("t,robot,x,y,qx,qy,qz,qw", (T, X, Y, QZ, QW), (*_STAMPED, QX, QY, GYRO_AIDED))

ODOMETRY = (TWIST_INTERVALS, DISPLACEMENTS, QUATERNION_POSES, HELD_TWISTS, PLANAR_POSES, INCREMENTS)
POSES = (PLANAR_POSES, QUATERNION_POSES)
POSES_OR_POSITIONS = (*POSES, Layout("t,robot,x,y", (T, X, Y), _STAMPED))
"""The ground truth of a log that has only tags needs no headings."""
GYRO = Layout("t,robot,yaw_rate", (T, YAW_RATE), _STAMPED)
HEIGHTS = Layout(
    "t,robot,z,sigma", (T, Column("z", "height altitude alt", units=LENGTH)), (*_STAMPED, _sigma("z", LENGTH), VARIANCE)
)
ALTITUDES = Layout(
    "t,robot,height,sigma",
    (T, Column("height", "altitude elevation z", units=LENGTH), _sigma("height", LENGTH)),
    _STAMPED,
)
RELATIVE_POSES = Layout("t,from,to,x,y,theta", (T, TO, X, Y), (NANOSECONDS, FROM, THETA, QX, QY, QZ, QW, *COVARIANCE))
_DEGREES = dict.fromkeys(("deg", "degree", "degrees"), 1.0)
_COORDINATES = (
    Column("latitude", "lat *latitude", units=_DEGREES),
    Column("longitude", "lon long lng *longitude", units=_DEGREES),
)
_OF_FIX = (
    *(NANOSECONDS, ROBOT, QX, QY, QZ, QW, *COVARIANCE),
    _sigma("position", LENGTH),
    Column("heading_sigma", "sigma_heading theta_sigma sigma_theta yaw_sigma sigma_yaw heading_std", units=ANGLE),
    *(Column(f"antenna_{axis}", units=LENGTH) for axis in "xy"),
    Column("by_operator", type="text"),
)
# A receiver's `heading` is clockwise from north, so that name is no alias beside latitude and longitude.
_OF_GNSS = (Column("theta", "θ", units=ANGLE), Column("status", "*status.status"))
POSE_COVARIANCE = tuple(Column(f"pose_covariance{k}", f"*pose.covariance{k}") for k in (0, 1, 5, 7, 11, 35))
"""The planar entries of an exported ROS pose's covariance, in the order of ``COVARIANCE``."""
GNSS_COVARIANCE = tuple(Column(f"position_covariance{k}", f"*position_covariance{k}") for k in (0, 1, 4))
GNSS_COVARIANCE_TYPE = Column("position_covariance_type", "*position_covariance_type")
_OF_POSE = (THETA, Column("frame_id", "*header.frame_id", "text"), *POSE_COVARIANCE)
FIXES = (
    Layout("t,robot,x,y,theta,sigma,heading_sigma", (T, X, Y), (*_OF_POSE, *_OF_FIX, *_COORDINATES)),
    Layout(
        "t,robot,latitude,longitude,sigma",
        (T, *_COORDINATES),
        (*_OF_GNSS, *_OF_FIX, *GNSS_COVARIANCE, GNSS_COVARIANCE_TYPE),
    ),
)
_BETWEEN_ROBOTS = {
    "range": Layout(
        "t,from,to,range,sigma",
        (T, TO, RANGE),
        (NANOSECONDS, FROM, _sigma("range", LENGTH), VARIANCE, *ANTENNAS, NLOS_PROBABILITY),
        (EXCHANGE,),
    ),
    "rssi": Layout("t,from,to,rssi", (T, TRANSMITTER, RSSI), (NANOSECONDS, RECEIVER)),
    "bearing": Layout(
        "t,from,to,bearing,sigma", (T, TO, BEARING), (NANOSECONDS, FROM, _sigma("bearing", ANGLE), VARIANCE)
    ),
}


def between_robots(kind: Kind) -> Layout:
    """Return the columns of a table of ranges, RSSI or bearings. The measuring robot's column is optional."""
    if kind.name in _BETWEEN_ROBOTS:
        return _BETWEEN_ROBOTS[kind.name]
    optional = (NANOSECONDS, FROM, Column("sigma", ""))
    return Layout(f"t,from,to,{kind.name},sigma", (T, TO, Column(kind.name, "")), optional)
