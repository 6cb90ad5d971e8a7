"""Checks a robot's raw odometry and gyro, in the order of their timestamps, whichever way they arrive.

``steps`` turns poses and twists into odometry. ``gyro_check`` and ``stuck_gyro`` decide whether a gyro is used, and
``witness`` lets the ranges settle a disagreement. Each of them reports what it did as a ``SensorFault``.
"""
