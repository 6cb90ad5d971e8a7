"""The measurement store, which keeps the accepted measurements as trajectory segments and tables.

Start with ``store``, which holds the set of measurements that every estimate is computed from.

- ``arrivals`` collects measurements from any thread, and ``pending`` queues them until they can be accepted.
- ``segments`` preintegrates odometry into trajectory segments of keyframes.
- ``gyro`` fuses yaw rates into the odometry.
- ``beacons`` gives stationary beacons a trajectory.
- ``tables`` stores ranges, RSSI and bearings, and ``selection`` decides which of them are used.
- ``view`` gives the estimator read access to all of this, under one set of sensor models.
- ``standstill`` tests whether a robot has moved.
"""
