version: 6
robots: [r1, r2]
start:
  r1: [1.328454151268113, 3.7318015769654607, 2.5669564071915727]
  r2: [6.432531107483276, 1.414663134992671, 1.847385823146582]
start_stamp: 0.0
odometry: {p1: none}
motion: {linear_scale: 1.0, angular_scale: 1.0}
ranging: {offset: 0.0}
