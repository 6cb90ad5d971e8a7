"""Describes and checks raw sensor values, whichever way they arrive.

``kinds`` lists the measurements between robots, ``radio`` has their radio model, and ``screening`` finds invalid ones.
``steps`` turns poses and twists into odometry, and ``corrections`` applies the user's. ``gyro_check`` and
``stuck_gyro`` decide whether a gyro is used, and ``witness`` lets the ranges settle a disagreement.
``checks`` is the chain that every source passes, and ``check`` the form of its links. ``dead_band`` and
``mirrored_bearings`` are used by the measurement store. A check reports what it did as a ``SensorFault``.
``lifts`` decides when a robot is off the floor.
"""
