"""Active localization: how the robots should move in order to locate each other.

``planner`` is the entry point. It takes a ``situation`` and plans an ``exploration`` for robots that are not tracked,
or a ``weave`` (a brief detour) for a rigid formation whose poses are becoming too uncertain. A robot whose gyro bias is
unknown rests first. ``clearance`` keeps the robots apart.
"""
