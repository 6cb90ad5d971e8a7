"""Estimates the clocks of live robots. ``lines`` finds the offset and drift between two clocks, for three users.

With ``clock: auto``, ``peer_clocks`` relates each peer's clock to the robot's own. The hub's ``arrival_clock`` does
that for a robot that only sends. ``shifting`` moves the measurements of both.

With ``clock: estimated``, all robots agree on a team time. ``maps`` combines all pairs for one 5 s interval, ``clocks``
chains the intervals and chooses the reference clock, and ``team_time`` converts timestamps for the estimator.
"""
