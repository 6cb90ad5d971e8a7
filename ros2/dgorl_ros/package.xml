<?xml version="1.0"?>
<package format="3">
  <name>dgorl_ros</name>
  <version>0.14.0</version>
  <description>Launch files, parameters and RViz configuration for DGORL, the relative localization of robot teams.</description>
  <!-- The format requires an address. The project has none, so this one is reserved for examples. -->
  <maintainer email="dgorl@example.org">The DGORL developers</maintainer>
  <license>MIT</license>

  <!-- nav2.launch.py also needs navigation2 and nav2_bringup. They are large, and the agent runs without them. -->
  <exec_depend>ament_index_python</exec_depend>
  <exec_depend>diagnostic_msgs</exec_depend>
  <exec_depend>geometry_msgs</exec_depend>
  <exec_depend>launch</exec_depend>
  <exec_depend>launch_ros</exec_depend>
  <exec_depend>nav_msgs</exec_depend>
  <exec_depend>python3-yaml</exec_depend>
  <exec_depend>rclpy</exec_depend>
  <exec_depend>rosgraph_msgs</exec_depend>
  <exec_depend>sensor_msgs</exec_depend>
  <exec_depend>std_msgs</exec_depend>
  <exec_depend>std_srvs</exec_depend>
  <exec_depend>tf2_msgs</exec_depend>
  <exec_depend>visualization_msgs</exec_depend>

  <export>
    <build_type>ament_python</build_type>
  </export>
</package>
