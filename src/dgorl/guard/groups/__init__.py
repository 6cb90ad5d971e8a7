"""Robots that share a load, and move as one body.

A ``group`` has a leader, and a slot for each other member. Each member reads the ``lineup`` from its own estimate. The
``leader`` takes the ``outline`` of the whole body to the goal, and each ``follower`` holds its slot.
Each ``member`` checks it against the ``hazards`` that it sees. To all other robots, the ``loads`` are obstacles.

The members exchange no message of their own. A follower sees the leader stop in its odometry, and the leader sees a
follower fall behind. So a broken network or a dead member stops them all, without any further mechanism.
"""
