"""Smoothing of a whole log: every pose is estimated from all measurements, including later ones.

``smoother.smooth`` is the entry point. It replays the log, and ``causal`` keeps the poses that the checkpoints accept.
``initial_guess`` joins these and extends them to the start of the log. ``batch`` then optimizes the poses, calibration
and noise levels together, ``ambiguity`` looks for rival solutions, and ``estimates`` converts the result to updates.
``beacons`` takes the beacons of unknown position from ``survey``.
"""
