# What a robot without a lidar changes in the nav2_params.yaml of nav2_bringup.
# The launch file replaces {namespace}, {topics} and {site_map}. {topics} is the prefix of DGORL's topics.
map_server:
  ros__parameters:
    yaml_filename: "{site_map}"

bt_navigator:
  ros__parameters:
    odom_topic: odom # The default ignores the namespace.
    default_server_timeout: 1000 # With the default of 20 ms, goals fail on a busy computer.

controller_server:
  ros__parameters:
    FollowPath:
      # It keeps to the planned path, whose distance from the walls absorbs the error of the pose.
      plugin: nav2_regulated_pure_pursuit_controller::RegulatedPurePursuitController

planner_server:
  ros__parameters:
    GridBased:
      allow_unknown: false # The robot cannot explore.

local_costmap:
  local_costmap:
    ros__parameters:
      # Without the static layer, a recovery would back the robot into a wall.
      plugins: [static_layer, peer_layer, inflation_layer]
      # Nav2 squeezes past a wall with no gap, but the walls are only as exact as the pose. This is its typical error.
      footprint_padding: &padding 0.1
      initial_transform_timeout: &one_year 31536000.0 # By default, the bringup fails after a minute without a pose.
      peer_layer: &peer_layer
        plugin: nav2_costmap_2d::ObstacleLayer
        combination_method: 2 # Unknown cells stay unknown.
        # The ring has a radius of 100 m, so a small tilt moves it far up or down.
        <<: &any_height {min_obstacle_height: -200.0, max_obstacle_height: 200.0}
        observation_sources: peers ring
        peers:
          <<: *any_height
          topic: "{topics}/obstacles"
          data_type: PointCloud2
          obstacle_max_range: 7.5
          expected_update_rate: 2.0
        ring:
          <<: *any_height
          topic: "{topics}/clearing"
          data_type: PointCloud2
          marking: false
          clearing: true
          raytrace_max_range: 8.0
          expected_update_rate: 2.0

global_costmap:
  global_costmap:
    ros__parameters:
      plugins: [static_layer, peer_layer, inflation_layer]
      footprint_padding: *padding
      initial_transform_timeout: *one_year
      peer_layer: *peer_layer

collision_monitor:
  ros__parameters:
    base_frame_id: base_link
    base_shift_correction: false # It would delay each command until the next odometry.
    FootprintApproach:
      footprint_topic: "{namespace}/local_costmap/published_footprint"
    observation_sources: [permit]
    permit:
      type: pointcloud
      topic: "{topics}/drive_permit"
