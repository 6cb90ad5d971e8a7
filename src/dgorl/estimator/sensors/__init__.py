"""Sensor models. Each sensor's module holds its calibration parameters and priors, and ``models`` lists them all.

For the online calibration of a new sensor, add a module like ``bearing`` and list it in ``models``. Give its prior in
``priors``, which the tracker and all graphs read. A measurement that is neither a distance nor a direction also needs a
factor in ``cpp/dgorl/graph/factors.hpp``, with a test of its Jacobian, and cases in
``cpp/dgorl/tracking/observation.cpp``, ``cpp/dgorl/solver/border.cpp`` and ``optimization/calibration/effects.py``.
A sensor of the robot's own motion is fused into the odometry instead, as ``gyro`` does.
"""
