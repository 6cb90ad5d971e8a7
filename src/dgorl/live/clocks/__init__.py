"""Clock synchronization for ``clock: estimated``, which maps each robot's clock to a common team time.

``lines`` estimates the offset and drift between two clocks, and ``maps`` combines all pairs for one 5 s interval.
``clocks`` chains the intervals and chooses the reference clock. ``team_time`` converts timestamps for the estimator.
"""
