world: {width: 100, height: 100, step_time: 0.1}
robot:
  - &robot
    kinematics: {name: diff}
    shape: {name: circle, radius: 0.2}
    vel_min: [-1.0, -2.0]
    vel_max: [1.0, 2.0]
    acce: [1.5, 4.0]
    state: [50, 50, 0]
  - {<<: *robot, state: [47, 52, 2]}
  - {<<: *robot, state: [48, 47, -1]}
