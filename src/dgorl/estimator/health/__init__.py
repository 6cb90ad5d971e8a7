"""Fault detection and exclusion, which finds the robots whose data does not fit the team's factor graph.

Start with ``state``, the health state machine. Its evidence comes from the ``residuals`` of an optimized window:

- ``detection`` asks whether a robot's data became wrong at some moment. It looks for that change point in the
  measurements (``change_point``) and in the odometry (``odometry_steps``), and dismisses what NLOS explains
  (``bursts``).
- ``fit`` asks whether a hypothesis explains the data at all. Only robots that fit are merged.

A wrong measurement strains both of its robots, so a detected fault is attributed by leaving robots out in turn.
``isolation`` does this within the sliding window, and ``leave_one_out`` does it for faults that are older than the
window. ``exclusion`` then runs the expansion without the faulty robots.
"""
