"""Three observability tests for range measurements.

Each treats a robot's trajectory as a rigid body, and each range as a bar.

- ``structure`` asks whether the graph contains three edge-disjoint spanning trees. Failing is conclusive, but passing
  holds only for generic motion.
- ``geometry`` asks whether the rigidity matrix has full rank. Odometry noise looks like real motion to it.
- ``information`` asks whether the Fisher information is positive without the part that odometry noise creates. It is
  unreliable for two robots with a few seconds of RSSI.
"""
