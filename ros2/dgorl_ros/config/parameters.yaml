# The parameters of the DGORL agent, with their defaults. Each is an option of `dgorl ros2 --help`.
# The launch file adds robot, team, topic_map and key.
/**:
  ros__parameters:
    localizer: false # true changes the defaults of the empty values to Nav2's names
    base_frame: "" # {robot}/base_link; TurtleBot 4: base_link
    odom_frame: "" # {robot}/odom; TurtleBot 4: odom
    tf_topic: "" # /tf; TurtleBot 4: tf, which is relative to the namespace
    tf: false
    team_tf: false
    team_frame: "" # team
    transform_tolerance: "" # seconds; two updates
    max_sigma: "" # meters; 0.7
    robot_radius: "" # meters; from `bodies`, or 0.22
    small_margin: slow
    harmless_speed: 0.15 # m/s
    speed_limit_topic: speed_limit
    peer_radius: "" # meters; from `bodies`, or 0.3
    guard: "" # the topic of the wanted commands
    guarded_topic: cmd_vel
    guard_stamped: false
    deceleration: "" # m/s²; from `bodies`, or 1
    use_sim_time: false
    predict_rate: 0.0 # predicted poses per second
    sync: full
    journal_limit: 256
    log_level: info
