"""The drive permit: whether a robot may drive, and how fast. It needs no ROS.

The agent's lines, the ROS 2 node and the simulated robots all get it from ``issuer.PermitIssuer``, which takes the
estimates and returns a ``dgorl.Permit``. ``settings`` describes the robot, and ``close_peers`` watches the ranges.
"""
